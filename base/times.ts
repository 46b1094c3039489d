// core: parses times given by users: a Date, Unix milliseconds, or ISO 8601. A time without a zone is in UTC,
// so that a command behaves the same on every machine.

/** For messages: what `timeOf` accepts. */
export const timeShould = "a Date, milliseconds since 1970, or an ISO 8601 time like 2026-01-31T12:00:00Z";

const iso =
  /^(\d{4}-\d{2}-\d{2})(?:[T ](\d{2}:\d{2}(?::\d{2}(?:[.,]\d{1,9})?)?)(Z|[+-]\d{2}(?::?\d{2})?)?)?$/i;

/** Returns Unix milliseconds, or null if the value is not a time or is before 1970. */
export function timeOf(given: unknown): number | null {
  const time = given instanceof Date ? given.getTime() : typeof given === "string" ? parseIso(given) : given;
  return typeof time === "number" && Number.isSafeInteger(time) && time >= 0 ? time : null;
}

/** Nanoseconds since 1970, also before it. Null unless the text is an ISO 8601 time with a zone. */
export function nanosecondsOf(text: string): bigint | null {
  if (iso.exec(text)?.[3] === undefined) return null;
  const [fraction = "", digits = ""] = /[.,](\d+)/.exec(text) ?? [];
  const ms = parseIso(text.replace(fraction, ""));
  return Number.isNaN(ms) ? null : BigInt(ms) * 1_000_000n + BigInt(digits.padEnd(9, "0"));
}

function parseIso(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const match = iso.exec(text.trim());
  if (match === null) return Number.NaN;
  const [, day, clock = "00:00", zone = "Z"] = match;
  // Date.parse reads February 30 as a day in March.
  const midnight = Date.parse(`${day}T00:00Z`);
  if (Number.isNaN(midnight) || !new Date(midnight).toISOString().startsWith(day!)) return Number.NaN;
  return Date.parse(`${day}T${clock.replace(",", ".")}${normalizeZone(zone)}`);
}

/** Returns the zone in the form that Date.parse reads: Z, or a sign, hours and minutes. */
function normalizeZone(zone: string): string {
  if (zone.toUpperCase() === "Z") return "Z";
  const digits = zone.slice(1).replace(":", "").padEnd(4, "0");
  return `${zone[0]}${digits.slice(0, 2)}:${digits.slice(2)}`;
}
