// core: what a survey finds out about the logs of a topic.
import type { PartitionEnds } from "../../../client/admin/lag-rows.ts";
import type { PartitionTier } from "../status/tier-totals.ts";

export interface PartitionLog extends PartitionEnds {
  /** Of the leader's replica. */
  readonly sizeBytes: number | null;
  /** Only if the leader reports it as tiered. */
  readonly tier?: PartitionTier;
}

export interface TopicLogs {
  readonly topicId: string;
  readonly partitions: readonly PartitionLog[];
}
