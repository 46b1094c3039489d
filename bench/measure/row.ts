// core: one row of a benchmark: the median of each side over all turns, and the ratio of the first side to
// each other one.
import type { SystemName } from "../systems/bench-cluster.ts";

/**
 * A system, a bare program that shows the limit of the machine, another client, or Ottla without a feature.
 */
export type SideName = SystemName | "bare TCP" | "bare gRPC" | "kafkajs" | "no authorizer" | "one broker";

export interface Measurement {
  /** The figure of the row, in its unit. */
  value: number;
  /** Further figures. The report has the median of each, or the maximum if the name starts with `max`. */
  also: Readonly<Record<string, number>>;
}

export interface Side {
  value: Spread;
  turns: number;
  also: Record<string, number>;
}

export interface BenchRow {
  name: string;
  unit: string;
  /** Empty if nothing is written to a disk. */
  flush: string;
  isLowerBetter: boolean;
  sides: Partial<Record<SideName, Side>>;
  /** Ratio of the first side to each other side. */
  ratios: Partial<Record<SideName, Spread>>;
}

export type RowHead = Pick<BenchRow, "name" | "unit" | "flush" | "isLowerBetter">;

export function makeRow(head: RowHead, turns: ReadonlyMap<SideName, readonly Measurement[]>): BenchRow {
  const sides: Partial<Record<SideName, Side>> = {};
  for (const [name, measured] of turns) sides[name] = sideOf(measured);
  const ratios: Partial<Record<SideName, Spread>> = {};
  const [first, ...others] = [...turns].map(([name, side]) => ({
    name,
    values: side.map(({ value }) => value),
  }));
  for (const { name, values } of others) {
    const ratio = pairRatios(first!.values, values) ?? sideRatio(first!.values, values);
    if (ratio !== null) ratios[name] = ratio;
  }
  return { ...head, sides, ratios };
}

function sideOf(measured: readonly Measurement[]): Side {
  const names = new Set(measured.flatMap(({ also }) => Object.keys(also)));
  const also: Record<string, number> = {};
  for (const name of names) {
    const seen = measured.flatMap(({ also: one }) => (one[name] === undefined ? [] : [one[name]]));
    // A stall occurs in one turn only, so a median would hide it.
    also[name] = round(name.startsWith("max ") ? Math.max(...seen) : median(seen));
  }
  const { median: middle, min, max } = spread(measured.map(({ value }) => value));
  return { value: { median: round(middle), min: round(min), max: round(max) }, turns: measured.length, also };
}

/** Rounds to three significant digits. */
export function round(value: number): number {
  if (value >= 100) return Math.round(value);
  return Number(value.toPrecision(3));
}

export interface Spread {
  median: number;
  min: number;
  max: number;
}

/** The middle value, or the mean of the two in the middle. Throws if there are no values. */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new Error("cannot take the median of an empty list");
  const sorted = [...values].sort((a, b) => a - b);
  const half = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[half]! : (sorted[half - 1]! + sorted[half]!) / 2;
}

export function spread(values: readonly number[]): Spread {
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) };
}

/** Alternates the sides (A B A B ...), so that drifts in the machine's speed affect both equally. */
export function turnOrder<Name>(names: readonly Name[], pairs: number): Name[] {
  return Array.from({ length: pairs }, () => names).flat();
}

/** Ratio of two systems, pair by pair; null if a pair is incomplete. */
export function pairRatios(over: readonly number[], under: readonly number[]): Spread | null {
  if (over.length === 0 || over.length !== under.length) return null;
  const ratios = over.map((value, pair) => value / under[pair]!);
  return ratios.every(Number.isFinite) ? spread(ratios) : null;
}

/**
 * For sides that were not measured in pairs: the ratio of the medians, with the widest spread that any two
 * turns could give. Null if a side is missing or has the value 0.
 */
export function sideRatio(over: readonly number[], under: readonly number[]): Spread | null {
  if (over.length === 0 || under.length === 0) return null;
  const high = spread(over);
  const low = spread(under);
  const ratio = { median: high.median / low.median, min: high.min / low.max, max: high.max / low.min };
  return Object.values(ratio).every(Number.isFinite) ? ratio : null;
}

/** Adds an entry `N/FIRST` for each `N`, with its ratio to the first one. */
export function withShares(measured: ReadonlyMap<number, Measurement>): Record<string, Measurement> {
  const all: Record<string, Measurement> = {};
  const [first] = measured.keys();
  for (const [count, one] of measured) {
    all[count] = one;
    const under = measured.get(first!)!.value;
    if (count !== first) all[`${count}/${first}`] = { value: one.value / under, also: one.also };
  }
  return all;
}
