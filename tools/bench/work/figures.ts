// Turns counter readings into work per request, and compares the repeats of two source trees.
import { median } from "../measure/row.ts";

export const figures = ["heapBytes", "calls"] as const;
export type Figure = (typeof figures)[number];
export type Work = Record<Figure, number>;

/**
 * `samples` holds the work of single requests, and `empty` that of reading the counters without a request.
 * Timers and heartbeats only ever add to a sample, and a busy machine lets them into most samples, so the
 * figure is the 5th percentile rather than the median.
 *
 * V8 frees some memory outside the collections that it reports, so an occasional sample is too low, or even
 * negative. Negative ones are dropped, and the lowest of the others is skipped if there are three or more.
 */
export function workPerRequest(samples: readonly Work[], empty: readonly Work[]): Work {
  const low = (all: readonly Work[], figure: Figure): number => {
    const values = all.map((work) => work[figure]).filter((value) => value >= 0);
    if (values.length === 0) throw new Error(`no sample of ${figure} is usable; raise --requests`);
    return values.sort((a, b) => a - b)[Math.max(0, Math.ceil((values.length - 2) / 20))]!;
  };
  const of = (figure: Figure): number => low(samples, figure) - low(empty, figure);
  return { heapBytes: of("heapBytes"), calls: of("calls") };
}

export interface Repeated {
  median: number;
  /** The range of the repeats as a share of the median; null with a single repeat. */
  spread: number | null;
  values: readonly number[];
}

export function repeated(values: readonly number[]): Repeated {
  const middle = median(values);
  const range = Math.max(...values) - Math.min(...values);
  return { median: middle, spread: values.length < 2 ? null : range && range / middle, values };
}

/** The spread within which a figure is meant to repeat. */
export const tolerance = 0.02;

/** A difference counts only if it exceeds the tolerance and the repeats of the two trees do not overlap. */
export function verdictOf(own: Repeated, other: Repeated): "more" | "less" | "same" | "unclear" {
  if (own.spread === null || other.spread === null) return "unclear";
  if (Math.abs(own.median - other.median) <= tolerance * other.median)
    return Math.max(own.spread, other.spread) <= tolerance ? "same" : "unclear";
  if (Math.min(...own.values) > Math.max(...other.values)) return "more";
  return Math.max(...own.values) < Math.min(...other.values) ? "less" : "unclear";
}
