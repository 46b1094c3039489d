// shell: one commit of all tasks. Their changed entries go to the changelogs, and their offsets and stream
// times to the topic of positions and to the group. The state folder is written last, so that it is never
// ahead of what is committed.
import {
  ClientError,
  hasBrokerCode,
  type OffsetCommit,
  topicPartitionKey,
  topicPartitionKeys,
} from "../../../client/core.ts";
import type { ConsumerClient } from "../../../client/shells.ts";
import { StreamsError } from "../../errors.ts";
import type { StateDisk } from "../../state/state-disk.ts";
import type { InputQueue } from "../../task/input-queue.ts";
import type { RunningSlot } from "../group/task-slot.ts";
import type { StoreCommit, StoreReplica } from "../restore/task-state.ts";
import { type ChangelogEnds, type CommittedTimes, encodeMetadata, withOffset } from "./commit-metadata.ts";
import type { PositionLog } from "./position-log.ts";
import { memberMark, type TaskNote, withNote } from "./task-note.ts";
import type { ChangelogOutput, Writes } from "./writes.ts";

interface LastCommit {
  readonly offset: number;
  /** After a rewind, the same offset may belong to a new topic. */
  readonly rewinds: number;
  /** The offset with the id of the topic it was read from; undefined if that topic has been replaced. */
  readonly commit: OffsetCommit | undefined;
  /** The task's stream times as of its last commit of any partition. */
  readonly times: ReadonlyMap<string, number>;
}

/** A task that restarts has new queues, and so commits everything again. */
export type LastCommits = WeakMap<InputQueue, LastCommit>;

/** Turned off once the brokers have refused a commit for its size: a note must not end an application. */
export interface NoteSwitch {
  isOn: boolean;
}

interface TaskOffset extends OffsetCommit {
  readonly source: InputQueue["source"];
  readonly topicId?: string | undefined;
  readonly times: CommittedTimes;
  readonly stores: readonly StoreReplica[];
  readonly note: TaskNote;
}

/** The records of a partition before this offset are no longer needed. */
export interface ObsoleteRecords {
  readonly topic: string;
  /** The topic's id, or its name where brokers have no ids. */
  readonly topicId: string;
  readonly partition: number;
  readonly before: number;
}

export class CommitRound {
  readonly offsets: TaskOffset[] = [];
  readonly #stores: readonly StoreCommit[];
  readonly #consumer: ConsumerClient;
  readonly #last: LastCommits;
  readonly #member: string;

  /** Takes what the tasks have changed since the last round. They must have no pending work. */
  constructor(
    slots: readonly RunningSlot[],
    consumer: ConsumerClient,
    last: LastCommits,
    hasOutputs: boolean,
  ) {
    this.#consumer = consumer;
    this.#last = last;
    this.#member = memberMark(consumer.groupMetadata().memberId);
    this.#stores = slots.flatMap(({ state }) => state.stores.flatMap((store) => store.take() ?? []));
    const assigned = topicPartitionKeys(consumer.assignment());
    const changed = new Set(
      this.#stores.flatMap(({ replica, changes }) => (changes.length > 0 ? [replica] : [])),
    );
    for (const slot of slots) {
      const hasChanges = slot.state.stores.some((store) => changed.has(store));
      this.#addOffsets(slot, assigned, hasChanges);
    }
    // The group fences only transactions that have an offset, and a timer writes results without input.
    for (const slot of slots)
      if (hasOutputs && this.offsets.length === 0) this.#addOffsets(slot, assigned, true);
  }

  /** Adds the task's offsets that have moved. If none has, one is repeated whenever its metadata is new. */
  #addOffsets(slot: RunningSlot, assigned: ReadonlySet<string>, isNeeded: boolean): void {
    const { task, state } = slot;
    const { queues, times } = task;
    const { stores } = state;
    const drops = task.dropped.all.map(({ step, reason, count }) => [step, reason, count] as const);
    const note = { task: slot.name, member: this.#member, sinceMs: slot.startedMs, drops };
    const count = this.offsets.length;
    const add = (queue: InputQueue, commit: OffsetCommit | undefined): void => {
      if (commit === undefined) return;
      const { source, time } = queue;
      this.offsets.push({ ...commit, source, times: { time, operators: times }, stores, note });
    };
    for (const queue of queues) add(queue, this.#movedOffset(queue, assigned, times));
    for (const queue of queues) {
      const last = this.#last.get(queue);
      if (last === undefined) continue;
      this.#last.set(queue, { ...last, times });
      if (this.offsets.length > count || (!isNeeded && areEqual(last.times, times))) continue;
      if (last.commit === undefined || this.#consumer.isTopicMissing(queue.topic)) continue;
      add(queue, this.#consumer.withTopicIds([last.commit])[0]);
    }
  }

  #movedOffset(
    queue: InputQueue,
    assigned: ReadonlySet<string>,
    times: ReadonlyMap<string, number>,
  ): OffsetCommit | undefined {
    const { topic, partition, rewinds } = queue;
    const position = assigned.has(topicPartitionKey(queue)) ? this.#consumer.position(queue) : -1;
    // Transaction markers at the end of the log count as processed.
    const offset = queue.size > 0 ? queue.position : Math.max(queue.position, position);
    const last = this.#last.get(queue);
    if (offset < 0 || (last?.offset === offset && last.rewinds === rewinds)) return undefined;
    // The task has read no record of this topic, and an offset of a deleted topic would fail the commit.
    if (queue.position < 0 && this.#consumer.isTopicMissing(topic)) return undefined;
    const [commit] = this.#consumer.withTopicIds([{ topic, partition, offset }]);
    this.#last.set(queue, { offset, rewinds, commit, times: last?.times ?? times });
    return commit;
  }

  /** Rejects if anything since the last round was not written. */
  async commit(
    writes: Writes,
    positions: PositionLog,
    notes: NoteSwitch,
    onEndsOmitted: () => void,
  ): Promise<void> {
    const findOffsets = (): OffsetCommit[] => {
      const written = new Map(this.#stores.map(({ replica, nextOffset }) => [replica, nextOffset]));
      return this.offsets.map(({ source, times, stores, note, ...offset }) => {
        const ends: ChangelogEnds = Object.fromEntries(
          stores.map((store) => [store.changelogId, Math.max(store.offset, written.get(store) ?? -1)]),
        );
        const handlesRepeats = !source.isInternal && source.mayCountRepeats !== true;
        const metadata = withOffset(
          encodeMetadata(times, ends, onEndsOmitted),
          offset.offset,
          handlesRepeats,
        );
        return { ...offset, metadata: notes.isOn ? withNote(metadata, note, this.offsets.length) : metadata };
      });
    };
    try {
      const changelogs = this.#stores.flatMap(changelogOutputOf);
      await writes.commit(changelogs, findOffsets, (offsets) => positions.recordsOf(offsets));
    } catch (error) {
      const restart = positions.restartIfRefused(error);
      if (restart !== null) throw restart;
      if (!notes.isOn || !isTooLarge(error)) throw error;
      notes.isOn = false;
      if (!writes.isTransactional) return await writes.commit([], findOffsets);
      // The transaction can only be aborted.
      const text = "the brokers have no room for the console's figures in a commit, so they are left out";
      throw new ClientError("TRANSACTION_ABORTED", text, { cause: error, retriable: true });
    }
  }

  /** Writes the committed changes to the state folder. */
  async save(disk: StateDisk): Promise<void> {
    const changes = this.#stores.flatMap((store) => store.replica.changesFor(store));
    if (changes.length === 0) return;
    try {
      await disk.write(changes);
      for (const { replica, expiredBefore } of this.#stores)
        if (expiredBefore !== null) await replica.deleteExpired(expiredBefore);
    } catch (error) {
      const text = `the state folder cannot be written: ${(error as Error).message}`;
      throw new StreamsError("STATE_UNUSABLE", `${text}; the state is safe in the changelogs`, error);
    }
  }

  /** Returns the prefixes of changelogs that contain only expired entries. */
  takeExpired(): ObsoleteRecords[] {
    return this.#stores.flatMap(({ replica }) => {
      const { changelog, changelogId: topicId, partition } = replica;
      const before = replica.takeDeletable();
      return before === null ? [] : [{ topic: changelog, topicId, partition, before }];
    });
  }
}

function isTooLarge(error: unknown): boolean {
  const codes = ["OFFSET_METADATA_TOO_LARGE", "INVALID_COMMIT_OFFSET_SIZE"] as const;
  return (
    codes.some((code) => hasBrokerCode(error, code)) || (error instanceof Error && isTooLarge(error.cause))
  );
}

function changelogOutputOf(store: StoreCommit): ChangelogOutput[] {
  const { changelog, partition } = store.replica;
  if (store.changes.length === 0) return [];
  const records = store.changes.map(({ key, value, timestamp }) => ({
    key,
    value,
    timestamp: Math.max(0, timestamp),
    partition,
  }));
  store.replica.announceExpiry(records);
  const onWritten = (nextOffset: number): void => {
    store.nextOffset = nextOffset;
  };
  return [{ topic: changelog, records, onWritten }];
}

function areEqual(one: ReadonlyMap<string, number>, other: ReadonlyMap<string, number>): boolean {
  return one.size === other.size && [...one].every(([name, time]) => other.get(name) === time);
}
