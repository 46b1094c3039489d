// shell: the file of a segment. While the disk makes writers wait, writes are kept in memory, in order, and
// go to the file on the thread pool.
//
// Keeps true: reads see every write and truncation at once; these reach the file in their order; a sync
// covers all that was written before it. What a full disk refused is written again with the next sync.
import { isDiskFull } from "../../base/disk-error.ts";
import type { DiskFile } from "../../base/ports/disk.ts";

/** How fast one disk takes writes. */
export interface WritePace {
  /** Writes should not run on the main thread. */
  readonly isSlow: boolean;
  nowMs(): number;
  /** A write on the main thread took this long. */
  tookMs(ms: number): void;
  /** A write on the thread pool failed. If the disk is only full, the next sync retries it. */
  writeFailed(): void;
}

interface Change {
  readonly position: number;
  /** Null: the file is truncated to `position`. */
  bytes: Uint8Array | null;
}

interface Waiter {
  /** Resolves once this many changes are done, counted since the file was opened. */
  readonly count: number;
  /** Waits until a full disk has room; else it is rejected. */
  readonly outlastsFullDisk: boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Adjacent writes go to the file in one call up to this size. */
const writeBytesMax = 1024 * 1024;

export class WriteBehindFile implements DiskFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #pace: WritePace;
  /** Not in the file yet, in order. */
  readonly #changes: Change[] = [];
  #doneCount = 0;
  readonly #waiters: Waiter[] = [];
  /** Size with all changes done. Only valid while there are changes. */
  #size = 0;
  /**
   * Readers get the bytes below from the file, and see the changes on top of them. Only valid while there are
   * changes.
   */
  #fileBytes = 0;
  #isWriting = false;
  #isClosed = false;
  #error: unknown = null;

  constructor(file: DiskFile, pace: WritePace) {
    this.path = file.path;
    this.#file = file;
    this.#pace = pace;
  }

  size(): number {
    return this.#changes.length === 0 ? this.#file.size() : this.#size;
  }

  writeAt(buffers: readonly Uint8Array[], position: number): void {
    if (this.#changes.length === 0 && !this.#pace.isSlow && this.#file.writeWouldBlock !== true) {
      const beganMs = this.#pace.nowMs();
      this.#file.writeAt(buffers, position);
      this.#pace.tookMs(this.#pace.nowMs() - beganMs);
      return;
    }
    this.#writeLater(buffers, position);
  }

  async writeInBackground(buffers: readonly Uint8Array[], position: number): Promise<void> {
    this.#writeLater(buffers, position);
    await this.written();
  }

  #writeLater(buffers: readonly Uint8Array[], position: number): void {
    const bytes = Buffer.concat(buffers);
    this.#add({ position, bytes });
    this.#size = Math.max(this.#size, position + bytes.length);
  }

  prefetch(position: number, length: number): Promise<void> {
    return this.#file.prefetch(position, length);
  }

  readAt(into: Uint8Array, position: number): number {
    if (this.#changes.length === 0) return this.#file.readAt(into, position);
    const length = Math.max(0, Math.min(this.#size - position, into.length));
    const fromFile = Math.max(0, Math.min(this.#fileBytes - position, length));
    if (fromFile > 0) this.#file.readAt(into.subarray(0, fromFile), position);
    into.fill(0, fromFile, length);
    for (const { position: start, bytes } of this.#changes) {
      const from = Math.max(start, position);
      const to = Math.min(start + (bytes?.length ?? 0), position + length);
      if (bytes !== null && from < to) into.set(bytes.subarray(from - start, to - start), from - position);
    }
    return length;
  }

  truncate(size: number): void {
    if (this.#changes.length === 0) {
      this.#file.truncate(size);
      return;
    }
    for (const change of this.#changes)
      if (change.bytes !== null) change.bytes = change.bytes.subarray(0, Math.max(0, size - change.position));
    this.#add({ position: size, bytes: null });
    this.#fileBytes = Math.min(this.#fileBytes, size);
    this.#size = size;
  }

  /** Null when everything is in the page cache. Else resolves when it is, or rejects if the disk fails. */
  written(): Promise<void> | null {
    return this.#changes.length === 0 ? null : this.#whenWritten(true);
  }

  #whenWritten(outlastsFullDisk: boolean): Promise<void> {
    if (this.#error !== null && !isDiskFull(this.#error)) return Promise.reject(this.#error);
    const count = this.#doneCount + this.#changes.length;
    return new Promise((resolve, reject) => this.#waiters.push({ count, outlastsFullDisk, resolve, reject }));
  }

  async sync(): Promise<void> {
    if (this.#changes.length > 0) {
      const written = this.#whenWritten(false);
      if (isDiskFull(this.#error)) void this.#write();
      await written;
    }
    await this.#file.sync();
  }

  /** Changes that wait are still written, if the disk has room. */
  close(): void {
    this.#isClosed = true;
    if (!this.#isWriting) this.#closeFile();
  }

  #closeFile(): void {
    for (const { resolve } of this.#waiters.splice(0)) resolve();
    this.#file.close();
  }

  #add(change: Change): void {
    if (this.#changes.length === 0) {
      this.#size = this.#file.size();
      this.#fileBytes = this.#size;
    }
    this.#changes.push(change);
    if (!this.#isWriting && this.#error === null) void this.#write();
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    this.#error = null;
    try {
      while (this.#changes.length > 0) await this.#writeNext();
    } catch (error) {
      this.#error = error;
      const all = this.#waiters.splice(0);
      const staying = isDiskFull(error) ? all.filter(({ outlastsFullDisk }) => outlastsFullDisk) : [];
      this.#waiters.push(...staying);
      for (const waiter of all) if (!staying.includes(waiter)) waiter.reject(error);
      this.#pace.writeFailed();
    }
    this.#isWriting = false;
    if (this.#isClosed) this.#closeFile();
  }

  async #writeNext(): Promise<void> {
    const { position, bytes } = this.#changes[0]!;
    if (bytes === null) {
      this.#file.truncate(position);
      this.#done(1);
      return;
    }
    const buffers = [bytes];
    let end = position + bytes.length;
    for (const next of this.#changes.slice(1)) {
      if (next.bytes === null || next.position !== end || end - position >= writeBytesMax) break;
      buffers.push(next.bytes);
      end += next.bytes.length;
    }
    await this.#file.writeInBackground(buffers, position);
    for (const { position: start, bytes: left } of this.#changes.slice(0, buffers.length)) {
      // A truncation in the meantime has shortened `left`. It is a change of its own, and comes next.
      if (left!.length > 0) this.#fileBytes = Math.max(this.#fileBytes, start + left!.length);
    }
    this.#done(buffers.length);
  }

  #done(count: number): void {
    this.#changes.splice(0, count);
    this.#doneCount += count;
    while (this.#waiters.length > 0 && this.#waiters[0]!.count <= this.#doneCount)
      this.#waiters.shift()!.resolve();
  }
}

export interface Closable {
  /** The next use opens the file again. */
  closeIdle(): void;
}

/**
 * The open segment files of a log directory that are only read. Over the limit, the file that was longest
 * unused is closed.
 *
 * A file that is written, or waits for a sync, is not in here: a failed write-back would go unnoticed if it
 * were closed. This bounds the indexes in memory; the disk adapter keeps descriptors within their limit.
 */
export class IdleFiles {
  readonly #max: number;
  /** In order of use, the latest last. */
  readonly #files = new Set<Closable>();

  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#files.size;
  }

  used(file: Closable): void {
    this.#files.delete(file);
    this.#files.add(file);
    if (this.#files.size <= this.#max) return;
    for (const oldest of this.#files) {
      this.#files.delete(oldest);
      oldest.closeIdle();
      return;
    }
  }

  forget(file: Closable): void {
    this.#files.delete(file);
  }
}
