// shell: admin calls about the committed offsets of groups: reading, setting and deleting them, and the lag,
// which is the distance to the end of the log.
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { OffsetFetchResponse } from "../../proto/kafka/generated/messages.ts";
import { listOffsetsAt } from "../cluster/list-offsets.ts";
import { brokerError, ClientError, hasBrokerCode, hasClientCode } from "../errors.ts";
import { withoutMark } from "../group/start-mark.ts";
import { quote } from "../options/read-options.ts";
import { sortPartitions, type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { type CoordinatorRequest, checkId, onCoordinator, onCoordinators } from "./coordinator-requests.ts";
import { type GroupDescription, type GroupMember, shareGroupsIn, tryDescribeGroups } from "./group-calls.ts";
import { type GroupFacts, type LogEnds, lagRows, topicsOf, totalLag } from "./lag-rows.ts";
import { type ShareDelivery, totalDelivery } from "./share-delivery.ts";
import { tryListShareOffsets } from "./share-offsets.ts";

export interface GroupOffset extends TopicPartition {
  /** Offset of the next record that the group will read. */
  readonly offset: number;
  /** Leader epoch of the last record that was read; -1 if unknown. */
  readonly leaderEpoch: number;
  /** The string committed with the offset; usually empty. */
  readonly metadata: string;
}

export interface NewGroupOffset extends TopicPartition {
  readonly offset: number;
  readonly leaderEpoch?: number;
  readonly metadata?: string;
}

export interface PartitionLag extends TopicPartition {
  /** Offset of the next record that the group will read; -1 if none is committed. */
  readonly committed: number;
  /** -1 if the partition has no leader or does not exist. */
  readonly logStartOffset: number;
  /** -1 if the partition has no leader or does not exist. */
  readonly logEndOffset: number;
  /**
   * `readCommitted` consumers can read up to this offset: the start of the first open transaction, or else
   * `logEndOffset`. -1 if the partition has no leader or does not exist.
   */
  readonly lastStableOffset: number;
  /**
   * Number of offsets between the committed offset and the end of the log, excluding deleted records. 0 if
   * the committed offset is past the end. An assigned partition without a commit counts in full, although a
   * consumer that started at `"latest"` has less to read. -1 if the end is unknown, or if the partition has
   * neither a commit nor a member.
   */
  readonly lag: number;
  /** The member that reads the partition, if any. Null in share groups. */
  readonly member: Pick<GroupMember, "memberId" | "instanceId" | "clientId" | "host"> | null;
  /** Only in share groups, where `committed` is the start offset and `lag` counts unfinished records. */
  readonly delivery?: ShareDelivery;
}

export interface GroupLag {
  readonly groupId: string;
  /** Null if the group has only committed offsets. */
  readonly group: GroupDescription | null;
  /** Total lag of all partitions whose lag is known. */
  readonly lag: number;
  /**
   * The partitions whose lag is unknown at present, such as those without a leader. It is absent if there are
   * none; otherwise `lag` is only a lower bound.
   */
  readonly unavailable?: readonly TopicPartition[];
  /** Every partition of the topics that the group commits offsets for, subscribes to or is assigned. */
  readonly partitions: readonly PartitionLag[];
  /** Only for share groups: the totals of all partitions. */
  readonly delivery?: ShareDelivery;
}

/** OffsetFetch takes many groups (KIP-709). */
const manyGroupsSince = 8;
/** OffsetFetch can return all partitions without being given their names. */
const allPartitionsSince = 2;
/** OffsetFetch has `requireStable` (KIP-447). */
const requireStableSince = 7;

/** Sorted by topic and partition; empty if the group does not exist. */
export async function listGroupOffsets(
  calls: AdminCalls,
  groupId: string,
  options: { readonly requireStable?: boolean },
): Promise<GroupOffset[]> {
  const offsets = (await tryListOffsets(calls, [groupId], options)).get(groupId)!;
  if (offsets instanceof Error) throw offsets;
  return offsets;
}

/** Returns each group's offsets or error. With `keepsMarks`, the metadata is as the broker stores it. */
export async function tryListOffsets(
  calls: AdminCalls,
  groupIds: readonly string[],
  options: { readonly requireStable?: boolean; readonly keepsMarks?: boolean } = {},
): Promise<Map<string, GroupOffset[] | Error>> {
  const { requireStable = false, keepsMarks = false } = options;
  const query = { kind: "group", what: "list group offsets", ids: groupIds } as const;
  return await onCoordinators(calls, query, async (group) => {
    try {
      const groups = group.ids.map((groupId) => ({ groupId, topics: null }));
      const versions = { min: manyGroupsSince };
      const response = await group.send(apis.OffsetFetch, { groups, requireStable }, { versions });
      return new Map(response.groups.map((row) => [row.groupId, toOffsets(row.groupId, row, keepsMarks)]));
    } catch (error) {
      if (!hasClientCode(error, "UNSUPPORTED_BY_BROKER")) throw error;
      return await fetchOneByOne(group, requireStable, keepsMarks);
    }
  });
}

async function fetchOneByOne(
  { ids: groupIds, send }: CoordinatorRequest,
  requireStable: boolean,
  keepsMarks: boolean,
): Promise<Map<string, GroupOffset[] | Error>> {
  const results = new Map<string, GroupOffset[] | Error>();
  const versions = { min: requireStable ? requireStableSince : allPartitionsSince, max: manyGroupsSince - 1 };
  for (const groupId of groupIds) {
    const body = { groupId, topics: null };
    const withStable = requireStable ? { ...body, requireStable } : body;
    results.set(
      groupId,
      toOffsets(groupId, await send(apis.OffsetFetch, withStable, { versions }), keepsMarks),
    );
  }
  return results;
}

function toOffsets(
  groupId: string,
  group: Pick<OffsetFetchResponse, "errorCode" | "topics">,
  keepsMarks: boolean,
): GroupOffset[] | Error {
  const { errorCode, topics } = group;
  const what = `list the offsets of group ${groupId}`;
  if (errorCode !== ErrorCode.NONE) return brokerError(what, errorCode, group);
  const offsets: GroupOffset[] = [];
  for (const { name: topic, partitions } of topics) {
    for (const row of partitions) {
      const { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch } = row;
      if (row.errorCode !== ErrorCode.NONE)
        return brokerError(`${what} in ${topic}-${partition}`, row.errorCode, row);
      const metadata = keepsMarks ? (row.metadata ?? "") : withoutMark(row.metadata ?? "");
      if (offset >= 0) offsets.push({ topic, partition, offset, leaderEpoch, metadata });
    }
  }
  return sortPartitions(offsets);
}

/** With `copiedTo`, for a mirror: the topics must have these ids, and -1 removes an offset. */
export async function alterGroupOffsets(
  calls: AdminCalls,
  groupId: string,
  offsets: readonly NewGroupOffset[],
  copiedTo?: ReadonlyMap<string, string | undefined>,
): Promise<void> {
  checkId("group", "alter group offsets", groupId);
  const what = `alter the offsets of group ${groupId}`;
  for (const { topic, partition, offset } of offsets) {
    if (Number.isSafeInteger(offset) && offset >= (copiedTo ? -1 : 0)) continue;
    const text = `${what}: the offset of ${topic}-${partition} is ${quote(offset)}`;
    throw new ClientError("INVALID_OPTION", `${text}; it should be a whole number of 0 or more`);
  }
  if (offsets.length === 0) return;
  const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([name, rows]) => ({
    name,
    topicId: copiedTo?.get(name),
    partitions: rows.map(({ partition, offset, leaderEpoch = -1, metadata = "" }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      committedMetadata: metadata,
    })),
  }));
  // Generation -1 and no member id: a commit from outside the group.
  const body = { groupId, generationIdOrMemberEpoch: -1, memberId: "", topics };
  await onCoordinator(calls, { kind: "group", what, id: groupId }, async ({ send }) => {
    const response = await send(apis.OffsetCommit, body, { versions: { min: 2 } });
    return refusalIn(what, response.topics, offsets.length);
  });
}

/** Partitions without a committed offset are ignored. */
export async function deleteGroupOffsets(
  calls: AdminCalls,
  groupId: string,
  partitions: readonly TopicPartition[],
): Promise<void> {
  checkId("group", "delete group offsets", groupId);
  const what = `delete offsets of group ${groupId}`;
  if (partitions.length === 0) return;
  const topics = [...Map.groupBy(partitions, ({ topic }) => topic)].map(([name, rows]) => ({
    name,
    partitions: rows.map(({ partition }) => ({ partitionIndex: partition })),
  }));
  await onCoordinator(calls, { kind: "group", what, id: groupId }, async ({ send }) => {
    const response = await send(apis.OffsetDelete, { groupId, topics });
    if (response.errorCode !== ErrorCode.NONE) return brokerError(what, response.errorCode, response);
    return refusalIn(what, response.topics, partitions.length);
  });
}

interface TopicResult {
  readonly name: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[];
}

/** Describes the first rejected partition and counts the others; null if none was rejected. */
function refusalIn(what: string, topics: readonly TopicResult[], requested: number): Error | null {
  const refused = topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ errorCode }) => errorCode !== ErrorCode.NONE)
      .map((row) => ({ partition: `${name}-${row.partitionIndex}`, errorCode: row.errorCode, row })),
  );
  const first = refused[0];
  if (first === undefined) return null;
  const { partition, errorCode } = first;
  if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.REBALANCE_IN_PROGRESS) {
    // A group with members accepts commits only from them.
    const { errorName } = brokerError(what, errorCode);
    const text = "it has active members; stop them first";
    return new BrokerError("NON_EMPTY_GROUP", `${what}: ${text} (the broker returned ${errorName})`);
  }
  const succeeded = requested - refused.length;
  const others = refused.length === 1 ? "" : ` (and ${refused.length - 1} more)`;
  const rest = succeeded === 0 ? "" : `; ${succeeded} other partitions succeeded`;
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
    const text = `${what}: the cluster does not have ${partition}${others}${rest}`;
    return new ClientError("UNKNOWN_TOPIC", text);
  }
  const error = brokerError(`${what}: ${partition}${others}`, errorCode, first.row);
  return new BrokerError(error.errorName, `${error.message}${rest}`);
}

export interface DescribedGroupFacts extends GroupFacts {
  readonly description: GroupDescription | Error;
}

interface LogBounds {
  readonly start: number;
  readonly stable: number;
  readonly end: number;
}

/**
 * In the order of the ids. Rejects with BrokerError GROUP_ID_NOT_FOUND when a group does not exist; with
 * `skipMissing` it is left out.
 */
export async function groupLags(
  calls: AdminCalls,
  groupIds: readonly string[],
  options: { readonly skipMissing?: boolean } = {},
): Promise<GroupLag[]> {
  const [descriptions, offsets] = await Promise.all([
    tryDescribeGroups(calls, groupIds),
    tryListOffsets(calls, groupIds),
  ]);
  const starts = await tryListShareOffsets(calls, shareGroupsIn(descriptions));
  const groups = groupIds.flatMap((groupId): DescribedGroupFacts[] => {
    const shared = starts.get(groupId);
    const committed = shared ?? offsets.get(groupId)!;
    if (committed instanceof Error) throw committed;
    const description = descriptions.get(groupId)!;
    const facts = { groupId, description, offsets: committed, ...(Array.isArray(shared) && { shared }) };
    if (!(description instanceof Error)) return [facts];
    if (!hasBrokerCode(description, "GROUP_ID_NOT_FOUND")) throw description;
    if (committed.length > 0) return [facts];
    if (options.skipMissing === true) return [];
    throw description;
  });
  const partitions = await partitionsOf(calls, new Set(groups.flatMap(topicsOf)));
  const bounds = await logBoundsOf(calls, partitions);
  const endsOf = (one: TopicPartition) => {
    const { start = null, end = null } = bounds.get(topicPartitionKey(one)) ?? {};
    return { partition: one.partition, start, end };
  };
  const logs = new Map([...partitions].map(([topic, all]) => [topic, { partitions: all.map(endsOf) }]));
  return groups.map((group) => toGroupLag(group, logs, (one) => bounds.get(topicPartitionKey(one))?.stable));
}

const unknownDelivery: ShareDelivery = {
  waiting: null,
  held: null,
  delayed: null,
  failed: null,
  deleted: null,
  problem: null,
};

/** `stableOf` returns a partition's last stable offset, if it is known. */
export function toGroupLag(
  facts: DescribedGroupFacts,
  logs: LogEnds,
  stableOf: (partition: TopicPartition) => number | undefined = () => undefined,
): GroupLag {
  const { groupId, description, shared } = facts;
  const group = description instanceof Error ? null : description;
  const members = new Map(group?.members.map((member) => [member.memberId, member]));
  const rows = lagRows(facts, logs);
  const partitions = rows.map(
    (row): PartitionLag => ({
      topic: row.topic,
      partition: row.partition,
      committed: row.committed ?? -1,
      logStartOffset: row.start ?? -1,
      logEndOffset: row.end ?? -1,
      lastStableOffset: stableOf(row) ?? row.end ?? -1,
      lag: row.lag ?? -1,
      member: toReader(row.memberId === null ? undefined : members.get(row.memberId)),
      ...(shared && { delivery: row.delivery ?? unknownDelivery }),
    }),
  );
  const unavailable = rows
    .filter(({ gap }) => gap === "unknown")
    .map(({ topic, partition }) => ({ topic, partition }));
  return {
    groupId,
    group,
    lag: totalLag(facts, rows).lag ?? 0,
    ...(unavailable.length > 0 && { unavailable }),
    partitions,
    ...(shared && { delivery: totalDelivery(shared) }),
  };
}

/** The partitions of each topic that exists. */
async function partitionsOf(
  calls: AdminCalls,
  topics: ReadonlySet<string>,
): Promise<Map<string, TopicPartition[]>> {
  const { cluster } = calls;
  const wait = { timeoutMs: calls.settings.apiTimeoutMs, unknownTopicMs: 0 };
  // Cached topics may have been deleted or have more partitions.
  if ([...topics].some((name) => cluster.cache.topic(name) !== null)) await cluster.refreshed();
  const found = [...topics].map(async (topic): Promise<[string, TopicPartition[]]> => {
    try {
      const info = await cluster.topic(topic, wait);
      const isDeleted = cluster.cache.errorOf(topic) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
      return [topic, isDeleted ? [] : info.partitions.map(({ partition }) => ({ topic, partition }))];
    } catch (error) {
      if (hasClientCode(error, "UNKNOWN_TOPIC")) return [topic, []];
      throw error;
    }
  });
  return new Map((await Promise.all(found)).filter(([, partitions]) => partitions.length > 0));
}

/** Keyed by partition. Omits partitions without a leader. */
async function logBoundsOf(
  calls: AdminCalls,
  topics: ReadonlyMap<string, readonly TopicPartition[]>,
): Promise<Map<string, LogBounds>> {
  const { cluster } = calls;
  const partitions = [...topics.values()].flat();
  const hasLeader = ({ topic, partition }: TopicPartition): boolean =>
    (cluster.cache.partition(topic, partition)?.leader ?? -1) >= 0;
  // The cached metadata may be old.
  if (!partitions.every(hasLeader)) await cluster.refreshed();
  const queriesAt = (timestamp: number) => partitions.map((partition) => ({ ...partition, timestamp }));
  const ends = queriesAt(listOffsetsAt.latest);
  const offsets = await calls.listOffsets([...queriesAt(listOffsetsAt.earliest), ...ends], false, true);
  // Fetched after the end offsets, so that it is at least as high unless a transaction is open.
  const stableEnds = await calls.listOffsets(ends, true, true);
  const bounds = new Map<string, LogBounds>();
  for (const [index, partition] of partitions.entries()) {
    const start = offsets[index]!.offset;
    const end = offsets[partitions.length + index]!.offset;
    const stable = Math.min(stableEnds[index]!.offset, end);
    if (start >= 0 && stable >= 0) bounds.set(topicPartitionKey(partition), { start, stable, end });
  }
  return bounds;
}

function toReader(member: GroupMember | undefined): PartitionLag["member"] {
  if (member === undefined) return null;
  const { memberId, instanceId, clientId, host } = member;
  return { memberId, instanceId, clientId, host };
}
