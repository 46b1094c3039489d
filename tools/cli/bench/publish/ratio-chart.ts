// Draws ratios as horizontal bars in groups. The scale is logarithmic and the bars start at 1, so that half
// as fast and twice as fast look equally large.
import { element, escaped, n, scaleOf, svgText } from "../../../../base/svg.ts";
import type { Spread } from "../../../bench/measure/row.ts";
import { svgFile } from "../chart.ts";

export interface RatioGroup {
  title: string;
  /** A ratio is null if it was not measured. */
  bars: readonly { label: string; ratio: Spread | null }[];
}

const width = 720;
const plot = { left: 300, right: 660, top: 52 };
const barStep = 17;
const groupGap = 9;

export function ratioChart(title: string, groups: readonly RatioGroup[]): string {
  const ratios = groups.flatMap(({ bars }) => bars.flatMap(({ ratio }) => ratio ?? []));
  const least = Math.floor(Math.log2(Math.min(0.5, ...ratios.map(({ min }) => min))));
  const most = Math.ceil(Math.log2(Math.max(2, ...ratios.map(({ max }) => max))));
  const { place } = scaleOf("log", { low: 2 ** least, high: 2 ** most, from: plot.left, to: plot.right }, []);
  const drawn: string[] = [];
  let y = plot.top;
  for (const group of groups) {
    drawn.push(svgText(12, y + 12, group.title, { class: "lg" }));
    for (const { label, ratio } of group.bars) {
      drawn.push(svgText(plot.left - 12, y + 12, label, { "text-anchor": "end" }));
      if (ratio !== null) drawn.push(bar(ratio, y, place));
      y += barStep;
    }
    y += groupGap;
  }
  const grid = Array.from({ length: most - least + 1 }, (_, at) => 2 ** (least + at)).map(
    (tick) =>
      element("path", { class: tick === 1 ? "mk" : "g", d: `M${n(place(tick))} ${plot.top - 4}V${y}` }) +
      svgText(place(tick), y + 15, String(tick), { "text-anchor": "middle" }),
  );
  const height = y + 26;
  const svg = [
    `<svg viewBox="0 0 ${width} ${height}" role="img" aria-label="${escaped(title)}">`,
    svgText(12, 20, title, { class: "ct" }),
    svgText(place(1) - 8, plot.top - 10, "Kafka is faster", { "text-anchor": "end" }),
    svgText(place(1) + 8, plot.top - 10, "Ottla is faster"),
    ...grid,
    ...drawn,
    "</svg>",
  ];
  return svgFile(svg.join("\n"), { width, height });
}

/** The bar ends at the median, and a thin line shows the range. */
function bar({ median, min, max }: Spread, y: number, place: (ratio: number) => number): string {
  const from = place(Math.min(1, median));
  const to = place(Math.max(1, median));
  const range = `M${n(place(min))} ${y + 8}H${n(place(max))}`;
  return [
    element("rect", { class: median < 1 ? "d1" : "d0", x: from, y: y + 2, width: to - from, height: 12 }),
    element("path", { d: range, style: "stroke:var(--fg);stroke-width:1" }),
    svgText(width - 12, y + 12, median.toFixed(2), { class: "lg", "text-anchor": "end" }),
  ].join("");
}
