// core: joins two tables by key. An update on either side recomputes the joined entry.
import { keyIdOf } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { copyValue } from "../task/copy-value.ts";
import {
  type AnyCodec,
  type EntryTimes,
  type Operator,
  outOfOrder,
  type Receive,
  type TaskContext,
} from "../topology/operator.ts";
import { type OperatorDefinition, upstreamOf } from "../topology/topology.ts";
import { FinalJoin, type FinalSides } from "./final-join.ts";
import { addDeferredJoin, type DeferredJoin } from "./table-updates.ts";
import type { OpenView, TableView, ViewOf } from "./table-view.ts";
import { tableFunction } from "./user-function.ts";
import type { Windowed } from "./windows.ts";

export type JoinKind = "inner" | "left" | "outer";
type Combine = (left: never, right: never, key: never) => unknown;

interface JoinedTable {
  readonly operator: Operator;
  readonly view: OpenView;
  /** The stores that the view reads. */
  readonly stores: readonly StoreSpec[];
}

interface TableJoinSpec {
  readonly label: string;
  readonly kind: JoinKind;
  readonly left: JoinedTable;
  readonly right: JoinedTable;
  readonly key: AnyCodec;
  readonly combine: Combine;
  /** True if both sides derive from windowed aggregations. */
  readonly isWindowed: boolean;
  /** Null unless both sides emit only final results. */
  readonly final: FinalSides | null;
}

/** Returns null if there is no joined entry. */
type Joiner = (left: unknown, right: unknown, key: unknown) => unknown;

function joinerOf({ label, kind, combine }: TableJoinSpec): Joiner {
  const call = tableFunction(label, combine);
  return (left, right, key) => {
    if (left === null && (kind !== "outer" || right === null)) return null;
    if (right === null && kind === "inner") return null;
    return call(left, right, key);
  };
}

export function tableJoinOperators(spec: TableJoinSpec): {
  readonly operators: OperatorDefinition[];
  readonly view: OpenView;
} {
  const { label, kind, left, right, final } = spec;
  const join = joinerOf(spec);
  /** With `age`, a failure of the joiner can be tolerated. */
  const open = (task: TaskContext, of: ViewOf, age: "new" | "earlier" | null): TableView => {
    const readLeft = left.view(task, of);
    const readRight = right.view(task, of);
    // The result of a join has no history, even if its sides have.
    return (key) => {
      const one = readLeft(key, Number.POSITIVE_INFINITY);
      const other = readRight(key, Number.POSITIVE_INFINITY);
      const run = (): unknown => join(one?.value ?? null, other?.value ?? null, key);
      const value = age === null ? run() : task.tolerate(age, run);
      if (value === null) return null;
      return { value, timestamp: Math.max(one?.timestamp ?? -1, other?.timestamp ?? -1) };
    };
  };
  const sideOf = (side: Side, own: JoinedTable, other: JoinedTable): OperatorDefinition => ({
    kind: `${kind} join`,
    label,
    inputs: [own.operator],
    stores: [...own.stores, ...other.stores],
    needsSamePartitions: true,
    tableFunctions: [spec.combine],
    // The sides follow each other's stream time, so neither may pass the progress of its upstream tasks.
    times: spec.isWindowed ? { [label]: Number.POSITIVE_INFINITY } : {},
    delays: final === null ? null : "reorders",
    start: (task, next): Receive => {
      if (final !== null) {
        const keys = { name: label, key: task.codecs.internal(spec.key, "key") };
        task.shared(spec, () => new FinalJoin(task, final, keys, open(task, "emitted", "new"), next));
        return () => {};
      }
      const running = task.shared(spec, () => new TableJoin(task, spec, next));
      return (key, value, timestamp, old = null, times = { value: timestamp, old: timestamp }) => {
        if (old !== outOfOrder) running.update(side, key, { value, old, timestamp, times });
      };
    },
  });
  const view: OpenView = (task, of) => {
    const read = open(task, of, of === "emitted" ? "earlier" : null);
    if (final === null || of === "current") return read;
    const notStarted = (): FinalJoin => {
      throw new Error(`${label} was read before it had started`);
    };
    return (key, timestamp) =>
      task.shared(spec, notStarted).hasEmitted(key as Windowed<unknown>) ? read(key, timestamp) : null;
  };
  return { operators: [sideOf("left", left, right), sideOf("right", right, left)], view };
}

type Side = "left" | "right";

interface SideUpdate {
  readonly value: unknown;
  readonly old: unknown;
  readonly timestamp: number;
  readonly times: EntryTimes;
}

/** The timestamp of the joined entry. As in a lookup, a missing side does not count. */
function joinedTime(left: SideUpdate, right: SideUpdate, of: "value" | "old"): number {
  return Math.max(left[of] === null ? -1 : left.times[of], right[of] === null ? -1 : right.times[of]);
}

/** The updates of one key. A side without one is looked up. */
type KeyUpdate = { readonly key: unknown } & { readonly [Each in Side]?: SideUpdate };

/**
 * If both sides derive from one table, an update reaches them one after the other, but is visible in both
 * views at once. The join then waits for both before it emits; otherwise it would retract a result that it
 * never emitted.
 */
class TableJoin implements DeferredJoin {
  readonly rank: number;
  readonly #task: TaskContext;
  readonly #keys: Pick<StoreSpec, "name" | "key">;
  readonly #next: Receive;
  readonly #join: Joiner;
  readonly #views: Record<Side, TableView>;
  /** Null: the sides are independent. */
  readonly #pending: Map<unknown, KeyUpdate> | null = null;

  constructor(task: TaskContext, spec: TableJoinSpec, next: Receive) {
    const { left, right } = spec;
    this.rank = Math.max(left.operator.number, right.operator.number);
    this.#task = task;
    this.#keys = { name: spec.label, key: task.codecs.internal(spec.key, "key") };
    this.#next = next;
    this.#join = joinerOf(spec);
    this.#views = { left: left.view(task, "emitted"), right: right.view(task, "emitted") };
    if (upstreamOf(left.operator).isDisjointFrom(upstreamOf(right.operator))) return;
    this.#pending = new Map();
    addDeferredJoin(task, this);
  }

  update(side: Side, key: unknown, update: SideUpdate): void {
    if (this.#pending === null) {
      this.#emit({ key, [side]: update });
      return;
    }
    const id = keyIdOf(this.#keys, key);
    const known = this.#pending.get(id);
    const first = known?.[side] ?? update;
    const isDoubted = update.times.isDoubted === true || first.times.isDoubted === true;
    const times = { value: update.times.value, old: first.times.old, isDoubted };
    this.#setPending(id, { ...known, key, [side]: { ...update, old: first.old, times } });
  }

  #setPending(id: unknown, update: KeyUpdate | undefined): void {
    const pending = this.#pending!;
    const set = (to: KeyUpdate | undefined): void => void (to ? pending.set(id, to) : pending.delete(id));
    const before = pending.get(id);
    set(update);
    this.#task.onRollback(() => set(before));
  }

  get isPending(): boolean {
    return this.#pending!.size > 0;
  }

  emitPending(): void {
    const [id, update] = this.#pending!.entries().next().value!;
    this.#setPending(id, undefined);
    this.#emit(update);
  }

  #emit(update: KeyUpdate): void {
    const task = this.#task;
    const { key } = update;
    const left = update.left ?? this.#unchanged("left", key);
    const right = update.right ?? this.#unchanged("right", key);
    const result = task.tolerate("new", () => this.#join(left.value, right.value, key));
    const before = task.tolerate("earlier", () => this.#join(left.old, right.old, key));
    // Before a crash, the updates of the two sides may have met in another order.
    const isDoubted = task.isReplaying || left.times.isDoubted === true || right.times.isDoubted === true;
    if (result === null && before === null && !isDoubted) return;
    const times = { value: joinedTime(left, right, "value"), old: joinedTime(left, right, "old"), isDoubted };
    this.#next(copyValue(key), result, Math.max(left.timestamp, right.timestamp), before, times);
  }

  #unchanged(side: Side, key: unknown): SideUpdate {
    const { value = null, timestamp = -1 } = this.#views[side](key, Number.POSITIVE_INFINITY) ?? {};
    return { value, old: value, timestamp, times: { value: timestamp, old: timestamp } };
  }
}
