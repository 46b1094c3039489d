// core: the primitives of Avro's binary encoding, and the limits on one value.

import { asBuffer } from "../../../base/as-buffer.ts";
import { countDecoded } from "../../../base/decoding-budget.ts";
import { limits } from "../../../base/limits.ts";
import { AvroValueError } from "./messages.ts";

/**
 * The budget of work for one value, in steps; each byte of the value adds four. The size alone is no bound,
 * because a record can take no bytes, and so can a record of such records.
 */
const stepsMax = 4 * limits.schemaItemsMax;
/** How many items, and how many empty records, a key or value of this size may have. */
const countForSize = (size: number): number => Math.min(10_000 + 16 * size, 2 ** 30 - 1);
/**
 * Added to the size that a reader sees, because a writer's size includes the schema id and a reader's may
 * not.
 */
const idSlack = 20;
/** Payloads up to this size become one string, of which their ASCII strings are slices. */
const slicedMax = 2048;
/** Up to this length, a loop is faster than a call into Node. */
const shortTextMax = 63;
/** An object takes as much memory as this many fields. */
const objectValues = 4;
const twoTo27 = 2 ** 27;

const floatBytes = new Uint8Array(8);
const floatView = new DataView(floatBytes.buffer);

export function checkDepth(depth: number): void {
  if (depth < limits.schemaDepthMax) return;
  throw new AvroValueError(`the value is nested more than ${limits.schemaDepthMax} deep, or is cyclic`, true);
}

function tooManyItems(): AvroValueError {
  return new AvroValueError(`the arrays and maps have more than ${limits.schemaItemsMax} items`, true);
}

function tooManyEmpty(): AvroValueError {
  return new AvroValueError("the value has too many items or records that take no bytes", true);
}

function tooManySteps(): AvroValueError {
  return new AvroValueError("the value has too many fields", true);
}

function endsEarly(): AvroValueError {
  return new AvroValueError("the payload ends early");
}

export class AvroInput {
  readonly bytes: Buffer;
  at: number;
  /** The union's branch of the primitive that was just read, if its container must keep that. */
  mark: string | null = null;
  private itemsLeft: number = limits.schemaItemsMax;
  private stepsLeft: number;
  private itemsForSize: number = limits.schemaItemsMax;
  private emptyRecordsLeft = 2 ** 30 - 1;
  private latin1: string | null = null;

  /** For a key or value, whose decoded size must stay in proportion to its bytes. */
  static ofPayload(bytes: Uint8Array, start = 0): AvroInput {
    const input = new AvroInput(bytes, start);
    input.itemsForSize = countForSize(bytes.length + idSlack);
    input.emptyRecordsLeft = input.itemsForSize;
    return input;
  }

  /** For a block of a file, whose values together may have more items than one value. */
  static ofBlock(bytes: Uint8Array): AvroInput {
    const input = new AvroInput(bytes);
    input.itemsLeft += bytes.length;
    input.itemsForSize += bytes.length;
    return input;
  }

  constructor(bytes: Uint8Array, start = 0) {
    this.at = start;
    this.bytes = asBuffer(bytes);
    this.stepsLeft = stepsMax + 4 * (bytes.length + idSlack);
  }

  spend(steps: number): void {
    countDecoded(objectValues + steps);
    if ((this.stepsLeft -= steps) < 0) throw tooManySteps();
  }

  /** Call it after the fields of a record that began at `start`. */
  endRecord(start: number): void {
    if (this.at === start && --this.emptyRecordsLeft < 0) throw tooManyEmpty();
  }

  private byte(): number {
    if (this.at >= this.bytes.length) throw endsEarly();
    return this.bytes[this.at++]!;
  }

  boolean(): boolean {
    const byte = this.byte();
    if (byte > 1) throw new AvroValueError(`a boolean is 0 or 1, but the payload has ${byte}`);
    return byte === 1;
  }

  int(): number {
    let byte = this.byte();
    let zigzag = byte & 0x7f;
    for (let shift = 7; byte > 0x7f; shift += 7) {
      byte = this.byte();
      if (shift === 28 && byte > 0x0f) throw new AvroValueError("an int has more than 32 bits");
      zigzag |= (byte & 0x7f) << shift;
    }
    return (zigzag >>> 1) ^ -(zigzag & 1);
  }

  /** A bigint only if it is no safe integer. */
  long(): number | bigint {
    let byte = this.byte();
    let low = byte & 0x7f;
    for (let shift = 7; byte > 0x7f && shift < 28; shift += 7) {
      byte = this.byte();
      low |= (byte & 0x7f) << shift;
    }
    if (byte <= 0x7f) return (low >>> 1) ^ -(low & 1);
    let high = 0;
    for (let factor = 1; byte > 0x7f; factor *= 128) {
      byte = this.byte();
      if (factor === 2 ** 35 && byte > 1) throw new AvroValueError("a long has more than 64 bits");
      high += (byte & 0x7f) * factor;
    }
    const sign = low & 1;
    const size = high * twoTo27 + (low >>> 1) + sign;
    if (size <= Number.MAX_SAFE_INTEGER) return sign === 1 ? -size : size;
    const big = (BigInt(high) << 27n) + BigInt((low >>> 1) + sign);
    return sign === 1 ? -big : big;
  }

  /** Moves past `length` bytes, and returns where they begin. */
  take(length: number): number {
    const start = this.at;
    if (length > this.bytes.length - start) throw endsEarly();
    this.at = start + length;
    return start;
  }

  float(): number {
    const start = this.take(4);
    for (let i = 0; i < 4; i++) floatBytes[i] = this.bytes[start + i]!;
    return floatView.getFloat32(0, true);
  }

  double(): number {
    const { bytes } = this;
    const start = this.take(8);
    for (let i = 0; i < 8; i++) floatBytes[i] = bytes[start + i]!;
    return floatView.getFloat64(0, true);
  }

  /** The length of a string or of bytes. */
  length(): number {
    const length = this.long();
    if (typeof length === "number" && length >= 0 && length <= this.bytes.length - this.at) return length;
    if (length < 0) throw new AvroValueError(`the payload has the negative length ${length}`);
    const left = this.bytes.length - this.at;
    throw new AvroValueError(`the payload ends early: it announces ${length} bytes, but ${left} are left`);
  }

  /** A copy, so that the value does not keep a whole fetched batch in memory. */
  copy(length: number): Uint8Array {
    return Buffer.from(this.bytes.subarray(this.take(length), this.at));
  }

  string(): string {
    const { bytes } = this;
    const length = this.length();
    const start = this.at;
    const end = (this.at = start + length);
    if (length <= shortTextMax && bytes.length <= slicedMax) {
      let bits = 0;
      for (let i = start; i < end; i++) bits |= bytes[i]!;
      if (bits <= 0x7f) return (this.latin1 ??= bytes.toString("latin1")).slice(start, end);
    }
    const text = bytes.toString("utf8", start, end);
    if (!text.includes("\ufffd") || Buffer.from(text).equals(bytes.subarray(start, end))) return text;
    throw new AvroValueError("it is not valid UTF-8, so a string cannot hold it. Read it as bytes");
  }

  /** The number of items in the next block of an array or map. 0 ends it. */
  block(itemsTakeBytes: boolean): number {
    let count = Number(this.long());
    if (count < 0) {
      count = -count;
      this.length();
    }
    const left = this.bytes.length - this.at;
    if (itemsTakeBytes && count > left) {
      throw new AvroValueError(`the payload ends early: it announces ${count} items in ${left} bytes`);
    }
    if ((this.itemsLeft -= count) < 0) throw tooManyItems();
    if ((this.itemsForSize -= count) < 0) throw itemsTakeBytes ? endsEarly() : tooManyEmpty();
    countDecoded(count);
    return count;
  }
}

export class AvroOutput {
  bytes: Buffer = Buffer.alloc(1024);
  at = 0;
  itemsLeft: number = limits.schemaItemsMax;
  stepsLeft: number = stepsMax;
  private emptyRecords = 0;

  reset(): void {
    this.at = 0;
    this.itemsLeft = limits.schemaItemsMax;
    this.stepsLeft = stepsMax;
    this.emptyRecords = 0;
  }

  /** Allows what AvroInput allows: more steps for more bytes. */
  spend(steps: number): void {
    if ((this.stepsLeft -= steps) < 0 && this.stepsLeft + 4 * this.at < 0) throw tooManySteps();
  }

  /** Call it after the fields of a record that began at `start`. */
  endRecord(start: number): void {
    if (this.at === start) this.emptyRecords++;
  }

  /** The result as a key or value. Refuses what `AvroInput.ofPayload` would refuse. */
  payload(): Uint8Array {
    const count = Math.max(limits.schemaItemsMax - this.itemsLeft, this.emptyRecords);
    if (count > countForSize(this.at)) throw tooManyEmpty();
    return this.result();
  }

  /** A copy of what has been written. */
  result(): Uint8Array {
    const { bytes, at } = this;
    const result = Buffer.allocUnsafe(at);
    if (at > 64) bytes.copy(result, 0, 0, at);
    else for (let i = 0; i < at; i++) result[i] = bytes[i]!;
    return result;
  }

  private room(length: number): Buffer {
    if (this.at + length > this.bytes.length) {
      const larger = Buffer.alloc(Math.max(this.at + length, 2 * this.bytes.length));
      this.bytes.copy(larger, 0, 0, this.at);
      this.bytes = larger;
    }
    return this.bytes;
  }

  byte(value: number): void {
    this.room(1)[this.at++] = value;
  }

  private unsigned(value: number): void {
    const bytes = this.room(5);
    let { at } = this;
    let rest = value;
    for (; rest >>> 7 !== 0; rest >>>= 7) bytes[at++] = rest | 0x80;
    bytes[at] = rest;
    this.at = at + 1;
  }

  int(value: number): void {
    this.unsigned((value << 1) ^ (value >> 31));
  }

  /** Requires a safe integer. */
  long(value: number): void {
    if ((value | 0) === value) {
      this.int(value);
      return;
    }
    const size = value < 0 ? -value - 1 : value;
    const high = Math.floor(size / twoTo27);
    const low = ((size - high * twoTo27) << 1) | (value < 0 ? 1 : 0);
    const bytes = this.room(4);
    for (let shift = 0; shift < 28; shift += 7) bytes[this.at++] = (low >>> shift) | 0x80;
    this.unsigned(high);
  }

  /** Requires a value that fits 64 bits. */
  bigLong(value: bigint): void {
    let rest = (value << 1n) ^ (value >> 63n);
    for (; rest > 0x7fn; rest >>= 7n) this.byte(Number(rest & 0x7fn) | 0x80);
    this.byte(Number(rest));
  }

  float(value: number): void {
    floatView.setFloat32(0, value, true);
    const bytes = this.room(4);
    for (let i = 0; i < 4; i++) bytes[this.at++] = floatBytes[i]!;
  }

  double(value: number): void {
    floatView.setFloat64(0, value, true);
    const bytes = this.room(8);
    const { at } = this;
    for (let i = 0; i < 8; i++) bytes[at + i] = floatBytes[i]!;
    this.at = at + 8;
  }

  fixed(value: Uint8Array): void {
    this.room(value.length).set(value, this.at);
    this.at += value.length;
  }

  /** With its length. */
  sized(value: Uint8Array): void {
    this.long(value.length);
    this.fixed(value);
  }

  string(value: string): void {
    const { length } = value;
    if (length <= shortTextMax) {
      const bytes = this.room(length + 1);
      const start = this.at + 1;
      let bits = 0;
      for (let i = 0; i < length; i++) {
        const code = value.charCodeAt(i);
        bits |= code;
        bytes[start + i] = code;
      }
      if (bits <= 0x7f) {
        bytes[start - 1] = length << 1;
        this.at = start + length;
        return;
      }
    }
    const size = Buffer.byteLength(value);
    if (size !== length && !value.isWellFormed()) {
      throw new AvroValueError("the string has half of a surrogate pair, which UTF-8 cannot hold");
    }
    this.long(size);
    this.room(size).write(value, this.at);
    this.at += size;
  }

  /** Begins the only block of an array or map. The caller ends it with a zero byte. */
  block(count: number): void {
    if ((this.itemsLeft -= count) < 0) throw tooManyItems();
    if (count > 0) this.int(count);
  }

  /** Writes with the first candidate that `write` does not refuse. Otherwise throws the first refusal. */
  firstOf<Candidate>(candidates: readonly Candidate[], write: (candidate: Candidate) => void): void {
    const { at, itemsLeft, emptyRecords } = this;
    let first: unknown;
    for (const candidate of candidates) {
      try {
        write(candidate);
        return;
      } catch (error) {
        if (!(error instanceof AvroValueError) || error.isLimit) throw error;
        first ??= error;
        // Nested unions multiply the attempts, so each one costs what it wrote, and more for the error.
        const steps = 100 + 4 * (this.at - at);
        this.at = at;
        this.itemsLeft = itemsLeft;
        this.emptyRecords = emptyRecords;
        this.spend(steps);
      }
    }
    throw first;
  }
}
