// core: joins a stream with a table or global table: each record looks up the entry of its key.
import { decodeStored, storedBytes } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { copyValue } from "../task/copy-value.ts";
import { overwrittenIn } from "../task/overwritten-entries.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator, Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { EntriesByTime } from "./entries-by-key.ts";
import type { OpenView, TableView } from "./table-view.ts";
import { userFunction } from "./user-function.ts";

export interface LookupOptions {
  readonly label: string;
  readonly view: OpenView;
  /** The stores that the view reads. */
  readonly stores: readonly StoreSpec[];
  /** The operator of the table; null for a global table. */
  readonly table: Operator | null;
  /** True if its records wait for the tasks that compute the table. */
  readonly waitsForTable: boolean;
  /** True for a left join. */
  readonly keepsUnmatched: boolean;
  /** Returns the key to look up. Null: the record's own key. */
  readonly select: ((value: never, key: never, record: RecordView) => unknown) | null;
  readonly combine: (value: never, entry: never, key: never) => unknown;
  /** How long records wait in this store for out-of-order table updates. Null: they do not wait. */
  readonly grace: { readonly graceMs: number; readonly store: StoreSpec } | null;
}

export function tableLookupOperator(input: Operator, options: LookupOptions): OperatorDefinition {
  const { label, stores, table, waitsForTable, grace, select } = options;
  const timed = [
    ...stores.filter(({ isVersioned }) => isVersioned === true),
    ...(grace ? [grace.store] : []),
  ];
  return {
    kind: options.keepsUnmatched ? "left join" : "join",
    label,
    inputs: [input],
    stores: grace === null ? stores : [...stores, grace.store],
    needsSamePartitions: select === null,
    table,
    waitsForTable,
    times: Object.fromEntries(timed.map(({ name }) => [name, 0])),
    delays: grace === null ? null : "reorders",
    start: (task, next) => {
      const receive = startLookup(task, next, options);
      return grace === null ? receive : delay(task, grace.graceMs, grace.store, receive);
    },
  };
}

/** Hides the updates that have overtaken a record or, if it needs the latest value, those that delete it. */
function despiteOvertaking(task: TaskContext, read: TableView): TableView {
  const { overtakenRead } = task;
  if (overtakenRead === null) return read;
  const overwritten = overwrittenIn(task);
  return (key, timestamp) => {
    if (overwritten.isEmpty) return read(key, timestamp);
    const latest = overtakenRead === "latest" ? read(key, timestamp) : null;
    return latest ?? overwritten.before(timestamp, () => read(key, timestamp));
  };
}

function startLookup(task: TaskContext, next: Receive, options: LookupOptions): Receive {
  const { label, view, keepsUnmatched, select, combine } = options;
  const read = despiteOvertaking(task, view(task, "current"));
  const join = userFunction(label, combine as (value: unknown, entry: unknown, key: unknown) => unknown);
  const choose =
    select && userFunction(label, select as (value: unknown, key: unknown, record: RecordView) => unknown);
  return (key, value, timestamp) => {
    task.record.timestamp = timestamp;
    const tableKey = choose === null ? key : choose(value, key, task.record);
    if (value === null || value === undefined) return task.drop(options, "no value");
    const hasKey = tableKey !== null && tableKey !== undefined;
    if (!hasKey && !keepsUnmatched) return task.drop(options, "no key");
    const found = hasKey ? (read(tableKey, timestamp)?.value ?? null) : null;
    if (found === null && !keepsUnmatched) return task.drop(options, "no match");
    next(key, join(value, found, copyValue(key)), timestamp);
  };
}

/** Buffers records until stream time has passed their grace period, and releases them by timestamp. */
function delay(task: TaskContext, graceMs: number, spec: StoreSpec, receive: Receive): Receive {
  const store = task.entryStore(spec);
  const waiting = new EntriesByTime(task, ({ from }) => from);
  let sequence = 0;
  for (const entry of store.takeLoaded()) {
    waiting.push(entry);
    sequence = Math.max(sequence, entry.to);
  }
  const time = task.time(spec.name, () => {
    for (const entry of waiting.takeBefore(time.value - graceMs + 1)) {
      const { stored, timestamp } = entry;
      store.set(entry, null, timestamp);
      task.emit({
        name: spec.name,
        timestamp,
        isTableUpdate: false,
        run: () => receive(entry.key, decodeStored(entry.spec, stored), timestamp),
        encode: () => ({ key: entry.keyBytes, value: storedBytes(entry.spec, stored) }),
      });
    }
  });
  const hold = task.hold(() => waiting.firstTime(() => true), time);
  return (key, value, timestamp) => {
    if ((key ?? null) === null || (value ?? null) === null || timestamp <= time.value - graceMs)
      return receive(key, value, timestamp);
    sequence = (sequence + 1) % 2 ** 31;
    const entry = store.create(key, timestamp, sequence);
    store.set(entry, value, timestamp);
    waiting.push(entry);
    hold.add(timestamp);
    time.reach(timestamp);
  };
}
