// core: the state of a coordinator's shard: an immutable table by id. Entries are bucketed by the hash of
// their id, so changing one entry copies only one small map.
import { javaHash } from "./coordinator-topic.ts";

const bucketBits = 10;
/** Shared, because a thousand empty maps take 200 KB. */
const emptyBucket: ReadonlyMap<string, never> = new Map<string, never>();

/** Maps that no one else holds. They may be changed in place. */
export type OwnedMaps = WeakSet<object>;

/** The map itself if it is owned, else an owned copy. */
export function ownedMap<K, V>(map: ReadonlyMap<K, V>, owned: OwnedMaps): Map<K, V> {
  if (owned.has(map)) return map as Map<K, V>;
  const copy = new Map(map);
  owned.add(copy);
  return copy;
}

export class BucketTable<Value> {
  readonly size: number;
  readonly #buckets: readonly ReadonlyMap<string, Value>[];

  private constructor(buckets: readonly ReadonlyMap<string, Value>[], size: number) {
    this.#buckets = buckets;
    this.size = size;
  }

  static empty<Value>(): BucketTable<Value> {
    return new BucketTable<Value>(new Array(1 << bucketBits).fill(emptyBucket), 0);
  }

  get(id: string): Value | null {
    return this.#buckets[bucketOf(id)]!.get(id) ?? null;
  }

  *values(): Generator<Value> {
    for (const bucket of this.#buckets) yield* bucket.values();
  }

  /** The table after these changes; null removes an entry. Maps in `owned` are changed in place. */
  with(changes: Iterable<readonly [string, Value | null]>, owned: OwnedMaps = new Set()): BucketTable<Value> {
    const buckets = [...this.#buckets];
    let { size } = this;
    for (const [id, value] of changes) {
      const index = bucketOf(id);
      const bucket = ownedMap(buckets[index]!, owned);
      const sizeBefore = bucket.size;
      if (value === null) bucket.delete(id);
      else bucket.set(id, value);
      size += bucket.size - sizeBefore;
      buckets[index] = bucket.size === 0 ? emptyBucket : bucket;
    }
    return new BucketTable(buckets, size);
  }
}

/** All ids of a shard have the same hash modulo the number of partitions, so the bits are mixed again. */
function bucketOf(id: string): number {
  return Math.imul(javaHash(id), 0x9e3779b1) >>> (32 - bucketBits);
}
