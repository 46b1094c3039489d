// shell: finds out which segments and batches belong to a log when it is opened.
//
// What is read: after a clean shutdown, only index footers. After a crash, also every segment that does not
// end below the recovery point, and the last one, from its last resume point on (resume-points.ts). A segment
// whose index files do not fit is always read. Reading checks the CRC of every batch, and rebuilds the
// indexes.
//
// Torn tail or damage: a power cut keeps any subset of the unsynced pages, so valid batches can follow a
// broken one. Only the recovery point decides what a broken batch means:
//
//  - above it, it is the torn tail of a crash: the log is truncated there, and what is lost is counted;
//  - below it, or if the log ends before it, the log is damaged. It stays as it is, and is not served.
//
// The recovery point is the smaller of the durable end and the committed end. Below the durable end a power
// cut leaves no hole. Below the committed end (the high watermark, or Raft's commit index) a log is never
// truncated again, and that is needed, too: a truncation and the writes after it reach the disk in any order,
// so a log that was truncated below its recovery point could look damaged after a power cut. The recovery
// point is written with every checkpoint, each second and after each roll. Bytes that rot in the last second
// before a crash can therefore pass for a torn tail; the leader epochs make the replica fetch them again.
//
// Bytes above the recovery point may be in the page cache only, after a sync that failed in an earlier
// process: the kernel then considers them clean, and no later sync would write them. So recovery writes them
// again. Source: "Can Applications Recover from fsync Failures?", ATC 2020.
import { isDiskFull } from "../../base/disk-error.ts";
import type { DiskFile } from "../../base/ports/disk.ts";
import { batch, batchHeaderBytes, crcCoversFrom } from "../../proto/batch/header.ts";
import { baseOffsetsOf } from "./file-names.ts";
import { OpenTransactions } from "./open-transactions.ts";
import { resumeSegment } from "./resume-points.ts";
import { BrokenBatchError, baseOffsetProblem, findHeaderProblem } from "./segments/batch-check.ts";
import { Segment, type SegmentOptions } from "./segments/segment.ts";
import { transactionsOf } from "./segments/segment-list.ts";

/**
 * A long job, split into steps of a few milliseconds with an event loop turn after each. A step that yields a
 * file has written so much to it that it should be synced before the next step, or the kernel would block the
 * writer.
 */
export type Steps<Result> = Generator<DiskFile | null, Result>;

export const stepBytes = 4 * 1024 * 1024;
const unsyncedBytesMax = 32 * 1024 * 1024;

/** Runs all steps in this turn, without the syncs between them. */
export function runAllSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Bytes below the recovery point are not what was written. The log must be neither served nor truncated. */
export class LogDamagedError extends Error {
  readonly folder: string;
  readonly offset: number;
  readonly file: string;
  readonly position: number;
  readonly what: string;

  constructor(at: { folder: string; offset: number; file: string; position: number; what: string }) {
    super(
      `log ${at.folder} is damaged at offset ${at.offset} (${at.file} at ${at.position}), below what was ` +
        `on disk: ${at.what}`,
    );
    this.name = "LogDamagedError";
    this.folder = at.folder;
    this.offset = at.offset;
    this.file = at.file;
    this.position = at.position;
    this.what = at.what;
  }
}

/** Turns a BrokenBatchError that is met while a log is opened into a LogDamagedError. */
export function asLogDamage(
  error: unknown,
  { folder, startOffset, segments }: { folder: string; startOffset: number; segments: readonly Segment[] },
): unknown {
  if (!(error instanceof BrokenBatchError)) return error;
  const { path: file, position, what } = error;
  const offset = segments.find(({ path }) => path === file)?.baseOffset ?? startOffset;
  return new LogDamagedError({ folder, offset, file, position, what });
}

export interface TornTail {
  cutBytes: number;
  /** Counts only the batches whose headers were readable. */
  cutBatches: number;
  /** The offset of the truncation; -1 if nothing was truncated. */
  cutAt: number;
  /** What was wrong there. */
  what: string;
}

interface RecoveryOptions extends Omit<SegmentOptions, "baseOffset"> {
  recoveryPoint: number;
  /** The log start offset. Segments below it were deleted. */
  startOffset: number;
  /** The last process stopped cleanly, so there is no torn tail. */
  isClean: boolean;
  /** If false, all segments are read. */
  usesIndexFiles: boolean;
  /** If false, a segment is read from its start. */
  usesResumePoints: boolean;
  /** Removes a segment that does not belong to the log, with its files. */
  removeSegment(segment: Segment): void;
  /** Called for a segment that was read once the next one is known to follow it. */
  seal(segment: Segment): void;
  /** Creates a file that is set aside, for the bytes that are truncated from this offset on. */
  keepTornTail(offset: number): DiskFile;
  /** Called in order for every batch that is read, with the offset at which the batch before it ends. */
  onBatch(bytes: Uint8Array, at: number, previousEnd: number): void;
}

interface RecoveredSegments {
  /** The last segment is the active one. Empty if nothing is left. */
  segments: Segment[];
  /** The segments that were read. Their bytes may not be on stable storage. */
  read: Set<Segment>;
  tail: TornTail;
}

export function recoverSegments(options: RecoveryOptions): Steps<RecoveredSegments> {
  return new Recovery(options).run();
}

class Recovery {
  readonly #options: RecoveryOptions;
  readonly #segments: Segment[] = [];
  readonly #read = new Set<Segment>();
  readonly #tail: TornTail = { cutBytes: 0, cutBatches: 0, cutAt: -1, what: "" };
  #epoch = -1;
  /** A batch of the current segment that follows a gap, and reaches the recovery point. */
  #jump: { readonly position: number; readonly from: number; readonly end: number } | null = null;
  /** The open transactions at the end of the last segment, or null if that segment was not read. */
  #transactions: OpenTransactions | null = new OpenTransactions();

  constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  *run(): Steps<RecoveredSegments> {
    const bases = this.#basesFromStart();
    for (const [index, baseOffset] of bases.entries()) {
      const segment = new Segment({ ...this.#options, baseOffset });
      // If the first segment begins above the log start offset, the name of one before it was lost.
      const expected = this.#segments.at(-1)?.end ?? Math.min(baseOffset, this.#options.startOffset);
      const next = bases[index + 1] ?? null;
      if (this.#tail.cutAt < 0 && baseOffset === expected) yield* this.#open(segment, next);
      else if (this.#isReplaced(baseOffset, next, expected) && bases.includes(expected))
        this.#options.removeSegment(segment);
      else this.#drop(segment, expected);
    }
    this.#checkEnd();
    return { segments: this.#segments, read: this.#read, tail: this.#tail };
  }

  /**
   * Base offsets of the segments. Removes segments that are wholly below the log start offset: their deletion
   * was not completed.
   */
  #basesFromStart(): number[] {
    const { disk, folder, startOffset } = this.#options;
    const bases = baseOffsetsOf(disk.list(folder));
    return bases.filter((baseOffset, index) => {
      const next = bases[index + 1];
      if (next === undefined || next > startOffset) return true;
      const segment = new Segment({ ...this.#options, baseOffset });
      // A cleaned segment overlaps the segments that it replaces, whose files may still exist.
      if (this.#endOf(segment) > startOffset) return true;
      this.#options.removeSegment(segment);
      return false;
    });
  }

  /**
   * True if the cleaner merged this segment into the previous one and crashed before removing it. Only a
   * cleaned segment overlaps another. It must end where a segment begins, because the cleaner never touches
   * the active segment; any other end comes from a broken batch.
   */
  #isReplaced(baseOffset: number, next: number | null, expected: number): boolean {
    return this.#tail.cutAt < 0 && baseOffset < expected && next !== null && next <= expected;
  }

  /** One past the last offset, by the index footer or by the batch headers as far as they are valid. */
  #endOf(segment: Segment): number {
    const fileSize = segment.file.size();
    const indexed = segment.readFooters();
    if (indexed?.baseOffset === segment.baseOffset && indexed.segmentBytes === fileSize) return indexed.end;
    let end = segment.baseOffset;
    const header = new Uint8Array(batchHeaderBytes);
    for (let position = 0; position < fileSize; position += batch.byteLength(header, 0)) {
      segment.file.readAt(header, position);
      if (findHeaderProblem(header, 0, { room: fileSize - position, next: end }) !== null) break;
      end = batch.nextOffset(header, 0);
    }
    return end;
  }

  *#open(segment: Segment, nextBase: number | null): Steps<void> {
    const fileSize = segment.file.size();
    const previous = this.#segments.at(-1);
    if (previous !== undefined && this.#read.has(previous)) this.#options.seal(previous);
    const indexed = this.#usableFooters(segment, fileSize, nextBase);
    if (indexed !== null) {
      segment.useFooters(indexed);
      this.#segments.push(segment);
      this.#transactions = null;
      return;
    }
    this.#resume(segment);
    this.#transactions ??= this.#findTransactions();
    this.#segments.push(segment);
    this.#read.add(segment);
    const problem = yield* this.#scan(segment, fileSize, this.#transactions);
    segment.endWith(this.#transactions);
    this.#checkJump(segment, problem);
    if (problem === null) return;
    const { end, size } = segment;
    if (this.#isDamage(end)) throw this.#damage(segment, size, end, problem);
    this.#beginTail(end, problem);
    this.#countTail(segment, size, fileSize);
    if (this.#isIntactAfter(segment, size, fileSize)) yield* this.#keep(segment, size, fileSize);
    segment.file.truncate(size);
  }

  #resume(segment: Segment): void {
    const { usesResumePoints, recoveryPoint } = this.#options;
    const resumed = usesResumePoints ? resumeSegment(this.#options, segment, recoveryPoint) : null;
    if (resumed === null) return;
    this.#epoch = resumed.epoch;
    this.#transactions = resumed.open;
  }

  /** True if an intact batch follows the broken one at `position`. */
  #isIntactAfter(segment: Segment, position: number, fileSize: number): boolean {
    const broken = segment.read(position, batchHeaderBytes);
    const next = broken.length < batchHeaderBytes ? fileSize : position + batch.byteLength(broken, 0);
    if (next <= position || next + batchHeaderBytes > fileSize) return false;
    const header = segment.read(next, batchHeaderBytes);
    if (findHeaderProblem(header, 0, { room: fileSize - next, next: segment.end }) !== null) return false;
    const bytes = segment.read(next, batch.byteLength(header, 0));
    return this.#options.codecs.crc32c(bytes.subarray(crcCoversFrom)) === batch.crc(bytes, 0);
  }

  /** A power cut leaves such a tail, but so does damage to records that were acknowledged just before. */
  *#keep(segment: Segment, from: number, fileSize: number): Steps<void> {
    let copy: DiskFile | undefined;
    try {
      copy = this.#options.keepTornTail(segment.end);
      for (let position = from; position < fileSize; position += stepBytes) {
        copy.writeAt([segment.read(position, Math.min(stepBytes, fileSize - position))], position - from);
        yield copy;
      }
    } catch (error) {
      // A node must be able to start on a full disk.
      if (!isDiskFull(error)) throw error;
    } finally {
      copy?.close();
    }
  }

  /**
   * The checksum omits a batch's base offset. One that is too high looks like a gap, and would lift the end
   * of the log over the recovery point, so that the batches behind it pass for a torn tail. Only the cleaner
   * leaves a gap across that point, and its segments end where another begins.
   */
  #checkJump(segment: Segment, problem: string | null): void {
    const jump = this.#jump;
    this.#jump = null;
    if (jump === null) return;
    const { disk, folder, recoveryPoint } = this.#options;
    const isCleaned = problem === null && baseOffsetsOf(disk.list(folder)).includes(segment.end);
    const isOverlapped = segment.end === jump.end && problem?.startsWith(baseOffsetProblem) === true;
    if (jump.end > recoveryPoint ? !isCleaned : isOverlapped)
      throw this.#damage(segment, jump.position, jump.from, "its base offset is too high");
  }

  /** Finds the transactions that are open at the end of the last segment. */
  #findTransactions(): OpenTransactions {
    const { folder, startOffset } = this.#options;
    const segments = this.#segments;
    try {
      return new OpenTransactions(transactionsOf(segments, segments.length - 1).open());
    } catch (error) {
      throw asLogDamage(error, { folder, startOffset, segments });
    }
  }

  #usableFooters(segment: Segment, fileSize: number, nextBase: number | null) {
    const { isClean, recoveryPoint, usesIndexFiles } = this.#options;
    if (!usesIndexFiles || (nextBase === null && !isClean)) return null;
    const indexed = segment.readFooters();
    if (indexed === null || indexed.baseOffset !== segment.baseOffset || indexed.segmentBytes !== fileSize)
      return null;
    if (nextBase !== null && indexed.end !== nextBase) return null;
    return isClean || indexed.end <= recoveryPoint ? indexed : null;
  }

  /** Drops a segment that follows the torn tail, or that does not begin where the previous one ends. */
  #drop(segment: Segment, expected: number): void {
    const what = `the next segment starts at ${segment.baseOffset}`;
    const isDamage = this.#isDamage(Math.min(expected, segment.baseOffset));
    if (this.#tail.cutAt < 0 && isDamage) throw this.#damage(segment, 0, expected, what);
    this.#beginTail(expected, what);
    this.#countTail(segment, 0, segment.file.size());
    this.#options.removeSegment(segment);
  }

  #checkEnd(): void {
    const last = this.#segments.at(-1);
    const { folder, startOffset } = this.#options;
    const end = last?.end ?? startOffset;
    if (!this.#isBelowRecoveryPoint(end)) return;
    if (last !== undefined) throw this.#damage(last, last.size, end, "the log ends there");
    throw new LogDamagedError({ folder, offset: end, file: folder, position: 0, what: "it has no segments" });
  }

  #isDamage(offset: number): boolean {
    return this.#options.isClean || this.#isBelowRecoveryPoint(offset);
  }

  #isBelowRecoveryPoint(offset: number): boolean {
    const { recoveryPoint, startOffset } = this.#options;
    // If the log start offset is above the recovery point, all records were deleted and the log restarts
    // there.
    return offset < recoveryPoint && startOffset < recoveryPoint;
  }

  #damage(segment: Segment, position: number, offset: number, what: string): LogDamagedError {
    return new LogDamagedError({ folder: this.#options.folder, offset, file: segment.path, position, what });
  }

  #beginTail(offset: number, what: string): void {
    if (this.#tail.cutAt >= 0) return;
    this.#tail.cutAt = offset;
    this.#tail.what = what;
  }

  /** Counts batches by the lengths in their headers, as far as these are valid. */
  #countTail(segment: Segment, from: number, fileSize: number): void {
    this.#tail.cutBytes += fileSize - from;
    const header = new Uint8Array(batchHeaderBytes);
    for (let position = from; position + batchHeaderBytes <= fileSize; ) {
      segment.file.readAt(header, position);
      const room = Number.MAX_SAFE_INTEGER;
      if (findHeaderProblem(header, 0, { room, next: 0 }) !== null) return;
      this.#tail.cutBatches++;
      position += batch.byteLength(header, 0);
    }
  }

  /**
   * Reads the segment up to its end or the first broken batch. Returns what is wrong with that batch, or null
   * if there is none.
   */
  *#scan(segment: Segment, fileSize: number, transactions: OpenTransactions): Steps<string | null> {
    const { codecs, recoveryPoint, isClean, onBatch } = this.#options;
    const header = new Uint8Array(batchHeaderBytes);
    let position = segment.size;
    let stepPosition = position;
    let unsyncedBytes = 0;
    while (position < fileSize) {
      if (position - stepPosition >= stepBytes) {
        stepPosition = position;
        yield unsyncedBytes >= unsyncedBytesMax ? segment.file : null;
        if (unsyncedBytes >= unsyncedBytesMax) unsyncedBytes = 0;
      }
      segment.file.readAt(header, position);
      const problem = findHeaderProblem(header, 0, { room: fileSize - position, next: segment.end });
      if (problem !== null) return problem;
      // A truncated segment whose removal a crash has undone can still fit by its offsets.
      if (batch.leaderEpoch(header, 0) < this.#epoch)
        return `its leader epoch is ${batch.leaderEpoch(header, 0)}, after ${this.#epoch}`;
      const length = batch.byteLength(header, 0);
      const bytes = segment.read(position, length);
      if (bytes.length < length || codecs.crc32c(bytes.subarray(crcCoversFrom)) !== batch.crc(bytes, 0))
        return "its CRC is wrong";
      if (!isClean && batch.nextOffset(bytes, 0) > recoveryPoint) {
        segment.file.writeAt([bytes], position);
        unsyncedBytes += length;
      }
      const previousEnd = segment.end;
      const end = batch.nextOffset(bytes, 0);
      if (
        batch.baseOffset(bytes, 0) > previousEnd &&
        this.#isBelowRecoveryPoint(previousEnd) &&
        end >= recoveryPoint
      )
        this.#jump = { position, from: previousEnd, end };
      segment.note(bytes, 0, position);
      const ended = transactions.note(bytes, 0);
      if (ended !== null) segment.transactionEnded(ended);
      this.#epoch = batch.leaderEpoch(bytes, 0);
      onBatch(bytes, 0, previousEnd);
      position += length;
    }
    if (unsyncedBytes >= stepBytes) yield segment.file;
    return null;
  }
}
