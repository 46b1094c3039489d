// core: JSON for stores and internal topics. Unlike `json()`, these codecs return from `decode` what `encode`
// was given, and refuse a value for which they cannot guarantee that. The bytes are plain JSON, or
// tagged JSON for a value with a date, a decimal, bytes or a long integer that plain JSON would change.
import { asBuffer } from "../../base/as-buffer.ts";
import { Decimal } from "../../base/decimal.ts";
import {
  type Codec,
  formatProblem,
  parseExactly,
  parseJson,
  type recipeOf,
  stringifyJson,
  validate,
  withRecipe,
} from "../../client/core.ts";
import { fromTagged, toTagged } from "./tagged-json.ts";

/** A codec that lets a store keep some numbers without encoding them. */
export interface NumberCodec extends Codec<unknown> {
  /** True if the number survives encoding and decoding unchanged. */
  holds(value: number): boolean;
}

/** What is known about the codecs that have decoded the values: see `CodecRecipe`. */
export type JsonOrigin = Omit<Extract<NonNullable<ReturnType<typeof recipeOf>>, { kind: "json" }>, "kind">;

const remedy = "use JSON values, or give it a codec with .codecs(...) or the operator's codec argument";
const bigintRefusal =
  "it holds a small BigInt, which as a key would differ from the equal number; map it to a string, or pass " +
  'the key codec json({ longIntegers: "bigint" }) to groupBy() or codecs()';
/** Precedes tagged JSON. No JSON text starts with it, so an earlier release fails rather than misread it. */
const taggedMark = 2;

export function isTaggedJson(bytes: Uint8Array | null): boolean {
  return bytes?.[0] === taggedMark;
}

function defaultCodec(isKey: boolean): NumberCodec {
  return withRecipe<NumberCodec>(
    {
      ...withTaggedForm(encodePlain, parseJson, (part) => isReadType(part, isKey), false),
      holds: (value) => Number.isFinite(value) && !Object.is(value, -0),
    },
    { kind: "json", schemas: [null] },
  );
}

/** The default codecs for the values and the keys that user functions return. */
export const jsonCodec: NumberCodec = defaultCodec(false);
export const jsonKeyCodec: NumberCodec = defaultCodec(true);

function encodePlain(value: unknown): Uint8Array {
  // Serializing comes first because it detects cycles.
  const bytes = serialize(value);
  const loss = findLoss(value, false);
  if (loss !== null) throw refusal(loss);
  return bytes;
}

/**
 * What a new version of an input's schema can bring into a value without the compiler knowing. NaN is usually
 * a mistake instead, and as a key, a small bigint would silently differ from the equal number.
 */
function isReadType(value: unknown, isKey: boolean): boolean {
  if (typeof value === "bigint") return !isKey || !Number.isSafeInteger(Number(value));
  if (value instanceof Date) return !Number.isNaN(value.getTime());
  return value instanceof Uint8Array || value instanceof Decimal;
}

/** Writes tagged JSON if `encode` refuses a value only for parts that pass `isTagged`. */
function withTaggedForm(
  encode: (value: unknown) => Uint8Array,
  decode: (bytes: Uint8Array | null) => unknown,
  isTagged: (part: unknown) => boolean,
  needsMethods: boolean,
): Codec<unknown> {
  const encodeTagged = (value: unknown): Uint8Array | null => {
    let hasTags = false;
    const accepts = (part: unknown): boolean => {
      hasTags = true;
      return isTagged(part);
    };
    try {
      if (findLoss(value, needsMethods, accepts) !== null || !hasTags) return null;
      return Buffer.concat([Buffer.of(taggedMark), stringifyJson(toTagged(value, true))]);
    } catch {
      // It is cyclic.
      return null;
    }
  };
  return {
    name: "json",
    encode: (value) => {
      try {
        return encode(value);
      } catch (error) {
        const bytes = encodeTagged(value);
        if (bytes === null) throw error;
        return bytes;
      }
    },
    decode: (bytes) =>
      isTaggedJson(bytes) ? fromTagged(parseJson(bytes!.subarray(1)), bytes!.length) : decode(bytes),
  };
}

/**
 * JSON for values that have already passed one of the schemas; null stands for a stream without a schema.
 * Running a schema again would repeat its transforms, so it only serves to revive objects such as dates.
 */
export function decodedJson(origin: JsonOrigin, isKey = false): Codec<unknown> {
  const { schemas, hasLongIntegers = false, hasBigints = false, isDynamic = false, read } = origin;
  const revivers = schemas.filter((schema) => schema !== null);
  if (revivers.length === 0 && !hasBigints && !isDynamic) {
    if (!hasLongIntegers) return isKey ? jsonKeyCodec : jsonCodec;
    return withRecipe({ ...(isKey ? keysWithDigits() : jsonCodec) }, { ...origin, kind: "json" });
  }
  const parse = hasBigints ? parseExactly : parseJson;
  const writesBigints = hasBigints || read !== undefined;
  // Each schema gets a copy of its own, because it may modify its input.
  const validators = revivers.map((schema) => (bytes: Uint8Array) => validate(schema, parse(bytes)));
  const readers = read === undefined ? validators : [read, ...(validators.length > 1 ? validators : [])];
  const decode = (bytes: Uint8Array | null): unknown => {
    let value = parse(bytes);
    for (const reader of readers) value = revive(value, outputOf(reader, bytes!), writesBigints);
    return value;
  };
  const encode = (value: unknown): Uint8Array => {
    const plain = serialize(value, hasBigints);
    const loss = findLoss(value, true);
    // After a merge, the schema of one stream might turn a string of another stream into a Date.
    if (loss === null && schemas.length === 1 && !hasBigints) return plain;
    const bytes = writesBigints && !hasBigints ? serialize(value, true) : plain;
    // A key with declared bigints has the bytes that its topic has, and so a small one returns as a number.
    const changed = findChange(value, decode(bytes), isKey && hasBigints);
    if (changed !== null) throw refusal(changed);
    return bytes;
  };
  const isTagged = (part: unknown): boolean =>
    isReadType(part, isKey) || (isDynamic && (typeof part === "number" || typeof part === "bigint"));
  return withRecipe(withTaggedForm(encode, decode, isTagged, true), { ...origin, kind: "json" });
}

/** A key's bytes decide its partition, so its long integers are written as in its topic, without tags. */
function keysWithDigits(): Codec<unknown> {
  const exact = decodedJson({ schemas: [null], hasBigints: true }, true);
  const encode = (key: unknown): Uint8Array | null => {
    const bytes = jsonKeyCodec.encode(key)!;
    return bytes.length >= 16 && /\d{16}/.test(asBuffer(bytes).toString()) ? exact.encode(key) : bytes;
  };
  return { ...exact, encode };
}

function serialize(value: unknown, hasBigints = false): Uint8Array {
  try {
    return stringifyJson(value, hasBigints);
  } catch (error) {
    throw formatProblem(`${(error as Error).message}; ${remedy}`, error);
  }
}

/** Undefined if the schema rejects the input. */
function outputOf(read: (bytes: Uint8Array) => unknown, bytes: Uint8Array): unknown {
  try {
    return read(bytes);
  } catch {
    return undefined;
  }
}

/** Replaces parts of `parsed` with the class instances in `output` that serialize to exactly those parts. */
function revive(parsed: unknown, output: unknown, hasBigints: boolean): unknown {
  if (typeof output === "bigint" && hasBigints && parsed === Number(output)) return output;
  if (!isObjectOrArray(output)) return parsed;
  if (!isPlain(output)) return serializesTo(output, parsed) ? output : parsed;
  if (!isObjectOrArray(parsed) || !isPlain(parsed)) return parsed;
  for (const name of Object.keys(parsed))
    if (Object.hasOwn(output, name)) parsed[name] = revive(parsed[name], output[name], hasBigints);
  return parsed;
}

function serializesTo(instance: object, parsed: unknown): boolean {
  // An invalid Date serializes to null, and any Set or Map to {}.
  if (parsed === null || instance instanceof Set || instance instanceof Map) return false;
  try {
    return JSON.stringify(instance) === JSON.stringify(parsed);
  } catch {
    return false;
  }
}

/** A part of a value that would not survive JSON. The path is built only when one is found. */
interface Loss {
  readonly path: string;
  readonly value: unknown;
}

/** `undefined` is tolerated: optional properties are too common to refuse. */
function findLoss(value: unknown, needsMethods: boolean, accepts?: (part: unknown) => boolean): Loss | null {
  if (typeof value === "string" || typeof value === "boolean" || value === null || value === undefined)
    return null;
  if (typeof value === "number" && Number.isFinite(value)) return null;
  if (!isObjectOrArray(value) || !(isPlain(value) || isDataInstance(value, needsMethods)))
    return accepts?.(value) === true ? null : { path: "", value };
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const loss = findLoss(value[index], needsMethods, accepts);
      if (loss !== null) return within(value, String(index), loss);
    }
    return null;
  }
  for (const name of Object.keys(value)) {
    const loss = findLoss(value[name], needsMethods, accepts);
    if (loss !== null) return within(value, name, loss);
  }
  return null;
}

/** Compares a value with what decoding its JSON returns. */
function findChange(value: unknown, restored: unknown, allowsNumbers: boolean): Loss | null {
  if (allowsNumbers && typeof value === "bigint" && restored === Number(value)) return null;
  if (!isObjectOrArray(value)) return value === restored || value === undefined ? null : { path: "", value };
  if (!isObjectOrArray(restored)) return { path: "", value };
  const isRestored = isPlain(restored)
    ? isPlain(value) || isDataInstance(value, true)
    : Object.getPrototypeOf(restored) === Object.getPrototypeOf(value);
  if (!isRestored) return { path: "", value };
  // `revive` has compared the serialized forms.
  if (!isPlain(value) && typeof value.toJSON === "function") return null;
  for (const name of Object.keys(value)) {
    const change = findChange(value[name], restored[name], allowsNumbers);
    if (change !== null) return within(value, name, change);
  }
  return null;
}

function within(parent: object, name: string, { path, value }: Loss): Loss {
  return { path: `${Array.isArray(parent) ? `[${name}]` : `.${name}`}${path}`, value };
}

function isObjectOrArray(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

/** An array or an object literal, from any realm. */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null || Array.isArray(value)) return true;
  return Object.getPrototypeOf(prototype) === null;
}

/** An instance of a user's class that JSON writes field by field. */
function isDataInstance(value: Record<string, unknown>, needsMethods: boolean): boolean {
  if (typeof value.toJSON === "function" || Object.prototype.toString.call(value) !== "[object Object]")
    return false;
  if (!needsMethods) return true;
  const prototype = Object.getPrototypeOf(value);
  return isPlain(prototype) && Object.getOwnPropertyNames(prototype).length === 1;
}

function refusal({ path, value }: Loss): Error {
  if (typeof value === "bigint") return formatProblem(bigintRefusal);
  const place = path === "" ? "it" : `its field ${JSON.stringify(path.replace(/^\./, ""))}`;
  return formatProblem(`${place} is ${describe(value)}, which would not survive JSON; ${remedy}`);
}

function describe(value: unknown): string {
  if (isObjectOrArray(value)) return `an instance of ${value.constructor?.name ?? "Object"}`;
  return typeof value === "number" ? String(value) : `a ${typeof value}`;
}
