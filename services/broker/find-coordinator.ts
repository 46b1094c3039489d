// shell: FindCoordinator. A group is coordinated by the leader of its partition of __consumer_offsets, a
// transactional id by the leader of its partition of __transaction_state. Each topic is created at the first
// request.
//
// Source: kafka-protocol FindCoordinator; KIP-699 (many keys in one request).
import { limits } from "../../base/limits.ts";
import { coordinatorPartition } from "../../cluster/coordinator/shard/coordinator-topic.ts";
import { requireTransactions } from "../../cluster/coordinator/transactions/coordinator.ts";
import { findTopic, machineCount, type TopicImage } from "../../cluster/metadata/image.ts";
import { offsetsTopic, transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import type { BrokerDeps } from "./deps.ts";
import { createTopicsAndWait } from "./forwarding.ts";
import { brokerAddress, isAlive } from "./lookups.ts";

type FoundCoordinator = ResponseOf<"FindCoordinator">["coordinators"][number];

const firstVersionWithManyKeys = 4;
const createTimeoutMs = 5_000;
/** How long this broker waits until its metadata has the new topic. */
const appliedTimeoutMs = 2_000;

/** What a key type stands for, and the settings of its topic. */
interface CoordinatorKind {
  readonly topic: string;
  readonly keyName: string;
  /** Throws BrokerError. */
  validate(key: string): void;
  readonly partitions: "offsets.topic.num.partitions" | "transaction.state.log.num.partitions";
  readonly replicas: "offsets.topic.replication.factor" | "transaction.state.log.replication.factor";
  readonly segmentBytes: "offsets.topic.segment.bytes" | "transaction.state.log.segment.bytes";
  readonly minInsyncReplicas: "transaction.state.log.min.isr" | null;
}

const groupKind: CoordinatorKind = {
  topic: offsetsTopic,
  keyName: "group",
  validate: validateGroupId,
  partitions: "offsets.topic.num.partitions",
  replicas: "offsets.topic.replication.factor",
  segmentBytes: "offsets.topic.segment.bytes",
  minInsyncReplicas: null,
};

const transactionKind: CoordinatorKind = {
  topic: transactionsTopic,
  keyName: "transactional id",
  validate: validateTransactionalId,
  partitions: "transaction.state.log.num.partitions",
  replicas: "transaction.state.log.replication.factor",
  segmentBytes: "transaction.state.log.segment.bytes",
  minInsyncReplicas: "transaction.state.log.min.isr",
};

/** By key type. */
const coordinatorKinds: readonly CoordinatorKind[] = [groupKind, transactionKind];

/** Throws INVALID_GROUP_ID. */
export function validateGroupId(groupId: string): void {
  if (groupId === "") throw new BrokerError("INVALID_GROUP_ID", "the group id is empty");
  const bytes = Buffer.byteLength(groupId);
  if (bytes <= limits.groupIdBytesMax) return;
  const start = `${groupId.slice(0, 40)}...`;
  const text = `the group id "${start}" has ${bytes} bytes; at most ${limits.groupIdBytesMax} are allowed`;
  throw new BrokerError("INVALID_GROUP_ID", text);
}

/** Throws INVALID_REQUEST. */
export function validateTransactionalId(transactionalId: string): void {
  const bytes = Buffer.byteLength(transactionalId);
  const { transactionalIdBytesMax } = limits;
  if (bytes > 0 && bytes <= transactionalIdBytesMax) return;
  const text = `a transactional id has 1 to ${transactionalIdBytesMax} bytes, this one has ${bytes}`;
  throw new BrokerError("INVALID_REQUEST", text);
}

export async function handleFindCoordinator(
  deps: BrokerDeps,
  request: RequestOf<"FindCoordinator">,
  context: RequestContext,
): Promise<ResponseOf<"FindCoordinator">> {
  const hasManyKeys = context.apiVersion >= firstVersionWithManyKeys;
  const keys = hasManyKeys ? request.coordinatorKeys : [request.key];
  const coordinators: FoundCoordinator[] = [];
  const kind = coordinatorKinds[request.keyType];
  // One attempt to create the topic serves all keys.
  let created: Promise<TopicImage> | null = null;
  const getTopic = async (needed: CoordinatorKind): Promise<TopicImage> => {
    const existing = findTopic(deps.metadata.image, needed.topic);
    if (existing !== undefined) return existing;
    if (needed === transactionKind) requireTransactions(deps.metadata.image);
    created ??= createTopic(deps, needed, context);
    return await created;
  };
  for (const key of keys) {
    try {
      if (kind === undefined) {
        const text = `key type ${request.keyType} is unknown; use 0 for groups or 1 for transactions`;
        throw new BrokerError("INVALID_REQUEST", text);
      }
      kind.validate(key);
      coordinators.push(findInTopic(deps, await getTopic(kind), { kind, key, context }));
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      coordinators.push(notFound(key, error.code, error.message));
    }
  }
  const first = coordinators[0] ?? notFound("", ErrorCode.INVALID_REQUEST, "");
  return {
    throttleTimeMs: 0,
    errorCode: first.errorCode,
    errorMessage: first.errorMessage,
    nodeId: first.nodeId,
    host: first.host,
    port: first.port,
    coordinators: hasManyKeys ? coordinators : [],
  };
}

/**
 * The partition of __consumer_offsets that has the group's offsets. Rejects with COORDINATOR_NOT_AVAILABLE if
 * the topic does not exist yet.
 */
export async function offsetsPartitionOf(
  deps: BrokerDeps,
  groupId: string,
  context: RequestContext,
): Promise<number> {
  const existing = findTopic(deps.metadata.image, offsetsTopic);
  const { partitions } = existing ?? (await createTopic(deps, groupKind, context));
  return coordinatorPartition(groupId, partitions.length);
}

function findInTopic(
  { metadata: { image } }: BrokerDeps,
  topic: TopicImage,
  { kind, key, context }: { kind: CoordinatorKind; key: string; context: RequestContext },
): FoundCoordinator {
  const { leader } = topic.partitions[coordinatorPartition(key, topic.partitions.length)]!;
  const broker = image.brokers.get(leader);
  const address = broker === undefined ? null : brokerAddress(broker, context.listenerName);
  if (address === null || !isAlive(image, leader)) {
    const text = `the partition of ${topic.name} for ${kind.keyName} "${key}" has no leader`;
    throw new BrokerError("COORDINATOR_NOT_AVAILABLE", text);
  }
  const { nodeId, host, port } = address;
  return { key, nodeId, host, port, errorCode: ErrorCode.NONE, errorMessage: null };
}

function notFound(key: string, errorCode: number, errorMessage: string): FoundCoordinator {
  return { key, nodeId: -1, host: "", port: -1, errorCode, errorMessage };
}

/** Rejects with COORDINATOR_NOT_AVAILABLE if the topic is not there yet; clients try again. */
async function createTopic(
  deps: BrokerDeps,
  kind: CoordinatorKind,
  { clientId }: RequestContext,
): Promise<TopicImage> {
  const { values } = deps.config;
  const { topic: name, minInsyncReplicas } = kind;
  const configs = [
    { name: "cleanup.policy", value: "compact" },
    { name: "compression.type", value: "producer" },
    { name: "segment.bytes", value: String(values.need(kind.segmentBytes)) },
  ];
  if (minInsyncReplicas !== null)
    configs.push({ name: "min.insync.replicas", value: String(values.need(minInsyncReplicas)) });
  const replicationFactor = Math.min(values.need(kind.replicas), expectedMachines(deps));
  const topics = [{ name, numPartitions: values.need(kind.partitions), replicationFactor, configs }];
  const options = { clientId, timeoutMs: createTimeoutMs, appliedTimeoutMs };
  const [created] = await createTopicsAndWait(deps, topics, options);
  const topic = findTopic(deps.metadata.image, name);
  if (topic !== undefined) return topic;
  const why = created?.errorMessage ?? "it is being created";
  throw new BrokerError("COORDINATOR_NOT_AVAILABLE", `${name} does not exist yet: ${why}`);
}

/**
 * While a cluster starts, brokers that are voters too may not be registered yet. They count, or the first
 * request would create the topic with a single replica.
 */
export function expectedMachines({ metadata, config }: Pick<BrokerDeps, "metadata" | "config">): number {
  const { isController, voters, parentId } = config;
  const areVotersBrokers = isController || voters.some(({ id }) => id === parentId);
  return Math.max(1, machineCount(metadata.image), areVotersBrokers ? voters.length : 0);
}
