// The cluster's traffic during the last 15 minutes.

/** Per second; null if unknown. */
export interface Rates {
  readonly inBytes: number | null;
  readonly outBytes: number | null;
  readonly inRecords: number | null;
}

export interface TrafficPoint extends Rates {
  readonly atMs: number;
}

export const unknownRates: Rates = { inBytes: null, outBytes: null, inRecords: null };
export const windowMs = 15 * 60_000;
export const pointsMax = 700;
const gapMs = 10_000;

/** Time without a sample becomes a gap, not a line. */
export function withPoint(points: readonly TrafficPoint[], point: TrafficPoint): TrafficPoint[] {
  // The clock may have been set back.
  const kept = points.filter(({ atMs }) => atMs < point.atMs && atMs >= point.atMs - windowMs);
  const lastMs = kept.at(-1)?.atMs ?? point.atMs;
  const gap = point.atMs - lastMs > gapMs ? [{ ...unknownRates, atMs: lastMs + 1 }] : [];
  return [...kept, ...gap, point].slice(-pointsMax);
}

/** Null if a part is unknown, because the sum would be too low. */
export function total(parts: readonly (number | null | undefined)[]): number | null {
  if (parts.length === 0 || parts.some((part) => typeof part !== "number")) return null;
  return Math.round((parts as number[]).reduce((sum, part) => sum + part) * 10) / 10;
}

export interface EndOffsets {
  readonly atMs: number;
  /** By topic id and partition. */
  readonly ends: ReadonlyMap<string, number>;
}

/** A partition counts from its second reading, so that old records are not taken for traffic. */
export function recordsPerSecond(before: EndOffsets, now: EndOffsets): number | null {
  let records = 0;
  for (const [key, end] of now.ends) records += Math.max(0, end - (before.ends.get(key) ?? end));
  return now.atMs > before.atMs ? total([(records * 1_000) / (now.atMs - before.atMs)]) : null;
}
