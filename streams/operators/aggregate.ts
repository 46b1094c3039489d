// core: aggregations without windows, of grouped streams and of grouped tables; and what those with windows
// have in common with them.
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Operator, Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type Aggregator, addTo } from "./aggregator.ts";
import { tableResults } from "./table-results.ts";

/** A grouped stream, and what its records do to the entries. */
export interface AggregateInput {
  readonly input: Operator;
  readonly aggregator: Aggregator;
}

/** An aggregation: several streams can change the same entries. */
export interface Aggregation {
  readonly store: StoreSpec;
  readonly inputs: readonly AggregateInput[];
}

/** Takes a record that has a key and a value. False: it is late. */
export type AddRecord = (key: unknown, value: unknown, timestamp: number) => boolean;

/** Timestamp of an entry with one more record. */
export function laterOf(entry: Entry, timestamp: number): number {
  return entry.value === null ? timestamp : Math.max(entry.timestamp, timestamp);
}

/** An operator for each input. `start` returns what adds its records to the entries. */
export function operatorsOf(
  { store, inputs }: Aggregation,
  start: (task: TaskContext, next: Receive, aggregator: Aggregator) => AddRecord,
): OperatorDefinition[] {
  return inputs.map(({ input, aggregator }) => {
    const operator: OperatorDefinition = {
      kind: "aggregate",
      label: store.name,
      inputs: [input],
      stores: [store],
      needsSamePartitions: inputs.length > 1,
      ignoresValues: aggregator.ignoresValues === true,
      start: (task, next) => {
        const add = start(task, next, aggregator);
        return (key, value, timestamp) => {
          if (key === null || key === undefined) return task.drop(operator, "no key");
          if (value === null || value === undefined) return task.drop(operator, "no value");
          if (!add(key, value, timestamp)) task.drop(operator, "late");
        };
      },
    };
    return operator;
  });
}

export function aggregateOperators(aggregation: Aggregation): OperatorDefinition[] {
  return operatorsOf(aggregation, (task, next, aggregator) => {
    const store = task.tableStore(aggregation.store);
    const emit = task.shared(aggregation, () => tableResults(task, next));
    return (key, value, timestamp) => {
      const entry = store.find(key);
      const before = entry.value;
      store.set(entry, addTo(aggregator, before, value, key), laterOf(entry, timestamp));
      emit(entry, before);
      return true;
    };
  });
}

/** What a grouped table does to its groups. */
export interface GroupAggregator extends Aggregator {
  /** Undoes `add`. */
  subtract(total: unknown, value: unknown, key: unknown): unknown;
}

/** The entries of a grouped table come as changes: the old value is taken out of its group first. */
export function groupAggregateOperator(
  input: Operator,
  store: StoreSpec,
  aggregator: GroupAggregator,
): OperatorDefinition {
  return {
    kind: "aggregate",
    label: store.name,
    inputs: [input],
    stores: [store],
    start: (task, next) => {
      const entries = task.tableStore(store);
      const emit = tableResults(task, next);
      return (key, value, timestamp, old) => {
        const entry = entries.find(key);
        const before = entry.value;
        let total = before;
        if (old !== null && old !== undefined && total !== null)
          total = aggregator.subtract(total, old, key) ?? null;
        if (value !== null) total = addTo(aggregator, total, value, key);
        if (total === null && before === null) return;
        entries.set(entry, total, laterOf(entry, timestamp));
        emit(entry, before);
      };
    },
  };
}
