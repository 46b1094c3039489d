// shell: the local state of a task. A replica holds one partition of one store on disk, with a checkpoint
// that says which changelog it mirrors and how far. Only data that is in the changelog ever reaches the disk.

import { StreamsError } from "../../errors.ts";
import type { AppSchemas } from "../../schemas/app-schemas.ts";
import {
  decodeEntry,
  diskKeyOf,
  type Entry,
  entryKeyOfDisk,
  timeOfEntryKey,
  withTimestamp,
} from "../../state/entry.ts";
import { type DiskEntry, EntryStore, type RangeDisk } from "../../state/entry-store.ts";
import type { DiskChange, StateDisk } from "../../state/state-disk.ts";
import {
  decodeJson,
  encodeJson,
  endOf,
  entriesPrefix,
  expiredRange,
  progressKey,
  type StoreProgress,
  type Stretch,
  schemasKey,
  seedPrefix,
  withPrefix,
} from "../../state/state-keys.ts";
import type { Store, StoreChange } from "../../state/store.ts";
import type { StoreSpec } from "../../state/store-spec.ts";
import { type StoreDisk, TableStore } from "../../state/table-store.ts";
import type { UndoLog } from "../../state/undo-log.ts";
import type { RecordHeader } from "../../task/record-view.ts";
import { type EntryBytes, StoredSchemas } from "./stored-schemas.ts";

/** Beyond this many, adjacent stretches are merged, and the changelog is deleted in larger steps. */
const stretchesMax = 64;

/**
 * A changelog record may carry this header. Its value, in decimal, is the time before which the store's
 * entries had expired at the previous commit. That is how a standby replica learns what to delete.
 */
const expiryHeader = "ottla-expired-before";
const expiryHeaderBytesMax = 64;
/** How many keys a repair collects for one write. */
const repairKeysAtATime = 10_000;

export const noProgress: StoreProgress = { offset: 0, expiredBefore: null, savedMs: 0, stretches: [] };

export interface StoreDeps {
  readonly disk: StateDisk;
  readonly schemas?: AppSchemas | null;
  wallMs(): number;
}

export interface ChangelogRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly timestamp: number;
  readonly headers?: readonly RecordHeader[];
}

/**
 * The right to write a replica. A task or standby replica takes it with `claim`, which fences the previous
 * holder: its restore or commit may still be in flight, but no longer reaches the disk.
 */
export interface Lease {
  readonly replica: StoreReplica;
  readonly isValid: boolean;
}

export class StoreReplica {
  /** With bound codecs. */
  readonly spec: StoreSpec;
  readonly partition: number;
  readonly changelog: string;
  readonly disk: StateDisk;
  readonly #wallMs: () => number;
  readonly #prefix: Uint8Array;
  readonly #progressKey: Uint8Array;
  readonly #schemas: StoredSchemas | null;
  #progress: StoreProgress;
  #loaded: Entry[] = [];
  #store: Store | null = null;
  #lease: Lease | null = null;

  constructor(deps: StoreDeps, spec: StoreSpec, partition: number, changelog: string) {
    this.disk = deps.disk;
    this.#wallMs = () => deps.wallMs();
    this.spec = deps.schemas?.store(spec) ?? spec;
    const schemas = deps.schemas?.storeSchemas(spec) ?? null;
    this.#schemas = schemas && new StoredSchemas(schemas, spec, this.disk, partition);
    this.partition = partition;
    this.changelog = changelog;
    this.#prefix = entriesPrefix(spec, partition);
    this.#progressKey = progressKey(spec, partition);
    this.#progress = decodeJson<StoreProgress>(this.disk.get(this.#progressKey)) ?? noProgress;
  }

  /** The changelog's topic id, or its name if the brokers have no ids. Empty if unknown. */
  get changelogId(): string {
    return this.#progress.changelogId ?? "";
  }

  /** The replica includes all changes before this offset. */
  get offset(): number {
    return this.#progress.offset;
  }

  /** The wall-clock time at which the replica was last known to be caught up. */
  get caughtUpMs(): number {
    return this.#progress.savedMs;
  }

  get mayLackTombstones(): boolean {
    return this.#progress.mayLackTombstones === true;
  }

  // ---- Restoring ----

  claim(): Lease {
    const current = (): Lease | null => this.#lease;
    const lease: Lease = {
      replica: this,
      get isValid(): boolean {
        return current() === lease;
      },
    };
    this.#lease = lease;
    this.#store = null;
    this.#loaded = [];
    return lease;
  }

  /** Resolves when all earlier writes are on disk, including those of a fenced holder. */
  async settle(): Promise<void> {
    await this.disk.write([]);
  }

  /** Applies the changelog records that precede `nextOffset`. */
  async restore(
    lease: Lease,
    records: readonly ChangelogRecord[],
    nextOffset: number,
    caughtUpMs: number,
    signal?: AbortSignal,
  ): Promise<void> {
    if (this.#schemas !== null && lease.isValid) {
      const start = this.spec.kind === "table" ? 0 : 8;
      const entries = records.map(({ key, value }): EntryBytes => [key, value?.subarray(start) ?? null]);
      await this.#schemas.fetch(this.changelogId, entries, signal);
    }
    if (!lease.isValid) return;
    const known = this.#progress.expiredBefore;
    const announced = this.spec.kind === "table" ? 0 : announcedExpiry(records);
    const expiredBefore = announced > (known ?? 0) ? announced : known;
    await this.disk.write(this.#advance(records, { offset: nextOffset, savedMs: caughtUpMs, expiredBefore }));
    if (expiredBefore === known || !lease.isValid) return;
    // The task's owner has deleted these stretches from the changelog, or a later deletion includes them.
    this.takeDeletable();
    await this.deleteExpired(announced);
  }

  /** Notes that the changelog ended at `end` at this time, if the replica lacks at most a marker of that. */
  async confirm(end: number, atMs: number): Promise<void> {
    const isCaughtUp = this.changelogId !== "" && (this.offset === end || this.offset + 1 === end);
    if (isCaughtUp && atMs > this.caughtUpMs) await this.disk.write(this.#advance([], { savedMs: atMs }));
  }

  /** Sets `mayLackTombstones`, which is saved with the next records. */
  markMayLackTombstones(lease: Lease): void {
    if (lease.isValid) this.#progress = { ...this.#progress, mayLackTombstones: true };
  }

  /** Deletes the entries that have no record in `changelog`, and clears `mayLackTombstones`. */
  async keepOnly(lease: Lease, changelog: AsyncIterable<readonly ChangelogRecord[]>): Promise<void> {
    const { disk, spec } = this;
    const seen = this.#scratch;
    const value = Uint8Array.of(1);
    await disk.deleteRange(seen, endOf(seen));
    const keys: DiskChange[] = [];
    for await (const records of changelog) {
      if (!lease.isValid) return;
      for (const { key } of records)
        if (key !== null) keys.push({ key: withPrefix(seen, diskKeyOf(spec, key)), value });
      if (keys.length >= repairKeysAtATime) await disk.write(keys.splice(0));
    }
    if (lease.isValid) await disk.write(keys);
    for await (const entries of disk.entries(this.#prefix, endOf(this.#prefix))) {
      if (!lease.isValid) return;
      const gone = entries.filter(([key]) => !disk.get(withPrefix(seen, key.subarray(this.#prefix.length))));
      if (gone.length > 0) await disk.write(gone.map(([key]) => ({ key, value: null })));
    }
    if (lease.isValid) await disk.write(this.#advance([], { mayLackTombstones: false }));
    if (lease.isValid) await disk.deleteRange(seen, endOf(seen));
  }

  get #scratch(): Uint8Array {
    return seedPrefix(`${this.spec.name}/keys`, this.partition);
  }

  /** Deletes all that the folder holds of the replica. */
  async discard(lease: Lease): Promise<void> {
    if (!lease.isValid) return;
    this.#progress = noProgress;
    this.#schemas?.forget();
    const scratch = this.#scratch;
    // They take effect in this order, and before the writes of the next holder.
    await Promise.all([
      this.disk.write([{ key: this.#progressKey, value: encodeJson(noProgress) }]),
      this.disk.deleteRange(this.#prefix, endOf(this.#prefix)),
      this.disk.deleteRange(scratch, endOf(scratch)),
      this.disk.write(
        [this.#progressKey, schemasKey(this.spec, this.partition)].map((key) => ({ key, value: null })),
      ),
    ]);
  }

  /** Discards all entries, and ties the empty replica to a changelog. */
  async reset(lease: Lease, changelogId: string): Promise<void> {
    if (!lease.isValid) return;
    // Without a checkpoint the entries are never trusted, so an interrupted reset is repeated.
    this.#progress = noProgress;
    await this.disk.write([{ key: this.#progressKey, value: null }]);
    if (lease.isValid) await this.disk.deleteRange(this.#prefix, endOf(this.#prefix));
    if (lease.isValid) await this.disk.write(this.#advance([], { changelogId, savedMs: this.#wallMs() }));
  }

  /** Ties entries whose checkpoint names no changelog to the one they were verified against. */
  async adopt(lease: Lease, changelogId: string): Promise<void> {
    if (lease.isValid) await this.disk.write(this.#advance([], { changelogId }));
  }

  /** True if applying the record would not change the replica. Null if its entry has expired. */
  reflects(record: ChangelogRecord): boolean | null {
    const { expiredBefore } = this.#progress;
    if (record.key === null) return null;
    if (expiredBefore !== null && timeOfEntryKey(this.spec, record.key) < expiredBefore) return null;
    const { key, value } = this.#diskChange(record.key, record);
    const stored = this.disk.get(key);
    return stored === null || value === null ? stored === value : Buffer.compare(stored, value) === 0;
  }

  // ---- Reading ----

  /** Reads the entries of a resident store, which `open` then puts into memory. */
  async load(lease: Lease, signal?: AbortSignal): Promise<void> {
    if (this.#schemas !== null) await this.#schemas.fetch(this.changelogId, []);
    if (!this.spec.isResident) return;
    const { expiredBefore } = this.#progress;
    const first = expiredBefore === null ? this.#prefix : expiredRange(this.#prefix, expiredBefore)[1];
    const loaded: Entry[] = [];
    // Each chunk is decoded as it arrives, which neither blocks the event loop nor keeps a second copy.
    for await (const chunk of this.disk.entries(first, endOf(this.#prefix))) {
      if (!lease.isValid || signal?.aborted) return;
      const keyOf = (key: Uint8Array): Uint8Array =>
        entryKeyOfDisk(this.spec, key.subarray(this.#prefix.length));
      if (this.#schemas !== null) {
        const entries = chunk.map(([key, value]): EntryBytes => [keyOf(key), value.subarray(8)]);
        await this.#schemas.fetch(this.changelogId, entries, signal);
      }
      for (const [key, value] of chunk) loaded.push(this.#decode(keyOf(key), value));
    }
    if (lease.isValid) this.#loaded = loaded;
  }

  #decode(key: Uint8Array, value: Uint8Array): Entry {
    try {
      return decodeEntry(this.spec, key, value);
    } catch (error) {
      const text = `the store ${this.spec.name} has undecodable entries: ${(error as Error).message}`;
      const advice = "rename the operator, or start from scratch with: ottla streams reset";
      throw new StreamsError("CHANGED_TOPOLOGY", `${text}; ${advice}`, error);
    }
  }

  async #range(prefix: Uint8Array, first: Uint8Array, count: number): Promise<DiskEntry[]> {
    const base = withPrefix(this.#prefix, prefix);
    const found: DiskEntry[] = [];
    for await (const chunk of this.disk.entries(withPrefix(base, first), endOf(base))) {
      for (const [key, value] of chunk) found.push([key.subarray(base.length), value.subarray(8)]);
      if (found.length >= count) break;
    }
    return found.slice(0, count);
  }

  open<T extends TableStore | EntryStore>(create: (disk: StoreDisk & RangeDisk) => T): T {
    const store = create({
      get: (key) => {
        try {
          return this.disk.get(withPrefix(this.#prefix, key));
        } catch (error) {
          return throwUnreadable(error);
        }
      },
      range: (prefix, first, count) => this.#range(prefix, first, count).catch(throwUnreadable),
    });
    for (const entry of this.#loaded) store.load(entry);
    this.#loaded = [];
    this.#store = store;
    if (this.#progress.expiredBefore !== null) store.expire(this.#progress.expiredBefore);
    return store;
  }

  // ---- Committing ----

  /** Takes the task's changes since the previous call. Returns null if there are none. */
  take(): StoreCommit | null {
    const store = this.#store;
    if (store === null) return null;
    const { expiredBefore } = store;
    const changes = store.takeChanges();
    const hasExpired = expiredBefore > Math.max(0, this.#progress.expiredBefore ?? 0);
    if (changes.length === 0 && !hasExpired) return null;
    const commit = { lease: this.#lease!, replica: this, changes, nextOffset: -1 };
    return { ...commit, expiredBefore: hasExpired ? expiredBefore : null };
  }

  /** Adds the expiry header to the last of these changelog records that has room for it. */
  announceExpiry(records: ChangelogRecord[]): void {
    const { expiredBefore } = this.#progress;
    if (expiredBefore === null || this.#store === null) return;
    const bytesMax = this.#store.entryBytesMax - expiryHeaderBytesMax;
    const at = records.findLastIndex(({ key, value }) => key!.length + (value?.length ?? 0) <= bytesMax);
    const headers = [{ key: expiryHeader, value: Buffer.from(String(expiredBefore)) }];
    if (at >= 0) records[at] = { ...records[at]!, headers };
  }

  /** Advances the checkpoint past a successful commit. The caller must write the result at once. */
  changesFor({ lease, changes, expiredBefore, nextOffset }: StoreCommit): DiskChange[] {
    if (!lease.isValid) return [];
    return this.#advance(changes, {
      offset: Math.max(this.offset, nextOffset),
      expiredBefore: expiredBefore ?? this.#progress.expiredBefore,
      savedMs: this.#wallMs(),
    });
  }

  /** Updates the checkpoint, and returns the batch that stores it together with the records. */
  #advance(records: readonly ChangelogRecord[], progress: Partial<StoreProgress>): DiskChange[] {
    const { spec } = this;
    const batch: DiskChange[] = [];
    let latestTime = -1;
    for (const record of records) {
      if (record.key === null) continue;
      if (spec.kind !== "table") latestTime = Math.max(latestTime, timeOfEntryKey(spec, record.key));
      batch.push(this.#diskChange(record.key, record));
    }
    const { stretches, offset } = this.#progress;
    const extended = latestTime < 0 ? stretches : withStretch(stretches, { offset, latestTime });
    this.#progress = { ...this.#progress, ...progress, stretches: extended };
    if (this.#schemas !== null && records.length > 0) batch.push(...this.#schemas.changes(this.changelogId));
    batch.push({ key: this.#progressKey, value: encodeJson(this.#progress) });
    return batch;
  }

  #diskChange(key: Uint8Array, { value, timestamp }: ChangelogRecord): DiskChange {
    const { spec } = this;
    return {
      key: withPrefix(this.#prefix, diskKeyOf(spec, key)),
      value: value === null || spec.kind !== "table" ? value : withTimestamp(timestamp, value),
    };
  }

  async deleteExpired(before: number): Promise<void> {
    await this.disk.deleteRange(...expiredRange(this.#prefix, before));
  }

  /** The offset before which the changelog has only expired entries. Null if it has not advanced. */
  takeDeletable(): number | null {
    const { stretches, expiredBefore } = this.#progress;
    if (expiredBefore === null) return null;
    const firstNeeded = stretches.findIndex(({ latestTime }) => latestTime >= expiredBefore);
    const count = firstNeeded < 0 ? stretches.length - 1 : firstNeeded;
    if (count <= 0) return null;
    this.#progress = { ...this.#progress, stretches: stretches.slice(count) };
    return stretches[count]!.offset;
  }

  /** Null unless the store is open and caches entries that are on disk. */
  get cache(): TableStore | null {
    return this.#store instanceof TableStore && !this.spec.isResident ? this.#store : null;
  }
}

function throwUnreadable(error: unknown): never {
  const text = `the state folder cannot be read: ${(error as Error).message}`;
  throw new StreamsError("STATE_UNUSABLE", `${text}; the state is safe in the changelogs`, error);
}

/** Returns 0 if no record has the expiry header. */
function announcedExpiry(records: readonly ChangelogRecord[]): number {
  const headerOf = ({ headers }: ChangelogRecord): Uint8Array | null | undefined =>
    headers?.find(({ key }) => key === expiryHeader)?.value;
  const last = records.findLast(headerOf);
  return (last && Number(Buffer.from(headerOf(last)!).toString())) || 0;
}

function withStretch(stretches: readonly Stretch[], added: Stretch): readonly Stretch[] {
  const all = [...stretches, added];
  if (all.length <= stretchesMax) return all;
  return all.flatMap(({ offset, latestTime }, index) =>
    index % 2 === 1 ? [] : [{ offset, latestTime: Math.max(latestTime, all[index + 1]?.latestTime ?? -1) }],
  );
}

/** The changes of one store in one commit. */
export interface StoreCommit {
  readonly lease: Lease;
  readonly replica: StoreReplica;
  readonly changes: readonly StoreChange[];
  readonly expiredBefore: number | null;
  /** The changelog offset after the changes, or -1 until they are written. */
  nextOffset: number;
}

/** The replicas of all stores of a task. */
export class TaskState {
  readonly stores: readonly StoreReplica[];

  constructor(stores: readonly StoreReplica[]) {
    this.stores = stores;
  }

  #find(spec: StoreSpec): StoreReplica {
    return this.stores.find((store) => store.spec.name === spec.name)!;
  }

  tableStore(spec: StoreSpec, undo: UndoLog): TableStore {
    const replica = this.#find(spec);
    return replica.open((disk) => new TableStore(replica.spec, undo, spec.isResident ? null : disk));
  }

  entryStore(spec: StoreSpec, undo: UndoLog): EntryStore {
    const replica = this.#find(spec);
    return replica.open((disk) => new EntryStore(replica.spec, undo, disk));
  }
}
