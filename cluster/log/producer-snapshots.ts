// shell: the snapshots of producer state beside the segments of a log, and the state made from them.
//
//   version i16 | CRC-32C of what follows u32 | count i32
//   for each producer: id i64 | epoch i16 | last seen i64 (unix ms) | count of batches i8
//     in version 3: coordinator epoch i32 | offset of the last marker i64
//       first offset of its open transaction i64, -1 if there is none
//       1 if a marker has raised the epoch, else 0 i8
//     for each of its batches: last sequence i32 | last offset i64 | offset delta i32 | timestamp i64
//   in version 3: count i32; for each transaction whose marker may not be committed: first offset i64
//     offset of the marker i64
//
// Kafka's format (version 1) has one batch for each producer. This one has all that are remembered, so that a
// client can retry any of them after a restart. A log without transactions gets version 2, which earlier
// releases can read.
import type { DiskFile } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import {
  readInt16,
  readInt32,
  readInt64,
  writeInt16,
  writeInt32,
  writeInt64,
} from "../../proto/batch/header.ts";
import type { FileDeletion } from "./directories/file-deletion.ts";
import { readWholeFile, writeNewFile } from "./durability/atomic-file.ts";
import { inheritedSuffix, paddedOffset, resumeSuffix } from "./file-names.ts";
import { type EndedRange, OpenTransactions, UnstableTransactions } from "./open-transactions.ts";
import {
  batchesRemembered,
  type ProducerEntry,
  ProducerState,
  sequences,
  type WrittenBatch,
} from "./producer-state.ts";
import { type Steps, stepBytes } from "./recovery.ts";
import type { Segment } from "./segments/segment.ts";

const version = 2;
const versionWithTransactions = 3;
const headBytes = 10;
const producerBytes = 19;
const producerTransactionBytes = 21;
const batchBytes = 24;
const endedBytes = 16;

type Crc = (bytes: Uint8Array) => number;

export function snapshotBytes({ entries, transactions }: ProducerState, crc32c: Crc): Uint8Array {
  const { open, ended } = transactions;
  const hasTransactions =
    ended.length > 0 || [...entries].some(([id, { markerOffset }]) => markerOffset >= 0 || open.has(id));
  const entryBytes = producerBytes + (hasTransactions ? producerTransactionBytes : 0);
  let length = headBytes + (hasTransactions ? 4 + ended.length * endedBytes : 0);
  for (const { batches } of entries.values()) length += entryBytes + batches.length * batchBytes;
  const bytes = new Uint8Array(length);
  writeInt16(bytes, 0, hasTransactions ? versionWithTransactions : version);
  writeInt32(bytes, 6, entries.size);
  let at = headBytes;
  for (const [id, entry] of entries) {
    writeInt64(bytes, at, id);
    writeInt16(bytes, at + 8, entry.epoch);
    writeInt64(bytes, at + 10, entry.lastSeenMs);
    bytes[at + 18] = entry.batches.length;
    if (hasTransactions) {
      writeInt32(bytes, at + 19, entry.coordinatorEpoch);
      writeInt64(bytes, at + 23, entry.markerOffset);
      writeInt64(bytes, at + 31, open.firstOffsetOf(id));
      bytes[at + 39] = entry.isEpochNew ? 1 : 0;
    }
    at += entryBytes;
    for (const one of entry.batches) {
      writeInt32(bytes, at, one.lastSequence);
      writeInt64(bytes, at + 4, one.lastOffset);
      writeInt32(bytes, at + 12, one.offsetDelta);
      writeInt64(bytes, at + 16, one.timestamp);
      at += batchBytes;
    }
  }
  if (hasTransactions) {
    writeInt32(bytes, at, ended.length);
    at += 4;
    for (const { firstOffset, markerOffset } of ended) {
      writeInt64(bytes, at, firstOffset);
      writeInt64(bytes, at + 8, markerOffset);
      at += endedBytes;
    }
  }
  writeInt32(bytes, 2, crc32c(bytes.subarray(6)) | 0);
  return bytes;
}

/** Null when the bytes are damaged or of another version. */
export function parseSnapshot(bytes: Uint8Array, nowMs: number, crc32c: Crc): ProducerState | null {
  const found = bytes.length < headBytes ? -1 : readInt16(bytes, 0);
  if (found !== version && found !== versionWithTransactions) return null;
  if (readInt32(bytes, 2) >>> 0 !== crc32c(bytes.subarray(6))) return null;
  const hasTransactions = found === versionWithTransactions;
  const entryBytes = producerBytes + (hasTransactions ? producerTransactionBytes : 0);
  const entries = new Map<number, ProducerEntry>();
  const open: [producerId: number, firstOffset: number][] = [];
  let at = headBytes;
  for (let left = readInt32(bytes, 6); left > 0; left--) {
    if (at + entryBytes > bytes.length) return null;
    const count = bytes[at + 18]!;
    const end = at + entryBytes + count * batchBytes;
    if (count > batchesRemembered || end > bytes.length) return null;
    const id = readInt64(bytes, at);
    const batches: WrittenBatch[] = [];
    for (let each = at + entryBytes; each < end; each += batchBytes) batches.push(readBatch(bytes, each));
    entries.set(id, {
      epoch: readInt16(bytes, at + 8),
      isEpochNew: hasTransactions && bytes[at + 39] === 1,
      coordinatorEpoch: hasTransactions ? readInt32(bytes, at + 19) : -1,
      markerOffset: hasTransactions ? readInt64(bytes, at + 23) : -1,
      batches,
      lastSeenMs: Math.min(nowMs, readInt64(bytes, at + 10)),
    });
    const firstOffset = hasTransactions ? readInt64(bytes, at + 31) : -1;
    if (firstOffset >= 0) open.push([id, firstOffset]);
    at = end;
  }
  if (!hasTransactions) return at === bytes.length ? new ProducerState(entries) : null;
  const ended = readEnded(bytes, at);
  if (ended === null) return null;
  return new ProducerState(entries, new UnstableTransactions(new OpenTransactions(open), ended));
}

function readBatch(bytes: Uint8Array, at: number): WrittenBatch {
  const lastSequence = readInt32(bytes, at);
  const offsetDelta = readInt32(bytes, at + 12);
  return {
    firstSequence: (lastSequence - offsetDelta + sequences) % sequences,
    lastSequence,
    lastOffset: readInt64(bytes, at + 4),
    offsetDelta,
    timestamp: readInt64(bytes, at + 16),
  };
}

/** Reads the last section of a snapshot. */
function readEnded(bytes: Uint8Array, from: number): EndedRange[] | null {
  if (from + 4 > bytes.length || from + 4 + readInt32(bytes, from) * endedBytes !== bytes.length) return null;
  const ended: EndedRange[] = [];
  for (let at = from + 4; at < bytes.length; at += endedBytes)
    ended.push({ firstOffset: readInt64(bytes, at), markerOffset: readInt64(bytes, at + 8) });
  return ended;
}

// ---- The files ----

/**
 * The newest snapshots are kept, plus one that survives when a crash invalidates those above the recovery
 * point, and the one at the start of the active segment.
 */
const snapshotsMax = 3;

/**
 * A truncation rereads all batches since the last producer snapshot in a single turn, so snapshots are also
 * taken within a segment: at least this many besides the one at its end, unless they would be less than
 * `snapshotBytesMin` apart.
 */
const snapshotsPerSegment = 16;
const snapshotBytesMin = 8 * 1024 * 1024;

export function snapshotIntervalBytes(segmentBytes: number): number {
  return Math.max(snapshotBytesMin, segmentBytes / snapshotsPerSegment);
}

export interface ProducersUpTo {
  readonly producers: ProducerState;
  end: number;
}

/** A snapshot, or its resume point. */
interface SnapshotFile {
  readonly offset: number;
  readonly isSnapshot: boolean;
}

/**
 * Files that hold the producer state up to an offset. If one is missing or damaged, more batches are read
 * instead.
 */
export class ProducerSnapshots {
  /** The size of the last snapshot that was written. */
  lastBytes = 0;
  readonly #env: Pick<Env, "clock" | "codecs" | "disk">;
  readonly #folder: string;
  readonly #deletion: FileDeletion;
  /** The files that the last `write` kept. Listing the folder gets slower with every segment. */
  #kept: SnapshotFile[] | null = null;

  constructor(env: Pick<Env, "clock" | "codecs" | "disk">, folder: string, deletion: FileDeletion) {
    this.#env = env;
    this.#folder = folder;
    this.#deletion = deletion;
  }

  /**
   * Returns the file, which is not synced yet, or null if the disk is full. `recoveryPoint` is the value on
   * stable storage.
   */
  write(producers: ProducerState, active: Segment, recoveryPoint: number): DiskFile | null {
    const { disk, codecs } = this.#env;
    const bytes = snapshotBytes(producers, (part) => codecs.crc32c(part));
    const written = { offset: active.end, isSnapshot: true };
    const file = writeNewFile(disk, this.#pathOf(written), bytes);
    if (file === null) return null;
    this.lastBytes = bytes.length;
    const files = this.#kept ?? this.#files();
    if (!files.some(({ offset, isSnapshot }) => isSnapshot && offset === active.end)) files.push(written);
    const offsets = files.filter(({ isSnapshot }) => isSnapshot).map((one) => one.offset);
    const kept = new Set([active.baseOffset, ...offsets.slice(-snapshotsMax)]);
    kept.add(offsets.findLast((one) => one <= recoveryPoint) ?? -1);
    for (const old of files) if (!kept.has(old.offset)) this.#deletion.deleteObsolete(this.#pathOf(old));
    this.#kept = files.filter(({ offset }) => kept.has(offset));
    return file;
  }

  /** That file holds committed state, so unlike a snapshot it is valid above the recovery point. */
  inheritedPath(offset: number): string {
    return `${this.#folder}/${paddedOffset(offset)}${inheritedSuffix}`;
  }

  /** The resume point at this offset is then deleted with its snapshot. */
  addResumePoint(offset: number): void {
    this.#kept?.push({ offset, isSnapshot: false });
  }

  remove(isRemoved: (offset: number) => boolean): void {
    this.#kept = null;
    for (const file of this.#files()) if (isRemoved(file.offset)) this.#env.disk.remove(this.#pathOf(file));
  }

  /** `choose` gets the offsets of the files in ascending order. */
  removeInherited(choose: (offsets: number[]) => number[]): void {
    const names = this.#env.disk.list(this.#folder).filter((name) => name.endsWith(inheritedSuffix));
    for (const offset of choose(names.sort().map((name) => Number(name.slice(0, 20)))))
      this.#env.disk.remove(this.inheritedPath(offset));
  }

  /** The newest intact snapshot up to `endMax`, or else the state of a log that begins at `start`. */
  newest(start: number, endMax: number): ProducersUpTo {
    for (const file of this.#files().reverse()) {
      const producers = file.isSnapshot && file.offset <= endMax ? this.#read(this.#pathOf(file)) : null;
      if (producers) return { producers, end: file.offset };
    }
    return { producers: this.#read(this.inheritedPath(start)) ?? new ProducerState(), end: start };
  }

  #read(path: string): ProducerState | null {
    const { disk, codecs, clock } = this.#env;
    const bytes = readWholeFile(disk, path);
    return bytes && parseSnapshot(bytes, clock.wallMs(), (part) => codecs.crc32c(part));
  }

  /**
   * Takes `known` or the newest snapshot, and adds every batch after it. Snapshots that end before the
   * segments are not used: they lack what came in between, so the next batch of a producer would seem to be
   * out of order.
   */
  *load(segments: readonly Segment[], known?: ProducersUpTo): Steps<ProducerState> {
    const { end } = segments.at(-1)!;
    const start = segments[0]!.baseOffset;
    const nowMs = this.#env.clock.wallMs();
    const isOutside = (offset: number): boolean => offset > end || offset < start;
    this.remove(isOutside);
    const { producers, end: from } = known && !isOutside(known.end) ? known : this.newest(start, end);
    for (const segment of segments) {
      if (segment.end <= from) continue;
      let stepPosition = segment.positionOf(from);
      for (const header of segment.headers(stepPosition)) {
        producers.append(header.bytes, header.at, nowMs, segment.markerAt(header));
        if (header.position - stepPosition < stepBytes) continue;
        stepPosition = header.position;
        yield null;
      }
    }
    return producers;
  }

  /** The snapshots and their resume points, by offset. */
  #files(): SnapshotFile[] {
    return this.#env.disk
      .list(this.#folder)
      .filter((name) => /^\d{20}\.(snapshot|resume)$/.test(name))
      .map((name) => ({ offset: Number(name.slice(0, 20)), isSnapshot: !name.endsWith(resumeSuffix) }));
  }

  #pathOf({ offset, isSnapshot }: SnapshotFile): string {
    return `${this.#folder}/${paddedOffset(offset)}${isSnapshot ? ".snapshot" : resumeSuffix}`;
  }
}
