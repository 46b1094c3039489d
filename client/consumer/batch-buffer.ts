// core: the fetched batches of one partition that are not read yet. Hands out one batch at a time, checks its
// checksum, and hides control batches and aborted transactions.
import type { Codecs } from "../../base/ports/codecs.ts";
import { readControlRecord } from "../../proto/batch/control.ts";
import { batch as header } from "../../proto/batch/header.ts";
import { plainRecords, type ReadRecord, readRecords } from "../../proto/batch/read.ts";
import { verifyCrc, wholeBatchBytes } from "../../proto/batch/walk.ts";
import { BrokerError } from "../../proto/errors.ts";
import { IndexedRecords, plainRecordsOf } from "./indexed-records.ts";

/** The records of one batch from the position on, and the offset after them. */
export class TakenBatch {
  readonly indexed: IndexedRecords;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  #records: readonly ReadRecord[] | null = null;

  constructor(indexed: IndexedRecords, nextOffset: number, leaderEpoch: number) {
    this.indexed = indexed;
    this.nextOffset = nextOffset;
    this.leaderEpoch = leaderEpoch;
  }

  get records(): readonly ReadRecord[] {
    this.#records ??= plainRecordsOf(this.indexed);
    return this.#records;
  }
}

/** A batch whose records were not read. */
export interface SkippedBatch {
  /** Its base offset. */
  readonly offset: number;
  readonly nextOffset: number;
  /** The latest of its records' timestamps. */
  readonly timestamp: number;
  readonly count: number;
  /** The size of its records, uncompressed. */
  readonly bytes: number;
}

/** The batches of one response. Those from `at` onwards are unread. */
interface Chunk {
  readonly bytes: Uint8Array;
  at: number;
  /** Aborted transactions by their first offset; only for `readCommitted` consumers. */
  readonly aborted: { producerId: number; firstOffset: number }[];
  /** Ids of the producers whose records at `at` belong to an aborted transaction. */
  readonly abortedNow: Set<number>;
}

export class BatchBuffer {
  /** The offset of the next fetch. */
  endOffset = 0;
  /** Leader epoch of the last batch; -1 if unknown. */
  endEpoch = -1;
  bytes = 0;
  readonly #name: string;
  readonly #codecs: Codecs;
  readonly #checkCrcs: boolean;
  readonly #chunks: Chunk[] = [];

  constructor(name: string, codecs: Codecs, checkCrcs: boolean) {
    this.#name = name;
    this.#codecs = codecs;
    this.#checkCrcs = checkCrcs;
  }

  clear(endOffset: number, endEpoch: number): void {
    this.#chunks.length = 0;
    this.bytes = 0;
    this.endOffset = endOffset;
    this.endEpoch = endEpoch;
  }

  /** Throws BrokerError if the bytes do not contain a whole batch. */
  add(bytes: Uint8Array, aborted: readonly { producerId: number; firstOffset: number }[]): void {
    let end = 0;
    let nextOffset = this.endOffset;
    let epoch = this.endEpoch;
    for (;;) {
      const byteLength = wholeBatchBytes(bytes, end);
      if (byteLength === 0) break;
      nextOffset = Math.max(nextOffset, header.nextOffset(bytes, end));
      epoch = header.leaderEpoch(bytes, end);
      end += byteLength;
    }
    if (end === 0) {
      const text = `read ${this.#name} at ${this.endOffset}: no whole batch in ${bytes.length} bytes`;
      throw new BrokerError("MESSAGE_TOO_LARGE", `${text}; raise partitionBytes`);
    }
    const sorted = [...aborted].sort((one, other) => one.firstOffset - other.firstOffset);
    this.#chunks.push({ bytes: bytes.subarray(0, end), at: 0, aborted: sorted, abortedNow: new Set() });
    this.bytes += end;
    this.endOffset = nextOffset;
    this.endEpoch = epoch;
  }

  /** The next batch as the broker stores it, or null if none is left. */
  peek(): Uint8Array | null {
    const chunk = this.#chunks[0];
    if (chunk === undefined) return null;
    return chunk.bytes.subarray(chunk.at, chunk.at + wholeBatchBytes(chunk.bytes, chunk.at));
  }

  /**
   * Returns the next batch with its records in [from, end), or null if none is left. An unreadable batch
   * stays in the buffer.
   */
  take(from: number, end: number | null): TakenBatch | null {
    const chunk = this.#chunks[0];
    if (chunk === undefined) return null;
    const byteLength = wholeBatchBytes(chunk.bytes, chunk.at);
    const batch = this.#open(chunk, from, end ?? Number.POSITIVE_INFINITY);
    this.#advance(chunk, byteLength);
    return batch;
  }

  /**
   * For searches: drops the next batch if all its records are visible and in [from, end), and `rulesOut`
   * accepts their uncompressed bytes. Otherwise returns null and leaves it to `take`.
   */
  skipIf(rulesOut: (records: Buffer) => boolean, from: number, end: number): SkippedBatch | null {
    const chunk = this.#chunks[0];
    if (chunk === undefined) return null;
    const { bytes, at } = chunk;
    const offset = header.baseOffset(bytes, at);
    const nextOffset = header.nextOffset(bytes, at);
    if (offset < from || nextOffset > end || header.isControl(bytes, at)) return null;
    if (!verifyCrc(bytes, at, this.#codecs) || !this.#isVisible(chunk)) return null;
    const { buffer, byteOffset, length } = plainRecords(bytes, at, this.#codecs);
    if (!rulesOut(Buffer.from(buffer, byteOffset, length))) return null;
    this.#advance(chunk, wholeBatchBytes(bytes, at));
    const timestamp = header.maxTimestamp(bytes, at);
    return { offset, nextOffset, timestamp, count: header.recordCount(bytes, at), bytes: length };
  }

  #advance(chunk: Chunk, byteLength: number): void {
    chunk.at += byteLength;
    this.bytes -= byteLength;
    if (chunk.at >= chunk.bytes.length) this.#chunks.shift();
  }

  #open(chunk: Chunk, from: number, end: number): TakenBatch {
    const { bytes, at } = chunk;
    const leaderEpoch = header.leaderEpoch(bytes, at);
    const nextOffset = header.nextOffset(bytes, at);
    if (this.#checkCrcs && !verifyCrc(bytes, at, this.#codecs)) {
      const text = `read ${this.#name} at offset ${header.baseOffset(bytes, at)}`;
      throw new BrokerError("CORRUPT_MESSAGE", `${text}: the checksum does not match the batch`);
    }
    if (!this.#isVisible(chunk) || nextOffset <= from)
      return new TakenBatch(IndexedRecords.none, nextOffset, leaderEpoch);
    const records = IndexedRecords.read(bytes, at, this.#codecs).within(from, end);
    return new TakenBatch(records, Math.min(nextOffset, end), leaderEpoch);
  }

  /** Hides control batches and, where the broker listed aborted transactions, their records. */
  #isVisible({ bytes, at, aborted, abortedNow }: Chunk): boolean {
    const producerId = header.producerId(bytes, at);
    const lastOffset = header.lastOffset(bytes, at);
    while (aborted.length > 0 && aborted[0]!.firstOffset <= lastOffset) {
      abortedNow.add(aborted.shift()!.producerId);
    }
    if (header.isControl(bytes, at)) {
      const marker = readRecords(bytes, at, this.#codecs)[0];
      if (marker !== undefined && readControlRecord(marker).type === "abort") abortedNow.delete(producerId);
      return false;
    }
    return !(header.isTransactional(bytes, at) && abortedNow.has(producerId));
  }
}
