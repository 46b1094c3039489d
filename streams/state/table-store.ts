// core: entries that are found by their key, and for windows by their start too. Those that were not used for
// long leave the memory, and are read from the disk again.
import { decodeEntryKey, diskKeyOf, Entry, encodeEntryKey, readValue } from "./entry.ts";
import { Store, type StoreChange } from "./store.ts";
import type { StoreSpec } from "./store-spec.ts";
import type { UndoLog } from "./undo-log.ts";

/** The entries of one store and partition on disk. */
export interface StoreDisk {
  get(key: Uint8Array): Uint8Array | null;
}

/** Entries with the same start. Those that are used are in `young`, or move there. */
interface Segment {
  young: Map<unknown, Entry>;
  old: Map<unknown, Entry>;
}

export class TableStore extends Store {
  readonly #disk: StoreDisk | null;
  readonly #segments = new Map<number, Segment>();
  /** Where the last entry was found. */
  #lastFrom = Number.NaN;
  #last: Segment | null = null;

  constructor(spec: StoreSpec, undo: UndoLog, disk: StoreDisk | null) {
    super(spec, undo);
    this.#disk = disk;
  }

  /** The entry of a key. If there is none, its value is null. */
  find(key: unknown, from = 0): Entry {
    const segment = from === this.#lastFrom ? this.#last! : this.#segment(from);
    const id = typeof key === "string" || typeof key === "number" ? key : idOf(this.spec, key);
    const young = segment.young.get(id);
    if (young !== undefined) return young;
    const entry = segment.old.get(id) ?? this.#read(key, from);
    segment.young.set(id, entry);
    return entry;
  }

  #segment(from: number): Segment {
    let segment = this.#segments.get(from);
    if (segment === undefined) {
      segment = { young: new Map(), old: new Map() };
      this.#segments.set(from, segment);
    }
    this.#lastFrom = from;
    this.#last = segment;
    return segment;
  }

  #read(key: unknown, from: number): Entry {
    const entry = new Entry(key, from);
    if (this.#disk === null || this.spec.isResident || from < this.expiredBefore) return entry;
    const value = this.#disk.get(diskKeyOf(this.spec, encodeEntryKey(this.spec, entry)));
    if (value === null) return entry;
    try {
      readValue(this.spec, entry, value);
    } catch (error) {
      // A topic that is read as a table may have values that cannot be decoded. They have failed when they
      // came.
      if (this.spec.changelog === "own") throw error;
    }
    return entry;
  }

  /** Takes an entry from disk or from a changelog, before the task starts. */
  load(key: Uint8Array, value: Uint8Array): void {
    const entry = decodeEntryKey(this.spec, key);
    readValue(this.spec, entry, value);
    const found = this.find(entry.key, entry.from);
    found.value = entry.value;
    found.timestamp = entry.timestamp;
  }

  /** The starts of all windows that have entries in memory, oldest first. */
  windowStarts(): number[] {
    return [...this.#segments.keys()].sort((one, other) => one - other);
  }

  /** The entries of a window in the order of their keys. For resident stores: the others lack some. */
  entriesOf(from = 0): Entry[] {
    const segment = this.#segments.get(from);
    if (segment === undefined) return [];
    const entries = [...segment.old.values(), ...segment.young.values()].filter(
      ({ value }) => value !== null,
    );
    const keyed = [...new Set(entries)].map((entry) => ({ entry, key: this.spec.key.encode(entry.key)! }));
    return keyed.sort((one, other) => Buffer.compare(one.key, other.key)).map(({ entry }) => entry);
  }

  override takeChanges(): StoreChange[] {
    const changes = super.takeChanges();
    if (this.spec.kind === "table") return changes;
    for (const from of this.#segments.keys()) if (from < this.expiredBefore) this.#segments.delete(from);
    this.#lastFrom = Number.NaN;
    return changes;
  }

  /** Call it when everything but later changes is on disk. Keeps between once and twice so many entries. */
  trim(rowsMax: number): void {
    if (this.#disk === null || this.spec.isResident) return;
    for (const [from, segment] of this.#segments) {
      if (segment.young.size < rowsMax) continue;
      const kept = [...segment.old].filter(([id, entry]) => entry.isChanged && !segment.young.has(id));
      segment.old = segment.young;
      segment.young = new Map(kept);
      if (from === this.#lastFrom) this.#last = segment;
    }
  }
}

/** What tells keys apart that are neither strings nor numbers. */
export function idOf(spec: StoreSpec, key: unknown): string {
  const bytes = spec.key.encode(key);
  if (bytes === null) return "";
  // The prefix keeps them apart from keys that are strings.
  return `\0${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1")}`;
}
