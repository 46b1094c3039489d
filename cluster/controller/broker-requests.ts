// core: requests that brokers send on their own behalf: AlterPartition (a leader proposes an ISR),
// AssignReplicasToDirs (the log directories of replicas) and AllocateProducerIds.
//
// A request must carry the broker's current epoch. A replica can join an ISR only through
// AlterPartition, and only if its broker still has the epoch that the leader saw.
//
// Sources: KIP-497, KIP-730, KIP-841 (ineligible replicas), KIP-858, KIP-903 (broker epochs); Kafka,
// ReplicationControlManager and ProducerIdControlManager
import { limits } from "../../base/limits.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type {
  AssignReplicasToDirsRequest,
  AssignReplicasToDirsResponse,
} from "../../proto/kafka/generated/messages.ts";
import type {
  AllocateProducerIdsRequest,
  AllocateProducerIdsResponse,
  AlterPartitionItem,
  AlterPartitionRequest,
  AlterPartitionResponse,
} from "../../proto/peer/peer-api.ts";
import {
  type BrokerImage,
  directoryOf,
  findPartition,
  isReplicaOnline,
  type MetadataImage,
  type PartitionImage,
} from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";
import { ElectionSettings } from "./elections.ts";
import { changePartition } from "./partition-change.ts";
import type { ControllerDecision, ControllerSettings } from "./settings.ts";

// ---- AlterPartition ----

export function decideAlterPartition(
  image: MetadataImage,
  request: AlterPartitionRequest,
  settings: ControllerSettings,
): ControllerDecision<AlterPartitionResponse> {
  const fail = (errorCode: number): ControllerDecision<AlterPartitionResponse> => ({
    records: [],
    reply: { errorCode, items: [] },
  });
  if (image.brokers.get(request.nodeId)?.epoch !== request.brokerEpoch)
    return fail(ErrorCode.STALE_BROKER_EPOCH);
  if (request.items.length > limits.alterPartitionItemsMax) return fail(ErrorCode.INVALID_REQUEST);
  const elections = new ElectionSettings(image, settings.topics);
  const records: NewRecord[] = [];
  const seen = new Set<string>();
  const items = request.items.map((item) => {
    const { topicId, partition } = item;
    const key = `${topicId} ${partition}`;
    // The first change of a partition raises its epoch, so a second one is stale.
    const errorCode = seen.has(key) ? ErrorCode.INVALID_UPDATE_VERSION : errorOf(image, request.nodeId, item);
    seen.add(key);
    if (errorCode === ErrorCode.NONE) records.push(isrRecord(image, item, elections));
    return { topicId, partition, errorCode };
  });
  return { records, reply: { errorCode: ErrorCode.NONE, items } };
}

function errorOf(image: MetadataImage, nodeId: number, item: AlterPartitionItem): number {
  const topic = image.topics.get(item.topicId);
  if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
  const partition = topic.partitions[item.partition];
  if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  // The leader knows newer metadata than this node, so another controller must be active.
  if (item.leaderEpoch > partition.leaderEpoch || item.partitionEpoch > partition.partitionEpoch)
    return ErrorCode.NOT_CONTROLLER;
  if (item.leaderEpoch < partition.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH;
  if (partition.leader !== nodeId) return ErrorCode.INVALID_REQUEST;
  if (item.partitionEpoch < partition.partitionEpoch) return ErrorCode.INVALID_UPDATE_VERSION;
  const members = item.isr.map((member) => member.nodeId);
  const areReplicas = members.every((id) => partition.replicas.includes(id));
  if (!areReplicas || new Set(members).size < members.length) return ErrorCode.INVALID_REQUEST;
  if (!members.includes(nodeId)) return ErrorCode.INVALID_REQUEST;
  return item.isr.every((member) => isEligible(image, partition, member))
    ? ErrorCode.NONE
    : ErrorCode.INELIGIBLE_REPLICA;
}

function isEligible(
  image: MetadataImage,
  partition: PartitionImage,
  { nodeId, brokerEpoch }: AlterPartitionItem["isr"][number],
): boolean {
  const broker = image.brokers.get(nodeId);
  if (broker?.epoch !== brokerEpoch || !isReplicaOnline(image, partition, nodeId)) return false;
  // A new member's log directory must be known: if that directory fails, the replica leaves the set.
  const isLocated = directoryOf(partition, nodeId) !== zeroUuid || broker.directoryIds.length === 1;
  return isLocated || partition.isr.includes(nodeId);
}

function isrRecord(image: MetadataImage, item: AlterPartitionItem, elections: ElectionSettings): NewRecord {
  const { topicId, partition: partitionId } = item;
  const partition = findPartition(image, topicId, partitionId)!;
  const isr = item.isr.map((member) => member.nodeId);
  const isOnline = (id: number): boolean => isReplicaOnline(image, partition, id);
  const record = changePartition(partition, { isr, isOnline, ...elections.of(topicId) });
  // An unchanged set gets a record too: the leader waits for a newer partition epoch.
  return record ?? { type: "PartitionChange", topicId, partitionId, isr };
}

// ---- AssignReplicasToDirs ----

export function decideAssignReplicasToDirs(
  image: MetadataImage,
  request: AssignReplicasToDirsRequest,
): ControllerDecision<AssignReplicasToDirsResponse> {
  const fail = (errorCode: number): ControllerDecision<AssignReplicasToDirsResponse> => ({
    records: [],
    reply: { throttleTimeMs: 0, errorCode, directories: [] },
  });
  const broker = image.brokers.get(request.brokerId);
  if (broker?.epoch !== request.brokerEpoch) return fail(ErrorCode.STALE_BROKER_EPOCH);
  if (partitionCountOf(request) > limits.alterPartitionItemsMax) return fail(ErrorCode.INVALID_REQUEST);
  const records: NewRecord[] = [];
  const seen = new Set<string>();
  const assign = (topicId: Uuid, partition: number, directoryId: Uuid): number => {
    const key = `${topicId} ${partition}`;
    if (seen.has(key)) return ErrorCode.INVALID_REQUEST;
    seen.add(key);
    const outcome = directoryRecord(image, broker, { topicId, partition, directoryId });
    if (typeof outcome === "number") return outcome;
    records.push(outcome);
    return ErrorCode.NONE;
  };
  const directories = request.directories.map(({ id, topics }) => ({
    id,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: assign(topicId, partitionIndex, id),
      })),
    })),
  }));
  return { records, reply: { throttleTimeMs: 0, errorCode: ErrorCode.NONE, directories } };
}

function partitionCountOf({ directories }: AssignReplicasToDirsRequest): number {
  let count = 0;
  for (const { topics } of directories) for (const { partitions } of topics) count += partitions.length;
  return count;
}

/** If there is nothing to record, returns an error code (possibly NONE) instead. */
function directoryRecord(
  image: MetadataImage,
  broker: BrokerImage,
  replica: { topicId: Uuid; partition: number; directoryId: Uuid },
): NewRecord | number {
  const { topicId, directoryId } = replica;
  if (!broker.directoryIds.includes(directoryId)) return ErrorCode.LOG_DIR_NOT_FOUND;
  const partition = findPartition(image, topicId, replica.partition);
  if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  if (!partition.replicas.includes(broker.id)) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
  if (directoryOf(partition, broker.id) === directoryId) return ErrorCode.NONE;
  const directories = partition.replicas.map((id) =>
    id === broker.id ? directoryId : directoryOf(partition, id),
  );
  return { type: "PartitionChange", topicId, partitionId: replica.partition, directories };
}

// ---- AllocateProducerIds ----

const producerIdBlockSize = 1_000;

/** Gives each broker its own blocks of positions (proto/producer-ids.ts), none of them below `lowest`. */
export function decideAllocateProducerIds(
  image: MetadataImage,
  { nodeId, brokerEpoch }: AllocateProducerIdsRequest,
  lowest = 0,
): ControllerDecision<AllocateProducerIdsResponse> {
  const fail = (errorCode: number): ControllerDecision<AllocateProducerIdsResponse> => ({
    records: [],
    reply: { errorCode, firstProducerId: -1, count: 0 },
  });
  const broker = image.brokers.get(nodeId);
  if (broker === undefined) return fail(ErrorCode.BROKER_ID_NOT_REGISTERED);
  if (broker.epoch !== brokerEpoch) return fail(ErrorCode.STALE_BROKER_EPOCH);
  const firstProducerId = Math.max(lowest, image.nextProducerId);
  const nextProducerId = firstProducerId + producerIdBlockSize;
  if (!Number.isSafeInteger(nextProducerId)) return fail(ErrorCode.UNKNOWN_SERVER_ERROR);
  return {
    records: [{ type: "ProducerIds", brokerId: nodeId, brokerEpoch, nextProducerId }],
    reply: { errorCode: ErrorCode.NONE, firstProducerId, count: producerIdBlockSize },
  };
}
