// core: lays out topics and operators as SVG, with records flowing from left to right.
import { element, svgText } from "../../base/svg.ts";

export interface Box {
  readonly id: string;
  readonly text: string;
  readonly isTopic: boolean;
}

export interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly text: string;
}

export interface Drawing {
  readonly boxes: readonly Box[];
  readonly arrows: readonly Arrow[];
}

const box = { width: 230, height: 34, gapX: 70, gapY: 18, margin: 20 } as const;
const charactersMax = 36;
const colors = { topic: "#dbeafe", operator: "#f3f4f6", line: "#64748b", text: "#0f172a" } as const;

export type BoxSizes = Readonly<Record<keyof typeof box, number>>;

interface Placed {
  readonly box: Box;
  readonly x: number;
  readonly y: number;
}

export function svgOf({ boxes, arrows }: Drawing): string {
  const placed = place({ boxes, arrows }, box);
  const right = Math.max(0, ...[...placed.values()].map(({ x }) => x + box.width));
  const bottom = Math.max(0, ...[...placed.values()].map(({ y }) => y + box.height));
  const width = right + box.margin;
  const height = bottom + box.margin;
  const lines = arrows.map(({ from, to, text }) => drawArrow(placed.get(from)!, placed.get(to)!, text));
  const shapes = [...placed.values()].map(drawBox);
  const head = element("path", { d: "M0 0L8 4L0 8z", fill: colors.line });
  const marker = { id: "head", markerWidth: 8, markerHeight: 8, refX: 8, refY: 4, orient: "auto" };
  const inside = [element("defs", {}, element("marker", marker, head)), ...lines, ...shapes].join("\n");
  const root = { xmlns: "http://www.w3.org/2000/svg", width, height, viewBox: `0 0 ${width} ${height}` };
  return `${element("svg", { ...root, "font-family": "system-ui, sans-serif", "font-size": 12 }, inside)}\n`;
}

/** Places each box to the right of all its inputs. */
export function place({ boxes, arrows }: Drawing, box: BoxSizes): Map<string, Placed> {
  const columns = new Map(boxes.map(({ id }) => [id, 0]));
  for (const _ of boxes) {
    for (const { from, to } of arrows) columns.set(to, Math.max(columns.get(to)!, columns.get(from)! + 1));
  }
  const placed = new Map<string, Placed>();
  const used = new Map<number, number>();
  for (const one of boxes) {
    const column = Math.min(columns.get(one.id)!, boxes.length);
    const before = arrows.flatMap(({ from, to }) => (to === one.id ? (placed.get(from)?.y ?? []) : []));
    const free = used.get(column) ?? box.margin;
    const top = before.length === 0 ? free : Math.max(free, Math.min(...before));
    placed.set(one.id, { box: one, x: box.margin + column * (box.width + box.gapX), y: top });
    used.set(column, top + box.height + box.gapY);
  }
  return placed;
}

function drawBox({ box: { text, isTopic }, x, y }: Placed): string {
  const shape = element("rect", {
    x,
    y,
    width: box.width,
    height: box.height,
    rx: isTopic ? box.height / 2 : 4,
    fill: isTopic ? colors.topic : colors.operator,
    stroke: colors.line,
  });
  const shown = text.length > charactersMax ? `${text.slice(0, charactersMax - 1)}…` : text;
  const center = { "text-anchor": "middle", fill: colors.text };
  return shape + svgText(x + box.width / 2, y + box.height / 2 + 4, shown, center);
}

function drawArrow(from: Placed, to: Placed, text: string): string {
  const x1 = from.x + box.width;
  const y1 = from.y + box.height / 2;
  const y2 = to.y + box.height / 2;
  const middle = (x1 + to.x) / 2;
  const line = element("path", {
    d: `M${x1} ${y1}C${middle} ${y1} ${middle} ${y2} ${to.x} ${y2}`,
    fill: "none",
    stroke: colors.line,
    "marker-end": "url(#head)",
  });
  if (text === "") return line;
  const center = { "text-anchor": "middle", fill: colors.line, "font-size": 10 };
  return line + svgText(middle, Math.min(y1, y2) - 6, text, center);
}
