// shell: the requests that a status check sends to one broker. Unlike a client, it never retries or redirects
// them, because it needs this broker's current view.

import { compareText } from "../../../base/text.ts";
import { type QuorumDescription, quorumRequest, readQuorum } from "../../../client/admin/quorum.ts";
import { totalDelivery } from "../../../client/admin/share-delivery.ts";
import { toShareOffsets } from "../../../client/admin/share-offsets.ts";
import { listOffsetsAt } from "../../../client/cluster/list-offsets.ts";
import { type Connection, softwareName, softwareVersion } from "../../../client/connection/connection.ts";
import { brokerError, hasClientCode } from "../../../client/errors.ts";
import { groupByTopic, type TopicPartition } from "../../../client/topic-partition.ts";
import { configResourceTypes } from "../../../proto/config-resources.ts";
import { ErrorCode, errorInfo } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { processNotePrefix } from "../../../proto/mirror.ts";
import type { Mirrors } from "../mirror/mirror-calls.ts";
import type { BrokerReport, LogDirState, ReportedProblem } from "./cluster-report.ts";
import type { PartitionTier } from "./tier-totals.ts";

const itemsPerRequest = 500;
const brokerSettings = [
  "leader.replication.throttled.rate",
  "process.roles",
  "log.dirs",
  "message.max.bytes",
  "ottla.log.dir.reserve.bytes",
  "transaction.max.timeout.ms",
];

function check(what: string, errorCode: number): void {
  if (errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode);
}

function* inChunks<T>(items: readonly T[]): Generator<T[]> {
  for (let index = 0; index < items.length; index += itemsPerRequest)
    yield items.slice(index, index + itemsPerRequest);
}

export async function settingsOf(connection: Connection, id: number): Promise<Map<string, string>> {
  const resources = [
    { resourceType: configResourceTypes.broker, resourceName: String(id), configurationKeys: brokerSettings },
  ];
  const [result] = (await connection.request(apis.DescribeConfigs, { resources })).results;
  check("DescribeConfigs", result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR);
  return new Map(result!.configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])));
}

/** By topic. A topic that was deleted meanwhile is left out. */
export async function minIsrOf(
  connection: Connection,
  topics: readonly string[],
): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  const resource = { resourceType: configResourceTypes.topic, configurationKeys: ["min.insync.replicas"] };
  for (const names of inChunks(topics)) {
    const resources = names.map((resourceName) => ({ ...resource, resourceName }));
    for (const { resourceName, configs } of (await connection.request(apis.DescribeConfigs, { resources }))
      .results)
      if (configs[0]?.value) found.set(resourceName, Number(configs[0].value));
  }
  return found;
}

export interface BrokerDisks {
  readonly logDirs: readonly LogDirState[];
  readonly problems: readonly ReportedProblem[];
  readonly tiers: readonly PartitionTier[];
}

export async function disksOf(connection: Connection, asksForTiers = false): Promise<BrokerDisks> {
  const body = { topics: [], asksForProblems: true, asksForTiers };
  const { errorCode, results, problems, tiers } = await connection.request(apis.DescribeLogDirs, body);
  check("DescribeLogDirs", errorCode);
  const logDirs = results.map(({ logDir: path, errorCode: code, usableBytes, totalBytes }) => {
    return { path, hasFailed: code !== ErrorCode.NONE, usableBytes, totalBytes };
  });
  return { logDirs, problems, tiers };
}

/** A coordinator refuses to list while it loads. The filter keeps the list empty. */
export async function loadingCoordinators(connection: Connection): Promise<BrokerReport["loading"]> {
  const isLoading = ({ errorCode }: { errorCode: number }): boolean =>
    errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS || errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE;
  const loading: ("group" | "transaction")[] = [];
  const groups = (version: number) => (version >= 4 ? { statesFilter: ["Dead"] } : {});
  if (isLoading(await connection.request(apis.ListGroups, groups))) loading.push("group");
  if (!connection.offers(apis.ListTransactions, 0)) return loading;
  if (isLoading(await connection.request(apis.ListTransactions, { stateFilters: ["Dead"] })))
    loading.push("transaction");
  return loading;
}

/** The problems of the share groups that this broker coordinates. */
export async function queueProblemsAt(connection: Connection): Promise<string[]> {
  if (!connection.offers(apis.DescribeShareGroupOffsets, 0)) return [];
  const listed = await connection.request(apis.ListGroups, { typesFilter: ["share"] });
  const texts: string[] = [];
  for (const some of inChunks(listed.groups)) {
    const body = { groups: some.map(({ groupId }) => ({ groupId, topics: null })), asksForDelivery: true };
    for (const group of (await connection.request(apis.DescribeShareGroupOffsets, body)).groups) {
      const offsets = toShareOffsets(group);
      const problem = offsets instanceof Error ? null : totalDelivery(offsets).problem;
      if (problem !== null) texts.push(`share group ${JSON.stringify(group.groupId)}, ${problem}`);
    }
  }
  return texts;
}

/** `applied` grows with the metadata that the broker has applied. */
export async function levelsOf(
  connection: Connection,
): Promise<{ levels: BrokerReport["levels"]; applied: number }> {
  const body = { clientSoftwareName: softwareName, clientSoftwareVersion: softwareVersion };
  const response = await connection.request(apis.ApiVersions, body);
  const isLevel = ({ name }: { name: string }): boolean => name === "metadata.version";
  const supported = response.supportedFeatures.find(isLevel)?.maxVersion;
  const finalized = response.finalizedFeatures.find(isLevel)?.maxVersionLevel ?? null;
  const levels = supported === undefined ? null : { supported, finalized };
  return { levels, applied: response.finalizedFeaturesEpoch };
}

export async function quorumAt(connection: Connection, timeoutMs: number): Promise<QuorumDescription> {
  return readQuorum(await connection.request(apis.DescribeQuorum, quorumRequest, { timeoutMs }));
}

/** By "topic partition": the replicas that are being added. */
export async function reassignmentsAt(
  connection: Connection,
  timeoutMs: number,
): Promise<Map<string, number[]>> {
  const response = await connection.request(apis.ListPartitionReassignments, { timeoutMs, topics: null });
  check("ListPartitionReassignments", response.errorCode);
  return new Map(
    response.topics.flatMap(({ name, partitions }) =>
      partitions.map((one) => [`${name} ${one.partitionIndex}`, [...one.addingReplicas]] as const),
    ),
  );
}

/** The high watermarks of partitions that this broker leads. Rejects if it refuses one of them. */
export async function endOffsetsOf(
  connection: Connection,
  led: readonly TopicPartition[],
): Promise<(TopicPartition & { readonly offset: number })[]> {
  const topics = groupByTopic(led).map(({ topic, partitions }) => ({
    name: topic,
    partitions: partitions.map((partitionIndex) => ({
      partitionIndex,
      currentLeaderEpoch: -1,
      timestamp: listOffsetsAt.latest,
    })),
  }));
  const response = await connection.request(apis.ListOffsets, { replicaId: -1, isolationLevel: 0, topics });
  return response.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, errorCode, offset }) => {
      check("ListOffsets", errorCode);
      return { topic, partition, offset };
    }),
  );
}

/** Null if the cluster has no mirrors, does not support them, or does not show them to this user. */
export async function mirrorsAt(connection: Connection): Promise<Mirrors | null> {
  const response = await connection
    .request(apis.DescribeMirrors, { notePrefix: processNotePrefix })
    .catch((error) => (hasClientCode(error, "UNSUPPORTED_BY_BROKER") ? null : Promise.reject(error)));
  if (response === null || response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return null;
  check("DescribeMirrors", response.errorCode);
  const { nowMs, topics, notes } = response;
  if (topics.length + notes.length === 0) return null;
  return {
    nowMs,
    topics: topics.sort((one, other) => compareText(one.name, other.name)) as Mirrors["topics"],
    notes: new Map(notes.map(({ key, value }) => [key, value])),
  };
}

export interface LedPartitions {
  readonly refused: BrokerReport["refused"];
  /** Partitions with an open transaction whose last record is older than `idleBeforeMs`. */
  readonly idle: readonly TopicPartition[];
}

/** Asks a leader about the producers of its partitions, which also shows whether it serves them. */
export async function ledPartitionsOf(
  connection: Connection,
  led: readonly TopicPartition[],
  idleBeforeMs: number,
): Promise<LedPartitions> {
  const refused: BrokerReport["refused"][number][] = [];
  const idle: TopicPartition[] = [];
  for (const some of inChunks(led)) {
    const topics = groupByTopic(some).map(({ topic, partitions }) => ({
      name: topic,
      partitionIndexes: partitions,
    }));
    for (const { name: topic, partitions } of (await connection.request(apis.DescribeProducers, { topics }))
      .topics) {
      for (const { partitionIndex: partition, errorCode, activeProducers } of partitions) {
        if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) check("DescribeProducers", errorCode);
        if (errorCode !== ErrorCode.NONE)
          refused.push({ topic, partition, error: errorInfo(errorCode).name });
        if (activeProducers.some((one) => one.currentTxnStartOffset >= 0 && one.lastTimestamp < idleBeforeMs))
          idle.push({ topic, partition });
      }
    }
  }
  return { refused, idle };
}
