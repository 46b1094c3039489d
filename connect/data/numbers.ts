// core: fits numbers into Connect's numeric types, and prints them as Java does.
import { quoted } from "../../base/quoted.ts";
import { DataError } from "../errors.ts";
import { Decimal, exactNumber, kindOf, type SchemaType } from "./schema.ts";

export type Numeric = number | bigint | Decimal;

export const integerBits: Partial<Record<SchemaType, number>> = { int8: 8, int16: 16, int32: 32, int64: 64 };

export function isNumeric(value: unknown): value is Numeric {
  return typeof value === "number" || typeof value === "bigint" || value instanceof Decimal;
}

export function isFloatType(type: SchemaType | undefined): boolean {
  return type === "float32" || type === "float64";
}

/** A double is taken at its shortest digits, so 0.1 is exactly 0.1. Throws DataError for NaN. */
export function toDecimal(value: Numeric): Decimal {
  return typeof value === "object" ? value : Decimal.parse(String(value));
}

/** Shows a number, since its kind alone would not explain the mismatch. */
export function typeMismatch(value: unknown, type: string): DataError {
  const found = isNumeric(value) ? `the number ${quoted(String(value)).slice(1, -1)}` : kindOf(value);
  return new DataError(`${found} does not fit the type ${type}`);
}

/** Throws DataError unless the value is an integer in the range of `type`. */
export function fitInteger(value: unknown, type: SchemaType): number | bigint {
  const bits = integerBits[type]!;
  if (Number.isSafeInteger(value)) {
    const number = value as number;
    // Adding zero turns -0 into 0.
    if (bits === 64 || (number >= -(2 ** (bits - 1)) && number < 2 ** (bits - 1))) return number + 0;
  } else if (typeof value === "bigint") {
    if (BigInt.asIntN(bits, value) === value) return exactNumber(value);
  } else if (value instanceof Decimal || Number.isInteger(value)) {
    const decimal = toDecimal(value as Numeric).stripped();
    if (decimal.scale <= 0 && decimal.scale > -19) return fitInteger(decimal.withScale(0).unscaled, type);
  }
  throw typeMismatch(value, type);
}

/**
 * Fractions are rounded to a double, which is what their type asks for. Throws DataError if the value would
 * overflow, or if an integer such as an ID would change.
 */
export function fitFloat(value: unknown, type: SchemaType): number {
  if (!isNumeric(value)) throw typeMismatch(value, type);
  if (typeof value === "number" && (type === "float64" || !Number.isFinite(value))) return value;
  const number = value instanceof Decimal ? value.toNumber() : Number(value);
  if (!Number.isFinite(type === "float32" ? Math.fround(number) : number)) throw typeMismatch(value, type);
  if (typeof value === "bigint" && BigInt(number) !== value && !toDecimal(number).equals(toDecimal(value))) {
    throw typeMismatch(value, type);
  }
  return number;
}

/** Whether these are the digits of a double, as `19.989999999999998` is a longer print of `19.99`. */
export function isPrintOfDouble(value: Decimal): boolean {
  const digits = String(value.stripped().unscaled).replace("-", "").length;
  return digits <= 100 && Decimal.parse(value.toNumber().toPrecision(digits)).equals(value);
}

/** Rounds to a float32, and returns the shortest number that denotes it: 0.1, not 0.10000000149. */
export function roundToFloat32(value: number): number {
  const float = Math.fround(value);
  if (float === 0 || !Number.isFinite(float)) return float;
  for (let digits = 2; digits <= 9; digits++) {
    const short = Number(float.toPrecision(digits));
    if (Math.fround(short) === float) return short;
  }
  return float;
}

/** Java's `BigDecimal.toString`: `12.50`, `1E-7`, `1.2E+3`. */
export function javaDecimalText(value: Decimal): string {
  const sign = value.unscaled < 0n ? "-" : "";
  const digits = String(value.unscaled).slice(sign.length);
  const exponent = digits.length - 1 - value.scale;
  if (value.scale >= 0 && exponent >= -6) return value.toString();
  const fraction = digits.length > 1 ? `.${digits.slice(1)}` : "";
  return `${sign}${digits[0]}${fraction}E${exponent < 0 ? "" : "+"}${exponent}`;
}
