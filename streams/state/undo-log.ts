// core: the changes that the unit of work in progress has made, so that a failure can roll them back.
import type { Entry, Stored } from "./entry.ts";

/** A position in the log. Rolling back to it undoes only what came later. */
export interface Savepoint {
  readonly entries: number;
  readonly lists: number;
  readonly actions: number;
}

const start: Savepoint = { entries: 0, lists: 0, actions: 0 };

/** Entries and lists change with nearly every record, so they are logged without allocating a closure. */
export class UndoLog {
  readonly #entries: Entry[] = [];
  readonly #values: Stored[] = [];
  readonly #timestamps: number[] = [];
  readonly #cacheOrders: number[] = [];
  #entryCount = 0;
  readonly #lists: unknown[][] = [];
  #listCount = 0;
  readonly #actions: (() => void)[] = [];

  /** Call this before the entry's value changes. */
  note(entry: Entry): void {
    const at = this.#entryCount++;
    this.#entries[at] = entry;
    this.#values[at] = entry.stored;
    this.#timestamps[at] = entry.timestamp;
    this.#cacheOrders[at] = entry.cacheOrder;
  }

  /** Appends an item that a rollback removes again. */
  append<T>(list: T[], item: T): void {
    list.push(item);
    this.#lists[this.#listCount++] = list;
  }

  /** `undo` runs on a rollback, after entries and lists have been restored. */
  add(undo: () => void): void {
    this.#actions.push(undo);
  }

  savepoint(): Savepoint {
    return { entries: this.#entryCount, lists: this.#listCount, actions: this.#actions.length };
  }

  rollBack(to: Savepoint = start): void {
    while (this.#entryCount > to.entries) {
      const at = --this.#entryCount;
      const entry = this.#entries[at]!;
      entry.stored = this.#values[at]!;
      entry.timestamp = this.#timestamps[at]!;
      entry.cacheOrder = this.#cacheOrders[at]!;
    }
    while (this.#listCount > to.lists) this.#lists[--this.#listCount]!.pop();
    while (this.#actions.length > to.actions) this.#actions.pop()!();
  }

  /** Makes the changes final. */
  clear(): void {
    if (this.#entryCount > slotsKept) {
      this.#entries.length = 0;
      this.#values.length = 0;
    }
    if (this.#listCount > slotsKept) this.#lists.length = 0;
    this.#entryCount = 0;
    this.#listCount = 0;
    if (this.#actions.length > 0) this.#actions.length = 0;
  }
}

/** Slots are reused, but those of a large unit are released so that they do not keep its entries alive. */
const slotsKept = 16;
