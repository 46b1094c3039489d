// core: narrows a range query to ranges of encoded keys, so that a scan can skip most of a store. The ranges
// may contain keys that the query excludes, but never miss one.
import type { Position } from "./key-order.ts";
import { formatOf, type RangeQuery } from "./range-query.ts";

/** From the first key, inclusive, to the second, exclusive. Null: to the end. */
export type ByteRange = readonly [Uint8Array, Uint8Array | null];

export interface ScanPlan {
  readonly ranges: readonly ByteRange[];
  /**
   * Reading the ranges one after the other yields the keys in the query's order, so a scan can stop early.
   */
  readonly isSorted: boolean;
}

const empty = new Uint8Array();

/** `after`: the last key that was already returned, if any. */
export function planScan(query: RangeQuery, after: Position | null): ScanPlan {
  const { target, onlyKey, order } = query;
  if (onlyKey !== null) return { ranges: [[onlyKey, successorOf(onlyKey)]], isSorted: true };
  if (order === "bytes") return { ranges: [[after?.bytes ?? empty, null]], isSorted: true };
  const format = formatOf(target.plainKey);
  if (format === "string" || format === "bytes") return { ranges: [textRange(query, after)], isSorted: true };
  if (format === "an int32") return { ranges: integerRanges(query, after, 2 ** 31), isSorted: true };
  if (format === "an int64") return { ranges: integerRanges(query, after, 2 ** 53), isSorted: true };
  return { ranges: [format === "json" ? jsonRange(query) : [empty, null]], isSorted: false };
}

function textRange({ bounds }: RangeQuery, after: Position | null): ByteRange {
  const [from, to, prefix] = [bounds.from, bounds.to, bounds.prefix].map(bytesOf);
  const lower = [from, prefix, after?.bytes].flatMap((each) => each ?? []).sort(Buffer.compare);
  const upper = [to && successorOf(to), prefix && endOfPrefix(prefix)].flatMap((each) => each ?? []);
  return [lower.at(-1) ?? empty, upper.sort(Buffer.compare)[0] ?? null];
}

function bytesOf(bound: unknown): Uint8Array | null {
  if (bound instanceof Uint8Array) return bound;
  return typeof bound === "string" && bound.isWellFormed() ? Buffer.from(bound) : null;
}

/** In two's complement, the bytes of negative numbers sort after those of positive ones. */
function integerRanges(query: RangeQuery, after: Position | null, magnitude: number): ByteRange[] {
  const min = Math.max(-magnitude, Number.MIN_SAFE_INTEGER);
  const max = magnitude - 1;
  const { bounds } = query;
  const codec = query.target.plainKey;
  const first = Math.max(min, Math.ceil(Number(bounds.from ?? min)), Number(after?.key ?? min));
  const last = Math.min(max, Math.floor(Number(bounds.to ?? max)));
  const halves = [
    [first, Math.min(last, -1)],
    [Math.max(first, 0), last],
  ] as const;
  return halves
    .filter(([from, to]) => from <= to)
    .map(([from, to]) => [codec.encode(from)!, successorOf(codec.encode(to)!)]);
}

/** Quotes and escapes disturb the order of JSON strings, but strings with a common prefix stay together. */
function jsonRange({ bounds: { from, to, prefix } }: RangeQuery): ByteRange {
  let common = typeof prefix === "string" ? prefix : "";
  if (common === "" && typeof from === "string" && typeof to === "string") {
    let length = 0;
    while (length < from.length && from[length] === to[length]) length++;
    common = from.slice(0, length);
  }
  if (common === "" || !common.isWellFormed()) return [empty, null];
  const bytes = Buffer.from(JSON.stringify(common).slice(0, -1));
  return [bytes, endOfPrefix(bytes)];
}

function successorOf(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.of(0)]);
}

/** The first key after all that start with the prefix. Null if there is none. */
function endOfPrefix(prefix: Uint8Array): Uint8Array | null {
  const last = prefix.findLastIndex((byte) => byte < 255);
  return last < 0 ? null : Buffer.concat([prefix.subarray(0, last), Buffer.of(prefix[last]! + 1)]);
}
