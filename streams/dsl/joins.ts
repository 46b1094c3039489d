// core: adds joins to a topology. Records that meet must be in one partition, so streams whose keys have
// changed first go through an internal topic.
import { topologyError } from "../errors.ts";
import { answerCodec, subscriberKeyCodec, subscriptionCodec } from "../operators/foreign-key-codecs.ts";
import {
  answeredOperator,
  answerOperator,
  type ForeignKeyJoin,
  subscribedOperator,
  subscribeOperator,
} from "../operators/foreign-key-join.ts";
import { repartitionSource } from "../operators/repartition.ts";
import { mergeOperator } from "../operators/stateless.ts";
import { type StreamJoinSpec, streamJoinOperators, waitingCodec } from "../operators/stream-join.ts";
import { type JoinKind, tableJoinOperators } from "../operators/table-join.ts";
import { type LookupOptions, tableLookupOperator } from "../operators/table-lookup.ts";
import { storeView } from "../operators/table-operators.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec } from "../topology/operator.ts";
import { codecFor, type NodeCodec } from "./codec-types.ts";
import type { GlobalTableSpec, Graph, StreamNode, TableNode } from "./graph.ts";

type Combine = (left: never, right: never, key: never) => unknown;

/** Equal keys must be equal bytes, else they are in different partitions. */
function checkKeys(label: string, left: AnyCodec, right: AnyCodec): void {
  if (left === right || left.name === right.name) return;
  const text = `${label}: the keys of one side are ${left.name}, those of the other ${right.name}`;
  throw topologyError(`${text}; equal keys need equal bytes, so use the same codec for both`);
}

/** So that its records are in the partitions of the other side. */
function placeKeys(
  graph: Graph,
  node: StreamNode,
  settings: { readonly name: string | null; readonly key: NodeCodec; readonly keepsNoKey: boolean },
): StreamNode {
  if (!node.isKeyChanged) return node;
  const { name, keepsNoKey } = settings;
  if (name !== null) {
    const key = settings.key === "json" || settings.key === "mixed" ? undefined : settings.key;
    return graph.repartition(node, name, { key, keepsNoKey });
  }
  const text = `join after ${node.operator.origin}: the key has changed`;
  throw topologyError(`${text}, so the records go through an internal topic; give it a "name"`);
}

interface StreamJoinSettings {
  readonly name: string;
  readonly beforeMs: number;
  readonly afterMs: number;
  readonly graceMs: number;
  readonly combine: Combine;
}

export function joinStreams(
  graph: Graph,
  kind: JoinKind,
  given: { readonly left: StreamNode; readonly right: StreamNode },
  settings: StreamJoinSettings,
): StreamNode {
  const { name, beforeMs, afterMs, graceMs, combine } = settings;
  graph.topology.claimName(name, "the join");
  const place = (node: StreamNode, other: StreamNode, side: string, keepsNoKey: boolean): StreamNode =>
    placeKeys(graph, node, {
      name: `${name}-${side}`,
      key: other.isKeyChanged ? node.key : other.key,
      keepsNoKey,
    });
  const left = place(given.left, given.right, "left", kind !== "inner");
  const right = given.right === given.left ? left : place(given.right, given.left, "right", kind === "outer");
  const key = codecFor(left.key, "key", name);
  checkKeys(name, key, codecFor(right.key, "key", name));
  const storeOf = (node: StreamNode, side: string): StoreSpec => ({
    name: `${name}-${side}`,
    kind: "records",
    key,
    value: waitingCodec(codecFor(node.value, "value", name)),
    isResident: true,
    changelog: "own",
  });
  const options: StreamJoinSpec = {
    label: name,
    kind,
    beforeMs,
    afterMs,
    graceMs,
    left: storeOf(left, "left"),
    right: storeOf(right, "right"),
    combine,
  };
  const operator = graph.addAll(streamJoinOperators(left.operator, right.operator, options), name);
  return { operator, key, value: "json", isKeyChanged: false };
}

interface LookupSettings {
  readonly name: string | null;
  readonly graceMs: number;
  readonly keepsUnmatched: boolean;
  readonly combine: Combine;
}

export function joinStreamWithTable(
  graph: Graph,
  given: StreamNode,
  table: TableNode,
  { name, graceMs, keepsUnmatched, combine }: LookupSettings,
): StreamNode {
  table.need();
  const stream = placeKeys(graph, given, { name, key: table.key, keepsNoKey: keepsUnmatched });
  const label = name ?? `join ${stream.operator.origin} with ${table.operator.origin}`;
  const key = codecFor(stream.key, "key", label);
  checkKeys(label, key, codecFor(table.key, "key", label));
  let grace: LookupOptions["grace"] = null;
  if (graceMs > 0) {
    if (!table.isVersioned) {
      const text = `${label}: graceMs needs a table with a history`;
      throw topologyError(`${text}; give the table the option historyMs`);
    }
    if (name === null)
      throw topologyError(`${label}: with graceMs records wait in a store; give it a "name"`);
    graph.topology.claimName(name, "the store");
    const value = codecFor(stream.value, "value", label);
    const store: StoreSpec = { name, kind: "records", key, value, isResident: true, changelog: "own" };
    grace = { graceMs, store };
  }
  const { view, stores } = table;
  const options = { label, view, stores, keepsUnmatched, select: null, combine, grace };
  const operator = graph.topology.add(tableLookupOperator(stream.operator, options));
  return { operator, key: stream.key, value: "json", isKeyChanged: false };
}

export function joinStreamWithGlobalTable(
  graph: Graph,
  stream: StreamNode,
  { topic, store }: GlobalTableSpec,
  settings: Pick<LookupOptions, "select" | "keepsUnmatched" | "combine">,
): StreamNode {
  const label = `join ${stream.operator.origin} with ${topic.name}`;
  const view: LookupOptions["view"] = (task) => {
    const entries = task.globalStore(store);
    return (key) => {
      const { value, timestamp } = entries.find(key);
      return value === null ? null : { value, timestamp };
    };
  };
  const options = { label, view, stores: [], grace: null, ...settings };
  const operator = graph.topology.add(tableLookupOperator(stream.operator, options));
  return { ...stream, operator, value: "json" };
}

export function joinTables(
  graph: Graph,
  kind: JoinKind,
  left: TableNode,
  right: TableNode,
  combine: Combine,
): TableNode {
  left.need();
  right.need();
  const label = `join ${left.operator.origin} with ${right.operator.origin}`;
  const key = codecFor(left.key, "key", label);
  checkKeys(label, key, codecFor(right.key, "key", label));
  const { operators, view } = tableJoinOperators(label, kind, left, right, combine);
  return {
    operator: graph.addAll(operators, label),
    key,
    value: "json",
    view,
    keyOf: (entry) => entry.key,
    stores: [...left.stores, ...right.stores],
    isVersioned: false,
    need: () => {},
  };
}

export function joinByForeignKey(
  graph: Graph,
  left: TableNode,
  right: TableNode,
  settings: Pick<ForeignKeyJoin, "foreignKey" | "combine" | "keepsUnmatched"> & {
    readonly name: string;
    readonly value: AnyCodec;
  },
): TableNode {
  const { name, value, ...rest } = settings;
  const { topology } = graph;
  left.need();
  right.need();
  topology.claimName(name, "the store");
  const entriesOf = (table: TableNode) => ({
    operator: table.operator,
    view: table.view,
    stores: table.stores,
    key: codecFor(table.key, "key", name),
    value: codecFor(table.value, "value", name),
  });
  const store = { kind: "table", changelog: "own" } as const;
  const leftEntries = entriesOf(left);
  const rightEntries = entriesOf(right);
  const join: ForeignKeyJoin = {
    ...rest,
    label: name,
    left: leftEntries,
    right: rightEntries,
    subscriptions: { name: `${name}-subscriptions`, partitions: null },
    answers: { name: `${name}-answers`, partitions: null },
    subscribers: {
      ...store,
      name: `${name}-subscribers`,
      key: subscriberKeyCodec,
      value: subscriptionCodec,
      isResident: true,
    },
    results: { ...store, name, key: leftEntries.key, value, isResident: false },
  };
  const asked = topology.add(
    repartitionSource({ topic: join.subscriptions, key: rightEntries.key, value: subscriptionCodec }),
  );
  const answered = topology.add(
    repartitionSource({ topic: join.answers, key: leftEntries.key, value: answerCodec(rightEntries.value) }),
  );
  const subscribe = topology.add(subscribeOperator(join));
  topology.add(subscribedOperator(asked, join));
  topology.add(answerOperator(join));
  const results = topology.add(answeredOperator(answered, join));
  return {
    operator: topology.add({ ...mergeOperator([subscribe, results]), label: name }),
    key: leftEntries.key,
    value,
    view: storeView({ spec: join.results, historyMs: null }),
    keyOf: (entry) => entry.key,
    stores: [join.results],
    isVersioned: false,
    need: () => {},
  };
}
