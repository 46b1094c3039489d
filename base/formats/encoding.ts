// core: recognizes how a file is compressed and encoded, and converts its text to UTF-8. The encoding is that
// of the byte order mark, else the given one, else UTF-8. Invalid bytes are an error and are never replaced.
import { asBuffer } from "../as-buffer.ts";
import { FormatError, InputError } from "./format-error.ts";

export interface Encoding {
  /** The WHATWG name in lower case. */
  readonly name: string;
  /** Length of the byte order mark at the start. */
  readonly markBytes: number;
}

const marks: readonly { readonly name: string; readonly bytes: readonly number[] }[] = [
  { name: "utf-32", bytes: [0xff, 0xfe, 0, 0] },
  { name: "utf-32", bytes: [0, 0, 0xfe, 0xff] },
  { name: "utf-8", bytes: [0xef, 0xbb, 0xbf] },
  { name: "utf-16le", bytes: [0xff, 0xfe] },
  { name: "utf-16be", bytes: [0xfe, 0xff] },
];

/**
 * Returns null if more bytes are needed. A byte order mark takes precedence over `given`. Throws FormatError.
 */
export function encodingOf(head: Uint8Array, isWhole: boolean, given: string | null): Encoding | null {
  for (const { name, bytes } of marks) {
    const length = Math.min(head.length, bytes.length);
    if (!bytes.slice(0, length).every((byte, at) => head[at] === byte)) continue;
    if (length < bytes.length) {
      if (isWhole || length === 0) continue;
      return null;
    }
    if (name === "utf-32") throw new FormatError("it is UTF-32; save it as UTF-8");
    return { name, markBytes: bytes.length };
  }
  if (given !== null) return { name: encodingNamed(given), markBytes: 0 };
  const [first, second, third, fourth] = head;
  const isLittle = first !== 0 && second === 0 && third !== 0 && fourth === 0;
  const isBig = first === 0 && second !== 0 && third === 0 && fourth !== 0;
  if (head.length >= 4 && (isLittle || isBig)) {
    const name = isLittle ? "utf-16le" : "utf-16be";
    throw new FormatError("it looks like UTF-16 without a byte order mark", {
      purpose: "if it is",
      option: "encoding",
      value: name,
    });
  }
  const isOpen = head.length < 4 && (first === 0 || second === 0 || head.length === 1);
  return isOpen && !isWhole ? null : { name: "utf-8", markBytes: 0 };
}

/** Throws FormatError. */
function encodingNamed(label: string): string {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    const known =
      "utf-8, utf-16le, windows-1252 (Western Europe), windows-1250, windows-1251, shift_jis, gb18030";
    throw new FormatError(`unknown encoding ${JSON.stringify(label)}; known encodings include ${known}`);
  }
}

function strictDecoder(name: string): InstanceType<typeof TextDecoder> {
  return new TextDecoder(name, { fatal: true, ignoreBOM: true });
}

/** The bytes of LF. Except in UTF-16, they never occur inside another character. */
function lineEndIn(name: string): Uint8Array {
  if (name === "utf-16le") return Uint8Array.of(10, 0);
  return name === "utf-16be" ? Uint8Array.of(0, 10) : Uint8Array.of(10);
}

/** Turns a stream of bytes into UTF-8. */
export class Recoder {
  readonly #name: string;
  readonly #decoder: InstanceType<typeof TextDecoder>;
  /**
   * A second decoder that has consumed only the last line of the previous chunks. A character can begin in
   * one chunk and end in the next, so only a decoder with this state can tell how far a chunk with invalid
   * bytes is valid.
   */
  #follower: InstanceType<typeof TextDecoder>;
  /** Total size of the previous chunks. */
  #bytes = 0;
  readonly #encoder = new TextEncoder();
  #line = 1;
  #isAfterReturn = false;
  #fault: InputError | null = null;

  constructor(name: string) {
    this.#name = name;
    this.#decoder = strictDecoder(name);
    this.#follower = strictDecoder(name);
  }

  /**
   * If the chunk has invalid bytes, returns the text before them, and the next call throws InputError. With
   * `isLast` this call throws.
   */
  push(chunk: Uint8Array, isLast = false): Uint8Array {
    if (this.#fault !== null) throw this.#fault;
    let text: string;
    try {
      text = this.#decoder.decode(chunk, { stream: !isLast });
      this.#follow(chunk);
    } catch {
      text = this.#validStartOf(chunk);
      this.#fault = new InputError(this.#line + this.#ends(text), `it is not valid ${this.#name}`);
      if (isLast) throw this.#fault;
    }
    this.#line += this.#ends(text);
    if (text !== "") this.#isAfterReturn = text.endsWith("\r");
    return this.#encoder.encode(text);
  }

  #follow(chunk: Uint8Array): void {
    const lineEnd = lineEndIn(this.#name);
    const bytes = asBuffer(chunk);
    let at = bytes.lastIndexOf(lineEnd);
    // In UTF-16, the same two bytes can be halves of two characters.
    while (at >= 0 && (this.#bytes + at) % lineEnd.length !== 0)
      at = at === 0 ? -1 : bytes.lastIndexOf(lineEnd, at - 1);
    if (at >= 0) this.#follower = strictDecoder(this.#name);
    this.#follower.decode(at < 0 ? chunk : chunk.subarray(at + lineEnd.length), { stream: true });
    this.#bytes += chunk.length;
  }

  #validStartOf(chunk: Uint8Array): string {
    let text = "";
    try {
      for (let at = 0; at < chunk.length; at++)
        text += this.#follower.decode(chunk.subarray(at, at + 1), { stream: true });
    } catch {
      // The byte at `at` is the first invalid one.
    }
    return text;
  }

  /** An LF after a CR at the end of the previous chunk belongs to the same line end. */
  #ends(text: string): number {
    return lineEnds(text) - (this.#isAfterReturn && text.startsWith("\n") ? 1 : 0);
  }
}

function lineEnds(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Throws InputError with a hint at the encoding option. */
export function utf8Text(bytes: Uint8Array, line: number): string {
  try {
    return utf8.decode(bytes);
  } catch {
    const purpose = "name its encoding: for a Western European Windows file";
    throw new InputError(line, "it is not UTF-8", { purpose, option: "encoding", value: "windows-1252" });
  }
}

/** A chunk with invalid bytes is decoded byte by byte, so it should not be the whole file. */
const chunkBytes = 64 * 1024;

function recoded(content: Uint8Array, name: string): string {
  const recoder = new Recoder(name);
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < content.length; at += chunkBytes)
    chunks.push(recoder.push(content.subarray(at, at + chunkBytes)));
  return Buffer.concat([...chunks, recoder.push(new Uint8Array(0), true)]).toString();
}

/** The text of a whole file. Throws FormatError. */
export function textOf(bytes: Uint8Array): string {
  const { name, markBytes } = encodingOf(bytes, true, null)!;
  const content = bytes.subarray(markBytes);
  if (name !== "utf-8") return recoded(content, name);
  try {
    return utf8.decode(content);
  } catch {
    const shown = new TextDecoder().decode(content);
    const line = 1 + lineEnds(shown.slice(0, shown.indexOf("\ufffd")));
    throw new InputError(line, "it is not UTF-8; save the file as UTF-8");
  }
}

const kinds: readonly { readonly begins: string; readonly what: string; readonly remedy: string }[] = [
  { begins: "1f8b08", what: "gzip", remedy: "" },
  {
    begins: "504b0304",
    what: "a ZIP file or an Excel workbook",
    remedy: "unpack it, or save the table as CSV",
  },
  { begins: "d0cf11e0", what: "an old Excel workbook", remedy: "save the table as CSV" },
  { begins: "28b52ffd", what: "compressed with zstd", remedy: "decompress it first: zstd -dc FILE" },
  {
    begins: "425a6839314159",
    what: "compressed with bzip2",
    remedy: "decompress it first: bzip2 -dc FILE",
  },
  { begins: "fd377a58", what: "compressed with xz", remedy: "decompress it first: xz -dc FILE" },
  { begins: "5041523115", what: "a Parquet file", remedy: "save it as CSV or JSON lines" },
  { begins: "4f626a01", what: "an Avro file", remedy: "save it as CSV or JSON lines" },
];

/** Returns null if more bytes are needed. Throws FormatError for other kinds of compression. */
export function isGzip(head: Uint8Array, isWhole: boolean): boolean | null {
  const begin = [...head.subarray(0, 7)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const found = kinds.find(({ begins }) => begin.startsWith(begins));
  if (found === undefined) {
    const isOpen = !isWhole && kinds.some(({ begins }) => begins.startsWith(begin));
    return isOpen ? null : false;
  }
  if (found.what === "gzip") return true;
  throw new FormatError(`it is ${found.what}; ${found.remedy}`);
}
