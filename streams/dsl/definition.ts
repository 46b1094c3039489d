// core: the definition of an application. Its methods add sources; all other operators are chained to those.
import { type AnyTopic, type KeyOf, quote, type ValueOf } from "../../client/core.ts";
import { topologyError } from "../errors.ts";
import { mergeOperator } from "../operators/stateless.ts";
import { mixedCodec } from "./codec-types.ts";
import { Graph, register, type StreamNode } from "./graph.ts";
import { StreamGroupMethods, TableGroupMethods } from "./group-methods.ts";
import { PlainTopology } from "./plain-topology.ts";
import {
  readSourceOptions,
  readTableOptions,
  readTopicPattern,
  type SourceOptions,
  type TableOptions,
  type TopicPattern,
} from "./source-options.ts";
import { StreamMethods } from "./stream-methods.ts";
import type { GlobalTable, Stream, Table } from "./streams-and-tables.ts";
import { TableMethods } from "./table-methods.ts";
import { addGlobalTable, addTopicTable } from "./tables.ts";

const makers = {
  stream: (graph: Graph, node: StreamNode) => new StreamMethods(graph, node),
  table: (...given: ConstructorParameters<typeof TableMethods>) => new TableMethods(...given),
  streamGroup: (...given: ConstructorParameters<typeof StreamGroupMethods>) =>
    new StreamGroupMethods(...given),
  tableGroup: (...given: ConstructorParameters<typeof TableGroupMethods>) => new TableGroupMethods(...given),
};

/** The values of a table. Null is a tombstone, so it is never a value. */
type EntryOf<T extends AnyTopic> = NonNullable<ValueOf<T>>;

export function isApplicationId(id: unknown): id is string {
  return typeof id === "string" && /^[A-Za-z0-9._-]{1,120}$/.test(id);
}

export class StreamsDefinition {
  /** The application id. It names the consumer group and is the prefix of the internal topics. */
  readonly id: string;
  /**
   * Connects sources, processors and sinks by name, for topologies that streams and tables cannot express.
   *
   * @example
   * app.topology.addSource("in", orders).addSink("out", archive, ["in"]);
   */
  readonly topology: PlainTopology;
  /** @internal */
  readonly graph = new Graph(makers);

  /**
   * @param id The application id. Instances with the same id share the work and the state.
   * @example
   * const app = new Streams("word-count");
   */
  constructor(id: string) {
    if (!isApplicationId(id)) {
      const text = `new Streams: the name is ${quote(id)}; topics are named after it`;
      throw topologyError(`${text}, so it must have 1 to 120 letters, digits, dots, dashes or underscores`);
    }
    this.id = id;
    this.topology = new PlainTopology(this.graph);
  }

  /**
   * Reads every topic whose name matches a pattern, including topics that are created later. The pattern
   * never selects the application's own output, internal or dead-letter topics. If a stateful operator
   * follows without a repartition, all matching topics need the same number of partitions.
   *
   * @example
   * app
   *   .stream({ pattern: /^orders\./, key: string(), value: json<Order>() })
   *   .mapValues((order, _key, record) => ({ ...order, from: record.topic }))
   *   .to(allOrders);
   */
  stream<Key = Uint8Array | null, Value = Uint8Array | null>(
    topics: TopicPattern<Key, Value>,
    options?: SourceOptions<NoInfer<Key>, NoInfer<Value>>,
  ): Stream<Key, Value>;
  /**
   * Reads a topic, or several, as a stream of records. The topics must exist when the application starts.
   *
   * @example
   * const orders = topic("orders", { key: string(), value: json<Order>() });
   * app
   *   .stream(orders, { time: (order) => order.placedAt, offsetReset: "latest" })
   *   .filter((order) => order.total > 100)
   *   .to(largeOrders);
   */
  stream<T extends AnyTopic>(
    topics: T | readonly T[],
    options?: SourceOptions<KeyOf<T>, ValueOf<T>>,
  ): Stream<KeyOf<T>, ValueOf<T>>;
  stream(topics: object, options: object = {}): object {
    const settings = readSourceOptions("stream", options);
    if (topics instanceof RegExp || Object.hasOwn(topics ?? {}, "pattern")) {
      return makers.stream(this.graph, this.graph.patternSource(readTopicPattern(topics), settings));
    }
    const all = (Array.isArray(topics) ? topics : [topics]) as readonly AnyTopic[];
    if (all.length === 0) throw topologyError("stream: the list of topics is empty");
    const nodes = all.map((topic) => this.graph.source(topic, false, settings));
    if (nodes.length === 1) return makers.stream(this.graph, nodes[0]!);
    return makers.stream(this.graph, {
      operator: this.graph.topology.add(mergeOperator(nodes.map(({ operator }) => operator))),
      key: mixedCodec(nodes.map(({ key }) => key)),
      value: mixedCodec(nodes.map(({ value }) => value)),
      isKeyChanged: false,
    });
  }

  /**
   * Reads a topic as a table that holds the latest value of each key. A record without a value (a tombstone)
   * deletes its key. The topic should be compacted, so that retention does not remove current values.
   *
   * @example
   * const customers = app.table(topic("customers", { key: string(), value: json<Customer>() }));
   * app
   *   .stream(ordersByCustomer)
   *   .join(customers, (order, customer) => ({ ...order, city: customer.city }))
   *   .to(ordersWithCity);
   */
  table<T extends AnyTopic>(
    topic: T,
    options: TableOptions<KeyOf<T>, ValueOf<T>> = {},
  ): Table<NonNullable<KeyOf<T>>, EntryOf<T>> {
    const settings = readTableOptions(options);
    this.graph.source(topic, true, settings);
    const node = addTopicTable(this.graph, topic, settings);
    return makers.table(this.graph, node) as unknown as Table<NonNullable<KeyOf<T>>, EntryOf<T>>;
  }

  /**
   * Reads all partitions of a topic into a table that every instance keeps in memory. Use it for small
   * reference data: a stream can look up any key, without co-partitioning. The topic should be compacted.
   *
   * @example
   * const rates = app.globalTable(topic("rates", { key: string(), value: float64() }));
   * app
   *   .stream(payments)
   *   .join(rates, { key: (payment) => payment.currency, join: (payment, rate) => payment.amount * rate })
   *   .to(paymentsInEuro);
   */
  globalTable<T extends AnyTopic>(topic: T): GlobalTable<NonNullable<KeyOf<T>>, EntryOf<T>> {
    const node = addGlobalTable(this.graph, topic);
    const table = { name: topic.name };
    register(table, { kind: "globalTable", graph: this.graph, node });
    return table;
  }
}
