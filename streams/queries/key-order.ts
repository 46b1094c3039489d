// core: the order of query results. It compares decoded keys, because the order of their bytes is wrong for
// negative numbers and for JSON.
import type { AnyCodec } from "../topology/operator.ts";

/** Keys of different types sort in this order. "other" has no natural order. */
const keyTypes = ["boolean", "number", "date", "string", "bytes", "array", "other"] as const;

export type KeyType = (typeof keyTypes)[number];

export function typeOfKey(key: unknown): KeyType {
  if (typeof key === "string") return "string";
  if (typeof key === "number") return Number.isNaN(key) ? "other" : "number";
  if (typeof key === "bigint") return "number";
  if (typeof key === "boolean") return "boolean";
  if (key instanceof Uint8Array) return "bytes";
  if (key instanceof Date) return Number.isNaN(key.getTime()) ? "other" : "date";
  return Array.isArray(key) ? "array" : "other";
}

/** Keys without a natural order, such as objects, compare as equal. */
export function compareKeys(one: unknown, other: unknown): number {
  const type = typeOfKey(one);
  const otherType = typeOfKey(other);
  if (type !== otherType) return keyTypes.indexOf(type) - keyTypes.indexOf(otherType);
  if (type === "string") return compareStrings(one as string, other as string);
  if (type === "bytes") return Buffer.compare(one as Uint8Array, other as Uint8Array);
  if (type === "array") return compareArrays(one as unknown[], other as unknown[]);
  if (type === "other") return 0;
  return (one as number) < (other as number) ? -1 : Number((one as number) > (other as number));
}

/** By code point, which is the order of UTF-8 bytes. `<` compares UTF-16 units and misplaces emoji. */
function compareStrings(one: string, other: string): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at++) {
    const unit = one.charCodeAt(at);
    const otherUnit = other.charCodeAt(at);
    if (unit !== otherUnit) return rankOf(unit) - rankOf(otherUnit);
  }
  return one.length - other.length;
}

/** Surrogates encode the code points above all other units. */
function rankOf(unit: number): number {
  return unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit;
}

function compareArrays(one: readonly unknown[], other: readonly unknown[]): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at++) {
    const order = compareKeys(one[at], other[at]);
    if (order !== 0) return order;
  }
  return one.length - other.length;
}

/** The place of an entry in a result. Outside windowed tables, `start` and `end` are 0. */
export class Position {
  /** Without its window. */
  readonly key: unknown;
  readonly start: number;
  readonly end: number;
  readonly #codec: AnyCodec;
  #bytes: Uint8Array | null = null;

  constructor(codec: AnyCodec, key: unknown, start: number, end: number) {
    this.#codec = codec;
    this.key = key;
    this.start = start;
    this.end = end;
  }

  /** The encoded key. Most comparisons do not need it. */
  get bytes(): Uint8Array {
    this.#bytes ??= Buffer.from(this.#codec.encode(this.key)!);
    return this.#bytes;
  }
}

/** "bytes" is the order on disk, so it costs a single pass with any codec. */
export type KeyOrder = "natural" | "bytes";

/** A total order: by window start, key and window end. Returns 0 only for the same entry. */
export function comparePositions(order: KeyOrder, one: Position, other: Position): number {
  return (
    one.start - other.start ||
    (order === "natural" ? compareKeys(one.key, other.key) : 0) ||
    Buffer.compare(one.bytes, other.bytes) ||
    one.end - other.end
  );
}
