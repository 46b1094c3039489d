// What connects one kafkajs client to the cluster: the environment and connection options for its native
// clients, and the metadata. Unlike a native client, it connects at once, and can do so again after a
// disconnect.
import type { KafkaConfig, Logger, TopicOffsets } from "kafkajs";
import type { ClientEnv } from "../../base/ports/env.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { Cluster } from "../../client/cluster/cluster.ts";
import type { TopicInfo } from "../../client/cluster/metadata-cache.ts";
import type { OnClientEvent } from "../../client/events.ts";
import { type ConnectionConfig, readConnection } from "../../client/options/connection-options.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { protocolError } from "../error-translation.ts";
import { KafkaJSError } from "../errors.ts";
import type { ClientEventKey, Instrumentation } from "../instrumentation.ts";
import { withRetries } from "../retry.ts";

/** What a `Kafka` object shares with its clients. */
export interface KafkaContext {
  readonly config: KafkaConfig;
  readonly logger: Logger;
  /** Lets the consumers of the group know that a transaction has committed these offsets for them. */
  committedByTransaction(groupId: string, topics: readonly TopicOffsets[]): void;
  /** Calls `listener` for each `committedByTransaction`, until the returned function is called. */
  onTransactionCommit(listener: KafkaContext["committedByTransaction"]): () => void;
}

/** The options that each producer and consumer has for itself. */
export interface LinkOptions {
  readonly metadataMaxAge?: number | undefined;
  readonly allowAutoTopicCreation?: boolean | undefined;
  readonly maxInFlightRequests?: number | null | undefined;
}

/** The link reports the three events about requests. CONNECT and DISCONNECT are up to the client. */
type RequestEvents = Pick<Instrumentation<ClientEventKey>, "emit" | "hasListener">;

export class ClusterLink {
  /** For native clients. Its network opens sockets as the options say, and its log leads to the logger. */
  readonly env: ClientEnv = realClientEnv();
  readonly #config: KafkaConfig;
  readonly #options: LinkOptions;
  #cluster: Cluster | null = null;

  constructor({ config }: KafkaContext, options: LinkOptions, _events: RequestEvents) {
    this.#config = config;
    this.#options = options;
  }

  get isConnected(): boolean {
    return this.#cluster !== null;
  }

  /** The link's own view of the cluster. Throws KafkaJSError unless it is connected. */
  get cluster(): Cluster {
    if (this.#cluster === null) throw new KafkaJSError("Broker not connected");
    return this.#cluster;
  }

  /** Resolves once a broker has accepted a connection and the login; at once if it is connected. */
  async connect(): Promise<void> {
    if (this.#cluster !== null) return;
    const cluster = new Cluster(this.env, readConnection("new Kafka", this.clientOptions()));
    this.#cluster = cluster;
    await withRetries(this.#config.retry, () => cluster.toAny(apis.Metadata, { topics: [] }));
  }

  /** Closes the link's own connections. Native clients are closed by whoever created them. */
  disconnect(): void {
    this.#cluster?.close();
    this.#cluster = null;
  }

  /** The connection options for a native client, once connected. `onEvent` gets that client's events. */
  clientOptions(onEvent: OnClientEvent | null = null): ConnectionConfig {
    const { brokers, clientId = "kafkajs" } = this.#config;
    const { metadataMaxAge: metadataMaxAgeMs = 300_000 } = this.#options;
    return { bootstrap: brokers as string[], clientId, metadataMaxAgeMs, onEvent };
  }

  /**
   * Connects if necessary, and resolves with the metadata of these topics, which the brokers may create first
   * (`allowAutoTopicCreation`). Afterwards `cluster.cache` has them, and keeps them fresh. Rejects like
   * kafkajs' `addMultipleTargetTopics`.
   */
  async topics(names: readonly string[]): Promise<TopicInfo[]> {
    await this.connect();
    const { cluster } = this;
    const { allowAutoTopicCreation = true } = this.#options;
    if (names.some((name) => cluster.cache.topic(name) === null)) {
      const topics = names.map((name) => ({ name }));
      await cluster.toAny(apis.Metadata, { topics, allowAutoTopicCreation });
    }
    const wait = { timeoutMs: 10_000, unknownTopicMs: 1_000 };
    return await Promise.all(names.map((name) => cluster.topic(name, wait))).catch(() => {
      throw protocolError(3);
    });
  }
}
