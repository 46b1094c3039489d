// core: a store with any number of entries per key, such as sessions. Its operator keeps them all in memory,
// in an index of its own.
import { decodeEntryKey, Entry, type KeyId, readValue } from "./entry.ts";
import { Store } from "./store.ts";

export class EntryStore extends Store {
  /** True if a table join reads the store. Only then does `retire` keep anything. */
  keepsRetired = false;
  #loaded: Entry[] = [];
  /** By `from`, then by key. */
  readonly #retired = new Map<number, Map<KeyId, Entry[]>>();

  /** Returns a new entry, which becomes part of the store when it is first set. */
  create(key: unknown, from: number, to: number): Entry {
    return new Entry(this.spec, this.keyIdOf(key), from, to);
  }

  /** Adds a restored entry, before the task starts. */
  load(key: Uint8Array, value: Uint8Array): void {
    const entry = decodeEntryKey(this.spec, key);
    readValue(this.spec, entry, value);
    this.#loaded.push(entry);
  }

  /** Hands the restored entries to the operator. */
  takeLoaded(): Entry[] {
    const entries = this.#loaded;
    this.#loaded = [];
    return entries;
  }

  /** Keeps a deleted or expired entry until the next commit, as cached updates may still look it up. */
  retire(entry: Entry): void {
    if (!this.keepsRetired) return;
    const byKey = this.#retired.get(entry.from) ?? new Map<KeyId, Entry[]>();
    this.#retired.set(entry.from, byKey);
    const entries = byKey.get(entry.keyId) ?? [];
    byKey.set(entry.keyId, entries);
    this.undo.append(entries, entry);
  }

  /** In the order in which they were retired. */
  retired(key: unknown, from: number): readonly Entry[] {
    return this.#retired.get(from)?.get(this.keyIdOf(key)) ?? [];
  }

  protected override takeChangedEntries(): Entry[] {
    this.#retired.clear();
    return super.takeChangedEntries();
  }
}
