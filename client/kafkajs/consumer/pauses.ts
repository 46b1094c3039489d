// What a program has paused. It may name whole topics and other members' partitions, and outlasts rebalances.
import type { TopicPartition } from "../../topic-partition.ts";

export interface PauseTarget {
  readonly topic: string;
  /** All of them if it is left out. */
  readonly partitions?: readonly number[] | undefined;
}

interface TopicPause {
  /** If true, `listed` has the partitions that are not paused. */
  readonly isWhole: boolean;
  readonly listed: Set<number>;
}

export class Pauses {
  readonly #topics = new Map<string, TopicPause>();

  has({ topic, partition }: TopicPartition): boolean {
    const pause = this.#topics.get(topic);
    return pause !== undefined && pause.isWhole !== pause.listed.has(partition);
  }

  /** As in kafkajs, pausing single partitions replaces a pause of their whole topic. */
  add({ topic, partitions }: PauseTarget): void {
    const before = this.#topics.get(topic);
    const kept = partitions === undefined || before?.isWhole !== false ? [] : before.listed;
    const listed = new Set([...kept, ...(partitions ?? []).map(Number)]);
    this.#topics.set(topic, { isWhole: partitions === undefined, listed });
  }

  remove({ topic, partitions }: PauseTarget): void {
    const pause = this.#topics.get(topic);
    if (partitions === undefined) this.#topics.delete(topic);
    for (const partition of (partitions ?? []).map(Number)) {
      if (pause?.isWhole) pause.listed.add(partition);
      else pause?.listed.delete(partition);
    }
  }
}
