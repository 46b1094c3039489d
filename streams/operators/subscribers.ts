// core: the subscriptions to the entries of a foreign-key join's right table. There is one for each left
// entry, so they stay on disk, where those of one foreign key are adjacent. Only the changes that the disk
// may lack are in memory.
//
// A range of the disk cannot be read synchronously, so an update reaches its subscribers through async calls,
// a page at a time. Meanwhile the task takes no subscriptions (task/async-order.ts) and cannot commit, so
// each page is what it would have been at the time of the update.
import { type Entry, textOf } from "../state/entry.ts";
import type { DiskEntry, EntryStore } from "../state/entry-store.ts";
import type { AsyncCall, TaskContext } from "../topology/operator.ts";
import {
  type ForeignKeySubscription,
  type SubscriberKey,
  subscriberKeyCodec,
  subscriptionCodec,
} from "./foreign-key-codecs.ts";

/** How many pages a task reads at the same time. */
const concurrency = 32;
const noKey = new Uint8Array(0);

/** The entries of one foreign key that are in memory, by the key of the left entry. */
interface Group {
  readonly entries: Map<string, Entry>;
  /** Null once the keys have changed. */
  sorted: string[] | null;
}

/** An update of a right entry. */
export interface Notice {
  readonly operator: AsyncCall["operator"];
  readonly foreignKey: Uint8Array;
  readonly timestamp: number;
  /** Gets the subscribers in the order of their keys. It is not called if there are none. */
  send(page: readonly ForeignKeySubscription[]): void;
}

export class Subscribers {
  readonly #task: TaskContext;
  readonly #store: EntryStore;
  readonly #pageSize: number;
  readonly #groups = new Map<string, Group>();
  /** By foreign key, the latest update that has more pages to go. */
  readonly #unfinished = new Map<string, Notice>();

  constructor(task: TaskContext, store: EntryStore, pageSize = 1_000) {
    this.#pageSize = pageSize;
    this.#task = task;
    this.#store = store;
    for (const entry of store.takeLoaded()) this.#index(entry.key as SubscriberKey, entry);
    store.onSaved = (entry) => {
      if (store.disk !== null || entry.stored === null) this.#index(entry.key as SubscriberKey, undefined);
    };
  }

  set(key: SubscriberKey, subscription: ForeignKeySubscription, timestamp: number): void {
    const known = this.#groups.get(textOf(key.foreignKey))?.entries.get(textOf(key.leftKey));
    const entry = known ?? this.#store.create(key, 0, 0);
    this.#store.set(entry, subscription.version === null ? null : subscription, timestamp);
    if (known !== undefined) return;
    this.#index(key, entry);
    this.#task.onRollback(() => this.#index(key, undefined));
  }

  #index({ foreignKey, leftKey }: SubscriberKey, entry: Entry | undefined): void {
    const id = textOf(foreignKey);
    const group = this.#groups.get(id) ?? { entries: new Map<string, Entry>(), sorted: null };
    group.sorted = null;
    if (entry === undefined) group.entries.delete(textOf(leftKey));
    else group.entries.set(textOf(leftKey), entry);
    if (group.entries.size === 0) this.#groups.delete(id);
    else this.#groups.set(id, group);
  }

  notify(notice: Notice): void {
    if (this.#store.disk !== null) {
      this.#readPage(notice, null);
      return;
    }
    let after: string | null = null;
    do after = this.#sendPage(notice, after, []);
    while (after !== null);
  }

  /** `after` is the last left key of the previous page. */
  #readPage(notice: Notice, after: string | null): void {
    const { operator, foreignKey, timestamp } = notice;
    const prefix = subscriberKeyCodec.encode({ foreignKey, leftKey: noKey })!;
    const id = textOf(foreignKey);
    const first = after === null ? noKey : Buffer.from(`${after}\0`, "latin1");
    this.#task.call({
      operator,
      concurrency,
      timestamp,
      orderKey: null,
      timeoutMs: Number.POSITIVE_INFINITY,
      start: () => this.#store.disk!.range(prefix, first, this.#pageSize),
      resume: (saved) => {
        const latest = this.#unfinished.get(id);
        // A newer update has started from the first page, and must not be overwritten.
        if (after !== null && latest !== notice) return;
        const last = this.#sendPage(notice, after, saved as readonly DiskEntry[]);
        this.#setUnfinished(id, last === null ? undefined : notice);
        this.#task.onRollback(() => this.#setUnfinished(id, latest));
        if (last !== null) this.#readPage(notice, last);
      },
    });
  }

  #setUnfinished(id: string, notice: Notice | undefined): void {
    if (notice === undefined) this.#unfinished.delete(id);
    else this.#unfinished.set(id, notice);
  }

  /** Merges a page of the disk with the entries in memory. Returns its last key, or null if none follows. */
  #sendPage(notice: Notice, after: string | null, saved: readonly DiskEntry[]): string | null {
    const pageSize = this.#pageSize;
    const found = new Map<string, unknown>(
      saved.map(([key, value]) => [textOf(key), subscriptionCodec.decode(value)]),
    );
    const group = this.#groups.get(textOf(notice.foreignKey));
    if (group !== undefined) {
      group.sorted ??= [...group.entries.keys()].sort();
      const start = after === null ? 0 : indexAfter(group.sorted, after);
      for (const key of group.sorted.slice(start, start + pageSize))
        found.set(key, group.entries.get(key)!.value);
    }
    // Beyond this many keys, either side may have more than it has contributed.
    const keys = [...found.keys()].sort().slice(0, pageSize);
    const page = keys.flatMap((key) => (found.get(key) as ForeignKeySubscription | null) ?? []);
    if (page.length > 0) notice.send(page);
    return keys[pageSize - 1] ?? null;
  }
}

function indexAfter(sorted: readonly string[], key: string): number {
  let low = 0;
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! > key) high = middle;
    else low = middle + 1;
  }
  return low;
}
