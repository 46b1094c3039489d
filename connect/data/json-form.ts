// core: the JSON form in which all sinks and commands write values.
import { setField } from "../../base/objects.ts";
import { DataError } from "../errors.ts";
import { isRawJSON, jsonNumber, parseJson } from "./json-text.ts";
import {
  decimalOf,
  epochMs,
  isHeldInDate,
  temporalNanos,
  temporalText,
  temporalType,
} from "./logical-types.ts";
import { base64, checkDepth, Decimal, isOpaque, kindOf, type Schema } from "./schema.ts";

/**
 * How to write dates and times.
 * - "dates": a Date is an ISO timestamp in UTC, and Debezium's types stay the numbers that they are.
 * - "text": every type is ISO text of its own kind, such as `2024-01-31` or `12:30:00.000001`.
 * - "numbers": as JsonConverter writes them. Only a Date without a schema is an ISO timestamp.
 */
export type TimeForm = "dates" | "text" | "numbers";

/**
 * Returns a tree for `jsonText` or `JSON.stringify`. Decimals and big integers become exact numbers, bytes
 * base64, and NaN and the infinities strings. A map becomes an object, or an array of pairs if a key is not a
 * string. Throws DataError for an invalid Date, or a value that is nested too deeply.
 */
export function jsonForm(value: unknown, schema: Schema | null = null, times: TimeForm = "dates"): unknown {
  return formOf(value, schema, times, 0) ?? null;
}

/** The text of `jsonForm`, on one line. */
export function jsonFormText(
  value: unknown,
  schema: Schema | null = null,
  times: TimeForm = "dates",
): string {
  return JSON.stringify(jsonForm(value, schema, times)) ?? "null";
}

/** Text for a message about a value. Unlike `jsonFormText`, it never throws. */
export function excerptText(value: unknown): string {
  try {
    return jsonFormText(value);
  } catch {
    return `(${kindOf(value)} that cannot be printed)`;
  }
}

function formOf(value: unknown, schema: Schema | null, times: TimeForm, depth: number): unknown {
  if (value === null || value === undefined) return value;
  if (value instanceof Date) return dateForm(value, schema, times);
  if (typeof value === "number" || typeof value === "bigint") {
    const isText = schema !== null && (times === "text" || (times === "dates" && isHeldInDate(schema)));
    return (isText ? temporalText(value, schema) : null) ?? jsonNumber(value);
  }
  if (typeof value === "string" && schema?.parameters?.["ottla.nested"]) return nestedForm(value, depth);
  if (typeof value !== "object") return value;
  if (value instanceof Uint8Array) return base64(value);
  const decimal = decimalOf(value, schema);
  if (decimal !== null) return new Decimal(decimal.unscaled, decimal.scale).toJSON();
  if (isRawJSON(value)) return value;
  checkDepth(depth);
  if (Array.isArray(value) || value instanceof Set) {
    const items: unknown[] = [];
    for (const item of value) items.push(formOf(item, schema?.items ?? null, times, depth + 1));
    return items;
  }
  if (value instanceof Map) return mapForm(value, schema, times, depth + 1);
  const fields = value as Record<string, unknown>;
  if (typeof fields.toJSON === "function") return formOf(fields.toJSON(), schema, times, depth + 1);
  if (Object.getPrototypeOf(value) !== Object.prototype && isOpaque(value)) {
    throw new DataError(`an instance of ${value.constructor?.name} cannot be written as JSON`);
  }
  const form: Record<string, unknown> = {};
  const names = Object.keys(fields);
  for (let index = 0; index < names.length; index++) {
    const name = names[index]!;
    setField(form, name, formOf(fields[name], memberSchema(schema, name, index), times, depth + 1));
  }
  return form;
}

function nestedForm(text: string, depth: number): unknown {
  try {
    return formOf(parseJson(text), null, "dates", depth);
  } catch (error) {
    // A transform may have replaced the JSON with other text.
    if (error instanceof SyntaxError) return text;
    throw error;
  }
}

/** Fields are usually in the order of their schema, so `index` is tried first. */
function memberSchema(schema: Schema | null, name: string, index: number): Schema | null {
  if (schema?.fields === undefined) return schema?.values ?? null;
  const expected = schema.fields[index];
  return (
    (expected?.field === name ? expected : schema.fields.find(({ field }) => field === name))?.schema ?? null
  );
}

function mapForm(map: Map<unknown, unknown>, schema: Schema | null, times: TimeForm, depth: number): unknown {
  const pairs: [unknown, unknown][] = [];
  let hasStringKeys = (schema?.keys?.type ?? "string") === "string";
  for (const [key, item] of map) {
    hasStringKeys &&= typeof key === "string";
    pairs.push([
      formOf(key, schema?.keys ?? null, times, depth),
      formOf(item, schema?.values ?? null, times, depth),
    ]);
  }
  return hasStringKeys ? Object.fromEntries(pairs) : pairs;
}

function dateForm(date: Date, schema: Schema | null, times: TimeForm): unknown {
  epochMs(date);
  const type = temporalType(schema);
  if (times === "numbers" && type?.unit) return jsonNumber(temporalNanos(date, schema)! / type.unit);
  return times === "text" && type !== null ? temporalText(date, schema) : date.toISOString();
}
