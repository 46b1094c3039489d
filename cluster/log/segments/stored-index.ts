// shell: the offset and time index of a segment. Only the newest entries of the active segment are in memory.
// All others are searched in their files, so a broker's memory does not grow with the data that it stores.
//
//     file   [ 0 1 2 3 4 ]
//     tail           [ 4 5 6 ]    begins with a copy of the file's last entry, on which the next one depends
//
// A search cannot afford the checksum of a whole file. Instead, the two entries that it ends between must
// match the headers of the batches that they name. If they do not, the index is rebuilt from the segment.
import { isDiskFull } from "../../../base/disk-error.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";
import { batch, batchHeaderBytes, readInt32, readInt64 } from "../../../proto/batch/header.ts";
import { EntryFile, type EntryPair, noEntries, type SealedBounds } from "./entry-file.ts";
import {
  type IndexAccess,
  type IndexedSegment,
  removeIndexFiles,
  type StoredEntries,
} from "./index-files.ts";
import { offsetEntryBytes, SegmentIndex, timeEntryBytes } from "./segment-index.ts";

/** A full tail takes 5 KiB. */
const tailEntriesMax = 256;
const nothing = new Uint8Array(0);

export interface IndexOptions extends IndexAccess {
  indexIntervalBytes: number;
  /** An index file could not be used, and the index was rebuilt from the segment. */
  onIndexRebuilt(path: string, what: string): void;
}

interface IndexedBatches {
  readonly baseOffset: number;
  readonly path: string;
  read(position: number, length: number, into: Uint8Array): Uint8Array;
  positionOf(offset: number): number;
  headers(position: number): Iterable<{ bytes: Uint8Array; at: number; position: number }>;
}

/** What the files of a growing index hold. */
export interface StoredIndexState {
  readonly offsets: StoredEntries;
  readonly times: StoredEntries;
}

export class StoredIndex {
  readonly #options: IndexOptions;
  readonly #segment: IndexedBatches;
  readonly #stem: string;
  #offsets: EntryFile;
  #times: EntryFile;
  /** Null while the files have all entries and their footers. */
  #tail: SegmentIndex | null;
  /** What the footers say; null if there are none. */
  #sealed: SealedBounds | null = null;

  /** `stem` is the segment's path without its extension. */
  constructor(options: IndexOptions, segment: IndexedBatches, stem: string) {
    this.#options = options;
    this.#segment = segment;
    this.#stem = stem;
    this.#offsets = new EntryFile(options, stem, "index");
    this.#times = new EntryFile(options, stem, "timeindex");
    this.#tail = this.#indexOf(nothing, nothing);
  }

  // ---- Searching ----

  /** Position of the last entry at or before `offset`; 0 when there is none. */
  floor(offset: number): number {
    const recent = this.#tail?.floor(offset) ?? null;
    if (recent !== null) return recent;
    const pair = this.#searchOffset(offset);
    if (pair === null || !this.#areOffsetsRight(pair)) return this.#repair("offset").floor(offset) ?? 0;
    return positionIn(pair.last);
  }

  /** Like `floor`, but reads nothing of the segment, and may therefore be wrong. */
  guessFloor(offset: number): number {
    return this.#tail?.floor(offset) ?? positionIn(this.#searchOffset(offset)?.last ?? null);
  }

  /** A position at or before the first batch with a timestamp of at least `timestamp`. */
  floorOfTimestamp(timestamp: number): number {
    const offset = this.#tail?.offsetBefore(timestamp) ?? this.#storedOffsetBefore(timestamp);
    return offset === null ? 0 : this.floor(offset);
  }

  #storedOffsetBefore(timestamp: number): number | null {
    const pair = this.#times.search((bytes, at) => readInt64(bytes, at) < timestamp);
    if (pair === null || !this.#areTimesRight(pair)) return this.#repair("time").offsetBefore(timestamp);
    return pair.last && this.#offsetIn(pair.last, 8);
  }

  #searchOffset(offset: number): EntryPair | null {
    return this.#offsets.search((bytes, at) => this.#offsetIn(bytes, at) <= offset);
  }

  #areOffsetsRight({ last, next, isFirst }: EntryPair): boolean {
    // A page that a power cut has lost reads as copies of the first entry.
    if (last !== null && !isFirst && positionIn(last) === 0) return false;
    return [last, next].every(
      (entry) => entry === null || this.#headerAt(positionIn(entry), this.#offsetIn(entry, 0)) !== null,
    );
  }

  #areTimesRight({ last, next }: EntryPair): boolean {
    return [last, next].every((entry) => {
      if (entry === null) return true;
      const offset = this.#offsetIn(entry, 8);
      const header = this.#headerAt(this.#segment.positionOf(offset), offset);
      return header !== null && batch.maxTimestamp(header, 0) === readInt64(entry, 0);
    });
  }

  /** Null unless a batch with this base offset begins there. */
  #headerAt(position: number, offset: number): Uint8Array | null {
    const header = this.#segment.read(position, batchHeaderBytes, new Uint8Array(batchHeaderBytes));
    const isHeader = header.length === batchHeaderBytes && batch.magic(header, 0) === 2;
    return isHeader && batch.baseOffset(header, 0) === offset ? header : null;
  }

  #offsetIn(bytes: Uint8Array, at: number): number {
    return this.#segment.baseOffset + (readInt32(bytes, at) >>> 0);
  }

  // ---- Growing and shrinking ----

  /** Only for a segment that takes appends. */
  get tail(): SegmentIndex {
    return this.#tail!;
  }

  /** True if one more entry would make an index file larger than `bytesMax`. */
  isFull(bytesMax: number): boolean {
    const { offsetCount, timeCount } = this.tail;
    return (
      (Math.max(1, this.#offsets.count) + offsetCount) * offsetEntryBytes > bytesMax ||
      (Math.max(1, this.#times.count) + timeCount) * timeEntryBytes > bytesMax
    );
  }

  /** Moves a full tail to the files. A slow disk may block the thread, so it is written to less often. */
  spill(pace: { readonly isSlow: boolean }): void {
    const { offsetCount } = this.tail;
    if (offsetCount < tailEntriesMax || (offsetCount < 16 * tailEntriesMax && pace.isSlow)) return;
    closeAll(this.#store(null));
  }

  /** Writes all entries and the footers. Returns the files open, to be synced; null on a full disk. */
  seal(bounds: SealedBounds): DiskFile[] | null {
    return this.#store(bounds);
  }

  /** Like `seal`, but the index can still grow. Its `state` then covers every batch. */
  flush(): DiskFile[] | null {
    return this.#store(null);
  }

  get state(): StoredIndexState {
    return { offsets: this.#offsets.stored, times: this.#times.stored };
  }

  #store(sealed: SealedBounds | null): DiskFile[] | null {
    // The next tail knows the largest timestamp only from its entry.
    this.#tail?.seal();
    const { offsets = nothing, times = nothing } = this.#tail ?? {};
    const files: DiskFile[] = [];
    try {
      [this.#offsets, this.#times] = [
        this.#offsets.append(notStored(this.#offsets, offsets), sealed, files),
        this.#times.append(notStored(this.#times, times), sealed, files),
      ];
    } catch (error) {
      closeAll(files);
      if (!isDiskFull(error)) throw error;
      return null;
    }
    this.#sealed = sealed;
    this.#tail = sealed
      ? null
      : this.#indexOf(offsets.slice(-offsetEntryBytes), times.slice(-timeEntryBytes));
    return files;
  }

  /** Must be called before the segment is truncated to `end`. The tail can then be truncated too. */
  prepareTruncation(end: number): void {
    if (this.#offsets.count === 0 || this.#tail?.beginsBefore(end) !== true) this.removeFiles();
  }

  /** Moves all entries into the tail. */
  removeFiles(): void {
    this.#tail?.seal();
    const offsets = allEntries(this.#offsets, this.#tail?.offsets ?? nothing);
    const times = allEntries(this.#times, this.#tail?.times ?? nothing);
    if (offsets === null || times === null) this.#rebuild(offsets === null ? "offset" : "time");
    else this.useEntries(offsets, times);
    removeIndexFiles(this.#options.disk, this.#stem, ["index", "timeindex"]);
  }

  // ---- Opening ----

  useFooters({ offsets, times, transactions, ...bounds }: IndexedSegment): void {
    this.#use({ offsets, times }, null);
    this.#sealed = { ...bounds, hasTransactions: transactions.byteLength > 0 };
  }

  /** Takes ownership of all entries of the segment. */
  useEntries(offsets: Uint8Array, times: Uint8Array): void {
    this.#use({ offsets: noEntries, times: noEntries }, this.#indexOf(offsets, times));
  }

  /** Continues from an earlier `state`. Returns false, and changes nothing, if the files do not match it. */
  resume(state: StoredIndexState): boolean {
    const files = [this.#offsets.with(state.offsets), this.#times.with(state.times)];
    if (!files.every((file) => file.verify())) return false;
    const [offsets, times] = files.map((file) => file.search(() => true)?.last ?? nothing);
    this.#use(state, this.#indexOf(offsets!, times!));
    return true;
  }

  /**
   * Prepares a log's last segment for appends, which no footer may outlive. Returns open files that must be
   * synced. A small segment is spared that: its index moves into memory.
   */
  reopen(isSmall: boolean): DiskFile[] {
    if (!isSmall && (this.#tail !== null || this.resume(this.state))) {
      const files = this.flush();
      if (files !== null) return files;
    }
    this.removeFiles();
    return [];
  }

  /** Replaces damaged files. Returns the whole index, for the search that found the damage. */
  #repair(kind: "offset" | "time"): SegmentIndex {
    const sealed = this.#sealed;
    const index = this.#rebuild(kind);
    closeAll(this.#store(sealed));
    return index;
  }

  #rebuild(kind: "offset" | "time"): SegmentIndex {
    const index = this.#indexOf(nothing, nothing);
    for (const { bytes, at, position } of this.#segment.headers(0)) index.note(bytes, at, position);
    this.#options.onIndexRebuilt(this.#segment.path, `the ${kind} index is missing or damaged`);
    this.#use({ offsets: noEntries, times: noEntries }, index);
    return index;
  }

  #use({ offsets, times }: StoredIndexState, tail: SegmentIndex | null): void {
    this.#offsets = this.#offsets.with(offsets);
    this.#times = this.#times.with(times);
    this.#tail = tail;
    this.#sealed = null;
  }

  #indexOf(offsets: Uint8Array, times: Uint8Array): SegmentIndex {
    const { baseOffset } = this.#segment;
    return SegmentIndex.of({ baseOffset, intervalBytes: this.#options.indexIntervalBytes, offsets, times });
  }
}

function positionIn(entry: Uint8Array | null): number {
  return entry === null ? 0 : readInt32(entry, 4) >>> 0;
}

function notStored(file: EntryFile, tail: Uint8Array): Uint8Array {
  return file.count === 0 ? tail : tail.subarray(file.entrySize);
}

/** Null if the file is damaged. */
function allEntries(file: EntryFile, tail: Uint8Array): Uint8Array | null {
  const added = notStored(file, tail);
  const all = new Uint8Array(file.stored.entryBytes + added.length);
  all.set(added, file.stored.entryBytes);
  return file.verify(all) ? all : null;
}

function closeAll(files: readonly DiskFile[] | null): void {
  for (const file of files ?? []) file.close();
}
