// core: codecs, which convert keys and values to bytes and back. They throw FormatProblem for values that
// they cannot convert.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { asBuffer } from "../../base/as-buffer.ts";
import { sharedValue } from "../../base/shared-identity.ts";
import { oneOf, readOptions } from "../options/read-options.ts";
import type { BoundCodec, CodecBinding } from "../schemas/bound-codec.ts";
import { FormatProblem, formatProblem, requireBytes } from "./format-problem.ts";
import { findJsonLosses } from "./json-loss.ts";
import { jsonReader, jsonWriter, readsBack, textIn } from "./json-text.ts";
import { validate } from "./standard-schema.ts";
import { fieldOf, noteChange } from "./value-changes.ts";

/**
 * Converts the keys or values of a topic to bytes and back. `In` is the type that a producer is given, `Out`
 * the type that a consumer returns. `encode` and `decode` throw an error if they cannot convert a value; its
 * message becomes part of a `RecordFormatError`.
 *
 * A `null` in place of bytes means a record without a key, or a tombstone.
 */
export interface Codec<Out, In = Out> {
  /** Names the format in error messages. Streams expects key codecs with one name to write the same bytes. */
  readonly name: string;
  encode(value: In): Uint8Array | null;
  decode(bytes: Uint8Array | null): Out;
  /**
   * Only for codecs that need a schema registry. A client calls it for each topic, and uses the result
   * instead of `encode` and `decode`. A codec that wraps another one must pass it on.
   */
  bind?(binding: CodecBinding): BoundCodec<Out, In>;
}

/**
 * How a built-in codec was made. Streams uses this to compare codecs and to derive those of its stores and
 * internal topics.
 */
export type CodecRecipe =
  | { readonly kind: "primitive" }
  /** Null stands for JSON without a schema. */
  | {
      readonly kind: "json";
      readonly schemas: readonly (StandardSchemaV1 | null)[];
      /** True if integers beyond 2^53 are read as bigints, but bigints are the exception. */
      readonly hasLongIntegers?: boolean;
      /** True if the program has declared that its values hold bigints. */
      readonly hasBigints?: boolean;
      /** Set if a schema can return bigints: its output for a JSON text, with exact integers. */
      readonly read?: ((json: Uint8Array) => unknown) | undefined;
      /** True if the writers' schemas decide which types the values have. */
      readonly isDynamic?: boolean;
    }
  | {
      readonly kind: "wrapper";
      /** Equal for wrappers that treat their inner codec the same way. */
      readonly id: string;
      readonly inner: Codec<unknown>;
      readonly wrap: (inner: Codec<unknown>) => Codec<unknown>;
    };

// Not a property, because a custom codec such as `{ ...json(), decode }` must not inherit it.
const recipes = sharedValue("codecRecipes", () => new WeakMap<object, CodecRecipe>());

export function withRecipe<T extends object>(codec: T, recipe: CodecRecipe): T {
  recipes.set(codec, recipe);
  return codec;
}

/** Null for a custom codec. */
export function recipeOf(codec: object): CodecRecipe | null {
  return recipes.get(codec) ?? null;
}

/** Decodes the bytes from `start` to `end` like `decode`, without the cost of a view of them. */
export type RangeDecoder = (bytes: Buffer, start: number, end: number) => unknown;

// By function, so that a codec whose `decode` was replaced does not keep the shortcut.
const rangeDecoders = sharedValue("rangeDecoders", () => new WeakMap<object, RangeDecoder>());

/** Null if the codec has none. */
export function rangeDecoderOf(codec: Pick<Codec<unknown>, "decode">): RangeDecoder | null {
  return rangeDecoders.get(codec.decode) ?? null;
}

/** Returns the text whose UTF-8 bytes `encode` would return, and throws the same errors. */
export type TextWriter = (value: unknown) => string;

const textWriters = sharedValue("textWriters", () => new WeakMap<object, TextWriter>());

/** Null if the codec has none. */
export function textWriterOf(codec: Pick<Codec<unknown, never>, "encode">): TextWriter | null {
  return textWriters.get(codec?.encode) ?? null;
}

function primitive<Out, In = Out>(codec: Codec<Out, In>): Codec<Out, In> {
  return withRecipe(codec, { kind: "primitive" });
}

const strictText = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Up to this length, which most keys are within, a loop converts ASCII faster than a call into Node. */
const shortTextMax = 16;
/** By length: reusable arguments for `String.fromCharCode`. */
const charCodes = Array.from({ length: shortTextMax + 1 }, (_, length) => Array.from({ length }, () => 0));

function encodeText(text: string): Buffer {
  const { length } = text;
  if (length > shortTextMax) return Buffer.from(text, "utf8");
  const bytes = Buffer.allocUnsafe(length);
  for (let at = 0; at < length; at++) {
    const code = text.charCodeAt(at);
    if (code > 127) return Buffer.from(text, "utf8");
    bytes[at] = code;
  }
  return bytes;
}

/** Throws if the bytes are not UTF-8. */
function decodeText(bytes: Uint8Array): string {
  const isShort = bytes.length <= shortTextMax && bytes instanceof Uint8Array;
  return (isShort ? shortAscii(bytes, 0, bytes.length) : null) ?? strictText.decode(bytes);
}

/** Null if the bytes are not ASCII. */
function shortAscii(bytes: Uint8Array, start: number, end: number): string | null {
  const codes = charCodes[end - start]!;
  for (let at = start; at < end; at++) {
    const code = bytes[at]!;
    if (code > 127) return null;
    codes[at - start] = code;
  }
  return String.fromCharCode.apply(null, codes);
}

function requireString(value: unknown): string {
  if (typeof value === "string") return value;
  throw formatProblem(`it is ${kindOf(value)}, it should be a string`);
}

function encodeString(value: string): Buffer {
  return encodeText(requireString(value));
}

textWriters.set(encodeString, requireString);

function decodeString(bytes: Uint8Array | null): string {
  try {
    return decodeText(requireBytes("a string", bytes));
  } catch (error) {
    throw error instanceof FormatProblem ? error : formatProblem("its bytes are not UTF-8", error);
  }
}

rangeDecoders.set(decodeString, (bytes, start, end) => {
  const short = end - start <= shortTextMax ? shortAscii(bytes, start, end) : null;
  if (short !== null) return short;
  const text = bytes.toString(undefined, start, end);
  // Invalid bytes become U+FFFD, but valid text may contain that character too.
  return text.includes("\ufffd") ? decodeString(bytes.subarray(start, end)) : text;
});

/** Strings, as UTF-8 (Kafka: StringSerializer). An unpaired surrogate is written as U+FFFD. */
export function string(): Codec<string> {
  return primitive<string>({
    name: "string",
    encode: encodeString,
    decode: decodeString,
  });
}

/** Bytes without conversion, or null. A producer also accepts strings and writes them as UTF-8. */
export function bytes(): Codec<Uint8Array | null, RawPart> {
  return primitive({ name: "bytes", encode: rawBytes, decode: (given) => given });
}

/** A key or value of a topic without types. Strings are written as UTF-8. */
export type RawPart = string | Uint8Array | null;

export function rawBytes(value: RawPart): Uint8Array | null {
  if (value === null || value instanceof Uint8Array) return value;
  if (typeof value === "string") return encodeText(value);
  throw formatProblem(`it is ${kindOf(value)}, it should be a string, a Uint8Array or null`);
}

function numeric(
  name: string,
  size: number,
  fits: (value: number) => boolean,
  write: (into: Buffer, value: number) => void,
  read: (from: Buffer) => number,
): Codec<number> {
  return primitive<number>({
    name,
    encode: (value) => {
      if (typeof value !== "number" || !fits(value))
        throw formatProblem(`it is ${String(value)}, it should be ${name}`);
      const into = Buffer.allocUnsafe(size);
      write(into, value);
      return into;
    },
    decode: (given) => {
      const from = requireBytes(name, given);
      if (from.length !== size) throw formatProblem(`it has ${from.length} bytes, ${name} has ${size}`);
      const value = read(asBuffer(from));
      if (!fits(value)) throw formatProblem("it exceeds 2^53 - 1, the largest exact integer");
      return value;
    },
  });
}

/** Signed 32-bit integers, big-endian (IntegerSerializer). */
export function int32(): Codec<number> {
  return numeric(
    "an int32",
    4,
    (value) => value === (value | 0),
    (into, value) => into.writeInt32BE(value),
    (from) => from.readInt32BE(),
  );
}

/**
 * Signed 64-bit integers, big-endian (LongSerializer). Values beyond 2^53 - 1 are an error, because a number
 * cannot hold them exactly.
 */
export function int64(): Codec<number> {
  return numeric(
    "an int64",
    8,
    Number.isSafeInteger,
    (into, value) => into.writeBigInt64BE(BigInt(value)),
    (from) => Number(from.readBigInt64BE()),
  );
}

/** Doubles, big-endian (DoubleSerializer). */
export function float64(): Codec<number> {
  return numeric(
    "a float64",
    8,
    () => true,
    (into, value) => into.writeDoubleBE(value),
    (from) => from.readDoubleBE(),
  );
}

/** Makes a codec accept null too, for records without a key and for tombstones. */
export function nullable<Out, In>(codec: Codec<Out, In>): Codec<Out | null, In | null> {
  const wrapped: Codec<Out | null, In | null> = {
    name: `${codec.name} or null`,
    encode: (value) => (value === null ? null : codec.encode(value)),
    decode: (given) => (given === null ? null : codec.decode(given)),
    ...(codec.bind && { bind: (binding: CodecBinding) => boundNullable(codec.bind!(binding)) }),
  };
  return withRecipe(wrapped, { kind: "wrapper", id: "nullable", inner: codec, wrap: nullable });
}

function boundNullable<Out, In>(codec: BoundCodec<Out, In>): BoundCodec<Out | null, In | null> {
  return {
    name: `${codec.name} or null`,
    readyToEncode: () => codec.readyToEncode(),
    encode: (value) => (value === null ? null : codec.encode(value)),
    ...(codec.encodeEarly && {
      encodeEarly: (value: In | null) =>
        value === null ? { draft: null, finish: () => null } : codec.encodeEarly!(value),
    }),
    readyToDecode: (given, headers) => (given === null ? undefined : codec.readyToDecode(given, headers)),
    decode: (given, headers) => (given === null ? null : codec.decode(given, headers)),
  };
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (Array.isArray(value)) return "an array";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

export interface JsonOptions {
  /**
   * How integers beyond 2^53 are read, such as the 64-bit ids of other languages. By default they are
   * bigints, and smaller integers are numbers. `"number"` rounds them, which suits measurements. `"bigint"`
   * never gives a schema a number for them, lets Streams use small bigints as keys, and ignores
   * `BigInt.prototype.toJSON`.
   */
  readonly longIntegers?: "number" | "bigint" | undefined;
}

const jsonRules = { longIntegers: oneOf<"number" | "bigint" | null>(["number", "bigint"], null) };

/**
 * JSON without a schema, with options.
 *
 * @example
 * const usage = topic("usage", { value: json<{ bytes: number }>({ longIntegers: "number" }) });
 */
export function json<T = unknown>(options: Required<JsonOptions>): Codec<T>;
/**
 * JSON, as UTF-8. Without a schema, the values are not checked: `json<Flight>()` only gives them a type. With
 * a [Standard Schema](https://standardschema.dev) (zod, valibot, arktype), a producer checks each value and
 * writes it unchanged, and a consumer returns the output of the schema. The schema must validate
 * synchronously.
 *
 * An integer beyond 2^53 is read as a bigint, so that it keeps its digits, and a bigint is written as a JSON
 * number.
 *
 * Values are written with `JSON.stringify`: a `Date` becomes a string, and `undefined` properties are
 * dropped. `NaN`, `Infinity` and an invalid date become `null`, and an `Error` becomes `{}`; the client warns
 * once per topic and field. A `Map`, `Set` or other container whose content would be lost is refused.
 *
 * @example
 * const flights = topic("flights", { key: string(), value: json(z.object({ status: z.string() })) });
 */
export function json<T = unknown, Schema extends StandardSchemaV1 = StandardSchemaV1<T, T>>(
  schema?: Schema,
  options?: JsonOptions,
): Codec<StandardSchemaV1.InferOutput<Schema>, StandardSchemaV1.InferInput<Schema>>;
export function json(first?: StandardSchemaV1 | JsonOptions, second?: JsonOptions): Codec<unknown> {
  const schema = first && "~standard" in first ? first : undefined;
  // `schemas.map(json)` passes an index.
  const given = [second, first].find((one) => one !== schema && typeof one === "object");
  const { longIntegers } = readOptions("json", jsonRules, given ?? {});
  const hasBigints = longIntegers === "bigint";
  const read = jsonReader(schema, longIntegers);
  const write = jsonWriter(hasBigints);
  const textOf = (value: unknown): string => {
    const output = schema === undefined ? value : validate(schema, value);
    const text = write(value);
    const losses = findJsonLosses(value, text);
    if (losses === null || (schema !== undefined && readsBack(read, text, output, hasBigints))) return text;
    const refused = losses.find(({ isContainer }) => isContainer);
    if (refused !== undefined) throw new FormatProblem([{ path: refused.path, message: refused.message }]);
    noteChange({ key: losses.map(({ path }) => fieldOf(path)).join(), describe: () => losses });
    return text;
  };
  const codec: Codec<unknown> = {
    name: "json",
    encode: (value) => Buffer.from(textOf(value), "utf8"),
    decode: (bytes) => read(textIn(bytes)),
  };
  textWriters.set(codec.encode, textOf);
  rangeDecoders.set(codec.decode, (bytes, start, end) => read(bytes.toString(undefined, start, end)));
  const hasLongIntegers = longIntegers === null;
  return withRecipe(codec, {
    kind: "json",
    schemas: [schema ?? null],
    hasLongIntegers,
    hasBigints,
    read: hasLongIntegers && schema !== undefined ? codec.decode : undefined,
  });
}
