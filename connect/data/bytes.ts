// core: strict conversions between bytes and text. Node's own replace or skip whatever is invalid.
import { asBuffer } from "../../base/as-buffer.ts";
import { quoted } from "../../base/quoted.ts";
import { DataError } from "../errors.ts";

/** Throws DataError. Padding is optional. */
export function fromBase64(text: string): Buffer {
  const digits = text.replace(/\s/g, "").replace(/={1,2}$/, "");
  if (digits.length % 4 !== 1 && !/[^\w+/-]/.test(digits)) return Buffer.from(digits, "base64");
  throw new DataError(`${quoted(text)} is not valid base64`);
}

/** Null if the bytes are not valid UTF-8. */
export function fromUtf8(bytes: Uint8Array): string | null {
  const text = asBuffer(bytes).toString("utf8");
  return !text.includes("\ufffd") || Buffer.from(text).equals(bytes) ? text : null;
}

/** Both methods return null for input that the character set cannot represent. */
export interface Charset {
  readonly name: string;
  decode(bytes: Uint8Array): string | null;
  encode(text: string): Uint8Array | null;
}

export const utf8: Charset = {
  name: "UTF-8",
  decode: fromUtf8,
  encode: (text) => (text.isWellFormed() ? Buffer.from(text) : null),
};

function singleByte(name: string, outside: RegExp): Charset {
  return {
    name,
    decode(bytes) {
      const text = asBuffer(bytes).toString("latin1");
      return outside.test(text) ? null : text;
    },
    encode: (text) => (outside.test(text) ? null : Buffer.from(text, "latin1")),
  };
}

function utf16(name: string, isBigEndian: boolean): Charset {
  const ordered = (bytes: Buffer): Buffer => (isBigEndian ? bytes.swap16() : bytes);
  return {
    name,
    decode(bytes) {
      if (bytes.length % 2 !== 0) return null;
      const text = ordered(Buffer.from(bytes)).toString("utf16le");
      return text.isWellFormed() ? text : null;
    },
    encode: (text) => (text.isWellFormed() ? ordered(Buffer.from(text, "utf16le")) : null),
  };
}

const utf16be = utf16("UTF-16BE", true);
const utf16le = utf16("UTF-16LE", false);

/** Like Java's: it writes a byte order mark, and reads big-endian unless a mark says otherwise. */
const utf16WithMark: Charset = {
  name: "UTF-16",
  decode: (bytes) =>
    (bytes[0] === 0xff && bytes[1] === 0xfe ? utf16le : utf16be).decode(bytes)?.replace(/^\ufeff/, "") ??
    null,
  encode: (text) => utf16be.encode(text === "" ? "" : `\ufeff${text}`),
};

const latin1 = singleByte("ISO-8859-1", /[\u0100-\uffff]/);
const ascii = singleByte("US-ASCII", /[\u0080-\uffff]/);

/** The character sets that every Java runtime has. */
export const charsets: readonly Charset[] = [utf8, latin1, ascii, utf16WithMark, utf16be, utf16le];

/** Ignores case and punctuation. */
export function findCharset(name: string): Charset | null {
  const bare = (text: string): string => text.toLowerCase().replace(/[\s_-]/g, "");
  if (bare(name) === "latin1") return latin1;
  if (bare(name) === "ascii") return ascii;
  return charsets.find((charset) => bare(charset.name) === bare(name)) ?? null;
}

/** Java's `UUID.nameUUIDFromBytes`, given the MD5 digest of the bytes. */
export function nameUuid(digest: Buffer): string {
  digest[6] = (digest[6]! & 0x0f) | 0x30;
  digest[8] = (digest[8]! & 0x3f) | 0x80;
  return digest.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
