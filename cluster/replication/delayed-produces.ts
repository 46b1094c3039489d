// shell: produce requests with acks=all that wait until the high watermark reaches the end of their records.
// Kafka calls this the produce purgatory.
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { ErrorCode } from "../../proto/errors.ts";

const timerMs = 50;

interface DelayedProduce {
  /** The high watermark at which the records are committed. */
  readonly end: number;
  readonly deadlineMs: number;
  /** Called once, with NONE when the records are committed. */
  complete(errorCode: number): void;
}

/** The waiting requests of one partition in one leader epoch, in the order of their ends. */
export class DelayedProduces {
  #requests: DelayedProduce[] = [];
  #earliestDeadlineMs = Number.POSITIVE_INFINITY;

  get size(): number {
    return this.#requests.length;
  }

  add(request: DelayedProduce): void {
    let index = this.#requests.length;
    while (index > 0 && this.#requests[index - 1]!.end > request.end) index--;
    if (index === this.#requests.length) this.#requests.push(request);
    else this.#requests.splice(index, 0, request);
    this.#earliestDeadlineMs = Math.min(this.#earliestDeadlineMs, request.deadlineMs);
  }

  completeUpTo(highWatermark: number): void {
    let count = 0;
    while (count < this.#requests.length && this.#requests[count]!.end <= highWatermark) count++;
    if (count === 0) return;
    for (const request of this.#requests.splice(0, count)) request.complete(ErrorCode.NONE);
  }

  expire(nowMs: number): void {
    if (nowMs < this.#earliestDeadlineMs) return;
    const expired = this.#requests.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    this.#requests = this.#requests.filter(({ deadlineMs }) => deadlineMs > nowMs);
    this.#earliestDeadlineMs = this.#requests.reduce(
      (earliest, { deadlineMs }) => Math.min(earliest, deadlineMs),
      Number.POSITIVE_INFINITY,
    );
    for (const request of expired) request.complete(ErrorCode.REQUEST_TIMED_OUT);
  }

  failAll(errorCode: number): void {
    const requests = this.#requests;
    this.#requests = [];
    this.#earliestDeadlineMs = Number.POSITIVE_INFINITY;
    for (const request of requests) request.complete(errorCode);
  }
}

interface ExpiringProduces {
  /** Fails requests past their deadline. Returns how many still wait. */
  expireProduces(nowMs: number): number;
}

/** Limits the waiting requests of a broker, and expires them with one coarse timer. */
export class ProducePurgatory {
  readonly #clock: Clock;
  readonly #expiring = new Set<ExpiringProduces>();
  #timer: Timer | null = null;
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isFull(): boolean {
    return this.#count >= limits.waitingProducesMax;
  }

  added(owner: ExpiringProduces): void {
    this.#count++;
    this.#expiring.add(owner);
    this.#timer ??= this.#clock.after(timerMs, () => this.#tick());
  }

  completed(): void {
    this.#count--;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#expiring.clear();
  }

  #tick(): void {
    this.#timer = null;
    const nowMs = this.#clock.monotonicMs();
    for (const owner of this.#expiring) if (owner.expireProduces(nowMs) === 0) this.#expiring.delete(owner);
    if (this.#expiring.size > 0) this.#timer = this.#clock.after(timerMs, () => this.#tick());
  }
}
