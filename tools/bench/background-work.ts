// Throughput and latency of a steady writer while brokers do other work: while a broker that was away copies
// what it missed, and while old records of a compacted topic are removed. The writer sends at a fixed rate
// (open loop), and latency counts from the moment a record was due, so a stall of the system shows in full.
import { setTimeout as sleep } from "node:timers/promises";
import { Admin, Producer, type ProducerRecord } from "../../client/index.ts";
import { isInSync } from "../operations/canary/failover.ts";
import type { Bench } from "./compare.ts";
import { until } from "./interruption.ts";
import { atRate } from "./load/meter.ts";
import { WaitHistogram } from "./measure/histogram.ts";
import { median } from "./measure/row.ts";
import type { BenchCluster, BenchConnection } from "./systems/bench-cluster.ts";

interface SteadyWaits {
  records: number;
  failed: number;
  p50Ms: number;
  p99Ms: number;
  maxMs: number;
}

const partitions = 6;
const value = Buffer.alloc(1_024, "x");
/** Left out of the result, since the writer's connections and code are new at first. */
const beginMs = 2_000;
const timeoutMs = 300_000;

class SteadyWriter implements AsyncDisposable {
  isOver = false;
  readonly #producer: Producer;
  #waits = new WaitHistogram();
  #failed = 0;

  constructor(connection: BenchConnection, topic: string, megabytesPerSecond: number) {
    this.#producer = new Producer({ ...connection, acks: "all", lingerMs: 2 });
    void atRate((megabytesPerSecond * 1e6) / value.length, this, (n, dueMs) => {
      const onResult = (error: Error | null): void => {
        if (error) this.#failed++;
        else this.#waits.add(performance.now() - dueMs);
      };
      this.#producer.enqueue({ topic, value, partition: n % partitions }, onResult)?.catch(onResult);
    });
  }

  /** The writer's results from the start of `work` to its end. */
  async during(work: Promise<unknown>): Promise<SteadyWaits> {
    this.#waits = new WaitHistogram();
    this.#failed = 0;
    await work;
    const at = (share: number): number => Math.round(this.#waits.quantileMs(share) * 10) / 10;
    return {
      records: this.#waits.count,
      failed: this.#failed,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      maxMs: at(1),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.isOver = true;
    await this.#producer.close();
  }
}

/** Writes as fast as possible, and then leaves the brokers a moment to become quiet. */
async function fill(
  connection: BenchConnection,
  mebibytes: number,
  recordOf: (n: number) => Omit<ProducerRecord, "value">,
): Promise<void> {
  await using producer = new Producer({ ...connection, acks: "all", lingerMs: 5, batchBytes: 65_536 });
  for (let n = 0; n * value.length < mebibytes * 2 ** 20; n++) {
    await producer.enqueue({ ...recordOf(n), value });
    // Lets the steady writer, which runs in the same process, send its records on time.
    if (n % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await producer.flush();
  await sleep(2_000);
}

export interface CatchUpResult {
  behindMiB: number;
  megabytesPerSecond: number;
  /** Latency with all replicas in sync, with one broker away, and while it catches up. */
  before: SteadyWaits;
  away: SteadyWaits;
  during: SteadyWaits;
  /** Time from when the broker is ready until its replicas are in sync, with the writer running. */
  underLoadMs: number;
  /** The same time for the same amount of data, without the writer. */
  plainCopyMs: number;
}

const topic = "catch-up";
const absentBroker = 3;

export async function measureCatchUp(
  { progress }: Bench,
  cluster: BenchCluster,
  { behindMiB, megabytesPerSecond }: Pick<CatchUpResult, "behindMiB" | "megabytesPerSecond">,
): Promise<CatchUpResult> {
  const { connection } = cluster;
  await using admin = new Admin(connection);
  const inSync = (replicas: number): Promise<void> =>
    until(`${topic} has ${replicas} replicas in sync`, timeoutMs, () =>
      isInSync(admin, topic, { partitions, replicas }),
    );
  const takeAway = (): Promise<void> => cluster.kill(absentBroker).then(() => inSync(2));
  const catchUp = async (): Promise<{ during: SteadyWaits; tookMs: number }> => {
    await fill(connection, behindMiB, (n) => ({ topic, partition: n % partitions }));
    progress(`  broker ${absentBroker} is ${behindMiB} MiB behind`);
    await cluster.revive(absentBroker);
    const beganMs = performance.now();
    return { during: await writer.during(inSync(3)), tookMs: Math.round(performance.now() - beganMs) };
  };
  await admin.createTopics([{ name: topic, partitions, replicationFactor: 3 }]);
  await inSync(3);
  await using writer = new SteadyWriter(connection, topic, megabytesPerSecond);
  await sleep(beginMs);
  const before = await writer.during(sleep(15_000));
  progress(`  all in sync: p99 ${before.p99Ms} ms`);
  await takeAway();
  await sleep(2_000);
  const away = await writer.during(sleep(10_000));
  progress(`  broker ${absentBroker} away: p99 ${away.p99Ms} ms`);
  const { during, tookMs: underLoadMs } = await catchUp();
  progress(`  in sync again after ${underLoadMs} ms: p99 ${during.p99Ms} ms`);
  writer.isOver = true;
  await takeAway();
  const { tookMs: plainCopyMs } = await catchUp();
  progress(`  plain copy: ${plainCopyMs} ms`);
  return { behindMiB, megabytesPerSecond, before, away, during, underLoadMs, plainCopyMs };
}

interface CleaningRun {
  quiet: SteadyWaits;
  cleaning: SteadyWaits;
  /** Time from when cleaning was allowed until the logs of all replicas stopped shrinking. */
  cleanedMs: number;
  /** Size of all replicas, before and after. */
  beforeMiB: number;
  afterMiB: number;
}

export interface CleaningResult {
  dirtyMiB: number;
  keys: number;
  megabytesPerSecond: number;
  turns: CleaningRun[];
  /** p99 during cleaning divided by p99 before it; the median of all runs. */
  p99Ratio: number;
}

const compacted = "compacted";
const steady = "steady";
/** Cleaning is over when the size stays the same for this number of checks. */
const equalSizesWanted = 8;
const checkIntervalMs = 500;

export async function measureCleaning(
  { pairs, measureMs, progress }: Bench,
  { connection }: BenchCluster,
  { dirtyMiB, keys, megabytesPerSecond }: Pick<CleaningResult, "dirtyMiB" | "keys" | "megabytesPerSecond">,
): Promise<CleaningResult> {
  await using admin = new Admin(connection);
  // Gives every partition several segments, because the last one is not cleaned.
  const segmentBytes = Math.min(16 * 2 ** 20, Math.floor((dirtyMiB * 2 ** 20) / partitions / 4));
  const configs = { "cleanup.policy": "compact", "segment.bytes": String(segmentBytes), ...allowed(false) };
  const shape = { partitions, replicationFactor: 3 };
  await admin.createTopics([
    { name: compacted, ...shape, configs },
    { name: steady, ...shape },
  ]);
  await using writer = new SteadyWriter(connection, steady, megabytesPerSecond);
  await sleep(beginMs);
  const runs: CleaningRun[] = [];
  while (runs.length < pairs) {
    await fill(connection, dirtyMiB, (n) => ({ topic: compacted, key: `key-${n % keys}` }));
    const quiet = await writer.during(sleep(measureMs));
    const beforeMiB = await sizeOf(admin);
    const began = performance.now();
    await allow(admin, true);
    const cleaning = await writer.during(settled(admin, beforeMiB));
    const cleanedMs = Math.round(performance.now() - began - equalSizesWanted * checkIntervalMs);
    await allow(admin, false);
    const afterMiB = await sizeOf(admin);
    runs.push({ quiet, cleaning, cleanedMs, beforeMiB, afterMiB });
    const waits = `p99 ${quiet.p99Ms} ms quiet, ${cleaning.p99Ms} ms while cleaning`;
    progress(`  run ${runs.length}: ${waits}; ${beforeMiB} -> ${afterMiB} MiB in ${cleanedMs} ms`);
  }
  const p99Ratio = median(runs.map(({ quiet, cleaning }) => cleaning.p99Ms / quiet.p99Ms));
  return { dirtyMiB, keys, megabytesPerSecond, turns: runs, p99Ratio: Math.round(p99Ratio * 100) / 100 };
}

function allowed(isAllowed: boolean): Record<string, string> {
  return { "min.cleanable.dirty.ratio": isAllowed ? "0.01" : "1" };
}

async function allow(admin: Admin, isAllowed: boolean): Promise<void> {
  const subject = { type: "topic", name: compacted } as const;
  await admin.alterConfigs([{ subject, set: allowed(isAllowed) }]);
}

/** The size of all replicas of the compacted topic, in MiB. */
async function sizeOf(admin: Admin): Promise<number> {
  const dirs = await admin.describeLogDirs();
  const sizes = dirs.flatMap(({ replicas }) =>
    replicas.filter(({ topic }) => topic === compacted).map(({ sizeBytes }) => sizeBytes),
  );
  return Math.round(sizes.reduce((sum, bytes) => sum + bytes, 0) / 2 ** 20);
}

/** Waits until the topic has shrunk and its size stays the same. */
async function settled(admin: Admin, beforeMiB: number): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  let last = beforeMiB;
  for (let equalSizes = 0; equalSizes < equalSizesWanted; ) {
    if (performance.now() > deadline) throw new Error(`${compacted} was not cleaned within 300 s`);
    await sleep(checkIntervalMs);
    const now = await sizeOf(admin);
    equalSizes = now === last && now < beforeMiB ? equalSizes + 1 : 0;
    last = now;
  }
}
