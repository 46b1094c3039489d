// core: checks of record batches: before an append, and when they are read from a segment.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { batch, batchHeaderBytes, crcCoversFrom } from "../../../proto/batch/header.ts";
import { verifyCrc, walkBatches, wholeBatchesEnd } from "../../../proto/batch/walk.ts";

/** A segment has no valid batch where one should begin. It must be neither served nor truncated. */
export class BrokenBatchError extends Error {
  readonly path: string;
  readonly position: number;
  readonly what: string;

  constructor(path: string, position: number, what: string) {
    super(`${path} is damaged at position ${position}: ${what}`);
    this.name = "BrokenBatchError";
    this.path = path;
    this.position = position;
    this.what = what;
  }
}

/** Sets the leader epoch of the batches, and their base offsets from `baseOffset` on, in place. */
export function stampBatches(
  batches: Uint8Array,
  { baseOffset, leaderEpoch }: { baseOffset: number; leaderEpoch: number },
): void {
  let next = baseOffset;
  for (let at = 0, end = wholeBatchesEnd(batches); at < end; at += batch.byteLength(batches, at)) {
    batch.setBaseOffset(batches, at, next);
    batch.setLeaderEpoch(batches, at, leaderEpoch);
    next = batch.nextOffset(batches, at);
  }
}

/**
 * Why a follower cannot append these batches of its leader; null when it can. Offsets may have gaps, which
 * compaction leaves. The caller must ensure that no batch was lost on the way: it would look like such a gap.
 */
export function findFollowerAppendProblem(
  batches: Uint8Array,
  log: { end: number; epoch: number; codecs: Codecs; isGapless: boolean },
): string | null {
  let next = log.end;
  let { epoch } = log;
  for (const { at, byteLength } of walkBatches(batches)) {
    const base = batch.baseOffset(batches, at);
    if (base < next || (log.isGapless && base > next)) return `a batch at offset ${base} instead of ${next}`;
    const leaderEpoch = batch.leaderEpoch(batches, at);
    if (leaderEpoch < epoch) return `a batch of epoch ${leaderEpoch} after ${epoch}`;
    const crc = log.codecs.crc32c(batches.subarray(at + crcCoversFrom, at + byteLength));
    if (crc !== batch.crc(batches, at)) return `a wrong CRC at offset ${base}`;
    next = batch.nextOffset(batches, at);
    epoch = leaderEpoch;
  }
  return null;
}

export const baseOffsetProblem = "its base offset is";

/**
 * Returns why the header at `at` cannot start a batch, or null if it can. `room` is the number of bytes left
 * in the segment, and `next` the smallest possible base offset.
 */
export function findHeaderProblem(
  bytes: Uint8Array,
  at: number,
  { room, next }: { room: number; next: number },
): string | null {
  if (room < batchHeaderBytes) return "the segment ends within a batch header";
  const length = batch.byteLength(bytes, at);
  if (batch.magic(bytes, at) !== 2 || length < batchHeaderBytes) return "there is no batch header";
  if (length > room) return "the segment ends within a batch";
  const base = batch.baseOffset(bytes, at);
  if (base < next) return `${baseOffsetProblem} ${base}, but must be at least ${next}`;
  if (batch.lastOffsetDelta(bytes, at) < 0) return `its last offset is ${batch.lastOffset(bytes, at)}`;
  return null;
}

/** The batches before the first one with a wrong CRC. */
export function batchesWithValidCrc(bytes: Uint8Array, codecs: Codecs): Uint8Array {
  for (const { at } of walkBatches(bytes)) if (!verifyCrc(bytes, at, codecs)) return bytes.subarray(0, at);
  return bytes;
}
