// core: integers beyond 2^53 in JSON, which `JSON.parse` rounds: finds, reads and writes them.

import { orElse } from "../../base/or-else.ts";
import { rawJSON } from "../../base/raw-json.ts";

/** 2^53 has this many digits. */
const longDigits = 16;
/**
 * With an exponent or a fraction other than zero, it is a floating-point number. With a leading zero or
 * before a colon it is not JSON, and quotes must not repair it.
 */
const wholeNumber = /(-?[1-9]\d*)(?:\.0+)?(?![\d.eE]|\s*:)/y;

const isDigit = (code: number): boolean => code >= 48 && code <= 57;

/**
 * The start of the next long integer from `from` on, or -1. It can also be inside a string. Every record
 * passes through here, so only each 16th character is examined: a long integer covers one of them.
 */
function nextLongInteger(text: string, from: number): number {
  for (let at = from + longDigits - 1; at < text.length; at += longDigits) {
    if (!isDigit(text.charCodeAt(at))) continue;
    let start = at;
    while (start > 0 && isDigit(text.charCodeAt(start - 1))) start--;
    at = endOfDigits(text, at);
    // Timestamps in microseconds have 16 digits too, but 2^53 begins with a 9.
    const isLong = at - start >= (text[start] === "9" ? longDigits : longDigits + 1);
    if (text[start - 1] === "-") start--;
    if (isLong && ":,[ \t\r\n".includes(text.charAt(start - 1))) return start;
  }
  return -1;
}

function endOfDigits(text: string, from: number): number {
  let end = from;
  while (end < text.length && isDigit(text.charCodeAt(end))) end++;
  return end;
}

type OnBigint = (digits: string) => void;

/** True if a number has these digits, so that JavaScript may have written them. */
export const fitsNumber = (integer: string | bigint): boolean => String(Number(integer)) === String(integer);

/** JSON has no other way to write U+0000, so a text without this has no string that starts with it. */
const mark = "\\u0000";

/** Like `JSON.parse`, but an integer beyond 2^53 is a bigint. A reviver would be far slower. */
export function parseWithBigints(text: string, onBigint?: OnBigint): unknown {
  const marked = withMarkedIntegers(text, onBigint);
  if (marked === null) return JSON.parse(text);
  const value = text.includes(mark) ? undefined : orElse((): unknown => JSON.parse(marked), undefined);
  // The text itself tells its strings from ours, and gives an error the right position.
  return value === undefined ? withBigints(JSON.parse(text), JSON.parse(marked)) : unmarked(value);
}

function unmarked(value: unknown): unknown {
  if (typeof value !== "string") return mapParts(value, unmarked);
  return value.charCodeAt(0) === 0 ? BigInt(value.slice(1)) : value;
}

/** Turns the integers beyond 2^53 into strings that start with the mark. Null if the text has none. */
function withMarkedIntegers(text: string, onBigint?: OnBigint): string | null {
  let quoted = "";
  let copied = 0;
  let isInString = false;
  for (let at = nextLongInteger(text, 0), seen = 0; at >= 0; at = nextLongInteger(text, seen)) {
    for (; seen < at; seen++) {
      const code = text.charCodeAt(seen);
      if (code === 34) isInString = !isInString;
      else if (code === 92) seen++;
    }
    seen = endOfDigits(text, at + 1);
    wholeNumber.lastIndex = at;
    const digits = isInString ? undefined : wholeNumber.exec(text)?.[1];
    if (digits === undefined || Number.isSafeInteger(Number(digits))) continue;
    onBigint?.(digits);
    quoted += `${text.slice(copied, at)}"${mark}${digits}"`;
    copied = wholeNumber.lastIndex;
  }
  return copied === 0 ? null : quoted + text.slice(copied);
}

function withBigints(rounded: unknown, quoted: unknown): unknown {
  if (typeof rounded === "number" && typeof quoted === "string") return BigInt(quoted.slice(1));
  return mapParts(rounded, (part, name) => withBigints(part, (quoted as Parts)[name]));
}

type Parts = Record<string, unknown>;

/** Changes an object or array in place, and writes only the parts that differ. */
function mapParts(value: unknown, map: (part: unknown, key: string | number) => unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const part = (value as Parts)[key];
    const mapped = map(part, key);
    if (mapped !== part) (value as Parts)[key] = mapped;
  }
  return value;
}

/** Replaces each bigint with the result of `convert`. The array of keys is reused. */
export function mapBigints(
  value: unknown,
  convert: (integer: bigint, keys: readonly PropertyKey[]) => unknown,
): unknown {
  const keys: PropertyKey[] = [];
  const visit = (part: unknown): unknown => {
    if (typeof part === "bigint") return convert(part, keys);
    return mapParts(part, visitPart);
  };
  const visitPart = (part: unknown, key: PropertyKey): unknown => {
    keys.push(key);
    const mapped = visit(part);
    keys.pop();
    return mapped;
  };
  return visit(value);
}

/** A replacer for `JSON.stringify`. It reads the holder, since programs often give bigints a `toJSON`. */
export function bigintAsDigits(this: Parts, key: string, value: unknown): unknown {
  const integer = typeof value === "bigint" ? value : this[key];
  return typeof integer === "bigint" ? rawJSON(String(integer)) : value;
}
