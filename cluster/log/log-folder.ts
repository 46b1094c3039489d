// shell: the folder of one log: its segments, leader epochs and producer state, and the files that hold them.
//
// Invariant: when the log is opened, no file beside the segments is used unchecked. A crash may bring back a
// file that was removed or replaced, so leader epochs and producer snapshots above the recovery point may
// describe batches that were truncated, and are rebuilt from the batches. For the same reason an epoch need
// not be in its file when the append is acknowledged, only before a recovery point above it is written.
import { DiskError, isDiskFull } from "../../base/disk-error.ts";
import type { DiskFile } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import { batch } from "../../proto/batch/header.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { AppendCache } from "./append-cache.ts";
import type { DiskFullError, DiskRoom } from "./directories/directory-health.ts";
import { DelayedDeletion, type FileDeletion, settleDeletedSegments } from "./directories/file-deletion.ts";
import type { OffsetCheckpoints } from "./directories/offset-checkpoints.ts";
import type { SetAside } from "./directories/set-aside.ts";
import { writeSyncedFile } from "./durability/atomic-file.ts";
import type { DiskBacklog } from "./durability/disk-backlog.ts";
import type { LazySyncs } from "./durability/lazy-syncs.ts";
import type { SyncJournal } from "./durability/sync-journal.ts";
import type { Syncable, SyncRounds } from "./durability/sync-rounds.ts";
import { baseOffsetsOf } from "./file-names.ts";
import { LeaderEpochCache, LeaderEpochFile } from "./leader-epoch-cache.ts";
import { ProducerExpiry } from "./producer-expiry.ts";
import { ProducerSnapshots, snapshotBytes } from "./producer-snapshots.ts";
import { ProducerState } from "./producer-state.ts";
import { Purges } from "./purges.ts";
import { asLogDamage, recoverSegments, runAllSteps, type Steps, type TornTail } from "./recovery.ts";
import type { LogConfig } from "./replica-log.ts";
import { type ResumePoint, resumeBytesMin, takeResumePoint, writeResumePoint } from "./resume-points.ts";
import { BrokenBatchError } from "./segments/batch-check.ts";
import type { IdleFiles } from "./segments/idle-files.ts";
import type { PageCache } from "./segments/page-cache.ts";
import { Segment, type SegmentOptions, type WrittenSegment } from "./segments/segment.ts";
import { transactionsOf } from "./segments/segment-list.ts";

export type LogEnv = Pick<Env, "clock" | "disk" | "codecs" | "log" | "metrics">;

/** What a log needs from its log directory. */
export interface ParentDirectory {
  readonly env: LogEnv;
  readonly rounds: SyncRounds;
  readonly journal: SyncJournal;
  readonly lazySyncs: LazySyncs;
  readonly backlog: DiskBacklog<Syncable>;
  readonly idleFiles: IdleFiles;
  readonly appendCache: AppendCache;
  readonly pageCache: PageCache;
  readonly room: DiskRoom;
  readonly offsets: OffsetCheckpoints;
  readonly deletion: FileDeletion;
  readonly aside: SetAside;
  /** Throws BrokerError KAFKA_STORAGE_ERROR if the directory has failed. */
  checkUsable(): void;
  /** Marks the directory as failed, and returns the error to throw. */
  failed(error: DiskError): BrokerError;
  /** Returns the error to throw. The directory remains in use. */
  full(what: string, bytes?: number): DiskFullError;
  /** Asks for another sync of this log after a while. */
  syncLater(log: Syncable): void;
  /** Creates a folder with the file that holds its topic id. Throws DiskFullError. */
  createFolder(folder: { readonly path: string; readonly topicId: Uuid }): void;
  /** When this resolves, that folder is on stable storage. */
  syncNewFolder(path: string): Promise<void>;
  /** A read found damage in this log. */
  damageRead(folder: LogFolder, what: string): void;
  /** When this resolves, the offsets that were set are on stable storage. */
  writeCheckpoints(): Promise<void>;
  /** Like `writeCheckpoints`, but does not wait. */
  checkpointSoon(): void;
}

interface FolderOptions {
  directory: ParentDirectory;
  path: string;
  name: string;
  topicId: Uuid;
  /** False if nothing of the log is on the disk, and nothing will be before its first write. */
  isCreated: boolean;
  isClean: boolean;
  recoveryPoint: number;
  startOffset: number;
}

export class LogFolder {
  readonly directory: ParentDirectory;
  readonly path: string;
  readonly name: string;
  readonly topicId: Uuid;
  /** The last process stopped cleanly. */
  readonly isClean: boolean;
  readonly recoveryPoint: number;
  /** The log start offset in the checkpoint when the log was opened. A power cut can undo any later one. */
  readonly checkpointedStart: number;
  startOffset: number;
  /** The segments when the log was opened. There is at least one, and the last one is active. */
  segments: Segment[] = [];
  /** The segments that were read when the log was opened. Their bytes may be only in the page cache. */
  unsyncedSegments: ReadonlySet<Segment> = new Set();
  /** Files of deleted segments, to be removed once the log start offset is in its checkpoint. */
  deletedFiles: readonly string[] = [];
  epochs = new LeaderEpochCache();
  producers = new ProducerState();
  readonly producerExpiry = new ProducerExpiry({
    producers: () => this.producers,
    get: () => this.directory.offsets.get("expired", this.name),
    set: (end) => this.directory.offsets.set("expired", this.name, end),
  });
  /** The size of the active segment at its last snapshot. */
  snapshotSize = 0;
  /** Each waits for a sync of the segment that begins after it was taken. */
  resumePoints: ResumePoint[] = [];
  readonly purges = new Purges({
    get: () => this.directory.offsets.get("purged", this.name),
    stored: () => this.directory.offsets.stored("purged", this.name),
    set: (end) => {
      this.directory.offsets.set("purged", this.name, end);
      this.directory.checkpointSoon();
    },
  });
  /** Paths of the files to sync after the log was closed. */
  filesToSync: readonly string[] = [];
  readonly #delayedDeletion: DelayedDeletion;
  readonly #epochFile: LeaderEpochFile;
  readonly #snapshots: ProducerSnapshots;
  #isCreated: boolean;
  #isReleased = false;
  /** Index files and producer snapshots that were written and not synced. */
  #unsyncedFiles: DiskFile[] = [];

  /** `recover` must follow. */
  constructor(options: FolderOptions) {
    this.directory = options.directory;
    this.path = options.path;
    this.name = options.name;
    this.topicId = options.topicId;
    this.isClean = options.isClean;
    this.recoveryPoint = options.recoveryPoint;
    this.checkpointedStart = options.startOffset;
    this.startOffset = options.startOffset;
    this.#isCreated = options.isCreated;
    this.#delayedDeletion = new DelayedDeletion(this.env.clock, (path) => this.delete(path));
    this.#epochFile = new LeaderEpochFile(this.env, options);
    this.#snapshots = new ProducerSnapshots(this.env, options.path, this.directory.deletion);
  }

  get env(): LogEnv {
    return this.directory.env;
  }

  /** Opens the log, in steps. Nothing else may use it before the last step. Throws LogDamagedError. */
  *recover({ indexIntervalBytes, segmentBytes, isVerifiedAfterCrash }: LogConfig): Steps<void> {
    const segmentOptions = this.#segmentOptions(indexIntervalBytes);
    if (!this.#isCreated) {
      this.segments = [new Segment({ ...segmentOptions, baseOffset: 0 })];
      this.producerExpiry.loaded(0);
      return;
    }
    const { path, recoveryPoint, isClean, checkpointedStart } = this;
    const { startOffset, deletedFiles } = settleDeletedSegments(this.env.disk, path, {
      startOffset: checkpointedStart,
      deletion: this.directory.deletion,
    });
    this.deletedFiles = deletedFiles;
    const epochs = this.#epochFile.read(startOffset);
    if (epochs !== null) this.epochs = epochs;
    if (!isClean) this.epochs.truncateEnd(recoveryPoint);
    // After a crash the producers follow the batches that recovery reads anyway.
    const known = isClean
      ? undefined
      : this.#snapshots.newest(baseOffsetsOf(this.env.disk.list(path))[0] ?? 0, recoveryPoint);
    const nowMs = this.env.clock.wallMs();
    const { segments, read, tail } = yield* recoverSegments({
      ...segmentOptions,
      recoveryPoint,
      startOffset,
      isClean,
      usesIndexFiles: epochs !== null,
      usesResumePoints: epochs !== null && !isClean && !isVerifiedAfterCrash,
      removeSegment: (segment) => this.removeSegment(segment),
      keepTornTail: (offset) => this.directory.aside.keepTornTail(this.name, offset),
      seal: (segment) => this.seal(segment),
      onBatch: (bytes, at, previousEnd) => {
        this.epochs.assign(batch.leaderEpoch(bytes, at), previousEnd);
        if (known?.end !== previousEnd) return;
        known.producers.append(bytes, at, nowMs);
        known.end = batch.nextOffset(bytes, at);
      },
    });
    // The start offset is on disk, but the segment that begins there is missing, or nothing lies above it.
    // The log restarts empty.
    if ((segments.at(-1)?.end ?? -1) < startOffset) {
      for (const old of segments.splice(0)) this.removeSegment(old);
      read.clear();
      segments.push(this.newSegment(startOffset, indexIntervalBytes));
    }
    // So far only file names record this start, and some of these files are about to be removed.
    if (startOffset > checkpointedStart) this.setStart(startOffset);
    this.epochs.truncateEnd(segments.at(-1)!.end);
    this.epochs.truncateStart(this.startOffset);
    try {
      const active = segments.at(-1)!;
      transactionsOf(segments, segments.length - 1);
      this.#unsyncedFiles.push(...active.reopen(active.size < resumeBytesMin(segmentBytes)));
      this.#snapshots.remove((offset) => !isClean && offset > recoveryPoint);
      this.producers = yield* this.#snapshots.load(segments, known);
      this.producerExpiry.loaded(active.end);
    } catch (error) {
      throw asLogDamage(error, { folder: path, startOffset: this.startOffset, segments });
    }
    this.segments = segments;
    this.unsyncedSegments = read;
    if (tail.cutAt >= 0) this.#reportTornTail(tail);
  }

  #reportTornTail(tail: TornTail): void {
    const { metrics, log } = this.env;
    metrics.counter("ottla_log_torn_tails_total", "Torn tails truncated at recovery").add(1);
    metrics
      .counter("ottla_log_torn_bytes_total", "Bytes of torn tails truncated at recovery")
      .add(tail.cutBytes);
    metrics
      .counter("ottla_log_torn_batches_total", "Batches in truncated torn tails, if readable")
      .add(tail.cutBatches);
    log.warn({ log: this.name, ...tail }, "truncated a torn tail at recovery");
  }

  /** True if any part of the log is on disk. */
  get isCreated(): boolean {
    return this.#isCreated;
  }

  /** Must come before any write to the folder. Throws DiskError or DiskFullError, and can then be retried. */
  create(): void {
    if (this.#isCreated) return;
    this.directory.createFolder(this);
    this.#isCreated = true;
  }

  setStart(offset: number): void {
    this.startOffset = offset;
    this.directory.offsets.set("start", this.name, offset);
  }

  /**
   * Called after a truncation to `end`. Returns whether the recovery point was above it. If so, the lowered
   * point must reach stable storage before records that overwrite the truncated ones count as durable.
   */
  lowerCheckpoints(end: number): boolean {
    const isLowered = this.directory.offsets.truncate(this.name, end);
    if (isLowered) this.directory.checkpointSoon();
    return isLowered;
  }

  /** Lowers the checkpoints to the log start offset. Returns whether that is on stable storage. */
  resetCheckpoints(): boolean {
    if (this.lowerCheckpoints(this.startOffset)) return false;
    const { offsets } = this.directory;
    const stored = Math.max(offsets.stored("recovery", this.name), offsets.stored("cleaner", this.name));
    return stored <= this.startOffset;
  }

  /**
   * A segment that was valid now has a broken batch, so the disk has failed. The log is marked for the next
   * start. Returns the error to throw.
   */
  damaged({ path: file, position, what }: BrokenBatchError): BrokerError {
    const { log, metrics } = this.env;
    metrics.counter("ottla_log_broken_reads_total", "Reads that found a damaged batch").add(1);
    log.error({ log: this.name, file, position, what }, "a record batch is damaged and will not be served");
    const text = `log ${this.name}: ${file} at position ${position}: ${what}`;
    this.directory.damageRead(this, text);
    return new BrokerError("CORRUPT_MESSAGE", text);
  }

  /** Runs something that uses the disk. Errors mark the log as damaged, or the directory as failed. */
  guard<T>(run: () => T): T {
    this.directory.checkUsable();
    try {
      return run();
    } catch (error) {
      if (error instanceof BrokenBatchError) throw this.damaged(error);
      if (!(error instanceof DiskError)) throw error;
      throw this.directory.failed(error);
    }
  }

  // ---- Segments ----

  #segmentOptions(indexIntervalBytes: number): Omit<SegmentOptions, "baseOffset"> {
    const { disk, codecs, log } = this.env;
    const { idleFiles, appendCache, pageCache, backlog } = this.directory;
    return {
      disk,
      codecs,
      idleFiles,
      appendCache,
      pageCache,
      pace: backlog,
      folder: this.path,
      indexIntervalBytes,
      onIndexRebuilt: (file, what) => log.warn({ log: this.name, file, what }, "rebuilt an index"),
      beforeOpen: () => this.create(),
    };
  }

  newSegment(baseOffset: number, indexIntervalBytes: number): Segment {
    const segment = new Segment({ ...this.#segmentOptions(indexIntervalBytes), baseOffset });
    segment.file.truncate(0);
    return segment;
  }

  /**
   * Throws DiskFullError if no file can be created, as on a disk without inodes. It precedes a change that
   * cannot be undone once it needs a new segment.
   */
  checkRoomForSegment(): void {
    this.create();
    const path = `${this.path}/segment.tmp`;
    try {
      this.env.disk.open(path, { create: true }).close();
    } catch (error) {
      throw isDiskFull(error) ? this.directory.full(error.message) : error;
    }
    this.env.disk.remove(path);
  }

  /** The segment that the cleaner has written, in the file of the first segment that it replaces. */
  cleanedSegment(baseOffset: number, indexIntervalBytes: number, written: WrittenSegment): Segment {
    const segment = new Segment({ ...this.#segmentOptions(indexIntervalBytes), baseOffset });
    segment.useWritten(written);
    return segment;
  }

  get cleanedEnd(): number {
    return this.directory.offsets.get("cleaner", this.name);
  }

  /** All cleaned segments below `end` are on stable storage, with their names. */
  setCleanedEnd(end: number): void {
    const { offsets } = this.directory;
    // Without an entry, the next start would assume that everything cleaned was purged.
    offsets.set("purged", this.name, this.purges.end);
    offsets.set("cleaner", this.name, end);
  }

  /** Writes the index files of a segment. The caller of `takeUnsyncedFiles` syncs them. */
  seal(segment: Segment): void {
    this.#unsyncedFiles.push(...segment.seal());
  }

  /**
   * Like `seal`, for the active segment, and also writes a producer snapshot. The segment accepts no more
   * appends.
   */
  sealActive(active: Segment): void {
    this.#writeProducerSnapshot(active);
    this.snapshotSize = 0;
    active.endWith(this.producers.transactions.open);
    this.seal(active);
  }

  /**
   * Writes index files and a producer snapshot for a log that is closed. Its `filesToSync` must
   * then be synced.
   */
  sealForClose(active: Segment): void {
    const earlier = this.takeUnsyncedFiles();
    this.sealActive(active);
    this.filesToSync = this.takeUnsyncedFiles().map((file) => {
      file.close();
      return file.path;
    });
    this.#unsyncedFiles = earlier;
  }

  /** The caller must sync and close these files. */
  takeUnsyncedFiles(): DiskFile[] {
    const files = this.#unsyncedFiles;
    this.#unsyncedFiles = [];
    return files;
  }

  /** When this resolves, the folder's name and all names in it are on stable storage. */
  async syncNames(): Promise<void> {
    await Promise.all([this.directory.syncNewFolder(this.path), this.env.disk.syncDirectory(this.path)]);
  }

  // ---- Deletion ----

  delete(path: string): void {
    this.directory.deletion.delete(path);
  }

  removeSegment(segment: Segment): void {
    segment.close();
    this.delete(segment.path);
    // The index files, which are small.
    segment.remove();
  }

  /** Deletes the file of a segment below the log start offset. */
  deleteLater(path: string, delayMs: number): void {
    // If the log restarted below the start in this file's name, the next process would give the file its old
    // name back.
    const newStart = Number(path.split(".").at(-2));
    this.#delayedDeletion.add(path, newStart > this.startOffset ? 0 : delayMs);
  }

  reportRetention(segments: readonly Segment[], by: "time" | "size"): void {
    if (segments.length === 0) return;
    const { metrics, log } = this.env;
    const bytes = segments.reduce((sum, { size }) => sum + size, 0);
    metrics
      .counter("ottla_log_retention_segments_total", "Segments removed by retention", ["by"])
      .add(segments.length, { by });
    metrics
      .counter("ottla_log_retention_bytes_total", "Bytes of segments removed by retention", ["by"])
      .add(bytes, { by });
    const upTo = segments.at(-1)!.end;
    log.info({ log: this.name, by, segments: segments.length, bytes, upTo }, "retention removes segments");
  }

  /** Files that wait for their deletion. The caller must delete them. */
  takeDelayedFiles(): string[] {
    return this.#delayedDeletion.take();
  }

  /** The log is being closed, or its folder deleted. */
  release(): void {
    this.#isReleased = true;
    this.#delayedDeletion.stop();
  }

  // ---- Epochs ----

  /** The epoch file is written later, but before any recovery point above this epoch. */
  assignEpoch(epoch: number, startOffset: number): void {
    if (this.epochs.assign(epoch, startOffset)) this.#epochFile.isBehind = true;
  }

  /** True if the log has epochs that the epoch file lacks. */
  get isEpochFileBehind(): boolean {
    return this.#epochFile.isBehind;
  }

  /** Like `writeEpochs`, but does not fail if the log is deleted meanwhile. */
  async updateEpochFile(): Promise<void> {
    try {
      await this.writeEpochs();
    } catch (error) {
      if (!this.#isReleased) throw error;
    }
  }

  async writeEpochs(): Promise<void> {
    this.create();
    await this.#epochFile.write(
      () => this.epochs,
      () => this.#isReleased,
    );
  }

  // ---- Producers ----

  /** Writes a producer snapshot within the active segment. The next sync adds its resume point. */
  snapshot(active: Segment): void {
    this.snapshotSize = active.size;
    this.#writeProducerSnapshot(active);
    const taken = takeResumePoint(active, this.producers.transactions.open);
    if (taken === null) return;
    this.#unsyncedFiles.push(...taken.files);
    this.resumePoints.push(taken.point);
  }

  /** How many bytes a snapshot would save a recovery from reading; 0 if that is not worth its cost. */
  snapshotGain(active: Segment, { segmentBytes }: LogConfig): number {
    const gain = active.size - this.snapshotSize;
    const cost = 4 * (this.#snapshots.lastBytes + active.transactionBounds.byteLength);
    return gain < Math.max(cost, resumeBytesMin(segmentBytes)) || this.resumePoints.length > 0 ? 0 : gain;
  }

  /** Nobody waits for these files, since recovery can do without them. */
  writeResumePoints(points: readonly ResumePoint[]): void {
    for (const point of points) {
      const file = writeResumePoint(this.env, this.path, point);
      this.#snapshots.addResumePoint(point.end);
      file
        ?.sync()
        .finally(() => file.close())
        .catch((error: DiskError) => {
          if (!isDiskFull(error) && !this.#isReleased) this.directory.failed(error);
        });
    }
  }

  #writeProducerSnapshot(active: Segment): void {
    this.create();
    const recoveryPoint = this.directory.offsets.stored("recovery", this.name);
    const file = this.#snapshots.write(this.producers, active, recoveryPoint);
    if (file !== null) this.#unsyncedFiles.push(file);
  }

  /** `end` is where the committed records end. The log may be reopened with an earlier high watermark. */
  noteCommitted(end: number): void {
    const { transactions } = this.producers;
    if (transactions.ended.length === 0) return;
    transactions.settle(Math.min(end, this.directory.offsets.stored("highWatermark", this.name)));
  }

  producersBelow(offset: number): Uint8Array {
    return snapshotBytes(this.producers.below(offset), (part) => this.env.codecs.crc32c(part));
  }

  /** When this resolves, the state for a log that begins at `offset` is on stable storage. */
  async writeInherited(offset: number, snapshot: Uint8Array): Promise<void> {
    await writeSyncedFile(this.env.disk, this.#snapshots.inheritedPath(offset), snapshot);
    await this.syncNames();
  }

  /** Keeps the file for a log that starts at `start`, and all later ones. */
  removeInheritedBefore(start: number): void {
    this.#snapshots.removeInherited((offsets) => offsets.filter((offset) => offset <= start).slice(0, -1));
  }

  removeSnapshots(): void {
    this.#snapshots.remove(() => true);
  }

  /** After a truncation. */
  reloadProducers(segments: readonly Segment[]): void {
    this.producers = runAllSteps(this.#snapshots.load(segments));
    this.producerExpiry.loaded(segments.at(-1)!.end);
    this.snapshotSize = 0;
    this.resumePoints = [];
  }

  /** Clears the epochs and producers of a log that restarts empty at `start`. */
  clear(start: number): void {
    this.epochs = new LeaderEpochCache();
    this.producers = new ProducerState();
    this.removeSnapshots();
    // The earlier files stay, because a crash can bring back their segments.
    this.#snapshots.removeInherited((offsets) => offsets.filter((offset) => offset >= start));
    this.snapshotSize = 0;
    this.resumePoints = [];
  }
}
