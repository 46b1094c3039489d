// core: what all stores of a task have in common: entries that change, and are written at the next commit.
import { copyIfBytes, type Entry, encodeEntryKey, timeOf, withTimestamp } from "./entry.ts";
import type { StoreSpec } from "./store-spec.ts";
import type { UndoLog } from "./undo-log.ts";

/** A changed entry, as its changelog gets it. */
export interface StoreChange {
  readonly key: Uint8Array;
  /** Null: the entry is gone. */
  readonly value: Uint8Array | null;
  readonly timestamp: number;
}

export abstract class Store {
  readonly spec: StoreSpec;
  #expiredBefore = Number.NEGATIVE_INFINITY;
  readonly #undo: UndoLog;
  #changed: Entry[] = [];

  constructor(spec: StoreSpec, undo: UndoLog) {
    this.spec = spec;
    this.#undo = undo;
  }

  /** `value` null deletes the entry. */
  set(entry: Entry, value: unknown, timestamp: number): void {
    this.#undo.note(entry);
    entry.value = copyIfBytes(value);
    entry.timestamp = timestamp;
    if (entry.isChanged) return;
    entry.isChanged = true;
    this.#changed.push(entry);
  }

  /** Entries whose time is before are gone, on disk and in the changelog too. */
  get expiredBefore(): number {
    return this.#expiredBefore;
  }

  expire(before: number): void {
    const last = this.#expiredBefore;
    if (before <= last) return;
    this.#undo.add(() => {
      this.#expiredBefore = last;
    });
    this.#expiredBefore = before;
  }

  /** Changes since the last call need not be written. */
  dropChanges(): void {
    for (const entry of this.#changed) entry.isChanged = false;
    this.#changed = [];
  }

  get changedCount(): number {
    return this.#changed.length;
  }

  /** Entries that have changed since the last call, as they are now. Throws what the codecs throw. */
  takeChanges(): StoreChange[] {
    const { spec } = this;
    const changes: StoreChange[] = [];
    for (const entry of this.#changed) {
      entry.isChanged = false;
      if (timeOf(spec, entry) < this.#expiredBefore) continue;
      const { timestamp } = entry;
      const value = entry.value === null ? null : spec.value.encode(entry.value);
      const key = encodeEntryKey(spec, entry);
      if (value === null || spec.kind === "table") changes.push({ key, value, timestamp });
      else changes.push({ key, value: withTimestamp(timestamp, value), timestamp });
    }
    this.#changed = [];
    return changes;
  }
}
