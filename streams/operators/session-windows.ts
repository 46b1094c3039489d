// core: aggregations over sessions: records of a key that follow each other within a gap.
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type AddRecord, type Aggregation, operatorsOf } from "./aggregate.ts";
import type { Aggregator } from "./aggregator.ts";
import { EntriesByKey } from "./entries-by-key.ts";
import { type EmitChange, tableResults } from "./table-results.ts";
import type { OpenView } from "./table-view.ts";
import { closeTimeOf, type SessionWindows, type Windowed } from "./windows.ts";

const keyOf = ({ key, from, to }: Entry): Windowed<unknown> => ({ key, start: from, end: to });

function sessionsOf(task: TaskContext, store: StoreSpec): EntriesByKey {
  return task.shared(store, () => new EntriesByKey(task, task.entryStore(store), ({ to }) => to));
}

export function sessionOperators(aggregation: Aggregation, windows: SessionWindows): OperatorDefinition[] {
  return operatorsOf(aggregation, (task, next, aggregator) =>
    startSessions(task, next, aggregator, aggregation, windows),
  );
}

/** Reads sessions by their key and bounds. */
export function sessionView({ store }: Aggregation): OpenView {
  return (task) => {
    const sessions = sessionsOf(task, store);
    return (given) => {
      const { key, start, end } = given as Windowed<unknown>;
      return sessions.of(key).find(({ from, to }) => from === start && to === end) ?? null;
    };
  };
}

function startSessions(
  task: TaskContext,
  next: Receive,
  aggregator: Aggregator,
  aggregation: Aggregation,
  windows: SessionWindows,
): AddRecord {
  const { name } = aggregation.store;
  const sessions = sessionsOf(task, aggregation.store);
  const emit: EmitChange = windows.isFinal
    ? () => {}
    : task.shared(aggregation, () => tableResults(task, next, keyOf));
  const time = task.time(name, () => {
    const closeTime = closeTimeOf(windows, time.value);
    const closed = sessions.takeBefore(closeTime);
    if (closed.length === 0) return;
    sessions.store.expire(closeTime);
    if (!windows.isFinal) return;
    for (const entry of closed) next(keyOf(entry), entry.value, entry.timestamp, null);
  });
  // What had closed before a restart.
  sessions.takeBefore(closeTimeOf(windows, time.value));
  return (key, value, timestamp) => {
    time.reach(timestamp);
    const near = sessions
      .of(key)
      .filter(({ from, to }) => to >= timestamp - windows.gapMs && from <= timestamp + windows.gapMs);
    const start = Math.min(timestamp, ...near.map(({ from }) => from));
    const end = Math.max(timestamp, ...near.map(({ to }) => to));
    const closeTime = closeTimeOf(windows, time.value);
    // As in Kafka, a session that is about to close takes no records that are late themselves.
    if (end < closeTime || (end === closeTime && timestamp < closeTime)) return false;
    let total: unknown = aggregator.create?.() ?? null;
    for (const { value: one } of near) total = total === null ? one : aggregator.merge(total, one, key);
    total = aggregator.add(total, value, key) ?? null;
    const [only] = near;
    if (only !== undefined && start === end) {
      const before = only.value;
      sessions.store.set(only, total, end);
      emit(only, before);
      return true;
    }
    for (const entry of near) {
      const before = entry.value;
      sessions.delete(entry, entry.to);
      emit(entry, before);
    }
    if (total === null) return true;
    const entry = sessions.store.create(key, start, end);
    sessions.add(entry, total, end);
    emit(entry, null);
    return true;
  };
}
