// test: `npm run overload -- [--minutes N] [--seed TEXT]`. It exits with 1 if it finds a problem.
import { parseArgs } from "node:util";
import { roundMs, runOverload } from "./run.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
  },
});
const rounds = Math.ceil((Number(values.minutes) * 60_000) / roundMs);
if (!(rounds > 0)) throw new Error(`--minutes ${values.minutes}: it must be a number above 0`);
const report = await runOverload({ rounds, seed: values.seed, progress: console.log });
for (const problem of report.problems) console.log(problem);
console.log(
  `${report.resetConnections} connections reset, ${report.records} records read by each group, ` +
    `${report.problems.length} problems`,
);
process.exitCode = report.problems.length === 0 ? 0 : 1;
