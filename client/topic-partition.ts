// core: topic partitions as values: map keys, sets, differences, and the per-topic lists used in protocol
// messages.

import { compareText } from "../base/text.ts";

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

interface TopicPartitions {
  readonly topic: string;
  readonly partitions: number[];
}

export function topicPartitionKey({ topic, partition }: TopicPartition): string {
  return `${topic} ${partition}`;
}

export function topicPartitionKeys(partitions: readonly TopicPartition[]): Set<string> {
  return new Set(partitions.map(topicPartitionKey));
}

/** Those of `partitions` that are not in `others`. */
export function withoutPartitions(
  partitions: readonly TopicPartition[],
  others: readonly TopicPartition[],
): TopicPartition[] {
  const excluded = topicPartitionKeys(others);
  return partitions.filter((partition) => !excluded.has(topicPartitionKey(partition)));
}

/** Sorts by topic, then by partition, as Kafka's assignors do. */
export function sortPartitions<T extends TopicPartition>(partitions: readonly T[]): T[] {
  return [...partitions].sort(
    (one, other) => compareText(one.topic, other.topic) || one.partition - other.partition,
  );
}

export function groupByTopic(partitions: readonly TopicPartition[]): TopicPartitions[] {
  const topics = new Map<string, TopicPartitions>();
  for (const { topic, partition } of sortPartitions(partitions)) {
    const entry = topics.get(topic);
    if (entry === undefined) topics.set(topic, { topic, partitions: [partition] });
    else entry.partitions.push(partition);
  }
  return [...topics.values()];
}

export function flattenTopics(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
): TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })));
}
