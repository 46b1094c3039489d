// core: splits a byte stream into lines, and defines the records that all formats produce. Only LF, CR LF and
// CR end a line, in any combination. Text records keep the bytes of their line.

import { limits } from "../limits.ts";
import { InputError } from "./format-error.ts";

const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const noBytes = new Uint8Array(0);

export interface TextLine {
  /** From 1. */
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly end: "\n" | "\r\n" | "\r" | "";
}

export class LineSplitter {
  /** Chunks of a line that has not ended yet. */
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  /** The last byte was a CR. An LF after it belongs to the same line end. */
  #isAfterReturn = false;
  #number = 1;

  push(chunk: Uint8Array, take: (line: TextLine) => void): void {
    if (chunk.length === 0) return;
    let start = 0;
    if (this.#isAfterReturn) {
      this.#isAfterReturn = false;
      start = chunk[0] === lineFeed ? 1 : 0;
      take(this.#line(noBytes, start === 1 ? "\r\n" : "\r"));
    }
    let feed = chunk.indexOf(lineFeed, start);
    let back = chunk.indexOf(carriageReturn, start);
    while (feed >= 0 || back >= 0) {
      const isReturn = back >= 0 && (feed < 0 || back < feed);
      const at = isReturn ? back : feed;
      const bytes = chunk.subarray(start, at);
      if (isReturn && at + 1 === chunk.length) {
        this.#keep(bytes);
        this.#isAfterReturn = true;
        return;
      }
      const isPair = isReturn && feed === at + 1;
      start = at + (isPair ? 2 : 1);
      take(this.#line(bytes, isPair ? "\r\n" : isReturn ? "\r" : "\n"));
      if (feed >= 0 && feed < start) feed = chunk.indexOf(lineFeed, start);
      if (isReturn) back = chunk.indexOf(carriageReturn, start);
    }
    this.#keep(chunk.subarray(start));
  }

  /** The last line can lack its line end. */
  end(take: (line: TextLine) => void): void {
    if (this.#isAfterReturn) take(this.#line(noBytes, "\r"));
    else if (this.#piecesBytes > 0) take(this.#line(noBytes, ""));
    this.#isAfterReturn = false;
  }

  #keep(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#pieces.push(bytes);
    this.#piecesBytes += bytes.length;
    if (this.#piecesBytes <= limits.inputRecordBytesMax) return;
    throw new InputError(this.#number, `the line is longer than ${limits.inputRecordBytesMax} bytes`);
  }

  #line(last: Uint8Array, end: TextLine["end"]): TextLine {
    const number = this.#number++;
    if (this.#piecesBytes === 0) return { number, bytes: last, end };
    const bytes = joined([...this.#pieces, last]);
    this.#pieces = [];
    this.#piecesBytes = 0;
    return { number, bytes, end };
  }
}

export function joined(pieces: readonly Uint8Array[]): Uint8Array {
  if (pieces.length === 1) return pieces[0]!;
  const all = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    all.set(piece, at);
    at += piece.length;
  }
  return all;
}

/** The first characters of a text, in quotes. */
export function excerpt(text: string): string {
  return text.length > 60 ? `${JSON.stringify(text.slice(0, 60)).slice(0, -1)}..."` : JSON.stringify(text);
}

export interface InputRecord {
  /** First line of the record, from 1. */
  readonly line: number;
  /** The bytes of a text line, or a string in other formats. */
  readonly value: Uint8Array | string;
  /** Why a row does not fit its table. Only with `keepsRaggedRows`. */
  readonly problem?: InputError;
  /** Names of columns or fields; empty for a text line. Throws InputError. */
  names(): readonly string[];
  /** A cell, or a field as text; undefined if the record does not have it. Throws InputError. */
  field(name: string): string | null | undefined;
}

/** Splits an input into records. The input is UTF-8 without a byte order mark and comes in chunks. */
export interface InputParser {
  /** Calls `take` for each complete record. Throws InputError after the records before the error. */
  push(chunk: Uint8Array, take: (record: InputRecord) => void): void;
  end(take: (record: InputRecord) => void): void;
}

export class TextLines implements InputParser {
  readonly #lines = new LineSplitter();

  push(chunk: Uint8Array, take: (record: InputRecord) => void): void {
    this.#lines.push(chunk, (line) => takeText(line, take));
  }

  end(take: (record: InputRecord) => void): void {
    this.#lines.end((line) => takeText(line, take));
  }
}

function takeText({ bytes, number }: TextLine, take: (record: InputRecord) => void): void {
  if (bytes.length === 0) return;
  take({ line: number, value: bytes, names: () => [], field: () => undefined });
}
