// core: snappy blocks and LZ4 frames in JavaScript, for where the native libraries cannot be loaded: in a
// bundle, or on a platform without a build. compressed-frames.ts checks the sizes first, and names the
// specifications.
import { claimedBytes, lz4Blocks } from "./compressed-frames.ts";

const hashBits = 14;
const distanceMax = 0xffff;
const matchMin = 4;
/** LZ4 requires that the last match starts this far before the end of its block, and ends 5 before it. */
const endMargin = 12;
const lastLiterals = 5;

const lastSeenAt = new Int32Array(1 << hashBits);

/** Writes the literals from `from` to `to`, then a match. The last call has a `length` of 0. */
type WriteSequence = (from: number, to: number, distance: number, length: number) => void;

/** Greedy matching with a hash table of four-byte words, as in both reference implementations. */
function findMatches(input: Uint8Array, write: WriteSequence): void {
  const words = new DataView(input.buffer, input.byteOffset, input.length);
  lastSeenAt.fill(-1);
  let from = 0;
  let at = 0;
  while (at < input.length - endMargin) {
    const word = words.getInt32(at, true);
    const slot = Math.imul(word, 0x9e3779b1) >>> (32 - hashBits);
    const earlier = lastSeenAt[slot]!;
    lastSeenAt[slot] = at;
    if (earlier < 0 || at - earlier > distanceMax || words.getInt32(earlier, true) !== word) {
      // Steps grow while nothing matches, so incompressible data passes quickly.
      at += 1 + ((at - from) >> 6);
      continue;
    }
    const lengthMax = input.length - lastLiterals - at;
    let length = matchMin;
    while (length < lengthMax && input[earlier + length] === input[at + length]) length++;
    write(from, at, at - earlier, length);
    from = at += length;
  }
  write(from, input.length, 0, 0);
}

class Output {
  readonly bytes: Buffer;
  at = 0;

  constructor(size: number) {
    this.bytes = Buffer.allocUnsafe(size);
  }

  byte(value: number): void {
    this.bytes[this.at++] = value;
  }

  literals(input: Uint8Array, from: number, to: number): void {
    const { bytes, at } = this;
    if (to > input.length || at + to - from > bytes.length) throw damaged("literals run over the end");
    if (to - from > 64) bytes.set(input.subarray(from, to), at);
    else for (let index = from; index < to; index++) bytes[at + index - from] = input[index]!;
    this.at += to - from;
  }

  /** Byte by byte, because a match may overlap its own output. */
  match(distance: number, length: number): void {
    const { bytes, at } = this;
    if (!(distance > 0 && distance <= at) || at + length > bytes.length)
      throw damaged("a match is out of range");
    for (let index = at; index < at + length; index++) bytes[index] = bytes[index - distance]!;
    this.at += length;
  }

  /** The buffer is not zeroed, so it must not be returned with a gap. */
  filled(): Buffer {
    if (this.at !== this.bytes.length) throw damaged(`it has ${this.at} of ${this.bytes.length} bytes`);
    return this.bytes;
  }
}

function damaged(what: string): Error {
  return new Error(`damaged compressed data: ${what}`);
}

function littleEndian(input: Uint8Array, at: number, size: number): number {
  if (at + size > input.length) throw damaged("a number is cut off");
  let value = 0;
  for (let index = at + size - 1; index >= at; index--) value = value * 256 + input[index]!;
  return value;
}

/** `input` has at most 64 KiB. */
export function snappyCompressBlock(input: Uint8Array): Uint8Array {
  const output = new Output(32 + input.length + Math.ceil(input.length / 6));
  let size = input.length;
  for (; size >= 0x80; size >>= 7) output.byte(size | 0x80);
  output.byte(size);
  findMatches(input, (from, to, distance, length) => {
    const count = to - from - 1;
    if (count >= 60) {
      output.byte(61 << 2);
      output.byte(count);
      output.byte(count >> 8);
    } else if (count >= 0) output.byte(count << 2);
    output.literals(input, from, to);
    for (let left = length; left > 0; left -= 64) {
      const isShort = left >= matchMin && left < 12 && distance < 2048;
      output.byte(
        isShort ? ((distance >> 8) << 5) | ((left - 4) << 2) | 1 : ((Math.min(left, 64) - 1) << 2) | 2,
      );
      output.byte(distance);
      if (!isShort) output.byte(distance >> 8);
    }
  });
  return output.bytes.subarray(0, output.at);
}

export function snappyDecompressBlock(input: Uint8Array): Uint8Array {
  const output = new Output(claimedBytes(input));
  let at = input.findIndex((byte) => byte < 0x80) + 1;
  while (at < input.length) {
    const kind = input[at]! & 3;
    const rest = input[at++]! >> 2;
    const size = kind === 0 ? Math.max(0, rest - 59) : 1 << (kind - 1);
    const number = littleEndian(input, at, size);
    at += size;
    if (kind === 0) {
      const count = (size === 0 ? rest : number) + 1;
      output.literals(input, at, at + count);
      at += count;
    } else if (kind === 1) output.match(((rest >> 3) << 8) | number, (rest & 7) + 4);
    else output.match(number, rest + 1);
  }
  return output.filled();
}

/** The magic number, independent blocks of up to 64 KiB without checksums, and the checksum of that. */
const lz4Header = Uint8Array.of(0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82);
const lz4BlockBytes = 64 * 1024;

export function lz4CompressFrame(input: Uint8Array): Uint8Array {
  const output = new Output(64 + input.length + Math.ceil(input.length / 128));
  const writeLongLength = (length: number): void => {
    for (let left = length - 15; left >= 0; left -= 255) output.byte(Math.min(left, 255));
  };
  output.literals(lz4Header, 0, lz4Header.length);
  for (let at = 0; at < input.length; at += lz4BlockBytes) {
    const block = input.subarray(at, at + lz4BlockBytes);
    const start = (output.at += 4);
    findMatches(block, (from, to, distance, length) => {
      const extra = Math.max(0, length - matchMin);
      output.byte((Math.min(to - from, 15) << 4) | Math.min(extra, 15));
      writeLongLength(to - from);
      output.literals(block, from, to);
      if (length === 0) return;
      output.byte(distance);
      output.byte(distance >> 8);
      writeLongLength(extra);
    });
    const isStored = output.at - start >= block.length;
    if (isStored) {
      output.at = start;
      output.literals(block, 0, block.length);
    }
    output.bytes.writeUInt32LE(output.at - start + (isStored ? 2 ** 31 : 0), start - 4);
  }
  return output.bytes.subarray(0, output.bytes.writeUInt32LE(0, output.at));
}

/** Skips the frame's checksums: the CRC of the record batch covers the same bytes. */
export function lz4DecompressFrame(input: Uint8Array, contentBytes: number): Uint8Array {
  const output = new Output(contentBytes);
  let at = 0;
  const readLength = (short: number): number => {
    let length = short;
    for (let more = short === 15 ? 255 : 0; more === 255; length += more) more = input[at++]!;
    return length;
  };
  for (const { from, end, isStored } of lz4Blocks(input)) {
    if (isStored) output.literals(input, from, end);
    for (at = isStored ? end : from; at < end; ) {
      const token = input[at++]!;
      const count = readLength(token >> 4);
      output.literals(input, at, at + count);
      at += count;
      if (at >= end) break;
      const distance = input[at++]! | (input[at++]! << 8);
      output.match(distance, readLength(token & 15) + matchMin);
    }
  }
  return output.filled();
}
