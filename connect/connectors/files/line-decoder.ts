// Splits the bytes of a growing file into lines, and knows the byte position after each. The lines of
// `ottla produce` cannot serve here: they have no positions, and a final CR waits for the next byte.
import { isAscii } from "node:buffer";
import type { Encoding } from "../../../base/formats/encoding.ts";

/** How many bytes before a position identify the file that it belongs to. */
export const contextBytes = 256;

export interface Line {
  /** Invalid bytes are U+FFFD. */
  readonly text: string;
  readonly isValid: boolean;
  readonly start: number;
  /** The position after the line end. */
  readonly end: number;
  /** The bytes around the line, and the position of the first of them. */
  readonly block: { readonly bytes: Uint8Array; readonly start: number };
}

/** Up to `contextBytes` bytes before the line's `end`. */
export function contextOf({ block, end }: Line): Uint8Array {
  return block.bytes.subarray(Math.max(0, end - block.start - contextBytes), end - block.start);
}

/** Returns the length of `text` if there is none. */
function feedIn(text: string, from: number): number {
  const at = text.indexOf("\n", from);
  return at < 0 ? text.length : at;
}

export class LineDecoder {
  readonly #encoding: string;
  readonly #strict: InstanceType<typeof TextDecoder>;
  readonly #feed: Buffer;
  readonly #return: Buffer;
  /** The context of the current line, then the part of that line which has arrived. */
  #pieces: Uint8Array[];
  #contextLength: number;
  #position: number;
  #pendingBytes = 0;
  /** A byte order mark, or the zeros of a truncated file, may follow. */
  #isAtStart: boolean;
  readonly #markBytes: number;

  /** `context` has the bytes before `position`, which is the start of a line. */
  constructor({ name, markBytes }: Encoding, position: number, context: Uint8Array) {
    const unit = (byte: number): Buffer =>
      Buffer.from(name === "utf-16le" ? [byte, 0] : name === "utf-16be" ? [0, byte] : [byte]);
    this.#encoding = name;
    this.#strict = new TextDecoder(name, { fatal: true, ignoreBOM: true });
    this.#feed = unit(0x0a);
    this.#return = unit(0x0d);
    this.#pieces = [context];
    this.#contextLength = context.length;
    this.#position = position;
    this.#isAtStart = position === 0;
    this.#markBytes = markBytes;
  }

  /** The length of the line that has not ended yet. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Returns the lines that end in the chunk. With `isLast`, the rest is a line too. */
  push(chunk: Uint8Array, isLast = false): Line[] {
    this.#pieces.push(chunk);
    this.#pendingBytes += chunk.length;
    const mayEnd = isLast || this.#feed.length > 1 || chunk.includes(0x0a) || chunk.includes(0x0d);
    if (!mayEnd && !this.#isAtStart) return [];
    const bytes = Buffer.concat(this.#pieces);
    const base = this.#position - this.#contextLength;
    const unit = this.#feed.length;
    const lines: Line[] = [];
    let start = this.#firstLineStart(bytes, isLast);
    const block = { bytes, start: base };
    // Positions in ASCII text are those of its bytes, and a string is much cheaper to search and to slice.
    const ascii = this.#encoding === "utf-8" && isAscii(bytes) ? bytes.toString("latin1") : null;
    let feed = -1;
    let back = -1;
    while (start < bytes.length) {
      if (feed < start) feed = ascii === null ? this.#find(bytes, this.#feed, start) : feedIn(ascii, start);
      if (back < start) back = this.#find(bytes, this.#return, start);
      const stop = Math.min(feed, back);
      if (stop === bytes.length && !isLast) break;
      const end = Math.min(bytes.length, stop + (feed === back + unit ? 2 : 1) * unit);
      const { text, isValid } =
        ascii === null ? this.#decode(bytes, start, stop) : { text: ascii.slice(start, stop), isValid: true };
      lines.push({ text, isValid, start: base + start, end: base + end, block });
      start = end;
    }
    this.#contextLength = Math.min(start, contextBytes);
    this.#pieces = [bytes.subarray(start - this.#contextLength)];
    this.#position = base + start;
    this.#pendingBytes = bytes.length - start;
    return lines;
  }

  #firstLineStart(bytes: Buffer, isLast: boolean): number {
    const unit = this.#feed.length;
    let start = this.#contextLength;
    if (this.#isAtStart) {
      if (this.#markBytes > 0 && bytes.length <= this.#markBytes && !isLast) return start;
      start += this.#markBytes;
      // A writer that keeps its position in a truncated file leaves zeros before its next line.
      while (unit === 1 && this.#markBytes === 0 && bytes[start] === 0) start++;
      this.#isAtStart = start === bytes.length;
      return start;
    }
    // The LF of a CR LF arrived after its line was emitted.
    const pair = bytes.subarray(Math.max(0, start - unit), start + unit);
    return pair.equals(Buffer.concat([this.#return, this.#feed])) ? start + unit : start;
  }

  /** Returns the length of `bytes` if there is none. In UTF-16, a match may straddle two characters. */
  #find(bytes: Buffer, lineEnd: Buffer, from: number): number {
    const needle = lineEnd.length === 1 ? lineEnd[0]! : lineEnd;
    let at = bytes.indexOf(needle, from);
    while (at >= 0 && (at - from) % lineEnd.length !== 0) at = bytes.indexOf(needle, at + 1);
    return at < 0 ? bytes.length : at;
  }

  #decode(bytes: Buffer, start: number, stop: number): Pick<Line, "text" | "isValid"> {
    if (this.#encoding === "utf-8") {
      const text = bytes.toString("utf8", start, stop);
      if (!text.includes("\ufffd")) return { text, isValid: true };
    }
    const line = bytes.subarray(start, stop);
    try {
      return { text: this.#strict.decode(line), isValid: true };
    } catch {
      return { text: new TextDecoder(this.#encoding, { ignoreBOM: true }).decode(line), isValid: false };
    }
  }
}
