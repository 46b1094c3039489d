// core: records which windowed aggregations meet in a table join. See operators/joined-windows.ts.
import type { FinalSides } from "../operators/final-join.ts";
import { spanOf, type WindowJoins } from "../operators/joined-windows.ts";
import type { Windows } from "../operators/windows.ts";
import type { Operator } from "../topology/operator.ts";
import { upstreamOf } from "../topology/topology.ts";

interface WindowedAggregation {
  readonly name: string;
  readonly operator: Operator;
  readonly windows: Windows;
  readonly joins: WindowJoins;
}

/** Where the entries of a windowed table come from. */
export interface WindowOrigin {
  readonly aggregations: readonly WindowedAggregation[];
  /** The stores of `suppress` on the way. */
  readonly buffers: readonly string[];
  /** True if each window is emitted once, when it has closed in all aggregations. */
  readonly isFinal: boolean;
}

/**
 * The least distance at which a side that emits updates follows the other side's stream time. It delays no
 * results, so it follows only to keep the other side's store from growing without bound.
 */
const behindMinMs = 86_400_000;

/** Returns the origin of the joined table. */
export function joinWindows(
  operators: readonly Operator[],
  label: string,
  left: WindowOrigin | undefined,
  right: WindowOrigin | undefined,
): WindowOrigin | undefined {
  if (left === undefined || right === undefined) {
    const origin = left ?? right;
    return origin && { ...origin, isFinal: false };
  }
  const isFinal = left.isFinal && right.isFinal;
  const tie = (own: WindowedAggregation, other: WindowOrigin): void => {
    const { partners, leaders } = own.joins;
    if (isFinal)
      leaders.set(label, Math.max(...other.aggregations.map((each) => lagOf(operators, own, each))));
    for (const name of other.buffers) partners.add(name);
    for (const leader of other.aggregations) {
      partners.add(leader.name);
      leader.joins.isBuffered ||= other.buffers.length > 0;
      const behindMs = isFinal ? lagOf(operators, own, leader) : Math.max(behindMinMs, keepMsOf(leader));
      if (leader !== own) leaders.set(leader.name, Math.min(behindMs, leaders.get(leader.name) ?? behindMs));
    }
  };
  for (const own of left.aggregations) tie(own, right);
  for (const own of right.aggregations) tie(own, left);
  return {
    aggregations: [...new Set([...left.aggregations, ...right.aggregations])],
    buffers: [...left.buffers, ...right.buffers],
    isFinal,
  };
}

export function finalSidesOf({ aggregations }: WindowOrigin): FinalSides {
  const spanMs = Math.max(...aggregations.map(({ windows }) => spanOf(windows)));
  return { stores: aggregations.map(({ name }) => name), spanMs };
}

function keepMsOf({ windows }: WindowedAggregation): number {
  return windows.kind === "time" ? windows.keepMs : 0;
}

/**
 * How far `own` may stay behind the stream time of `leader`. If it reads topics that `leader` does not, it
 * may lag for as long as `leader` keeps its windows anyway.
 */
function lagOf(
  operators: readonly Operator[],
  own: WindowedAggregation,
  leader: WindowedAggregation,
): number {
  const [ours, theirs] = [own, leader].map(({ operator }) => externalSources(operators, operator));
  return ours!.isSubsetOf(theirs!) ? 0 : keepMsOf(leader);
}

function externalSources(operators: readonly Operator[], operator: Operator): Set<Operator> {
  const found = upstreamOf(operator);
  for (const { source } of found) {
    if (source?.isInternal !== true) continue;
    for (const writer of operators) if (writer.sink?.name === source.topics[0]) upstreamOf(writer, found);
  }
  return new Set([...found].filter(({ source }) => source?.isInternal === false));
}
