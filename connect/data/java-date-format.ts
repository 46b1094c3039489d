// core: formats and parses times with Java's date patterns, such as yyyy-MM-dd. Names are English, and the
// calendar is Gregorian for all years, whereas SimpleDateFormat switches to the Julian one before 1582.
import { ConfigError, DataError } from "../errors.ts";
import { civilFromDays, dayMs, daysFromCivil } from "./calendar.ts";
import { quoted } from "./quoted.ts";

/**
 * Kafka's transforms use SimpleDateFormat, in which Y is the week-based year, u the day of the week, and
 * weeks start on Sunday. In Joda-Time, which the storage connectors use, Y is the year, x the week-based
 * year, e the day of the week, and weeks are those of ISO 8601.
 */
export type DateDialect = "SimpleDateFormat" | "Joda";

const monthNames =
  "January February March April May June July August September October November December".split(" ");
const dayNames = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split(" ");
const knownLetters = "GyYMLwWDdFEuaHkKhmsSzZX";
/** Joda-Time's letters that differ, as those of SimpleDateFormat. */
const jodaLetters: Readonly<Record<string, string>> = { Y: "y", u: "y", x: "Y", e: "u" };
/** The abbreviations of RFC 822, and a few more that have one meaning. */
const zoneHours: Readonly<Record<string, number>> = {
  EST: -5,
  EDT: -4,
  CST: -6,
  CDT: -5,
  MST: -7,
  MDT: -6,
  PST: -8,
  PDT: -7,
  CET: 1,
  CEST: 2,
  EET: 2,
  EEST: 3,
  JST: 9,
};
const hourMs = 3_600_000;
const timeMax = 8.64e15;

interface Letters {
  readonly letter: string;
  readonly count: number;
}

/** Throws ConfigError. */
function parsePattern(pattern: string, dialect: DateDialect): (Letters | string)[] {
  return [...pattern.matchAll(/''|'((?:[^']|'')*)'|([A-Za-z])\2*|./gs)].map(([all, literal, given]) => {
    if (all === "'") throw new ConfigError(`the date pattern ${pattern} has an unclosed quote`);
    if (given === undefined) return (literal ?? all).replaceAll("''", "'");
    const letter = (dialect === "Joda" ? jodaLetters[given] : null) ?? given;
    if (!knownLetters.includes(letter) || (letter === "X" && all.length > 3)) {
      throw new ConfigError(`the date pattern ${pattern} contains ${all}; put literal text in single quotes`);
    }
    return { letter, count: all.length };
  });
}

const modulo = (value: number, divisor: number): number => ((value % divisor) + divisor) % divisor;
/** From 1 for Monday to 7 for Sunday. */
const weekdayOf = (days: number): number => modulo(days + 3, 7) + 1;

/** The first day of a month, in days since 1970. Months outside 1 to 12 roll over into other years. */
function monthStart(year: number, month: number): number {
  return daysFromCivil({
    year: year + Math.floor((month - 1) / 12),
    month: modulo(month - 1, 12) + 1,
    day: 1,
  });
}

export class JavaDateFormat {
  readonly #pattern: string;
  readonly #parts: readonly (Letters | string)[];
  readonly #zone: string;
  readonly #zoneFormat: Intl.DateTimeFormat | null;
  readonly #hasIsoWeeks: boolean;

  /** Throws ConfigError. `zone` is a name such as Europe/Berlin. */
  constructor(pattern: string, zone = "UTC", dialect: DateDialect = "Joda") {
    this.#pattern = pattern;
    this.#parts = parsePattern(pattern, dialect);
    this.#zone = zone;
    this.#hasIsoWeeks = dialect === "Joda";
    try {
      this.#zoneFormat =
        zone === "UTC"
          ? null
          : new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" });
    } catch (error) {
      throw new ConfigError(`there is no time zone ${zone}`, "timezone", error);
    }
  }

  /** The zone's offset from UTC at this time, in milliseconds. */
  offsetMs(time: number): number {
    if (this.#zoneFormat === null) return 0;
    const text = this.#zoneFormat.format(time);
    const [, sign, hours = 0, minutes = 0, seconds = 0] = /GMT(?:(.)(\d+):(\d+)(?::(\d+))?)?/.exec(text)!;
    return (
      (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)) * (sign === "+" ? 1000 : -1000) + 0
    );
  }

  #weekStart(days: number): number {
    return days - (this.#hasIsoWeeks ? weekdayOf(days) - 1 : weekdayOf(days) % 7);
  }

  /** The start of week 1 of the year or month that begins on `firstDay`. */
  #firstWeek(firstDay: number): number {
    return this.#weekStart(firstDay + (this.#hasIsoWeeks ? 3 : 0));
  }

  /** Takes milliseconds since 1970. Throws DataError. */
  format(time: number): string {
    if (!(Math.abs(time) <= timeMax)) throw new DataError(`the time ${time} is too far from 1970 to format`);
    const offset = this.offsetMs(time);
    const days = Math.floor((time + offset) / dayMs);
    const ms = Math.floor(time + offset - days * dayMs);
    let text = "";
    for (const part of this.#parts) {
      if (typeof part === "string") text += part;
      else if ("zZX".includes(part.letter)) text += this.#zoneText(part, offset);
      else text += fieldText(part, timeField(part.letter, ms) ?? this.#dateField(part.letter, days));
    }
    return text;
  }

  #dateField(letter: string, days: number): number {
    const { year, month, day } = civilFromDays(days);
    if (letter === "w" || letter === "Y") {
      const weekYear = [year + 1, year, year - 1].find((one) => this.#firstWeek(monthStart(one, 1)) <= days)!;
      if (letter === "Y") return weekYear;
      return Math.floor((days - this.#firstWeek(monthStart(weekYear, 1))) / 7) + 1;
    }
    if (letter === "y") return year > 0 ? year : 1 - year;
    if (letter === "G") return Number(year > 0);
    if (letter === "M" || letter === "L") return month;
    if (letter === "d") return day;
    if (letter === "D") return days - monthStart(year, 1) + 1;
    if (letter === "F") return Math.ceil(day / 7);
    return letter === "W" ? Math.floor((days - this.#firstWeek(days - day + 1)) / 7) + 1 : weekdayOf(days);
  }

  #zoneText({ letter, count }: Letters, offset: number): string {
    if (letter === "z") return count > 3 && this.#zone === "UTC" ? "Coordinated Universal Time" : this.#zone;
    if (letter === "X" && offset === 0) return "Z";
    const two = (value: number): string => String(Math.floor(value)).padStart(2, "0");
    const hours = `${offset < 0 ? "-" : "+"}${two(Math.abs(offset) / hourMs)}`;
    if (letter === "X" && count === 1) return hours;
    return `${hours}${letter === "X" && count === 3 ? ":" : ""}${two((Math.abs(offset) / 60_000) % 60)}`;
  }

  /**
   * Returns milliseconds since 1970. Like SimpleDateFormat it is lenient: 30 February is a day in March, and
   * text after the pattern is ignored. Throws DataError.
   */
  parse(text: string): number {
    const fields = new Map<string, number>();
    const refuse = (): never => {
      const value = quoted(text).slice(1, -1);
      throw new DataError(
        `Could not parse timestamp: value (${value}) does not match pattern (${this.#pattern})`,
      );
    };
    let rest = text;
    for (const [index, part] of this.#parts.entries()) {
      if (typeof part === "string") {
        rest = rest.startsWith(part) ? rest.slice(part.length) : refuse();
        continue;
      }
      const next = this.#parts[index + 1];
      // A number that is followed by another has only as many digits as it has letters.
      const width =
        typeof next === "object" && namesOf(next) === null && !"zZX".includes(next.letter) ? part.count : 12;
      rest = rest.replace(/^[ \t]+/, "");
      const [length, value] = parseField(part, rest, width) ?? refuse();
      fields.set(fieldAliases[part.letter] ?? part.letter, value);
      rest = rest.slice(length);
    }
    const hour = fields.get("H") ?? (fields.get("K") ?? 0) + (fields.get("a") ?? 0) * 12;
    const seconds = hour * 3600 + (fields.get("m") ?? 0) * 60 + (fields.get("s") ?? 0);
    const local = this.#daysOf(fields) * dayMs + seconds * 1000 + (fields.get("S") ?? 0);
    if (!(Math.abs(local) <= timeMax - dayMs)) refuse();
    return local - (fields.get("Z") ?? this.offsetMs(local - this.offsetMs(local)));
  }

  #daysOf(fields: ReadonlyMap<string, number>): number {
    const given = fields.get("y") ?? fields.get("Y") ?? 1970;
    const year = fields.get("G") === 0 ? 1 - given : given;
    const first = monthStart(year, fields.get("M") ?? 1);
    const weekday = fields.get("u");
    const inWeek = (start: number, week: number): number =>
      start + (week - 1) * 7 + (weekday === undefined ? 0 : modulo(weekday - weekdayOf(start), 7));
    // Java would ignore the month and day next to Y, and return the first week of the year.
    if (fields.has("d")) return first + fields.get("d")! - 1;
    if (fields.has("D")) return monthStart(year, 1) + fields.get("D")! - 1;
    if (fields.has("w")) return inWeek(this.#firstWeek(monthStart(year, 1)), fields.get("w")!);
    if (fields.has("W")) return inWeek(this.#firstWeek(first), fields.get("W")!);
    return inWeek(first, fields.get("F") ?? 1);
  }
}

/** Letters that set the same field as another. */
const fieldAliases: Readonly<Record<string, string>> = { L: "M", k: "H", h: "K", E: "u", z: "Z", X: "Z" };

function timeField(letter: string, ms: number): number | null {
  const hour = Math.floor(ms / hourMs);
  if (letter === "H" || letter === "k") return letter === "k" && hour === 0 ? 24 : hour;
  if (letter === "K" || letter === "h") return letter === "h" && hour % 12 === 0 ? 12 : hour % 12;
  if (letter === "a") return Number(hour >= 12);
  if (letter === "m") return Math.floor(ms / 60_000) % 60;
  if (letter === "s") return Math.floor(ms / 1000) % 60;
  return letter === "S" ? ms % 1000 : null;
}

/** The names of a field that is written as text, and the value of the first. */
function namesOf({ letter, count }: Letters): readonly [names: readonly string[], first: number] | null {
  if ((letter === "M" || letter === "L") && count > 2) return [monthNames, 1];
  if (letter === "E") return [dayNames, 1];
  if (letter === "G") return [["BC", "AD"], 0];
  return letter === "a" ? [["AM", "PM"], 0] : null;
}

function fieldText(part: Letters, value: number): string {
  const { letter, count } = part;
  const named = namesOf(part);
  if (named !== null) return named[0][value - named[1]]!.slice(0, count > 3 ? undefined : 3);
  const digits = String(Math.abs(value)).padStart(count, "0");
  return (value < 0 ? "-" : "") + ("yY".includes(letter) && count === 2 ? digits.slice(-2) : digits);
}

type ParsedField = readonly [length: number, value: number];

function parseField(part: Letters, text: string, width: number): ParsedField | null {
  const { letter, count } = part;
  if ("zZX".includes(letter)) return parseZone(text);
  const named = namesOf(part);
  if (named !== null) {
    const start = text.slice(0, 10).toLowerCase();
    const index = named[0].findIndex((name) => start.startsWith(name.slice(0, 3).toLowerCase()));
    const name = named[0][index]?.toLowerCase();
    return name === undefined ? null : [start.startsWith(name) ? name.length : 3, index + named[1]];
  }
  const digits = /^-?\d+/.exec(text.slice(0, width))?.[0];
  if (digits === undefined) return null;
  let value = Number(digits);
  if ((letter === "k" && value === 24) || (letter === "h" && value === 12)) value = 0;
  // Java's century moves with the clock. A fixed one gives the same result when a topic is read again.
  if ("yY".includes(letter) && count <= 2 && /^\d\d$/.test(digits)) value += value < 70 ? 2000 : 1900;
  return [digits.length, value];
}

function parseZone(text: string): ParsedField | null {
  const found = /^(?:UTC|GMT)?([+-])(\d\d?(?=:)|\d\d)(?::?([0-5]\d))?/.exec(text);
  if (found !== null) {
    const [all, sign, hours, minutes = 0] = found;
    const size = Number(hours) * hourMs + Number(minutes) * 60_000;
    return Number(hours) > 23 ? null : [all.length, sign === "-" ? -size : size];
  }
  const name = /^(?:UTC|GMT|Z|Coordinated Universal Time)(?![+-]\d)/.exec(text)?.[0];
  if (name !== undefined) return [name.length, 0];
  const abbreviation = /^[A-Z]{3,4}/.exec(text)?.[0] ?? "";
  const hours = zoneHours[abbreviation];
  return hours === undefined ? null : [abbreviation.length, hours * hourMs];
}
