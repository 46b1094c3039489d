// shell: the batches at the end of a log that are not durable yet, for the sync journal to copy.
//
// Invariants: everything before the durable point is on stable storage, in the log's own files or in the
// journal. The journal holds only appended batches. Any other change that must become durable (a new segment,
// a truncation, a new start) therefore resets the tail, and the next sync has to be one of the log's files.
import { DiskError } from "../../../base/disk-error.ts";
import { batch } from "../../../proto/batch/header.ts";
import type { Segment } from "../segments/segment.ts";
import { type EntryToWrite, labelOf, logOrigin, type SegmentPoint } from "./journal-format.ts";

/**
 * Writing more than this a second time costs more than the sync that it saves. It covers the five batches of
 * 16 KiB that a Java producer has in flight by default.
 */
export const journaledBytesMax: number = 96 * 1024;

/** The end of a log at the moment when a sync began. */
export interface TailPoint extends SegmentPoint {
  readonly resets: number;
}

export interface TailEntry extends EntryToWrite {
  readonly to: TailPoint;
}

export class LogTail {
  readonly name: string;
  readonly label: Uint8Array;
  /** Null if nothing was appended since the last reset. */
  #segment: Segment | null = null;
  #batchBytes = 0;
  #epoch = 0;
  #crc = 0;
  #durable: TailPoint | null = null;
  #resets = 0;

  constructor(log: { readonly name: string; readonly topicId: string }) {
    this.name = log.name;
    this.label = Buffer.from(labelOf(log));
  }

  /** The log is new. A replay can create it from nothing, so its first appends need no sync of its files. */
  beginAtOrigin(): void {
    this.#durable = { ...logOrigin, resets: this.#resets };
  }

  /** The batch at `at` of `batches` is now the last one of `segment`. */
  appended(segment: Segment, batches: Uint8Array, at: number): void {
    this.#segment = segment;
    this.#batchBytes = batch.byteLength(batches, at);
    this.#epoch = batch.leaderEpoch(batches, at);
    this.#crc = batch.crc(batches, at);
  }

  reset(): void {
    this.#segment = null;
    this.#durable = null;
    this.#resets++;
  }

  /** The present end. Null if nothing was appended since the last reset. */
  point(): TailPoint | null {
    if (this.#segment === null) return null;
    const { baseOffset, size: position, end } = this.#segment;
    const batchPosition = position - this.#batchBytes;
    const resets = this.#resets;
    return { baseOffset, position, batchPosition, end, epoch: this.#epoch, crc: this.#crc, resets };
  }

  /** A sync that began at `point` is complete. Returns false if the tail was reset meanwhile. */
  madeDurable(point: TailPoint): boolean {
    if (point.resets !== this.#resets) return false;
    if (this.#durable === null || point.position > this.#durable.position) this.#durable = point;
    return true;
  }

  /** True if the journal can make the whole log durable. */
  get fitsJournal(): boolean {
    const segment = this.#segment;
    if (segment === null || this.#durable === null) return false;
    // A write that waits in memory may still find the disk full.
    return segment.size - this.#durable.position <= journaledBytesMax && !segment.file.hasWaitingChanges;
  }

  /** Only while `fitsJournal`. The entry must be read in the same turn. */
  entry(): TailEntry {
    const segment = this.#segment!;
    const from = this.#durable!;
    const to = this.point()!;
    const read = (into: Uint8Array): void => {
      if (segment.readRecent(into, from.position) < into.length)
        throw new DiskError({ code: "EIO", path: segment.path, doing: "read the end of" });
    };
    return { label: this.label, from, to, length: to.position - from.position, read };
  }
}
