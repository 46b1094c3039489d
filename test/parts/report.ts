// test: formats the results of a run of several parts. The text ends with the counts.

import { skipLines } from "./record.ts";
import type { PartRun } from "./run-part.ts";

export interface Done extends PartRun {
  readonly name: string;
  /** Whether the run fails if this part does not finish in time. */
  readonly isRequired: boolean;
}

/** A part that did not fit into the time. */
export interface LeftOut {
  readonly name: string;
  readonly seconds: number;
  /** Null if it was not planned for this commit. */
  readonly secondsLeft: number | null;
}

const charactersOfWhy = 2_000;

export function reportOf(
  done: readonly Done[],
  leftOut: readonly LeftOut[],
): { text: string; isPassed: boolean } {
  const lines = ["", "== what ran"];
  for (const { name, ended, seconds, results } of done)
    lines.push(`${name}: ${ended}, ${seconds} s${results.length > 0 ? `, ${results.length} tests` : ""}`);
  if (leftOut.length > 0) lines.push("", "== what did not fit");
  for (const { name, seconds, secondsLeft } of leftOut) {
    const why =
      secondsLeft === null
        ? "not planned for this commit"
        : `${Math.max(0, Math.round(secondsLeft))} s were left`;
    lines.push(`${name}: takes about ${Math.round(seconds)} s, ${why}`);
  }

  const results = done.flatMap((one) => one.results);
  const skipped = results.filter(({ state }) => state === "skipped");
  const reasons = skipped.map(({ file, why }) => why || `${file} gives no reason`);
  for (const line of skipLines(reasons)) lines.push("", line);

  const failed = results.filter(({ state }) => state === "failed");
  for (const { file, name, why } of failed)
    lines.push("", `FAILED ${file}: ${name}`, why.slice(0, charactersOfWhy).replace(/^/gm, "    "));
  // Commands without tests, like lint, count as one test.
  const bare = done.filter((one) => !one.results.some(({ state }) => state === "failed"));
  const failedCommands = bare.filter(({ ended }) => ended === "failed");
  for (const { name } of failedCommands) lines.push("", `FAILED ${name}: its output above says why`);
  const unfinished = bare.filter(({ ended, isRequired }) => isRequired && ended === "out of time");
  for (const { name } of unfinished)
    lines.push("", `FAILED ${name}: it must run in full, but the time was up`);
  const passedCommands = bare.filter((one) => one.ended === "passed" && one.results.length === 0);

  const passed = results.filter(({ state }) => state === "passed").length + passedCommands.length;
  const failures = failed.length + failedCommands.length + unfinished.length;
  lines.push("", `${passed} passed, ${failures} failed, ${skipped.length} skipped`);
  return { text: lines.join("\n"), isPassed: failures === 0 };
}
