// core: adds tables to a topology: the last value of each key of a topic or a stream.
import type { AnyTopic } from "../../client/topics/topic.ts";
import { storeView, type TableEntries, tableOperator } from "../operators/table-operators.ts";
import { versionsCodec } from "../operators/versions.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { RecordTime } from "../topology/operator.ts";
import { codecFor } from "./codec-types.ts";
import type { GlobalTableSpec, Graph, StreamNode, TableNode } from "./graph.ts";

interface TableSettings {
  readonly name: string;
  /** The entries are kept, whether an operator needs them or not. */
  readonly isKept: boolean;
  readonly historyMs: number;
  /** A topic that has the entries already. */
  readonly topic: string | null;
}

export function addTable(graph: Graph, input: StreamNode, settings: TableSettings): TableNode {
  const { name, isKept, historyMs, topic } = settings;
  const isVersioned = historyMs > 0;
  const key = codecFor(input.key, "key", name);
  const value = codecFor(input.value, "value", name);
  const spec: StoreSpec = {
    name,
    kind: "table",
    key,
    value: isVersioned ? versionsCodec(value) : value,
    isResident: false,
    // The topic has single values, and no history.
    changelog: topic === null || isVersioned ? "own" : { topic },
  };
  const stores: StoreSpec[] = [];
  const entries: TableEntries = { spec, historyMs: isVersioned ? historyMs : null, isNeeded: false };
  const need = (): void => {
    if (entries.isNeeded) return;
    entries.isNeeded = true;
    stores.push(spec);
  };
  if (isKept) need();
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
    need,
  };
}

/** The table of a topic, which is there once. */
export function addTopicTable(
  graph: Graph,
  topic: AnyTopic,
  settings: { readonly time: RecordTime; readonly name: string | null; readonly historyMs: number },
): TableNode {
  const { time, name, historyMs } = settings;
  const storeName = name ?? topic.name;
  graph.topology.claimName(storeName, "the table");
  const source = graph.source(topic, true, time);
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
