// core: tables, and the operators that transform each of their entries on its own.
import { textOf } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { overwrittenIn } from "../task/overwritten-entries.ts";
import { RecordView } from "../task/record-view.ts";
import {
  type Operator,
  outOfOrder,
  type Receive,
  type SourceSpec,
  type TaskContext,
} from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { propagate, TableUpdates } from "./table-updates.ts";
import { type OpenView, viewEntry } from "./table-view.ts";
import { mayReadRecord, tableFunction } from "./user-function.ts";
import { type Version, versionAt, withVersion } from "./versions.ts";

export interface TableEntries {
  readonly spec: StoreSpec;
  /** How far back versions are kept; null: only the latest value. */
  readonly historyMs: number | null;
  /** True if something reads the table. Otherwise it is not stored, and updates just pass through. */
  isNeeded: boolean;
}

interface TableInput {
  readonly label: string;
  readonly inputs: readonly Operator[];
  readonly source: SourceSpec | null;
  readonly entries: TableEntries;
  /** The table's store is added here once it is needed. */
  readonly stores: StoreSpec[];
}

/** Applies an update. Returns false if it is late. */
type Update = (key: unknown, value: unknown, timestamp: number) => boolean;

/** The latest value of each key of a stream or topic. */
export function tableOperator({ entries, ...given }: TableInput): OperatorDefinition {
  const definition: OperatorDefinition = {
    ...given,
    kind: "table",
    times: entries.historyMs === null ? {} : { [entries.spec.name]: entries.historyMs },
    start: (task, next) => {
      const update = startTable(task, next, entries);
      return (key, value, timestamp) => {
        if (key === null || key === undefined) return task.drop(definition, "no key");
        if (!update(key, value ?? null, timestamp)) task.drop(definition, "late");
      };
    },
  };
  return definition;
}

function startTable(task: TaskContext, next: Receive, { spec, historyMs, isNeeded }: TableEntries): Update {
  if (!isNeeded) {
    return (key, value, timestamp) => {
      next(key, value, timestamp);
      return true;
    };
  }
  if (historyMs !== null) return startVersionedTable(task, propagate(task, next), spec, historyMs);
  const store = task.tableStore(spec);
  const updates = new TableUpdates(task, next);
  return (key, value, timestamp) => {
    const entry = store.find(key);
    const before = entry.stored;
    const isAbsent = before === null && value === null;
    // During a replay, the tombstone may come from a table upstream that has set `isDoubted` on its update.
    if (isAbsent && (!task.isReplaying || spec.sourceTopic !== undefined)) return true;
    if (value !== null && spec.holdsSourceBytes === true)
      store.setStored(entry, textOf(task.sourceBytes ?? new Uint8Array(0)), timestamp);
    else store.set(entry, value, timestamp);
    updates.changed(entry, before, isAbsent);
    return true;
  };
}

const heldVersionsMax = 1_000;

/** As in Kafka, history expires by the stream time of the whole store, and no update is cached. */
function startVersionedTable(task: TaskContext, next: Receive, spec: StoreSpec, historyMs: number): Update {
  const store = task.tableStore(spec);
  const time = task.time(spec.name);
  // Otherwise a pause in the input would make the next updates late, and the table would lose them.
  time.followsClock = false;
  return (key, value, timestamp) => {
    if (timestamp < time.value - historyMs) return false;
    time.reach(timestamp);
    const entry = store.find(key);
    const versions = (entry.value ?? []) as readonly Version[];
    const [latest] = versions;
    const newest = Math.max(latest?.timestamp ?? -1, timestamp);
    // While the watermark holds stream time back, the history grows, but not without bound.
    const now = versions.length < heldVersionsMax ? time.value : time.highest;
    const oldest = Math.min(
      now - historyMs,
      Math.max(time.value - historyMs, versions.at(-2)?.timestamp ?? -1),
    );
    store.set(entry, withVersion(versions, { value, timestamp }, oldest), newest);
    const old = latest?.value ?? null;
    if (timestamp < newest) next(key, value, timestamp, outOfOrder);
    else if (value !== null || old !== null)
      next(key, value, timestamp, old, { value: timestamp, old: latest?.timestamp ?? -1 });
    return true;
  };
}

/** Reads the store of a table or an aggregation. */
export function storeView({ spec, historyMs }: Pick<TableEntries, "spec" | "historyMs">): OpenView {
  return (task, of) => {
    const store = task.tableStore(spec);
    const overwritten = overwrittenIn(task);
    if (historyMs === null) return (key) => viewEntry(overwritten.visible(store.find(key)), of);
    return (key, timestamp) => {
      const versions = (overwritten.visible(store.find(key)).value ?? []) as readonly Version[];
      // Before the history's start, only a key's latest version can be found.
      const isExpired = Number.isFinite(timestamp) && timestamp < task.time(spec.name).value - historyMs;
      const version = versionAt(isExpired ? versions.slice(0, 1) : versions, timestamp);
      if (version === null && versions.length >= (isExpired ? 1 : heldVersionsMax))
        task.drop({ label: spec.name }, "expired");
      return version?.value === null ? null : version;
    };
  };
}

type OverEntry<Result> = (value: never, key: never, record: RecordView) => Result;

/** Maps a value to a new one, or to null to leave it out. */
type Transform = (value: unknown, key: unknown, record: RecordView) => unknown;

/** Transforms both the updates of a table and the entries that are looked up in it. */
interface EntryOperator {
  readonly definition: OperatorDefinition;
  readonly view: OpenView;
  /** Call this if a later operator looks up its entries or retracts their old values. */
  materialize(): void;
}

/**
 * A store keeps only the timestamp of a record. A function must see the same argument for an entry each time,
 * so it sees no more than that, unless its results are only emitted.
 */
function entryOperator(
  kind: string,
  input: Operator,
  inputView: OpenView,
  run: OverEntry<unknown>,
  make: (label: string) => Transform,
): EntryOperator {
  const label = `${kind} after ${input.origin}`;
  let isNeeded = false;
  /** Warns if the function reads metadata that an entry does not have. */
  const watched = (task: TaskContext, record: RecordView): RecordView => {
    const get = (_: RecordView, name: keyof RecordView): unknown => {
      if (name !== "timestamp" && Object.hasOwn(record, name)) {
        const remedy = "read the topic as a stream, copy it into the value, and call toTable";
        task.warn(`${label} reads record.${name}, which the entries of a stored table lack; ${remedy}`);
      }
      return record[name];
    };
    return mayReadRecord(run) ? new Proxy(record, { get }) : record;
  };
  const start: OperatorDefinition["start"] = (task, next) => {
    const transform = make(label);
    const record = new RecordView();
    const ofEntry = watched(task, record);
    const apply = (age: "new" | "earlier", value: unknown, key: unknown, timestamp: number): unknown => {
      if (value === null) return null;
      record.timestamp = timestamp;
      return task.tolerate(age, () => transform(value, key, record.offset < 0 ? ofEntry : record));
    };
    /** True if the old value was left out because of the current record, which it did not come from. */
    const isMisjudged = (old: unknown, key: unknown): boolean => {
      let hasReadMore = false;
      const get = (_: RecordView, name: keyof RecordView): unknown => {
        hasReadMore ||= name !== "timestamp";
        return record[name];
      };
      task.tolerate("earlier", () => transform(old, key, new Proxy(record, { get })));
      return hasReadMore;
    };
    return (key, value, timestamp, old, times) => {
      if (!isNeeded) record.copyFrom(task.record);
      const result = apply("new", value, key, times?.value ?? timestamp);
      if (old === undefined || old === outOfOrder) return next(key, result, timestamp, old, times);
      const oldResult = apply("earlier", old, key, times?.old ?? timestamp);
      if (oldResult === null && old !== null && record.offset >= 0 && isMisjudged(old, key))
        next(key, result, timestamp, null, { value: timestamp, old: timestamp, ...times, isDoubted: true });
      else if (result !== null || oldResult !== null || times?.isDoubted === true)
        next(key, result, timestamp, oldResult, times);
    };
  };
  const view: OpenView = (task, of) => {
    const read = inputView(task, of);
    const transform = make(label);
    const record = new RecordView();
    const ofEntry = watched(task, record);
    return (key, timestamp) => {
      const entry = read(key, timestamp);
      if (entry === null) return null;
      record.timestamp = entry.timestamp;
      const apply = (): unknown => transform(entry.value, key, ofEntry);
      const value = of === "emitted" ? task.tolerate("earlier", apply) : apply();
      return value === null ? null : { value, timestamp: entry.timestamp };
    };
  };
  const materialize = (): void => {
    isNeeded = true;
  };
  const definition = { kind, label, origin: input.origin, inputs: [input], tableFunctions: [run], start };
  return { definition, view, materialize };
}

export function tableFilterOperator(
  input: Operator,
  view: OpenView,
  accept: OverEntry<boolean>,
  wanted: boolean,
): EntryOperator {
  return entryOperator(wanted ? "filter" : "filterNot", input, view, accept, (label) => {
    const accepts = tableFunction(label, accept);
    return (value, key, record) => (Boolean(accepts(value, key, record)) === wanted ? value : null);
  });
}

export function tableMapValuesOperator(
  input: Operator,
  view: OpenView,
  map: OverEntry<unknown>,
): EntryOperator {
  return entryOperator("mapValues", input, view, map, (label) => tableFunction(label, map));
}

/** The updates of a table as a stream. */
export function toStreamOperator(input: Operator): OperatorDefinition {
  return {
    kind: "toStream",
    label: `changes of ${input.origin}`,
    origin: input.origin,
    inputs: [input],
    start: (task, next) => (key, value, timestamp) => {
      task.tolerate("new", () => next(key, value, timestamp));
    },
  };
}
