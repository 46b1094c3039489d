// core: a store with any number of entries per key, such as sessions. Its operator keeps them in an index of
// its own: all of them if the store is resident, and otherwise those that the disk may lack.
import { Entry, type KeyId } from "./entry.ts";
import { Store } from "./store.ts";
import type { StoreSpec } from "./store-spec.ts";
import type { UndoLog } from "./undo-log.ts";

export type DiskEntry = readonly [key: Uint8Array, value: Uint8Array];

/** The entries of one store and partition on disk. */
export interface RangeDisk {
  /** At most `count` entries under `prefix`, in key order from `first` on. The keys lack the prefix. */
  range(prefix: Uint8Array, first: Uint8Array, count: number): Promise<DiskEntry[]>;
}

export class EntryStore extends Store {
  /** Null: all entries are in memory. */
  readonly disk: RangeDisk | null;
  /** Called for a changed entry once the disk is known to have its current value. */
  onSaved: ((entry: Entry) => void) | null = null;
  /** True if a table join reads the store. Only then does `retire` keep anything. */
  keepsRetired = false;
  #loaded: Entry[] = [];
  /** By `from`, then by key. */
  readonly #retired = new Map<number, Map<KeyId, Entry[]>>();

  constructor(spec: StoreSpec, undo: UndoLog, disk: RangeDisk | null = null) {
    super(spec, undo);
    this.disk = spec.isResident ? null : disk;
  }

  /** Returns a new entry, which becomes part of the store when it is first set. */
  create(key: unknown, from: number, to: number): Entry {
    return new Entry(this.spec, this.keyIdOf(key), from, to);
  }

  /** Adds a restored entry, before the task starts. */
  load(entry: Entry): void {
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
    if (this.onSaved !== null) for (const entry of this.taken) if (!entry.isChanged) this.onSaved(entry);
    return super.takeChangedEntries();
  }
}
