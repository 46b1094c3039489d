// Amounts as text: bytes, counts, times, and the progress of a benchmark.
import { figure } from "../../../base/svg.ts";

export function countText(count: number | null): string {
  return count === null ? "-" : count.toLocaleString("en");
}

export function waitText(ms: number | null): string {
  if (ms === null) return "-";
  return ms < 10
    ? `${ms.toFixed(1)} ms`
    : ms < 10_000
      ? `${Math.round(ms)} ms`
      : `${(ms / 1_000).toFixed(1)} s`;
}

/** Time of day with milliseconds in the time zone that is `offsetMinutes` east of UTC. */
export function timeText(wallMs: number, offsetMinutes: number): string {
  return new Date(wallMs + offsetMinutes * 60_000).toISOString().slice(11, 23);
}

const units = ["B", "kB", "MB", "GB", "TB"];

export function bytesText(bytes: number): string {
  let value = bytes;
  let unit = 0;
  for (; value >= 1_000 && unit < units.length - 1; unit++) value /= 1_000;
  return `${unit === 0 ? value : value.toFixed(value < 10 ? 1 : 0)} ${units[unit]}`;
}

/** Parses "500000", "20M" or "1.5GB"; null if the text is not a positive number of bytes. */
export function parseBytes(text: string): number | null {
  const found = /^(\d+(?:\.\d+)?)\s*([kMGT]?)B?$/i.exec(text.trim());
  if (found === null) return null;
  const power = ["", "k", "m", "g", "t"].indexOf(found[2]!.toLowerCase());
  const bytes = Math.round(Number(found[1]) * 1_000 ** power);
  return bytes >= 1 && Number.isSafeInteger(bytes) ? bytes : null;
}

export interface ProgressState {
  runs: number;
  runsDone: number;
  /** Expected time of a run, used until one has finished. */
  plannedRunMs: number;
  /** Total time of the finished runs. */
  doneMs: number;
  /** Time since the current run started; 0 between runs. */
  elapsedMs: number;
  /** The system and point, and what happens there. */
  name: string;
  phase: string;
  rate: { recordsPerSecond: number; megabytesPerSecond: number } | null;
  /** What happens before the first run, for example a warm-up; empty during runs. */
  warming: string;
}

const barWidth = 20;

/** From 0 to 1. A run that takes longer than expected stays just below its end. */
export function shareDone(state: ProgressState): number {
  const { runs, runsDone, elapsedMs } = state;
  if (runs === 0 || runsDone >= runs) return 1;
  return (runsDone + Math.min(0.99, elapsedMs / runMs(state))) / runs;
}

export function leftMs(state: ProgressState): number {
  const { runs, runsDone, elapsedMs } = state;
  if (runsDone >= runs) return 0;
  const one = runMs(state);
  return (runs - runsDone) * one - Math.min(elapsedMs, one);
}

/** Cut to `width` columns. */
export function progressText(state: ProgressState, width: number): string {
  const share = shareDone(state);
  const full = Math.round(share * barWidth);
  const bar = `[${"#".repeat(full)}${"-".repeat(barWidth - full)}]`;
  const percent = `${Math.floor(share * 100)}%`.padStart(4);
  const span = spanText(leftMs(state));
  if (state.warming !== "") return cut([`${bar}${percent}`, state.warming, `then ${span}`], width);
  const left = state.runsDone >= state.runs ? "done" : `${span} left`;
  const what = [state.name, state.phase].filter((part) => part !== "").join(": ");
  return cut([`${bar}${percent}`, left, what, rateText(state.rate)], width);
}

function cut(parts: readonly string[], width: number): string {
  const line = parts.filter((part) => part !== "").join("  ");
  return line.slice(0, Math.max(0, width));
}

function rateText(rate: ProgressState["rate"]): string {
  if (rate === null) return "";
  return `${figure(rate.recordsPerSecond)} records/s, ${figure(rate.megabytesPerSecond)} MB/s`;
}

function runMs({ runsDone, doneMs, plannedRunMs }: ProgressState): number {
  return Math.max(1, runsDone === 0 ? plannedRunMs : doneMs / runsDone);
}

/** For example `45 s`, `3 min 20 s`, `1 h 5 min`. */
export function spanText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes >= 60)
    return minutes % 60 === 0 ? `${minutes / 60} h` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  return seconds % 60 === 0 ? `${minutes} min` : `${minutes} min ${seconds % 60} s`;
}
