// core: recognizes a batch in another cluster, where its leader epoch and producer id differ, and compaction
// may have removed some of its records.
import type { Codecs } from "../../base/ports/codecs.ts";
import { originalId } from "../producer-ids.ts";
import { batch, batchHeaderBytes } from "./header.ts";

/** The header of the whole batch at `at`, with a checksum of the records alone. */
export function fingerprintOf(bytes: Uint8Array, at: number, codecs: Codecs): Uint8Array {
  const header = Uint8Array.from(bytes.subarray(at, at + batchHeaderBytes));
  const records = bytes.subarray(at + batchHeaderBytes, at + batch.byteLength(bytes, at));
  batch.setCrc(header, 0, codecs.crc32c(records));
  return header;
}

/** True if compaction has not rewritten the batch. */
export function isIntact(bytes: Uint8Array, at: number): boolean {
  const isComplete = batch.recordCount(bytes, at) === batch.lastOffsetDelta(bytes, at) + 1;
  return isComplete && !batch.hasDeleteHorizon(bytes, at);
}

/** Takes two fingerprints. */
export function maybeSameBatch(one: Uint8Array, other: Uint8Array): boolean {
  const agree = (read: (bytes: Uint8Array, at: number) => number): boolean => read(one, 0) === read(other, 0);
  const producer = (bytes: Uint8Array): number => originalId(batch.producerId(bytes, 0));
  const lasting = [batch.baseOffset, batch.lastOffset, producer, batch.producerEpoch, batch.baseSequence];
  const content = isIntact(one, 0) && isIntact(other, 0) ? [batch.crc, batch.maxTimestamp] : [];
  return [...lasting, ...content].every(agree);
}
