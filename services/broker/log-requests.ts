// shell: requests about the logs of partitions: ListOffsets, OffsetForLeaderEpoch, DeleteRecords and
// DescribeLogDirs.
//
// Source: https://kafka.apache.org/protocol; KIP-207, KIP-734 and KIP-1005 (ListOffsets), KIP-101 and KIP-320
// (OffsetForLeaderEpoch), KIP-107 (DeleteRecords), KIP-113 and KIP-827 (DescribeLogDirs)

import { waitForChange } from "../../base/with-timeout.ts";
import { hasRemoteStore } from "../../cluster/metadata/image.ts";
import { isRegistryTopic, registryOwnsTopic } from "../../cluster/metadata/schema-registry.ts";
import { NotLoadedError } from "../../cluster/replication/remote-log.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { isCopy, readOnlyText } from "../../proto/mirror.ts";
import type { BrokerDeps, ClientPartition, LogDirState } from "./deps.ts";
import {
  expectedError,
  requirePartition,
  requireReplica,
  requireStarted,
  requireTopicByName,
} from "./lookups.ts";
import { mapInTurns } from "./map-in-turns.ts";

// ---- ListOffsets ----

type RequestedOffset = RequestOf<"ListOffsets">["topics"][number]["partitions"][number];
type ListedOffset = ResponseOf<"ListOffsets">["topics"][number]["partitions"][number];
type Isolation = "readCommitted" | "readUncommitted";

/** A result that depends on the end of the log. It is valid only if this broker still leads. */
interface UnconfirmedEnd {
  readonly replica: ClientPartition;
  readonly requested: RequestedOffset;
}

/** A lookup that waits for tiered storage. */
interface RemoteLookup {
  readonly finished: Promise<ListedOffset | UnconfirmedEnd>;
}

type Lookup = ListedOffset | UnconfirmedEnd | RemoteLookup;

/** Less than clients wait for a response. The download continues, so a retry gets further. */
const remoteWaitMs = 10_000;

/** Timestamps that stand for an offset instead of a time. */
const latest = -1;
const earliest = -2;
const maxTimestamp = -3;
const earliestLocal = -4;
const latestTiered = -5;

/** The first versions in which these timestamps exist. */
const sinceVersion: Readonly<Record<number, number>> = {
  [latest]: 1,
  [earliest]: 1,
  [maxTimestamp]: 7,
  [earliestLocal]: 8,
  [latestTiered]: 9,
};

export async function handleListOffsets(
  deps: BrokerDeps,
  request: RequestOf<"ListOffsets">,
  { apiVersion, turns }: RequestContext,
): Promise<ResponseOf<"ListOffsets">> {
  const isolation = request.isolationLevel === 1 ? "readCommitted" : "readUncommitted";
  const wanted = distinctPartitions(request);
  const started = await mapInTurns(turns, wanted, ({ name, requested, isRepeated }) =>
    // As in Kafka, a partition that is named twice gets one error: the client could not tell two results
    // apart.
    isRepeated
      ? refusedOffset(requested.partitionIndex, ErrorCode.INVALID_REQUEST)
      : listOffset(deps, { name, isolation, requested, apiVersion }),
  );
  const lookups: (ListedOffset | UnconfirmedEnd)[] = [];
  for (const lookup of started) lookups.push("finished" in lookup ? await lookup.finished : lookup);
  const ends = lookups.filter((lookup) => "replica" in lookup);
  const delayed = ends.flatMap(({ replica }) => replica.commitDelayed() ?? []);
  if (delayed.length > 0) await Promise.all(delayed);
  const confirmed = await deps.leadership.confirm(ends.map(({ replica }) => replica));
  const listed = await mapInTurns(turns, lookups, (lookup): ListedOffset => {
    if (!("replica" in lookup)) return lookup;
    if (confirmed.has(lookup.replica)) return confirmedOffset(lookup, isolation);
    return refusedOffset(lookup.requested.partitionIndex, ErrorCode.NOT_LEADER_OR_FOLLOWER);
  });
  const topics = request.topics.map(({ name }) => ({ name, partitions: [] as ListedOffset[] }));
  for (const [at, { topicAt }] of wanted.entries()) topics[topicAt]!.partitions.push(listed[at]!);
  return { throttleTimeMs: 0, topics };
}

interface WantedOffset {
  /** The index of its topic in the request. */
  readonly topicAt: number;
  readonly name: string;
  readonly requested: RequestedOffset;
  isRepeated: boolean;
}

function distinctPartitions({ topics }: RequestOf<"ListOffsets">): WantedOffset[] {
  const wanted = new Map<string, WantedOffset>();
  for (const [topicAt, { name, partitions }] of topics.entries()) {
    for (const requested of partitions) {
      const key = `${name} ${requested.partitionIndex}`;
      const first = wanted.get(key);
      if (first === undefined) wanted.set(key, { topicAt, name, requested, isRepeated: false });
      else first.isRepeated = true;
    }
  }
  return [...wanted.values()];
}

function refusedOffset(partitionIndex: number, errorCode: number): ListedOffset {
  return { partitionIndex, errorCode, oldStyleOffsets: [], offset: -1, timestamp: -1, leaderEpoch: -1 };
}

function listOffset(
  deps: BrokerDeps,
  query: { name: string; isolation: Isolation; requested: RequestedOffset; apiVersion: number },
  deadlineMs: number = deps.clock.monotonicMs() + remoteWaitMs,
): Lookup {
  const { name, isolation, requested, apiVersion } = query;
  const { partitionIndex, timestamp } = requested;
  try {
    if (timestamp < 0 && apiVersion < (sinceVersion[timestamp] ?? Number.POSITIVE_INFINITY)) {
      const text = `list offsets: timestamp ${timestamp} has no meaning in version ${apiVersion}`;
      throw new BrokerError("UNSUPPORTED_VERSION", text);
    }
    requireStarted(deps);
    const partition = requirePartition(requireTopicByName(deps.metadata.image, name), partitionIndex);
    const replica = requireReplica(deps, partition);
    const found = lookUpOffset(replica, requested, isolation);
    // A record that was found by its timestamp stays the first one, whatever a successor appends.
    const isAfterEnd = timestamp >= 0 && found.offset < 0;
    if (timestamp === latest || timestamp === maxTimestamp || isAfterEnd) return { replica, requested };
    return { partitionIndex, errorCode: ErrorCode.NONE, oldStyleOffsets: [], ...found };
  } catch (error) {
    const leftMs = deadlineMs - deps.clock.monotonicMs();
    if (!(error instanceof NotLoadedError) || error.hasFailed || leftMs <= 0)
      return refusedOffset(partitionIndex, expectedError(error).code);
    const again = waitForChange(deps.clock, leftMs, [error]).then(() => listOffset(deps, query, deadlineMs));
    return { finished: again.then((next) => ("finished" in next ? next.finished : next)) };
  }
}

function confirmedOffset({ replica, requested }: UnconfirmedEnd, isolation: Isolation): ListedOffset {
  const { partitionIndex } = requested;
  try {
    const found = lookUpOffset(replica, requested, isolation);
    return { partitionIndex, errorCode: ErrorCode.NONE, oldStyleOffsets: [], ...found };
  } catch (error) {
    return refusedOffset(partitionIndex, expectedError(error).code);
  }
}

function lookUpOffset(
  replica: ClientPartition,
  { timestamp, currentLeaderEpoch }: RequestedOffset,
  isolation: Isolation,
): ReturnType<ClientPartition["latestOffset"]> {
  switch (timestamp) {
    case latest:
      return replica.latestOffset({ isolation, currentLeaderEpoch });
    case earliest:
      return replica.earliestOffset({ currentLeaderEpoch });
    case earliestLocal:
      return replica.earliestOffset({ currentLeaderEpoch, isLocal: true });
    case maxTimestamp:
      return replica.maxTimestamp({ isolation, currentLeaderEpoch });
    case latestTiered:
      return replica.latestTieredOffset({ currentLeaderEpoch });
    default:
      return replica.offsetForTimestamp({ timestamp, isolation, currentLeaderEpoch });
  }
}

// ---- OffsetForLeaderEpoch ----

type RequestedEpoch = RequestOf<"OffsetForLeaderEpoch">["topics"][number]["partitions"][number];
type EpochEnd = ResponseOf<"OffsetForLeaderEpoch">["topics"][number]["partitions"][number];

/** Consumers use this to find out whether their log was truncated below their position. */
export async function handleOffsetForLeaderEpoch(
  deps: BrokerDeps,
  request: RequestOf<"OffsetForLeaderEpoch">,
): Promise<ResponseOf<"OffsetForLeaderEpoch">> {
  const topics = request.topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map((requested) => endOfEpoch(deps, topic, requested)),
  }));
  return { throttleTimeMs: 0, topics };
}

function endOfEpoch(deps: BrokerDeps, topicName: string, requested: RequestedEpoch): EpochEnd {
  const { partition: index, currentLeaderEpoch, leaderEpoch } = requested;
  try {
    requireStarted(deps);
    const partition = requirePartition(requireTopicByName(deps.metadata.image, topicName), index);
    const { epoch, end } = requireReplica(deps, partition).endOfEpoch({ leaderEpoch, currentLeaderEpoch });
    return { errorCode: ErrorCode.NONE, partition: index, leaderEpoch: epoch, endOffset: end };
  } catch (error) {
    return { errorCode: expectedError(error).code, partition: index, leaderEpoch: -1, endOffset: -1 };
  }
}

// ---- DeleteRecords ----

type DeletedRecords = ResponseOf<"DeleteRecords">["topics"][number]["partitions"][number];

/**
 * The leader moves its log start offset, and responds once the logs of all in-sync replicas start there, so
 * that no election or crash brings the records back, unless a disk is too full to store that.
 */
export async function handleDeleteRecords(
  deps: BrokerDeps,
  { topics, timeoutMs }: RequestOf<"DeleteRecords">,
  { turns }: RequestContext,
): Promise<ResponseOf<"DeleteRecords">> {
  const wanted = topics.flatMap(({ name, partitions }) =>
    partitions.map((one) => ({ name, timeoutMs, ...one })),
  );
  const deleted = await Promise.all(await mapInTurns(turns, wanted, (one) => deleteRecords(deps, one)));
  let next = 0;
  const results = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(() => deleted[next++]!),
  }));
  return { throttleTimeMs: 0, topics: results };
}

async function deleteRecords(
  deps: BrokerDeps,
  request: { name: string; partitionIndex: number; offset: number; timeoutMs: number },
): Promise<DeletedRecords> {
  const { name, partitionIndex, timeoutMs } = request;
  let { offset } = request;
  try {
    requireStarted(deps);
    const topic = requireTopicByName(deps.metadata.image, name);
    const replica = requireReplica(deps, requirePartition(topic, partitionIndex));
    if (isRegistryTopic(deps.metadata.image, name))
      throw new BrokerError("POLICY_VIOLATION", registryOwnsTopic);
    const mirror = deps.metadata.image.mirrors.get(topic.topicId);
    if (isCopy(mirror)) throw new BrokerError("POLICY_VIOLATION", readOnlyText(name, mirror!));
    if (!deps.topicConfigs.retention(name).deletes) {
      const text = `delete records of ${name}-${partitionIndex}: its cleanup.policy does not contain delete`;
      throw new BrokerError("POLICY_VIOLATION", text);
    }
    if (offset < -1) throw new BrokerError("OFFSET_OUT_OF_RANGE", `delete records before ${offset}`);
    const delayed = replica.commitDelayed();
    if (delayed !== null) await delayed;
    const committed = replica.commitStart({ offset });
    if (committed !== null) offset = await committed;
    const start = replica.deleteRecordsBefore({ offset });
    const expectedStart = offset === -1 ? start : offset;
    const isDeleted = (): boolean => replica.lowWatermark() >= expectedStart;
    if (!isDeleted() && !(await waitForChange(deps.clock, timeoutMs, [replica], isDeleted))) {
      const text = `delete records before ${expectedStart}: some replicas took more than ${timeoutMs} ms`;
      throw new BrokerError("REQUEST_TIMED_OUT", text);
    }
    return { partitionIndex, lowWatermark: replica.lowWatermark(), errorCode: ErrorCode.NONE };
  } catch (error) {
    return { partitionIndex, lowWatermark: -1, errorCode: expectedError(error).code };
  }
}

// ---- DescribeLogDirs ----

type LogDirResult = ResponseOf<"DescribeLogDirs">["results"][number];

export function handleDescribeLogDirs(
  deps: BrokerDeps,
  { topics, asksForProblems, asksForTiers }: RequestOf<"DescribeLogDirs">,
): ResponseOf<"DescribeLogDirs"> {
  const requested = topics && new Map(topics.map((one) => [one.topic, new Set(one.partitions)]));
  const directories = deps.logDirs();
  const results = directories.map((directory) => describeLogDir(directory, requested));
  const found = asksForProblems ? (deps.problems?.() ?? []) : [];
  const problems = found.map((problem) => ({ detail: "", directory: "", isNote: false, ...problem }));
  const { image } = deps.metadata;
  const hasTiers = asksForTiers && image.tiers.size > 0;
  const tiers = hasTiers ? [...describeTiers(directories, requested?.size ? requested : null)] : [];
  const hasStore = asksForTiers && hasRemoteStore(image);
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, results, problems, tiers, hasRemoteStore: hasStore };
}

function* describeTiers(
  directories: readonly LogDirState[],
  requested: ReadonlyMap<string, ReadonlySet<number>> | null,
): Generator<ResponseOf<"DescribeLogDirs">["tiers"][number]> {
  for (const directory of directories.filter(({ hasFailed }) => !hasFailed))
    for (const { topicName: topic, partition, sizeBytes: localBytes, tier } of directory.replicas()) {
      const status = requested === null || requested.get(topic)?.has(partition) ? tier?.() : null;
      if (status) yield { ...status, topic, partition, localBytes };
    }
}

/** `requested` has partitions by topic; null: all. */
function describeLogDir(
  directory: LogDirState,
  requested: ReadonlyMap<string, ReadonlySet<number>> | null,
): LogDirResult {
  const { path: logDir, usableBytes, totalBytes } = directory;
  if (directory.hasFailed) {
    const errorCode = ErrorCode.KAFKA_STORAGE_ERROR;
    return { errorCode, logDir, topics: [], usableBytes: -1, totalBytes: -1 };
  }
  const byTopic = new Map<string, LogDirResult["topics"][number]["partitions"]>();
  for (const { topicName, partition, sizeBytes, offsetLag } of directory.replicas()) {
    if (requested !== null && requested.get(topicName)?.has(partition) !== true) continue;
    const entries = byTopic.get(topicName) ?? [];
    byTopic.set(topicName, entries);
    entries.push({ partitionIndex: partition, partitionSize: sizeBytes, offsetLag, isFutureKey: false });
  }
  const topics = [...byTopic].map(([name, partitions]) => ({ name, partitions }));
  return { errorCode: ErrorCode.NONE, logDir, topics, usableBytes, totalBytes };
}
