// shell: reads a sealed segment batch by batch, and writes a new one.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import { batch, batchHeaderBytes } from "../../../proto/batch/header.ts";
import { verifyCrc } from "../../../proto/batch/walk.ts";
import { findHeaderProblem } from "../segments/batch-check.ts";
import type { WrittenSegment } from "../segments/segment.ts";
import { SegmentIndex } from "../segments/segment-index.ts";
import type { SealedSegment } from "./cleaning-executor.ts";

/**
 * damaged: the bytes are not those that were written. unreadable: they are, but hold no valid records. disk:
 * a file could not be read or written. full: the disk is full. ended: the pass was aborted.
 */
type CleaningErrorKind = "damaged" | "unreadable" | "disk" | "full" | "ended";

/** Plain data, so that it can go from one thread to another. */
export interface CleaningErrorFields {
  readonly kind: CleaningErrorKind;
  readonly path: string;
  readonly position: number;
  readonly what: string;
}

/** The reason why a cleaner pass was abandoned. */
export class CleaningError extends Error {
  readonly fields: CleaningErrorFields;

  constructor(fields: CleaningErrorFields) {
    super(`${fields.path} at position ${fields.position}: ${fields.kind}: ${fields.what}`);
    this.name = "CleaningError";
    this.fields = fields;
  }
}

const windowBytes = 256 * 1024;

/** Reads a segment batch by batch, and checks the CRCs. */
export class SegmentReader {
  readonly #segment: SealedSegment;
  readonly #codecs: Codecs;
  readonly #file: DiskFile;
  #buffer = new Uint8Array(0);
  #window = new Uint8Array(0);
  #windowPosition = 0;
  #nextOffset: number;
  #nextPosition = 0;
  /** Position of the current batch in the file. */
  position = 0;
  /** The current batch begins at `at` of `bytes`. The next one may overwrite it. */
  bytes: Uint8Array = new Uint8Array(0);
  at = 0;

  constructor(segment: SealedSegment, { disk, codecs }: { disk: Disk; codecs: Codecs }) {
    this.#segment = segment;
    this.#codecs = codecs;
    this.#file = disk.open(segment.path, { create: false });
    this.#nextOffset = segment.baseOffset;
  }

  get path(): string {
    return this.#segment.path;
  }

  /** Advances to the next batch. Returns false if there is none. */
  next(): boolean {
    this.position = this.#nextPosition;
    const room = this.#segment.size - this.position;
    if (room <= 0) return false;
    this.#load(Math.min(room, batchHeaderBytes));
    const headerAt = this.position - this.#windowPosition;
    const problem = findHeaderProblem(this.#window, headerAt, { room, next: this.#nextOffset });
    if (problem !== null) throw this.#damaged(problem);
    const length = batch.byteLength(this.#window, headerAt);
    this.#load(length);
    this.bytes = this.#window;
    this.at = this.position - this.#windowPosition;
    if (!verifyCrc(this.bytes, this.at, this.#codecs)) throw this.#damaged("its CRC is wrong");
    this.#nextOffset = batch.nextOffset(this.bytes, this.at);
    this.#nextPosition = this.position + length;
    return true;
  }

  /** Brings `length` bytes from the current position on into the window. */
  #load(length: number): void {
    const at = this.position - this.#windowPosition;
    if (at >= 0 && at + length <= this.#window.length) return;
    const wanted = Math.min(Math.max(windowBytes, length), this.#segment.size - this.position);
    if (this.#buffer.length < wanted) this.#buffer = Buffer.allocUnsafeSlow(wanted);
    const window = this.#buffer.subarray(0, wanted);
    const have = this.#file.readAt(window, this.position);
    if (have < length) throw this.#damaged("the file ends there");
    this.#window = window.subarray(0, have);
    this.#windowPosition = this.position;
  }

  #damaged(what: string): CleaningError {
    return new CleaningError({ kind: "damaged", path: this.path, position: this.position, what });
  }

  close(): void {
    this.#file.close();
  }
}

const writeBytes = 1024 * 1024;
/** Syncing along the way leaves little work for the final sync. */
const syncBytes = 8 * 1024 * 1024;

/** Writes a segment batch by batch, and builds its indexes. */
export class SegmentWriter {
  readonly #file: DiskFile;
  readonly #index: SegmentIndex;
  /** Reused, because batches that waited in buffers of their own would outlive young collections. */
  #gathered = new Uint8Array(0);
  #gatheredBytes = 0;
  #writtenBytes = 0;
  #unsyncedBytes = 0;
  #end: number;
  #firstTimestamp = -1;

  constructor(options: { disk: Disk; path: string; baseOffset: number; indexIntervalBytes: number }) {
    const { disk, path, baseOffset, indexIntervalBytes: intervalBytes } = options;
    this.#file = disk.open(path, { create: true });
    this.#file.truncate(0);
    this.#index = new SegmentIndex({ baseOffset, intervalBytes });
    this.#end = baseOffset;
  }

  append(bytes: Uint8Array): void {
    const position = this.#writtenBytes + this.#gatheredBytes;
    if (position === 0) this.#firstTimestamp = batch.maxTimestamp(bytes, 0);
    this.#index.note(bytes, 0, position);
    this.#end = batch.nextOffset(bytes, 0);
    if (this.#gatheredBytes + bytes.length > this.#gathered.length) {
      const grown = Buffer.allocUnsafeSlow(2 * this.#gatheredBytes + bytes.length);
      grown.set(this.#gathered.subarray(0, this.#gatheredBytes));
      this.#gathered = grown;
    }
    this.#gathered.set(bytes, this.#gatheredBytes);
    this.#gatheredBytes += bytes.length;
  }

  /** True once enough batches are buffered for a write. */
  get isDue(): boolean {
    return this.#gatheredBytes >= writeBytes;
  }

  /** Returns how many bytes were written. */
  async flush(): Promise<number> {
    const bytes = this.#gatheredBytes;
    if (bytes === 0) return 0;
    this.#file.writeAt([this.#gathered.subarray(0, bytes)], this.#writtenBytes);
    this.#writtenBytes += bytes;
    this.#unsyncedBytes += bytes;
    this.#gatheredBytes = 0;
    if (this.#unsyncedBytes >= syncBytes) {
      this.#unsyncedBytes = 0;
      await this.#file.sync();
    }
    return bytes;
  }

  /** `transactions`: the entries of the transaction index. */
  async finish(transactions: Uint8Array): Promise<WrittenSegment> {
    await this.flush();
    await this.#file.sync();
    this.#index.seal();
    const { offsets, times, maxTimestamp } = this.#index;
    return {
      end: this.#end,
      size: this.#writtenBytes,
      firstTimestamp: this.#firstTimestamp,
      maxTimestamp,
      offsets: offsets.slice(),
      times: times.slice(),
      transactions,
    };
  }

  close(): void {
    this.#file.close();
  }
}
