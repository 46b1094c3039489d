// Maps records to Parquet columns: by their schema if they have one, and otherwise by all values of a file.
import { dayNanos } from "../../data/calendar.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { debezium, decimalOf, temporalNanos, temporalType } from "../../data/logical-types.ts";
import { isNumeric } from "../../data/numbers.ts";
import {
  checkDepth,
  Decimal,
  decimalName,
  getField,
  isObject,
  kindOf,
  type Schema,
  timestampName,
} from "../../data/schema.ts";
import { DataError } from "../../errors.ts";

/** An element of Parquet's schema, which lists its tree depth first. */
type Element = Readonly<Record<string, unknown>> & { readonly name: string };

interface Column {
  readonly elements: readonly Element[];
  /** Converts a value to what the writer expects. Throws DataError. */
  readonly convert: (value: unknown) => unknown;
}

/** A column's type without its name. `convert` gets no nulls, and returns undefined for a wrong kind. */
interface ColumnType {
  readonly element: Readonly<Record<string, unknown>>;
  readonly children?: readonly Element[];
  readonly convert: (value: unknown) => unknown;
}

/** The most digits that Spark, Hive, Trino and DuckDB read exactly. */
const precisionMax = 38;

const utf8 = { type: "BYTE_ARRAY", converted_type: "UTF8", logical_type: { type: "STRING" } };
const asText = (convert: (value: unknown) => string | undefined): ColumnType => ({ element: utf8, convert });

const only =
  (kind: string) =>
  (value: unknown): unknown =>
    typeof value === kind ? value : undefined;

function wholeNumber(value: unknown, bits: number): number | bigint | undefined {
  if (typeof value !== "bigint" && !Number.isInteger(value)) return undefined;
  const whole = BigInt(value as number);
  if (BigInt.asIntN(bits, whole) !== whole) throw new DataError(`${whole} does not fit ${bits} bits`);
  return bits === 64 ? whole : Number(whole);
}

function integerType(bits: number): ColumnType {
  // Only the older annotation: the library writes the newer one in a form that Arrow cannot read.
  const element = bits < 32 ? { type: "INT32", converted_type: `INT_${bits}` } : { type: `INT${bits}` };
  return { element, convert: (value) => wholeNumber(value, bits) };
}

function asDecimal(value: unknown): Decimal | undefined {
  if (typeof value === "bigint" || Number.isFinite(value)) return Decimal.parse(String(value));
  return decimalOf(value, null) ?? undefined;
}

function decimalType(precision: number, scale: number): ColumnType {
  const limit = 10n ** BigInt(precision);
  const annotation = { converted_type: "DECIMAL", logical_type: { type: "DECIMAL", precision, scale } };
  const length = Math.ceil((limit.toString(2).length + 1) / 8);
  return {
    element: { type: "FIXED_LEN_BYTE_ARRAY", type_length: length, precision, scale, ...annotation },
    convert(value) {
      const unscaled = asDecimal(value)?.withScale(scale).unscaled;
      if (unscaled === undefined || (unscaled < limit && unscaled > -limit)) return unscaled;
      throw new DataError(`the number has more than the ${precision} digits of its column`);
    },
  };
}

function declaredDecimal({ parameters }: Schema): ColumnType {
  const scale = Number(parameters?.scale ?? 0);
  const declared = Number(parameters?.["connect.decimal.precision"]);
  // Parquet allows neither a negative scale nor one above the precision.
  const precision = Math.max(declared > 0 ? declared - Math.min(scale, 0) : precisionMax, scale);
  if (precision <= precisionMax) return decimalType(precision, Math.max(scale, 0));
  return asText((value) => asDecimal(value)?.toString());
}

const units = new Map([
  [1_000_000n, "MILLIS"],
  [1_000n, "MICROS"],
  [1n, "NANOS"],
]);

function timestampElement(unit: string | undefined, isAdjustedToUTC: boolean): ColumnType["element"] {
  // The older annotation always means an instant.
  const older = isAdjustedToUTC ? { converted_type: `TIMESTAMP_${unit}` } : {};
  return { type: "INT64", ...older, logical_type: { type: "TIMESTAMP", unit, isAdjustedToUTC } };
}

/** ZonedTimestamp's infinities, as DuckDB and PostgreSQL store them. */
const infinities = new Map<unknown, bigint>([
  ["infinity", 2n ** 63n - 1n],
  ["-infinity", 1n - 2n ** 63n],
]);

function zonedMicros(value: unknown, schema: Schema): unknown {
  const nanos = temporalNanos(value, schema);
  if (nanos === null) return infinities.get(value);
  if (nanos % 1_000n !== 0n) throw new DataError("the timestamp is more precise than microseconds");
  return wholeNumber(nanos / 1_000n, 64);
}

/** Null if Parquet has no such type. */
function temporalColumnType(schema: Schema): ColumnType | null {
  const { kind, unit } = temporalType(schema) ?? {};
  if (kind === "zonedTimestamp") {
    return { element: timestampElement("MICROS", true), convert: (value) => zonedMicros(value, schema) };
  }
  if (!unit || kind === "duration") return null;
  const bits = schema.type === "int32" ? 32 : 64;
  const convert = (value: unknown): number | bigint | undefined =>
    wholeNumber(value instanceof Date ? temporalNanos(value, schema)! / unit : value, bits);
  if (kind === "date") {
    return { element: { type: "INT32", converted_type: "DATE", logical_type: { type: "DATE" } }, convert };
  }
  if (kind === "timestamp") {
    return { element: timestampElement(units.get(unit), schema.name === timestampName), convert };
  }
  return {
    element: {
      type: `INT${bits}`,
      logical_type: { type: "TIME", unit: units.get(unit), isAdjustedToUTC: false },
    },
    convert(value) {
      const count = convert(value);
      if (count === undefined || (count >= 0 && BigInt(count) * unit <= dayNanos)) return count;
      throw new DataError("the time is not between 00:00 and 24:00; cast the field to a string or an int64");
    },
  };
}

function structType(schema: Schema, path: string, depth: number): ColumnType {
  const fields = (schema.fields ?? []).map(({ field, schema: inner }) => ({
    field,
    column: columnOf(field, inner, path === "" ? field : `${path}.${field}`, depth + 1),
  }));
  // Parquet has no empty groups.
  if (fields.length === 0) return asText((value) => jsonFormText(value));
  const known = new Set(fields.map(({ field }) => field));
  return {
    element: { num_children: fields.length },
    children: fields.flatMap(({ column }) => column.elements),
    convert(value) {
      if (!isObject(value)) return undefined;
      const extra = Object.keys(value).find((name) => !known.has(name) && (value[name] ?? null) !== null);
      if (extra !== undefined) throw new DataError(`its schema has no field ${extra}`);
      return Object.fromEntries(
        fields.map(({ field, column }) => [field, column.convert(getField(value, field))]),
      );
    },
  };
}

function listType(schema: Schema, path: string, depth: number): ColumnType {
  const item = columnOf("element", schema.items!, `${path}[]`, depth + 1);
  return {
    element: { num_children: 1, converted_type: "LIST", logical_type: { type: "LIST" } },
    children: [{ name: "list", repetition_type: "REPEATED", num_children: 1 }, ...item.elements],
    convert: (value) => (Array.isArray(value) ? Array.from(value, item.convert) : undefined),
  };
}

function mapType(schema: Schema, path: string, depth: number): ColumnType {
  const key = columnOf("key", { ...schema.keys!, optional: false }, `${path}.key`, depth + 1);
  const item = columnOf("value", schema.values!, `${path}.value`, depth + 1);
  const entry = { name: "key_value", repetition_type: "REPEATED", num_children: 2 };
  return {
    element: { num_children: 1, converted_type: "MAP", logical_type: { type: "MAP" } },
    children: [entry, ...key.elements, ...item.elements],
    convert(value) {
      const pairs = value instanceof Map ? [...value] : isObject(value) ? Object.entries(value) : undefined;
      return pairs?.map(([name, inner]) => ({ key: key.convert(name), value: item.convert(inner) }));
    },
  };
}

function float32(value: unknown): number | undefined {
  if (typeof value !== "number") return undefined;
  if (!Number.isFinite(value) || Number.isFinite(Math.fround(value))) return value;
  throw new DataError(`${value} does not fit 32 bits`);
}

const plainTypes = {
  boolean: { element: { type: "BOOLEAN" }, convert: only("boolean") },
  int8: integerType(8),
  int16: integerType(16),
  int32: integerType(32),
  int64: integerType(64),
  float32: { element: { type: "FLOAT" }, convert: float32 },
  float64: { element: { type: "DOUBLE" }, convert: only("number") },
  string: { element: utf8, convert: only("string") },
  bytes: {
    element: { type: "BYTE_ARRAY" },
    convert: (value) => (value instanceof Uint8Array ? value : undefined),
  },
} satisfies Record<string, ColumnType>;

function typeOf(schema: Schema, path: string, depth: number): ColumnType {
  if (schema.name === decimalName) return declaredDecimal(schema);
  if (schema.name === debezium.variableScaleDecimal.name) {
    return asText((value) => decimalOf(value, schema)?.toString());
  }
  const temporal = temporalColumnType(schema);
  if (temporal !== null) return temporal;
  if (schema.type === "struct") return structType(schema, path, depth);
  if (schema.type === "array") return listType(schema, path, depth);
  if (schema.type === "map") return mapType(schema, path, depth);
  return plainTypes[schema.type];
}

/** Marks an error that already names its field. */
class FieldError extends DataError {}

function columnOf(name: string, schema: Schema, path: string, depth: number): Column {
  checkDepth(depth);
  const { element, children = [], convert } = typeOf(schema, path, depth);
  const isOptional = schema.optional === true;
  const checked = (given: unknown): unknown => {
    const value = given ?? (isOptional ? null : (schema.default ?? null));
    const converted = value === null ? (isOptional ? null : undefined) : convert(value);
    if (converted !== undefined) return converted;
    throw new DataError(`it is ${kindOf(value)}, but its schema says ${schema.name ?? schema.type}`);
  };
  return {
    elements: [{ name, repetition_type: isOptional ? "OPTIONAL" : "REQUIRED", ...element }, ...children],
    convert(value) {
      try {
        return checked(value);
      } catch (error) {
        if (!(error instanceof DataError) || error instanceof FieldError) throw error;
        const subject = path === "" ? "The value" : `The field ${path}`;
        throw new FieldError(`${subject} does not fit Parquet: ${error.message}.`);
      }
    },
  };
}

/** The schema of a whole file, and the conversion of a value to one row of it. */
export interface Table {
  readonly elements: readonly Element[];
  readonly names: readonly string[];
  /** Throws DataError. */
  readonly rowOf: (value: unknown) => Readonly<Record<string, unknown>>;
}

/** The fields of a struct become the columns. Any other value becomes the column `value`. */
export function tableOf(schema: Schema): Table {
  const isRow = (schema.fields?.length ?? 0) > 0 && schema.name !== debezium.variableScaleDecimal.name;
  const fields = isRow ? schema.fields! : [{ field: "value", schema }];
  const { elements, convert } = columnOf("root", { type: "struct", fields }, "", 0);
  return {
    elements: [{ name: "root", num_children: fields.length }, ...elements.slice(1)],
    names: fields.map(({ field }) => field),
    rowOf: (value) => convert(isRow ? value : { value }) as Record<string, unknown>,
  };
}

/** A type that holds all of these numbers exactly. */
function numberType(values: readonly unknown[]): ColumnType {
  const isInt64 = (value: unknown): boolean =>
    typeof value === "bigint" ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value);
  if (values.every(isInt64)) return plainTypes.int64;
  if (values.every((value) => typeof value === "number")) return plainTypes.float64;
  let scale = 0;
  let wholeDigits = 0;
  for (const value of values) {
    const decimal = asDecimal(value);
    const digits =
      decimal === undefined ? Number.POSITIVE_INFINITY : String(decimal.unscaled).replace("-", "").length;
    scale = Math.max(scale, decimal?.scale ?? 0);
    wholeDigits = Math.max(wholeDigits, digits - (decimal?.scale ?? 0));
  }
  return wholeDigits + scale <= precisionMax ? decimalType(precisionMax, scale) : asText(String);
}

function inferredType(values: readonly unknown[]): ColumnType {
  const all = (test: (value: unknown) => boolean): boolean => values.every(test);
  if (all((value) => typeof value === "string")) return plainTypes.string;
  if (all((value) => typeof value === "boolean")) return plainTypes.boolean;
  if (all((value) => value instanceof Uint8Array)) return plainTypes.bytes;
  if (all((value) => value instanceof Date)) {
    return {
      element: timestampElement("MILLIS", true),
      convert: (value) => BigInt((value as Date).getTime()),
    };
  }
  if (all(isNumeric)) return numberType(values);
  // As JSON, the string "1" stays distinct from the number 1.
  return asText((value) => jsonFormText(value));
}

/** Optional columns in the order of their first appearance, with types that change none of the rows. */
export function inferredTable(rows: readonly Readonly<Record<string, unknown>>[]): Table {
  const valuesOf = new Map<string, unknown[]>();
  for (const row of rows) {
    for (const [name, value] of Object.entries(row)) {
      if (!valuesOf.has(name)) valuesOf.set(name, []);
      if (value !== null && value !== undefined) valuesOf.get(name)!.push(value);
    }
  }
  // A file without columns has no rows either.
  if (valuesOf.size === 0) valuesOf.set("value", []);
  const columns = [...valuesOf].map(([name, values]) => ({ name, ...inferredType(values) }));
  return {
    elements: [
      { name: "root", num_children: columns.length },
      ...columns.map(({ name, element }) => ({ name, repetition_type: "OPTIONAL", ...element })),
    ],
    names: columns.map(({ name }) => name),
    rowOf: (row) =>
      Object.fromEntries(
        columns.map(({ name, convert }) => {
          const value = getField(row as Record<string, unknown>, name) ?? null;
          return [name, value === null ? null : convert(value)];
        }),
      ),
  };
}
