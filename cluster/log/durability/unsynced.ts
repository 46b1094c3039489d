// shell: the parts of one log that are not on stable storage yet, and their sync: segments, index files and
// snapshots, the log start offset, leader epochs, file names.
//
// Invariants: the file of a deleted segment is removed only once the log start offset is on stable storage;
// what a full disk did not take is written with the next sync.
import { isDiskFull } from "../../../base/disk-error.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";
import type { LogFolder } from "../log-folder.ts";
import type { Segment } from "../segments/segment.ts";

interface DeletedFile {
  readonly path: string;
  /** How long the file stays after the log start offset is on stable storage. */
  readonly delayMs: number;
}

export class Unsynced {
  hasNewStart = false;
  hasNewEpochs = false;
  hasNewNames = true;
  readonly #folder: LogFolder;
  /** Pinned, so that their files stay open until the sync completes. */
  readonly #segments = new Set<Segment>();
  /** Segments of the current sync. */
  #syncing = new Set<Segment>();
  #deletedFiles: DeletedFile[];
  #truncations = 0;
  #syncedTruncations = 0;

  constructor(folder: LogFolder) {
    this.#folder = folder;
    this.#deletedFiles = folder.deletedFiles.map((path) => ({ path, delayMs: 0 }));
    this.hasNewStart = this.#deletedFiles.length > 0;
    if (folder.isClean || !folder.isCreated) return;
    for (const segment of folder.unsyncedSegments) this.add(segment);
    this.hasNewEpochs = true;
    // Recovery may have truncated the log, or the last process just before it died.
    if (folder.unsyncedSegments.size > 0) this.#truncations++;
  }

  /** True while a power cut could undo a truncation, and yet keep a segment that is created now. */
  get hasTruncation(): boolean {
    return this.#truncations > this.#syncedTruncations;
  }

  /** The log was truncated, and now ends in this segment. */
  truncated(segment: Segment): void {
    this.add(segment);
    this.hasNewNames = true;
    this.#truncations++;
  }

  add(segment: Segment): void {
    if (this.#segments.has(segment)) return;
    this.#segments.add(segment);
    segment.pin();
  }

  /** The segment was removed. */
  forget(segment: Segment): void {
    this.#segments.delete(segment);
    this.#syncing.delete(segment);
  }

  /** The files of these segments are deleted after the next sync, which writes the new log start offset. */
  deleteSegments(segments: readonly Segment[], newStart: number, delayMs: number): void {
    this.hasNewStart = true;
    for (const segment of segments) {
      this.forget(segment);
      this.#deletedFiles.push({ path: segment.renameDeleted(newStart), delayMs });
      for (const path of segment.indexPaths) this.#folder.directory.deletion.deleteObsolete(path);
    }
  }

  /** For a log that restarts empty: files whose deletion is delayed are deleted with the next sync too. */
  deleteDelayedFiles(): void {
    for (const path of this.#folder.takeDelayedFiles()) this.#deletedFiles.push({ path, delayMs: 0 });
  }

  /**
   * Makes everything up to this call durable. Resolves with false if a full disk prevented a write.
   * `onWritten` is called once only the log start offset checkpoint remains.
   */
  async sync({ isClosed, onWritten }: { isClosed: () => boolean; onWritten: () => void }): Promise<boolean> {
    const folder = this.#folder;
    if (!folder.isCreated) return true;
    const segments = [...this.#segments];
    const files = folder.takeUnsyncedFiles();
    const resumePoints = folder.resumePoints.splice(0);
    const { hasNewStart, hasNewEpochs, hasNewNames } = this;
    const deletedFiles = this.#deletedFiles;
    const truncations = this.#truncations;
    this.#segments.clear();
    this.#syncing = new Set(segments);
    this.#deletedFiles = [];
    this.hasNewStart = false;
    this.hasNewEpochs = false;
    this.hasNewNames = false;
    const retryLater = (error: unknown): false => {
      if (!isDiskFull(error)) throw error;
      this.hasNewStart ||= hasNewStart;
      this.hasNewEpochs ||= hasNewEpochs;
      this.hasNewNames ||= hasNewNames;
      this.#deletedFiles.unshift(...deletedFiles);
      return false;
    };
    try {
      const toSync: Pick<DiskFile, "sync">[] = [...segments.map(({ file }) => file), ...files];
      const syncs = toSync.map((file) => file.sync());
      // Sync in parallel, because a file system writes all pending data together.
      if (hasNewNames) syncs.push(folder.syncNames());
      await Promise.all(syncs);
      this.#syncedTruncations = truncations;
    } catch (error) {
      // Writes that waited in memory have found the disk full.
      if (isDiskFull(error) && !isClosed()) for (const segment of this.#syncing) this.add(segment);
      return retryLater(error);
    } finally {
      for (const segment of segments) segment.unpin();
      for (const file of files) file.close();
    }
    if (!isClosed() && truncations === this.#truncations) folder.writeResumePoints(resumePoints);
    if (!hasNewEpochs) onWritten();
    try {
      if (hasNewStart && !isClosed()) await folder.directory.writeCheckpoints();
      if (hasNewEpochs && !isClosed()) await folder.writeEpochs();
    } catch (error) {
      return retryLater(error);
    }
    if (!isClosed()) for (const { path, delayMs } of deletedFiles) folder.deleteLater(path, delayMs);
    return true;
  }
}
