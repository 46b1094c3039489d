// core: reads a query's target from one task, including uncommitted changes, without affecting the task.
import type { EntriesByKey } from "../operators/entries-by-key.ts";
import type { TableView } from "../operators/table-view.ts";
import { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import { OverwrittenEntries } from "../task/overwritten-entries.ts";
import type { TaskContext } from "../topology/operator.ts";
import { comparePositions, Position } from "./key-order.ts";
import type { QueryTarget, TargetStore } from "./query-target.ts";
import type { RangeQuery } from "./range-query.ts";

/** The part of a task that queries use. */
export type TaskStores = Pick<TaskContext, "partition" | "tableStore" | "shared" | "time"> &
  Partial<Pick<TaskContext, "warn">>;

/** Presents a global table as a task with a single store. */
export function globalStores(store: TableStore): TaskStores {
  const unsupported = (): never => {
    throw new Error(`the global table ${store.spec.name} has no operator state`);
  };
  return { partition: -1, tableStore: () => store, shared: unsupported, time: unsupported };
}

/** The store's own `find` would cache every key that is asked for, even those that do not exist. */
function peeking(store: TableStore): Pick<TableStore, "spec" | "find"> {
  return {
    spec: store.spec,
    find: (key, from = 0) => {
      // Expired windows stay in memory until the next commit.
      const isExpired = from < store.expiredBefore;
      return isExpired ? new Entry(store.spec, store.keyIdOf(key), from) : store.peek(key, from);
    },
  };
}

export class TaskReader {
  readonly #task: TaskStores;
  readonly #view: TableView;

  constructor(task: TaskStores, target: QueryTarget) {
    this.#task = task;
    const context = {
      partition: task.partition,
      // A query reads the latest values, never those that are kept for older records.
      shared: <T>(owner: object, make: () => T) =>
        owner === OverwrittenEntries ? make() : task.shared(owner, make),
      time: (name: string) => task.time(name),
      warn: (text: string) => task.warn?.(text),
      tableStore: (spec: StoreSpec) => peeking(task.tableStore(spec)),
    };
    this.#view = target.view(context as unknown as TaskContext, "current");
  }

  /** Null if the key does not exist, was deleted, has expired or is filtered out. */
  get(key: unknown): unknown {
    return this.#view(key, Number.POSITIVE_INFINITY)?.value ?? null;
  }

  /** The entries of a store that are in memory. Some may be deleted or expired. */
  inMemory({ spec }: TargetStore, { bounds }: RangeQuery): Iterable<Entry> {
    if (spec.kind === "table" || spec.kind === "windows") return this.#task.tableStore(spec).inMemory();
    const entries = this.#task.shared<EntriesByKey>(spec, () => {
      throw new Error(`the store ${spec.name} was not opened by its operator`);
    });
    return bounds.key === null ? entries.all() : entries.of(bounds.key);
  }

  /** The entries of a store that the disk may lack. */
  unsaved({ spec }: TargetStore): Iterable<Entry> {
    return this.#task.tableStore(spec).unsaved();
  }

  /** The whole result at once, for a task that has all its entries in memory. */
  readAll(query: RangeQuery): [unknown, unknown][] {
    const selection = new KeySelection(query, null, Number.POSITIVE_INFINITY);
    for (const store of query.target.stores)
      for (const entry of this.inMemory(store, query)) selection.offer(store, entry);
    const entries: [unknown, unknown][] = [];
    for (const position of selection.take()) {
      if (entries.length >= query.limit) break;
      const key = query.keyAt(position);
      const value = this.get(key);
      if (value !== null) entries.push([key, value]);
    }
    return entries;
  }
}

/**
 * Keeps the first `size` keys of a query after a position. Keys may be offered repeatedly and in any order.
 */
export class KeySelection {
  readonly size: number;
  readonly #query: RangeQuery;
  readonly #after: Position | null;
  readonly #compare: (one: Position, other: Position) => number;
  #kept: Position[] = [];
  /** The last key of a full selection. */
  #cutoff: Position | null = null;

  constructor(query: RangeQuery, after: Position | null, size: number) {
    this.size = size;
    this.#query = query;
    this.#after = after;
    this.#compare = (one, other) => comparePositions(query.order, one, other);
  }

  /** Returns whether the key matches the query and follows the position, even if there is no room for it. */
  offer(store: TargetStore, entry: Entry): boolean {
    const { key, start, end } = store.windowOf(entry) ?? { key: entry.key, start: 0, end: 0 };
    const position = new Position(this.#query.target.plainKey, key, start, end);
    if (!this.#query.includes(position)) return false;
    if (this.#after !== null && this.#compare(position, this.#after) <= 0) return false;
    if (this.#cutoff !== null && this.#compare(position, this.#cutoff) >= 0) return true;
    if (this.#kept.push(position) >= 2 * this.size) this.#compact();
    return true;
  }

  #compact(): void {
    const sorted = this.#kept.sort(this.#compare);
    const distinct = sorted.filter((each, at) => at === 0 || this.#compare(sorted[at - 1]!, each) !== 0);
    this.#kept = distinct.slice(0, this.size);
    this.#cutoff = this.#kept[this.size - 1] ?? null;
  }

  /** In order. Fewer than `size` keys means that no others follow. */
  take(): readonly Position[] {
    this.#compact();
    return this.#kept;
  }
}
