// test: whole brokers on simulated disks and in virtual time, for tests that script one fault.
import type { Env } from "../../base/ports/env.ts";
import type { ObjectStore } from "../../base/ports/object-store.ts";
import { uuidFromBytes } from "../../base/uuid.ts";
import { VirtualBucket } from "../../base/virtual/object-store.ts";
import { createVirtualWorld, type VirtualWorld } from "../../base/virtual/world.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { type NodeConfig, resolveConfig } from "../../services/config/node-config.ts";
import { dataPath, kafkaPort, SimNode } from "../sim/sim-node.ts";

type Settings = Record<string, string | number | null>;

export class VirtualBrokers {
  readonly world: VirtualWorld;
  readonly env: ReturnType<SimNode["machine"]["start"]>;
  readonly nodes: readonly SimNode[];
  readonly bootstrap: string;
  readonly admin: AdminClient;
  /** By ottla.remote.url. A test can put another bucket in its place while the brokers run. */
  readonly buckets = new Map<string, VirtualBucket>();
  readonly #configOf: (id: number, changes?: Settings) => NodeConfig;

  /**
   * The first three brokers are the voters. Settings may differ by node; null removes one. With `onlyIds`,
   * the other nodes are not started yet.
   */
  static async start(
    count: number,
    settings: Settings | ((id: number) => Settings) = {},
    onlyIds?: readonly number[],
  ): Promise<VirtualBrokers> {
    const cluster = new VirtualBrokers(count, typeof settings === "function" ? settings : () => settings);
    return await cluster.#start(onlyIds);
  }

  /** A second cluster in the same world, whose host names start with `prefix`. */
  startAnother(prefix: string, count: number, settings: Settings = {}): Promise<VirtualBrokers> {
    return new VirtualBrokers(count, () => settings, prefix, this).#start();
  }

  async #start(onlyIds?: readonly number[]): Promise<this> {
    const nodes = this.nodes.filter(({ id }) => onlyIds?.includes(id) ?? true);
    for (const node of nodes) node.start();
    await this.until("all are ready", () => nodes.every(({ running }) => running?.notReady().length === 0));
    return this;
  }

  private constructor(
    count: number,
    settingsOf: (id: number) => Settings,
    prefix = "n",
    beside?: VirtualBrokers,
  ) {
    this.world = beside?.world ?? createVirtualWorld({ seed: 1, logLevel: "info", logLinesMax: 400 });
    this.env = beside?.env ?? this.world.addNode("client").start();
    const { world } = this;
    const newId = (): string => uuidFromBytes(world.random.bytes(16));
    const clusterId = newId();
    const ids = Array.from({ length: count }, (_, at) => at + 1);
    const voters = ids.slice(0, 3);
    this.#configOf = (id, changes = {}) => {
      const overrides = Object.entries({
        "node.id": id,
        "cluster.id": clusterId,
        "process.roles": voters.includes(id) ? "broker,controller" : "broker",
        "controller.quorum.voters": voters.map((one) => `${one}@${prefix}${one}:1`).join(","),
        listeners: `PLAINTEXT://${prefix}${id}:${kafkaPort}`,
        "ottla.peer.listener": `${prefix}${id}:1`,
        "log.dirs": dataPath,
        ...settingsOf(id),
        ...changes,
      }).flatMap(([name, value]) => (value === null ? [] : [`${name}=${value}`]));
      return resolveConfig({ environment: {}, overrides });
    };
    this.nodes = ids.map((id) => {
      return new SimNode({
        world,
        name: `${prefix}${id}`,
        config: this.#configOf(id),
        directoryId: newId(),
        tap: () => {},
        openStore: (node, env) => this.#storeAt(node.config.values.need("ottla.remote.url"), env),
        onNodeFailure: ({ error }) => {
          throw error;
        },
      });
    });
    const brokers = this.nodes.filter(({ config }) => config.isBroker);
    this.bootstrap = brokers.map(({ id }) => `${prefix}${id}:${kafkaPort}`).join(",");
    this.admin = new AdminClient(this.env, { bootstrap: this.bootstrap });
  }

  #storeAt(url: string, env: Env): ObjectStore {
    if (!this.buckets.has(url)) this.buckets.set(url, new VirtualBucket(this.world, url));
    const store = (): ObjectStore => this.buckets.get(url)!.connect(env);
    return {
      ...store(),
      put: (...args) => store().put(...args),
      get: (...args) => store().get(...args),
      getRange: (...args) => store().getRange(...args),
      list: (...args) => store().list(...args),
      delete: (...args) => store().delete(...args),
    };
  }

  node(id: number): SimNode {
    return this.nodes[id - 1]!;
  }

  /** Kills the node if it runs, and starts it with these changes to its original settings. */
  async restartWith(id: number, changes: Settings): Promise<void> {
    const node = this.node(id);
    if (node.isUp) node.crash({ kind: "process" });
    node.config = this.#configOf(id, changes);
    node.start();
    await this.until("it is ready", () => node.running?.notReady().length === 0);
    await this.world.runFor(1_000);
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.world.run(promise, { withinMs: 120_000 });
  }

  /** Throws if the condition does not hold within a minute. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    for (let step = 0; step < 240; step++) {
      if (await this.run(Promise.resolve(holds()))) return;
      await this.world.runFor(250);
    }
    throw new Error(`not within a minute: ${what}`);
  }

  /** Sends one record to partition 0, with a new producer. Resolves with whether it was acknowledged. */
  async write(topic: string, bytes: number, acks: 1 | "all" = "all"): Promise<boolean> {
    const timeouts = { deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000 };
    const producer = new ProducerClient(this.env, { bootstrap: this.bootstrap, acks, ...timeouts });
    const sending = producer.send({ topic, partition: 0, value: new Uint8Array(bytes) });
    const [{ status }] = await this.run(Promise.allSettled([sending]));
    await this.run(producer.close());
    return status === "fulfilled";
  }

  /** Shrinks the disk of a broker until this many bytes are free. */
  leaveFree(id: number, bytes: number): void {
    const { disk } = this.node(id).machine;
    disk.faults.capacityBytes = disk.usedBytes + bytes;
  }
}
