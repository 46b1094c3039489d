// A topic's partitions in the form that partitioners and assigners get.
import type { PartitionMetadata } from "kafkajs";
import type { TopicInfo } from "../../client/cluster/metadata-cache.ts";
import { ErrorCode } from "../../proto/errors.ts";

export function describePartitions({ partitions }: TopicInfo): PartitionMetadata[] {
  return partitions.map(({ partition, leader, replicas, inSyncReplicas, offlineReplicas }) => ({
    partitionErrorCode: leader < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE,
    partitionId: partition,
    leader,
    replicas: [...replicas],
    isr: [...inSyncReplicas],
    offlineReplicas: [...offlineReplicas],
  }));
}
