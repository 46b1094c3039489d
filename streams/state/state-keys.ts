// core: the layout of keys in a state folder.
//
//   00 | "instance"                              JSON: application id and instance id
//   01 | name | 00 | int32 partition             JSON: StoreProgress
//   02 | name | 00 | int32 partition | entry     an entry of a store
//   03 | name | 00 | int32 partition | key       scratch space while a table is seeded or a store repaired
//   04 | name | 00 | int32 partition             JSON: the registered schemas that the entries use
import { asBuffer } from "../../base/as-buffer.ts";
import type { StoreSpec } from "./store-spec.ts";

const kinds = { instance: 0, progress: 1, entries: 2, seed: 3, schemas: 4 } as const;

export const instanceKey: Uint8Array = Buffer.concat([Buffer.of(kinds.instance), Buffer.from("instance")]);

/** The checkpoint of one partition of a store. It is written in the same batch as the entries. */
export interface StoreProgress {
  /** The changelog that `offset` refers to. Absent in folders of earlier releases. */
  readonly changelogId?: string;
  /** The entries include all changes before this offset. */
  readonly offset: number;
  /** Entries with an earlier time have expired. Null if none has. */
  readonly expiredBefore: number | null;
  /** Wall-clock time at which the entries were last known to be caught up with the changelog. */
  readonly savedMs: number;
  /** Set if the changelog was read so slowly that compaction may have removed tombstones first. */
  readonly mayLackTombstones?: boolean;
  /** Ranges of the changelog, kept so that they can be deleted once all their entries have expired. */
  readonly stretches: readonly Stretch[];
}

/** The changes from `offset` up to the next stretch, and the latest time of their entries. */
export interface Stretch {
  readonly offset: number;
  readonly latestTime: number;
}

type NamedStore = Pick<StoreSpec, "name" | "holdsSourceBytes">;

/**
 * The name of a store on disk. Earlier releases keep a table that is read from a topic under its plain name,
 * with an offset of that topic. A separate name keeps either release from misreading the other's offset.
 */
export function diskNameOf({ name, holdsSourceBytes }: NamedStore): string {
  return holdsSourceBytes === true ? `${name}/logged` : name;
}

function prefixOf(kind: number, store: string, partition: number): Buffer {
  const name = Buffer.from(store, "utf8");
  const bytes = Buffer.alloc(name.length + 6);
  bytes[0] = kind;
  bytes.set(name, 1);
  bytes.writeInt32BE(partition, name.length + 2);
  return bytes;
}

export function progressKey(store: NamedStore, partition: number): Uint8Array {
  return prefixOf(kinds.progress, diskNameOf(store), partition);
}

/** The range that holds the checkpoints of all stores. */
export const progressRange = [Buffer.of(kinds.progress), Buffer.of(kinds.progress + 1)] as const;

export function readProgressKey(key: Uint8Array): { readonly store: string; readonly partition: number } {
  const bytes = asBuffer(key);
  return {
    store: bytes.toString("utf8", 1, bytes.length - 5),
    partition: bytes.readInt32BE(bytes.length - 4),
  };
}

export function entriesPrefix(store: NamedStore, partition: number): Uint8Array {
  return prefixOf(kinds.entries, diskNameOf(store), partition);
}

export function schemasKey(store: NamedStore, partition: number): Uint8Array {
  return prefixOf(kinds.schemas, diskNameOf(store), partition);
}

export function seedPrefix(name: string, partition: number): Uint8Array {
  return prefixOf(kinds.seed, name, partition);
}

export function withPrefix(prefix: Uint8Array, key: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(prefix.length + key.length);
  bytes.set(prefix);
  bytes.set(key, prefix.length);
  return bytes;
}

/** The exclusive upper bound of the keys that start with `prefix`. */
export function endOf(prefix: Uint8Array): Uint8Array {
  const bytes = Buffer.from(prefix);
  let at = bytes.length - 1;
  while (bytes[at] === 255) at--;
  bytes[at]!++;
  return bytes.subarray(0, at + 1);
}

/** The range of the entries whose time is less than `before`. On disk, their keys start with the time. */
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
  return JSON.parse(asBuffer(bytes).toString("utf8"));
}
