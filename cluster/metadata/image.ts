// core: the metadata image (the cluster's state at one offset of the metadata log), shared queries on it, and
// the difference between two images. An image is immutable; a change makes a new one that shares what stayed
// the same. Leaders, ISRs and configs are read from here only.
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import type { TopicMirror } from "../../proto/mirror.ts";
import type { Acl } from "../../proto/security/acl.ts";
import type { Quota } from "../../proto/security/quota.ts";
import type { ScramCredential, ScramMechanism } from "../../proto/security/scram-credential.ts";
import { noTiers, type TiersImage } from "./tiers.ts";

/** An inclusive range of metadata.version levels. */
export interface MetadataVersionRange {
  readonly min: number;
  readonly max: number;
}

interface ListenerImage {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

export interface BrokerImage {
  readonly id: number;
  /** Offset of its registration record. Each registration has a higher one, which fences older processes. */
  readonly epoch: number;
  readonly incarnationId: Uuid;
  readonly listeners: readonly ListenerImage[];
  readonly peerHost: string;
  readonly peerPort: number;
  readonly rack: string | null;
  /** For an extra broker (ottla.brokers.per.node), the id of the first broker of its node. */
  readonly parentId: number | null;
  /** Present if the broker has ottla.remote.url. */
  readonly hasRemoteStore?: true;
  /** Levels of metadata.version that the broker knows. */
  readonly versions: MetadataVersionRange;
  /** The broker's working log directories. */
  readonly directoryIds: readonly Uuid[];
  /** A fenced broker leads nothing and is in no ISR. */
  readonly fenced: boolean;
  readonly inControlledShutdown: boolean;
}

export interface PartitionImage {
  readonly topicId: Uuid;
  readonly partition: number;
  /**
   * In assignment order; the first is the preferred leader. During a reassignment: the target replicas, then
   * those being removed.
   */
  readonly replicas: readonly number[];
  /** Replicas that the reassignment adds. */
  readonly adding: readonly number[];
  /** Replicas that leave when the reassignment completes. */
  readonly removing: readonly number[];
  readonly isr: readonly number[];
  /** Eligible leader replicas outside the ISR (KIP-966). */
  readonly elr: readonly number[];
  readonly lastKnownElr: readonly number[];
  /** Broker id; -1 when the partition has no leader and is offline. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  /** Log directory of each replica, in the order of `replicas`; the zero uuid while it is unknown. */
  readonly directories: readonly Uuid[];
}

export interface TopicImage {
  readonly topicId: Uuid;
  readonly name: string;
  /** By partition number. */
  readonly partitions: readonly PartitionImage[];
}

/** "topic:NAME", "group:ID", "broker:ID", or "broker:" for the defaults of all brokers. */
export type ConfigKey = string;

export interface MetadataImage extends TiersImage {
  /** One past the offset of the last record applied. */
  readonly end: number;
  /** Epoch of the last record applied. */
  readonly epoch: number;
  readonly brokers: ReadonlyMap<number, BrokerImage>;
  readonly topics: ReadonlyMap<Uuid, TopicImage>;
  readonly topicIdsByName: ReadonlyMap<string, Uuid>;
  /** The topics that were deleted last, the oldest first. A broker that was away deletes only their logs. */
  readonly removedTopicIds: ReadonlySet<Uuid>;
  readonly configs: ReadonlyMap<ConfigKey, ReadonlyMap<string, string>>;
  /** A position, which brokers turn into an id (proto/producer-ids.ts). */
  readonly nextProducerId: number;
  readonly features: ReadonlyMap<string, number>;
  /** By `aclKey`. */
  readonly acls: ReadonlyMap<string, Acl>;
  /** By user name. A user has at least one credential. */
  readonly scramUsers: ReadonlyMap<string, ReadonlyMap<ScramMechanism, ScramCredential>>;
  /** By `quotaEntityKey`. A quota has at least one limit. */
  readonly quotas: ReadonlyMap<string, Quota>;
  /** By topic id. A change of state counts as a change of the topic's configs. */
  readonly mirrors: ReadonlyMap<Uuid, TopicMirror>;
  /** What mirror processes store apart from their topics: their reports, and the ACLs that they created. */
  readonly mirrorNotes: ReadonlyMap<string, string>;
}

/**
 * What differs between two images. ACLs, users and quotas are not listed: each of their maps keeps its
 * identity until a record changes it or a snapshot replaces it.
 */
export interface MetadataDelta {
  readonly brokers: ReadonlySet<number>;
  /** Changed partition numbers by topic id. A new topic is listed even without partitions. */
  readonly partitions: ReadonlyMap<Uuid, ReadonlySet<number>>;
  readonly removedTopics: ReadonlyMap<Uuid, TopicImage>;
  readonly configs: ReadonlySet<ConfigKey>;
}

export const emptyImage: MetadataImage = {
  end: 0,
  epoch: 0,
  brokers: new Map(),
  topics: new Map(),
  topicIdsByName: new Map(),
  removedTopicIds: new Set(),
  configs: new Map(),
  nextProducerId: 0,
  features: new Map(),
  acls: new Map(),
  scramUsers: new Map(),
  quotas: new Map(),
  mirrors: new Map(),
  mirrorNotes: new Map(),
  ...noTiers,
};

// ---- Queries ----

export function findTopic(image: MetadataImage, name: string): TopicImage | undefined {
  const topicId = image.topicIdsByName.get(name);
  return topicId === undefined ? undefined : image.topics.get(topicId);
}

export function findMirror(image: MetadataImage, name: string): TopicMirror | undefined {
  return image.mirrors.get(image.topicIdsByName.get(name) ?? zeroUuid);
}

export function findPartition(
  image: MetadataImage,
  topicId: Uuid,
  partition: number,
): PartitionImage | undefined {
  return image.topics.get(topicId)?.partitions[partition];
}

export function* allPartitions(image: MetadataImage): Generator<PartitionImage> {
  for (const topic of image.topics.values()) yield* topic.partitions;
}

/** True if the broker can lead and be in sync: it is registered, not fenced and not shutting down. */
export function isActive(broker: BrokerImage | undefined): broker is BrokerImage {
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown;
}

/** A controller of an earlier release drops the flag of a registration, so the marker counts too. */
export function hasRemoteStore({ brokers, storeMarker }: MetadataImage): boolean {
  return brokers
    .values()
    .some((broker) => broker.hasRemoteStore || storeMarker.foundBy.includes(broker.epoch));
}

/** Log directory of the replica on broker `id`; the zero uuid while it is unknown. */
export function directoryOf(partition: Pick<PartitionImage, "replicas" | "directories">, id: number): Uuid {
  return partition.directories[partition.replicas.indexOf(id)] ?? zeroUuid;
}

/** True if a reassignment is in progress (KIP-455). */
export function isReassigning({ adding, removing }: Pick<PartitionImage, "adding" | "removing">): boolean {
  return adding.length + removing.length > 0;
}

/**
 * True if the replica can restart with an empty log in another directory: its own directory is lost, another
 * one works, and neither the ISR nor the ELR relies on its log. KIP-858 does this only at a broker
 * restart.
 */
export function canRecreateReplica(image: MetadataImage, partition: PartitionImage, id: number): boolean {
  const { isr, elr, leader } = partition;
  if (!isDirectoryLost(image, partition, id) || image.brokers.get(id)!.directoryIds.length === 0)
    return false;
  return leader !== id && !isr.includes(id) && !elr.includes(id);
}

/**
 * True if the metadata places the replica in a log directory that its broker has lost, or started without.
 */
export function isDirectoryLost(
  image: MetadataImage,
  partition: Pick<PartitionImage, "replicas" | "directories">,
  id: number,
): boolean {
  const directory = directoryOf(partition, id);
  return directory !== zeroUuid && image.brokers.get(id)?.directoryIds.includes(directory) === false;
}

/** True if the broker is active, and the replica's log directory works or is still unknown. */
export function isReplicaOnline(image: MetadataImage, partition: PartitionImage, id: number): boolean {
  const broker = image.brokers.get(id);
  if (!isActive(broker) || !partition.replicas.includes(id)) return false;
  const directory = directoryOf(partition, id);
  if (directory === zeroUuid) return broker.directoryIds.length > 0;
  return broker.directoryIds.includes(directory);
}

// ---- Differences ----

/** Compares two images in full, for when a snapshot lies between them. */
export function deltaBetween(before: MetadataImage, after: MetadataImage): MetadataDelta {
  const partitions = new Map<Uuid, Set<number>>();
  for (const topic of after.topics.values()) {
    const known = before.topics.get(topic.topicId);
    const changed = changedPartitions(known, topic);
    if (known === undefined || changed.size > 0) partitions.set(topic.topicId, changed);
  }
  const removedTopics = new Map<Uuid, TopicImage>();
  for (const topic of before.topics.values())
    if (!after.topics.has(topic.topicId)) removedTopics.set(topic.topicId, topic);
  const configs = changedKeys(before.configs, after.configs);
  for (const { topicId, name } of after.topics.values()) {
    if (!isSameRole(before.mirrors.get(topicId), after.mirrors.get(topicId))) configs.add(`topic:${name}`);
    if (before.tiers.has(topicId) !== after.tiers.has(topicId)) configs.add(`topic:${name}`);
  }
  return { brokers: changedKeys(before.brokers, after.brokers), partitions, removedTopics, configs };
}

/** True if the two differ only in what a mirror process reports, which does not concern the replicas. */
export function isSameRole(one: TopicMirror | undefined, other: TopicMirror | undefined): boolean {
  return one?.state === other?.state && one?.sourceClusterId === other?.sourceClusterId;
}

function changedPartitions(before: TopicImage | undefined, after: TopicImage): Set<number> {
  const changed = new Set<number>();
  after.partitions.forEach((partition, index) => {
    if (!areEqual(before?.partitions[index], partition)) changed.add(index);
  });
  return changed;
}

function changedKeys<Key, Value>(before: ReadonlyMap<Key, Value>, after: ReadonlyMap<Key, Value>): Set<Key> {
  const changed = new Set<Key>();
  for (const [key, value] of after) if (!areEqual(before.get(key), value)) changed.add(key);
  for (const key of before.keys()) if (!after.has(key)) changed.add(key);
  return changed;
}

/**
 * Deep equality of primitives, arrays, plain objects, sets and maps; the order of a map's entries is ignored.
 */
export function areEqual(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (typeof one !== "object" || typeof other !== "object" || one === null || other === null) return false;
  if (one instanceof Map || other instanceof Map) {
    if (!(one instanceof Map && other instanceof Map) || one.size !== other.size) return false;
    for (const [key, value] of one) if (!other.has(key) || !areEqual(value, other.get(key))) return false;
    return true;
  }
  if (Array.isArray(one) !== Array.isArray(other)) return false;
  if (one instanceof Set && other instanceof Set) return areEqual([...one], [...other]);
  const fields = Object.keys(one);
  if (fields.length !== Object.keys(other).length) return false;
  const left = one as Record<string, unknown>;
  const right = other as Record<string, unknown>;
  return fields.every((field) => Object.hasOwn(right, field) && areEqual(left[field], right[field]));
}

/** Brokers of one node share a machine and fail together. A machine has the id of its first broker. */
export function machineOf(image: MetadataImage, brokerId: number): number {
  return image.brokers.get(brokerId)?.parentId ?? brokerId;
}

/** The number of machines with a registered broker. */
export function machineCount(image: MetadataImage): number {
  return new Set([...image.brokers.keys()].map((id) => machineOf(image, id))).size;
}
