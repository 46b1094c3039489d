// core: an entry of a store, and its bytes in a changelog and on disk.
//
//   kind       key in the changelog                       time, by which entries expire
//   table      key                                        none
//   windows    key | int64 start of the window | int32 0  start
//   records    key | int64 timestamp | int32 number       timestamp
//   sessions   key | int64 end | int64 start              end
//
// A changelog of a table has the plain values, with the timestamps of the entries, so that other programs can
// read it. Everything else has an int64 timestamp before the value. On disk all entries have it, and the time
// stands before the key, so that expired entries are next to each other.
import type { StoreSpec } from "./store-spec.ts";

export class Entry {
  readonly key: unknown;
  readonly from: number;
  /** End of a session, number of a record; else 0. */
  readonly to: number;
  /** Null: there is no entry. */
  value: unknown = null;
  timestamp = -1;
  /** Since the last commit. */
  isChanged = false;
  /** The value that the following operators know, while its change is held back. */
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

/** The time by which an entry expires. Those of tables do not. */
export function timeOf({ kind }: StoreSpec, { from, to }: Entry): number {
  if (kind === "table") return Number.POSITIVE_INFINITY;
  return kind === "sessions" ? to : from;
}

/** The time of an entry, and what stands behind it, in bytes. */
const suffixBytes = { table: 0, windows: 12, records: 12, sessions: 16 } as const;

/** Throws what the codec throws, and if the key is null. */
export function encodeEntryKey(spec: StoreSpec, entry: Pick<Entry, "key" | "from" | "to">): Uint8Array {
  const key = spec.key.encode(entry.key);
  if (key === null) throw new Error(`the store ${spec.name} has no entry without a key`);
  const suffix = suffixBytes[spec.kind];
  if (suffix === 0) return key;
  const bytes = Buffer.allocUnsafe(key.length + suffix);
  bytes.set(key);
  if (spec.kind === "sessions") {
    bytes.writeBigInt64BE(BigInt(entry.to), key.length);
    bytes.writeBigInt64BE(BigInt(entry.from), key.length + 8);
  } else {
    bytes.writeBigInt64BE(BigInt(entry.from), key.length);
    bytes.writeInt32BE(entry.to, key.length + 8);
  }
  return bytes;
}

export function decodeEntryKey(spec: StoreSpec, given: Uint8Array): Entry {
  const suffix = suffixBytes[spec.kind];
  const bytes = asBuffer(given);
  const at = bytes.length - suffix;
  if (at < 0) throw new Error(`an entry of ${spec.name} has a key of ${bytes.length} bytes only`);
  const key = spec.key.decode(bytes.subarray(0, at));
  if (suffix === 0) return new Entry(key);
  const time = Number(bytes.readBigInt64BE(at));
  if (spec.kind === "sessions") return new Entry(key, Number(bytes.readBigInt64BE(at + 8)), time);
  return new Entry(key, time, bytes.readInt32BE(at + 8));
}

/** The time by which the entry expires. */
export function timeOfEntryKey(spec: StoreSpec, key: Uint8Array): number {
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

export function entryKeyOfDisk(spec: StoreSpec, key: Uint8Array): Uint8Array {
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

/** Reads what `withTimestamp` has written into an entry. */
export function readValue(spec: StoreSpec, entry: Entry, given: Uint8Array): void {
  const bytes = asBuffer(given);
  entry.timestamp = Number(bytes.readBigInt64BE(0));
  entry.value = spec.value.decode(bytes.subarray(8));
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
