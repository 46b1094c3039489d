// The schemas of the spooldir connectors (`value.schema`, `key.schema`), and the conversion of a row to
// their types. An integer or a decimal that does not fit its type is an error.

import { quoted } from "../../../base/quoted.ts";
import { dayMs } from "../../data/calendar.ts";
import { jsonText, parseJson } from "../../data/json-text.ts";
import { isHeldInDate } from "../../data/logical-types.ts";
import { integerBits } from "../../data/numbers.ts";
import {
  Decimal,
  dateName,
  decimalName,
  exactNumber,
  getField,
  isObject,
  type Schema,
  type SchemaType,
  timestampName,
} from "../../data/schema.ts";
import { ConfigError, DataError, orElse } from "../../errors.ts";

const plainTypes = ["int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string"];

/** Returns milliseconds since 1970 of a text or a Unix time. Throws DataError or ConfigError. */
export type DateParser = (value: string | number | bigint) => number;

/** The names of the fields as they are written. An object would list names such as "2024" first. */
function fieldNames(text: string): string[] {
  const marked = text.replace(/"(?:[^"\\]|\\.)*"(\s*:)?/g, (all, colon) =>
    colon ? `"_${all.slice(1)}` : all,
  );
  return Object.keys(JSON.parse(marked)._fieldSchemas ?? {}).map((name) => name.slice(1));
}

function commonOf(json: Readonly<Record<string, unknown>>): Omit<Schema, "type"> {
  const { name, version, doc, isOptional, parameters } = json;
  const texts = isObject(parameters)
    ? Object.entries(parameters).map(([key, item]) => [key, String(item)])
    : null;
  return {
    optional: isOptional === true,
    ...(typeof name === "string" ? { name } : {}),
    ...(typeof version === "number" ? { version } : {}),
    ...(typeof doc === "string" ? { doc } : {}),
    ...(texts === null ? {} : { parameters: Object.fromEntries(texts) }),
  };
}

function fieldSchema(field: string, json: unknown): Schema {
  const given = isObject(json) ? json : {};
  const schema: Schema = { type: String(given.type).toLowerCase() as SchemaType, ...commonOf(given) };
  const isDecimal = schema.name === decimalName && /^\d{1,4}$/.test(schema.parameters?.scale ?? "");
  if (!isDecimal && (!plainTypes.includes(schema.type) || schema.name === decimalName)) {
    throw new Error(
      "a schema of strings, numbers, booleans, dates, times, and decimals with a scale, but the field " +
        `${quoted(field)} is none of these`,
    );
  }
  const { defaultValue = null } = given;
  if (defaultValue === null) return schema;
  try {
    return {
      ...schema,
      default: typed(defaultValue, schema, (ms) => (typeof ms === "number" ? ms : Number.NaN)),
    };
  } catch {
    throw new Error(`a schema in which the default of ${quoted(field)} has the field's type`);
  }
}

/** Parses the option. The empty string means no schema. Throws an error that says what it should be. */
export function readSpooldirSchema(text: string): Schema | null {
  if (text.trim() === "") return null;
  const json = orElse(() => parseJson(text), null);
  if (!isObject(json) || json.type !== "STRUCT" || !isObject(json.fieldSchemas ?? {}))
    throw new Error('JSON such as {"type":"STRUCT","fieldSchemas":{"id":{"type":"INT64"}}}');
  const items = json.fieldSchemas as Record<string, unknown>;
  const fields = fieldNames(text).map((field) => ({
    field,
    schema: fieldSchema(field, getField(items, field)),
  }));
  return { type: "struct", ...commonOf(json), fields };
}

function timeOf(value: unknown, text: string, { name }: Schema, parse: DateParser): Date {
  const isCount = name === timestampName && (typeof value === "bigint" || Number.isInteger(value));
  const date = new Date(parse(isCount ? (value as number | bigint) : text));
  const ms = date.getTime();
  if (Number.isNaN(ms)) throw new DataError(`${quoted(text)} is too far from 1970`);
  if (name === timestampName || (name === dateName ? ms % dayMs === 0 : ms >= 0 && ms < dayMs)) return date;
  throw new DataError(`${quoted(text)} is not ${name === dateName ? "midnight" : "a time of day"} in UTC`);
}

function typed(value: unknown, schema: Schema, parseDate: DateParser): unknown {
  const isScalar = typeof value !== "object" || value instanceof Decimal;
  const whole = isScalar ? String(value) : jsonText(value);
  if (value !== null && schema.type === "string") return whole;
  const text = whole.trim();
  if (value === null || text === "") {
    if (schema.optional === true || schema.default !== undefined) return schema.default ?? null;
    throw new DataError("it has no value, and is not optional");
  }
  if (schema.name === decimalName) return Decimal.parse(text).withScale(Number(schema.parameters?.scale));
  if (isHeldInDate(schema)) return timeOf(value, text, schema, parseDate);
  const bits = integerBits[schema.type];
  if (bits !== undefined) {
    const integer = /^[+-]?\d{1,30}$/.test(text) ? BigInt(text) : null;
    if (integer !== null && BigInt.asIntN(bits, integer) === integer) return exactNumber(integer);
  } else if (schema.type === "boolean") {
    if (/^(?:true|false)$/i.test(text)) return text.toLowerCase() === "true";
  } else {
    if (/^(?:NaN|[+-]?Infinity)$/.test(text)) return Number(text);
    const number = Decimal.parse(text).toNumber();
    if (Number.isFinite(schema.type === "float32" ? Math.fround(number) : number)) return number;
  }
  throw new DataError(`${quoted(text)} is not of type ${schema.type.toUpperCase()}`);
}

/** The fields that the schema names, in their types. Other fields are left out. Throws DataError. */
export function structOf(
  row: unknown,
  schema: Schema,
  parseDate: DateParser,
): Readonly<Record<string, unknown>> {
  if (!isObject(row)) throw new DataError("a schema requires rows or JSON objects");
  const entries = (schema.fields ?? []).map(({ field, schema: type }) => {
    try {
      return [field, typed(getField(row, field) ?? null, type, parseDate)];
    } catch (error) {
      if (error instanceof ConfigError) throw error;
      throw new DataError(`the field ${quoted(field)}: ${(error as Error).message}`);
    }
  });
  return Object.fromEntries(entries);
}
