// shell: the topics of the cluster that is backed up, with their leaders.
import { compareText } from "../../../base/text.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { isReadOnly, isRestore } from "../../../proto/mirror.ts";
import { describeMirrors } from "../mirror/mirror-calls.ts";

export interface SourceTopic {
  readonly name: string;
  readonly topicId: string;
  readonly isInternal: boolean;
  readonly replicationFactor: number;
  /** By partition: the leader epoch, or null without a leader. */
  readonly epochs: readonly (number | null)[];
}

export interface SourceTopics {
  readonly clusterId: string;
  /** All that the user may see, sorted by name. A topic that is being restored does not count yet. */
  readonly topics: readonly SourceTopic[];
  readonly restoring: readonly string[];
}

export async function sourceTopics(calls: AdminCalls): Promise<SourceTopics> {
  const body = { topics: null, allowAutoTopicCreation: false };
  const response = await calls.retry("list topics", () => calls.cluster.toAny(apis.Metadata, body));
  const unfinished = await unfinishedRestores(calls);
  const topics = response.topics.flatMap(({ name, topicId, isInternal, partitions }) => {
    if (name === null || partitions.length === 0 || unfinished.has(name)) return [];
    const epochs = partitions
      .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
      .map(({ leaderId, leaderEpoch }) => (leaderId < 0 ? null : leaderEpoch));
    // A partition that is being reassigned has more.
    const replicationFactor = Math.min(...partitions.map(({ replicaNodes }) => replicaNodes.length));
    return [{ name, topicId, isInternal, replicationFactor, epochs }];
  });
  topics.sort((one, other) => compareText(one.name, other.name));
  return { clusterId: response.clusterId ?? "", topics, restoring: [...unfinished] };
}

async function unfinishedRestores(calls: AdminCalls): Promise<Set<string>> {
  const { topics } = await describeMirrors(calls).catch((error) => {
    const isDenied = hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED");
    if (isDenied || hasClientCode(error, "UNSUPPORTED_BY_BROKER")) return { topics: [] };
    throw error;
  });
  return new Set(
    topics.filter(({ mirror }) => isRestore(mirror) && isReadOnly(mirror)).map(({ name }) => name),
  );
}

/** A list leaves out the topics that the user may not see, just as those that were deleted. */
export async function deniedNames(calls: AdminCalls, names: readonly string[]): Promise<Set<string | null>> {
  if (names.length === 0) return new Set();
  const body = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false };
  const { topics } = await calls.retry("look for missing topics", () =>
    calls.cluster.toAny(apis.Metadata, body),
  );
  const denied = topics.filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  return new Set(denied.map(({ name }) => name));
}
