// adapter: prints benchmark reports as tables, and describes this machine.
import { readFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import type { SideName, Spread } from "../../bench/measure/row.ts";
import { warmUpText } from "../../bench/warm-up.ts";
import { type Cell, print, table } from "../output/print.ts";
import {
  type BenchReport,
  failuresOf,
  loadText,
  type Machine,
  machineLine,
  type RunReport,
  ratioLines,
  runCells,
  unsteadyLines,
} from "./report.ts";

export function thisMachine(): Machine {
  return {
    cores: cpus().length,
    cpu: cpus()[0]?.model ?? "?",
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: kernel(),
    node: process.version,
  };
}

export function showBench(report: BenchReport): void {
  print([machineLine(report.machine), ...report.warmUps.map(warmUpText), report.command, ""].join("\n"));
  const rows = report.rows.flatMap((row) =>
    Object.entries(row.sides).map(([name, side]) => ({ row, name: name as SideName, side })),
  );
  const extra = [...new Set(rows.flatMap(({ side }) => Object.keys(side.also)))];
  const cells = rows.map(({ row, name, side }, index) => {
    const isFirst = rows[index - 1]?.row !== row;
    return [
      isFirst ? row.name : "",
      isFirst ? row.flush : "",
      name,
      `${side.value.median} (${side.value.min}-${side.value.max}) ${row.unit}`,
      ...extra.map((column): Cell => side.also[column] ?? null),
      shownRatio(row.ratios[name]),
      side.turns,
    ];
  });
  if (cells.length > 0) {
    const head = ["", "flush", "system", "median (min-max)", ...extra, "ottla / other (min-max)", "turns"];
    print(table(head, cells));
  }
  for (const { row, reason } of report.missing) print(`left out: ${row}: ${reason}`);
}

function shownRatio(ratio: Spread | undefined): string {
  if (ratio === undefined) return "";
  const { median, min, max } = ratio;
  return `${median.toFixed(2)} (${min.toFixed(2)}-${max.toFixed(2)})`;
}

function kernel(): string {
  try {
    return readFileSync("/proc/sys/kernel/osrelease", "utf8").trim();
  } catch {
    return "?";
  }
}

/** Columns that fit beside the first three. The others follow in another table. */
const columnsMax = 10;
const named = 3;

export function showRun(report: RunReport): void {
  print(`${report.title}: ${loadText(report.load)}`);
  print([machineLine(report.machine), ...report.warmUps.map(warmUpText), report.command, ""].join("\n"));
  const { head, rows } = runCells(report.points);
  const whole = rows.filter(({ failed }) => failed === null);
  for (let from = named; from < head.length && whole.length > 0; from += columnsMax) {
    const part = <Cell>(cells: readonly Cell[]): Cell[] => [
      ...cells.slice(0, named),
      ...cells.slice(from, from + columnsMax),
    ];
    print(
      `${table(
        // Two lines, because the name of the other system would make the column too wide.
        part(head).map((name) => name.replace(" over ", " over\n")),
        whole.map(({ cells }) => part(cells.map(asNumber))),
      )}\n`,
    );
  }
  for (const line of ratioLines(report.points)) print(line);
  for (const line of [...unsteadyLines(report.points), ...failuresOf(report.points)]) print(line);
}

/** The report as Markdown. */
export function runMarkdown(report: RunReport): string {
  const { head, rows } = runCells(report.points);
  const lines = [
    `    ${report.command}`,
    "",
    `${loadText(report.load)}. ${machineLine(report.machine)}.`,
    "",
    ...report.warmUps.map((warmUp) => `* ${warmUpText(warmUp)}`),
    "",
    ...[head, head.map(() => "---")].map(markdownRow),
    ...rows.filter(({ failed }) => failed === null).map(({ cells }) => markdownRow(cells)),
    "",
    ...[ratioLines, unsteadyLines, failuresOf].flatMap((linesOf) =>
      linesOf(report.points).flatMap((line) => [line, ""]),
    ),
  ];
  return lines.join("\n");
}

function markdownRow(cells: readonly string[]): string {
  return `| ${cells.join(" | ")} |`;
}

/** Numbers are aligned to the right. */
function asNumber(cell: string): string | number {
  return /^\d+(\.\d+)?$/.test(cell) ? Number(cell) : cell;
}
