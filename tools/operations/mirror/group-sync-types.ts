// port: the options and the result of one round of copying groups.
import type { TopicPartition } from "../../../client/topic-partition.ts";

export interface GroupSyncOptions {
  isSelected(groupId: string): boolean;
  /** The copy's last stable offset; undefined for a partition whose offsets must not be copied now. */
  limitOf(partition: TopicPartition): number | undefined;
  /** The id of the copy that `limitOf` speaks of, which `recover` may replace at any time. */
  topicIdOf(topic: string): string | undefined;
  readonly excludeSettings: readonly string[];
  beforeWriting?(): Promise<void>;
  /**
   * changes: writes what differs. all: also removes offsets that the source no longer has. final: also waits
   * for open transactions, and marks all offsets as those of a promotion.
   */
  readonly scope: "changes" | "all" | "final";
}

export interface GroupSyncResult {
  /** Groups with offsets in these partitions. */
  readonly groups: string[];
  /** Those whose offsets differed. */
  readonly changed: string[];
  readonly problems: string[];
  /** What share groups will repeat, and which of their settings are not copied. */
  readonly notes: string[];
}
