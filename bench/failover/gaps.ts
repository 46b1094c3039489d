// adapter: measures the longest time without an acknowledgement while a broker fails.
import { setTimeout as sleep } from "node:timers/promises";
import type { Admin } from "../../client/index.ts";
import { until } from "../interruption.ts";
import { type PartitionNow, PartitionWatch } from "../load/leaders.ts";
import type { ProduceLoad } from "../load/load-spec.ts";
import { OneWriter } from "../load/one-writer.ts";
import { startLoad } from "../load/run-load.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { benchTopicSettings, inSync } from "../topics.ts";

const writesBefore = 100;
const writesAfter = 50;
const giveUpMs = 60_000;

/**
 * Measures from just before the failure until the partition has moved away from the failed broker and
 * accepts records.
 */
export async function gapWhile(
  connection: BenchConnection,
  topic: string,
  victim: number,
  strike: () => Promise<void>,
): Promise<number> {
  const writer = new OneWriter(connection, topic);
  const watch = new PartitionWatch(connection, topic);
  try {
    return await gapOf({ writer, watch, victim, strike });
  } finally {
    await writer.stop();
    watch.close();
  }
}

/** The same for a writer that is already running and continues afterwards. */
export async function gapOf(options: {
  writer: OneWriter;
  watch: PartitionWatch;
  victim: number;
  strike: () => Promise<void>;
  signal?: AbortSignal;
}): Promise<number> {
  const { writer, watch, victim, strike, signal } = options;
  await writes(writer, writesBefore, signal);
  writer.gaps.begin();
  // If this rejects early, the error is reported where the promise is awaited below.
  const struck = strike();
  struck.catch(() => undefined);
  const isWithout = ({ leaderId, inSync }: PartitionNow): boolean =>
    leaderId !== victim && !inSync.includes(victim);
  const isOut = async (): Promise<boolean> => (await watch.look(isWithout)) !== null;
  await until(`broker ${victim} is out of the in-sync set`, giveUpMs, isOut, signal);
  await writes(writer, writesAfter, signal);
  await struck;
  return writer.gaps.longestMs;
}

/** Waits until this many more records are acknowledged. */
export async function writes(writer: OneWriter, count: number, signal?: AbortSignal): Promise<void> {
  const wanted = writer.gaps.acknowledged + count;
  await until(
    `${count} writes are acknowledged`,
    giveUpMs,
    async () => writer.gaps.acknowledged >= wanted,
    signal,
  );
}

/** The load of `bench steady` with its defaults. */
const heavy = { recordsPerBatch: 64, valueBytes: 1_000, connections: 12, connectionsPerLeader: 12, depth: 5 };
export const heavyTopic = { partitions: 6, replicas: 3, flush: "os", keptBytes: 2 ** 32 };
/** Time from the start of the measurement until the failure. */
const beforeMs = 1_000;
/** Longer than the session timeout of a broker in both systems. */
const measureMs = 15_000;

/** The longest time in which one partition of the topic acknowledged nothing. */
export async function gapUnderLoad(
  connection: BenchConnection,
  topic: string,
  warmupMs: number,
  strike: () => Promise<void>,
): Promise<number> {
  const spec: ProduceLoad = {
    kind: "produce",
    connection,
    topic,
    acks: -1,
    serverPids: [],
    ...heavy,
    warmupMs,
    measureMs,
    requestsPerSecond: null,
    requestsMax: null,
    isEachOnce: false,
    isRetrying: true,
  };
  const began = Promise.withResolvers<void>();
  const load = startLoad(spec, ({ news }) => void (news === "began" && began.resolve()));
  try {
    await Promise.race([began.promise, load.result]);
    await sleep(beforeMs);
    await strike();
    return (await load.result).partitionSilenceMs;
  } finally {
    await load.stop();
  }
}

const steadyMs = 120_000;
/** Kafka's active controller writes an entry of its own from time to time. */
const entriesBehindMax = 10;

/**
 * Waits until the first broker of each node is registered and all controllers are up to date; resolves with
 * the id of the active controller.
 */
export async function steadyController(admin: Admin, nodes: number, signal?: AbortSignal): Promise<number> {
  let controller = -1;
  const isSteady = async (): Promise<boolean> => {
    const { brokers: alive } = await admin.describeCluster();
    const { leaderId, voters } = await admin.describeQuorum();
    const end = Math.max(...voters.map(({ logEndOffset }) => logEndOffset));
    controller = leaderId;
    const isUpToDate = voters.every(
      ({ logEndOffset }) => logEndOffset >= 0 && end - logEndOffset < entriesBehindMax,
    );
    const firstBrokers = alive.filter(({ parentId }) => parentId === undefined);
    return firstBrokers.length === nodes && voters.length === nodes && leaderId >= 0 && isUpToDate;
  };
  await until("all brokers and controllers are up", steadyMs, isSteady, signal);
  return controller;
}

/**
 * Creates a topic with one partition, with the given leader and replicas, and waits until all are in sync.
 */
export async function placeTopic(
  admin: Admin,
  system: string,
  topic: string,
  replicas: readonly number[],
): Promise<void> {
  const shape = { partitions: 1, replicas: replicas.length, flush: "os" };
  const configs = benchTopicSettings(system, shape);
  await admin.createTopics([{ name: topic, replicaAssignments: [replicas], configs }]);
  await inSync(admin, topic, shape);
  const [found] = await admin.describeTopics([topic]);
  const leader = found?.partitions[0]?.leader;
  if (leader === replicas[0]) return;
  throw new Error(`broker ${leader} leads ${topic}; it should be broker ${replicas[0]}`);
}
