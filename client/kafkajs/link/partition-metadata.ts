// A topic's partitions in the form that partitioners and assigners get.
import type { PartitionMetadata } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import type { TopicInfo } from "../../cluster/metadata-cache.ts";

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
