// core: the layout of a coordinator's topic, like __consumer_offsets: which partition an id belongs to, and
// how the key and the value of a record are packed into the one byte string that a journal carries.

import { readInt16, readInt32, readInt64, writeInt64 } from "../../../proto/batch/header.ts";

/** Java's `String.hashCode`, which Kafka uses to distribute groups and transactional ids. */
export function javaHash(text: string): number {
  let hash = 0;
  for (let index = 0; index < text.length; index++) hash = (Math.imul(hash, 31) + text.charCodeAt(index)) | 0;
  return hash;
}

/** The partition that coordinates a group or a transactional id. */
export function coordinatorPartition(id: string, partitionCount: number): number {
  const hash = javaHash(id);
  // The absolute value of the smallest int32 is not an int32. Kafka uses 0 instead.
  return (hash === -(2 ** 31) ? 0 : Math.abs(hash)) % partitionCount;
}

interface KeyAndValue {
  readonly key: Uint8Array;
  /** Null for a tombstone. */
  readonly value: Uint8Array | null;
}

/**
 * int32 length of the key | key | value. A tombstone has no value. Other values begin with their version, so
 * they are never empty.
 */
export function packRecord({ key, value }: KeyAndValue): Uint8Array {
  // Allocated from Node's buffer pool, because loading a partition creates millions of these short-lived
  // buffers.
  const bytes = Buffer.allocUnsafe(4 + key.length + (value?.length ?? 0));
  bytes[0] = key.length >>> 24;
  bytes[1] = key.length >>> 16;
  bytes[2] = key.length >>> 8;
  bytes[3] = key.length;
  bytes.set(key, 4);
  if (value !== null) bytes.set(value, 4 + key.length);
  return bytes;
}

/** Key and value are views into `bytes`. */
export function unpackRecord(bytes: Uint8Array): KeyAndValue {
  const valueStart = valueStartOf(bytes);
  return {
    key: bytes.subarray(4, valueStart),
    value: bytes.length === valueStart ? null : bytes.subarray(valueStart),
  };
}

/** Index of the first byte of the value in a packed record. */
export function valueStartOf(bytes: Uint8Array): number {
  return 4 + ((bytes[0]! << 24) | (bytes[1]! << 16) | (bytes[2]! << 8) | bytes[3]!);
}

// ---- Transactions ----

export interface ProducerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** The marker that ends a transaction in a partition, or the producer of a record that was written in one. */
export interface TransactionPart extends ProducerIdentity {
  /** Null if this describes a record and not a marker. */
  readonly marker: { readonly isCommit: boolean; readonly coordinatorEpoch: number } | null;
}

/** Takes the place of the key length. */
const transactionMark = 0xffff_ffff;
const transactionBytes = 19;

/**
 * int32 -1 | 0 record, 1 commit, 2 abort | producer id i64 | epoch i16 | coordinator epoch i32 | the record
 */
export function packInTransaction(part: TransactionPart, record?: Uint8Array): Uint8Array {
  const { producerId, producerEpoch, marker } = part;
  const bytes = Buffer.allocUnsafe(transactionBytes + (record?.length ?? 0));
  bytes.writeUInt32BE(transactionMark, 0);
  bytes[4] = marker === null ? 0 : marker.isCommit ? 1 : 2;
  writeInt64(bytes, 5, producerId);
  bytes.writeInt16BE(producerEpoch, 13);
  bytes.writeInt32BE(marker?.coordinatorEpoch ?? -1, 15);
  if (record !== undefined) bytes.set(record, transactionBytes);
  return bytes;
}

/** Null if the record was not written in a transaction. For a marker, `record` is empty. */
export function unpackTransaction(
  bytes: Uint8Array,
): { readonly part: TransactionPart; readonly record: Uint8Array } | null {
  if (bytes[0] !== 0xff) return null;
  const kind = bytes[4]!;
  const marker = kind === 0 ? null : { isCommit: kind === 1, coordinatorEpoch: readInt32(bytes, 15) };
  const part = { producerId: readInt64(bytes, 5), producerEpoch: readInt16(bytes, 13), marker };
  return { part, record: bytes.subarray(transactionBytes) };
}
