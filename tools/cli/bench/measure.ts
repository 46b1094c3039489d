// Runs a benchmark, and delivers its report as tables, JSON or files.
import type { Command } from "commander";
import { typedCommand } from "../../../base/shell-command.ts";
import { type SystemRound, type Systems, type WantedRounds, withSystems } from "../../bench/both-systems.ts";
import type { Bench } from "../../bench/compare.ts";
import { endOnSignals } from "../../bench/interruption.ts";
import { readAheadKiBOf, thisMachine, touchMemory } from "../../bench/measure/machine.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import { warmUpOf } from "../../bench/warm-up.ts";
import {
  checkFiles,
  print,
  printJson,
  progress,
  type ReportFiles,
  table,
  writeFiles,
} from "../output/print.ts";
import type { BenchCommandOptions, OutputOptions } from "./options.ts";
import { introLines, markdown, nameColumns, type ReportHead, type ReportText, rowsText } from "./report.ts";
import { systemsOf } from "./systems.ts";

export function filesOf({ html, report, save }: OutputOptions): ReportFiles {
  return { html, report, save };
}

export function benchOf(options: Partial<BenchCommandOptions>): Bench {
  const { quick = false, connections = 12, depth = 1 } = options;
  return {
    pairs: options.pairs ?? (quick ? 1 : 5),
    measureMs: 1_000 * (options.seconds ?? (quick ? 2 : 8)),
    warmupMs: 1_000 * (options.warmup ?? (quick ? 1 : 3)),
    connections,
    depth,
    progress,
    warming: (text) => progress(`  ${text}`),
    missing: [],
    warmUps: [],
  };
}

/** What every benchmark does first. Wrong files are refused now, and not after an hour of measuring. */
export async function prepare(
  options: OutputOptions & { touchMemory?: boolean },
  command: Command,
): Promise<Omit<ReportHead, "warmUps">> {
  checkFiles(filesOf(options));
  endOnSignals();
  if (options.touchMemory) await touchMemory();
  const typed = typedCommand(["ottla", "bench", command.name(), ...process.argv.slice(4)]);
  return { machine: thisMachine(), command: typed };
}

/**
 * Runs `work` and reports its rows. Without rows the exit code is 1. `hasBrokers` is false where the disk and
 * the warm-up of brokers do not matter.
 */
export async function runBench(
  options: BenchCommandOptions,
  command: Command,
  work: (bench: Bench, systems: Systems) => Promise<BenchRow[]>,
  hasBrokers = true,
): Promise<void> {
  const head = await prepare(options, command);
  const bench = benchOf(options);
  const systems = systemsOf(options);
  const rows = await work(bench, systems);
  const { warmUps, missing } = bench;
  if (hasBrokers && warmUps.length === 0) {
    const cold = {
      brokers: null,
      flush: null,
      limitSeconds: 0,
      loads: [],
      readAheadKiB: readAheadKiBOf(options.data),
    };
    warmUps.push(...systems.map(({ name }) => warmUpOf({ system: name, ...cold })));
  }
  const report = { ...head, warmUps, rows, missing };
  deliver(options, report, [rowsText(report)]);
  if (rows.length === 0) process.exitCode = 1;
}

/** Runs `work` on warm clusters for each number of brokers and each flush policy. */
export async function runRounds(
  options: BenchCommandOptions,
  command: Command,
  wanted: WantedRounds,
  work: (bench: Bench, round: SystemRound) => Promise<BenchRow[]>,
): Promise<void> {
  await runBench(options, command, (bench, systems) =>
    withSystems(bench, systems, wanted, (round) => work(bench, round)),
  );
}

/** Prints the report first, so that a file that cannot be written does not lose it. */
export function deliver(
  options: OutputOptions,
  json: unknown,
  texts: readonly ReportText[],
  html = () => "",
): void {
  if (options.json) printJson(json);
  else texts.forEach(show);
  writeFiles(filesOf(options), {
    html,
    report: () => texts.map(markdown).join("\n"),
    save: () => `${JSON.stringify(json, null, 2)}\n`,
  });
}

/** Columns that fit beside the names. More are spread evenly over several tables. */
const columnsMax = 10;

function show(text: ReportText): void {
  const { head, rows, command, notes } = text;
  print([...introLines(text), command, ""].join("\n"));
  const figures = head.length - nameColumns;
  const width = Math.ceil(figures / Math.ceil(figures / columnsMax));
  for (let from = nameColumns; from < head.length && rows.length > 0; from += width) {
    const part = (cells: readonly string[]): string[] => [
      ...cells.slice(0, nameColumns),
      ...cells.slice(from, from + width),
    ];
    // Two lines, because the name of the other system would make the column too wide.
    const names = part(head).map((name) => name.replace(" over ", " over\n"));
    print(
      `${table(
        names,
        rows.map((cells) => part(cells).map(asCell)),
      )}\n`,
    );
  }
  for (const line of notes) print(line);
}

/** Numbers are aligned to the right. */
function asCell(text: string): string | number | null {
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : text === "-" ? null : text;
}
