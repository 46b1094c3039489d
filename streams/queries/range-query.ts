// core: the options of range and window queries, and which keys they select.
import { ClientError, type OptionRule, type OptionRules, readOptions, recipeOf } from "../../client/core.ts";
import { StreamsError } from "../errors.ts";
import type { Windowed } from "../operators/windows.ts";
import type { AnyCodec } from "../topology/operator.ts";
import { compareKeys, type KeyOrder, type KeyType, type Position, typeOfKey } from "./key-order.ts";
import { encodeKey, type QueryTarget } from "./query-target.ts";

type PrefixOf<Key> = Key extends string
  ? string
  : Key extends Uint8Array
    ? Uint8Array
    : Key extends readonly unknown[]
      ? Readonly<Partial<Key>>
      : never;

/**
 * Selects keys, which must match every option that is given. Numbers and dates compare by value, strings by
 * code point, bytes and arrays element by element. Objects cannot be bounds.
 */
export interface RangeOptions<Key> {
  /** The lowest key, inclusive. */
  readonly from?: Key | undefined;
  /** The highest key, inclusive. */
  readonly to?: Key | undefined;
  /** Only keys that start with this string, these bytes, or these array elements. */
  readonly prefix?: PrefixOf<Key> | undefined;
  /** The maximum number of entries to return. */
  readonly limit?: number | undefined;
}

/** Selects windows by key and time. `from`, `to` and `prefix` apply to the key without its window. */
export interface WindowRangeOptions<Key> extends RangeOptions<Key> {
  /** Only the windows of this key. */
  readonly key?: Key | undefined;
  /** Only windows that start at or after this time, in ms since 1970. Sessions: that end at or after it. */
  readonly fromMs?: number | undefined;
  /** Only windows that start at or before this time, in ms since 1970. */
  readonly toMs?: number | undefined;
}

/** Null means no restriction. */
export interface RangeBounds {
  readonly from: unknown;
  readonly to: unknown;
  readonly prefix: unknown;
  readonly limit: number | null;
  readonly key: unknown;
  readonly fromMs: number | null;
  readonly toMs: number | null;
}

function optional<T>(expected: string, isValid: (value: unknown) => boolean): OptionRule<T | null> {
  return { defaultValue: null, problem: (value) => (value === null || isValid(value) ? null : expected) };
}

function isOrdered(value: unknown): boolean {
  return Array.isArray(value) ? value.every(isOrdered) : typeOfKey(value) !== "other";
}

const bound = optional("a string, a number, a Date, bytes, or an array of these", isOrdered);
const time = optional<number>(
  "a time in ms since 1970",
  (value) => typeof value === "number" && !Number.isNaN(value),
);
const rangeRules = {
  from: bound,
  to: bound,
  prefix: optional(
    "a string, bytes, or an array",
    (value) => isOrdered(value) && ["string", "bytes", "array"].includes(typeOfKey(value)),
  ),
  limit: optional<number>(
    "a whole number, at least 0",
    (value) => (Number.isInteger(value) || value === Number.POSITIVE_INFINITY) && (value as number) >= 0,
  ),
};
const windowRules: OptionRules<RangeBounds> = {
  ...rangeRules,
  key: { defaultValue: null, problem: () => null },
  fromMs: time,
  toMs: time,
};
const unbounded: RangeBounds = {
  from: null,
  to: null,
  prefix: null,
  limit: null,
  key: null,
  fromMs: null,
  toMs: null,
};

/** As `readOptions`, but throws `StreamsError`, like every other failure of a query. */
export function readQueryOptions<T extends object>(call: string, rules: OptionRules<T>, given: unknown): T {
  try {
    return readOptions(call, rules, given);
  } catch (error) {
    throw error instanceof ClientError ? new StreamsError("INVALID_OPTION", error.message, error) : error;
  }
}

/** The name of a built-in codec, without `nullable`. Null for a custom codec, regardless of its name. */
export function formatOf(codec: AnyCodec): string | null {
  const recipe = recipeOf(codec);
  if (recipe?.kind === "wrapper") return recipe.id === "nullable" ? formatOf(recipe.inner) : null;
  return recipe === null ? null : codec.name;
}

/** The type of key that each built-in codec decodes to. */
const codecTypes = new Map<string | null, KeyType>([
  ["string", "string"],
  ["bytes", "bytes"],
  ["an int32", "number"],
  ["an int64", "number"],
  ["a float64", "number"],
]);

/** A validated query for several entries of a target. */
export class RangeQuery {
  readonly target: QueryTarget;
  readonly bounds: RangeBounds;
  readonly order: KeyOrder;
  readonly limit: number;
  /** `bounds.key`, encoded. */
  readonly onlyKey: Uint8Array | null;
  readonly #hasSessions: boolean;

  /** Throws `StreamsError` INVALID_OPTION. */
  constructor(call: string, target: QueryTarget, bounds: RangeBounds, order: KeyOrder) {
    this.target = target;
    this.bounds = bounds;
    this.order = order;
    this.limit = bounds.limit ?? Number.POSITIVE_INFINITY;
    this.onlyKey = bounds.key === null ? null : encodeKey(call, target.label, target.plainKey, bounds.key);
    this.#hasSessions = target.stores.some(({ spec }) => spec.kind === "sessions");
    const types = new Set(
      [bounds.from, bounds.to, bounds.prefix].flatMap((each) => (each === null ? [] : typeOfKey(each))),
    );
    const expected = codecTypes.get(formatOf(target.plainKey));
    if (expected !== undefined) types.add(expected);
    if (types.size <= 1) return;
    const problem = `from, to and prefix must have the same type as the keys of "${target.label}"`;
    throw new StreamsError("INVALID_OPTION", `${call}: ${problem}; found ${[...types].join(" and ")}`);
  }

  /** Every entry, in the order that is cheapest to read. */
  static all(target: QueryTarget): RangeQuery {
    return new RangeQuery("entries", target, unbounded, "bytes");
  }

  static ofKeys(call: string, target: QueryTarget, options: unknown): RangeQuery {
    const { from, to, prefix } = (options ?? {}) as RangeOptions<string>;
    if (target.isWindowed && (from ?? to ?? prefix ?? null) !== null) {
      const remedy = "select its entries with windows() or findWindows()";
      throw new StreamsError("INVALID_OPTION", `${call}: the table "${target.label}" is windowed; ${remedy}`);
    }
    const bounds = readQueryOptions<Pick<RangeBounds, keyof typeof rangeRules>>(call, rangeRules, options);
    return new RangeQuery(call, target, { ...unbounded, ...bounds }, "natural");
  }

  static ofWindows(call: string, target: QueryTarget, options: unknown): RangeQuery {
    if (!target.isWindowed) {
      const problem = `"${target.label}" is not a windowed aggregation`;
      throw new StreamsError("INVALID_OPTION", `${call}: ${problem}; query it with range() or findRange()`);
    }
    return new RangeQuery(call, target, readQueryOptions(call, windowRules, options), "natural");
  }

  /** No selected window starts earlier. A session can start at any time before `fromMs`. */
  get firstStart(): number {
    return (this.#hasSessions ? null : this.bounds.fromMs) ?? Number.NEGATIVE_INFINITY;
  }

  includes(position: Position): boolean {
    const { from, to, prefix, fromMs, toMs } = this.bounds;
    const { key, start, end } = position;
    if (fromMs !== null && (this.#hasSessions ? end : start) < fromMs) return false;
    if (toMs !== null && start > toMs) return false;
    // JSON keys can be of mixed types, and a numeric range should not return strings.
    const sample = from ?? to ?? prefix;
    if (sample !== null && typeOfKey(sample) !== typeOfKey(key)) return false;
    if (from !== null && compareKeys(key, from) < 0) return false;
    if (to !== null && compareKeys(key, to) > 0) return false;
    if (prefix !== null && compareKeys((key as string).slice(0, (prefix as string).length), prefix) !== 0)
      return false;
    return this.onlyKey === null || Buffer.compare(position.bytes, this.onlyKey) === 0;
  }

  /** The key as the program sees it. */
  keyAt({ key, start, end }: Windowed<unknown>): unknown {
    return this.target.isWindowed ? { key, start, end } : key;
  }
}
