// core: aggregations over session windows: the records of a key that follow each other within a gap.
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { copyValue } from "../task/copy-value.ts";
import type { Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type AddRecord, type Aggregation, hasSeveralTopics, operatorsOf } from "./aggregate.ts";
import type { Aggregator } from "./aggregator.ts";
import { EntriesByKey, EntriesByTime } from "./entries-by-key.ts";
import { JoinedWindows, windowView } from "./joined-windows.ts";
import { TableUpdates } from "./table-updates.ts";
import type { OpenView } from "./table-view.ts";
import type { SessionWindows } from "./windows.ts";
import { WindowClock } from "./windows.ts";

function sessionsOf(task: TaskContext, store: StoreSpec): EntriesByKey {
  return task.shared(store, () => new EntriesByKey(task, task.entryStore(store), ({ to }) => to));
}

export function sessionOperators(aggregation: Aggregation, windows: SessionWindows): OperatorDefinition[] {
  return operatorsOf(
    aggregation,
    (task, next, aggregator) => startSessions(task, next, aggregator, aggregation, windows),
    windows,
  );
}

/** Reads sessions by key and bounds. */
export function sessionView({ store }: Aggregation, windows: SessionWindows): OpenView {
  return (task, of) => {
    const sessions = sessionsOf(task, store);
    const read = sessions.view(of);
    const source = { store: sessions.store, windows };
    return windowView(task, of, source, ({ key, start, end }) => read(key, start, end));
  };
}

/** Sets up what the inputs of a cogroup share. */
function startClosing(task: TaskContext, next: Receive, aggregation: Aggregation, windows: SessionWindows) {
  const { store, joins } = aggregation;
  const sessions = sessionsOf(task, store);
  const updates = new TableUpdates(task, next, ({ from, to }) => ({ start: from, end: to }));
  const joined = new JoinedWindows(task, sessions.store, joins, updates);
  /** The sessions that have not emitted their final results. Without a join, they expire at that moment. */
  const open = windows.isFinal && joined.isJoined ? new EntriesByTime(task, ({ to }) => to) : null;
  const expire = (): readonly Entry[] => sessions.expire(Math.min(clock.closeTime, joined.neededFrom));
  const clock: WindowClock = new WindowClock(task, store.name, windows, () => {
    const expired = expire();
    if (windows.isFinal) joined.emitFinal(open?.takeBefore(clock.closeTime) ?? expired);
    joined.advanced();
  });
  // Sessions that were closed at the last commit have emitted their results.
  sessions.expireRestored(joined.committedExpiry() ?? clock.closeTime);
  if (open !== null) for (const entry of sessions.all()) if (entry.to >= clock.closeTime) open.push(entry);
  joined.start(clock, () => sessions.all().filter(({ to }) => to < clock.closeTime), expire);
  return { updates, clock, open };
}

function startSessions(
  task: TaskContext,
  next: Receive,
  aggregator: Aggregator,
  aggregation: Aggregation,
  windows: SessionWindows,
): AddRecord {
  const { gapMs, isFinal } = windows;
  const sessions = sessionsOf(task, aggregation.store);
  const { updates, clock, open } = task.shared(aggregation, () =>
    startClosing(task, next, aggregation, windows),
  );
  const oldest = (): number => (sessions.isEmpty ? Number.POSITIVE_INFINITY : clock.closeTime);
  const hold = isFinal ? task.hold(oldest, clock.time) : null;
  const dependsOnOrder = !isFinal && hasSeveralTopics(aggregation);
  const outdated =
    `${aggregation.store.name} reprocesses several topics after a crash, possibly in another order, so its ` +
    "output can keep outdated sessions; to prevent that, use exactlyOnce or repartition the merged stream";
  return (key, value, timestamp) => {
    if (dependsOnOrder && task.isReplaying) task.warn(outdated);
    clock.reach(timestamp);
    const { closeTime } = clock;
    // Closed sessions may still be kept for a join.
    const oldestEnd = Math.max(timestamp - gapMs, closeTime);
    const near = sessions.of(key).filter(({ from, to }) => to >= oldestEnd && from <= timestamp + gapMs);
    const start = Math.min(timestamp, near[0]?.from ?? timestamp);
    const end = Math.max(timestamp, near.at(-1)?.to ?? timestamp);
    // As in Kafka, a session that is about to close rejects a record that would be late on its own.
    if (end < closeTime || (end === closeTime && timestamp < closeTime)) return false;
    let total: unknown = aggregator.create?.() ?? null;
    for (const session of near)
      total = total === null ? session.value : aggregator.merge(total, session.value, copyValue(key));
    total = aggregator.add(total, value, copyValue(key)) ?? null;
    // A session of a single instant is updated in place. All others are replaced, as in Kafka.
    const same = start === end && total !== null ? near[0] : undefined;
    for (const session of near) {
      const before = session.stored;
      if (session === same) sessions.store.set(session, total, end);
      else sessions.delete(session, session.to);
      if (!isFinal) updates.changed(session, before);
    }
    if (total === null || same !== undefined) return true;
    const merged = sessions.store.create(key, start, end);
    sessions.add(merged, total, end);
    open?.push(merged);
    if (hold === null) updates.changed(merged, null);
    else hold.add(closeTime);
    return true;
  };
}
