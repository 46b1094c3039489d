// adapter: topics for measurements. Each is created, has leaders and in-sync replicas before the clock
// starts, and is deleted afterwards.
import { readdirSync } from "node:fs";
import { Admin } from "../client/index.ts";
import { createTopicIfMissing } from "../client/shells.ts";
import { BrokerError } from "../proto/errors.ts";
import { toBeRemoved, until } from "./interruption.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";

const readyMs = 120_000;
const goneMs = 30_000;
let topicCount = 0;

export interface BenchTopic {
  partitions: number;
  replicas: number;
  flush: string;
  /** Approximate size to keep of each replica; older segments are deleted. */
  keptBytes?: number;
}

const segmentBytesLeast = 2 ** 20;
const segmentBytesMost = 2 ** 30;

/** Settings of a topic that mean the same in both systems. `durable` flushes after every message in Kafka. */
export function benchTopicSettings(system: string, shape: BenchTopic): Record<string, string> {
  return {
    "min.insync.replicas": String(Math.min(2, shape.replicas)),
    "file.delete.delay.ms": "1000",
    ...(system === "kafka" && shape.flush === "durable" ? { "flush.messages": "1" } : {}),
    ...(shape.keptBytes === undefined ? {} : retention(shape.keptBytes / shape.partitions)),
  };
}

/** Keeps the segment that is being written, and the same amount before it. */
function retention(bytes: number): Record<string, string> {
  const segment = Math.round(Math.min(segmentBytesMost, Math.max(segmentBytesLeast, bytes / 2)));
  return { "segment.bytes": String(segment), "retention.bytes": String(segment) };
}

export async function withTopic<Result>(
  cluster: BenchCluster,
  shape: BenchTopic,
  work: (topic: string, admin: Admin) => Promise<Result>,
): Promise<Result> {
  await using admin = new Admin(cluster.connection);
  return await withDeleted(cluster, admin, async (topic) => {
    await createTopic(admin, cluster.system, topic, shape);
    return await work(topic, admin);
  });
}

/** Gives `work` a new topic name, and deletes that topic afterwards. */
export async function withDeleted<Result>(
  cluster: BenchCluster,
  admin: Admin,
  work: (topic: string) => Promise<Result>,
): Promise<Result> {
  const topic = `bench-${process.pid}-${++topicCount}`;
  const isLeftRunning = cluster.dataFolder === null;
  const removed = isLeftRunning
    ? toBeRemoved(`topic ${topic} at ${cluster.connection.bootstrap}`)
    : () => undefined;
  try {
    return await work(topic);
  } finally {
    if (await isDeleted(admin, topic)) removed();
    await gone(cluster, topic).catch(() => undefined);
  }
}

async function isDeleted(admin: Admin, topic: string): Promise<boolean> {
  try {
    await admin.deleteTopics([topic]);
    return true;
  } catch (error) {
    // The topic was never created, or a repeated request has already deleted it.
    return error instanceof BrokerError && error.errorName === "UNKNOWN_TOPIC_OR_PARTITION";
  }
}

/** Waits until all files of the topic are deleted, so that the next measurement is not affected. */
async function gone({ dataFolder }: BenchCluster, topic: string): Promise<void> {
  if (dataFolder === null) return;
  await until(`${topic} is gone`, goneMs, async () =>
    readdirSync(dataFolder, { recursive: true, encoding: "utf8" }).every((name) => !name.includes(topic)),
  );
}

export async function createTopic(
  admin: Admin,
  system: string,
  topic: string,
  shape: BenchTopic,
): Promise<void> {
  const { partitions, replicas: replicationFactor } = shape;
  const configs = benchTopicSettings(system, shape);
  // The name is new, but the topic may exist if a broker forwarded the request twice.
  await createTopicIfMissing(admin, { name: topic, partitions, replicationFactor, configs });
  await inSync(admin, topic, shape);
}

/** Waits until every partition has a leader and all its replicas are in sync. */
export async function inSync(
  admin: Admin,
  topic: string,
  { partitions: wanted, replicas }: { partitions: number; replicas: number },
  signal?: AbortSignal,
): Promise<void> {
  const isInSync = async (): Promise<boolean> => {
    const [found] = await admin.describeTopics([topic]);
    const all = found?.partitions ?? [];
    return all.length === wanted && all.every(({ leader, isr }) => leader >= 0 && isr.length === replicas);
  };
  await until(`${topic} has leaders and all replicas in sync`, readyMs, isInSync, signal);
}
