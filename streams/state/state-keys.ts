// core: where the entries of an instance are on its disk.
//
//   00 | "instance"                                  JSON: application and instance
//   01 | store | 00 | int32 partition                JSON: how far the entries are (StoreProgress)
//   02 | store | 00 | int32 partition | entry          the entries
import type { StoreSpec } from "./store-spec.ts";

const kinds = { instance: 0, progress: 1, entries: 2 } as const;

export const instanceKey: Uint8Array = Buffer.concat([Buffer.of(kinds.instance), Buffer.from("instance")]);

/** What the entries of a store and a partition stand for. */
export interface StoreProgress {
  /** Of the changelog: changes before it are in the entries. */
  readonly offset: number;
  /** Entries whose time is before have expired. Null: none. */
  readonly expiredBefore: number | null;
  /** When the entries were last changed, by the clock. */
  readonly savedMs: number;
  /** Parts of the changelog, to delete those whose entries have expired. */
  readonly stretches: readonly Stretch[];
}

/** Changes from an offset on, with the latest time of their entries. */
export interface Stretch {
  readonly offset: number;
  readonly latestTime: number;
}

function placeOf(kind: number, store: string, partition: number): Buffer {
  const name = Buffer.from(store, "utf8");
  const bytes = Buffer.alloc(name.length + 6);
  bytes[0] = kind;
  bytes.set(name, 1);
  bytes.writeInt32BE(partition, name.length + 2);
  return bytes;
}

export function progressKey(store: StoreSpec, partition: number): Uint8Array {
  return placeOf(kinds.progress, store.name, partition);
}

/** All keys of progress, with the store and the partition of each. */
export const progressRange = [Buffer.of(kinds.progress), Buffer.of(kinds.progress + 1)] as const;

export function readProgressKey(key: Uint8Array): { readonly store: string; readonly partition: number } {
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.byteLength);
  return {
    store: bytes.toString("utf8", 1, bytes.length - 5),
    partition: bytes.readInt32BE(bytes.length - 4),
  };
}

/** What the keys of the entries begin with. */
export function entriesPrefix(store: StoreSpec, partition: number): Uint8Array {
  return placeOf(kinds.entries, store.name, partition);
}

export function withPrefix(prefix: Uint8Array, key: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(prefix.length + key.length);
  bytes.set(prefix);
  bytes.set(key, prefix.length);
  return bytes;
}

/** The first key after all that begin with the prefix. */
export function endOf(prefix: Uint8Array): Uint8Array {
  const bytes = Buffer.from(prefix);
  let at = bytes.length - 1;
  while (bytes[at] === 255) at--;
  bytes[at]!++;
  return bytes.subarray(0, at + 1);
}

/** Entries of windows that start before a time: they have the time first. */
export function expiredRange(prefix: Uint8Array, before: number): readonly [Uint8Array, Uint8Array] {
  const time = Buffer.alloc(8);
  time.writeBigInt64BE(BigInt(Math.max(0, Math.floor(before))));
  return [prefix, withPrefix(prefix, time)];
}

export function encodeJson(value: object): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

export function decodeJson<T>(bytes: Uint8Array | null): T | null {
  if (bytes === null) return null;
  return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("utf8"));
}
