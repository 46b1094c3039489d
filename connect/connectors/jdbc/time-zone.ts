// Conversions between instants and a time zone's wall-clock time, both in microseconds since 1970.
import { floorDivide } from "../../data/calendar.ts";
import { type Option, text } from "../../options.ts";

const second = 1_000_000n;
const day = 86_400n * second;
/** The range of a Date. */
const maxMs = 8.64e15;

/** Reads `+05:30`, `GMT+2`, `UTC` or `GMT-04:56:02`, and returns null for anything else. */
function fixedOffset(name: string): bigint | null {
  const found = /^(?:GMT|UTC?|Z)?(?:([+-])([01]?\d)(?::?([0-5]\d))?(?::([0-5]\d))?)?$/i.exec(name);
  if (found === null) return null;
  const [, sign, hours = "0", minutes = "0", seconds = "0"] = found;
  const size = BigInt(Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * second;
  return sign === "-" ? -size : size;
}

export class TimeZone {
  readonly #name: string;
  readonly #rule: bigint | Intl.DateTimeFormat;

  /** Takes an IANA name or a fixed offset. Throws RangeError. */
  constructor(name: string) {
    this.#name = name;
    this.#rule =
      fixedOffset(name) ?? new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
  }

  get isUtc(): boolean {
    return this.#rule === 0n;
  }

  #offsetAt(instant: bigint): bigint {
    if (typeof this.#rule === "bigint") return this.#rule;
    const ms = Math.max(-maxMs, Math.min(maxMs, Number(floorDivide(instant, 1_000n))));
    return fixedOffset(this.#rule.format(ms).split(" ").at(-1)!)!;
  }

  toWallClock(instant: bigint): bigint {
    return instant + this.#offsetAt(instant);
  }

  /**
   * Like Java's `ZonedDateTime`, takes the earlier instant for a time that occurs twice, and the offset
   * before the change for a time that daylight saving skips.
   */
  toInstant(wallClock: bigint): bigint {
    const before = this.#offsetAt(wallClock - day);
    const after = this.#offsetAt(wallClock + day);
    if (before === after || this.#offsetAt(wallClock - before) === before) return wallClock - before;
    return wallClock - (this.#offsetAt(wallClock - after) === after ? after : before);
  }

  /** The earliest time that clocks will show from `instant` on. It lags behind before they are set back. */
  earliestWallClockFrom(instant: bigint): bigint {
    const offset = this.#offsetAt(instant);
    const setBack = offset - this.#offsetAt(instant + day);
    return instant + (setBack > 0n ? this.#offsetAt(instant + setBack) : offset);
  }

  toString(): string {
    return this.#name;
  }
}

/** An option for a time zone. Its value is null if it is not set. */
export function timeZone(help: string): Option<TimeZone | null> {
  const parse = (name: string): TimeZone | null => {
    try {
      return name.trim() === "" ? null : new TimeZone(name.trim());
    } catch {
      throw new Error("a time zone such as Europe/Prague, UTC or +05:30");
    }
  };
  return { ...text(help, null), defaultValue: null, parse };
}
