// core: JSON whose integers may lie beyond 2^53, where `JSON.parse` rounds them.
import { compareDecimal, parseDecimal } from "../../base/compare-decimal.ts";
import { FormatProblem, formatProblem, parseJson, stringifyJson } from "../../client/core.ts";

/** It also finds digits inside a string, which costs only time. */
const longInteger = /(?<![\d."])\d{16}/;
const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };

/** Writes a bigint as its digits. */
export function stringifyExactly(value: unknown): Uint8Array {
  const withDigits = (_: string, part: unknown): unknown =>
    typeof part === "bigint" ? rawJSON(String(part)) : part;
  try {
    return stringifyJson(value);
  } catch (error) {
    if (![...leavesOf(value)].some((part) => typeof part === "bigint")) throw error;
    return Buffer.from(JSON.stringify(value, withDigits));
  }
}

/** An integer beyond 2^53 is a bigint, unless `staysNumber` says otherwise. */
export function parseExactly(bytes: Uint8Array, staysNumber = (_digits: string): boolean => false): unknown {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const revive = (_: string, value: unknown, { source = "" }: { source?: string } = {}): unknown => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    // With an exponent or a fraction, it is a floating-point number.
    const digits = /^(-?\d+)(\.0+)?$/.exec(source)?.[1];
    return digits === undefined || staysNumber(digits) ? value : BigInt(digits);
  };
  try {
    return longInteger.test(text) ? JSON.parse(text, revive) : JSON.parse(text);
  } catch (error) {
    // This reports a syntax error as all JSON codecs do.
    parseJson(bytes);
    throw formatProblem(`it cannot be read: ${(error as Error).message}`, error);
  }
}

const rounding =
  "a number would round this integer, which is beyond 2^53; to read it as a bigint, " +
  "use z.unknown().pipe(z.coerce.bigint())";

/**
 * Returns the output of `validate`. It gets a bigint wherever a number would be written with other digits.
 * If the schema has no use for an integer in the form that it got, it is offered the other form.
 */
export function readExactly(bytes: Uint8Array, validate: (value: unknown) => unknown): unknown {
  const long = new Set<string>();
  const value = parseExactly(bytes, (digits) => long.add(digits) && survivesAsNumber(digits));
  if (long.size === 0) return validate(value);
  const asNumbers = new Set([...long].filter(survivesAsNumber));
  const read = (numbers: ReadonlySet<string>): unknown =>
    validate(parseExactly(bytes, (digits) => numbers.has(digits)));
  const attempt = (numbers: ReadonlySet<string>): { output: unknown } | null => {
    try {
      return { output: read(numbers) };
    } catch {
      return null;
    }
  };
  const exact = new Set([...long].filter(isExact)).difference(asNumbers);
  let output: unknown;
  try {
    output = validate(value);
  } catch {
    for (const digits of exact) asNumbers.add(digits);
    try {
      output = read(asNumbers);
    } catch (error) {
      if (!(error instanceof FormatProblem) || attempt(long) === null) throw error;
      throw new FormatProblem(error.issues.map(({ path }) => ({ path, message: rounding })));
    }
  }
  // A `catch` or a union may have passed over a bigint that the schema would take as a number.
  let kept = leavesOf(output);
  const missed = [...exact.difference(asNumbers)].filter((digits) => !kept.has(BigInt(digits)));
  if (missed.length > 0) {
    kept = leavesOf(attempt(asNumbers.union(new Set(missed)))?.output);
    for (const digits of missed) if (kept.has(Number(digits))) asNumbers.add(digits);
    output = read(asNumbers);
    kept = leavesOf(output);
  }
  // A transform of a number would see the double's digits, and not the stored ones.
  const transformed = [...asNumbers].filter((digits) => !isExact(digits) && !kept.has(Number(digits)));
  return ((transformed.length > 0 && attempt(asNumbers.difference(new Set(transformed)))) || { output })
    .output;
}

/** True if the number is written with the same value again, as any that JavaScript wrote is. */
function survivesAsNumber(digits: string): boolean {
  return compareDecimal(String(Number(digits)), parseDecimal(digits)!) === 0;
}

function isExact(digits: string): boolean {
  return Number.isFinite(Number(digits)) && BigInt(Number(digits)) === BigInt(digits);
}

/** Also has the objects on the way, so that a cycle ends. */
function leavesOf(value: unknown, found = new Set<unknown>()): Set<unknown> {
  if (found.has(value)) return found;
  found.add(value);
  if (typeof value !== "object" || value === null) return found;
  for (const part of value instanceof Map || value instanceof Set ? value : Object.values(value))
    leavesOf(part, found);
  return found;
}
