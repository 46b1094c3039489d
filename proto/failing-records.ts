// core: counts the different records of a queue that have failed lately, with no success in between. Workers
// and leaders both do, because a worker that has just started, or that is one of many, sees too few.

/** This many indicate an outage, so there is no need to count further. */
export const outageRecordsMin = 5;
/** Bad records that arrive further apart do not add up to an outage. */
const memoryMs = 600_000;

/**
 * Whether a failure belongs in the count; `failures` includes it, unless it is spared. The retries of
 * scattered bad records do not, although nothing else may be left to succeed between them.
 */
export function suggestsOutage(failures: number, sparedFailures: number): boolean {
  return failures <= 1 || sparedFailures > 0;
}

export class FailingRecords {
  /** When each record last failed, oldest first. */
  readonly #times = new Map<string, number>();

  failed(key: string, nowMs: number): void {
    this.#times.delete(key);
    if (this.#times.size >= outageRecordsMin) this.#times.delete(this.#times.keys().next().value!);
    this.#times.set(key, nowMs);
  }

  succeeded(): void {
    if (this.#times.size > 0) this.#times.clear();
  }

  count(nowMs: number): number {
    for (const [key, failedMs] of this.#times) if (nowMs - failedMs >= memoryMs) this.#times.delete(key);
    return this.#times.size;
  }
}
