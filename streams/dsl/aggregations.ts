// core: adds aggregations to a topology, with and without windows.
import type { AnyTopic } from "../../client/core.ts";
import {
  type Aggregation,
  aggregateOperators,
  type GroupAggregator,
  groupAggregateOperator,
} from "../operators/aggregate.ts";
import type { Aggregator } from "../operators/aggregator.ts";
import { sessionOperators, sessionView } from "../operators/session-windows.ts";
import { slidingWindowOperators, slidingWindowView } from "../operators/sliding-windows.ts";
import { storeView } from "../operators/table-operators.ts";
import type { OpenView } from "../operators/table-view.ts";
import { timeWindowOperators, timeWindowView } from "../operators/time-windows.ts";
import type { Windows } from "../operators/windows.ts";
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import type { Graph, GroupNode, TableNode } from "./graph.ts";
import { areCopartitioned, isPartitionedByCodec } from "./partitioning.ts";
import { storedTable } from "./tables.ts";
import { anyWindowed } from "./windowed-codecs.ts";

export interface StreamGroupNode extends GroupNode {
  /** The topic for records that are too late for all of their windows. */
  readonly lateTo?: AnyTopic | null;
}

interface Contribution {
  readonly group: StreamGroupNode;
  readonly aggregator: Aggregator;
}

/** All groups must have the same windows. `value` is the codec of the aggregates. */
export function aggregateStreams(
  graph: Graph,
  name: string,
  contributions: readonly Contribution[],
  value: AnyCodec,
): TableNode {
  graph.topology.claimName(name, "the store");
  const inputs = copartition(
    graph,
    name,
    contributions.map(({ group }) => group),
  );
  const { key, windows } = contributions[0]!.group;
  const aggregation: Aggregation = {
    store: storeOf(name, windows, key, value),
    inputs: contributions.map(({ group, aggregator }, index) => ({
      input: inputs[index]!,
      aggregator,
      lateTo: group.lateTo ?? null,
    })),
    joins: { partners: new Set(), leaders: new Map(), isBuffered: false },
  };
  if (windows !== null) graph.storeWindows.set(aggregation.store, windows);
  const { operators, view } = planOperators(aggregation, windows);
  const operator = graph.addAll(operators, name);
  const { joins } = aggregation;
  return {
    operator,
    windowed:
      windows === null
        ? undefined
        : { aggregations: [{ name, operator, windows, joins }], buffers: [], isFinal: windows.isFinal },
    key: windows === null ? key : anyWindowed(key),
    keyOf: (entry) => keyOf(windows, entry),
    value,
    view,
    stores: [aggregation.store],
    isVersioned: false,
    materialize: () => {},
  };
}

/** Repartitions the groups of a cogroup whose keys are not in the same partitions as those of the first. */
function copartition(graph: Graph, name: string, groups: readonly GroupNode[]): Operator[] {
  const first = groups[0]!;
  if (groups.every((group) => areCopartitioned(first, group))) return groups.map(({ operator }) => operator);
  const isFirstStaying = isPartitionedByCodec(first);
  return groups.map((group, index) => {
    if (isFirstStaying && areCopartitioned(first, group)) return group.operator;
    const stream = { ...group, isKeyChanged: true };
    return graph.repartition(stream, `${name}-group-${index + 1}`, { key: first.key }).operator;
  });
}

function keyOf(windows: Windows | null, { key, from, to }: Pick<Entry, "key" | "from" | "to">): unknown {
  if (windows === null) return key;
  if (windows.kind === "session") return { key, start: from, end: to };
  return { key, start: from, end: from + (windows.kind === "time" ? windows.sizeMs : windows.differenceMs) };
}

function storeOf(name: string, windows: Windows | null, key: AnyCodec, value: AnyCodec): StoreSpec {
  const plain = { name, key, value, changelog: "own" } as const;
  if (windows === null) return { ...plain, kind: "table", isResident: false };
  if (windows.kind === "session") return { ...plain, kind: "sessions", isResident: true };
  if (windows.kind === "sliding") return { ...plain, kind: "records", isResident: true };
  // Emitting final results scans all entries of a window, so they must be in memory.
  return { ...plain, kind: "windows", isResident: windows.isFinal };
}

function planOperators(
  aggregation: Aggregation,
  windows: Windows | null,
): { readonly operators: readonly OperatorDefinition[]; readonly view: OpenView } {
  if (windows === null) {
    const view = storeView({ spec: aggregation.store, historyMs: null });
    return { operators: aggregateOperators(aggregation), view };
  }
  if (windows.kind === "session")
    return { operators: sessionOperators(aggregation, windows), view: sessionView(aggregation, windows) };
  if (windows.kind === "sliding")
    return {
      operators: slidingWindowOperators(aggregation, windows),
      view: slidingWindowView(aggregation, windows),
    };
  return { operators: timeWindowOperators(aggregation, windows), view: timeWindowView(aggregation, windows) };
}

/** `group` carries the updates of a table, repartitioned by their new keys. */
export function aggregateTable(
  graph: Graph,
  name: string,
  group: GroupNode,
  aggregator: GroupAggregator,
  value: AnyCodec,
): TableNode {
  graph.topology.claimName(name, "the store");
  const { key } = group;
  const store: StoreSpec = { name, key, value, kind: "table", isResident: false, changelog: "own" };
  const operator = graph.topology.add(groupAggregateOperator(group.operator, group.value, store, aggregator));
  return storedTable(operator, store);
}
