// shell: one commit of all tasks: what they hold back goes on, changed entries go to the changelogs, and then
// everything is made valid together with the offsets. The disk gets the entries last, so it is never ahead of
// what is committed.
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { OffsetCommit } from "../../client/group/offset-commit.ts";
import { topicPartitionKey } from "../../client/topic-partition.ts";
import { StreamsError } from "../errors.ts";
import type { StateDisk } from "../state/state-disk.ts";
import { type ChangelogEnds, type CommittedTimes, encodeMetadata } from "./commit-metadata.ts";
import type { TaskSlot } from "./task-slot.ts";
import type { StoreCommit, StoreReplica } from "./task-state.ts";
import type { Writes } from "./writes.ts";

interface CommittedPosition {
  readonly offset: number;
  /** After a rewind, the same offset may be of a new topic. */
  readonly rewinds: number;
  /** The offset with the id of the topic it was read from; undefined: that topic has been replaced. */
  readonly commit: OffsetCommit | undefined;
}

/** The offsets that were committed last, by partition. */
export type CommittedPositions = Map<string, CommittedPosition>;

interface TaskOffset extends OffsetCommit {
  readonly times: CommittedTimes;
  readonly stores: readonly StoreReplica[];
}

export class CommitRound {
  readonly offsets: readonly TaskOffset[];
  readonly #stores: readonly StoreCommit[];

  /** Takes what the tasks have changed since the last round. Nothing may work on records meanwhile. */
  constructor(slots: readonly TaskSlot[], consumer: ConsumerClient, committed: CommittedPositions) {
    this.#stores = slots.flatMap(({ state }) => state.stores.flatMap((entries) => entries.take() ?? []));
    const assigned = new Set(consumer.assignment().map(topicPartitionKey));
    const changed = new Set(
      this.#stores.flatMap(({ entries, changes }) => (changes.length > 0 ? [entries] : [])),
    );
    this.offsets = slots.flatMap(({ task, state }) => {
      const operators = task!.times;
      const stores = state.stores.filter(({ spec }) => spec.changelog === "own");
      const moved = task!.queues.flatMap((queue) => {
        const key = topicPartitionKey(queue);
        const { topic, partition, rewinds } = queue;
        const position = assigned.has(key) ? consumer.position(queue) : -1;
        // Markers of transactions at the end of a log count as read, too.
        const offset = queue.size > 0 ? queue.position : Math.max(queue.position, position);
        const last = committed.get(key);
        if (offset < 0 || (last?.offset === offset && last.rewinds === rewinds)) return [];
        // The task has had no record of this topic, and an offset of a deleted one would fail the commit.
        if (queue.position < 0 && consumer.isTopicMissing(topic)) return [];
        const [commit] = consumer.withTopicIds([{ topic, partition, offset }]);
        committed.set(key, { offset, rewinds, commit });
        return [{ topic, partition, offset, ...commit, times: { time: queue.time, operators }, stores }];
      });
      if (moved.length > 0 || !stores.some((entries) => changed.has(entries))) return moved;
      // Timers change stores without any input. One offset is then committed again, for its metadata.
      for (const queue of task!.queues) {
        const last = committed.get(topicPartitionKey(queue))?.commit;
        if (last === undefined || consumer.isTopicMissing(queue.topic)) continue;
        const [commit] = consumer.withTopicIds([last]);
        if (commit !== undefined) return [{ ...commit, times: { time: queue.time, operators }, stores }];
      }
      return [];
    });
  }

  get isEmpty(): boolean {
    return this.offsets.length === 0 && this.#stores.every(({ changes }) => changes.length === 0);
  }

  /** Resolves when the producer has all changes of entries. */
  async write(writes: Writes): Promise<void> {
    for (const store of this.#stores) {
      const { entries, changes } = store;
      if (entries.spec.changelog !== "own" || changes.length === 0) continue;
      const { partition } = entries;
      const records = changes.map(({ key, value, timestamp }) => ({
        key,
        value,
        timestamp: Math.max(0, timestamp),
        partition,
      }));
      await writes.write(entries.changelog!, records, (nextOffset) => {
        store.nextOffset = nextOffset;
      });
    }
  }

  /** Rejects if anything was not written. */
  async commit(writes: Writes): Promise<void> {
    await writes.commit(() => {
      const written = new Map(this.#stores.map(({ entries, nextOffset }) => [entries, nextOffset]));
      return this.offsets.map(({ times, stores, ...offset }) => {
        const ends: ChangelogEnds = Object.fromEntries(
          stores.map((entries) => [
            entries.changelogId,
            Math.max(entries.offset, written.get(entries) ?? -1),
          ]),
        );
        return { ...offset, metadata: encodeMetadata(times, ends) };
      });
    });
  }

  /** Brings the disk up to what is committed. */
  async save(disk: StateDisk): Promise<void> {
    for (const store of this.#stores) {
      if (store.entries.spec.changelog === "own") continue;
      const { changelog, partition } = store.entries;
      const source = this.offsets.find((each) => each.topic === changelog && each.partition === partition);
      store.nextOffset = source?.offset ?? -1;
    }
    const changes = this.#stores.flatMap((store) => store.entries.changesFor(store));
    if (changes.length === 0) return;
    try {
      await disk.write(changes);
      for (const { entries, expiredBefore } of this.#stores)
        if (expiredBefore !== null) await entries.deleteExpired(expiredBefore);
    } catch (error) {
      const text = `the state folder cannot be written: ${(error as Error).message}`;
      throw new StreamsError(
        "STATE_UNUSABLE",
        `${text}; nothing is lost: the changelogs have its entries`,
        error,
      );
    }
  }

  /** Parts of changelogs whose entries have expired. */
  takeDeletable(): { readonly topic: string; readonly partition: number; readonly before: number }[] {
    return this.#stores.flatMap(({ entries }) => {
      const before = entries.spec.changelog === "own" ? entries.takeDeletable() : null;
      return before === null ? [] : [{ topic: entries.changelog!, partition: entries.partition, before }];
    });
  }

  /** Entries that were not used for long leave the memory. */
  trim(rowsMax: number): void {
    for (const { entries } of this.#stores) entries.trim(rowsMax);
  }
}
