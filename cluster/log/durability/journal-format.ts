// core: the two files of a directory's sync journal. A file is a sequence of blocks, one for each sync, and
// is overwritten from its beginning in every other generation.
//
//   block   u32 CRC-32C of the rest, u32 length of the block, u8 version, u32 generation, 8 bytes salt,
//           the entries
//   entry   u16 length of the label, the label ("topic-partition topicId"),
//           f64 base offset of the segment, f64 position in it,
//           the batch before that position: f64 position, f64 end offset, i32 leader epoch, u32 CRC,
//           u32 length of the batches, the batches
//
// A file ends at the first block that is broken, or whose generation or salt differs from the first block's.
// The salt is random, so that records left over from an earlier generation cannot pose as a block.
// An entry without batches, at position 0, cancels the earlier entries of its log. Version 2 adds two kinds:
// one with batches at position 0 begins a new log, whose folder may not be durable yet, and one without
// batches at position 1 says that the folder has become durable.
import { asBuffer } from "../../../base/as-buffer.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";

export const journalFileNames: readonly string[] = ["sync-journal.0", "sync-journal.1"];
export const blockHeaderBytes = 21;
export const saltBytes = 8;
const version = 2;
/** More than two of the largest blocks. */
const searchedBytesMax = 5 * 1024 * 1024;
/** An entry without its label and its batches. */
const entryHeaderBytes = 46;

/** The end of a batch in a segment, with enough of the batch to recognize it. */
export interface SegmentPoint {
  readonly baseOffset: number;
  readonly position: number;
  readonly batchPosition: number;
  /** The offset after the batch. */
  readonly end: number;
  readonly epoch: number;
  readonly crc: number;
}

/** Where a new log begins. No other point has position 0. */
export const logOrigin: SegmentPoint = {
  baseOffset: 0,
  position: 0,
  batchPosition: 0,
  end: 0,
  epoch: 0,
  crc: 0,
};

export interface EntryToWrite {
  readonly label: Uint8Array;
  readonly from: SegmentPoint;
  readonly length: number;
  /** Copies the batches into the block. */
  read(into: Uint8Array): void;
}

export interface JournalEntry {
  readonly label: string;
  readonly from: SegmentPoint;
  readonly batches: Uint8Array;
}

export function labelOf(log: { readonly name: string; readonly topicId: string }): string {
  return `${log.name} ${log.topicId}`;
}

/** The inverse of `labelOf`. */
export function logOfLabel(label: string): { name: string; topicId: string } {
  const [name = "", topicId = ""] = label.split(" ");
  return { name, topicId };
}

export function cancelEntry(label: Uint8Array): EntryToWrite {
  return { label, from: logOrigin, length: 0, read: () => {} };
}

export function createdEntry(label: Uint8Array): EntryToWrite {
  return { ...cancelEntry(label), from: { ...logOrigin, position: 1 } };
}

export function entryBytes({ label, length }: EntryToWrite): number {
  return entryHeaderBytes + label.length + length;
}

/** `block` must have exactly the size of the header and the entries. */
export function writeBlock(
  block: Buffer,
  entries: readonly EntryToWrite[],
  { generation, salt, codecs }: { generation: number; salt: Uint8Array; codecs: Codecs },
): void {
  block.writeUInt32BE(block.length, 4);
  block.writeUInt8(version, 8);
  block.writeUInt32BE(generation, 9);
  block.set(salt, 13);
  let at = blockHeaderBytes;
  for (const entry of entries) {
    const { label, from, length } = entry;
    at = block.writeUInt16BE(label.length, at);
    block.set(label, at);
    at = block.writeDoubleBE(from.baseOffset, at + label.length);
    at = block.writeDoubleBE(from.position, at);
    at = block.writeDoubleBE(from.batchPosition, at);
    at = block.writeDoubleBE(from.end, at);
    at = block.writeInt32BE(from.epoch, at);
    at = block.writeUInt32BE(from.crc, at);
    at = block.writeUInt32BE(length, at);
    entry.read(block.subarray(at, at + length));
    at += length;
  }
  block.writeUInt32BE(codecs.crc32c(block.subarray(4)), 0);
}

/** Meaningful only if the block with this header is valid. */
export function generationOf(header: Buffer): number {
  return header.readUInt32BE(9);
}

/** The blocks of a file, in order. A block of a later release has null for its entries. */
export function* readBlocks(
  file: Uint8Array,
  codecs: Codecs,
): Generator<{ version: number; byteLength: number; entries: JournalEntry[] | null }> {
  const bytes = asBuffer(file);
  for (let at = 0; at + blockHeaderBytes <= bytes.length; ) {
    const length = bytes.readUInt32BE(at + 4);
    if (length < blockHeaderBytes || at + length > bytes.length) return;
    const block = bytes.subarray(at, at + length);
    if (block.readUInt32BE(0) !== codecs.crc32c(block.subarray(4))) return;
    if (at > 0 && block.compare(bytes, 8, blockHeaderBytes, 8, blockHeaderBytes) !== 0) return;
    const entries = block[8]! <= version ? readEntries(block) : null;
    yield { version: block[8]!, byteLength: length, entries };
    at += length;
  }
}

/**
 * True if an intact block of the same generation follows the first broken one. A crash cannot cause that,
 * because each block is synced before the next is written.
 */
export function hasDamagedBlock(file: Uint8Array, codecs: Codecs): boolean {
  const bytes = asBuffer(file);
  let end = 0;
  for (const { byteLength } of readBlocks(bytes, codecs)) end += byteLength;
  if (bytes.length < blockHeaderBytes) return false;
  if (end === 0 && hasDamagedStart(bytes, codecs)) return true;
  // A file is retired by zeroing its header, and keeps the other blocks of its generation.
  if (isZero(bytes, blockHeaderBytes)) return false;
  const signature = bytes.subarray(8, blockHeaderBytes);
  for (let at = bytes.indexOf(signature, end + 9); at >= 0; at = bytes.indexOf(signature, at + 1))
    if (isBlock(bytes.subarray(at - 8), codecs)) return true;
  return false;
}

/** For damage to the generation and salt of the first block, by which the others are found. */
function hasDamagedStart(bytes: Buffer, codecs: Codecs): boolean {
  // More is zero than a retirement leaves, or no release has written this header.
  if (isZero(bytes, blockHeaderBytes + 2) || bytes[8]! > version) {
    const searched = bytes.subarray(0, searchedBytesMax);
    for (let at = searched.indexOf(version, 8); at >= 0; at = searched.indexOf(version, at + 1))
      if (isBlock(searched.subarray(at - 8), codecs)) return true;
    return false;
  }
  const length = bytes.readUInt32BE(4);
  if (length < blockHeaderBytes || !isBlock(bytes.subarray(length), codecs)) return false;
  const repaired = Buffer.from(bytes.subarray(0, length));
  bytes.copy(repaired, 8, length + 8, length + blockHeaderBytes);
  return isBlock(repaired, codecs);
}

function isZero(bytes: Buffer, length: number): boolean {
  return bytes.subarray(0, length).every((byte) => byte === 0);
}

function isBlock(bytes: Buffer, codecs: Codecs): boolean {
  return readBlocks(bytes, codecs).next().done !== true;
}

function readEntries(block: Buffer): JournalEntry[] {
  const entries: JournalEntry[] = [];
  for (let at = blockHeaderBytes; at < block.length; ) {
    const labelEnd = at + 2 + block.readUInt16BE(at);
    const from = {
      baseOffset: block.readDoubleBE(labelEnd),
      position: block.readDoubleBE(labelEnd + 8),
      batchPosition: block.readDoubleBE(labelEnd + 16),
      end: block.readDoubleBE(labelEnd + 24),
      epoch: block.readInt32BE(labelEnd + 32),
      crc: block.readUInt32BE(labelEnd + 36),
    };
    const batches = block.subarray(labelEnd + 44, labelEnd + 44 + block.readUInt32BE(labelEnd + 40));
    entries.push({ label: block.toString("utf8", at + 2, labelEnd), from, batches });
    at = labelEnd + 44 + batches.length;
  }
  return entries;
}
