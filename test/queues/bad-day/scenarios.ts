// test: the troubles that each system faces with default settings. A scenario returns its cell of the table.
import { setTimeout as sleep } from "node:timers/promises";
import { type Trial, type TrialShape, within } from "./trial.ts";

export interface Scenario extends TrialShape {
  name: string;
  title: string;
  /**
   * `sleeps`: runs beside other scenarios. `busy`: runs alone, one system at a time. `timed`: runs on all
   * systems at once, and no other scenario starts for `timedMs`.
   */
  load: "sleeps" | "busy" | "timed";
  run(trial: Trial): Promise<string>;
}

export const fullSize = {
  outageMs: 300_000,
  badJobs: 1_000,
  goodMs: 60_000,
  /** Covers the good jobs unless they wait for so long that other scenarios cannot distort the result. */
  timedMs: 75_000,
  rolloutWorkers: 4,
  /** Longer than a lock and BullMQ's check for stalled jobs, so that a lost lock shows. */
  afterRestartsMs: 65_000,
  quickJobs: 150_000,
  stallMs: 15_000,
  repetitions: 5,
  settleMs: 180_000,
  pairs: 9,
  passMs: 1_500,
};
export type Size = typeof fullSize;

export const shortSize: Size = {
  outageMs: 20_000,
  badJobs: 100,
  goodMs: 5_000,
  timedMs: 15_000,
  rolloutWorkers: 1,
  afterRestartsMs: 5_000,
  quickJobs: 105_000,
  stallMs: 3_000,
  repetitions: 2,
  settleMs: 90_000,
  pairs: 2,
  passMs: 300,
};

export const count = (value: number): string => Math.round(value).toLocaleString("en-US");
const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
const gate = "gate";

async function deadOf(trial: Trial, jobs: number): Promise<string> {
  return `${count(new Set(await trial.server.dead()).size)} of ${count(jobs)}`;
}

async function startLongJobs(trial: Trial, ignoresSignal = false): Promise<number[]> {
  const ids = await trial.send(12, () => ({ gate, ignoresSignal }));
  if (!(await trial.allRunning(ids, 60_000))) throw new Error("the long jobs did not start");
  return ids;
}

const outage = ({ outageMs, settleMs }: Size): Scenario => ({
  name: "outage",
  title: `Dead letters after an outage of ${outageMs / 1_000} s`,
  load: "sleeps",
  workers: 4,
  async run(trial) {
    const failsUntilMs = Date.now() + outageMs;
    const redeploy = async () => {
      await sleep(outageMs / 2);
      await trial.stopWorker([...trial.workers][0]!, 30_000);
      await trial.startWorker();
    };
    const [sent] = await Promise.all([trial.trickle({ failsUntilMs }, (ms) => ms < outageMs), redeploy()]);
    await trial.settle(settleMs);
    const jobs = trial.ledger.read();
    const lastMs = Math.max(failsUntilMs, ...sent.keys().map((id) => jobs[id]?.finishedMs ?? 0));
    return `${await deadOf(trial, sent.size)}; last finish ${seconds(lastMs - failsUntilMs)} after it`;
  },
});

const badFirst = ({ badJobs, goodMs, settleMs }: Size): Scenario => ({
  name: "bad-first",
  title: `Longest delay of a good job behind ${count(badJobs)} bad ones`,
  load: "timed",
  workers: 1,
  async run(trial) {
    await trial.send(badJobs, () => ({ workMs: 100, failsUntilMs: Number.MAX_SAFE_INTEGER }));
    const good = await trial.trickle({ workMs: 100 }, (ms) => ms < goodMs);
    // Without further successes the bad jobs would look like an outage, which spends no attempts.
    let areBadLeft = true;
    const allDead = within(
      2 * settleMs,
      async () => new Set(await trial.server.dead()).size >= badJobs,
      2_000,
    );
    await Promise.all([
      allDead.finally(() => (areBadLeft = false)),
      trial.trickle({ workMs: 100 }, () => areBadLeft),
    ]);
    await trial.settle(settleMs);
    const jobs = trial.ledger.read();
    return seconds(
      Math.max(...good.entries().map(([id, sentMs]) => (jobs[id]?.firstStartMs ?? Date.now()) - sentMs)),
    );
  },
});

/** Replaces the workers one by one, so a job can move to an old worker and be interrupted again. */
const rollouts = (size: Size, platform: string, graceMs: number, ignoresSignal: boolean): Scenario => ({
  name: "rollouts",
  title: `Dead letters after three rollouts, ${platform}`,
  load: "sleeps",
  workers: size.rolloutWorkers,
  async run(trial) {
    const ids = await startLongJobs(trial, ignoresSignal);
    for (let rollout = 0; rollout < 3; rollout++) {
      const stops: Promise<void>[] = [];
      for (const old of [...trial.workers]) {
        await trial.startWorker();
        stops.push(trial.stopWorker(old, graceMs));
        // Kubernetes does not wait for a terminating pod before it replaces the next one.
        await Promise.race([stops.at(-1), sleep(12_000)]);
      }
      await Promise.all(stops);
      // BullMQ needs up to a minute to notice a stalled job.
      await trial.allRunning(ids, 75_000);
    }
    trial.open(gate);
    await trial.settle(size.settleMs);
    return await deadOf(trial, ids.length);
  },
});

const restarts = ({ afterRestartsMs, settleMs }: Size): Scenario => ({
  name: "restarts",
  title: "Starts per long job while three brokers restart in turn",
  load: "sleeps",
  workers: 4,
  brokers: 3,
  async run(trial) {
    const ids = await startLongJobs(trial);
    for (const broker of [1, 2, 3]) {
      await trial.server.restart(broker);
      await sleep(5_000);
    }
    await sleep(afterRestartsMs);
    trial.open(gate);
    await trial.settle(settleMs);
    // A job whose acknowledgement is refused starts again after it has finished.
    await sleep(5_000);
    const jobs = trial.ledger.read();
    const starts = ids.map((id) => jobs[id]!.starts);
    const range = [...new Set([Math.min(...starts), Math.max(...starts)])].join(" to ");
    const dead = (await trial.server.dead()).length;
    const label = trial.system.isOttla ? "" : " (one Redis, restarted three times)";
    return `${range}${dead > 0 ? `; ${dead} dead` : ""}${label}`;
  },
});

const hang = ({ quickJobs, stallMs, settleMs }: Size): Scenario => ({
  name: "hang",
  title: `Jobs finished of ${count(quickJobs)} behind one that hangs`,
  load: "busy",
  workers: 2,
  isBuffered: true,
  async run(trial) {
    await trial.send(1, () => ({ gate, ignoresSignal: true }));
    const ids = await trial.send(quickJobs, () => ({}));
    let finished = 0;
    let progressMs = Date.now();
    await within(settleMs, () => {
      const jobs = trial.ledger.read();
      const now = ids.filter((id) => jobs[id]?.finishedMs).length;
      if (now > finished) [finished, progressMs] = [now, Date.now()];
      return finished === quickJobs || Date.now() - progressMs > stallMs;
    });
    trial.open(gate);
    await trial.settle(settleMs);
    return count(finished);
  },
});

const spread = ({ repetitions, settleMs }: Size): Scenario => ({
  name: "spread",
  title: `16 long jobs on four idle workers, worst of ${repetitions}`,
  load: "sleeps",
  workers: 4,
  async run(trial) {
    const rounds: number[][] = [];
    for (let round = 0; round < repetitions; round++) {
      // Longer than a heartbeat interval, so that every worker has its assignment and waits for jobs.
      await sleep(6_000);
      const ids = await trial.send(16, () => ({ gate: `${gate}-${round}` }));
      if (!(await trial.allRunning(ids, 60_000))) throw new Error("the long jobs did not start");
      const jobs = trial.ledger.read();
      const shares = [...trial.workers].map(
        (worker) => ids.filter((id) => jobs[id]?.worker === worker.id).length,
      );
      rounds.push(shares.sort((a, b) => b - a));
      trial.open(`${gate}-${round}`);
      await trial.settle(settleMs);
    }
    return rounds.sort((a, b) => b[0]! - a[0]! || a[3]! - b[3]!)[0]!.join(", ");
  },
});

export const scenariosOf = (size: Size): Scenario[] => [
  outage(size),
  badFirst(size),
  rollouts(size, "Docker (10 s, signal heeded)", 10_000, false),
  rollouts(size, "Kubernetes (30 s, signal ignored)", 30_000, true),
  restarts(size),
  hang(size),
  spread(size),
];
