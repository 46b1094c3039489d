// core: what happens to a log that the metadata does not assign to its broker. It is deleted only if a
// committed record has removed its topic or its replica. Metadata that merely does not know the log may be
// new, or restored from a backup, and the log may be the last copy.

import { generationOf, perGeneration } from "../../proto/peer/generations.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { TopicIdPartition } from "./replication-deps.ts";

export type StrayFate =
  | { readonly kind: "delete"; readonly mayReturn: boolean }
  | { readonly kind: "setAside"; readonly reason: string };

/**
 * `lastEpoch` is the log's last leader epoch; -1 if it has none, or is damaged. `wasAssigned` is true if this
 * process has seen the metadata assign the log to its broker.
 */
export function strayFate(
  image: MetadataImage,
  id: TopicIdPartition,
  lastEpoch: number,
  wasAssigned = false,
): StrayFate {
  const name = `${id.topicName}-${id.partition}`;
  if (image.removedTopicIds.has(id.topicId)) return { kind: "delete", mayReturn: false };
  const partition = image.topics.get(id.topicId)?.partitions[id.partition];
  if (partition === undefined) {
    const reason = `the metadata neither knows ${name} (topic id ${id.topicId}) nor records its deletion`;
    return { kind: "setAside", reason };
  }
  const predatesRecovery =
    generationOf(image.end) > 0 && partition.leaderEpoch - lastEpoch > perGeneration.epochs / 2;
  if (predatesRecovery && !wasAssigned) {
    const reason = `the recovered metadata assigns ${name} elsewhere, but may have missed its move here`;
    return { kind: "setAside", reason };
  }
  // The record that removes a replica raises the leader epoch.
  if (partition.leaderEpoch > lastEpoch) return { kind: "delete", mayReturn: true };
  return {
    kind: "setAside",
    reason: `the metadata assigns ${name} to other brokers, but is older than this log`,
  };
}
