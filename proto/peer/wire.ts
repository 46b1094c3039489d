// core: reads and writes the parts of the protobuf wire format that peer.proto uses. Integers must be safe
// integers (up to 2^53 - 1). Byte strings are read as views into the input.
//
// Source: https://protobuf.dev/programming-guides/encoding/
import { asBuffer } from "../../base/as-buffer.ts";
import { limits } from "../../base/limits.ts";
import { ProtocolError } from "../errors.ts";
import { stringCache } from "../string-cache.ts";

export const wireVarint = 0;
export const wireFixed64 = 1;
export const wireBytes = 2;
export const wireFixed32 = 5;

const two31 = 2_147_483_648;
const varintBytesMax = 10;

export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  if (value < 0x10000000) return 4;
  if (value < 34_359_738_368) return 5;
  if (value < 4_398_046_511_104) return 6;
  if (value < 562_949_953_421_312) return 7;
  return 8;
}

/** Maps 0, -1, 1, -2 to 0, 1, 2, 3, so that small negative numbers are short. Not exact for -(2^53 - 1). */
export function zigzag(value: number): number {
  return value >= 0 ? value * 2 : -value * 2 - 1;
}

export function unzigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

/** Writes an integer from 0 to 2^54 - 1. Returns the index after it. */
export function writeUnsignedVarint(bytes: Uint8Array, at: number, value: number): number {
  let left = value;
  let next = at;
  while (left >= two31) {
    bytes[next++] = (left % 128) | 0x80;
    left = Math.floor(left / 128);
  }
  while (left > 127) {
    bytes[next++] = (left & 0x7f) | 0x80;
    left >>>= 7;
  }
  bytes[next++] = left;
  return next;
}

export class WireReader {
  readonly #bytes: Buffer;
  #at: number;
  #end: number;
  #valuesLeft = limits.messageValuesMax as number;

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes);
    this.#at = 0;
    this.#end = bytes.length;
  }

  /** False at the end of the message, or of the nested message that was entered. */
  get hasMore(): boolean {
    return this.#at < this.#end;
  }

  varint(): number {
    const bytes = this.#bytes;
    let value = 0;
    let scale = 1;
    for (let count = 0; count < varintBytesMax; count++) {
      if (this.#at >= this.#end) throw new ProtocolError(`a varint exceeds the message at ${this.#at}`);
      const byte = bytes[this.#at++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 128;
    }
    throw new ProtocolError(`a varint of more than ${varintBytesMax} bytes ends at ${this.#at}`);
  }

  uint32(): number {
    const value = this.varint();
    if (value > 0xffff_ffff) throw new ProtocolError(`${value} before ${this.#at} is not a uint32`);
    return value;
  }

  sint32(): number {
    const value = unzigzag(this.varint());
    if (value > 0x7fff_ffff || value < -two31) {
      throw new ProtocolError(`${value} before ${this.#at} is not a sint32`);
    }
    return value;
  }

  sint64(): number {
    const value = unzigzag(this.varint());
    if (!Number.isSafeInteger(value)) {
      throw new ProtocolError(`${value} before ${this.#at} exceeds 2^53 - 1`);
    }
    return value;
  }

  bool(): boolean {
    return this.varint() !== 0;
  }

  /** A view into the input. */
  view(): Buffer {
    const bytes = this.#length();
    const view = this.#bytes.subarray(this.#at, this.#at + bytes);
    this.#at += bytes;
    return view;
  }

  string(): string {
    const bytes = this.#length();
    const text = stringCache.read(this.#bytes, this.#at, this.#at + bytes);
    this.#at += bytes;
    return text;
  }

  #length(): number {
    const bytes = this.varint();
    if (bytes > this.#end - this.#at) {
      throw new ProtocolError(
        `${bytes} bytes exceed the ${this.#end - this.#at} that are left at ${this.#at}`,
      );
    }
    return bytes;
  }

  /** Enters the nested message that starts here. Pass the result to `leave` at its end. */
  enter(): number {
    this.#valuesLeft -= 1;
    if (this.#valuesLeft < 0) {
      throw new ProtocolError(`the message contains more than ${limits.messageValuesMax} messages`);
    }
    const bytes = this.#length();
    const outer = this.#end;
    this.#end = this.#at + bytes;
    return outer;
  }

  leave(outer: number): void {
    this.#end = outer;
  }

  /** Skips an unknown field. */
  skip(wireType: number): void {
    if (wireType === wireVarint) this.varint();
    else if (wireType === wireBytes) this.#jump(this.#length());
    else if (wireType === wireFixed64) this.#jump(8);
    else if (wireType === wireFixed32) this.#jump(4);
    else throw new ProtocolError(`wire type ${wireType} before ${this.#at} is unknown`);
  }

  #jump(bytes: number): void {
    if (bytes > this.#end - this.#at) throw new ProtocolError(`a field exceeds the message at ${this.#at}`);
    this.#at += bytes;
  }
}
