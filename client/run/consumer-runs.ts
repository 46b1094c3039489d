// shell: the runs of one consumer: connects a runner with the records of the consumer, and with a producer
// and topics for records whose handlers fail.
import type { ClientEnv } from "../../base/ports/env.ts";
import { AdminClient } from "../admin/admin.ts";
import { ensureTopic } from "../admin/ensure-topic.ts";
import type { AssignedPartitions } from "../consumer/assigned-partitions.ts";
import type { ConsumerSettings } from "../consumer/consumer-options.ts";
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

interface ConsumerRunsParts {
  readonly env: ClientEnv;
  readonly settings: ConsumerSettings;
  readonly assigned: AssignedPartitions;
  /** Null: the consumer has no group, and commits nothing. */
  readonly group: GroupSession | null;
}

export class ConsumerRuns<R> {
  readonly #parts: ConsumerRunsParts;
  #running: Runner<R> | null = null;

  constructor(parts: ConsumerRunsParts) {
    this.#parts = parts;
  }

  /** As `run` of a consumer. */
  async run(options: RunOptions<R>): Promise<void> {
    if (this.#running !== null) throw new ClientError("ALREADY_READING", "run: another run is under way");
    const { env, settings } = this.#parts;
    const clients = new RunClients(env, settings);
    const source = new ConsumerRunSource<R>(this.#parts);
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

  /** Resolves once handlers in work have ended, within the limits of the run. Never rejects. */
  async stop(): Promise<void> {
    await this.#running?.stop();
  }

  /** As far as they are known: a pattern may match others later. */
  #topicNames(): readonly string[] {
    const { assigned, group } = this.#parts;
    const names = assigned.all.map(({ reader }) => reader.topic);
    return [...new Set([...(group?.topicNames ?? []), ...names])];
  }

  #addRetryTopics(topics: readonly RetryTopic[]): void {
    const { group } = this.#parts;
    if (group === null)
      throw new ClientError("NO_GROUP", "run: retryTopics: this consumer was made without a groupId");
    group.addRetryTopics(topics);
  }
}

/** The records of a consumer. Only what the runner reports as processed is committed. */
class ConsumerRunSource<R> implements RunSource<R> {
  readonly #parts: ConsumerRunsParts;

  constructor(parts: ConsumerRunsParts) {
    this.#parts = parts;
  }

  async next({ signal }: { readonly signal?: AbortSignal | undefined }): Promise<RunBatch<R> | null> {
    const { assigned } = this.#parts;
    const batch = await assigned.takeBatch(signal);
    if (batch === null) return null;
    const { reader, records, nextOffset, highWatermark } = batch;
    const { topic, partition, positionId } = reader;
    return {
      topic,
      partition,
      positionId,
      isCurrent: () => assigned.find(reader) === reader && reader.positionId === positionId,
      records,
      decode: (index) => batch.decode(index) as R | null,
      nextOffset,
      highWatermark,
    };
  }

  processed(partition: TopicPartition, positionId: number, nextOffset: number): void {
    const reader = this.#parts.assigned.find(partition);
    if (reader?.positionId === positionId) reader.processedInRun(nextOffset);
  }

  pause(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#parts.assigned.find(partition)?.setFull(true);
  }

  resume(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#parts.assigned.find(partition)?.setFull(false);
    this.#parts.assigned.notifyAndFetch();
  }

  polled(): void {
    this.#parts.assigned.polled();
  }

  onRevoked(listener: RevokedListener): () => void {
    return this.#parts.group?.partitions.onRevoked(listener) ?? (() => {});
  }

  async commit(): Promise<void> {
    await this.#parts.group?.committer.commitProcessed(null, this.#parts.settings.apiTimeoutMs);
  }

  async commitAtEnd(): Promise<void> {
    if (this.#parts.settings.autoCommit) await this.commit();
  }

  /** What the run has not processed is read again by the next iteration or run. */
  close(): void {
    for (const { reader } of this.#parts.assigned.all) reader.endRun();
    this.#parts.assigned.notifyAndFetch();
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

  /** Rejects with ClientError UNKNOWN_TOPIC when `like` does not exist, and with what the cluster refuses. */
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
