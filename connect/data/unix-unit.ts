// core: an option that names the unit of Unix times.
import { ConfigError } from "../errors.ts";
import { type Option, oneOf } from "../options.ts";

export const unixUnits = ["seconds", "milliseconds", "microseconds", "nanoseconds"] as const;
export type UnixUnit = (typeof unixUnits)[number];

export const unixUnit = (help: string): Option<UnixUnit | null> => ({
  ...oneOf(help, unixUnits, "milliseconds"),
  defaultValue: null,
});

export const nanosPer = (unit: UnixUnit): bigint =>
  1_000_000_000n / 1_000n ** BigInt(unixUnits.indexOf(unit));

/**
 * Nanoseconds per unit of a Unix time. `unit` is the value of `option`, by default milliseconds. Throws
 * ConfigError if that default would put the time into the first months of 1970, or after the year 9999.
 */
export function unitNanos(time: number, unit: UnixUnit | null, option: string): bigint {
  if (unit === null && ((time >= 1e8 && time < 1e10) || time >= 1e15)) {
    const remedy = `Set ${option} to one of ${unixUnits.join(", ")}`;
    throw new ConfigError(`The Unix time ${time} may not be in milliseconds. ${remedy}.`, option);
  }
  return nanosPer(unit ?? "milliseconds");
}
