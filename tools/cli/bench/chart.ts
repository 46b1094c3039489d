// Draws a line chart as SVG, with axes, a legend and the spread of each point. A page that embeds
// charts includes `chartStyle` once.
import {
  type Attributes,
  element,
  escaped,
  linearTicks,
  logTicks,
  path,
  type Scale,
  type ScaleKind,
  scaleOf,
  svgText,
  type Tick,
} from "../../../base/svg.ts";

export interface ChartPoint {
  x: number;
  /** Null if the value is unknown. The line has a gap there. */
  y: number | null;
  low?: number;
  high?: number;
}

export interface ChartSeries {
  name: string;
  /** Index of the color in `chartStyle`, from 0. `dash` is the index of the line style. */
  colour: number;
  dash: number;
  points: readonly ChartPoint[];
  hasDots: boolean;
  /** One of many lines that another line summarizes. It is not in the legend. */
  isFaint?: boolean;
}

export interface Axis {
  /** Including the unit. */
  label: string;
  scale: ScaleKind;
  /** Replaces the automatic ticks. */
  ticks?: readonly Tick[];
}

export interface Chart {
  title: string;
  x: Axis;
  y: Axis;
  series: readonly ChartSeries[];
  /** A horizontal line at this value. */
  mark?: number;
}

export const chartSize = { width: 480, height: 320 };
const inner = { left: 56, right: 16, bottom: 46 };
const legendLine = 18;
const dashes = ["", "6 4", "2 3", "9 3 2 3"];
/** Approximate width of a letter in the legend. */
const letter = 6.6;
const markWidth = 26;

export function chartSvg(chart: Chart): string {
  const legend = legendOf(chart.series.filter(({ isFaint }) => !isFaint));
  const top = 40 + legend.lines * legendLine;
  const { width, height } = chartSize;
  const right = width - inner.right;
  const bottom = height - inner.bottom;
  const points = chart.series.flatMap((series) => series.points);
  const known = points.flatMap(({ y, low, high }) => (y === null ? [] : [y, low ?? y, high ?? y]));
  if (chart.mark !== undefined) known.push(chart.mark);
  const x = scaleFor(
    chart.x,
    points.map((point) => point.x),
    { from: inner.left, to: right, isTight: true },
  );
  const y = scaleFor(chart.y, known, { from: bottom, to: top, isTight: false });
  const parts = [
    `<title>${escaped(chart.title)}</title>`,
    svgText(inner.left - 44, 18, chart.title, { class: "ct" }),
    ...legend.parts,
    ...grid(x, y, { left: inner.left, right, top, bottom }),
    svgText((inner.left + right) / 2, height - 8, chart.x.label, { "text-anchor": "middle" }),
    svgText(14, (top + bottom) / 2, chart.y.label, {
      "text-anchor": "middle",
      transform: `rotate(-90 14 ${Math.round((top + bottom) / 2)})`,
    }),
    ...(chart.mark === undefined
      ? []
      : [element("path", { class: "mk", d: `M${inner.left} ${Math.round(y.place(chart.mark))}H${right}` })]),
    ...chart.series.map((series) => drawn(series, x, y)),
  ];
  const view = `viewBox="0 0 ${width} ${height}"`;
  return `<svg ${view} role="img" aria-label="${escaped(chart.title)}">\n${parts.join("\n")}\n</svg>`;
}

/** Values on a log axis must be positive. */
function scaleFor(
  axis: Axis,
  values: readonly number[],
  { from, to, isTight }: { from: number; to: number; isTight: boolean },
): Scale {
  const least = Math.min(...values);
  const most = Math.max(...values);
  const isKnown = Number.isFinite(least);
  if (axis.scale !== "linear") {
    const ticks = axis.ticks ?? logTicks(isKnown ? least : 1, isKnown ? most : 10);
    const given = axis.ticks !== undefined && isKnown ? [least, most] : [];
    const ends = [...ticks.map(({ at }) => at), ...given];
    return scaleOf(axis.scale, { low: Math.min(...ends), high: Math.max(...ends), from, to }, ticks);
  }
  const ticks = axis.ticks ?? linearTicks(isKnown ? most : 1);
  // A time axis ends at the last sample, not at the next round number.
  const high = isTight && isKnown && most > 0 ? most : Math.max(...ticks.map(({ at }) => at));
  return scaleOf(
    "linear",
    { low: 0, high, from, to },
    ticks.filter(({ at }) => at <= high),
  );
}

function grid(
  x: Scale,
  y: Scale,
  { left, right, top, bottom }: Record<"left" | "right" | "top" | "bottom", number>,
): string[] {
  return [
    ...y.ticks.map(({ at, label }) => {
      const place = y.place(at);
      const line = element("path", { class: "g", d: `M${left} ${Math.round(place) + 0.5}H${right}` });
      return line + svgText(left - 7, place + 4, label, { "text-anchor": "end" });
    }),
    ...x.ticks.map(({ at, label }) => {
      const place = x.place(at);
      const line = element("path", { class: "g", d: `M${Math.round(place) + 0.5} ${bottom}V${bottom + 4}` });
      return line + svgText(place, bottom + 17, label, { "text-anchor": "middle" });
    }),
    element("path", { class: "a", d: `M${left} ${top}V${bottom + 0.5}H${right}` }),
  ];
}

function drawn(series: ChartSeries, x: Scale, y: Scale): string {
  const { colour, points, hasDots, isFaint = false, name } = series;
  const line = path(
    points.map((point) => (point.y === null ? null : { x: x.place(point.x), y: y.place(point.y) })),
  );
  const look = { class: `s${colour}${isFaint ? " fa" : ""}`, ...dashOf(series), d: line };
  const spreads = points.flatMap(({ x: at, y: value, low, high }) =>
    value === null || low === undefined || high === undefined || low === high
      ? []
      : [element("path", { class: `s${colour} sp`, d: bar(x.place(at), y.place(low), y.place(high)) })],
  );
  const dots = points.flatMap(({ x: at, y: value }) => {
    if (!hasDots || value === null) return [];
    const title = `<title>${escaped(`${name}: ${Number(value.toPrecision(4))}`)}</title>`;
    return [element("circle", { class: `d${colour}`, cx: x.place(at), cy: y.place(value), r: 3.2 }, title)];
  });
  return [element("path", look), ...spreads, ...dots].join("");
}

function bar(x: number, low: number, high: number): string {
  const at = Math.round(x * 10) / 10;
  return `M${at} ${Math.round(low * 10) / 10}V${Math.round(high * 10) / 10}`;
}

function dashOf({ dash }: ChartSeries): Attributes {
  const pattern = dashes[dash % dashes.length]!;
  return pattern === "" ? {} : { "stroke-dasharray": pattern };
}

/** Lays the legend out below the title, on as many lines as it needs. */
function legendOf(series: readonly ChartSeries[]): { parts: string[]; lines: number } {
  const parts: string[] = [];
  const left = inner.left - 44;
  let across = left;
  let line = 0;
  for (const one of series) {
    const wide = markWidth + one.name.length * letter + 14;
    if (across > left && across + wide > chartSize.width - 4) [across, line] = [left, line + 1];
    const down = 36 + line * legendLine;
    parts.push(
      element("path", {
        class: `s${one.colour}`,
        ...dashOf(one),
        d: `M${Math.round(across)} ${down - 4}h20`,
      }),
      svgText(across + markWidth, down, one.name, { class: "lg" }),
    );
    across += wide;
  }
  return { parts, lines: series.length === 0 ? 0 : line + 1 };
}

/** The first two colors are for systems, the others for figures that compare them. */
const light = ["#1f5fd1", "#d4631a", "#1f8a5f", "#9b3fb5", "#b3261e", "#6b7280"];
const dark = ["#6ea8fe", "#ffa45c", "#5fd3a0", "#d79af0", "#ff8a80", "#a3aab5"];

const colours = (all: readonly string[]): string => all.map((colour, at) => `--s${at}:${colour}`).join(";");
const classes = light
  .map((_, at) => `.s${at}{stroke:var(--s${at})}.d${at}{fill:var(--s${at})}.k${at}{background:var(--s${at})}`)
  .join("");

export const font = 'system-ui,-apple-system,"Segoe UI",Roboto,sans-serif';

/** The theme, light and dark, and the look of a chart. */
export const chartStyle = `:root{color-scheme:light dark;
--bg:#fff;--card:#fff;--fg:#16191d;--muted:#59616b;--line:#dfe3e8;--grid:#eceff2;
${colours(light)}}
@media(prefers-color-scheme:dark){:root{
--bg:#101317;--card:#161a20;--fg:#e8eaed;--muted:#9aa3ae;--line:#2b313a;--grid:#232932;
${colours(dark)}}}
svg{font:12px ${font}}
svg text{fill:var(--muted);font-variant-numeric:tabular-nums}
svg .ct{fill:var(--fg);font-size:14px;font-weight:650}svg .lg{fill:var(--fg)}
path{fill:none;stroke-width:2;stroke-linejoin:round;stroke-linecap:round}
.g{stroke:var(--grid);stroke-width:1}.a{stroke:var(--line);stroke-width:1}
.mk{stroke:var(--muted);stroke-width:1;stroke-dasharray:2 4}
.fa{stroke-width:1;opacity:.35}.sp{stroke-width:5;opacity:.3}
${classes}`;

/** The chart as a file of its own. */
export function chartFile(chart: Chart): string {
  return svgFile(chartSvg(chart), { width: 720, height: 480 });
}

/** Adds the size and the style that an embedded chart gets from its page. */
export function svgFile(svg: string, { width, height }: typeof chartSize): string {
  const size = `width="${width}" height="${height}"`;
  const root = `<svg xmlns="http://www.w3.org/2000/svg" ${size} style="background:var(--card)" `;
  return `${svg.replace("<svg ", root).replace("\n", `\n<style>${chartStyle}</style>\n`)}\n`;
}
