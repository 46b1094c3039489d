// test: runs test files with a short report, for `npm test` and for each part. The arguments go to vitest. A
// file that uses real processes and fails is run once more, alone.
import { mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../support/tidy/source-tree.ts";
import { usesRealProcesses } from "./real-processes.ts";
import { runAndRepeat } from "./repetition.ts";
import { countsOf, detailsOf } from "./report.ts";
import { isFailed, readResults, recordVariable } from "./results.ts";

const folder = mkdtempSync(join(tmpdir(), "ottla-results-"));
process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
const record = process.env[recordVariable] ?? join(folder, "results.jsonl");
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => {
    console.log(["", ...detailsOf(readResults(record)), "The tests were interrupted."].join("\n"));
    process.exit(128 + constants.signals[signal]);
  });
}
await runAndRepeat({ cwd: root, args: process.argv.slice(2), record }, usesRealProcesses);
const results = readResults(record);
const counts = `Tests: ${countsOf(results)} in ${Math.round(process.uptime())} s`;
console.log([...detailsOf(results), counts].join("\n"));
process.exitCode = results.some(isFailed) ? 1 : 0;
