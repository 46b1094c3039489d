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
    if (!someBigint(value, () => true)) throw error;
    return Buffer.from(JSON.stringify(value, withDigits));
  }
}

/** An integer beyond 2^53 is a bigint, unless `staysNumber` says otherwise. */
export function parseExactly(bytes: Uint8Array, staysNumber = (_digits: string): boolean => false): unknown {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const revive = (_: string, value: unknown, { source = "" }: { source?: string } = {}): unknown =>
    typeof value !== "number" || Number.isSafeInteger(value) || /[.e]/i.test(source) || staysNumber(source)
      ? value
      : BigInt(source);
  try {
    return longInteger.test(text) ? JSON.parse(text, revive) : JSON.parse(text);
  } catch (error) {
    // This reports a syntax error as all JSON codecs do.
    parseJson(bytes);
    throw formatProblem(`it cannot be read: ${(error as Error).message}`, error);
  }
}

/** Returns the output of `validate`, which gets a bigint wherever a number would change the digits. */
export function readExactly(bytes: Uint8Array, validate: (value: unknown) => unknown): unknown {
  const long: string[] = [];
  const value = parseExactly(bytes, (digits) => long.push(digits) > 0 && survivesAsNumber(digits));
  if (long.length === 0) return validate(value);
  const isRounded = (digits: string): boolean => !survivesAsNumber(digits) && !isExact(digits);
  let output: unknown;
  try {
    output = validate(value);
  } catch (error) {
    if (!(error instanceof FormatProblem)) throw error;
    const numbers = validate(parseJson(bytes));
    if (!long.some(isRounded)) return numbers;
    try {
      return validate(parseExactly(bytes, (digits) => !isRounded(digits)));
    } catch (refusal) {
      const { issues } = refusal instanceof FormatProblem ? refusal : error;
      const message =
        "a number would round this integer, which is beyond 2^53; to read it as a bigint, " +
        "use z.unknown().pipe(z.coerce.bigint())";
      throw new FormatProblem(issues.map(({ path }) => ({ path, message })));
    }
  }
  // A schema that makes a bigint of such a number would get the double's digits.
  const altered = long.filter((digits) => survivesAsNumber(digits) && !isExact(digits));
  const wrong = new Set(altered.map((digits) => BigInt(Number(digits))));
  return wrong.size > 0 && someBigint(output, (one) => wrong.has(one))
    ? validate(parseExactly(bytes))
    : output;
}

/** True if the number is written with the same value again, as any that JavaScript wrote is. */
function survivesAsNumber(digits: string): boolean {
  return compareDecimal(String(Number(digits)), parseDecimal(digits)!) === 0;
}

function isExact(digits: string): boolean {
  return Number.isFinite(Number(digits)) && BigInt(Number(digits)) === BigInt(digits);
}

function someBigint(value: unknown, test: (one: bigint) => boolean, seen = new Set<unknown>()): boolean {
  if (typeof value === "bigint") return test(value);
  if (typeof value !== "object" || value === null || seen.has(value)) return false;
  seen.add(value);
  const parts = value instanceof Map || value instanceof Set ? [...value] : Object.values(value);
  return parts.some((part) => someBigint(part, test, seen));
}
