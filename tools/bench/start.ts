// The time from the start of the processes until all brokers are ready, the time until the first
// acknowledged record, and the memory of an idle cluster. Folders are formatted before the clock starts.
// Every run starts all brokers of a new cluster at once.
import { setTimeout as sleep } from "node:timers/promises";
import { realCodecs } from "../../base/real/codecs.ts";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { PartitionWatch } from "../operations/canary/partition-watch.ts";
import {
  makeBatch,
  makeProduceFrame,
  produceVersions,
  readProduceResponse,
} from "../operations/canary/produce-frame.ts";
import { BrokerWire, bootstrapAddresses } from "../operations/canary/wire.ts";
import { type Systems, startCold } from "./both-systems.ts";
import { type Bench, compareRows } from "./compare.ts";
import { costs, megabytesPerSecond } from "./load/results.ts";
import { cpuSecondsOfAll, residentMiBOf } from "./measure/machine.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { produceOnce } from "./produce.ts";
import type { BenchCluster, BenchConnection } from "./systems/bench-cluster.ts";

const topic = "first";
const retryMs = 3;
const connectMs = 100;
/** A starting broker may never respond to a request; after this time another broker is tried. */
const responseTimeoutMs = 250;
const timeoutMs = 120_000;

export function measureStart(
  bench: Bench,
  systems: Systems,
  { brokers, isBuilt, flush }: { brokers: number; isBuilt: boolean; flush: string },
): Promise<BenchRow[]> {
  const what = `${brokers} broker(s), Ottla from ${isBuilt ? "the built package" : "the sources"}`;
  const heads = {
    ready: { name: `process start to ready, ${what}`, unit: "ms", flush },
    first: { name: `process start to first acknowledged write, ${what}`, unit: "ms", flush },
  };
  return compareRows(bench, systems, heads, async (system) => {
    await using cluster = await startCold(system, flush, { brokers, isColdStart: true });
    if (Number.isNaN(cluster.spawnedMs))
      throw new Error("the cluster is already running; use --kafka for this measurement");
    const [ready, first] = await Promise.all([untilReady(cluster, brokers), untilWritten(cluster, brokers)]);
    return { ready, first };
  });
}

function sinceStart({ spawnedMs, pids }: BenchCluster): Measurement {
  const value = performance.now() - spawnedMs;
  return { value, also: { "server CPU s": cpuSecondsOfAll([...pids().values()]) } };
}

/** Waits until every broker responds and knows all others. */
async function untilReady(cluster: BenchCluster, brokers: number): Promise<Measurement> {
  const waits = bootstrapAddresses(cluster.connection).map((address) =>
    retry(async () => {
      using wire = await BrokerWire.open(cluster.connection, address, connectMs);
      while ((await wire.request(apis.Metadata, 7, { topics: [] })).brokers.length !== brokers)
        await sleep(retryMs);
    }),
  );
  await Promise.all(waits);
  return sinceStart(cluster);
}

/** Creates a topic with a replica on every broker, and writes one record to all of them. */
async function untilWritten(cluster: BenchCluster, brokers: number): Promise<Measurement> {
  const { connection } = cluster;
  const addresses = bootstrapAddresses(connection);
  let attempts = 0;
  await retry(() => createAt(connection, addresses[attempts++ % addresses.length]!, brokers));
  using watch = new PartitionWatch(connection, topic);
  const batch = makeBatch({ records: 1, valueBytes: 100 }, realCodecs, Date.now());
  const frame = makeProduceFrame({ topic, partition: 0, acks: -1, version: produceVersions.min, batch });
  await retry(async () => {
    const leader = await watch.poll(() => true);
    if (leader === null) throw new Error(`${topic} has no leader`);
    using wire = await BrokerWire.open(connection, leader.leaderAddress, connectMs);
    const { errorCode } = readProduceResponse(await wire.exchange(frame));
    if (errorCode !== 0) throw new Error(`the write was refused: ${errorName(errorCode)}`);
  });
  return sinceStart(cluster);
}

/** Resolves when the topic exists. Rejects if the broker does not respond soon. */
async function createAt(
  connection: BenchConnection,
  address: string,
  replicationFactor: number,
): Promise<void> {
  using wire = await BrokerWire.open(connection, address, connectMs);
  for (;;) {
    const timer = setTimeout(() => wire.close(), responseTimeoutMs);
    const { topics } = await wire.request(apis.CreateTopics, 5, {
      topics: [{ name: topic, numPartitions: 1, replicationFactor, assignments: [], configs: [] }],
      timeoutMs: timeoutMs,
      validateOnly: false,
    });
    clearTimeout(timer);
    const code = topics[0]?.errorCode;
    if (code === ErrorCode.NONE || code === ErrorCode.TOPIC_ALREADY_EXISTS) return;
    await sleep(retryMs);
  }
}

async function retry(attempt: () => Promise<void>): Promise<void> {
  const deadline = performance.now() + timeoutMs;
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

export function measureMemory(
  bench: Bench,
  systems: Systems,
  { idleMs, flush }: { idleMs: number; flush: string },
): Promise<BenchRow[]> {
  const what = `memory of the largest of ${brokers} brokers`;
  const heads = {
    idle: { name: `${what}, ${idleMs / 1_000} s after the start`, unit: "MiB", flush },
    load: { name: `${what}, under load (16 KiB, acks=all)`, unit: "MiB", flush },
  };
  return compareRows(bench, systems, heads, async (system) => {
    await using cluster = await startCold(system, flush, { brokers });
    await sleep(idleMs);
    const idle = largest([...cluster.pids().values()].map(residentMiBOf));
    const result = await produceOnce(bench, cluster, {
      batch: "16",
      replicas: brokers,
      partitions: 6,
      flush,
    });
    const { "MiB a broker": _, ...also } = costs(result);
    return { idle, load: largest(result.serverMiB, { "MB/s": megabytesPerSecond(result), ...also }) };
  });
}

function largest(mebibytes: readonly number[], also: Record<string, number> = {}): Measurement {
  return { value: Math.max(...mebibytes), also: { "smallest MiB": Math.min(...mebibytes), ...also } };
}
