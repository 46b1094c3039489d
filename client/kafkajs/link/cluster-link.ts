// What connects one kafkajs client to the cluster: the environment and connection options for its native
// clients, and the metadata. Unlike a native client, it connects at once, and can do so again after a
// disconnect.

import { AsyncLocalStorage } from "node:async_hooks";
import type { KafkaConfig, Logger, TopicOffsets } from "kafkajs";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { sleep, untilAborted } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { topicNameLengthMax } from "../../../proto/topic-name.ts";
import { Cluster } from "../../cluster/cluster.ts";
import type { TopicInfo } from "../../cluster/metadata-cache.ts";
import { trustLogin } from "../../connection/login-outage.ts";
import type { OnClientEvent } from "../../events.ts";
import { type ConnectionConfig, parseBootstrap, readConnection } from "../../options/connection-options.ts";
import type { SaslOptions } from "../../options/security-options.ts";
import { protocolError, translateError } from "../error-translation.ts";
import {
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSProtocolError,
} from "../errors.ts";
import { type RetrySchedule, withRetries } from "../retry.ts";
import { checkedBrokers, listBrokers } from "./broker-list.ts";
import { nativeLogin } from "./logins.ts";
import { type LinkOptions, nativeOptions } from "./native-options.ts";
import { logTo, type RequestEvents, reportRequest } from "./reporting.ts";
import { Sockets } from "./sockets.ts";

export type { LinkOptions };

/** What a `Kafka` object shares with its clients. */
export interface KafkaContext {
  readonly config: KafkaConfig;
  readonly logger: Logger;
  /** Lets the consumers of the group know that a transaction has committed these offsets for them. */
  committedByTransaction(groupId: string, topics: readonly TopicOffsets[]): void;
  /** Calls `listener` for each `committedByTransaction`, until the returned function is called. */
  onTransactionCommit(listener: KafkaContext["committedByTransaction"]): () => void;
}

/** Lasts from `connect` until it fails, or until `disconnect`. */
interface Session {
  readonly ending: AbortController;
  readonly connected: Promise<Cluster>;
  /** By topic: the lookup in progress, which all callers share. */
  readonly lookups: Map<string, Promise<TopicInfo>>;
  /** The topics that have been looked up. */
  readonly known: Set<string>;
}

/** As the native client's `unknownTopicMs`. Counting by `retry` could mean not at all, or forever. */
const creationMs = 5_000;
const creationPollMs = 100;

export class ClusterLink {
  /** For native clients. Its network opens sockets as the options say, and its log leads to the logger. */
  readonly env: ClientEnv;
  readonly #config: KafkaConfig;
  readonly #logger: Logger;
  readonly #options: LinkOptions;
  readonly #events: RequestEvents;
  readonly #sockets: Sockets;
  /** Otherwise listeners would see the async context of whichever call has opened the connection. */
  #inConnectContext = AsyncLocalStorage.snapshot();
  #session: Session | null = null;
  #cluster: Cluster | null = null;
  /** The latest addresses from the option `brokers`. */
  #brokers: readonly string[] | null = null;
  /** One object for all native clients, so that they share the salted password. */
  #login: SaslOptions | null = null;
  #hasConnected = false;

  constructor({ config, logger }: KafkaContext, options: LinkOptions, events: RequestEvents) {
    this.#config = config;
    this.#logger = logger;
    this.#options = options;
    this.#events = {
      hasListener: (key) => events.hasListener(key),
      emit: (key, payload) => this.#inConnectContext(() => events.emit(key, payload)),
    };
    this.#sockets = new Sockets(config, logger.namespace("Connection"));
    const env = realClientEnv();
    this.env = {
      ...env,
      network: { ...env.network, connect: (address) => this.#sockets.connect(address) },
      log: logTo(logger.namespace("Client")),
    };
  }

  get isConnected(): boolean {
    return this.#cluster !== null;
  }

  /** The link's own view of the cluster. Throws KafkaJSError unless it is connected. */
  get cluster(): Cluster {
    if (this.#cluster === null) throw new KafkaJSError("Broker not connected");
    return this.#cluster;
  }

  /**
   * Resolves once a broker has accepted a connection and the login; at once if it is connected. Rejects with
   * KafkaJSNonRetriableError if `disconnect` is called first.
   */
  async connect(): Promise<void> {
    const { connected, ending } = this.#currentSession();
    await connected;
    ending.signal.throwIfAborted();
  }

  /** Closes the link's own connections. Native clients are closed by whoever created them. */
  disconnect(): void {
    this.#session?.ending.abort(new KafkaJSNonRetriableError("The client was disconnected"));
    this.#cluster?.close();
    this.#session = null;
    this.#cluster = null;
    this.#sockets.abortAttempts();
  }

  /** The connection options for a native client, once connected. `onEvent` gets that client's events. */
  clientOptions(onEvent: OnClientEvent | null = null): ConnectionConfig {
    const { brokers, sasl } = this.#config;
    const options = nativeOptions(this.#config, this.#options);
    this.#login ??= nativeLogin(sasl, this.#logger);
    // A consumer that restarts during an outage of its token provider must wait for it, and not end.
    if (this.#hasConnected && this.#login !== null) trustLogin(this.#login);
    return {
      ...options,
      bootstrap: this.#brokers ?? checkedBrokers(brokers),
      rebootstrap: () => this.#listBrokers(),
      sasl: this.#login,
      onEvent,
      onRequest: (event) => reportRequest(this.#events, options.clientId!, event),
    };
  }

  /**
   * Connects if necessary, and resolves with the metadata of these topics, which the brokers may create first
   * (`allowAutoTopicCreation`). Afterwards `cluster.cache` has them, and keeps them fresh. Rejects like
   * kafkajs' `addMultipleTargetTopics`.
   */
  async topics(names: readonly string[]): Promise<TopicInfo[]> {
    const session = this.#currentSession();
    const cluster = this.#cluster ?? (await session.connected);
    const topics = names.map((name) => this.#topic(session, cluster, name));
    return topics.some((topic) => topic instanceof Promise)
      ? await Promise.all(topics)
      : (topics as TopicInfo[]);
  }

  /**
   * Like `topics`, for callers without retries of their own. Apache Kafka on KRaft calls a topic unknown
   * while it creates it, just as if it created none, so that error counts only once it has lasted.
   */
  async createdTopics(names: readonly string[]): Promise<TopicInfo[]> {
    const { signal } = this.#currentSession().ending;
    const { clock } = this.env;
    let deadlineMs: number | undefined;
    for (;;) {
      try {
        return await this.topics(names);
      } catch (error) {
        const isUnknown = (error as KafkaJSProtocolError).code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
        const mayBeCreated = isUnknown && nativeOptions(this.#config, this.#options).allowAutoTopicCreation;
        deadlineMs ??= clock.monotonicMs() + creationMs;
        if (!mayBeCreated || clock.monotonicMs() >= deadlineMs) throw error;
      }
      await sleep(clock, creationPollMs);
      signal.throwIfAborted();
    }
  }

  #currentSession(): Session {
    if (this.#session !== null) return this.#session;
    this.#inConnectContext = AsyncLocalStorage.snapshot();
    const ending = new AbortController();
    const connected = this.#open(ending.signal).catch((error: unknown) => {
      if (!ending.signal.aborted) this.#session = null;
      throw error;
    });
    this.#session = { ending, connected, lookups: new Map(), known: new Set() };
    return this.#session;
  }

  async #listBrokers(): Promise<readonly string[]> {
    this.#brokers = await listBrokers(this.#config.brokers);
    return this.#brokers;
  }

  async #open(signal: AbortSignal): Promise<Cluster> {
    const list = (): Promise<unknown> =>
      untilAborted(signal, this.#listBrokers(), () => signal.throwIfAborted());
    this.#login = null;
    // Only the first failure of the option `brokers` is final.
    await list();
    const attempt = async (progress: RetrySchedule["progress"]): Promise<Cluster> => {
      if (progress.retryCount > 0) await list();
      return await this.#trySeed(progress, signal);
    };
    return await withRetries(this.#config.retry, attempt, (error) => !isRetriable(error), signal);
  }

  /** Each retry takes the next address of the list. */
  async #trySeed(progress: RetrySchedule["progress"], signal: AbortSignal): Promise<Cluster> {
    signal.throwIfAborted();
    const options = readConnection("new Kafka", this.clientOptions());
    const seeds = parseBootstrap(options.bootstrap);
    const seed = seeds[progress.retryCount % seeds.length]!;
    const cluster = new Cluster(this.env, options);
    const close = (): void => cluster.close();
    signal.addEventListener("abort", close);
    try {
      await cluster.connections.tryAddress(seed, "control");
      signal.throwIfAborted();
      this.#cluster = cluster;
      this.#hasConnected = true;
      return cluster;
    } catch (thrown) {
      close();
      signal.throwIfAborted();
      const error = translateError(thrown);
      if (error instanceof KafkaJSConnectionError) error.broker ??= `${seed.host}:${seed.port}`;
      const advice = "Failed to connect to seed broker, trying another broker from the list: ";
      const message = `${error instanceof KafkaJSConnectionError ? advice : ""}${error.message}`;
      this.#logger.namespace("BrokerPool").error(message, progress);
      throw error;
    } finally {
      signal.removeEventListener("abort", close);
    }
  }

  #topic(
    { lookups, known, ending }: Session,
    cluster: Cluster,
    name: string,
  ): TopicInfo | Promise<TopicInfo> {
    const topic = known.has(name) ? usableTopic(cluster, name) : null;
    if (topic !== null) return topic;
    let lookup = lookups.get(name);
    if (lookup !== undefined) return lookup;
    known.delete(name);
    lookup = withRetries(this.#config.retry, () => lookUp(cluster, name), endsLookup, ending.signal);
    lookups.set(name, lookup);
    const end = (isFound: boolean): void => {
      lookups.delete(name);
      if (isFound) known.add(name);
      // Native clients that share the cluster may still have records for a topic that it once found.
      else if (cluster.cache.topic(name) === null) cluster.untrack(name);
    };
    lookup.then(
      () => end(true),
      () => end(false),
    );
    return lookup;
  }
}

function isRetriable(error: Error): boolean {
  return Boolean((error as KafkaJSError).retriable);
}

/** Whether to retry for an unknown topic is up to the caller. */
function endsLookup(error: Error): boolean {
  if (error instanceof KafkaJSProtocolError) return error.code !== ErrorCode.LEADER_NOT_AVAILABLE;
  return !isRetriable(error);
}

/** The cache also keeps a topic that the latest response did not have. */
function usableTopic({ cache }: Cluster, name: string): TopicInfo | null {
  const topic = cache.topic(name);
  return topic?.partitions.length && cache.errorOf(name) === ErrorCode.NONE ? topic : null;
}

async function lookUp(cluster: Cluster, name: string): Promise<TopicInfo> {
  // A name that cannot be encoded would fail the request for all other topics too.
  if (typeof name !== "string" || name.length > topicNameLengthMax)
    throw protocolError(ErrorCode.INVALID_TOPIC_EXCEPTION);
  cluster.track(name);
  await cluster.refreshedAtOnce();
  if (cluster.lastProblem !== null) throw cluster.lastProblem;
  const topic = usableTopic(cluster, name);
  if (topic !== null) return topic;
  throw cluster.cache.failureOf(name) ?? protocolError(ErrorCode.LEADER_NOT_AVAILABLE);
}
