// Line charts: a full one with axes and a legend, and a sparkline for a cell or a figure.
import "uplot/dist/uPlot.min.css";
import "./chart.css";
import { type ReactNode, useEffect, useRef } from "react";
import UPlot from "uplot";
import { clock, moment, zone } from "./amounts.ts";
import { visible } from "./text.tsx";
import { resolvedColor, seriesColor, useIsDark } from "./theme.ts";

export interface Series {
  readonly label: string;
  /** One for each x. Null leaves a gap. */
  readonly values: readonly (number | null)[];
  readonly color?: string;
}

interface ChartProps {
  /** Says in words what the chart shows, for screen readers. */
  readonly label: string;
  /** Ascending. Times in milliseconds since 1970, unless `categories` is given. */
  readonly x: readonly number[];
  /** Names what x counts. Its values are then spaced evenly, and each gets a dot. */
  readonly categories?: string;
  readonly series: readonly Series[];
  readonly format: (value: number | null) => string;
  readonly height?: number;
}

function optionsOf(latest: { current: ChartProps }, width: number): UPlot.Options {
  const { categories, series, height = 180 } = latest.current;
  const format = (value: number | null): string => latest.current.format(value);
  const xText = (x: number): string => (categories ? String(latest.current.x[x] ?? "") : clock(x));
  const line = { stroke: resolvedColor("var(--line)"), width: 1 };
  const axis = {
    stroke: resolvedColor("var(--muted)"),
    font: `11px ${getComputedStyle(document.body).fontFamily}`,
    ticks: { show: false },
  };
  const xAxis: UPlot.Axis = {
    ...axis,
    size: categories ? 28 : 40,
    grid: { show: false },
    space: categories ? 30 : 90,
    values: (_, all) =>
      all.map((x, at) =>
        categories || zone(x) === zone(all[at - 1]) ? xText(x) : `${clock(x)}\n${zone(x)}`,
      ),
  };
  if (categories) xAxis.incrs = [1, 2, 5];
  return {
    width,
    height,
    ms: 1,
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: categories ? { time: false, range: () => [-0.3, latest.current.x.length - 0.7] } : {},
      y: { range: (_, _least, most) => [0, most > 0 ? most * 1.1 : 1] },
    },
    axes: [
      xAxis,
      {
        ...axis,
        size: 68,
        grid: line,
        values: (_, all) => all.map(format).map((text, at, texts) => (text === texts[at - 1] ? "" : text)),
      },
    ],
    series: [
      { label: categories ?? "Time", value: (_, x) => (categories && x !== null ? xText(x) : moment(x)) },
      ...series.map(({ label, color }, at): UPlot.Series => {
        const stroke = resolvedColor(color ?? seriesColor(at));
        return {
          label: visible(label),
          stroke,
          width: 1.75,
          ...(series.length === 1 && { fill: stroke.replace(")", ", 0.1)") }),
          ...(at > 0 && { dash: [[], [6, 3], [2, 3]][at % 3]! }),
          points: { show: categories !== undefined, size: 7, fill: stroke },
          value: (_, value) => format(value),
        };
      }),
    ],
  };
}

function dataOf({ x, categories, series }: ChartProps): UPlot.AlignedData {
  return [categories ? [...x.keys()] : [...x], ...series.map(({ values }) => [...values])];
}

export function Chart(props: ChartProps): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const latest = useRef(props);
  latest.current = props;
  const layoutKey = JSON.stringify([
    useIsDark(),
    props.height,
    props.categories,
    props.series.map(({ label }) => label),
  ]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `layoutKey` holds what needs a new chart.
  useEffect(() => {
    const chart = new UPlot(
      optionsOf(latest, box.current!.clientWidth),
      dataOf(latest.current),
      box.current!,
    );
    const resizes = new ResizeObserver(([entry]) =>
      chart.setSize({ width: entry!.contentRect.width, height: chart.height }),
    );
    resizes.observe(box.current!);
    plot.current = chart;
    return () => {
      resizes.disconnect();
      chart.destroy();
    };
  }, [layoutKey]);
  useEffect(() => plot.current!.setData(dataOf(props)));
  return <div ref={box} className="chart" role="img" aria-label={props.label} />;
}

/** Decoration only: the number that it belongs to stands beside it. */
export function Sparkline({ values }: { values: readonly number[] }): ReactNode {
  if (values.length < 2) return null;
  const most = Math.max(...values) || 1;
  const points = values.map((value, at) => `${(at / (values.length - 1)) * 64},${17 - (value / most) * 16}`);
  return (
    <svg className="sparkline" viewBox="0 0 64 18" aria-hidden="true">
      <polyline points={points.join(" ")} />
    </svg>
  );
}
