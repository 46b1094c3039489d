// shell: handler calls and the partitions that they belong to. Whatever a handler reports after it has
// settled, or after its partition was lost, is ignored. Shutting down a partition takes a bounded time,
// regardless of its handlers.
import type { Clock } from "../../base/ports/clock.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError, ClientError } from "../errors.ts";
import { type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import { HandledPartition, type Job, offsetAfter, retryStateOf } from "./jobs.ts";
import type { RecordOrigin, RunTopic } from "./retry-topics.ts";
import type { BatchContext, HandlerBatch, RecordContext, RunSettings } from "./run-options.ts";
import type { RunBatch } from "./run-source.ts";
import type { Work, WorkQueue } from "./work-queue.ts";

/** The partitions of a run. Each appears once, with the position id that was read last. */
export class HandledPartitions<R> {
  readonly #clock: Clock;
  readonly #queue: WorkQueue<Job<R>>;
  readonly #times: Pick<RunSettings<R>, "graceMs" | "closeTimeoutMs">;
  readonly #partitions = new Map<string, HandledPartition<R>>();
  /** The last retired position id of each partition. A retired id is never used again. */
  readonly #retiredIds = new Map<string, number>();

  constructor(
    clock: Clock,
    queue: WorkQueue<Job<R>>,
    times: Pick<RunSettings<R>, "graceMs" | "closeTimeoutMs">,
  ) {
    this.#clock = clock;
    this.#queue = queue;
    this.#times = times;
  }

  /**
   * The partition that the batch belongs to; null if its position id is retired or about to be. A partition
   * with another position id has to be retired before.
   */
  open(batch: RunBatch<R>, runTopic: RunTopic): HandledPartition<R> | null {
    const key = topicPartitionKey(batch);
    if (this.#retiredIds.get(key) === batch.positionId) return null;
    const known = this.#partitions.get(key);
    if (known !== undefined) return known.isClosed || known.positionId !== batch.positionId ? null : known;
    const partition = new HandledPartition<R>(batch, runTopic);
    this.#partitions.set(key, partition);
    return partition;
  }

  find(partition: TopicPartition): HandledPartition<R> | null {
    return this.#partitions.get(topicPartitionKey(partition)) ?? null;
  }

  all(): HandledPartition<R>[] {
    return [...this.#partitions.values()];
  }

  /**
   * Excludes partitions that are only waiting for a retry, so that they do not keep others from being read.
   */
  heldBytes(nowMs: number): number {
    let bytes = 0;
    for (const partition of this.#partitions.values()) {
      const untilMs = this.#queue.delayedUntilMs(partition);
      if (untilMs === null || untilMs <= nowMs) bytes += partition.prefix.heldBytes;
    }
    return bytes;
  }

  hasRunningHandlers(): boolean {
    for (const partition of this.#partitions.values()) {
      for (const call of partition.calls) if (!call.isOver) return true;
    }
    return false;
  }

  /**
   * Starts no more work for these partitions, and resolves once their handlers have ended, or after
   * `closeTimeoutMs`.
   */
  async drain(partitions: readonly HandledPartition<R>[]): Promise<void> {
    for (const partition of partitions) this.#queue.close(partition);
    const busy = partitions.filter((partition) => partition.running > 0);
    if (busy.length === 0) return;
    const ended = busy.map((partition) => new Promise<void>((resolve) => partition.onIdle.add(resolve)));
    const grace = this.#clock.after(this.#times.graceMs, () => {
      for (const partition of busy) partition.abort();
    });
    await withTimeout(this.#clock, this.#times.closeTimeoutMs, Promise.all(ended));
    grace.cancel();
  }

  /** Ignores the outcome of its handlers from now on. */
  retire(partition: HandledPartition<R>): void {
    if (partition.isRetired) return;
    partition.isRetired = true;
    this.#queue.drop(partition);
    const key = topicPartitionKey(partition);
    this.#retiredIds.set(key, partition.positionId);
    if (this.#partitions.get(key) === partition) this.#partitions.delete(key);
    partition.abort();
    partition.notifyIfIdle();
  }
}

/** The context of an `eachRecord` handler. */
export class HandlerCall<R> implements RecordContext {
  readonly attempt: number;
  readonly commit: () => Promise<void>;
  /** The handler has settled. */
  isOver = false;
  protected readonly job: Job<R>;
  #controller: AbortController | null = null;

  constructor(job: Job<R>, commit: () => Promise<void>) {
    this.job = job;
    this.commit = commit;
    const isRetryTopic = job.partition.runTopic.level > 0;
    const before = isRetryTopic ? retryStateOf(job, job.records[job.processed]!).attempts : 0;
    this.attempt = before + job.attempts;
  }

  /** Created when a handler reads it, which most never do. */
  get signal(): AbortSignal {
    if (this.#controller === null) {
      this.#controller = new AbortController();
      if (this.job.partition.isAborted) this.#controller.abort();
    }
    return this.#controller.signal;
  }

  get origin(): RecordOrigin {
    return retryStateOf(this.job, this.job.records[this.job.processed]!).origin;
  }

  abort(): void {
    this.#controller?.abort();
  }
}

/** The context of an `eachBatch` handler. */
export class BatchHandlerCall<R> extends HandlerCall<R> implements BatchContext {
  readonly #onProcessed: (end: number) => void;

  /** `onProcessed`: the records of the job below that offset are processed. */
  constructor(job: Job<R>, commit: () => Promise<void>, onProcessed: (end: number) => void) {
    super(job, commit);
    this.#onProcessed = onProcessed;
  }

  /** The records that are not processed yet. */
  batch(): HandlerBatch<R> {
    const { records, processed } = this.job;
    const { topic, partition, highWatermark } = records.at(-1)!.batch;
    const values = records.slice(processed).map((record) => record.value as R);
    const nextOffset = offsetAfter(this.job, records.length);
    return { topic, partition, records: values, nextOffset, highWatermark };
  }

  readonly processed = (offset: number): void => {
    const { records, processed, partition } = this.job;
    const first = records[0]!.raw.offset;
    const last = records.at(-1)!.raw.offset;
    if (!(Number.isInteger(offset) && offset >= first && offset <= last)) {
      const text = `processed: offset ${offset} is not in the batch of offsets ${first} to ${last}`;
      throw new ClientError("INVALID_OPTION", text);
    }
    if (this.isOver || partition.isRetired) return;
    let count = processed;
    while (count < records.length && records[count]!.raw.offset <= offset) count++;
    if (count === processed) return;
    this.job.processed = count;
    this.#onProcessed(offsetAfter(this.job, count));
  };

  readonly isStale = (): boolean => this.isOver || this.job.partition.isClosed;
}

/** Merges in small batches that are queued behind this one, so that the handler gets them together. */
export function joinSmallBatches<R>(
  queue: WorkQueue<Job<R>>,
  work: Work<Job<R>>,
  recordsMax: number,
  nowMs: number,
): void {
  const { job } = work;
  // A retry gets the same records as before.
  if (job.decodeError !== null || job.attempts > 0 || job.processed > 0) return;
  for (;;) {
    const next = queue.joinable(work, nowMs);
    if (next === null || next.job.decodeError !== null) return;
    if (job.records.length + next.job.records.length > recordsMax) return;
    queue.join(work, next);
    for (const record of next.job.records) job.records.push(record);
  }
}

/** Returns "none" if there is no record for a handler, or an error if the record cannot be decoded. */
export function decodeNext<R>(job: Job<R>): "value" | "none" | Error {
  if (job.decodeError !== null) return job.decodeError;
  const record = job.records[job.processed];
  if (record === undefined) return "none";
  if (record.value === undefined) {
    try {
      record.value = record.batch.decode(record.index);
    } catch (error) {
      job.decodeError = asError(error);
      return job.decodeError;
    }
  }
  return record.value === null ? "none" : "value";
}

/** Null if the handler succeeded. */
export async function callHandler<R>(
  settings: RunSettings<R>,
  job: Job<R>,
  call: HandlerCall<R>,
): Promise<{ readonly error: unknown } | null> {
  try {
    if (call instanceof BatchHandlerCall) await settings.eachBatch!(call.batch(), call);
    else await settings.eachRecord!(job.records[job.processed]!.value as R, call);
    return null;
  } catch (error) {
    return { error };
  }
}
