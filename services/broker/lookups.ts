// core: resolves the topics, partitions and brokers named in requests against the metadata image.
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import { findTopic } from "../../cluster/metadata/image.ts";
import { BrokerError, ErrorCode, type ErrorName } from "../../proto/errors.ts";
import type { BrokerDeps, ClientPartition } from "./deps.ts";

/**
 * An error of one topic or partition. It has no stack: a request may list 100,000 unknown ones, and a stack
 * takes ten times as long as the rest of the response.
 */
function itemError(name: ErrorName, message: string): BrokerError {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const error = new BrokerError(name, message);
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}

/** Throws UNKNOWN_TOPIC_OR_PARTITION. */
export function requireTopicByName(image: MetadataImage, name: string): TopicImage {
  const topic = findTopic(image, name);
  if (topic !== undefined) return topic;
  throw itemError("UNKNOWN_TOPIC_OR_PARTITION", `there is no topic "${name.slice(0, 300)}" here`);
}

/** Throws UNKNOWN_TOPIC_OR_PARTITION. */
export function requirePartition(topic: TopicImage, index: number): PartitionImage {
  const partition = topic.partitions[index];
  if (partition !== undefined) return partition;
  const text = `topic "${topic.name}" has ${topic.partitions.length} partitions and no partition ${index}`;
  throw itemError("UNKNOWN_TOPIC_OR_PARTITION", text);
}

/**
 * Throws NOT_LEADER_OR_FOLLOWER while this broker starts, or returns to the cluster: it leads nothing, and
 * may not know the topic. The client asks another broker who leads.
 */
export function requireStarted({ metadata, nodeId }: Pick<BrokerDeps, "metadata" | "nodeId">): void {
  if (metadata.isCurrent) return;
  const why = metadata.isComplete ? "was cut off from the cluster" : "is starting";
  throw itemError("NOT_LEADER_OR_FOLLOWER", `broker ${nodeId} ${why} and leads nothing yet`);
}

/** Throws NOT_LEADER_OR_FOLLOWER when no replica of it is here. */
export function requireReplica(deps: BrokerDeps, partition: PartitionImage): ClientPartition {
  const { topicId, partition: index, leader, leaderEpoch } = partition;
  const replica = deps.replicas.partition(topicId, index);
  if (replica !== undefined) return replica;
  const text =
    `partition ${index} is led by broker ${leader} in epoch ${leaderEpoch}, not by broker ` +
    `${deps.nodeId}`;
  throw itemError("NOT_LEADER_OR_FOLLOWER", text);
}

/** Returns an expected failure and rethrows anything else. */
export function expectedError(error: unknown): BrokerError {
  if (error instanceof BrokerError) return error;
  throw error;
}

export interface CurrentLeader {
  leaderId: number;
  leaderEpoch: number;
}

export const noLeaderHint: CurrentLeader = { leaderId: -1, leaderEpoch: -1 };

/**
 * Collects the current leaders that responses name besides their errors (KIP-951), with their addresses on
 * the client's listener.
 */
export class LeaderHints {
  readonly #image: MetadataImage;
  readonly #listenerName: string;
  #endpoints: Map<number, NodeAddress> | null = null;

  constructor(image: MetadataImage, listenerName: string) {
    this.#image = image;
    this.#listenerName = listenerName;
  }

  hint(errorCode: number, partition: PartitionImage | undefined): CurrentLeader {
    const helps =
      errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH;
    if (!helps || partition === undefined || partition.leader < 0) return noLeaderHint;
    const { leader: leaderId, leaderEpoch } = partition;
    const broker = this.#image.brokers.get(leaderId);
    const address = broker === undefined ? null : brokerAddress(broker, this.#listenerName);
    if (address !== null) (this.#endpoints ??= new Map()).set(leaderId, address);
    return { leaderId, leaderEpoch };
  }

  get endpoints(): NodeAddress[] {
    return this.#endpoints === null ? [] : [...this.#endpoints.values()];
  }
}

export interface NodeAddress {
  nodeId: number;
  host: string;
  port: number;
  rack: string | null;
}

/** Null when the broker has no such listener. */
export function brokerAddress(broker: BrokerImage, listenerName: string): NodeAddress | null {
  const listener = broker.listeners.find(({ name }) => name === listenerName);
  if (listener === undefined) return null;
  return { nodeId: broker.id, host: listener.host, port: listener.port, rack: broker.rack };
}

export function isAlive(image: MetadataImage, nodeId: number): boolean {
  return image.brokers.get(nodeId)?.fenced === false;
}

/** Sorted by id. Fenced brokers are registered, but down or not caught up yet. */
export function brokerAddresses(
  image: MetadataImage,
  listenerName: string,
  state: "alive" | "fenced",
): NodeAddress[] {
  return [...image.brokers.values()]
    .filter(({ fenced }) => fenced === (state === "fenced"))
    .map((broker) => brokerAddress(broker, listenerName))
    .filter((address) => address !== null)
    .sort((one, other) => one.nodeId - other.nodeId);
}

/**
 * The broker that responses name as the controller. Any live broker will do, since all forward requests to
 * the real one. It is this broker when it is alive, so that responses stay the same; -1 when none is alive.
 */
export function controllerForClients(alive: readonly NodeAddress[], nodeId: number): number {
  if (alive.some((address) => address.nodeId === nodeId)) return nodeId;
  return alive[0]?.nodeId ?? -1;
}
