// test: `npm run test:full`, also for CI: runs the everyday tests, and then the other parts. With a time
// limit it runs as many parts as fit, beginning with those that the change affects.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../support/tidy/source-tree.ts";
import { git, turnOfCommit } from "./git.ts";
import { everyday, type Need, type Part, parts } from "./parts.ts";
import { fits, inOrder, plan } from "./plan.ts";
import { type Done, type LeftOut, reportOf } from "./report.ts";
import { commandOf, install, type PartRun, runCommand } from "./run-part.ts";

const usage = `npm run test:full -- [PART...] [options]
  PART         only these (default: the everyday tests, then all parts)
  --list       the names of the parts, and what each is about
  --minutes N  as many parts as fit into this time; those that the change affects come first
  --spent N    seconds of that time that have already passed
  --install    install what the tests need (Debian, as root); otherwise tests without it are skipped`;

/** With a time limit, only this many planted bugs are hunted, and each commit takes the next ones. */
const mutantCount = 3;
const mutantSeconds = 100;
/** Reserved for the end of processes. */
const endingSeconds = 20;
/** Commits within this time count as one change, unless OTTLA_CI_BASE names the commit before it. */
const hoursOfChange = 3;

function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      list: { type: "boolean", default: false },
      minutes: { type: "string" },
      spent: { type: "string", default: "0" },
      install: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const all = [everyday, ...parts];
  const unknown = positionals.filter((name) => !all.some((part) => part.name === name));
  if (unknown.length > 0) throw new Error(`there is no part ${unknown.join(", ")}; --list names them`);
  const minutes = values.minutes === undefined ? Number.POSITIVE_INFINITY : Number(values.minutes);
  if (!(minutes > 0)) throw new Error(`--minutes ${values.minutes}: it must be a number above 0`);
  const spent = Number(values.spent);
  if (!(spent >= 0)) throw new Error(`--spent ${values.spent}: it must be a number of seconds`);
  return { ...values, minutes, spent, chosen: all.filter(({ name }) => positionals.includes(name)) };
}

function changedPaths(): string[] {
  const last = Number(git("log", "-1", "--format=%ct"));
  const before = `--before=${last - hoursOfChange * 3_600}`;
  const base = process.env.OTTLA_CI_BASE || git("rev-list", "-1", before, "HEAD");
  return base === "" ? [] : git("diff", "--name-only", base).split("\n");
}

class Interrupted extends Error {}

class Run {
  readonly done: Done[] = [];
  readonly leftOut: LeftOut[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), "ottla-tests-"));
  readonly #ends: number;
  readonly #isInstalling: boolean;
  readonly #installed = new Set<Need>();
  readonly #interruption = new AbortController();

  constructor(seconds: number, isInstalling: boolean) {
    this.#ends = performance.now() + (seconds - endingSeconds) * 1_000;
    this.#isInstalling = isInstalling;
    for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => this.#interruption.abort());
  }

  get secondsLeft(): number {
    return (this.#ends - performance.now()) / 1_000;
  }

  async part(part: Part): Promise<PartRun> {
    console.log(`== ${part.name}: ${part.about}`);
    if (this.#isInstalling) this.#install(part.needs);
    const record = join(this.#folder, `${this.done.length}.jsonl`);
    const { signal } = this.#interruption;
    const run = await runCommand(commandOf(part), { secondsLeft: this.secondsLeft, record, signal });
    console.log(`== ${part.name}: ${run.ended}, ${run.seconds} s`);
    this.done.push({ name: part.name, isRequired: part.isAlwaysRun ?? false, ...run });
    if (signal.aborted) throw new Interrupted("interrupted");
    return run;
  }

  close(): void {
    if (this.#installed.has("containers")) {
      spawnSync("bash", [join(root, "deploy/ci/prepare.sh"), "done", String(process.pid)], {
        stdio: "inherit",
      });
    }
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #install(needs: readonly Need[]): void {
    for (const need of needs.filter((one) => !this.#installed.has(one))) {
      this.#installed.add(need);
      const error = install(need);
      if (error !== null) console.log(`${need} cannot be installed, its tests are skipped: ${error}`);
    }
  }
}

/**
 * Runs the parts that always run, then the planned ones, then a few planted bugs. The plan depends only on
 * the commit and the time limit. A slow machine leaves out some of it, and a fast one adds nothing.
 */
async function runWhatFits(run: Run, limitSeconds: number): Promise<void> {
  const always = [everyday, ...parts.filter(({ isAlwaysRun }) => isAlwaysRun)];
  for (const part of always) await run.part(part);
  const slowness = Math.max(1, secondsOf(run.done) / secondsOf(always));
  const turn = turnOfCommit();
  const others = inOrder(
    parts.filter(({ isAlwaysRun }) => !isAlwaysRun),
    changedPaths(),
    turn,
  );
  const planned = plan(others, limitSeconds - endingSeconds - secondsOf(always) - mutantSeconds);
  for (const part of others) {
    if (!planned.includes(part))
      run.leftOut.push({ name: part.name, seconds: part.seconds, secondsLeft: null });
    else if (fits(part, run.secondsLeft, slowness)) await run.part(part);
    else
      run.leftOut.push({ name: part.name, seconds: part.seconds * slowness, secondsLeft: run.secondsLeft });
  }
  const minutes = (run.secondsLeft - endingSeconds) / 60;
  const name = "a few planted bugs";
  if (minutes < 0.5) run.leftOut.push({ name, seconds: mutantSeconds, secondsLeft: run.secondsLeft });
  else {
    const choice = ["--first", `${turn * mutantCount}`, "--count", `${mutantCount}`];
    const command = ["npm", "run", "--silent", "mutants", "--", ...choice, "--minutes", minutes.toFixed(2)];
    await run.part({ name, about: choice.join(" "), command, needs: [], covers: [], seconds: mutantSeconds });
  }
}

function secondsOf(some: readonly { readonly seconds: number }[]): number {
  return some.reduce((sum, { seconds }) => sum + seconds, 0);
}

async function main(): Promise<number> {
  const given = options();
  if (given.help || given.list) {
    const names = [everyday, ...parts].map(({ name, about }) => `  ${name.padEnd(12)} ${about}`);
    console.log(given.help ? usage : names.join("\n"));
    return 0;
  }
  const run = new Run(given.minutes * 60 - given.spent, given.install);
  try {
    if (given.chosen.length > 0) for (const part of given.chosen) await run.part(part);
    else if (given.minutes < Number.POSITIVE_INFINITY) await runWhatFits(run, given.minutes * 60);
    else for (const part of [everyday, ...parts]) await run.part(part);
    const { text, isPassed } = reportOf(run.done, run.leftOut);
    console.log(text);
    return isPassed ? 0 : 1;
  } finally {
    run.close();
  }
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = error instanceof Interrupted ? 130 : 2;
}
