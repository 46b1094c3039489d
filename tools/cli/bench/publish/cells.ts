// Formats the figures of the published run for the tables of the benchmarks page.
import { figure } from "../../../../base/svg.ts";
import { median, type Spread } from "../../../bench/measure/row.ts";
import type { Origin, Results } from "./results.ts";

export function runsOf({ figures }: Results, key: string, side: string): number[] {
  return figures[key]?.[side] ?? [];
}

/** More than three digits would be noise. */
export function valueText(runs: readonly number[], unit: string, summary = median): string {
  return runs.length === 0 ? "not measured" : `${figure(Number(summary(runs).toPrecision(3)))}${unit}`;
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `|${head.map((_, at) => (cells[at] ? ` ${cells[at]} |` : " |")).join("")}`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

export function ratioText(ratio: Spread | null): string {
  return ratio ? `**${ratio.median.toFixed(2)}** (${ratio.min.toFixed(2)}–${ratio.max.toFixed(2)})` : "";
}

export function originText({ date, machine, versions }: Origin): string {
  const programs = Object.entries(versions).map((entry) => entry.join(" "));
  const hardware = `${machine.cores} cores (${machine.cpu.trim()})`;
  return `Measured on ${date}: ${hardware}, Node ${machine.node.slice(1)};\n${programs.join(", ")}.`;
}
