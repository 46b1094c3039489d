// core: converts values with a schema to and from the JSON of Kafka's JsonConverter. Where Kafka would
// truncate or wrap a value that does not fit its type, these functions throw DataError.
import { javaDoubleText } from "../../base/java-double-text.ts";
import { setField } from "../../base/objects.ts";
import { quoted } from "../../base/quoted.ts";
import { DataError } from "../errors.ts";
import { fromBase64 } from "./bytes.ts";
import { dayMs } from "./calendar.ts";
import { jsonForm } from "./json-form.ts";
import { exactJson, jsonNumber } from "./json-text.ts";
import { asStruct, dateOrCount, epochMs, isHeldInDate } from "./logical-types.ts";
import { fitFloat, fitInteger, isNumeric, toDecimal, typeMismatch } from "./numbers.ts";
import {
  base64,
  checkDepth,
  Decimal,
  dateName,
  decimalName,
  getField,
  isObject,
  type Schema,
  timeName,
} from "./schema.ts";

export interface PayloadFormat {
  readonly decimals: "BASE64" | "NUMERIC";
  /** Whether an optional field's default replaces null. With null, it fills only a field that is absent. */
  readonly replacesNull: boolean | null;
  /** Whether floats are written as Java writes them, such as `1.0`. @default false */
  readonly hasJavaFloats?: boolean;
}

const nonFinite = new Set<unknown>(["NaN", "Infinity", "-Infinity"]);

export function scaleOf(schema: Schema): number {
  const scale = schema.parameters?.scale ?? "";
  if (/^-?\d{1,9}$/.test(scale)) return Number(scale);
  throw new DataError('the schema of a Decimal needs an integer parameter "scale"');
}

/** The value, or the default that stands in for it, or null. Throws DataError if a value is required. */
export function orDefault(
  value: unknown,
  schema: Schema,
  format: Pick<PayloadFormat, "replacesNull">,
): unknown {
  if (value !== null && value !== undefined) return value;
  const fallback = schema.default ?? null;
  if (schema.optional === true) return (format.replacesNull ?? value === undefined) ? fallback : null;
  if (fallback !== null) return fallback;
  throw new DataError(`Invalid null value for required ${schema.type.toUpperCase()} field`);
}

/** Prefixes a DataError with the path of the field that caused it. */
class FieldError extends DataError {
  readonly path: string;
  readonly reason: string;

  constructor(field: string, error: DataError) {
    const path = error instanceof FieldError ? `${field}.${error.path}` : field;
    const reason = error instanceof FieldError ? error.reason : error.message;
    super(`field ${quoted(path)}: ${reason}`);
    this.path = path;
    this.reason = reason;
  }
}

/** Adds the field's name to a DataError of `run`. */
export function inField<Result>(field: string, run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    throw errorInField(field, error);
  }
}

export function errorInField(field: string, error: unknown): unknown {
  return error instanceof DataError ? new FieldError(field, error) : error;
}

/** Throws DataError. */
export function listItems(value: unknown): readonly unknown[] {
  if (Array.isArray(value) || value instanceof Set) return [...value];
  throw typeMismatch(value, "array");
}

/** Throws DataError. */
export function mapEntries(value: unknown): [unknown, unknown][] {
  if (value instanceof Map) return [...value];
  if (isObject(value)) return Object.entries(value);
  throw typeMismatch(value, "map");
}

/** Throws DataError unless the scale holds the number exactly. */
export function fitDecimal(value: unknown, scale: number): Decimal {
  if (!isNumeric(value) && typeof value !== "string") throw typeMismatch(value, "Decimal");
  const decimal = typeof value === "string" ? Decimal.parse(value) : toDecimal(value);
  return new Decimal(decimal.unscaled, decimal.scale).withScale(scale);
}

type Convert = (schema: Schema, value: unknown, format: PayloadFormat, depth: number) => unknown;

/** Applies `convert` to the members of an array or a struct. */
function convertMembers(
  convert: Convert,
  schema: Schema,
  value: unknown,
  format: PayloadFormat,
  depth: number,
): unknown {
  checkDepth(depth);
  if (schema.type === "array") {
    return listItems(value).map((item) => convert(schema.items!, item, format, depth + 1));
  }
  const members = asStruct(value, schema);
  if (!isObject(members)) throw typeMismatch(value, "struct");
  const struct: Record<string, unknown> = {};
  for (const { field, schema: own } of schema.fields ?? []) {
    try {
      setField(struct, field, convert(own, getField(members, field), format, depth + 1));
    } catch (error) {
      throw errorInField(field, error);
    }
  }
  return struct;
}

function convertPairs(
  convert: Convert,
  schema: Schema,
  pairs: Iterable<readonly unknown[]>,
  format: PayloadFormat,
  depth: number,
): [unknown, unknown][] {
  checkDepth(depth);
  const converted: [unknown, unknown][] = [];
  for (const [key, value] of pairs) {
    converted.push([
      convert(schema.keys!, key, format, depth + 1),
      convert(schema.values!, value, format, depth + 1),
    ]);
  }
  return converted;
}

/** Takes what `parseJson` returned. */
export function fromPayload(schema: Schema | null, json: unknown, format: PayloadFormat, depth = 0): unknown {
  if (schema === null) return json;
  if (json === null || json === undefined) return orDefault(json, schema, format);
  const { type } = schema;
  if (schema.name === decimalName) {
    if (typeof json === "string") return Decimal.fromBytes(fromBase64(json), scaleOf(schema));
    if (isNumeric(json)) return toDecimal(json).withScale(scaleOf(schema));
    throw typeMismatch(json, "Decimal");
  }
  switch (type) {
    case "string":
    case "boolean":
      if (typeof json === type) return json;
      break;
    case "bytes":
      if (typeof json === "string") return fromBase64(json);
      break;
    case "float32":
    case "float64":
      return nonFinite.has(json) ? Number(json) : fitFloat(json, type);
    case "array":
    case "struct":
      return convertMembers(fromPayload, schema, json, format, depth);
    case "map":
      if (schema.keys!.type === "string" && isObject(json)) {
        return Object.fromEntries(convertPairs(fromPayload, schema, Object.entries(json), format, depth));
      }
      if (Array.isArray(json) && json.every((pair) => Array.isArray(pair) && pair.length === 2)) {
        return new Map(convertPairs(fromPayload, schema, json, format, depth));
      }
      break;
    default: {
      const count = fitInteger(json, type);
      return isHeldInDate(schema) ? dateOrCount(checkTime(count, schema), schema) : count;
    }
  }
  throw typeMismatch(json, type);
}

export function checkTime(count: number | bigint, schema: Schema): number | bigint {
  if (schema.name === timeName && (count < 0 || count > dayMs)) throw typeMismatch(count, "Time");
  return count;
}

/** The days or milliseconds that Kafka stores for a Date under this schema. */
export function dateCount(date: Date, schema: Schema | null): number {
  const ms = epochMs(date);
  if (schema?.name === dateName) return Math.floor(ms / dayMs);
  return schema?.name === timeName && ms !== dayMs ? ((ms % dayMs) + dayMs) % dayMs : ms;
}

/** Returns a tree for `JSON.stringify`. */
export function toPayload(
  schema: Schema | null | undefined,
  given: unknown,
  format: PayloadFormat,
  depth = 0,
): unknown {
  if (schema === null || schema === undefined) return jsonForm(given);
  const value = orDefault(given, schema, format);
  if (value === null) return null;
  const { type } = schema;
  if (schema.name === decimalName) {
    const decimal = fitDecimal(value, scaleOf(schema));
    return format.decimals === "NUMERIC" ? decimal.toJSON() : base64(decimal.toBytes());
  }
  switch (type) {
    case "string":
    case "boolean":
      if (typeof value === type) return value;
      if (type === "string" && (value instanceof Date || value instanceof URL)) return jsonForm(value);
      break;
    case "bytes":
      if (value instanceof Uint8Array) return base64(value);
      break;
    case "float32":
    case "float64": {
      const number = fitFloat(value, type);
      if (!format.hasJavaFloats || !Number.isFinite(number)) return jsonNumber(number);
      return exactJson(javaDoubleText(number));
    }
    case "array":
    case "struct":
      return convertMembers(toPayload, schema, value, format, depth);
    case "map": {
      const pairs = convertPairs(toPayload, schema, mapEntries(value), format, depth);
      return schema.keys?.type === "string" ? Object.fromEntries(pairs) : pairs;
    }
    default: {
      // Any other named type, such as MicroTimestamp, would get the milliseconds in the wrong unit.
      const isDate = value instanceof Date && (schema.name === undefined || isHeldInDate(schema));
      return jsonNumber(checkTime(fitInteger(isDate ? dateCount(value, schema) : value, type), schema));
    }
  }
  throw typeMismatch(value, type);
}
