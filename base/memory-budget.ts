// core: the memory that one broker may use for buffers and caches. Each use has a fixed share, so no use can
// starve another or wait for it. Caches have no share: they borrow what the others leave unused. Slow clients
// borrow too, ahead of the caches, because it takes many of them at once to keep a network busy.
//
// A share is a target, not a wall. Its users check `free` before they begin something, and may always finish
// it, so that a batch larger than the share still gets through.
//
// The shares that clients can hold for long are divided by principal: what one holds counts against the
// others only up to a quarter of the share. One that is throttled, slow or stuck thus waits alone. A single
// principal can still use all of a share, and any number of them at most 1 + 3/4 + 1/2 + 1/4 times as much.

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
  /** Uploads and downloads of tiered storage. It limits itself, and the caches make room for it. */
  remote: 0,
} as const;

export type MemoryUse = keyof typeof shares;
export const memoryUses = Object.keys(shares) as readonly MemoryUse[];

const borrowers: readonly MemoryUse[] = ["slowSenders", "slowReaders"];

export type ClientShares = Readonly<
  Record<"requests" | "responses" | "slowSenders" | "slowReaders", MemoryShare>
>;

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
  readonly #principals = new Map<string, { shares: ClientShares; connections: number }>();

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

  /** True if more than one principal is connected. */
  get isShared(): boolean {
    return this.#principals.size > 1;
  }

  /** Returns the shares as the connections of `principal` see them. Each call needs its `leave`. */
  join(principal: string): ClientShares {
    const { requests, responses, slowSenders, slowReaders } = this.of;
    const known = this.#principals.get(principal) ?? {
      connections: 0,
      shares: {
        requests: requests.forPrincipal(),
        responses: responses.forPrincipal(),
        slowSenders: slowSenders.forPrincipal(),
        slowReaders: slowReaders.forPrincipal(),
      },
    };
    this.#principals.set(principal, known);
    known.connections++;
    return known.shares;
  }

  leave(principal: string): void {
    if (--this.#principals.get(principal)!.connections === 0) this.#principals.delete(principal);
  }
}

/** What a share and the principals' views of it have in common. */
interface ShareTotals {
  used: number;
  /** Like `used`, but with no more than a quarter of the share for each principal. */
  counted: number;
  /** The waiters of each view, in the order of their arrival. The views take turns. */
  readonly queues: Map<MemoryShare, Set<() => void>>;
}

export class MemoryShare {
  readonly bytes: number;
  readonly #lendable: () => number;
  #totals: ShareTotals = { used: 0, counted: 0, queues: new Map() };
  #isView = false;
  /** What was taken through this view. */
  #own = 0;
  /** The part of that which does not count against other principals. */
  #excess = 0;

  constructor(bytes: number, lendable = (): number => Number.NEGATIVE_INFINITY) {
    this.bytes = bytes;
    this.#lendable = lendable;
  }

  /** Returns a view of this share, which differs from it in how much is free. */
  forPrincipal(): MemoryShare {
    const view = new MemoryShare(this.bytes, this.#lendable);
    view.#totals = this.#totals;
    view.#isView = true;
    return view;
  }

  get used(): number {
    return this.#totals.used;
  }

  /** Negative while the share is overdrawn. */
  get free(): number {
    return this.bytes - (this.#isView ? this.#totals.counted + this.#excess : this.#totals.used);
  }

  /** What is free, or can be borrowed. Users must `wait` unless it is positive. */
  get available(): number {
    return Math.max(this.free, this.#lendable());
  }

  /** True if less than half is free. */
  get isShort(): boolean {
    return 2 * this.free < this.bytes;
  }

  get waiting(): number {
    let count = 0;
    for (const { size } of this.#totals.queues.values()) count += size;
    return count;
  }

  /** Takes memory, or returns it if `bytes` is negative. */
  add(bytes: number): void {
    const totals = this.#totals;
    this.#own += bytes;
    const excess = this.#isView ? Math.max(0, this.#own - Math.floor(this.bytes / 4)) : 0;
    totals.used += bytes;
    totals.counted += bytes - (excess - this.#excess);
    this.#excess = excess;
    if (bytes < 0 && totals.queues.size > 0) this.#admitWaiters();
  }

  #admitWaiters(): void {
    const { queues } = this.#totals;
    for (const [view, queue] of queues) {
      if (this.#totals.counted >= this.bytes && this.#lendable() <= 0) return;
      if (view.available <= 0) continue;
      const admit = queue.values().next().value!;
      queue.delete(admit);
      // The view goes to the end, where this loop reaches it again.
      queues.delete(view);
      if (queue.size > 0) queues.set(view, queue);
      admit();
    }
  }

  /**
   * For a caller that found nothing available. `admit` must take its memory before it returns, or all other
   * waiters are admitted too. The returned function gives up the place in the queue.
   */
  wait(admit: () => void): () => void {
    const { queues } = this.#totals;
    const queue = queues.get(this) ?? new Set();
    queues.set(this, queue.add(admit));
    return () => {
      if (queue.delete(admit) && queue.size === 0) queues.delete(this);
    };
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
