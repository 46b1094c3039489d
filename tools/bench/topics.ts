// Topics for measurements. Each is created, has leaders and in-sync replicas before the clock
// starts, and is deleted afterwards.
import { randomInt } from "node:crypto";
import { readdirSync } from "node:fs";
import { Admin } from "../../client/index.ts";
import { BrokerError } from "../../proto/errors.ts";
import { createTopic as createInSync, type TopicShape, topicConfigs } from "../operations/canary/failover.ts";
import { interruption, toBeRemoved, until } from "./interruption.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";

const goneMs = 30_000;
/** Starts anywhere, because containers share pids, and a topic of the same name would be deleted. */
let topicCount = randomInt(1e9);

export interface BenchTopic extends TopicShape {
  flush: string;
  /** Approximate size to keep of each replica; older segments are deleted. */
  keptBytes?: number;
}

const segmentBytesLeast = 2 ** 20;
const segmentBytesMost = 2 ** 30;

/** Settings of a topic that mean the same in both systems. `durable` flushes after every message in Kafka. */
export function benchTopicSettings(system: string, shape: BenchTopic): Record<string, string> {
  return {
    ...topicConfigs(shape.replicas),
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
  return await withDeleted(cluster, async (topic, admin) => {
    await createTopic(admin, cluster.name, topic, shape);
    return await work(topic, admin);
  });
}

/** Gives `work` a new topic name, and deletes that topic afterwards. */
export async function withDeleted<Result>(
  cluster: BenchCluster,
  work: (topic: string, admin: Admin) => Promise<Result>,
): Promise<Result> {
  await using admin = new Admin(cluster.connection);
  const topic = `bench-${process.pid}-${++topicCount}`;
  const isLeftRunning = cluster.dataFolder === null;
  const removed = isLeftRunning
    ? toBeRemoved(`topic ${topic} at ${cluster.connection.bootstrap}`)
    : () => undefined;
  try {
    return await work(topic, admin);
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

export function createTopic(admin: Admin, system: string, topic: string, shape: BenchTopic): Promise<void> {
  return createInSync(admin, topic, { ...shape, configs: benchTopicSettings(system, shape) }, interruption);
}
