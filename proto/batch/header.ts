// core: the 61-byte header of a record batch (magic 2), read and patched in place, without allocation.
//
//   0 baseOffset i64 | 8 batchLength i32 | 12 leaderEpoch i32 | 16 magic i8 | 17 crc u32 | 21 attributes i16
//   23 lastOffsetDelta i32 | 27 baseTimestamp i64 | 35 maxTimestamp i64 | 43 producerId i64
//   51 producerEpoch i16 | 53 baseSequence i32 | 57 recordCount i32 | 61 records
//
// The CRC covers everything from `attributes` on, so the base offset and the leader epoch can be patched
// without a new one. `at` is the index in `bytes` where the batch begins; callers have checked that the whole
// header is there.
//
// Source: https://kafka.apache.org/documentation/#recordbatch
import type { CompressionName } from "../../base/ports/codecs.ts";

/** By the number in the lowest three bits of the attributes. */
export const compressionNames: readonly CompressionName[] = ["none", "gzip", "snappy", "lz4", "zstd"];

export const batchHeaderBytes = 61;
/** Up to the end of the length field: a batch has batchLength + 12 bytes. */
export const batchOverheadBytes = 12;
export const crcCoversFrom = 21;

const two32 = 4_294_967_296;

export function readInt16(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16)) >> 16;
}

export function readInt32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

/** Exact up to 2^53, beyond that the nearest double. */
export function readInt64(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at) * two32 + (readInt32(bytes, at + 4) >>> 0);
}

export function writeInt16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 8;
  bytes[at + 1] = value;
}

export function writeInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

export function writeInt64(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / two32);
  writeInt32(bytes, at, high | 0);
  writeInt32(bytes, at + 4, (value - high * two32) | 0);
}

export const batch = {
  baseOffset: (bytes: Uint8Array, at: number): number => readInt64(bytes, at),
  /** Bytes of the whole batch, header included. */
  byteLength: (bytes: Uint8Array, at: number): number => readInt32(bytes, at + 8) + batchOverheadBytes,
  leaderEpoch: (bytes: Uint8Array, at: number): number => readInt32(bytes, at + 12),
  magic: (bytes: Uint8Array, at: number): number => (bytes[at + 16]! << 24) >> 24,
  crc: (bytes: Uint8Array, at: number): number => readInt32(bytes, at + 17) >>> 0,
  attributes: (bytes: Uint8Array, at: number): number => readInt16(bytes, at + 21),
  lastOffsetDelta: (bytes: Uint8Array, at: number): number => readInt32(bytes, at + 23),
  lastOffset: (bytes: Uint8Array, at: number): number => readInt64(bytes, at) + readInt32(bytes, at + 23),
  /** The last offset + 1. */
  nextOffset: (bytes: Uint8Array, at: number): number => readInt64(bytes, at) + readInt32(bytes, at + 23) + 1,
  baseTimestamp: (bytes: Uint8Array, at: number): number => readInt64(bytes, at + 27),
  maxTimestamp: (bytes: Uint8Array, at: number): number => readInt64(bytes, at + 35),
  producerId: (bytes: Uint8Array, at: number): number => readInt64(bytes, at + 43),
  producerEpoch: (bytes: Uint8Array, at: number): number => readInt16(bytes, at + 51),
  baseSequence: (bytes: Uint8Array, at: number): number => readInt32(bytes, at + 53),
  recordCount: (bytes: Uint8Array, at: number): number => readInt32(bytes, at + 57),
  /** An index in `compressionNames`. */
  compression: (bytes: Uint8Array, at: number): number => readInt16(bytes, at + 21) & 7,
  isLogAppendTime: (bytes: Uint8Array, at: number): boolean => (readInt16(bytes, at + 21) & 8) !== 0,
  isTransactional: (bytes: Uint8Array, at: number): boolean => (readInt16(bytes, at + 21) & 16) !== 0,
  isControl: (bytes: Uint8Array, at: number): boolean => (readInt16(bytes, at + 21) & 32) !== 0,
  /**
   * The base timestamp is the time until which compaction keeps tombstones and transaction markers (KIP-534).
   */
  hasDeleteHorizon: (bytes: Uint8Array, at: number): boolean => (readInt16(bytes, at + 21) & 64) !== 0,

  setBaseOffset: (bytes: Uint8Array, at: number, value: number): void => writeInt64(bytes, at, value),
  setLeaderEpoch: (bytes: Uint8Array, at: number, value: number): void => writeInt32(bytes, at + 12, value),
  setCrc: (bytes: Uint8Array, at: number, value: number): void => writeInt32(bytes, at + 17, value | 0),
  setAttributes: (bytes: Uint8Array, at: number, value: number): void => writeInt16(bytes, at + 21, value),
  setProducerId: (bytes: Uint8Array, at: number, value: number): void => writeInt64(bytes, at + 43, value),
  setMaxTimestamp: (bytes: Uint8Array, at: number, value: number): void => writeInt64(bytes, at + 35, value),
} as const;
