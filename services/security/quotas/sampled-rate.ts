// core: a rate measured over a sliding series of windows, and the delay that brings it back to a limit. The
// arithmetic is Kafka's, so that a quota has the same effect on both systems.
//
// Source: KIP-13; Kafka's Rate, SampledStat and QuotaUtils

export interface RateWindows {
  readonly count: number;
  readonly sizeMs: number;
}

interface Sample {
  readonly startMs: number;
  lastMs: number;
  sum: number;
}

export class SampledRate {
  readonly #windows: RateWindows;
  /** Oldest first. */
  readonly #samples: Sample[] = [];

  constructor(windows: RateWindows) {
    this.#windows = windows;
  }

  add(amount: number, nowMs: number): void {
    const current = this.#samples.at(-1);
    if (current !== undefined && nowMs - current.startMs < this.#windows.sizeMs) {
      current.sum += amount;
      current.lastMs = nowMs;
      return;
    }
    this.#expire(nowMs);
    this.#samples.push({ startMs: nowMs, lastMs: nowMs, sum: amount });
  }

  /**
   * How long it takes until the rate, with `extra` added, is down to `limit` per second. 0 if it is within.
   */
  delayMs(limit: number, nowMs: number, extra = 0): number {
    this.#expire(nowMs);
    const { count, sizeMs } = this.#windows;
    let sum = extra;
    for (const sample of this.#samples) sum += sample.sum;
    const ageMs = nowMs - (this.#samples[0]?.startMs ?? nowMs);
    // Windows that have not passed yet count as empty, which allows a burst at the start.
    const missing = Math.max(0, count - 1 - Math.floor(ageMs / sizeMs));
    const spanMs = Math.max(1, ageMs + missing * sizeMs);
    return Math.max(0, Math.round((sum * 1000) / limit - spanMs));
  }

  isIdle(nowMs: number): boolean {
    this.#expire(nowMs);
    return this.#samples.length === 0;
  }

  #expire(nowMs: number): void {
    const keptMs = this.#windows.count * this.#windows.sizeMs;
    while (this.#samples.length > 0 && nowMs - this.#samples[0]!.lastMs >= keptMs) this.#samples.shift();
  }
}
