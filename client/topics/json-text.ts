// core: writes and reads the text of JSON values, with exact integers and a schema if there is one.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { asBuffer } from "../../base/as-buffer.ts";
import { formatProblem, requireBytes } from "./format-problem.ts";
import { findJsonLosses } from "./json-loss.ts";
import { bigintAsDigits, parseWithBigints } from "./long-integers.ts";
import { validate, validateExactly } from "./standard-schema.ts";

type JsonReader = (text: string) => unknown;

export function jsonReader(schema: StandardSchemaV1 | undefined, longIntegers: string | null): JsonReader {
  const parse = longIntegers === "number" ? JSON.parse : parseWithBigints;
  if (schema === undefined) return (text) => parseText(text, parse);
  if (longIntegers !== null) return (text) => validate(schema, parseText(text, parse));
  return (text) => {
    const digits: string[] = [];
    const value = parseText(text, () => parseWithBigints(text, (one) => digits.push(one)));
    return digits.length === 0 ? validate(schema, value) : validateExactly(schema, text, value, digits);
  };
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
