// core: the envelope of the objects of backups and tiered storage. docs/reference/backup-format.md describes
// it.
//
//     payload | trailer (JSON) | trailer length u32 | version u32 | CRC-32C from the trailer on u32 | "OTTL"
//
// The trailer has the payload's checksum, and says what the object is, so that it makes sense by itself.
import type { Codecs } from "../base/ports/codecs.ts";
import { readInt32, writeInt32 } from "./batch/header.ts";

export const formatVersion = 1;

const footerBytes = 16;
const magic = 0x4f54544c;
const jsonBytesMax = 500 * 1024 * 1024;

/** The parts of the object, of which the first is `payload` itself. */
export function sealObject(codecs: Codecs, key: string, payload: Uint8Array, facts: object): Uint8Array[] {
  return [payload, sealTrailer(codecs, { key, crc: codecs.crc32c(payload), ...facts })];
}

/** What follows the payload. */
export function sealTrailer(
  codecs: Codecs,
  facts: { readonly key: string; readonly crc?: number },
): Uint8Array {
  const trailer = Buffer.from(JSON.stringify(facts));
  const tail = Buffer.concat([trailer, new Uint8Array(footerBytes)]);
  const at = trailer.length;
  writeInt32(tail, at, trailer.length);
  writeInt32(tail, at + 4, formatVersion);
  writeInt32(tail, at + 8, codecs.crc32c(tail.subarray(0, at + 8)));
  writeInt32(tail, at + 12, magic);
  return tail;
}

export type OpenedObject = { readonly kind: "whole"; readonly payload: Uint8Array } | UnreadableObject;

type UnreadableObject =
  | { readonly kind: "damaged"; readonly reason: string }
  | { readonly kind: "newer"; readonly version: number };

const damaged = (reason: string): UnreadableObject => ({ kind: "damaged", reason });

export function openObject(codecs: Codecs, key: string, bytes: Uint8Array): OpenedObject {
  const opened = openTrailer<{ key: string; crc: number }>(codecs, key, bytes);
  if (opened.kind !== "trailer") return opened;
  const payload = bytes.subarray(0, bytes.length - tailBytesOf(bytes));
  return codecs.crc32c(payload) === opened.trailer.crc
    ? { kind: "whole", payload }
    : damaged("its checksum is wrong");
}

/** How many bytes `openTrailer` needs of an object that ends with `bytes`. */
export function tailBytesOf(bytes: Uint8Array): number {
  const at = bytes.length - footerBytes;
  return footerBytes + (at < 0 || readInt32(bytes, at + 12) !== magic ? 0 : readInt32(bytes, at) >>> 0);
}

/** `bytes` are the end of the object. */
export function openTrailer<Trailer extends { readonly key: string }>(
  codecs: Codecs,
  key: string,
  bytes: Uint8Array,
): { readonly kind: "trailer"; readonly trailer: Trailer } | UnreadableObject {
  const at = bytes.length - footerBytes;
  if (at < 0 || readInt32(bytes, at + 12) !== magic) return damaged("its end is missing or damaged");
  const from = at - (readInt32(bytes, at) >>> 0);
  if (from < 0 || codecs.crc32c(bytes.subarray(from, at + 8)) !== readInt32(bytes, at + 8) >>> 0)
    return damaged("its trailer has a wrong checksum");
  const version = readInt32(bytes, at + 4);
  if (version !== formatVersion) return { kind: "newer", version };
  const trailer: Trailer = JSON.parse(Buffer.from(bytes.subarray(from, at)).toString());
  return trailer.key === key ? { kind: "trailer", trailer } : damaged(`it is a copy of ${trailer.key}`);
}

export function packJson(codecs: Codecs, value: unknown): Uint8Array {
  return codecs.compress("gzip", Buffer.from(JSON.stringify(value)));
}

export function unpackJson<T>(codecs: Codecs, payload: Uint8Array): T {
  return JSON.parse(new TextDecoder().decode(codecs.decompress("gzip", payload, jsonBytesMax)));
}
