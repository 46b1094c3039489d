// Draws the topology that the server has laid out, with the figures of its topics and processors.
import "./streams.css";
import type { ReactNode } from "react";
import type { ApplicationView } from "../../server/streams/application-view.ts";
import type { Graph, GraphNode } from "../../server/streams/graph.ts";
import { about, counted, rate } from "../ui/amounts.ts";
import { visible } from "../ui/text.tsx";
import { href } from "../ui/view.ts";
import { TopicLinks } from "./cells.tsx";

const roles = new Map([
  ["source", "Reads topic"],
  ["pattern", "Reads topics that match"],
  ["sink", "Writes topic"],
  ["late", "Writes late records to"],
]);

/** The ends of a name tell more than its middle. */
function short(text: string, lengthMax: number): string {
  const letters = [...visible(text)];
  const half = lengthMax >> 1;
  if (letters.length <= lengthMax) return letters.join("");
  return `${letters.slice(0, half).join("")}…${letters.slice(1 - half).join("")}`;
}

interface Props {
  readonly graph: Graph;
  readonly view: ApplicationView;
}

export function Topology({ graph, view }: Props): ReactNode {
  const { nodeWidth, nodeHeight } = graph;
  const edge = (from: GraphNode, to: GraphNode): string => {
    const y1 = from.y + nodeHeight / 2;
    const y2 = to.y + nodeHeight / 2;
    const bend = to.x - 34;
    const middle = to.x - 19;
    const curve = `C${middle} ${y1} ${middle} ${y2} ${to.x - 6} ${y2}`;
    return `M${from.x + nodeWidth} ${y1}H${bend}${curve}h5m-5 -4l5 4l-5 4`;
  };
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll it.
    <section className="topology" tabIndex={0} aria-label="Topology graph">
      {[...graph.subTopologies.entries()].map(([number, { width, height, nodes }]) => (
        <div key={number}>
          <h2>
            Sub-topology {number} ·{" "}
            {counted(view.tasks.filter(({ name }) => name.startsWith(`${number}_`)).length, "task")}
          </h2>
          <svg width={width} height={height}>
            <title>{`Sub-topology ${number}`}</title>
            <path d={nodes.flatMap((to) => to.inputs.map((from) => edge(nodes[from]!, to))).join("")} />
            {[...nodes.entries()].map(([at, node]) => (
              <Box key={at} node={node} graph={graph} view={view} />
            ))}
          </svg>
        </div>
      ))}
      {graph.globals.length > 0 && (
        <div>
          <h2>Global tables</h2>
          <p>
            <TopicLinks names={graph.globals} />
          </p>
        </div>
      )}
    </section>
  );
}

function Box({ node, graph, view }: Props & { node: GraphNode }): ReactNode {
  const { kind, name, isTopic, stores, x, y } = node;
  const input = kind === "source" ? view.inputs.find(({ topic }) => topic === name) : undefined;
  const drops = view.drops.filter(({ step }) => step === node.operator);
  const dropped = drops.reduce((sum, { count }) => sum + count, 0);
  const store = stores.length === 0 ? "" : `${stores.length === 1 ? "Store" : "Stores"} ${stores.join(", ")}`;
  const isUnnamed = !roles.has(kind) && name.startsWith(`${kind} `);
  const role = roles.get(kind) ?? (isUnnamed ? "Processor" : kind);
  const foot = input ? `${rate(input.rate)} · lag ${about(input.lag)}` : store;
  const top = foot === "" ? 27 : 19;
  const box = (
    <g
      transform={`translate(${x} ${y})`}
      className={roles.has(kind) ? "topic" : stores.length > 0 ? "stateful" : ""}
    >
      <title>{visible(`${role} ${name}. ${store}`)}</title>
      <rect width={graph.nodeWidth} height={graph.nodeHeight} rx={roles.has(kind) ? 16 : 5} />
      <text x={12} y={top}>
        {short(input && store ? `${role} into a store` : role, 26)}
      </text>
      <text x={12} y={top + 17} className="name">
        {short(isUnnamed ? kind : name, 20)}
      </text>
      <text x={12} y={top + 34}>
        {short(foot, 26)}
      </text>
      {dropped > 0 && (
        <g className="dropped" transform={`translate(${graph.nodeWidth - 98} -9)`}>
          <rect width={92} height={17} rx={8} />
          <text x={46} y={12}>
            {about(dropped)} dropped
          </text>
        </g>
      )}
    </g>
  );
  return isTopic ? (
    <a href={href("topic", { name })} aria-label={visible(`${role} ${name}. ${foot}`)}>
      {box}
    </a>
  ) : (
    box
  );
}
