// core: the memory that one broker may use for buffers and caches. Each use has a fixed share, so no use can
// starve another or wait for it. Caches have no share: they borrow what the others leave unused. Slow clients
// borrow too, ahead of the caches, because it takes many of them at once to keep a network busy.
//
// A share is a target, not a wall. Its users check `free` before they begin something, and may always finish
// it, so that a batch larger than the share still gets through.

const MiB = 1024 * 1024;

/** In 32nds of the budget. */
const shares = {
  /** Requests that are arriving, or whose records are not in a log yet. */
  requests: 4,
  /** Responses that the kernel has not accepted yet. */
  responses: 6,
  /** The requests of clients that take seconds for a transfer. */
  slowSenders: 1,
  /** The responses of such clients, and of those that fetch huge batches. */
  slowReaders: 2,
  /** Records that followers have not acknowledged yet. */
  replication: 4,
  /** Appends that wait for a slow disk. */
  writes: 4,
  /** The keys of a compaction pass. */
  compaction: 8,
  /** Indexes of aborted transactions. The other indexes are searched in their files. */
  indexes: 1,
  /** Incremental fetch sessions. */
  sessions: 2,
  /** Records that were read ahead, and buffers that await reuse. */
  caches: 0,
} as const;

export type MemoryUse = keyof typeof shares;
export const memoryUses = Object.keys(shares) as readonly MemoryUse[];

const borrowers: readonly MemoryUse[] = ["slowSenders", "slowReaders"];

/** One thread gains nothing from more, and the page cache puts the rest of the machine to better use. */
export const defaultBudgetBytesMax = 512 * MiB;
const defaultBudgetBytesMin = 16 * MiB;

/** `memoryBytes` is the broker's part of its container or machine. */
export function defaultBudgetBytes(memoryBytes: number): number {
  return Math.floor(Math.min(defaultBudgetBytesMax, Math.max(defaultBudgetBytesMin, memoryBytes / 4)));
}

export class MemoryBudget {
  readonly bytes: number;
  readonly of: Readonly<Record<MemoryUse, MemoryShare>>;
  readonly #shares: readonly MemoryShare[];

  constructor(bytes: number = defaultBudgetBytesMax) {
    this.bytes = bytes;
    // A loan cannot be recalled, so a quarter is kept back for uses that grow in the meantime.
    const lendable = (): number => this.unused + this.of.caches.used - bytes / 4;
    const entries = memoryUses.map((use) => [
      use,
      new MemoryShare(Math.floor((bytes * shares[use]) / 32), borrowers.includes(use) ? lendable : undefined),
    ]);
    this.of = Object.fromEntries(entries);
    this.#shares = Object.values(this.of);
  }

  /** What caches may still borrow. They must shrink while it is negative. */
  get unused(): number {
    let { bytes } = this;
    for (const share of this.#shares) bytes -= share.used;
    return bytes;
  }
}

export class MemoryShare {
  readonly bytes: number;
  #used = 0;
  /** In the order of their arrival. */
  readonly #waiters = new Set<() => void>();
  readonly #lendable: () => number;

  constructor(bytes: number, lendable = (): number => Number.NEGATIVE_INFINITY) {
    this.bytes = bytes;
    this.#lendable = lendable;
  }

  get used(): number {
    return this.#used;
  }

  /** Negative while the share is overdrawn. */
  get free(): number {
    return this.bytes - this.#used;
  }

  /** What is free, or can be borrowed. Users must `wait` unless it is positive. */
  get available(): number {
    return Math.max(this.free, this.#lendable());
  }

  /** True if more than half is in use. */
  get isShort(): boolean {
    return 2 * this.#used > this.bytes;
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  /** Takes memory, or returns it if `bytes` is negative. */
  add(bytes: number): void {
    this.#used += bytes;
    if (bytes >= 0 || this.#waiters.size === 0) return;
    for (const admit of this.#waiters) {
      if (this.available <= 0) return;
      this.#waiters.delete(admit);
      admit();
    }
  }

  /**
   * For a caller that found nothing available. `admit` must take its memory before it returns, or all other
   * waiters are admitted too. The returned function gives up the place in the queue.
   */
  wait(admit: () => void): () => void {
    this.#waiters.add(admit);
    return () => void this.#waiters.delete(admit);
  }
}

/** What one owner holds of a share. Closing returns all of it, whatever the owner still had in progress. */
export class MemoryHold {
  #share: MemoryShare;
  #bytes = 0;
  #isClosed = false;

  constructor(share: MemoryShare) {
    this.#share = share;
  }

  get share(): MemoryShare {
    return this.#share;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(bytes: number): void {
    if (this.#isClosed) return;
    this.#bytes += bytes;
    this.#share.add(bytes);
  }

  moveTo(share: MemoryShare): void {
    const from = this.#share;
    if (share === from) return;
    this.#share = share;
    share.add(this.#bytes);
    from.add(-this.#bytes);
  }

  set(bytes: number): void {
    if (bytes !== this.#bytes) this.add(bytes - this.#bytes);
  }

  close(): void {
    this.set(0);
    this.#isClosed = true;
  }
}
