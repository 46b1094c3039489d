// core: how one version of an application finds a table in another. Operators and sub-topologies are numbered
// by their position in the program, so the versions match tables by a signature instead: the names and codecs
// of their stores, and the source text of the functions that derive a table from those.
import { codecFor } from "../dsl/codec-types.ts";
import type { Graph } from "../dsl/graph.ts";
import { hashOf } from "../plan/picture.ts";
import type { Plan } from "../plan/plan.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Operator } from "../topology/operator.ts";
import type { TargetId } from "./query-target.ts";

/** Where a version of the application keeps a table or a processor's store. */
export interface QueryRoute {
  readonly id: TargetId;
  readonly subTopology: number;
  readonly partitions: number;
}

/** By signature. */
export type QueryRoutes = Readonly<Record<string, QueryRoute>>;

/** Leaves out the tables that share a signature, as closures with the same text do. */
export function signaturesOf({ tables, topology }: Graph): Map<TargetId, string> {
  const hash = (...parts: readonly unknown[]): string => hashOf(JSON.stringify(parts));
  const ofStore = ({ name, key, value }: StoreSpec): string => hash(name, key.name, value.name);
  const ofOperators = new Map<Operator, string>();
  const ofTargets = new Map<TargetId, string>();
  // An operator is added after its inputs, and the table that writes a store before those that read it.
  for (const operator of topology.operators) {
    const { kind, inputs, stores, tableFunctions = [] } = operator;
    const table = tables.find((each) => each.operator === operator);
    const written = table?.stores.find(
      (store) => tables.find((each) => each.stores.includes(store)) === table,
    );
    const functions = tableFunctions.join("|").replaceAll(/\s/g, "");
    const sources = inputs.map((input) => ofOperators.get(input));
    const signature = written === undefined ? hash(kind, functions, sources) : ofStore(written);
    ofOperators.set(operator, signature);
    if (kind === "process") for (const store of stores) ofTargets.set(store.name, ofStore(store));
    if (table === undefined || table.stores.length === 0) continue;
    const codecs = [table.key, table.value].map((codec) =>
      typeof codec === "string" ? codec : codecFor(codec, "value", operator.label).name,
    );
    ofTargets.set(operator.number, hash(signature, codecs));
  }
  const sharing = Map.groupBy(ofTargets.values(), (signature) => signature);
  return new Map([...ofTargets].filter(([, signature]) => sharing.get(signature)!.length === 1));
}

export function routesOf(graph: Graph, { subTopologies }: Plan): QueryRoutes {
  const routes = [...signaturesOf(graph)].map(([id, signature]): [string, QueryRoute] => {
    const { number, partitions } = subTopologies.find(({ operators, stores }) =>
      typeof id === "number"
        ? operators.some((operator) => operator.number === id)
        : stores.some(({ name }) => name === id),
    )!;
    return [signature, { id, subTopology: number, partitions }];
  });
  return Object.fromEntries(routes);
}
