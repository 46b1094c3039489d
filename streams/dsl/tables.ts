// core: adds tables to a topology. A table holds the latest value per key of a topic or a stream.
import type { AnyTopic } from "../../client/core.ts";
import { storeView, type TableEntries, tableOperator } from "../operators/table-operators.ts";
import { versionsCodec } from "../operators/versions.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Operator, RecordTime } from "../topology/operator.ts";
import { codecFor } from "./codec-types.ts";
import type { GlobalTableSpec, Graph, StreamNode, TableNode } from "./graph.ts";

interface TableSettings {
  readonly name: string;
  /** Materialize the table even if no operator reads it. */
  readonly isKept: boolean;
  readonly historyMs: number;
  /** The topic that the table is read from with the timestamps of its records; otherwise null. */
  readonly topic: string | null;
}

export function addTable(graph: Graph, input: StreamNode, settings: TableSettings): TableNode {
  const { name, isKept, historyMs, topic } = settings;
  const isVersioned = historyMs > 0;
  const key = codecFor(input.key, "key", name);
  const value = codecFor(input.value, "value", name);
  // The source topic cannot serve as the changelog: compaction and retention remove values that the table
  // still holds, and the topic may contain records that the table has rejected.
  const base = { name, kind: "table", key, isResident: false, changelog: "own" } as const;
  const { source } = input.operator;
  let spec: StoreSpec = { ...base, isVersioned, value: isVersioned ? versionsCodec(value) : value };
  if (source?.isTable === true && !isVersioned) {
    spec = { ...spec, sourceTopic: source.topics[0]! };
    // Tables with a `time` option have always had a changelog of encoded values, and keep that format.
    if (topic !== null) spec = { ...spec, value: source.value, holdsSourceBytes: true };
  }
  const stores: StoreSpec[] = [];
  const entries: TableEntries = { spec, historyMs: isVersioned ? historyMs : null, isNeeded: false };
  const materialize = (): void => {
    if (entries.isNeeded) return;
    entries.isNeeded = true;
    stores.push(spec);
  };
  if (isKept) materialize();
  const label = topic ?? name;
  const operator = graph.topology.add(
    tableOperator({ label, inputs: [input.operator], source: null, entries, stores }),
  );
  return {
    operator,
    key,
    value,
    view: storeView(entries),
    keyOf: (entry) => entry.key,
    stores,
    isVersioned,
    materialize,
  };
}

/** Adds the table of a topic. Its store is named after the topic unless it has a name of its own. */
export function addTopicTable(
  graph: Graph,
  topic: AnyTopic,
  settings: { readonly time: RecordTime; readonly name: string | null; readonly historyMs: number },
): TableNode {
  const { time, name, historyMs } = settings;
  const storeName = name ?? topic.name;
  graph.topology.claimName(storeName, "the table");
  const source = graph.source(topic, true, { time });
  return addTable(graph, source, {
    name: storeName,
    isKept: name !== null,
    historyMs,
    topic: time === "record" ? topic.name : null,
  });
}

export function addGlobalTable(graph: Graph, topic: AnyTopic): GlobalTableSpec {
  const known = graph.globalTables.find((table) => table.topic === topic);
  if (known !== undefined) return known;
  graph.topology.claimName(`${topic.name}-global`, "the global table");
  const { key, value } = topic as unknown as Pick<StoreSpec, "key" | "value">;
  const store: StoreSpec = {
    name: `${topic.name}-global`,
    kind: "table",
    key,
    value,
    isResident: true,
    changelog: { topic: topic.name },
  };
  const table = { topic, store };
  graph.globalTables.push(table);
  return table;
}

/** The table that an operator keeps in a store of its own, without windows or versions. */
export function storedTable(operator: Operator, spec: StoreSpec): TableNode {
  const { key, value } = spec;
  const view = storeView({ spec, historyMs: null });
  const keyOf: TableNode["keyOf"] = (entry) => entry.key;
  return { operator, key, value, view, keyOf, stores: [spec], isVersioned: false, materialize: () => {} };
}
