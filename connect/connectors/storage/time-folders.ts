// Names the folder of a point in time, as Confluent's TimeBasedPartitioner does. Its patterns are
// Joda's, in which Y is the calendar year and x the week year, unlike in Java's own.
import { quoted } from "../../../base/quoted.ts";
import { dayMs } from "../../data/calendar.ts";
import { ConfigError } from "../../errors.ts";

const minuteMs = 60_000;

export class ZoneOffsets {
  /** Null for UTC. */
  readonly #format: Intl.DateTimeFormat | null = null;
  /** Intl is slow, and consecutive records tend to fall into the same minutes. */
  readonly #byMinute = new Map<number, number>();

  /** Throws ConfigError. */
  constructor(timeZone: string) {
    if (timeZone === "UTC") return;
    try {
      this.#format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    } catch (error) {
      const message = `${quoted(timeZone)} is not a time zone. Use a name such as UTC or Europe/Berlin.`;
      throw new ConfigError(message, "timezone", error);
    }
  }

  /** The offset in milliseconds at an instant. */
  at(timeMs: number): number {
    if (this.#format === null) return 0;
    const minute = Math.floor(timeMs / minuteMs);
    let offset = this.#byMinute.get(minute);
    if (offset === undefined) {
      const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(this.#format.format(timeMs)) ?? [];
      offset = (Number(hours) * 60 + Number(minutes)) * (sign === "-" ? -minuteMs : minuteMs);
      if (this.#byMinute.size >= 10_000) this.#byMinute.clear();
      this.#byMinute.set(minute, offset);
    }
    return offset;
  }

  /**
   * The instant at which the zone's clocks show `localMs`. A time that they skip moves forward, and one that
   * they show twice takes the `preferred` offset.
   */
  instantOf(localMs: number, preferred = this.at(localMs - dayMs)): number {
    const other = this.at(localMs - preferred);
    if (other === preferred || this.at(localMs - other) === other) return localMs - other;
    return localMs - Math.min(preferred, other);
  }

  /** The local time at which the period of `timeMs` starts. Periods are aligned to local midnight. */
  periodStart(timeMs: number, durationMs: number): number {
    return Math.floor((timeMs + this.at(timeMs)) / durationMs) * durationMs;
  }
}

/** `local` shows the zone's wall clock in its UTC fields. */
type Piece = (local: Date, offsetMs: number) => string;

/** The Thursday of the same ISO week, which decides the week's year. */
function thursdayOf(local: Date): Date {
  return new Date(local.getTime() + (4 - (local.getUTCDay() || 7)) * dayMs);
}

function dayOfYear(local: Date): number {
  return Math.round((local.getTime() - new Date(local).setUTCMonth(0, 1)) / dayMs) + 1;
}

const year = (local: Date): number => local.getUTCFullYear();

const numbers: Readonly<Record<string, (local: Date) => number>> = {
  C: (local) => Math.floor(year(local) / 100),
  Y: year,
  y: year,
  u: year,
  x: (local) => year(thursdayOf(local)),
  w: (local) => Math.ceil(dayOfYear(thursdayOf(local)) / 7),
  e: (local) => local.getUTCDay() || 7,
  D: dayOfYear,
  M: (local) => local.getUTCMonth() + 1,
  d: (local) => local.getUTCDate(),
  H: (local) => local.getUTCHours(),
  k: (local) => local.getUTCHours() || 24,
  h: (local) => local.getUTCHours() % 12 || 12,
  K: (local) => local.getUTCHours() % 12,
  m: (local) => local.getUTCMinutes(),
  s: (local) => local.getUTCSeconds(),
};

const pad = (value: number, width: number): string => String(value).padStart(width, "0");

function offsetText(offsetMs: number, separator: string): string {
  const minutes = Math.abs(offsetMs) / minuteMs;
  return `${offsetMs < 0 ? "-" : "+"}${pad(Math.floor(minutes / 60), 2)}${separator}${pad(minutes % 60, 2)}`;
}

export interface TimeFolderRules {
  readonly pattern: string;
  /** The time that one folder covers. Zero or less leaves that to the pattern. */
  readonly durationMs: number;
  readonly timeZone: string;
  readonly locale: string;
}

/** A month's or weekday's name in the language of `locale`. */
function namePiece(
  locale: string,
  type: Intl.DateTimeFormatPartTypes,
  fields: Intl.DateTimeFormatOptions,
): Piece {
  // Without a second choice, an unknown language would fall back to the worker's own.
  const locales = locale === "" ? ["en"] : [locale.replaceAll("_", "-"), "en"];
  try {
    const format = new Intl.DateTimeFormat(locales, { timeZone: "UTC", calendar: "gregory", ...fields });
    return (time) => format.formatToParts(time).find((part) => part.type === type)?.value ?? "";
  } catch (error) {
    throw new ConfigError(`${quoted(locale)} is not a locale. Use a tag such as en-US.`, "locale", error);
  }
}

function letterPiece(letter: string, count: number, { locale, timeZone }: TimeFolderRules): Piece {
  const length = count > 3 ? "long" : "short";
  if (letter === "M" && count > 2) return namePiece(locale, "month", { month: length, day: "numeric" });
  if (letter === "E") return namePiece(locale, "weekday", { weekday: length });
  if (letter === "a") return (local) => (local.getUTCHours() < 12 ? "AM" : "PM");
  if (letter === "S") return (local) => pad(local.getUTCMilliseconds(), 3).padEnd(count, "0").slice(0, count);
  if (letter === "z" || (letter === "Z" && count > 2)) return () => timeZone;
  if (letter === "Z") return (_local, offsetMs) => offsetText(offsetMs, count === 2 ? ":" : "");
  if (letter === "X") {
    return (_local, offsetMs) =>
      offsetMs === 0 ? "Z" : offsetText(offsetMs, count > 2 ? ":" : "").slice(0, count === 1 ? 3 : 6);
  }
  const number = numbers[letter];
  if (number === undefined) {
    const message = `path.format has the unknown letter ${letter}. Quote text, as in 'year'=YYYY.`;
    throw new ConfigError(message, "path.format");
  }
  const isShortYear = count === 2 && "Yyux".includes(letter);
  return (local) => pad(isShortYear ? number(local) % 100 : number(local), count);
}

function piecesOf(rules: TimeFolderRules): Piece[] {
  return [...rules.pattern.matchAll(/''|'((?:[^']|'')*)'|([A-Za-z])\2*|./gs)].map(([all, text, letter]) => {
    if (letter !== undefined) return letterPiece(letter, all.length, rules);
    if (all === "'") throw new ConfigError("path.format has a quote that is never closed.", "path.format");
    const literal = (text ?? all).replaceAll("''", "'");
    return () => literal;
  });
}

/** Returns the function that names the folder of an instant. Throws ConfigError. */
export function timeFolders(rules: TimeFolderRules): (timeMs: number) => string {
  const zone = new ZoneOffsets(rules.timeZone);
  const pieces = piecesOf(rules);
  const { durationMs } = rules;
  let last = { startMs: Number.NaN, folder: "" };
  return (timeMs) => {
    const startMs =
      durationMs > 0 ? zone.instantOf(zone.periodStart(timeMs, durationMs), zone.at(timeMs)) : timeMs;
    if (startMs !== last.startMs) {
      const offsetMs = zone.at(startMs);
      const local = new Date(startMs + offsetMs);
      last = { startMs, folder: pieces.map((piece) => piece(local, offsetMs)).join("") };
    }
    return last.folder;
  };
}
