// test: `npm run sim`: runs new seeds, or repeats one. Exit code 0: all passed; 1: a fault or an invariant
// was not covered; 2: wrong usage; 3: a process failed by itself; 4: no progress; 5: a violated invariant.
import { parseArgs } from "node:util";
import { exitCodes, type Outcome } from "./outcome.ts";
import { failureText, reportOf } from "./report.ts";
import { runSeeds, traceSeed } from "./runner.ts";
import { freshName, numberedSeeds } from "./seed-names.ts";

const usage = `npm run sim -- [options]
  --seeds N       number of seeds to run (default 100)
  --from TEXT     run the seeds TEXT-0, TEXT-1, ... instead of fresh ones. To focus on one subject, start
                  TEXT with groups-, compaction-, disks-, elections-, voters-, moves-, liveness-,
                  transactions-, absences-, streams-, connect-, security-, machines-, outages-, operator-,
                  recovery-, mirror-, queues-, slow-, tiered-, lifetime-, lifetime-backup- or lifetime-tiered-
  --seed S        replay this seed
  --trace         with --seed, print every event
  --jobs N        number of parallel processes (default 2)
  --minutes N     stop after this time, even if seeds are left
  --json          print one line of JSON per seed instead of tables`;

function options() {
  const { values } = parseArgs({
    options: {
      seeds: { type: "string" },
      from: { type: "string" },
      seed: { type: "string" },
      trace: { type: "boolean", default: false },
      jobs: { type: "string", default: "2" },
      json: { type: "boolean", default: false },
      minutes: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  const count = (name: string, text: string): number => {
    const value = Number(text);
    if (!Number.isInteger(value) || value < 1)
      throw new Error(`--${name} ${text}: it must be a whole number above 0`);
    return value;
  };
  const minutes = values.minutes === undefined ? null : Number(values.minutes);
  if (minutes !== null && !(minutes > 0))
    throw new Error(`--minutes ${values.minutes}: it must be a number above 0`);
  return {
    ...values,
    minutes,
    seeds: count("seeds", values.seeds ?? "100"),
    jobs: count("jobs", values.jobs),
  };
}

async function run(given: ReturnType<typeof options>): Promise<number> {
  if (given.help) {
    console.log(usage);
    return 0;
  }
  if (given.seed !== undefined && given.trace) return traceSeed(given.seed);
  const seeds =
    given.seed !== undefined ? [given.seed] : numberedSeeds(given.seeds, given.from ?? freshName());
  let done = 0;
  const onOutcome = (outcome: Outcome): void => {
    done++;
    if (given.json) console.log(JSON.stringify(outcome));
    else if (outcome.failure !== null) console.error(`${failureText(outcome)}\n`);
    if (process.stderr.isTTY) process.stderr.write(`\r${done} of ${seeds.length} `);
  };
  const limit =
    given.minutes === null ? {} : { signal: AbortSignal.timeout(Math.ceil(given.minutes * 60_000)) };
  const outcomes = await runSeeds({ seeds, jobs: given.jobs, onOutcome, ...limit });
  const { text, failures, missing } = reportOf(outcomes);
  if (!given.json) console.log(text);
  const worst = Math.max(0, ...failures.map(({ failure }) => exitCodes[failure!.kind]));
  return worst > 0 ? worst : missing.length > 0 ? 1 : 0;
}

const messageOf = (error: unknown): string => `sim: ${error instanceof Error ? error.message : error}`;

async function main(): Promise<number> {
  let given: ReturnType<typeof options>;
  try {
    given = options();
  } catch (error) {
    console.error(`${messageOf(error)}\n\n${usage}`);
    return 2;
  }
  try {
    return await run(given);
  } catch (error) {
    console.error(messageOf(error));
    return 2;
  }
}

process.exitCode = await main();
