// shell: collects what a reset of a group's offsets needs: whether the group has members, its committed
// offsets, the log start and log end offsets, and offsets by time.
import type { AdminClient } from "../../../client/admin/admin.ts";
import type { GroupType } from "../../../client/admin/group-calls.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { planReset, type ResetRow, type ResetTarget, type TopicPartitions } from "./plan.ts";

type GroupAdmin = Pick<
  AdminClient,
  | "describeGroups"
  | "listGroupOffsets"
  | "describeTopics"
  | "listTopics"
  | "listOffsets"
  | "listShareGroupOffsets"
>;

/** The state of the group or its topics rules out the reset. */
export class ResetRefused extends Error {
  override readonly name = "ResetRefused";
}

/** What to reset, and to which offsets. */
export interface ResetRequest {
  readonly target: ResetTarget;
  /** Null for all topics in which the group has committed offsets. */
  readonly topics: readonly TopicPartitions[] | null;
  /** Offsets from a file, by partition. */
  readonly offsets: ReadonlyMap<string, number>;
}

export const partitionKey = ({ topic, partition }: TopicPartition): string => `${topic} ${partition}`;

/**
 * Rejects with ResetRefused if the group has members, whose next commit would overwrite the new offsets.
 * Returns its type, or null if it does not exist.
 */
export async function refuseLive(admin: GroupAdmin, group: string): Promise<GroupType | null> {
  const [found] = await admin.describeGroups([group]).catch((error: unknown) => {
    if (error instanceof Error && "errorName" in error && error.errorName === "GROUP_ID_NOT_FOUND") return [];
    throw error;
  });
  if (found === undefined) return null;
  if (found.state === "Empty" || found.state === "Dead") return found.type;
  const who = found.members.length === 1 ? "1 member" : `${found.members.length} members`;
  throw new ResetRefused(`group ${group} is ${found.state} with ${who}: stop them first, then reset it`);
}

export const shareResetWarning =
  "all records from the new offsets on will be delivered, even those that this share group has finished";

/** The committed offsets, or the start offsets of a share group, which can be -1. */
export async function currentOffsets(
  admin: GroupAdmin,
  group: string,
  isShare: boolean,
): Promise<(TopicPartition & { readonly offset: number })[]> {
  if (!isShare) return await admin.listGroupOffsets(group);
  return (await admin.listShareGroupOffsets(group)).map(({ topic, partition, offset, problem }) => {
    if (offset === null) throw new ResetRefused(`group ${group}, ${topic}-${partition}: ${problem}`);
    return { topic, partition, offset };
  });
}

/** The plan of the reset. Rejects with ResetRefused, or with ClientError UNKNOWN_TOPIC. */
export async function lookUpReset(
  admin: GroupAdmin,
  group: string,
  request: ResetRequest,
  isShare = false,
): Promise<ResetRow[]> {
  const { target, offsets } = request;
  const all = await currentOffsets(admin, group, isShare);
  const committed = new Map(all.map((row) => [partitionKey(row), row.offset]));
  const { topics, gone } =
    request.topics === null ? await committedTopics(admin, group, all) : { topics: request.topics, gone: [] };
  const partitions = await listPartitions(admin, topics);
  const names = [...new Set(partitions.map(({ topic }) => topic))];
  const lookUp = async (at: "earliest" | "latest" | { timestamp: number }): Promise<Map<string, number>> => {
    const found = await Promise.all(names.map((topic) => admin.listOffsets({ topic, at })));
    return new Map(found.flat().map((row) => [partitionKey(row), row.offset]));
  };
  const [starts, ends, times] = await Promise.all([
    lookUp("earliest"),
    lookUp("latest"),
    target.kind === "time" ? lookUp({ timestamp: target.timestamp }) : offsets,
  ]);
  const facts = partitions.map((one) => ({
    ...one,
    committed: committed.get(partitionKey(one)) ?? -1,
    logStart: starts.get(partitionKey(one))!,
    logEnd: ends.get(partitionKey(one))!,
    found: times.get(partitionKey(one)) ?? -1,
  }));
  return [...planReset(target, facts), ...gone];
}

/** Offsets in deleted topics stay as they are, and the rows say so. */
async function committedTopics(
  admin: GroupAdmin,
  group: string,
  committed: readonly (TopicPartition & { readonly offset: number })[],
): Promise<{ topics: TopicPartitions[]; gone: ResetRow[] }> {
  if (committed.length === 0)
    throw new ResetRefused(`group ${group} has no committed offsets; specify topics with --topic`);
  const known = new Set((await admin.listTopics({ internal: true })).map(({ name }) => name));
  const topics = [...new Set(committed.map(({ topic }) => topic))].filter((topic) => known.has(topic));
  const gone = committed.filter(({ topic }) => !known.has(topic));
  const left = { new: null, difference: null, note: "the topic is not there any more: left alone" };
  return {
    topics: topics.map((topic) => ({ topic, partitions: null })),
    gone: gone.map(({ topic, partition, offset: now }) => ({ topic, partition, now, ...left })),
  };
}

/**
 * The partitions by topic in the given order, each once. Rejects with ClientError UNKNOWN_TOPIC, or with
 * ResetRefused if a topic does not have the partition.
 */
export async function listPartitions(
  admin: Pick<AdminClient, "describeTopics">,
  named: readonly TopicPartitions[],
): Promise<TopicPartition[]> {
  const found = new Map<string, TopicPartition>();
  const topics = await admin.describeTopics([...new Set(named.map(({ topic }) => topic))]);
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]));
  for (const { topic, partitions } of named) {
    const count = counts.get(topic)!;
    for (const partition of partitions ?? Array.from({ length: count }, (_, index) => index)) {
      if (partition >= count)
        throw new ResetRefused(`topic ${topic} has partitions 0 to ${count - 1}, not ${partition}`);
      found.set(`${topic} ${partition}`, { topic, partition });
    }
  }
  const order = [...counts.keys()];
  return [...found.values()].sort(
    (one, other) => order.indexOf(one.topic) - order.indexOf(other.topic) || one.partition - other.partition,
  );
}
