// shell: a sink task. It passes the records of its partitions to the connector, and commits their offsets
// once they are stored. Calls to the connector are serialised, and rebalances run between calls.

import { DecodingBudget } from "../../base/decoding-budget.ts";
import { untilAborted, withTimeout } from "../../base/with-timeout.ts";
import { asError, hasClientCode, type OffsetCommit } from "../../client/core.ts";
import type { Sink, SinkContext, SinkWriter } from "../connector.ts";
import { DataError, fullMessage, isTransient } from "../errors.ts";
import type { SinkRecord } from "../record.ts";
import { connectorContext } from "./connector-context.ts";
import { DeadLetterWriter } from "./dead-letter-writer.ts";
import { ErrorPolicy } from "./error-policy.ts";
import { PauseGate } from "./pause-gate.ts";
import { type ReadBytes, RecordPath } from "./record-path.ts";
import { skipsRepeat } from "./repeated-rows.ts";
import { SchemaWaits } from "./schema-waits.ts";
import {
  defaultNote,
  heldNote,
  type InputBatch,
  type OwnedPartition,
  readMsOf,
  SinkInput,
} from "./sink-input.ts";
import { StageError } from "./stage-error.ts";
import { Stalls, stallDelayMs } from "./stalls.ts";
import type { RunningTask, TaskDeps } from "./task.ts";
import { countCall } from "./task-metrics.ts";

const tickMs = 1_000;
/** Calls to the connector that take longer than this are reported in the status. */
const slowCallMs = 30_000;
/** The share of the stop timeout that a running call gets before the connector's signal is aborted. */
const graceShare = 0.6;

export class SinkTask implements RunningTask {
  readonly ended: Promise<void>;
  readonly #task: TaskDeps;
  readonly #path: RecordPath;
  readonly #stalls: Stalls;
  readonly #errors: ErrorPolicy;
  readonly #schemas: SchemaWaits;
  readonly #input: SinkInput;
  readonly #deadLetters: DeadLetterWriter;
  readonly #gate = new PauseGate();
  readonly #stopping = new AbortController();
  /** The connector's signal. Aborting a write halfway would repeat its records, so this comes later. */
  readonly #ending = new AbortController();
  readonly #stopped = Promise.withResolvers<void>();
  #writer: SinkWriter | null = null;
  #lastCall: Promise<unknown> = Promise.resolve();
  /** The batches that are being written. */
  #batches: readonly InputBatch[] = [];
  /** Outlives the batch, for the records that the sink holds back. */
  readonly #originals = new WeakMap<SinkRecord["origin"], ReadBytes>();
  #lastCommitMs = 0;
  #isClosing = false;
  #failure: Error | null = null;

  constructor(task: TaskDeps) {
    const stalls = new Stalls(task);
    this.#task = task;
    this.#stalls = stalls;
    this.#path = RecordPath.forSink(task.steps, task.settings);
    this.#errors = new ErrorPolicy(task, stalls, this.#stopping.signal);
    this.#schemas = new SchemaWaits(task, stalls, this.#stopping.signal);
    this.#deadLetters = new DeadLetterWriter(task, stalls);
    const onRevoked = (partitions: readonly OwnedPartition[]): Promise<void> => this.#release(partitions);
    this.#input = new SinkInput({ task, stalls, onRevoked, onError: this.#fail });
    this.ended = this.#run();
  }

  pause(): void {
    if (!this.#stopping.signal.aborted) this.#gate.close();
  }

  resume(): void {
    this.#gate.open();
  }

  stop(): void {
    if (this.#stopping.signal.aborted) return;
    this.#stopping.abort();
    this.#stopped.resolve();
    this.#input.wake();
    this.#gate.open();
    try {
      if (this.#writer === null) this.#ending.abort();
      else this.#writer.stop?.();
    } catch (error) {
      this.#fail(error);
    }
  }

  readonly #fail = (error: unknown): void => {
    if (this.#failure === null && !this.#stopping.signal.aborted) this.#failure = asError(error);
    else if (error !== this.#failure && error !== this.#stopping.signal.reason) {
      this.#task.env.log.warn(
        { reason: fullMessage(error) },
        "an error occurred while the task was stopping",
      );
    }
    this.stop();
  };

  async #run(): Promise<void> {
    const { env, settings } = this.#task;
    const { stopTimeoutMs } = settings.policy;
    const working = this.#work().catch(this.#fail);
    await this.#stopped.promise;
    const deadlineMs = env.clock.monotonicMs() + stopTimeoutMs;
    const inTime = (work: Promise<unknown>): Promise<unknown> =>
      withTimeout(env.clock, deadlineMs - env.clock.monotonicMs(), work.catch(this.#fail));
    await withTimeout(env.clock, stopTimeoutMs * graceShare, working, () => this.#ending.abort());
    await inTime(working.then(() => this.#serially(() => this.#commit(this.#input.partitions))));
    this.#isClosing = true;
    this.#ending.abort();
    await this.#input.close();
    await inTime(working.then(() => this.#serially(() => this.#writer?.[Symbol.asyncDispose]?.())));
    this.#stalls.close();
    this.#schemas.close();
    await this.#deadLetters.close();
    if (this.#failure !== null) throw this.#failure;
  }

  async #work(): Promise<void> {
    const { settings, metrics, onRunning, flags } = this.#task;
    const { signal } = this.#stopping;
    const loading = untilAborted(signal, flags.open(this.#fail));
    await this.#stalls.during("waiting for the stored flags", loading);
    const writer = await this.#call("open the sink", () => this.#open());
    this.#writer = writer;
    signal.throwIfAborted();
    await this.#input.start();
    onRunning();
    for (let waitMs = tickMs; ; ) {
      await this.#input.wait(waitMs);
      if (this.#gate.isClosed) {
        await this.#serially(() => this.#commit(this.#input.partitions));
        await this.#gate.passed();
      }
      if (signal.aborted) return;
      await this.#startPartitions(writer);
      if (signal.aborted) return;
      const batches = this.#input.take();
      if (batches.length > 0) await this.#deliver(writer, batches);
      if (writer.tick !== undefined) await this.#call("flush the sink", () => writer.tick?.());
      for (const owner of writer.isFull === undefined ? [] : this.#input.partitions) {
        this.#input.setFull(owner, writer.isFull!(owner.topic, owner.partition));
      }
      if (this.#deadLetters.hasPending)
        await this.#call("write dead letters", () => this.#deadLetters.flush());
      metrics.lag = this.#input.lag;
      await this.#commitIfDue();
      waitMs = batches.length > 0 ? settings.policy.commitIntervalMs : tickMs;
    }
  }

  // ---- Calls to the connector ----

  #serially<T>(call: () => T | PromiseLike<T>): Promise<T> {
    const result = this.#lastCall.then(call);
    this.#lastCall = result.catch(() => {});
    return result;
  }

  /** Retries after transient errors. Rebalances, commits and pauses happen between the attempts. */
  #call<T>(action: string, call: () => T | Promise<T>): Promise<T> {
    const retries = this.#errors.retries(action);
    const attempt = async (): Promise<T> => {
      const reason = `still trying to ${action} after ${slowCallMs / 1_000} s`;
      try {
        return await this.#stalls.during(reason, this.#serially(call), slowCallMs);
      } catch (error) {
        const { signal } = this.#stopping;
        if (isTransient(error)) retries.progressed(this.#storedTotal());
        if (!signal.aborted) throw error;
        // A sink may end its call by throwing once it has been asked to stop.
        const isExpected = this.#writer?.stop !== undefined || this.#ending.signal.aborted;
        throw isExpected || isTransient(error) ? signal.reason : error;
      }
    };
    return retries.run(attempt, async (delayMs) => {
      await this.#commitIfDue();
      await this.#errors.wait(delayMs);
      await this.#gate.passed();
      this.#stopping.signal.throwIfAborted();
    });
  }

  async #open(): Promise<SinkWriter> {
    const { open, write } = (this.#task.settings.type.connector as Sink).definition;
    const context = this.#context();
    if (open !== undefined) return await open(context);
    if (write === undefined) throw new Error("the sink has neither write nor open");
    return { write: (records) => write(records, context) };
  }

  #context(): SinkContext<never> {
    const { connector, task } = this.#task;
    return {
      ...connectorContext(this.#task, this.#ending.signal),
      connector,
      task,
      stalled: (reason) => this.#stalls.set("connector", reason),
      reject: (record, reason) => this.#reject(record, reason),
      subscribes: (topic) => {
        const { topics } = this.#task.settings;
        return "test" in topics ? topics.test(topic) : topics.includes(topic);
      },
      skipsBadRecords: this.#task.settings.toleratesErrors,
      noteOf: (topic, partition) => {
        const note = this.#input.find({ topic, partition })?.note ?? "";
        return readMsOf(note) === null ? note : "";
      },
      commit: () => this.#commit(this.#input.partitions),
      feeds: this.#task.loadFeeds,
      caughtUp: () => this.#input.caughtUp(),
      originalValue: ({ origin }) => {
        const read = this.#originals.get(origin);
        return read === undefined || this.#path.readyToRead(read) ? null : this.#path.read(read).value;
      },
    };
  }

  // ---- Partitions ----

  async #startPartitions(writer: SinkWriter): Promise<void> {
    const { consumer } = this.#input;
    const added = this.#input.partitions.filter(({ isStarted }) => !isStarted);
    if (added.length === 0) return;
    const found = await this.#call("fetch the committed offsets", () => consumer.committed(added));
    for (const [index, owner] of added.entries()) {
      const { topic, partition } = owner;
      owner.committed = found[index]?.offset ?? -1;
      owner.note = found[index]?.metadata ?? "";
      owner.readMs = readMsOf(owner.note) ?? (owner.note === "" ? owner.readMs : 0);
      await this.#call(`find where to resume ${topic}-${partition}`, async () => {
        if (!owner.isOwned) return;
        owner.isAnnounced = true;
        const own = (await writer.startOf?.(topic, partition)) ?? null;
        if (own !== null && own > owner.committed) await this.#checkStart(owner, own);
        if (!owner.isOwned) return;
        if (own !== null) await consumer.seek(owner, { offset: own });
        owner.finished = own ?? owner.committed;
        owner.delivered = owner.finished;
        this.#input.begin(owner);
      });
    }
  }

  async #checkStart(owner: OwnedPartition, offset: number): Promise<void> {
    const end = await this.#input.logEnd(owner);
    if (offset <= end) return;
    const name = `${owner.topic}-${owner.partition}`;
    const problem = `the sink has stored offset ${offset} for ${name}, which ends at ${end}`;
    throw new Error(`${problem}. If the topic was recreated, delete that offset in the destination`);
  }

  #release(partitions: readonly OwnedPartition[]): Promise<void> {
    return this.#serially(async () => {
      if (!this.#isClosing) await this.#commit(partitions).catch(this.#fail);
      for (const owner of partitions) {
        owner.isOwned = false;
        try {
          if (owner.isAnnounced) await this.#writer?.release?.(owner.topic, owner.partition);
        } catch (error) {
          this.#fail(error);
        }
        this.#deadLetters.forget(owner);
      }
    });
  }

  // ---- Records ----

  async #deliver(writer: SinkWriter, batches: readonly InputBatch[]): Promise<void> {
    const { env, metrics, flags } = this.#task;
    this.#batches = batches;
    let records = await this.#convert(batches);
    await this.#call("write to the sink", async () => {
      for (const batch of this.#batches) await this.#input.checkAbsence(batch);
      if (this.#batches.some(({ owner }) => !owner.isOwned)) {
        this.#batches = this.#batches.filter(({ owner }) => owner.isOwned);
        const kept = new Set(this.#batches.map(({ owner }) => owner));
        records = records.filter(({ origin }) => kept.has(this.#input.find(origin)!));
      }
      // A sink with `startOf` stores its own offsets, which move past bad records without a commit. So their
      // dead letters and flags must be written first.
      if (writer.startOf !== undefined) await Promise.all([this.#deadLetters.flush(), flags.stored()]);
      for (const { owner, nextOffset } of this.#batches) owner.delivered = nextOffset;
      if (records.length > 0) {
        const startMs = env.clock.monotonicMs();
        await writer.write(records);
        countCall(metrics, env.clock.monotonicMs() - startMs);
        metrics.recordsWritten += records.length;
      }
      for (const { owner, nextOffset } of this.#batches) owner.finished = nextOffset;
    });
    this.#batches = [];
  }

  /**
   * If a bad record fails the task, the records before it are still returned. They are then written and
   * committed, so that the task restarts at the bad record. Records beyond the decoding budget wait for
   * the next write.
   */
  async #convert(batches: readonly InputBatch[]): Promise<SinkRecord[]> {
    const records: SinkRecord[] = [];
    const budget = new DecodingBudget();
    for (const [index, { owner, records: reads, nextOffset }] of batches.entries()) {
      for (const read of reads) {
        if (budget.isSpent) {
          const rest = { owner, records: reads.slice(reads.indexOf(read)), nextOffset };
          this.#input.putBack([rest, ...batches.slice(index + 1)]);
          this.#batches = [...batches.slice(0, index), { owner, records: reads, nextOffset: read.offset }];
          return records;
        }
        this.#task.metrics.recordsRead++;
        // The last check and the conversion run in one turn of the event loop, so the cache cannot change
        // between them.
        for (let ready = this.#path.readyToRead(read); ready; ready = this.#path.readyToRead(read)) {
          await this.#schemas.wait(ready, () => this.#commitIfDue());
          await this.#gate.passed();
        }
        let record: SinkRecord | null = null;
        try {
          record = this.#path.toSink(read);
        } catch (first) {
          try {
            record = await this.#errors.convertAgain(first, () => this.#path.toSink(read));
          } catch (error) {
            if (!(error instanceof StageError)) throw error;
            if (this.#skip(owner, error, read)) continue;
            this.#batches = [...batches.slice(0, index), { owner, records: reads, nextOffset: read.offset }];
            return records;
          }
        }
        if (record === null || skipsRepeat(this.#task, record, read)) continue;
        records.push(record);
        if (this.#writer?.isFull !== undefined) this.#originals.set(record.origin, read);
      }
    }
    return records;
  }

  /** Returns false if the bad record is not tolerated. The task then fails, whatever the connector does. */
  #skip(owner: OwnedPartition, error: StageError, original: ReadBytes | null): boolean {
    const { offset } = error.details.place!;
    if (this.#deadLetters.has(owner, offset)) return true;
    try {
      this.#errors.skip(error);
    } catch {
      owner.failedAt = Math.min(owner.failedAt, offset);
      this.#fail(error);
      return false;
    }
    // Even if the partition is lost: a sink that stores its own offsets can still move past the record.
    if (this.#input.find(owner) === owner) this.#deadLetters.add(owner, error.details, original);
    return true;
  }

  async #reject({ origin, value }: SinkRecord, reason: string): Promise<void> {
    const owner = this.#input.find(origin);
    // The partition's new owner gets the record again.
    if (owner === null) return;
    const error = new StageError({
      stage: "TASK_PUT",
      className: "org.apache.kafka.connect.sink.SinkTask",
      cause: new DataError(reason),
      place: origin,
      content: value,
    });
    const batch = this.#batches.find((item) => item.owner === owner && item.nextOffset > origin.offset);
    const original =
      batch?.records.find(({ offset }) => offset === origin.offset) ?? this.#originals.get(origin) ?? null;
    if (!this.#skip(owner, error, original)) throw error;
    if (this.#writer?.startOf !== undefined) await this.#deadLetters.flush();
  }

  // ---- Commits ----

  /** Returns -1 if nothing can be committed. */
  #storedOffset({ topic, partition, delivered, finished, failedAt }: OwnedPartition): number {
    const safe = this.#writer?.safe === undefined ? finished : (this.#writer.safe(topic, partition) ?? -1);
    if (safe > delivered) return Math.min(finished, failedAt);
    if (Number.isInteger(safe)) return Math.min(safe, failedAt);
    throw new Error(`the sink's safe() returned ${safe} for ${topic}-${partition}, which is not an offset`);
  }

  /** Grows whenever the sink stores records, even in a call that then fails. */
  #storedTotal(): number {
    const started = this.#input.partitions.filter(({ isStarted }) => isStarted);
    return started.reduce((sum, owner) => sum + this.#storedOffset(owner), 0);
  }

  async #commitIfDue(): Promise<void> {
    const { env, settings } = this.#task;
    if (env.clock.monotonicMs() - this.#lastCommitMs < settings.policy.commitIntervalMs) return;
    this.#lastCommitMs = env.clock.monotonicMs();
    await this.#serially(() => this.#commit(this.#input.partitions));
  }

  /** A transient or fenced failure is only reported, because the next commit or owner makes up for it. */
  async #commit(partitions: readonly OwnedPartition[]): Promise<void> {
    const { metrics, env } = this.#task;
    const due = new Map<OwnedPartition, OffsetCommit & { readonly metadata: string }>();
    for (const owner of partitions) {
      const { topic, partition } = owner;
      if (!owner.isOwned || owner.delivered < 0) continue;
      const offset = this.#storedOffset(owner);
      const isHeld = this.#writer?.isFull !== undefined && offset < owner.finished && this.#failure === null;
      const metadata = isHeld
        ? heldNote(owner)
        : this.#writer?.note?.(topic, partition) || defaultNote(owner);
      const isNew = offset !== owner.committed || metadata !== owner.note;
      if (offset >= 0 && isNew) due.set(owner, { topic, partition, offset, metadata });
    }
    try {
      if (due.size > 0) {
        await this.#stalls.during("waiting for Kafka to store a flag", this.#task.flags.stored());
        await this.#deadLetters.flush((owner) => due.get(owner)?.offset ?? 0);
        const commits = [...due].flatMap(([owner, commit]) => (owner.isOwned ? [commit] : []));
        await this.#stalls.during(
          "waiting for Kafka to commit offsets",
          this.#input.consumer.commit(commits),
        );
        metrics.commits++;
        metrics.lastProgressMs = env.clock.wallMs();
      }
    } catch (error) {
      if (!hasClientCode(error, "COMMIT_FENCED") && !isTransient(error)) throw error;
      const reason = fullMessage(error);
      metrics.commitFailures++;
      this.#stalls.set("commit", `could not commit offsets: ${reason}`, stallDelayMs);
      env.log.warn({ reason }, "could not commit offsets");
      return;
    }
    this.#stalls.set("commit", null);
    for (const [owner, { offset, metadata }] of due) {
      if (!owner.isOwned) continue;
      owner.committed = offset;
      owner.note = metadata;
      this.#deadLetters.forget(owner, offset);
    }
  }
}
