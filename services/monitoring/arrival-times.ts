// core: when the records of one partition became readable, from samples of its high watermark. Timestamps
// cannot tell that: producers choose them, and a backfill writes those of years ago.

/** Two neighboring intervals are merged once together they are at most this fraction of their age. */
const mergedFraction = 0.2;

export class ArrivalTimes {
  /** Ascending. All offsets below `#ends[i]` were readable at `#timesMs[i]`. */
  readonly #ends: number[] = [];
  readonly #timesMs: number[] = [];

  /** Grows with the logarithm of the time that the samples cover. */
  get size(): number {
    return this.#ends.length;
  }

  sample(highWatermark: number, nowMs: number): void {
    const ends = this.#ends;
    const times = this.#timesMs;
    // After an unclean election, offsets are used again.
    while ((ends.at(-1) ?? 0) > highWatermark) this.#remove(ends.length - 1);
    if ((ends.at(-1) ?? 0) === highWatermark) return;
    ends.push(highWatermark);
    times.push(nowMs);
    for (let at = times.length - 2; at > 0; at--)
      if (times[at + 1]! - times[at - 1]! <= mergedFraction * (nowMs - times[at + 1]!)) this.#remove(at);
  }

  /** A lower bound. Records from before the first sample count from that sample. */
  waitedMs(offset: number, nowMs: number): number {
    const at = this.#ends.findLastIndex((end) => end <= offset) + 1;
    return nowMs - (this.#timesMs[at] ?? nowMs);
  }

  #remove(at: number): void {
    this.#ends.splice(at, 1);
    this.#timesMs.splice(at, 1);
  }
}
