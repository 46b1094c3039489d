// Lays out the steps that a member has published. Each sub-topology is a drawing of its own, from left
// to right, so a repartition topic ends one and begins another.
import { place } from "../../../../streams/plan/picture-svg.ts";
import {
  type PublishedNode,
  type PublishedTopology,
  topicKinds,
} from "../../../../streams/plan/published-topology.ts";

export interface GraphNode {
  readonly kind: string;
  readonly name: string;
  /** True if `name` is that of a topic. */
  readonly isTopic: boolean;
  /** The name under which its dropped records are counted. Null if an earlier node shows those. */
  readonly operator: string | null;
  readonly stores: readonly string[];
  readonly inputs: readonly number[];
  readonly x: number;
  readonly y: number;
}

export interface SubTopologyGraph {
  readonly width: number;
  readonly height: number;
  readonly nodes: readonly GraphNode[];
}

export interface Graph {
  readonly nodeWidth: number;
  readonly nodeHeight: number;
  readonly subTopologies: readonly SubTopologyGraph[];
  readonly globals: readonly string[];
}

const sizes = { width: 184, height: 64, gapX: 34, gapY: 20, margin: 12 } as const;

/** `steps` must come from `readPublishedTopology`. */
export function graphOf({ subTopologies, globals }: PublishedTopology): Graph {
  const operators = new Set<string>();
  return {
    nodeWidth: sizes.width,
    nodeHeight: sizes.height,
    subTopologies: subTopologies.map((steps) => layOut(steps, operators)),
    globals,
  };
}

function layOut(steps: readonly PublishedNode[], seen: Set<string>): SubTopologyGraph {
  const boxes = steps.map(([kind, text], at) => ({
    id: `${at}`,
    text,
    isTopic: topicKinds.includes(kind) && kind !== "pattern",
  }));
  const arrows = steps.flatMap(([, , inputs], to) =>
    inputs.map((from) => ({ from: `${from}`, to: `${to}`, text: "" })),
  );
  const placed = place({ boxes, arrows }, sizes);
  const nodes = steps.map(([kind, name, inputs, stores, label = name], at) => {
    const { box, x, y } = placed.get(`${at}`)!;
    const operator = kind === "late" || seen.has(label) ? null : label;
    if (operator !== null) seen.add(operator);
    return { kind, name, operator, isTopic: box.isTopic, stores, inputs, x, y };
  });
  return {
    width: Math.max(0, ...nodes.map(({ x }) => x + sizes.width)) + sizes.margin,
    height: Math.max(0, ...nodes.map(({ y }) => y + sizes.height)) + sizes.margin,
    nodes,
  };
}
