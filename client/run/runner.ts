// shell: runs handlers concurrently over a consumer's records, in the requested order, until it is stopped. A
// record is reported as processed once it and all earlier records have either succeeded or been handled by
// the failure policy. The run ends in bounded time, regardless of its handlers.
import { limits } from "../../base/limits.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError } from "../errors.ts";
import type { OnClientEvent } from "../events.ts";
import { DueTimer } from "../timers.ts";
import type { TopicPartition } from "../topic-partition.ts";
import { WakeSignal } from "../wake-signal.ts";
import { FailedRecordWriter, FailureHandler } from "./failed-records.ts";
import {
  BatchHandlerCall,
  callHandler,
  decodeNext,
  HandledPartitions,
  HandlerCall,
  joinSmallBatches,
} from "./handler-calls.ts";
import { type HandledPartition, type Job, jobsOf, offsetAfter } from "./jobs.ts";
import { FailureTopics } from "./retry-topics.ts";
import { FailedRecordError, type RunOptions, type RunSettings, readRunOptions } from "./run-options.ts";
import type { RunBatch, RunProducer, RunSource, RunTopics } from "./run-source.ts";
import { type Work, WorkQueue } from "./work-queue.ts";

interface RunDeps<R> {
  readonly env: Pick<ClientEnv, "clock" | "random" | "log">;
  readonly source: RunSource<R>;
  readonly producer: RunProducer;
  readonly topics: RunTopics;
  readonly onEvent: OnClientEvent | null;
}

/** How often the run counts as a poll while its handlers are making progress. */
const pollMs = 3_000;
/** How long handlers and a source that never block may starve the event loop of I/O. */
const turnMs = 10;
/** For shorter waits a partition is not paused. */
const pauseFromMs = 1_000;
/** The last commit has what is left of `closeTimeoutMs`, within these limits. */
const lastCommitMinMs = 1_000;
const lastCommitMaxMs = 2_000;

export class Runner<R> {
  readonly #deps: RunDeps<R>;
  readonly #settings: RunSettings<R>;
  readonly #failureTopics: FailureTopics;
  readonly #writer: FailedRecordWriter;
  readonly #failures: FailureHandler<R>;
  readonly #queue: WorkQueue<Job<R>>;
  readonly #partitions: HandledPartitions<R>;
  readonly #timer: DueTimer;
  readonly #gapRecords: number;
  readonly #ended: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #reading = new AbortController();
  /** The run waits for handlers to end before it asks for more records. */
  readonly #room = new WakeSignal();
  readonly #commit = async (): Promise<void> => await this.#deps.source.commit();
  #state: "new" | "running" | "ending" | "ended" = "new";
  #failure: Error | null = null;
  #removeListener: (() => void) | null = null;
  #pollTimer: Timer | null = null;
  /** Number of finished handler calls, now and at the last poll. */
  #endedCalls = 0;
  #endedCallsAtPoll = 0;
  #isBeginning = false;
  #mustBeginMore = false;

  /** Throws ClientError INVALID_OPTION. */
  constructor(deps: RunDeps<R>, options: RunOptions<R>) {
    const { env } = deps;
    const settings = readRunOptions(options);
    const { concurrency } = settings;
    this.#deps = deps;
    this.#settings = settings;
    this.#gapRecords = Math.max(limits.runGapRecords, concurrency);
    this.#queue = new WorkQueue({
      concurrency,
      gapRecords: this.#gapRecords,
      gapBytes: limits.runGapBytes,
    });
    this.#partitions = new HandledPartitions(env.clock, this.#queue, settings);
    this.#failureTopics = new FailureTopics(settings.onError);
    this.#writer = new FailedRecordWriter(deps, this.#failureTopics);
    this.#failures = new FailureHandler(env, deps.onEvent, settings, this.#writer);
    this.#timer = new DueTimer(env.clock, () => this.#beginWork());
  }

  /**
   * Runs until it is stopped, the consumer is closed or the signal is aborted. It then waits up to
   * `closeTimeoutMs` for running handlers. Rejects, after the same wait, with HandlerError if a record failed
   * permanently, or with the source's error. `topics` are the application's topics. Call it only once.
   */
  start(topics: readonly string[]): Promise<void> {
    if (this.#state === "new") {
      this.#state = "running";
      const { signal } = this.#settings;
      signal?.addEventListener("abort", this.#abort, { once: true });
      if (signal?.aborted) this.#end(null);
      else void this.#run(topics);
    }
    return this.#ended.promise;
  }

  /** Resolves when the run has ended. Never rejects: `start` does. */
  async stop(): Promise<void> {
    this.#end(null);
    await this.#ended.promise.catch(() => {});
  }

  readonly #abort = (): void => this.#end(null);

  async #run(topics: readonly string[]): Promise<void> {
    const { source } = this.#deps;
    try {
      await this.#writer.prepare(topics);
      if (this.#state !== "running") return;
      this.#removeListener = source.onRevoked((partitions, why) => this.#giveUp(partitions, why));
      this.#poll();
      await this.#readBatches();
      this.#end(null);
    } catch (error) {
      this.#end(asError(error));
    }
  }

  async #readBatches(): Promise<void> {
    const { clock } = this.#deps.env;
    const { signal } = this.#reading;
    let turnBeganMs = clock.monotonicMs();
    while (this.#state === "running") {
      if (this.#partitions.heldBytes(clock.monotonicMs()) >= limits.runHeldBytes) {
        await this.#room.wait();
        continue;
      }
      const batch = await this.#deps.source.next({ signal });
      if (batch === null) return;
      // A pattern has matched a new topic.
      if (this.#state === "running" && !this.#failureTopics.has(batch.topic))
        await this.#writer.prepare([batch.topic]);
      if (this.#state !== "running") return;
      this.#add(batch);
      if (clock.monotonicMs() - turnBeganMs < turnMs) continue;
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
      turnBeganMs = clock.monotonicMs();
    }
  }

  #add(batch: RunBatch<R>): void {
    const { clock } = this.#deps.env;
    if (!batch.isCurrent()) return;
    const former = this.#partitions.find(batch);
    if (former !== null && former.positionId !== batch.positionId) this.#forget(former);
    const partition = this.#partitions.open(batch, this.#failureTopics.find(batch.topic));
    if (partition === null) return;
    const nowMs = clock.monotonicMs();
    const { order, eachBatch } = this.#settings;
    const batchRecords = eachBatch === null ? null : this.#settings.batchRecords;
    const jobs = jobsOf(partition, batch, { order, batchRecords, wallMs: clock.wallMs(), nowMs });
    this.#reportProcessed(partition, this.#queue.add(partition, jobs, batch.nextOffset, nowMs));
    this.#pauseOrResume(partition);
    this.#beginWork();
  }

  /** Starts all work that is ready. */
  #beginWork(): void {
    this.#mustBeginMore = true;
    if (this.#isBeginning) return;
    this.#isBeginning = true;
    while (this.#mustBeginMore) {
      this.#mustBeginMore = false;
      const nowMs = this.#deps.env.clock.monotonicMs();
      for (;;) {
        const work = this.#state === "running" ? this.#queue.take(nowMs) : null;
        if (work === null) break;
        const { partition, records } = work.job;
        if (!records[0]!.batch.isCurrent()) this.#forget(partition);
        else this.#handle(work).catch((error: unknown) => this.#end(asError(error)));
      }
    }
    this.#isBeginning = false;
    this.#timer.atLatest(this.#queue.nextDueMs());
    this.#readMoreIfRoom();
  }

  async #handle(work: Work<Job<R>>): Promise<void> {
    const { job } = work;
    const { partition } = job;
    const found = decodeNext(job);
    if (found === "none") return this.#finish(work);
    if (this.#settings.eachBatch !== null) {
      const nowMs = this.#deps.env.clock.monotonicMs();
      joinSmallBatches(this.#queue, work, this.#settings.batchRecords, nowMs);
    }
    // For a record that cannot be decoded no handler is called.
    if (found === "value") job.attempts++;
    const call = this.#makeCall(work);
    const first = job.processed;
    partition.calls.add(call);
    const failure = found === "value" ? await callHandler(this.#settings, job, call) : { error: found };
    call.isOver = true;
    this.#endedCalls++;
    if (!partition.isRetired) {
      if (failure === null) this.#finish(work);
      // A handler that ends because its signal was aborted has not failed.
      else if (partition.isAborted) this.#abandon(work);
      else await this.#failed(work, { error: failure.error, first, signal: call.signal });
    }
    partition.calls.delete(call);
  }

  #makeCall({ job, index }: Work<Job<R>>): HandlerCall<R> {
    const { partition } = job;
    if (this.#settings.eachBatch === null) return new HandlerCall(job, this.#commit);
    return new BatchHandlerCall(job, this.#commit, (end) => {
      this.#reportProcessed(partition, partition.prefix.finishPart(index, end));
    });
  }

  /** `first`: how many records of the job were processed before this call. */
  async #failed(
    work: Work<Job<R>>,
    how: { readonly error: unknown; readonly first: number; readonly signal: AbortSignal },
  ): Promise<void> {
    const { job } = work;
    const { partition } = job;
    const isSingle = how.error instanceof FailedRecordError && this.#moveTo(work, how.error.offset);
    // Attempts count for the first unprocessed record, which is another one now.
    if (job.processed !== how.first) job.attempts = 1;
    const outcome = await this.#failures.handle(job, how.error, { isSingle, signal: how.signal });
    if (partition.isRetired) return;
    if (outcome.kind === "stop") this.#end(outcome.error);
    if (outcome.kind === "stop" || outcome.kind === "abandoned") {
      this.#abandon(work);
      return;
    }
    const nowMs = this.#deps.env.clock.monotonicMs();
    if (outcome.kind === "processed") {
      job.processed += outcome.count;
      job.attempts = 0;
      if (job.processed >= job.records.length) {
        this.#finish(work);
        return;
      }
      this.#reportPart(work);
    }
    const delayMs = outcome.kind === "retry" ? outcome.delayMs : 0;
    this.#queue.delay(work, nowMs + delayMs, nowMs);
    this.#workEnded(partition);
  }

  /** The records before that offset are processed. False if the handler did not get such a record. */
  #moveTo(work: Work<Job<R>>, offset: number): boolean {
    const { job } = work;
    const index = job.records.findIndex((record) => record.raw.offset === offset);
    if (index < job.processed) return false;
    job.processed = index;
    if (index > 0) this.#reportPart(work);
    return true;
  }

  #reportPart({ job, index }: Work<Job<R>>): void {
    const { partition } = job;
    const end = offsetAfter(job, job.processed);
    this.#reportProcessed(partition, partition.prefix.finishPart(index, end));
  }

  #reportProcessed(partition: HandledPartition<R>, end: number | null): void {
    if (end === null || partition.isRetired) return;
    this.#deps.source.processed(partition, partition.positionId, end);
  }

  #finish(work: Work<Job<R>>): void {
    const { partition } = work.job;
    this.#reportProcessed(partition, this.#queue.finish(work, this.#deps.env.clock.monotonicMs()));
    this.#workEnded(partition);
  }

  /** The next owner of the partition reads the records again. */
  #abandon(work: Work<Job<R>>): void {
    this.#queue.abandon(work);
    this.#workEnded(work.job.partition);
  }

  #workEnded(partition: HandledPartition<R>): void {
    partition.notifyIfIdle();
    this.#pauseOrResume(partition);
    this.#beginWork();
  }

  /** Pauses a partition that holds enough records, or whose records all wait for a retry. */
  #pauseOrResume(partition: HandledPartition<R>): void {
    if (partition.isRetired || partition.isClosed) return;
    const { held, heldBytes } = partition.prefix;
    const records = this.#gapRecords;
    const bytes = limits.runGapBytes;
    if (held >= records || heldBytes >= bytes) partition.isFull = true;
    else if (held <= records / 2 && heldBytes <= bytes / 2) partition.isFull = false;
    const untilMs = this.#queue.delayedUntilMs(partition);
    const isWaiting = untilMs !== null && untilMs - this.#deps.env.clock.monotonicMs() > pauseFromMs;
    const mustPause = partition.isFull || isWaiting;
    if (mustPause === partition.isPaused) return;
    partition.isPaused = mustPause;
    if (mustPause) this.#deps.source.pause([partition]);
    else this.#deps.source.resume([partition]);
  }

  #readMoreIfRoom(): void {
    if (!this.#room.isAwaited) return;
    const nowMs = this.#deps.env.clock.monotonicMs();
    const isFull = this.#partitions.heldBytes(nowMs) >= limits.runHeldBytes;
    if (this.#state !== "running" || !isFull) this.#room.wake();
  }

  /** While all handlers hang, the run does not poll, and so loses its partitions to other members. */
  readonly #poll = (): void => {
    const isStuck = this.#endedCalls === this.#endedCallsAtPoll && this.#partitions.hasRunningHandlers();
    this.#endedCallsAtPoll = this.#endedCalls;
    if (!isStuck) this.#deps.source.polled();
    this.#pollTimer = this.#deps.env.clock.after(pollMs, this.#poll);
  };

  async #giveUp(partitions: readonly TopicPartition[], why: "revoked" | "lost"): Promise<void> {
    const handled = partitions
      .map((partition) => this.#partitions.find(partition))
      .filter((partition) => partition !== null);
    if (why === "revoked") await this.#partitions.drain(handled);
    for (const partition of handled) this.#partitions.retire(partition);
    this.#beginWork();
  }

  /** Drops a partition's earlier records, because its position has changed. */
  #forget(partition: HandledPartition<R>): void {
    this.#partitions.retire(partition);
    if (partition.isPaused) this.#deps.source.resume([partition]);
    this.#mustBeginMore = true;
  }

  #end(error: Error | null): void {
    this.#failure ??= error;
    if (this.#state === "ending" || this.#state === "ended") return;
    this.#state = "ending";
    void this.#close();
  }

  /** Never rejects. */
  async #close(): Promise<void> {
    const { clock, log } = this.#deps.env;
    const beganMs = clock.monotonicMs();
    this.#settings.signal?.removeEventListener("abort", this.#abort);
    this.#reading.abort();
    this.#readMoreIfRoom();
    try {
      await this.#partitions.drain(this.#partitions.all());
      this.#retireAll();
      const leftMs = this.#settings.closeTimeoutMs - (clock.monotonicMs() - beganMs);
      if (this.#removeListener !== null) await this.#commitAtEnd(leftMs);
      this.#removeListener?.();
    } catch (error) {
      log.warn({ reason: asError(error).message }, "shutting down a run failed");
    }
    this.#pollTimer?.cancel();
    this.#timer.close();
    this.#state = "ended";
    if (this.#failure === null) this.#ended.resolve();
    else this.#ended.reject(this.#failure);
  }

  /** Resumes the partitions that the run has paused, for the next iteration or run. */
  #retireAll(): void {
    const partitions = this.#partitions.all();
    for (const partition of partitions) this.#partitions.retire(partition);
    const paused = partitions.filter((partition) => partition.isPaused);
    if (paused.length > 0) this.#deps.source.resume(paused);
  }

  async #commitAtEnd(leftMs: number): Promise<void> {
    const { clock, log } = this.#deps.env;
    const timeoutMs = Math.min(lastCommitMaxMs, Math.max(lastCommitMinMs, leftMs));
    const committed = this.#deps.source.commitAtEnd().catch((error: unknown) => {
      // Records that are processed and not committed are read again: at least once, as promised.
      log.warn({ reason: asError(error).message }, "the last commit of a run failed");
    });
    await withTimeout(clock, timeoutMs, committed);
  }
}
