// core: removes records from a batch, for compaction. Base and last offset, sequence, producer, epochs and
// flags stay as they are. The other records keep their offsets and timestamps, so there are gaps between
// offsets.
//
// Source: Kafka's MemoryRecords.filterTo and DefaultRecordBatch.writeEmptyHeader; KIP-534 (bit 6 of the
// attributes: the delete horizon is stored in place of the base timestamp)
import { limits } from "../../base/limits.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import { ProtocolError } from "../errors.ts";
import { varintBytes, writeVarint } from "./build.ts";
import { batch, batchHeaderBytes, batchOverheadBytes, writeInt16, writeInt32, writeInt64 } from "./header.ts";
import { compressionOf, plainRecords } from "./read.ts";
import { RecordCursor } from "./record-cursor.ts";
import { renewCrc } from "./walk.ts";

const compressionBits = 7;
const horizonBit = 64;
const baseTimestampAt = 27;
const recordCountAt = 57;

/** A record that stays, as indexes in the decompressed records. */
interface Kept {
  readonly start: number;
  readonly end: number;
  readonly afterTimestampAt: number;
  readonly timestamp: number;
}

/** Filters the records of one batch: `run` chooses the records, `result` builds the new batch. */
export class BatchFilter {
  readonly #bytes: Uint8Array;
  readonly #at: number;
  readonly #codecs: Codecs;
  readonly #plain: Uint8Array;
  readonly #kept: Kept[] = [];
  readonly recordCount: number;

  /** Throws ProtocolError, or BrokerError when the records cannot be decompressed. */
  constructor(bytes: Uint8Array, at: number, codecs: Codecs) {
    this.#bytes = bytes;
    this.#at = at;
    this.#codecs = codecs;
    this.recordCount = batch.recordCount(bytes, at);
    if (this.recordCount < 0 || this.recordCount > limits.recordsPerBatchMax)
      throw new ProtocolError(`a batch declares ${this.recordCount} records`);
    this.#plain = plainRecords(bytes, at, codecs);
  }

  get keptCount(): number {
    return this.#kept.length;
  }

  /** Visits all records once. `keeps` decides on the record at the cursor. */
  run(keeps: (record: RecordCursor, offset: number) => boolean): void {
    const cursor = new RecordCursor(this.#plain, 0, this.#plain.length);
    const baseOffset = batch.baseOffset(this.#bytes, this.#at);
    const baseTimestamp = batch.baseTimestamp(this.#bytes, this.#at);
    for (let left = this.recordCount; left > 0; left--) {
      cursor.next();
      if (!keeps(cursor, baseOffset + cursor.offsetDelta)) continue;
      const { recordAt: start, recordEnd: end, afterTimestampAt } = cursor;
      const timestamp = baseTimestamp + cursor.timestampDelta;
      this.#kept.push({ start, end, afterTimestampAt, timestamp });
    }
    if (!cursor.atEnd) throw new ProtocolError(`a batch holds more than its ${this.recordCount} records`);
  }

  /**
   * The batch with the records that were kept, at least one. `horizonMs`: a new delete horizon, or null to
   * keep the old one. Returns a view of the old batch if nothing changes.
   */
  result(horizonMs: number | null): Uint8Array {
    const from = this.#bytes.subarray(this.#at, this.#at + batch.byteLength(this.#bytes, this.#at));
    if (horizonMs === null && this.#kept.length === this.recordCount) return from;
    const plain = horizonMs === null ? this.#slices() : this.#restamped(horizonMs);
    const name = compressionOf(from, 0);
    const packed = name === "none" ? plain : this.#codecs.compress(name, plain);
    const to = new Uint8Array(batchHeaderBytes + packed.length);
    to.set(from.subarray(0, batchHeaderBytes));
    to.set(packed, batchHeaderBytes);
    writeInt32(to, 8, to.length - batchOverheadBytes);
    writeInt32(to, recordCountAt, this.#kept.length);
    // With log append time the largest timestamp is the time of all records.
    if (!batch.isLogAppendTime(from, 0)) batch.setMaxTimestamp(to, 0, this.#latest());
    if (horizonMs !== null) {
      batch.setAttributes(to, 0, batch.attributes(to, 0) | horizonBit);
      writeInt64(to, baseTimestampAt, horizonMs);
    }
    renewCrc(to, 0, this.#codecs);
    return to;
  }

  #latest(): number {
    return this.#kept.reduce((latest, { timestamp }) => Math.max(latest, timestamp), -1);
  }

  #slices(): Uint8Array {
    const length = this.#kept.reduce((sum, { start, end }) => sum + end - start, 0);
    const plain = new Uint8Array(length);
    let at = 0;
    for (const { start, end } of this.#kept) {
      plain.set(this.#plain.subarray(start, end), at);
      at += end - start;
    }
    return plain;
  }

  /** The records with timestamps relative to another base timestamp. */
  #restamped(baseTimestamp: number): Uint8Array {
    const bodyBytes = ({ end, afterTimestampAt, timestamp }: Kept): number =>
      1 + varintBytes(timestamp - baseTimestamp) + end - afterTimestampAt;
    let length = 0;
    for (const one of this.#kept) length += varintBytes(bodyBytes(one)) + bodyBytes(one);
    const plain = new Uint8Array(length);
    let at = 0;
    for (const one of this.#kept) {
      at = writeVarint(plain, at, bodyBytes(one));
      plain[at++] = 0;
      at = writeVarint(plain, at, one.timestamp - baseTimestamp);
      plain.set(this.#plain.subarray(one.afterTimestampAt, one.end), at);
      at += one.end - one.afterTimestampAt;
    }
    return plain;
  }
}

/**
 * A batch without records that has the offsets, sequence, producer and largest timestamp of the batch at
 * `at`.
 */
export function emptiedBatch(bytes: Uint8Array, at: number, codecs: Codecs): Uint8Array {
  const to = new Uint8Array(batchHeaderBytes);
  to.set(bytes.subarray(at, at + batchHeaderBytes));
  writeInt32(to, 8, to.length - batchOverheadBytes);
  writeInt16(to, 21, batch.attributes(to, 0) & ~(compressionBits | horizonBit));
  writeInt64(to, baseTimestampAt, -1);
  writeInt32(to, recordCountAt, 0);
  renewCrc(to, 0, codecs);
  return to;
}
