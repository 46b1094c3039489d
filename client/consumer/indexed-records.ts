// core: the records of a fetched batch as positions in its bytes. All of them are checked at once, but a
// record only becomes an object when it is read. Objects and views for records that wait in a queue would
// cost more time in the garbage collector than it takes to process them.
import { asBuffer } from "../../base/as-buffer.ts";
import { limits } from "../../base/limits.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import { batch as header } from "../../proto/batch/header.ts";
import { batchFacts, plainRecords, type ReadRecord } from "../../proto/batch/read.ts";
import { RecordCursor, type RecordHeader } from "../../proto/batch/record-cursor.ts";
import { ProtocolError } from "../../proto/errors.ts";

/** An array of records, or IndexedRecords. */
export interface RecordList<Item = ReadRecord> {
  readonly length: number;
  at(index: number): Item | undefined;
}

const noHeaders: readonly RecordHeader[] = [];
/** For each record: offset delta, timestamp delta, and the position and length of its key and its value. */
const fieldCount = 6;

type BufferClass = new (memory: ArrayBufferLike, byteOffset: number, length: number) => Buffer;
/** The class that `subarray` instantiates. Calling it directly takes less than half the time. */
const BufferView = (Buffer as unknown as { [Symbol.species]: BufferClass })[Symbol.species];

/** Makes views of a buffer. Positions are not checked against its end, so they must come from the index. */
export class Views {
  readonly #memory: ArrayBufferLike;
  readonly #start: number;

  constructor({ buffer, byteOffset }: Uint8Array) {
    this.#memory = buffer;
    this.#start = byteOffset;
  }

  /** Null for the length -1. */
  at(position: number, length: number): Buffer | null {
    return length < 0 ? null : new BufferView(this.#memory, this.#start + position, length);
  }
}

/** A record whose key and value are still part of its batch. A length of -1 stands for null. */
export class IndexedRecord implements ReadRecord {
  declare readonly offset: number;
  declare readonly timestamp: number;
  declare readonly headers: readonly RecordHeader[];
  declare readonly bytes: Buffer;
  declare readonly keyAt: number;
  declare readonly keyLength: number;
  declare readonly valueAt: number;
  declare readonly valueLength: number;
  declare private readonly views: Views;

  constructor(index: BatchIndex, number: number) {
    const { fields } = index;
    const at = number * fieldCount;
    this.offset = index.baseOffset + fields[at]!;
    this.timestamp = index.baseTimestamp + fields[at + 1]!;
    this.headers = index.headers?.[number] ?? noHeaders;
    this.bytes = index.bytes;
    this.keyAt = fields[at + 2]!;
    this.keyLength = fields[at + 3]!;
    this.valueAt = fields[at + 4]!;
    this.valueLength = fields[at + 5]!;
    this.views = index.views;
  }

  /** A new view for each call, like `value`. */
  get key(): Uint8Array | null {
    return this.views.at(this.keyAt, this.keyLength);
  }

  get value(): Uint8Array | null {
    return this.views.at(this.valueAt, this.valueLength);
  }
}

interface BatchIndex {
  /** The records, decompressed. */
  readonly bytes: Buffer;
  readonly views: Views;
  readonly baseOffset: number;
  readonly baseTimestamp: number;
  readonly fields: readonly number[];
  /** Null if no record has any. */
  readonly headers: readonly (readonly RecordHeader[] | undefined)[] | null;
}

export class IndexedRecords implements RecordList<IndexedRecord> {
  static readonly none = new IndexedRecords({
    bytes: Buffer.alloc(0),
    views: new Views(Buffer.alloc(0)),
    baseOffset: 0,
    baseTimestamp: 0,
    fields: [],
    headers: null,
  });

  readonly length: number;
  readonly #index: BatchIndex;

  private constructor(index: BatchIndex) {
    this.#index = index;
    this.length = index.fields.length / fieldCount;
  }

  /** The records of the whole batch at `at`. Accepts and refuses the same batches as `readRecords`. */
  static read(stored: Uint8Array, at: number, codecs: Codecs): IndexedRecords {
    const { baseOffset, recordCount: count, isLogAppendTime, maxTimestamp } = batchFacts(stored, at);
    const plain = plainRecords(stored, at, codecs);
    const bytes = asBuffer(plain);
    if (count < 0 || count > limits.recordsPerBatchMax) {
      const text = `the batch at ${at} declares ${count} records, of ${limits.recordsPerBatchMax} allowed`;
      throw new ProtocolError(text);
    }
    const cursor = new RecordCursor(bytes, 0, bytes.length);
    // The size limits the allocation if the count is wrong.
    const fields = new Array<number>(Math.min(count, bytes.length) * fieldCount);
    let headers: (readonly RecordHeader[])[] | null = null;
    for (let number = 0, to = 0; number < count; number++, to += fieldCount) {
      cursor.next();
      fields[to] = cursor.offsetDelta;
      fields[to + 1] = isLogAppendTime ? 0 : cursor.timestampDelta;
      fields[to + 2] = cursor.keyAt;
      fields[to + 3] = cursor.keyLength;
      fields[to + 4] = cursor.valueAt;
      fields[to + 5] = cursor.valueLength;
      if (cursor.headerCount === 0) continue;
      headers ??= [];
      headers[number] = cursor.headers();
    }
    if (!cursor.atEnd) throw new ProtocolError(`the batch at ${at} holds more than its ${count} records`);
    const baseTimestamp = isLogAppendTime ? maxTimestamp : header.baseTimestamp(stored, at);
    return new IndexedRecords({ bytes, views: new Views(bytes), baseOffset, baseTimestamp, fields, headers });
  }

  /** `index` counts from the first record. */
  at(index: number): IndexedRecord | undefined {
    return index >= 0 && index < this.length ? new IndexedRecord(this.#index, index) : undefined;
  }

  /** The size of all keys and values. */
  get payloadBytes(): number {
    const { fields } = this.#index;
    let bytes = 0;
    for (let at = 0; at < fields.length; at += fieldCount)
      bytes += Math.max(0, fields[at + 3]!) + Math.max(0, fields[at + 5]!);
    return bytes;
  }

  /** The records whose offsets are in [from, end). */
  within(from: number, end: number): IndexedRecords {
    const { baseOffset, fields: all, headers: allHeaders } = this.#index;
    if (this.length === 0) return this;
    if (baseOffset + all[0]! >= from && baseOffset + all[all.length - fieldCount]! < end) return this;
    const fields: number[] = [];
    const headers: (readonly RecordHeader[] | undefined)[] = [];
    for (let number = 0, at = 0; number < this.length; number++, at += fieldCount) {
      const offset = baseOffset + all[at]!;
      if (offset < from || offset >= end) continue;
      for (let field = 0; field < fieldCount; field++) fields.push(all[at + field]!);
      headers.push(allHeaders?.[number]);
    }
    return new IndexedRecords({ ...this.#index, fields, headers });
  }
}

/** The records as plain objects, for code that keeps them or reads them more than once. */
export function plainRecordsOf(list: RecordList): ReadRecord[] {
  const records: ReadRecord[] = [];
  for (let index = 0; index < list.length; index++) {
    const { offset, timestamp, key, value, headers } = list.at(index)!;
    records.push({ offset, timestamp, key, value, headers });
  }
  return records;
}
