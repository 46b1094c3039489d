// core: how a key or value names its schema, in Confluent's wire format. The id is a prefix or a header, and
// has one of two forms in either place: the byte 0 and a 32-bit id, or the byte 1 and a 16-byte guid. For
// Protobuf, message indexes follow it.
import { limits } from "../../base/limits.ts";
import type { SchemaKey } from "./types.ts";

type Headers = readonly { readonly key: string; readonly value: Uint8Array | null }[];
type Part = "key" | "value";

export const idPrefixBytes = 5;
export const guidPrefixBytes = 17;

export const schemaIdHeaders = { key: "__key_schema_id", value: "__value_schema_id" } as const;

/** Bytes that are not in the wire format. The message continues "the value does not fit: ". */
export class FramingError extends Error {
  override readonly name = "FramingError";
}

export interface Frame {
  readonly key: SchemaKey;
  /** What follows the id. For Protobuf it begins with the message indexes, even if a header had them. */
  readonly payload: Uint8Array;
}

/** Overwrites the first `idPrefixBytes` bytes. */
export function writeIdPrefix(into: Uint8Array, id: number): void {
  into[0] = 0;
  into[1] = id >>> 24;
  into[2] = id >>> 16;
  into[3] = id >>> 8;
  into[4] = id;
}

/** A copy of the payload behind the prefix for this id. */
export function withIdPrefix(id: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(idPrefixBytes + payload.length);
  writeIdPrefix(bytes, id);
  bytes.set(payload, idPrefixBytes);
  return bytes;
}

/** An id or guid as it stands in a prefix or a header. */
export function idBytes(key: SchemaKey): Buffer {
  return typeof key === "number"
    ? withIdPrefix(key, new Uint8Array(0))
    : Buffer.from(`01${key.replaceAll("-", "")}`, "hex");
}

/** The value of the last header that names the schema of this part, or null. */
export function schemaIdHeader(part: Part, headers: Headers | undefined): Uint8Array | null {
  if (headers === undefined) return null;
  const name = schemaIdHeaders[part];
  for (let index = headers.length - 1; index >= 0; index--)
    if (headers[index]!.key === name) return headers[index]!.value;
  return null;
}

/** The id or guid with which the bytes begin, or null. */
export function prefixKey(bytes: Uint8Array): SchemaKey | null {
  if (bytes[0] === 0 && bytes.length >= idPrefixBytes)
    return bytes[1]! < 0x80 ? (bytes[1]! << 24) | (bytes[2]! << 16) | (bytes[3]! << 8) | bytes[4]! : null;
  if (bytes[0] !== 1 || bytes.length < guidPrefixBytes) return null;
  const hex = Buffer.from(bytes.buffer, bytes.byteOffset + 1, 16).toString("hex");
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/** The schema that a key or value names. Null where `readFrame` would throw. */
export function schemaKeyOf(bytes: Uint8Array | null, part: Part, headers?: Headers): SchemaKey | null {
  return bytes === null ? null : prefixKey(schemaIdHeader(part, headers) ?? bytes);
}

/** Throws FramingError. */
export function readFrame(bytes: Uint8Array, part: Part, headers?: Headers): Frame {
  const header = schemaIdHeader(part, headers);
  const key = prefixKey(header ?? bytes);
  if (key === null)
    throw new FramingError(
      prefixProblem(header ?? bytes, header ? `its header ${schemaIdHeaders[part]}` : "it"),
    );
  const start = typeof key === "number" ? idPrefixBytes : guidPrefixBytes;
  if (header === null) return { key, payload: bytes.subarray(start) };
  return { key, payload: header.length === start ? bytes : Buffer.concat([header.subarray(start), bytes]) };
}

function prefixProblem(bytes: Uint8Array, what: string): string {
  const magic = bytes[0];
  if (magic !== undefined && magic > 1) {
    const guess = magic === 0x7b || magic === 0x5b ? "; it looks like plain JSON, which json() reads" : "";
    const found = `${what} begins with the byte 0x${magic.toString(16).padStart(2, "0")}`;
    return `${found}, not with the magic byte 0, so it was not written with a schema registry${guess}`;
  }
  const needed = magic === 1 ? guidPrefixBytes : idPrefixBytes;
  if (bytes.length >= needed) return `${what} has a negative schema id`;
  return `${what} has ${bytes.length} bytes, but the magic byte and the schema id take ${needed}`;
}

/** The path through the messages of a Protobuf file, as zigzag varints after their count. */
export function encodeMessageIndexes(indexes: readonly number[]): Uint8Array {
  if (indexes.length === 1 && indexes[0] === 0) return Uint8Array.of(0);
  const bytes: number[] = [];
  for (const value of [indexes.length, ...indexes]) {
    let rest = value * 2;
    for (; rest > 0x7f; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
    bytes.push(rest);
  }
  return Uint8Array.from(bytes);
}

/** `end` is where the message begins. Throws FramingError. */
export function readMessageIndexes(payload: Uint8Array, start = 0): { indexes: number[]; end: number } {
  let end = start;
  const next = (max: number): number => {
    let zigzag = 0;
    for (let shift = 0; shift < 28 && end < payload.length; shift += 7) {
      const byte = payload[end++]!;
      zigzag |= (byte & 0x7f) << shift;
      if (byte > 0x7f) continue;
      if (zigzag % 2 === 0 && zigzag / 2 <= max) return zigzag / 2;
      break;
    }
    throw new FramingError(
      "it has no valid message indexes after the schema id; some Protobuf serializers wrongly leave them out",
    );
  };
  const count = next(limits.schemaDepthMax);
  const indexes = count === 0 ? [0] : Array.from({ length: count }, () => next(limits.schemaBytesMax));
  return { indexes, end };
}
