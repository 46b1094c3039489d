// core: slows a worker down while all its jobs fail. Failing is quick and frees a handler, so a worker that
// has lost its database would otherwise take the whole queue from the others, and turn it into dead letters.
//
// A worker that spares its failures writes no such letters. It slows down only while other workers succeed,
// because otherwise good jobs may be waiting behind the bad ones.
import { MinHeap } from "../../base/min-heap.ts";

/** The jobs themselves may be at fault, so the worker still tries a new one this often. */
const probeMs = 1_000;
const otherSuccessMsMax = 10_000;

export class FailureBrake<Job> {
  /** Jobs that have failed and are not finished yet. */
  readonly #failed = new Set<Job>();
  /** When the retries are due that this streak has left with the broker. */
  readonly #dueTimes = new MinHeap<number>((one, other) => one < other);
  readonly #streakMax: number;
  #streak = 0;
  #appliedMs = 0;
  #receivedMs = 0;
  #otherSuccessMs = Number.NEGATIVE_INFINITY;

  /** After `streakMax` jobs in a row have failed, those that wait for a retry count as running. 0: never. */
  constructor(streakMax: number) {
    this.#streakMax = streakMax || Number.POSITIVE_INFINITY;
  }

  /** `otherSuccessAgeMs` is -1 unless another worker is known to have finished a job. */
  received(nowMs: number, otherSuccessAgeMs: number): void {
    this.#receivedMs = nowMs;
    if (otherSuccessAgeMs >= 0)
      this.#otherSuccessMs = Math.max(this.#otherSuccessMs, nowMs - otherSuccessAgeMs);
  }

  succeeded(): void {
    this.#streak = 0;
    while (this.#dueTimes.size > 0) this.#dueTimes.pop();
  }

  /** Returns true if this failure applies the brake. Only the first of each job adds to the streak. */
  willRetry(job: Job, hasFailedBefore: boolean, nowMs: number): boolean {
    if (this.#failed.has(job)) return false;
    this.#failed.add(job);
    if (hasFailedBefore || ++this.#streak !== this.#streakMax) return false;
    this.#appliedMs = nowMs;
    return true;
  }

  /** `dueMs` is the time of its retry, if it waits at the broker. */
  finished(job: Job, dueMs: number | null): void {
    if (this.#failed.delete(job) && dueMs !== null) this.#dueTimes.push(dueMs);
  }

  /** Whether the failures are evidently this worker's own. */
  isOutdone(nowMs: number): boolean {
    const sinceMs = Math.max(this.#appliedMs, nowMs - otherSuccessMsMax);
    return this.#streak >= this.#streakMax && this.#otherSuccessMs > sinceMs;
  }

  limit(demand: number, nowMs: number, sparesFailures: boolean): number {
    while ((this.#dueTimes.peek() ?? Number.POSITIVE_INFINITY) <= nowMs) this.#dueTimes.pop();
    if (sparesFailures ? !this.isOutdone(nowMs) : this.#streak < this.#streakMax) return demand;
    return Math.max(
      demand - this.#failed.size - this.#dueTimes.size,
      nowMs - this.#receivedMs >= probeMs ? Math.min(demand, 1) : 0,
    );
  }
}
