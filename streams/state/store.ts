// core: what all state stores have in common: their changes are collected, and written at the next commit.
import { StepError } from "../errors.ts";
import {
  type Entry,
  encodeEntryKey,
  encodeStored,
  type KeyId,
  keyIdOf,
  type Stored,
  storedBytes,
  timeOf,
  withTimestamp,
} from "./entry.ts";
import type { StoreSpec } from "./store-spec.ts";
import type { UndoLog } from "./undo-log.ts";

/** A changed entry, as it is written to the changelog. */
export interface StoreChange {
  readonly key: Uint8Array;
  /** Null: the entry was deleted. */
  readonly value: Uint8Array | null;
  readonly timestamp: number;
}

/** The maximum encoded size of a number for which a codec's `holds` is true. */
const numberBytesMax = 32;

export abstract class Store {
  readonly spec: StoreSpec;
  /** The largest key and value, together, that the changelog accepts. */
  entryBytesMax = Number.POSITIVE_INFINITY;
  protected readonly undo: UndoLog;
  /** The changes of the latest commit, which may still be on their way to the disk. */
  protected taken: readonly Entry[] = [];
  #expiredBefore = Number.NEGATIVE_INFINITY;
  #releasedBefore = Number.NEGATIVE_INFINITY;
  #changed: Entry[] = [];

  constructor(spec: StoreSpec, undo: UndoLog) {
    this.spec = spec;
    this.undo = undo;
  }

  /** Throws StepError if the codec refuses the key. */
  keyIdOf(key: unknown): KeyId {
    try {
      return keyIdOf(this.spec, key);
    } catch (error) {
      throw new StepError(this.spec.name, error);
    }
  }

  /**
   * A null value deletes the entry. Throws StepError for what could not be committed: a key or value that its
   * codec refuses, or an entry that is too large for the changelog.
   */
  set(entry: Entry, value: unknown, timestamp: number): void {
    let stored: Stored;
    try {
      stored = encodeStored(this.spec, value);
    } catch (error) {
      throw new StepError(this.spec.name, error);
    }
    this.setStored(entry, stored, timestamp);
  }

  /** As `set`, for a value that is already encoded. */
  setStored(entry: Entry, stored: Stored, timestamp: number): void {
    this.#checkSize(entry, stored);
    const { undo } = this;
    undo.note(entry);
    entry.stored = stored;
    entry.timestamp = timestamp;
    if (entry.isChanged) return;
    entry.isChanged = true;
    undo.append(this.#changed, entry);
    undo.add(() => {
      entry.isChanged = false;
    });
  }

  #checkSize(entry: Entry, stored: Stored): void {
    const { spec } = this;
    try {
      if (entry.keySize < 0) entry.keySize = encodeEntryKey(spec, entry).length;
    } catch (error) {
      throw new StepError(spec.name, error);
    }
    const valueSize = typeof stored === "string" ? stored.length : numberBytesMax;
    const size = entry.keySize + valueSize + (spec.kind === "table" ? 0 : 8);
    if (size <= this.entryBytesMax) return;
    const problem = `the entry has ${size} bytes, but the store's changelog accepts ${this.entryBytesMax}`;
    const advice = "keep less per key, or raise maxRecordBytes and the changelog's max.message.bytes";
    throw new StepError(spec.name, new Error(`${problem}; ${advice}`));
  }

  /** Entries with an earlier time have expired, and are removed from disk and changelog too. */
  get expiredBefore(): number {
    return this.#expiredBefore;
  }

  expire(before: number): void {
    const last = this.#expiredBefore;
    if (before <= last) return;
    this.undo.add(() => {
      this.#expiredBefore = last;
    });
    this.#expiredBefore = before;
  }

  /** Expired entries can be looked up until the next commit, unless they are older than this. */
  get releasedBefore(): number {
    return this.#releasedBefore;
  }

  releaseExpired(): void {
    this.#releasedBefore = this.#expiredBefore;
  }

  get changedCount(): number {
    return this.#changed.length;
  }

  /** The entries that the disk may lack. A commit is saved before the next one takes its changes. */
  unsaved(): Entry[] {
    return this.taken.concat(this.#changed);
  }

  /** Returns the entries that have changed since the last call. */
  protected takeChangedEntries(): Entry[] {
    const changed = this.#changed;
    this.#changed = [];
    this.taken = changed;
    this.releaseExpired();
    for (const entry of changed) entry.isChanged = false;
    return changed;
  }

  /** Forgets the changes without writing them. For stores that mirror a topic. */
  dropChanges(): void {
    this.takeChangedEntries();
  }

  /** Returns the changelog records for the changes since the last call. */
  takeChanges(): StoreChange[] {
    const { spec } = this;
    const changes: StoreChange[] = [];
    for (const entry of this.takeChangedEntries()) {
      if (timeOf(spec, entry) < this.#expiredBefore) continue;
      const { timestamp } = entry;
      const value = storedBytes(spec, entry.stored);
      const key = encodeEntryKey(spec, entry);
      if (value === null || spec.kind === "table") changes.push({ key, value, timestamp });
      else changes.push({ key, value: withTimestamp(timestamp, value), timestamp });
    }
    return changes;
  }
}
