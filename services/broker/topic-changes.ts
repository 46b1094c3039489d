// shell: requests that change topics, partitions and brokers. The active controller carries them out; the
// response waits, within the request's time, until this broker has applied the change.
import { findTopic, isReassigning, type MetadataImage } from "../../cluster/metadata/image.ts";
import { isInternalTopic } from "../../cluster/metadata/internal-topics.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import { isTopicName } from "../../proto/topic-name.ts";
import { dynamicText } from "../config/dynamic-settings.ts";
import type { BrokerDeps } from "./deps.ts";
import {
  createTopicsAndWait,
  type Deadline,
  deadline,
  forwardToController,
  waitForImage,
} from "./forwarding.ts";

/**
 * How long to wait until a committed change is applied. A response at the deadline would come too late, and
 * the client would repeat a request that has succeeded.
 */
function applyMs(until: Deadline): number {
  return until.leftMs() / 2;
}

export async function handleCreateTopics(
  deps: BrokerDeps,
  request: RequestOf<"CreateTopics">,
  context: RequestContext,
): Promise<ResponseOf<"CreateTopics">> {
  const until = deadline(deps, request.timeoutMs);
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.CreateTopics, { request, context, timeoutMs });
  const created = response.topics.filter(({ errorCode }) => errorCode === ErrorCode.NONE);
  const isThere = (image: MetadataImage): boolean => created.every(({ name }) => isLed(image, name));
  if (!request.validateOnly) await waitForImage(deps, isThere, applyMs(until));
  return response;
}

function isUnknown(code: number): boolean {
  return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || code === ErrorCode.UNKNOWN_TOPIC_ID;
}

function isLed(image: MetadataImage, name: string): boolean {
  const topic = findTopic(image, name);
  return topic?.partitions.every(({ leader }) => leader >= 0) ?? false;
}

export async function handleDeleteTopics(
  deps: BrokerDeps,
  request: RequestOf<"DeleteTopics">,
  context: RequestContext,
): Promise<ResponseOf<"DeleteTopics">> {
  if (!deps.config.deleteTopicEnabled) {
    const text = "delete topics: delete.topic.enable is false on this broker";
    throw new BrokerError("TOPIC_DELETION_DISABLED", text);
  }
  const until = deadline(deps, request.timeoutMs);
  const before = deps.metadata.image;
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.DeleteTopics, { request, context, timeoutMs });
  for (const result of response.responses) {
    // A request is sent to the controller again when its response is lost. A topic that existed when this
    // request came, and is now unknown, was deleted by the first attempt.
    const wasThere = before.topicIdsByName.has(result.name ?? "") || before.topics.has(result.topicId);
    if (isUnknown(result.errorCode) && wasThere)
      Object.assign(result, { errorCode: ErrorCode.NONE, errorMessage: null });
  }
  const ids = response.responses
    .filter(({ errorCode }) => errorCode === ErrorCode.NONE)
    .map(({ name, topicId }) =>
      before.topics.has(topicId) ? topicId : before.topicIdsByName.get(name ?? ""),
    )
    .filter((topicId) => topicId !== undefined);
  await waitForImage(deps, (image) => ids.every((topicId) => !image.topics.has(topicId)), applyMs(until));
  return response;
}

export async function handleCreatePartitions(
  deps: BrokerDeps,
  request: RequestOf<"CreatePartitions">,
  context: RequestContext,
): Promise<ResponseOf<"CreatePartitions">> {
  const until = deadline(deps, request.timeoutMs);
  const before = deps.metadata.image;
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.CreatePartitions, {
    request,
    context,
    timeoutMs,
    onResent: (metadataEnd) => waitForImage(deps, ({ end }) => end >= metadataEnd, until.leftMs()),
  });
  if (request.validateOnly) return response;
  const counts = new Map(request.topics.map(({ name, count }) => [name, count]));
  const size = (image: MetadataImage, name: string): number => findTopic(image, name)?.partitions.length ?? 0;
  for (const result of response.results) {
    // A request is sent to the controller again when its response is lost. If the topic has grown to the
    // requested count meanwhile, the first attempt did it.
    const count = counts.get(result.name) ?? -1;
    const hasGrown = size(before, result.name) < count && size(deps.metadata.image, result.name) === count;
    if (result.errorCode === ErrorCode.INVALID_PARTITIONS && hasGrown)
      Object.assign(result, { errorCode: ErrorCode.NONE, errorMessage: null });
  }
  const grown = response.results.filter(({ errorCode }) => errorCode === ErrorCode.NONE);
  const isThere = (image: MetadataImage): boolean =>
    grown.every(({ name }) => size(image, name) >= (counts.get(name) ?? 0));
  await waitForImage(deps, isThere, applyMs(until));
  return response;
}

export async function handleElectLeaders(
  deps: BrokerDeps,
  request: RequestOf<"ElectLeaders">,
  context: RequestContext,
): Promise<ResponseOf<"ElectLeaders">> {
  const until = deadline(deps, request.timeoutMs);
  const before = deps.metadata.image;
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.ElectLeaders, { request, context, timeoutMs });
  const elected = response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
    partitionResult
      .filter(({ errorCode }) => errorCode === ErrorCode.NONE)
      .map(({ partitionId }) => ({ topic, partitionId })),
  );
  const epoch = (image: MetadataImage, { topic, partitionId }: (typeof elected)[number]): number =>
    findTopic(image, topic)?.partitions[partitionId]?.leaderEpoch ?? Number.MAX_SAFE_INTEGER;
  const isElected = (image: MetadataImage): boolean =>
    elected.every((one) => epoch(image, one) > epoch(before, one));
  await waitForImage(deps, isElected, until.leftMs());
  return response;
}

export async function handleAlterPartitionReassignments(
  deps: BrokerDeps,
  request: RequestOf<"AlterPartitionReassignments">,
  context: RequestContext,
): Promise<ResponseOf<"AlterPartitionReassignments">> {
  const until = deadline(deps, request.timeoutMs);
  const before = deps.metadata.image;
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.AlterPartitionReassignments, {
    request,
    context,
    timeoutMs,
  });
  const moved = response.responses.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ errorCode }) => errorCode === ErrorCode.NONE)
      .map(({ partitionIndex }) => ({ name, partitionIndex })),
  );
  const wanted = new Map(
    request.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas }) => [`${partitionIndex} ${name}`, replicas] as const),
    ),
  );
  await waitForImage(
    deps,
    (image) =>
      moved.every(({ name, partitionIndex }) => {
        const now = findTopic(image, name)?.partitions[partitionIndex];
        const was = findTopic(before, name)?.partitions[partitionIndex];
        if (now === undefined || now.partitionEpoch !== was?.partitionEpoch) return true;
        // If the partition is there or on its way, the controller writes no record.
        const target = wanted.get(`${partitionIndex} ${name}`);
        return target?.join() === now.replicas.filter((id) => !now.removing.includes(id)).join();
      }),
    until.leftMs(),
  );
  return response;
}

export function handleListPartitionReassignments(
  { metadata }: BrokerDeps,
  { topics }: RequestOf<"ListPartitionReassignments">,
): ResponseOf<"ListPartitionReassignments"> {
  const { image } = metadata;
  const requested =
    topics ?? [...image.topics.values()].map(({ name }) => ({ name, partitionIndexes: null }));
  const listed = requested.map(({ name, partitionIndexes }) => {
    const all = findTopic(image, name)?.partitions ?? [];
    const named = partitionIndexes && [...new Set(partitionIndexes)].sort((one, other) => one - other);
    const partitions = (named?.flatMap((index) => all[index] ?? []) ?? all)
      .filter((one) => isReassigning(one))
      .map(({ partition, replicas, adding, removing }) => ({
        partitionIndex: partition,
        replicas: [...replicas],
        addingReplicas: [...adding],
        removingReplicas: [...removing],
      }));
    return { name, partitions };
  });
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    topics: listed.filter(({ partitions }) => partitions.length > 0),
  };
}

/** The request has no field for a timeout. */
const unregisterTimeoutMs = 30_000;

export async function handleUnregisterBroker(
  deps: BrokerDeps,
  request: RequestOf<"UnregisterBroker">,
  context: RequestContext,
): Promise<ResponseOf<"UnregisterBroker">> {
  const until = deadline(deps, unregisterTimeoutMs);
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.UnregisterBroker, { request, context, timeoutMs });
  if (response.errorCode === ErrorCode.NONE)
    await waitForImage(deps, ({ brokers }) => !brokers.has(request.brokerId), until.leftMs());
  return response;
}

const creationTimeoutMs = 5_000;
const appliedTimeoutMs = 1_000;
/** Missing topics beyond this number are left for later requests. */
const topicsPerRequestMax = 100;

/**
 * Creates the requested topics that are missing, where the request and the settings allow it. Resolves with
 * the names of those that the client has no right to create.
 */
export async function createMissingTopics(
  deps: BrokerDeps,
  request: RequestOf<"Metadata">,
  context: RequestContext,
): Promise<ReadonlySet<string>> {
  const refused = new Set<string>();
  if (!request.allowAutoTopicCreation || request.topics === null) return refused;
  const names = request.topics.map(({ name }) => name).filter((name) => name !== null);
  const missing = names.filter((name) => isMissing(deps, name));
  if (missing.length === 0) return refused;
  const config = { nodeId: deps.nodeId, values: deps.config.values };
  const isEnabled = dynamicText(config, deps.metadata.image, "auto.create.topics.enable");
  if (isEnabled?.toLowerCase() !== "true") return refused;
  const { rights } = context;
  for (const name of missing) {
    if (rights === undefined) break;
    if (!rights.allows("DESCRIBE", "TOPIC", name) || rights.denial("CREATE", "TOPIC", name, "CREATE"))
      refused.add(name);
  }
  const allowed = missing.filter((name) => !refused.has(name)).slice(0, topicsPerRequestMax);
  if (allowed.length > 0) await createTopics(deps, [...new Set(allowed)], context);
  return refused;
}

function isMissing({ metadata }: BrokerDeps, name: string): boolean {
  return isTopicName(name) && !isInternalTopic(name) && findTopic(metadata.image, name) === undefined;
}

export interface CreationContext extends RequestContext {
  /** Set by the gate, for the audit log: a Metadata response does not show which topics are new. */
  readonly onCreation?: (topics: readonly { readonly name: string; readonly errorCode: number }[]) => void;
}

async function createTopics(
  deps: BrokerDeps,
  names: readonly string[],
  context: CreationContext,
): Promise<void> {
  const topics = names.map((name) => ({ name, numPartitions: -1, replicationFactor: -1 }));
  const { clientId, principal } = context;
  try {
    const results = await createTopicsAndWait(deps, topics, {
      clientId,
      principal,
      timeoutMs: creationTimeoutMs,
      appliedTimeoutMs,
    });
    context.onCreation?.(results);
  } catch (error) {
    // The Metadata response then says that the topic is unknown, and the client asks again.
    if (!(error instanceof BrokerError)) throw error;
    context.onCreation?.(names.map((name) => ({ name, errorCode: error.code })));
  }
}
