// test: the reference model of aggregations over streams, with and without windows.
import { initialTotal, mergeTotals, type WindowKey, weight } from "./functions.ts";
import { byKey, copy, encode, type Item, type Receive, type Run } from "./model-run.ts";
import type { NodeOf, Value, Window } from "./program.ts";

type Aggregate = NodeOf<"aggregate">;
type WindowRow = Item & { readonly key: WindowKey };
type Member = Item & { readonly key: string; readonly side: number };

/** Adds a record to a total; null: there is none yet. */
function add(run: Run, node: Aggregate, total: Value, { value, side }: Member): Value {
  if (node.fold === "count") return weight(total) + 1;
  if (node.fold === "sum") return weight(total) + run.user.number(node.fn)(copy(value));
  if (node.fold === "reduce" && total === null) return copy(value);
  return run.user.adderOf(node, side)(copy(total) ?? initialTotal(), copy(value));
}

function merge(run: Run, node: Aggregate, one: Value, other: Value): Value {
  if (node.fold === "aggregate") return mergeTotals(one, other);
  if (node.fold !== "reduce") return weight(one) + weight(other);
  return one === null ? other : run.user.adderOf(node, 0)(copy(one), copy(other));
}

function isClosed({ kind, sizeMs, graceMs }: Window, { end }: { end: number }, time: number): boolean {
  if (kind === "session") return end + sizeMs + graceMs < time;
  return kind === "sliding" ? end + graceMs < time : end + graceMs <= time;
}

export function aggregate(run: Run, node: Aggregate): Receive {
  const { id, window } = node;
  const put = (row: Item): void => {
    const existed = run.row(id, row.key) !== undefined;
    run.setRow(id, row);
    if (!window?.isFinal && (existed || row.value !== null)) run.update(node, row);
  };
  const addTo = (key: Item["key"], member: Member): void => {
    const row = run.row(id, key);
    const timestamp = Math.max(member.timestamp, row?.timestamp ?? 0);
    put({ key, value: add(run, node, row?.value ?? null, member), timestamp });
  };
  const isOpen = (key: { end: number }): boolean => !isClosed(window!, key, run.time(id));
  if (window?.isFinal) {
    run.onAdvance.set(node, () => {
      const closed = run.list<WindowRow>(id).filter(({ key }) => !isOpen(key));
      run.set(
        id,
        run.list<WindowRow>(id).filter(({ key }) => isOpen(key)),
      );
      closed.sort((one, other) => one.key.end - other.key.end || byKey(one, other));
      for (const row of closed) run.update(node, row);
    });
  }
  return ({ key, value, timestamp }, side) => {
    if (key === null || value === null) return;
    const member = { key: key as string, value, timestamp, side };
    if (window === null) return addTo(key, member);
    run.advance(node, timestamp);
    if (window.kind === "session") return sessions(run, node, member, isOpen).forEach(put);
    if (window.kind === "sliding") return slidingWindows(run, node, member, isOpen).forEach(put);
    const advanceMs = window.kind === "hopping" ? window.advanceMs : window.sizeMs;
    for (let start = 0; start <= timestamp; start += advanceMs) {
      const windowKey = { key: member.key, start, end: start + window.sizeMs };
      if (timestamp < windowKey.end && isOpen(windowKey)) addTo(windowKey, member);
    }
  };
}

type IsOpen = (window: { end: number }) => boolean;

/** Tombstones for the sessions that the record merges, then the merged one. */
function sessions(run: Run, node: Aggregate, member: Member, isOpen: IsOpen): Item[] {
  const { key, timestamp } = member;
  const gapMs = node.window!.sizeMs;
  const near = run
    .list<WindowRow>(node.id)
    .filter(({ key: one }) => one.key === key && isOpen(one))
    .filter(({ key: one }) => one.end >= timestamp - gapMs && one.start <= timestamp + gapMs)
    .sort((one, other) => one.key.start - other.key.start);
  const start = Math.min(timestamp, ...near.map((row) => row.key.start));
  const end = Math.max(timestamp, ...near.map((row) => row.key.end));
  // As in Kafka, a session in its last open millisecond does not save a record that is late on its own.
  if (!isOpen({ end: timestamp }) && !isOpen({ end: end - 1 })) return [];
  const total = near.reduce<Value>((sum, row) => merge(run, node, sum, row.value), null);
  const tombstones = start === end ? [] : near.map(({ key }) => ({ key, value: null, timestamp: key.end }));
  return [...tombstones, { key: { key, start, end }, value: add(run, node, total, member), timestamp: end }];
}

/**
 * The open windows that are new or contain the record, each computed from all of its records. The product
 * builds a new window from its neighbors, so it may lack a record that was too late for those.
 */
function slidingWindows(run: Run, node: Aggregate, member: Member, isOpen: IsOpen): Item[] {
  const { sizeMs } = node.window!;
  const endingAt = (timestamp: number): number => Math.max(0, timestamp - sizeMs);
  if (!isOpen({ end: member.timestamp + sizeMs })) return [];
  const isNear = (one: Member): boolean =>
    one.key === member.key && Math.abs(one.timestamp - member.timestamp) <= sizeMs + 1;
  if (run.list<Member>(`${node.id} partly late`).some(isNear)) run.isDefined = false;
  if (!isOpen({ end: member.timestamp })) run.append(`${node.id} partly late`, member);
  run.append(`${node.id} records`, { ...member, value: encode(member.value) });
  const records = run.list<Member>(`${node.id} records`).filter(({ key }) => key === member.key);
  const starts = new Set(records.flatMap(({ timestamp }) => [endingAt(timestamp), timestamp + 1]));
  return [...starts].flatMap((start) => {
    const key = { key: member.key, start, end: start + sizeMs };
    const inside = records.filter(({ timestamp }) => start <= timestamp && timestamp <= key.end);
    const isChanged = inside.includes(records.at(-1)!) || run.row(node.id, key) === undefined;
    if (inside.length === 0 || !isChanged || !isOpen(key)) return [];
    const value = inside.reduce<Value>((total, record) => add(run, node, total, record), null);
    return [{ key, value, timestamp: Math.max(...inside.map(({ timestamp }) => timestamp)) }];
  });
}
