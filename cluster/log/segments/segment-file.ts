// shell: the file of a segment. While the disk makes writers wait, writes are kept in memory, in order, and
// go to the file on the thread pool.
//
// Invariants: reads see every write and truncation at once; these reach the file in their order; a sync
// covers all that was written before it. What a full disk refused is written again with the next sync.
import { isDiskFull } from "../../../base/disk-error.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";

/** How fast a disk accepts writes. */
export interface WritePace {
  /** True if writes should not run on the main thread. */
  readonly isSlow: boolean;
  nowMs(): number;
  /** A write on the main thread took this long. */
  tookMs(ms: number): void;
  /** A write on the thread pool failed. If the disk is only full, the next sync retries it. */
  writeFailed(): void;
  /** Bytes have begun to wait in memory or, if negative, have ceased to. */
  queued?(bytes: number): void;
}

interface Change {
  readonly position: number;
  /** Null if the file is truncated to `position`. */
  bytes: Uint8Array | null;
  /** A truncation may shorten `bytes`, but frees no memory. */
  readonly heldBytes: number;
}

interface Waiter {
  /** Resolves once this many changes are done, counted since the file was opened. */
  readonly count: number;
  /** If true, this waits until a full disk has space instead of being rejected. */
  readonly outlastsFullDisk: boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Adjacent writes are merged into one call up to this size. */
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
   * Readers get the bytes below this position from the file, overlaid with the changes. Valid only while
   * there are changes.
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

  get hasWaitingChanges(): boolean {
    return this.#changes.length > 0;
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
    this.#add({ position, bytes, heldBytes: bytes.length });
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
    this.#add({ position: size, bytes: null, heldBytes: 0 });
    this.#fileBytes = Math.min(this.#fileBytes, size);
    this.#size = size;
  }

  /**
   * Null when everything is in the page cache. Otherwise resolves when it is, or rejects if the disk fails.
   */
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
    this.#drop(this.#changes.length);
    this.#file.close();
  }

  #add(change: Change): void {
    if (this.#changes.length === 0) {
      this.#size = this.#file.size();
      this.#fileBytes = this.#size;
    }
    this.#changes.push(change);
    this.#pace.queued?.(change.heldBytes);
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

  #drop(count: number): void {
    for (const { heldBytes } of this.#changes.splice(0, count)) this.#pace.queued?.(-heldBytes);
  }

  #done(count: number): void {
    this.#drop(count);
    this.#doneCount += count;
    while (this.#waiters.length > 0 && this.#waiters[0]!.count <= this.#doneCount)
      this.#waiters.shift()!.resolve();
  }
}
