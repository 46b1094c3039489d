// test: the replication of a small cluster in a virtual world, with real logs and a fake controller. After
// each event it checks that no committed record is lost or changed.
import type { Env } from "../../../base/ports/env.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { VirtualNode as Machine } from "../../../base/virtual/node.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../base/virtual/world.ts";
import { LogDirectory } from "../../../cluster/log/directories/log-directory.ts";
import type { PartitionLog } from "../../../cluster/log/partition-log.ts";
import type { LogConfig } from "../../../cluster/log/replica-log.ts";
import {
  deltaBetween,
  emptyImage,
  type MetadataDelta,
  type MetadataImage,
} from "../../../cluster/metadata/image.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { ReplicaSet } from "../../../cluster/replication/replica-set.ts";
import type { PartitionConfig, ReplicationEvent } from "../../../cluster/replication/replication-deps.ts";
import type {
  AlterPartitionRequest,
  AlterPartitionResponse,
  PeerCaller,
  PullData,
  PullPositions,
} from "../../../proto/peer/peer-api.ts";
import { BrokerLogs } from "../../../services/storage/replica-logs.ts";
import { SwitchedIntake } from "../../broker/switched-intake.ts";
import { type Acknowledged, CommittedRecords } from "./committed-records.ts";
import { FakeController } from "./fake-controller.ts";
import { namedBatch, noMetrics } from "./named-batch.ts";
import { StreamPair } from "./stream-pair.ts";

export interface ClusterOptions {
  seed: number;
  partitions: number;
  flushPolicy: "durable" | "os";
  minInsyncReplicas: number;
  nodes?: number;
  lagTimeMaxMs?: number;
  syncMs?: [number, number];
}

const logConfig: LogConfig = {
  segmentBytes: 1 << 30,
  segmentMs: 1e12,
  indexIntervalBytes: 4_096,
  maxMessageBytes: 1 << 20,
  producerExpirationMs: 1e9,
  isGapless: true,
};

export class VirtualNode {
  readonly nodeId: number;
  readonly cluster: VirtualCluster;
  readonly machine: Machine;
  readonly failedDirectories: string[] = [];
  #incarnation = 0;
  /** Set by `recover`. */
  directory!: LogDirectory;
  logs!: BrokerLogs;
  replicas: ReplicaSet | null = null;
  streams = new Set<StreamPair<PullPositions, PullData>>();
  imagesSeen = 0;
  inbox: (() => void)[] = [];
  intake = new SwitchedIntake();
  lastImageMs = 0;

  constructor(cluster: VirtualCluster, nodeId: number) {
    this.cluster = cluster;
    this.nodeId = nodeId;
    this.machine = cluster.world.addNode(`n${nodeId}`);
    this.machine.disk.faults.syncMs = cluster.options.syncMs ?? [1, 8];
  }

  get incarnationId(): string {
    return `node-${this.nodeId}-${this.#incarnation}`;
  }

  get isUp(): boolean {
    return this.machine.isUp;
  }

  partition(index: number): Partition | undefined {
    return this.replicas?.partition(topicId, index);
  }

  log(index: number): PartitionLog {
    return this.directory.opened({ topicName, partition: index })!;
  }

  /** Starts a process. Resolves once it has recovered its logs, and never if it crashes before that. */
  async recover(): Promise<Env> {
    const { nodeId, cluster } = this;
    this.#incarnation++;
    const env = { ...this.machine.start(), metrics: noMetrics, log: cluster.log(nodeId) };
    const { clock, host } = env;
    const onFailed = (): void => {};
    this.directory = await LogDirectory.open({ env, path: "/data", clusterId: "cluster", nodeId, onFailed });
    this.logs = new BrokerLogs({ clock, host, directories: [this.directory], configOf: () => logConfig });
    const damaged = await this.logs.recoverAll(clock);
    if (damaged.length > 0) cluster.errors.push(`${nodeId} found a damaged log`);
    return env;
  }

  register(env: Env): void {
    const { nodeId, incarnationId, logs } = this;
    const isAlive = (): boolean => this.isUp && this.incarnationId === incarnationId;
    this.intake = new SwitchedIntake();
    this.replicas = new ReplicaSet(env, {
      intake: this.intake,
      nodeId,
      incarnationId,
      lagTimeMaxMs: this.cluster.options.lagTimeMaxMs ?? 500,
      logs,
      highWatermarks: logs,
      configOf: () => this.cluster.config,
      connect: (to) => this.#caller(to),
      alterPartition: (request) => this.cluster.alterPartition(request, isAlive),
      onDirectoryFailed: (directory) => this.failedDirectories.push(directory),
      onEvent: (event) => this.cluster.onEvent(this, event),
    });
    this.cluster.controller.register(this.nodeId, this.incarnationId);
  }

  crash(options: { keepsCache: boolean }): void {
    this.machine.crash({ kind: options.keepsCache ? "process" : "power" });
    this.replicas = null;
    for (const stream of this.streams) stream.cut();
  }

  #caller(to: number): PeerCaller {
    const { cluster } = this;
    const openPull = () => {
      const pair = new StreamPair<PullPositions, PullData>(
        cluster.world.scheduler,
        () => cluster.random.between(...cluster.delayMs),
        () => cluster.blackHoles.has(`${this.nodeId}>${to}`),
      );
      this.streams.add(pair);
      const peer = cluster.nodes[to - 1]!;
      peer.streams.add(pair);
      cluster.after(1, () => {
        if (peer.replicas === null || cluster.cuts.has(`${this.nodeId}-${to}`)) pair.cut();
        else if (pair.isOpen)
          peer.replicas.pull({ ...pair.right, send: (data) => pair.right.send(copyOf(data)) });
      });
      return pair.left;
    };
    return { openPull } as unknown as PeerCaller;
  }
}

/** The leader reuses the memory of the records once it has sent them. */
export function copyOf(data: PullData): PullData {
  return { ...data, parts: data.parts.map((part) => ({ ...part, records: new Uint8Array(part.records) })) };
}

export const topicId = "AAAAAAAAAAAAAAAAAAAAAQ";
const topicName = "flights";

export class VirtualCluster {
  readonly options: ClusterOptions;
  readonly world: VirtualWorld;
  /** For code under test that runs outside of the nodes. It never crashes. */
  readonly env: Env;
  readonly random: SeededRandom;
  readonly controller: FakeController;
  readonly nodes: VirtualNode[] = [];
  readonly events: (ReplicationEvent & { nodeId: number })[] = [];
  readonly errors: string[] = [];
  readonly cuts = new Set<string>();
  readonly blackHoles = new Set<string>();
  /** Nodes that cannot reach the controller: images wait, and requests fail. */
  readonly isolated = new Set<number>();
  imageDelayMs: [number, number] = [1, 25];
  delayMs: [number, number] = [1, 6];
  config: PartitionConfig;
  readonly committed: CommittedRecords;
  readonly acknowledged: Acknowledged[] = [];
  #nextId = 1;
  readonly #past: MetadataImage[] = [];
  refused = 0;

  constructor(options: ClusterOptions) {
    this.options = options;
    this.world = createVirtualWorld({ seed: options.seed, epochMs: 1_700_000_000_000, driftPpm: 0 });
    this.env = this.world.addNode("test").start();
    this.random = this.world.random.fork("test");
    this.config = {
      minInsyncReplicas: options.minInsyncReplicas,
      flushPolicy: options.flushPolicy,
      maxMessageBytes: 1 << 20,
      compacted: false,
      timestampType: "CreateTime",
      timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
      timestampAfterMaxMs: Number.MAX_SAFE_INTEGER,
      validation: "full",
    };
    this.controller = new FakeController((image, delta) => this.#publish(image, delta));
    const count = options.nodes ?? 3;
    for (let id = 1; id <= count; id++) this.nodes.push(new VirtualNode(this, id));
    this.committed = new CommittedRecords(this.nodes, options.partitions);
    this.world.scheduler.afterEvent.push(() => this.check());
    void this.#start();
  }

  async #start(): Promise<void> {
    const envs = await Promise.all(this.nodes.map((node) => node.recover()));
    for (const [at, node] of this.nodes.entries()) node.register(envs[at]!);
    const ids = this.nodes.map((node) => node.nodeId);
    this.controller.createTopic(
      topicId,
      topicName,
      Array.from({ length: this.options.partitions }, (_, index) =>
        ids.map((_id, at) => ids[(at + index) % ids.length]!),
      ),
    );
  }

  get nowMs(): number {
    return this.world.scheduler.nowMs;
  }

  after(delayMs: number, run: () => void): void {
    this.world.scheduler.after(delayMs, { label: "cluster", life: null, run });
  }

  log(nodeId: number): Log {
    const log: Log = {
      debug: () => {},
      info: () => {},
      warn: () => {},
      error: (fields, text) => void this.errors.push(`${nodeId} ${text} ${JSON.stringify(fields)}`),
      child: () => log,
    };
    return log;
  }

  #publish(image: MetadataImage, delta: MetadataDelta): void {
    this.#past.push(image);
    if (this.#past.length > 20) this.#past.shift();
    for (const node of this.nodes) this.#deliver(node, image, delta);
  }

  #deliver(node: VirtualNode, image: MetadataImage, delta: MetadataDelta): void {
    const { replicas, incarnationId } = node;
    if (replicas === null) return;
    const atMs = Math.max(this.nowMs + this.random.between(...this.imageDelayMs), node.lastImageMs);
    node.lastImageMs = atMs;
    const isFirst = node.imagesSeen === 0;
    node.imagesSeen++;
    const old = this.random.pick(this.#past);
    const apply = (next: MetadataImage, change: MetadataDelta): void =>
      replicas.applyImage(next, replicas.deltaToApply(next, change));
    this.#apply(node, atMs, () => {
      // It reads the metadata log from its snapshot on, so the first image may be old.
      if (isFirst) apply(old, deltaBetween(emptyImage, old));
      apply(image, isFirst ? deltaBetween(old, image) : delta);
      if (image.brokers.get(node.nodeId)?.incarnationId === incarnationId)
        this.controller.unfence(node.nodeId, incarnationId);
    });
  }

  /** Runs in order, not before its time, and not while the node is isolated. */
  #apply(node: VirtualNode, atMs: number, run: () => void): void {
    const { replicas, inbox } = node;
    inbox.push(run);
    const deliver = (): void => {
      if (node.replicas !== replicas) return;
      if (this.isolated.has(node.nodeId)) this.after(this.random.between(1, 20), deliver);
      else inbox.shift()!();
    };
    this.after(atMs - this.nowMs, deliver);
  }

  restart(node: VirtualNode): void {
    node.imagesSeen = 0;
    node.inbox = [];
    void node.recover().then((env) => node.register(env));
  }

  alterPartition(request: AlterPartitionRequest, isAlive: () => boolean): Promise<AlterPartitionResponse> {
    return new Promise((resolve, reject) => {
      const fate = this.random.float();
      const back = (run: () => void): void => {
        this.after(this.random.between(1, 10), () => {
          if (isAlive()) run();
        });
      };
      this.after(this.random.between(1, 10), () => {
        if (fate < 0.1 || this.isolated.has(request.nodeId))
          return back(() => reject(new Error("lost on the way")));
        const response = this.controller.alterPartition(request);
        if (fate < 0.2) return back(() => reject(new Error("the answer was lost")));
        back(() => resolve(response));
      });
    });
  }

  onEvent(node: VirtualNode, event: ReplicationEvent): void {
    this.events.push({ nodeId: node.nodeId, ...event });
    if (event.kind !== "became-leader") return;
    const image = this.controller.image.topics.get(topicId)!.partitions[event.partition]!;
    if (image.leaderEpoch !== event.leaderEpoch) return;
    const log = node.partition(event.partition)?.log;
    if (log !== undefined) this.committed.checkLeader(node, event.partition, log);
  }

  produce(index: number, options: { acks: -1 | 1; records?: number; timeoutMs?: number }): Promise<boolean> {
    const id = this.#nextId++;
    const leaders = this.nodes.filter((node) => node.partition(index)?.isLeader === true);
    if (leaders.length === 0) return Promise.resolve(false);
    const partition = this.random.pick(leaders).partition(index)!;
    const { acks, records = 1 + this.random.below(3), timeoutMs = 2000 } = options;
    try {
      const response = partition.append({ batch: namedBatch(id, records), acks, origin: "internal" });
      if (acks === 1) return Promise.resolve(true);
      const { end, leaderEpoch, baseOffset } = response;
      return partition.awaitCommitted({ end, leaderEpoch, timeoutMs }).then(
        () => {
          this.acknowledged.push({ partition: index, offset: baseOffset, id });
          return true;
        },
        () => {
          this.refused++;
          return false;
        },
      );
    } catch {
      this.refused++;
      return Promise.resolve(false);
    }
  }

  check(): void {
    this.committed.check();
    if (this.errors.length > 0) throw new Error(this.errors.join("\n"));
  }

  checkConverged(): void {
    this.committed.checkConverged(this.controller.image.topics.get(topicId)!, this.acknowledged);
  }
}
