// core: the envelope of every object in a backup. docs/reference/backup-format.md describes it.
//
//     payload | trailer (JSON) | trailer length u32 | version u32 | CRC-32C from the trailer on u32 | "OTTL"
//
// The trailer has the payload's checksum, and says what the object is, so that it makes sense by itself.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { readInt32, writeInt32 } from "../../../proto/batch/header.ts";

export const formatVersion = 1;

const footerBytes = 16;
const magic = 0x4f54544c;
const jsonBytesMax = 500 * 1024 * 1024;

/** The parts of the object, of which the first is `payload` itself. */
export function sealObject(codecs: Codecs, key: string, payload: Uint8Array, facts: object): Uint8Array[] {
  const trailer = Buffer.from(JSON.stringify({ key, crc: codecs.crc32c(payload), ...facts }));
  const tail = Buffer.concat([trailer, new Uint8Array(footerBytes)]);
  const at = trailer.length;
  writeInt32(tail, at, trailer.length);
  writeInt32(tail, at + 4, formatVersion);
  writeInt32(tail, at + 8, codecs.crc32c(tail.subarray(0, at + 8)));
  writeInt32(tail, at + 12, magic);
  return [payload, tail];
}

export type OpenedObject =
  | { readonly kind: "whole"; readonly payload: Uint8Array }
  | { readonly kind: "damaged"; readonly reason: string }
  | { readonly kind: "newer"; readonly version: number };

export function openObject(codecs: Codecs, key: string, bytes: Uint8Array): OpenedObject {
  const damaged = (reason: string): OpenedObject => ({ kind: "damaged", reason });
  const at = bytes.length - footerBytes;
  if (at < 0 || readInt32(bytes, at + 12) !== magic) return damaged("its end is missing or damaged");
  const from = at - (readInt32(bytes, at) >>> 0);
  if (from < 0 || codecs.crc32c(bytes.subarray(from, at + 8)) !== readInt32(bytes, at + 8) >>> 0)
    return damaged("its trailer has a wrong checksum");
  const version = readInt32(bytes, at + 4);
  if (version !== formatVersion) return { kind: "newer", version };
  const trailer: { key: string; crc: number } = JSON.parse(Buffer.from(bytes.subarray(from, at)).toString());
  if (trailer.key !== key) return damaged(`it is a copy of ${trailer.key}`);
  const payload = bytes.subarray(0, from);
  return codecs.crc32c(payload) === trailer.crc
    ? { kind: "whole", payload }
    : damaged("its checksum is wrong");
}

export function packJson(codecs: Codecs, value: unknown): Uint8Array {
  return codecs.compress("gzip", Buffer.from(JSON.stringify(value)));
}

export function unpackJson<T>(codecs: Codecs, payload: Uint8Array): T {
  return JSON.parse(new TextDecoder().decode(codecs.decompress("gzip", payload, jsonBytesMax)));
}
