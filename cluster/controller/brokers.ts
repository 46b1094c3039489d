// core: registration and removal of brokers. A broker registers fenced, and the offset of its record becomes
// its epoch. The same batch ends the leader epochs of all partitions that it led, so a leader epoch never
// spans two processes. If the broker's log of a partition may have lost records, the batch also removes it
// from the ISR and the ELR, before the broker can be unfenced.
//
// Sources: KIP-500, KIP-631 (registration, incarnations), KIP-966 (unclean shutdown);
// https://kafka.apache.org/protocol#The_Messages_UnregisterBroker
import { limits } from "../../base/limits.ts";
import { type Uuid, uuidToBytes, zeroUuid } from "../../base/uuid.ts";
import { ErrorCode, type ErrorName } from "../../proto/errors.ts";
import type {
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
} from "../../proto/kafka/generated/messages.ts";
import { generationOf, startOf } from "../../proto/peer/generations.ts";
import type {
  DirectoryUse,
  RegisterBrokerRequest,
  RegisterBrokerResponse,
} from "../../proto/peer/peer-api.ts";
import type { Steps } from "../machine/steps.ts";
import {
  allPartitions,
  areEqual,
  type BrokerImage,
  directoryOf,
  type MetadataImage,
  type MetadataVersionRange,
  type PartitionImage,
} from "../metadata/image.ts";
import {
  metadataVersionOf,
  metadataVersionProblem,
  preReleaseVersions,
} from "../metadata/metadata-version.ts";
import { type RegisteredLogs, registeredBrokerRecords, withBrokers } from "./elections.ts";
import { regrowthRecords } from "./internal-replicas.ts";
import type { ApiError, ControllerDecision, ControllerSettings } from "./settings.ts";

/** The broker epoch is known only when the record is committed. */
type Registration = Omit<RegisterBrokerResponse, "brokerEpoch">;

export function* decideRegisterBroker(
  image: MetadataImage,
  request: RegisterBrokerRequest,
  context: { settings: ControllerSettings; isAlive(id: number, epoch: number): boolean },
): Steps<ControllerDecision<Registration>> {
  const { settings, isAlive } = context;
  const existing = image.brokers.get(request.nodeId);
  const problem =
    registrationProblem(image, request, settings.clusterId) ??
    machineProblem(existing, request) ??
    olderMetadataProblem(image, existing, request) ??
    duplicateProblem(existing, request, isAlive);
  if (problem !== null) {
    const errorMessage = `registering broker ${request.nodeId}: ${problem.text}`;
    return {
      records: [],
      reply: { errorCode: ErrorCode[problem.error], errorMessage, outdatedDirectoryIds: [] },
    };
  }
  const outdatedDirectoryIds = outdatedDirectories(existing, request);
  const reply = { errorCode: ErrorCode.NONE, errorMessage: "", outdatedDirectoryIds };
  // The same process repeats a request whose response was lost.
  if (existing !== undefined && isSameRegistration(existing, request)) return { records: [], reply };
  const broker = brokerFrom(request);
  const logs = registeredLogs(image, request, existing);
  const partitions = yield* registeredBrokerRecords(withBrokers(image, broker), logs, settings.topics);
  const registration = {
    type: "RegisterBroker",
    brokerId: broker.id,
    incarnationId: broker.incarnationId,
    endPoints: broker.listeners,
    rack: broker.rack,
    parentId: broker.parentId ?? -1,
    hasRemoteStore: request.hasRemoteStore,
    fenced: true,
    logDirs: broker.directoryIds,
    peerHost: broker.peerHost,
    peerPort: broker.peerPort,
    versionMin: broker.versions.min,
    versionMax: broker.versions.max,
  } as const;
  return { records: [registration, ...partitions], reply };
}

function brokerFrom(request: RegisterBrokerRequest): BrokerImage {
  return {
    id: request.nodeId,
    // The epoch will be the offset of the record, which does not exist yet. No decision here needs it.
    epoch: -1,
    incarnationId: request.incarnationId,
    listeners: request.listeners,
    peerHost: request.peerHost,
    peerPort: request.peerPort,
    rack: request.rack,
    parentId: request.parentId,
    ...(request.hasRemoteStore && { hasRemoteStore: true }),
    versions: versionsOf(request),
    directoryIds: request.directoryIds,
    fenced: true,
    inControlledShutdown: false,
  };
}

function versionsOf({ versionMin, versionMax }: RegisterBrokerRequest): MetadataVersionRange {
  return versionMax === 0 ? preReleaseVersions : { min: versionMin, max: versionMax };
}

function isSameRegistration(existing: BrokerImage, request: RegisterBrokerRequest): boolean {
  const { epoch, fenced, inControlledShutdown } = existing;
  return areEqual(existing, { ...brokerFrom(request), epoch, fenced, inControlledShutdown });
}

function registrationProblem(
  image: MetadataImage,
  request: RegisterBrokerRequest,
  clusterId: Uuid,
): ApiError | null {
  const invalid = (text: string): ApiError => ({ error: "INVALID_REGISTRATION", text });
  if (request.clusterId !== clusterId) {
    const text = `it belongs to cluster ${request.clusterId}, and this is cluster ${clusterId}`;
    return { error: "INCONSISTENT_CLUSTER_ID", text };
  }
  const versionProblem = metadataVersionProblem(metadataVersionOf(image), versionsOf(request));
  if (versionProblem !== null) return { error: "UNSUPPORTED_VERSION", text: versionProblem };
  if (!Number.isInteger(request.nodeId) || request.nodeId < 0) return invalid("a node id must be 0 or more");
  if (!image.brokers.has(request.nodeId) && image.brokers.size >= limits.brokersMax)
    return invalid(`the cluster has ${image.brokers.size} brokers, which is the maximum`);
  if (uuidToBytes(request.incarnationId) === null || request.incarnationId === zeroUuid)
    return invalid(`"${request.incarnationId}" is not an incarnation id`);
  const names = request.listeners.map(({ name }) => name);
  if (names.length === 0) return invalid("it has no listener");
  if (new Set(names).size < names.length) return invalid(`two listeners share a name: ${names.join(", ")}`);
  return directoryProblem(image, request);
}

function directoryProblem(
  image: MetadataImage,
  { nodeId, directoryIds }: RegisterBrokerRequest,
): ApiError | null {
  const invalid = (text: string): ApiError => ({ error: "INVALID_REGISTRATION", text });
  if (directoryIds.length === 0) return invalid("none of its log directories works");
  if (new Set(directoryIds).size < directoryIds.length || directoryIds.includes(zeroUuid))
    return invalid(`its directory ids must be distinct and non-zero: ${directoryIds.join(", ")}`);
  for (const other of image.brokers.values()) {
    if (other.id === nodeId) continue;
    const shared = other.directoryIds.find((id) => directoryIds.includes(id));
    if (shared !== undefined)
      return invalid(`log directory ${shared} belongs to broker ${other.id}; was a data folder copied?`);
  }
  return null;
}

/** The replicas of a broker were placed for its machine, so the id cannot move to another node. */
function machineProblem(existing: BrokerImage | undefined, request: RegisterBrokerRequest): ApiError | null {
  if (existing === undefined || existing.parentId === request.parentId) return null;
  const owner = existing.parentId === null ? "another node" : `an extra broker of node ${existing.parentId}`;
  const text = `this id belongs to ${owner}; use another node.id, or drain and remove that broker first`;
  return { error: "INVALID_REGISTRATION", text };
}

function duplicateProblem(
  existing: BrokerImage | undefined,
  request: RegisterBrokerRequest,
  isAlive: (id: number, epoch: number) => boolean,
): ApiError | null {
  if (existing === undefined || existing.incarnationId === request.incarnationId) return null;
  if (existing.inControlledShutdown || !isAlive(existing.id, existing.epoch)) return null;
  const text =
    `another process with this id (incarnation ${existing.incarnationId}) is alive; ` +
    "stop it, or wait until its session has ended";
  return { error: "DUPLICATE_BROKER_REGISTRATION", text };
}

/**
 * Metadata that is older than a broker's logs would use their leader epochs and producer ids a second time.
 * It is new, because the controllers lost their disks or the settings name other ones, or it was restored.
 */
function olderMetadataProblem(
  image: MetadataImage,
  existing: BrokerImage | undefined,
  { directoryUses }: RegisterBrokerRequest,
): ApiError | null {
  const hasHadTopics = image.topics.size + image.removedTopicIds.size > 0;
  // A broker that was removed has no registration, and may return.
  const knownEpoch = existing?.epoch ?? (hasHadTopics ? image.end - 1 : -1);
  // A recovery has skipped all numbers of earlier generations, including those that it did not know.
  const latestEpoch = Math.max(knownEpoch, startOf(generationOf(image.end)) - 1);
  const newer = directoryUses.find(
    (use) =>
      use.brokerEpoch > latestEpoch ||
      use.metadataEnd > image.end ||
      use.nextProducerId > image.nextProducerId,
  );
  if (newer === undefined) return null;
  const text =
    "the cluster's metadata is older than the logs in its directory " +
    `${newer.directoryId}, which stay as they ` +
    "are. Start the controllers with their latest metadata directories, or restore all nodes from the same " +
    "backup. To give up these logs instead, move everything out of this broker's directories";
  return { error: "INVALID_REGISTRATION", text };
}

/**
 * The directories that do not remember the last registration that used them. After a recovery, a directory
 * may remember a later one instead.
 */
function outdatedDirectories(existing: BrokerImage | undefined, request: RegisterBrokerRequest): Uuid[] {
  const isOutdated = ({ directoryId, brokerEpoch, incarnationIds, isBehindOthers }: DirectoryUse): boolean =>
    existing?.directoryIds.includes(directoryId)
      ? !incarnationIds.includes(existing.incarnationId) && (brokerEpoch <= existing.epoch || isBehindOthers)
      : isBehindOthers;
  return request.directoryUses
    .filter((use) => use.hasHistory && isOutdated(use))
    .map((use) => use.directoryId);
}

/** `existing`: the registration that this one replaces. */
function registeredLogs(
  image: MetadataImage,
  request: RegisterBrokerRequest,
  existing: BrokerImage | undefined,
): RegisteredLogs {
  const { nodeId, directoryIds } = request;
  const hasLostDirectory = (existing?.directoryIds ?? []).some((id) => !directoryIds.includes(id));
  const outdated = new Set(outdatedDirectories(existing, request));
  const salvaged = new Set(request.salvagedLogs);
  const partlyDamaged = new Set(request.partlyDamagedDirectoryIds);
  const unclean = new Set(request.uncleanDirectoryIds).difference(partlyDamaged);
  const damaged = new Set(request.damagedLogs);
  const onlyDirectory = directoryIds.length === 1 ? directoryIds[0]! : zeroUuid;
  const nameOf = ({ topicId, partition }: PartitionImage): string =>
    `${image.topics.get(topicId)?.name}-${partition}`;
  const isInUncleanDirectory = (partition: PartitionImage): boolean => {
    const directory = directoryOf(partition, nodeId);
    // An unknown directory may be an unclean or a lost one.
    if (directory === zeroUuid) return unclean.size > 0 || hasLostDirectory;
    return unclean.has(directory) || !directoryIds.includes(directory);
  };
  const isDamaged = (partition: PartitionImage): boolean => {
    const directory = directoryOf(partition, nodeId);
    // A damaged log in another directory is an old copy.
    return damaged.has(nameOf(partition)) && (directory === zeroUuid || partlyDamaged.has(directory));
  };
  const isOutdated = (partition: PartitionImage): boolean => {
    const directory = directoryOf(partition, nodeId);
    const isThere = directory === zeroUuid ? outdated.size > 0 : outdated.has(directory);
    // An only replica has no better one to truncate.
    return isThere && partition.replicas.length > 1;
  };
  return {
    nodeId,
    waitsForDirectories: request.directoryUses.length > 0,
    isUnclean: (partition) =>
      isInUncleanDirectory(partition) || isDamaged(partition) || isOutdated(partition),
    isAccepted: (partition) =>
      partition.replicas.length === 1 &&
      salvaged.has(nameOf(partition)) &&
      isDamaged(partition) &&
      !isInUncleanDirectory(partition),
    directories(partition): readonly Uuid[] {
      return partition.replicas.map((id) => {
        const directory = directoryOf(partition, id);
        return id !== nodeId || directoryIds.includes(directory) ? directory : onlyDirectory;
      });
    },
  };
}

/**
 * Refuses to remove a running broker, which would register again at once, or a broker with replicas, which
 * may be the only copies. Kafka instead removes such replicas from the ISRs and leaves them assigned.
 */
export function decideUnregisterBroker(
  image: MetadataImage,
  { brokerId }: UnregisterBrokerRequest,
): ControllerDecision<UnregisterBrokerResponse> {
  const fail = (error: ErrorName, text: string): ControllerDecision<UnregisterBrokerResponse> => ({
    records: [],
    reply: { throttleTimeMs: 0, errorCode: ErrorCode[error], errorMessage: text },
  });
  const broker = image.brokers.get(brokerId);
  if (broker === undefined) return fail("BROKER_ID_NOT_REGISTERED", "the broker is not registered");
  if (!broker.fenced) return fail("INVALID_REQUEST", "the broker is running; stop it first");
  let replicaCount = 0;
  for (const { replicas } of allPartitions(image)) if (replicas.includes(brokerId)) replicaCount++;
  if (replicaCount > 0) {
    const text = `the broker has ${replicaCount} replicas; move them to other brokers first`;
    return fail("INVALID_REQUEST", text);
  }
  const reply = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null };
  return {
    records: [{ type: "UnregisterBroker", brokerId, brokerEpoch: broker.epoch }, ...regrowthRecords(image)],
    reply,
  };
}
