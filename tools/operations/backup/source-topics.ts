// shell: the topics of the cluster that is backed up, with their leaders.
import { compareText } from "../../../base/text.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { apis } from "../../../proto/kafka/apis.ts";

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
  /** All that the user may see, sorted by name. */
  readonly topics: readonly SourceTopic[];
}

export async function sourceTopics(calls: AdminCalls): Promise<SourceTopics> {
  const body = { topics: null, allowAutoTopicCreation: false };
  const response = await calls.retry("list topics", () => calls.cluster.toAny(apis.Metadata, body));
  const topics = response.topics.flatMap(({ name, topicId, isInternal, partitions }) => {
    if (name === null || partitions.length === 0) return [];
    const epochs = partitions
      .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
      .map(({ leaderId, leaderEpoch }) => (leaderId < 0 ? null : leaderEpoch));
    // A partition that is being reassigned has more.
    const replicationFactor = Math.min(...partitions.map(({ replicaNodes }) => replicaNodes.length));
    return [{ name, topicId, isInternal, replicationFactor, epochs }];
  });
  topics.sort((one, other) => compareText(one.name, other.name));
  return { clusterId: response.clusterId ?? "", topics };
}
