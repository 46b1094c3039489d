// core: finds the batches in a byte string by their lengths, and checks or recomputes their checksums. It
// does not read their records.
import type { Codecs } from "../../base/ports/codecs.ts";
import { ProtocolError } from "../errors.ts";
import { batch, batchHeaderBytes, batchOverheadBytes, crcCoversFrom } from "./header.ts";

export interface BatchBounds {
  readonly at: number;
  /** With the header. */
  readonly byteLength: number;
}

/** Size of the batch at `at`, or 0 when it is cut off. Throws ProtocolError when its length is impossible. */
export function wholeBatchBytes(bytes: Uint8Array, at: number): number {
  if (bytes.length - at < batchOverheadBytes) return 0;
  const byteLength = batch.byteLength(bytes, at);
  if (byteLength < batchHeaderBytes) {
    throw new ProtocolError(
      `a batch of ${byteLength} bytes at ${at}; at least ${batchHeaderBytes} are needed`,
    );
  }
  return byteLength <= bytes.length - at ? byteLength : 0;
}

/** The whole batches in order; one that is cut off at the end is left out. */
export function* walkBatches(bytes: Uint8Array, from = 0): Generator<BatchBounds, void, undefined> {
  let at = from;
  for (;;) {
    const byteLength = wholeBatchBytes(bytes, at);
    if (byteLength === 0) return;
    yield { at, byteLength };
    at += byteLength;
  }
}

/** The index after the last whole batch. */
export function wholeBatchesEnd(bytes: Uint8Array, from = 0): number {
  let at = from;
  for (;;) {
    const byteLength = wholeBatchBytes(bytes, at);
    if (byteLength === 0) return at;
    at += byteLength;
  }
}

/** Whether the checksum of the whole batch at `at` is right. */
export function verifyCrc(bytes: Uint8Array, at: number, codecs: Codecs): boolean {
  const covered = bytes.subarray(at + crcCoversFrom, at + batch.byteLength(bytes, at));
  return codecs.crc32c(covered) === batch.crc(bytes, at);
}

/** Computes the checksum again, after a change of the attributes or the largest timestamp. */
export function renewCrc(bytes: Uint8Array, at: number, codecs: Codecs): void {
  const covered = bytes.subarray(at + crcCoversFrom, at + batch.byteLength(bytes, at));
  batch.setCrc(bytes, at, codecs.crc32c(covered));
}
