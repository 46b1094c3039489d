// shell: places within a segment from which recovery can read on after a crash. Without them it would have to
// read the whole active segment, only to rebuild its indexes.
//
// `OFFSET.resume` lies beside the producer snapshot of the same offset, and is deleted with it. It has a
// CRC-32C and then a `ResumePoint` as JSON.
//
// Invariants: a point is written only once the segment's own file is on stable storage up to there. It is
// used only at or below the recovery point, if the segment has the very batch that it follows, and if the
// index files match their checksums. So a stale, damaged or missing point only makes recovery read more.
import type { DiskFile } from "../../base/ports/disk.ts";
import { batch, batchHeaderBytes } from "../../proto/batch/header.ts";
import { readWholeFile, writeNewFile } from "./durability/atomic-file.ts";
import { paddedOffset, resumeSuffix } from "./file-names.ts";
import { OpenTransactions } from "./open-transactions.ts";
import type { IndexAccess } from "./segments/index-files.ts";
import type { Segment } from "./segments/segment.ts";
import type { StoredIndexState } from "./segments/stored-index.ts";
import { TransactionIndex } from "./segments/transaction-index.ts";

const version = 1;

export interface ResumePoint {
  readonly version: number;
  readonly end: number;
  readonly size: number;
  readonly firstTimestamp: number;
  /** The position of the last batch, and its header in base64. */
  readonly batchPosition: number;
  readonly header: string;
  readonly index: StoredIndexState;
  /** The transaction index in base64, with the transactions that are open here. */
  readonly transactions: string;
}

/** Reading less than this again costs less than writing a point. */
export function resumeBytesMin(segmentBytes: number): number {
  return Math.min(256 * 1024, segmentBytes / 4);
}

/** The present end of a segment, with the open files that must be synced first. Null on a full disk. */
export function takeResumePoint(
  segment: Segment,
  open: OpenTransactions,
): { point: ResumePoint; files: DiskFile[] } | null {
  const { end, size, firstTimestamp, index } = segment;
  const batchPosition = segment.positionOf(end - 1);
  const header = base64Of(segment.read(batchPosition, batchHeaderBytes));
  const copy = TransactionIndex.of(segment.transactions!.bytes.slice())!;
  copy.seal(open);
  const files = index.flush();
  const place = { version, end, size, firstTimestamp, batchPosition, header };
  return files && { files, point: { ...place, index: index.state, transactions: base64Of(copy.bytes) } };
}

/** Returns the file, which is not synced yet, or null if the disk is full. */
export function writeResumePoint(
  { disk, codecs }: IndexAccess,
  folder: string,
  point: ResumePoint,
): DiskFile | null {
  const bytes = Buffer.from(`....${JSON.stringify(point)}`);
  bytes.writeUInt32BE(codecs.crc32c(bytes.subarray(4)));
  return writeNewFile(disk, `${folder}/${paddedOffset(point.end)}${resumeSuffix}`, bytes);
}

/**
 * Moves an unread segment to its last usable point that ends at or below `endMax`. Returns the leader epoch
 * and the open transactions there, or null if there is no such point.
 */
export function resumeSegment(
  access: IndexAccess & { readonly folder: string },
  segment: Segment,
  endMax: number,
): { epoch: number; open: OpenTransactions } | null {
  if (endMax <= segment.baseOffset) return null;
  for (const name of access.disk.list(access.folder).reverse()) {
    const end = Number.parseInt(name, 10);
    if (!name.endsWith(resumeSuffix) || end > endMax || end <= segment.baseOffset) continue;
    const point = readResumePoint(access, `${access.folder}/${name}`);
    if (point?.end !== end || point.size > segment.file.size()) continue;
    const header = segment.read(point.batchPosition, batchHeaderBytes);
    const transactions = TransactionIndex.of(new Uint8Array(Buffer.from(point.transactions, "base64")));
    if (base64Of(header) !== point.header || !transactions || !segment.index.resume(point.index)) continue;
    segment.resume(point, transactions);
    return { epoch: batch.leaderEpoch(header, 0), open: new OpenTransactions(transactions.open()) };
  }
  return null;
}

function readResumePoint({ disk, codecs }: IndexAccess, path: string): ResumePoint | null {
  const bytes = Buffer.from(readWholeFile(disk, path) ?? []);
  if (bytes.length <= 4 || bytes.readUInt32BE() !== codecs.crc32c(bytes.subarray(4))) return null;
  const point: ResumePoint = JSON.parse(bytes.toString("utf8", 4));
  return point.version === version ? point : null;
}

function base64Of(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
