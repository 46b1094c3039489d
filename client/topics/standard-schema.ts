// core: validates values with a Standard Schema, which gets each long integer in the type that it expects.
//
// A schema does not reveal its types, and may refuse a bigint in silence, through a fallback or another
// branch of a union. So it is asked: a field gets a number if the schema's output changes when that number is
// replaced with the equal bigint. A record is refused if this would change digits.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { orElse } from "../../base/or-else.ts";
import type { ValidationIssue } from "../errors.ts";
import { FormatProblem, formatProblem } from "./format-problem.ts";
import { fitsNumber, mapBigints, parseWithBigints } from "./long-integers.ts";

/** More fields than this, as in an object that serves as a map, get one type together. */
const probesMax = 16;

const roundingRemedy =
  "a number would change the digits of an integer beyond 2^53; declare it as a bigint, such as " +
  'z.coerce.bigint(), or round it with json(schema, { longIntegers: "number" })';

type Attempt =
  | { readonly output: unknown; readonly problem?: undefined }
  | { readonly problem: FormatProblem };

/** Returns the output of the schema. */
export function validate(schema: StandardSchemaV1, value: unknown): unknown {
  const result = schema["~standard"].validate(value);
  if (result instanceof Promise) {
    result.catch(() => {});
    const { vendor } = schema["~standard"];
    throw formatProblem(`the ${vendor} schema validates asynchronously; it must be synchronous`);
  }
  if (result.issues !== undefined) throw new FormatProblem(result.issues.map(readIssue));
  return result.value;
}

function readIssue({ path = [], message }: StandardSchemaV1.Issue): ValidationIssue {
  return { path: pathOf(Array.from(path, (part) => (typeof part === "object" ? part.key : part))), message };
}

function pathOf(keys: readonly PropertyKey[]): string {
  return keys.reduce<string>((path, key) => {
    if (typeof key === "number") return `${path}[${key}]`;
    return path === "" ? String(key) : `${path}.${String(key)}`;
  }, "");
}

/** The elements of an array are one field. */
const fieldOf = (path: string): string => path.replace(/\[\d+\]/g, "[]");

/** `value` is `text` with bigints, and `digits` has each of them. */
export function validateExactly(
  schema: StandardSchemaV1,
  text: string,
  value: unknown,
  digits: readonly string[],
): unknown {
  const exact = attempt(schema, value);
  const missing = exact.problem ? new Set(digits) : missingFrom(exact.output, digits);
  if (missing.size === 0) return outputOf(exact);
  const integers: { readonly path: string; readonly integer: bigint }[] = [];
  mapBigints(parseWithBigints(text), (integer, keys) => integers.push({ path: pathOf(keys), integer }));
  /** The fields in `numbers` get numbers, and those in `probed` the bigints that equal them. */
  const attemptWith = (numbers: ReadonlySet<string>, probed?: ReadonlySet<string>): Attempt => {
    const convert = (integer: bigint, keys: readonly PropertyKey[]): unknown => {
      const field = fieldOf(pathOf(keys));
      if (probed?.has(field)) return BigInt(Number(integer));
      return numbers.has(field) ? Number(integer) : integer;
    };
    return attempt(schema, mapBigints(parseWithBigints(text), convert));
  };
  const doubtful = new Set(
    integers.flatMap(({ path, integer }) => (missing.has(String(integer)) ? fieldOf(path) : [])),
  );
  let rounded = attemptWith(doubtful);
  if (rounded.problem) {
    for (const { path } of rounded.problem.issues) doubtful.delete(fieldOf(path));
    rounded = attemptWith(doubtful);
  }
  if (rounded.problem && !exact.problem) return exact.output;
  const expected = roughly(outputOf(rounded));
  const differs = (fields: readonly string[]): boolean => {
    const probe = attemptWith(doubtful, new Set(fields));
    if (probe.problem) return true;
    // An output with a random id or the current time differs anyway.
    return roughly(probe.output) !== expected && roughly(outputOf(attemptWith(doubtful))) === expected;
  };
  const groups = doubtful.size > probesMax ? [[...doubtful]] : [...doubtful].map((field) => [field]);
  const numbers = new Set(groups.filter(differs).flat());
  const changed = integers.filter(({ path, integer }) => numbers.has(fieldOf(path)) && !fitsNumber(integer));
  if (changed.length > 0)
    throw new FormatProblem(changed.map(({ path }) => ({ path, message: roundingRemedy })));
  return outputOf(
    numbers.size === 0 ? exact : numbers.size === doubtful.size ? rounded : attemptWith(numbers),
  );
}

/** A schema's own code may throw if it computes with a bigint. */
function attempt(schema: StandardSchemaV1, value: unknown): Attempt {
  try {
    return { output: validate(schema, value) };
  } catch (error) {
    return { problem: error instanceof FormatProblem ? error : formatProblem(String(error), error) };
  }
}

function outputOf(result: Attempt): unknown {
  if (result.problem) throw result.problem;
  return result.output;
}

/** The digits that the output has less often, as bigints, than the input. */
function missingFrom(output: unknown, digits: readonly string[]): Set<string> {
  const counts = new Map<string, number>();
  for (const one of digits) counts.set(one, (counts.get(one) ?? 0) + 1);
  const note = (integer: bigint): bigint => {
    const left = (counts.get(String(integer)) ?? 0) - 1;
    if (left > 0) counts.set(String(integer), left);
    else counts.delete(String(integer));
    return integer;
  };
  orElse(() => mapBigints(output, note), null);
  return new Set(counts.keys());
}

/** Equal for outputs that differ only in the type or the last digits of long integers. */
function roughly(output: unknown): string {
  const asNumber = (_key: string, part: unknown): unknown => (typeof part === "bigint" ? Number(part) : part);
  const text = orElse(() => JSON.stringify(output, asNumber), undefined) ?? "";
  return text.replace(/"?(-?\d{16,})"?/g, (_, long: string) => String(Number(long)));
}
