// shell: the segments of one log in order, and the operations that span several of them: reads, truncation,
// and lookups of aborted transactions and by time.
//
// Invariants: there is always one segment; each begins where the previous one ends.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { batch, batchHeaderBytes } from "../../../proto/batch/header.ts";
import { readTimestamps } from "../../../proto/batch/read.ts";
import { OpenTransactions } from "../open-transactions.ts";
import type { ReadRange, RetentionLimits, TimestampHit } from "../replica-log.ts";
import { expiredSegments, isTooOld } from "../retention.ts";
import type { Segment } from "./segment.ts";
import type { AbortedRange, TransactionIndex } from "./transaction-index.ts";

/** The last segment that begins at or before the offset. */
export function segmentHolding(segments: readonly Segment[], offset: number): Segment {
  return segments[numberHolding(segments, offset)]!;
}

/** The index in the list of the segment that holds the offset. */
export function numberHolding(segments: readonly Segment[], offset: number): number {
  let low = 0;
  let high = segments.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (segments[middle]!.baseOffset <= offset) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Batches of one segment, from the one that holds `from` on. */
export function readSegments(segments: readonly Segment[], range: ReadRange): Uint8Array {
  const segment = segmentHolding(segments, range.from);
  const bytes = segment.readBatches(segment.positionOf(range.from, range.ahead), range);
  if (range.skipsEmptyBatches !== true || bytes.length === 0 || batch.recordCount(bytes, 0) > 0) return bytes;
  const found = findBatchWithRecords(segments, range);
  return found === null ? bytes : found.segment.readBatches(found.position, range);
}

/** Searches from the batch that holds `from` on. Null when no batch with records begins below `upTo`. */
function findBatchWithRecords(
  segments: readonly Segment[],
  { from, upTo }: ReadRange,
): { segment: Segment; position: number } | null {
  for (const segment of segments.slice(numberHolding(segments, from))) {
    for (const { bytes, at, position } of segment.headers(segment.positionOf(from))) {
      if (batch.baseOffset(bytes, at) >= upTo) return null;
      if (batch.recordCount(bytes, at) > 0) return { segment, position };
    }
  }
  return null;
}

/**
 * Truncates to `offset`, or to the start of the batch that holds it. `remove` must delete a segment's files.
 * Returns the last remaining segment.
 */
export function truncateSegments(
  segments: Segment[],
  offset: number,
  remove: (segment: Segment) => void,
): Segment {
  // From the last to the first, so that a crash in between leaves no hole.
  while (segments.length > 1 && segments.at(-1)!.baseOffset >= offset) {
    remove(segments.pop()!);
    segments.at(-1)!.pin();
  }
  const segment = segments.at(-1)!;
  transactionsOf(segments, segments.length - 1);
  const position = segment.positionOf(offset);
  segment.truncate(position, segment.endBefore(position));
  return segment;
}

/** The size of the batches from the one that holds `offset` on. */
export function bytesFrom(segments: readonly Segment[], offset: number): number {
  const later = segments.slice(numberHolding(segments, offset));
  const skipped = later[0]!.baseOffset < offset ? later[0]!.positionOf(offset) : 0;
  return later.reduce((sum, { size }) => sum + size, -skipped);
}

interface RetainingLog {
  readonly segments: readonly Segment[];
  readonly folder: { reportRetention(segments: readonly Segment[], by: "time" | "size"): void };
  tryRoll(): boolean;
}

/** Implements the method of ReplicaLog. The result may lie below the log start offset. */
export function startAfterRetention(
  log: RetainingLog,
  limits: RetentionLimits,
  { upTo, nowMs, isStuck }: { upTo: number; nowMs: number; isStuck: boolean },
): number {
  const { byTime, bySize } = expiredSegments(log.segments, limits, { upTo, nowMs });
  const isAll = byTime + bySize === log.segments.length;
  // The active segment can be deleted only once there is another. On a full disk there is none, and it stays.
  const count = isAll && !log.tryRoll() ? byTime + bySize - 1 : byTime + bySize;
  log.folder.reportRetention(log.segments.slice(0, Math.min(byTime, count)), "time");
  log.folder.reportRetention(log.segments.slice(byTime, count), "size");
  const first = log.segments[count]!;
  return isStuck && first.end > upTo && isTooOld(first, limits, nowMs) ? upTo : first.baseOffset;
}

// ---- Aborted transactions ----
//
// A transaction is in the index of the segment that has its marker, and may have begun in an earlier one.

/** Finds the aborted transactions with offsets in [from, upTo). */
export function findAborted(
  segments: readonly Segment[],
  { from, upTo }: { from: number; upTo: number },
): AbortedRange[] {
  const found: AbortedRange[] = [];
  for (let number = numberHolding(segments, from); number < segments.length; number++) {
    const { transactionBounds, end } = segments[number]!;
    const { abortedFrom, openFrom } = transactionBounds;
    if (abortedFrom < upTo) transactionsOf(segments, number).find({ from, upTo }, found);
    // A transaction that ends in a later segment either began there or was open at the end of this one.
    if (Math.min(openFrom, end) >= upTo) break;
  }
  return found;
}

/** The index of one segment. If its file is damaged, it is rebuilt from the batches. */
export function transactionsOf(segments: readonly Segment[], number: number): TransactionIndex {
  let valid = number;
  while (valid >= 0 && segments[valid]!.transactions === null) valid--;
  if (valid < number) {
    const open = new OpenTransactions(segments[valid]?.transactions?.open());
    for (let next = valid + 1; next <= number; next++) segments[next]!.rebuildTransactions(open);
  }
  return segments[number]!.transactions!;
}

// ---- Lookups by time ----

/** The part of a log that is searched: offsets [start, upTo). */
export interface TimeRange {
  readonly segments: readonly Segment[];
  readonly start: number;
  readonly upTo: number;
  readonly codecs: Codecs;
}

/** First record with timestamp >= `timestamp`. The time indexes say in which segment it can be. */
export function findFirstSince(range: TimeRange, timestamp: number): TimestampHit | null {
  for (const segment of range.segments) {
    if (segment.maxTimestamp < timestamp) continue;
    for (const { position, bytes, at } of segment.headers(segment.index.floorOfTimestamp(timestamp))) {
      if (batch.baseOffset(bytes, at) >= range.upTo) return null;
      if (batch.maxTimestamp(bytes, at) < timestamp || batch.nextOffset(bytes, at) <= range.start) continue;
      const length = batch.byteLength(bytes, at);
      const hit = readHits(range, segment, position, length).find((one) => one.timestamp >= timestamp);
      if (hit !== undefined) return hit.offset < range.upTo ? hit : null;
    }
  }
  return null;
}

/**
 * The first of the records with the largest timestamp. The largest timestamp of a segment may belong to a
 * record that compaction has removed. So it is an upper bound, and the records are read.
 */
export function findLatest(range: TimeRange): TimestampHit | null {
  const { start, upTo } = range;
  const bounds = range.segments
    .filter((one) => one.end > start && one.baseOffset < upTo && !one.isEmpty)
    .map((segment) => ({ segment, timestamp: segment.maxTimestamp }))
    .sort((one, other) => other.timestamp - one.timestamp);
  let best: TimestampHit | null = null;
  for (const { segment, timestamp } of bounds) {
    const mayBeLater = best === null || timestamp > best.timestamp;
    const mayBeFirst = best !== null && timestamp === best.timestamp && segment.baseOffset < best.offset;
    if (!mayBeLater && !mayBeFirst) continue;
    // If the record of the index entry was compacted or is out of range, the whole segment is searched.
    const indexed = findLatestIn(range, segment, segment.index.floorOfTimestamp(timestamp));
    const hit: TimestampHit | null =
      indexed?.timestamp === timestamp ? indexed : findLatestIn(range, segment, 0);
    if (hit === null) continue;
    const isLater = best === null || hit.timestamp > best.timestamp;
    const isFirst = best !== null && hit.timestamp === best.timestamp && hit.offset < best.offset;
    if (isLater || isFirst) best = hit;
  }
  return best;
}

/** The first record with the largest timestamp in one segment, from `position` on. */
function findLatestIn(range: TimeRange, segment: Segment, position: number): TimestampHit | null {
  let best: TimestampHit | null = null;
  for (const header of segment.headers(position)) {
    const { bytes, at } = header;
    if (batch.baseOffset(bytes, at) >= range.upTo) break;
    if (batch.nextOffset(bytes, at) <= range.start) continue;
    if (best !== null && batch.maxTimestamp(bytes, at) <= best.timestamp) continue;
    const length = batch.byteLength(bytes, at);
    for (const hit of readHits(range, segment, header.position, length)) {
      if (hit.offset < range.upTo && (best === null || hit.timestamp > best.timestamp)) best = hit;
    }
  }
  return best;
}

/** The records of one batch that are not below the start. */
function* readHits(
  range: TimeRange,
  segment: Segment,
  position: number,
  length: number,
): Generator<TimestampHit> {
  const bytes = segment.read(position, length);
  if (bytes.length < batchHeaderBytes) return;
  const leaderEpoch = batch.leaderEpoch(bytes, 0);
  for (const { offset, timestamp } of readTimestamps(bytes, 0, range.codecs))
    if (offset >= range.start) yield { offset, timestamp, leaderEpoch };
}
