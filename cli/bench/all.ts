// adapter: `ottla bench all`: runs all measurements in sequence, each in a separate process, so
// that a failed one does not stop the others.
import { type ChildProcess, spawn } from "node:child_process";
import type { Command } from "commander";
import { checkFiles, progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import type { BenchReport } from "./report.ts";
import { deliver, filesOf } from "./run.ts";
import { thisMachine } from "./table.ts";
import { argumentsFor } from "./unused-flags.ts";

/** Benchmarks that report rows, in the order in which they run. */
const names = [
  "produce",
  "latency",
  "ceilings",
  "fetch",
  "end-to-end",
  "partitions",
  "many",
  "idle",
  "memory",
  "start",
  "stuck",
  "failover",
  "groups",
  "transactions",
  "import",
  "testing",
];

interface AllOptions {
  only?: string;
  skip?: string;
  report?: string;
  save?: string;
  json?: boolean;
}

export function addAllCommand(bench: Command): void {
  bench
    .command("all")
    .description("run the benchmarks listed under --only in sequence, passing other options on to each")
    .option("--only <name,...>", `any of ${names.join(", ")}`)
    .option("--skip <name,...>", "skip these benchmarks")
    .option("--report <file>", "also write the tables to a Markdown file")
    .option("--save <file>", "also write the results to a JSON file")
    .option("--json", "print JSON instead of tables")
    .allowUnknownOption()
    .allowExcessArguments()
    .action(benchAll);
}

async function benchAll(options: AllOptions, command: Command): Promise<void> {
  const only = listed(options.only, "--only");
  const skip = listed(options.skip, "--skip");
  const wanted = names.filter((name) => (only?.includes(name) ?? true) && !skip?.includes(name));
  checkFiles(filesOf(options));
  let running: ChildProcess | null = null;
  let isStopped = false;
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      isStopped = true;
      running?.kill(signal);
    });
  }
  const reports: BenchReport[] = [];
  for (const name of wanted) {
    progress(`== ${name}`);
    const report = await runOne(name, argumentsFor(name, command.args), (child) => (running = child));
    // The reports that are complete are still printed: they may have taken an hour.
    if (isStopped) break;
    reports.push(report);
  }
  if (isStopped) progress(`stopped after ${reports.length} of ${wanted.length} benchmarks`);
  if (isStopped || reports.some(({ rows }) => rows.length === 0)) process.exitCode = 1;
  if (reports.length > 0) deliver(reports, { reports }, options);
}

function listed(text: string | undefined, option: string): string[] | null {
  const list = text?.split(",") ?? null;
  const unknown = list?.find((name) => !names.includes(name));
  if (unknown === undefined) return list;
  throw new UsageError(`${option} "${unknown}" is unknown; expected one of ${names.join(", ")}`);
}

async function runOne(
  name: string,
  further: readonly string[],
  onStart: (child: ChildProcess) => void,
): Promise<BenchReport> {
  const args = [process.argv[1]!, "bench", name, ...further];
  const child = spawn(process.execPath, [...args, "--json"], { stdio: ["ignore", "pipe", "inherit"] });
  onStart(child);
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (chunk) => (text += chunk));
  const code = await new Promise((resolve) => child.once("close", resolve));
  try {
    const report = JSON.parse(text) as BenchReport;
    return { ...report, command: ["ottla bench", name, ...further].join(" ") };
  } catch {
    const missing = [{ row: name, reason: `the benchmark exited with code ${code} and no report` }];
    return { machine: thisMachine(), command: `ottla bench ${name}`, warmUps: [], rows: [], missing };
  }
}
