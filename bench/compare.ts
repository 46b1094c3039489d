// adapter: the heart of `ottla bench`. A benchmark compares *sides* (Ottla, Kafka, a bare program) in
// alternating *turns*, and each figure becomes a *row* of the report. If a side cannot finish a row, the row
// is omitted and the report says why. systems/ starts the clusters, load/ generates load in a child process,
// measure/ has the statistics, and run/ drives user-defined loads. The commands are in cli/bench/.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import {
  type BenchRow,
  type Measurement,
  makeRow,
  type RowHead,
  type SideName,
  turnOrder,
} from "./measure/row.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import type { WarmUp } from "./warm-up.ts";

export interface Bench {
  /** Number of turns of each side. */
  pairs: number;
  warmupMs: number;
  measureMs: number;
  connections: number;
  depth: number;
  /** Uses short times everywhere, to check that every measurement works. */
  isQuick: boolean;
  progress: (text: string) => void;
  /** Called repeatedly while a system is warmed up. */
  warming: (text: string) => void;
  /** Rows that could not be measured, with the reason. */
  missing: { row: string; reason: string }[];
  /** How each system was warmed up before its first turn. */
  warmUps: WarmUp[];
}

/** One side of a comparison. One turn gives the figures of several rows. */
export interface BenchSide<Key extends string> {
  name: SideName;
  measure: () => Promise<Record<Key, Measurement>>;
}

export async function compareSides<Key extends string>(
  bench: Bench,
  heads: Readonly<Record<Key, RowHead>>,
  sides: readonly BenchSide<Key>[],
): Promise<BenchRow[]> {
  const keys = Object.keys(heads) as Key[];
  const turns = new Map(keys.map((key) => [key, new Map(sides.map(({ name }) => [name, emptyTurns()]))]));
  for (const { name, measure } of turnOrder(sides, bench.pairs)) {
    await settleDisk();
    try {
      const measured = await measure();
      for (const key of keys) {
        turns.get(key)!.get(name)!.push(measured[key]);
        bench.progress(`  ${titleOf(heads[key])}: ${name} ${shown(measured[key], heads[key].unit)}`);
      }
    } catch (error) {
      for (const key of keys) leaveOut(bench, heads[key], name, error);
      return [];
    }
  }
  return keys.map((key) => makeRow(heads[key], turns.get(key)!));
}

/** Measures one row on clusters that keep running. */
export function compare(
  bench: Bench,
  clusters: readonly BenchCluster[],
  head: RowHead,
  measure: (cluster: BenchCluster) => Promise<Measurement>,
): Promise<BenchRow[]> {
  const sides = clusters.map((cluster) => ({
    name: cluster.system,
    measure: async () => ({ row: await measure(cluster) }),
  }));
  return compareSides(bench, { row: head }, sides);
}

export function leaveOut(bench: Bench, head: RowHead, side: SideName, error: unknown): void {
  const reason = `${side}: ${error instanceof Error ? error.message : String(error)}`;
  bench.progress(`  ${titleOf(head)}: left out, ${reason}`);
  bench.missing.push({ row: titleOf(head), reason });
}

/** Flushes the data of one side to the disk, so that this does not happen in the turn of the other side. */
export async function settleDisk(): Promise<void> {
  await promisify(execFile)("sync").catch(() => undefined);
}

function emptyTurns(): Measurement[] {
  return [];
}

function titleOf({ name, flush }: RowHead): string {
  return flush === "" ? name : `${name}, ${flush}`;
}

function shown({ value, also }: Measurement, unit: string): string {
  const more = Object.entries(also).map(([name, figure]) => `${name} ${figure.toPrecision(3)}`);
  return [`${value.toPrecision(4)} ${unit}`, ...more].join(", ");
}
