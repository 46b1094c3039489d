// The heart of `ottla bench`. A benchmark compares *sides* (Ottla, Kafka, a bare program) in
// alternating *runs*. In the fixed benchmarks each figure of a run becomes a *row* of the report. For a load
// that the user describes, run/ keeps all figures of each *point*: a partition count with a flush policy.
// systems/ starts the clusters, load/ generates load in a child process, and measure/ has the statistics.
// The commands are in tools/cli/bench/.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import {
  type BenchRow,
  type Measurement,
  makeRow,
  type RowHead,
  type SideName,
  type SideRuns,
} from "./measure/row.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import type { WarmUp } from "./warm-up.ts";

export interface Bench {
  /** Number of runs of each side. */
  pairs: number;
  warmupMs: number;
  measureMs: number;
  connections: number;
  depth: number;
  progress: (text: string) => void;
  /** Called repeatedly while a system is warmed up. */
  warming: (text: string) => void;
  /** Rows that could not be measured, with the reason. */
  missing: { row: string; reason: string }[];
  /** How each system was warmed up before its first run. */
  warmUps: WarmUp[];
  /** Called with each figure of each run, by the key of its row. */
  onFigure?: (key: string, side: string, measured: Measurement) => void;
}

/**
 * Runs the sides in the order A B A B, so that a drift in the machine's speed affects all of them alike.
 * `afterRun` is also called for failed and skipped runs; it ends the comparison by returning "stop".
 */
export async function alternate<Side extends { name: string }, Result>(
  sides: readonly Side[],
  pairs: number,
  run: (side: Side, pair: number) => Promise<Result>,
  afterRun: (side: Side & SideRuns<Result>) => unknown = () => {},
): Promise<(Side & SideRuns<Result>)[]> {
  const all = sides.map((side): Side & SideRuns<Result> => ({ ...side, runs: [], failed: null }));
  for (let pair = 1; pair <= pairs; pair++) {
    for (const side of all) {
      if (side.failed === null) {
        // Otherwise the kernel would write one side's data during the next side's run.
        await promisify(execFile)("sync").catch(() => undefined);
        try {
          side.runs.push(await run(side, pair));
        } catch (error) {
          side.failed = error instanceof Error ? error.message : String(error);
        }
      }
      if (afterRun(side) === "stop") return all;
    }
  }
  return all;
}

type Heads<Key extends string> = Readonly<Record<Key, RowHead>>;
type Measured<Key extends string> = Record<Key, Measurement>;

/** Runs the sides and shows their figures, until all runs are done or one has failed. */
export function runSides<Key extends string, Side extends { name: string }>(
  bench: Pick<Bench, "pairs" | "progress" | "onFigure">,
  sides: readonly Side[],
  heads: Heads<Key>,
  measure: (side: Side) => Promise<Measured<NoInfer<Key>>>,
): Promise<SideRuns<Measured<Key>, Side["name"]>[]> {
  const run = async (side: Side): Promise<Measured<Key>> => {
    const measured = await measure(side);
    for (const key of Object.keys(heads) as Key[]) {
      const { value, also = {} } = measured[key];
      const more = Object.entries(also).map(([name, figure]) => `, ${name} ${figure.toPrecision(3)}`);
      const figures = `${value.toPrecision(4)} ${heads[key].unit}${more.join("")}`;
      bench.progress(`  ${titleOf(heads[key])}: ${side.name} ${figures}`);
      bench.onFigure?.(key, side.name, measured[key]);
    }
    return measured;
  };
  return alternate(sides, bench.pairs, run, ({ failed }) => failed !== null && "stop");
}

/** If a side has failed, there are no rows, and the report says why. */
export function rowsOf<Key extends string>(
  bench: Bench,
  heads: Heads<Key>,
  sides: readonly SideRuns<Measured<Key>, SideName>[],
): BenchRow[] {
  const broken = sides.find(({ failed }) => failed !== null);
  return (Object.keys(heads) as Key[]).flatMap((key) => {
    if (broken === undefined) {
      return makeRow(
        heads[key],
        sides.map(({ name, runs }) => ({ name, runs: runs.map((run) => run[key]) })),
      );
    }
    const missing = { row: titleOf(heads[key]), reason: `${broken.name}: ${broken.failed}` };
    bench.progress(`  ${missing.row}: left out, ${missing.reason}`);
    bench.missing.push(missing);
    return [];
  });
}

/** Measures several rows in each run. A side is usually a cluster. */
export async function compareRows<Key extends string, Side extends { name: SideName }>(
  bench: Bench,
  sides: readonly Side[],
  heads: Heads<Key>,
  measure: (side: Side) => Promise<Measured<NoInfer<Key>>>,
): Promise<BenchRow[]> {
  return rowsOf(bench, heads, await runSides(bench, sides, heads, measure));
}

/** Measures one row. */
export function compare<Side extends { name: SideName } = BenchCluster>(
  bench: Bench,
  sides: readonly Side[],
  row: RowHead,
  measure: (side: Side) => Promise<Measurement>,
): Promise<BenchRow[]> {
  return compareRows(bench, sides, { row }, async (side) => ({ row: await measure(side) }));
}

/** Like `flatMap`, with one call after the other. */
export async function inSequence<Item, Result>(
  items: Iterable<Item>,
  work: (item: Item) => Promise<Result | Result[]>,
): Promise<Result[]> {
  let results: Result[] = [];
  for (const item of items) results = results.concat(await work(item));
  return results;
}

function titleOf({ name, flush }: RowHead): string {
  return flush === undefined ? name : `${name}, ${flush}`;
}
