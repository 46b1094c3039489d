// shell: OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete.
//
// Sources: kafka-protocol OffsetCommit, OffsetFetch, OffsetDelete; KIP-447 (stable offsets), KIP-709 (many
// groups in one request), KIP-496.
import { type Uuid, zeroUuid } from "../../../base/uuid.ts";
import type { OffsetResults } from "../../../cluster/coordinator/offsets/offsets.ts";
import { coordinatorPartition } from "../../../cluster/coordinator/shard/coordinator-topic.ts";
import { findTopic } from "../../../cluster/metadata/image.ts";
import { offsetsTopic } from "../../../cluster/metadata/internal-topics.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode, type ErrorName, errorName } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { BrokerDeps, ClientPartition } from "../deps.ts";
import { offsetsPartitionOf, validateGroupId, validateTransactionalId } from "../find-coordinator.ts";
import { expectedError } from "../lookups.ts";

export async function handleOffsetCommit(
  deps: BrokerDeps,
  request: RequestOf<"OffsetCommit">,
  { apiVersion, connection }: RequestContext,
): Promise<ResponseOf<"OffsetCommit">> {
  const { groupId, topics } = request;
  validateGroupId(groupId);
  const shard = deps.groups.shardFor(groupId);
  shard.refuseShareGroup(groupId);
  shard.crashes.heard(groupId, { memberId: request.memberId, kind: "other" }, connection);
  const { present, refused } = checkTopics(deps, topics);
  const results = await shard.offsets.commit(groupId, {
    generation: request.generationIdOrMemberEpoch,
    memberId: request.memberId,
    groupInstanceId: request.groupInstanceId,
    apiVersion,
    retentionTimeMs: request.retentionTimeMs,
    topics: present,
  });
  return { throttleTimeMs: 0, topics: withAllPartitions(topics, [...results, ...refused]) };
}

/**
 * Commits offsets in a transaction: they take effect when it is committed. From version 5 on, this adds the
 * group's partition of __consumer_offsets to the transaction; before, it only checks it (KIP-890).
 */
export async function handleTxnOffsetCommit(
  deps: BrokerDeps,
  request: RequestOf<"TxnOffsetCommit">,
  context: RequestContext,
): Promise<ResponseOf<"TxnOffsetCommit">> {
  const { apiVersion } = context;
  const { groupId, topics, transactionalId, producerId, producerEpoch } = request;
  validateGroupId(groupId);
  validateTransactionalId(transactionalId);
  const producer = { producerId, producerEpoch };
  const shard = deps.groups.shardFor(groupId);
  shard.refuseShareGroup(groupId);
  const { offsets } = shard;
  const commit = {
    generation: request.generationId,
    memberId: request.memberId,
    groupInstanceId: request.groupInstanceId,
    apiVersion,
    retentionTimeMs: -1,
  };
  try {
    const guard = offsets.guardTransaction(producer);
    if (guard !== null) {
      const partition = await offsetsPartitionOf(deps, groupId, context);
      const partitions = [{ topic: offsetsTopic, partition }];
      const verifyOnly = apiVersion < firstTxnVersionThatAdds;
      const toConfirm = { transactionalId, ...producer, verifyOnly, partitions };
      const [result] = await deps.transactionPartitions.confirm(toConfirm);
      const code = result?.errorCode ?? ErrorCode.COORDINATOR_NOT_AVAILABLE;
      if (code !== ErrorCode.NONE) throw transactionError(errorName(code), result?.errorMessage);
    }
    // Checked only now, because a topic may have been replaced while the transaction's coordinator was asked.
    const { present, refused } = checkTopics(deps, topics);
    const results = await offsets.commitInTransaction(
      groupId,
      { ...commit, topics: present },
      { producer, guard },
    );
    return { throttleTimeMs: 0, topics: withAllPartitions(topics, [...results, ...refused]) };
  } catch (error) {
    throw leaderError(expectedError(error));
  }
}

const firstTxnVersionThatAdds = 5;

/**
 * An error of the transaction's coordinator, as clients expect it from the coordinator of the group: with
 * NOT_COORDINATOR they would look for the latter again.
 */
function transactionError(name: ErrorName, message?: string): BrokerError {
  switch (name) {
    case "NOT_COORDINATOR":
    case "COORDINATOR_NOT_AVAILABLE":
    case "CONCURRENT_TRANSACTIONS":
    case "UNKNOWN_TOPIC_OR_PARTITION":
      return new BrokerError("COORDINATOR_LOAD_IN_PROGRESS", message);
    default:
      return new BrokerError(name, message);
  }
}

/** An error of the partition's leader, as clients expect it from the coordinator of the group. */
function leaderError(error: BrokerError): BrokerError {
  switch (error.errorName) {
    case "NOT_ENOUGH_REPLICAS":
      return new BrokerError("COORDINATOR_LOAD_IN_PROGRESS", error.message);
    case "NOT_LEADER_OR_FOLLOWER":
      return new BrokerError("NOT_COORDINATOR", error.message);
    default:
      return error;
  }
}

/** Separates the offsets that can be stored from those that were read from another topic of the same name. */
function checkTopics<P extends { readonly partitionIndex: number }>(
  deps: BrokerDeps,
  topics: readonly { readonly name: string; readonly topicId: Uuid; readonly partitions: readonly P[] }[],
): { present: { name: string; partitions: P[] }[]; refused: OffsetResults[] } {
  const { other = [], same = [] } = Object.groupBy(topics, ({ name, topicId }) => {
    const presentId = findTopic(deps.metadata.image, name)?.topicId ?? topicId;
    return topicId === zeroUuid || topicId === presentId ? "same" : "other";
  });
  const errorCode = ErrorCode.UNKNOWN_TOPIC_ID;
  return {
    present: existingPartitions(deps, same).filter(({ partitions }) => partitions.length > 0),
    refused: other.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  };
}

/** The request without partitions that do not exist. */
function existingPartitions<P extends { readonly partitionIndex: number }>(
  { metadata }: BrokerDeps,
  topics: readonly { readonly name: string; readonly partitions: readonly P[] }[],
): { name: string; partitions: P[] }[] {
  return topics.map(({ name, partitions }) => {
    const topic = findTopic(metadata.image, name);
    return {
      name,
      partitions: partitions.filter(({ partitionIndex }) => topic?.partitions[partitionIndex] !== undefined),
    };
  });
}

/** The results in the order of the request, which may name a topic more than once. */
function withAllPartitions(
  topics: readonly { readonly name: string; readonly partitions: readonly { partitionIndex: number }[] }[],
  results: readonly OffsetResults[],
): OffsetResults[] {
  const codes = new Map<string, Map<number, number>>();
  for (const { name, partitions } of results) {
    const ofTopic = codes.get(name) ?? new Map<number, number>();
    codes.set(name, ofTopic);
    for (const { partitionIndex, errorCode } of partitions) ofTopic.set(partitionIndex, errorCode);
  }
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      errorCode: codes.get(name)?.get(partitionIndex) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    })),
  }));
}

type FetchedGroup = ResponseOf<"OffsetFetch">["groups"][number];
type RequestedGroup = RequestOf<"OffsetFetch">["groups"][number];

const firstVersionWithManyGroups = 8;

export async function handleOffsetFetch(
  deps: BrokerDeps,
  request: RequestOf<"OffsetFetch">,
  { apiVersion }: RequestContext,
): Promise<ResponseOf<"OffsetFetch">> {
  if (apiVersion >= firstVersionWithManyGroups) {
    const groups = await fetchGroups(deps, request.groups, request.requireStable);
    return { throttleTimeMs: 0, topics: [], errorCode: ErrorCode.NONE, groups };
  }
  const { groupId, topics } = request;
  const requested = { groupId, topics, memberId: null, memberEpoch: -1 };
  const fetched = (await fetchGroups(deps, [requested], request.requireStable))[0]!;
  return { throttleTimeMs: 0, topics: fetched.topics, errorCode: fetched.errorCode, groups: [] };
}

/** A coordinator that was cut off or paused lacks the offsets that its successor has accepted since. */
async function fetchGroups(
  deps: BrokerDeps,
  groups: readonly RequestedGroup[],
  requireStable: boolean,
): Promise<FetchedGroup[]> {
  const replicas = groups.map(({ groupId }) => offsetsReplicaOf(deps, groupId));
  const confirmed = await deps.leadership.confirm([...new Set(replicas)].filter((one) => one !== undefined));
  return groups.map((group, index) => {
    const replica = replicas[index];
    const isConfirmed = replica !== undefined && confirmed.has(replica);
    return fetchGroup(deps, group, { requireStable, isConfirmed });
  });
}

/** This broker's replica of the group's partition of __consumer_offsets. */
function offsetsReplicaOf({ metadata, replicas }: BrokerDeps, groupId: string): ClientPartition | undefined {
  const topic = findTopic(metadata.image, offsetsTopic);
  return topic && replicas.partition(topic.topicId, coordinatorPartition(groupId, topic.partitions.length));
}

function fetchGroup(
  deps: BrokerDeps,
  requested: RequestedGroup,
  { requireStable, isConfirmed }: { readonly requireStable: boolean; readonly isConfirmed: boolean },
): FetchedGroup {
  const { groupId, topics } = requested;
  try {
    validateGroupId(groupId);
    const shard = deps.groups.shardFor(groupId);
    if (!isConfirmed)
      throw new BrokerError("NOT_COORDINATOR", "the group may have moved to another coordinator");
    const sender = { ...requested, requireStable };
    return { groupId, topics: shard.offsets.fetch(groupId, topics, sender), errorCode: ErrorCode.NONE };
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    // Old consumers take COORDINATOR_NOT_AVAILABLE as final, but try again after NOT_COORDINATOR.
    const isUnavailable = error.code === ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const errorCode = isUnavailable ? ErrorCode.NOT_COORDINATOR : error.code;
    return { groupId, topics: failedTopics(topics ?? [], errorCode), errorCode };
  }
}

/** Version 1 has no error code for the whole response, so every partition has it. */
function failedTopics(
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
  errorCode: number,
): FetchedGroup["topics"] {
  return topics.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => {
      return { partitionIndex, committedOffset: -1, committedLeaderEpoch: -1, metadata: "", errorCode };
    }),
  }));
}

export async function handleOffsetDelete(
  deps: BrokerDeps,
  request: RequestOf<"OffsetDelete">,
): Promise<ResponseOf<"OffsetDelete">> {
  const { groupId, topics } = request;
  validateGroupId(groupId);
  const shard = deps.groups.shardFor(groupId);
  shard.refuseShareGroup(groupId);
  const results = await shard.offsets.delete(groupId, existingPartitions(deps, topics));
  return { errorCode: ErrorCode.NONE, throttleTimeMs: 0, topics: withAllPartitions(topics, results) };
}
