// A cluster of brokers inside a test's process, with clients that are closed together with it.
import { createHmac } from "node:crypto";
import { FormatError } from "../base/formats/format-error.ts";
import { hasBrokerCode } from "../client/errors.ts";
import {
  Admin,
  type AdminOptions,
  type AnyTopic,
  Consumer,
  type ConsumerOptions,
  type CreatedTopic,
  type LogOptions,
  type NewTopic,
  Producer,
  type ProducerOptions,
  type RawTopic,
  ShareConsumer,
  type ShareConsumerOptions,
} from "../client/index.ts";
import { roleAcls } from "../proto/security/roles.ts";
import {
  type ClusterOptions as BrokerOptions,
  ClusterError,
  type LogLine,
} from "../services/embedded/cluster-options.ts";
import type { EmbeddedBroker } from "../services/embedded/embedded-broker.ts";
import { EmbeddedCluster } from "../services/embedded/embedded-cluster.ts";
import { adminName } from "../services/security/secure-settings.ts";
import { withLogger } from "./cluster-log.ts";

/** `logger` and `logLevel` apply to the brokers, and to the clients that the cluster creates. */
export interface ClusterOptions extends BrokerOptions, LogOptions {}

/** Shorter than in production, because tests pause and isolate brokers. */
const clientTimings = { requestTimeoutMs: 2_000, connectTimeoutMs: 1_000, retryBackoffMs: 20 };
/** Short, because members of a classic group learn of a rebalance by heartbeat. */
const heartbeatIntervalMs = 50;
/** How long `stop` waits for records that are not delivered yet. */
const producerCloseMs = 1_000;

type WithoutBootstrap<T> = Omit<T, "bootstrap">;

/** The options with which a client reaches a cluster. Only a secure cluster has `ssl` and `sasl`. */
export interface ClusterConnection {
  readonly bootstrap: string;
  readonly ssl?: { readonly ca: string };
  readonly sasl?: {
    readonly mechanism: "scram-sha-512";
    readonly username: string;
    readonly password: string;
  };
}

/**
 * A real cluster inside the test process, with its data in memory by default. Start it with `Cluster.start`.
 * `stop()` or `await using` closes the clients that it created and removes all data.
 *
 * @example
 * await using cluster = await Cluster.start({ brokers: 3 });
 * await cluster.createTopic("flights", { partitions: 6 });
 * await cluster.producer().send({ topic: "flights", value: "landed" });
 * await cluster.leaderOf("flights", 0).kill();
 */
export class Cluster implements AsyncDisposable {
  readonly #inner: EmbeddedCluster;
  readonly #logOptions: LogOptions;
  readonly #closeClients = new Set<() => Promise<void>>();
  /** Names of the topics that `createTopic` is creating. */
  readonly #creating = new Set<string>();
  #admin: Admin | null = null;
  #stopping: Promise<void> | null = null;

  private constructor(inner: EmbeddedCluster, { logger, logLevel }: LogOptions) {
    this.#logOptions = { logger, logLevel };
    this.#inner = inner;
  }

  /**
   * Starts the brokers and waits until all are ready. Rejects with `ClusterError` INVALID_OPTION, or with
   * NOT_READY, whose message says what is missing.
   */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    return new Cluster(await EmbeddedCluster.start(withLogger(options)), options);
  }

  /** The addresses of all brokers, "host:port,host:port": `bootstrap.servers` for any Kafka client. */
  get bootstrap(): string {
    return this.#inner.bootstrap;
  }

  /**
   * The URL of the schema registry on the first broker: `schema.registry.url` for other clients. Ottla's own
   * find the registry by themselves. Every broker serves it; see `broker.schemaRegistry`.
   */
  get schemaRegistry(): string {
    return this.#inner.broker(1).schemaRegistry;
  }

  /**
   * The options for a client that you create yourself. In a secure cluster, they log in as the super user
   * `admin`.
   *
   * @example
   * const producer = new Producer({ ...cluster.connection, acks: "all" });
   */
  get connection(): ClusterConnection {
    const { security, bootstrap } = this.#inner;
    return security === null ? { bootstrap } : this.#connectionAs(adminName, security.adminPassword);
  }

  #connectionAs(username: string, password: string): Required<ClusterConnection> {
    const { security, bootstrap } = this.#inner;
    return { bootstrap, ssl: { ca: security!.ca }, sasl: { mechanism: "scram-sha-512", username, password } };
  }

  /**
   * Creates a user with the ACLs of these roles, as `ottla user add` does, and waits until all brokers know
   * them. Resolves with the options that log in as that user. Rejects with `ClusterError` WRONG_STATE unless
   * the cluster is secure, or INVALID_OPTION for a malformed role.
   *
   * @example
   * const shop = await cluster.addUser("shop", { roles: ["producer:orders"] });
   * await cluster.producer(shop).send({ topic: "orders", value: "a suit" });
   */
  async addUser(
    name: string,
    { roles = [] }: { readonly roles?: readonly string[] } = {},
  ): Promise<Required<ClusterConnection>> {
    const { security } = this.#requireRunning();
    if (security === null)
      throw new ClusterError("WRONG_STATE", "addUser: start the cluster with { secure: true }");
    if (name === adminName)
      throw new ClusterError("INVALID_OPTION", `addUser: "${name}" already exists; use cluster.connection`);
    const acls = aclsOf(name, roles);
    // The same for each call, so that adding roles to a user does not lock its clients out.
    const password = createHmac("sha256", security.adminPassword).update(name).digest("hex");
    this.#admin ??= this.admin();
    await this.#admin.alterUsers([{ name, password }]);
    if (acls.length > 0) await this.#admin.createAcls(acls);
    await this.#inner.waitForMetadata("addUser");
    return this.#connectionAs(name, password);
  }

  get clusterId(): string {
    return this.#inner.clusterId;
  }

  /** Ordered by id. The first has id 1. */
  get brokers(): readonly EmbeddedBroker[] {
    return this.#inner.brokers;
  }

  /** The brokers' most recent log lines, oldest first. */
  get log(): readonly LogLine[] {
    return this.#inner.log;
  }

  /** The broker with this id. Throws `ClusterError` INVALID_OPTION if there is none. */
  broker(id: number): EmbeddedBroker {
    return this.#inner.broker(id);
  }

  /** Id of the active controller, as the running brokers know it; -1 if there is none. */
  controllerId(): number {
    return this.#inner.controllerId();
  }

  /** The leader of a partition. Throws `ClusterError` NOT_READY if it has none or does not exist. */
  leaderOf(topic: string, partition = 0): EmbeddedBroker {
    const leader = this.#inner.leaderOf(topic, partition);
    if (leader !== null) return leader;
    throw new ClusterError("NOT_READY", `leaderOf: ${topic}-${partition} has no leader, or does not exist`);
  }

  /**
   * Waits until the cluster is stable: all running brokers that can reach each other are serving, the others
   * are fenced, and each partition has a leader and its available replicas in sync. Rejects with
   * `ClusterError` NOT_READY, whose message says what is missing, or HALTED if a broker stopped itself after
   * an error.
   */
  waitForReady(options: { readonly timeoutMs?: number } = {}): Promise<void> {
    return this.#inner.waitForReady(options);
  }

  /**
   * Creates a topic and waits until all brokers know it and it accepts writes. Rejects with a `BrokerError`
   * if the cluster refuses it, or with `ClusterError` NOT_READY or HALTED.
   */
  async createTopic(topic: string | AnyTopic, options: Omit<NewTopic, "name"> = {}): Promise<CreatedTopic> {
    const name = typeof topic === "string" ? topic : topic.name;
    this.#admin ??= this.admin();
    const isNew = !this.#inner.hasTopic(name) && !this.#creating.has(name);
    if (isNew) this.#creating.add(name);
    try {
      const [created] = await this.#admin.createTopics([{ ...options, name }]);
      await this.#inner.waitForTopic(name);
      return created!;
    } catch (error) {
      // CreateTopics is not idempotent, and it is sent again: by the client after its request timeout, and by
      // the broker when the controller changes. The second attempt then finds the topic of the first.
      if (!isNew || !hasBrokerCode(error, "TOPIC_ALREADY_EXISTS")) throw error;
      return await this.#describeCreated(this.#admin, name);
    } finally {
      if (isNew) this.#creating.delete(name);
    }
  }

  async #describeCreated(admin: Admin, name: string): Promise<CreatedTopic> {
    await this.#inner.waitForTopic(name);
    const [described] = await admin.describeTopics([name]);
    const { topicId, partitions } = described!;
    return {
      name,
      topicId,
      partitions: partitions.length,
      replicationFactor: partitions[0]!.replicas.length,
    };
  }

  /**
   * Creates a producer for this cluster. `stop` closes it.
   *
   * Some defaults are shorter than those of `new Producer`, because tests pause and isolate brokers:
   * `requestTimeoutMs` is 2000 (unless `deliveryTimeoutMs` is given), `connectTimeoutMs` 1000,
   * `retryBackoffMs` 20.
   */
  producer(options: WithoutBootstrap<ProducerOptions> = {}): Producer {
    const { requestTimeoutMs, ...timings } = clientTimings;
    // `requestTimeoutMs` must not be larger than a delivery timeout that the test chose.
    const defaults = options.deliveryTimeoutMs === undefined ? clientTimings : timings;
    const producer = new Producer({ ...defaults, ...this.#connect(options) });
    this.#closeClients.add(() => producer.close({ timeoutMs: producerCloseMs }));
    return producer;
  }

  /**
   * Creates a consumer for this cluster. `stop` closes it.
   *
   * Some defaults are shorter than those of `new Consumer`: `requestTimeoutMs` is 2000, `connectTimeoutMs`
   * 1000, `retryBackoffMs` 20, `heartbeatIntervalMs` 50.
   */
  consumer<T extends AnyTopic = RawTopic>(options: WithoutBootstrap<ConsumerOptions<T>> = {}): Consumer<T> {
    // The heartbeat interval must be shorter than a session timeout that the test chose.
    const heartbeats =
      options.sessionTimeoutMs === undefined || options.sessionTimeoutMs > heartbeatIntervalMs
        ? { heartbeatIntervalMs }
        : {};
    const given = {
      ...clientTimings,
      ...heartbeats,
      ...this.#connect(options),
    };
    const consumer = new Consumer<T>(given as ConsumerOptions<T>);
    this.#closeClients.add(() => consumer.close());
    return consumer;
  }

  /**
   * Creates a share consumer for this cluster, with the shorter timeouts of `admin` and a `maxWaitMs` of 100.
   * `stop` closes it, and aborts the signals of its running jobs.
   */
  shareConsumer<T extends AnyTopic = RawTopic>(
    options: WithoutBootstrap<ShareConsumerOptions<T>>,
  ): ShareConsumer<T> {
    const given = { ...clientTimings, maxWaitMs: 100, ...this.#connect(options) };
    const consumer = new ShareConsumer<T>(given as ShareConsumerOptions<T>);
    this.#closeClients.add(() => consumer.close({ graceMs: 0 }));
    return consumer;
  }

  /**
   * Creates an admin client for this cluster. `stop` closes it.
   *
   * Some defaults are shorter than those of `new Admin`: `requestTimeoutMs` is 2000, `connectTimeoutMs` 1000,
   * `retryBackoffMs` 20.
   */
  admin(options: WithoutBootstrap<AdminOptions> = {}): Admin {
    const admin = new Admin({ ...clientTimings, ...this.#connect(options) });
    this.#closeClients.add(() => admin.close());
    return admin;
  }

  /**
   * Closes the clients that this cluster created, stops all brokers and removes their data. Rejects with
   * `ClusterError` HALTED if a broker stopped itself after an error, so that the test fails.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #stop(): Promise<void> {
    await Promise.all([...this.#closeClients].map((close) => close()));
    const { failures } = this.#inner;
    await this.#inner.stop();
    if (failures.length > 0) throw new ClusterError("HALTED", failures.join("; "));
  }

  /** The options may name another login, but not another cluster. */
  #connect<T extends object>(options: T): T & ClusterConnection {
    return {
      ...this.connection,
      ...this.#logOptions,
      ...options,
      bootstrap: this.#requireRunning().bootstrap,
    };
  }

  #requireRunning(): EmbeddedCluster {
    if (this.#stopping === null) return this.#inner;
    throw new ClusterError("WRONG_STATE", "the cluster was stopped; start a new one");
  }
}

function aclsOf(name: string, roles: readonly string[]): ReturnType<typeof roleAcls> {
  if (!Array.isArray(roles))
    throw new ClusterError("INVALID_OPTION", 'addUser: roles should be a list, such as ["producer:orders"]');
  try {
    return roles.flatMap((role) => roleAcls(`User:${name}`, role));
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    throw new ClusterError("INVALID_OPTION", `addUser: ${error.message}`, { cause: error });
  }
}
