// core: draws lines over a few categories as SVG that is legible on light and dark backgrounds. The
// categories have equal distances, because numbers that double would crowd on the left.
import { element, escaped, n, niceTop, path, svgText } from "../../base/svg.ts";

export interface PlotLine {
  name: string;
  /** One value per category; null if unknown. The line has a gap there. */
  values: readonly (number | null)[];
}

export interface Plot {
  title: string;
  /** Titles of the axes. */
  places: string;
  unit: string;
  at: readonly (number | string)[];
  lines: readonly PlotLine[];
}

const size = { width: 720, height: 400 };
const inner = { left: 70, right: 190, top: 50, bottom: 55 };
const colours = ["#1f77b4", "#ff7f0e", "#2ca02c", "#d62728", "#9467bd", "#8c564b"];
const ticks = 5;

export function linePlot(plot: Plot): string {
  const most = Math.max(0, ...plot.lines.flatMap(({ values }) => values.map((value) => value ?? 0)));
  const top = niceTop(most);
  const right = size.width - inner.right;
  const bottom = size.height - inner.bottom;
  const step = (right - inner.left) / Math.max(1, plot.at.length - 1);
  const x = (index: number): number => inner.left + index * step;
  const y = (value: number): number => bottom - (value / top) * (bottom - inner.top);
  const parts = [
    `<title>${escaped(plot.title)}</title>`,
    svgText(inner.left, 28, plot.title, { "font-size": 15, "font-weight": "bold" }),
    ...Array.from({ length: ticks + 1 }, (_, tick) => {
      const value = (top * tick) / ticks;
      const line = `<line x1="${inner.left}" y1="${n(y(value))}" x2="${right}" y2="${n(y(value))}"`;
      const label = svgText(inner.left - 8, y(value) + 4, String(Number(value.toPrecision(3))), {
        "text-anchor": "end",
      });
      return `${line} stroke="#8888" stroke-width="1"/>${label}`;
    }),
    ...plot.at.map((name, at) => svgText(x(at), bottom + 20, String(name), { "text-anchor": "middle" })),
    svgText((inner.left + right) / 2, size.height - 12, plot.places, { "text-anchor": "middle" }),
    svgText(inner.left - 8, inner.top - 12, plot.unit, { "text-anchor": "end" }),
    ...plot.lines.map((line, at) => drawn(line, at, x, y)),
    ...plot.lines.map(({ name }, at) => legend(name, at, right + 20)),
  ];
  const view = `viewBox="0 0 ${size.width} ${size.height}" width="${size.width}" height="${size.height}"`;
  const style = 'font-family="sans-serif" font-size="12" fill="#777"';
  return `<svg xmlns="http://www.w3.org/2000/svg" ${view} ${style}>\n${parts.join("\n")}\n</svg>\n`;
}

function drawn(
  { values }: PlotLine,
  at: number,
  x: (index: number) => number,
  y: (value: number) => number,
): string {
  const colour = colourOf(at);
  const points = values.map((value, index) => (value === null ? null : { x: x(index), y: y(value) }));
  const dots = points.map((point) =>
    point === null ? "" : element("circle", { cx: point.x, cy: point.y, r: 3, fill: colour }),
  );
  const line = element("path", { d: path(points), fill: "none", stroke: colour, "stroke-width": 2 });
  return line + dots.join("");
}

function legend(name: string, at: number, left: number): string {
  const down = inner.top + 10 + at * 20;
  const line = `<line x1="${left}" y1="${down - 4}" x2="${left + 20}" y2="${down - 4}"`;
  return `${line} stroke="${colourOf(at)}" stroke-width="2"/>${svgText(left + 26, down, name)}`;
}

function colourOf(at: number): string {
  return colours[at % colours.length]!;
}
