// Turns the values of a column into the values and the schema of a record's field. A value arrives
// unchanged or is refused, unless the user has asked for a lossy mapping.
import { quoted } from "../../../../base/quoted.ts";
import { floorDivide, formatTimestamp, parseTime, parseTimestamp } from "../../../data/calendar.ts";
import { debezium, temporalValue } from "../../../data/logical-types.ts";
import {
  asOptional,
  Decimal,
  dateSchema,
  decimalSchema,
  exactNumber,
  type Schema,
  type SchemaType,
  timeSchema,
  timestampSchema,
} from "../../../data/schema.ts";
import { DataError } from "../../../errors.ts";
import { parseBytea, parsePostgresArray } from "../../postgres-text.ts";
import type { TimeZone } from "../time-zone.ts";
import type { ColumnType } from "./source-database.ts";

export const numericMappings = ["none", "precision_only", "best_fit", "best_fit_eager_double"] as const;

export const granularities = [
  "adaptive",
  "connect_logical",
  "micros_long",
  "micros_string",
  "micros_iso_datetime_string",
  "nanos_long",
  "nanos_string",
  "nanos_iso_datetime_string",
] as const;

export interface Mapping {
  readonly numeric: (typeof numericMappings)[number];
  readonly granularity: (typeof granularities)[number];
  /** The zone of the timestamps that have none. Null: they are taken as UTC. */
  readonly zone: TimeZone | null;
}

export interface ColumnReader {
  readonly schema: Schema;
  /** `raw` is not null: the server's text, its bytes, or a value of SQLite. Throws DataError. */
  readonly read: (raw: unknown) => unknown;
}

const fromText = (schema: Schema, read: (text: string) => unknown): ColumnReader => ({
  schema,
  read: (raw) => read(String(raw)),
});

function int64(value: bigint, remedy: string): number | bigint {
  if (BigInt.asIntN(64, value) === value) return exactNumber(value);
  throw new DataError(`${value} is outside the range of int64. ${remedy}`);
}

const castRemedy = "Cast the column to a decimal or to text in a view or a query.";

function finiteDecimal(text: string): Decimal {
  if (/\d/.test(text)) return Decimal.parse(text);
  throw new DataError(`a Decimal cannot hold ${text}. Cast the column to text in a view or a query.`);
}

function exactDouble(text: string): number {
  const number = Number(text);
  if (!Number.isFinite(number) || Decimal.parse(String(number)).equals(Decimal.parse(text))) return number;
  throw new DataError(
    `a float64 cannot hold ${text}. Set numeric.mapping to none, or to best_fit_eager_double to round it.`,
  );
}

/** The rules of Confluent's connector. 18 digits always fit into an int64. */
function decimalReader(precision: number, scale: number, mapping: Mapping["numeric"]): ColumnReader {
  if (mapping !== "none" && scale === 0 && precision <= 18) {
    const type = precision > 9 ? "int64" : precision > 4 ? "int32" : precision > 2 ? "int16" : "int8";
    return fromText({ type }, (text) => exactNumber(finiteDecimal(text).unscaled));
  }
  if (scale > 0 && mapping === "best_fit_eager_double") return fromText({ type: "float64" }, Number);
  if (scale > 0 && mapping === "best_fit" && precision <= 18)
    return fromText({ type: "float64" }, exactDouble);
  return fromText(decimalSchema(scale), (text) => finiteDecimal(text).withScale(scale));
}

const withoutMicros = (text: string): string => text.replace(/(\.\d{3})\d+/, "$1");

function timeReader(isMicro: boolean, { granularity }: Mapping): ColumnReader {
  if (isMicro && granularity !== "connect_logical") {
    return fromText(debezium.microTime, (text) => exactNumber(parseTime(text) / 1_000n));
  }
  return fromText(timeSchema, (text) => temporalValue(withoutMicros(text), timeSchema));
}

function timestampReader(isInstant: boolean, digits: number, { granularity, zone }: Mapping): ColumnReader {
  const microsOf = (text: string): bigint => parseTimestamp(text) / 1_000n;
  const instantOf = (text: string): bigint =>
    isInstant || zone === null ? microsOf(text) : zone.toInstant(microsOf(text));
  if (granularity === "adaptive" || granularity === "connect_logical") {
    const microSchema = isInstant || zone !== null ? debezium.zonedTimestamp : debezium.microTimestamp;
    const schema = granularity === "adaptive" && digits > 3 ? microSchema : timestampSchema;
    return fromText(schema, (text) => {
      const isUtc = isInstant || zone === null || text.endsWith("infinity");
      const utc = isUtc ? text : formatTimestamp(instantOf(text) * 1_000n);
      return temporalValue(schema === timestampSchema ? withoutMicros(utc) : utc, schema);
    });
  }
  const isNanos = granularity.startsWith("nanos");
  const countOf = (text: string): bigint => instantOf(text) * (isNanos ? 1_000n : 1n);
  if (granularity.endsWith("_long")) {
    return fromText({ type: "int64" }, (text) => int64(countOf(text), "Use another timestamp.granularity."));
  }
  return fromText({ type: "string" }, (text) => {
    if (text.endsWith("infinity")) return text;
    if (!granularity.includes("iso")) return String(countOf(text));
    const micros = isInstant && zone !== null ? zone.toWallClock(microsOf(text)) : microsOf(text);
    const whole = floorDivide(micros, 1_000_000n) * 1_000_000n;
    const fraction = String(micros - whole).padStart(6, "0");
    return `${formatTimestamp(whole * 1_000n)}.${fraction}${isNanos ? "000" : ""}`;
  });
}

function arrayReader(items: ColumnReader, delimiter: string): ColumnReader {
  return fromText({ type: "array", items: asOptional(items.schema) }, (text) => {
    const elements = parsePostgresArray(text, delimiter);
    if (text.startsWith("[") || elements.some(Array.isArray)) {
      throw new DataError(
        `the array ${quoted(text)} has several dimensions or does not start at index 1. ` +
          "Cast the column to text in a view or a query.",
      );
    }
    return elements.map((element) => (element === null ? null : items.read(element)));
  });
}

export function columnReader(type: ColumnType, mapping: Mapping): ColumnReader {
  switch (type.kind) {
    case "boolean":
      return fromText({ type: "boolean" }, (text) => text === "t");
    case "int8":
    case "int16":
    case "int32":
    case "float32":
    case "float64":
      return fromText({ type: type.kind }, Number);
    case "int64":
      return fromText({ type: "int64" }, (text) =>
        text.length < 16 ? Number(text) : int64(BigInt(text), castRemedy),
      );
    case "bytes":
      return { schema: { type: "bytes" }, read: (raw) => (typeof raw === "string" ? parseBytea(raw) : raw) };
    case "string":
      return { schema: { type: "string" }, read: String };
    case "json":
    case "uuid":
      return { schema: debezium[type.kind], read: String };
    case "decimal":
      return decimalReader(type.precision, type.scale, mapping.numeric);
    case "anyDecimal":
      // A Decimal's schema has a fixed scale, but here each value has its own.
      if (mapping.numeric === "best_fit_eager_double") return fromText({ type: "float64" }, Number);
      return { schema: { type: "string" }, read: String };
    case "date":
      return fromText(dateSchema, (text) => temporalValue(text, dateSchema));
    case "time":
    case "duration":
      return timeReader(type.kind === "duration" || type.digits > 3, mapping);
    case "instant":
    case "timestamp":
      return timestampReader(type.kind === "instant", type.digits, mapping);
    case "array":
      return arrayReader(columnReader(type.items, mapping), type.delimiter);
    case "loose":
      return {
        schema: { type: type.usual },
        read: (raw) => (typeof raw === "bigint" ? exactNumber(raw) : raw),
      };
  }
}

/** The schema for a value of SQLite, which need not have the type that its column declares. */
export function looseSchema(raw: unknown, usual: Schema): Schema {
  if (raw === null) return asOptional(usual);
  let type: SchemaType = typeof raw === "string" ? "string" : typeof raw === "number" ? "float64" : "bytes";
  if (typeof raw === "bigint") {
    // A NUMERIC column stores 5.0 as an integer.
    type = usual.type === "float64" && Number.isSafeInteger(Number(raw)) ? "float64" : "int64";
  }
  return type === usual.type ? usual : { ...usual, type };
}
