// Combines repeated runs: the median and range of a figure, the ratio of two sides, and a row of a
// report, which has both for every side.
import type { SystemName } from "../systems/bench-cluster.ts";

/**
 * A system, a bare program that shows the limit of the machine, another library, or Ottla without a feature.
 */
export type SideName =
  | SystemName
  | "bare TCP"
  | "bare gRPC"
  | "kafkajs"
  | "ottla/kafkajs"
  | "@platformatic/kafka"
  | "MirrorMaker 2"
  | "BullMQ"
  | "zlib.crc32"
  | "no authorizer"
  | "one broker";

export interface SideRuns<Result, Name extends string = string> {
  name: Name;
  runs: Result[];
  /** Why a run failed. The side is not run again after that. */
  failed: string | null;
}

export interface Measurement {
  /** The figure of the row, in its unit. */
  value: number;
  /** Further figures. The report has the median of each, or the maximum if the name starts with `max`. */
  also?: Readonly<Record<string, number>>;
}

export interface RowHead {
  name: string;
  unit: string;
  /** Left out if nothing is written to a disk. */
  flush?: string;
}

export interface BenchRow extends Required<RowHead> {
  isLowerBetter: boolean;
  /** `turns` is the number of runs. */
  sides: Partial<Record<SideName, { value: Spread; turns: number; also: Record<string, number> }>>;
  /** Ratio of the first side to each other side. */
  ratios: Partial<Record<SideName, Spread>>;
}

export function makeRow(
  { name, unit, flush = "" }: RowHead,
  sides: readonly { name: SideName; runs: readonly Measurement[] }[],
): BenchRow {
  const isRate = unit.endsWith("/s") || unit === "of the rate";
  const row: BenchRow = { name, unit, flush, isLowerBetter: !isRate, sides: {}, ratios: {} };
  const values = sides.map(({ runs }) => runs.map(({ value }) => value));
  for (const [at, { name: side, runs }] of sides.entries()) {
    const { median: middle, min, max } = spread(values[at]!);
    const value = { median: round(middle), min: round(min), max: round(max) };
    row.sides[side] = { value, turns: runs.length, also: furtherFigures(runs) };
    const ratio = at === 0 ? null : ratioOf(values[0]!, values[at]!);
    if (ratio !== null) row.ratios[side] = ratio;
  }
  return row;
}

function furtherFigures(runs: readonly Measurement[]): Record<string, number> {
  const figures: Record<string, number> = {};
  for (const name of new Set(runs.flatMap(({ also = {} }) => Object.keys(also)))) {
    const values = runs.flatMap(({ also }) => also?.[name] ?? []);
    // A stall occurs in one run only, so a median would hide it.
    figures[name] = round(name.startsWith("max ") ? Math.max(...values) : median(values));
  }
  return figures;
}

/** Rounds to three significant digits, or to a whole number. */
function round(value: number): number {
  return value >= 100 ? Math.round(value) : Number(value.toPrecision(3));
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

/**
 * The ratio of two sides, pair by pair. If their numbers of runs differ, it is the ratio of the medians, with
 * the widest range that any two runs could give. Null if a side has no runs, or the ratio is not a number.
 */
export function ratioOf(over: readonly number[], under: readonly number[]): Spread | null {
  if (over.length === 0 || under.length === 0) return null;
  const high = spread(over);
  const low = spread(under);
  const ratio =
    over.length === under.length
      ? spread(over.map((value, pair) => value / under[pair]!))
      : { median: high.median / low.median, min: high.min / low.max, max: high.max / low.min };
  return Object.values(ratio).every(Number.isFinite) ? ratio : null;
}
