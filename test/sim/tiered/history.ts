// test: what a reader must get from a list of batches, worked out without the brokers' indexes.
import { realCodecs } from "../../../base/real/codecs.ts";
import { readTransactionMarker } from "../../../proto/batch/control.ts";
import { batch } from "../../../proto/batch/header.ts";
import { type ReadRecord, readRecords } from "../../../proto/batch/read.ts";
import { indexOf } from "../disk-log.ts";

export interface KeptBatch {
  readonly base: number;
  readonly end: number;
  readonly bytes?: Uint8Array;
}

const decoded = new WeakMap<KeptBatch, ReadRecord[]>();

function recordsOf(one: KeptBatch): ReadRecord[] {
  if (!decoded.has(one)) decoded.set(one, readRecords(one.bytes!, 0, realCodecs));
  return decoded.get(one)!;
}

/** The first record from `offset` on that a consumer returns; null if there is none yet. */
export function nextVisible(
  batches: readonly KeptBatch[],
  offset: number,
  isolation: "readCommitted" | "readUncommitted",
): ReadRecord | null {
  for (let at = indexOf(batches, offset); at < batches.length; at++) {
    const bytes = batches[at]!.bytes!;
    if (batch.isControl(bytes, 0)) continue;
    if (isolation === "readCommitted" && batch.isTransactional(bytes, 0)) {
      const marker = markerAfter(batches, at);
      if (marker === null) return null;
      if (!marker.isCommit) continue;
    }
    return recordsOf(batches[at]!).find((record) => record.offset >= offset)!;
  }
  return null;
}

function markerAfter(batches: readonly KeptBatch[], first: number): { isCommit: boolean } | null {
  const producerId = batch.producerId(batches[first]!.bytes!, 0);
  for (let at = first + 1; at < batches.length; at++) {
    const bytes = batches[at]!.bytes!;
    if (batch.isControl(bytes, 0) && batch.producerId(bytes, 0) === producerId)
      return readTransactionMarker(bytes, 0);
  }
  return null;
}

/** All records from `offset` on, including markers and aborted ones. */
export function* recordsFrom(batches: readonly KeptBatch[], offset: number): Generator<ReadRecord> {
  for (let at = indexOf(batches, offset); at < batches.length; at++)
    for (const record of recordsOf(batches[at]!)) if (record.offset >= offset) yield record;
}

/** The batches at the beginning of an object, up to the offset `end`. */
export function batchesIn(object: Uint8Array, end: number): KeptBatch[] {
  const batches: KeptBatch[] = [];
  for (let at = 0; (batches.at(-1)?.end ?? -1) < end; at += batch.byteLength(object, at)) {
    if (batch.magic(object, at) !== 2) break;
    const bytes = object.subarray(at, at + batch.byteLength(object, at));
    batches.push({ base: batch.baseOffset(object, at), end: batch.nextOffset(object, at), bytes });
  }
  return batches;
}
