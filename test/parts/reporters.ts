// test: reporters for vitest. One writes each result to a file at once, so that the results of a run that
// is stopped early are kept; the other prints why tests were skipped.
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { relative } from "node:path";
import type { Reporter, SerializedError, TestCase, TestModule } from "vitest/node";

export interface TestResult {
  /** Path of the test file, from the root of the tree. */
  readonly file: string;
  readonly name: string;
  readonly state: "passed" | "failed" | "skipped";
  readonly why: string;
}

/** The environment variable with the path of the file. */
export const recordVariable = "OTTLA_TEST_RECORD";

const charactersOfWhy = 4_000;

export class Recorder implements Reporter {
  readonly #path: string;
  readonly #root: string;

  constructor(path: string, root: string) {
    this.#path = path;
    this.#root = root;
  }

  onTestCaseResult(test: TestCase): void {
    const result = test.result();
    const why = result.state === "skipped" ? whySkipped(test) : textOf(result.errors ?? []);
    this.#write(test.module, test.fullName, result.state === "pending" ? "skipped" : result.state, why);
  }

  /** If a file cannot be loaded, or its set-up fails, there may be no test result with the error. */
  onTestModuleEnd(module: TestModule): void {
    const errors = [
      ...module.errors(),
      ...[...module.children.allSuites()].flatMap((suite) => suite.errors()),
    ];
    if (errors.length > 0) this.#write(module, "(outside of its tests)", "failed", textOf(errors));
  }

  onTestRunEnd(_: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    if (unhandled.length === 0) return;
    const result = {
      file: "",
      name: "(an error that no test caught)",
      state: "failed",
      why: textOf(unhandled),
    };
    appendFileSync(this.#path, `${JSON.stringify(result)}\n`);
  }

  #write(module: TestModule, name: string, state: TestResult["state"], why: string): void {
    const result: TestResult = { file: relative(this.#root, module.moduleId), name, state, why };
    appendFileSync(this.#path, `${JSON.stringify(result)}\n`);
  }
}

/** Prints why tests were skipped, above the counts at the end of a run. */
export class SkipReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const skipped = modules.flatMap((module) => [...module.children.allTests("skipped")]);
    // Tests that a filter on the command line leaves out have no reason.
    const reasons = skipped.map(whySkipped).filter((why) => why !== "");
    for (const line of skipLines(reasons)) console.log(`\n${line}`);
  }
}

export function skipLines(reasons: readonly string[]): string[] {
  return [...Map.groupBy(reasons, (why) => why)].map(([why, same]) => `${same.length} skipped: ${why}`);
}

function whySkipped(test: TestCase): string {
  const result = test.result();
  return (result.state === "skipped" ? result.note : undefined) ?? test.meta().missing ?? "";
}

function textOf(errors: readonly { message: string; stack?: string }[]): string {
  return errors
    .map(({ message, stack }) => stack ?? message)
    .join("\n")
    .slice(0, charactersOfWhy);
}

export function readResults(path: string): TestResult[] {
  if (!existsSync(path)) return [];
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as TestResult);
}
