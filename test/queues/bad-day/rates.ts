// test: the rate of healthy jobs, with and without delayed jobs in the partition. Each side keeps its broker
// and its worker, so both stay warm, and the sides take turns to drain a backlog.
import { alternate } from "../../../tools/bench/compare.ts";
import { median, ratioOf } from "../../../tools/bench/measure/row.ts";
import type { Report } from "./report.ts";
import { count, type Size } from "./scenarios.ts";
import type { System } from "./systems.ts";
import { Trial, within } from "./trial.ts";

interface Side {
  name: string;
  trial: Trial;
  hasDelayed: boolean;
}

const delayedJobs = 15_000;
const warmUpPasses = 2;
const backlog = { min: 5_000, max: 300_000 };

/** Returns jobs per second, without the first and the last tenth of the backlog. */
async function pass(trial: Trial, jobs: number, workMs: number): Promise<number> {
  const worker = [...trial.workers][0]!.child;
  const entries = trial.ledger.length + 2 * jobs;
  // Otherwise the producer would set the pace.
  worker.process.kill("SIGSTOP");
  const ids = await trial.send(jobs, () => ({ workMs })).finally(() => worker.process.kill("SIGCONT"));
  await within(60_000, () => trial.ledger.length >= entries || worker.ended.aborted, 100);
  const isFinished = () => {
    const histories = trial.ledger.read();
    return ids.every((id) => histories[id]?.finishedMs);
  };
  if (!(await within(5_000, isFinished)))
    throw new Error(`${count(jobs)} jobs did not finish within a minute`);
  const histories = trial.ledger.read();
  const times = Float64Array.from(ids, (id) => histories[id]!.finishedMs).sort();
  const untimed = Math.ceil(jobs / 10);
  return (1_000 * (jobs - 2 * untimed)) / Math.max(1, times[jobs - untimed]! - times[untimed]!);
}

async function compareSides(sides: Side[], workMs: number, size: Size, report: Report): Promise<void> {
  const rates = new Map<string, number>();
  const results = await alternate(sides, warmUpPasses + size.pairs, async ({ name, trial }) => {
    const wanted = Math.round(((rates.get(name) ?? 0) * size.passMs) / 1_000);
    const rate = await pass(trial, Math.min(backlog.max, Math.max(backlog.min, wanted)), workMs);
    report.progress(`${name}, ${workMs} ms: ${count(rate)} jobs/s`);
    rates.set(name, rate);
    return rate;
  });
  for (const side of results) {
    const title = `Jobs per second, ${workMs === 0 ? "empty" : `${workMs} ms`} handlers`;
    const row = side.hasDelayed ? `${title}, beside ${count(delayedJobs)} delayed jobs` : title;
    if (side.failed !== null) {
      report.fail(row, side.trial.system, side.failed);
      continue;
    }
    const runs = side.runs.slice(warmUpPasses);
    const cell = `${count(median(runs))} (${count(Math.min(...runs))} to ${count(Math.max(...runs))})`;
    // This checkout is compared with the release, and with itself when it has delayed jobs.
    const first = results[0]!;
    const base = side.hasDelayed
      ? first
      : results.find((other) => side === first && other !== first && !other.hasDelayed);
    const ratio = base && ratioOf(runs, base.runs.slice(warmUpPasses));
    const share = ratio ? `; ${count(100 * ratio.median)} % of ${side.hasDelayed ? "usual" : base.name}` : "";
    report.set(row, side.trial.system, cell + share);
  }
}

/** `own` is the system of this checkout, which must come first in `systems` if it is among them. */
export async function measureRates(
  systems: readonly System[],
  own: System,
  size: Size,
  report: Report,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const sides: Side[] = [];
  const add = async (system: System, hasDelayed: boolean): Promise<Trial> => {
    const trial = await Trial.start(stack, system, { workers: 1, isBuffered: true });
    sides.push({ name: system.name + (hasDelayed ? " with delayed jobs" : ""), trial, hasDelayed });
    return trial;
  };
  for (const system of systems) await add(system, false);
  if (systems.includes(own) && own.hasRetryAfter) {
    const trial = await add(own, true);
    await trial.send(4 * delayedJobs, (index) => (index % 4 === 0 ? { postponeMs: 3_600_000 } : {}));
    if (!(await trial.settle(size.settleMs))) {
      sides.pop();
      await trial.audit();
      report.fail("Jobs per second beside delayed jobs", own, "the jobs to delay did not all run in time");
    }
  } else if (systems.includes(own))
    report.note("The rates beside delayed jobs are skipped: the client has no `retryAfter`.");
  for (const workMs of [0, 1]) await compareSides(sides, workMs, size, report);
  for (const { name, trial, hasDelayed } of sides) {
    const row = `Broker's memory after the rates${hasDelayed ? ", with the delayed jobs" : ""}`;
    report.set(row, trial.system, await trial.server.memory!());
    for (const problem of await trial.audit()) report.problem(`Rates, ${name}: ${problem}`);
  }
}
