// core: compares how keys are serialized. Kafka partitions and compacts by a key's bytes, so a key whose
// bytes change leaves its older records behind, where they can be read after the newer ones.
import { idPrefixBytes } from "../../proto/schemas/framing.ts";
import { fromUtf8 } from "../data/bytes.ts";
import type { Converter } from "../data/converter.ts";
import { stringClass } from "../data/converters.ts";
import { temporalType } from "../data/logical-types.ts";
import { type Data, isObject, kindOf, type Schema } from "../data/schema.ts";
import { keyPrefixHeader, keySchemaHeader, valueSchemaHeader } from "../data/schema-header.ts";
import { ConfigError, DataError } from "../errors.ts";
import type { ReadBytes } from "./record-path.ts";

export type Keyed = Pick<ReadBytes, "topic" | "headers" | "value"> & { readonly key: Uint8Array };

export interface KeyForm {
  /** What kind of converter wrote the key. */
  readonly encoding: string;
  /** True if the converter in use is known to write such keys. */
  readonly isOwn: boolean;
  /** Keys of different types are never the same key. Null if the converter cannot read the key. */
  readonly type: string | null;
  /** The schema id, or the schema in the envelope. */
  readonly frame: string;
  /** The fields of a plain JSON key. */
  readonly fields: readonly (readonly [string, unknown])[];
  /** The key as the converter reads it. */
  readonly data: Data | null;
  /** With a registry: equal if equal keys have the same bytes after the schema id. */
  readonly layout: string | null;
  /** With a registry: the schema id with which the key was hashed to its partition. */
  readonly prefix: Uint8Array;
  /** For a key that this task wrote: the name of its schema, which plain JSON does not show. */
  readonly source?: string | undefined;
}

const plainText = "text or plain JSON";
const encodings: readonly (readonly [RegExp, string])[] = [
  [/^\{"schema":.*,"payload":/s, "JSON in an envelope"],
  [/^".*"$/s, "JSON strings"],
  [/^Struct\{/, "the text of Java's Struct"],
  [/^[^\0]*$/, plainText],
];

function encodingOf(text: string | null, { className, registry }: Converter, data: Data | null): string {
  const isBinary = registry !== undefined || className.includes(".converters.");
  if (text === null || (isBinary && data !== null)) return "binary";
  return encodings.find(([pattern]) => pattern.test(text))?.[1] ?? "binary";
}

/** Avro, Protobuf and JSON write an integer alike, whatever its width. */
function layoutOf(schema: Schema | undefined): unknown {
  if (schema === undefined) return null;
  const { type, name, optional, parameters = {}, fields, items, keys, values } = schema;
  return [
    type === "struct" ? fields?.map((one) => [one.field, layoutOf(one.schema)]) : name,
    type.replace(/^int\d+/, "int"),
    optional === true ? schema.default === undefined : null,
    Object.entries(parameters).filter(([key]) => !/^__debezium|\.doc\b|\.default\b|precision$/.test(key)),
    [items, keys, values].map(layoutOf),
  ];
}

function attempt<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if ([DataError, ConfigError, SyntaxError].some((kind) => error instanceof kind)) return null;
    throw error;
  }
}

/** Await the converter's `readyToRead` first. */
export function keyFormOf(record: Keyed, converter: Converter): KeyForm {
  const header = (name: string) => record.headers.findLast(({ key }) => key === name)?.value;
  const data = attempt(() => converter.read(record.key, header(keySchemaHeader), record));
  const text = fromUtf8(record.key);
  const encoding = encodingOf(text, converter, data);
  const envelope = encoding === encodings[0]![1] ? text!.slice(0, text!.indexOf(',"payload":')) : "";
  const json: unknown = envelope === "" && text?.startsWith("{") ? attempt(() => JSON.parse(text)) : null;
  const value = json ?? data?.value;
  const shape = isObject(value) ? `{${Object.keys(value).sort()}}` : kindOf(value);
  const hasId = converter.registry !== undefined;
  const id = Buffer.from(record.key.subarray(0, idPrefixBytes));
  return {
    encoding,
    isOwn: converter.className === stringClass && encoding === plainText,
    type: data === null ? null : ((data.schema?.type === "struct" ? data.schema.name : null) ?? shape),
    frame: hasId ? id.toString("hex") : envelope,
    fields: Object.entries(json ?? {}),
    data,
    layout: hasId && data?.schema ? JSON.stringify(layoutOf(data.schema)) : null,
    prefix: header(keyPrefixHeader) ?? id,
  };
}

const isForeign = (earlier: KeyForm, form: KeyForm): boolean =>
  !earlier.isOwn && (earlier.encoding !== form.encoding || (earlier.type === null) !== (form.type === null));

const isUuid = (value: unknown): boolean => /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(String(value));

/**
 * Plain JSON keys with the same fields can belong to two tables. A field that is a UUID in one and a number
 * in the other shows that they do.
 */
function isSameType(one: KeyForm, other: KeyForm): boolean {
  const isApart = (a: KeyForm, b: KeyForm): boolean =>
    a.fields.some(([name, value]) => isUuid(value) && typeof new Map(b.fields).get(name) === "number");
  const isOtherSource = one.fields.length > 0 && one.source && other.source && one.source !== other.source;
  return one.type === other.type && !isOtherSource && !isApart(one, other) && !isApart(other, one);
}

/** `one` is the earlier form. */
export function isSameForm(one: KeyForm, other: KeyForm): boolean {
  if (isForeign(one, other) || !isSameType(one, other) || one.frame !== other.frame) return false;
  const isAlike = ([name, value]: readonly [string, unknown], at: number): boolean => {
    const [otherName, own] = other.fields[at]!;
    return name === otherName && (value === null || own === null || typeof value === typeof own);
  };
  return one.fields.length === other.fields.length && one.fields.every(isAlike);
}

/** The earlier form that corresponds to this key, or undefined if no earlier key had its type. */
export function earlierForm(form: KeyForm, earlier: readonly KeyForm[]): KeyForm | undefined {
  return (
    earlier.find((one) => isSameForm(one, form)) ??
    earlier.find((one) => isSameType(one, form) && !isForeign(one, form)) ??
    // A topic that has keys of this converter as well as others is mixed on purpose.
    (earlier.every((one) => isForeign(one, form)) ? earlier[0] : undefined)
  );
}

const structName = (schema: Schema | null | undefined): string | undefined =>
  schema?.type === "struct" ? schema.name : undefined;

/** Keys belong to one table if their schemas, or else those of their values, have the same name. */
export const tableOf = (key: Schema | null | undefined, value?: Schema | null): string | undefined =>
  structName(key) ?? structName(value);

/** Makes no request to a registry. */
export function valueSchemaOf(record: Keyed, converter: Converter): Schema | null {
  if (converter.registry !== undefined) return null;
  const header = record.headers.findLast(({ key }) => key === valueSchemaHeader)?.value;
  return attempt(() => converter.read(record.value, header, record).schema);
}

/** The scales and time units of a key's columns, which its JSON does not show. */
function unitsOf(schema: Schema | null | undefined, path = ""): [string, string][] {
  if (!schema) return [];
  if (schema.fields) return schema.fields.flatMap((one) => unitsOf(one.schema, `${path}.${one.field}`));
  const unit = temporalType(schema)?.unit;
  if (unit) return [[`${path} unit`, String(unit)]];
  const scale = schema.type.startsWith("int") ? "0" : schema.parameters?.scale;
  return scale === undefined ? [] : [[`${path} scale`, scale]];
}

/**
 * Whether a column of one table's key has changed its type. "unseen": text has followed numbers, but this
 * text was never a number. It proves nothing, because a column of SQLite can hold both.
 */
export function columnChange(earlier: KeyForm, form: KeyForm): "changed" | "unseen" | null {
  const units = new Map(unitsOf(earlier.data?.schema));
  if (unitsOf(form.data?.schema).some(([name, unit]) => (units.get(name) ?? unit) !== unit)) return "changed";
  const showsType = earlier.encoding !== form.encoding || earlier.frame !== form.frame;
  const before = new Map(earlier.fields);
  const pairs = form.fields.map(([name, value]) => [before.get(name), value]);
  if (showsType) pairs.push([earlier.data?.value, form.data?.value]);
  const isNumber = (value: unknown): boolean => kindOf(value) === "a number";
  const isDigits = (value: unknown): boolean => typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value);
  if (pairs.some((pair) => pair.some(isNumber) && pair.some(isDigits))) return "changed";
  return pairs.some(([old, own]) => isNumber(old) && typeof own === "string" && !isUuid(own))
    ? "unseen"
    : null;
}

export function differenceOf(form: KeyForm, earlier: KeyForm): string {
  if (!isForeign(earlier, form)) return "the schema of the keys has changed";
  return `the earlier keys (${earlier.encoding}) were written with another key.converter`;
}
