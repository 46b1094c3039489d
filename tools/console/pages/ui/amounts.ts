// Numbers, sizes and times as the pages show them. An unknown value is a dash.

type Amount = number | null | undefined;

const unknown = "–";
const grouped = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

function known(format: (value: number) => string): (value: Amount) => string {
  return (value) =>
    value === null || value === undefined || !Number.isFinite(value) ? unknown : format(value);
}

/** 1,234,567 */
export const count = known((value) => grouped.format(value));

/** 1.23M */
export const about = known((value) => compact.format(value));

/** 1.23K/s */
export const rate = known((value) => `${compact.format(Math.round(value * 10) / 10)}/s`);

/** 12.3 MB, in powers of 1,000 like the command line. */
export const bytes = known((value) => {
  const power = Math.min(4, Math.max(0, Math.floor(Math.log10(Math.max(1, value * 1.0005)) / 3)));
  const unit = ["B", "kB", "MB", "GB", "TB"][power];
  return `${rounded.format(power === 0 ? Math.round(value) : value / 1_000 ** power)} ${unit}`;
});

export const byteRate = known((value) => `${bytes(value)}/s`);

/** 250 ms, 1.5 s, 12 min */
export const duration = known((ms) => {
  if (ms < 999.5) return `${rounded.format(Math.round(ms * 100) / 100)} ms`;
  if (ms < 120_000) return `${rounded.format(Math.round(ms / 100) / 10)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${count(ms / 86_400_000)} days`;
});

/** 1 partition, 2 partitions */
export function counted(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

const two = (value: number): string => String(value).padStart(2, "0");

/** Minutes east of UTC, in the browser's time zone. It differs between the two passes of a repeated hour. */
const minutesAt = (ms: number): number => -Math.round(new Date(ms).getTimezoneOffset());

function offsetAt(ms: number): string {
  const minutes = Math.abs(minutesAt(ms));
  return minutes === 0
    ? ""
    : `${minutesAt(ms) < 0 ? "-" : "+"}${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`;
}

/**
 * 2026-03-01 14:03:27.120+01:00, in the browser's time zone. Show it whole: fields and commands read it back
 * as the same instant. A number that is no date of four-digit years is shown as it is.
 */
export const moment = known((ms) => {
  const local = new Date(ms + minutesAt(ms) * 60_000);
  if (!(local.getUTCFullYear() >= 0 && local.getUTCFullYear() <= 9999)) return String(ms);
  return local.toISOString().slice(0, -1).replace("T", " ") + (offsetAt(ms) || "Z");
});

/** The width of a table's column of moments, in pixels. */
export const momentWidth = 236;

/** 14:03:27, for the ticks of an axis that names its `zone`. */
export const clock = known((ms) => moment(ms).slice(11, 19));

/** UTC+01:00 */
export const zone = known((ms) => `UTC${offsetAt(ms)}`);
