// test: decides whether what a destination holds means the same as a sample. It uses none of Connect's own
// conversions, so that a mistake in them cannot cancel itself out.
import { type Cell, countsMicros, type Kind } from "./samples.ts";

/** A number of JSON or Parquet, with all its digits. */
export class Digits {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A date or time whose unit the destination declares, in microseconds. */
export class Micros {
  readonly count: bigint;

  constructor(count: bigint) {
    this.count = count;
  }
}

type Reviver = (key: string, value: unknown, context: { source: string }) => unknown;

export function readJson(text: string): unknown {
  const reviver: Reviver = (_key, value, { source }) =>
    typeof value === "number" ? new Digits(source) : value;
  return JSON.parse(text, reviver as never);
}

/** For example `-15e-1`. Null if the text is not a number. */
function normalNumber(text: string): string | null {
  if (/^(NaN|-?Infinity)$/.test(text)) return text;
  const found = /^(-?)(\d+)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(text);
  if (found === null) return null;
  const [, sign, whole, fraction = "", exponent = "0"] = found;
  const digits = (whole + fraction).replace(/^0+/, "");
  const significant = digits.replace(/0+$/, "");
  const shift = Number(exponent) - fraction.length + digits.length - significant.length;
  return digits === "" ? "0" : `${sign}${significant}e${shift}`;
}

export function twosComplement(bytes: Uint8Array, scale: number): string {
  return `${BigInt.asIntN(bytes.length * 8, BigInt(`0x${Buffer.from(bytes).toString("hex")}`))}e${-scale}`;
}

function normalJson(json: unknown): unknown {
  if (json instanceof Digits) return `#${normalNumber(json.text)}`;
  if (typeof json !== "object" || json === null) return json;
  if (Array.isArray(json)) return json.map(normalJson);
  const entries = Object.entries(json).sort(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(entries.map(([key, value]) => [key, normalJson(value)]));
}

const day = 86_400_000_000n;

function clockMicros(text: string): bigint {
  const [hours, minutes = "0", seconds = "0", fraction = ""] = text.replace(/^[+-]/, "").split(/[:.]/);
  const whole = (BigInt(hours!) * 60n + BigInt(minutes)) * 60n + BigInt(seconds);
  return (whole * 1_000_000n + BigInt(fraction.padEnd(6, "0"))) * (text.startsWith("-") ? -1n : 1n);
}

/** The calendar repeats every 400 years, which brings any year into a Date's range. */
function calendarMicros(text: string): bigint | null {
  const found = /^([+-]?\d{4,})-(\d\d)-(\d\d)(?:[T ]([\d:.]+)(?:Z|\+00)?)?( BC)?$/.exec(text);
  if (found === null || found[2] === "00") return null;
  const year = found[5] ? 1 - Number(found[1]) : Number(found[1]);
  const cycles = Math.floor((year - 2000) / 400);
  const ms = Date.UTC(year - cycles * 400, Number(found[2]) - 1, Number(found[3]));
  return BigInt(ms) * 1_000n + BigInt(cycles) * 146_097n * day + clockMicros(found[4] ?? "0");
}

/** The counts that Debezium reserves. */
const infinities = new Map([
  ["2147483647", "infinity"],
  ["-2147483648", "-infinity"],
  ["9223372036825200000", "infinity"],
  ["-9223372036832400000", "-infinity"],
]);

function temporal(found: unknown, kind: Kind, unit: bigint): unknown {
  if (found instanceof Micros) {
    const isInfinite = found.count === 2n ** 63n - 1n || found.count === 1n - 2n ** 63n;
    if (isInfinite) return found.count > 0n ? "infinity" : "-infinity";
    return infinities.get(String(found.count / unit)) ?? found.count;
  }
  const text = textOf(found);
  if (/^-?\d+$/.test(text)) return infinities.get(text) ?? BigInt(text) * unit;
  // The JSON form of Kafka's Time is a timestamp on the first day of 1970.
  if (kind === "time" && /^-?\d+:/.test(text)) return clockMicros(text);
  return calendarMicros(text) ?? text;
}

function zonedTime(text: string): bigint {
  const [, time, offset] = /^([\d:.]+)(Z|[+-][\d:]+)$/.exec(text)!;
  return (clockMicros(time!) - clockMicros(offset === "Z" ? "0" : offset!) + day) % day;
}

/** Months, days and microseconds, from PostgreSQL's style or ISO 8601. */
function interval(text: string): string {
  const [date, time = ""] = text.startsWith("P") ? text.split("T") : [text];
  const part = (of: string, pattern: string): string =>
    new RegExp(`(-?[\\d.]+)${pattern}`).exec(of)?.[1] ?? "0";
  const months = Number(part(date!, "(Y| year)")) * 12 + Number(part(date!, "(M| mon)"));
  const seconds = part(time, "S");
  const micros =
    clockMicros(/[+-]?\d+:[\d:.]+/.exec(text)?.[0] ?? "0") +
    (BigInt(part(time, "H")) * 60n + BigInt(part(time, "M"))) * 60_000_000n +
    clockMicros(`${seconds.startsWith("-") ? "-" : ""}0:0:${seconds.replace("-", "")}`);
  return `${months} ${part(date!, "(D| day)")} ${micros}`;
}

function textOf(found: unknown): string {
  if (found instanceof Digits) return found.text;
  if (typeof found === "object") throw new Error("not a scalar");
  return String(found);
}

function bytesOf(found: unknown): Buffer {
  if (found instanceof Uint8Array) return Buffer.from(found);
  const text = textOf(found);
  return text.startsWith("\\x") ? Buffer.from(text.slice(2), "hex") : Buffer.from(text, "base64");
}

/** Without a schema, a decimal stays in the form that the topic has: base64, or a struct with its scale. */
function decimal(found: unknown, { column }: Cell): string | null {
  const struct = typeof found === "string" && found.startsWith("{") ? readJson(found) : found;
  if (typeof struct === "object" && struct !== null && "scale" in struct && "value" in struct) {
    return normalNumber(twosComplement(bytesOf(struct.value), Number(textOf(struct.scale))));
  }
  const text = textOf(found).replace(/[$,]/g, "");
  const scale = Number(/,(-?\d+)\)/.exec(column.type)?.[1] ?? 2);
  return normalNumber(text) ?? normalNumber(twosComplement(bytesOf(text), Math.max(scale, 0)));
}

/** Without a schema, NaN is a string, and Parquet holds a column of numbers and strings as JSON. */
function float(found: unknown, kind: Kind): string {
  const text = textOf(found).replace(/^"(NaN|-?Infinity)"$/, "$1");
  if (normalNumber(text) === null) throw new Error("not a number");
  return String(kind === "float32" ? Math.fround(Number(text)) : Number(text));
}

function bits(found: unknown, { database, column }: Cell): string {
  const text = found instanceof Uint8Array ? "" : textOf(found).replace("true", "1").replace("false", "0");
  let digits = text;
  if (!/^[01]+$/.test(text)) {
    const bytes = database === "PostgreSQL" ? bytesOf(found).reverse() : bytesOf(found);
    digits = BigInt(`0x0${bytes.toString("hex")}`).toString(2);
  }
  return column.type === "varbit" ? digits : digits.replace(/^0+/, "");
}

function hstore(found: unknown): unknown {
  if (typeof found !== "string") return normalJson(found);
  const json = found.startsWith("{")
    ? found
    : `{${found.replaceAll('"=>', '":').replaceAll(":NULL", ":null")}}`;
  return normalJson(readJson(json));
}

function meaningOf(found: unknown, cell: Cell): unknown {
  if (found === null) return null;
  const { kind } = cell.column;
  switch (kind) {
    case "boolean":
      return { t: "true", f: "false", 1: "true", 0: "false" }[textOf(found)] ?? textOf(found);
    case "integer":
      return normalNumber(textOf(found));
    case "decimal":
    case "money":
      return decimal(found, cell);
    case "float32":
    case "float64":
      return float(found, kind);
    case "text":
      return typeof found === "string" ? found : undefined;
    case "bytes":
      return bytesOf(found).toString("hex");
    case "bits":
      return bits(found, cell);
    case "json":
      return { document: normalJson(typeof found === "string" ? readJson(found) : found) };
    case "hstore":
      return hstore(found);
    case "timetz":
      return zonedTime(textOf(found));
    case "interval":
      return interval(textOf(found));
    default:
      return temporal(
        found,
        kind,
        kind === "date" ? day : countsMicros(cell.column, cell.database) ? 1n : 1_000n,
      );
  }
}

/**
 * Turns PostgreSQL's array literal into JSON. One with bounds stays text, so that losing them is a change.
 */
function elementsOf(found: unknown): unknown {
  if (typeof found !== "string" || /^\[\d+:/.test(found)) return found;
  if (found.startsWith("[")) return readJson(found);
  const json = found.replace(/"(?:[^"\\]|\\.)*"|[^{},]+|[{}]/g, (token) => {
    if (token === "{" || token === "}") return token === "{" ? "[" : "]";
    return token === "NULL" ? "null" : token.startsWith('"') ? token : `"${token}"`;
  });
  return readJson(json);
}

function wholeMeaning(found: unknown, cell: Cell): string {
  const each = (item: unknown): unknown => (Array.isArray(item) ? item.map(each) : meaningOf(item, cell));
  const elements = cell.column.type.endsWith("[]") ? elementsOf(found) : null;
  const meaning =
    elements === null ? meaningOf(found, cell) : Array.isArray(elements) ? each(elements) : elements;
  return JSON.stringify(meaning, (_key, part) => (typeof part === "bigint" ? `${part}n` : part));
}

export function isUnchanged(cell: Cell, found: unknown): boolean {
  const { column, value } = cell;
  const expected = wholeMeaning(
    column.kind === "bytes" && !column.type.endsWith("[]") ? `\\x${value}` : value,
    cell,
  );
  try {
    return wholeMeaning(found, cell) === expected;
  } catch {
    return false;
  }
}
