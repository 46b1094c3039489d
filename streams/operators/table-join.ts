// core: joins two tables by their keys. Each change of an entry on either side gives the joined entry anew.
import type { StoreSpec } from "../state/store-spec.ts";
import type { Operator, Receive } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import type { OpenView } from "./table-view.ts";
import { userFunction } from "./user-function.ts";

export type JoinKind = "inner" | "left" | "outer";
type Combine = (left: never, right: never, key: never) => unknown;

interface JoinedTable {
  readonly operator: Operator;
  readonly view: OpenView;
  /** What the view reads. */
  readonly stores: readonly StoreSpec[];
}

/** Null: there is no joined entry. */
function joinerOf(label: string, kind: JoinKind, combine: Combine) {
  const call = userFunction(label, combine as (left: unknown, right: unknown, key: unknown) => unknown);
  return (left: unknown, right: unknown, key: unknown): unknown => {
    if (left === null && (kind !== "outer" || right === null)) return null;
    if (right === null && kind === "inner") return null;
    return call(left, right, key) ?? null;
  };
}

export function tableJoinOperators(
  label: string,
  kind: JoinKind,
  left: JoinedTable,
  right: JoinedTable,
  combine: Combine,
): { readonly operators: OperatorDefinition[]; readonly view: OpenView } {
  const join = joinerOf(label, kind, combine);
  const sideOf = (own: JoinedTable, other: JoinedTable, isLeft: boolean): OperatorDefinition => ({
    kind: `${kind} join`,
    label,
    inputs: [own.operator],
    stores: [...own.stores, ...other.stores],
    needsSamePartitions: true,
    start: (task, next): Receive => {
      const read = other.view(task, "told");
      return (key, value, timestamp, old = null) => {
        const entry = read(key, Number.POSITIVE_INFINITY);
        const partner = entry?.value ?? null;
        const result = isLeft ? join(value, partner, key) : join(partner, value, key);
        const before = isLeft ? join(old, partner, key) : join(partner, old, key);
        if (result === null && before === null) return;
        next(key, result, Math.max(timestamp, entry?.timestamp ?? -1), before);
      };
    },
  });
  const view: OpenView = (task, of) => {
    const readLeft = left.view(task, of);
    const readRight = right.view(task, of);
    return (key, timestamp) => {
      const one = readLeft(key, timestamp);
      const other = readRight(key, timestamp);
      const value = join(one?.value ?? null, other?.value ?? null, key);
      if (value === null) return null;
      return { value, timestamp: Math.max(one?.timestamp ?? -1, other?.timestamp ?? -1) };
    };
  };
  return { operators: [sideOf(left, right, true), sideOf(right, left, false)], view };
}
