// core: JSON whose integers may lie beyond 2^53, where `JSON.parse` rounds them.
import { compareDecimal, parseDecimal } from "../../base/compare-decimal.ts";
import { formatProblem, parseJson, stringifyJson } from "../../client/core.ts";
import type { ValuePath } from "../formats/json/closed-objects.ts";
import { anything, inPlace, type SchemaNode } from "../formats/json/nodes.ts";
import { isSame, problemAt } from "./json-outputs.ts";

/** It also finds digits inside a string, which costs only time. */
const longInteger = /(?<![\d."])\d{16}/;
const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };
const rounding =
  "a number would round this integer, which is beyond 2^53; to read it as a bigint, " +
  "use z.unknown().pipe(z.coerce.bigint())";

/** Writes a bigint as its digits. */
export function stringifyExactly(value: unknown): Uint8Array {
  try {
    return stringifyJson(value);
  } catch (error) {
    const withDigits = (_: string, part: unknown): unknown =>
      typeof part === "bigint" ? rawJSON(String(part)) : part;
    try {
      return Buffer.from(JSON.stringify(value, withDigits));
    } catch {
      throw error;
    }
  }
}

/** An integer beyond 2^53 is a bigint. */
export function parseExactly(bytes: Uint8Array, onBigint?: () => void): unknown {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const revive = (_: string, value: unknown, { source = "" }: { source?: string } = {}): unknown => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    // With an exponent or a fraction, it is a floating-point number.
    const digits = /^(-?\d+)(\.0+)?$/.exec(source)?.[1];
    if (digits === undefined) return value;
    onBigint?.();
    return BigInt(digits);
  };
  try {
    return longInteger.test(text) ? JSON.parse(text, revive) : JSON.parse(text);
  } catch (error) {
    // This reports a syntax error as all JSON codecs do.
    parseJson(bytes);
    throw formatProblem(`it cannot be read: ${(error as Error).message}`, error);
  }
}

/**
 * Returns the output of `validate`, whose JSON Schema is `root`. Where that declares a number, a long integer
 * is a number, or an error if that would round it. Elsewhere it is a bigint, unless JavaScript wrote it.
 */
export function readExactly(
  bytes: Uint8Array,
  root: SchemaNode,
  validate: (value: unknown) => unknown,
): unknown {
  let hasBigints = false;
  const exact = parseExactly(bytes, () => {
    hasBigints = true;
  });
  if (!hasBigints) return validate(exact);
  let doubtful = 0;
  const inputOf = (prefersNumbers: boolean): unknown =>
    withIntegers(exact, [root], [], (integer, isNumber, path) => {
      const number = Number(integer);
      const isExact = Number.isFinite(number) && BigInt(number) === integer;
      const printsSame = compareDecimal(String(number), parseDecimal(String(integer))!) === 0;
      if (isNumber && !isExact && !printsSame) throw problemAt(path, rounding);
      if (isNumber || (isExact && printsSame)) return number;
      if (!printsSame || !prefersNumbers) return integer;
      doubtful++;
      return number;
    });
  const output = validate(inputOf(true));
  if (doubtful === 0) return output;
  // Such a number is written with the same digits again, but a transform of it would see other ones.
  try {
    const other = validate(inputOf(false));
    const isUntouched = (a: unknown, b: unknown): boolean => typeof b === "bigint" && a === Number(b);
    return isSame(output, other, isUntouched) ? output : other;
  } catch (error) {
    if (doubtful === 1) return output;
    throw error;
  }
}

/** Copies `value`, which one of `nodes` describes, and replaces its bigints. */
function withIntegers(
  value: unknown,
  nodes: readonly SchemaNode[],
  path: ValuePath,
  replace: (integer: bigint, isNumber: boolean, path: ValuePath) => unknown,
): unknown {
  if (typeof value !== "bigint" && (typeof value !== "object" || value === null)) return value;
  const reached = new Set(nodes);
  // The loop also visits what it adds.
  for (const node of reached) for (const inner of inPlace(node)) reached.add(inner);
  const plain = [...reached].filter((node) => node.kind === "plain");
  const isOpen = [...reached].some(({ kind }) => kind === "anything");
  if (typeof value === "bigint")
    return replace(value, !isOpen && plain.some(({ type }) => type === "number" || type === "integer"), path);
  const member = (key: string | number, part: unknown): unknown => {
    const inner = plain
      .filter(({ type }) => type === (typeof key === "number" ? "array" : "object"))
      .map((node) =>
        typeof key === "number"
          ? (node.prefixItems[key] ?? node.items)
          : (node.properties.get(key) ?? node.additionalProperties),
      );
    return withIntegers(part, isOpen ? [anything] : inner, [...path, key], replace);
  };
  if (Array.isArray(value)) return value.map((part, index) => member(index, part));
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, member(key, part)]));
}
