// core: requests about brokers, topics and leaders, answered from the metadata image that this broker has
// applied, and ApiVersions. Broker addresses are those of the listener that the request came in on.
//
// Source: kafka-protocol Metadata; KIP-516 (topic ids), KIP-511 (client software in ApiVersions)

import { zeroUuid } from "../../base/uuid.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import { findTopic } from "../../cluster/metadata/image.ts";
import { isInternalTopic } from "../../cluster/metadata/internal-topics.ts";
import {
  knownVersions,
  metadataVersionFeature,
  metadataVersionOf,
  shareVersionFeature,
  shareVersionMax,
  shareVersionOf,
  transactionVersionFeature,
  transactionVersionMax,
  transactionVersionOf,
} from "../../cluster/metadata/metadata-version.ts";
import type { RequestContext, Rights } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import {
  allOfferedVersions,
  offeredVersions,
  type RequestOf,
  type ResponseOf,
} from "../../proto/kafka/apis.ts";
import { aclOperationCodes, type ResourceType } from "../../proto/security/acl.ts";
import { operationsByResourceType } from "../../proto/security/authorizer.ts";
import { isTopicName } from "../../proto/topic-name.ts";
import type { BrokerDeps } from "./deps.ts";
import {
  brokerAddress,
  brokerAddresses,
  controllerForClients,
  isAlive,
  type NodeAddress,
} from "./lookups.ts";

type MetadataRequest = RequestOf<"Metadata">;
type MetadataResponse = ResponseOf<"Metadata">;
type MetadataTopic = MetadataResponse["topics"][number];
type RequestedTopic = NonNullable<MetadataRequest["topics"]>[number];

/** `notCreatable`: missing topics that the client has no right to create. */
export function handleMetadata(
  deps: BrokerDeps,
  request: MetadataRequest,
  context: RequestContext,
  notCreatable: ReadonlySet<string>,
): MetadataResponse {
  const { image } = deps.metadata;
  const { listenerName, rights } = context;
  const brokers = brokerAddresses(image, listenerName, "alive");
  const scope = { image, listenerName, notCreatable, rights, ...request };
  const topics =
    request.topics === null
      ? [...image.topics.values()]
          .filter(({ name }) => rights?.allows("DESCRIBE", "TOPIC", name) !== false)
          .map((topic) => describeTopic(scope, topic))
      : request.topics.map((topic) => lookUpTopic(scope, topic));
  const wantsOperations = request.includeClusterAuthorizedOperations;
  return {
    throttleTimeMs: 0,
    brokers,
    clusterId: deps.clusterId,
    controllerId: controllerForClients(brokers, deps.nodeId),
    topics,
    clusterAuthorizedOperations: wantsOperations ? allClusterOperations : operationsNotRequested,
  };
}

interface MetadataScope {
  readonly image: MetadataImage;
  readonly listenerName: string;
  readonly notCreatable: ReadonlySet<string>;
  readonly rights: Rights | undefined;
  readonly includeTopicAuthorizedOperations: boolean;
}

/** The right is checked before a name is looked up, so that hidden and missing topics look alike. */
function lookUpTopic(scope: MetadataScope, requested: RequestedTopic): MetadataTopic {
  const { topicId } = requested;
  // Java's admin client sends an empty name with an id.
  const name = requested.name === "" && topicId !== zeroUuid ? null : requested.name;
  const { image, rights, notCreatable } = scope;
  const failed = (errorCode: number): MetadataTopic => ({
    errorCode,
    name,
    topicId: name === null ? topicId : zeroUuid,
    isInternal: false,
    partitions: [],
    topicAuthorizedOperations: operationsNotRequested,
  });
  const wanted = name ?? image.topics.get(topicId)?.name;
  if (wanted === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_ID);
  if (rights?.denial("DESCRIBE", "TOPIC", wanted) || notCreatable.has(wanted))
    return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  const topic = findTopic(image, wanted);
  return topic === undefined ? failed(missingTopic(wanted).errorCode) : describeTopic(scope, topic);
}

function describeTopic(scope: MetadataScope, topic: TopicImage): MetadataTopic {
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition) => describePartition(scope, partition)),
    topicAuthorizedOperations: scope.includeTopicAuthorizedOperations
      ? allTopicOperations
      : operationsNotRequested,
  };
}

function describePartition(
  scope: Pick<MetadataScope, "image" | "listenerName">,
  partition: PartitionImage,
): MetadataTopic["partitions"][number] {
  const { image, listenerName } = scope;
  const { leader, replicas } = partition;
  const broker = isAlive(image, leader) ? image.brokers.get(leader) : undefined;
  const isReachable = broker !== undefined && brokerAddress(broker, listenerName) !== null;
  let errorCode: number = ErrorCode.NONE;
  if (broker === undefined) errorCode = ErrorCode.LEADER_NOT_AVAILABLE;
  else if (!isReachable) errorCode = ErrorCode.LISTENER_NOT_FOUND;
  return {
    errorCode,
    partitionIndex: partition.partition,
    leaderId: isReachable ? leader : -1,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: [...replicas],
    isrNodes: [...partition.isr],
    offlineReplicas: replicas.filter((nodeId) => !isAlive(image, nodeId)),
  };
}

type PartitionsRequest = RequestOf<"DescribeTopicPartitions">;
type PartitionsResponse = ResponseOf<"DescribeTopicPartitions">;
type TopicPage = PartitionsResponse["topics"][number];

export function handleDescribeTopicPartitions(
  deps: BrokerDeps,
  request: PartitionsRequest,
  { listenerName, rights }: RequestContext,
): PartitionsResponse {
  const { image } = deps.metadata;
  const most = Number(deps.config.values.entry("max.request.partition.size.limit")?.text ?? 2_000);
  const { cursor } = request;
  if (cursor !== null && cursor.partitionIndex < 0)
    throw new BrokerError("INVALID_REQUEST", `the cursor names partition ${cursor.partitionIndex}`);
  let room = Math.max(1, Math.min(request.responsePartitionLimit, most));
  const topics: TopicPage[] = [];
  for (const name of namesFrom(image, request)) {
    if (request.topics.length === 0 && rights?.allows("DESCRIBE", "TOPIC", name) === false) continue;
    if (room === 0) return pageOf(topics, { topicName: name, partitionIndex: 0 });
    const denial = request.topics.length > 0 && rights?.denial("DESCRIBE", "TOPIC", name);
    if (denial) {
      topics.push({ ...missingTopic(name), errorCode: denial.code });
      continue;
    }
    const topic = findTopic(image, name);
    if (topic === undefined) {
      // Only a request that names the topic, or continues from it, reaches this.
      topics.push(missingTopic(name));
      continue;
    }
    const from = cursor?.topicName === name ? cursor.partitionIndex : 0;
    const upTo = Math.min(from + room, topic.partitions.length);
    topics.push(describeTopicPage({ image, listenerName }, topic, { from, upTo }));
    room -= Math.max(0, upTo - from);
    if (upTo < topic.partitions.length) return pageOf(topics, { topicName: name, partitionIndex: upTo });
  }
  return pageOf(topics, null);
}

function pageOf(topics: TopicPage[], nextCursor: PartitionsResponse["nextCursor"]): PartitionsResponse {
  return { throttleTimeMs: 0, topics, nextCursor };
}

/** All topics when the request names none. Sorted by code units, from the cursor on. */
function namesFrom(image: MetadataImage, { topics, cursor }: PartitionsRequest): string[] {
  const all = topics.length === 0 ? [...image.topicIdsByName.keys()] : topics.map(({ name }) => name);
  const names = [...new Set(all)].sort((one, other) => (one < other ? -1 : 1));
  return cursor === null ? names : names.filter((name) => name >= cursor.topicName);
}

function missingTopic(name: string): TopicPage {
  return {
    errorCode: isTopicName(name) ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION,
    name,
    topicId: zeroUuid,
    isInternal: false,
    partitions: [],
    topicAuthorizedOperations: operationsNotRequested,
  };
}

function describeTopicPage(
  scope: { image: MetadataImage; listenerName: string },
  topic: TopicImage,
  { from, upTo }: { from: number; upTo: number },
): TopicPage {
  const partitions = topic.partitions.slice(from, upTo).map((partition) => ({
    ...describePartition(scope, partition),
    eligibleLeaderReplicas: [...partition.elr],
    lastKnownElr: [...partition.lastKnownElr],
  }));
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions,
    topicAuthorizedOperations: allTopicOperations,
  };
}

const brokerEndpoints = 1;
const controllerEndpoints = 2;

export function handleDescribeCluster(
  deps: BrokerDeps,
  request: RequestOf<"DescribeCluster">,
  context: RequestContext,
): ResponseOf<"DescribeCluster"> {
  const { endpointType } = request;
  if (endpointType !== brokerEndpoints) {
    const isKnown = endpointType === controllerEndpoints;
    const text = `endpoints of type ${endpointType} were requested; only type ${brokerEndpoints} is known`;
    throw new BrokerError(isKnown ? "MISMATCHED_ENDPOINT_TYPE" : "UNSUPPORTED_ENDPOINT_TYPE", text);
  }
  const { image } = deps.metadata;
  const alive = brokerAddresses(image, context.listenerName, "alive");
  const fenced = request.includeFencedBrokers ? brokerAddresses(image, context.listenerName, "fenced") : [];
  const parentOf = (id: number): number =>
    request.asksForParents ? (image.brokers.get(id)?.parentId ?? -1) : -1;
  const entries = (brokers: readonly NodeAddress[], isFenced: boolean) =>
    brokers.map(({ nodeId: id, ...address }) => ({
      brokerId: id,
      ...address,
      isFenced,
      parentId: parentOf(id),
    }));
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    endpointType,
    clusterId: deps.clusterId,
    controllerId: controllerForClients(alive, deps.nodeId),
    brokers: [...entries(alive, false), ...entries(fenced, true)],
    principal: request.asksForPrincipal ? context.principal : "",
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? allClusterOperations
      : operationsNotRequested,
  };
}

/** The bit field of all operations that have a meaning for this type of resource. */
function allOperations(type: ResourceType): number {
  return operationsByResourceType[type].reduce((bits, name) => bits | (1 << aclOperationCodes[name]), 0);
}

/** The value of the operations' field when the request does not ask for them. */
export const operationsNotRequested = -2_147_483_648;

const allTopicOperations = allOperations("TOPIC");
const allClusterOperations = allOperations("CLUSTER");
export const allGroupOperations = allOperations("GROUP");

// The names and versions that KIP-511 allows.
const softwarePattern = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;
const firstVersionWithSoftware = 3;
/** Java's clients before 3.9 fail at a feature that starts at level 0, and ask in an older version. */
const firstVersionWithLevel0 = 4;

export function handleApiVersions(
  request: RequestOf<"ApiVersions">,
  options: { apiVersion: number; image: Pick<MetadataImage, "end" | "features">; quorumProblem?: string },
): ResponseOf<"ApiVersions"> {
  const { clientSoftwareName: name, clientSoftwareVersion: version } = request;
  const isNamed = softwarePattern.test(name) && softwarePattern.test(version);
  const isRefused = options.apiVersion >= firstVersionWithSoftware && !isNamed;
  return {
    errorCode: isRefused ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE,
    apiKeys: isRefused ? [] : [...(name === "ottla" ? allOfferedVersions : offeredVersions)],
    throttleTimeMs: 0,
    ...(isRefused ? noFeatures : featuresOf(options.image, options.apiVersion)),
    zkMigrationReady: false,
    quorumProblem: options.quorumProblem ?? "",
  };
}

const noFeatures = { supportedFeatures: [], finalizedFeaturesEpoch: -1, finalizedFeatures: [] };

function featuresOf(image: Pick<MetadataImage, "end" | "features">, apiVersion: number) {
  const { end, features } = image;
  const { min: minVersion, max: maxVersion } = knownVersions;
  const levels = new Map(features);
  const transactionVersion = transactionVersionOf(metadataVersionOf(image));
  if (transactionVersion > 0) levels.set(transactionVersionFeature, transactionVersion);
  const shareVersion = shareVersionOf(metadataVersionOf(image));
  if (shareVersion > 0) levels.set(shareVersionFeature, shareVersion);
  const supported = [
    { name: metadataVersionFeature, minVersion, maxVersion },
    { name: transactionVersionFeature, minVersion: 0, maxVersion: transactionVersionMax },
    { name: shareVersionFeature, minVersion: 0, maxVersion: shareVersionMax },
  ];
  return {
    supportedFeatures: supported.filter((one) => apiVersion >= firstVersionWithLevel0 || one.minVersion > 0),
    // The end of the metadata that this broker has applied; -1: it has applied none.
    finalizedFeaturesEpoch: features.size === 0 ? -1 : end,
    finalizedFeatures: [...levels].map(([name, level]) => ({
      name,
      maxVersionLevel: level,
      minVersionLevel: level,
    })),
  };
}
