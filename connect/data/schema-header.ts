// core: the header in which the default converters pass a record's schema from a source to a sink.
//
// The header is eight hex digits of a checksum of the key or value, followed by the schema as compact JSON. A
// program that changes the value and copies the headers thereby invalidates the header. The schema is `null`
// for plain JSON. Otherwise it is a head such as "int64?@1:Timestamp" (type, optional, version and name), or
// a pair of the head and an object with the remaining properties. This is a stored format.
import { asBuffer } from "../../base/as-buffer.ts";
import { DataError } from "../errors.ts";
import type { PayloadFormat } from "./json-payload.ts";
import { schemaFromJson, schemaToJson } from "./json-schema.ts";
import { parseJson } from "./json-text.ts";
import { isObject, type Schema } from "./schema.ts";

export const keySchemaHeader = "__ottla.key.schema";
export const valueSchemaHeader = "__ottla.value.schema";
/** The magic byte and schema id that replaced the key's own when its partition was chosen. */
export const keyPrefixHeader = "__ottla.key.prefix";

export function isSchemaHeader(name: string): boolean {
  return name === valueSchemaHeader || name === keySchemaHeader || name === keyPrefixHeader;
}

const checksumLength = 8;
const cachedMax = 1_000;
const format: PayloadFormat = { decimals: "NUMERIC", replacesNull: false };
/** A one-character mark abbreviates a common name prefix. */
const namePrefixes = { ":": "org.apache.kafka.connect.data.", "/": "io.debezium.", "=": "" } as const;
const headPattern = /^([a-z\d]+)(\?)?(?:@(-?\d+))?(?:([:/=])(.*))?$/s;
const hexDigits = Buffer.from("0123456789abcdef");

/** True for a header that restores no types, but only says that the payload is plain JSON. */
export function isPlainMarker(header: Uint8Array | null): boolean {
  return (
    header?.length === checksumLength + 4 && asBuffer(header).toString("latin1", checksumLength) === "null"
  );
}

/** FNV-1a, 32 bits. */
function checksum(bytes: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193);
  return hash;
}

const hexDigit = (hash: number, index: number): number => hexDigits[(hash >>> (28 - 4 * index)) & 15]!;

type Json = Record<string, unknown>;

/** Shortens a schema in the form of Kafka's envelope. */
function compact(json: Json | undefined): unknown {
  if (json === undefined) return undefined;
  const { type, optional, version, name, field: _field, ...others } = json;
  let head = `${type}${optional ? "?" : ""}${version === undefined ? "" : `@${version}`}`;
  if (typeof name === "string") {
    const [mark, prefix] = Object.entries(namePrefixes).find(([, start]) => name.startsWith(start))!;
    head += mark + name.slice(prefix.length);
  }
  if (Object.values(others).every((value) => value === undefined)) return head;
  for (const member of ["items", "keys", "values"]) others[member] = compact(others[member] as Json);
  others.fields = (others.fields as Json[] | undefined)?.flatMap((item) => [item.field, compact(item)]);
  return [head, others];
}

function expand(short: unknown): Json | undefined {
  if (short === undefined) return undefined;
  const [head, others = {}] = Array.isArray(short) ? short : [short];
  const found = typeof head === "string" ? headPattern.exec(head) : null;
  if (found === null || !isObject(others)) throw new DataError("a type is not a head or a pair");
  const [, type, optional, version, mark, name] = found;
  const pairs = Array.isArray(others.fields) ? others.fields : undefined;
  return {
    ...others,
    type,
    optional: optional !== undefined,
    version: Number(version),
    name: mark && namePrefixes[mark as keyof typeof namePrefixes] + name,
    items: expand(others.items),
    keys: expand(others.keys),
    values: expand(others.values),
    fields: pairs?.flatMap((field, at) => (at % 2 === 0 ? [{ ...expand(pairs[at + 1]), field }] : [])),
  };
}

export class SchemaHeaders {
  readonly #written = new WeakMap<Schema, Uint8Array>();
  readonly #read = new Map<string, Schema | null>();
  #lastText: Buffer | null = null;
  #lastSchema: Schema | null | undefined;

  /** Throws DataError. */
  write(schema: Schema | null, payload: Uint8Array): Uint8Array {
    const text = schema === null ? Buffer.from("null") : this.#textOf(schema);
    const header = Buffer.allocUnsafe(checksumLength + text.length);
    const hash = checksum(payload);
    for (let index = 0; index < checksumLength; index++) header[index] = hexDigit(hash, index);
    header.set(text, checksumLength);
    return header;
  }

  #textOf(schema: Schema): Uint8Array {
    let text = this.#written.get(schema);
    if (text === undefined) {
      text = Buffer.from(JSON.stringify(compact(schemaToJson(schema, format))));
      this.#written.set(schema, text);
    }
    return text;
  }

  /** Returns undefined if the header belongs to another payload. Throws DataError if it is malformed. */
  read(header: Uint8Array, payload: Uint8Array): Schema | null | undefined {
    const hash = checksum(payload);
    for (let index = 0; index < checksumLength; index++) {
      if (header[index] !== hexDigit(hash, index)) return undefined;
    }
    if (this.#lastText?.compare(header, checksumLength) === 0) return this.#lastSchema;
    const text = asBuffer(header).toString("utf8", checksumLength);
    if (!this.#read.has(text)) {
      if (this.#read.size >= cachedMax) this.#read.clear();
      this.#read.set(text, parseSchema(text));
    }
    this.#lastText = Buffer.from(header.subarray(checksumLength));
    this.#lastSchema = this.#read.get(text);
    return this.#lastSchema;
  }
}

function parseSchema(text: string): Schema | null {
  try {
    return text === "null" ? null : schemaFromJson(expand(parseJson(text)), format);
  } catch (cause) {
    throw new DataError("its schema header is malformed; set the converter explicitly to ignore it", {
      cause,
    });
  }
}
