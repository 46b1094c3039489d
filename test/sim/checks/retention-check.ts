// test: what retention may delete: only committed records beyond the limit of the topic. A follower's log
// start offset follows the leader's. Checks the topic with retention after every event.

import type { Partition } from "../../../cluster/replication/partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import type { RetentionPlan } from "../plan.ts";
import { retentionTopic } from "../retention-load.ts";
import type { SimNode } from "../sim-node.ts";
import type { ClusterView } from "./cluster-view.ts";

export class RetentionCheck {
  readonly #view: ClusterView;
  readonly #retention: RetentionPlan | null;
  readonly #starts = new Map<string, { life: number; start: number }>();
  /** The highest log start offset of a leader, by partition. */
  readonly #leaderStarts = new Map<number, number>();
  removals = 0;

  constructor(view: ClusterView) {
    this.#view = view;
    // TierCheck does this for a tiered topic.
    this.#retention = view.plan.tiered === null ? view.plan.retention : null;
  }

  /** Records below this offset may be deleted. */
  startOf(partition: number): number {
    return this.#leaderStarts.get(partition) ?? 0;
  }

  checkNode(node: SimNode): void {
    if (this.#retention === null) return;
    const topicId = this.#view.latest.topicIdsByName.get(retentionTopic);
    if (topicId === undefined) return;
    for (const index of [0, 1]) {
      const partition = node.running?.brokerServer?.replicas?.partition(topicId, index);
      if (partition !== undefined && partition.role !== "offline")
        this.#checkPartition(node, partition, this.#retention);
    }
  }

  #checkPartition(node: SimNode, partition: Partition, plan: RetentionPlan): void {
    const { partition: index } = partition.id;
    const start = partition.logStartOffset;
    const key = `${node.id}/${index}`;
    const before = this.#starts.get(key);
    if (before?.life === node.lives && before.start === start) return;
    this.#starts.set(key, { life: node.lives, start });
    const isRaised = before?.life === node.lives && start > before.start;
    if (partition.isLeader) {
      this.#leaderStarts.set(index, Math.max(start, this.startOf(index)));
      if (isRaised) this.#checkDeletion(node, partition, plan);
    }
    this.#view.checks.hold(
      "retention: no follower's log start offset is ahead of the leader's",
      start <= this.startOf(index),
      () => `${retentionTopic}-${index} on ${node.name}: ${start}; on leaders: ${this.startOf(index)}`,
    );
  }

  #checkDeletion(node: SimNode, partition: Partition, { limit, value }: RetentionPlan): void {
    const { logStartOffset: start, highWatermark } = partition;
    const folder = `${retentionTopic}-${partition.id.partition}`;
    this.removals++;
    this.#view.checks.hold(
      "retention: only committed records are deleted",
      start <= highWatermark,
      () => `${folder} on ${node.name} starts at ${start}, but only ${highWatermark} is committed`,
    );
    const isSizeRight = limit === "retention.bytes" ? this.#bytesLeft(node, folder, start) >= value : true;
    const newestMs = limit === "retention.ms" ? this.#newestDeletedMs(node, folder, start) : 0;
    this.#view.checks.hold(
      "retention: records within the limits stay",
      isSizeRight && (limit === "retention.bytes" || newestMs < node.machine.wallMs - value),
      () =>
        `${folder} on ${node.name} starts at ${start} with ${limit}=${value}; ` +
        `the newest timestamp that was deleted is ${newestMs}`,
    );
  }

  #bytesLeft(node: SimNode, folder: string, start: number): number {
    let sum = 0;
    for (const one of this.#view.logOf(node, folder).batches(start)) sum += one.endPosition - one.position;
    return sum;
  }

  /** The newest timestamp in the segments that were renamed for deletion in this event. */
  #newestDeletedMs(node: SimNode, folder: string, start: number): number {
    const suffix = `.${String(start).padStart(20, "0")}.deleted`;
    let newestMs = -1;
    for (const { name, file } of node.machine.disk.filesIn(this.#view.folderOf(node, folder))) {
      if (!name.endsWith(suffix)) continue;
      const bytes = file.current.view();
      for (const { at } of walkBatches(bytes)) newestMs = Math.max(newestMs, batch.maxTimestamp(bytes, at));
    }
    return newestMs;
  }
}
