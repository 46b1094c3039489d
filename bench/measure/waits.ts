// core: the longest gap between acknowledgements, and whether a load sustained its target rate.

export class Gaps {
  #lastMs: number;
  #longestMs = 0;
  #acknowledged = 0;

  constructor(nowMs: number) {
    this.#lastMs = nowMs;
  }

  /** Number of acknowledgements so far. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Longest time between two acknowledgements since `begin`, without the time since the last one. */
  get longestMs(): number {
    return this.#longestMs;
  }

  /** Starts a new measurement. The current gap counts from its last acknowledgement. */
  begin(): void {
    this.#longestMs = 0;
  }

  acknowledge(nowMs: number): void {
    this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.#acknowledged++;
  }
}

const leastShare = 0.95;

interface RateSeen {
  /** Requested records a second. */
  asked: number;
  /** Records in the measured time. */
  records: number;
  seconds: number;
  /** Records arrive in batches of this size, so with few batches one more or less means nothing. */
  recordsPerBatch: number;
}

/** A message with the requested and the actual rate if the load was too slow; null if it kept the rate. */
export function rateShortfall({ asked, records, seconds, recordsPerBatch }: RateSeen): string | null {
  if (records + recordsPerBatch >= asked * seconds * leastShare) return null;
  const [reached, wanted] = [records / seconds, asked].map((rate) => Number(rate.toPrecision(4)));
  return (
    `reached ${reached} of the requested ${wanted} records/s; ` +
    `at least ${leastShare * 100}% is required, so lower the rate`
  );
}
