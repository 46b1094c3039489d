// shell: gives a caller the fetched batches of whichever partition it asks for, markers included, and leaves
// scheduling and commits to it. Fetching, the membership and the checks of positions stay with the consumer.
import { listOffsetsAt } from "../cluster/list-offsets.ts";
import { LogTruncationError } from "../errors.ts";
import type { OffsetCommitter } from "../group/committer.ts";
import type { GroupSession } from "../group/group-session.ts";
import type { TopicPartition } from "../topic-partition.ts";
import type { AssignedPartitions } from "./assigned-partitions.ts";
import type { IndexedRecords } from "./indexed-records.ts";
import type { PartitionReader } from "./partition-reader.ts";
import type { PositionCheck } from "./position-check.ts";

/** One record batch. */
export interface FedBatch {
  /** As the broker stores it. */
  readonly stored: Uint8Array;
  /** Empty for a marker, or a batch of an aborted transaction. */
  readonly records: IndexedRecords;
  readonly nextOffset: number;
}

interface PartitionFeedDeps {
  readonly assigned: AssignedPartitions;
  readonly check: PositionCheck;
  readonly group: GroupSession;
  readonly wakeFetcher: () => void;
}

export class PartitionFeed {
  readonly committer: OffsetCommitter;
  readonly #deps: PartitionFeedDeps;

  constructor(deps: PartitionFeedDeps) {
    this.#deps = deps;
    this.committer = deps.group.committer;
  }

  /** See `GroupSession`. */
  set beforeOwnRebalance(wait: () => Promise<void>) {
    this.#deps.group.beforeOwnRebalance = wait;
  }

  /** Joins the group, even with no topics. */
  subscribe(topics: readonly string[]): void {
    this.#deps.group.subscribe({ kind: "names", topics });
  }

  /** Throws ClientError NOTHING_ASSIGNED. */
  readerOf(partition: TopicPartition): PartitionReader {
    return this.#deps.assigned.get(partition, "feed");
  }

  /**
   * Moves the position past the partition's next batch and returns it. Null if none is buffered, or if it is
   * larger than `maxBytes`. Throws the error that stops the partition.
   */
  take(reader: PartitionReader, maxBytes: number): FedBatch | null {
    if (reader.failure !== null) throw reader.failure;
    const stored = reader.peek();
    if (stored === null || stored.length > maxBytes) return null;
    const { indexed: records, nextOffset, leaderEpoch } = reader.take(true)!;
    reader.handOut(nextOffset, leaderEpoch, "run");
    this.#deps.wakeFetcher();
    return { stored, records, nextOffset };
  }

  /** Changes the reader's `positionId`. */
  seek(reader: PartitionReader, offset: number): void {
    reader.seekForApplication(offset);
    this.#deps.wakeFetcher();
  }

  /** Rejects with ClientError or BrokerError. */
  async seekToEdge(reader: PartitionReader, edge: "earliest" | "latest"): Promise<void> {
    await this.#deps.check.seek(reader, { timestamp: listOffsetsAt[edge] });
    this.#deps.wakeFetcher();
  }

  /** If a leader change has removed records that were read, continues with those that replaced them. */
  passTruncation(reader: PartitionReader): LogTruncationError | null {
    const { failure } = reader;
    if (!(failure instanceof LogTruncationError)) return null;
    this.seek(reader, failure.divergentOffset);
    return failure;
  }

  /** A paused partition is not fetched. */
  setPaused(reader: PartitionReader, isPaused: boolean): void {
    if (isPaused) reader.pause();
    else reader.resume();
    this.#deps.wakeFetcher();
  }

  /** Throws the error that has ended the membership, if any. */
  check(): void {
    this.#deps.assigned.throwFailure();
  }

  /** The caller is making progress, which restarts `maxPollIntervalMs`. */
  polled(): void {
    this.#deps.assigned.polled();
  }

  /** Resolves when there may be something to take, or after `wake`. */
  changed(): Promise<void> {
    return this.#deps.assigned.changed();
  }

  wake(): void {
    this.#deps.assigned.notify();
  }
}
