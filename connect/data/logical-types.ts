// core: Kafka's and Debezium's logical types, and exact conversions between their values and text.
//
// Kafka's Date, Time and Timestamp are held in a Date, or as the plain count if a Date cannot hold them.
// Debezium's types are always plain numbers, bigints or strings that only their schema's name explains.
import { quoted } from "../../base/quoted.ts";
import { DataError } from "../errors.ts";
import {
  dayNanos,
  floorDivide,
  formatDate,
  formatTime,
  formatTimestamp,
  parseTime,
  parseTimestamp,
  type TimeStyle,
} from "./calendar.ts";
import {
  Decimal,
  dateName,
  exactNumber,
  isObject,
  kindOf,
  type Schema,
  type SchemaType,
  timeName,
  timestampName,
} from "./schema.ts";

type NamedSchema = Schema & { readonly name: string };

const named = (type: SchemaType, name: string): NamedSchema => ({
  type,
  name: `io.debezium.${name}`,
  version: 1,
});

/** Debezium's schemas. Recognize them by name: `schema.name === debezium.json.name`. */
export const debezium = {
  date: named("int32", "time.Date"),
  time: named("int32", "time.Time"),
  microTime: named("int64", "time.MicroTime"),
  nanoTime: named("int64", "time.NanoTime"),
  timestamp: named("int64", "time.Timestamp"),
  microTimestamp: named("int64", "time.MicroTimestamp"),
  nanoTimestamp: named("int64", "time.NanoTimestamp"),
  zonedTimestamp: named("string", "time.ZonedTimestamp"),
  zonedTime: named("string", "time.ZonedTime"),
  microDuration: named("int64", "time.MicroDuration"),
  interval: named("string", "time.Interval"),
  year: named("int32", "time.Year"),
  json: named("string", "data.Json"),
  uuid: named("string", "data.Uuid"),
  xml: named("string", "data.Xml"),
  enum: named("string", "data.Enum"),
  enumSet: named("string", "data.EnumSet"),
  bits: named("bytes", "data.Bits"),
  variableScaleDecimal: {
    ...named("struct", "data.VariableScaleDecimal"),
    doc: "Variable scaled decimal",
    fields: [
      { field: "scale", schema: { type: "int32" } },
      { field: "value", schema: { type: "bytes" } },
    ],
  } as NamedSchema,
} as const;

/** JSON text that stands for a value without a finite schema. The JSON form is that value, not a string. */
export const nestedJson: Schema = { ...debezium.json, parameters: { "ottla.nested": "true" } };

export function enumSchema(allowed: readonly string[]): Schema {
  return { ...debezium.enum, parameters: { allowed: allowed.join(",") } };
}

export function bitsSchema(length: number): Schema {
  return { ...debezium.bits, parameters: { length: String(length) } };
}

/** Turns binary digits such as `0101` into the little-endian bytes of Debezium's Bits. */
export function bitsValue(digits: string): Uint8Array {
  const hex = BigInt(`0b0${digits}`).toString(16);
  const length = Math.ceil(digits.length / 8);
  return Buffer.from(hex.padStart(length * 2, "0"), "hex").reverse();
}

/** The inverse of `bitsValue`, padded with zeros to `length` digits. */
export function bitsText(bytes: Uint8Array, length: number): string {
  const number = BigInt(`0x0${Buffer.from(bytes).reverse().toString("hex")}`);
  return (number === 0n ? "" : number.toString(2)).padStart(length, "0");
}

/** The value of a VariableScaleDecimal. */
export function variableScaleValue(decimal: Decimal): { scale: number; value: Uint8Array } {
  return { scale: decimal.scale, value: decimal.toBytes() };
}

/** The number in a Decimal or a VariableScaleDecimal, or null for any other value. */
export function decimalOf(value: unknown, schema: Schema | null): Decimal | null {
  if (value instanceof Decimal) return value;
  if (schema?.name !== debezium.variableScaleDecimal.name || !isObject(value)) return null;
  const { scale, value: bytes } = value;
  return typeof scale === "number" && bytes instanceof Uint8Array ? Decimal.fromBytes(bytes, scale) : null;
}

/** A VariableScaleDecimal may be held in a Decimal. This returns its struct, and other values as they are. */
export function asStruct(value: unknown, { name }: Schema): unknown {
  const isHeld = value instanceof Decimal && name === debezium.variableScaleDecimal.name;
  return isHeld ? variableScaleValue(value) : value;
}

/** Whether the fields of this struct say where a change event comes from. */
export const isEventSource = ({ name }: Schema): boolean =>
  name?.startsWith("io.debezium.connector.") === true;

export const isEventEnvelope = ({ name }: Schema): boolean => name?.endsWith(".Envelope") === true;

export interface TemporalType {
  readonly kind: "date" | "time" | "timestamp" | "duration" | "zonedTimestamp" | "zonedTime" | "interval";
  /** Nanoseconds per unit of the value; null for the types that are strings. */
  readonly unit: bigint | null;
}

const milli = 1_000_000n;
const micro = 1_000n;

const temporalTypes = new Map<string | undefined, TemporalType>([
  [dateName, { kind: "date", unit: dayNanos }],
  [timeName, { kind: "time", unit: milli }],
  [timestampName, { kind: "timestamp", unit: milli }],
  [debezium.date.name, { kind: "date", unit: dayNanos }],
  [debezium.time.name, { kind: "time", unit: milli }],
  [debezium.microTime.name, { kind: "time", unit: micro }],
  [debezium.nanoTime.name, { kind: "time", unit: 1n }],
  [debezium.timestamp.name, { kind: "timestamp", unit: milli }],
  [debezium.microTimestamp.name, { kind: "timestamp", unit: micro }],
  [debezium.nanoTimestamp.name, { kind: "timestamp", unit: 1n }],
  [debezium.microDuration.name, { kind: "duration", unit: micro }],
  [debezium.zonedTimestamp.name, { kind: "zonedTimestamp", unit: null }],
  [debezium.zonedTime.name, { kind: "zonedTime", unit: null }],
  [debezium.interval.name, { kind: "interval", unit: null }],
]);

/** Null if the schema is not one of a date, time or duration. */
export function temporalType(schema: Schema | null | undefined): TemporalType | null {
  return temporalTypes.get(schema?.name) ?? null;
}

/** True for Kafka's Date, Time and Timestamp. */
export function isHeldInDate({ name }: Schema): boolean {
  return name === dateName || name === timeName || name === timestampName;
}

/** Returns a Date, or the count itself if it is beyond a Date's range. For Kafka's three types. */
export function dateOrCount(count: number | bigint, schema: Schema): Date | number | bigint {
  const ms = Number(count) * (schema.name === dateName ? 86_400_000 : 1);
  return Math.abs(ms) <= 8.64e15 ? new Date(ms) : count;
}

/** The counts that stand for `infinity` and `-infinity`. Those of timestamps are Debezium's. */
const infinities: Partial<Record<TemporalType["kind"], readonly [bigint, bigint]>> = {
  date: [2_147_483_647n, -2_147_483_648n],
  timestamp: [9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n],
};
const infinityTexts = ["infinity", "-infinity"];

function infinityText(value: unknown, { kind }: TemporalType): string | undefined {
  if (typeof value === "string") return infinityTexts.find((text) => text === value.toLowerCase());
  if (typeof value !== "bigint" && !Number.isInteger(value)) return undefined;
  return infinityTexts[infinities[kind]?.indexOf(BigInt(value as number)) ?? -1];
}

/** A Date's milliseconds since 1970. Throws DataError for an invalid Date. */
export function epochMs(date: Date): number {
  const ms = date.getTime();
  if (Number.isNaN(ms)) throw new DataError("the value is an invalid Date");
  return ms;
}

/**
 * Nanoseconds since 1970 of a date or timestamp, or since midnight of a time, or in a duration. Returns null
 * for all other values, including `infinity`. A Date needs no schema. Throws DataError.
 */
export function temporalNanos(value: unknown, schema: Schema | null): bigint | null {
  const type = temporalType(schema);
  if (value instanceof Date) {
    const nanos = BigInt(epochMs(value)) * milli;
    const midnight = floorDivide(nanos, dayNanos) * dayNanos;
    if (type?.kind === "date") return midnight;
    // 24:00:00 is a valid time.
    return type?.kind === "time" && nanos !== dayNanos ? nanos - midnight : nanos;
  }
  if (type === null || value === null || value === undefined) return null;
  if (infinityText(value, type) !== undefined) return null;
  if (type.unit === null) return type.kind === "zonedTimestamp" ? parseTimestamp(String(value)) : null;
  if (typeof value === "bigint" || Number.isInteger(value)) return BigInt(value as number) * type.unit;
  throw new DataError(`expected an integer for ${schema?.name}, found ${kindOf(value)}`);
}

/**
 * The exact text of a date, time, timestamp or duration, or null for any other value. A ZonedTimestamp and a
 * Date without a schema are written in UTC and say so; other timestamps have no zone. Throws DataError.
 */
export function temporalText(value: unknown, schema: Schema | null, style: TimeStyle = "iso"): string | null {
  const type = temporalType(schema);
  const nanos = temporalNanos(value, schema);
  if (nanos === null) {
    if (type === null) return null;
    return infinityText(value, type) ?? (typeof value === "string" ? value : null);
  }
  if (type?.kind === "date") return formatDate(Number(nanos / dayNanos), style);
  if (type?.kind === "time" || type?.kind === "duration") return formatTime(nanos);
  return formatTimestamp(nanos, style, type?.kind !== "timestamp");
}

/**
 * The value that `schema` has for a text in ISO or SQL style. Throws DataError if the text is invalid, or if
 * the type cannot hold it exactly.
 */
export function temporalValue(text: string, schema: Schema): Date | number | bigint | string {
  const type = temporalType(schema);
  if (type === null) throw new DataError(`${schema.name ?? schema.type} is not a date or time type`);
  const { kind, unit } = type;
  const infinity = infinityText(text, type);
  if (unit === null) {
    if (kind !== "zonedTimestamp") return text;
    return infinity ?? formatTimestamp(parseTimestamp(text), "iso", true);
  }
  const reserved = infinities[kind];
  if (infinity !== undefined && reserved !== undefined) {
    return exactNumber(reserved[infinityTexts.indexOf(infinity)]!);
  }
  const nanos = kind === "time" || kind === "duration" ? parseTime(text) : parseTimestamp(text);
  if (nanos % unit !== 0n) throw new DataError(`${quoted(text)} is more precise than ${schema.name}`);
  const count = nanos / unit;
  const fits = BigInt.asIntN(schema.type === "int32" ? 32 : 64, count) === count;
  if (!fits || reserved?.includes(count) || (schema.name === timeName && (nanos < 0n || nanos > dayNanos))) {
    throw new DataError(`${quoted(text)} is outside the range of ${schema.name}`);
  }
  return isHeldInDate(schema) ? dateOrCount(exactNumber(count), schema) : exactNumber(count);
}
