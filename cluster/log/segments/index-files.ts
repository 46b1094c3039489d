// shell: the index files of a segment.
//
// `.index`, `.timeindex` and `.txnindex` have Kafka's entries and then a footer of our own, which says which
// bytes of the segment they cover:
//
//   0 "OTIX" u32 | 4 version i16 | 6 kind i16 (1 offsets, 2 times, 3 transactions) | 8 base offset i64
//   16 end offset i64 | 24 segment bytes i64 | 32 first timestamp i64 | 40 largest timestamp i64
//   48 CRC-32C of the entries u32 | 52 entry bytes u32 | 56 CRC-32C of the footer up to here u32
//
// `.txnindex` has other bounds at 32 and 40: `abortedFrom` and `openFrom`, -1 for none. It exists only if
// there is something in it. `.index` then has version 2: an earlier release, which would not keep `.txnindex`
// up to date, rebuilds its own indexes. All other footers have version 1.
//
// There are two checksums so that a start has to read footers only. Index files that are damaged, or of
// another version, are rebuilt from the segment. Those of the active segment have no footer yet.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import {
  readInt16,
  readInt32,
  readInt64,
  writeInt16,
  writeInt32,
  writeInt64,
} from "../../../proto/batch/header.ts";
import { writeNewFile } from "../durability/atomic-file.ts";
import { offsetEntryBytes, timeEntryBytes } from "./segment-index.ts";
import {
  noTransactions,
  type TransactionBounds,
  TransactionIndex,
  transactionEntryBytes,
} from "./transaction-index.ts";

export const footerBytes = 60;
const magic = 0x4f544958;
const version = 1;
const versionWithTransactions = 2;

export type IndexKind = "index" | "timeindex" | "txnindex";
type Crc = (bytes: Uint8Array) => number;

const kinds: Readonly<Record<IndexKind, { readonly number: number; readonly entryBytes: number }>> = {
  index: { number: 1, entryBytes: offsetEntryBytes },
  timeindex: { number: 2, entryBytes: timeEntryBytes },
  txnindex: { number: 3, entryBytes: transactionEntryBytes },
};
export const indexKinds = Object.keys(kinds) as readonly IndexKind[];

/** The bytes of a segment, and what its indexes say about them as a whole. */
export interface SegmentBounds {
  readonly baseOffset: number;
  readonly end: number;
  readonly segmentBytes: number;
  readonly firstTimestamp: number;
  readonly maxTimestamp: number;
}

/** The entries at the start of an index file. */
export interface StoredEntries {
  readonly entriesCrc: number;
  readonly entryBytes: number;
}

export interface IndexFooter extends SegmentBounds, StoredEntries {
  readonly hasTransactions: boolean;
}

export function indexFileBytes(
  kind: IndexKind,
  entries: Uint8Array,
  segment: SegmentBounds,
  crc32c: Crc,
): Uint8Array {
  const stored = { entriesCrc: crc32c(entries), entryBytes: entries.length };
  const bytes = new Uint8Array(entries.length + footerBytes);
  bytes.set(entries);
  bytes.set(encodeFooter(kind, { ...segment, ...stored, hasTransactions: false }, crc32c), entries.length);
  return bytes;
}

export function encodeFooter(kind: IndexKind, segment: IndexFooter, crc32c: Crc): Uint8Array {
  const footer = new Uint8Array(footerBytes);
  writeInt32(footer, 0, magic);
  writeInt16(footer, 4, kind === "index" && segment.hasTransactions ? versionWithTransactions : version);
  writeInt16(footer, 6, kinds[kind].number);
  writeInt64(footer, 8, segment.baseOffset);
  writeInt64(footer, 16, segment.end);
  writeInt64(footer, 24, segment.segmentBytes);
  writeInt64(footer, 32, segment.firstTimestamp);
  writeInt64(footer, 40, segment.maxTimestamp);
  writeInt32(footer, 48, segment.entriesCrc | 0);
  writeInt32(footer, 52, segment.entryBytes);
  writeInt32(footer, 56, crc32c(footer.subarray(0, 56)) | 0);
  return footer;
}

/**
 * `bytes` are the tail of a file that is `fileBytes` long. Returns null if the footer is damaged or has
 * another version.
 */
export function parseFooter(
  kind: IndexKind,
  bytes: Uint8Array,
  fileBytes: number,
  crc32c: Crc,
): IndexFooter | null {
  if (bytes.length !== footerBytes || readInt32(bytes, 0) !== magic) return null;
  const found = readInt16(bytes, 4);
  const hasTransactions = kind === "index" && found === versionWithTransactions;
  if (found !== version && !hasTransactions) return null;
  if (readInt16(bytes, 6) !== kinds[kind].number) return null;
  if (readInt32(bytes, 56) >>> 0 !== crc32c(bytes.subarray(0, 56))) return null;
  const entryBytes = readInt32(bytes, 52) >>> 0;
  if (entryBytes + footerBytes !== fileBytes || entryBytes % kinds[kind].entryBytes !== 0) return null;
  return {
    baseOffset: readInt64(bytes, 8),
    end: readInt64(bytes, 16),
    segmentBytes: readInt64(bytes, 24),
    firstTimestamp: readInt64(bytes, 32),
    maxTimestamp: readInt64(bytes, 40),
    hasTransactions,
    entriesCrc: readInt32(bytes, 48) >>> 0,
    entryBytes,
  };
}

export interface IndexAccess {
  disk: Disk;
  codecs: Codecs;
}

// ---- Writing ----

/**
 * `stem` is the segment's path without its extension. Returns the file open, to be synced, unless the index
 * is empty. Null on a full disk.
 */
export function writeTransactionIndex(
  { disk, codecs }: IndexAccess,
  stem: string,
  segment: SegmentBounds,
  { abortedFrom, openFrom, bytes }: TransactionIndex,
): DiskFile[] | null {
  if (bytes.length === 0) {
    // An earlier release may have left one, which it did not keep up to date.
    removeIndexFiles(disk, stem, ["txnindex"]);
    return [];
  }
  const about = { ...segment, firstTimestamp: finite(abortedFrom), maxTimestamp: finite(openFrom) };
  const content = indexFileBytes("txnindex", bytes, about, (part) => codecs.crc32c(part));
  const file = writeNewFile(disk, `${stem}.txnindex`, content);
  return file && [file];
}

export function removeIndexFiles(disk: Disk, stem: string, removed: readonly IndexKind[] = indexKinds): void {
  for (const kind of removed) {
    const path = `${stem}.${kind}`;
    if (disk.exists(path)) disk.remove(path);
  }
}

function finite(offset: number): number {
  return Number.isFinite(offset) ? offset : -1;
}

function orInfinity(offset: number): number {
  return offset < 0 ? Number.POSITIVE_INFINITY : offset;
}

// ---- Reading ----

/** What the index files say about a segment. */
export interface IndexedSegment extends SegmentBounds {
  readonly offsets: StoredEntries;
  readonly times: StoredEntries;
  readonly transactions: TransactionBounds;
}

/** Null when one of the files is missing or damaged, or they do not cover the same bytes. */
export function readIndexFooters(access: IndexAccess, stem: string): IndexedSegment | null {
  const offsets = readIndexFile(access, stem, "index", false);
  const times = readIndexFile(access, stem, "timeindex", false);
  if (offsets === null || times === null || !coverTheSame(offsets.footer, times.footer)) return null;
  const indexed = { ...offsets.footer, offsets: offsets.footer, times: times.footer };
  if (!offsets.footer.hasTransactions) {
    // An earlier release has written to this segment, so it may contain other transactions.
    if (access.disk.exists(`${stem}.txnindex`)) return null;
    return { ...indexed, transactions: noTransactions };
  }
  const found = readIndexFile(access, stem, "txnindex", false)?.footer;
  if (found === undefined || !coverTheSame(offsets.footer, found)) return null;
  const abortedFrom = orInfinity(found.firstTimestamp);
  const openFrom = orInfinity(found.maxTimestamp);
  return { ...indexed, transactions: { abortedFrom, openFrom, byteLength: found.entryBytes } };
}

interface SegmentRange {
  readonly baseOffset: number;
  readonly end: number;
  readonly size: number;
}

/** Returns a description of the problem if the file cannot be used. */
export function readTransactionIndex(
  access: IndexAccess,
  stem: string,
  segment: SegmentRange,
): TransactionIndex | string {
  const found = readIndexFile(access, stem, "txnindex", true);
  const index = found === null ? null : TransactionIndex.of(found.entries);
  if (found === null || index === null) return "the transaction index is missing or damaged";
  return findRangeProblem(found.footer, segment) ?? index;
}

function findRangeProblem({ baseOffset, end, segmentBytes }: IndexFooter, segment: SegmentRange) {
  const isSame = baseOffset === segment.baseOffset && end === segment.end && segmentBytes === segment.size;
  return isSame ? null : `the index covers offsets [${baseOffset}, ${end}) in ${segmentBytes} bytes`;
}

function readIndexFile(
  { disk, codecs }: IndexAccess,
  stem: string,
  kind: IndexKind,
  withEntries: boolean,
): { footer: IndexFooter; entries: Uint8Array } | null {
  const path = `${stem}.${kind}`;
  if (!disk.exists(path)) return null;
  const file = disk.open(path, { create: false });
  try {
    const size = file.size();
    if (size < footerBytes) return null;
    const bytes = new Uint8Array(footerBytes);
    if (file.readAt(bytes, size - footerBytes) < footerBytes) return null;
    const footer = parseFooter(kind, bytes, size, (part) => codecs.crc32c(part));
    if (footer === null || !withEntries) return footer && { footer, entries: new Uint8Array(0) };
    const entries = new Uint8Array(footer.entryBytes);
    if (file.readAt(entries, 0) < entries.length || codecs.crc32c(entries) !== footer.entriesCrc) return null;
    return { footer, entries };
  } finally {
    file.close();
  }
}

function coverTheSame(one: SegmentBounds, other: SegmentBounds): boolean {
  return (
    one.baseOffset === other.baseOffset && one.end === other.end && one.segmentBytes === other.segmentBytes
  );
}
