// shell: reads records, transforms them, and writes the results, exactly once: results and offsets are in one
// transaction. Whatever fails in between, the records are read again from the last committed offset.
//
// Source: KIP-447 (the group fences a member that has lost its partitions)
import { Backoff } from "../../base/backoff.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { randomUuid } from "../../base/uuid.ts";
import { ConsumerClient } from "../consumer/consumer.ts";
import type { ConsumerOptions } from "../consumer/consumer-options.ts";
import { type ConsumerRecord, type DeferredRecord, TopicTable } from "../consumer/consumer-record.ts";
import { asError, causeIn, hasClientCode, isRetriable } from "../errors.ts";
import {
  type GroupSettings,
  patternOf,
  readSubscription,
  type SubscriptionInput,
} from "../group/group-options.ts";
import type { GroupMetadata } from "../group/offset-commit.ts";
import { ProducerClient } from "../producer/producer.ts";
import { readProducerOptions } from "../producer/producer-options.ts";
import { BoundTopics } from "../schemas/bound-topics.ts";
import { closedError } from "../timers.ts";
import { type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { AnyTopic } from "../topics/topic.ts";
import { WakeSignal } from "../wake-signal.ts";
import { isTooLarge } from "./failed-records.ts";
import { type Handled, PipelineHandler } from "./pipeline-handler.ts";
import {
  type PipelineOptions,
  type PipelineSettings,
  readPipelineOptions,
  warnOverridden,
} from "./pipeline-options.ts";
import { PipelineTransactions } from "./pipeline-transactions.ts";
import { newInstanceId, removePredecessors } from "./predecessors.ts";
import { movedRecordBytesMax, RunClients } from "./run-clients.ts";

/** Wait before records are read again. */
const backoffTimes = { baseMs: 20, maxMs: 5_000 };
/** How long a pipeline that should end waits for its handler, and for brokers that do not respond. */
const stopTimeoutMs = 10_000;
/** How long a topic's new size limit may take to reach its leaders. */
const newLimitMs = 10_000;

/**
 * Resolves once `signal` is aborted and the last transaction is committed. Throws ClientError INVALID_OPTION.
 */
export async function runPipeline<T extends AnyTopic>(
  env: ClientEnv,
  options: PipelineOptions<T>,
): Promise<void> {
  const pipeline = new Pipeline(env, readPipelineOptions(options));
  try {
    await pipeline.run();
  } finally {
    await pipeline.close();
  }
}

class Pipeline<T extends AnyTopic> {
  readonly #env: ClientEnv;
  readonly #settings: PipelineSettings<T>;
  readonly #topics: TopicTable<T>;
  /** Yields raw bytes, because dead letters need the original key and value. */
  readonly #consumer: ConsumerClient;
  /** Generated if the transactional id is fixed and the application has not chosen a group instance id. */
  readonly #ownInstanceId: string | null;
  #producer: ProducerClient;
  readonly #clients: RunClients;
  readonly #schemas: BoundTopics;
  readonly #handler: PipelineHandler<T>;
  readonly #transactions: PipelineTransactions;
  /** Ends the current iteration. */
  #reading = new AbortController();
  /** A transaction has failed, and its records have to be read again. */
  #mustSeek = false;
  #isStopping = false;
  readonly #stopped = new WakeSignal();
  #stopTimer: Timer | null = null;
  /** Ends the wait for the handler. */
  #abandonHandler: (error: Error) => void = () => {};
  readonly #backoff: Backoff;
  /** By partition: ends its wait for another attempt. */
  readonly #retries = new Map<string, Timer>();
  /** Why the consumer cannot continue. */
  #readingError: unknown = null;
  /** The dead-letter topics have been looked up again since the last commit. */
  #hasCheckedTopics = false;
  #madeRoomAtMs = Number.NEGATIVE_INFINITY;

  constructor(env: ClientEnv, settings: PipelineSettings<T>) {
    const { connection, commitIntervalMs, transactionalId } = settings;
    const { bootstrap } = connection;
    this.#env = env;
    this.#settings = settings;
    warnOverridden(env.log, settings);
    this.#backoff = new Backoff(backoffTimes, env.random);
    const { topics = null, onInvalid: _, ...options } = settings.consumer as Partial<ConsumerOptions<T>>;
    this.#topics = new TopicTable<T>(topics);
    const { groupInstanceId = null } = options;
    const needsInstanceId = transactionalId !== null && groupInstanceId === null;
    this.#ownInstanceId = needsInstanceId ? newInstanceId(env, transactionalId) : null;
    this.#consumer = new ConsumerClient(
      env,
      {
        ...connection,
        offsetReset: "earliest",
        ...options,
        ...this.#listeners(options),
        bootstrap,
        groupId: settings.groupId,
        groupInstanceId: groupInstanceId ?? this.#ownInstanceId,
        autoCommit: false,
        isolation: "readCommitted",
      },
      {
        pipeline: {
          isInstanceIdGenerated: needsInstanceId,
          deferredTopicOf: (name) => this.#topics.known(name),
        },
      },
    );
    this.#producer = this.#createProducer();
    this.#clients = new RunClients(env, { ...connection, ...options, bootstrap });
    this.#schemas = new BoundTopics(env, { ...connection, ...settings.producer, bootstrap });
    this.#handler = new PipelineHandler({
      env,
      settings,
      schemas: this.#schemas,
      topics: this.#clients,
      tracer: this.#consumer.tracer,
      pattern: Array.isArray(settings.from) ? null : patternOf(readSubscription(settings.from, String)),
      maxRequestBytes: readProducerOptions({ ...connection, ...settings.producer, bootstrap })
        .maxRequestBytes,
    });
    this.#transactions = new PipelineTransactions({
      clock: env.clock,
      producer: () => this.#producer,
      offsets: { offsetsToCommit: () => this.#consumer.offsetsToCommit("processed") },
      commitIntervalMs,
      onCommitted: () => {
        this.#backoff.reset();
        this.#hasCheckedTopics = false;
      },
      onFailed: () => this.#reading.abort(),
    });
  }

  #listeners({
    onRevoked,
    onLost,
  }: Partial<ConsumerOptions<T>>): Pick<GroupSettings, "onRevoked" | "onLost"> {
    return {
      // No other member may read the partitions before their offsets are committed.
      onRevoked: async (partitions) => {
        await this.#transactions.commit();
        this.#handler.forget(partitions);
        await onRevoked?.(partitions);
      },
      onLost: async (partitions) => {
        this.#handler.forget(partitions);
        await onLost?.(partitions);
      },
    };
  }

  #createProducer(): ProducerClient {
    const { producer, connection, groupId, transactionTimeoutMs } = this.#settings;
    const transactionalId = this.#settings.transactionalId ?? `${groupId}-${randomUuid(this.#env.random)}`;
    const fixed = { bootstrap: connection.bootstrap, transactionalId, transactionTimeoutMs };
    // The handler's results are checked against `maxRequestBytes` before they get here.
    return new ProducerClient(this.#env, { ...connection, ...producer, ...fixed }, [], movedRecordBytesMax);
  }

  // ---- Its life ----

  async run(): Promise<void> {
    const { signal, from } = this.#settings;
    if (signal?.aborted) return;
    signal?.addEventListener("abort", this.#stop, { once: true });
    this.#takeOver();
    await this.#consumer.subscribe(this.#subscription(from));
    while (!this.#isStopping) {
      try {
        await this.#prepare();
        await this.#readRecords();
      } catch (error) {
        if (!this.#canContinue(error) && !(await this.#repairsDeadLetters(error))) throw error;
        this.#mustSeek = true;
        const isUsual = hasClientCode(error, "COMMIT_FENCED");
        const facts = { group: this.#settings.groupId, reason: asError(error).message };
        this.#env.log[isUsual ? "debug" : "warn"](
          facts,
          "a transaction failed; its records will be read again",
        );
        if (!this.#isStopping) await this.#stopped.waitAtMost(this.#env.clock, this.#backoff.nextMs());
      }
    }
  }

  /** Does not wait: joining the group may take until the predecessor is removed. */
  #takeOver(): void {
    const { groupId, transactionalId, consumer } = this.#settings;
    if (transactionalId === null) return;
    const instanceId = this.#ownInstanceId ?? consumer.groupInstanceId!;
    const membership = (): GroupMetadata => this.#consumer.groupMetadata();
    const successor = { groupId, transactionalId, instanceId, membership };
    void removePredecessors(this.#env, this.#clients.admin(), successor);
  }

  #subscription(from: SubscriptionInput<T>): SubscriptionInput<never> {
    if (!Array.isArray(from)) return from as RegExp;
    return (from as readonly (string | T)[]).map((item) => this.#topics.find(item, "pipeline").name);
  }

  readonly #stop = (): void => {
    this.#isStopping = true;
    this.#reading.abort();
    this.#stopped.wake();
    this.#stopTimer = this.#env.clock.after(stopTimeoutMs, () => {
      this.#abandonHandler(closedError());
      void this.#closeClients(0);
    });
  };

  /** Never rejects. */
  async close(): Promise<void> {
    this.#settings.signal?.removeEventListener("abort", this.#stop);
    this.#stopTimer?.cancel();
    for (const timer of this.#retries.values()) timer.cancel();
    await this.#closeClients(stopTimeoutMs);
  }

  async #closeClients(timeoutMs: number): Promise<void> {
    this.#schemas.close();
    await Promise.all([this.#consumer.close(), this.#producer.close({ timeoutMs }), this.#clients.close()]);
  }

  /** Whether the same records may succeed in another transaction. */
  #canContinue(error: unknown): boolean {
    if (error === this.#readingError) return false;
    if (hasClientCode(error, "PRODUCER_FENCED")) {
      // Older Kafka brokers fence a producer whose transaction took too long, and ids expire. Nobody else
      // has an id that was generated.
      if (this.#settings.transactionalId !== null) return false;
      void this.#producer.close({ timeoutMs: 0 });
      this.#producer = this.#createProducer();
      return true;
    }
    if (this.#isStopping && hasClientCode(error, "CLOSED")) return true;
    return isRetriable(error) || hasClientCode(error, "COMMIT_FENCED", "COMMIT_UNCERTAIN");
  }

  /** Whether a dead-letter topic may have refused the transaction, and may accept it next time. */
  async #repairsDeadLetters(error: unknown): Promise<boolean> {
    if (!hasClientCode(error, "TRANSACTION_ABORTED")) return false;
    if (causeIn(error, isTooLarge) === null) {
      if (this.#hasCheckedTopics) return false;
      this.#hasCheckedTopics = true;
      return this.#handler.forgetDeadLetterTopics();
    }
    const { clock } = this.#env;
    if (await this.#handler.makeRoom()) this.#madeRoomAtMs = clock.monotonicMs();
    return clock.monotonicMs() - this.#madeRoomAtMs < newLimitMs;
  }

  async #prepare(): Promise<void> {
    // Otherwise the consumer would wait for a crashed instance's open transaction to time out.
    await this.#producer.initTransactions();
    if (!this.#mustSeek) return;
    await this.#consumer.seekToCommitted();
    this.#mustSeek = false;
  }

  // ---- Records ----

  /** Reads until the pipeline is stopped. Rejects if records have to be read again, or on a fatal error. */
  async #readRecords(): Promise<void> {
    this.#reading = new AbortController();
    if (this.#isStopping) return;
    const records = this.#consumer.records({ signal: this.#reading.signal });
    try {
      await this.#handleAll(records);
    } catch (error) {
      await records.return?.();
      await this.#commit();
      const failure = this.#transactions.takeFailure();
      const isOfTransaction = hasClientCode(error, "TRANSACTION_ABORTED");
      throw isOfTransaction && failure !== null ? failure : error;
    }
    await this.#commit();
    const failure = this.#transactions.takeFailure();
    if (failure !== null) throw failure;
  }

  async #handleAll(records: AsyncIterator<ConsumerRecord>): Promise<void> {
    this.#transactions.startIdleCommits();
    try {
      while (await this.#handleNext(records));
    } finally {
      this.#transactions.stopIdleCommits();
    }
  }

  async #commit(): Promise<void> {
    this.#transactions.processed();
    await this.#transactions.commit();
  }

  /**
   * Handles the next record. Returns false if there is none, because the pipeline should end, or a
   * transaction has failed.
   */
  async #handleNext(records: AsyncIterator<ConsumerRecord>): Promise<boolean> {
    const next = records.next();
    // Requesting the next record has marked the previous one as processed in the consumer.
    this.#transactions.processed();
    const { value: record, done } = await next.catch((error: unknown) => {
      this.#readingError = error;
      throw error;
    });
    if (done === true) return false;
    const handled = await new Promise<Handled>((resolve, reject) => {
      this.#abandonHandler = reject;
      this.#handler.handle(record as DeferredRecord).then(resolve, reject);
    });
    if (handled.kind === "processed") await this.#transactions.write(handled.results, this.#handler.scope);
    else await this.#retryLater(record, handled.delayMs);
    return true;
  }

  /** The partition waits; the others do not. */
  async #retryLater(record: ConsumerRecord, delayMs: number): Promise<void> {
    const { topic, partition, offset } = record;
    try {
      // The consumer has moved on to a new topic of the same name, where the offset means another record.
      if (this.#consumer.position(record) <= offset) return;
      await this.#consumer.seek(record, { offset });
      if (delayMs === 0) return;
      this.#consumer.pause([record]);
    } catch (error) {
      // Meanwhile the group has given the partition to another member.
      if (hasClientCode(error, "NOTHING_ASSIGNED")) return;
      throw error;
    }
    const key = topicPartitionKey({ topic, partition });
    this.#retries.get(key)?.cancel();
    this.#retries.set(
      key,
      this.#env.clock.after(delayMs, () => this.#resume({ topic, partition })),
    );
  }

  #resume(partition: TopicPartition): void {
    this.#retries.delete(topicPartitionKey(partition));
    const isAssigned = this.#consumer
      .assignment()
      .some((one) => topicPartitionKey(one) === topicPartitionKey(partition));
    if (isAssigned) this.#consumer.resume([partition]);
  }
}
