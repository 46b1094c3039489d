// core: what all stores of a task have in common: rows that change, and are written at the next commit.
import { copyIfBytes, encodeRowKey, type Row, timeOf, withTimestamp } from "./row.ts";
import type { StoreSpec } from "./store-spec.ts";
import type { UndoLog } from "./undo-log.ts";

/** A changed row, as its changelog gets it. */
export interface StoreChange {
  readonly key: Uint8Array;
  /** Null: the row is gone. */
  readonly value: Uint8Array | null;
  readonly timestamp: number;
}

export abstract class Store {
  readonly spec: StoreSpec;
  #expiredBefore = Number.NEGATIVE_INFINITY;
  readonly #undo: UndoLog;
  #changed: Row[] = [];

  constructor(spec: StoreSpec, undo: UndoLog) {
    this.spec = spec;
    this.#undo = undo;
  }

  /** `value` null deletes the row. */
  set(row: Row, value: unknown, timestamp: number): void {
    this.#undo.note(row);
    row.value = copyIfBytes(value);
    row.timestamp = timestamp;
    if (row.isChanged) return;
    row.isChanged = true;
    this.#changed.push(row);
  }

  /** Rows whose time is before are gone, on disk and in the changelog too. */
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
    for (const row of this.#changed) row.isChanged = false;
    this.#changed = [];
  }

  get changedCount(): number {
    return this.#changed.length;
  }

  /** Rows that have changed since the last call, as they are now. Throws what the codecs throw. */
  takeChanges(): StoreChange[] {
    const { spec } = this;
    const changes: StoreChange[] = [];
    for (const row of this.#changed) {
      row.isChanged = false;
      if (timeOf(spec, row) < this.#expiredBefore) continue;
      const { timestamp } = row;
      const value = row.value === null ? null : spec.value.encode(row.value);
      const key = encodeRowKey(spec, row);
      if (value === null || spec.kind === "table") changes.push({ key, value, timestamp });
      else changes.push({ key, value: withTimestamp(timestamp, value), timestamp });
    }
    this.#changed = [];
    return changes;
  }
}
