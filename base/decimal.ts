// core: exact decimal numbers, like Java's BigDecimal.
import { asBuffer } from "./as-buffer.ts";
import { DataError } from "./data-error.ts";
import { quoted } from "./quoted.ts";
import { rawJSON } from "./raw-json.ts";

/** The most zeros that an exponent or a change of scale may add: PostgreSQL's largest scale. */
const paddingMax = 16_383;
/** `parse` expands exponents up to this one, which covers every double. */
const expandedMax = 400;
/** Converting digits takes more than linear time. PostgreSQL's numeric has at most 147,455. */
const digitsMax = 150_000;

/** The number `unscaled` × 10^-`scale`. The scale may be negative. */
export class Decimal {
  readonly unscaled: bigint;
  readonly scale: number;

  constructor(unscaled: bigint, scale: number) {
    this.unscaled = unscaled;
    this.scale = scale;
  }

  /** Checks the shape, because a user's connector may have loaded another copy of this class. */
  static [Symbol.hasInstance](value: unknown): value is Decimal {
    if (typeof value !== "object" || value === null) return false;
    const { unscaled, withScale } = value as Partial<Decimal>;
    return typeof unscaled === "bigint" && typeof withScale === "function";
  }

  /** Accepts `12.50`, `-.5` and `1e-7`. Throws DataError. */
  static parse(text: string): Decimal {
    if (text.length > digitsMax) throw new DataError(`a number has more than ${digitsMax} digits`);
    const found = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?0*\d{1,9}))?$/.exec(text.trim());
    const [, sign = "", whole = "", fraction = "", exponent = "0"] = found ?? [];
    if (whole + fraction === "") throw new DataError(`${quoted(text)} is not a number`);
    const decimal = new Decimal(BigInt(sign + whole + fraction), fraction.length - Number(exponent));
    return decimal.scale < 0 && decimal.scale >= -expandedMax ? decimal.withScale(0) : decimal;
  }

  /** From big-endian two's complement. */
  static fromBytes(bytes: Uint8Array, scale: number): Decimal {
    if (bytes.length === 0) return new Decimal(0n, scale);
    if (bytes.length > digitsMax / 2) throw new DataError(`a number has more than ${digitsMax} digits`);
    const hex = asBuffer(bytes).toString("hex");
    return new Decimal(BigInt.asIntN(bytes.length * 8, BigInt(`0x${hex}`)), scale);
  }

  /** The unscaled value in big-endian two's complement, in as few bytes as possible. */
  toBytes(): Uint8Array {
    const { unscaled } = this;
    const length = Math.floor((unscaled < 0n ? ~unscaled : unscaled).toString(2).length / 8) + 1;
    const hex = BigInt.asUintN(length * 8, unscaled).toString(16);
    return Buffer.from(hex.padStart(length * 2, "0"), "hex");
  }

  /** Throws DataError if digits would be lost. */
  withScale(scale: number): Decimal {
    if (scale === this.scale) return this;
    if (this.unscaled === 0n) return new Decimal(0n, scale);
    const shift = scale - this.scale;
    if (shift > paddingMax) throw new DataError(`${quoted(String(this))} is too large for scale ${scale}`);
    if (shift > 0) return new Decimal(this.unscaled * 10n ** BigInt(shift), scale);
    if (this.stripped().scale > scale) {
      throw new DataError(`${quoted(String(this))} has more than the ${scale} decimal places of its schema`);
    }
    return new Decimal(this.unscaled / 10n ** BigInt(-shift), scale);
  }

  /** The same number without trailing zeros, so 1200 has the scale -2. */
  stripped(): Decimal {
    if (this.unscaled === 0n) return new Decimal(0n, 0);
    const digits = String(this.unscaled);
    let end = digits.length;
    while (digits[end - 1] === "0") end--;
    if (end === digits.length) return this;
    return new Decimal(BigInt(digits.slice(0, end)), this.scale - (digits.length - end));
  }

  /** Compares the numbers, so 1.50 equals 1.5. */
  equals(other: Decimal): boolean {
    const left = this.stripped();
    const right = other.stripped();
    return left.unscaled === right.unscaled && left.scale === right.scale;
  }

  /** Plain digits. An exponent is used only in place of thousands of zeros. */
  toString(): string {
    const { unscaled, scale } = this;
    const sign = unscaled < 0n ? "-" : "";
    const digits = String(unscaled < 0n ? -unscaled : unscaled);
    if (-scale > expandedMax || scale - digits.length > paddingMax) return `${sign}${digits}e${-scale}`;
    if (scale <= 0) return unscaled === 0n ? "0" : sign + digits + "0".repeat(-scale);
    const padded = digits.padStart(scale + 1, "0");
    return `${sign}${padded.slice(0, -scale)}.${padded.slice(-scale)}`;
  }

  /** The nearest double. */
  toNumber(): number {
    return Number(this.toString());
  }

  /** Makes `JSON.stringify` write an exact number. */
  toJSON(): unknown {
    return rawJSON(this.toString());
  }
}
