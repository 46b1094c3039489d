// core: pictures of an application: its sub-topologies with their operators and topics, as text, as Mermaid,
// or as SVG.
import type { StreamsDefinition } from "../dsl/definition.ts";
import type { Operator } from "../topology/operator.ts";
import type { SubTopology } from "../topology/topology.ts";

/** What is known of a running application, by the name of a topic. */
export interface TopicFacts {
  readonly recordsPerSecond: number;
  /** Records that wait; null: not known. */
  readonly lag: number | null;
}

/** Internal topics by their names without that of the application. */
export type FactsOf = (topic: string) => TopicFacts | null;

const noFacts: FactsOf = () => null;

function describeFacts(facts: TopicFacts | null): string {
  if (facts === null) return "";
  const lag = facts.lag === null ? "" : `, ${facts.lag} waiting`;
  return ` (${Math.round(facts.recordsPerSecond)} records/s${lag})`;
}

/** What an operator does, in a few words. */
function describeOperator({ kind, label, source, sink }: Operator): string {
  if (source !== null) return `read ${source.topics.join(", ")}`;
  if (sink !== null && sink.name !== null) return `write ${sink.name}`;
  if (kind === "to") return "write to a topic of its own for each record";
  const isNamed = !label.startsWith(`${kind} `);
  return isNamed ? `${kind} ${label}` : kind;
}

function storesOf({ stores }: Operator): string {
  return stores.length === 0 ? "" : ` [${stores.map(({ name }) => name).join(", ")}]`;
}

/** A line for each operator, below the one that it follows. `hash` tells different applications apart. */
export function describeOperators(
  { id, graph }: StreamsDefinition,
  factsOf: FactsOf = noFacts,
): { readonly text: string; readonly hash: string } {
  const lines = [id];
  for (const subTopology of graph.topology.subTopologies()) {
    lines.push("", `part ${subTopology.number}`);
    const told = new Set<Operator>();
    const tell = (operator: Operator, depth: number): void => {
      const isKnown = told.has(operator);
      const name = operator.source?.topics[0] ?? null;
      const facts = name === null ? "" : describeFacts(factsOf(name));
      const text = `${"  ".repeat(depth)}${describeOperator(operator)}${storesOf(operator)}${facts}`;
      lines.push(isKnown ? `${text} (see above)` : text);
      if (isKnown) return;
      told.add(operator);
      for (const next of followersOf(operator, subTopology)) tell(next, depth + 1);
    };
    for (const operator of subTopology.operators) if (operator.inputs.length === 0) tell(operator, 1);
  }
  for (const { topic } of graph.globalTables) lines.push("", `global table: read ${topic.name}`);
  const text = `${lines.join("\n")}\n`;
  return { text, hash: hashOf(text) };
}

function followersOf(operator: Operator, { operators }: SubTopology): Operator[] {
  return operators.filter(({ inputs }) => inputs.includes(operator));
}

/** FNV-1a, as 8 digits. */
function hashOf(text: string): string {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(text)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  return hash.toString(16).padStart(8, "0");
}

interface Box {
  readonly id: string;
  readonly text: string;
  readonly isTopic: boolean;
  /** Of the sub-topology; null for topics. */
  readonly subTopology: number | null;
}

interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly text: string;
}

export interface Drawing {
  readonly boxes: readonly Box[];
  readonly arrows: readonly Arrow[];
}

/** Topics and operators as boxes. Operators that only pass records on are left out. */
export function drawOperators({ graph }: StreamsDefinition, factsOf: FactsOf = noFacts): Drawing {
  const boxes = new Map<string, Box>();
  const arrows: Arrow[] = [];
  const topicBox = (name: string): string => {
    const id = `t${[...boxes.values()].filter(({ isTopic }) => isTopic).length}`;
    const known = [...boxes.values()].find(({ isTopic, text }) => isTopic && text === name);
    if (known !== undefined) return known.id;
    boxes.set(id, { id, text: name, isTopic: true, subTopology: null });
    return id;
  };
  for (const subTopology of graph.topology.subTopologies()) {
    /** Where the records of an operator come from, as they are drawn. */
    const boxOf = (operator: Operator): string[] => {
      if (operator.source !== null) return operator.source.topics.map(topicBox);
      return isPlain(operator) ? operator.inputs.flatMap(boxOf) : [`s${operator.number}`];
    };
    for (const operator of subTopology.operators) {
      if (operator.source !== null) continue;
      const isEnd = operator.sink !== null && operator.sink.name !== null;
      if (!isEnd && isPlain(operator)) continue;
      const to = isEnd ? topicBox(operator.sink!.name!) : `s${operator.number}`;
      if (!isEnd) {
        const text = `${describeOperator(operator)}${storesOf(operator)}`;
        boxes.set(to, { id: to, text, isTopic: false, subTopology: subTopology.number });
      }
      for (const from of new Set(operator.inputs.flatMap(boxOf))) {
        const box = boxes.get(from);
        const facts = box?.isTopic === true ? describeFacts(factsOf(box.text)).trim() : "";
        arrows.push({ from, to, text: facts.replace(/^\(|\)$/g, "") });
      }
    }
  }
  return { boxes: [...boxes.values()], arrows };
}

const plainKinds = new Set(["merge", "toStream", "gate", "source"]);

function isPlain({ kind }: Operator): boolean {
  return plainKinds.has(kind);
}

export function mermaidOf({ boxes, arrows }: Drawing): string {
  const quote = (text: string): string => `"${text.replaceAll("&", "&amp;").replaceAll('"', "&quot;")}"`;
  const lines = ["flowchart LR"];
  for (const { id, text, isTopic } of boxes) {
    lines.push(isTopic ? `  ${id}[(${quote(text)})]` : `  ${id}[${quote(text)}]`);
  }
  for (const { from, to, text } of arrows) {
    lines.push(text === "" ? `  ${from} --> ${to}` : `  ${from} -->|${quote(text)}| ${to}`);
  }
  return `${lines.join("\n")}\n`;
}
