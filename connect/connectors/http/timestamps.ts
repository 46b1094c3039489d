// Reads the timestamps of http-source's items, in the unit, pattern and zone that the options state.

import { quoted } from "../../../base/quoted.ts";
import { canOnlyBeMillis, dayMs, tryParseTimestamp } from "../../data/calendar.ts";
import { fullYear, JavaDateFormat } from "../../data/java-date-format.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { likelyUnit, nanosPer } from "../../data/unix-unit.ts";
import type { Flags } from "../../flags.ts";
import type { HttpSourceOptions } from "./source-options.ts";

export const unitOption = "http.response.record.timestamp.unit";
export const zoneOption = "http.response.record.timestamp.parser.zone";
export const minuteMs = 60_000;
/** The resolutions that timestamps come in. */
export const timeStepsMs: readonly number[] = [1, 10, 100, 1_000, minuteMs, 60 * minuteMs, dayMs];
const patternOption = "http.response.record.timestamp.parser.pattern";
const dateMaxMs = 8.64e15;
const numeric = /^(\d{1,19})(?:\.(\d+))?$/;
const zoneless = /^\d{4}-\d\d-\d\d(?:[T ][\d:.,]+)?$/;
/** A date with a month name, a full year and a zone is unambiguous, as in HTTP and email. */
const spelledOut =
  /^(?=.*\b[a-z]{3,9},? +\d)(?!.*\d[-/.]\d+[-/.]\d)(?=.* \d{4}\b).*(?:GMT|UTC|[+-]\d\d:?\d\d)/i;

export function fieldText(value: unknown): string {
  return typeof value === "string" ? value : jsonFormText(value);
}

const nanosOf = (ms: number): bigint | null => (Number.isNaN(ms) ? null : BigInt(ms) * 1_000_000n);

export class Timestamps {
  readonly #options: HttpSourceOptions;

  constructor(options: HttpSourceOptions) {
    this.#options = options;
  }

  /** Orders timestamps: nanoseconds for a date, and millionths of a number. Null for other text. */
  position(value: unknown): bigint | null {
    const text = fieldText(value);
    const pattern = this.#options[patternOption];
    if (this.#isOnlyPattern(text)) return nanosOf(this.#parse(text, pattern!));
    const [, whole, fraction = ""] = numeric.exec(text) ?? [];
    if (whole !== undefined) return BigInt(whole + fraction.padEnd(6, "0").slice(0, 6));
    const exact = tryParseTimestamp(text.replace(/ (?:UTC|GMT)$/, "Z"));
    if (exact !== null || (value ?? "") === "") return exact;
    const ms = spelledOut.test(text) ? Date.parse(text) : Number.NaN;
    return nanosOf(Number.isNaN(ms) && pattern !== null ? this.#parse(text, pattern) : ms);
  }

  /** Milliseconds since 1970. Unknown formats are read with the month first, which `ofRecord` flags. */
  ms(value: unknown): number | null {
    const text = fieldText(value);
    const position = this.position(value);
    if (position === null) return (text !== "" && Date.parse(`${text} UTC`)) || null;
    if (this.#isOnlyPattern(text)) return Number(position / 1_000_000n);
    const unit = numeric.test(text) ? this.#options[unitOption] : null;
    const nanos = unit === null || unit === "none" ? position : (position * nanosPer(unit)) / 1_000_000n;
    const ms = Number(nanos / 1_000_000n);
    if (this.#options[zoneOption] === "UTC" || !zoneless.test(text)) return ms;
    return this.#parse(new Date(ms).toISOString(), "yyyy-MM-dd'T'HH:mm:ss.SSS'Z'");
  }

  /** The timestamp for an item's record. Null if the value is no time, or if its meaning is in doubt. */
  ofRecord(value: unknown, flags: Flags, nowMs: number): number | null {
    const { [unitOption]: unit, [patternOption]: pattern } = this.#options;
    if (unit === "none" || (value ?? "") === "") return null;
    const text = fieldText(value);
    const ms = this.ms(value);
    if (this.position(value) === null) {
      const problem = `The timestamp ${quoted(text)} does not fit ${pattern ?? "ISO 8601"}, and is unclear.`;
      if (ms !== null || pattern !== null)
        flags.raise({
          id: "time-format:items",
          problem: `${problem} Set ${patternOption} and ${zoneOption}.`,
        });
      return null;
    }
    if (ms === null || ms < 0 || ms > dateMaxMs) return null;
    // Without a unit, a number must be milliseconds, or too small for a time in any unit.
    if (unit !== null || this.#isOnlyPattern(text) || !numeric.test(text) || canOnlyBeMillis(ms)) return ms;
    const problem = `The timestamp ${text} has no known unit, so records get the current time.`;
    if (ms < 1e8) return null;
    flags.raise({ id: "time-unit:items", problem, set: [unitOption, likelyUnit(ms)] });
    // An item that is probably dated ahead must not move the offset there. A larger number may be an id.
    const likelyMs = (ms * Number(nanosPer(likelyUnit(ms)))) / 1e6;
    return likelyMs > nowMs && likelyMs < nowMs + 366 * dayMs ? Math.floor(likelyMs) : null;
  }

  /** The timestamp `ms` later, in the same form. A number counts as milliseconds. */
  moved(value: unknown, ms: number): string {
    const text = fieldText(value);
    const pattern = this.#options[patternOption];
    if (this.#isOnlyPattern(text)) return this.#format(pattern!).format(this.#parse(text, pattern!) + ms);
    if (numeric.test(text)) return text.replace(/^\d+/, (whole) => String(BigInt(whole) + BigInt(ms)));
    const [clock] = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?)?/.exec(text) ?? [];
    const date = new Date(Number((this.position(clock ?? text) ?? 0n) / 1_000_000n) + ms);
    if (clock !== undefined) {
      const iso = date.toISOString().replace("T", clock[10] ?? "T");
      return iso.slice(0, clock.length) + text.slice(clock.length);
    }
    return pattern === null ? date.toUTCString() : this.#format(pattern).format(date.getTime());
  }

  /** The text has the pattern's form, but would be misread as a number or as ISO 8601. */
  #isOnlyPattern(text: string): boolean {
    const pattern = this.#options[patternOption] ?? "";
    if (numeric.test(text)) return pattern.replace(/[a-z]/gi, "0") === text.replace(/\d/g, "0");
    return /^y+-d/.test(pattern) && /^\d{4}-/.test(text);
  }

  #format(pattern: string): JavaDateFormat {
    return new JavaDateFormat(pattern, this.#options[zoneOption]);
  }

  /** NaN if the text does not fit. */
  #parse(text: string, pattern: string): number {
    // A record's timestamp cannot precede 1970. The earlier of two times keeps the items in their order.
    const choices = { year: (year: number) => fullYear(year, 1970, patternOption), repeated: Math.min };
    return this.#format(pattern).parse(text, choices) ?? Number.NaN;
  }
}
