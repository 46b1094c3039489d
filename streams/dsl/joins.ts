// core: adds joins to a topology. Records that meet must be in one partition, so streams whose keys have
// changed first go through an internal topic.
import { topologyError } from "../errors.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { answerCodec, subscriberKeyCodec, subscriptionCodec } from "../steps/foreign-key-codecs.ts";
import {
  answeredStep,
  answerStep,
  type ForeignKeyJoin,
  subscribedStep,
  subscribeStep,
} from "../steps/foreign-key-join.ts";
import { repartitionSource } from "../steps/repartition.ts";
import { mergeStep } from "../steps/stateless.ts";
import { type StreamJoinSpec, streamJoinSteps, waitingCodec } from "../steps/stream-join.ts";
import { type JoinKind, tableJoinSteps } from "../steps/table-join.ts";
import { type LookupOptions, tableLookupStep } from "../steps/table-lookup.ts";
import { storeView } from "../steps/table-steps.ts";
import type { AnyCodec } from "../topology/step.ts";
import { codecFor, type PartCodec } from "./codec-types.ts";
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
  settings: { readonly name: string | null; readonly key: PartCodec; readonly keepsNoKey: boolean },
): StreamNode {
  if (!node.isKeyChanged) return node;
  const { name, keepsNoKey } = settings;
  if (name !== null) {
    const key = settings.key === "json" || settings.key === "mixed" ? undefined : settings.key;
    return graph.repartition(node, name, { key, keepsNoKey });
  }
  const text = `join after ${node.step.origin}: the key has changed`;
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
  const step = graph.addAll(streamJoinSteps(left.step, right.step, options), name);
  return { step, key, value: "json", isKeyChanged: false };
}

interface LookupSettings {
  readonly name: string | null;
  readonly graceMs: number;
  readonly keepsLonely: boolean;
  readonly combine: Combine;
}

export function joinStreamWithTable(
  graph: Graph,
  given: StreamNode,
  table: TableNode,
  { name, graceMs, keepsLonely, combine }: LookupSettings,
): StreamNode {
  table.need();
  const stream = placeKeys(graph, given, { name, key: table.key, keepsNoKey: keepsLonely });
  const label = name ?? `join ${stream.step.origin} with ${table.step.origin}`;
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
  const options = { label, view, stores, keepsLonely, select: null, combine, grace };
  const step = graph.topology.add(tableLookupStep(stream.step, options));
  return { step, key: stream.key, value: "json", isKeyChanged: false };
}

export function joinStreamWithGlobalTable(
  graph: Graph,
  stream: StreamNode,
  { topic, store }: GlobalTableSpec,
  settings: Pick<LookupOptions, "select" | "keepsLonely" | "combine">,
): StreamNode {
  const label = `join ${stream.step.origin} with ${topic.name}`;
  const view: LookupOptions["view"] = (task) => {
    const rows = task.globalStore(store);
    return (key) => {
      const { value, timestamp } = rows.find(key);
      return value === null ? null : { value, timestamp };
    };
  };
  const options = { label, view, stores: [], grace: null, ...settings };
  const step = graph.topology.add(tableLookupStep(stream.step, options));
  return { ...stream, step, value: "json" };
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
  const label = `join ${left.step.origin} with ${right.step.origin}`;
  const key = codecFor(left.key, "key", label);
  checkKeys(label, key, codecFor(right.key, "key", label));
  const { steps, view } = tableJoinSteps(label, kind, left, right, combine);
  return {
    step: graph.addAll(steps, label),
    key,
    value: "json",
    view,
    keyOf: (row) => row.key,
    stores: [...left.stores, ...right.stores],
    isVersioned: false,
    need: () => {},
  };
}

export function joinByForeignKey(
  graph: Graph,
  left: TableNode,
  right: TableNode,
  settings: Pick<ForeignKeyJoin, "foreignKey" | "combine" | "keepsLonely"> & {
    readonly name: string;
    readonly value: AnyCodec;
  },
): TableNode {
  const { name, value, ...rest } = settings;
  const { topology } = graph;
  left.need();
  right.need();
  topology.claimName(name, "the store");
  const rowsOf = (table: TableNode) => ({
    step: table.step,
    view: table.view,
    stores: table.stores,
    key: codecFor(table.key, "key", name),
    value: codecFor(table.value, "value", name),
  });
  const store = { kind: "table", changelog: "own" } as const;
  const leftRows = rowsOf(left);
  const rightRows = rowsOf(right);
  const join: ForeignKeyJoin = {
    ...rest,
    label: name,
    left: leftRows,
    right: rightRows,
    subscriptions: { name: `${name}-subscriptions`, partitions: null },
    answers: { name: `${name}-answers`, partitions: null },
    subscribers: {
      ...store,
      name: `${name}-subscribers`,
      key: subscriberKeyCodec,
      value: subscriptionCodec,
      isResident: true,
    },
    results: { ...store, name, key: leftRows.key, value, isResident: false },
  };
  const asked = topology.add(
    repartitionSource({ topic: join.subscriptions, key: rightRows.key, value: subscriptionCodec }),
  );
  const answered = topology.add(
    repartitionSource({ topic: join.answers, key: leftRows.key, value: answerCodec(rightRows.value) }),
  );
  const subscribe = topology.add(subscribeStep(join));
  topology.add(subscribedStep(asked, join));
  topology.add(answerStep(join));
  const results = topology.add(answeredStep(answered, join));
  return {
    step: topology.add({ ...mergeStep([subscribe, results]), label: name }),
    key: leftRows.key,
    value,
    view: storeView({ spec: join.results, historyMs: null }),
    keyOf: (row) => row.key,
    stores: [join.results],
    isVersioned: false,
    need: () => {},
  };
}
