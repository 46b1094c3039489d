// core: builds a record batch (magic 2) from records. It computes the size first and then writes the batch
// once, into a buffer that belongs to the caller.
import { assert } from "../../base/assert.ts";
import type { Codecs, CompressionName } from "../../base/ports/codecs.ts";
import { ByteSpan, type RecordPart } from "./byte-span.ts";
import {
  batch,
  batchHeaderBytes,
  batchOverheadBytes,
  compressionNames,
  crcCoversFrom,
  writeInt16,
  writeInt32,
  writeInt64,
} from "./header.ts";
import type { RecordHeader } from "./record-cursor.ts";

export interface RecordToWrite {
  readonly key: RecordPart;
  readonly value: RecordPart;
  /** Milliseconds since 1970. */
  readonly timestamp: number;
  readonly headers?: readonly RecordHeader[];
  /** Offset minus the batch's base offset; by default the index of the record. Compaction leaves gaps. */
  readonly offsetDelta?: number;
}

interface BatchFields {
  readonly codecs: Codecs;
  readonly compression?: CompressionName;
  /** 0 by default; the leader sets it. */
  readonly baseOffset?: number;
  /** -1 by default; the leader sets it. */
  readonly leaderEpoch?: number;
  /** -1 by default: the producer is not idempotent. */
  readonly producerId?: number;
  readonly producerEpoch?: number;
  readonly baseSequence?: number;
  readonly isTransactional?: boolean;
  readonly isControl?: boolean;
  /** With "logAppendTime" all records have the largest timestamp of the batch. */
  readonly timestampType?: "createTime" | "logAppendTime";
}

export interface BatchToBuild extends BatchFields {
  /** At least one. */
  readonly records: readonly RecordToWrite[];
}

const two32 = 4_294_967_296;

function zigzagWide(value: number): number {
  return value >= 0 ? value * 2 : -value * 2 - 1;
}

/**
 * Size of a whole number as a zig-zag varint. Exact up to 2^53; bit operations are faster but end at 32 bits.
 */
export function varintBytes(value: number): number {
  if ((value | 0) === value) {
    const raw = ((value << 1) ^ (value >> 31)) >>> 0;
    if (raw < 0x80) return 1;
    if (raw < 0x4000) return 2;
    if (raw < 0x20_0000) return 3;
    return raw < 0x1000_0000 ? 4 : 5;
  }
  let left = zigzagWide(value);
  let bytes = 1;
  for (; left >= 128; left = Math.floor(left / 128)) bytes += 1;
  return bytes;
}

/**
 * Writes a whole number as a zig-zag varint. Returns the index after it. RecordCursor reads these varints.
 */
export function writeVarint(into: Uint8Array, at: number, value: number): number {
  let next = at;
  let raw: number;
  if ((value | 0) === value) raw = ((value << 1) ^ (value >> 31)) >>> 0;
  else {
    let wide = zigzagWide(value);
    while (wide >= two32) {
      into[next++] = (wide % 128) | 0x80;
      wide = Math.floor(wide / 128);
    }
    raw = wide >>> 0;
  }
  while (raw > 127) {
    into[next++] = (raw & 0x7f) | 0x80;
    raw >>>= 7;
  }
  into[next++] = raw;
  return next;
}

function headerBytesOf(headers: readonly RecordHeader[] | undefined): number {
  if (headers === undefined || headers.length === 0) return 1;
  let bytes = varintBytes(headers.length);
  for (const { key, value } of headers) {
    const keyBytes = Buffer.byteLength(key, "utf8");
    bytes += varintBytes(keyBytes) + keyBytes;
    bytes += value === null ? 1 : varintBytes(value.length) + value.length;
  }
  return bytes;
}

function partBytes(part: RecordPart): number {
  return part === null ? 1 : varintBytes(part.length) + part.length;
}

/** Size of a record without its length field. */
function bodyBytes(record: RecordToWrite, baseTimestamp: number, offsetDelta: number): number {
  return (
    1 +
    varintBytes(record.timestamp - baseTimestamp) +
    varintBytes(offsetDelta) +
    partBytes(record.key) +
    partBytes(record.value) +
    headerBytesOf(record.headers)
  );
}

/** What a record adds to the size of an uncompressed batch. */
export function recordBytes(record: RecordToWrite, baseTimestamp: number, offsetDelta: number): number {
  const bytes = bodyBytes(record, baseTimestamp, offsetDelta);
  return varintBytes(bytes) + bytes;
}

function writePart(into: Buffer, at: number, part: RecordPart): number {
  if (part === null) return writeVarint(into, at, -1);
  const from = writeVarint(into, at, part.length);
  if (part instanceof ByteSpan) part.copyTo(into, from);
  else into.set(part, from);
  return from + part.length;
}

/** `length`: its `bodyBytes`. Returns the index after the record. */
function writeRecord(
  into: Buffer,
  start: number,
  record: RecordToWrite,
  length: number,
  baseTimestamp: number,
  offsetDelta: number,
): number {
  let at = writeVarint(into, start, length);
  into[at++] = 0;
  at = writeVarint(into, at, record.timestamp - baseTimestamp);
  at = writeVarint(into, at, offsetDelta);
  at = writePart(into, at, record.key);
  at = writePart(into, at, record.value);
  const { headers } = record;
  if (headers === undefined || headers.length === 0) return writeVarint(into, at, 0);
  at = writeVarint(into, at, headers.length);
  for (const { key, value } of headers) {
    const keyBytes = Buffer.byteLength(key, "utf8");
    at = writeVarint(into, at, keyBytes);
    at += into.write(key, at, keyBytes, "utf8");
    at = writePart(into, at, value);
  }
  return at;
}

function checkRecords(records: readonly RecordToWrite[]): void {
  assert(records.length > 0, "a batch needs at least one record");
  let last = -1;
  for (let index = 0; index < records.length; index += 1) {
    const { timestamp, offsetDelta = index } = records[index]!;
    assert(Number.isSafeInteger(timestamp), `record ${index}: timestamp ${timestamp} is not an integer`);
    assert(offsetDelta > last, `record ${index}: offset delta ${offsetDelta} does not follow ${last}`);
    last = offsetDelta;
  }
}

interface RecordsFacts {
  readonly count: number;
  readonly lastOffsetDelta: number;
  readonly baseTimestamp: number;
  readonly maxTimestamp: number;
}

function writeHeader(bytes: Buffer, given: BatchFields, facts: RecordsFacts): void {
  const attributes =
    compressionNames.indexOf(given.compression ?? "none") |
    (given.timestampType === "logAppendTime" ? 8 : 0) |
    (given.isTransactional ? 16 : 0) |
    (given.isControl ? 32 : 0);
  writeInt64(bytes, 0, given.baseOffset ?? 0);
  writeInt32(bytes, 8, bytes.length - batchOverheadBytes);
  writeInt32(bytes, 12, given.leaderEpoch ?? -1);
  bytes[16] = 2;
  writeInt16(bytes, 21, attributes);
  writeInt32(bytes, 23, facts.lastOffsetDelta);
  writeInt64(bytes, 27, facts.baseTimestamp);
  writeInt64(bytes, 35, facts.maxTimestamp);
  writeInt64(bytes, 43, given.producerId ?? -1);
  writeInt16(bytes, 51, given.producerEpoch ?? -1);
  writeInt32(bytes, 53, given.baseSequence ?? -1);
  writeInt32(bytes, 57, facts.count);
  batch.setCrc(bytes, 0, given.codecs.crc32c(bytes.subarray(crcCoversFrom)));
}

/** A whole batch in a fresh buffer. */
export function buildBatch(given: BatchToBuild): Uint8Array {
  const { records } = given;
  checkRecords(records);
  const baseTimestamp = records[0]!.timestamp;
  let recordsBytes = 0;
  for (let index = 0; index < records.length; index += 1) {
    const record = records[index]!;
    recordsBytes += recordBytes(record, baseTimestamp, record.offsetDelta ?? index);
  }
  const writer = new BatchWriter(batchHeaderBytes + recordsBytes);
  for (const record of records) writer.add(record, Number.POSITIVE_INFINITY);
  return writer.finish(given);
}

/** Builds a batch record by record. */
export class BatchWriter {
  /** The first part is for the header. */
  #bytes: Buffer;
  #end = batchHeaderBytes;
  #count = 0;
  #lastOffsetDelta = -1;
  #baseTimestamp = 0;
  #maxTimestamp = 0;

  constructor(firstBytes: number) {
    this.#bytes = Buffer.allocUnsafe(Math.max(batchHeaderBytes, firstBytes));
  }

  get count(): number {
    return this.#count;
  }

  /** Before compression, with the header. */
  get byteLength(): number {
    return this.#end;
  }

  /** False: the batch would have more than `bytesMax` bytes. Copies the record. */
  add(record: RecordToWrite, bytesMax: number): boolean {
    const { timestamp, offsetDelta = this.#count } = record;
    const baseTimestamp = this.#count === 0 ? timestamp : this.#baseTimestamp;
    const length = bodyBytes(record, baseTimestamp, offsetDelta);
    const end = this.#end + varintBytes(length) + length;
    if (end > bytesMax) return false;
    if (end > this.#bytes.length) this.#grow(end);
    const at = writeRecord(this.#bytes, this.#end, record, length, baseTimestamp, offsetDelta);
    assert(at === end, `a record of ${end - this.#end} bytes took ${at - this.#end}`);
    this.#end = end;
    this.#count += 1;
    this.#lastOffsetDelta = offsetDelta;
    this.#baseTimestamp = baseTimestamp;
    if (this.#count === 1 || timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp;
    return true;
  }

  #grow(end: number): void {
    const bytes = Buffer.allocUnsafe(Math.max(end, this.#bytes.length * 2));
    bytes.set(this.#bytes.subarray(0, this.#end));
    this.#bytes = bytes;
  }

  /** The whole batch. The writer must not be used any further. */
  finish(fields: BatchFields): Uint8Array {
    const { codecs, compression = "none" } = fields;
    let bytes = this.#bytes.subarray(0, this.#end);
    if (compression !== "none") {
      const packed = codecs.compress(compression, bytes.subarray(batchHeaderBytes));
      bytes = Buffer.allocUnsafe(batchHeaderBytes + packed.length);
      bytes.set(packed, batchHeaderBytes);
    }
    writeHeader(bytes, fields, {
      count: this.#count,
      lastOffsetDelta: this.#lastOffsetDelta,
      baseTimestamp: this.#baseTimestamp,
      maxTimestamp: this.#maxTimestamp,
    });
    return bytes;
  }
}

/** Ends a gap. It takes one offset, so that a follower whose log ends anywhere in the gap can append it. */
export function emptyBatch(codecs: Codecs, offset: number, leaderEpoch: number): Uint8Array {
  const bytes = new Uint8Array(batchHeaderBytes);
  batch.setBaseOffset(bytes, 0, offset);
  writeInt32(bytes, 8, batchHeaderBytes - 12);
  batch.setLeaderEpoch(bytes, 0, leaderEpoch);
  bytes[16] = 2;
  // No timestamps, producer or sequence.
  bytes.fill(0xff, 27, 57);
  batch.setCrc(bytes, 0, codecs.crc32c(bytes.subarray(crcCoversFrom)));
  return bytes;
}
