// core: reads and writes JSON without rounding numbers.

import { isRawJSON, rawJSON } from "../../base/raw-json.ts";
import { checkDepth, Decimal, depthMax } from "./schema.ts";

// TypeScript's library does not declare the reviver's context.
type Reviver = (key: string, value: unknown, context: { source?: string }) => unknown;
const parseWithSource = JSON.parse as (text: string, reviver?: Reviver) => unknown;

/** `exactJson` makes `jsonText` and `JSON.stringify` write these digits as a number. */
export { isRawJSON, rawJSON as exactJson };

/** A double holds every number of up to 15 digits with an exponent of up to two digits. */
const mayBeInexact = /[\d.]{16}|[eE][+-]?\d{3,}(?:[\s,\]}]|$)/;

/**
 * Like `JSON.parse`, but an integer beyond 2^53 becomes a bigint, and any other number that a double would
 * change becomes a Decimal. Throws SyntaxError, or DataError if the value is nested too deeply.
 */
export function parseJson(text: string): unknown {
  const isExact = !mayBeInexact.test(text);
  if (isExact || text.length > 2 * depthMax) {
    const value: unknown = JSON.parse(text);
    if (text.length > 2 * depthMax) checkNesting(value, 0);
    if (isExact) return value;
  }
  // A reviver makes parsing five times slower.
  return parseWithSource(text, (_key, value, { source }) =>
    typeof value === "number" && source !== undefined ? parseNumber(source) : value,
  );
}

function checkNesting(json: unknown, depth: number): void {
  if (typeof json !== "object" || json === null) return;
  checkDepth(depth);
  for (const item of Array.isArray(json) ? json : Object.values(json)) checkNesting(item, depth + 1);
}

/** Reads decimal digits as `parseJson` does. Throws DataError if the text is not a number. */
export function parseNumber(text: string): number | bigint | Decimal {
  const number = Number(text);
  if (Number.isSafeInteger(number) && String(number) === text) return number;
  const decimal = Decimal.parse(text);
  if (/^[+-]?\d+$/.test(text)) return Number.isSafeInteger(number) ? number : decimal.unscaled;
  const isExact =
    Number.isFinite(number) && (String(number) === text || decimal.equals(Decimal.parse(String(number))));
  return isExact ? number : new LongNumber(decimal.unscaled, decimal.scale);
}

/**
 * One field can hold both `19.99` and `19.989999999999998`. Code that expects a number can calculate with
 * either, while everything that writes values keeps the digits.
 */
export class LongNumber extends Decimal {
  override valueOf(): number {
    return this.toNumber();
  }

  toFixed(digits?: number): string {
    return this.toNumber().toFixed(digits);
  }
}

/** Writes what `parseJson` or `jsonForm` returned. For other values, use `jsonFormText`. */
export function jsonText(value: unknown): string {
  return JSON.stringify(value, (_key, part) =>
    typeof part === "bigint" || typeof part === "number" ? jsonNumber(part) : part,
  );
}

/** Prepares a number for `JSON.stringify`. NaN and the infinities become strings, as in Kafka's JSON. */
export function jsonNumber(value: number | bigint): unknown {
  if (typeof value === "bigint") return rawJSON(String(value));
  if (!Number.isFinite(value)) return String(value);
  return Object.is(value, -0) ? rawJSON("-0") : value;
}
