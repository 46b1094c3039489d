// core: the methods of groups, which add aggregations behind them.
import { topologyError } from "../errors.ts";
import type { GroupAggregator } from "../operators/aggregate.ts";
import {
  type AggregateFunctions,
  type Aggregator,
  aggregating,
  counting,
  countingEntries,
  reducing,
  reducingEntries,
  summing,
  summingEntries,
} from "../operators/aggregator.ts";
import type { Windows } from "../operators/windows.ts";
import type { AnyCodec } from "../topology/operator.ts";
import { aggregateStreams, aggregateTable } from "./aggregations.ts";
import { countCodec, jsonCodec } from "./codec-types.ts";
import { type Graph, type GroupNode, nodeOf, register } from "./graph.ts";
import type { Cogroup, StreamGroup, TableGroup } from "./streams-and-tables.ts";

type Methods<T> = { readonly [Name in keyof T]: unknown };
type Number = (value: never, key: never) => number;
type Reduce = (total: never, value: never, key: never) => unknown;

export class StreamGroupMethods implements Methods<StreamGroup<unknown, unknown>> {
  readonly #graph: Graph;
  readonly #node: GroupNode;

  constructor(graph: Graph, node: GroupNode) {
    this.#graph = graph;
    this.#node = node;
    register(this, { kind: "group", graph, node });
  }

  window(windows: Windows): object {
    return new StreamGroupMethods(this.#graph, { ...this.#node, windows });
  }

  #table(name: string, aggregator: Aggregator, codec: AnyCodec): object {
    const table = aggregateStreams(this.#graph, name, [{ group: this.#node, aggregator }], codec);
    return this.#graph.make.table(this.#graph, table);
  }

  count(name: string): object {
    return this.#table(name, counting, countCodec);
  }

  sum(name: string, number: Number): object {
    return this.#table(name, summing(name, number), jsonCodec);
  }

  reduce(name: string, reduce: Reduce): object {
    return this.#table(name, reducing(name, reduce), this.#node.value);
  }

  aggregate(name: string, functions: AggregateFunctions, codec: AnyCodec = jsonCodec): object {
    return this.#table(name, aggregating(name, functions), codec);
  }

  cogroup(add: Reduce): object {
    return new CogroupMethods(this.#graph, [{ group: this.#node, add }]);
  }
}

interface Part {
  readonly group: GroupNode;
  readonly add: Reduce;
}

class CogroupMethods implements Methods<Cogroup<unknown, unknown>> {
  readonly #graph: Graph;
  readonly #parts: readonly Part[];

  constructor(graph: Graph, parts: readonly Part[]) {
    this.#graph = graph;
    this.#parts = parts;
  }

  cogroup(given: unknown, add: Reduce): object {
    const group = nodeOf(given);
    if (group?.kind !== "group") throw topologyError("cogroup: it needs a group, as groupByKey returns it");
    return new CogroupMethods(this.#graph, [...this.#parts, { group: group.node, add }]);
  }

  aggregate(name: string, functions: Omit<AggregateFunctions, "add">, codec: AnyCodec = jsonCodec): object {
    const [first] = this.#parts;
    if (this.#parts.some(({ group }) => group.windows !== first!.group.windows)) {
      throw topologyError(
        `${name}: its groups have different windows; create the window once, and use it for all`,
      );
    }
    const contributions = this.#parts.map(({ group, add }) => ({
      group,
      aggregator: aggregating(name, { ...functions, add }),
    }));
    const table = aggregateStreams(this.#graph, name, contributions, codec);
    return this.#graph.make.table(this.#graph, table);
  }
}

export class TableGroupMethods implements Methods<TableGroup<unknown, unknown>> {
  readonly #graph: Graph;
  readonly #node: GroupNode;

  constructor(graph: Graph, node: GroupNode) {
    this.#graph = graph;
    this.#node = node;
  }

  #table(name: string, aggregator: GroupAggregator, codec: AnyCodec): object {
    const table = aggregateTable(this.#graph, name, this.#node, aggregator, codec);
    return this.#graph.make.table(this.#graph, table);
  }

  count(name: string): object {
    return this.#table(name, countingEntries, countCodec);
  }

  sum(name: string, number: Number): object {
    return this.#table(name, summingEntries(name, number), jsonCodec);
  }

  reduce(name: string, add: Reduce, subtract: Reduce): object {
    return this.#table(name, reducingEntries(name, add, subtract), this.#node.value);
  }

  aggregate(
    name: string,
    functions: AggregateFunctions & { readonly subtract: Reduce },
    codec: AnyCodec = jsonCodec,
  ): object {
    const { subtract } = reducingEntries(name, functions.add, functions.subtract);
    return this.#table(name, { ...aggregating(name, functions), subtract }, codec);
  }
}
