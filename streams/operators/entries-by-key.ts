// core: the entries of a EntryStore, found by their key and in the order of their times. They leave when
// their time has passed.
import { MinHeap } from "../../base/min-heap.ts";
import type { Entry } from "../state/entry.ts";
import type { EntryStore } from "../state/entry-store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { idOf } from "../state/table-store.ts";
import type { TaskContext } from "../topology/operator.ts";

/** Entries that leave in the order of their times. */
export class EntriesByTime {
  readonly #task: TaskContext;
  readonly #spec: StoreSpec;
  readonly #timeOf: (entry: Entry) => number;
  readonly #entries: MinHeap<Entry>;

  constructor(task: TaskContext, spec: StoreSpec, timeOf: (entry: Entry) => number) {
    this.#task = task;
    this.#spec = spec;
    this.#timeOf = timeOf;
    this.#entries = new MinHeap((one, other) => timeOf(one) < timeOf(other));
  }

  push(entry: Entry): void {
    this.#entries.push(entry);
  }

  /** The time of the first entry; infinity: there is none. */
  get firstTime(): number {
    const entry = this.#entries.peek();
    return entry === null ? Number.POSITIVE_INFINITY : this.#timeOf(entry);
  }

  /**
   * Takes the entries whose time is before: by time, then in the order of their keys. Deleted ones are left
   * out.
   */
  takeBefore(time: number): Entry[] {
    if (this.firstTime >= time) return [];
    const taken = new Set<Entry>();
    while (this.firstTime < time) {
      const entry = this.#entries.pop()!;
      if (entry.value !== null) taken.add(entry);
    }
    this.#task.onFailure(() => {
      for (const entry of taken) this.push(entry);
    });
    return [...taken].sort(
      (one, other) => this.#timeOf(one) - this.#timeOf(other) || this.#compareKeys(one, other),
    );
  }

  #compareKeys(one: Entry, other: Entry): number {
    const { key } = this.#spec;
    return Buffer.compare(key.encode(one.key)!, key.encode(other.key)!);
  }
}

export class EntriesByKey {
  readonly store: EntryStore;
  readonly #task: TaskContext;
  readonly #entries = new Map<unknown, Entry[]>();
  readonly #byTime: EntriesByTime;

  /** `timeOf`: when an entry may leave. */
  constructor(task: TaskContext, store: EntryStore, timeOf: (entry: Entry) => number) {
    this.#task = task;
    this.store = store;
    this.#byTime = new EntriesByTime(task, store.spec, timeOf);
    for (const entry of store.takeLoaded()) this.#insert(entry);
  }

  #idOf(key: unknown): unknown {
    return typeof key === "string" || typeof key === "number" ? key : idOf(this.store.spec, key);
  }

  /** Oldest first. Do not change the list. */
  of(key: unknown): readonly Entry[] {
    return this.#entries.get(this.#idOf(key)) ?? [];
  }

  /** A new entry, which the store gets too. */
  add(entry: Entry, value: unknown, timestamp: number): void {
    this.#insert(entry);
    this.#task.onFailure(() => this.#remove(entry));
    this.store.set(entry, value, timestamp);
  }

  #insert(entry: Entry): void {
    const id = this.#idOf(entry.key);
    const entries = this.#entries.get(id);
    if (entries === undefined) this.#entries.set(id, [entry]);
    else {
      let at = entries.length;
      while (at > 0 && entries[at - 1]!.from > entry.from) at--;
      entries.splice(at, 0, entry);
    }
    this.#byTime.push(entry);
  }

  /** Deletes the entry from the store too. */
  delete(entry: Entry, timestamp: number): void {
    this.store.set(entry, null, timestamp);
    this.#remove(entry);
    this.#task.onFailure(() => this.#insert(entry));
  }

  #remove(entry: Entry): void {
    const id = this.#idOf(entry.key);
    const entries = this.#entries.get(id);
    const at = entries?.indexOf(entry) ?? -1;
    if (at < 0) return;
    if (entries!.length === 1) this.#entries.delete(id);
    else entries!.splice(at, 1);
  }

  /** Removes the entries whose time is before, and returns them: by time, then in the order of their keys. */
  takeBefore(time: number): Entry[] {
    const taken = this.#byTime.takeBefore(time);
    for (const entry of taken) this.#remove(entry);
    if (taken.length > 0)
      this.#task.onFailure(() => {
        for (const entry of taken) this.#insert(entry);
      });
    return taken;
  }

  /** All entries, in no order. */
  *all(): IterableIterator<Entry> {
    for (const entries of this.#entries.values()) yield* entries;
  }
}
