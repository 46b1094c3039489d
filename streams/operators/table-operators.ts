// core: tables: their entries, and operators that change each entry by itself.
import type { StoreSpec } from "../state/store-spec.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator, Receive, SourceSpec, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { tableResults } from "./table-results.ts";
import type { OpenView } from "./table-view.ts";
import { userFunction } from "./user-function.ts";
import { type Version, versionAt, withVersion } from "./versions.ts";

export interface TableEntries {
  readonly spec: StoreSpec;
  /** How far back versions are kept; null: only the last value. */
  readonly historyMs: number | null;
  /** Something needs the entries. Without that, changes only pass. */
  isNeeded: boolean;
}

interface TableInput {
  readonly label: string;
  readonly inputs: readonly Operator[];
  readonly source: SourceSpec | null;
  readonly entries: TableEntries;
  /** Grows when the entries are needed. */
  readonly stores: StoreSpec[];
}

/** The last value of each key of a stream, or of a topic. */
export function tableOperator({ entries, ...given }: TableInput): OperatorDefinition {
  const definition: OperatorDefinition = {
    ...given,
    kind: "table",
    start: (task, next) => {
      const receive = startTable(task, next, entries);
      return (key, value, timestamp) => {
        if (key === null || key === undefined) return task.drop(definition, "no key");
        if (!receive(key, value ?? null, timestamp)) task.drop(definition, "late");
      };
    },
  };
  return definition;
}

function startTable(
  task: TaskContext,
  next: Receive,
  { spec, historyMs, isNeeded }: TableEntries,
): (key: unknown, value: unknown, timestamp: number) => boolean {
  if (!isNeeded) {
    return (key, value, timestamp) => {
      next(key, value, timestamp);
      return true;
    };
  }
  const store = task.tableStore(spec);
  if (historyMs !== null) {
    return (key, value, timestamp) => {
      const entry = store.find(key);
      const versions = (entry.value ?? []) as readonly Version[];
      const latest = versions[0]?.timestamp ?? -1;
      const newest = Math.max(latest, timestamp);
      if (timestamp < latest - historyMs) return false;
      store.set(entry, withVersion(versions, { value, timestamp }, newest - historyMs), newest);
      const old = versions[0]?.value ?? null;
      // An older change is history, and no news.
      if (timestamp >= latest && (value !== null || old !== null)) next(key, value, timestamp, old);
      return true;
    };
  }
  const emit = tableResults(task, next);
  return (key, value, timestamp) => {
    const entry = store.find(key);
    const before = entry.value;
    if (before === null && value === null) return true;
    store.set(entry, value, timestamp);
    emit(entry, before);
    return true;
  };
}

/** Reads the entries of a table, or of an aggregation. */
export function storeView({ spec, historyMs }: Pick<TableEntries, "spec" | "historyMs">): OpenView {
  return (task, of) => {
    const store = task.tableStore(spec);
    if (historyMs !== null) {
      return (key, timestamp) => {
        const version = versionAt((store.find(key).value ?? []) as readonly Version[], timestamp);
        return version?.value === null ? null : version;
      };
    }
    return (key) => {
      const entry = store.find(key);
      const value = of === "told" && entry.isHeld ? entry.known : entry.value;
      return value === null ? null : { value, timestamp: entry.timestamp };
    };
  };
}

type OverEntry<Result> = (value: never, key: never, record: RecordView) => Result;

/** A change of each entry by itself, and the same for entries that are read. */
interface EntryOperator {
  readonly definition: OperatorDefinition;
  readonly view: OpenView;
}

function entryOperator(
  kind: string,
  input: Operator,
  inputView: OpenView,
  change: (label: string) => (value: unknown, key: unknown, record: RecordView) => unknown,
): EntryOperator {
  const label = `${kind} after ${input.origin}`;
  const start: OperatorDefinition["start"] = (task, next) => {
    const call = change(label);
    const { record } = task;
    return (key, value, timestamp, old) => {
      const result = value === null ? null : call(value, key, record);
      if (old === undefined) {
        next(key, result, timestamp);
        return;
      }
      const oldResult = old === null ? null : call(old, key, record);
      if (result !== null || oldResult !== null) next(key, result, timestamp, oldResult);
    };
  };
  const view: OpenView = (task, of) => {
    const read = inputView(task, of);
    const call = change(label);
    return (key, timestamp) => {
      const entry = read(key, timestamp);
      const value = entry === null ? null : call(entry.value, key, task.record);
      return value === null ? null : { value, timestamp: entry!.timestamp };
    };
  };
  return { definition: { kind, label, origin: input.origin, inputs: [input], start }, view };
}

export function tableFilterOperator(
  input: Operator,
  view: OpenView,
  accept: OverEntry<boolean>,
  wanted: boolean,
): EntryOperator {
  return entryOperator(wanted ? "filter" : "filterNot", input, view, (label) => {
    const accepts = userFunction(label, accept as OverEntry<boolean> & ((...given: unknown[]) => boolean));
    return (value, key, record) => (Boolean(accepts(value, key, record)) === wanted ? value : null);
  });
}

export function tableMapValuesOperator(
  input: Operator,
  view: OpenView,
  map: OverEntry<unknown>,
): EntryOperator {
  return entryOperator("mapValues", input, view, (label) => {
    const call = userFunction(label, map as OverEntry<unknown> & ((...given: unknown[]) => unknown));
    return (value, key, record) => call(value, key, record) ?? null;
  });
}

/** The changes of a table as records. */
export function toStreamOperator(input: Operator): OperatorDefinition {
  return {
    kind: "toStream",
    label: `changes of ${input.origin}`,
    origin: input.origin,
    inputs: [input],
    start: (_task, next) => (key, value, timestamp) => next(key, value, timestamp),
  };
}
