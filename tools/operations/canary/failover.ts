// adapter: the steps of a measured failover, which `ottla failover` and `ottla bench` share: waiting for
// a steady cluster, placing a topic, and timing the gap in writes.
import { setTimeout as sleep } from "node:timers/promises";
import { isRefusal } from "../../../client/errors.ts";
import { type Admin, BrokerError } from "../../../client/index.ts";
import { createTopicIfMissing } from "../../../client/shells.ts";
import type { OneWriter } from "./one-writer.ts";
import type { PartitionState, PartitionWatch } from "./partition-watch.ts";

const writesBefore = 100;
const writesAfter = 50;
const timeoutMs = 60_000;

/**
 * Calls `strike` while the writer runs. Resolves with the writer's longest gap from just before that until
 * the partition has moved away from the failed broker and accepts records again.
 */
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
  const isWithout = ({ leaderId, inSync }: PartitionState): boolean =>
    leaderId !== victim && !inSync.includes(victim);
  const isOut = async (): Promise<boolean> => (await watch.poll(isWithout)) !== null;
  await pollUntil(`broker ${victim} is out of the ISR`, timeoutMs, isOut, signal);
  await writes(writer, writesAfter, signal);
  await struck;
  return writer.gaps.longestMs;
}

/** Waits until this many more records are acknowledged. */
export async function writes(writer: OneWriter, count: number, signal?: AbortSignal): Promise<void> {
  const wanted = writer.gaps.acknowledged + count;
  await pollUntil(
    `${count} writes are acknowledged`,
    timeoutMs,
    async () => writer.gaps.acknowledged >= wanted,
    signal,
  );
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
    // Nodes beyond the third need not be controllers.
    return (
      firstBrokers.length === nodes && voters.length >= Math.min(nodes, 3) && leaderId >= 0 && isUpToDate
    );
  };
  await pollUntil("all brokers and controllers are up", steadyMs, isSteady, signal);
  return controller;
}

/** The files of a deleted topic are removed soon, so that this does not disturb a later measurement. */
export function topicConfigs(replicas: number): Record<string, string> {
  return { "min.insync.replicas": String(Math.min(2, replicas)), "file.delete.delay.ms": "1000" };
}

export interface TopicShape {
  partitions: number;
  replicas: number;
}

/** Creates a topic for a measurement, and waits until all its replicas are in sync. */
export async function createTopic(
  admin: Admin,
  name: string,
  shape: TopicShape & { configs?: Record<string, string> },
  signal?: AbortSignal,
): Promise<void> {
  const { partitions, replicas } = shape;
  const configs = { ...topicConfigs(replicas), ...shape.configs };
  // The name is new, but the topic may exist if a broker forwarded the request twice.
  await createTopicIfMissing(admin, { name, partitions, replicationFactor: replicas, configs });
  await inSync(admin, name, shape, signal);
}

/** The same for a single partition on these replicas, of which the first must be the leader. */
export async function placeTopic(
  admin: Admin,
  name: string,
  replicas: readonly number[],
  signal?: AbortSignal,
): Promise<void> {
  await admin.createTopics([
    { name, replicaAssignments: [replicas], configs: topicConfigs(replicas.length) },
  ]);
  await inSync(admin, name, { partitions: 1, replicas: replicas.length }, signal);
  const [found] = await admin.describeTopics([name]);
  const leader = found?.partitions[0]?.leader;
  if (leader !== replicas[0])
    throw new Error(`broker ${leader} leads ${name}; it should be broker ${replicas[0]}`);
}

/** Whether every partition has a leader, and this many replicas in its ISR. */
export async function isInSync(admin: Admin, topic: string, shape: TopicShape): Promise<boolean> {
  const [found] = await admin.describeTopics([topic]);
  const ready = found?.partitions.filter(({ leader, isr }) => leader >= 0 && isr.length === shape.replicas);
  return ready?.length === shape.partitions;
}

export function inSync(admin: Admin, topic: string, shape: TopicShape, signal?: AbortSignal): Promise<void> {
  const what = `${topic} has leaders and all replicas in sync`;
  return pollUntil(what, steadyMs, () => isInSync(admin, topic, shape), signal);
}

/**
 * Polls `check` until it returns true; an error counts as false. Rejects on timeout or denial, or with the
 * reason of `signal` when it aborts.
 */
export async function pollUntil(
  what: string,
  withinMs: number,
  check: () => Promise<boolean>,
  signal?: AbortSignal,
): Promise<void> {
  const deadline = performance.now() + withinMs;
  let last = "";
  for (;;) {
    signal?.throwIfAborted();
    try {
      if (await check()) return;
      last = "still false";
    } catch (error) {
      if (isDenied(error) || isRefusal(error)) throw error;
      last = error instanceof Error ? error.message : String(error);
    }
    if (performance.now() > deadline)
      throw new Error(`timed out after ${withinMs} ms waiting until ${what} (${last})`);
    await sleep(20);
  }
}

export function isDenied(error: unknown): error is BrokerError {
  return error instanceof BrokerError && error.errorName.endsWith("AUTHORIZATION_FAILED");
}
