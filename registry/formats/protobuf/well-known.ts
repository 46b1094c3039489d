// core: the well-known types that have a JSON form of their own, and those forms that are strings.
import type { DescMessage } from "@bufbuild/protobuf";
import { isWrapper } from "./check-value.ts";
import { library } from "./library.ts";

/** Holds the fields of a well-known type whose own JSON form cannot express them. */
export const fieldsKey = "@protobuf";
/** Holds the bytes of the fields that the schema does not have. */
export const unknownKey = "@unknown";
/** Holds the bytes of an Any that cannot be decoded. */
export const packedKey = "@value";

const forms = ["Any", "Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue"] as const;
export type JsonForm = (typeof forms)[number] | "wrapper";

const shapeOf = ({ fields }: DescMessage): string =>
  fields.map(({ proto }) => [proto.number, proto.type, proto.label, proto.typeName]).join();

const known = new WeakMap<DescMessage, JsonForm | null>();

/** Null for an ordinary message, even if it has the name of a well-known one. */
export function jsonFormOf(type: DescMessage): JsonForm | null {
  if (!known.has(type)) {
    const form = isWrapper(type)
      ? "wrapper"
      : forms.find((one) => type.typeName === `google.protobuf.${one}`);
    const real: DescMessage | undefined = form && Reflect.get(library().wellKnown, `${type.name}Schema`);
    known.set(type, real !== undefined && shapeOf(real) === shapeOf(type) ? form! : null);
  }
  return known.get(type)!;
}

/** The part of a type URL that names the message. */
export function typeNameIn(url: string): string {
  return url.slice(url.lastIndexOf("/") + 1);
}

export type Time = readonly [seconds: bigint, nanos: number];

const isTimestamp = (seconds: bigint): boolean => seconds >= -62_135_596_800n && seconds <= 253_402_300_799n;
const isDuration = (seconds: bigint): boolean => seconds >= -315_576_000_000n && seconds <= 315_576_000_000n;

const fractionOf = (nanos: number): string =>
  nanos === 0 ? "" : `.${String(nanos).padStart(9, "0")}`.replace(/(?:000)+$/, "");
const nanosIn = (fraction = ""): number => Number(fraction.padEnd(9, "0"));

/** Null if it is out of range. */
export function timestampText([seconds, nanos]: Time): string | null {
  if (!isTimestamp(seconds) || nanos < 0 || nanos >= 1e9) return null;
  return `${new Date(Number(seconds) * 1000).toISOString().slice(0, 19)}${fractionOf(nanos)}Z`;
}

export function timestampIn(text: string): Time | null {
  const [, time, fraction, zone] =
    /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const ms = Date.parse(`${time}${zone}`);
  // Date reads 30 February as a day in March.
  if (Number.isNaN(ms) || new Date(time!.slice(0, 10)).getUTCDate() !== Number(time!.slice(8, 10)))
    return null;
  return isTimestamp(BigInt(ms / 1000)) ? [BigInt(ms / 1000), nanosIn(fraction)] : null;
}

/** Null if it is out of range, or if its parts have different signs. */
export function durationText([seconds, nanos]: Time): string | null {
  if (!isDuration(seconds) || Math.abs(nanos) >= 1e9 || Number(seconds) * nanos < 0) return null;
  return `${seconds === 0n && nanos < 0 ? "-" : ""}${seconds}${fractionOf(Math.abs(nanos))}s`;
}

export function durationIn(text: string): Time | null {
  const [, sign, digits, fraction] = /^(-?)(\d{1,30})(?:\.(\d{1,9}))?s$/.exec(text) ?? [];
  if (digits === undefined || !isDuration(BigInt(digits))) return null;
  return [BigInt(sign + digits), sign === "" ? nanosIn(fraction) : 0 - nanosIn(fraction)];
}

/** Null if the paths cannot be restored from the text. */
export function fieldMaskText(paths: readonly string[]): string | null {
  if (paths.some((path) => /^$|[A-Z,]|_(?![a-z])/.test(path))) return null;
  return paths.join(",").replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

export function fieldMaskIn(text: string): string[] | null {
  if (text.includes("_") || !text.isWellFormed()) return null;
  return text === "" ? [] : text.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`).split(",");
}
