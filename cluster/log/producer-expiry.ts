// core: which producers a log has forgotten. Only the leader looks at the clock. It turns "idle for too long"
// into an offset, which followers adopt, so all replicas know the same producers.
//
// A follower's own clock would not do: to a replica that copies a log, all producers of the past look active.
// Record timestamps would not do either, because a producer that writes old ones would be forgotten at once.

interface ExpiringLog {
  producers(): { endOfIdle(beforeMs: number): number; expire(end: number): void };
  /** The expired end is kept in a checkpoint, so that no snapshot or replay brings producers back. */
  get(): number;
  set(end: number): void;
}

export class ProducerExpiry {
  readonly #log: ExpiringLog;

  constructor(log: ExpiringLog) {
    this.#log = log;
  }

  /** Producers whose last batch lies below this offset are forgotten. */
  get end(): number {
    return this.#log.get();
  }

  /** For the leader. `beforeMs` is in unix ms. Returns whether `end` has risen. */
  expireIdle(beforeMs: number, highWatermark: number): boolean {
    return this.raiseEnd(Math.min(highWatermark, this.#log.producers().endOfIdle(beforeMs)));
  }

  /** `end` must be committed, and within the log. Returns whether it has risen. */
  raiseEnd(end: number): boolean {
    if (end <= this.end) return false;
    this.#log.set(end);
    this.#log.producers().expire(end);
    return true;
  }

  /** Called when the producers were loaded for a log that now ends at `logEnd`. */
  loaded(logEnd: number): void {
    if (this.end > logEnd) this.#log.set(logEnd);
    this.#log.producers().expire(this.end);
  }
}
