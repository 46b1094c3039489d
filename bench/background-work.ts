// adapter: throughput and latency of a steady writer while brokers do other work: while a broker that was
// away copies what it missed, and while old records of a compacted topic are removed. The writer sends at a
// fixed rate (open loop), and latency counts from the moment a record was due, so a stall of the system shows
// in full.
import { setTimeout as sleep } from "node:timers/promises";
import { Admin, Producer } from "../client/index.ts";
import { median } from "./measure/row.ts";
import type { BenchCluster, BenchConnection } from "./systems/bench-cluster.ts";
import { warmAlone } from "./warm-cluster.ts";
import type { WarmUp } from "./warm-up.ts";

interface SteadyWaits {
  records: number;
  failed: number;
  p50Ms: number;
  p99Ms: number;
  maxMs: number;
}

const valueBytes = 1_024;
const everyMs = 5;

class SteadyWriter {
  readonly #producer: Producer;
  readonly #options: {
    connection: BenchConnection;
    topic: string;
    partitions: number;
    megabytesPerSecond: number;
  };
  readonly #value = Buffer.alloc(valueBytes, "x");
  #waits: number[] = [];
  #failed = 0;
  #next = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(options: {
    connection: BenchConnection;
    topic: string;
    partitions: number;
    megabytesPerSecond: number;
  }) {
    this.#options = options;
    this.#producer = new Producer({ ...options.connection, acks: "all", lingerMs: 2 });
  }

  begin(): void {
    const perMs = (this.#options.megabytesPerSecond * 1e6) / valueBytes / 1_000;
    const beganMs = performance.now();
    let sent = 0;
    this.#timer = setInterval(() => {
      for (const due = (performance.now() - beganMs) * perMs; sent < due; sent++) {
        const dueMs = beganMs + sent / perMs;
        this.#send((error) => {
          if (error) this.#failed++;
          else this.#waits.push(performance.now() - dueMs);
        })?.catch(() => this.#failed++);
      }
    }, everyMs);
  }

  async end(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    await this.#producer.flush();
  }

  /** The writer's results from the start of `work` to its end. */
  async during(work: Promise<unknown>): Promise<SteadyWaits> {
    this.#waits = [];
    this.#failed = 0;
    await work;
    const waits = this.#waits.sort((a, b) => a - b);
    this.#waits = [];
    const at = (share: number): number =>
      Math.round((waits[Math.min(waits.length - 1, Math.floor(waits.length * share))] ?? 0) * 10) / 10;
    return {
      records: waits.length,
      failed: this.#failed,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      maxMs: at(1),
    };
  }

  /** Writes as fast as possible until this many bytes are acknowledged. */
  async fill(bytes: number): Promise<void> {
    const { connection } = this.#options;
    await using producer = new Producer({ ...connection, acks: "all", lingerMs: 5, batchBytes: 65_536 });
    const { topic, partitions } = this.#options;
    for (let n = 0; n * valueBytes < bytes; n++) {
      const record = { topic, key: null, value: this.#value, partition: n % partitions };
      await producer.enqueue(record);
      if (n % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await producer.flush();
  }

  #send(onResult: (error: Error | null) => void): Promise<void> | undefined {
    const { topic, partitions } = this.#options;
    const partition = this.#next++ % partitions;
    return this.#producer.enqueue({ topic, key: null, value: this.#value, partition }, onResult);
  }

  async close(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer);
    await this.#producer.close();
  }
}

export interface CatchUpResult {
  warmUp: WarmUp;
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
  cluster: BenchCluster,
  options: {
    behindMiB: number;
    megabytesPerSecond: number;
    /** Time limit for the warm-up. */
    warmupMs: number;
    progress: (text: string) => void;
  },
): Promise<CatchUpResult> {
  const { connection } = cluster;
  const { behindMiB, megabytesPerSecond, progress } = options;
  const warmUp = await warmAlone(cluster, options.warmupMs, progress);
  await using admin = new Admin(connection);
  await admin.createTopics([{ name: topic, partitions, replicationFactor: 3 }]);
  await inSync(admin, 3);
  const writer = new SteadyWriter({ connection, topic, partitions, megabytesPerSecond });
  try {
    writer.begin();
    await sleep(beginMs);
    const before = await writer.during(sleep(15_000));
    progress(`  all in sync: p99 ${before.p99Ms} ms`);
    await cluster.kill(absentBroker);
    await inSync(admin, 2);
    await sleep(2_000);
    const away = await writer.during(sleep(10_000));
    progress(`  broker ${absentBroker} away: p99 ${away.p99Ms} ms`);
    await writer.fill(behindMiB * 2 ** 20);
    progress(`  broker ${absentBroker} is ${behindMiB} MiB behind`);
    await sleep(2_000);
    await cluster.revive(absentBroker);
    const began = performance.now();
    const during = await writer.during(inSync(admin, 3));
    const underLoadMs = Math.round(performance.now() - began);
    progress(`  in sync again after ${underLoadMs} ms: p99 ${during.p99Ms} ms`);
    await writer.end();
    await cluster.kill(absentBroker);
    await inSync(admin, 2);
    await writer.fill(behindMiB * 2 ** 20);
    await sleep(2_000);
    await cluster.revive(absentBroker);
    const copyBegan = performance.now();
    await inSync(admin, 3);
    const plainCopyMs = Math.round(performance.now() - copyBegan);
    progress(`  plain copy: ${plainCopyMs} ms`);
    const waits = { before, away, during };
    return { warmUp, behindMiB, megabytesPerSecond, ...waits, underLoadMs, plainCopyMs };
  } finally {
    await writer.close();
  }
}

/** Waits until every partition has a leader and this many in-sync replicas. */
async function inSync(admin: Admin, replicas: number): Promise<void> {
  const deadline = performance.now() + 300_000;
  for (;;) {
    const [found] = await admin.describeTopics([topic]).catch(() => []);
    const all = found?.partitions ?? [];
    if (all.length > 0 && all.every(({ leader, isr }) => leader >= 0 && isr.length === replicas)) return;
    if (performance.now() > deadline) throw new Error(`${topic}: not ${replicas} in sync after 300 s`);
    await sleep(50);
  }
}

interface CleaningTurn {
  quiet: SteadyWaits;
  cleaning: SteadyWaits;
  /** Time from when cleaning was allowed until the logs of all replicas stopped shrinking. */
  cleanedMs: number;
  /** Size of all replicas, before and after. */
  beforeMiB: number;
  afterMiB: number;
}

export interface CleaningResult {
  warmUp: WarmUp;
  dirtyMiB: number;
  keys: number;
  megabytesPerSecond: number;
  turns: CleaningTurn[];
  /** p99 during cleaning divided by p99 before it; the median of all turns. */
  p99Ratio: number;
}

export interface CleaningOptions {
  readonly dirtyMiB: number;
  readonly keys: number;
  readonly megabytesPerSecond: number;
  readonly turns: number;
  /** Time limit for the warm-up. */
  readonly warmupMs: number;
  readonly measureMs: number;
  readonly progress: (text: string) => void;
}

const compacted = "compacted";
const steady = "steady";
const partitions = 6;
/** Left out of the result, since the writer's connections and code are new at first. */
const beginMs = 2_000;
/** Cleaning is over when the size stays the same for this number of checks. */
const equalSizesWanted = 8;
const checkIntervalMs = 500;

export async function measureCleaning(
  cluster: BenchCluster,
  options: CleaningOptions,
): Promise<CleaningResult> {
  const { connection } = cluster;
  const { dirtyMiB, keys, megabytesPerSecond, measureMs, warmupMs, progress } = options;
  const warmUp = await warmAlone(cluster, warmupMs, progress);
  await using admin = new Admin(connection);
  // Gives every partition several segments, because the last one is not cleaned.
  const segmentBytes = Math.min(16 * 2 ** 20, Math.floor((dirtyMiB * 2 ** 20) / partitions / 4));
  const configs = { "cleanup.policy": "compact", "segment.bytes": String(segmentBytes), ...allowed(false) };
  const shape = { partitions, replicationFactor: 3 };
  await admin.createTopics([
    { name: compacted, ...shape, configs },
    { name: steady, ...shape },
  ]);
  const writer = new SteadyWriter({ connection, topic: steady, partitions, megabytesPerSecond });
  const turns: CleaningTurn[] = [];
  try {
    writer.begin();
    await sleep(beginMs);
    for (let turn = 0; turn < options.turns; turn++) {
      await fill(connection, { dirtyMiB, keys });
      await sleep(2_000);
      const quiet = await writer.during(sleep(measureMs));
      const beforeMiB = await sizeOf(admin);
      const began = performance.now();
      await allow(admin, true);
      const cleaning = await writer.during(settled(admin, beforeMiB));
      const cleanedMs = Math.round(performance.now() - began - equalSizesWanted * checkIntervalMs);
      await allow(admin, false);
      const afterMiB = await sizeOf(admin);
      turns.push({ quiet, cleaning, cleanedMs, beforeMiB, afterMiB });
      const waits = `p99 ${quiet.p99Ms} ms quiet, ${cleaning.p99Ms} ms while cleaning`;
      progress(`  turn ${turn + 1}: ${waits}; ${beforeMiB} -> ${afterMiB} MiB in ${cleanedMs} ms`);
    }
  } finally {
    await writer.close();
  }
  const p99Ratio = median(turns.map(({ quiet, cleaning }) => cleaning.p99Ms / quiet.p99Ms));
  return { warmUp, dirtyMiB, keys, megabytesPerSecond, turns, p99Ratio: Math.round(p99Ratio * 100) / 100 };
}

function allowed(isAllowed: boolean): Record<string, string> {
  return { "min.cleanable.dirty.ratio": isAllowed ? "0.01" : "1" };
}

async function allow(admin: Admin, isAllowed: boolean): Promise<void> {
  const subject = { type: "topic", name: compacted } as const;
  await admin.alterConfigs([{ subject, set: allowed(isAllowed) }]);
}

async function fill(
  connection: BenchConnection,
  { dirtyMiB, keys }: Pick<CleaningOptions, "dirtyMiB" | "keys">,
) {
  await using producer = new Producer({ ...connection, acks: "all", lingerMs: 5, batchBytes: 65_536 });
  const value = Buffer.alloc(valueBytes, "x");
  for (let n = 0; n * valueBytes < dirtyMiB * 2 ** 20; n++) {
    await producer.enqueue({ topic: compacted, key: `key-${n % keys}`, value });
    if (n % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await producer.flush();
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
  const deadline = performance.now() + 300_000;
  let last = beforeMiB;
  for (let equalSizes = 0; equalSizes < equalSizesWanted; ) {
    if (performance.now() > deadline) throw new Error(`${compacted} was not cleaned within 300 s`);
    await sleep(checkIntervalMs);
    const now = await sizeOf(admin);
    equalSizes = now === last && now < beforeMiB ? equalSizes + 1 : 0;
    last = now;
  }
}
