// core: stores that the processors of a program use.
import {
  flag,
  type OptionRule,
  type OptionRules,
  quote,
  readOptions,
} from "../../client/options/read-options.ts";
import type { Codec } from "../../client/topics/codecs.ts";
import type { KeyValueStore } from "../operators/process.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { readCodec } from "./argument-checks.ts";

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

const required: OptionRule<unknown> = { defaultValue: undefined, problem: () => null };
const storeRules: OptionRules<{ key: unknown; value: unknown; isCached: boolean }> = {
  key: required,
  value: required,
  isCached: flag(false),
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
  options: StoreOptions<Key, Value>,
): StoreDefinition<Key, Value> {
  const call = `store ${quote(name)}`;
  // Other properties are allowed, so that a topic can supply the codecs.
  const given = { key: options?.key, value: options?.value, isCached: options?.isCached };
  const { key, value, isCached } = readOptions<{ key: unknown; value: unknown; isCached: boolean }>(
    call,
    storeRules,
    given,
  );
  const codecs = { key: readCodec(call, key), value: readCodec(call, value) };
  return { spec: { name, kind: "table", ...codecs, isResident: !isCached, changelog: "own" } };
}
