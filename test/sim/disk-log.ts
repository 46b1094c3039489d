// test: one replica's log as it is on a simulated disk, read without the product's code: its batches, their
// positions, and which of them would survive a power cut now. It reads only what is new, unless bytes that
// it has read have changed.
import type { VirtualDisk } from "../../base/virtual/disk.ts";
import type { FileContent } from "../../base/virtual/file-content.ts";
import type { FileHere } from "../../base/virtual/name-tree.ts";
import { batch, batchHeaderBytes } from "../../proto/batch/header.ts";

export interface DiskBatch {
  readonly base: number;
  readonly end: number;
  readonly crc: number;
  readonly epoch: number;
  readonly file: SegmentFile;
  readonly position: number;
  readonly endPosition: number;
}

interface SegmentFile {
  readonly name: string;
  readonly content: FileContent;
  rewrites: number;
  /** Size of the file when it was last read. */
  length: number;
  parsed: number;
  batches: DiskBatch[];
  /** The offset after its last batch; without batches, the base offset in its name. */
  end: number;
}

export class DiskLog {
  readonly #disk: VirtualDisk;
  readonly #folder: string;
  #files: readonly FileHere[] = [];
  #segments: SegmentFile[] = [];
  /** Rises when batches that were read before may have changed or disappeared. */
  generation = 0;

  constructor(disk: VirtualDisk, folder: string) {
    this.#disk = disk;
    this.#folder = folder;
  }

  /** Reads what is new on the disk. */
  refresh(): void {
    const files = this.#disk.filesIn(this.#folder);
    if (files !== this.#files) this.#list(files);
    for (const segment of this.#segments) {
      const { rewrites, current } = segment.content;
      if (segment.rewrites !== rewrites) {
        segment.rewrites = rewrites;
        segment.parsed = 0;
        segment.batches = [];
        segment.end = baseOf(segment);
        this.generation++;
      } else if (segment.length === current.length) continue;
      segment.length = current.length;
      parse(segment);
    }
  }

  #list(files: readonly FileHere[]): void {
    this.#files = files;
    const known = new Map(this.#segments.map((one) => [one.content, one]));
    this.#segments = [];
    for (const { name, file } of files) {
      if (!name.endsWith(".log")) continue;
      this.#segments.push(known.get(file) ?? unread({ name, file }));
      known.delete(file);
    }
    if (known.size > 0) this.generation++;
  }

  /** The log start offset. An empty log starts at the base offset of its only segment. */
  get start(): number {
    const first = this.#segments[0];
    return first === undefined ? 0 : (first.batches[0]?.base ?? baseOf(first));
  }

  /**
   * After a power cut some of the segments that retention was deleting may be back, with gaps between them.
   * When the log is opened, it starts after the last gap. A deleted segment has the new start in its name,
   * and the broker then either starts there or restores that segment.
   */
  get startAfterGaps(): number {
    let { start } = this;
    let next = start;
    for (const one of this.batches()) {
      if (one.base !== next) start = one.base;
      next = one.end;
    }
    const named = this.#files.map(({ name }) => Number(/\.log\.(\d+)\.deleted$/.exec(name)?.[1] ?? 0));
    // The last segment may be empty.
    return Math.max(this.end > next ? this.end : start, ...named);
  }

  get end(): number {
    return this.#segments.at(-1)?.end ?? 0;
  }

  /** Whole batches in order, beginning with the one that contains `from`. */
  *batches(from = 0): IterableIterator<DiskBatch> {
    for (const { batches, end } of this.#segments) {
      if (end <= from) continue;
      for (let at = indexOf(batches, from); at < batches.length; at++) yield batches[at]!;
    }
  }

  /** The batch that contains the offset. */
  find(offset: number): DiskBatch | null {
    for (const one of this.batches(offset)) return one.base <= offset ? one : null;
    return null;
  }

  /** The offset itself, or the start of the next batch if the offset lies in a gap. */
  afterGap(offset: number): number {
    for (const { base } of this.batches(offset)) return Math.max(base, offset);
    return offset;
  }

  /** The bytes of a batch in the page cache. */
  bytesOf(one: DiskBatch): Uint8Array {
    return one.file.content.current.view().subarray(one.position, one.endPosition);
  }

  /**
   * True if a batch with this offset would exist after a power cut now. It may differ from the one in the
   * page cache, because the rename that replaces old segments with a compacted one may not be on disk yet.
   */
  wouldSurviveCompacted(offset: number): boolean {
    return this.#segments.some(({ name }) => {
      const lasting = this.#disk.lastingBytes(`${this.#folder}/${name}`);
      return lasting !== null && covers(lasting, offset);
    });
  }

  /**
   * The segments that were deleted although the compacted one that replaces them does not have its name on
   * stable storage yet. A power cut could keep the deletion and undo the rename.
   */
  deletedTooEarly(): string[] {
    const { names } = this.#disk;
    return this.#segments.slice(0, -1).flatMap((segment) => {
      const replaced = names.findDurable(`${this.#folder}/${segment.name}`);
      if (replaced === null || replaced === segment.content) return [];
      const { durable, entries } = names.folder(this.#folder, "check");
      const isMerged = (name: string): boolean =>
        name.endsWith(".log") && name > segment.name && baseOf({ name }) < segment.end;
      return [...durable.keys()].filter((name) => isMerged(name) && !entries.has(name));
    });
  }

  /** True if the whole batch would survive a power cut now. */
  wouldSurvive(one: DiskBatch): boolean {
    const lasting = this.#disk.lastingBytes(`${this.#folder}/${one.file.name}`);
    const inFile = lasting?.subarray(one.position, one.endPosition);
    return (inFile !== undefined && Buffer.compare(this.bytesOf(one), inFile) === 0) || this.isJournaled(one);
  }

  /**
   * True if the directory's sync journal has the batch on stable storage. After a power cut, it may be only
   * there until the broker starts.
   */
  isJournaled({ base, epoch, crc }: { base: number; epoch: number; crc: number }): boolean {
    const directory = this.#folder.slice(0, this.#folder.lastIndexOf("/"));
    const wanted = Buffer.alloc(4);
    wanted.writeUInt32BE(crc);
    return [0, 1].some((number) => {
      const lasting = this.#disk.lastingBytes(`${directory}/sync-journal.${number}`);
      const bytes = lasting === null ? Buffer.alloc(0) : liveBlocks(lasting);
      for (let at = bytes.indexOf(wanted, crcPosition); at >= 0; at = bytes.indexOf(wanted, at + 1)) {
        const start = at - crcPosition;
        if (batch.baseOffset(bytes, start) === base && batch.leaderEpoch(bytes, start) === epoch) return true;
      }
      return false;
    });
  }
}

const crcPosition = 17;
const blockHeaderBytes = 21;

/** The blocks at the beginning of a journal file that have the same generation and salt. */
function liveBlocks(file: Uint8Array): Buffer {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length);
  let at = 0;
  while (at + blockHeaderBytes <= bytes.length) {
    const length = bytes.readUInt32BE(at + 4);
    const isSame = bytes.compare(bytes, 8, blockHeaderBytes, at + 8, at + blockHeaderBytes) === 0;
    if (!isSame || length < blockHeaderBytes || at + length > bytes.length) break;
    at += length;
  }
  return bytes.subarray(0, at);
}

/** Index of the batch that contains `offset`, or of the next one. */
export function indexOf(batches: readonly { end: number }[], offset: number): number {
  let low = 0;
  let high = batches.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (batches[middle]!.end <= offset) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Whether a whole batch in these bytes contains the offset. */
function covers(bytes: Uint8Array, offset: number): boolean {
  for (let at = 0; at + batchHeaderBytes <= bytes.length; ) {
    const next = at + batch.byteLength(bytes, at);
    if (batch.magic(bytes, at) !== 2 || next > bytes.length || next < at + batchHeaderBytes) return false;
    if (batch.baseOffset(bytes, at) <= offset && offset < batch.nextOffset(bytes, at)) return true;
    at = next;
  }
  return false;
}

function unread({ name, file }: FileHere): SegmentFile {
  const { rewrites } = file;
  return { name, content: file, rewrites, length: 0, parsed: 0, batches: [], end: baseOf({ name }) };
}

function baseOf({ name }: { name: string }): number {
  return Number.parseInt(name, 10);
}

function parse(segment: SegmentFile): void {
  const bytes = segment.content.current.view();
  while (segment.parsed + batchHeaderBytes <= bytes.length) {
    const at = segment.parsed;
    const endPosition = at + batch.byteLength(bytes, at);
    const base = batch.baseOffset(bytes, at);
    if (batch.magic(bytes, at) !== 2 || endPosition > bytes.length || endPosition < at + batchHeaderBytes)
      return;
    // A power cut tore this write, and the header has an old offset.
    if (base < segment.end) return;
    segment.end = batch.nextOffset(bytes, at);
    segment.batches.push({
      base,
      end: segment.end,
      crc: batch.crc(bytes, at),
      epoch: batch.leaderEpoch(bytes, at),
      file: segment,
      position: at,
      endPosition,
    });
    segment.parsed = endPosition;
  }
}
