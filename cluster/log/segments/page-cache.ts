// shell: which parts of segments are probably in the page cache, and how the others are read into it: on the
// thread pool, a few reads at a time, and one read for all who need the same part.
//
// Bytes that were written or read recently are assumed to be cached: remembering that costs nanoseconds,
// while asking the kernel costs a system call. The page cache drops what was unused for longest, so a part
// counts as cached until `presumedCacheBytes` more have gone through the logs of the directory. A wrong guess
// costs time only: the part is read twice, or the reader waits for the disk.
import type { DiskFile } from "../../../base/ports/disk.ts";

/** Kept low, because the thread pool also has to run syncs. */
const readsAtOnce = 4;
/** A reader that needs only a little now will need the following bytes next. */
const prefetchBytesMin = 2 * 1024 * 1024;
/** Any machine that serves logs of this size has at least this much page cache. */
const presumedCacheBytes = 1024 * 1024 * 1024;
/** A longer range is split, so that its end does not expire with its start. */
const rangeBytesMax = 64 * 1024 * 1024;
const rangesMax = 32;

/** Counts the bytes that one log directory has written or loaded from disk. */
interface CacheTraffic {
  bytes: number;
}

/** For one log directory. */
export class PageCache {
  readonly traffic: CacheTraffic = { bytes: 0 };
  #running = 0;
  readonly #waiting: (() => void)[] = [];

  /** Resolves with false if the range could not be read. The reader's own read then reports the error. */
  async load(file: DiskFile, from: number, to: number): Promise<boolean> {
    if (this.#running === readsAtOnce) await new Promise<void>((resolve) => void this.#waiting.push(resolve));
    else this.#running++;
    let isLoaded = true;
    try {
      await file.prefetch(from, to - from);
    } catch {
      // The file may be closed, or the disk broken.
      isLoaded = false;
    }
    // Hand this slot directly to the next read, so that no other read can take it in between.
    const next = this.#waiting.shift();
    if (next === undefined) this.#running--;
    else next();
    return isLoaded;
  }
}

/** The cached parts of one segment. */
export class CachedRanges {
  readonly #cache: PageCache;
  readonly #cached: RecentRanges;
  #loading: { from: number; to: number; done: Promise<void> }[] = [];

  constructor(cache: PageCache) {
    this.#cache = cache;
    this.#cached = new RecentRanges(cache.traffic);
  }

  /** Records that these bytes were written or read. */
  add(from: number, to: number): void {
    if (this.#cached.has(from, to)) return;
    this.#cache.traffic.bytes += to - from;
    this.#cached.add(from, to);
  }

  /** Null when the part is probably cached. Otherwise resolves once it is, or could not be read. */
  load(file: DiskFile, range: { from: number; to: number; size: number }): Promise<void> | null {
    const { from, size } = range;
    const wanted = Math.min(range.to, size);
    if (wanted <= from || this.#cached.has(from, wanted)) return null;
    const known = this.#loading.find((one) => one.from <= from && wanted <= one.to);
    if (known !== undefined) return known.done;
    const to = Math.min(size, Math.max(wanted, from + prefetchBytesMin));
    const done = this.#cache.load(file, from, to).then((isLoaded) => {
      this.#loading = this.#loading.filter((one) => one.done !== done);
      if (isLoaded) this.add(from, to);
    });
    this.#loading.push({ from, to, done });
    return done;
  }

  /** Called when the file was truncated, because different bytes will follow. */
  clear(): void {
    this.#cached.clear();
    this.#loading = [];
  }
}

interface CachedRange {
  readonly from: number;
  to: number;
  /** The traffic counter when the range was added. */
  readonly addedAt: number;
}

/** Ranges of a segment, each of which expires once it has probably left the page cache. */
export class RecentRanges {
  readonly #traffic: CacheTraffic;
  /** Oldest first. */
  #ranges: CachedRange[] = [];

  constructor(traffic: CacheTraffic) {
    this.#traffic = traffic;
  }

  has(from: number, to: number): boolean {
    for (const range of this.#ranges) {
      if (range.from <= from && to <= range.to && this.#isRecent(range)) return true;
    }
    return false;
  }

  add(from: number, to: number): void {
    for (const range of this.#ranges) {
      if (range.from > from || from > range.to || to - range.from > rangeBytesMax) continue;
      if (!this.#isRecent(range)) continue;
      range.to = Math.max(range.to, to);
      return;
    }
    this.#ranges = this.#ranges.filter(
      (range) => this.#isRecent(range) && !(from <= range.from && range.to <= to),
    );
    if (this.#ranges.length === rangesMax) this.#ranges.shift();
    this.#ranges.push({ from, to, addedAt: this.#traffic.bytes });
  }

  clear(): void {
    this.#ranges = [];
  }

  #isRecent({ addedAt }: CachedRange): boolean {
    return this.#traffic.bytes - addedAt <= presumedCacheBytes;
  }
}
