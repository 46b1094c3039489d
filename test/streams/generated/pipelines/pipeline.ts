// test: a pipeline is a program whose input is in order within each source partition. Its results must equal
// a batch computation over all records, whatever the speed, skew and restarts.
//
// A value lists the ids of the input records that it was computed from, so a wrong result shows which record
// is missing or counted twice. A value without ids is a *closer*: it passes every operator and keeps its key,
// so rounds of far later closers close all windows.
import type { JoinKind, Window } from "../program.ts";

export type Ids = readonly number[];

/**
 * The value of a table: everything that its key has received, with timestamps. A lookup leaves out what is
 * newer than its record, so its result is defined even if the table is ahead.
 */
export type Ledger = readonly { readonly at: number; readonly ids: Ids }[];

export type Operator =
  | { readonly op: "stream"; readonly topic: string }
  | { readonly op: "filter" | "selectKey"; readonly salt: number }
  | { readonly op: "repartition" | "merge" }
  | { readonly op: "async"; readonly order: "partition" | "key" }
  /** The final results of windows, under the plain key. */
  | { readonly op: "finals"; readonly window: Window }
  /** Passes each record through an entry of its own in a table, which emits it at the next commit. */
  | { readonly op: "cached"; readonly via: "table" | "window" }
  /** The same, but the entry is emitted after `waitMs`. */
  | { readonly op: "suppress"; readonly waitMs: number }
  | {
      readonly op: "streamJoin";
      readonly kind: JoinKind;
      readonly beforeMs: number;
      readonly afterMs: number;
      readonly graceMs: number;
    }
  | { readonly op: "lookup"; readonly graceMs: number }
  // Tables. "collect" aggregates a stream, "move" repartitions a table, and "regroup" merges pairs of keys.
  | { readonly op: "table"; readonly topic: string; readonly historyMs: number }
  | { readonly op: "collect" | "move" | "regroup" | "foreignKeyJoin" }
  // These write to the topic `out-<id>`: records, the updates of windows, or totals over a join of windows.
  | { readonly op: "to" }
  | { readonly op: "updates"; readonly window: Window }
  | { readonly op: "joinedFinals"; readonly kind: JoinKind; readonly window: Window };

export type Node = Operator & { readonly id: string; readonly from: readonly string[] };

export interface Item {
  readonly key: string;
  readonly ids: Ids;
  readonly timestamp: number;
}

export interface Input extends Item {
  readonly topic: string;
}

export interface Pipeline {
  readonly nodes: readonly Node[];
  /** Ordered by timestamp, without closers. */
  readonly inputs: readonly Input[];
  /** All durations are small multiples of it. */
  readonly unitMs: number;
  /** With null, closers follow the input. */
  readonly closeIdleAfterMs: number | null;
  /** On a cluster, each record is sent shortly after the previous one is acknowledged, in any topic. */
  readonly isLive?: boolean;
}

/** Every partition of a topic with up to three partitions gets one of them. */
export const keys = ["a", "b", "d", "f"] as const;

export const nextKey = (key: string): string => keys[(keys.indexOf(key as "a") + 1) % keys.length]!;

export const groupOf = (key: string): string => (key < keys[2] ? keys[2] : keys[0]);

export const union = (...lists: (Ids | null)[]): Ids =>
  lists.flatMap((ids) => ids ?? []).sort((one, other) => one - other);

const digestOf = (salt: number, ids: Ids): number =>
  ids.reduce((sum, id) => Math.imul(sum + id, 0x9e3779b1) >>> 8, salt);

export const accepts = (salt: number, ids: Ids): boolean => ids.length === 0 || digestOf(salt, ids) % 3 > 0;

export const selectKey = (salt: number, ids: Ids, key: string): string =>
  ids.length === 0 ? key : keys[digestOf(salt, ids) % keys.length]!;

export const idsUntil = (ledger: Ledger | null, timestamp: number): Ids =>
  union(...(ledger ?? []).map(({ at, ids }) => (at <= timestamp ? ids : null)));

/** Nothing of the right side is visible before the left side has its first record. */
export function joinLedgers(left: Ledger, right: Ledger | null): Ledger {
  if (left.length === 0) return [];
  const first = Math.min(...left.map(({ at }) => at));
  return [...left, ...(right ?? []).map(({ at, ids }) => ({ at: Math.max(at, first), ids }))];
}

export const isTable = ({ op }: Node): boolean => /^(table|collect|move|regroup|foreignKeyJoin)$/.test(op);

export const isSink = ({ op }: Node): boolean => op === "to" || op === "updates" || op === "joinedFinals";

export const topicsOf = (nodes: readonly Node[]): string[] =>
  nodes.flatMap((node) => ("topic" in node ? node.topic : []));

/** The node and all that lead to it. */
export function upstreamOf(nodes: readonly Node[], id: string): Node[] {
  const node = nodes.find((one) => one.id === id)!;
  return [node, ...node.from.flatMap((input) => upstreamOf(nodes, input))];
}

/** The time between two rounds of closers, in units. It exceeds every window and all of the input. */
const roundUnits = 2_000;

export const firstCloserMs = ({ unitMs }: Pipeline): number => roundUnits * unitMs;

/** Each operator that delays its results keeps one round of closers to itself. */
export function withClosers(pipeline: Pipeline): Input[] {
  const { nodes, inputs, closeIdleAfterMs } = pipeline;
  if (closeIdleAfterMs !== null) return [...inputs];
  const delays = (node: Node): number =>
    Number(/inals|cached|suppress|Join|lookup/.test(node.op)) +
    Math.max(0, ...nodes.filter(({ id }) => node.from.includes(id)).map(delays));
  const rounds = Array.from({ length: Math.max(...nodes.map(delays)) + 2 }, (_, index) => index + 1);
  const closers = rounds.flatMap((round) =>
    topicsOf(nodes).flatMap((topic) =>
      keys.map((key) => ({ topic, key, ids: [], timestamp: round * firstCloserMs(pipeline) })),
    ),
  );
  return [...inputs, ...closers];
}

/** The records of the source topics. */
export function recordsOf(pipeline: Pipeline): (Omit<Input, "ids"> & { readonly value: Ids | Ledger })[] {
  const tables = topicsOf(pipeline.nodes.filter(isTable));
  const ledgers = new Map<string, Ledger>();
  return withClosers(pipeline).map(({ ids, ...record }) => {
    if (!tables.includes(record.topic)) return { ...record, value: ids };
    const name = `${record.topic} ${record.key}`;
    const added = ids.length === 0 ? [] : [{ at: record.timestamp, ids }];
    ledgers.set(name, [...(ledgers.get(name) ?? []), ...added]);
    return { ...record, value: ledgers.get(name)! };
  });
}

export function printPipeline({ nodes, inputs, ...settings }: Pipeline): string {
  const plain = (value: object): string => JSON.stringify(value).replaceAll('"', "").replaceAll(",", ", ");
  return [
    plain(settings),
    ...nodes.map(
      ({ id, op, from, ...rest }) => `${id} = ${op}(${from.join(", ")}) ${plain(rest).slice(1, -1)}`,
    ),
    `inputs: ${inputs.map(({ topic, key, ids, timestamp }) => `${topic}:${key}=${ids}@${timestamp}`).join(" ")}`,
  ].join("\n");
}
