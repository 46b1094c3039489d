// test: formats the results of tests and of parts.
import { isFailed, type TestResult } from "./results.ts";

export interface PartResult {
  readonly name: string;
  /** "deferred": its time was up before any test had failed. Unlike "stopped", that does not fail the run. */
  readonly ended: "passed" | "failed" | "stopped" | "deferred";
  readonly seconds: number;
  readonly results: readonly TestResult[];
}

export function skipLines(reasons: readonly string[]): string[] {
  return [...Map.groupBy(reasons, (why) => why)].map(([why, same]) => `${same.length} skipped: ${why}`);
}

/** Why tests were skipped, which were flaky, and which failed. */
export function detailsOf(results: readonly TestResult[]): string[] {
  const having = (wanted: TestResult["state"]) => results.filter(({ state }) => state === wanted);
  const describe = (label: string, { file, name, why }: TestResult): string =>
    `${label} ${file === "" ? "" : `${file}: `}${name}\n${why.trimEnd().replace(/^/gm, "    ")}\n`;
  return [
    ...skipLines(having("skipped").map(({ file, why }) => why || `${file} gives no reason`)),
    ...having("flaky").map((result) => describe("flaky:", result)),
    ...having("failed").map((result) => describe("FAILED", result)),
  ];
}

/** A flaky test counts as passed. */
export function countsOf(results: readonly TestResult[]): string {
  const failed = results.filter(isFailed).length;
  const skipped = results.filter(({ state }) => state === "skipped").length;
  return `${results.length - failed - skipped} passed, ${failed} failed, ${skipped} skipped`;
}

/** A command counts as one test if it has none of its own, or if it failed although none of them did. */
function testsOf({ name, ended, results }: PartResult): readonly TestResult[] {
  if (ended === "deferred") return results;
  if (ended === "passed")
    return results.length > 0 ? results : [{ file: "", name, state: "passed", why: "" }];
  if (ended === "failed" && results.some(isFailed)) return results;
  const why =
    ended === "failed" ? "Its output above says why." : "The run was interrupted, or reached its time limit.";
  return [...results, { file: "", name, state: "failed", why }];
}

/** The text ends with the counts. */
export function reportOf(parts: readonly PartResult[]): { text: string; isPassed: boolean } {
  const width = Math.max(0, ...parts.map(({ name }) => name.length));
  const rows = parts.map((part) => {
    const flaky = part.results.filter(({ state }) => state === "flaky").length;
    const counts = `${countsOf(testsOf(part))}${flaky > 0 ? `; ${flaky} flaky` : ""}`;
    const seconds = String(part.seconds).padStart(4);
    return `${part.name.padEnd(width)}  ${part.ended.padEnd(8)}${seconds} s  (${counts})`;
  });
  const tests = parts.flatMap(testsOf);
  const lines = ["", "== Results", ...rows, "", ...detailsOf(tests), countsOf(tests)];
  return { text: lines.join("\n"), isPassed: !tests.some(isFailed) };
}
