// core: resolves a table, a global table or a store that a program queries to the state behind it.
//
// Queries are built in layers. task-reader.ts reads one task, and is all that the test driver needs.
// task-scan.ts adds the keys on disk, local-queries.ts the tasks of an instance, and cluster-queries.ts the
// other instances, which it reaches through query-protocol.ts.

import { hasClientCode, quote } from "../../client/core.ts";
import { codecFor, type NodeCodec } from "../dsl/codec-types.ts";
import { type Graph, nodeOf, type TableNode } from "../dsl/graph.ts";
import type { StoreDefinition } from "../dsl/stores.ts";
import type { GlobalTable, Table } from "../dsl/streams-and-tables.ts";
import { StreamsError, topologyError } from "../errors.ts";
import { storeView } from "../operators/table-operators.ts";
import type { OpenView } from "../operators/table-view.ts";
import type { Windowed } from "../operators/windows.ts";
import type { AppSchemas } from "../schemas/app-schemas.ts";
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator } from "../topology/operator.ts";

/** What can be queried: a table, a global table, or a store that a processor uses. */
export type Queryable<Key, Value> = Table<Key, Value> | GlobalTable<Key, Value> | StoreDefinition<Key, Value>;

/** Identifies a target between instances: the number of a table's operator, or the name of a store. */
export type TargetId = number | string;

/** A store that holds keys of a target. */
export interface TargetStore {
  readonly spec: StoreSpec;
  /** `spec` with bound codecs, if it has schemas. */
  readonly boundSpec?: StoreSpec;
  /** Null if the store is not windowed. */
  windowOf(entry: Pick<Entry, "key" | "from" | "to">): Windowed<unknown> | null;
}

export interface QueryTarget {
  readonly id: TargetId;
  /** For messages. */
  readonly label: string;
  /** Runs in the tasks that hold the entries. Null for a global table, which belongs to no task. */
  readonly operator: Operator | null;
  /** Encodes a whole key, including its window. */
  readonly key: AnyCodec;
  /** Encodes a key without its window. */
  readonly plainKey: AnyCodec;
  /** A string if user functions compute the values, which then have no codec. */
  readonly value: NodeCodec;
  readonly view: OpenView;
  /** Every key of the target is in at least one of these. A join has the stores of both sides. */
  readonly stores: readonly TargetStore[];
  readonly isWindowed: boolean;
}

/** `call` names the method in errors. */
export function resolveTarget(call: string, graph: Graph, source: unknown): QueryTarget {
  const found = nodeOf(source);
  const spec = (source as Partial<StoreDefinition<unknown, unknown>> | null | undefined)?.spec;
  const missing = (what: string, remedy: string): never => {
    throw new StreamsError("INVALID_OPTION", `${call}: ${what} is not part of this application; ${remedy}`);
  };
  // Matched by name, so that a program can build its topology twice and query with either copy.
  if (found?.kind === "table") {
    const { number, label } = found.node.operator;
    const table = graph.tables.find(({ operator }) => operator.number === number && operator.label === label);
    if (table === undefined) return missing(`the table "${label}"`, "pass one of its own tables");
    return tableTarget(call, graph, table);
  }
  if (found?.kind === "globalTable") {
    const { store, topic } = found.node;
    const table = graph.globalTables.find((each) => each.store.name === store.name);
    if (table === undefined) return missing(`the global table "${topic.name}"`, "pass one of its own tables");
    return storeTarget(table.store, null);
  }
  if (typeof spec?.name === "string")
    return targetById(graph, spec.name) ?? missing(`the store "${spec.name}"`, "give it to a processor");
  const given = found === null ? quote(source) : `a ${found.kind}`;
  const expected = "a table, a global table or the result of store(...)";
  throw new StreamsError("INVALID_OPTION", `${call}: cannot query ${given}; pass ${expected}`);
}

/** Null if the application has no such table or processor store. */
export function targetById(graph: Graph, id: TargetId): QueryTarget | null {
  if (typeof id === "number") {
    const table = graph.tables.find(({ operator }) => operator.number === id);
    return table === undefined ? null : tableTarget("query", graph, table);
  }
  for (const operator of graph.topology.operators) {
    const spec = operator.kind === "process" ? operator.stores.find(({ name }) => name === id) : undefined;
    if (spec !== undefined) return storeTarget(spec, operator);
  }
  return null;
}

function tableTarget(
  call: string,
  graph: Graph,
  { operator, key, value, view, stores }: TableNode,
): QueryTarget {
  const { label, origin } = operator;
  if (stores.length === 0) {
    const problem = `${call}: the table "${origin}" is not stored, so it cannot be queried`;
    throw topologyError(`${problem}; give it a name: app.table(topic, { name: "..." })`);
  }
  const isWindowed = stores.every(({ kind }) => kind !== "table");
  const keyCodec = codecFor(key, "key", label);
  return {
    id: operator.number,
    label,
    operator,
    key: keyCodec,
    plainKey: isWindowed ? stores[0]!.key : keyCodec,
    value: typeof value === "string" ? value : codecFor(value, "value", label),
    view,
    stores: [...new Set(stores)].map((spec) => targetStore(graph, spec)),
    isWindowed,
  };
}

function targetStore(graph: Graph, spec: StoreSpec): TargetStore {
  if (spec.kind === "table") return { spec, windowOf: () => null };
  // Only the aggregation that created the store knows the size of its windows. It precedes derived tables.
  const aggregation = graph.tables.find(({ stores }) => stores.includes(spec))!;
  return { spec, windowOf: (entry) => aggregation.keyOf(entry) as Windowed<unknown> };
}

function storeTarget(spec: StoreSpec, operator: Operator | null): QueryTarget {
  return {
    id: spec.name,
    label: spec.name,
    operator,
    key: spec.key,
    plainKey: spec.key,
    value: spec.value,
    view: storeView({ spec, historyMs: null }),
    stores: [{ spec, windowOf: () => null }],
    isWindowed: false,
  };
}

/** The target with codecs that are bound to the registry. */
export function bindTarget(target: QueryTarget, schemas: AppSchemas | null): QueryTarget {
  if (schemas === null) return target;
  const { key, plainKey, value, stores } = target;
  return {
    ...target,
    key: schemas.internal(key, "key"),
    plainKey: schemas.internal(plainKey, "key"),
    value: typeof value === "string" ? value : schemas.internal(value, "value"),
    stores: stores.map((store) => ({ ...store, boundSpec: schemas.store(store.spec) })),
  };
}

/** Throws `StreamsError` INVALID_OPTION if the codec rejects the key, or STORE_UNAVAILABLE. */
export function encodeKey(call: string, label: string, codec: AnyCodec, key: unknown): Uint8Array {
  try {
    const bytes = codec.encode(key);
    if (bytes === null) throw new Error("entries always have a key");
    return bytes;
  } catch (error) {
    if (hasClientCode(error, "REGISTRY_UNAVAILABLE"))
      throw new StreamsError("STORE_UNAVAILABLE", `${call}: ${error.message}`, error);
    const problem = `${quote(key)} is not a valid key of "${label}": ${(error as Error).message}`;
    throw new StreamsError("INVALID_OPTION", `${call}: ${problem}`, error);
  }
}
