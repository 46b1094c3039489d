// shell: one consumer's runs. Connects a runner to the consumer's records, and to the producer and topics
// that it needs for failed records.

import type { ClientEnv } from "../../base/ports/env.ts";
import { AdminClient } from "../admin/admin.ts";
import { ensureTopic } from "../admin/ensure-topic.ts";
import type { AssignedPartitions } from "../consumer/assigned-partitions.ts";
import type { ConsumerSettings } from "../consumer/consumer-options.ts";
import { plainRecordsOf } from "../consumer/indexed-records.ts";
import { ClientError } from "../errors.ts";
import type { GroupSession } from "../group/group-session.ts";
import { type ConnectionConfig, pickConnection } from "../options/connection-options.ts";
import { ProducerClient } from "../producer/producer.ts";
import type { TopicPartition } from "../topic-partition.ts";
import type { RunOptions } from "./run-options.ts";
import type {
  RetryTopic,
  RevokedListener,
  RunBatch,
  RunProducer,
  RunSource,
  RunTopics,
} from "./run-source.ts";
import { Runner } from "./runner.ts";

/** How long a run that has ended waits for records on their way to other topics. */
const closeProducerMs = 5_000;

interface ConsumerRunsDeps {
  readonly env: ClientEnv;
  readonly settings: ConsumerSettings;
  readonly assigned: AssignedPartitions;
  /** Null if the consumer has no group, and so commits nothing. */
  readonly group: GroupSession | null;
}

export class ConsumerRuns<R> {
  readonly #deps: ConsumerRunsDeps;
  #running: Runner<R> | null = null;

  constructor(deps: ConsumerRunsDeps) {
    this.#deps = deps;
  }

  /** See `ConsumerClient.run`. */
  async run(options: RunOptions<R>): Promise<void> {
    if (this.#running !== null) throw new ClientError("ALREADY_READING", "run: another run is in progress");
    const { env, settings } = this.#deps;
    const clients = new RunClients(env, settings);
    const source = new ConsumerRunSource<R>(this.#deps);
    const topics: RunTopics = {
      ensureTopic: clients.ensureTopic,
      addRetryTopics: (retryTopics) => this.#addRetryTopics(retryTopics),
    };
    const { producer } = clients;
    const runner = new Runner<R>({ env, source, producer, topics, onEvent: settings.onEvent }, options);
    this.#running = runner;
    try {
      await runner.start(this.#topicNames());
    } finally {
      this.#running = null;
      source.close();
      await clients.close();
    }
  }

  /** Resolves once running handlers have ended, within the limits of the run. Never rejects. */
  async stop(): Promise<void> {
    await this.#running?.stop();
  }

  /** The topics known so far; a pattern may match more later. */
  #topicNames(): readonly string[] {
    const { assigned, group } = this.#deps;
    const names = assigned.all.map(({ reader }) => reader.topic);
    return [...new Set([...(group?.topicNames ?? []), ...names])];
  }

  #addRetryTopics(topics: readonly RetryTopic[]): void {
    const { group } = this.#deps;
    if (group === null)
      throw new ClientError("NO_GROUP", "run: retryTopics: this consumer was created without a groupId");
    group.addRetryTopics(topics);
  }
}

/** The records of a consumer. Only what the runner reports as processed is committed. */
class ConsumerRunSource<R> implements RunSource<R> {
  readonly #deps: ConsumerRunsDeps;

  constructor(deps: ConsumerRunsDeps) {
    this.#deps = deps;
  }

  async next({ signal }: { readonly signal?: AbortSignal | undefined }): Promise<RunBatch<R> | null> {
    const { assigned } = this.#deps;
    const batch = await assigned.takeBatch(signal);
    if (batch === null) return null;
    const { reader, records, nextOffset, highWatermark } = batch;
    const { topic, partition, positionId } = reader;
    return {
      topic,
      partition,
      positionId,
      isCurrent: () => assigned.find(reader) === reader && reader.positionId === positionId,
      records: plainRecordsOf(records),
      decode: (index) => batch.decode(index) as R | null,
      nextOffset,
      highWatermark,
    };
  }

  processed(partition: TopicPartition, positionId: number, nextOffset: number): void {
    const reader = this.#deps.assigned.find(partition);
    if (reader?.positionId === positionId) reader.processedInRun(nextOffset);
  }

  pause(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#deps.assigned.find(partition)?.setFull(true);
  }

  resume(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#deps.assigned.find(partition)?.setFull(false);
    this.#deps.assigned.notifyAndFetch();
  }

  polled(): void {
    this.#deps.assigned.polled();
  }

  onRevoked(listener: RevokedListener): () => void {
    return this.#deps.group?.partitions.onRevoked(listener) ?? (() => {});
  }

  async commit(): Promise<void> {
    await this.#deps.group?.committer.commitProcessed(null, this.#deps.settings.apiTimeoutMs);
  }

  async commitAtEnd(): Promise<void> {
    if (this.#deps.settings.autoCommit) await this.commit();
  }

  /** What the run has not processed is read again by the next iteration or run. */
  close(): void {
    for (const { reader } of this.#deps.assigned.all) reader.endRun();
    this.#deps.assigned.notifyAndFetch();
  }
}

/**
 * A producer and an admin client with the connection options of the consumer. They connect when they are
 * first needed: a run without failed records has no other connections.
 */
export class RunClients {
  readonly #env: ClientEnv;
  readonly #connection: ConnectionConfig;
  #producer: ProducerClient | null = null;
  #admin: AdminClient | null = null;
  #isClosed = false;

  constructor(env: ClientEnv, options: ConnectionConfig) {
    this.#env = env;
    this.#connection = pickConnection(options);
  }

  readonly producer: RunProducer = {
    send: async (record) => {
      this.#checkOpen();
      this.#producer ??= new ProducerClient(this.#env, { ...this.#connection, acks: "all" });
      return await this.#producer.send(record);
    },
  };

  /** Throws ClientError CLOSED. */
  admin(): AdminClient {
    this.#checkOpen();
    this.#admin ??= new AdminClient(this.#env, this.#connection);
    return this.#admin;
  }

  /** Rejects with ClientError UNKNOWN_TOPIC when `like` does not exist, or with the broker's error. */
  readonly ensureTopic: RunTopics["ensureTopic"] = async ({ name, like }) => {
    const admin = this.admin();
    try {
      const [existing] = await admin.describeTopics([name]);
      return { partitions: existing!.partitions.length };
    } catch (error) {
      const isMissing = error instanceof ClientError && error.code === "UNKNOWN_TOPIC";
      if (!isMissing) throw error;
    }
    const [original] = await admin.describeTopics([like]);
    const { partitions } = original!;
    const replicationFactor = Math.max(1, ...partitions.map(({ replicas }) => replicas.length));
    await ensureTopic(admin, { name, partitions: partitions.length, replicationFactor });
    const [created] = await admin.describeTopics([name]);
    return { partitions: created!.partitions.length };
  };

  /** Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#producer?.close({ timeoutMs: closeProducerMs }), this.#admin?.close()]);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new ClientError("CLOSED", "run: it has ended");
  }
}
