// core: applies records of the metadata log to an image. Nothing else changes an image, and it depends only
// on the records and their offsets, so all nodes that applied the same log have the same image.
//
// A record that does not fit (a change of an unknown partition, an old broker epoch) means that the image or
// the log is wrong, so it fails an assertion.
import { assert, unreachable } from "../../base/assert.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { decodedMirror, type TopicMirror } from "../../proto/mirror.ts";
import {
  type BrokerImage,
  type ConfigKey,
  isSameRole,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from "./image.ts";
import { preReleaseVersions } from "./metadata-version.ts";
import type {
  BrokerRegistrationChangeRecord,
  ConfigRecord,
  MetadataRecord,
  PartitionChangeRecord,
  PartitionRecord,
  RegisterBrokerRecord,
} from "./records.ts";
import { SecurityDraft } from "./security-image.ts";
import { TiersDraft } from "./tiers-image.ts";

/** Has the shape of the journal's envelope. */
export interface RecordEnvelope {
  readonly offset: number;
  readonly epoch: number;
  /** Unix milliseconds. */
  readonly timestamp: number;
}

export interface MetadataLogEntry {
  readonly envelope: RecordEnvelope;
  readonly record: MetadataRecord;
}

/** A broker that misses more deletions than this sets the logs of the oldest aside. */
const removedTopicsMax = 5_000;

export function applyRecords(
  image: MetadataImage,
  entries: readonly MetadataLogEntry[],
): { image: MetadataImage; delta: MetadataDelta } {
  const draft = new ImageDraft(image);
  for (const { record, envelope } of entries) applyRecord(draft, record, envelope.offset);
  const last = entries.at(-1)?.envelope;
  const position = last === undefined ? image : { end: last.offset + 1, epoch: last.epoch };
  return draft.finish(position);
}

export function applyRecord(draft: ImageDraft, record: MetadataRecord, offset: number): void {
  switch (record.type) {
    case "RegisterBroker":
      draft.setBroker(brokerOf(record, record.brokerEpoch < 0 ? offset : record.brokerEpoch));
      return;
    case "UnregisterBroker":
      registeredBroker(draft, record.brokerId, record.brokerEpoch);
      draft.removeBroker(record.brokerId);
      return;
    case "Topic":
      draft.addTopic(record.topicId, record.name);
      return;
    case "Partition":
      applyPartition(draft, record);
      return;
    case "Config":
      draft.setConfig(configKeyOf(record), record.name, record.value);
      return;
    case "PartitionChange":
      applyPartitionChange(draft, record);
      return;
    case "FenceBroker":
      draft.setBroker({ ...registeredBroker(draft, record.id, record.epoch), fenced: true });
      return;
    case "UnfenceBroker":
      draft.setBroker({ ...registeredBroker(draft, record.id, record.epoch), fenced: false });
      return;
    case "RemoveTopic":
      draft.removeTopic(record.topicId);
      return;
    case "FeatureLevel":
      draft.setFeature(record.name, record.featureLevel);
      return;
    case "ProducerIds":
      draft.setNextProducerId(record.nextProducerId);
      return;
    case "BrokerRegistrationChange":
      applyRegistrationChange(draft, record);
      return;
    case "AccessControlEntry":
    case "RemoveAccessControlEntry":
    case "UserScramCredential":
    case "RemoveUserScramCredential":
    case "ClientQuota":
      draft.security.apply(record);
      return;
    case "TopicMirror":
      draft.setMirror(record.topicId, decodedMirror(record.mirror) ?? undefined);
      return;
    case "MirrorNote":
      draft.setMirrorNote(record.key, record.value);
      return;
    case "TopicTier":
      draft.tiers.apply(record);
      draft.configsChanged(record.topicId);
      return;
    case "TierPointer":
    case "RetiredTier":
    case "StoreMarker":
      draft.tiers.apply(record);
      return;
    case "NoOp":
      return;
    default:
      unreachable(record);
  }
}

function brokerOf(record: RegisterBrokerRecord, epoch: number): BrokerImage {
  const hasVersions = record.versionMax !== 0;
  return {
    id: record.brokerId,
    epoch,
    incarnationId: record.incarnationId,
    listeners: record.endPoints,
    peerHost: record.peerHost,
    peerPort: record.peerPort,
    rack: record.rack,
    parentId: record.parentId < 0 ? null : record.parentId,
    ...(record.hasRemoteStore && { hasRemoteStore: true }),
    versions: hasVersions ? { min: record.versionMin, max: record.versionMax } : preReleaseVersions,
    directoryIds: record.logDirs,
    fenced: record.fenced,
    inControlledShutdown: record.inControlledShutdown,
  };
}

function registeredBroker(draft: ImageDraft, id: number, epoch: number): BrokerImage {
  const broker = draft.broker(id);
  assert(broker?.epoch === epoch, `a record of broker ${id} has epoch ${epoch}, the image ${broker?.epoch}`);
  return broker;
}

function applyRegistrationChange(draft: ImageDraft, record: BrokerRegistrationChangeRecord): void {
  const broker = registeredBroker(draft, record.brokerId, record.brokerEpoch);
  draft.setBroker({
    ...broker,
    fenced: record.fenced === 0 ? broker.fenced : record.fenced > 0,
    inControlledShutdown:
      record.inControlledShutdown === 0 ? broker.inControlledShutdown : record.inControlledShutdown > 0,
    directoryIds: record.logDirs ?? broker.directoryIds,
  });
}

function applyPartition(draft: ImageDraft, record: PartitionRecord): void {
  const { topicId, partitionId } = record;
  const existing = draft.partition(topicId, partitionId);
  assert(existing === undefined, `partition ${partitionId} of topic ${topicId} is created twice`);
  draft.setPartition({
    topicId,
    partition: partitionId,
    replicas: record.replicas,
    adding: record.addingReplicas,
    removing: record.removingReplicas,
    isr: record.isr,
    elr: record.eligibleLeaderReplicas,
    lastKnownElr: record.lastKnownElr,
    leader: record.leader,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
    directories: record.directories.length > 0 ? record.directories : record.replicas.map(() => zeroUuid),
  });
}

function applyPartitionChange(draft: ImageDraft, record: PartitionChangeRecord): void {
  const { topicId, partitionId } = record;
  const before = draft.partition(topicId, partitionId);
  assert(before !== undefined, `partition ${partitionId} of ${topicId} changes, which does not exist`);
  const setsLeader = record.leader !== -2;
  const replicas = record.replicas ?? before.replicas;
  const directories = record.directories ?? before.directories;
  assert(
    replicas.length === directories.length,
    `partition ${partitionId} of ${topicId} has replicas [${replicas}] and ${directories.length} directories`,
  );
  draft.setPartition({
    topicId,
    partition: partitionId,
    replicas,
    adding: record.addingReplicas ?? before.adding,
    removing: record.removingReplicas ?? before.removing,
    isr: record.isr ?? before.isr,
    elr: record.eligibleLeaderReplicas ?? before.elr,
    lastKnownElr: record.lastKnownElr ?? before.lastKnownElr,
    leader: setsLeader ? record.leader : before.leader,
    leaderEpoch: before.leaderEpoch + (setsLeader ? 1 : 0),
    partitionEpoch: before.partitionEpoch + 1,
    directories,
  });
}

export function configKeyOf(record: Pick<ConfigRecord, "resourceType" | "resourceName">): ConfigKey {
  const { resourceType, resourceName } = record;
  if (resourceType === configResourceTypes.topic) return `topic:${resourceName}`;
  if (resourceType === configResourceTypes.group) return `group:${resourceName}`;
  assert(
    resourceType === configResourceTypes.broker,
    `a config has the unknown resource type ${resourceType}`,
  );
  return `broker:${resourceName}`;
}

/**
 * An image under construction. It copies each map and partition list at its first change, so a batch of
 * records copies each at most once and the base image stays as it was. It also collects the delta.
 */
export class ImageDraft {
  readonly security: SecurityDraft;
  readonly tiers: TiersDraft;
  readonly #base: MetadataImage;
  #brokers: Map<number, BrokerImage> | null = null;
  #topics: Map<Uuid, TopicImage> | null = null;
  #topicIdsByName: Map<string, Uuid> | null = null;
  #removedTopicIds: Set<Uuid> | null = null;
  #configs: Map<ConfigKey, ReadonlyMap<string, string>> | null = null;
  #features: Map<string, number> | null = null;
  #mirrors: Map<Uuid, TopicMirror> | null = null;
  #mirrorNotes: Map<string, string> | null = null;
  #nextProducerId: number;
  /** Partition lists that this draft has copied already. */
  readonly #partitions = new Map<Uuid, PartitionImage[]>();
  readonly #changedBrokers = new Set<number>();
  readonly #changedPartitions = new Map<Uuid, Set<number>>();
  readonly #removedTopics = new Map<Uuid, TopicImage>();
  readonly #changedConfigs = new Set<ConfigKey>();

  constructor(base: MetadataImage) {
    this.#base = base;
    this.security = new SecurityDraft(base);
    this.tiers = new TiersDraft(base);
    this.#nextProducerId = base.nextProducerId;
  }

  broker(id: number): BrokerImage | undefined {
    return (this.#brokers ?? this.#base.brokers).get(id);
  }

  setBroker(broker: BrokerImage): void {
    this.#brokers ??= new Map(this.#base.brokers);
    this.#brokers.set(broker.id, broker);
    this.#changedBrokers.add(broker.id);
  }

  removeBroker(id: number): void {
    this.#brokers ??= new Map(this.#base.brokers);
    this.#brokers.delete(id);
    this.#changedBrokers.add(id);
  }

  addTopic(topicId: Uuid, name: string): void {
    this.#topicIdsByName ??= new Map(this.#base.topicIdsByName);
    assert(!this.#topicIdsByName.has(name), `topic ${name} is created twice`);
    this.#topicIdsByName.set(name, topicId);
    this.#setTopic({ topicId, name, partitions: [] });
    this.#changedPartitions.set(topicId, this.#changedPartitions.get(topicId) ?? new Set());
  }

  removeTopic(topicId: Uuid): void {
    const topic = this.#topic(topicId);
    assert(topic !== undefined, `a record removes topic ${topicId}, which does not exist`);
    if ((this.#mirrors ?? this.#base.mirrors).has(topicId)) this.setMirror(topicId, undefined);
    this.tiers.retire(topicId);
    this.#topics ??= new Map(this.#base.topics);
    this.#topics.delete(topicId);
    this.#topicIdsByName ??= new Map(this.#base.topicIdsByName);
    this.#topicIdsByName.delete(topic.name);
    this.#removedTopicIds ??= new Set(this.#base.removedTopicIds);
    this.#removedTopicIds.add(topicId);
    const [oldest] = this.#removedTopicIds;
    if (this.#removedTopicIds.size > removedTopicsMax) this.#removedTopicIds.delete(oldest!);
    this.#partitions.delete(topicId);
    this.#changedPartitions.delete(topicId);
    // A topic that was created and removed in one batch is not part of the delta.
    const before = this.#base.topics.get(topicId);
    if (before !== undefined) this.#removedTopics.set(topicId, before);
    const key = `topic:${topic.name}`;
    if ((this.#configs ?? this.#base.configs).has(key)) this.#setConfigs(key, new Map());
  }

  partition(topicId: Uuid, partition: number): PartitionImage | undefined {
    return this.#topic(topicId)?.partitions[partition];
  }

  setPartition(image: PartitionImage): void {
    const { topicId, partition } = image;
    const partitions = this.#writablePartitions(topicId);
    assert(
      partition <= partitions.length,
      `partition ${partition} of topic ${topicId} is created, which has ${partitions.length} partitions`,
    );
    partitions[partition] = image;
    const changed = this.#changedPartitions.get(topicId) ?? new Set();
    this.#changedPartitions.set(topicId, changed.add(partition));
  }

  setConfig(key: ConfigKey, name: string, value: string | null): void {
    const values = new Map((this.#configs ?? this.#base.configs).get(key));
    if (value === null) values.delete(name);
    else values.set(name, value);
    this.#setConfigs(key, values);
  }

  /** Something other than a config has changed the topic's effective settings. */
  configsChanged(topicId: Uuid): void {
    const topic = this.#topic(topicId);
    assert(topic !== undefined, `a record changes topic ${topicId}, which does not exist`);
    this.#changedConfigs.add(`topic:${topic.name}`);
  }

  setMirror(topicId: Uuid, mirror: TopicMirror | undefined): void {
    const topic = this.#topic(topicId);
    assert(topic !== undefined, `a record mirrors topic ${topicId}, which does not exist`);
    this.#mirrors ??= new Map(this.#base.mirrors);
    if (!isSameRole(this.#mirrors.get(topicId), mirror)) this.#changedConfigs.add(`topic:${topic.name}`);
    if (mirror === undefined) this.#mirrors.delete(topicId);
    else this.#mirrors.set(topicId, mirror);
  }

  setMirrorNote(key: string, value: string | null): void {
    this.#mirrorNotes ??= new Map(this.#base.mirrorNotes);
    if (value === null) this.#mirrorNotes.delete(key);
    else this.#mirrorNotes.set(key, value);
  }

  setFeature(name: string, level: number): void {
    this.#features ??= new Map(this.#base.features);
    if (level === 0) this.#features.delete(name);
    else this.#features.set(name, level);
  }

  setNextProducerId(id: number): void {
    this.#nextProducerId = id;
  }

  finish(position: { end: number; epoch: number }): { image: MetadataImage; delta: MetadataDelta } {
    const base = this.#base;
    const image: MetadataImage = {
      end: position.end,
      epoch: position.epoch,
      brokers: this.#brokers ?? base.brokers,
      topics: this.#topics ?? base.topics,
      topicIdsByName: this.#topicIdsByName ?? base.topicIdsByName,
      removedTopicIds: this.#removedTopicIds ?? base.removedTopicIds,
      configs: this.#configs ?? base.configs,
      nextProducerId: this.#nextProducerId,
      features: this.#features ?? base.features,
      mirrors: this.#mirrors ?? base.mirrors,
      mirrorNotes: this.#mirrorNotes ?? base.mirrorNotes,
      ...this.security.finish(),
      ...this.tiers.finish(),
    };
    const delta: MetadataDelta = {
      brokers: this.#changedBrokers,
      partitions: this.#changedPartitions,
      removedTopics: this.#removedTopics,
      configs: this.#changedConfigs,
    };
    return { image, delta };
  }

  #topic(topicId: Uuid): TopicImage | undefined {
    return (this.#topics ?? this.#base.topics).get(topicId);
  }

  #setTopic(topic: TopicImage): void {
    this.#topics ??= new Map(this.#base.topics);
    this.#topics.set(topic.topicId, topic);
  }

  #writablePartitions(topicId: Uuid): PartitionImage[] {
    const known = this.#partitions.get(topicId);
    if (known !== undefined) return known;
    const topic = this.#topic(topicId);
    assert(topic !== undefined, `a record changes a partition of topic ${topicId}, which does not exist`);
    const partitions = [...topic.partitions];
    this.#partitions.set(topicId, partitions);
    this.#setTopic({ ...topic, partitions });
    return partitions;
  }

  #setConfigs(key: ConfigKey, values: ReadonlyMap<string, string>): void {
    this.#configs ??= new Map(this.#base.configs);
    if (values.size === 0) this.#configs.delete(key);
    else this.#configs.set(key, values);
    this.#changedConfigs.add(key);
  }
}
