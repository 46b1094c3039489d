// test: `npm run mutants`: runs the simulation against planted bugs. Exit code 0: all were found; 1: one was
// not, or a seed fails without the bug; 2: wrong usage; 75: out of time.
import { parseArgs } from "node:util";
import { commitNumber } from "../parts/git.ts";
import { type Hunt, type Mutant, MutantTree, readMutants } from "./mutants.ts";

const usage = `npm run mutants -- [NAME...] [options]
  NAME         run only the bugs whose name contains one of these
  --minutes N  stop after this time
  --first N    start with bug number N, and wrap around after the last
  --count N    run only this many bugs
  --sample N   run N bugs that are quick to find; each commit has other ones
  --jobs N     number of parallel processes (default 2)
The seeds are the same in every run. Set OTTLA_SEED=fresh for new ones.`;
const outOfTime = 75;
/** A sample leaves out the bugs that take more seeds than this. */
const quickSeeds = 10;

function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: "string" },
      first: { type: "string" },
      count: { type: "string" },
      sample: { type: "string" },
      jobs: { type: "string", default: "2" },
      help: { type: "boolean", default: false },
    },
  });
  const number = (name: string, text: string, least: number): number => {
    const value = Number(text);
    if (text.trim() !== "" && value >= least) return value;
    throw new Error(`--${name} ${text}: it must be a number of at least ${least}`);
  };
  const all = readMutants();
  const unknown = positionals.filter((part) => !all.some(({ name }) => name.includes(part)));
  if (unknown.length > 0) throw new Error(`no planted bug is named ${unknown.join(", ")}`);
  const sample = values.sample === undefined ? null : Math.floor(number("sample", values.sample, 1));
  if (sample !== null && (values.first ?? values.count) !== undefined)
    throw new Error("--sample cannot be combined with --first or --count");
  const chosen = all
    .filter(({ name }) => positionals.length === 0 || positionals.some((part) => name.includes(part)))
    .filter(({ seeds }) => sample === null || seeds <= quickSeeds);
  if (chosen.length === 0) throw new Error("none of these bugs is quick enough for --sample");
  const skipped = sample === null ? number("first", values.first ?? "0", 0) : commitNumber() * sample;
  const first = Math.floor(skipped) % chosen.length;
  const count = sample ?? Math.floor(number("count", values.count ?? `${chosen.length}`, 1));
  return {
    isHelp: values.help,
    minutes: values.minutes === undefined ? null : number("minutes", values.minutes, 0.01),
    jobs: Math.floor(number("jobs", values.jobs, 1)),
    mutants: [...chosen.slice(first), ...chosen.slice(0, first)].slice(0, count),
  };
}

function lineOf({ name, bug }: Mutant, hunt: Hunt): string {
  if (hunt.result === "broken") return `${name}: BREAKS the simulation, and plants no bug: ${hunt.reason}`;
  const after = `after ${hunt.seeds} ${hunt.seeds === 1 ? "seed" : "seeds"}`;
  if (!("by" in hunt)) {
    if (hunt.result === "survived") return `${name}: SURVIVED ${hunt.seeds} seeds: ${bug}`;
    return `${name}: not found ${after}: out of time`;
  }
  const { seed, failure } = hunt.by;
  if (hunt.result === "caught") return `${name}: found ${after}: ${failure?.invariant}`;
  return `${name}: seed ${seed} fails WITHOUT the planted bug; repeat it: npm run sim -- --seed ${seed}`;
}

async function main(): Promise<number> {
  const { isHelp, minutes, jobs, mutants } = options();
  if (isHelp) {
    console.log(usage);
    return 0;
  }
  const signal =
    minutes === null ? new AbortController().signal : AbortSignal.timeout(Math.ceil(minutes * 60_000));
  using tree = new MutantTree();
  let code = 0;
  for (const [index, mutant] of mutants.entries()) {
    if (signal.aborted) {
      console.log(`out of time: ${mutants.length - index} planted bugs were not tried`);
      return code || outOfTime;
    }
    const hunt = await tree.hunt(mutant, { jobs, signal });
    console.log(lineOf(mutant, hunt));
    if (hunt.result === "out of time") code ||= outOfTime;
    else if (hunt.result !== "caught") code = 1;
  }
  return code;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`mutants: ${error instanceof Error ? error.message : error}\n\n${usage}`);
  process.exitCode = 2;
}
