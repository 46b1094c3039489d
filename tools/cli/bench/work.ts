// `ottla bench work`: the brokers' work per request, in this tree and in other commits.
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { type Command, Option } from "commander";
import { scratchFolder } from "../../bench/child.ts";
import { endOnSignals } from "../../bench/interruption.ts";
import { thisMachine } from "../../bench/measure/machine.ts";
import {
  type Figure,
  figures,
  type Repeated,
  repeated,
  tolerance,
  verdictOf,
  type Work,
} from "../../bench/work/figures.ts";
import { measureWork } from "../../bench/work/measure.ts";
import { brokersOf, type WorkCase, workCases } from "../../bench/work/requests.ts";
import { wholeNumber } from "../options/options.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { chosen, policies } from "./options.ts";
import { machineLine } from "./report.ts";
import { otherTree, type SourceTree, thisTree, withCountedCluster } from "./source-tree.ts";

interface WorkOptions {
  againstCommit?: string;
  cases?: string;
  repeats?: number;
  requests?: number;
  records: number;
  flush: string;
  data: string;
  quick?: boolean;
  json?: boolean;
}

interface Run {
  name: WorkCase;
  tree: SourceTree;
  work: Work;
}

export interface WorkRow extends Repeated {
  case: WorkCase;
  figure: Figure;
  tree: string;
  /** This tree compared with the tree of the row; null in its own rows. */
  compared: { ratio: number; verdict: ReturnType<typeof verdictOf> } | null;
}

export function addWorkCommand(bench: Command): void {
  bench
    .command("work")
    .description("heap allocation and system calls per request, compared with other commits (Linux)")
    .option("--against-commit <commit,...>", "commits of this clone, or folders of other checkouts")
    .option("--cases <name,...>", `any of ${workCases.join(", ")} (all)`)
    .option("--repeats <n>", "runs per tree, each on new brokers (3; with --quick 1)", wholeNumber(1))
    .option("--requests <n>", "counted requests per run (400; with --quick 60)", wholeNumber(1))
    .option("--records <n>", "1 KiB records per batch", wholeNumber(1, 1_000), 1)
    .addOption(new Option("--flush <policy>", "the brokers' flush policy").choices(policies).default("os"))
    .option("--data <folder>", "where to keep the temporary data", tmpdir())
    .option("--quick", "run once with few requests, to check that the benchmark works")
    .option("--json", "print JSON instead of a table")
    .action(benchWork);
}

async function benchWork(options: WorkOptions): Promise<void> {
  const cases = chosen(options.cases, workCases, "--cases");
  if (!existsSync("/proc/self/io"))
    throw new UsageError("bench work reads /proc/PID/io, which this system does not have; run it on Linux");
  if (!existsSync(options.data)) throw new UsageError(`--data "${options.data}" does not exist`);
  endOnSignals();
  using scratch = scratchFolder(options.data, "ottla-work-");
  const trees = [thisTree()];
  for (const name of options.againstCommit?.split(",") ?? []) trees.push(await otherTree(name, scratch.path));
  const rows = rowsOf(await runAll(trees, cases, options), trees, cases);
  const { flush, records } = options;
  if (options.json) return printJson({ machine: thisMachine(), flush, records, rows });
  print(`${machineLine(thisMachine())}\nflush policy ${flush}, batches of ${records} KiB\n`);
  showRows(rows);
}

async function runAll(
  trees: readonly SourceTree[],
  cases: readonly WorkCase[],
  options: WorkOptions,
): Promise<Run[]> {
  const { quick = false, flush, records, data } = options;
  const { repeats = quick ? 1 : 3, requests = quick ? 60 : 400 } = options;
  const shape = { requests, records, flush };
  const runs: Run[] = [];
  for (let repeat = 1; repeat <= repeats; repeat++) {
    for (const [brokers, names] of Map.groupBy(cases, brokersOf)) {
      for (const tree of trees) {
        progress(`run ${repeat} of ${repeats}, ${tree.name}: ${names.join(", ")}`);
        await withCountedCluster(tree, { brokers, flush, data }, async (cluster) => {
          for (const name of names) runs.push({ name, tree, work: await measureWork(name, cluster, shape) });
        });
      }
    }
  }
  return runs;
}

function rowsOf(runs: readonly Run[], trees: readonly SourceTree[], cases: readonly WorkCase[]): WorkRow[] {
  return cases.flatMap((name) =>
    figures.flatMap((figure) => {
      const all = trees.map((tree) => {
        const own = runs.filter((run) => run.name === name && run.tree === tree);
        return { case: name, figure, tree: tree.name, ...repeated(own.map(({ work }) => work[figure])) };
      });
      const own = all[0]!;
      return all.map((row) => ({
        ...row,
        compared: row === own ? null : { ratio: own.median / row.median, verdict: verdictOf(own, row) },
      }));
    }),
  );
}

const figureNames: Record<Figure, string> = { heapBytes: "heap bytes", calls: "read and write calls" };

function showRows(rows: readonly WorkRow[]): void {
  const isLoose = ({ spread }: WorkRow): boolean => spread !== null && spread > tolerance;
  const cells = rows.map((row) => [
    row.compared === null ? row.case : "",
    row.compared === null ? figureNames[row.figure] : "",
    row.tree,
    row.figure === "calls" ? row.median : Math.round(row.median),
    row.spread === null ? "-" : `${(100 * row.spread).toFixed(1)} %${isLoose(row) ? " *" : ""}`,
    row.compared === null ? "" : `${row.compared.ratio.toFixed(3)} ${row.compared.verdict}`,
  ]);
  print(table(["case", "per request", "tree", "median", "spread", "this tree / other"], cells));
  if (rows.some(isLoose)) print(`* did not repeat within ${100 * tolerance} %`);
  print("instructions: not available");
}
