// core: gives produced batches another compression. Only the length, the codec and the checksum change in the
// header. A batch that cannot be converted is left alone, so the leader accepts or refuses it as it was sent.
import type { Codecs, CompressionName } from "../../base/ports/codecs.ts";
import {
  batch,
  batchHeaderBytes,
  batchOverheadBytes,
  compressionNames,
  writeInt32,
} from "../../proto/batch/header.ts";
import { compressionOf } from "../../proto/batch/read.ts";
import { renewCrc, verifyCrc } from "../../proto/batch/walk.ts";

/** Bounds the time and memory that one batch can take. */
export const plainBytesMax = 16 * 1024 * 1024;
/** A slice ends with the batch that reaches this size. */
export const sliceBytes = 1024 * 1024;
const lengthAt = 8;
const compressionBits = 7;

export interface TopicCompression {
  readonly name: CompressionName;
  readonly level: number | undefined;
  /** max.message.bytes */
  readonly maxBytes: number;
}

export interface Recompression {
  readonly bytes: Uint8Array;
  readonly to: TopicCompression;
}

/** Null for a batch that stays as it is. */
export type Recompressed = (Uint8Array | null)[];

/** As in Kafka, a batch in the topic's codec keeps its level, and the limit applies to what was sent. */
export function needsRecompression(bytes: Uint8Array, to: TopicCompression, allowsZstd: boolean): boolean {
  if (bytes.length <= batchHeaderBytes || bytes.length > Math.min(to.maxBytes, plainBytesMax)) return false;
  if (batch.magic(bytes, 0) !== 2 || batch.byteLength(bytes, 0) !== bytes.length) return false;
  const from = compressionNames[batch.compression(bytes, 0)];
  return from !== to.name && (allowsZstd || (from !== "zstd" && to.name !== "zstd"));
}

/** Converts the first batches, at least one. Their decompressed size decides how many. */
export function recompressSlice(jobs: readonly Recompression[], codecs: Codecs): Recompressed {
  const results: Recompressed = [];
  let plainBytes = 0;
  for (const { bytes, to } of jobs) {
    const plain = intactRecords(bytes, codecs);
    results.push(plain && rebuilt(bytes, plain, to, codecs));
    plainBytes += plain?.length ?? plainBytesMax;
    if (plainBytes >= sliceBytes) break;
  }
  return results;
}

function intactRecords(bytes: Uint8Array, codecs: Codecs): Uint8Array | null {
  // A new checksum would hide the damage.
  if (!verifyCrc(bytes, 0, codecs)) return null;
  try {
    const from = compressionOf(bytes, 0);
    const stored = bytes.subarray(batchHeaderBytes);
    return from === "none" ? stored : codecs.decompress(from, stored, plainBytesMax, true);
  } catch {
    return null;
  }
}

function rebuilt(
  sent: Uint8Array,
  plain: Uint8Array,
  to: TopicCompression,
  codecs: Codecs,
): Uint8Array | null {
  const packed = to.name === "none" ? plain : codecs.compress(to.name, plain, to.level);
  if (batchHeaderBytes + packed.length > to.maxBytes) return null;
  const bytes = Buffer.concat([sent.subarray(0, batchHeaderBytes), packed]);
  writeInt32(bytes, lengthAt, bytes.length - batchOverheadBytes);
  batch.setAttributes(
    bytes,
    0,
    (batch.attributes(bytes, 0) & ~compressionBits) | compressionNames.indexOf(to.name),
  );
  renewCrc(bytes, 0, codecs);
  return bytes;
}
