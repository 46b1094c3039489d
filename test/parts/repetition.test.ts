// test: what a real vitest run reports for files that fail once, twice, or outside their tests.
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { temporaryFolder } from "../support/folders.ts";
import { root } from "../support/tidy/source-tree.ts";
import { runAndRepeat } from "./repetition.ts";
import { readResults, recordVariable } from "./results.ts";

const config = `
import { Recorder } from ${JSON.stringify(join(root, "test/parts/reporters.ts"))};
export default { test: { maxWorkers: 2, allowOnly: false,
  reporters: [new Recorder(process.env.${recordVariable})] } };`;

/** `run` is 1 in the first run of a file, and 2 in the second. */
const preamble = `
import { appendFileSync, readFileSync } from "node:fs";
import { beforeAll, it } from "vitest";
appendFileSync(import.meta.filename + ".runs", ".");
const run = readFileSync(import.meta.filename + ".runs").length;
const fail = () => { throw new Error("error " + run); };`;

/** Every file but "unit" may be repeated. */
async function runOf(files: Record<string, string>) {
  const cwd = temporaryFolder();
  symlinkSync(join(root, "node_modules"), join(cwd, "node_modules"));
  writeFileSync(join(cwd, "vitest.config.mjs"), config);
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(cwd, `${name}.test.mjs`), preamble + text);
  const record = join(cwd, "results.jsonl");
  await runAndRepeat({ cwd, args: [], record }, (file) => file !== "" && file !== "unit.test.mjs");
  const all = readResults(record);
  const of = (name: string) => {
    const results = all.filter(({ file }) => file === `${name}.test.mjs`);
    const runs = join(cwd, `${name}.test.mjs.runs`);
    return {
      runs: existsSync(runs) ? readFileSync(runs).length : 0,
      states: results.map(({ state }) => state).sort(),
      errors: results.flatMap(({ why }) => why.match(/error \d/g) ?? []),
    };
  };
  return { all, of };
}

it("repeats a failed file once, and keeps its first error", { timeout: 180_000 }, async () => {
  const { all, of } = await runOf({
    fine: `it("a", () => {});`,
    once: `it("a", () => {}); it("b", () => { if (run === 1) fail(); });`,
    twice: `it("a", fail);`,
    unit: `it("a", () => { if (run === 1) fail(); });`,
    elsewhere: `it("a", () => { if (run === 1) fail(); }); it("b", () => { if (run === 2) fail(); });`,
    skipping: `it("a", () => {}); it.skipIf(run === 2)("b", fail);`,
    dying: `it("a", () => { if (run === 1) process.kill(process.pid, "SIGKILL"); });`,
    focused: `it.${"only"}("a", () => {}); it("b", fail);`,
    hook: `beforeAll(() => { if (run === 1) fail(); }); it("a", () => {});`,
  });
  expect(of("fine")).toEqual({ runs: 1, states: ["passed"], errors: [] });
  expect(of("once")).toEqual({ runs: 2, states: ["flaky", "passed"], errors: ["error 1"] });
  expect(of("twice")).toEqual({ runs: 2, states: ["failed"], errors: ["error 1", "error 2"] });
  expect(of("unit")).toEqual({ runs: 1, states: ["failed"], errors: ["error 1"] });
  expect(of("elsewhere")).toEqual({ runs: 2, states: ["failed", "failed"], errors: ["error 1", "error 2"] });
  expect(of("skipping")).toMatchObject({ runs: 2, states: ["failed", "passed"] });
  expect(of("dying")).toMatchObject({ runs: 2, states: ["flaky", "passed"] });
  expect(all.filter(({ file }) => file === "")).toEqual([]);
  expect(of("focused").states).toContain("failed");
  expect(of("hook")).toEqual({ runs: 2, states: ["flaky", "passed"], errors: ["error 1"] });
});

it("fails for an error that no test caught", { timeout: 180_000 }, async () => {
  const wait = "await new Promise((resolve) => setImmediate(resolve))";
  const { of } = await runOf({
    unit: `it("a", async () => { void Promise.resolve().then(fail); ${wait}; });`,
  });
  expect(of("unit")).toEqual({ runs: 1, states: ["failed", "passed"], errors: ["error 1"] });
});

it("shows both errors if a test and its clean-up fail", { timeout: 180_000 }, async () => {
  const cleanUp = `{ [Symbol.dispose]() { throw new Error("error 9"); } }`;
  const { of } = await runOf({ unit: `it("a", () => { using _ = ${cleanUp}; fail(); });` });
  expect(of("unit").errors).toEqual(["error 1", "error 9"]);
});

it.each([
  ["a worker dies", { unit: `it("a", () => process.kill(process.pid, "SIGKILL"));` }],
  ["there are no tests", {}],
])("fails if %s", { timeout: 180_000 }, async (_, files) => {
  const { all } = await runOf(files);
  expect(all.map(({ state }) => state)).toContain("failed");
});
