// test: one of the two clusters of a mirror run, and a view of its metadata and replicas.
import { uuidFromBytes } from "../../../base/uuid.ts";
import type { VirtualWorld } from "../../../base/virtual/world.ts";
import { emptyImage, findMirror, findTopic, type MetadataImage } from "../../../cluster/metadata/image.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import type { TopicMirror } from "../../../proto/mirror.ts";
import { resolveConfig } from "../../../services/config/node-config.ts";
import { olderListener, olderPort } from "../older-broker.ts";
import { dataPath, kafkaPort, SimNode, type SimNodeOptions } from "../sim-node.ts";
import { focusOf } from "./focus.ts";

export interface Direction {
  readonly source: Site;
  readonly target: Site;
}

export class Site {
  readonly name: string;
  readonly nodes: readonly SimNode[];
  readonly bootstrap: string;
  /** In half of the runs, this offers only Kafka 3's transactions, which all have the same epoch. */
  readonly producerBootstrap: string;
  /** While true, crashed nodes are not restarted. */
  isOff = false;

  constructor(world: VirtualWorld, name: string, onNodeFailure: SimNodeOptions["onNodeFailure"]) {
    const random = world.random.fork(`site ${name}`);
    // Three nodes take five times as long to simulate as one.
    const ids = random.chance(0.25) ? [1, 2, 3] : [1];
    const shared = {
      "cluster.id": uuidFromBytes(random.bytes(16)),
      "process.roles": "broker,controller",
      "controller.quorum.voters": ids.map((id) => `${id}@${name}${id}:1`).join(","),
      "log.dirs": dataPath,
      "auto.create.topics.enable": false,
      "default.replication.factor": ids.length,
      "min.insync.replicas": Math.min(2, ids.length),
      "broker.session.timeout.ms": 1_500,
      "broker.heartbeat.interval.ms": 400,
      "replica.lag.time.max.ms": 2_000,
      "offsets.topic.num.partitions": 2,
      "transaction.state.log.num.partitions": 1,
      "log.retention.check.interval.ms": 500,
      "log.cleaner.backoff.ms": focusOf(world.seed) === "purges" ? 200 : random.pick([200, 500, 5_000]),
      "log.cleaner.dedupe.buffer.size": 10_000,
      "metadata.log.max.record.bytes.between.snapshots": random.pick([20_000, 20_000_000]),
    };
    this.name = name;
    this.nodes = ids.map((id) => {
      const host = `${name}${id}`;
      const own = {
        "node.id": id,
        listeners: `PLAINTEXT://${host}:${kafkaPort},${olderListener}://${host}:${olderPort}`,
        "listener.security.protocol.map": `PLAINTEXT:PLAINTEXT,${olderListener}:PLAINTEXT`,
        "ottla.peer.listener": `${host}:1`,
      };
      const overrides = Object.entries({ ...shared, ...own }).map((pair) => pair.join("="));
      const config = resolveConfig({ environment: {}, overrides });
      const directoryId = uuidFromBytes(random.bytes(16));
      return new SimNode({ world, name: host, config, directoryId, tap: () => {}, onNodeFailure });
    });
    const addresses = (port: number): string => this.nodes.map((node) => `${node.name}:${port}`).join(",");
    this.bootstrap = addresses(kafkaPort);
    this.producerBootstrap = addresses(random.chance(0.5) ? olderPort : kafkaPort);
  }

  switchOn(): void {
    this.isOff = false;
    for (const node of this.nodes) if (!node.isUp) node.start();
  }

  switchOff(): void {
    this.isOff = true;
    for (const node of this.nodes) node.crash({ kind: "power" });
  }

  /** The newest image of a running node. */
  get image(): MetadataImage {
    const images = this.nodes.flatMap(({ running }) => running?.image ?? []);
    return images.reduce((one, other) => (other.end > one.end ? other : one), emptyImage);
  }

  get topics(): string[] {
    return [...this.image.topicIdsByName.keys()].filter((name) => !name.startsWith("__")).sort();
  }

  mirror(topic: string): TopicMirror | undefined {
    return findMirror(this.image, topic);
  }

  /** The open replicas of each partition, the one with the highest high watermark first. */
  replicas(name: string): Partition[][] {
    const topic = findTopic(this.image, name);
    return (topic?.partitions ?? []).map(({ partition }) =>
      this.nodes
        .flatMap(({ running }) => running?.brokerServer?.replicas?.partition(topic!.topicId, partition) ?? [])
        .filter(({ role }) => role !== "offline")
        .sort((one, other) => other.highWatermark - one.highWatermark),
    );
  }

  /** One replica of each partition. The cluster must be settled. */
  logs(topic: string): Partition[] {
    return this.replicas(topic).map(([first]) => first!);
  }

  /** True if all nodes are ready, and all replicas have the same committed range. */
  get isSettled(): boolean {
    const agree = (all: Partition[]): boolean =>
      all.length === this.nodes.length &&
      all.some(({ isLeader }) => isLeader) &&
      all.every((one) => one.highWatermark === one.logEndOffset && one.logEndOffset === all[0]!.logEndOffset);
    return (
      this.nodes.every(({ running }) => running?.notReady().length === 0) &&
      this.topics.every((topic) => this.replicas(topic).every(agree))
    );
  }

  describe(): string[] {
    const range = (one: Partition): string =>
      `${one.logStartOffset}/${one.lastStableOffset}/${one.highWatermark}/${one.logEndOffset}`;
    return this.topics.map((topic) => {
      const { state = "", problem = "" } = this.mirror(topic) ?? {};
      const logs = this.replicas(topic).map((all) => [...new Set(all.map(range))].join(" "));
      return `${this.name} ${topic} (start/stable/committed/end) ${logs.join(", ")} ${state} ${problem}`;
    });
  }
}
