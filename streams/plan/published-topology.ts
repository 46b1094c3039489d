// core: the topology as data, which the leader publishes to its group so that the console can draw it. It
// takes no part in the topology hash or the assignment.
import type { StreamsDefinition } from "../dsl/definition.ts";
import type { Operator } from "../topology/operator.ts";
import { passThroughKinds } from "./picture.ts";
import { internalName } from "./plan.ts";

/**
 * `kind` is that of an operator, or one of `topicKinds`. `inputs` are the positions of earlier nodes of the
 * same sub-topology, so there are no cycles: a topic that is written and read appears twice.
 */
export type PublishedNode = readonly [
  kind: string,
  name: string,
  inputs: readonly number[],
  stores: readonly string[],
  /** For a topic: the name of the operator that reads or writes it, under which it drops records. */
  operator?: string,
];

export const topicKinds: readonly string[] = ["source", "pattern", "sink", "late"];

export interface PublishedTopology {
  readonly subTopologies: readonly (readonly PublishedNode[])[];
  /** The topics of its global tables. */
  readonly globals: readonly string[];
}

/** The group's coordinator stores the data of all members in one record, so this must stay small. */
export const publishedBytesMax = 8_192;
const nameLengthMax = 300;

/** Null if the topology is too large to publish. */
export function publishedTopology({ id, graph }: StreamsDefinition): PublishedTopology | null {
  const nodes = {
    subTopologies: graph.topology.subTopologies().map(({ operators }) => nodesOf(id, operators)),
    globals: graph.globalTables.map(({ topic }) => topic.name),
  };
  return readPublishedTopology(nodes);
}

function nodesOf(application: string, operators: readonly Operator[]): PublishedNode[] {
  const nodes: PublishedNode[] = [];
  const outputs = new Map<Operator, readonly number[]>();
  const add = (...node: PublishedNode): number => nodes.push(node) - 1;
  const named = (topic: string, isInternal: boolean): string =>
    isInternal ? internalName(application, topic) : topic;
  for (const operator of operators) {
    const { kind, label, source, sink, lateTopic } = operator;
    const inputs = [...new Set(operator.inputs.flatMap((input) => outputs.get(input) ?? []))];
    const stores = operator.stores.map(({ name }) => name);
    let own = inputs;
    if (source?.pattern) own = [add("pattern", String(source.pattern), [], stores, label)];
    else if (source)
      own = source.topics.map((one) => add("source", named(one, source.isInternal), [], stores, label));
    else if (sink?.name)
      own = [add("sink", named(sink.name, sink.repartition !== null), inputs, stores, label)];
    else if (!passThroughKinds.has(kind) || stores.length > 0) own = [add(kind, label, inputs, stores)];
    outputs.set(operator, own);
    if (lateTopic !== null) add("late", lateTopic, own, []);
  }
  return nodes;
}

const isName = (value: unknown): boolean => typeof value === "string" && value.length <= nameLengthMax;

function isListOf(value: unknown, isItem: (item: unknown, at: number) => boolean): boolean {
  return Array.isArray(value) && value.every(isItem);
}

function isNode(value: unknown, at: number): boolean {
  if (!Array.isArray(value)) return false;
  const [kind, name, inputs, stores, operator = ""] = value as unknown[];
  const isEarlier = (input: unknown): boolean => Number.isInteger(input) && +input! >= 0 && +input! < at;
  return [kind, name, operator].every(isName) && isListOf(inputs, isEarlier) && isListOf(stores, isName);
}

/** Checks what a member has published, which may be anything. The size also bounds the nodes and edges. */
export function readPublishedTopology(value: unknown): PublishedTopology | null {
  const { subTopologies, globals } = Object(value) as PublishedTopology;
  if (!isListOf(subTopologies, (nodes) => isListOf(nodes, isNode)) || !isListOf(globals, isName)) return null;
  const known = {
    // Later releases may append fields to a node.
    subTopologies: subTopologies.map((nodes) =>
      nodes.map(([kind, name, inputs, stores, operator]): PublishedNode => {
        const node = [kind, name, [...new Set(inputs)], stores] as const;
        return operator === undefined ? node : [...node, operator];
      }),
    ),
    globals,
  };
  return Buffer.byteLength(JSON.stringify(known)) <= publishedBytesMax ? known : null;
}
