// core: entries that their operator finds by itself, such as the sessions of a key. All are in memory.
import { decodeEntryKey, Entry, readValue } from "./entry.ts";
import { Store } from "./store.ts";

export class EntryStore extends Store {
  #loaded: Entry[] = [];

  /** A new entry. The store gets it with the first `set`. */
  create(key: unknown, from: number, to: number): Entry {
    return new Entry(key, from, to);
  }

  /** Takes an entry from disk or from a changelog, before the task starts. */
  load(key: Uint8Array, value: Uint8Array): void {
    const entry = decodeEntryKey(this.spec, key);
    readValue(this.spec, entry, value);
    this.#loaded.push(entry);
  }

  /** What was loaded, for the operator that starts. */
  takeLoaded(): Entry[] {
    const entries = this.#loaded;
    this.#loaded = [];
    return entries;
  }
}
