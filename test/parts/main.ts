// test: `npm run test:full`: runs all parts, the named ones, or those that CI's schedule gives.
import { parseArgs } from "node:util";
import { follow } from "./follow.ts";
import { baseCommit, changedSince, cleanCommit, commitNumber } from "./git.ts";
import { type History, historyPath, newHistory, readHistory, writeHistory } from "./history.ts";
import type { Part } from "./part.ts";
import { parts } from "./parts.ts";
import { reportOf } from "./report.ts";
import { Run } from "./run.ts";
import { fixedList, historyAfter, type Plan, partNamed, planOf, sets } from "./schedule.ts";

const usage = `npm run test:full -- [PART...] [options]
  PART       run only these (default: all parts)
  --fixed    run the parts that CI always runs
  --list     list the parts, and when CI runs each
  --install  install what the tests need (Debian, as root); otherwise tests that lack it are skipped
  --ci       print CI's plan and follow it
  --plan     only print CI's plan
  --spent N  with --ci: the seconds of its time that have already passed`;

/** The run must be over at 75 minutes, and stopping its processes and the Docker daemon can take 75 s. */
const limitMinutes = 73.5;

/** Without `--`, npm keeps these flags for itself, and reads two of them as abbreviations of its own. */
const npmNames = { fixed: "fixed", list: "list", install: "install", plan: "parseable", ci: "cidr" };

function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      fixed: { type: "boolean", default: false },
      list: { type: "boolean", default: false },
      install: { type: "boolean", default: false },
      ci: { type: "boolean", default: false },
      plan: { type: "boolean", default: false },
      spent: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  const swallowed = Object.entries(npmNames).find(
    ([, name]) => process.env[`npm_config_${name}`] === "true",
  )?.[0];
  if (swallowed !== undefined)
    throw new Error(`npm took --${swallowed}; write npm run test:full -- --${swallowed}`);
  const names = [...(values.fixed ? fixedList : []), ...positionals];
  if ((values.ci || values.plan) && names.length > 0)
    throw new Error("--ci and --plan choose the parts themselves; name none");
  if (values.spent !== undefined && !(values.ci && /^\d+$/.test(values.spent)))
    throw new Error(`--spent ${values.spent}: it needs --ci, and must be a whole number of seconds`);
  return { ...values, spent: Number(values.spent ?? 0), chosen: [...new Set(names)].map(partNamed) };
}

function listing(): string {
  const lines = parts.map(({ name, about }) => {
    const set = sets.find((one) => one.parts.includes(name));
    const when = fixedList.includes(name) ? "always" : set === undefined ? "not in CI" : `set ${set.name}`;
    return `${name.padEnd(18)} ${when.padEnd(10)} ${about}`;
  });
  return lines.join("\n");
}

function namesOf(some: readonly Part[]): string {
  return some.map(({ name }) => name).join(", ") || "none";
}

function textOf({ failed, fixed, overdue, touched, set, due }: Plan, since: string): string {
  const planned = [...failed, ...fixed, ...touched, ...due];
  return [
    "== Plan",
    ...(failed.length > 0 ? [`First, because they have failed: ${namesOf(failed)}`] : []),
    `Always: ${namesOf(fixed)}`,
    ...(overdue.length > 0
      ? [`Overdue, because the last run had no time for its set: ${namesOf(overdue)}`]
      : []),
    `Touched since ${since}, in this order while there is time: ${namesOf(touched)}`,
    `Set ${set}, whose turn it is: ${namesOf(due)}`,
    `Not this time: ${namesOf(parts.filter((part) => !planned.includes(part)))}`,
  ].join("\n");
}

async function runPlan(plan: Plan, history: History, run: Run, minutes: () => number): Promise<void> {
  const commit = cleanCommit();
  // Storing after each part keeps the failures of a run that is killed.
  const part: Run["part"] = async (...args) => {
    await run.part(...args);
    try {
      writeHistory(historyPath(), historyAfter(history, plan, run.done, commit));
    } catch (error) {
      console.log(`The history cannot be stored; set OTTLA_CI_CACHE to a writable folder. ${error}`);
    }
  };
  await follow(plan, { part }, minutes);
  const ran = run.done.filter(({ ended }) => ended !== "deferred").map(({ name }) => name);
  const deferred = [...new Set([...plan.touched, ...plan.due])].filter(({ name }) => !ran.includes(name));
  if (deferred.length > 0) console.log(`\nDeferred to later runs, for lack of time: ${namesOf(deferred)}`);
}

async function main(): Promise<number> {
  const given = options();
  if (given.help || given.list) {
    console.log(given.help ? usage : listing());
    return 0;
  }
  const stored = readHistory(historyPath());
  const history: History = stored ?? newHistory(commitNumber());
  const base = baseCommit();
  const plan = given.ci || given.plan ? planOf(history, { base, changedSince }) : null;
  if (plan !== null) console.log(textOf(plan, stored === null ? base.slice(0, 8) : "they last passed"));
  if (given.plan) return 0;

  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, () => stop.abort());
  const minutes = (): number => (given.spent + process.uptime()) / 60;
  if (given.ci && minutes() >= limitMinutes) stop.abort();
  else if (given.ci) setTimeout(() => stop.abort(), (limitMinutes - minutes()) * 60_000).unref();
  const run = new Run({ isInstalling: given.install, signal: stop.signal });
  {
    using _ = run;
    if (plan !== null) await runPlan(plan, history, run, minutes);
    else for (const part of given.chosen.length > 0 ? given.chosen : parts) await run.part(part);
  }
  const { text, isPassed } = reportOf(run.done);
  console.log(text);
  return isPassed ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
