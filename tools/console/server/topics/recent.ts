// Short histories of a number, one for each of a bounded number of keys.

export interface Sample {
  readonly atMs: number;
  /** Null if it was unknown. */
  readonly value: number | null;
}

export interface RecentLimits {
  /** Within each such interval, only the latest sample is kept. */
  readonly stepMs: number;
  readonly samplesMax: number;
  readonly ageMaxMs: number;
  /** Beyond this, the key that was recorded least recently is dropped. */
  readonly keysMax: number;
}

export class Recent {
  readonly #limits: RecentLimits;
  readonly #samples = new Map<string, readonly Sample[]>();

  constructor(limits: RecentLimits) {
    this.#limits = limits;
  }

  /** Returns the key's samples, oldest first. A sample that arrives after a newer one is ignored. */
  record(key: string, sample: Sample): readonly Sample[] {
    const { stepMs, samplesMax, ageMaxMs, keysMax } = this.#limits;
    const before = this.#samples.get(key) ?? [];
    if (sample.atMs < (before.at(-1)?.atMs ?? 0)) return before;
    const stepStartMs = sample.atMs - (sample.atMs % stepMs);
    const kept = before.filter(({ atMs }) => atMs < stepStartMs && sample.atMs - atMs <= ageMaxMs);
    const samples = [...kept, sample].slice(-samplesMax);
    this.#samples.delete(key);
    this.#samples.set(key, samples);
    if (this.#samples.size > keysMax) this.#samples.delete(this.#samples.keys().next().value!);
    return samples;
  }

  forget(key: string): void {
    this.#samples.delete(key);
  }

  /** Drops the keys whose samples are all too old, such as those of deleted groups and topics. */
  expire(nowMs: number): void {
    for (const [key, samples] of this.#samples)
      if (nowMs - samples.at(-1)!.atMs > this.#limits.ageMaxMs) this.#samples.delete(key);
  }
}

/** Growth per second of a counter. Null until two known samples are at least a second apart. */
export function rateOf(samples: readonly Sample[]): number | null {
  const first = samples.find(({ value }) => value !== null);
  const last = samples.at(-1);
  if (first === undefined || last === undefined || last.value === null) return null;
  const growth = last.value - first.value!;
  const elapsedMs = last.atMs - first.atMs;
  return elapsedMs < 1_000 || growth < 0 ? null : (growth * 1_000) / elapsedMs;
}

/** Adds a null between samples that are further apart than `gapMs`, so that a chart draws no line there. */
export function withGaps(samples: readonly Sample[], gapMs: number): Sample[] {
  return samples.flatMap((sample, at) =>
    at > 0 && sample.atMs - samples[at - 1]!.atMs > gapMs
      ? [{ atMs: sample.atMs - 1, value: null }, sample]
      : [sample],
  );
}
