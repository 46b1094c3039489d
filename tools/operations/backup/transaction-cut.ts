// core: decides which transactions belong to a checkpoint, although its partitions' ends are read one after
// another while producers commit.
//
// A producer's transactions follow each other, so each producer needs one boundary in its own sequence. Two
// descriptions from its coordinator give one: if the epoch has risen in between, it divides the markers; if
// nothing has changed, the ends that were read in between do. Commits beyond the boundary are undone. Group
// offsets were read before all this, and get the commits up to the boundary from __consumer_offsets.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { readTransactionMarker } from "../../../proto/batch/control.ts";
import { batch, readInt16 } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { decodeMessage } from "../../../proto/kafka/codec.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";

export const offsetsTopic = "__consumer_offsets";

export interface ProducerState {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly state: string;
  readonly startedAtMs: number;
}

/** The last epoch that is included, or the offsets below which markers are, by `topicPartitionKey`. */
export type Boundary = { readonly epoch: number } | { readonly ends: ReadonlyMap<string, number> };

/** `ends` must have been read between the two states. Null if they show no boundary. */
export function boundaryBetween(
  before: ProducerState,
  after: ProducerState | undefined,
  ends: ReadonlyMap<string, number>,
): Boundary | null {
  if (after?.producerId !== before.producerId) return { epoch: Number.POSITIVE_INFINITY };
  if (after.producerEpoch > before.producerEpoch) return { epoch: before.producerEpoch };
  const isSame = after.state === before.state && after.startedAtMs === before.startedAtMs;
  return isSame && !after.state.startsWith("Prepare") ? { ends } : null;
}

export interface CommittedOffset extends TopicPartition {
  readonly group: string;
  readonly offset: number;
  readonly metadata: string;
}

interface Commit {
  readonly producerId: number;
  readonly epoch: number;
  /** Of the marker. */
  readonly offset: number;
  /** No record of the transaction comes before this offset. */
  readonly first: number;
  readonly offsets: readonly CommittedOffset[];
}

/** Reads what was appended to one partition while the cut was taken, and keeps the commits. */
export class CutWindow {
  readonly topic: string;
  readonly partition: number;
  readonly topicId: string;
  readonly commits: Commit[] = [];
  /** Those with transactions in this partition. */
  readonly producerIds = new Set<number>();
  fetchOffset: number;
  readonly #from: number;
  readonly #end: number;
  readonly #codecs: Codecs;
  /** Where a transaction that was open before the window may have begun. */
  readonly #earlierFirst: number;
  readonly #open = new Map<number, { first: number; offsets: CommittedOffset[] }>();

  /** `stable` and `from` are the last stable offset and the end before the cut. */
  constructor(
    at: TopicPartition & { readonly topicId: string },
    { stable, from, end }: Readonly<Record<"stable" | "from" | "end", number>>,
    codecs: Codecs,
  ) {
    ({ topic: this.topic, partition: this.partition, topicId: this.topicId } = at);
    this.fetchOffset = at.topic === offsetsTopic ? stable : from;
    this.#earlierFirst = stable < this.fetchOffset ? stable : Number.POSITIVE_INFINITY;
    this.#from = from;
    this.#end = end;
    this.#codecs = codecs;
  }

  get isDone(): boolean {
    return this.fetchOffset >= this.#end;
  }

  skipTo(): void {
    throw new Error("its newest records were deleted meanwhile");
  }

  take(batches: Uint8Array): void {
    for (let at = 0; at < batches.length && !this.isDone; at += batch.byteLength(batches, at)) {
      const offset = batch.baseOffset(batches, at);
      if (offset < this.#end && batch.isTransactional(batches, at)) this.#note(batches, at, offset);
      this.fetchOffset = batch.nextOffset(batches, at);
    }
  }

  #note(batches: Uint8Array, at: number, offset: number): void {
    const producerId = batch.producerId(batches, at);
    const first = this.producerIds.has(producerId) ? offset : Math.min(offset, this.#earlierFirst);
    this.producerIds.add(producerId);
    const open = this.#open.get(producerId) ?? { first, offsets: [] };
    this.#open.set(producerId, open);
    if (batch.isControl(batches, at)) {
      this.#open.delete(producerId);
      // The groups' offsets already reflect an earlier commit, and whatever has replaced it since.
      if (offset >= this.#from && readTransactionMarker(batches, at)?.isCommit)
        this.commits.push({ producerId, epoch: batch.producerEpoch(batches, at), offset, ...open });
    } else if (this.topic === offsetsTopic)
      for (const record of readRecords(batches, at, this.#codecs)) open.offsets.push(...offsetIn(record));
  }
}

/** Empty for other records of the group coordinator. */
function offsetIn({ key, value }: Record<"key" | "value", Uint8Array | null>): CommittedOffset[] {
  if (key === null || value === null || readInt16(key, 0) > 1) return [];
  const { group, topic, partition } = decodeMessage(recordSchemas.OffsetCommitKey, 1, key, 2);
  const { offset, metadata } = decodeMessage(recordSchemas.OffsetCommitValue, readInt16(value, 0), value, 2);
  return [{ group, topic, partition, offset, metadata }];
}

export interface TransactionCut {
  /** The offsets of the commit markers beyond the boundaries, by `topicPartitionKey`. */
  readonly undone: ReadonlyMap<string, readonly number[]>;
  /** What the included transactions have committed, oldest first. */
  readonly offsets: readonly CommittedOffset[];
  /** The groups whose included transactions have read from undone ones. */
  readonly groupsAhead: readonly string[];
}

/** A producer without a boundary keeps its records, but not its offsets: that repeats rather than skips. */
export function cutTransactions(
  windows: readonly CutWindow[],
  boundaries: ReadonlyMap<number, Boundary>,
): TransactionCut {
  const undone = new Map<string, Commit[]>();
  const offsets: CommittedOffset[] = [];
  for (const window of windows) {
    const key = topicPartitionKey(window);
    const later: Commit[] = [];
    for (const commit of window.commits) {
      const boundary = boundaries.get(commit.producerId);
      if (boundary === undefined) continue;
      const isIncluded =
        "epoch" in boundary ? commit.epoch <= boundary.epoch : commit.offset < boundary.ends.get(key)!;
      if (isIncluded) offsets.push(...commit.offsets);
      else later.push(commit);
    }
    if (later.length > 0) undone.set(key, later);
  }
  const ahead = offsets.filter((one) =>
    undone.get(topicPartitionKey(one))?.some(({ first, offset }) => first < Math.min(offset, one.offset)),
  );
  return {
    undone: new Map([...undone].map(([key, commits]) => [key, commits.map(({ offset }) => offset)])),
    offsets,
    groupsAhead: [...new Set(ahead.map(({ group }) => group))],
  };
}
