// core: formats and parses times with Java's date patterns, such as yyyy-MM-dd. Names are English, and the
// calendar is Gregorian for all years, whereas SimpleDateFormat switches to the Julian one before 1582.
import { ConfigError, DataError } from "../errors.ts";
import { civilFromDays, dayMs, daysFromCivil } from "./calendar.ts";
import { stop } from "./raise.ts";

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

/** Decides what a text leaves open. Each function can throw instead. */
export interface DateChoices {
  readonly year: (twoDigits: number) => number;
  /** For a local time that occurs twice, because the clocks go back. */
  readonly repeated?: (earlier: number, later: number) => number;
  /** Whether the text can continue after the pattern, with anything that leaves the time as it is. */
  readonly allowsRest?: boolean;
}

/** `start` is the value of `option`. Without it, Java and POSIX disagree about the years from 50 to 69. */
export function fullYear(twoDigits: number, start: number | null, option: string, raise = stop): number {
  if (start !== null) return start + modulo(twoDigits - start, 100);
  if (twoDigits >= 50 && twoDigits < 70) {
    const problem = `The years 50 to 69 count as 2050 to 2069 without ${option}, but may mean 1950 to 1969.`;
    raise({ id: `two-digit-year:${option}`, problem, set: [option, "1950"] });
  }
  return twoDigits + (twoDigits < 70 ? 2000 : 1900);
}

/** Throws ConfigError. */
function parsePattern(pattern: string, dialect: DateDialect): (Letters | string)[] {
  const letters = pattern.replace(/'[^']*'/g, "");
  // Next to a month and without a week, the week-based year would give a wrong date around New Year.
  const ownLetters: typeof jodaLetters =
    dialect === "Joda" ? jodaLetters : /^[^w]*[MD][^w]*$/.test(letters) ? { Y: "y" } : {};
  return [...pattern.matchAll(/''|'((?:[^']|'')*)'|([A-Za-z])\2*|./gs)].map(([all, literal, given]) => {
    if (all === "'") throw new ConfigError(`the date pattern ${pattern} has an unclosed quote`);
    if (given === undefined) return (literal ?? all).replaceAll("''", "'");
    const letter = ownLetters[given] ?? given;
    if (!knownLetters.includes(letter) || (letter === "X" && all.length > 3)) {
      throw new ConfigError(`the date pattern ${pattern} contains ${all}; put literal text in single quotes`);
    }
    return { letter, count: all.length };
  });
}

const modulo = (value: number, divisor: number): number => ((value % divisor) + divisor) % divisor;
/** From 1 for Monday to 7 for Sunday. */
const weekdayOf = (days: number): number => modulo(days + 3, 7) + 1;

/** The first day of a month, in days since 1970. */
const monthStart = (year: number, month: number): number => daysFromCivil({ year, month, day: 1 });

const isNumber = (part?: Letters | string): boolean =>
  typeof part === "object" && namesOf(part) === null && !"zZX".includes(part.letter);

/** Finer units, and UTC by any name. */
const harmlessAfterTime = /^(?:[.,:]\d+)* ?(?:Z|UTC|GMT)?(?:[+-]00(?::?00)?)?(?:\[UTC\])?\s*$/;

export class JavaDateFormat {
  readonly pattern: string;
  readonly #parts: readonly (Letters | string)[];
  readonly #zone: string;
  readonly #zoneFormat: Intl.DateTimeFormat | null;
  readonly #hasIsoWeeks: boolean;

  /** Throws ConfigError. `zone` is a name such as Europe/Berlin. */
  constructor(pattern: string, zone = "UTC", dialect: DateDialect = "Joda") {
    this.pattern = pattern;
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
      else if (part.letter === "S" && /\d[.,]$/.test(text))
        text += fieldText({ letter: "S", count: 3 }, ms % 1000).padEnd(part.count, "0");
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

  /** Returns milliseconds since 1970, or null if the text does not fit or there is no such time. */
  parse(text: string, choices: DateChoices): number | null {
    const fields = new Map<string, number>();
    let hasShortYear = false;
    let at = 0;
    for (const [index, part] of this.#parts.entries()) {
      if (typeof part === "string") {
        if (!text.startsWith(part, at)) return null;
        at += part.length;
        continue;
      }
      while (text[at] === " " || text[at] === "\t") at++;
      // Where numbers adjoin, only their widths separate them.
      const width = isNumber(this.#parts[index + 1]) ? part.count : 12;
      const isFraction = part.letter === "S" && /[.,]/.test(text[at - 1] ?? "");
      const [length, value] = parseField(part, text.slice(at), width, isFraction) ?? [0, 0];
      const isPacked = isNumber(part) && isNumber(this.#parts[index - 1]) && part.count === 2;
      const field = fieldAliases[part.letter] ?? part.letter;
      if (length === 0 || (fields.get(field) ?? value) !== value) return null;
      if (field === "y" && length < 4 && !this.pattern.includes("G")) {
        if (length !== 2 || part.count > 2) return null;
        hasShortYear = true;
      } else if (isPacked && length !== 2 && field !== "y") return null;
      fields.set(field, value);
      at += length;
    }
    const rest = text.slice(at);
    const needsZone = (fields.has("H") || fields.has("h")) && !fields.has("Z");
    const isHarmless = needsZone ? harmlessAfterTime.test(rest) : !/\bBC/.test(rest);
    if (rest !== "" && !(choices.allowsRest === true && isHarmless)) return null;
    // A text that is no date in either century needs no choice.
    if (hasShortYear && this.#local(new Map(fields).set("y", 2000)) === null && !fields.has("u")) return null;
    if (hasShortYear) fields.set("y", choices.year(fields.get("y")!));
    const local = this.#local(fields);
    if (local === null || fields.has("Z")) return local === null ? null : local - fields.get("Z")!;
    const times = [local - this.offsetMs(local - dayMs), local - this.offsetMs(local + dayMs)];
    const [first, second] = times.filter((time) => time + this.offsetMs(time) === local);
    // A day whose midnight the clocks skip begins an hour later.
    if (first === undefined) return needsZone ? null : times[0]!;
    return second === undefined || second === first ? first : (choices.repeated?.(first, second) ?? null);
  }

  /** The time on the local clock. Null if a field is out of range or contradicts another. */
  #local(fields: ReadonlyMap<string, number>): number | null {
    const { H, h, a, m = 0, s = 0, S = 0 } = Object.fromEntries(fields);
    // Without AM or PM, h can only be the hour of the day.
    const hour = H ?? (a === undefined ? (h ?? 0) : ((h ?? 0) % 12) + a * 12);
    const time = ((hour * 60 + m) * 60 + s) * 1000 + S;
    const fitsHalf = a === undefined || ((h ?? 0) <= 12 && a === Number(hour >= 12));
    if (!fitsHalf || m > 59 || s > 59 || S > 999 || time > dayMs) return null;
    // yyyy-mm-dd has minutes where the month should be.
    if (fields.has("y") && fields.has("d") && !fields.has("M")) return null;
    const days = this.#daysOf(fields);
    if (!(Math.abs(days * dayMs) <= timeMax - 2 * dayMs)) return null;
    const isAsWritten = [..."MdDwWFu"].every(
      (letter) => !fields.has(letter) || fields.get(letter) === this.#dateField(letter, days),
    );
    return isAsWritten ? days * dayMs + time : null;
  }

  #daysOf(fields: ReadonlyMap<string, number>): number {
    const given = fields.get("y") ?? 1970;
    const year = fields.get("G") === 0 ? 1 - given : given;
    const first = monthStart(year, fields.get("M") ?? 1);
    const weekday = fields.get("u");
    const inWeek = (start: number, week: number): number =>
      start + (week - 1) * 7 + (weekday === undefined ? 0 : modulo(weekday - weekdayOf(start), 7));
    if (fields.has("d")) return first + fields.get("d")! - 1;
    if (fields.has("D")) return monthStart(year, 1) + fields.get("D")! - 1;
    if (fields.has("w")) return inWeek(this.#firstWeek(monthStart(year, 1)), fields.get("w")!);
    if (fields.has("W")) return inWeek(this.#firstWeek(first), fields.get("W")!);
    return inWeek(first, fields.get("F") ?? 1);
  }
}

/** Letters that set the same field as another. */
const fieldAliases: Readonly<Record<string, string>> = {
  Y: "y",
  L: "M",
  k: "H",
  K: "h",
  E: "u",
  z: "Z",
  X: "Z",
};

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

function parseField(part: Letters, text: string, width: number, isFraction: boolean): ParsedField | null {
  const { letter } = part;
  if ("zZX".includes(letter)) return parseZone(text);
  const named = namesOf(part);
  if (named !== null) {
    const start = text.slice(0, 10).toLowerCase();
    const index = named[0].findIndex((name) => start.startsWith(name.slice(0, 3).toLowerCase()));
    const name = named[0][index]?.toLowerCase();
    return name === undefined ? null : [start.startsWith(name) ? name.length : 3, index + named[1]];
  }
  const digits = (letter === "y" ? /^-?\d+/ : /^\d+/).exec(text.slice(0, width))?.[0];
  if (digits === undefined) return null;
  const value = Number(isFraction ? digits.padEnd(3, "0").slice(0, 3) : digits);
  return [digits.length, letter === "k" && value === 24 ? 0 : value];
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
