// core: the aborted transactions of one segment: those whose marker is in it. Like Kafka's TransactionIndex.
//
//   0 version i16 = 0 | 2 producer id i64 | 10 first offset i64 | 18 last offset i64
//   26 last stable offset i64: no transaction that ends later has a record below
//
// Behind them are the transactions that are open at the end of the segment, with -1 as their last two
// offsets. With these the index of the next segment can be rebuilt.
//
// Invariants: the last offsets grow, and the last stable offsets never fall.
import { readInt16, readInt64, writeInt64 } from "../../../proto/batch/header.ts";
import type { EndedTransaction } from "../open-transactions.ts";
import type { AbortedTransaction } from "../replica-log.ts";
import { Entries } from "./segment-index.ts";

export const transactionEntryBytes = 34;

/** What is known of a segment while its index is not in memory. */
export interface TransactionBounds {
  /** The smallest first offset of its aborted transactions; Infinity if there is none. */
  readonly abortedFrom: number;
  /** First offset of the oldest transaction that is open at its end; Infinity if there is none. */
  readonly openFrom: number;
  readonly byteLength: number;
}

export const noTransactions: TransactionBounds = {
  abortedFrom: Number.POSITIVE_INFINITY,
  openFrom: Number.POSITIVE_INFINITY,
  byteLength: 0,
};

export interface AbortedRange extends AbortedTransaction {
  /** The offset of the marker. */
  readonly lastOffset: number;
}

export class TransactionIndex implements TransactionBounds {
  readonly #entries: Entries;
  #abortedCount = 0;
  abortedFrom = Number.POSITIVE_INFINITY;

  constructor(entries = new Entries(transactionEntryBytes)) {
    this.#entries = entries;
  }

  /** Returns null if the bytes are not a valid index. */
  static of(bytes: Uint8Array): TransactionIndex | null {
    if (bytes.length % transactionEntryBytes !== 0) return null;
    const index = new TransactionIndex(new Entries(transactionEntryBytes, bytes));
    let last = -1;
    for (let entry = 0; entry < index.#entries.count; entry++) {
      if (readInt16(bytes, entry * transactionEntryBytes) !== 0) return null;
      const lastOffset = index.#lastOffset(entry);
      if (lastOffset < 0) continue;
      if (lastOffset <= last || index.#abortedCount < entry) return null;
      last = lastOffset;
      index.#abortedCount = entry + 1;
    }
    index.#findAbortedFrom();
    return index;
  }

  get bytes(): Uint8Array {
    return this.#entries.view();
  }

  get byteLength(): number {
    return this.#entries.count * transactionEntryBytes;
  }

  get openFrom(): number {
    const first = this.#abortedCount;
    return first < this.#entries.count ? this.#firstOffset(first) : Number.POSITIVE_INFINITY;
  }

  /** Adds the next aborted transaction. */
  add({ producerId, firstOffset, lastOffset, lastStableOffset }: EndedTransaction): void {
    this.#entries.count = this.#abortedCount++;
    this.#push(producerId, firstOffset, lastOffset, lastStableOffset);
    this.abortedFrom = Math.min(this.abortedFrom, firstOffset);
  }

  /** The segment ends here. `open`: producer ids and first offsets of open transactions, the oldest first. */
  seal(open: Iterable<readonly [producerId: number, firstOffset: number]>): void {
    this.#entries.count = this.#abortedCount;
    for (const [producerId, firstOffset] of open) this.#push(producerId, firstOffset, -1, -1);
  }

  /** The transactions that are open at the end of the segment, if it was sealed. */
  *open(): Generator<[producerId: number, firstOffset: number]> {
    for (let entry = this.#abortedCount; entry < this.#entries.count; entry++)
      yield [this.#producerId(entry), this.#firstOffset(entry)];
  }

  /** The segment is truncated to `end`, and can grow again. */
  truncate(end: number): void {
    while (this.#abortedCount > 0 && this.#lastOffset(this.#abortedCount - 1) >= end) this.#abortedCount--;
    this.#entries.count = this.#abortedCount;
    this.#findAbortedFrom();
  }

  /** Adds the aborted transactions with offsets in [from, upTo) to `found`. */
  find({ from, upTo }: { from: number; upTo: number }, found: AbortedRange[]): void {
    let low = 0;
    let high = this.#abortedCount;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#lastOffset(middle) < from) low = middle + 1;
      else high = middle;
    }
    for (let entry = low; entry < this.#abortedCount; entry++) {
      const firstOffset = this.#firstOffset(entry);
      const lastOffset = this.#lastOffset(entry);
      if (firstOffset < upTo) found.push({ producerId: this.#producerId(entry), firstOffset, lastOffset });
      if (readInt64(this.#entries.bytes, entry * transactionEntryBytes + 26) >= upTo) return;
    }
  }

  #findAbortedFrom(): void {
    this.abortedFrom = Number.POSITIVE_INFINITY;
    for (let entry = 0; entry < this.#abortedCount; entry++)
      this.abortedFrom = Math.min(this.abortedFrom, this.#firstOffset(entry));
  }

  #push(producerId: number, firstOffset: number, lastOffset: number, lastStableOffset: number): void {
    const entry = this.#entries.push();
    const { bytes } = this.#entries;
    writeInt64(bytes, entry + 2, producerId);
    writeInt64(bytes, entry + 10, firstOffset);
    writeInt64(bytes, entry + 18, lastOffset);
    writeInt64(bytes, entry + 26, lastStableOffset);
  }

  #producerId(entry: number): number {
    return readInt64(this.#entries.bytes, entry * transactionEntryBytes + 2);
  }

  #firstOffset(entry: number): number {
    return readInt64(this.#entries.bytes, entry * transactionEntryBytes + 10);
  }

  #lastOffset(entry: number): number {
    return readInt64(this.#entries.bytes, entry * transactionEntryBytes + 18);
  }
}
