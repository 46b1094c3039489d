// core: what a share group has left to do. What is unknown is null, and never counts as zero.
import type { TopicPartition } from "../topic-partition.ts";

/** Only Ottla reports these counts; they are null on Apache Kafka. */
export interface ShareDelivery {
  /** Unfinished records that are neither held nor delayed. */
  readonly waiting: number | null;
  /** Records that are locked for a member. */
  readonly held: number | null;
  /** Records that wait at the broker for a retry, or were postponed, and are not due yet. */
  readonly delayed: number | null;
  /**
   * Records that were rejected, ran out of attempts or became dead letters since the offset was last set. The
   * dead letters that workers of release 0.5 write are not counted.
   */
  readonly failed: number | null;
  /** Records that were deleted from the log before they were finished, since the offset was last set. */
  readonly deleted: number | null;
  /** Why nothing is delivered although records are waiting, or why the figures are unknown. */
  readonly problem: string | null;
}

export interface ShareGroupOffset extends TopicPartition, ShareDelivery {
  /**
   * The start offset: all records before it are finished. -1 if the group has none yet, and null if the
   * broker could not read it.
   */
  readonly offset: number | null;
  /** Waiting, held and delayed records together; null if unknown. */
  readonly lag: number | null;
}

/** The sums over partitions, with the first problem. */
export function totalDelivery(rows: readonly (TopicPartition & ShareDelivery)[]): ShareDelivery {
  const sum = (count: Exclude<keyof ShareDelivery, "problem">): number | null =>
    rows.length === 0 || rows.some((row) => row[count] === null)
      ? null
      : rows.reduce((total, row) => total + row[count]!, 0);
  const [first, ...others] = rows.filter(({ problem }) => problem !== null);
  const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
  const problem = first === undefined ? null : `${first.topic}-${first.partition}${more}: ${first.problem}`;
  const unfinished = { waiting: sum("waiting"), held: sum("held"), delayed: sum("delayed") };
  return { ...unfinished, failed: sum("failed"), deleted: sum("deleted"), problem };
}
