// shell: admin calls about the committed offsets of groups: reading, setting and deleting them, and the lag,
// which is the distance to the end of the log.
import { lagOf } from "../../base/lag.ts";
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
import { type ShareDelivery, type ShareGroupOffset, totalDelivery } from "./share-delivery.ts";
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

interface GroupWithOffsets {
  readonly groupId: string;
  readonly group: GroupDescription | null;
  readonly committed: readonly (GroupOffset | ShareGroupOffset)[];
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
  const groups = groupIds.flatMap((groupId): GroupWithOffsets[] => {
    const committed = starts.get(groupId) ?? offsets.get(groupId)!;
    if (committed instanceof Error) throw committed;
    const group = descriptions.get(groupId)!;
    if (!(group instanceof Error)) return [{ groupId, group, committed }];
    if (!hasBrokerCode(group, "GROUP_ID_NOT_FOUND")) throw group;
    if (committed.length > 0) return [{ groupId, group: null, committed }];
    if (options.skipMissing === true) return [];
    throw group;
  });
  const topics = new Set(groups.flatMap(topicsOf));
  const partitions = await partitionsOf(calls, topics);
  const bounds = await logBoundsOf(calls, partitions);
  return groups.map((group) => {
    const lag = toLag(group, partitions, bounds);
    const shared = starts.get(group.groupId);
    return Array.isArray(shared) ? toShareLag(lag, shared) : lag;
  });
}

/** Only the broker knows how many records after the start offset are finished. */
function toShareLag(group: GroupLag, offsets: readonly ShareGroupOffset[]): GroupLag {
  const byPartition = new Map(offsets.map((row) => [topicPartitionKey(row), row]));
  const partitions = group.partitions.map((row): PartitionLag => {
    const {
      lag,
      waiting = null,
      held = null,
      delayed = null,
      deleted = null,
      failed = null,
      problem = null,
    } = byPartition.get(topicPartitionKey(row)) ?? {};
    return {
      ...row,
      lag: lag ?? -1,
      member: null,
      delivery: { waiting, held, delayed, failed, deleted, problem },
    };
  });
  const lag = offsets.reduce((sum, row) => sum + (row.lag ?? 0), 0);
  return { ...group, lag, partitions, delivery: totalDelivery(offsets) };
}

function topicsOf({ group, committed }: GroupWithOffsets): string[] {
  const topics = committed.map(({ topic }) => topic);
  for (const { subscribedTopics, assignment } of group?.members ?? []) {
    topics.push(...subscribedTopics, ...(assignment ?? []).map(({ topic }) => topic));
  }
  return topics;
}

/** The partitions of each topic; none when it does not exist. */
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
  return new Map(await Promise.all(found));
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
  const led = partitions.filter(hasLeader);
  const queriesAt = (timestamp: number) => led.map((partition) => ({ ...partition, timestamp }));
  const ends = queriesAt(listOffsetsAt.latest);
  const offsets = await calls.listOffsets([...queriesAt(listOffsetsAt.earliest), ...ends]);
  // Fetched after the end offsets, so that it is at least as high unless a transaction is open.
  const stable = await calls.listOffsets(ends, true);
  return new Map(
    led.map((partition, index) => {
      const end = offsets[led.length + index]!.offset;
      const start = offsets[index]!.offset;
      return [topicPartitionKey(partition), { start, stable: Math.min(stable[index]!.offset, end), end }];
    }),
  );
}

function toLag(
  state: GroupWithOffsets,
  topics: ReadonlyMap<string, readonly TopicPartition[]>,
  bounds: ReadonlyMap<string, LogBounds>,
): GroupLag {
  const { groupId, group } = state;
  const committed = new Map(state.committed.map((row) => [topicPartitionKey(row), row.offset]));
  const members = new Map<string, GroupMember>();
  for (const member of group?.members ?? []) {
    for (const partition of member.assignment ?? []) members.set(topicPartitionKey(partition), member);
  }
  const partitions = new Map<string, TopicPartition>();
  const ofTopics = topicsOf(state).flatMap((topic) => topics.get(topic) ?? []);
  for (const { topic, partition } of [...state.committed, ...ofTopics]) {
    partitions.set(topicPartitionKey({ topic, partition }), { topic, partition });
  }
  const rows = sortPartitions([...partitions.values()]).map(({ topic, partition }): PartitionLag => {
    const key = topicPartitionKey({ topic, partition });
    const offset = committed.get(key) ?? -1;
    const { start, stable, end } = bounds.get(key) ?? { start: -1, stable: -1, end: -1 };
    const member = toReader(members.get(key));
    const lag =
      lagOf({ offset, logStartOffset: start, highWatermark: end, isAssigned: member !== null }) ?? -1;
    return {
      topic,
      partition,
      committed: offset,
      logStartOffset: start,
      logEndOffset: end,
      lastStableOffset: stable,
      lag,
      member,
    };
  });
  const lag = rows.reduce((sum, row) => sum + Math.max(0, row.lag), 0);
  return { groupId, group, lag, partitions: rows };
}

function toReader(member: GroupMember | undefined): PartitionLag["member"] {
  if (member === undefined) return null;
  const { memberId, instanceId, clientId, host } = member;
  return { memberId, instanceId, clientId, host };
}
