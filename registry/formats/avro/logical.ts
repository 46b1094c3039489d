// core: Avro's logical types, and exact conversions of their values.
import { DataError } from "../../../base/data-error.ts";
import { Decimal } from "../../../base/decimal.ts";
import { type Json, JsonNumber, type JsonObject } from "../json-text.ts";
import type { AvroInput, AvroOutput } from "./binary.ts";
import { AvroValueError, mismatch, valueText } from "./messages.ts";
import type { AvroType, DecimalType, TimeType } from "./schema.ts";

export const dayMs = 86_400_000;
export const decimalPattern = /^-?\d+(\.\d+)?([eE][+-]?\d{1,9})?$/;

const timeTypes = new Map<Json | undefined, readonly [kind: string, unitNanos: bigint]>([
  ["date", ["int", 86_400_000_000_000n]],
  ["time-millis", ["int", 1_000_000n]],
  ["time-micros", ["long", 1_000n]],
  ["timestamp-millis", ["long", 1_000_000n]],
  ["timestamp-micros", ["long", 1_000n]],
  ["timestamp-nanos", ["long", 1n]],
  ["local-timestamp-millis", ["long", 1_000_000n]],
  ["local-timestamp-micros", ["long", 1_000n]],
  ["local-timestamp-nanos", ["long", 1n]],
]);

/** Null unless it is an integer that fits 32 bits. */
export function int32Of(json: Json | undefined): number | null {
  return json instanceof JsonNumber && json.isInteger && (json.value | 0) === json.value
    ? json.value | 0
    : null;
}

export function parseTimeType(kind: string, props: JsonObject): TimeType | null {
  const name = props.get("logicalType") as string;
  const found = timeTypes.get(name);
  return found?.[0] === kind ? { name, unitNanos: found[1], isTimeOfDay: name.startsWith("time-") } : null;
}

/** `size` is that of a fixed type. As in Java, an impossible decimal is no error, but plain bytes. */
export function parseDecimalType(props: JsonObject, size: number): DecimalType | null {
  if (props.get("logicalType") !== "decimal") return null;
  const precision = int32Of(props.get("precision"));
  const scale = props.has("scale") ? int32Of(props.get("scale")) : 0;
  if (precision === null || scale === null || precision < 1 || scale < 0 || scale > precision) return null;
  return precision > Math.log10(2) * (8 * size - 1) ? null : { name: "decimal", precision, scale };
}

export function readDecimal(input: AvroInput, length: number, scale: number): Decimal {
  const start = input.take(length);
  if (length > 0 && length <= 6) return new Decimal(BigInt(input.bytes.readIntBE(start, length)), scale);
  return Decimal.fromBytes(input.bytes.subarray(start, input.at), scale);
}

/** What the bytes of a string, bytes or fixed type stand for. Null if the schema does not say. */
export function binaryMeaning(type: AvroType): string | null {
  if (type.kind === "string") return "text";
  if (type.kind !== "bytes" && type.kind !== "fixed") return null;
  const name = type.props.get("logicalType") as string;
  const known = type.kind === "bytes" ? ["decimal", "big-decimal"] : ["decimal", "duration", "uuid"];
  return known.includes(name) ? name : null;
}

/** Also that of a decimal that Avro calls invalid, since Connect writes any scale. Null if it has none. */
export function writtenScale(type: AvroType): number | null {
  if (type.kind === "union" || binaryMeaning(type) !== "decimal") return null;
  return type.props.has("scale") ? int32Of(type.props.get("scale")) : 0;
}

export function decimalOfText(text: string): Decimal {
  if (!decimalPattern.test(text)) {
    throw new AvroValueError(`it was written as the string ${valueText(text)}, which is no decimal number`);
  }
  return Decimal.parse(text);
}

export function fitsPrecision({ unscaled }: Decimal, { precision }: DecimalType): boolean {
  return String(unscaled < 0n ? -unscaled : unscaled).length <= precision;
}

/** Throws rather than round. */
export function exactFloat(integer: number | bigint, kind: "float" | "double"): number {
  const value = kind === "float" ? Math.fround(Number(integer)) : Number(integer);
  if (typeof integer === "number" ? value === integer : BigInt(value) === integer) return value;
  throw new AvroValueError(`a ${kind} cannot hold ${integer} exactly. Read it as a long`);
}

/** Throws if digits would be lost, or if there are too many. */
export function writeDecimal(output: AvroOutput, type: AvroType, logical: DecimalType, value: Decimal): void {
  let scaled: Decimal;
  try {
    scaled = value.withScale(logical.scale);
  } catch (error) {
    throw error instanceof DataError ? new AvroValueError(error.message) : error;
  }
  const small = Number(scaled.unscaled);
  const isSmall = Math.abs(small) < 2 ** 31;
  const fits = isSmall
    ? logical.precision > 9 || Math.abs(small) < 10 ** logical.precision
    : fitsPrecision(scaled, logical);
  if (!fits) {
    const room = `the precision ${logical.precision} with the scale ${logical.scale}`;
    throw new AvroValueError(`${valueText(value)} has too many digits for ${room}`);
  }
  if (isSmall && type.kind !== "fixed") {
    const length = ((32 - Math.clz32(small < 0 ? ~small : small)) >> 3) + 1;
    output.int(length);
    for (let shift = 8 * (length - 1); shift >= 0; shift -= 8) output.byte(small >> shift);
    return;
  }
  const bytes = scaled.toBytes();
  if (type.kind === "fixed") pad(output, type.size - bytes.length, small < 0 ? 0xff : 0);
  else output.int(bytes.length);
  output.fixed(bytes);
}

/** A schema may declare any size, so each byte is charged five steps, one more than it adds to the budget. */
export function pad(output: AvroOutput, length: number, byte: number): void {
  output.spend(5 * length);
  for (let i = 0; i < length; i++) output.byte(byte);
}

/** Days for a `date`, and otherwise milliseconds. */
export function unitsOfDate(value: unknown, isDays: boolean): number {
  const ms = value instanceof Date ? value.getTime() : Number.NaN;
  if (Number.isNaN(ms)) throw mismatch("a Date", value);
  if (!isDays) return ms;
  if (ms % dayMs !== 0) throw mismatch("a Date at midnight UTC", value);
  return ms / dayMs;
}

/** The same time in another unit. Throws rather than round. */
export function convertTime(value: number | bigint, from: TimeType, to: TimeType): number | bigint {
  const nanos = BigInt(value) * from.unitNanos;
  if (from.isTimeOfDay !== to.isTimeOfDay || nanos % to.unitNanos !== 0n) {
    const problem = `${value} was written as ${from.name}, and ${to.name} cannot hold it exactly`;
    throw new AvroValueError(`${problem}. Read it as ${from.name}`);
  }
  const converted = nanos / to.unitNanos;
  return Number.isSafeInteger(Number(converted)) ? Number(converted) : converted;
}
