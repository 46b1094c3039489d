// core: integers beyond 2^53 in JSON, which `JSON.parse` rounds: finds, reads and writes them.

import { rawJSON } from "../../base/raw-json.ts";
import type { ValidationIssue } from "../errors.ts";
import { noteChange } from "./value-changes.ts";

/** 2^53 has this many digits. */
const longDigits = 16;
/** How much of the text before an integer is searched for the name of its field. */
const nameLengthMax = 64;
const keyLengthMax = 500;
/** A note costs more than parsing, so a codec that has left many examines only a sample. */
const notesBeforeSampling = 1_000;
const sampleStep = 31;
const rounding =
  'it is an integer beyond 2^53, which is rounded; to read it exactly, use json({ longIntegers: "bigint" })';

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
    if (isLong && ":,[- \t\r\n".includes(text.charAt(start - 1))) return start;
  }
  return -1;
}

function endOfDigits(text: string, from: number): number {
  let end = from;
  while (end < text.length && isDigit(text.charCodeAt(end))) end++;
  return end;
}

/** A number that JavaScript wrote is printed with the same digits again. */
function isRounded(digits: string): boolean {
  return String(Number(digits)) !== digits;
}

/** Like `JSON.parse`, but an integer beyond 2^53 is a bigint. */
export function parseWithBigints(text: string, onBigint?: () => void): unknown {
  if (nextLongInteger(text, 0) < 0) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = "" }: { source?: string } = {}) => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    // With an exponent or a fraction, it is a floating-point number.
    const digits = /^(-?\d+)(\.0+)?$/.exec(source)?.[1];
    if (digits === undefined) return value;
    onBigint?.();
    return BigInt(digits);
  });
}

/** A replacer for `JSON.stringify`. It reads the holder, since programs often give bigints a `toJSON`. */
export function bigintAsDigits(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const integer = typeof value === "bigint" ? value : this[key];
  return typeof integer === "bigint" ? rawJSON(String(integer)) : value;
}

/** Returns a function like `JSON.parse` that leaves a note if it has rounded an integer. */
export function notingParser(): (text: string) => unknown {
  let notes = 0;
  let calls = 0;
  return (text) => {
    const value: unknown = JSON.parse(text);
    if (notes >= notesBeforeSampling && ++calls % sampleStep !== 0) return value;
    const key = roundedNames(text);
    if (key === "") return value;
    notes++;
    noteChange({ key, describe: () => roundedIn(text) });
    return value;
  };
}

/** Roughly, the names of the fields whose integers are rounded; empty if there is none. */
function roundedNames(text: string): string {
  let key = "";
  for (let at = nextLongInteger(text, 0), end = 0; at >= 0; at = nextLongInteger(text, end)) {
    const before = text.slice(Math.max(end, at - nameLengthMax), at);
    end = endOfDigits(text, at);
    const nameEnd = before.lastIndexOf('"');
    const name = `${before.slice(before.lastIndexOf('"', nameEnd - 1) + 1, nameEnd + 1)}:`;
    if (key.length < keyLengthMax && !key.includes(` ${name}`) && isRounded(text.slice(at, end)))
      key += ` ${name}`;
  }
  return key;
}

function roundedIn(text: string): ValidationIssue[] {
  const paths = new Set<string>();
  const visit = (value: unknown, path: string): void => {
    if (typeof value === "bigint" && isRounded(String(value))) paths.add(path.replace(/^\./, ""));
    if (typeof value !== "object" || value === null) return;
    for (const [name, part] of Object.entries(value))
      visit(part, Array.isArray(value) ? `${path}[]` : `${path}.${name}`);
  };
  try {
    visit(parseWithBigints(text), "");
  } catch {
    // `JSON.parse` alone can read values that are nested too deeply for this search.
    paths.add("");
  }
  return [...paths].map((path) => ({ path, message: rounding }));
}
