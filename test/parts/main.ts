// test: `npm run test:full`: runs all parts, the named ones, or those that CI's schedule gives.
import { parseArgs } from "node:util";
import { changedSince, cleanCommit, commitNumber } from "./git.ts";
import { type History, historyPath, readHistory, writeHistory } from "./history.ts";
import { type Part, parts } from "./parts.ts";
import { reportOf } from "./report.ts";
import { Run } from "./run.ts";
import { fixedList, historyAfter, lastEarlyMinute, type Plan, partNamed, planOf, sets } from "./schedule.ts";

const usage = `npm run test:full -- [PART...] [options]
  PART       run only these (default: all parts)
  --list     list the parts, and when CI runs each
  --install  install what the tests need (Debian, as root); otherwise tests that lack it are skipped
  --ci       print CI's plan and follow it
  --plan     only print CI's plan
  --spent N  with --ci: the seconds of its time that have already passed`;

/** The run must be over at 75 minutes, and stopping its processes and the Docker daemon can take 75 s. */
const limitMinutes = 73.5;

/** Without `--`, npm keeps these flags for itself, and reads two of them as abbreviations of its own. */
const npmNames = { list: "list", install: "install", plan: "parseable", ci: "cidr" };

function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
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
  if ((values.ci || values.plan) && positionals.length > 0)
    throw new Error("--ci and --plan choose the parts themselves; name none");
  if (values.spent !== undefined && !(values.ci && /^\d+$/.test(values.spent)))
    throw new Error(`--spent ${values.spent}: it needs --ci, and must be a whole number of seconds`);
  return { ...values, spent: Number(values.spent ?? 0), chosen: [...new Set(positionals)].map(partNamed) };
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

function textOf({ fixed, set, due, early }: Plan, hasHistory: boolean): string {
  const why = hasHistory ? "changes have touched them" : "no earlier run is on record";
  const planned = [...fixed, ...due, ...early];
  return [
    "== Plan",
    `Always: ${namesOf(fixed)}`,
    `Set ${set}, whose turn it is: ${namesOf(due)}`,
    `Before their turn, while there is time, because ${why}: ${namesOf(early)}`,
    `Not this time: ${namesOf(parts.filter((part) => !planned.includes(part)))}`,
  ].join("\n");
}

async function follow(plan: Plan, run: Run, minutes: () => number): Promise<void> {
  for (const part of [...plan.fixed, ...plan.due]) await run.part(part);
  const waiting = [...plan.early];
  const last = lastEarlyMinute(minutes());
  while (waiting.length > 0 && minutes() < last) await run.part(waiting.shift()!);
  if (waiting.length > 0) console.log(`\nThese wait for their turn: ${namesOf(waiting)}`);
}

async function main(): Promise<number> {
  const given = options();
  if (given.help || given.list) {
    console.log(given.help ? usage : listing());
    return 0;
  }
  const stored = readHistory(historyPath());
  const history: History = stored ?? { turn: commitNumber(), passedOn: {} };
  const plan = given.ci || given.plan ? planOf(history, changedSince) : null;
  if (plan !== null) console.log(textOf(plan, stored !== null));
  if (given.plan) return 0;

  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, () => stop.abort());
  const minutes = (): number => (given.spent + process.uptime()) / 60;
  if (given.ci && minutes() >= limitMinutes) stop.abort();
  else if (given.ci) setTimeout(() => stop.abort(), (limitMinutes - minutes()) * 60_000).unref();
  const commit = cleanCommit();
  const run = new Run({ isInstalling: given.install, signal: stop.signal });
  {
    using _ = run;
    if (plan !== null) await follow(plan, run, minutes);
    else for (const part of given.chosen.length > 0 ? given.chosen : parts) await run.part(part);
  }
  const { text, isPassed } = reportOf(run.done);
  try {
    if (given.ci && isPassed) writeHistory(historyPath(), historyAfter(history, run.done, commit));
  } catch (error) {
    console.log(`The turn cannot be stored; set OTTLA_CI_CACHE to a writable folder. ${error}`);
  }
  console.log(text);
  return isPassed ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
