// Encodes values for date, time, timestamp and interval columns.
import { quoted } from "../../../../base/quoted.ts";
import {
  canOnlyBeMillis,
  dayNanos,
  formatDate,
  formatTime,
  formatTimestamp,
  parseTime,
  parseTimestamp,
  secondNanos,
} from "../../../data/calendar.ts";
import {
  debezium,
  isHeldInDate,
  temporalNanos,
  temporalText,
  temporalType,
} from "../../../data/logical-types.ts";
import { type Data, kindOf } from "../../../data/schema.ts";
import { likelyUnit } from "../../../data/unix-unit.ts";
import { DataError } from "../../../errors.ts";
import type { Dialect } from "../jdbc-url.ts";
import type { TimeZone } from "../time-zone.ts";
import type { TemporalColumnType } from "./column-type.ts";

export interface Encoding {
  readonly dialect: Dialect;
  /** The zone of columns that have none. Null means UTC. */
  readonly zone: TimeZone | null;
  /** Nanoseconds per unit of a plain number, if the options name one. */
  readonly unit: bigint | null;
  readonly binaryText: "auto" | "base64" | "utf8";
  /** Called for an ambiguous value, with its likeliest unit or encoding. */
  readonly onGuess: (option: "time.units" | "binary.text.encoding", likely: string) => void;
}

/** Nanoseconds since 1970, either in UTC or on a wall clock of no particular zone. */
interface Moment {
  readonly nanos: bigint;
  readonly isInstant: boolean;
}

const milliNanos = 1_000_000n;
const yearOne = parseTimestamp("0001-01-01");
const yearTenThousand = parseTimestamp("+10000-01-01");
/** The day of 9999-12-31. */
const lastDay = 2_932_896;
const mysqlTimeMax = parseTime("838:59:59.999999");
const offsetAfterTime = /(?<=:\d\d(?:[.,]\d+)?) ?(Z|[+-]\d\d(?::?\d\d){0,2})(?: BC)?$/i;

export function encodeTemporal(given: Data, type: TemporalColumnType, encoding: Encoding): string {
  // Debezium's IsoDate, IsoTime and IsoTimestamp end in Z although they have no zone.
  const isIso = given.schema?.name?.startsWith("io.debezium.time.Iso") === true;
  const data = isIso ? { value: String(given.value).replace(/Z$/, ""), schema: null } : given;
  if (type.kind === "time") return encodeTime(data, type, encoding);
  if (type.kind === "interval") return encodeInterval(data, type, encoding);
  const special = specialText(data, type, encoding);
  if (special !== null) return special;
  const { nanos, isInstant } = momentOf(data, type, encoding);
  const { dialect, zone } = encoding;
  const isDate = type.kind === "date";
  let stored = nanos;
  if (type.isZoned && !isInstant) stored = toInstant(nanos, zone);
  else if (!type.isZoned && isInstant && !(isDate && nanos % dayNanos === 0n))
    stored = toWallClock(nanos, zone);
  const text = formatTimestamp(stored, "sql", type.isZoned && dialect === "postgresql");
  if (dialect === "mysql" && (stored < yearOne || stored >= yearTenThousand)) {
    throw new DataError(`${text} is outside the years 1 to 9999`);
  }
  if (!isDate) return checkDigits(text, type);
  if (stored % dayNanos !== 0n) throw new DataError(`${text} would lose its time of day`);
  return formatDate(Number(stored / dayNanos), "sql");
}

function toWallClock(nanos: bigint, zone: TimeZone | null): bigint {
  return zone === null ? nanos : zone.toWallClock(nanos / 1_000n) * 1_000n + (nanos % 1_000n);
}

function toInstant(nanos: bigint, zone: TimeZone | null): bigint {
  if (zone === null) return nanos;
  const instant = zone.toInstant(nanos / 1_000n) * 1_000n + (nanos % 1_000n);
  if (toWallClock(instant, zone) === nanos) return instant;
  throw new DataError(`${formatTimestamp(nanos, "sql")} does not exist in ${zone}`);
}

/** Values that are not on the calendar: PostgreSQL's infinities, and MySQL's dates with zeros. */
function specialText(
  { value, schema }: Data,
  { kind }: TemporalColumnType,
  { dialect, unit }: Encoding,
): string | null {
  // Debezium's sentinel values for infinity are the extremes of its counts of days and of smaller units.
  const counted =
    schema ?? (kind === "date" && (unit ?? dayNanos) === dayNanos ? debezium.date : debezium.microTimestamp);
  const isLarge = typeof value === "bigint" || (Number.isInteger(value) && Math.abs(value as number) > 2e9);
  const text = typeof value === "string" ? value : isLarge ? temporalText(value, counted) : null;
  if (text === null) return null;
  if (dialect === "mysql" && /^(0000-\d\d-\d\d|\d{4}-(00-\d\d|\d\d-00))( [\d:]{8}(\.0+)?)?$/.test(text)) {
    return text;
  }
  if (!/^-?infinity$/i.test(text)) return null;
  if (dialect === "mysql") throw new DataError(`the database cannot store ${text}`);
  return text;
}

/** Nanoseconds of a number that has no logical type. */
function plainNanos(value: unknown, expected: string, unit: bigint): bigint {
  if (typeof value !== "bigint" && !Number.isSafeInteger(value)) {
    throw new DataError(`expected ${expected}, found ${typeof value === "number" ? value : kindOf(value)}`);
  }
  return BigInt(value as number) * unit;
}

function momentOf({ value, schema }: Data, type: TemporalColumnType, { unit, onGuess }: Encoding): Moment {
  if (typeof value === "string")
    return { nanos: parseTimestamp(value), isInstant: offsetAfterTime.test(value) };
  const kind = temporalType(schema)?.kind;
  if (kind === "time" || kind === "duration") throw new DataError(`expected a ${type.kind}, found a ${kind}`);
  const nanos = temporalNanos(value, schema);
  if (nanos !== null) {
    return { nanos, isInstant: kind === undefined || (kind === "timestamp" && isHeldInDate(schema!)) };
  }
  // JSON has dates as days, and timestamps as milliseconds.
  const count = Number(value);
  const known = unit ?? (type.kind === "date" && Math.abs(count) <= lastDay ? dayNanos : null);
  const plain = plainNanos(value, `a ${type.kind}`, known ?? milliNanos);
  if (known === null && count !== 0 && !canOnlyBeMillis(count)) {
    onGuess("time.units", likelyUnit(count));
    if (plain < yearOne || plain >= yearTenThousand) throw new DataError("it is outside the years 1 to 9999");
  }
  return { nanos: plain, isInstant: known !== dayNanos };
}

function checkDigits(text: string, { digits }: TemporalColumnType): string {
  const fraction = /[.,](\d*[1-9])0*(?!\d)/.exec(text)?.[1] ?? "";
  if (fraction.length <= digits) return text;
  throw new DataError(`${quoted(text)} would be rounded to ${digits} fractional digits`);
}

/** Nanoseconds of a time or duration. */
function elapsedOf({ value, schema }: Data, type: TemporalColumnType, { unit, onGuess }: Encoding): bigint {
  const kind = temporalType(schema)?.kind;
  if (kind === "date" || kind === "timestamp") throw new DataError(`expected a time, found a ${kind}`);
  const nanos = temporalNanos(value, schema) ?? plainNanos(value, "a time", unit ?? milliNanos);
  if (unit === null && kind === undefined && !(value instanceof Date) && nanos !== 0n) {
    // Kafka's Time counts the milliseconds of a day, and Debezium's types count microseconds.
    const isTimeOfDay = type.kind === "time" && nanos > 0n && nanos <= dayNanos;
    if (!isTimeOfDay || nanos <= dayNanos / 1_000n)
      onGuess("time.units", isTimeOfDay ? "milliseconds" : "microseconds");
    if (!isTimeOfDay) throw new DataError("it is not a time of day");
  }
  if (value instanceof Date && (nanos < 0n || nanos > dayNanos)) {
    throw new DataError(`${value.toISOString()} would lose its date`);
  }
  return nanos;
}

function encodeTime(data: Data, type: TemporalColumnType, encoding: Encoding): string {
  const { dialect, zone } = encoding;
  const { value } = data;
  const isText = typeof value === "string";
  const offset = isText ? (offsetAfterTime.exec(value)?.[1] ?? "") : "";
  const nanos = isText ? parseTime(value.replace(offsetAfterTime, "")) : elapsedOf(data, type, encoding);
  const text = formatTime(nanos);
  if (!type.isZoned && offset !== "" && (/[1-9]/.test(offset) || toWallClock(0n, zone) !== 0n)) {
    throw new DataError(`${text}${offset} would lose its time zone`);
  }
  const [min, max] = dialect === "postgresql" ? [0n, dayNanos] : [-mysqlTimeMax, mysqlTimeMax];
  if (nanos < min || nanos > max) throw new DataError(`${text} is out of range`);
  return checkDigits(text, type) + (type.isZoned ? offset : "");
}

const intervalFields = ["year", "month", "day", "hour", "minute", "second"];
const isoInterval =
  /^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$/;
const sqlInterval =
  /^(?:([+-]?\d+) years? ?)?(?:([+-]?\d+) mons? ?)?(?:([+-]?\d+) days? ?)?(?:[+-]?(\d+):(\d\d):([\d.]+))?$/;

function encodeInterval(data: Data, type: TemporalColumnType, encoding: Encoding): string {
  const { value } = data;
  const text = typeof value === "string" ? value : formatTime(elapsedOf(data, type, encoding));
  const kept = intervalFields.indexOf(type.lastField ?? "second") + 1;
  if (kept < intervalFields.length) {
    const fields = (isoInterval.exec(text) ?? sqlInterval.exec(text))?.slice(1);
    if (fields === undefined || fields.slice(kept).some((field) => Number(field ?? 0) !== 0)) {
      throw new DataError(`${quoted(text)} would be cut to whole ${type.lastField}s`);
    }
  }
  return checkDigits(text, type);
}

/** The text of a date or time for a text column, or null if the value is neither. */
export function temporalAsText(data: Data, { zone }: Encoding): string | null {
  const { value, schema } = data;
  const kind = temporalType(schema)?.kind ?? "timestamp";
  if (!(value instanceof Date) || kind !== "timestamp") return temporalText(value, schema, "sql");
  const nanos = toWallClock(temporalNanos(value, schema)!, zone);
  const text = formatTimestamp(nanos, "sql");
  // A fixed width keeps these texts comparable with each other.
  return nanos % secondNanos === 0n ? text.replace(/(?<=:\d\d:\d\d)/, ".000") : text;
}
