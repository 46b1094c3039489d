// Batches with values cut from a text, so that they compress as well as the text; the size of a batch,
// and the number of records that fit into one; and the headers of the batches in a response.
import type { Codecs, CompressionName } from "../../../base/ports/codecs.ts";
import { buildBatch, recordBytes } from "../../../proto/batch/build.ts";
import { batch, batchHeaderBytes } from "../../../proto/batch/header.ts";

interface ContentShape {
  content: Uint8Array;
  records: number;
  valueBytes: number;
  codec: CompressionName;
}

/**
 * Makes as many different batches as requested. A single batch that is sent repeatedly would be cached
 * everywhere.
 */
export function contentBatches(
  { content, records, valueBytes, codec }: ContentShape,
  options: { count: number; codecs: Codecs; timestamp: number },
): Uint8Array[] {
  const { count, codecs, timestamp } = options;
  if (content.length === 0)
    throw new Error("the content is empty; --content needs a file of at least one byte");
  let at = 0;
  const nextValue = (): Uint8Array => {
    const value = new Uint8Array(valueBytes);
    for (let have = 0; have < valueBytes; ) {
      const piece = content.subarray(at, at + valueBytes - have);
      value.set(piece, have);
      have += piece.length;
      at = (at + piece.length) % content.length;
    }
    return value;
  };
  return Array.from({ length: count }, () => {
    const made = Array.from({ length: records }, () => ({ key: null, value: nextValue(), timestamp }));
    return buildBatch({ records: made, codecs, compression: codec });
  });
}

/** As many records as a producer with this `batch.size` puts into an uncompressed batch; at least one. */
export function recordsInBatch(batchBytes: number, valueBytes: number): number {
  const value = new Uint8Array(valueBytes);
  let bytes = batchHeaderBytes;
  let records = 0;
  for (;;) {
    bytes += recordBytes({ key: null, value, timestamp: 0 }, 0, records);
    if (bytes > batchBytes) return Math.max(1, records);
    records++;
  }
}

/** Size of an uncompressed batch, in bytes. */
export function batchBytesOf(records: number, valueBytes: number): number {
  const record = { key: null, value: new Uint8Array(valueBytes), timestamp: 0 };
  let bytes = batchHeaderBytes;
  for (let offset = 0; offset < records; offset++) bytes += recordBytes(record, 0, offset);
  return bytes;
}

/**
 * Calls `onBatch` for each complete batch. Returns the offset after the last one, or `position` if there is
 * none.
 */
export function eachBatchHead(
  records: Uint8Array,
  position: number,
  onBatch: (timestamp: number, bytes: number, records: number) => void,
): number {
  let next = position;
  for (let at = 0; at + batchHeaderBytes <= records.length; ) {
    const bytes = batch.byteLength(records, at);
    if (at + bytes > records.length) break;
    // A fetch from the middle of a batch returns the whole batch.
    if (batch.nextOffset(records, at) > position) {
      onBatch(batch.baseTimestamp(records, at), bytes, batch.recordCount(records, at));
      next = batch.nextOffset(records, at);
    }
    at += bytes;
  }
  return next;
}
