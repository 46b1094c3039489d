// adapter: one open file. Reads and writes are synchronous, since the page cache takes microseconds. Syncs,
// and calls that may wait for the disk, run on the thread pool.
import {
  fdatasync,
  fstatSync,
  ftruncateSync,
  read,
  readSync,
  write,
  writeSync,
  writev,
  writevSync,
} from "node:fs";
import { DiskError } from "../disk-error.ts";
import type { DiskErrorCode, DiskFile } from "../ports/disk.ts";
import { monotonicMs } from "../timers.ts";
import { type DescriptorPool, type PooledFile, untilDescriptorFree } from "./descriptor-pool.ts";
import { noteCall } from "./host.ts";

/** Receives what `prefetch` reads. All files share it, since the bytes are not used. */
let discarded: Buffer | null = null;
const prefetchStepBytes = 1024 * 1024;

export class RealFile implements DiskFile {
  readonly path: string;
  private readonly pool: DescriptorPool;
  private readonly file: PooledFile;
  private closed = false;
  /** Calls that are running on the thread pool, or are queued for it. */
  private pendingCalls = 0;

  constructor(pool: DescriptorPool, path: string, flags: number) {
    this.path = path;
    this.pool = pool;
    this.file = pool.add(path, flags);
  }

  size(): number {
    return this.call("ask for the size of", (descriptor) => fstatSync(descriptor).size);
  }

  get writeWouldBlock(): boolean {
    return this.pool.isCrowded(this.file);
  }

  writeAt(buffers: readonly Uint8Array[], position: number): void {
    this.call("write", (descriptor) => {
      this.pool.noteWrite(this.file);
      if (buffers.length === 1) writeAll(descriptor, buffers[0]!, position);
      else if (buffers.length > 1) writeMany(descriptor, buffers, position);
    });
  }

  readAt(into: Uint8Array, position: number): number {
    return this.call("read", (descriptor) => {
      let at = 0;
      while (at < into.length) {
        const count = readSync(descriptor, into, at, into.length - at, position + at);
        if (count === 0) break;
        at += count;
      }
      return at;
    });
  }

  async prefetch(position: number, length: number): Promise<void> {
    for (let at = 0; at < length; at += prefetchStepBytes) {
      if ((await this.readAndDiscard(position + at, Math.min(prefetchStepBytes, length - at))) === 0) return;
    }
  }

  private readAndDiscard(position: number, length: number): Promise<number> {
    discarded ??= Buffer.allocUnsafeSlow(prefetchStepBytes);
    const into = discarded;
    return this.withSlot("read", () =>
      this.withDescriptor((descriptor, done) => read(descriptor, into, 0, length, position, done)),
    );
  }

  truncate(size: number): void {
    this.call("truncate", (descriptor) => {
      this.pool.noteWrite(this.file);
      ftruncateSync(descriptor, size);
    });
  }

  writeInBackground(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.withSlot("write", async () => {
      if (this.writeWouldBlock) await this.pool.flushOne();
      await this.withDescriptor((descriptor, done) => {
        this.pool.noteWrite(this.file);
        const filled = buffers.filter(({ length }) => length > 0);
        writeFrom(descriptor, { left: filled, at: position }, (error) => {
          // A sync that began during the write may not cover it.
          this.pool.noteWrite(this.file);
          done(error);
        });
      });
    });
  }

  sync(): Promise<void> {
    return this.syncWith((descriptor, done) => this.pool.calls.fsync(descriptor, done));
  }

  syncData(): Promise<void> {
    return this.syncWith(fdatasync);
  }

  private syncWith(call: SyncCall): Promise<void> {
    const { pool, file } = this;
    const isReady = !this.closed && file.descriptor >= 0 && file.flushing === null;
    if (isReady && pool.takeSlot()) return this.syncInSlot(call);
    return this.withSlot("sync", async () => {
      // If two syncs ran concurrently, only one of them would see a failure.
      while (file.flushing !== null) await file.flushing;
      await this.flush(call);
      if (file.syncError !== null) throw file.syncError;
    });
  }

  /** Every commit comes here, and usually has nothing to wait for but the disk. */
  private async syncInSlot(call: SyncCall): Promise<void> {
    this.pendingCalls++;
    await this.flush(call);
    this.pool.freeSlot();
    if (--this.pendingCalls === 0 && this.closed) this.release();
    if (this.file.syncError !== null) throw diskError(this.file.syncError, this.path, "sync");
  }

  /** Rejects only if the file cannot be opened. A failed sync is left in `syncError`. */
  private flush(call: SyncCall): Promise<void> {
    const { pool, file } = this;
    return new Promise((resolve) => {
      const descriptor = pool.descriptorOf(file);
      const { writes } = file;
      file.running++;
      call(descriptor, (error) => {
        file.running--;
        file.syncError ??= error;
        pool.noteSynced(file, writes);
        resolve();
      });
    });
  }

  private async withSlot<T>(doing: string, run: () => Promise<T>): Promise<T> {
    if (this.closed) throw new DiskError({ code: "ECLOSED", path: this.path, doing });
    this.pendingCalls++;
    try {
      return await this.pool.withSlot(() => untilDescriptorFree(run));
    } catch (error) {
      throw diskError(error, this.path, doing);
    } finally {
      if (--this.pendingCalls === 0 && this.closed) this.release();
    }
  }

  private withDescriptor<T>(run: (descriptor: number, done: Done<T>) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const descriptor = this.pool.descriptorOf(this.file);
      this.file.running++;
      run(descriptor, (error, result) => {
        this.file.running--;
        if (error === null) resolve(result as T);
        else reject(error);
      });
    });
  }

  /** Closing a descriptor during a call would let another file get the same number. */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    if (this.pendingCalls === 0) this.release();
  }

  private release(): void {
    attempt(this.path, "close", () => this.pool.remove(this.file));
  }

  private call<T>(doing: string, run: (descriptor: number) => T): T {
    if (this.closed) throw new DiskError({ code: "ECLOSED", path: this.path, doing });
    return attempt(this.path, doing, () => run(this.pool.descriptorOf(this.file)));
  }
}

function writeFrom(
  descriptor: number,
  { left, at }: { left: readonly Uint8Array[]; at: number },
  done: Done<void>,
): void {
  const next = (error: NodeJS.ErrnoException | null, written: number): void => {
    if (error !== null) done(error);
    else writeFrom(descriptor, { left: withoutFirst(left, written), at: at + written }, done);
  };
  if (left.length === 0) done(null);
  else if (left.length === 1) write(descriptor, left[0]!, 0, left[0]!.length, at, next);
  else writev(descriptor, left.slice(0, buffersAtOnce) as Uint8Array[], at, next);
}

type SyncCall = (descriptor: number, done: (error: Error | null) => void) => void;
type Done<T> = (error: NodeJS.ErrnoException | null, result?: T) => void;

function writeAll(descriptor: number, bytes: Uint8Array, position: number): void {
  let at = 0;
  while (at < bytes.length) {
    at += writeSync(descriptor, bytes, at, bytes.length - at, position + at);
  }
}

/**
 * Usually one system call. After a partial write (a signal, a nearly full disk) the rest is written buffer by
 * buffer.
 */
function writeMany(descriptor: number, buffers: readonly Uint8Array[], position: number): void {
  let written = writevSync(descriptor, buffers as Uint8Array[], position);
  let at = position;
  for (const buffer of buffers) {
    const done = Math.min(written, buffer.length);
    if (done < buffer.length) writeAll(descriptor, buffer.subarray(done), at + done);
    written -= done;
    at += buffer.length;
  }
}

/** The most buffers for one system call (IOV_MAX). */
const buffersAtOnce = 1024;

function withoutFirst(buffers: readonly Uint8Array[], bytes: number): Uint8Array[] {
  const left = [...buffers];
  let rest = bytes;
  while (left.length > 0 && rest >= left[0]!.length) rest -= left.shift()!.length;
  if (rest > 0) left[0] = left[0]!.subarray(rest);
  return left;
}

/** Error codes that callers treat as equivalent to another code. */
const aliases: Readonly<Record<string, DiskErrorCode>> = {
  EDQUOT: "ENOSPC",
  ENXIO: "EIO",
  ENODEV: "EIO",
  ESTALE: "EIO",
  EPERM: "EACCES",
  EROFS: "EACCES",
  EBADF: "ECLOSED",
};

export function diskError(cause: unknown, path: string, doing: string): DiskError {
  const { code: name = "UNKNOWN" } = (cause ?? {}) as { code?: string };
  return new DiskError({ code: aliases[name] ?? name, name, path, doing, cause });
}

/** Runs one system call and throws its error as a DiskError. */
export function attempt<T>(path: string, doing: string, call: () => T): T {
  const sinceMs = monotonicMs();
  try {
    return call();
  } catch (error) {
    if (error instanceof DiskError) throw error;
    throw diskError(error, path, doing);
  } finally {
    noteCall(doing, path, sinceMs);
  }
}
