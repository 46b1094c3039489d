// The `cluster` that assigners get: kafkajs' calls for metadata, without those that return its own brokers.
import type { BrokerMetadata, Cluster, ConsumerConfig, PartitionMetadata } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import type { MetadataResponse } from "../../../proto/kafka/generated/messages.ts";
import { lookUpCoordinator } from "../../cluster/coordinators.ts";
import { listOffsets, listOffsetsAt } from "../../cluster/list-offsets.ts";
import { translateError } from "../error-translation.ts";
import { KafkaJSNotImplemented } from "../errors.ts";
import type { ClusterLink } from "../link/cluster-link.ts";
import { describePartitions } from "../link/partition-metadata.ts";
import { withRetries } from "../retry.ts";

const lookUpTimes = { timeoutMs: 30_000, retryBackoffMs: 50, retryBackoffMaxMs: 500 };

/** Empty for a topic that does not exist. */
export function partitionsOf(link: ClusterLink, topic: string): PartitionMetadata[] {
  const { cache } = link.cluster;
  const info = cache.errorOf(topic) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? null : cache.topic(topic);
  return info === null ? [] : describePartitions(info);
}

export function assignerCluster(link: ClusterLink, { retry, readUncommitted }: ConsumerConfig): Cluster {
  const connected = async <T>(work: () => Promise<T>): Promise<T> => {
    await link.connect();
    return await withRetries(retry, work);
  };
  const defaultOffset: Cluster["defaultOffset"] = ({ fromBeginning }) =>
    fromBeginning ? listOffsetsAt.earliest : listOffsetsAt.latest;
  const unavailable = (call: string) => (): Promise<never> =>
    Promise.reject(
      new KafkaJSNotImplemented(`cluster.${call} is not available; use an admin client instead`),
    );
  return {
    isConnected: () => link.isConnected,
    connect: () => link.connect(),
    disconnect: async () => link.disconnect(),
    getNodeIds: () => link.cluster.cache.brokers.map(({ id }) => id),
    removeBroker: (address) => link.cluster.connections.drop(address, "an assigner has removed the broker"),
    metadata: () =>
      connected(async () => metadataOf(await link.cluster.toAny(apis.Metadata, { topics: null }))),
    refreshMetadata: () => connected(() => link.cluster.refreshed()),
    refreshMetadataIfNecessary: () => connected(() => link.cluster.refreshIfStale()),
    addTargetTopic: async (topic) => void (await link.createdTopics([topic])),
    addMultipleTargetTopics: async (topics) => void (await link.createdTopics(topics)),
    findTopicPartitionMetadata: (topic) => partitionsOf(link, topic),
    findLeaderForPartitions: (topic, wanted) => {
      const leaders: Record<string, number[]> = {};
      for (const { partitionId, leader } of partitionsOf(link, topic))
        if (wanted.map(Number).includes(partitionId)) (leaders[leader] ??= []).push(partitionId);
      return leaders;
    },
    findGroupCoordinatorMetadata: async ({ groupId }) => {
      const { id: nodeId, host, port } = await connected(() => lookUpCoordinator(link.cluster, groupId));
      return { errorCode: ErrorCode.NONE, coordinator: { nodeId, host, port } };
    },
    defaultOffset,
    fetchTopicsOffset: async (topics) => {
      await link.createdTopics(topics.map(({ topic }) => topic));
      const queries = topics.flatMap(({ topic, partitions, fromBeginning = false, fromTimestamp }) => {
        const timestamp = Number(fromTimestamp ?? defaultOffset({ fromBeginning }));
        return partitions.map(({ partition }) => ({ topic, partition, timestamp }));
      });
      const options = { ...lookUpTimes, isCommittedOnly: !readUncommitted };
      const found = await listOffsets(link.env, link.cluster, queries, options).catch((error: unknown) => {
        throw translateError(error);
      });
      return [...Map.groupBy(found, ({ topic }) => topic)].map(([topic, rows]) => ({
        topic,
        partitions: rows.map(({ partition, offset }) => ({ partition, offset: String(offset) })),
      }));
    },
    findBroker: unavailable("findBroker"),
    findControllerBroker: unavailable("findControllerBroker"),
    findGroupCoordinator: unavailable("findGroupCoordinator"),
  };
}

function metadataOf({ brokers, topics, clusterId, controllerId }: MetadataResponse): BrokerMetadata {
  const topicMetadata = topics.map(({ errorCode, name, isInternal, partitions }) => ({
    topicErrorCode: errorCode,
    topic: name!,
    isInternal,
    partitionMetadata: partitions.map((one) => ({
      partitionErrorCode: one.errorCode,
      partitionId: one.partitionIndex,
      leader: one.leaderId,
      replicas: [...one.replicaNodes],
      isr: [...one.isrNodes],
      offlineReplicas: [...one.offlineReplicas],
    })),
  }));
  return { brokers, clusterId, controllerId, topicMetadata } as BrokerMetadata;
}
