// core: derives schemas from values.
import { DataError } from "../errors.ts";
import { toPayload } from "./json-payload.ts";
import {
  asOptional,
  checkDepth,
  Decimal,
  decimalSchema,
  type Field,
  getField,
  isObject,
  type Schema,
  timestampSchema,
} from "./schema.ts";

const schemas = {
  string: { type: "string", optional: true },
  boolean: { type: "boolean", optional: true },
  int64: { type: "int64", optional: true },
  float64: { type: "float64", optional: true },
  bytes: { type: "bytes", optional: true },
  timestamp: asOptional(timestampSchema),
} as const satisfies Record<string, Schema>;

/** An optional schema for a value that has no members, or null for any other. */
export function inferSchema(value: unknown): Schema | null {
  if (typeof value === "string") return schemas.string;
  if (typeof value === "boolean") return schemas.boolean;
  if (typeof value === "number") return Number.isSafeInteger(value) ? schemas.int64 : schemas.float64;
  if (typeof value === "bigint") {
    return BigInt.asIntN(64, value) === value ? schemas.int64 : asOptional(decimalSchema(0));
  }
  if (value instanceof Decimal) return asOptional(decimalSchema(value.scale));
  if (value instanceof Date) return schemas.timestamp;
  return value instanceof Uint8Array ? schemas.bytes : null;
}

function fits(schema: Schema, value: unknown): boolean {
  try {
    toPayload(schema, value, { decimals: "NUMERIC", replacesNull: false });
    return true;
  } catch (error) {
    if (error instanceof DataError) return false;
    throw error;
  }
}

/**
 * Updates a schema after a transform has changed the value but not the schema. Fields that still fit keep
 * their types. Returns the same object if nothing changed, and null if no schema describes the value.
 */
export function adaptSchema(schema: Schema | null, value: unknown, depth = 0): Schema | null {
  if (value === null || value === undefined) return schema && asOptional(schema);
  checkDepth(depth);
  if (isObject(value) && schema?.type !== "map") return adaptStruct(schema, value, depth + 1);
  if (Array.isArray(value)) {
    let items = schema?.items ?? null;
    for (const item of value) items = adaptSchema(items, item, depth + 1);
    if (items === null || value.some((item) => adaptSchema(items, item, depth + 1) !== items)) return null;
    return items === schema?.items ? schema : { type: "array", optional: true, items };
  }
  return schema !== null && fits(schema, value) ? schema : inferSchema(value);
}

function adaptStruct(
  schema: Schema | null,
  value: Readonly<Record<string, unknown>>,
  depth: number,
): Schema | null {
  const before = new Map(schema?.fields?.map(({ field, schema: own }) => [field, own]));
  const fields: Field[] = [];
  let isSame = schema?.type === "struct";
  for (const field of new Set([...before.keys(), ...Object.keys(value)])) {
    const old = before.get(field) ?? null;
    const item = getField(value, field);
    // A removed field must not come back as null, which would overwrite a column.
    const own = item === undefined ? undefined : adaptSchema(old, item, depth);
    if (own === null && item !== null) return null;
    if (own !== undefined) fields.push({ field, schema: own ?? schemas.string });
    isSame &&= own === old && own !== null;
  }
  if (isSame) return schema;
  const { default: _default, ...base } =
    schema?.type === "struct" ? schema : { optional: true, default: null };
  return { ...base, type: "struct", fields };
}
