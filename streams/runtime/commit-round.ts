// shell: one commit of all tasks: what they hold back goes on, changed rows go to the changelogs, and then
// everything is made valid together with the offsets. The disk gets the rows last, so it is never ahead of
// what is committed.
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/topic-partition.ts";
import { StreamsError } from "../errors.ts";
import type { StateDisk } from "../state/state-disk.ts";
import { type ChangelogEnds, type CommittedTimes, encodeMetadata } from "./commit-metadata.ts";
import type { TaskSlot } from "./task-slot.ts";
import type { StoreCommit, StoredRows } from "./task-state.ts";
import type { Writes } from "./writes.ts";

/** The offsets that were committed last, by partition. After a rewind, an offset may be of a new topic. */
export type CommittedPositions = Map<string, { readonly offset: number; readonly rewinds: number }>;

interface TaskOffset extends TopicPartition {
  readonly offset: number;
  readonly times: CommittedTimes;
  readonly stores: readonly StoredRows[];
}

export class CommitRound {
  readonly offsets: readonly TaskOffset[];
  readonly #stores: readonly StoreCommit[];

  /** Takes what the tasks have changed since the last round. Nothing may work on records meanwhile. */
  constructor(slots: readonly TaskSlot[], consumer: ConsumerClient, committed: CommittedPositions) {
    this.#stores = slots.flatMap(({ state }) => state.stores.flatMap((rows) => rows.take() ?? []));
    const assigned = new Set(consumer.assignment().map(topicPartitionKey));
    const changed = new Set(this.#stores.flatMap(({ rows, changes }) => (changes.length > 0 ? [rows] : [])));
    this.offsets = slots.flatMap(({ task, state }) => {
      const steps = task!.times;
      const stores = state.stores.filter(({ spec }) => spec.changelog === "own");
      // Timers change stores without any input. The offset is then committed again, for its metadata.
      const hasChanges = stores.some((rows) => changed.has(rows));
      return task!.queues.flatMap((queue) => {
        const key = topicPartitionKey(queue);
        const position = assigned.has(key) ? consumer.position(queue) : -1;
        // Markers of transactions at the end of a log count as read, too.
        const offset = queue.size > 0 ? queue.position : Math.max(queue.position, position);
        const { topic, partition, rewinds } = queue;
        const last = committed.get(key);
        const isCommitted = last?.offset === offset && last.rewinds === rewinds;
        if (offset < 0 || (isCommitted && !hasChanges)) return [];
        committed.set(key, { offset, rewinds });
        return [{ topic, partition, offset, times: { time: queue.time, steps }, stores }];
      });
    });
  }

  get isEmpty(): boolean {
    return this.offsets.length === 0 && this.#stores.every(({ changes }) => changes.length === 0);
  }

  /** Resolves when the producer has all changes of rows. */
  async write(writes: Writes): Promise<void> {
    for (const store of this.#stores) {
      const { rows, changes } = store;
      if (rows.spec.changelog !== "own" || changes.length === 0) continue;
      const { partition } = rows;
      const records = changes.map(({ key, value, timestamp }) => ({
        key,
        value,
        timestamp: Math.max(0, timestamp),
        partition,
      }));
      await writes.write(rows.changelog!, records, (nextOffset) => {
        store.nextOffset = nextOffset;
      });
    }
  }

  /** Rejects if anything was not written. */
  async commit(writes: Writes): Promise<void> {
    await writes.commit(() => {
      const written = new Map(this.#stores.map(({ rows, nextOffset }) => [rows, nextOffset]));
      return this.offsets.map(({ topic, partition, offset, times, stores }) => {
        const ends: ChangelogEnds = Object.fromEntries(
          stores.map((rows) => [rows.changelogId, Math.max(rows.offset, written.get(rows) ?? -1)]),
        );
        return { topic, partition, offset, metadata: encodeMetadata(times, ends) };
      });
    });
  }

  /** Brings the disk up to what is committed. */
  async save(disk: StateDisk): Promise<void> {
    for (const store of this.#stores) {
      if (store.rows.spec.changelog === "own") continue;
      const { changelog, partition } = store.rows;
      const source = this.offsets.find((each) => each.topic === changelog && each.partition === partition);
      store.nextOffset = source?.offset ?? -1;
    }
    const changes = this.#stores.flatMap((store) => store.rows.changesFor(store));
    if (changes.length === 0) return;
    try {
      await disk.write(changes);
      for (const { rows, expiredBefore } of this.#stores)
        if (expiredBefore !== null) await rows.deleteExpired(expiredBefore);
    } catch (error) {
      const text = `the state folder cannot be written: ${(error as Error).message}`;
      throw new StreamsError(
        "STATE_UNUSABLE",
        `${text}; nothing is lost: the changelogs have its rows`,
        error,
      );
    }
  }

  /** Parts of changelogs whose rows have expired. */
  takeDeletable(): { readonly topic: string; readonly partition: number; readonly before: number }[] {
    return this.#stores.flatMap(({ rows }) => {
      const before = rows.spec.changelog === "own" ? rows.takeDeletable() : null;
      return before === null ? [] : [{ topic: rows.changelog!, partition: rows.partition, before }];
    });
  }

  /** Rows that were not used for long leave the memory. */
  trim(rowsMax: number): void {
    for (const { rows } of this.#stores) rows.trim(rowsMax);
  }
}
