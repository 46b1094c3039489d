// test: the results of tests. They are appended to a file one by one, so that a run that is stopped early
// keeps them, and so that they reach the process that reports on several parts.
import { appendFileSync, existsSync, readFileSync } from "node:fs";

export interface TestResult {
  /** Path of the test file, from the root of the tree. Empty if an error belongs to no file. */
  readonly file: string;
  readonly name: string;
  /** "flaky": it failed, and then its file passed alone. */
  readonly state: "passed" | "failed" | "skipped" | "flaky";
  /** The error, or the reason for skipping. */
  readonly why: string;
}

/** The environment variable with the path of the file. */
export const recordVariable = "OTTLA_TEST_RECORD";

/** `repeated` holds the results of a file's second run. */
type Entry = TestResult | { readonly file: string; readonly repeated: readonly TestResult[] };

export function appendEntry(path: string, entry: Entry): void {
  appendFileSync(path, `${JSON.stringify(entry)}\n`);
}

export function readResults(path: string): TestResult[] {
  if (!existsSync(path)) return [];
  // A process that was killed may have left half a line after the last line break.
  const lines = readFileSync(path, "utf8").split("\n").slice(0, -1);
  let results: TestResult[] = [];
  for (const entry of lines.map((line) => JSON.parse(line) as Entry)) {
    if ("repeated" in entry) results = afterRepetition(results, entry.file, entry.repeated);
    else results.push(entry);
  }
  return results;
}

export function isFailed({ state }: TestResult): boolean {
  return state === "failed";
}

/**
 * The second run replaces the first, but the first errors stay in the report. They become flaky only if the
 * whole file has passed, and none of the tests that had failed was skipped.
 */
function afterRepetition(
  all: readonly TestResult[],
  file: string,
  second: readonly TestResult[],
): TestResult[] {
  const others = all.filter((result) => result.file !== file);
  const failures = all.filter((result) => result.file === file && isFailed(result));
  const hadFailed = ({ name }: TestResult): boolean => failures.some((failure) => failure.name === name);
  const isPassed =
    second.some(({ state }) => state === "passed") &&
    !second.some((result) => isFailed(result) || (result.state === "skipped" && hadFailed(result)));
  const first = failures.map((failure): TestResult => {
    if (isPassed) return { ...failure, state: "flaky" };
    const again = second.find((result) => result.name === failure.name && isFailed(result));
    return again === undefined ? failure : { ...failure, why: `${failure.why}\nAlone:\n${again.why}` };
  });
  return [...others, ...first, ...second.filter((result) => !hadFailed(result))];
}
