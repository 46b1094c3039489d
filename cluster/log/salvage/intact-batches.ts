// shell: finds the batches with a valid checksum in a segment file, whatever lies between them.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";
import { batch, batchHeaderBytes, crcCoversFrom } from "../../../proto/batch/header.ts";
import type { IntactBatch } from "./repair-plan.ts";

const windowBytes = 1024 * 1024;
/** A longer length field is damaged: no request can carry such a batch. */
const batchBytesMax = 2 ** 28;

/** Reads a file through a window. Returned bytes stay valid. */
export class FileWindow {
  readonly size: number;
  readonly #file: DiskFile;
  #position = 0;
  #bytes: Uint8Array = new Uint8Array(0);

  constructor(file: DiskFile) {
    this.#file = file;
    this.size = file.size();
  }

  /** Shorter than `length` at the end of the file. */
  read(position: number, length: number): Uint8Array {
    const end = Math.min(position + length, this.size);
    if (position < this.#position || end > this.#position + this.#bytes.length) {
      const bytes = new Uint8Array(
        Math.min(Math.max(length, windowBytes), Math.max(0, this.size - position)),
      );
      this.#bytes = bytes.subarray(0, this.#file.readAt(bytes, position));
      this.#position = position;
    }
    return this.#bytes.subarray(position - this.#position, end - this.#position);
  }
}

/** Yields null after about a megabyte of work without a batch, so that the caller can pause. */
export function* intactBatches(
  file: FileWindow,
  codecs: Codecs,
  offsets: { readonly from: number; readonly to: number },
): Generator<IntactBatch | null> {
  const intactAt = (position: number): Uint8Array | null => {
    const header = file.read(position, batchHeaderBytes);
    if (header.length < batchHeaderBytes || batch.magic(header, 0) !== 2) return null;
    const length = batch.byteLength(header, 0);
    if (length < batchHeaderBytes || length > Math.min(batchBytesMax, file.size - position)) return null;
    const bytes = file.read(position, length);
    return codecs.crc32c(bytes.subarray(crcCoversFrom)) === batch.crc(bytes, 0) ? bytes : null;
  };
  let position = 0;
  while (position < file.size) {
    const bytes = intactAt(position);
    if (bytes !== null) {
      yield { position, bytes };
      position += bytes.length;
      continue;
    }
    // The length field comes first, because a search could find a batch inside the value of a record.
    const header = file.read(position, batchHeaderBytes);
    const next = header.length < batchHeaderBytes ? position : position + batch.byteLength(header, 0);
    const isLengthRight = next === file.size || (next > position && intactAt(next) !== null);
    position = isLengthRight ? next : yield* search(file, position + 1, offsets, intactAt);
  }
}

/** Returns the position of the next intact batch, or the size of the file. */
function* search(
  file: FileWindow,
  start: number,
  offsets: { readonly from: number; readonly to: number },
  intactAt: (position: number) => Uint8Array | null,
): Generator<null, number> {
  for (let position = start; position < file.size; position += windowBytes) {
    const bytes = file.read(position, windowBytes + batchHeaderBytes);
    for (let at = 0; at < windowBytes && at + batchHeaderBytes <= bytes.length; at++) {
      if (batch.magic(bytes, at) !== 2) continue;
      const baseOffset = batch.baseOffset(bytes, at);
      if (baseOffset < offsets.from || baseOffset >= offsets.to) continue;
      const count = batch.recordCount(bytes, at);
      if (count < 0 || count > batch.lastOffsetDelta(bytes, at) + 1) continue;
      if (intactAt(position + at) !== null) return position + at;
    }
    yield null;
  }
  return file.size;
}
