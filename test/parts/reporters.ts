// test: reporters for vitest. run-files.ts uses the first two; vitest's own report gets the last.
import { relative } from "node:path";
import { inspect, stripVTControlCharacters } from "node:util";
import type { Reporter, SerializedError, TestCase, TestModule, Vitest } from "vitest/node";
import { skipLines } from "./report.ts";
import { appendEntry, type TestResult } from "./results.ts";

const charactersOfError = 3_000;
const charactersOfOutput = 2_000;

/** Appends each result to the file at `path`. A failure includes the end of its test file's output. */
export class Recorder implements Reporter {
  readonly #path: string;
  readonly #output = new Map<string, string>();
  readonly #unfinished = new Set<string>();
  readonly #reported = new Set<string>();
  #vitest!: Vitest;

  constructor(path: string) {
    this.#path = path;
  }

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onUserConsoleLog({ taskId = "", content }: { taskId?: string; content: string }): void {
    const entity = this.#vitest.state.getReportedEntityById(taskId);
    if (entity === undefined) return;
    const { moduleId } = entity.type === "module" ? entity : entity.module;
    this.#output.set(moduleId, `${this.#output.get(moduleId) ?? ""}${content}`.slice(-charactersOfOutput));
  }

  onTestModuleQueued({ moduleId }: TestModule): void {
    this.#unfinished.add(moduleId);
  }

  onTestCaseResult(test: TestCase): void {
    this.#reported.add(test.id);
    const { state, errors = [] } = test.result();
    const { moduleId } = test.module;
    if (state === "failed") this.#fail(moduleId, test.fullName, errors);
    else if (state === "passed") this.#write(moduleId, { name: test.fullName, state, why: "" });
    else this.#write(moduleId, { name: test.fullName, state: "skipped", why: whySkipped(test) });
  }

  /** If a file cannot be loaded, or its set-up fails, there may be no test result with the error. */
  onTestModuleEnd(module: TestModule): void {
    this.#unfinished.delete(module.moduleId);
    // A test can fail without running, as `it.only` does.
    for (const test of module.children.allTests("failed"))
      if (!this.#reported.has(test.id)) this.onTestCaseResult(test);
    const errors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
    if (errors.length > 0) this.#fail(module.moduleId, "(outside its tests)", errors);
  }

  onTestRunEnd(_: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    // The error about a worker that died does not name the file that it was running.
    const isOfWorker = ({ message }: SerializedError): boolean =>
      this.#unfinished.size > 0 && /^\[vitest-pool\]/.test(message);
    for (const moduleId of this.#unfinished)
      this.#fail(moduleId, "(did not finish)", unhandled.filter(isOfWorker));
    for (const error of unhandled.filter((one) => !isOfWorker(one)))
      this.#fail(String(error.VITEST_TEST_PATH ?? ""), "(an error that no test caught)", [error]);
  }

  #fail(moduleId: string, name: string, errors: readonly SerializedError[]): void {
    const output = this.#output.get(moduleId);
    const why = [...errors.map(textOf), ...(output === undefined ? [] : ["Output:", output])].join("\n");
    this.#write(moduleId, { name, state: "failed", why: stripVTControlCharacters(why) });
  }

  #write(moduleId: string, result: Omit<TestResult, "file">): void {
    const file = moduleId && relative(this.#vitest.config.root, moduleId).replaceAll("\\", "/");
    appendEntry(this.#path, { file, ...result });
  }
}

/** Includes the errors inside it: a cause, those of an AggregateError, and both of a failed `using`. */
function textOf(thrown: unknown): string {
  const { message, stack, diff, cause, error, suppressed, errors } = (thrown ?? {}) as SerializedError;
  if (typeof message !== "string") return inspect(thrown).slice(0, charactersOfError);
  const texts = [message, diff].flatMap((text) => (text ? [String(text).slice(0, charactersOfError)] : []));
  const frames = String(stack)
    .split("\n")
    .filter((line) => /^\s+at (?!.*(node_modules|node:))/.test(line));
  // Node puts the place of a syntax error above the message.
  const place = /^file:.*:\d+$/m.exec(String(stack).split("\n", 1)[0]!) ?? [];
  const inner = [suppressed, error, cause, ...(Array.isArray(errors) ? errors.slice(0, 3) : [])];
  const causes = inner.filter((one) => one !== undefined).map((one) => `Caused by: ${textOf(one)}`);
  return [...texts, ...place, ...frames.slice(0, 6), ...causes].join("\n");
}

/** Keeps one line up to date in a terminal, and elsewhere prints a line every 20 seconds. */
export class Progress implements Reporter {
  readonly #isTerminal = process.stdout.isTTY === true;
  readonly #beganMs = performance.now();
  readonly #running = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #files = 0;
  #filesDone = 0;
  #tests = 0;

  onTestRunStart(specifications: readonly unknown[]): void {
    this.#files = specifications.length;
    this.#timer = setInterval(() => this.#print(), this.#isTerminal ? 1_000 : 20_000).unref();
  }

  onTestModuleQueued(module: TestModule): void {
    this.#running.add(module.relativeModuleId);
  }

  onTestCaseResult(test: TestCase): void {
    this.#tests++;
    if (test.result().state !== "failed") return;
    this.#clear();
    console.log(`  failed: ${test.module.relativeModuleId}: ${test.fullName}`);
  }

  onTestModuleEnd(module: TestModule): void {
    this.#running.delete(module.relativeModuleId);
    this.#filesDone++;
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
    this.#clear();
  }

  #print(): void {
    const seconds = Math.round((performance.now() - this.#beganMs) / 1_000);
    const [longestRunning = "starting"] = this.#running;
    const counts = `${this.#filesDone} of ${this.#files} files, ${this.#tests} tests`;
    const line = `  ${seconds} s: ${counts}; now ${longestRunning}`;
    this.#clear();
    if (this.#isTerminal) process.stdout.write(line.slice(0, (process.stdout.columns || 80) - 1));
    else console.log(line);
  }

  #clear(): void {
    if (this.#isTerminal) process.stdout.write("\r\x1b[K");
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

function whySkipped(test: TestCase): string {
  const result = test.result();
  return (result.state === "skipped" ? result.note : undefined) ?? test.meta().missing ?? "";
}
