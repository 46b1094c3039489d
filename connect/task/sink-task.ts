// shell: a task of a sink. It reads topics as a member of the connector's group, gives the records to the
// sink, and commits offsets once they are stored.
import { Backoff } from "../../base/backoff.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ConsumerOptions } from "../../client/consumer/consumer-options.ts";
import type { ConsumerBatch } from "../../client/consumer/consumer-record.ts";
import { asError, hasClientCode } from "../../client/errors.ts";
import type { OffsetCommit } from "../../client/group/offset-commit.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/topic-partition.ts";
import type { RawTopic } from "../../client/topics/topic.ts";
import { WakeSignal } from "../../client/wake-signal.ts";
import type { Sink, SinkContext, SinkWriter } from "../connector.ts";
import { fullMessage, isPassing, RetriableError } from "../errors.ts";
import type { SinkRecord } from "../record.ts";
import { connectorContext } from "./connector-context.ts";
import { DeadLetterWriter } from "./dead-letter-writer.ts";
import { PauseGate } from "./pause-gate.ts";
import { RecordPath } from "./record-path.ts";
import { StageError } from "./stage-error.ts";
import type { RunningTask, TaskParts } from "./task.ts";

/** Records that the sink gets in one call, at most; a fetched batch is not divided. */
const recordsMax = 5_000;
const commitMs = 1_000;
const tickMs = 1_000;

/** What the task knows of a partition. */
interface PartitionState extends TopicPartition {
  /** After the last record that the sink has got, or that was dropped. */
  next: number;
  committed: number;
  note: string;
}

export class SinkTask implements RunningTask {
  readonly ended: Promise<void>;
  readonly #parts: TaskParts;
  readonly #path: RecordPath;
  readonly #gate = new PauseGate();
  readonly #stopping = new AbortController();
  readonly #wake = new WakeSignal();
  readonly #backoff: Backoff;
  readonly #deadLetters: DeadLetterWriter;
  readonly #partitions = new Map<string, PartitionState>();
  #consumer!: ConsumerClient;
  #writer!: SinkWriter;
  /** The call of the sink that is under way, with the commit after it. */
  #working: Promise<void> = Promise.resolve();
  #lastCommitMs = 0;

  constructor(parts: TaskParts) {
    this.#parts = parts;
    this.#path = RecordPath.forSink(parts.steps, parts.settings);
    this.#backoff = new Backoff({ baseMs: 300, maxMs: 30_000 }, parts.env.random);
    this.#deadLetters = new DeadLetterWriter(parts);
    this.ended = this.#run();
  }

  pause(): void {
    this.#gate.close();
  }

  resume(): void {
    this.#gate.open();
  }

  stop(): void {
    this.#stopping.abort();
    this.#wake.wake();
    this.#gate.open();
  }

  get #sink(): Sink {
    return this.#parts.settings.type.connector as Sink;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    this.#consumer = this.#createConsumer();
    try {
      this.#writer = await this.#open();
      const { topics } = this.#parts.settings;
      await this.#consumer.subscribe(topics as readonly string[] | RegExp);
      if (Array.isArray(topics)) for (const topic of topics) this.#parts.onTopic(topic);
      this.#parts.onRunning();
      await this.#work();
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.#working.catch(() => {});
      // A consumer that is being closed commits nothing more.
      await this.#commitAll().catch((error) => this.#noteCommitFailure(error));
      await this.#consumer.close({ leaveGroup: true });
      await this.#writer?.[Symbol.asyncDispose]?.();
      await this.#deadLetters.close();
    }
  }

  #createConsumer(): ConsumerClient {
    const { env, bootstrap, settings, connector, task, groupId } = this.#parts;
    const { maxPollRecords: _, ...options } = settings.clients.consumer;
    return new ConsumerClient<RawTopic>(env, {
      bootstrap,
      groupId: `connect-${connector}`,
      // A task that starts elsewhere takes the place of the one before at once.
      groupInstanceId: `${groupId}-${connector}-${task}`,
      groupProtocol: "classic",
      assignors: ["cooperativeSticky"],
      sessionTimeoutMs: 10_000,
      offsetReset: "earliest",
      autoCommit: false,
      maxPollIntervalMs: 2_147_483_647,
      rebalanceTimeoutMs: 60_000,
      onAssigned: (partitions) => this.#assigned(partitions),
      onRevoked: (partitions) => this.#giveUp(partitions, true),
      onLost: (partitions) => this.#giveUp(partitions, false),
      ...options,
    } as ConsumerOptions<RawTopic>);
  }

  /** Tries again while the other side is down. */
  async #open(): Promise<SinkWriter> {
    const { definition } = this.#sink;
    const context = this.#context();
    if (definition.open === undefined) {
      const write = definition.write;
      if (write === undefined) throw new Error("the sink has neither write nor open");
      return { write: (records) => write(records, context) };
    }
    const open = definition.open;
    return await this.#repeated("open the sink", async () => await open(context));
  }

  // biome-ignore lint/suspicious/noExplicitAny: each sink has its own options.
  #context(): SinkContext<any> {
    const { settings, connector, task } = this.#parts;
    return {
      ...connectorContext(this.#parts, this.#stopping.signal),
      connector,
      task,
      reject: async (record, reason) => {
        const details = {
          stage: "TASK_PUT",
          className: settings.type.className,
          cause: new Error(reason),
          place: record.origin,
          content: record.value,
        } as const;
        await this.#failed(new StageError(details), record.origin);
      },
      commit: () => this.#commitAll().catch((error) => this.#noteCommitFailure(error)),
      noteOf: (topic, partition) => this.#partitions.get(topicPartitionKey({ topic, partition }))?.note ?? "",
    };
  }

  /** Resolves with what `run` does; while it fails with passing errors, it is called again. */
  async #repeated<T>(what: string, run: () => Promise<T>): Promise<T> {
    const { env, metrics } = this.#parts;
    for (;;) {
      try {
        const result = await run();
        metrics.trouble = null;
        this.#backoff.reset();
        return result;
      } catch (error) {
        if (!isPassing(error) || this.#stopping.signal.aborted) throw error;
        const ownMs = error instanceof RetriableError ? error.afterMs : null;
        const againInMs = ownMs ?? Math.round(this.#backoff.nextMs());
        metrics.retries++;
        metrics.errors++;
        metrics.lastErrorMs = env.clock.wallMs();
        metrics.trouble = `${what}: ${fullMessage(error)}`;
        env.log.warn({ reason: fullMessage(error), againInMs }, `could not ${what}, trying again`);
        if (!this.#stopping.signal.aborted) await this.#wake.waitAtMost(env.clock, againInMs);
      }
    }
  }

  // ---- Its partitions ----

  async #assigned(partitions: readonly TopicPartition[]): Promise<void> {
    const committed = await this.#consumer.committed(partitions);
    for (const [index, { topic, partition }] of partitions.entries()) {
      const found = committed[index] ?? null;
      const state = {
        topic,
        partition,
        next: found?.offset ?? -1,
        committed: found?.offset ?? -1,
        note: found?.metadata ?? "",
      };
      this.#partitions.set(topicPartitionKey(state), state);
      const own = await this.#writer.startOf?.(topic, partition);
      if (own !== undefined && own !== null) {
        state.next = own;
        await this.#consumer.seek({ topic, partition }, { offset: own });
      }
    }
    this.#parts.metrics.partitions = this.#partitions.size;
  }

  async #giveUp(partitions: readonly TopicPartition[], isStillOwner: boolean): Promise<void> {
    await this.#working.catch(() => {});
    if (isStillOwner && !this.#stopping.signal.aborted)
      await this.#commit(partitions).catch((error) => this.#noteCommitFailure(error));
    for (const { topic, partition } of partitions) {
      this.#partitions.delete(topicPartitionKey({ topic, partition }));
      await this.#writer.release?.(topic, partition);
    }
    this.#parts.metrics.partitions = this.#partitions.size;
  }

  #noteCommitFailure(error: unknown): void {
    const { metrics, env } = this.#parts;
    metrics.commitFailures++;
    env.log.warn({ reason: asError(error).message }, "offsets could not be committed");
  }

  async #commit(of: readonly TopicPartition[]): Promise<void> {
    const due = of.flatMap(({ topic, partition }): OffsetCommit[] => {
      const state = this.#partitions.get(topicPartitionKey({ topic, partition }));
      if (state === undefined || state.next < 0) return [];
      const offset = this.#writer.safe === undefined ? state.next : this.#writer.safe(topic, partition);
      const note = this.#writer.note?.(topic, partition) ?? "";
      if (offset === null || (offset === state.committed && note === state.note)) return [];
      return [{ topic, partition, offset, metadata: note }];
    });
    if (due.length === 0) return;
    await this.#consumer.commit(due);
    this.#parts.metrics.commits++;
    for (const { topic, partition, offset, metadata } of due) {
      const state = this.#partitions.get(topicPartitionKey({ topic, partition }));
      if (state !== undefined) Object.assign(state, { committed: offset, note: metadata });
    }
  }

  async #commitAll(): Promise<void> {
    await this.#deadLetters.flush();
    await this.#commit([...this.#partitions.values()]);
  }

  // ---- Its loop ----

  async #work(): Promise<void> {
    const { signal } = this.#stopping;
    const batches = this.#consumer.batches({ signal });
    let next = batches.next();
    next.catch(() => {});
    while (!signal.aborted) {
      await this.#gate.passed();
      const first = await this.#atMost(next, tickMs);
      if (first?.done === true) return;
      const gathered: ConsumerBatch<RawTopic>[] = [];
      let count = 0;
      let item: IteratorResult<ConsumerBatch<RawTopic>> | null = first;
      while (item !== null && item.done !== true) {
        gathered.push(item.value);
        count += item.value.records.length;
        next = batches.next();
        next.catch(() => {});
        item = count < recordsMax ? await this.#atMost(next, 0) : null;
      }
      this.#working = this.#deliver(gathered);
      await this.#working;
    }
  }

  /** Null: it has not settled in time. Zero: until the end of this turn. */
  async #atMost<T>(work: Promise<T>, timeoutMs: number): Promise<T | null> {
    const { clock } = this.#parts.env;
    return await new Promise<T | null>((resolve, reject) => {
      const late = (): void => resolve(null);
      const timer = timeoutMs === 0 ? null : clock.after(timeoutMs, late);
      if (timeoutMs === 0) clock.endOfTurn(late);
      work.then(resolve, reject).finally(() => timer?.cancel());
    });
  }

  async #deliver(batches: readonly ConsumerBatch<RawTopic>[]): Promise<void> {
    const { env, metrics } = this.#parts;
    const records: SinkRecord[] = [];
    const ends: [PartitionState, number][] = [];
    for (const batch of batches) {
      const state = this.#partitions.get(topicPartitionKey(batch));
      // Read before the partition was taken away: its new owner reads them again.
      if (state === undefined) continue;
      for (const read of batch.records) {
        metrics.recordsRead++;
        try {
          const record = this.#path.toSink(read);
          if (record !== null) records.push(record);
        } catch (error) {
          if (!(error instanceof StageError)) throw error;
          await this.#failed(error, read);
        }
      }
      ends.push([state, batch.nextOffset]);
    }
    if (records.length > 0) await this.#write(records);
    for (const [state, next] of ends) state.next = next;
    await this.#writer.tick?.();
    this.#measureLag();
    const nowMs = env.clock.monotonicMs();
    if (nowMs - this.#lastCommitMs < commitMs) return;
    this.#lastCommitMs = nowMs;
    await this.#commitAll().catch((error) => {
      // Another member has the partition: it goes on from the last commit.
      if (!hasClientCode(error, "COMMIT_FENCED") && !isPassing(error)) throw error;
      this.#noteCommitFailure(error);
    });
  }

  async #write(records: readonly SinkRecord[]): Promise<void> {
    const { env, metrics } = this.#parts;
    const startMs = env.clock.monotonicMs();
    await this.#repeated("write to the sink", async () => await this.#writer.write(records));
    const tookMs = env.clock.monotonicMs() - startMs;
    metrics.calls++;
    metrics.callMs += tookMs;
    metrics.callMaxMs = Math.max(metrics.callMaxMs, tookMs);
    metrics.recordsWritten += records.length;
  }

  async #failed(
    error: StageError,
    place: { topic: string; partition: number; offset: number },
  ): Promise<void> {
    const { metrics, settings, env } = this.#parts;
    metrics.errors++;
    metrics.lastErrorMs = env.clock.wallMs();
    if (settings.logsErrors || !settings.toleratesErrors) env.log.warn({ ...place }, error.message);
    if (!settings.toleratesErrors) throw error;
    metrics.skipped++;
    await this.#deadLetters.write(error.details);
  }

  #measureLag(): void {
    const lags = this.#consumer.lag().map(({ lag }) => lag);
    this.#parts.metrics.lag = lags.includes(null) ? null : lags.reduce<number>((sum, lag) => sum + lag!, 0);
  }
}
