// core: writes and reads the text of JSON values, with exact integers and a schema if there is one.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { asBuffer } from "../../base/as-buffer.ts";
import { orElse } from "../../base/or-else.ts";
import type { ValidationIssue } from "../errors.ts";
import { FormatProblem, formatProblem, requireBytes } from "./format-problem.ts";
import { findJsonLosses } from "./json-loss.ts";
import { bigintAsDigits, fitsNumber, mapBigints, parseWithBigints } from "./long-integers.ts";

type JsonReader = (text: string) => unknown;

const roundingRemedy =
  "a number would change the digits of an integer beyond 2^53; declare it as a bigint, such as " +
  'z.coerce.bigint(), or round it with json(schema, { longIntegers: "number" })';

export function jsonReader(schema: StandardSchemaV1 | undefined, rounds: boolean): JsonReader {
  if (schema === undefined) return (text) => parseText(text, rounds ? JSON.parse : parseWithBigints);
  if (rounds) return (text) => validate(schema, parseText(text, JSON.parse));
  return (text) => {
    const doubtful: string[] = [];
    const note = (digits: string): unknown => fitsNumber(digits) && doubtful.push(digits);
    const result = resultOf(
      schema,
      parseText(text, () => parseWithBigints(text, note)),
    );
    if (result.issues !== undefined) return readRefused(schema, text, result.issues);
    return doubtful.length === 0 ? result.value : readPassedOver(schema, text, result.value, doubtful);
  };
}

/** Where the schema has refused a bigint, it gets the number with the same digits. */
function readRefused(
  schema: StandardSchemaV1,
  text: string,
  issues: readonly StandardSchemaV1.Issue[],
): unknown {
  let value = parseWithBigints(text);
  let hasNumbers = false;
  const tooLong = new Set<StandardSchemaV1.Issue>();
  for (const issue of issues)
    value = mapBigints(value, keysOf(issue), (integer) => {
      if (fitsNumber(integer)) hasNumbers = true;
      else tooLong.add(issue);
      return fitsNumber(integer) ? Number(integer) : integer;
    });
  if (hasNumbers && tooLong.size === 0) return validate(schema, value);
  const problemOf = (issue: StandardSchemaV1.Issue): ValidationIssue => ({
    ...readIssue(issue),
    message: tooLong.has(issue) ? `${issue.message}; ${roundingRemedy}` : issue.message,
  });
  throw new FormatProblem((hasNumbers ? [...tooLong] : issues).map(problemOf));
}

/**
 * A schema can also refuse a bigint in silence, through a fallback value or another branch of a union. That
 * shows in digits which its output lacks, but has if it gets a number.
 */
function readPassedOver(schema: StandardSchemaV1, text: string, output: unknown, digits: string[]): unknown {
  const missingFrom = (value: unknown): Set<string> => {
    const written = orElse(() => jsonText(value, true), "");
    return new Set(digits).difference(new Set(written.match(/-?\d{16,}/g)));
  };
  const missing = missingFrom(output);
  if (missing.size === 0) return output;
  const numberOf = (integer: bigint): unknown => (missing.has(String(integer)) ? Number(integer) : integer);
  const other = orElse(() => validate(schema, mapBigints(parseWithBigints(text), [], numberOf)), output);
  return missingFrom(other).size < missing.size ? other : output;
}

/** A loss is harmless if the schema strips or replaces that part, so that a consumer still gets `output`. */
export function readsBack(read: JsonReader, text: string, output: unknown, hasBigints: boolean): boolean {
  try {
    const expected = jsonText(output, hasBigints);
    return findJsonLosses(output, expected) === null && jsonText(read(text), hasBigints) === expected;
  } catch {
    return false;
  }
}

/** Does not look for lost content; its callers have their own rules for that. */
export function stringifyJson(value: unknown, hasBigints = false): Uint8Array {
  return Buffer.from(jsonText(value, hasBigints), "utf8");
}

/**
 * The replacer more than doubles the time, and the error without it costs more still. So a writer starts to
 * use it with its first bigint.
 */
export function jsonWriter(hasBigints: boolean): (value: unknown) => string {
  let needsReplacer = hasBigints;
  const onBigint = (): void => {
    needsReplacer = true;
  };
  return (value) => jsonText(value, needsReplacer, onBigint);
}

/** A bigint is written as its digits. Unless `hasBigints` is set, its `toJSON` comes first, if it has one. */
function jsonText(value: unknown, hasBigints: boolean, onBigint?: () => void): string {
  let text: string | undefined;
  try {
    text = hasBigints ? JSON.stringify(value, bigintAsDigits) : JSON.stringify(value);
  } catch (error) {
    if (hasBigints) throw formatProblem(`it cannot be written as JSON: ${(error as Error).message}`, error);
    text = jsonText(value, true);
    onBigint?.();
  }
  if (text === undefined) throw formatProblem(`it is ${typeof value}, which JSON cannot contain`);
  return text;
}

export const textIn = (bytes: Uint8Array | null): string => asBuffer(requireBytes("JSON", bytes)).toString();

export function parseJson(given: Uint8Array | null): unknown {
  return parseText(textIn(given), JSON.parse);
}

/** An integer beyond 2^53 is a bigint. */
export function parseExactly(given: Uint8Array | null, onBigint?: () => void): unknown {
  return parseText(textIn(given), (text) => parseWithBigints(text, onBigint));
}

function parseText(text: string, parse: JsonReader): unknown {
  try {
    return parse(text);
  } catch (error) {
    throw formatProblem(`it is not JSON: ${(error as Error).message}`, error);
  }
}

/** Returns the output of the schema. */
export function validate(schema: StandardSchemaV1, value: unknown): unknown {
  const result = resultOf(schema, value);
  if (result.issues !== undefined) throw new FormatProblem(result.issues.map(readIssue));
  return result.value;
}

function resultOf(schema: StandardSchemaV1, value: unknown): StandardSchemaV1.Result<unknown> {
  const result = schema["~standard"].validate(value);
  if (!(result instanceof Promise)) return result;
  result.catch(() => {});
  const { vendor } = schema["~standard"];
  throw formatProblem(`the ${vendor} schema validates asynchronously; it must be synchronous`);
}

function keysOf({ path = [] }: StandardSchemaV1.Issue): PropertyKey[] {
  return Array.from(path, (part) => (typeof part === "object" ? part.key : part));
}

function readIssue(issue: StandardSchemaV1.Issue): ValidationIssue {
  let path = "";
  for (const key of keysOf(issue)) {
    if (typeof key === "number") path += `[${key}]`;
    else path += path === "" ? String(key) : `.${String(key)}`;
  }
  return { path, message: issue.message };
}
