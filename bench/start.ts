// adapter: the time from the start of the processes until all brokers are ready, the time until the first
// acknowledged record, and the memory of an idle cluster. Folders are formatted before the clock starts.
// Every turn starts all brokers of a new cluster at once.
import { setTimeout as sleep } from "node:timers/promises";
import { realCodecs } from "../base/real/codecs.ts";
import { ErrorCode, errorName } from "../proto/errors.ts";
import { apis } from "../proto/kafka/apis.ts";
import { type Systems, sidesOf } from "./both-systems.ts";
import { type Bench, compareSides } from "./compare.ts";
import { makeBatch, makeProduceFrame, produceVersions, readProduceAnswer } from "./load/frames.ts";
import { PartitionWatch } from "./load/leaders.ts";
import { bootstrapAddresses } from "./load/open-socket.ts";
import { BrokerWire } from "./load/wire.ts";
import { cpuSecondsOfAll, residentMiBOf } from "./measure/machine.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { costs, produceOnce } from "./produce.ts";
import type { BenchCluster, BenchConnection, StartBenchCluster } from "./systems/bench-cluster.ts";

const topic = "first";
const retryMs = 3;
const connectMs = 100;
/** A starting broker may leave a request unanswered; after this time another broker is asked. */
const patienceMs = 250;
const giveUpMs = 120_000;

export function measureStart(
  bench: Bench,
  systems: Systems,
  options: { brokers: number; isBuilt: boolean; flush: string },
): Promise<BenchRow[]> {
  const { brokers, isBuilt, flush } = options;
  const what = `${brokers} broker(s), Ottla from ${isBuilt ? "the built package" : "the sources"}`;
  const head = { unit: "ms", flush, isLowerBetter: true };
  const heads = {
    ready: { ...head, name: `process start to ready, ${what}` },
    first: { ...head, name: `process start to first acknowledged write, ${what}` },
  };
  const settings = { "ottla.flush.policy": flush };
  const sides = sidesOf(systems, settings, (start, own) => startOnce(start, brokers, own));
  return compareSides(bench, heads, sides);
}

async function startOnce(
  start: StartBenchCluster,
  brokers: number,
  settings: Readonly<Record<string, string>>,
): Promise<Record<"ready" | "first", Measurement>> {
  const cluster = await start({ brokers, settings, isColdStart: true });
  try {
    if (Number.isNaN(cluster.spawnedMs))
      throw new Error("the cluster is already running; use --kafka for this measurement");
    const [ready, first] = await Promise.all([untilReady(cluster, brokers), untilWritten(cluster, brokers)]);
    return { ready, first };
  } finally {
    await cluster.stop();
  }
}

function sinceStart({ spawnedMs, pids }: BenchCluster): Measurement {
  const value = performance.now() - spawnedMs;
  return { value, also: { "server CPU s": cpuSecondsOfAll([...pids().values()]) } };
}

/** Waits until every broker answers and knows all others. */
async function untilReady(cluster: BenchCluster, brokers: number): Promise<Measurement> {
  const waits = bootstrapAddresses(cluster.connection).map((address) =>
    retry(async () => {
      const wire = await BrokerWire.open(cluster.connection, address, connectMs);
      try {
        for (;;) {
          const known = (await wire.ask(apis.Metadata, 7, { topics: [] })).brokers.length;
          if (known === brokers) return;
          await sleep(retryMs);
        }
      } finally {
        wire.close();
      }
    }),
  );
  await Promise.all(waits);
  return sinceStart(cluster);
}

/** Creates a topic with a replica on every broker, and writes one record to all of them. */
async function untilWritten(cluster: BenchCluster, brokers: number): Promise<Measurement> {
  const { connection } = cluster;
  const addresses = bootstrapAddresses(connection);
  let turn = 0;
  await retry(() => createAt(connection, addresses[turn++ % addresses.length]!, brokers));
  const watch = new PartitionWatch(connection, topic);
  const batch = makeBatch({ records: 1, valueBytes: 100 }, realCodecs, Date.now());
  const frame = makeProduceFrame({ topic, partition: 0, acks: -1, version: produceVersions.min, batch });
  await retry(async () => {
    const leader = await watch.look(() => true);
    if (leader === null) throw new Error(`${topic} has no leader`);
    const wire = await BrokerWire.open(connection, leader.leaderAddress, connectMs);
    try {
      const { errorCode } = readProduceAnswer(await wire.exchange(frame));
      if (errorCode !== 0) throw new Error(`the write was refused: ${errorName(errorCode)}`);
    } finally {
      wire.close();
    }
  });
  const first = sinceStart(cluster);
  watch.close();
  return first;
}

/** Uses one connection. Ends when the topic exists, or when the broker does not answer soon. */
async function createAt(
  connection: BenchConnection,
  address: string,
  replicationFactor: number,
): Promise<void> {
  const wire = await BrokerWire.open(connection, address, connectMs);
  try {
    for (;;) {
      const timer = setTimeout(() => wire.close(), patienceMs);
      const { topics } = await wire.ask(apis.CreateTopics, 5, {
        topics: [{ name: topic, numPartitions: 1, replicationFactor, assignments: [], configs: [] }],
        timeoutMs: giveUpMs,
        validateOnly: false,
      });
      clearTimeout(timer);
      const code = topics[0]?.errorCode;
      if (code === ErrorCode.NONE || code === ErrorCode.TOPIC_ALREADY_EXISTS) return;
      await sleep(retryMs);
    }
  } finally {
    wire.close();
  }
}

async function retry(attempt: () => Promise<void>): Promise<void> {
  const deadline = performance.now() + giveUpMs;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await sleep(retryMs);
    }
  }
}

const brokers = 3;
const shape = { batch: "16", replicas: brokers, partitions: 6, flush: "os" } as const;

export function measureMemory(
  bench: Bench,
  systems: Systems,
  { idleMs, flush }: { idleMs: number; flush: string },
): Promise<BenchRow[]> {
  const head = { unit: "MiB", flush, isLowerBetter: true };
  const heads = {
    idle: {
      ...head,
      name: `memory of the largest of ${brokers} brokers, ${idleMs / 1_000} s after the start`,
    },
    load: { ...head, name: `memory of the largest of ${brokers} brokers, under load (16 KiB, acks=all)` },
  };
  const settings = { "ottla.flush.policy": flush };
  const sides = sidesOf(systems, settings, async (start, own) => {
    const cluster = await start({ brokers, settings: own });
    try {
      await sleep(idleMs);
      const idle = largest([...cluster.pids().values()].map(residentMiBOf));
      const result = await produceOnce(bench, cluster, { ...shape, flush });
      const load = largest(result.serverMiB);
      const { "MiB a broker": _, ...also } = costs(result);
      const megabytes = result.bytes / result.seconds / 1e6;
      return { idle, load: { ...load, also: { ...load.also, "MB/s": megabytes, ...also } } };
    } finally {
      await cluster.stop();
    }
  });
  return compareSides(bench, heads, sides);
}

function largest(mebibytes: readonly number[]): Measurement {
  return { value: Math.max(...mebibytes), also: { "smallest MiB": Math.min(...mebibytes) } };
}
