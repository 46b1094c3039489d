// core: the structure of compressed data: the decompressed size of LZ4 frames and snappy blocks, and the
// frames of a zstd stream. The native libraries for snappy and LZ4 have no size limit, so they only get data
// that was checked here.
//
// Source: https://github.com/lz4/lz4/blob/dev/doc/lz4_Frame_format.md and lz4_Block_format.md,
// https://github.com/google/snappy/blob/main/format_description.txt, snappy-java's SnappyOutputStream, RFC
// 8878 section 3.1 (zstd)

import { limits } from "../limits.ts";

const piecesMax = limits.batchPiecesMax;

const lz4Magic = 0x184d2204;

function u32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

function damaged(what: string): never {
  throw new Error(`damaged lz4 frame: ${what}`);
}

/** The decompressed size of one block: the sum of its literals and matches. */
function blockBytes(bytes: Uint8Array, from: number, end: number): number {
  let at = from;
  let total = 0;
  while (at < end) {
    const token = bytes[at++]!;
    let literals = token >> 4;
    if (literals === 15) {
      for (let more = 255; more === 255; literals += more) {
        if (at >= end) damaged("a literal length runs over the end of its block");
        more = bytes[at++]!;
      }
    }
    at += literals;
    total += literals;
    if (at > end) damaged("literals run over the end of their block");
    if (at === end) return total;
    at += 2;
    let match = token & 15;
    if (match === 15) {
      for (let more = 255; more === 255; match += more) {
        if (at >= end) damaged("a match length runs over the end of its block");
        more = bytes[at++]!;
      }
    }
    if (at > end) damaged("a match runs over the end of its block");
    total += match + 4;
  }
  return total;
}

interface Lz4Block {
  readonly from: number;
  readonly end: number;
  /** True if the block is not compressed. */
  readonly isStored: boolean;
}

/** The blocks of the frame in `bytes`. Throws an Error when it is damaged, or is followed by other bytes. */
export function* lz4Blocks(bytes: Uint8Array): Generator<Lz4Block> {
  if (bytes.length < 11 || u32(bytes, 0) !== lz4Magic) damaged("it does not start with the magic number");
  const flags = bytes[4]!;
  if (flags >> 6 !== 1) damaged(`version ${flags >> 6} is unknown`);
  const hasBlockChecksums = (flags & 0x10) !== 0;
  const hasContentBytes = (flags & 0x08) !== 0;
  const hasContentChecksum = (flags & 0x04) !== 0;
  if (flags & 0x01) damaged("it needs a dictionary");
  let at = 6 + (hasContentBytes ? 8 : 0) + 1;
  for (;;) {
    if (at + 4 > bytes.length) damaged("it ends before its end mark");
    const word = u32(bytes, at);
    at += 4;
    if (word === 0) break;
    const length = word & 0x7fffffff;
    if (length > bytes.length - at) damaged("a block runs over the end");
    yield { from: at, end: at + length, isStored: word >>> 31 === 1 };
    at += length + (hasBlockChecksums ? 4 : 0);
  }
  at += hasContentChecksum ? 4 : 0;
  if (at !== bytes.length) damaged(`it is ${at} bytes long, ${bytes.length} are given`);
}

/** The decompressed size of a frame. Throws like `lz4Blocks`, and if it holds more than `maxBytes`. */
export function lz4FrameContentBytes(bytes: Uint8Array, maxBytes: number): number {
  let total = 0;
  for (const { from, end, isStored } of lz4Blocks(bytes)) {
    total += isStored ? end - from : blockBytes(bytes, from, end);
    if (total > maxBytes) throw new Error(`the lz4 frame holds more than the ${maxBytes} bytes allowed`);
  }
  return total;
}

/**
 * Java's snappy framing (xerial): this header (0x82 "SNAPPY" 0, version 1, compatible with version 1), then
 * blocks of [int32 length, raw snappy]. Other clients write one raw block.
 */
export const xerialHeader: Uint8Array = Uint8Array.from([
  0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0, 0, 0, 0, 1, 0, 0, 0, 1,
]);

/** Uncompressed size of the blocks that Java writes. */
export const xerialBlockBytes = 32 * 1024;

/** A copy of 3 bytes yields at most 64, so no valid block expands more than this. */
const expansionMax = 32;

function isXerial(bytes: Uint8Array, from = 0): boolean {
  if (bytes.length - from < xerialHeader.length) return false;
  for (let at = 0; at < 8; at += 1) if (bytes[from + at] !== xerialHeader[at]) return false;
  return true;
}

/** The uncompressed size in the header of a raw block. */
export function claimedBytes(block: Uint8Array): number {
  let value = 0;
  for (let at = 0; at < 5 && at < block.length; at += 1) {
    value += (block[at]! & 0x7f) * 2 ** (7 * at);
    if (block[at]! < 0x80) return value;
  }
  throw new Error("damaged snappy block: its length does not end");
}

/** The raw blocks, in order. Throws an Error when they are damaged or claim more than `maxBytes` together. */
export function snappyBlocks(bytes: Uint8Array, maxBytes: number): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  if (!isXerial(bytes)) blocks.push(bytes);
  else {
    let at = xerialHeader.length;
    while (at < bytes.length) {
      // Java reads concatenated streams as one.
      if (isXerial(bytes, at)) {
        at += xerialHeader.length;
        continue;
      }
      if (bytes.length - at < 4) throw new Error("damaged xerial snappy: a block's length is cut off");
      const length = (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
      at += 4;
      if (length < 0 || length > bytes.length - at) {
        throw new Error(`damaged xerial snappy: a block of ${length} bytes, ${bytes.length - at} are left`);
      }
      blocks.push(bytes.subarray(at, at + length));
      if (blocks.length > piecesMax) throw new Error(`snappy has more than the ${piecesMax} blocks allowed`);
      at += length;
    }
  }
  let total = 0;
  for (const block of blocks) {
    const claimed = claimedBytes(block);
    if (claimed > block.length * expansionMax) {
      throw new Error(`damaged snappy block: ${block.length} bytes cannot hold ${claimed}`);
    }
    total += claimed;
  }
  if (total > maxBytes) throw new Error(`snappy says it holds ${total} bytes; ${maxBytes} are allowed`);
  return blocks;
}

const zstdMagic = 0xfd2fb528;
/** Skippable frames: 0x184d2a50 to 0x184d2a5f. */
const skippableMagic = 0x184d2a50;
const dictionaryIdBytes = [0, 1, 2, 4];
const contentSizeBytes = [0, 2, 4, 8];

/**
 * The end of the frame that starts at `at`. Larger than the length of `bytes` when the frame is incomplete.
 */
function endOfFrame(bytes: Uint8Array, at: number): number {
  const descriptor = bytes[at + 4]!;
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const contentSizeFlag = descriptor >> 6;
  let next = at + 5 + (isSingleSegment ? 0 : 1) + dictionaryIdBytes[descriptor & 3]!;
  next += contentSizeFlag === 0 && isSingleSegment ? 1 : contentSizeBytes[contentSizeFlag]!;
  for (let isLast = false; !isLast && next + 3 <= bytes.length; ) {
    const header = bytes[next]! | (bytes[next + 1]! << 8) | (bytes[next + 2]! << 16);
    isLast = (header & 1) !== 0;
    const isRepeatedByte = ((header >> 1) & 3) === 1;
    next += 3 + (isRepeatedByte ? 1 : header >>> 3);
    if (isLast) return next + (descriptor & 4 ? 4 : 0);
  }
  return Number.POSITIVE_INFINITY;
}

/**
 * The frames with data, in order: a client that flushes writes several, and Node decompresses the first one
 * only. Throws an Error when they do not fill `bytes`.
 */
export function zstdFrames(bytes: Uint8Array): Uint8Array[] {
  const frames: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; ) {
    const word = bytes.length - at < 8 ? 0 : u32(bytes, at);
    const isSkippable = (word & 0xfffffff0) >>> 0 === skippableMagic;
    if (word !== zstdMagic && !isSkippable) throw new Error(`damaged zstd: no frame begins at byte ${at}`);
    const end = isSkippable ? at + 8 + u32(bytes, at + 4) : endOfFrame(bytes, at);
    if (end > bytes.length) throw new Error(`damaged zstd: the frame at byte ${at} is cut off`);
    if (!isSkippable) frames.push(bytes.subarray(at, end));
    if (frames.length > piecesMax) throw new Error(`zstd has more than the ${piecesMax} frames allowed`);
    at = end;
  }
  return frames;
}

/** How far back the matches of a frame may reach. */
export function zstdWindowBytes(frame: Uint8Array): number {
  const isSingleSegment = (frame[4]! & 0x20) !== 0;
  return isSingleSegment ? Number.POSITIVE_INFINITY : 2 ** (7 + (frame[5]! >> 3)) * (8 + (frame[5]! & 7));
}
