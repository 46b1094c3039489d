// test: the reference model of joins of a stream with a stream, a table or a global table.
import { byKey, copy, encode, type Item, type Receive, type Run } from "./model-run.ts";
import { lookUp } from "./model-tables.ts";
import type { NodeOf, Value } from "./program.ts";

type Waiting = Item & { readonly side: number; readonly isDone: boolean };

const byTime = (one: Item, other: Item): number => one.timestamp - other.timestamp;

export function streamJoin(run: Run, node: NodeOf<"streamJoin">): Receive {
  const { id, kind, beforeMs, afterMs, graceMs } = node;
  const keepsUnmatched = (side: number): boolean => kind === "outer" || (kind === "left" && side === 0);
  const emit = ({ key, value, timestamp }: Item, side: number, other: Value): void => {
    const [left, right] = side === 0 ? [value, other] : [other, value];
    run.forward(node, { key, value: run.user.joiner(node.fn)(copy(left), copy(right), key), timestamp });
  };
  const finish = (done: readonly Waiting[]): void =>
    run.set(
      id,
      run.list<Waiting>(id).map((one) => (done.includes(one) ? { ...one, isDone: true } : one)),
    );
  const isOver = ({ timestamp }: Item, side: number): boolean =>
    timestamp + (side === 0 ? afterMs : beforeMs) + graceMs < run.time(id);
  const unmatched = (): Waiting[] =>
    run.list<Waiting>(id).filter(({ side, isDone }) => !isDone && keepsUnmatched(side));
  const emitUnmatched = (records: readonly Waiting[]): void => {
    const due = records
      .filter((one) => isOver(one, one.side))
      .sort((one, other) => byTime(one, other) || other.side - one.side || byKey(one, other));
    finish(due);
    for (const one of due) run.derived(node, one.key, () => emit(one, one.side, null));
  };
  run.onAdvance.set(node, () => emitUnmatched(unmatched()));
  return (item, side) => {
    const { key, value, timestamp } = item;
    if (value === null) return;
    if (key === null) return keepsUnmatched(side) ? emit(item, side, null) : undefined;
    run.setTime(id, timestamp);
    // As in Kafka, it takes a record at stream time, for whose own side the oldest window is over.
    if (timestamp === run.time(id) && unmatched().some((one) => isOver(one, side)))
      emitUnmatched(unmatched());
    const others = run.list<Waiting>(id).filter((other) => other.side !== side);
    const oldest = run.time(id) - beforeMs - afterMs - graceMs;
    const [back, ahead] = side === 0 ? [beforeMs, afterMs] : [afterMs, beforeMs];
    const partners = others
      .filter((other) => other.key === key && other.timestamp >= oldest)
      .filter((other) => timestamp - back <= other.timestamp && other.timestamp <= timestamp + ahead)
      .sort(byTime);
    finish(partners);
    run.append(id, { key, value: encode(value), timestamp, side, isDone: partners.length > 0 });
    for (const other of partners)
      emit({ key, value, timestamp: Math.max(timestamp, other.timestamp) }, side, other.value);
    emitUnmatched(unmatched().filter((one) => one === run.list(id).at(-1)));
  };
}

export function lookupJoin(run: Run, node: NodeOf<"lookupJoin" | "globalJoin">): Receive {
  const { id, kind } = node;
  const table = run.structure.input(node, 1);
  const join = ({ key, value, timestamp }: Item, tableKey: Item["key"]): void => {
    const found = tableKey === null ? null : (lookUp(run, table, tableKey, timestamp, true)?.value ?? null);
    if (found === null && kind === "inner") return;
    run.forward(node, { key, value: run.user.joiner(node.fn)(copy(value), found, key), timestamp });
  };
  const graceMs = node.op === "lookupJoin" ? node.graceMs : 0;
  const isDue = ({ timestamp }: Item): boolean => timestamp <= run.time(id) - graceMs;
  run.onAdvance.set(node, () => {
    const due = run.list(id).filter(isDue).sort(byTime);
    run.set(
      id,
      run.list(id).filter((item) => !isDue(item)),
    );
    for (const item of due) run.derived(node, item.key, () => join(item, item.key));
  });
  return (item, side) => {
    if (side === 1) return;
    const tableKey = node.op === "globalJoin" ? run.user.key(node.by)(item.value, item.key) : item.key;
    if (item.value === null) return;
    if (graceMs === 0 || tableKey === null || isDue(item)) return join(item, tableKey);
    run.append(id, { ...item, value: encode(item.value) });
    run.advance(node, item.timestamp);
  };
}
