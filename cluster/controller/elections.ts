// core: leader elections. They run when a broker registers, returns, is fenced or shuts down, on request
// (ElectLeaders), and to move leadership back to preferred replicas. Offline replicas lead nothing and are in
// no ISR.
//
// Sources: https://kafka.apache.org/protocol#The_Messages_ElectLeaders, KIP-460; Kafka,
// ReplicationControlManager (generateLeaderAndIsrUpdates, electLeaders, maybeBalancePartitionLeaders)

import { limits } from "../../base/limits.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { ElectLeadersRequest, ElectLeadersResponse } from "../../proto/kafka/generated/messages.ts";
import { finish, type Steps } from "../machine/steps.ts";
import {
  allPartitions,
  type BrokerImage,
  directoryOf,
  findTopic,
  isActive,
  isDirectoryLost,
  isReplicaOnline,
  type MetadataImage,
  machineOf,
  type PartitionImage,
} from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";
import { isRegistryTopic, registryOwnsTopic } from "../metadata/schema-registry.ts";
import { LogEnds } from "./log-ends.ts";
import { changePartition, type PartitionTarget } from "./partition-change.ts";
import {
  type ApiError,
  type ControllerDecision,
  type ControllerSettings,
  isApiError,
  minIsrConfig,
  type TopicSettings,
} from "./settings.ts";

type ElectionRules = Pick<PartitionTarget, "minInsyncReplicas" | "allowsUnclean" | "machineOf">;

/** The topic settings that elections need. Caches the last topic, since partitions are grouped by topic. */
export class ElectionSettings {
  readonly #image: MetadataImage;
  readonly #settings: TopicSettings;
  #topicId: Uuid = "";
  readonly #machineOf = (id: number): number => machineOf(this.#image, id);
  #last: ElectionRules = { minInsyncReplicas: 1, allowsUnclean: false, machineOf: this.#machineOf };

  constructor(image: MetadataImage, settings: TopicSettings) {
    this.#image = image;
    this.#settings = settings;
  }

  of(topicId: Uuid): ElectionRules {
    if (topicId === this.#topicId) return this.#last;
    const name = this.#image.topics.get(topicId)?.name ?? "";
    const read = (setting: string): string => this.#settings.effective(this.#image, name, setting).text;
    this.#topicId = topicId;
    this.#last = {
      minInsyncReplicas: Number(read(minIsrConfig)),
      allowsUnclean:
        read("unclean.leader.election.enable").toLowerCase() === "true" &&
        !isRegistryTopic(this.#image, name),
      machineOf: this.#machineOf,
    };
    return this.#last;
  }
}

// ---- Changes of brokers. Each function takes the image as it will be after the change. ----

export function withBrokers(image: MetadataImage, ...changed: readonly BrokerImage[]): MetadataImage {
  const brokers = new Map(image.brokers);
  for (const broker of changed) brokers.set(broker.id, broker);
  return { ...image, brokers };
}

/** Brokers `ids` were fenced, shut down or lost a log directory, so they leave ISRs and stop leading. */
export function inactiveBrokerRecords(
  image: MetadataImage,
  ids: ReadonlySet<number>,
  topics: TopicSettings,
): Steps<NewRecord[]> {
  return electionRecords(image, topics, ({ replicas }) => replicas.some((id) => ids.has(id)));
}

/** Broker `id` is active again: partitions without a leader may elect one. */
export function activeBrokerRecords(
  image: MetadataImage,
  id: number,
  topics: TopicSettings,
): Steps<NewRecord[]> {
  return electionRecords(image, topics, ({ leader, replicas }) => leader < 0 && replicas.includes(id));
}

/** The logs with which a broker registers. */
export interface RegisteredLogs {
  readonly nodeId: number;
  /** True if the broker's log of this partition may have lost records. */
  isUnclean(partition: PartitionImage): boolean;
  /** True if the log is the partition's only one, and an operator has accepted what it has lost. */
  isAccepted(partition: PartitionImage): boolean;
  /** True if the broker creates no log for an eligible replica whose directory is missing. */
  readonly waitsForDirectories: boolean;
  /** The log directories of all replicas, including those that the broker is registering. */
  directories(partition: PartitionImage): readonly Uuid[];
}

/**
 * A broker registered and is fenced: it leaves the ISRs, and the ELRs where its log is unclean. If no
 * other replica can lead, one whose directory is missing stays eligible, because the directory may return.
 */
export function* registeredBrokerRecords(
  image: MetadataImage,
  logs: RegisteredLogs,
  topics: TopicSettings,
): Steps<NewRecord[]> {
  const settings = new ElectionSettings(image, topics);
  const uncleanReplicas = new Set([logs.nodeId]);
  const records: NewRecord[] = [];
  for (const partition of allPartitions(image)) {
    if (!partition.replicas.includes(logs.nodeId)) continue;
    yield;
    const directories = logs.directories(partition);
    const change = logs.isUnclean(partition) ? { directories, uncleanReplicas } : { directories };
    const waits = logs.waitsForDirectories && mustWait(image, partition, logs.nodeId, settings);
    const record = withoutOfflineReplicas(image, partition, settings, waits ? {} : change);
    if (record !== null) records.push(record);
    if (!logs.isAccepted(partition)) continue;
    const { topicId, partition: partitionId } = partition;
    const eligible = { eligibleLeaderReplicas: [logs.nodeId], lastKnownElr: [] };
    records.push({ type: "PartitionChange", topicId, partitionId, ...eligible });
  }
  return records;
}

function mustWait(
  image: MetadataImage,
  partition: PartitionImage,
  id: number,
  rules: ElectionSettings,
): boolean {
  const eligible = [...partition.isr, ...partition.elr];
  return (
    isDirectoryLost(image, partition, id) &&
    eligible.includes(id) &&
    !eligible.some((other) => isReplicaOnline(image, partition, other)) &&
    !rules.of(partition.topicId).allowsUnclean
  );
}

/** A topic setting that elections need has changed: ELRs may change, and leaders may be elected. */
export function electionConfigRecords(image: MetadataImage, topics: TopicSettings): NewRecord[] {
  return finish(electionRecords(image, topics, () => true));
}

function* electionRecords(
  image: MetadataImage,
  topics: TopicSettings,
  isAffected: (partition: PartitionImage) => boolean,
): Steps<NewRecord[]> {
  const settings = new ElectionSettings(image, topics);
  const records: NewRecord[] = [];
  for (const partition of allPartitions(image).filter(isAffected)) {
    yield;
    const record = withoutOfflineReplicas(image, partition, settings);
    if (record !== null) records.push(record);
  }
  return records;
}

function withoutOfflineReplicas(
  image: MetadataImage,
  partition: PartitionImage,
  settings: ElectionSettings,
  change: Pick<PartitionTarget, "uncleanReplicas" | "directories"> = {},
): NewRecord | null {
  const { directories, uncleanReplicas } = change;
  const located = directories === undefined ? partition : { ...partition, directories };
  const isOnline = (id: number): boolean => isReplicaOnline(image, located, id);
  const isr = partition.isr.filter((id) => isOnline(id) && uncleanReplicas?.has(id) !== true);
  const hasLostLog = (id: number): boolean =>
    isDirectoryLost(image, located, id) && image.brokers.get(id)!.directoryIds.length > 0;
  return changePartition(partition, {
    isr,
    isOnline,
    hasLostLog,
    ...settings.of(partition.topicId),
    ...change,
  });
}

// ---- ElectLeaders ----

const electionTypes = { preferred: 0, unclean: 1 } as const;

type PartitionResult = ElectLeadersResponse["replicaElectionResults"][number]["partitionResult"][number];

export function decideElectLeaders(
  image: MetadataImage,
  { electionType, topicPartitions }: ElectLeadersRequest,
  settings: ControllerSettings,
  logEnds: LogEnds = new LogEnds(),
): ControllerDecision<ElectLeadersResponse> {
  const isUnclean = electionType === electionTypes.unclean;
  if (!isUnclean && electionType !== electionTypes.preferred) {
    const errorCode = ErrorCode.INVALID_REQUEST;
    return { records: [], reply: { throttleTimeMs: 0, errorCode, replicaElectionResults: [] } };
  }
  const elections = new ElectionSettings(image, settings.topics);
  const records: NewRecord[] = [];
  const seen = new Set<string>();
  const results: ElectLeadersResponse["replicaElectionResults"] = [];
  for (const { topic, partitions } of topicPartitions ?? partitionsByTopic(image)) {
    const partitionResult: PartitionResult[] = [];
    for (const index of partitions) {
      const key = `${index} ${topic}`;
      if (seen.has(key)) continue;
      seen.add(key);
      const partition = findTopic(image, topic)?.partitions[index];
      const outcome = isUnclean
        ? electAny(image, partition, elections, logEnds)
        : electPreferred(image, partition);
      if (!isApiError(outcome)) {
        records.push(outcome);
        partitionResult.push({ partitionId: index, errorCode: ErrorCode.NONE, errorMessage: null });
        continue;
      }
      // The reply to a request for all partitions lists only those that needed an election.
      if (topicPartitions === null && outcome.error === "ELECTION_NOT_NEEDED") continue;
      const errorCode = ErrorCode[outcome.error];
      partitionResult.push({ partitionId: index, errorCode, errorMessage: outcome.text });
    }
    if (partitionResult.length > 0) results.push({ topic, partitionResult });
  }
  const reply = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, replicaElectionResults: results };
  return { records, reply };
}

function partitionsByTopic(image: MetadataImage): { topic: string; partitions: number[] }[] {
  return [...image.topics.values()].map(({ name, partitions }) => ({
    topic: name,
    partitions: partitions.map(({ partition }) => partition),
  }));
}

const unknownPartition: ApiError = {
  error: "UNKNOWN_TOPIC_OR_PARTITION",
  text: "the partition does not exist",
};

function electPreferred(image: MetadataImage, partition: PartitionImage | undefined): NewRecord | ApiError {
  if (partition === undefined) return unknownPartition;
  const preferred = partition.replicas[0]!;
  if (partition.leader === preferred)
    return { error: "ELECTION_NOT_NEEDED", text: `broker ${preferred} already leads the partition` };
  if (canPreferredLead(image, partition)) return preferredLeaderRecord(partition);
  const text = `broker ${preferred} is offline or not in the ISR [${partition.isr}]`;
  return { error: "PREFERRED_LEADER_NOT_AVAILABLE", text };
}

function canPreferredLead(image: MetadataImage, partition: PartitionImage): boolean {
  const preferred = partition.replicas[0]!;
  return partition.isr.includes(preferred) && isReplicaOnline(image, partition, preferred);
}

function preferredLeaderRecord({ topicId, partition, replicas }: PartitionImage): NewRecord {
  return { type: "PartitionChange", topicId, partitionId: partition, leader: replicas[0]! };
}

/** An unclean election: the leader may lack committed records. */
function electAny(
  image: MetadataImage,
  partition: PartitionImage | undefined,
  elections: ElectionSettings,
  logEnds: LogEnds,
): NewRecord | ApiError {
  if (partition === undefined) return unknownPartition;
  if (partition.leader >= 0)
    return { error: "ELECTION_NOT_NEEDED", text: `broker ${partition.leader} leads the partition` };
  if (isRegistryTopic(image, image.topics.get(partition.topicId)!.name)) {
    const text = `an unclean election could give out a schema id twice: ${registryOwnsTopic}`;
    return { error: "POLICY_VIOLATION", text };
  }
  const directories = electableDirectories(image, partition);
  const isOnline = (id: number): boolean => isReplicaOnline(image, { ...partition, directories }, id);
  const moved = partition.replicas.filter((id) => isOnline(id) && !isReplicaOnline(image, partition, id));
  const record = changePartition(partition, {
    isr: partition.isr.filter(isOnline),
    isOnline,
    directories,
    uncleanReplicas: new Set(moved),
    uncleanOrder: logEnds.ranked(image, partition),
    ...elections.of(partition.topicId),
    allowsUnclean: true,
    allowsAdding: true,
  });
  if (record?.type === "PartitionChange" && (record.leader ?? -1) >= 0) return record;
  const text = `none of the replicas [${partition.replicas}] is online`;
  return { error: "ELIGIBLE_LEADERS_NOT_AVAILABLE", text };
}

/** If no replica is online, those in lost directories start again in working ones. */
function electableDirectories(image: MetadataImage, partition: PartitionImage): readonly Uuid[] {
  if (partition.replicas.some((id) => isReplicaOnline(image, partition, id))) return partition.directories;
  return partition.replicas.map((id) => {
    const broker = image.brokers.get(id);
    if (!isActive(broker) || broker.directoryIds.length === 0) return directoryOf(partition, id);
    // The broker chooses among several, because one of them may hold a copy of the log.
    return broker.directoryIds.length === 1 ? broker.directoryIds[0]! : zeroUuid;
  });
}

// ---- Rebalance ----

/**
 * Elects preferred leaders for brokers that lead too few of the partitions for which they are preferred.
 * Brokers on probation are left out.
 */
export function rebalanceRecords(
  image: MetadataImage,
  settings: ControllerSettings,
  isOnProbation: (id: number) => boolean = () => false,
): NewRecord[] {
  const { imbalancePercentMax } = settings.leaderRebalance(image);
  const byPreferred = new Map<number, { preferred: number; ledByOthers: PartitionImage[] }>();
  for (const partition of allPartitions(image)) {
    const id = partition.replicas[0]!;
    const counts = byPreferred.get(id) ?? { preferred: 0, ledByOthers: [] };
    byPreferred.set(id, counts);
    counts.preferred++;
    if (partition.leader !== id) counts.ledByOthers.push(partition);
  }
  const records: NewRecord[] = [];
  for (const [id, { preferred, ledByOthers }] of byPreferred) {
    if (isOnProbation(id) || 100 * ledByOthers.length <= imbalancePercentMax * preferred) continue;
    for (const partition of ledByOthers) {
      if (records.length >= limits.leadersMovedPerRoundMax) return records;
      if (canPreferredLead(image, partition)) records.push(preferredLeaderRecord(partition));
    }
  }
  return records;
}
