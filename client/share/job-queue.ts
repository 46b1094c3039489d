// core: a worker's jobs that are ready to start, and how many more it should fetch.
//
// A crash costs a delivery of every record that the worker holds. A record that has only two runs left is
// therefore a suspect, and suspects start one at a time: in ascending order on one delivery, and descending
// on the next. Those on either side of a record that crashes its worker thus get to finish. On Ottla, where
// handing records back is free, a record's last run is also alone in its worker.

export interface QueuedJob {
  readonly held: { readonly firstOffset: number; readonly deliveryCount: number };
}

/** Jobs that take less on average are fetched ahead, because the round trip would dominate. */
const quickMs = 5;
/** How much work each handler may have waiting. */
const prefetchMs = 10;
const prefetchMax = 500;
const headStart = { minMs: 50, maxMs: 5_000, resetAfterMs: 60_000 };

/**
 * Whether the record becomes a dead letter instead of running. Another job can crash the worker during that
 * write, so it gets more than one chance: the last two of five deliveries, or four of ten.
 */
export function isExhausted(deliveryCount: number, deliveryLimit: number): boolean {
  return deliveryCount >= Math.ceil(deliveryLimit * 0.7);
}

export function isSuspect(deliveryCount: number, deliveryLimit: number): boolean {
  return deliveryCount > 1 && isExhausted(deliveryCount + 2, deliveryLimit);
}

export function isLastRun(deliveryCount: number, deliveryLimit: number): boolean {
  return deliveryCount > 1 && isExhausted(deliveryCount + 1, deliveryLimit);
}

export class JobQueue<Job extends QueuedJob> {
  #ready: Job[] = [];
  #suspects: Job[] = [];
  #averageMs = 0;
  /** Jobs that have succeeded since the last sign of trouble. It limits the prefetch, which starts slowly. */
  #streak = 0;
  #survivors = { count: 0, lastMs: 0 };

  get hasSuspects(): boolean {
    return this.#suspects.length > 0;
  }

  add(job: Job, isSuspect: boolean): void {
    if (job.held.deliveryCount > 1) this.#streak = 0;
    (isSuspect ? this.#suspects : this.#ready).push(job);
  }

  next(): Job | undefined {
    return this.#ready.shift();
  }

  nextSuspect(): Job | undefined {
    this.#suspects.sort(
      ({ held: one }, { held: other }) =>
        other.deliveryCount - one.deliveryCount ||
        (one.firstOffset - other.firstOffset) * (one.deliveryCount % 2 === 1 ? 1 : -1),
    );
    return this.#suspects.shift();
  }

  /**
   * How long a suspect runs before the next one starts. It halves with each one that is still running by
   * then, or long jobs would run almost serially. Second deliveries are too common to wait for.
   */
  headStartMs({ held }: Job, nowMs: number): number {
    const { minMs, maxMs, resetAfterMs } = headStart;
    if (nowMs - this.#survivors.lastMs > resetAfterMs) this.#survivors.count = 0;
    return held.deliveryCount === 2 ? minMs : Math.max(minMs, maxMs / 2 ** this.#survivors.count);
  }

  survivedHeadStart({ held }: Job, nowMs: number): void {
    if (held.deliveryCount > 2) this.#survivors = { count: this.#survivors.count + 1, lastMs: nowMs };
  }

  finished(job: Job, durationMs: number, hasSucceeded: boolean): void {
    this.#averageMs += (durationMs - this.#averageMs) / Math.min(this.#streak + 1, 16);
    this.#streak = hasSucceeded && job.held.deliveryCount === 1 ? this.#streak + 1 : 0;
  }

  /** Removes and returns these jobs. If there are any, too much was fetched ahead. */
  remove(matches: (job: Job) => boolean): Job[] {
    const removed = [...this.#ready, ...this.#suspects].filter(matches);
    if (removed.length === 0) return removed;
    this.#ready = this.#ready.filter((job) => !matches(job));
    this.#suspects = this.#suspects.filter((job) => !matches(job));
    this.#streak = 0;
    return removed;
  }

  demand(concurrency: number, running: number, mayPrefetch: boolean): number {
    if (this.hasSuspects) return 0;
    const isQuick = this.#averageMs < quickMs && this.#ready.every(({ held }) => held.deliveryCount === 1);
    const ahead = Math.min(prefetchMax, this.#streak >> 1, (concurrency * prefetchMs) / this.#averageMs);
    return concurrency - running - this.#ready.length + (isQuick && mayPrefetch ? Math.floor(ahead) : 0);
  }
}
