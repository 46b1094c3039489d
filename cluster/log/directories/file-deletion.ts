// shell: deletes segment files and the folders of logs. A file or folder is renamed at once, and its space is
// freed later on the thread pool: freeing 1 GiB in one call blocks the caller for half a second, and every
// sync of that disk for 0.2 s.
//
// Invariants: a file loses no byte before its new name is on stable storage. So a power cut brings back
// either the whole file under its old name, or nothing that the log needs.
import { DiskError } from "../../../base/disk-error.ts";
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Disk } from "../../../base/ports/disk.ts";
import type { Random } from "../../../base/ports/random.ts";
import { randomUuid } from "../../../base/uuid.ts";
import { baseOffsetsOf, cleanedSuffix, deletedSuffix, paddedOffset } from "../file-names.ts";

const directorySyncsAtOnce = 8;
/**
 * Under heavy load, each deletion waits for the disk. Done one at a time, the small segments of a thousand
 * partitions would be deleted more slowly than they are written, and fill the disk.
 */
const erasedAtOnce = 8;
/** Obsolete files are small. */
const obsoleteAtOnce = 4;

type Eraser = Pick<FileDeletion, "delete" | "deleteObsolete" | "resume">;

interface DeletionEnv {
  readonly disk: Disk;
  readonly random: Random;
}

/** For one log directory. */
export class FileDeletion {
  readonly #env: DeletionEnv;
  readonly #onFailed: (error: DiskError) => void;
  /** Renamed files and folders, to be erased. */
  #waiting: string[] = [];
  /** Obsolete files that still have their original names. */
  #obsolete = new Set<string>();
  #isErasingObsolete = false;
  #isStarted = false;
  #isRunning = false;
  #isStopped = false;

  constructor(env: DeletionEnv, onFailed: (error: DiskError) => void) {
    this.#env = env;
    this.#onFailed = onFailed;
  }

  /** The path is free for another file at once. Nothing happens if there is no such file or folder. */
  delete(path: string): void {
    try {
      if (this.#env.disk.exists(path)) this.resume([renameAway(this.#env, path, deletedSuffix)]);
    } catch (error) {
      this.#failed(error);
    }
  }

  /**
   * For a small file that may safely be damaged or reappear after a crash. It keeps its name until it is
   * erased, so the name must not be reused unless losing the new file is harmless too.
   */
  deleteObsolete(path: string): void {
    this.#obsolete.add(path);
    if (this.#isStarted && !this.#isErasingObsolete) void this.#eraseObsolete();
  }

  /** Erases files and folders that were renamed for deletion before, perhaps by another process. */
  resume(paths: readonly string[]): void {
    this.#waiting.push(...paths);
    if (this.#isStarted && !this.#isRunning) void this.#run();
  }

  /** Until this is called, files are renamed but not erased. */
  start(): void {
    this.#isStarted = true;
    this.resume([]);
    void this.#eraseObsolete();
  }

  /** Erases no more files after the current ones. The next start of the broker erases the rest. */
  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.length > 0 && !this.#isStopped) {
      const paths = this.#waiting;
      this.#waiting = [];
      const parents = new Set(paths.map((path) => path.slice(0, path.lastIndexOf("/"))));
      await forEachAtOnce([...parents], directorySyncsAtOnce, (parent) =>
        this.#unlessMissing(() => this.#env.disk.syncDirectory(parent)),
      );
      await forEachAtOnce(paths, erasedAtOnce, (path) => this.#unlessMissing(() => this.#erase(path)));
    }
    this.#isRunning = false;
  }

  async #eraseObsolete(): Promise<void> {
    this.#isErasingObsolete = true;
    while (this.#obsolete.size > 0 && !this.#isStopped) {
      const paths = [...this.#obsolete];
      this.#obsolete = new Set();
      await forEachAtOnce(paths, obsoleteAtOnce, (path) =>
        this.#unlessMissing(() => this.#env.disk.erase(path)),
      );
    }
    this.#isErasingObsolete = false;
  }

  async #erase(path: string): Promise<void> {
    const { disk } = this.#env;
    if (!disk.isDirectory(path)) return disk.erase(path);
    for (const name of disk.list(path)) {
      if (this.#isStopped) return;
      if (!disk.isDirectory(`${path}/${name}`)) await disk.erase(`${path}/${name}`);
    }
    if (!this.#isStopped) disk.removeTree(path);
  }

  /** A file may be missing because the folder it was in has been renamed for deletion, too. */
  async #unlessMissing(act: () => Promise<void>): Promise<void> {
    if (this.#isStopped) return;
    try {
      await act();
    } catch (error) {
      if (!(error instanceof DiskError) || error.code !== "ENOENT") this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    if (!(error instanceof DiskError)) throw error;
    if (!this.#isStopped) this.#onFailed(error);
  }
}

/** Gives a file or folder a unique name with this suffix, and returns its new path. A crash may undo it. */
export function renameAway(env: DeletionEnv, path: string, suffix: string, newName?: string): string {
  const ending = `.${randomUuid(env.random)}${suffix}`;
  const slash = path.lastIndexOf("/") + 1;
  const name = newName ?? path.slice(slash);
  const rename = (start: string): string => {
    const renamed = `${path.slice(0, slash)}${start}${ending}`;
    env.disk.rename(path, renamed);
    return renamed;
  };
  try {
    return rename(name);
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== "ENAMETOOLONG") throw error;
    // The file system accepted the current name, so it accepts another of the same length.
    return rename(name.slice(0, Math.max(0, name.length - ending.length)));
  }
}

/**
 * Files of one log that are deleted after file.delete.delay.ms, so that segments which retention has deleted
 * by mistake can still be saved by hand. Files that wait when the broker stops are deleted at its next start.
 */
export class DelayedDeletion {
  readonly #clock: Clock;
  readonly #delete: (path: string) => void;
  /** In the order in which they are due, unless the delay was changed. */
  #waiting: { path: string; dueMs: number }[] = [];
  #timer: Timer | null = null;

  constructor(clock: Clock, deletePath: (path: string) => void) {
    this.#clock = clock;
    this.#delete = deletePath;
  }

  add(path: string, delayMs: number): void {
    if (delayMs <= 0) {
      this.#delete(path);
      return;
    }
    this.#waiting.push({ path, dueMs: this.#clock.monotonicMs() + delayMs });
    this.#schedule();
  }

  /** Returns the waiting paths, and forgets them. */
  take(): string[] {
    const paths = this.#waiting.map(({ path }) => path);
    this.stop();
    return paths;
  }

  stop(): void {
    this.#waiting = [];
    this.#timer?.cancel();
    this.#timer = null;
  }

  #schedule(): void {
    const [first] = this.#waiting;
    if (first === undefined || this.#timer !== null) return;
    this.#timer = this.#clock.after(Math.max(0, first.dueMs - this.#clock.monotonicMs()), () => {
      this.#timer = null;
      this.#deleteDue();
      this.#schedule();
    });
  }

  #deleteDue(): void {
    const nowMs = this.#clock.monotonicMs();
    while (this.#waiting.length > 0 && this.#waiting[0]!.dueMs <= nowMs)
      this.#delete(this.#waiting.shift()!.path);
  }
}

// ---- Segments below the log start offset ----
//
// When the log start offset moves, the segments below it are renamed at once, and erased only when the new
// start is in its checkpoint. After a crash in between, the start in the checkpoint says which renames hold.
// If the files were erased first, the log would have a hole that looks like damage.

const indexFilePattern = /^(\d{20})\.(?:index|timeindex|txnindex)$/;
const deletedSegmentPattern = /^(\d{20})\.log\.(\d{20})\.deleted$/;

/** Renames the file of a segment that is below the new log start offset. Returns its new path. */
export function renameDeletedSegment(disk: Disk, path: string, newStart: number): string {
  const renamed = `${path}.${paddedOffset(newStart)}.deleted`;
  disk.rename(path, renamed);
  return renamed;
}

/**
 * When a log is opened: deletes the renamed segments whose new log start offset is in the checkpoint, and
 * gives the others their old names back. Returns the log start offset, and the files to delete once that is
 * in the checkpoint.
 */
export function settleDeletedSegments(
  disk: Disk,
  folder: string,
  { startOffset, deletion }: { startOffset: number; deletion: Eraser },
): { startOffset: number; deletedFiles: readonly string[] } {
  const names = disk.list(folder);
  const firstBase = baseOffsetsOf(names)[0] ?? Number.POSITIVE_INFINITY;
  const deletedFiles: string[] = [];
  deletion.resume(names.filter((name) => name.endsWith(deletedSuffix)).map((name) => `${folder}/${name}`));
  // The first segment starts at an offset to which the log start was moved, perhaps without a checkpoint. All
  // earlier segments are then deleted too. If one got its name back, it would be removed at once for being
  // below the start, before that start is in the checkpoint.
  const isStartMoved = names.some(
    (name) => Number(deletedSegmentPattern.exec(name)?.[2] ?? -1) === firstBase,
  );
  let settledStart = startOffset;
  const bases = new Set(names.filter((name) => name.includes(".log")).map((name) => name.slice(0, 20)));
  for (const name of names) {
    const path = `${folder}/${name}`;
    const [, indexed] = indexFilePattern.exec(name) ?? [];
    if (indexed !== undefined && !bases.has(indexed)) deletion.deleteObsolete(path);
    if (name.endsWith(cleanedSuffix)) deletion.delete(path);
    const [, base, start] = deletedSegmentPattern.exec(name) ?? [];
    if (base === undefined) continue;
    const newStart = Number(start);
    // If the log restarted at or below this segment, a higher start offset in the checkpoint is out of date.
    const isCheckpointed = startOffset === newStart || (startOffset > newStart && newStart > Number(base));
    // The log restarted at this offset. The new segment may be this replica's only copy of records that it
    // acknowledged.
    const isFirstSegment = firstBase === newStart;
    if (isFirstSegment) settledStart = Math.max(settledStart, newStart);
    if (isCheckpointed) deletion.delete(path);
    else if (isFirstSegment || (isStartMoved && Number(base) < firstBase)) deletedFiles.push(path);
    else disk.rename(path, `${folder}/${base}.log`);
  }
  return { startOffset: settledStart, deletedFiles };
}

/** The highest log start offset that the name of a deleted segment holds; 0 if there is none. */
export function movedStartOffset(disk: Disk, folder: string): number {
  return Math.max(0, ...disk.list(folder).map((name) => Number(deletedSegmentPattern.exec(name)?.[2] ?? 0)));
}

/** Like `settleDeletedSegments`, but deletes nothing. Returns the log start offset. */
export function undoSegmentDeletions(disk: Disk, folder: string, startOffset: number): number {
  const deletion: Eraser = { delete: () => {}, deleteObsolete: () => {}, resume: () => {} };
  return settleDeletedSegments(disk, folder, { startOffset, deletion }).startOffset;
}
