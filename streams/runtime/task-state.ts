// shell: the stores of one task: opens them with their entries from the disk, and writes there what a commit
// has made valid.
import { StreamsError } from "../errors.ts";
import {
  decodeEntryKey,
  diskKeyOf,
  type Entry,
  entryKeyOfDisk,
  timeOf,
  timeOfEntryKey,
  withTimestamp,
} from "../state/entry.ts";
import { EntryStore } from "../state/entry-store.ts";
import type { DiskChange, StateDisk } from "../state/state-disk.ts";
import {
  decodeJson,
  encodeJson,
  endOf,
  entriesPrefix,
  expiredRange,
  progressKey,
  type StoreProgress,
  type Stretch,
  withPrefix,
} from "../state/state-keys.ts";
import type { Store, StoreChange } from "../state/store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { TableStore } from "../state/table-store.ts";
import type { UndoLog } from "../state/undo-log.ts";

/** More are put together, so that a changelog is deleted in larger operators. */
const stretchesMax = 64;

const nothing: StoreProgress = { offset: 0, expiredBefore: null, savedMs: 0, stretches: [] };

const deletionsKeptMs = 24 * 60 * 60 * 1_000;

export interface StorePorts {
  readonly disk: StateDisk;
  wallMs(): number;
}

/** A change as a changelog has it. */
export interface ChangelogRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly timestamp: number;
}

/** The entries of one store and partition on disk. */
export class StoreReplica {
  readonly spec: StoreSpec;
  readonly partition: number;
  /** Null: the entries are nowhere else. */
  readonly changelog: string | null;
  /** The changelog's topic id, or its name where brokers have no ids. Set when a restore begins. */
  changelogId = "";
  readonly #disk: StateDisk;
  readonly #wallMs: () => number;
  readonly #prefix: Uint8Array;
  #progress: StoreProgress;
  #loaded: (readonly [Uint8Array, Uint8Array])[] = [];
  #store: Store | null = null;
  #reader = 0;

  constructor(ports: StorePorts, spec: StoreSpec, partition: number, changelog: string | null) {
    const { disk } = ports;
    this.#disk = disk;
    this.#wallMs = () => ports.wallMs();
    this.spec = spec;
    this.partition = partition;
    this.changelog = changelog;
    this.#prefix = entriesPrefix(spec, partition);
    this.#progress = decodeJson<StoreProgress>(disk.get(progressKey(spec, partition))) ?? nothing;
  }

  /** Changes before it are in the entries. */
  get offset(): number {
    return this.#progress.offset;
  }

  /**
   * The changelog may have forgotten deletions that the entries lack: compaction keeps them for a day
   * (delete.retention.ms).
   */
  get isTooOld(): boolean {
    const { savedMs, offset } = this.#progress;
    return offset > 0 && this.#wallMs() - savedMs > deletionsKeptMs / 2;
  }

  /** One reader of the changelog at a time may change the entries: others are ignored from here on. */
  newReader(): number {
    return ++this.#reader;
  }

  /** Takes changes that `reader` has read from the changelog, up to `nextOffset`. */
  async restore(reader: number, records: readonly ChangelogRecord[], nextOffset: number): Promise<void> {
    if (reader !== this.#reader) return;
    const { spec } = this;
    let latestTime = -1;
    const changes: DiskChange[] = [];
    for (const { key, value, timestamp } of records) {
      if (key === null) continue;
      if (spec.kind !== "table") latestTime = Math.max(latestTime, timeOfEntryKey(spec, key));
      const entry = value === null || spec.kind !== "table" ? value : withTimestamp(timestamp, value);
      changes.push({ key: withPrefix(this.#prefix, diskKeyOf(spec, key)), value: entry });
    }
    const stretches = this.#withStretch(latestTime, this.offset);
    this.#progress = { ...this.#progress, offset: nextOffset, savedMs: this.#wallMs(), stretches };
    changes.push(this.#progressChange());
    await this.#disk.write(changes);
  }

  /** The entries do not belong to the changelog. */
  async clear(): Promise<void> {
    await this.#disk.deleteRange(this.#prefix, endOf(this.#prefix));
    this.#progress = nothing;
    await this.#disk.write([this.#progressChange()]);
  }

  /** Reads the entries that have to be in memory before the task starts. */
  async load(): Promise<void> {
    const { expiredBefore } = this.#progress;
    if (!this.spec.isResident) return;
    const first = expiredBefore === null ? this.#prefix : expiredRange(this.#prefix, expiredBefore)[1];
    this.#loaded = [];
    for await (const entries of this.#disk.entries(first, endOf(this.#prefix))) this.#loaded.push(...entries);
  }

  open<T extends TableStore | EntryStore>(
    create: (disk: { get(key: Uint8Array): Uint8Array | null }) => T,
  ): T {
    const store = create({ get: (key) => this.#disk.get(withPrefix(this.#prefix, key)) });
    const entries = this.#loaded;
    this.#loaded = [];
    this.#store = store;
    try {
      for (const [key, value] of entries)
        store.load(entryKeyOfDisk(this.spec, key.subarray(this.#prefix.length)), value);
    } catch (error) {
      const text = `the store ${this.spec.name} has entries of another form: ${(error as Error).message}`;
      const advice = "give the operator another name, or begin anew with: ottla streams reset";
      throw new StreamsError("CHANGED_TOPOLOGY", `${text}; ${advice}`, error);
    }
    if (this.#progress.expiredBefore !== null) store.expire(this.#progress.expiredBefore);
    return store;
  }

  /** The entries that are on disk, without those that have expired. */
  async *all(): AsyncGenerator<Entry> {
    const { spec } = this;
    const before = this.#progress.expiredBefore ?? Number.NEGATIVE_INFINITY;
    for await (const entries of this.#disk.entries(this.#prefix, endOf(this.#prefix))) {
      for (const [key] of entries) {
        const entry = decodeEntryKey(spec, entryKeyOfDisk(spec, key.subarray(this.#prefix.length)));
        if (timeOf(spec, entry) >= before) yield entry;
      }
    }
  }

  /** What the task has changed since the last call; null: nothing. */
  take(): StoreCommit | null {
    const store = this.#store;
    if (store === null) return null;
    const { expiredBefore } = store;
    const changes = store.takeChanges();
    const hasExpired = expiredBefore > (this.#progress.expiredBefore ?? Number.NEGATIVE_INFINITY);
    if (changes.length === 0 && !hasExpired && this.changelog !== null && this.spec.changelog === "own")
      return null;
    return new StoreCommit(this, changes, hasExpired && expiredBefore > 0 ? expiredBefore : null);
  }

  /** What stands for a commit on disk. */
  changesFor({ changes, expiredBefore, nextOffset }: StoreCommit): DiskChange[] {
    const { spec } = this;
    const written = changes.map(({ key, value, timestamp }) => {
      const entry = value === null || spec.kind !== "table" ? value : withTimestamp(timestamp, value);
      return { key: withPrefix(this.#prefix, diskKeyOf(spec, key)), value: entry };
    });
    const latestTime =
      spec.kind === "table" ? -1 : Math.max(-1, ...changes.map(({ key }) => timeOfEntryKey(spec, key)));
    const firstOffset = this.offset;
    this.#progress = {
      offset: Math.max(firstOffset, nextOffset),
      expiredBefore: expiredBefore ?? this.#progress.expiredBefore,
      savedMs: this.#wallMs(),
      stretches: this.#withStretch(latestTime, firstOffset),
    };
    return [...written, this.#progressChange()];
  }

  #progressChange(): DiskChange {
    return { key: progressKey(this.spec, this.partition), value: encodeJson(this.#progress) };
  }

  #withStretch(latestTime: number, offset: number): readonly Stretch[] {
    const { stretches } = this.#progress;
    if (latestTime < 0) return stretches;
    const all = [...stretches, { offset, latestTime }];
    if (all.length <= stretchesMax) return all;
    return all.flatMap((stretch, index) => {
      const next = all[index + 1];
      if (index % 2 === 1) return [];
      return [{ offset: stretch.offset, latestTime: Math.max(stretch.latestTime, next?.latestTime ?? -1) }];
    });
  }

  /** Windows that have expired leave the disk, too. */
  async deleteExpired(before: number): Promise<void> {
    await this.#disk.deleteRange(...expiredRange(this.#prefix, before));
  }

  /** All entries of the changelog before this offset have expired. Null: there is nothing to delete. */
  takeDeletable(): number | null {
    const { stretches, expiredBefore } = this.#progress;
    if (expiredBefore === null) return null;
    const firstNeeded = stretches.findIndex(({ latestTime }) => latestTime >= expiredBefore);
    const count = firstNeeded < 0 ? stretches.length - 1 : firstNeeded;
    if (count <= 0) return null;
    this.#progress = { ...this.#progress, stretches: stretches.slice(count) };
    return stretches[count]!.offset;
  }

  trim(rowsMax: number): void {
    if (this.#store instanceof TableStore) this.#store.trim(rowsMax);
  }
}

/** The changes of a store in one commit. */
export class StoreCommit {
  readonly entries: StoreReplica;
  readonly changes: readonly StoreChange[];
  readonly expiredBefore: number | null;
  /** In the changelog, after the changes; -1: not known. */
  nextOffset = -1;

  constructor(entries: StoreReplica, changes: readonly StoreChange[], expiredBefore: number | null) {
    this.entries = entries;
    this.changes = changes;
    this.expiredBefore = expiredBefore;
  }
}

/** All stores of a task. */
export class TaskState {
  readonly stores: readonly StoreReplica[];

  constructor(stores: readonly StoreReplica[]) {
    this.stores = stores;
  }

  async load(): Promise<void> {
    for (const store of this.stores) await store.load();
  }

  #find(spec: StoreSpec): StoreReplica {
    return this.stores.find((store) => store.spec === spec)!;
  }

  tableStore(spec: StoreSpec, undo: UndoLog): TableStore {
    return this.#find(spec).open((disk) => new TableStore(spec, undo, spec.isResident ? null : disk));
  }

  entryStore(spec: StoreSpec, undo: UndoLog): EntryStore {
    return this.#find(spec).open(() => new EntryStore(spec, undo));
  }
}
