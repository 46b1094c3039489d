// test: a benchmark of how queues with default settings get through outages, bad jobs and deployments:
//
//   node test/queues/bad-day/main.ts [--only NAME,...] [--systems ottla,bullmq] [--release DIR] [--short]
//
// Each scenario gets its own servers and worker processes on each system. The results come only from a ledger
// that the handlers write, and from the dead letters. `--release` adds another checkout of Ottla, which needs
// its node_modules. `--short` is a smoke run. The exit code is 1 if a job is unaccounted for, a worker has
// crashed or a measurement has failed; a poor result does not change it.
import { setMaxListeners } from "node:events";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { endOnSignals } from "../../../tools/bench/interruption.ts";
import { missingForBullMq } from "../../../tools/bench/queues/bullmq.ts";
import { measureRates } from "./rates.ts";
import { Report } from "./report.ts";
import { fullSize, type Scenario, scenariosOf, shortSize } from "./scenarios.ts";
import { bullMq, ottla, type System } from "./systems.ts";
import { Trial } from "./trial.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    systems: { type: "string" },
    release: { type: "string" },
    short: { type: "boolean" },
  },
});

function chosen(flag: "only" | "systems", known: readonly string[]): Set<string> {
  const names = new Set(values[flag]?.split(",") ?? known);
  for (const name of names)
    if (!known.includes(name)) throw new Error(`--${flag} "${name}": expected one of ${known.join(", ")}`);
  return names;
}

const size = values.short ? shortSize : fullSize;
const all = scenariosOf(size);
const only = chosen("only", [...new Set(all.map(({ name }) => name)), "rates"]);
const scenarios = all.filter(({ name }) => only.has(name));

const wanted = chosen("systems", ["ottla", "bullmq"]);
const own = await ottla("Ottla", resolve(import.meta.dirname, "../../.."));
const systems = wanted.has("ottla") ? [own] : [];
if (values.release !== undefined) {
  const { version } = JSON.parse(readFileSync(join(values.release, "package.json"), "utf8"));
  systems.push(await ottla(`Release ${version}`, resolve(values.release)));
}
if (wanted.has("bullmq")) {
  const missing = missingForBullMq();
  if (missing !== null) throw new Error(`cannot measure BullMQ: install ${missing}`);
  systems.push(bullMq);
}

const report = new Report(
  systems,
  scenarios.map(({ title }) => title),
);

/** Trials start one at a time, because dozens of loading processes would starve those that are running. */
let lastStart: Promise<unknown> = Promise.resolve();

async function measure(scenario: Scenario, system: System): Promise<void> {
  try {
    await using stack = new AsyncDisposableStack();
    const started = lastStart.then(() => Trial.start(stack, system, scenario));
    lastStart = started.catch(() => {});
    const trial = await started;
    if (scenario.load === "timed") await lastStart;
    report.progress(`${scenario.title}, ${system.name}: started`);
    const cell = await scenario.run(trial);
    const problems = await trial.audit();
    report.set(scenario.title, system, problems.length > 0 ? `${cell} **(see below)**` : cell);
    for (const problem of problems) report.problem(`${scenario.title}, ${system.name}: ${problem}`);
  } catch (error) {
    report.fail(scenario.title, system, error);
  }
}

const runsOf = (load: Scenario["load"]) =>
  scenarios
    .filter((one) => one.load === load)
    .flatMap((one) => systems.map((system) => () => measure(one, system)));

endOnSignals();
// Every folder and cluster has an exit handler.
setMaxListeners(0, process);
const timed = Promise.all(runsOf("timed").map((run) => run()));
await lastStart;
await Promise.race([timed, sleep(size.timedMs)]);
await Promise.all([timed, ...runsOf("sleeps").map((run) => run())]);
for (const run of runsOf("busy")) await run();
if (only.has("rates")) {
  const ottlas = systems.filter(({ isOttla }) => isOttla);
  await measureRates(ottlas, own, size, report).catch((error) => report.problem(`Rates: ${error}`));
}
// A scenario that has failed can leave timers behind.
process.stdout.write(`${report}\n`, () => process.exit(report.hasProblems ? 1 : 0));
