// Encodes values for numeric columns. Servers round silently, so every limit is checked here.
import { quoted } from "../../../../base/quoted.ts";
import { fromBase64 } from "../../../data/bytes.ts";
import { bitsText, debezium, decimalOf, temporalNanos, temporalType } from "../../../data/logical-types.ts";
import { type Data, Decimal, isObject, kindOf } from "../../../data/schema.ts";
import { DataError } from "../../../errors.ts";
import type { Dialect } from "../jdbc-url.ts";
import type { DecimalType, FloatType, IntegerType } from "./column-type.ts";

const words = new Map([
  ["true", 1],
  ["false", 0],
  ["nan", Number.NaN],
  ["infinity", Number.POSITIVE_INFINITY],
  ["positive_infinity", Number.POSITIVE_INFINITY],
  ["-infinity", Number.NEGATIVE_INFINITY],
  ["negative_infinity", Number.NEGATIVE_INFINITY],
]);

/** Dates and times count in the unit of their schema, as they do in JSON. Throws DataError. */
function numberOf({ value, schema }: Data): number | Decimal {
  if (typeof value === "number") return value;
  if (typeof value === "bigint") return new Decimal(value, 0);
  if (typeof value === "boolean") return value ? 1 : 0;
  if (typeof value === "string") return words.get(value.toLowerCase()) ?? Decimal.parse(value);
  if (value instanceof Date) {
    return new Decimal(temporalNanos(value, schema)! / (temporalType(schema)?.unit ?? 1_000_000n), 0);
  }
  if (value instanceof Uint8Array && schema?.name === debezium.bits.name) {
    return new Decimal(BigInt(`0b${bitsText(value, 1)}`), 0);
  }
  const decimal = decimalOf(value, schema) ?? bareVariableScale(value);
  if (decimal === null) throw new DataError(`expected a number, found ${kindOf(value)}`);
  return decimal;
}

/** Debezium's VariableScaleDecimal, without its schema, as JSON and Protobuf have it. */
function bareVariableScale(struct: unknown): Decimal | null {
  if (!isObject(struct) || Object.keys(struct).length !== 2) return null;
  const { scale, value } = struct;
  if (!Number.isInteger(scale) || Math.abs(scale as number) > 16_383) return null;
  const bytes = typeof value === "string" ? fromBase64(value) : value;
  return bytes instanceof Uint8Array ? Decimal.fromBytes(bytes, scale as number) : null;
}

const shown = (number: number | Decimal): string => quoted(String(number)).slice(1, -1);

/** A double stands for its shortest decimal form, which is what JSON shows. */
function asDecimal(number: number | Decimal): Decimal {
  if (typeof number !== "number") return number;
  if (!Number.isFinite(number)) throw new DataError(`the database cannot store ${number} here`);
  return Decimal.parse(String(number));
}

/**
 * The digits of `decimal` at the given scale, or null if that would round it. Throws DataError for a number
 * such as 1e999999999, whose digits would take minutes to compute.
 */
function unscaledAt(decimal: Decimal, scale: number): bigint | null {
  const isRounded = decimal.scale > scale && decimal.unscaled !== 0n && decimal.stripped().scale > scale;
  return isRounded ? null : decimal.withScale(scale).unscaled;
}

export function encodeInteger(data: Data, { min, max }: IntegerType): bigint {
  const number = numberOf(data);
  const integer = Number.isSafeInteger(number) ? BigInt(number as number) : unscaledAt(asDecimal(number), 0);
  if (integer === null) throw new DataError(`${shown(number)} is not an integer`);
  if (integer < min || integer > max) {
    throw new DataError(`${shown(number)} is outside the range from ${min} to ${max}`);
  }
  return integer;
}

function checkScale(decimal: Decimal, scale: number): bigint {
  const unscaled = unscaledAt(decimal, scale);
  if (unscaled !== null) return unscaled;
  throw new DataError(`${shown(decimal)} would be rounded to ${scale} decimal places`);
}

/** True for an amount with a currency symbol, as PostgreSQL prints it. The server parses such text itself. */
export function isMoneyText(value: unknown): boolean {
  return typeof value === "string" && /\p{Sc}/u.test(value);
}

export function encodeDecimal(data: Data, { size, isMoney }: DecimalType, dialect: Dialect): string {
  if (isMoney && isMoneyText(data.value)) {
    const text = data.value as string;
    const fraction = /\.(\d+)\D*$/.exec(text)?.[1];
    if (fraction !== undefined) checkScale(Decimal.parse(`0.${fraction}`), size!.scale);
    return text;
  }
  const number = numberOf(data);
  const isSpecial = typeof number === "number" && !Number.isFinite(number);
  if (isSpecial && dialect === "postgresql" && !isMoney) return String(number);
  const decimal = asDecimal(number);
  if (size === null) return decimal.toString();
  const unscaled = checkScale(decimal, size.scale);
  const isTooLarge = isMoney
    ? BigInt.asIntN(64, unscaled) !== unscaled
    : String(unscaled < 0n ? -unscaled : unscaled).length > size.precision;
  if (isTooLarge) throw new DataError(`${shown(decimal)} is too large`);
  return new Decimal(unscaled, size.scale).toString();
}

/** The double that reads back as `number`, or null if there is none. */
function exactDouble(number: number | Decimal): number | null {
  if (typeof number === "number") return number;
  const double = Number(number.toString());
  if (!Number.isFinite(double)) return null;
  const isSameInteger = Number.isInteger(double) && unscaledAt(number, 0) === BigInt(double);
  return isSameInteger || asDecimal(double).equals(number) ? double : null;
}

/** True for a float, and for the shortest decimal form of one, such as 0.1. */
function fitsFloat(double: number): boolean {
  const float = Math.fround(double);
  if (float === double || Number.isNaN(double)) return true;
  for (let digits = 1; digits <= 9; digits++) {
    const shortest = Number(float.toPrecision(digits));
    if (shortest === double) return true;
    // PostgreSQL and Java sometimes print one digit more than necessary.
    if (Math.fround(shortest) === float) return Number(float.toPrecision(digits + 1)) === double;
  }
  return false;
}

export function encodeFloat(data: Data, { bits, scale }: FloatType, dialect: Dialect): number | string {
  const number = numberOf(data);
  const double = exactDouble(number);
  if (double === null || (bits === 32 && !fitsFloat(double))) {
    throw new DataError(`${shown(number)} would be rounded to a ${bits}-bit floating-point number`);
  }
  if (dialect === "postgresql") return Object.is(double, -0) ? "-0" : String(double);
  // SQLite would store NaN as NULL.
  if (dialect === "mysql" || Number.isNaN(double)) asDecimal(double);
  if (scale !== null) checkScale(asDecimal(double), scale);
  return bits === 32 ? Math.fround(double) : double;
}

/** An integer or a double, which are all that SQLite has. */
export function encodeSqliteNumber(data: Data): bigint | number | string {
  const number = numberOf(data);
  if (Number.isSafeInteger(number)) return BigInt(number as number);
  const integer = typeof number === "number" ? null : unscaledAt(number, 0);
  if (integer !== null && BigInt.asIntN(64, integer) === integer) return integer;
  return encodeFloat({ value: number, schema: null }, { kind: "float", bits: 64, scale: null }, "sqlite");
}
