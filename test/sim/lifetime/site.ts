// test: one secured cluster of a lifetime run. Each has defaults of its own, and half of them have the
// cluster id of the container image.
import { uuidFromBytes } from "../../../base/uuid.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import { allPartitions, emptyImage, type MetadataImage } from "../../../cluster/metadata/image.ts";
import type { GatedBroker } from "../../../proto/broker-api.ts";
import type { RegistryResponse } from "../../../registry/core/exchange.ts";
import { type NodeConfig, resolveConfig } from "../../../services/config/node-config.ts";
// Brokers load this on demand, which would take real time.
import "../../../services/schemas/registry-service.ts";
import { dataPath, kafkaPort, SimNode } from "../sim-node.ts";
import { hasTiers } from "./plan.ts";
import type { Stage } from "./stage.ts";
import { SiteTiers, tieredBrokerSettings } from "./tiers.ts";

export const superUser = "root";
export const containerClusterId = "5L6g3nShT-eMCtK--X86sw";

export function loginOf(username: string): NonNullable<ConnectionConfig["sasl"]> {
  return { mechanism: "scram-sha-256", username, password: `${username}-secret` };
}

export class Site {
  readonly name: string;
  readonly nodes: SimNode[] = [];
  /** The nodes that count the ids of idempotent producers from 0, as release 0.5 and Apache Kafka do. */
  readonly older = new Set<SimNode>();
  readonly tiers: SiteTiers | null;
  readonly #stage: Stage;
  readonly #settings: Readonly<Record<string, string | number>>;
  #lastNodeId = 0;
  #nextOlderId = 0;

  constructor(stage: Stage, size: number) {
    const { random, world } = stage;
    this.#stage = stage;
    this.name = [..."abcdefgh"].find((letter) => !world.nodes.has(`${letter}1`))!;
    const isTiered = hasTiers(String(world.seed));
    this.#settings = {
      "cluster.id": random.pick([containerClusterId, uuidFromBytes(random.bytes(16))]),
      "log.retention.hours": random.pick([168, 72, -1]),
      "message.max.bytes": random.pick([1_048_588, 500_000]),
      ...(isTiered && tieredBrokerSettings),
    };
    this.tiers = isTiered ? new SiteTiers(stage, this) : null;
    const isOlder = random.chance(0.3);
    for (let left = size; left > 0; left--) this.addNode(Math.min(3, size));
    for (const node of isOlder ? this.nodes : []) this.older.add(node);
  }

  /** The node is not started yet. */
  addNode(voters: number): SimNode {
    const stage = this.#stage;
    const id = ++this.#lastNodeId;
    const node: SimNode = new SimNode({
      world: stage.world,
      name: `${this.name}${id}`,
      config: this.configOf(id, voters),
      directoryId: uuidFromBytes(stage.random.bytes(16)),
      tap: () => {},
      openStore: this.tiers?.store.open.bind(this.tiers.store),
      present: (broker) => (this.older.has(node) ? this.#counting(broker) : broker),
      onNodeFailure: ({ error }) => stage.fail(error),
    });
    const { onCrash, halts } = node.machine;
    node.machine.onCrash = (kind) => {
      onCrash(kind);
      if (halts.length > 0) stage.fail(new Error(`${node.name} has halted: ${halts[0]!.reason}`));
    };
    this.nodes.push(node);
    return node;
  }

  #counting(broker: GatedBroker): GatedBroker {
    return {
      ...broker,
      initProducerId: async (request, context) => {
        const response = await broker.initProducerId(request, context);
        return request.transactionalId === null ? { ...response, producerId: this.#nextOlderId++ } : response;
      },
    };
  }

  /** Timeouts are short where the run would wait for them, and heartbeats rare, because they cost most. */
  configOf(id: number, voters: number): NodeConfig {
    const host = `${this.name}${id}`;
    const settings = {
      ...this.#settings,
      "node.id": id,
      "process.roles": id <= 3 ? "broker,controller" : "broker",
      "controller.quorum.voters": [1, 2, 3]
        .slice(0, voters)
        .map((one) => `${one}@${this.name}${one}:1`)
        .join(),
      listeners: `SASL_PLAINTEXT://${host}:${kafkaPort}`,
      "ottla.peer.listener": `${host}:1`,
      "ottla.schemas.listener": `${host}:8081`,
      "log.dirs": dataPath,
      "sasl.enabled.mechanisms": "SCRAM-SHA-256",
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": `User:${superUser}`,
      "ottla.bootstrap.user": superUser,
      "ottla.bootstrap.password": `${superUser}-secret`,
      "offsets.topic.num.partitions": 1,
      "transaction.state.log.num.partitions": 1,
      "log.retention.check.interval.ms": 1_000,
      "broker.heartbeat.interval.ms": 500,
      "broker.session.timeout.ms": 2_500,
      "group.consumer.heartbeat.interval.ms": 1_000,
      "group.consumer.session.timeout.ms": 6_000,
      "group.share.heartbeat.interval.ms": 1_000,
      "group.share.session.timeout.ms": 6_000,
    };
    return resolveConfig({
      environment: {},
      overrides: Object.entries(settings).map((pair) => pair.join("=")),
    });
  }

  as(user: string): ConnectionConfig {
    const bootstrap = this.nodes.map(({ name }) => `${name}:${kafkaPort}`).join();
    return { bootstrap, sasl: loginOf(user), requestTimeoutMs: 5_000 };
  }

  async admin<T>(use: (admin: AdminClient) => Promise<T>, user = "ops"): Promise<T> {
    await using admin = new AdminClient(this.#stage.env, this.as(user));
    return await use(admin);
  }

  /** The simulation has no HTTP, so this enters the registry right after the login. */
  registry(user: string, path: string, body?: object): Promise<RegistryResponse> {
    const { schemas } = this.#stage.random.pick(this.nodes).running!.brokerServer!;
    const headers = { "content-type": "application/json" };
    return schemas.handle(
      { method: body ? "POST" : "GET", path, query: "", headers, body: body ? JSON.stringify(body) : "" },
      { principal: `User:${user}`, host: "127.0.0.1" },
    );
  }

  /** The newest image of a running node. Only for waiting: the ledger learns everything as a client. */
  get image(): MetadataImage {
    const images = this.nodes.flatMap(({ running }) => running?.image ?? []);
    return images.reduce((one, other) => (other.end > one.end ? other : one), emptyImage);
  }

  async start(nodes: readonly SimNode[] = this.nodes): Promise<void> {
    for (const node of nodes) if (!node.isUp) node.start();
    await this.#stage.until(`${nodes.map(({ name }) => name)} are ready`, () =>
      nodes.every(({ running }) => running?.notReady().length === 0),
    );
  }

  async stop(node: SimNode): Promise<void> {
    node.stop();
    await this.#stage.until(`${node.name} has stopped`, () => !node.isUp);
  }

  /** After a power cut, nothing answers; after a crash, connections are refused. */
  crash(nodes: readonly SimNode[] = this.nodes): void {
    const kind = this.#stage.random.pick(["power", "process"] as const);
    for (const node of nodes) node.crash({ kind });
  }

  inSync(): Promise<void> {
    return this.#stage.until(
      `the replicas of ${this.name} are in sync`,
      () =>
        this.nodes.every(({ running }) => running?.image.end === this.image.end) &&
        [...allPartitions(this.image)].every(({ isr, replicas }) => isr.length === replicas.length),
    );
  }
}
