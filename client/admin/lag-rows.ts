// core: a group's lag from facts that may have holes. What is unknown is null and never counts as zero.
import { lagOf } from "../../base/lag.ts";
import { sortPartitions, type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { ShareDelivery, ShareGroupOffset } from "./share-delivery.ts";

interface Reader {
  readonly memberId: string;
  readonly subscribedTopics: readonly string[];
  readonly assignment: readonly TopicPartition[] | null;
}

export interface GroupFacts {
  readonly groupId: string;
  readonly description: { readonly members: readonly Reader[] } | Error;
  readonly offsets: readonly (TopicPartition & { readonly offset: number | null })[] | Error;
  /** Only for a share group. */
  readonly shared?: readonly ShareGroupOffset[];
}

/** Null where the partition has no leader, or its leader did not report the figure. */
export interface PartitionEnds {
  readonly partition: number;
  readonly start: number | null;
  /** The high watermark. */
  readonly end: number | null;
}

/** By topic. It lacks the topics that do not exist. */
export type LogEnds = ReadonlyMap<string, { readonly partitions: readonly PartitionEnds[] } | Error>;

export interface LagRow extends TopicPartition {
  readonly committed: number | null;
  readonly start: number | null;
  readonly end: number | null;
  /** An upper bound if nothing is committed. */
  readonly lag: number | null;
  /** Why the lag is null. Only "unknown" can hide lag. */
  readonly gap: "uncommitted" | "deleted" | "unknown" | null;
  readonly memberId: string | null;
  /** Only in a share group, where `committed` is the start offset. */
  readonly delivery?: ShareDelivery;
}

export interface TotalLag {
  /** Null if nothing is committed or assigned, or if some lag is unknown and the rest is zero. */
  readonly lag: number | null;
  /** Some lag is unknown, so `lag` is a lower bound. */
  readonly isPartial: boolean;
}

/** The topics in which the group has offsets, subscriptions or assignments. */
export function topicsOf({ description, offsets }: GroupFacts): string[] {
  const topics = new Set(offsets instanceof Error ? [] : offsets.map(({ topic }) => topic));
  for (const { subscribedTopics, assignment } of description instanceof Error ? [] : description.members) {
    for (const topic of subscribedTopics) topics.add(topic);
    for (const { topic } of assignment ?? []) topics.add(topic);
  }
  return [...topics].sort();
}

export function lagRows(facts: GroupFacts, logs: LogEnds): LagRow[] {
  const { description, offsets } = facts;
  const rows = new Map<string, { -readonly [Field in keyof LagRow]: LagRow[Field] }>();
  const rowOf = (topic: string, partition: number) => {
    const key = topicPartitionKey({ topic, partition });
    const unknown = { committed: null, start: null, end: null, lag: null, gap: null, memberId: null };
    if (!rows.has(key)) rows.set(key, { topic, partition, ...unknown });
    return rows.get(key)!;
  };
  for (const topic of topicsOf(facts)) {
    const found = logs.get(topic);
    if (found === undefined || found instanceof Error) continue;
    for (const { partition, start, end } of found.partitions)
      Object.assign(rowOf(topic, partition), { start, end });
  }
  for (const { topic, partition, offset } of offsets instanceof Error ? [] : offsets)
    rowOf(topic, partition).committed = offset === -1 ? null : offset;
  for (const { topic, partition, offset: _, lag, ...delivery } of facts.shared ?? [])
    Object.assign(rowOf(topic, partition), { lag, delivery });
  for (const { memberId, assignment } of description instanceof Error || facts.shared
    ? []
    : description.members)
    for (const { topic, partition } of assignment ?? []) rowOf(topic, partition).memberId = memberId;
  for (const row of rows.values()) {
    const { topic, committed, start, end, memberId } = row;
    const isAssigned = memberId !== null;
    const log = logs.get(topic);
    // A topic can be created again with fewer partitions.
    if (log === undefined || (!(log instanceof Error) && row.partition >= log.partitions.length))
      row.gap = "deleted";
    // Brokers leave out the offsets of topics that the login may not see.
    else if (offsets instanceof Error || log instanceof Error) row.gap = "unknown";
    else if (committed === null && !isAssigned && !row.delivery?.problem) row.gap = "uncommitted";
    else if (facts.shared) row.gap = row.lag === null ? "unknown" : null;
    else if (start === null || end === null) row.gap = "unknown";
    else row.lag = lagOf({ offset: committed ?? -1, logStartOffset: start, highWatermark: end, isAssigned });
  }
  return sortPartitions([...rows.values()]);
}

/** `hasHiddenTopics`: the group also reads topics for which there are no rows. */
export function totalLag(
  { offsets }: GroupFacts,
  rows: readonly LagRow[],
  hasHiddenTopics = false,
): TotalLag {
  const isPartial = hasHiddenTopics || offsets instanceof Error || rows.some(({ gap }) => gap === "unknown");
  const sum = rows.reduce((total, { lag }) => total + (lag ?? 0), 0);
  const isKnown = isPartial ? sum > 0 : rows.some(({ lag }) => lag !== null);
  return { lag: isKnown ? sum : null, isPartial };
}
