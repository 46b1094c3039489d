// shell: reads one source partition, such as a table or a file. It converts what the connector yields, hands
// it to the task's writer in chunks, and calls `read` again when it ends or fails transiently.

import type { Timer } from "../../base/ports/clock.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import { asError } from "../../client/core.ts";
import type {
  RawKey,
  Source,
  SourceContext,
  SourceOffset,
  SourcePartition,
  SourceRecord,
} from "../connector.ts";
import { ConfigError, DataError, fullMessage } from "../errors.ts";
import type { ConnectRecord } from "../record.ts";
import type { SharedContext } from "./connector-context.ts";
import type { Retries } from "./error-policy.ts";
import type { OutputTopics } from "./output-topics.ts";
import type { PauseGate } from "./pause-gate.ts";
import { type ConvertedRecord, RecordPath } from "./record-path.ts";
import { ReplayFilter } from "./replay-filter.ts";
import { copyOffset } from "./source-offsets.ts";
import type { SourceWriter } from "./source-writers.ts";
import { StageError } from "./stage-error.ts";
import type { Stalls } from "./stalls.ts";
import { endsWithTombstone } from "./table-topics.ts";
import { countCall } from "./task-metrics.ts";
import type { TopicDeps } from "./topic-keys.ts";
import { writtenTopics } from "./written-topics.ts";

/** Yield to the event loop after this many records. */
const chunkMax = 1_000;
/** The longest wait for the first record of a topic to be written. */
const firstRecordMs = 1_000;
/** The registry is asked about a refused schema this often, rather than for each of its records. */
const refusalMs = 1_000;
/** With exactly-once, records wait for the offset that covers them, up to these limits. */
const held = { recordsMax: 50_000, bytesMax: 64 * 1024 * 1024, timeoutMs: 5_000 };
/** A `read` may never end and yield nothing, so one that has lasted this long counts as recovered. */
const recovery = { hiddenAfterMs: 10_000, resetAfterMs: 60_000 };
/** The shares of the stop timeout for reading up to the next offset, and for storing it. */
const stopShares = { reading: 0.2, storing: 0.5 };

/** Null if a transform drops the record. */
type Converting = ConvertedRecord | null | Promise<ConvertedRecord | null>;

export interface SourceReaderDeps extends TopicDeps {
  readonly context: SharedContext;
  readonly writer: SourceWriter;
  readonly topics: OutputTopics;
  readonly stalls: Stalls;
  readonly gate: PauseGate;
  readonly onError: (error: Error) => void;
}

export class SourceReader {
  readonly #deps: SourceReaderDeps;
  /** The canonical JSON of the partition. */
  readonly #key: string;
  readonly #partition: SourcePartition;
  readonly #path: RecordPath;
  readonly #retries: Retries;
  readonly #replay = new ReplayFilter();
  /** The connector's signal, which is aborted only after the last offset is stored. */
  readonly #ending = new AbortController();
  /** Resolves when a stopping reader may end its connector. */
  readonly #reachedEnd = Promise.withResolvers<void>();
  readonly #notifications = new Set<Promise<void>>();
  /** By the schema of the value. */
  readonly #refusals = new WeakMap<object, { topic: string; untilMs: number; error: ConfigError }>();
  #listener: ((offset: SourceOffset) => unknown) | null = null;
  #onRefused: ((record: SourceRecord, reason: string) => boolean) | null = null;
  #deletesOf: ((record: SourceRecord, topic: string) => readonly SourceRecord[]) | undefined;
  #running: Promise<void> = Promise.resolve();
  #offset: SourceOffset | null;
  #records: ConvertedRecord[] = [];
  /** The last offset that the writer does not have yet, and how many of `#records` it covers. */
  #newOffset: SourceOffset | null = null;
  #covered = 0;
  #heldBytes = 0;
  #holdTimer: Timer | null = null;
  /** True while the connector has yielded records after its last offset, and may still yield theirs. */
  #awaitsOffset = false;
  #isTaking = false;
  #awaitsSchema = false;
  #isOverdue = false;
  #isFlushScheduled = false;
  #blocked: Promise<void> | null = null;

  constructor(deps: SourceReaderDeps, key: string, partition: SourcePartition, offset: SourceOffset | null) {
    const { settings, steps } = deps.task;
    this.#deps = deps;
    this.#key = key;
    this.#partition = partition;
    this.#offset = offset ?? this.#definition.start ?? null;
    this.#path = new RecordPath(steps, settings.topic);
    this.#retries = deps.errors.retries(key === "{}" ? "read from the source" : `read ${key}`);
  }

  get #definition(): Source["definition"] {
    return (this.#deps.task.settings.type.connector as Source).definition;
  }

  /** Whether records wait for the offset that covers them. */
  get #holdsBack(): boolean {
    return this.#deps.task.settings.isExactlyOnce && this.#offset !== null;
  }

  start(): void {
    this.#running = this.#run()
      .catch((error: unknown) => this.#deps.onError(asError(error)))
      .finally(() => this.#reachedEnd.resolve());
  }

  /** Stores the last offset while the connector can still react to that, and then ends it. */
  async stop(): Promise<void> {
    const { env, settings } = this.#deps.task;
    const timer = env.clock.after(settings.policy.stopTimeoutMs * stopShares.reading, () => {
      this.#isOverdue = true;
      this.#reachedEnd.resolve();
    });
    if (!this.#awaitsOffset) await this.#store();
    // The connector may also have yielded more in the meantime.
    if (this.#awaitsOffset) {
      await this.#reachedEnd.promise;
      await this.#store();
    }
    this.#ending.abort();
    await this.#running;
    timer.cancel();
    this.#holdTimer?.cancel();
    await this.#store();
  }

  /** Calls the connector's `onStored` listener. A slow listener delays only the stop. */
  notifyStored(offset: SourceOffset): void {
    const listener = this.#listener;
    if (listener === null) return;
    const { task } = this.#deps;
    const done: Promise<void> = (async () => void (await listener(offset)))()
      .catch((error: unknown) => task.env.log.warn({ reason: fullMessage(error) }, "onStored failed"))
      .finally(() => this.#notifications.delete(done));
    this.#notifications.add(done);
  }

  async #drain(): Promise<void> {
    this.#flush();
    while (this.#blocked !== null) await this.#blocked;
    await this.#deps.writer.drain();
  }

  async #store(): Promise<void> {
    const { task } = this.#deps;
    const store = async (): Promise<void> => {
      await this.#drain();
      await Promise.all(this.#notifications);
    };
    await withTimeout(task.env.clock, task.settings.policy.stopTimeoutMs * stopShares.storing, store());
  }

  async #run(): Promise<void> {
    const { task, gate } = this.#deps;
    const { clock } = task.env;
    const signal = this.#deps.stopping;
    for (;;) {
      await gate.passed();
      if (signal.aborted) return;
      const startMs = clock.monotonicMs();
      const timer = clock.after(recovery.hiddenAfterMs, () => this.#retries.hide());
      let delayMs = task.settings.pollIntervalMs;
      try {
        await this.#read();
        this.#retries.reset();
        this.#replay.clear();
        // A connector that returns because of its signal has not finished its records.
        if (!this.#ending.signal.aborted) this.#release();
      } catch (error) {
        // The next `read` or the next task yields the held records again, possibly with other bytes.
        this.#replay.rewind(this.#holdsBack ? this.#records.splice(this.#covered) : []);
        this.#endHold();
        if (signal.aborted) return;
        if (clock.monotonicMs() - startMs > recovery.resetAfterMs) this.#retries.reset();
        delayMs = this.#retries.failed(error);
      } finally {
        timer.cancel();
        this.#awaitsOffset = false;
      }
      await sleep(clock, delayMs, signal);
    }
  }

  #context(): SourceContext<never> {
    const { task, context, stalls, errors } = this.#deps;
    this.#onRefused = null;
    return {
      ...context,
      signal: this.#ending.signal,
      offset: copyOffset(this.#offset ?? {}),
      partition: this.#partition,
      connector: task.connector,
      stalled: (reason) => stalls.set(`connector ${this.#key}`, reason),
      onStored: (listener) => {
        this.#listener = listener;
      },
      onRefused: (listener) => {
        this.#onRefused = listener;
      },
      onNewTopic: (deletesOf) => {
        this.#deletesOf = deletesOf;
      },
      written: writtenTopics(this.#deps, this.#path, () => this.#drain()),
      reject: (reason) => {
        const className = task.settings.type.name;
        const cause = new DataError(reason);
        errors.skip(this.#located({ stage: "TASK_POLL", className, cause, place: null, content: undefined }));
      },
    };
  }

  /** Runs one call of the connector's `read`. */
  async #read(): Promise<void> {
    const { task, gate, stopping, onError } = this.#deps;
    const { metrics, env } = task;
    const startMs = env.clock.monotonicMs();
    let taken = 0;
    for await (const item of this.#definition.read(this.#context())) {
      const records = (Array.isArray(item) ? item : [item]) as readonly SourceRecord[];
      let hasFailed = false;
      // A list is not flushed halfway, so that it goes into one transaction.
      this.#isTaking = true;
      try {
        for (const record of records) {
          const pending = this.#take(record);
          if (pending !== null) await pending;
        }
      } catch (error) {
        hasFailed = true;
        if (!stopping.aborted) onError(asError(error));
      }
      this.#isTaking = false;
      // An offset can be large, so it is copied only once per list, before the source continues.
      if (this.#newOffset !== null) this.#offset = this.#newOffset = copyOffset(this.#newOffset);
      this.#scheduleFlush();
      taken += records.length || 1;
      if (!hasFailed && (taken >= chunkMax || this.#blocked !== null)) {
        taken = 0;
        await this.#makeRoom();
      }
      if (gate.isClosed) await gate.passed();
      if (hasFailed || (stopping.aborted && (!this.#awaitsOffset || this.#isOverdue))) {
        this.#reachedEnd.resolve();
        await this.#store();
        this.#ending.abort();
        break;
      }
    }
    countCall(metrics, env.clock.monotonicMs() - startMs);
  }

  /** Returns null in the common case, in which there is nothing to wait for. */
  #take(record: SourceRecord): Promise<void> | null {
    let converted: ConvertedRecord | null = null;
    if (record.value !== undefined || record.key !== undefined) {
      this.#deps.task.metrics.recordsRead++;
      let result: Converting;
      try {
        result = this.#convert(record);
      } catch (error) {
        result = this.#deps.errors.convertAgain(error, () => this.#convert(record)).then((again) => again);
      }
      if (result instanceof Promise) return this.#takeSlowly(record, result);
      converted = result && this.#deps.topics.admitted(result);
      if (result !== null && converted === null) return this.#takeSlowly(record, result);
    }
    this.#add(converted, record.offset);
    return null;
  }

  #convert(given: SourceRecord): Converting {
    const record = this.#path.fromSource(given);
    if (record === null) return null;
    const { rawKey } = given;
    const refusal = record.valueSchema && this.#refusals.get(record.valueSchema);
    if (refusal?.topic === record.topic && this.#deps.task.env.clock.monotonicMs() < refusal.untilMs)
      throw refusal.error;
    const ready = this.#path.readyToWrite(record);
    return ready === undefined
      ? this.#path.write(record, rawKey)
      : this.#writeWhenReady(record, ready, rawKey);
  }

  async #writeWhenReady(
    record: ConnectRecord,
    first: Promise<void>,
    rawKey?: RawKey,
  ): Promise<ConvertedRecord> {
    this.#awaitsSchema = true;
    try {
      for (let ready: Promise<void> | undefined = first; ready; ready = this.#path.readyToWrite(record)) {
        await this.#deps.schemas.wait(ready);
      }
    } catch (error) {
      const { topic, valueSchema } = record;
      const untilMs = this.#deps.task.env.clock.monotonicMs() + refusalMs;
      if (error instanceof ConfigError && valueSchema)
        this.#refusals.set(valueSchema, { topic, untilMs, error });
      throw error;
    } finally {
      this.#awaitsSchema = false;
    }
    // The source could not yield an offset during the wait, so the wait does not count against it.
    if (this.#holdTimer !== null) {
      this.#holdTimer.cancel();
      this.#startHoldTimer();
    }
    return this.#path.write(record, rawKey);
  }

  async #takeSlowly(record: SourceRecord, converting: Converting): Promise<void> {
    const { topics, stalls, task } = this.#deps;
    const topicCount = topics.count;
    let converted: ConvertedRecord | null;
    try {
      converted = await converting;
      if (converted !== null) {
        const { topic } = converted;
        const deletesOf = this.#deletesOf;
        const isTable = deletesOf && (() => endsWithTombstone(this.#path, record, deletesOf(record, topic)));
        converted = await stalls.during(`waiting for the topic ${topic}`, topics.admit(converted, isTable));
      }
    } catch (error) {
      const { fallback, offset } = record;
      if (fallback && error instanceof StageError && error.details.stage === "KAFKA_PRODUCE") {
        task.metrics.recordsRead--;
        await this.#take({ ...fallback(fullMessage(error.details.cause)), ...(offset && { offset }) });
        return;
      }
      this.#skip(record, error);
      converted = null;
    }
    this.#add(converted, record.offset);
    // While the producer looks up a new topic, later records for the others would overtake this one.
    if (topicCount > 0 && topics.count > topicCount && !task.settings.isExactlyOnce)
      await withTimeout(task.env.clock, firstRecordMs, this.#drain());
  }

  /** Throws unless the source can read the record again later, or `errors.tolerance` lets it go. */
  #skip(record: SourceRecord, error: unknown): void {
    const { task, errors } = this.#deps;
    const bad = error instanceof StageError ? this.#located(error.details) : null;
    const isSchemaRefused =
      error instanceof ConfigError && /^(key|value)\.converter$/.test(error.option ?? "");
    const mayHoldBack = bad === null ? isSchemaRefused : !task.settings.failsOnBadRecords;
    if (mayHoldBack && this.#onRefused?.(record, bad?.summary ?? fullMessage(error))) task.metrics.skipped++;
    else if (bad !== null) errors.skip(bad);
    else throw error;
  }

  #located(details: StageError["details"]): StageError {
    const source = { partition: this.#partition, after: copyOffset(this.#offset) };
    return new StageError({ ...details, source });
  }

  #add(record: ConvertedRecord | null, offset: SourceOffset | undefined): void {
    const hasOffset = offset !== undefined;
    // A source without offsets does not resume anywhere, so nothing that it yields is a replay.
    const isResumable = this.#offset !== null;
    if (record !== null && (!isResumable || this.#replay.isNew(record, hasOffset))) {
      this.#records.push(record);
      this.#heldBytes += record.value?.length ?? 0;
      if (!this.#holdsBack) this.#retries.reset();
    }
    if (!hasOffset) {
      this.#awaitsOffset ||= isResumable && record !== null;
      return;
    }
    this.#offset = offset;
    this.#newOffset = offset;
    this.#awaitsOffset = false;
    this.#replay.advance();
    this.#cover();
  }

  /** Stops waiting for an offset for the records so far. */
  #cover(): void {
    this.#covered = this.#records.length;
    this.#retries.reset();
    this.#endHold();
  }

  #release(): void {
    this.#cover();
    this.#flush();
  }

  #endHold(): void {
    this.#heldBytes = 0;
    this.#holdTimer?.cancel();
    this.#holdTimer = null;
  }

  /** A source that is paused or waits for the registry cannot yield the offset, so its records wait too. */
  #startHoldTimer(): void {
    const { task, gate } = this.#deps;
    this.#holdTimer = task.env.clock.after(held.timeoutMs, () =>
      gate.isClosed || this.#awaitsSchema ? this.#startHoldTimer() : this.#release(),
    );
  }

  #scheduleFlush(): void {
    const { settings, env } = this.#deps.task;
    if (settings.isExactlyOnce && this.#records.length > this.#covered) {
      if (this.#records.length >= held.recordsMax || this.#heldBytes >= held.bytesMax) this.#release();
      else if (this.#holdTimer === null) this.#startHoldTimer();
    }
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    env.clock.endOfTurn(() => {
      this.#isFlushScheduled = false;
      if (!this.#isTaking) this.#flush();
    });
  }

  #flush(): void {
    const { writer, task } = this.#deps;
    const count = this.#holdsBack ? this.#covered : this.#records.length;
    if (this.#blocked !== null || (count === 0 && this.#newOffset === null)) return;
    // Once an offset has passed a problem, no later task finds it again, so its flag is stored first.
    if (task.flags.pending !== null) {
      this.#blockOn(task.flags.pending);
      return;
    }
    const chunk = {
      partitionKey: this.#key,
      records: this.#records.splice(0, count),
      offset: this.#isTaking ? copyOffset(this.#newOffset) : this.#newOffset,
    };
    this.#offset = chunk.offset ?? this.#offset;
    this.#newOffset = null;
    this.#covered = 0;
    this.#blockOn(writer.write(chunk));
  }

  #blockOn(wait: Promise<void> | null): void {
    this.#blocked =
      wait?.then(() => {
        this.#blocked = null;
        if (!this.#isTaking) this.#flush();
      }) ?? null;
  }

  async #makeRoom(): Promise<void> {
    this.#flush();
    while (this.#blocked !== null) await this.#blocked;
    await new Promise<void>((resolve) => this.#deps.task.env.clock.endOfTurn(resolve));
  }
}
