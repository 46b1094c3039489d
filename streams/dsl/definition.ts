// core: an application while it is being defined: its sources, and through them everything that follows.
import type { AnyTopic, KeyOf, ValueOf } from "../../client/topics/topic.ts";
import { topologyError } from "../errors.ts";
import { mergeOperator } from "../operators/stateless.ts";
import { mixedCodec } from "./codec-types.ts";
import { Graph, register, type StreamNode } from "./graph.ts";
import { StreamGroupMethods, TableGroupMethods } from "./group-methods.ts";
import {
  readSourceOptions,
  readTableOptions,
  type SourceOptions,
  type TableOptions,
} from "./operator-options.ts";
import { PlainTopology } from "./plain-topology.ts";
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

/** What a table contains: null deletes an entry, so it is no value. */
type EntryOf<T extends AnyTopic> = NonNullable<ValueOf<T>>;

export class StreamsDefinition {
  /** The name of the application: of its group, and the beginning of the names of its topics. */
  readonly id: string;
  /** Sources, processors and sinks with names, for what streams and tables cannot express. */
  readonly topology: PlainTopology;
  /** @internal */
  readonly graph = new Graph(makers);

  constructor(id: string) {
    if (typeof id !== "string" || !/^[A-Za-z0-9._-]{1,120}$/.test(id)) {
      const text = `new Streams: the name is ${JSON.stringify(id)}; topics are named after it`;
      throw topologyError(`${text}, so it has 1 to 120 letters, digits, dots, dashes and underscores`);
    }
    this.id = id;
    this.topology = new PlainTopology(this.graph);
  }

  /** The records of a topic, or of several. */
  stream<T extends AnyTopic>(
    topics: T | readonly T[],
    options: SourceOptions<KeyOf<T>, ValueOf<T>> = {},
  ): Stream<KeyOf<T>, ValueOf<T>> {
    const { time } = readSourceOptions("stream", options);
    const all = Array.isArray(topics) ? (topics as readonly T[]) : [topics as T];
    if (all.length === 0) throw topologyError("stream: it needs a topic");
    const nodes = all.map((topic) => this.graph.source(topic, false, time));
    let node = nodes[0]!;
    if (nodes.length > 1) {
      const operator = this.graph.topology.add(mergeOperator(nodes.map(({ operator }) => operator)));
      const key = mixedCodec(nodes.map(({ key }) => key));
      node = { operator, key, value: mixedCodec(nodes.map(({ value }) => value)), isKeyChanged: false };
    }
    return makers.stream(this.graph, node) as unknown as Stream<KeyOf<T>, ValueOf<T>>;
  }

  /**
   * The last value of each key of a topic. A record without a value deletes the entry. The topic should be
   * compacted, so that it keeps the last record of each key.
   */
  table<T extends AnyTopic>(
    topic: T,
    options: TableOptions<KeyOf<T>, ValueOf<T>> = {},
  ): Table<NonNullable<KeyOf<T>>, EntryOf<T>> {
    const node = addTopicTable(this.graph, topic, readTableOptions(options));
    return makers.table(this.graph, node) as unknown as Table<NonNullable<KeyOf<T>>, EntryOf<T>>;
  }

  /**
   * A table that each instance reads as a whole and keeps in memory: for small tables whose entries any
   * record may need.
   */
  globalTable<T extends AnyTopic>(topic: T): GlobalTable<NonNullable<KeyOf<T>>, EntryOf<T>> {
    const node = addGlobalTable(this.graph, topic);
    const table = { name: topic.name };
    register(table, { kind: "globalTable", graph: this.graph, node });
    return table;
  }
}
