// entry: draws docs/reference/bench/steady.svg: the throughput over time of saved runs of `ottla bench
// steady`, with a panel for each number of partitions and flush policy. A text before the files names their
// disk. Usage:
//
//     node scripts/steady-chart.ts os.json durable.json > docs/reference/bench/steady.svg
import { readFileSync } from "node:fs";
import { element, escaped, linearTicks, path, svgText } from "../base/svg.ts";
import type { PointResult, RateSample } from "../bench/run/run-types.ts";

interface Panel {
  title: string;
  lines: readonly { name: string; samples: readonly RateSample[] }[];
}

const panel = { width: 400, height: 170, left: 45, top: 30, bottom: 25, right: 12 };
const columns = 2;
const headHeight = 30;
/** Samples are averaged over this long, so that lines are legible. */
const stepSeconds = 5;
const colours = ["#2f7ed8", "#e8833a"];

function panelsOf(disk: string, file: string): Panel[] {
  const report = JSON.parse(readFileSync(file, "utf8")) as { points: readonly PointResult[] };
  return report.points.map(({ partitions, flush, sides }) => ({
    title: [flush, `${partitions.toLocaleString("en")} partitions`, disk].filter(Boolean).join(", "),
    lines: sides.map(({ name, turns }) => ({ name, samples: turns.flatMap(({ overTime }) => overTime) })),
  }));
}

function averaged(samples: readonly RateSample[]): { seconds: number; rate: number }[] {
  const steps = Map.groupBy(samples, ({ atSeconds }) => Math.floor((atSeconds - 1e-6) / stepSeconds));
  return [...steps].map(([step, some]) => ({
    seconds: (step + 0.5) * stepSeconds,
    rate: some.reduce((sum, { megabytesPerSecond }) => sum + megabytesPerSecond, 0) / some.length,
  }));
}

function drawPanel({ title, lines }: Panel): string {
  const series = lines.map(({ samples }) => averaged(samples));
  const ticks = linearTicks(Math.max(...series.flat().map(({ rate }) => rate)), 4);
  const mostSeconds = Math.max(...series.flat().map(({ seconds }) => seconds)) + stepSeconds / 2;
  const bottom = panel.height - panel.bottom;
  const right = panel.width - panel.right;
  const x = (seconds: number): number => panel.left + (seconds / mostSeconds) * (right - panel.left);
  const y = (rate: number): number => bottom - (rate / ticks.at(-1)!.at) * (bottom - panel.top);
  const minutes = linearTicks(mostSeconds / 60).filter(({ at }) => at * 60 <= mostSeconds);
  return [
    svgText(panel.left, 18, title, { "font-weight": "bold" }),
    ...ticks.map(({ at, label }) => {
      const line = element("line", { x1: panel.left, y1: y(at), x2: right, y2: y(at), stroke: "#8886" });
      return line + svgText(panel.left - 6, y(at) + 4, label, { "text-anchor": "end" });
    }),
    ...minutes.map(({ at, label }) => svgText(x(at * 60), bottom + 16, label, { "text-anchor": "middle" })),
    ...series.map((points, index) => {
      const d = path(points.map(({ seconds, rate }) => ({ x: x(seconds), y: y(rate) })));
      return element("path", { d, fill: "none", stroke: colours[index]!, "stroke-width": 1.6 });
    }),
  ].join("");
}

function draw(panels: readonly Panel[]): string {
  const width = columns * panel.width;
  const height = headHeight + Math.ceil(panels.length / columns) * panel.height;
  const names = panels[0]!.lines.map(({ name }) => name);
  const legend = names.map((name, index) => {
    const left = panel.left + index * 170;
    const line = element("line", {
      x1: left,
      y1: 16,
      x2: left + 22,
      y2: 16,
      stroke: colours[index]!,
      "stroke-width": 3,
    });
    return line + svgText(left + 28, 20, name);
  });
  const axes = svgText(width - panel.right, 20, "MB/s over minutes", { "text-anchor": "end" });
  const drawn = panels.map((one, index) => {
    const left = (index % columns) * panel.width;
    const top = headHeight + Math.floor(index / columns) * panel.height;
    return `<g transform="translate(${left} ${top})">${drawPanel(one)}</g>`;
  });
  const look = 'font-family="sans-serif" font-size="12" fill="#777"';
  const size = `viewBox="0 0 ${width} ${height}" width="${width}" height="${height}"`;
  const open = `<svg xmlns="http://www.w3.org/2000/svg" ${size} ${look}>`;
  const title = `<title>Throughput under a heavy load: ${names.map(escaped).join(" and ")}</title>`;
  return [open, title, ...legend, axes, ...drawn, "</svg>", ""].join("\n");
}

const panels: Panel[] = [];
let disk = "";
for (const argument of process.argv.slice(2)) {
  if (argument.endsWith(".json")) panels.push(...panelsOf(disk, argument));
  else disk = argument;
}
if (panels.length === 0) {
  process.stderr.write(
    "usage: node scripts/steady-chart.ts [DISK] run.json ... > docs/reference/bench/steady.svg\n",
  );
  process.exitCode = 2;
} else process.stdout.write(draw(panels));
