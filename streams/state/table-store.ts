// core: a store with one entry per key, or per key and window. It is either resident, or a cache in front of
// the disk that evicts the entries that were used least recently.
import {
  decodeEntryKey,
  diskKeyOf,
  Entry,
  encodeEntryKey,
  type KeyId,
  readValue,
  type Stored,
  textOf,
} from "./entry.ts";
import { Store, type StoreChange } from "./store.ts";
import type { StoreSpec } from "./store-spec.ts";
import type { UndoLog } from "./undo-log.ts";

/** The entries of one store and partition on disk. */
export interface StoreDisk {
  get(key: Uint8Array): Uint8Array | null;
}

/** The entries of one window. An entry moves to `young` when it is used; `evict` drops `old`. */
interface Segment {
  young: Map<KeyId, Entry>;
  old: Map<KeyId, Entry>;
}

interface MirroredRecord extends Pick<StoreChange, "value" | "timestamp"> {
  readonly key: Uint8Array | null;
  readonly partition?: number;
}

export class TableStore extends Store {
  /** Called before an entry is set. */
  onOverwrite: ((entry: Entry) => void) | null = null;
  /** Null: all entries are in memory. */
  readonly #disk: StoreDisk | null;
  readonly #segments = new Map<number, Segment>();
  /** The segment that was used last. */
  #lastFrom = Number.NaN;
  #last: Segment | undefined;

  constructor(spec: StoreSpec, undo: UndoLog, disk: StoreDisk | null) {
    super(spec, undo);
    this.#disk = spec.isResident ? null : disk;
  }

  /** Returns the entry of a key, to read or set it. Its value is null if it does not exist. */
  find(key: unknown, from = 0): Entry {
    const keyId = this.keyIdOf(key);
    const segment = from === this.#lastFrom ? this.#last : this.#segments.get(from);
    const young = segment?.young.get(keyId);
    if (young !== undefined) return young;
    const entry = segment?.old.get(keyId) ?? this.#read(keyId, from);
    segment?.old.delete(keyId);
    // A miss is worth caching only if it saves reading the disk.
    if (this.#disk !== null) this.#segmentOf(from).young.set(keyId, entry);
    return entry;
  }

  /** As `find`, for queries: it leaves the cache as it is. */
  peek(key: unknown, from = 0): Entry {
    const keyId = this.keyIdOf(key);
    const segment = this.#segments.get(from);
    return segment?.young.get(keyId) ?? segment?.old.get(keyId) ?? this.#read(keyId, from);
  }

  #segmentOf(from: number): Segment {
    let segment = this.#segments.get(from);
    if (segment === undefined) {
      segment = { young: new Map(), old: new Map() };
      this.#segments.set(from, segment);
    }
    this.#lastFrom = from;
    this.#last = segment;
    return segment;
  }

  #read(keyId: KeyId, from: number): Entry {
    const { spec } = this;
    const entry = new Entry(spec, keyId, from);
    if (this.#disk === null || from < this.releasedBefore) return entry;
    const value = this.#disk.get(diskKeyOf(spec, encodeEntryKey(spec, entry)));
    if (value !== null) readValue(spec, entry, value);
    return entry;
  }

  override setStored(entry: Entry, stored: Stored, timestamp: number): void {
    this.onOverwrite?.(entry);
    const mayBeNew = this.#disk === null && entry.stored === null;
    super.setStored(entry, stored, timestamp);
    if (!mayBeNew) return;
    const { young } = this.#segmentOf(entry.from);
    if (young.has(entry.keyId)) return;
    young.set(entry.keyId, entry);
    this.undo.add(() => void young.delete(entry.keyId));
  }

  /** Adds a restored entry, before the task starts. */
  load(entry: Entry): void {
    this.#segmentOf(entry.from).young.set(entry.keyId, entry);
  }

  /**
   * Applies a record of a global table's topic. Returns the error if it cannot be decoded, and so has no
   * effect. `onMoved` gets the key's previous entry if that came from another partition.
   */
  mirror(
    { key, value, timestamp, partition = 0 }: MirroredRecord,
    onMoved?: (entry: Entry) => void,
  ): Error | null {
    if (key === null) return null;
    try {
      const { keyId } = decodeEntryKey(this.spec, key);
      const { young } = this.#segmentOf(0);
      const before: (Entry & { readonly partition?: number }) | undefined = young.get(keyId);
      if (before !== undefined && before.partition !== partition) onMoved?.(before);
      if (value === null || this.spec.value.decode(value) === null) young.delete(keyId);
      else
        young.set(
          keyId,
          Object.assign(new Entry(this.spec, keyId), { stored: textOf(value), timestamp, partition }),
        );
      return null;
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error));
    }
  }

  /** The starts of the windows that have entries in memory, oldest first. */
  windowStarts(): number[] {
    return [...this.#segments.keys()].sort((one, other) => one - other);
  }

  /** The entries of a window, in the order of their encoded keys. Complete for resident stores only. */
  entriesOf(from = 0): Entry[] {
    const segment = this.#segments.get(from);
    if (segment === undefined) return [];
    return [...segment.old.values(), ...segment.young.values()]
      .flatMap((entry) => (entry.stored === null ? [] : [{ entry, key: entry.keyBytes }]))
      .sort((one, other) => Buffer.compare(one.key, other.key))
      .map(({ entry }) => entry);
  }

  /** The entries in memory, in no order. Some may be deleted or expired. */
  *inMemory(): IterableIterator<Entry> {
    for (const { young, old } of this.#segments.values()) {
      yield* young.values();
      yield* old.values();
    }
  }

  /** How many entries are in memory, including deleted ones. */
  get cachedCount(): number {
    let count = 0;
    for (const { young, old } of this.#segments.values()) count += young.size + old.size;
    return count;
  }

  /** Also releases expired windows and, unless the disk could bring them back, deleted entries. */
  protected override takeChangedEntries(): Entry[] {
    const changed = super.takeChangedEntries();
    if (this.#disk === null) {
      for (const { stored, from, keyId } of changed)
        if (stored === null) this.#segments.get(from)?.young.delete(keyId);
    }
    if (this.spec.kind === "table") return changed;
    for (const from of this.#segments.keys()) if (from < this.expiredBefore) this.#segments.delete(from);
    this.#lastFrom = Number.NaN;
    return changed;
  }

  /** Drops the entries that were not used since the last call. The changes taken so far must be on disk. */
  evict(): void {
    if (this.#disk === null) return;
    for (const [from, segment] of this.#segments) {
      const kept = segment.old.entries().filter(([, entry]) => entry.isChanged);
      segment.old = segment.young;
      segment.young = new Map(kept);
      if (segment.old.size + segment.young.size === 0) this.#segments.delete(from);
    }
    this.#lastFrom = Number.NaN;
  }
}
