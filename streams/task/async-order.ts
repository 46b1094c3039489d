// core: which input has to wait for which async calls or cached updates.
//
// An async call delays its record. If a record of another input overtook it on the way to a join or a window,
// it would advance stream time or change the table, and the delayed record would be late or see the future.
import { isCaching, sourcesOf } from "../topology/flow.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";
import { dependsOnTime, upstreamOf } from "../topology/topology.ts";

const asyncKinds = new Set(["mapAsync", "mapValuesAsync"]);

/** By source, the async operators that must have no calls when one of its records is taken. */
export function asyncBarriers(operators: readonly Operator[]): Map<SourceSpec, Operator[]> {
  const barriers = new Map<SourceSpec, Operator[]>();
  for (const delaying of operators.filter(({ kind }) => asyncKinds.has(kind))) {
    const delayed = [...downstreamOf(delaying, operators, null)];
    const delayedStores = new Set(delayed.flatMap((operator) => operator.stores));
    // A stream-table join is not downstream of its table: it only reads the store.
    const sensitive = operators.filter(
      (operator) =>
        (dependsOnTime(operator) || operator.needsSamePartitions) &&
        (delayed.includes(operator) || operator.stores.some((store) => delayedStores.has(store))),
    );
    const stores = new Set(sensitive.flatMap((operator) => operator.stores));
    const isShared = (operator: Operator): boolean =>
      sensitive.includes(operator) || operator.stores.some((store) => stores.has(store));
    for (const start of operators) {
      if (start.source === null || ![...downstreamOf(start, operators, delaying)].some(isShared)) continue;
      barriers.set(start.source, [...(barriers.get(start.source) ?? []), delaying]);
    }
  }
  // A new subscriber gets the current value, which the responses to earlier updates must not follow.
  for (const answering of operators.filter(readsDisk)) {
    const users = operators.filter(({ stores }) => stores.includes(answering.stores[0]!));
    for (const source of sourcesOf(users.filter((each) => each !== answering)))
      barriers.set(source, [...(barriers.get(source) ?? []), answering]);
  }
  return barriers;
}

/** True if the operator's async calls read its own store: see operators/subscribers.ts. */
export function readsDisk({ kind }: Operator): boolean {
  return kind === "answers";
}

/** The async operators that must have no calls when a stream-time timer fires. */
export function timerBarriers(operators: readonly Operator[]): Operator[] {
  const leadsToProcessor = (start: Operator): boolean =>
    [...downstreamOf(start, operators, null)].some(({ kind }) => kind === "process");
  return operators.filter((operator) => asyncKinds.has(operator.kind) && leadsToProcessor(operator));
}

/**
 * By source, the tables that must emit their cached updates before one of its records is taken, because it
 * looks up a table that is built from those updates.
 */
export function cacheBarriers(operators: readonly Operator[]): Map<SourceSpec, Operator[]> {
  const barriers = new Map<SourceSpec, Operator[]>();
  for (const lookup of operators) {
    if (lookup.table === null) continue;
    const isRead = ({ stores }: Operator): boolean => stores.every((store) => lookup.stores.includes(store));
    const caching = [...upstreamOf(lookup.table)].filter((each) => isCaching(each) && !isRead(each));
    for (const source of sourcesOf([lookup])) {
      const others = caching.filter((each) => !sourcesOf([each]).includes(source));
      if (others.length > 0) barriers.set(source, [...(barriers.get(source) ?? []), ...others]);
    }
  }
  return barriers;
}

/** `start` and the operators that its records can reach without passing `avoided`. */
function downstreamOf(
  start: Operator,
  operators: readonly Operator[],
  avoided: Operator | null,
): Set<Operator> {
  const found = new Set([start]);
  // An operator's number is higher than those of its inputs.
  for (const operator of operators)
    if (operator !== avoided && operator.inputs.some((input) => found.has(input))) found.add(operator);
  return found;
}
