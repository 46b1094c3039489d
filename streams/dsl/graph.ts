// core: the operators of an application while it is being defined. Streams and tables are nodes in it: an
// operator with what is known of its keys and values.
import type { AnyTopic } from "../../client/topics/topic.ts";
import { topologyError } from "../errors.ts";
import { repartitionSink, repartitionSource } from "../operators/repartition.ts";
import { mergeOperator } from "../operators/stateless.ts";
import type { OpenView } from "../operators/table-view.ts";
import type { Windows } from "../operators/windows.ts";
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator, RecordTime, SourceSpec } from "../topology/operator.ts";
import { type OperatorDefinition, Topology } from "../topology/topology.ts";
import { codecFor, type NodeCodec } from "./codec-types.ts";

export interface StreamNode {
  readonly operator: Operator;
  readonly key: NodeCodec;
  readonly value: NodeCodec;
  /** Records with one key may be in several partitions. */
  readonly isKeyChanged: boolean;
}

export interface TableNode {
  readonly operator: Operator;
  readonly key: NodeCodec;
  readonly value: NodeCodec;
  /** How other operators read its entries. */
  readonly view: OpenView;
  /** What the view reads. */
  readonly stores: readonly StoreSpec[];
  /** The key of an entry, as the program sees it: with windows, `{ key, start, end }`. */
  keyOf(entry: Pick<Entry, "key" | "from" | "to">): unknown;
  /** Its entries have a history. */
  readonly isVersioned: boolean;
  /** Its entries must be stored: something reads them. */
  need(): void;
}

/** Records with the same key, in one partition. */
export interface GroupNode {
  readonly operator: Operator;
  readonly key: AnyCodec;
  readonly value: AnyCodec;
  /** Null: one result for each key. */
  readonly windows: Windows | null;
}

/** A table that each instance has as a whole. */
export interface GlobalTableSpec {
  readonly topic: AnyTopic;
  readonly store: StoreSpec;
}

interface Source {
  readonly topic: AnyTopic;
  readonly isTable: boolean;
  readonly time: RecordTime;
  readonly node: StreamNode;
}

/** Makes the objects that a program uses. They are in several files, and lead to each other. */
export interface Makers {
  stream(graph: Graph, node: StreamNode): object;
  table(graph: Graph, node: TableNode): object;
  streamGroup(graph: Graph, node: GroupNode): object;
  tableGroup(graph: Graph, node: GroupNode): object;
}

type AnyNode =
  | { readonly kind: "stream"; readonly graph: Graph; readonly node: StreamNode }
  | { readonly kind: "table"; readonly graph: Graph; readonly node: TableNode }
  | { readonly kind: "group"; readonly graph: Graph; readonly node: GroupNode }
  | { readonly kind: "globalTable"; readonly graph: Graph; readonly node: GlobalTableSpec };

const nodes = new WeakMap<object, AnyNode>();

/** Notes what an object of the program stands for. */
export function register(object: object, node: AnyNode): void {
  nodes.set(object, node);
}

/** Null: the object is no stream, table or group. */
export function nodeOf(object: unknown): AnyNode | null {
  return typeof object === "object" && object !== null ? (nodes.get(object) ?? null) : null;
}

export class Graph {
  readonly make: Makers;
  readonly topology = new Topology();
  readonly globalTables: GlobalTableSpec[] = [];
  /** All tables of the program. */
  readonly tables: TableNode[] = [];
  readonly #sources = new Map<string, Source>();

  constructor(make: Makers) {
    this.make = make;
  }

  /** Each topic is read once, whatever follows. */
  source(topic: AnyTopic, isTable: boolean, time: RecordTime): StreamNode {
    const { name } = topic;
    if (typeof name !== "string" || name === "") {
      throw topologyError(`a source: its topic is ${String(topic)}; it should be made with topic(...)`);
    }
    const known = this.#sources.get(name);
    if (known !== undefined) {
      if (known.isTable !== isTable) {
        const text = `the topic ${name} is read as a stream and as a table`;
        throw topologyError(`${text}; read it once, and use table.toStream() for its changes`);
      }
      const isSame = known.topic.key === topic.key && known.topic.value === topic.value;
      if (isSame && known.time === time) return known.node;
      const text = `the topic ${name} is read twice, with different codecs or times`;
      throw topologyError(`${text}; define it once with topic(...), or use the same stream twice`);
    }
    const source: SourceSpec = {
      topics: [name],
      isInternal: false,
      key: topic.key as AnyCodec,
      value: topic.value as AnyCodec,
      isTable,
      time,
    };
    const operator = this.topology.add({
      kind: "source",
      label: name,
      inputs: [],
      source,
      start: (_task, next) => next,
    });
    const node = { operator, key: source.key, value: source.value, isKeyChanged: false };
    this.#sources.set(name, { topic, isTable, time, node });
    return node;
  }

  /** Several operators whose results are one stream or table. */
  addAll(definitions: readonly OperatorDefinition[], label: string): Operator {
    const operators = definitions.map((definition) => this.topology.add(definition));
    const [only] = operators;
    return operators.length === 1
      ? only!
      : this.topology.add({ ...mergeOperator(operators, "merge"), label });
  }

  /** Sends a stream through an internal topic, so that records with one key are in one partition. */
  repartition(
    node: StreamNode,
    name: string,
    { key, partitions, keepsNoKey = false }: RepartitionSettings = {},
  ): StreamNode {
    this.topology.claimName(`${name}-repartition`, "the internal topic");
    const keyCodec = key ?? codecFor(node.key, "key", name);
    const value = codecFor(node.value, "value", name);
    const topic = { name, partitions: partitions ?? null };
    const options = { topic, key: keyCodec, value, keepsNoKey };
    this.topology.add(repartitionSink(node.operator, options));
    const operator = this.topology.add(repartitionSource(options));
    return { operator, key: keyCodec, value, isKeyChanged: false };
  }
}

interface RepartitionSettings {
  /** The keys of a topic to join with. */
  readonly key?: AnyCodec | undefined;
  readonly partitions?: number | undefined;
  /** Records without a key go on: a left join follows. */
  readonly keepsNoKey?: boolean;
}
