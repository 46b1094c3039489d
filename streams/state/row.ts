// core: a row of a store, and its bytes in a changelog and on disk.
//
//   kind       key in the changelog                       time, by which rows expire
//   table      key                                        none
//   windows    key | int64 start of the window | int32 0  start
//   records    key | int64 timestamp | int32 number       timestamp
//   sessions   key | int64 end | int64 start              end
//
// A changelog of a table has the plain values, with the timestamps of the rows, so that other programs can
// read it. Everything else has an int64 timestamp before the value. On disk all rows have it, and the time
// stands before the key, so that expired rows are next to each other.
import type { StoreSpec } from "./store-spec.ts";

export class Row {
  readonly key: unknown;
  readonly from: number;
  /** End of a session, number of a record; else 0. */
  readonly to: number;
  /** Null: there is no row. */
  value: unknown = null;
  timestamp = -1;
  /** Since the last commit. */
  isChanged = false;
  /** The value that the following steps know, while its change is held back. */
  known: unknown;
  isHeld = false;
  /** Orders the changes that are held back. */
  heldNumber = 0;

  constructor(key: unknown, from = 0, to = 0) {
    this.key = copyIfBytes(key);
    this.from = from;
    this.to = to;
  }
}

/**
 * For a key or value that is kept: bytes may be in a buffer that the program reuses, or be a part of what was
 * read together, which would stay in memory with them.
 */
export function copyIfBytes(value: unknown): unknown {
  // The `slice` of a Buffer does not copy.
  return value instanceof Uint8Array ? Uint8Array.prototype.slice.call(value) : value;
}

/** The time by which a row expires. Those of tables do not. */
export function timeOf({ kind }: StoreSpec, { from, to }: Row): number {
  if (kind === "table") return Number.POSITIVE_INFINITY;
  return kind === "sessions" ? to : from;
}

/** The time of a row, and what stands behind it, in bytes. */
const suffixBytes = { table: 0, windows: 12, records: 12, sessions: 16 } as const;

/** Throws what the codec throws, and if the key is null. */
export function encodeRowKey(spec: StoreSpec, row: Pick<Row, "key" | "from" | "to">): Uint8Array {
  const key = spec.key.encode(row.key);
  if (key === null) throw new Error(`the store ${spec.name} has no row without a key`);
  const suffix = suffixBytes[spec.kind];
  if (suffix === 0) return key;
  const bytes = Buffer.allocUnsafe(key.length + suffix);
  bytes.set(key);
  if (spec.kind === "sessions") {
    bytes.writeBigInt64BE(BigInt(row.to), key.length);
    bytes.writeBigInt64BE(BigInt(row.from), key.length + 8);
  } else {
    bytes.writeBigInt64BE(BigInt(row.from), key.length);
    bytes.writeInt32BE(row.to, key.length + 8);
  }
  return bytes;
}

export function decodeRowKey(spec: StoreSpec, given: Uint8Array): Row {
  const suffix = suffixBytes[spec.kind];
  const bytes = asBuffer(given);
  const at = bytes.length - suffix;
  if (at < 0) throw new Error(`a row of ${spec.name} has a key of ${bytes.length} bytes only`);
  const key = spec.key.decode(bytes.subarray(0, at));
  if (suffix === 0) return new Row(key);
  const time = Number(bytes.readBigInt64BE(at));
  if (spec.kind === "sessions") return new Row(key, Number(bytes.readBigInt64BE(at + 8)), time);
  return new Row(key, time, bytes.readInt32BE(at + 8));
}

/** The time by which the row expires. */
export function timeOfRowKey(spec: StoreSpec, key: Uint8Array): number {
  const suffix = suffixBytes[spec.kind];
  return suffix === 0 ? 0 : Number(asBuffer(key).readBigInt64BE(key.length - suffix));
}

/** From the key in the changelog to the one on disk. */
export function diskKeyOf(spec: StoreSpec, key: Uint8Array): Uint8Array {
  const suffix = suffixBytes[spec.kind];
  if (suffix === 0) return key;
  const at = key.length - suffix;
  const bytes = Buffer.allocUnsafe(key.length);
  bytes.set(key.subarray(at));
  bytes.set(key.subarray(0, at), suffix);
  return bytes;
}

export function rowKeyOfDisk(spec: StoreSpec, key: Uint8Array): Uint8Array {
  const suffix = suffixBytes[spec.kind];
  if (suffix === 0) return key;
  const bytes = Buffer.allocUnsafe(key.length);
  bytes.set(key.subarray(suffix));
  bytes.set(key.subarray(0, suffix), key.length - suffix);
  return bytes;
}

/** The value as it is on disk: with its timestamp. */
export function withTimestamp(timestamp: number, value: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(8 + value.length);
  bytes.writeBigInt64BE(BigInt(timestamp));
  bytes.set(value, 8);
  return bytes;
}

/** Reads what `withTimestamp` has written into a row. */
export function readValue(spec: StoreSpec, row: Row, given: Uint8Array): void {
  const bytes = asBuffer(given);
  row.timestamp = Number(bytes.readBigInt64BE(0));
  row.value = spec.value.decode(bytes.subarray(8));
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
