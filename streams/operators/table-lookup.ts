// core: joins a stream with a table: each record meets the entry of its key.
import type { StoreSpec } from "../state/store-spec.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator, Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { EntriesByTime } from "./entries-by-key.ts";
import type { OpenView, TableView } from "./table-view.ts";
import { userFunction } from "./user-function.ts";

export interface LookupOptions {
  readonly label: string;
  readonly view: OpenView;
  /** What the view reads. */
  readonly stores: readonly StoreSpec[];
  /** Left join: records without an entry go on, too. */
  readonly keepsUnmatched: boolean;
  /** The key of the entry; null: that of the record. */
  readonly select: ((value: never, key: never, record: RecordView) => unknown) | null;
  readonly combine: (value: never, entry: never, key: never) => unknown;
  /** Records wait so long for older entries, in the store. Null: they do not wait. */
  readonly grace: { readonly graceMs: number; readonly store: StoreSpec } | null;
}

export function tableLookupOperator(input: Operator, options: LookupOptions): OperatorDefinition {
  const { label, stores, grace, select } = options;
  const definition: OperatorDefinition = {
    kind: options.keepsUnmatched ? "left join" : "join",
    label,
    inputs: [input],
    stores: grace === null ? stores : [...stores, grace.store],
    needsSamePartitions: select === null,
    start: (task, next) => {
      const receive = startLookup(task, next, definition, options);
      return grace === null ? receive : waitFor(task, grace.graceMs, grace.store, receive);
    },
  };
  return definition;
}

function startLookup(
  task: TaskContext,
  next: Receive,
  operator: OperatorDefinition,
  { label, view, keepsUnmatched, select, combine }: LookupOptions,
): Receive {
  const read: TableView = view(task, "current");
  const join = userFunction(label, combine as (value: unknown, entry: unknown, key: unknown) => unknown);
  const choose =
    select && userFunction(label, select as (value: unknown, key: unknown, record: RecordView) => unknown);
  return (key, value, timestamp) => {
    const entryKey = choose === null ? key : choose(value, key, task.record);
    if (value === null || value === undefined) return task.drop(operator, "no value");
    const hasKey = entryKey !== null && entryKey !== undefined;
    if (!hasKey && !keepsUnmatched) return task.drop(operator, "no key");
    const entry = hasKey ? (read(entryKey, timestamp)?.value ?? null) : null;
    if (entry !== null || keepsUnmatched) next(key, join(value, entry, key), timestamp);
  };
}

/** Keeps records until stream time is so much later, and gives them on in the order of their times. */
function waitFor(task: TaskContext, graceMs: number, spec: StoreSpec, receive: Receive): Receive {
  const store = task.entryStore(spec);
  const waiting = new EntriesByTime(task, spec, ({ from }) => from);
  let number = 0;
  for (const entry of store.takeLoaded()) {
    waiting.push(entry);
    number = Math.max(number, entry.to);
  }
  const time = task.time(spec.name, () => {
    for (const entry of waiting.takeBefore(time.value - graceMs + 1)) {
      const { value } = entry;
      store.set(entry, null, entry.timestamp);
      task.record.timestamp = entry.timestamp;
      receive(entry.key, value, entry.timestamp);
    }
  });
  return (key, value, timestamp) => {
    if (key === null || value === null || timestamp <= time.value - graceMs) {
      receive(key, value, timestamp);
      return;
    }
    number = (number + 1) % 2 ** 31;
    const entry = store.create(key, timestamp, number);
    store.set(entry, value, timestamp);
    waiting.push(entry);
    time.reach(timestamp);
  };
}
