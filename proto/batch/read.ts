// core: reads batches and their records. Keys, values and headers are views: of the given bytes for
// uncompressed batches, of a new buffer for compressed ones.
import { limits } from "../../base/limits.ts";
import type { Codecs, CompressionName } from "../../base/ports/codecs.ts";
import { BrokerError, ProtocolError } from "../errors.ts";
import { batch, batchHeaderBytes, compressionNames } from "./header.ts";
import { RecordCursor, type RecordHeader } from "./record-cursor.ts";
import { verifyCrc, walkBatches } from "./walk.ts";

export interface ReadRecord {
  readonly offset: number;
  /** Milliseconds since 1970. With log append time all records of a batch have the same. */
  readonly timestamp: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

interface BatchFacts {
  readonly baseOffset: number;
  readonly lastOffset: number;
  /** The last offset + 1: where to continue reading. */
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  readonly maxTimestamp: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
  readonly compression: CompressionName;
  readonly isLogAppendTime: boolean;
  readonly isTransactional: boolean;
  readonly isControl: boolean;
  /** Size of the batch as stored. */
  readonly byteLength: number;
}

export interface ReadBatch extends BatchFacts {
  readonly records: readonly ReadRecord[];
}

function checkMagic(bytes: Uint8Array, at: number): void {
  const magic = batch.magic(bytes, at);
  if (magic !== 2) {
    throw new BrokerError("UNSUPPORTED_FOR_MESSAGE_FORMAT", `the batch at ${at} has magic ${magic}, not 2`);
  }
}

/** The header of the whole batch at `at`. */
export function batchFacts(bytes: Uint8Array, at: number): BatchFacts {
  checkMagic(bytes, at);
  return {
    baseOffset: batch.baseOffset(bytes, at),
    lastOffset: batch.lastOffset(bytes, at),
    nextOffset: batch.nextOffset(bytes, at),
    leaderEpoch: batch.leaderEpoch(bytes, at),
    maxTimestamp: batch.maxTimestamp(bytes, at),
    producerId: batch.producerId(bytes, at),
    producerEpoch: batch.producerEpoch(bytes, at),
    baseSequence: batch.baseSequence(bytes, at),
    recordCount: batch.recordCount(bytes, at),
    compression: compressionOf(bytes, at),
    isLogAppendTime: batch.isLogAppendTime(bytes, at),
    isTransactional: batch.isTransactional(bytes, at),
    isControl: batch.isControl(bytes, at),
    byteLength: batch.byteLength(bytes, at),
  };
}

/**
 * The records of the whole batch at `at`. Throws ProtocolError, or BrokerError when they cannot be
 * decompressed.
 */
export function readRecords(bytes: Uint8Array, at: number, codecs: Codecs): ReadRecord[] {
  checkMagic(bytes, at);
  const plain = plainRecords(bytes, at, codecs);
  const cursor = new RecordCursor(plain, 0, plain.length);
  const baseOffset = batch.baseOffset(bytes, at);
  const baseTimestamp = batch.baseTimestamp(bytes, at);
  const appendTime = batch.isLogAppendTime(bytes, at) ? batch.maxTimestamp(bytes, at) : null;
  const count = batch.recordCount(bytes, at);
  if (count < 0 || count > limits.recordsPerBatchMax) {
    throw new ProtocolError(
      `the batch at ${at} declares ${count} records, of ${limits.recordsPerBatchMax} allowed`,
    );
  }
  const records: ReadRecord[] = [];
  for (let index = 0; index < count; index += 1) {
    cursor.next();
    records.push({
      offset: baseOffset + cursor.offsetDelta,
      timestamp: appendTime ?? baseTimestamp + cursor.timestampDelta,
      key: cursor.key(),
      value: cursor.value(),
      headers: cursor.headers(),
    });
  }
  if (!cursor.atEnd) throw new ProtocolError(`the batch at ${at} holds more than its ${count} records`);
  return records;
}

/** Like `readRecords`, without keys, values and headers: one batch can hold millions of those. */
export function* readTimestamps(
  bytes: Uint8Array,
  at: number,
  codecs: Codecs,
): Generator<Pick<ReadRecord, "offset" | "timestamp">> {
  checkMagic(bytes, at);
  const plain = plainRecords(bytes, at, codecs);
  const cursor = new RecordCursor(plain, 0, plain.length);
  const baseOffset = batch.baseOffset(bytes, at);
  const baseTimestamp = batch.baseTimestamp(bytes, at);
  const appendTime = batch.isLogAppendTime(bytes, at) ? batch.maxTimestamp(bytes, at) : null;
  for (let left = batch.recordCount(bytes, at); left > 0; left -= 1) {
    cursor.next();
    yield {
      offset: baseOffset + cursor.offsetDelta,
      timestamp: appendTime ?? baseTimestamp + cursor.timestampDelta,
    };
  }
}

/**
 * The whole batches in `bytes`. Each is read when the generator reaches it. A batch that is cut off at the
 * end, as in a fetch response, is left out. Throws BrokerError CORRUPT_MESSAGE when a checksum is wrong.
 */
export function* readBatches(bytes: Uint8Array, codecs: Codecs): Generator<ReadBatch, void, undefined> {
  for (const { at } of walkBatches(bytes)) {
    checkBatch(bytes, at, codecs);
    yield { ...batchFacts(bytes, at), records: readRecords(bytes, at, codecs) };
  }
}

/** Throws BrokerError if the whole batch at `at` has an older format or a wrong checksum. */
export function checkBatch(bytes: Uint8Array, at: number, codecs: Codecs): void {
  checkMagic(bytes, at);
  if (verifyCrc(bytes, at, codecs)) return;
  const text = `the batch of offset ${batch.baseOffset(bytes, at)} has a wrong checksum`;
  throw new BrokerError("CORRUPT_MESSAGE", text);
}

/** Throws BrokerError UNSUPPORTED_COMPRESSION_TYPE for the numbers 5 to 7. */
export function compressionOf(bytes: Uint8Array, at: number): CompressionName {
  const id = batch.compression(bytes, at);
  const name = compressionNames[id];
  if (name !== undefined) return name;
  throw new BrokerError("UNSUPPORTED_COMPRESSION_TYPE", `compression ${id} is unknown; 0 to 4 are known`);
}

/**
 * The decompressed records of a whole batch: a view of `bytes` when they are not compressed, else a new
 * buffer. Throws BrokerError CORRUPT_MESSAGE when they cannot be decompressed or are larger than the limit.
 * With `isBorrowed`, the buffer is valid only until the next call.
 */
export function plainRecords(bytes: Uint8Array, at: number, codecs: Codecs, isBorrowed = false): Uint8Array {
  const stored = bytes.subarray(at + batchHeaderBytes, at + batch.byteLength(bytes, at));
  const name = compressionOf(bytes, at);
  if (name === "none") return stored;
  try {
    return codecs.decompress(name, stored, limits.batchDecompressedBytesMax, isBorrowed);
  } catch (error) {
    throw new BrokerError("CORRUPT_MESSAGE", `the ${name} records of the batch: ${(error as Error).message}`);
  }
}

/** Compares keys, values and headers. */
export function haveSameContent(one: ReadRecord, other: ReadRecord): boolean {
  const [left, right] = [one, other].map(({ key, value, headers }) => [
    key,
    value,
    ...headers.flatMap((header) => [header.key, header.value]),
  ]);
  const isEqual = (part: unknown, at: number): boolean => {
    const same = right![at];
    return part instanceof Uint8Array && same instanceof Uint8Array
      ? Buffer.compare(part, same) === 0
      : part === same;
  };
  return left!.length === right!.length && left!.every(isEqual);
}
