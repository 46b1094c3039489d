// core: a store with any number of entries per key, such as sessions. Its operator keeps them all in memory,
// in an index of its own.
import { decodeEntryKey, Entry, readValue } from "./entry.ts";
import { Store } from "./store.ts";

export class EntryStore extends Store {
  #loaded: Entry[] = [];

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
}
