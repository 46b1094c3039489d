// One partition, from its assignment until the next rebalance. Each batch begins at the resolved offset, so
// whatever a handler leaves unresolved comes again. Those records are kept, because fetching them again could
// mean waiting for a long poll.
import type { FedBatch, PartitionFeed } from "../../consumer/partition-feed.ts";
import type { PartitionReader } from "../../consumer/partition-reader.ts";
import { type TopicPartition, topicPartitionKey } from "../../topic-partition.ts";
import { earliestOffset } from "./arguments.ts";
import { Batch } from "./batch.ts";

export class OwnedPartition implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  readonly key: string;
  /** The offset after the last resolved message; -1 while the start is looked up. */
  resolved: number;
  /** What the group has, or else where the partition started; -1 if that says nothing about `resolved`. */
  committed: number;
  /** The topic that `resolved` belongs to, which matters if the topic is recreated. */
  topicId: string | null;
  /** The offset of a seek that has not been carried out yet. */
  seekTo: number | null = null;
  /**
   * "draining": it gets no more messages, but its handler may take its time. "revoking": the group is waiting
   * for that handler. In both states it can still be committed.
   */
  state: "owned" | "draining" | "revoking" | "gone" = "owned";
  readonly #feed: PartitionFeed;
  readonly #reader: PartitionReader;
  /** Fetched batches that cover the offsets from `#start` up to `#end`. */
  #kept: FedBatch[] = [];
  #start: number;
  #end: number;
  /** The reader's differs once the consumer has moved it: to its start, or out of a range that is gone. */
  #positionId: number;

  constructor(feed: PartitionFeed, partition: TopicPartition) {
    const reader = feed.readerOf(partition);
    this.#feed = feed;
    this.#reader = reader;
    this.topic = reader.topic;
    this.partition = reader.partition;
    this.key = topicPartitionKey(reader);
    this.resolved = this.committed = this.#start = this.#end = reader.position;
    this.topicId = reader.topicId;
    this.#positionId = reader.positionId;
  }

  /** The group has not asked for it back. */
  get isKept(): boolean {
    return this.state === "owned" || this.state === "draining";
  }

  get isPaused(): boolean {
    return this.#reader.isPaused;
  }

  set isPaused(isPaused: boolean) {
    this.#feed.setPaused(this.#reader, isPaused);
  }

  /**
   * Returns the next messages, from at most `maxBytes` of the log unless the first record batch is larger.
   * Null if there are none. Throws the error that stops the partition.
   */
  take(maxBytes: number): Batch | null {
    if (this.resolved < this.#start || this.resolved > this.#end)
      this.#moveReader(Math.max(0, this.resolved));
    if (this.#kept.length > 0) this.#kept = this.#kept.filter(({ nextOffset }) => nextOffset > this.resolved);
    this.#start = this.resolved;
    if (this.#kept.length === 0 && this.#hasMoved) {
      this.committed = -1;
      this.#followReader();
    }
    if (!this.#hasMoved) this.#fill(maxBytes);
    return this.#kept.length === 0 ? null : new Batch(this.#reader, this.#kept, this.resolved);
  }

  /** A batch from before a rebalance, which began at `from`, has been resolved late. */
  inherit({ resolved, topicId }: OwnedPartition, from: number): void {
    if (topicId === this.topicId && from <= this.resolved && this.resolved < resolved)
      this.resolved = resolved;
  }

  /** See `PartitionFeed.passTruncation`. */
  passTruncation(): Error | null {
    const truncation = this.#feed.passTruncation(this.#reader);
    if (truncation === null) return null;
    // Messages before the cut that are still unresolved have to come again.
    this.#moveReader(Math.min(this.resolved, truncation.divergentOffset));
    return truncation;
  }

  /** Carries out `seekTo`. If that fails, it stays pending. */
  async seek(): Promise<void> {
    const offset = this.seekTo!;
    if (offset < 0) {
      await this.#feed.seekToEdge(this.#reader, offset === earliestOffset ? "earliest" : "latest");
      this.#followReader();
    } else if (offset < this.#start || offset > this.#end || this.#hasMoved) this.#moveReader(offset);
    else this.resolved = offset;
    if (this.seekTo === offset) this.seekTo = null;
  }

  get #hasMoved(): boolean {
    return this.#reader.positionId !== this.#positionId;
  }

  #moveReader(offset: number): void {
    this.#feed.seek(this.#reader, offset);
    this.#followReader();
  }

  #followReader(): void {
    this.#kept = [];
    this.resolved = this.#start = this.#end = this.#reader.position;
    this.topicId = this.#reader.topicId;
    this.#positionId = this.#reader.positionId;
  }

  #fill(maxBytes: number): void {
    let bytes = 0;
    for (const { stored } of this.#kept) bytes += stored.length;
    for (;;) {
      let batch: FedBatch | null;
      try {
        batch = this.#feed.take(this.#reader, bytes === 0 ? Number.POSITIVE_INFINITY : maxBytes - bytes);
      } catch (error) {
        // The reader throws it again once the messages before it have been handled.
        if (bytes > 0) return;
        throw error;
      }
      if (batch === null) return;
      if (batch.nextOffset <= this.#end) continue;
      this.#kept.push(batch);
      this.#end = batch.nextOffset;
      this.topicId = this.#reader.topicId;
      bytes += batch.stored.length;
    }
  }
}
