// shell: iterates over a range of one task, and merges the ranges of several. A scan selects a page of keys
// from disk and memory and then reads each value as `get` does. No disk iterator stays open between pages.

import { MinHeap } from "../../base/min-heap.ts";
import { decodeEntryKey, type Entry, entryKeyOfDisk } from "../state/entry.ts";
import type { StateDisk } from "../state/state-disk.ts";
import { endOf, entriesPrefix, withPrefix } from "../state/state-keys.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { planScan } from "./byte-ranges.ts";
import { comparePositions, type Position } from "./key-order.ts";
import type { TargetStore } from "./query-target.ts";
import type { RangeQuery } from "./range-query.ts";
import { KeySelection, type TaskReader } from "./task-reader.ts";

export interface ScannedEntry {
  readonly position: Position;
  readonly value: unknown;
}

export interface ScannedTask {
  readonly reader: TaskReader;
  readonly partition: number;
  /** Null if all entries are in memory. */
  readonly disk: StateDisk | null;
  /** Throws if the task was closed or the result is no longer wanted. */
  check(): void;
  /** Lets the instance process records between pages. */
  endOfTurn(): Promise<void>;
}

const sortedPageKeys = 1_000;
/** Larger, because each of these pages costs a pass over all keys. */
const unsortedPageKeys = 20_000;

export async function* scanTask(
  task: ScannedTask,
  query: RangeQuery,
  after: Position | null,
): AsyncGenerator<ScannedEntry> {
  for (let last = after; ; ) {
    const selection = await selectPage(task, query, last);
    const positions = selection.take();
    for (const position of positions) {
      task.check();
      const value = task.reader.get(query.keyAt(position));
      if (value !== null) yield { position, value };
    }
    if (positions.length < selection.size) return;
    last = positions.at(-1)!;
    await task.endOfTurn();
  }
}

/** Sessions and sliding windows are always in memory, and indexed by key there. */
function isOnDisk({ disk }: ScannedTask, { spec }: TargetStore): boolean {
  return disk !== null && (spec.kind === "table" || spec.kind === "windows");
}

async function selectPage(
  task: ScannedTask,
  query: RangeQuery,
  after: Position | null,
): Promise<KeySelection> {
  const { stores } = query.target;
  const isSorted = planScan(query, after).isSorted && stores.every((store) => isOnDisk(task, store));
  const selection = new KeySelection(query, after, isSorted ? sortedPageKeys : unsortedPageKeys);
  try {
    for (const store of stores) {
      task.check();
      // Memory comes first: an entry that is saved in between is then seen twice, rather than missed.
      const entries = isOnDisk(task, store) ? task.reader.unsaved(store) : task.reader.inMemory(store, query);
      for (const entry of entries) selection.offer(store, entry);
      if (isOnDisk(task, store)) await offerFromDisk(task, store, query, after, selection);
    }
  } finally {
    // The entries of a closed task may have been deleted during the scan, or the disk closed.
    task.check();
  }
  return selection;
}

async function offerFromDisk(
  task: ScannedTask,
  store: TargetStore,
  query: RangeQuery,
  after: Position | null,
  selection: KeySelection,
): Promise<void> {
  const spec = store.boundSpec ?? store.spec;
  const prefix = entriesPrefix(spec, task.partition);
  const segments =
    spec.kind === "table" ? [{ start: 0, base: prefix }] : windowsOnDisk(task, prefix, query, after);
  let matches = 0;
  for await (const { start, base } of segments) {
    const { ranges, isSorted } = planScan(query, start === after?.start ? after : null);
    for (const [from, to] of ranges) {
      const end = to === null ? endOf(base) : withPrefix(base, to);
      for await (const entries of task.disk!.entries(withPrefix(base, from), end)) {
        task.check();
        for (const [key] of entries) {
          const entry = decodeDiskKey(spec, key.subarray(prefix.length));
          if (entry !== null && selection.offer(store, entry)) matches++;
        }
        if (isSorted && matches >= selection.size) return;
      }
    }
    if (matches >= selection.size) return;
  }
}

/** Null for a key that cannot be decoded: a table restored from its source topic may contain such keys. */
function decodeDiskKey(spec: StoreSpec, key: Uint8Array): Entry | null {
  try {
    const entry = decodeEntryKey(spec, entryKeyOfDisk(spec, key));
    return entry.key === null ? null : entry;
  } catch {
    return null;
  }
}

/** The length of what precedes the key of a window on disk: its start as int64, and an int32 that is 0. */
const windowBytes = 12;

/** Seeks from window to window within the query's time range. `base` precedes all keys of the window. */
async function* windowsOnDisk(
  { disk }: ScannedTask,
  prefix: Uint8Array,
  query: RangeQuery,
  after: Position | null,
): AsyncGenerator<{ readonly start: number; readonly base: Uint8Array }> {
  const lastStart = Math.min(query.bounds.toMs ?? Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  for (let start = Math.ceil(Math.max(0, query.firstStart, after?.start ?? 0)); start <= lastStart; start++) {
    const time = Buffer.alloc(8);
    time.writeBigInt64BE(BigInt(start));
    const key = await firstKey(disk!, withPrefix(prefix, time), endOf(prefix));
    if (key === null) return;
    const base = Buffer.from(key.subarray(0, prefix.length + windowBytes));
    start = Number(base.readBigInt64BE(prefix.length));
    if (start <= lastStart) yield { start, base };
  }
}

async function firstKey(disk: StateDisk, from: Uint8Array, to: Uint8Array): Promise<Uint8Array | null> {
  for await (const [entry] of disk.entries(from, to)) if (entry !== undefined) return entry[0];
  return null;
}

/** How many scans read their first page at the same time. */
const parallelScans = 8;

/** Merges sorted scans and applies the limit. Equal keys keep the order of their scans. */
export async function* mergeScans(
  query: RangeQuery,
  scans: readonly AsyncIterator<ScannedEntry>[],
): AsyncGenerator<[unknown, unknown]> {
  if (query.limit === 0) return;
  const heads = new MinHeap<ScannedEntry & { readonly scan: number }>(
    (one, other) =>
      (comparePositions(query.order, one.position, other.position) || one.scan - other.scan) < 0,
  );
  const advance = async (scan: number): Promise<void> => {
    const next = await scans[scan]!.next();
    if (next.done !== true) heads.push({ ...next.value, scan });
  };
  for (let first = 0; first < scans.length; first += parallelScans)
    await Promise.all(scans.slice(first, first + parallelScans).map((_, at) => advance(first + at)));
  let count = 0;
  for (let head = heads.pop(); head !== null; head = heads.pop()) {
    // The scan continues from this position, so the program gets its own copy of the key.
    const { position } = head;
    const key = query.target.plainKey.decode(Buffer.from(position.bytes));
    yield [query.keyAt({ key, start: position.start, end: position.end }), head.value];
    if (++count >= query.limit) return;
    await advance(head.scan);
  }
}
