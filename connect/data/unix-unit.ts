// core: an option that names the unit of Unix times.
import { type Option, oneOf } from "../options.ts";
import { stop } from "./raise.ts";

export const unixUnits = ["seconds", "milliseconds", "microseconds", "nanoseconds"] as const;
export type UnixUnit = (typeof unixUnits)[number];

export const unixUnit = (help: string): Option<UnixUnit | null> => ({
  ...oneOf(help, unixUnits, "milliseconds"),
  defaultValue: null,
});

export const nanosPer = (unit: UnixUnit): bigint =>
  1_000_000_000n / 1_000n ** BigInt(unixUnits.indexOf(unit));

/** Milliseconds, unless they would put the time into the first months of 1970, or after the year 9999. */
export function likelyUnit(time: number): UnixUnit {
  if (time >= 1e15) return time < 1e18 ? "microseconds" : "nanoseconds";
  return time >= 1e8 && time < 1e10 ? "seconds" : "milliseconds";
}

/** Nanoseconds per unit of a Unix time. `unit` is the value of `option`, by default milliseconds. */
export function unitNanos(time: number, unit: UnixUnit | null, option: string, raise = stop): bigint {
  const likely = unit ?? likelyUnit(time);
  if (likely !== (unit ?? "milliseconds")) {
    const problem = `Unix times count as milliseconds without ${option}, but some look like ${likely}.`;
    raise({ id: `time-unit:${option}`, problem, set: [option, likely] });
  }
  return nanosPer(unit ?? "milliseconds");
}
