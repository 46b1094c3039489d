// core: finds positions in a segment: by offset and by time, in sparse indexes like Kafka's OffsetIndex and
// TimeIndex.
//
//   offset entry  0 offset - base u32 | 4 position u32         one every index.interval.bytes
//   time entry    0 timestamp i64     | 8 offset - base u32    the largest timestamp so far and its batch
//
// Invariants: entries of both grow strictly; a time entry has the largest timestamp that the segment had when
// the entry was made.
import { batch, readInt32, readInt64, writeInt32, writeInt64 } from "../../../proto/batch/header.ts";

export const offsetEntryBytes = 8;
export const timeEntryBytes = 12;

export class SegmentIndex {
  readonly #baseOffset: number;
  readonly #intervalBytes: number;
  #offsets = new Entries(offsetEntryBytes);
  #times = new Entries(timeEntryBytes);
  /** -1 when no batch has one. */
  maxTimestamp = -1;
  /** Base offset of the first batch that has the largest timestamp. */
  maxTimestampOffset = -1;

  constructor(options: { baseOffset: number; intervalBytes: number }) {
    this.#baseOffset = options.baseOffset;
    // With an interval of 0, every batch gets an entry, but a batch that is noted again gets no second one.
    this.#intervalBytes = Math.max(1, options.intervalBytes);
  }

  /** Takes ownership of entries that have already been validated. */
  static of(options: {
    baseOffset: number;
    intervalBytes: number;
    offsets: Uint8Array;
    times: Uint8Array;
  }): SegmentIndex {
    const index = new SegmentIndex(options);
    index.#offsets = new Entries(offsetEntryBytes, options.offsets);
    index.#times = new Entries(timeEntryBytes, options.times);
    index.#restoreMax();
    return index;
  }

  get offsets(): Uint8Array {
    return this.#offsets.view();
  }

  get times(): Uint8Array {
    return this.#times.view();
  }

  get offsetCount(): number {
    return this.#offsets.count;
  }

  get timeCount(): number {
    return this.#times.count;
  }

  /** Adds the batch at `at`, which is at `position` of the segment. */
  note(bytes: Uint8Array, at: number, position: number): void {
    const offset = batch.baseOffset(bytes, at);
    const timestamp = batch.maxTimestamp(bytes, at);
    if (timestamp > this.maxTimestamp) {
      this.maxTimestamp = timestamp;
      this.maxTimestampOffset = offset;
    }
    const { count } = this.#offsets;
    if (count > 0 && position - this.#position(count - 1) < this.#intervalBytes) return;
    const entry = this.#offsets.push();
    writeInt32(this.#offsets.bytes, entry, offset - this.#baseOffset);
    writeInt32(this.#offsets.bytes, entry + 4, position);
    this.#addTimeEntry();
  }

  /** For a segment that accepts no more appends: its last time entry is then its largest timestamp. */
  seal(): void {
    this.#addTimeEntry();
  }

  #addTimeEntry(): void {
    const { count } = this.#times;
    if (this.maxTimestamp < 0 || (count > 0 && this.#timestamp(count - 1) >= this.maxTimestamp)) return;
    const entry = this.#times.push();
    writeInt64(this.#times.bytes, entry, this.maxTimestamp);
    writeInt32(this.#times.bytes, entry + 8, this.maxTimestampOffset - this.#baseOffset);
  }

  /** Position of the last entry at or before `offset`; null when there is none. */
  floor(offset: number): number | null {
    const found = findLastEntry(this.#offsets.count, (entry) => this.#offset(entry) <= offset);
    return found < 0 ? null : this.#position(found);
  }

  /** The offset of the last entry with an earlier timestamp; null when there is none. */
  offsetBefore(timestamp: number): number | null {
    const found = findLastEntry(this.#times.count, (entry) => this.#timestamp(entry) < timestamp);
    return found < 0 ? null : this.#timeOffset(found);
  }

  /** True if a truncation to `end` would leave the first entry of each kind. */
  beginsBefore(end: number): boolean {
    return this.floor(end - 1) !== null && (this.#times.count === 0 || this.#timeOffset(0) < end);
  }

  /**
   * Drops the entries of batches at or after `position`, whose offsets are `end` and larger. The largest
   * timestamp then lacks the batches after the last entry: the caller must note the batches from the returned
   * position on again.
   */
  truncate(position: number, end: number): number {
    while (this.#offsets.count > 0 && this.#position(this.#offsets.count - 1) >= position)
      this.#offsets.count--;
    while (this.#times.count > 0 && this.#timeOffset(this.#times.count - 1) >= end) this.#times.count--;
    this.#restoreMax();
    return this.#offsets.count === 0 ? 0 : this.#position(this.#offsets.count - 1);
  }

  #restoreMax(): void {
    const { count } = this.#times;
    this.maxTimestamp = count === 0 ? -1 : this.#timestamp(count - 1);
    this.maxTimestampOffset = count === 0 ? -1 : this.#timeOffset(count - 1);
  }

  #offset(entry: number): number {
    return this.#baseOffset + (readInt32(this.#offsets.bytes, entry * offsetEntryBytes) >>> 0);
  }

  #position(entry: number): number {
    return readInt32(this.#offsets.bytes, entry * offsetEntryBytes + 4) >>> 0;
  }

  #timestamp(entry: number): number {
    return readInt64(this.#times.bytes, entry * timeEntryBytes);
  }

  #timeOffset(entry: number): number {
    return this.#baseOffset + (readInt32(this.#times.bytes, entry * timeEntryBytes + 8) >>> 0);
  }
}

/**
 * Returns the last of `count` entries for which `matches` is true, or -1. The matching entries must come
 * first.
 */
export function findLastEntry(count: number, matches: (entry: number) => boolean): number {
  let low = 0;
  let high = count - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    if (matches(middle)) low = middle + 1;
    else high = middle - 1;
  }
  return high;
}

/** Fixed-size entries in a growing byte array. */
export class Entries {
  bytes: Uint8Array;
  count: number;
  readonly #size: number;

  constructor(size: number, bytes: Uint8Array = new Uint8Array(0)) {
    this.#size = size;
    this.bytes = bytes;
    this.count = bytes.length / size;
  }

  view(): Uint8Array {
    return this.bytes.subarray(0, this.count * this.#size);
  }

  /** Makes room for one more entry, and returns where it begins. */
  push(): number {
    const start = this.count++ * this.#size;
    if (start + this.#size > this.bytes.length) {
      const grown = new Uint8Array(Math.max(16 * this.#size, this.bytes.length * 2));
      grown.set(this.bytes);
      this.bytes = grown;
    }
    return start;
  }
}

/** Batches that a segment remembers for lookups without the index. */
const recentPositionsMax = 8;

/**
 * The positions of recently appended or read batches. Tailing and sequential readers find their position
 * here, without using the index or reading headers.
 */
export class RecentPositions {
  readonly #offsets = new Float64Array(recentPositionsMax).fill(-1);
  readonly #positions = new Float64Array(recentPositionsMax);
  #next = 0;

  /** A batch begins, or will begin, at `position`; the previous one ends at `offset` (exclusive). */
  note(offset: number, position: number): void {
    if (this.get(offset) >= 0) return;
    this.#offsets[this.#next] = offset;
    this.#positions[this.#next] = position;
    this.#next = (this.#next + 1) % recentPositionsMax;
  }

  /** -1 when it is not known. */
  get(offset: number): number {
    const slot = this.#offsets.indexOf(offset);
    return slot < 0 ? -1 : this.#positions[slot]!;
  }

  clear(): void {
    this.#offsets.fill(-1);
  }
}
