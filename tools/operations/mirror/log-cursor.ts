// shell: reads one partition batch by batch, including markers and aborted records.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { brokerError } from "../../../client/errors.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { findLeaders, offsetsOf } from "./ends.ts";
import { wholeBatches } from "./partition-copy.ts";

export interface CursorBatch {
  readonly bytes: Uint8Array;
  readonly base: number;
  readonly end: number;
  /** "unknown" for a transaction's batch beyond the last stable offset. */
  readonly outcome: "committed" | "aborted" | "unknown";
}

const fetchBytes = 1024 * 1024;
/** Later versions of Fetch identify topics by id. */
const versions = { min: 5, max: 12 };

export class LogCursor {
  /** The highest log start that was seen. */
  start = 0;
  readonly #calls: AdminCalls;
  readonly #at: TopicPartition;
  readonly #knownEnd: number;
  #offset: number;
  /** The next one is last. */
  #batches: CursorBatch[] = [];

  /** A new leader whose high watermark is still below `knownEnd` is waited for. */
  constructor(calls: AdminCalls, at: TopicPartition, offset: number, knownEnd: number) {
    this.#calls = calls;
    this.#at = at;
    this.#offset = offset;
    this.#knownEnd = knownEnd;
  }

  /** Null at the present end of the log. */
  async next(): Promise<CursorBatch | null> {
    const { topic, partition } = this.#at;
    if (this.#batches.length === 0) {
      await findLeaders(this.#calls, [this.#at]);
      this.#batches = (await this.#calls.retry(`read ${topic}-${partition}`, () => this.#fetch(1))).reverse();
      this.#offset = this.#batches[0]?.end ?? this.#offset;
    }
    return this.#batches.pop() ?? null;
  }

  /** Only isolation level 1 names the aborted transactions, but it stops at the first open one. */
  async #fetch(isolationLevel: 0 | 1): Promise<CursorBatch[]> {
    const { cluster } = this.#calls;
    const { topic, partition } = this.#at;
    const { leader = -1, leaderEpoch: currentLeaderEpoch = -1 } =
      cluster.cache.partition(topic, partition) ?? {};
    const wanted = {
      partition,
      currentLeaderEpoch,
      fetchOffset: this.#offset,
      partitionMaxBytes: fetchBytes,
    };
    const body = { isolationLevel, topics: [{ topic, partitions: [wanted] }] };
    const response = await cluster.toBroker(leader, "fetch", apis.Fetch, body, { versions });
    const row = response.responses[0]?.partitions[0];
    const code = response.errorCode || row?.errorCode;
    if (code === ErrorCode.OFFSET_OUT_OF_RANGE) {
      const [start] = await offsetsOf(this.#calls, [this.#at], "start");
      if (start! <= this.#offset) return [];
      this.#offset = this.start = start!;
      return await this.#fetch(1);
    }
    const failure = (error: number): Error =>
      brokerError(`read ${topic}-${partition} at ${this.#offset}`, error);
    if (code || row === undefined) throw failure(code || ErrorCode.OFFSET_NOT_AVAILABLE);
    this.start = Math.max(this.start, row.logStartOffset);
    const records = wholeBatches(row.records ?? new Uint8Array(0));
    if (records.length === 0 && this.#offset < Math.max(row.highWatermark, this.#knownEnd)) {
      // Compaction may have left a gap just before the last stable offset.
      const isHeld = isolationLevel === 1 && row.lastStableOffset < row.highWatermark;
      const unstable = isHeld ? await this.#fetch(0) : [];
      if (unstable.length > 0 && unstable[0]!.end > row.lastStableOffset) return unstable;
      throw failure(ErrorCode.OFFSET_NOT_AVAILABLE);
    }
    const ahead = (row.abortedTransactions ?? []).sort((one, other) => other.firstOffset - one.firstOffset);
    const aborting = new Set<number>();
    return [...walkBatches(records)].map(({ at, byteLength }): CursorBatch => {
      const bytes = records.subarray(at, at + byteLength);
      const place = { bytes, base: batch.baseOffset(bytes, 0), end: batch.nextOffset(bytes, 0) };
      while (ahead.length > 0 && ahead.at(-1)!.firstOffset < place.end) aborting.add(ahead.pop()!.producerId);
      const producerId = batch.producerId(bytes, 0);
      if (batch.isControl(bytes, 0)) aborting.delete(producerId);
      if (!batch.isTransactional(bytes, 0)) return { ...place, outcome: "committed" };
      return {
        ...place,
        outcome: isolationLevel === 0 ? "unknown" : aborting.has(producerId) ? "aborted" : "committed",
      };
    });
  }
}
