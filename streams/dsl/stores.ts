// core: stores that the processors of a program use.
import type { Codec } from "../../client/topics/codecs.ts";
import type { KeyValueStore } from "../operators/process.ts";
import type { StoreSpec } from "../state/store-spec.ts";

export interface StoreOptions<Key, Value> {
  readonly key: Codec<Key, Key>;
  readonly value: Codec<Value, Value>;
  /**
   * Keeps only entries in memory that were used not long ago, and reads others from disk. `entries()` is then
   * not possible.
   * @default false
   */
  readonly isCached?: boolean;
}

/** A store for `process`. Operators with the same one share its entries. */
export interface StoreDefinition<Key, Value> {
  readonly spec: StoreSpec;
  /** For types only. */
  readonly entries?: KeyValueStore<Key, Value>;
}

/** The same stores as a processor sees them. */
export type OpenStores<Stores> = {
  readonly [Name in keyof Stores]: Stores[Name] extends StoreDefinition<infer Key, infer Value>
    ? KeyValueStore<Key, Value>
    : never;
};

/**
 * Defines a store of entries with a key. It survives restarts: each change is written to a changelog topic,
 * too.
 *
 * @example
 * const seen = store("seen", { key: string(), value: int64() });
 */
export function store<Key, Value>(
  name: string,
  { key, value, isCached = false }: StoreOptions<Key, Value>,
): StoreDefinition<Key, Value> {
  const codecs = { key, value } as unknown as Pick<StoreSpec, "key" | "value">;
  return { spec: { name, kind: "table", ...codecs, isResident: !isCached, changelog: "own" } };
}
