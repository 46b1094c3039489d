// `ottla bench all`: runs all measurements in sequence, each in a separate process, so
// that a failed one does not stop the others.
import { type ChildProcess, spawn } from "node:child_process";
import type { Command } from "commander";
import { thisMachine } from "../../bench/measure/machine.ts";
import { checkFiles, progress } from "../output/print.ts";
import { deliver, filesOf } from "./measure.ts";
import { chosen, type OutputOptions, withOutput } from "./options.ts";
import { type BenchReport, rowsText } from "./report.ts";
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
  "checksum",
];

export function addAllCommand(bench: Command): void {
  withOutput(bench.command("all"))
    .description("run the benchmarks listed under --only in sequence, passing other options on to each")
    .option("--only <name,...>", `any of ${names.join(", ")}`)
    .option("--skip <name,...>", "skip these benchmarks")
    .allowUnknownOption()
    .allowExcessArguments()
    .action(benchAll);
}

async function benchAll(
  options: OutputOptions & { only?: string; skip?: string },
  command: Command,
): Promise<void> {
  const skipped = options.skip === undefined ? [] : chosen(options.skip, names, "--skip");
  const wanted = chosen(options.only, names, "--only").filter((name) => !skipped.includes(name));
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
  if (reports.length > 0) deliver(options, { reports }, reports.map(rowsText));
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
