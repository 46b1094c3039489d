// shell: the two clusters of a mirror, and lookups that work at both.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { AdminCalls, readAdminOptions } from "../../../client/admin/admin-calls.ts";
import { listOffsetsAt } from "../../../client/cluster/list-offsets.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { apis } from "../../../proto/kafka/apis.ts";

export interface MirrorEnds {
  readonly env: ClientEnv;
  readonly source: AdminCalls;
  readonly target: AdminCalls;
  /** Returns why the target cannot use this topic setting, or null. */
  whyNotSetting(name: string, value: string): string | null;
}

export interface ListedTopic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: number;
}

/** The caller must close its `cluster`. */
export function connectEnd(env: ClientEnv, connection: ConnectionConfig): AdminCalls {
  // Looking for a deleted topic must not create it again.
  const fixed = { allowAutoTopicCreation: false, apiTimeoutMs: 30_000 };
  return new AdminCalls(env, readAdminOptions({ clientId: "ottla-mirror", ...connection, ...fixed }));
}

export interface ClusterTopics {
  readonly clusterId: string;
  /** The brokers' "host:port". */
  readonly addresses: readonly string[];
  /** By name, without the internal ones. */
  readonly topics: ReadonlyMap<string, ListedTopic>;
  /** False if some groups have no coordinator, and so are missing from every list. */
  readonly listsAllGroups: boolean;
}

export async function clusterTopics(calls: AdminCalls): Promise<ClusterTopics> {
  const body = { topics: null, allowAutoTopicCreation: false };
  const response = await calls.retry("list topics", () => calls.cluster.toAny(apis.Metadata, body));
  const topics = new Map<string, ListedTopic>();
  for (const { name, topicId, partitions, isInternal } of response.topics)
    if (name !== null && !isInternal && partitions.length > 0)
      topics.set(name, { name, topicId, partitions: partitions.length });
  const offsets = response.topics.find(({ name }) => name === "__consumer_offsets")?.partitions ?? [];
  const listsAllGroups = offsets.every(({ leaderId }) => leaderId >= 0);
  const addresses = response.brokers.map(({ host, port }) => `${host}:${port}`);
  return { clusterId: response.clusterId ?? "", addresses, topics, listsAllGroups };
}

export function partitionsOf(topics: readonly Omit<ListedTopic, "topicId">[]): TopicPartition[] {
  return topics.flatMap(({ name: topic, partitions: length }) =>
    Array.from({ length }, (_, partition) => ({ topic, partition })),
  );
}

/** Makes the client know the leaders of these partitions. */
export async function findLeaders({ cluster }: AdminCalls, wanted: readonly TopicPartition[]): Promise<void> {
  for (const { topic } of wanted) cluster.track(topic);
  if (wanted.some(({ topic, partition }) => cluster.cache.partition(topic, partition) === null))
    await cluster.refreshedAtOnce();
}

/** The topics that have no offline partition. */
export async function onlineTopics<Topic extends ListedTopic>(
  calls: AdminCalls,
  topics: readonly Topic[],
): Promise<Topic[]> {
  await findLeaders(calls, partitionsOf(topics));
  return topics.filter(({ name }) =>
    calls.cluster.cache.topic(name)?.partitions.every(({ leader }) => leader >= 0),
  );
}

/** In the order of `wanted`. */
export async function offsetsOf(
  calls: AdminCalls,
  wanted: readonly TopicPartition[],
  place: "start" | "stable" | "end",
): Promise<number[]> {
  await findLeaders(calls, wanted);
  const timestamp = place === "start" ? listOffsetsAt.earliest : listOffsetsAt.latest;
  const queries = wanted.map(({ topic, partition }) => ({ topic, partition, timestamp }));
  return (await calls.listOffsets(queries, place === "stable")).map(({ offset }) => offset);
}

/** The sum over each topic's partitions, by name. */
export async function offsetSums(
  calls: AdminCalls,
  topics: readonly ListedTopic[],
  place: "start" | "end",
): Promise<Map<string, number>> {
  const wanted = partitionsOf(topics);
  const offsets = await offsetsOf(calls, wanted, place);
  const sums = new Map<string, number>();
  for (const [at, { topic }] of wanted.entries()) sums.set(topic, (sums.get(topic) ?? 0) + offsets[at]!);
  return sums;
}

/** For messages: "a, b, c and 7 more". */
export function someOf(names: readonly string[], count = 5): string {
  return names.slice(0, count).join(", ") + (names.length > count ? ` and ${names.length - count} more` : "");
}
