// core: exact conversions between dates and times as text and as counts since 1970, for any year. The
// calendar is the proleptic Gregorian one of ISO 8601 and SQL, in which year 0 is 1 BC.
import { quoted } from "../../base/quoted.ts";
import { DataError } from "../errors.ts";

export const dayMs = 86_400_000;
export const secondNanos = 1_000_000_000n;
export const dayNanos = 86_400n * secondNanos;

/** "iso" is `-0043-03-15T12:00:00Z`; "sql" is PostgreSQL's `0044-03-15 12:00:00+00 BC`. */
export type TimeStyle = "iso" | "sql";

export interface CivilDate {
  readonly year: number;
  /** From 1 to 12. */
  readonly month: number;
  readonly day: number;
}

export function floorDivide(value: bigint, divisor: bigint): bigint {
  return value / divisor - (value % divisor < 0n ? 1n : 0n);
}

/** The calendar repeats every 400 years, so a Date can stand in for a year beyond its range. */
const eraDays = 146_097;

/** Days since 1970. */
export function daysFromCivil({ year, month, day }: CivilDate): number {
  const eras = Math.floor((year - 2000) / 400);
  return Date.UTC(year - eras * 400, month - 1, day) / dayMs + eras * eraDays;
}

export function civilFromDays(days: number): CivilDate {
  const eras = Math.floor(days / eraDays);
  const date = new Date((days - eras * eraDays) * dayMs);
  return { year: date.getUTCFullYear() + eras * 400, month: date.getUTCMonth() + 1, day: date.getUTCDate() };
}

const datePart = String.raw`([+-]?\d{4,9})-(\d\d)-(\d\d)`;
const timePart = String.raw`(\d{1,10}):([0-5]\d)(?::([0-5]\d)(?:[.,](\d{1,9})0*)?)?`;
const offsetPart = String.raw`(Z|[+-]\d\d(?::?[0-5]\d){0,2})`;
const timestampPattern = new RegExp(`^${datePart}(?:[T ]${timePart} ?${offsetPart}?)?( BC)?$`, "i");
const timePattern = new RegExp(`^(-?)${timePart}$`);

function clockNanos(hours = "0", minutes = "0", seconds = "0", fraction = ""): bigint {
  const whole = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
  return BigInt(whole) * secondNanos + BigInt(fraction.padEnd(9, "0"));
}

function offsetNanos(offset = "Z"): bigint {
  const [hours, minutes, seconds] = offset.match(/\d\d/g) ?? [];
  return clockNanos(hours, minutes, seconds) * (offset.startsWith("-") ? -1n : 1n);
}

/**
 * Nanoseconds since 1970 of a date or timestamp in either style. Without an offset it is taken as UTC.
 * Returns null for any other text, and for days that do not exist, such as `0000-00-00`.
 */
export function tryParseTimestamp(text: string): bigint | null {
  const found = timestampPattern.exec(text);
  if (found === null) return null;
  const [, year, month, day, hours, minutes, seconds, fraction, offset, era] = found;
  const date = { year: era ? 1 - Number(year) : Number(year), month: Number(month), day: Number(day) };
  const days = daysFromCivil(date);
  const actual = civilFromDays(days);
  const time = clockNanos(hours, minutes, seconds, fraction);
  if (actual.month !== date.month || actual.day !== date.day || time > dayNanos) return null;
  return BigInt(days) * dayNanos + time - offsetNanos(offset);
}

/** Like `tryParseTimestamp`, but throws DataError. */
export function parseTimestamp(text: string): bigint {
  const nanos = tryParseTimestamp(text);
  if (nanos !== null) return nanos;
  throw new DataError(`${quoted(text)} is not a valid date or timestamp such as 2024-01-31T12:00:00Z`);
}

/** Nanoseconds since midnight. Accepts `24:00:00`, and MySQL's `-838:59:59`. Throws DataError. */
export function parseTime(text: string): bigint {
  const found = timePattern.exec(text);
  if (found === null) throw new DataError(`${quoted(text)} is not a valid time such as 12:30:00`);
  const [, sign, hours, minutes, seconds, fraction] = found;
  return clockNanos(hours, minutes, seconds, fraction) * (sign === "-" ? -1n : 1n);
}

const pad = (value: number | bigint, width = 2): string => String(value).padStart(width, "0");

/** The fraction has 3, 6 or 9 digits, and is left out if it is zero. */
export function formatTime(nanos: bigint): string {
  if (nanos < 0n) return `-${formatTime(-nanos)}`;
  const seconds = nanos / secondNanos;
  const fraction = `.${pad(nanos % secondNanos, 9)}`.replace(/(000)+$/, "").replace(/\.$/, "");
  return `${pad(seconds / 3600n)}:${pad((seconds / 60n) % 60n)}:${pad(seconds % 60n)}${fraction}`;
}

/** `time` is placed between the date and the era. */
function dateWith(days: number, time: string, style: TimeStyle): string {
  const { year, month, day } = civilFromDays(days);
  const rest = `-${pad(month)}-${pad(day)}${time}`;
  if (style === "sql") return year > 0 ? pad(year, 4) + rest : `${pad(1 - year, 4)}${rest} BC`;
  return `${year < 0 ? "-" : year > 9999 ? "+" : ""}${pad(Math.abs(year), 4)}${rest}`;
}

export function formatDate(days: number, style: TimeStyle = "iso"): string {
  return dateWith(days, "", style);
}

/** Formats nanoseconds since 1970 in UTC. `isZoned` appends `Z` or `+00`. */
export function formatTimestamp(nanos: bigint, style: TimeStyle = "iso", isZoned = false): string {
  const days = floorDivide(nanos, dayNanos);
  const time = formatTime(nanos - days * dayNanos);
  const zone = isZoned ? (style === "iso" ? "Z" : "+00") : "";
  return dateWith(Number(days), `${style === "iso" ? "T" : " "}${time}${zone}`, style);
}

/** As seconds, such a count would lie after the year 5000, and as microseconds within three years of 1970. */
export const canOnlyBeMillis = (count: number): boolean => Math.abs(count) >= 1e11 && Math.abs(count) < 1e14;
