// core: finds values in JSON by a path, on the raw bytes. Nothing is parsed on the way, so it is fast and
// numbers keep all their digits. It does not check that the bytes are valid JSON.
import { stepsOf } from "../../base/json-text.ts";

/** A field's name as UTF-8, an index in an array, or null for every field or element. */
export type Step = Buffer | number | null;

/** Null if the text is no path. */
export function parsePath(text: string): Step[] | null {
  return stepsOf(text)?.map((step) => (typeof step === "string" ? Buffer.from(step) : step)) ?? null;
}

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const colon = 0x3a;
const openArray = 0x5b;
const closeArray = 0x5d;
const openObject = 0x7b;
const closeObject = 0x7d;

/** Whether `test` accepts any value at the path. A repeated field has several. */
export function someAtPath(
  bytes: Buffer,
  steps: readonly Step[],
  test: (from: number, to: number) => boolean,
): boolean {
  const hasMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  return visit(bytes, afterSpace(bytes, hasMark ? 3 : 0), steps, 0, test);
}

function visit(
  bytes: Buffer,
  from: number,
  steps: readonly Step[],
  depth: number,
  test: (from: number, to: number) => boolean,
): boolean {
  if (depth === steps.length) {
    const to = afterValue(bytes, from);
    return to > from && test(from, to);
  }
  const step = steps[depth] as Step;
  const isObject = bytes[from] === openObject;
  if (!isObject && bytes[from] !== openArray) return false;
  for (let at = from, index = 0; index === 0 || bytes[at] === comma; index++) {
    at = afterSpace(bytes, at + 1);
    let isWanted = step === null || (!isObject && step === index);
    if (isObject) {
      if (bytes[at] !== quote) return false;
      const nameEnd = afterString(bytes, at);
      if (step !== null && typeof step !== "number") isWanted = isName(bytes, at, nameEnd, step);
      at = afterSpace(bytes, nameEnd);
      if (bytes[at] !== colon) return false;
      at = afterSpace(bytes, at + 1);
    }
    if (isWanted && visit(bytes, at, steps, depth + 1, test)) return true;
    at = afterSpace(bytes, afterValue(bytes, at));
  }
  return false;
}

function isName(bytes: Buffer, from: number, to: number, name: Buffer): boolean {
  for (let at = from + 1; at < to - 1; at++) {
    if (bytes[at] === backslash) return stringAt(bytes, from, to).equals(name);
    if (bytes[at] !== name[at - from - 1]) return false;
  }
  return to - from - 2 === name.length;
}

/** The content of the JSON string in this range, as UTF-8. */
export function stringAt(bytes: Buffer, from: number, to: number): Buffer {
  const raw = bytes.subarray(from + 1, to - 1);
  if (!raw.includes(backslash)) return raw;
  try {
    return Buffer.from(JSON.parse(bytes.toString("utf8", from, to)));
  } catch {
    return raw;
  }
}

function afterSpace(bytes: Buffer, from: number): number {
  let at = from;
  while (at < bytes.length && bytes[at]! <= 0x20) at++;
  return at;
}

function afterString(bytes: Buffer, from: number): number {
  let at = from + 1;
  while (at < bytes.length && bytes[at] !== quote) at += bytes[at] === backslash ? 2 : 1;
  return at + 1;
}

function afterValue(bytes: Buffer, from: number): number {
  let at = from;
  for (let depth = 0; at < bytes.length; ) {
    const byte = bytes[at]!;
    if (byte === quote) {
      at = afterString(bytes, at);
      continue;
    }
    if (byte === openObject || byte === openArray) depth++;
    else if (byte === closeObject || byte === closeArray) {
      if (depth-- === 0) break;
    } else if (depth === 0 && (byte === comma || byte <= 0x20)) break;
    at++;
  }
  return at;
}
