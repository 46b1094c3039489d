// test: the results of a pipeline, computed over all of its records at once, and their comparison with a run.
// It has no stream time, and imports nothing from the product.
import { without } from "../compare.ts";
import type { Window } from "../program.ts";
import {
  accepts,
  groupOf,
  type Ids,
  type Item,
  idsUntil,
  isSink,
  isTable,
  joinLedgers,
  keys,
  type Ledger,
  type Node,
  nextKey,
  type Pipeline,
  selectKey,
  union,
  withClosers,
} from "./pipeline.ts";

/** By the id of a sink. `ids` null is a tombstone. */
export type Outputs = ReadonlyMap<string, readonly (Omit<Item, "ids"> & { readonly ids: Ids | null })[]>;

/** Joins and hopping windows multiply records. */
const sizeMax = 1_500;

/** Null if the results are too large, or depend on when commits happen. */
export function runBatch(pipeline: Pipeline): Outputs | null {
  const inputs = withClosers(pipeline);
  // A table is represented by the items of its ledgers.
  const results = new Map<string, readonly Item[]>();
  for (const node of pipeline.nodes) {
    const [left = [], right = []] = node.from.map((id) => results.get(id)!);
    const items =
      "topic" in node ? inputs.filter(({ topic }) => topic === node.topic) : apply(node, left, right);
    if (items === null || items.reduce((sum, { ids }) => sum + ids.length + 4, 0) > sizeMax) return null;
    results.set(node.id, isTable(node) ? items.filter(({ ids }) => ids.length > 0) : items);
  }
  return new Map(pipeline.nodes.filter(isSink).map(({ id }) => [id, results.get(id)!]));
}

function apply(node: Node, items: readonly Item[], right: readonly Item[]): readonly Item[] | null {
  const ledgerOf = (table: readonly Item[], key: string): Ledger =>
    table.flatMap((one) => (one.key === key ? { at: one.timestamp, ids: one.ids } : []));
  switch (node.op) {
    case "filter":
      return items.filter(({ ids }) => accepts(node.salt, ids));
    case "selectKey":
      return items.map((item) => ({ ...item, key: selectKey(node.salt, item.ids, item.key) }));
    case "merge":
      return [...items, ...right];
    case "finals":
      return windowsOf(node.window, items);
    case "updates":
      return windowsOf(node.window, items).map((one) => ({ ...one, key: one.name }));
    case "cached":
    case "suppress": {
      const entries = items.flatMap(({ key, ids, timestamp }) =>
        ids.length > 0 ? `${key} ${timestamp}` : [],
      );
      return new Set(entries).size === entries.length ? items : null;
    }
    case "streamJoin":
      return joinStreams(node, items, right);
    case "lookup":
      return items.map((item) => {
        const found = idsUntil(ledgerOf(right, item.key), item.timestamp);
        return item.ids.length === 0 ? item : { ...item, ids: union(item.ids, found) };
      });
    case "move":
      return items.map((item) => ({ ...item, key: nextKey(item.key) }));
    case "regroup":
      return items.map((item) => ({ ...item, key: groupOf(item.key) }));
    case "foreignKeyJoin":
      return keys.flatMap((key) =>
        joinLedgers(ledgerOf(items, key), ledgerOf(right, groupOf(key))).map(({ at, ids }) => ({
          key,
          ids,
          timestamp: at,
        })),
      );
    case "joinedFinals": {
      const ones = windowsOf(node.window, items);
      const others = windowsOf(node.window, right);
      const isIn = (windows: readonly Windowed[], { name }: Windowed): boolean =>
        windows.some((one) => one.name === name);
      const joined = [
        ...ones.filter((one) => node.kind !== "inner" || isIn(others, one)),
        ...others.filter((one) => node.kind === "outer" || isIn(ones, one)),
      ];
      return [...Map.groupBy(joined, ({ key }) => groupOf(key))].map(([key, group]) => total(key, group));
    }
    default:
      return items;
  }
}

function total(key: string, members: readonly Item[]): Item {
  const timestamp = Math.max(...members.map((one) => one.timestamp));
  return { key, ids: union(...members.map(({ ids }) => ids)), timestamp };
}

type Windowed = Item & { readonly name: string };

function windowsOf(window: Window, items: readonly Item[]): Windowed[] {
  return [...Map.groupBy(items, ({ key }) => key)].flatMap(([key, group]) => {
    const times = [...new Set(group.map(({ timestamp }) => timestamp))].sort((one, other) => one - other);
    const isInclusive = window.kind === "sliding" || window.kind === "session";
    return boundsOf(window, times).flatMap(([start, end]) => {
      const members = group.filter(({ timestamp: at }) => start <= at && at < end + Number(isInclusive));
      return members.length === 0 ? [] : { ...total(key, members), name: `${key}@${start}-${end}` };
    });
  });
}

/** The start and end of each window that may contain some of these ascending times. */
function boundsOf(window: Window, times: readonly number[]): [number, number][] {
  const { sizeMs } = window;
  if (window.kind === "session") {
    const ends = times.filter((time, at) => (times[at + 1] ?? Number.POSITIVE_INFINITY) - time > sizeMs);
    return ends.map((end, at) => [times.find((time) => time > (ends[at - 1] ?? -1))!, end]);
  }
  const advanceMs = window.kind === "hopping" ? window.advanceMs : sizeMs;
  const startsOf = (time: number): number[] =>
    window.kind === "sliding"
      ? [time - sizeMs, time + 1]
      : Array.from(
          { length: Math.ceil(sizeMs / advanceMs) },
          (_, n) => time - (time % advanceMs) - n * advanceMs,
        );
  return [...new Set(times.flatMap(startsOf))].map((start) => [start, start + sizeMs]);
}

function joinStreams(
  node: Node & { op: "streamJoin" },
  left: readonly Item[],
  right: readonly Item[],
): Item[] {
  const matches = (one: Item, other: Item): boolean =>
    one.key === other.key &&
    one.timestamp - node.beforeMs <= other.timestamp &&
    other.timestamp <= one.timestamp + node.afterMs;
  return [
    ...left.flatMap((one) =>
      right.flatMap((other) => (matches(one, other) ? total(one.key, [one, other]) : [])),
    ),
    ...left.filter((one) => node.kind !== "inner" && !right.some((other) => matches(one, other))),
    ...right.filter((other) => node.kind === "outer" && !left.some((one) => matches(one, other))),
  ];
}

/** Empty if a run has the results of the batch. With `mayRepeat`, a result may occur more often. */
export function differences(pipeline: Pipeline, actual: Outputs, mayRepeat: boolean): string[] {
  const expected = runBatch(pipeline)!;
  return pipeline.nodes.filter(isSink).flatMap(({ id, op }) => {
    const [wanted, got] = [expected, actual].map((outputs) => {
      const all = outputs.get(id) ?? [];
      // Of a table, only the last update of each key is defined.
      const defined = op === "to" ? all : [...new Map(all.map((one) => [one.key, one])).values()];
      return defined.flatMap(({ key, ids, timestamp }) =>
        ids?.length ? `${key}=${ids.join("+")}${op === "to" ? `@${timestamp}` : ""}` : [],
      );
    }) as [string[], string[]];
    const missing = without(wanted, got);
    const extra = without(got, wanted).filter((one) => !mayRepeat || !wanted.includes(one));
    return [
      ...(missing.length > 0 ? [`out-${id} lacks ${missing.join(" ")}`] : []),
      ...(extra.length > 0 ? [`out-${id} should not have ${extra.join(" ")}`] : []),
    ];
  });
}
