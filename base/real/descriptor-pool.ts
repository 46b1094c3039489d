// adapter: keeps the open files of this thread within the limit of the process. Any number of files can be in
// use: at the limit an idle one gives up its descriptor, and is opened again by its path at its next use.
//
// Invariants:
// - A file with unsynced writes is synced before it gives up its descriptor, because the kernel may report a
//   failed write-back only to descriptors that were open at the time. Its next `sync` reports the failure.
// - A file stays the same file when it is renamed, replaced or removed through the disk adapter.
// - Calls on the thread pool hold at most half of the descriptors, and further ones wait. So a synchronous
//   call can always take a descriptor from an idle file, also after EMFILE or ENFILE.
import { closeSync, fstatSync, fsync, fsyncSync, openSync, readFileSync } from "node:fs";
import { devNull } from "node:os";
import { dirname, resolve } from "node:path";
import { descriptorBudget, fileDescriptorsMin } from "../descriptor-budget.ts";
import { isOutOfDescriptors } from "../disk-error.ts";
import { monotonicMs, setTimeout } from "../timers.ts";

/** How long the pool stays at its reduced size after the system has refused a descriptor. */
const shortageMs = 10_000;
const retryMs = 10;
/** A worker thread needs a few files at a time. It must not query the limit, which takes a descriptor. */
const workerFilesMax = 16;
/** The maximum fraction of the descriptors that files with unsynced writes should hold. */
const dirtyShare = 0.75;

/** Of new files. Logs and the sync journal hold password hashes, and Connect's topics hold passwords. */
export const fileMode = 0o640;

/** The pool's system calls. Tests replace them to inject failures. */
export interface PoolCalls {
  openSync(path: string, flags: number | string, mode?: number): number;
  fsyncSync(descriptor: number): void;
  fsync(descriptor: number, done: (error: Error | null) => void): void;
}

export interface PoolOptions {
  readonly max: number;
  /** How long a synchronous call waits for a descriptor when the pool has none left to give up. */
  readonly waitMsMax: number;
  readonly calls?: PoolCalls;
}

/** What the pool knows about a file that is in use. */
export class PooledFile {
  /** Absolute. It follows renames. */
  path: string;
  /** -1 while the file has none. */
  descriptor = -1;
  /** Noted when it gives up its descriptor, to recognize the file again. */
  inode = -1n;
  /** Writes so far, and how many of them a sync has covered. */
  writes = 0;
  syncedWrites = 0;
  /** Used since the pool last considered closing it. */
  wasUsed = false;
  /** Calls on the thread pool that use the descriptor. */
  running = 0;
  /** Its path may lead to another file, or to none, so it keeps its descriptor. */
  isUnlinked = false;
  /** A sync that the pool has started. */
  flushing: Promise<void> | null = null;
  /** The error of such a sync. */
  syncError: unknown = null;

  constructor(path: string) {
    this.path = resolve(path);
  }
}

export class DescriptorPool {
  /** How often a file had to give up its descriptor. */
  evictions = 0;
  /** Called when the system has refused a descriptor, at most once in `shortageMs`. */
  onShortage: (code: string) => void = () => {};
  readonly calls: PoolCalls;
  readonly #waitMsMax: number;
  #configuredMax: number;
  #shortage: { max: number; readonly untilMs: number } | null = null;
  /** The files that have a descriptor, oldest first: without unsynced writes, and with them. */
  readonly #clean = new Set<PooledFile>();
  readonly #dirty = new Set<PooledFile>();
  /** Each file in use, under its path and under every folder above it. */
  readonly #byPath = new Map<string, Set<PooledFile>>();
  /** Descriptors that are held only to be given up when the system refuses new ones. */
  readonly #spares: number[] = [];
  /** Descriptors of `borrow`. */
  #borrowed = 0;
  #running = 0;
  readonly #waiting = new Set<() => void>();

  constructor({ max, waitMsMax, calls = { openSync, fsyncSync, fsync } }: PoolOptions) {
    this.#configuredMax = max;
    this.#waitMsMax = waitMsMax;
    this.calls = calls;
  }

  /** Descriptors in use. */
  get size(): number {
    return this.#clean.size + this.#dirty.size + this.#borrowed;
  }

  get max(): number {
    if (this.#shortage !== null && monotonicMs() >= this.#shortage.untilMs) this.#shortage = null;
    return Math.min(this.#configuredMax, this.#shortage?.max ?? Number.POSITIVE_INFINITY);
  }

  setMax(max: number): void {
    this.#configuredMax = max;
    this.#shrinkTo(max);
  }

  // ---- Files ----

  add(path: string, flags: number): PooledFile {
    const file = new PooledFile(path);
    file.descriptor = this.#open(path, flags);
    this.#clean.add(file);
    this.#index(file);
    this.#refillSpares();
    return file;
  }

  remove(file: PooledFile): void {
    this.#unindex(file);
    if (file.flushing !== null) void file.flushing.then(() => this.remove(file)).catch(() => {});
    else if (file.descriptor >= 0) this.#close(file);
    this.#refillSpares();
  }

  /** Valid until the next call of the pool, or as long as `file.running` is above 0. */
  descriptorOf(file: PooledFile): number {
    file.wasUsed = true;
    if (file.descriptor >= 0) return file.descriptor;
    const descriptor = this.#open(file.path, "r+");
    if (fstatSync(descriptor, { bigint: true }).ino !== file.inode) {
      closeSync(descriptor);
      throw Object.assign(new Error(`${file.path} was replaced by another file`), { code: "ESTALE" });
    }
    file.descriptor = descriptor;
    this.#clean.add(file);
    return descriptor;
  }

  noteWrite(file: PooledFile): void {
    if (file.writes++ > file.syncedWrites) return;
    this.#clean.delete(file);
    this.#dirty.add(file);
  }

  /** A sync has covered the first `writes` writes. */
  noteSynced(file: PooledFile, writes: number): void {
    file.syncedWrites = Math.max(file.syncedWrites, writes);
    if (file.syncedWrites === file.writes && this.#dirty.delete(file)) this.#clean.add(file);
  }

  /** Whether another file should be synced before this one is written. */
  isCrowded(file: PooledFile): boolean {
    return file.writes === file.syncedWrites && this.#dirty.size >= this.max * dirtyShare;
  }

  /** Syncs the oldest idle file with unsynced writes on the thread pool. Call it within `withSlot`. */
  async flushOne(): Promise<void> {
    const file = leastUsed(this.#dirty);
    if (file === null) return;
    const { writes } = file;
    file.running++;
    file.flushing = new Promise((done) => {
      this.calls.fsync(file.descriptor, (error) => {
        file.running--;
        file.flushing = null;
        file.syncError ??= error;
        this.noteSynced(file, writes);
        done();
      });
    });
    await file.flushing;
  }

  // ---- Names ----

  /** To be called after a file or folder was renamed. */
  renamed(from: string, to: string): void {
    const old = resolve(from);
    for (const file of [...(this.#byPath.get(old) ?? [])]) {
      this.#unindex(file);
      file.path = resolve(to) + file.path.slice(old.length);
      this.#index(file);
    }
  }

  /** To be called before a file or folder loses its name: the files in use there keep their descriptors. */
  unlinking(path: string): void {
    for (const file of [...(this.#byPath.get(resolve(path)) ?? [])]) {
      this.descriptorOf(file);
      file.isUnlinked = true;
      this.#unindex(file);
    }
  }

  #index(file: PooledFile): void {
    for (const path of pathsAbove(file.path))
      this.#byPath.set(path, (this.#byPath.get(path) ?? new Set<PooledFile>()).add(file));
  }

  #unindex(file: PooledFile): void {
    for (const path of pathsAbove(file.path)) {
      const files = this.#byPath.get(path);
      if (files?.delete(file) && files.size === 0) this.#byPath.delete(path);
    }
  }

  // ---- Calls on the thread pool ----

  /**
   * Runs a call that holds one descriptor: immediately if one is available, otherwise after an earlier call
   * ends.
   */
  async withSlot<T>(run: () => Promise<T>): Promise<T> {
    if (!this.takeSlot()) await new Promise<void>((start) => this.#waiting.add(start));
    try {
      return await run();
    } finally {
      this.freeSlot();
    }
  }

  /** False if the caller would have to wait. Otherwise it must call `freeSlot` later. */
  takeSlot(): boolean {
    if (this.#waiting.size > 0 || !this.#hasFreeSlot) return false;
    this.#running++;
    return true;
  }

  freeSlot(): void {
    this.#running--;
    for (const start of this.#waiting) {
      if (!this.#hasFreeSlot) break;
      this.#waiting.delete(start);
      this.#running++;
      start();
    }
  }

  get #hasFreeSlot(): boolean {
    return this.#running < this.max / 2;
  }

  /** Lends `use` a descriptor of the path, which `open` opens on the thread pool. */
  borrow(
    { path, flags, open }: { path: string; flags: number | string; open: () => Promise<number> },
    use: (descriptor: number) => Promise<void>,
  ): Promise<void> {
    return this.withSlot(async () => {
      this.#shrinkTo(this.max - 1);
      this.#borrowed++;
      let descriptor = -1;
      try {
        descriptor = await open().catch((error: unknown) => {
          if (!isOutOfDescriptors(error)) throw error;
          // On this thread, so that no new connection can take the descriptor that is given up for it.
          return untilDescriptorFree(() => this.#open(path, flags));
        });
        await use(descriptor);
      } finally {
        this.#borrowed--;
        if (descriptor >= 0) closeSync(descriptor);
        this.#refillSpares();
      }
    });
  }

  // ---- Descriptors ----

  /** Runs a synchronous call that needs a descriptor only until it returns. */
  briefly<T>(call: () => T): T {
    try {
      return this.#despiteShortage(call);
    } finally {
      this.#refillSpares();
    }
  }

  #open(path: string, flags: number | string): number {
    this.#shrinkTo(this.max - 1);
    return this.#despiteShortage(() => this.calls.openSync(path, flags, fileMode));
  }

  #despiteShortage<T>(call: () => T): T {
    for (let waitedMs = 0; ; ) {
      try {
        return call();
      } catch (error) {
        if (!isOutOfDescriptors(error)) throw error;
        this.#noteShortage(error.code);
        if (this.#evictOne() || this.#closeSpare()) continue;
        if (waitedMs >= this.#waitMsMax) throw error;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs);
        waitedMs += retryMs;
      }
    }
  }

  #noteShortage(code: string): void {
    const max = Math.min(this.max, Math.max(fileDescriptorsMin, this.size + this.#spares.length));
    if (this.#shortage !== null) this.#shortage.max = max;
    else {
      this.#shortage = { max, untilMs: monotonicMs() + shortageMs };
      this.onShortage(code);
    }
  }

  #shrinkTo(size: number): void {
    while (this.size > size) if (!this.#evictOne()) return;
  }

  /** False: no file can give up its descriptor. */
  #evictOne(): boolean {
    const file = leastUsed(this.#clean) ?? leastUsed(this.#dirty);
    if (file === null) return false;
    try {
      file.inode = fstatSync(file.descriptor, { bigint: true }).ino;
      if (file.writes > file.syncedWrites) this.calls.fsyncSync(file.descriptor);
    } catch (error) {
      file.syncError ??= error;
    }
    file.syncedWrites = file.writes;
    try {
      this.#close(file);
    } catch (error) {
      file.syncError ??= error;
    }
    this.evictions++;
    return true;
  }

  #close(file: PooledFile): void {
    const { descriptor } = file;
    file.descriptor = -1;
    this.#clean.delete(file);
    this.#dirty.delete(file);
    closeSync(descriptor);
  }

  #closeSpare(): boolean {
    const spare = this.#spares.pop();
    if (spare !== undefined) closeSync(spare);
    return spare !== undefined;
  }

  #refillSpares(): void {
    try {
      while (this.#spares.length < fileDescriptorsMin) this.#spares.push(this.calls.openSync(devNull, "r"));
    } catch {
      // The next descriptor that is closed becomes a spare.
    }
  }
}

/**
 * The second-chance approximation of "least recently used", in which using a file costs only one assignment.
 */
function leastUsed(files: Set<PooledFile>): PooledFile | null {
  // A file that is moved to the end is visited again.
  for (const file of files) {
    if (file.running > 0 || file.isUnlinked) continue;
    if (!file.wasUsed) return file;
    file.wasUsed = false;
    files.delete(file);
    files.add(file);
  }
  return null;
}

function* pathsAbove(path: string): Generator<string> {
  for (let at = path; dirname(at) !== at; at = dirname(at)) yield at;
}

/** Repeats a call for as long as the system refuses it a descriptor. */
export async function untilDescriptorFree<T>(call: () => T | Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isOutOfDescriptors(error)) throw error;
    }
    await new Promise<void>((retry) => setTimeout(retry, 10 * retryMs));
  }
}

/** The limit of this process. Node raises the soft limit to the hard one when it starts. */
export function openFilesLimit(): number {
  if (process.platform === "win32") return Number.POSITIVE_INFINITY;
  let limit: unknown;
  try {
    limit = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
  } catch {
    const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
    limit = report.userLimits?.open_files?.soft;
  }
  return Number(limit) > 0 ? Number(limit) : Number.POSITIVE_INFINITY;
}

let shared: DescriptorPool | null = null;

/** The pool of all disks of this thread. Only a worker thread can afford to wait for as long as it takes. */
export function descriptorPool(): DescriptorPool {
  const { isMainThread } = process.getBuiltinModule("node:worker_threads");
  shared ??= isMainThread
    ? new DescriptorPool({ max: descriptorBudget(openFilesLimit()).shared, waitMsMax: 5_000 })
    : new DescriptorPool({ max: workerFilesMax, waitMsMax: Number.POSITIVE_INFINITY });
  return shared;
}
