// The charts of a report: throughput, latency, CPU and memory by partition count, and each point over
// time. Each system has the same color in all charts. The second flush policy is dashed.

import { figure, type Tick } from "../../../base/svg.ts";
import { median, type Spread } from "../../bench/measure/row.ts";
import type {
  PointResult,
  RateSample,
  RunResult,
  SideResult,
  SideSummary,
} from "../../bench/run/run-types.ts";
import type { Axis, Chart, ChartPoint, ChartSeries } from "./chart.ts";
import { pointText } from "./report.ts";

const tailTicks: readonly Tick[] = [
  { at: 0, label: "0" },
  { at: 0.5, label: "50" },
  { at: 0.9, label: "90" },
  { at: 0.99, label: "99" },
  { at: 0.999, label: "99.9" },
  { at: 0.9999, label: "99.99" },
  { at: 0.99999, label: "99.999" },
];

/** Charts by number of partitions; empty if there is only one. */
export function overviewCharts(points: readonly PointResult[], isEvents = false): Chart[] {
  const counts = [...new Set(points.map(({ partitions }) => partitions))].sort((a, b) => a - b);
  if (counts.length < 2) return [];
  const ticks = counts.map((at) => ({ at, label: figure(at) }));
  const x: Axis = { label: "partitions (log scale)", scale: "log", ticks };
  const chart = (
    title: string,
    y: Axis,
    spreadOf: (summary: SideSummary) => Spread | null | undefined,
  ): Chart => ({ title, x, y, series: againstPartitions(points, counts, spreadOf) });
  const all = [
    isEvents
      ? chart("Throughput", { label: "records/s", scale: "linear" }, (summary) => summary.recordsPerSecond)
      : chart("Throughput", mbPerSecond, (summary) => summary.megabytesPerSecond),
    chart("Latency, p99", waitAxis("log"), (summary) => summary.waits?.p99Ms),
    chart("Consumers: throughput", mbPerSecond, (summary) => summary.readers?.megabytesPerSecond),
    chart("End to end, p99", waitAxis("log"), (summary) => summary.readers?.waits.p99Ms),
    chart("CPU of all brokers", cpuAxis, (summary) => summary.cpuPercent),
    chart("Memory of the largest broker", memoryAxis, (summary) => summary.mebibytesMax),
    ...ratioCharts(points, counts, x, chart("CPU per GB", cpuCostAxis, cpuCost)),
  ];
  return all.filter(isFilled);
}

const mbPerSecond: Axis = { label: "MB/s", scale: "linear" };
const cpuAxis: Axis = { label: "% of a core", scale: "linear" };
const memoryAxis: Axis = { label: "MiB", scale: "linear" };
const cpuCostAxis: Axis = { label: "CPU seconds per GB", scale: "linear" };
const seconds: Axis = { label: "seconds", scale: "linear" };
const waitAxis = (scale: "log" | "linear"): Axis => ({ label: "ms (log scale)", scale });

/** More samples than this would not be visible on a narrow screen. */
const samplesMax = 200;

/**
 * The rate over time at each point of a steady load, with all systems in one chart. Empty for other loads.
 */
export function steadyCharts(points: readonly PointResult[]): Chart[] {
  const isSteady = points.some(({ sides }) =>
    sides.some(({ turns: runs }) => runs.some((one) => one.steadiness)),
  );
  const all = points.map((point): Chart => {
    const series = point.sides.flatMap((side, colour) => overTime(side.name, colour, 0, ratesOf(side)));
    return { title: pointText(point), x: seconds, y: mbPerSecond, series };
  });
  return isSteady ? all.filter(isFilled) : [];
}

function ratesOf({ turns: runs }: SideResult): RateSample[][] {
  return runs.map(({ overTime: samples }) => {
    const together = Math.ceil(samples.length / samplesMax);
    return Array.from({ length: Math.ceil(samples.length / together) }, (_, at) => {
      const some = samples.slice(at * together, (at + 1) * together);
      const mean = (of: (sample: RateSample) => number): number =>
        some.reduce((sum, sample) => sum + of(sample), 0) / some.length;
      return {
        atSeconds: some.at(-1)!.atSeconds,
        recordsPerSecond: mean((sample) => sample.recordsPerSecond),
        megabytesPerSecond: mean((sample) => sample.megabytesPerSecond),
      };
    });
  });
}

/** Charts of one point: rates over time, and the distribution of latency. */
export function pointCharts(point: PointResult): Chart[] {
  const whole = point.sides.filter(({ turns: runs }) => runs.length > 0);
  const all: Chart[] = [
    { title: "Throughput over time", x: seconds, y: mbPerSecond, series: whole.flatMap(rateSeries) },
    {
      title: "Latency distribution",
      x: { label: "percent of requests", scale: "tail", ticks: ticksWithin(whole) },
      y: waitAxis("log"),
      series: whole.flatMap(curveSeries),
    },
    {
      title: "CPU of each broker",
      x: seconds,
      y: cpuAxis,
      series: whole.flatMap((side, at) => brokerSeries(side, at, (sample) => sample.cpuPercent)),
    },
    {
      title: "Memory of each broker",
      x: seconds,
      y: memoryAxis,
      series: whole.flatMap((side, at) => brokerSeries(side, at, (sample) => sample.mebibytes)),
    },
  ];
  return all.filter(isFilled);
}

function isFilled({ series }: Chart): boolean {
  return series.some(({ points }) => points.some(({ y }) => y !== null));
}

/** Each system with each flush policy, in the order of the report. */
function linesOf(points: readonly PointResult[]): { name: string; flush: string; label: string }[] {
  const flushes = [...new Set(points.map(({ flush }) => flush))];
  const names = [...new Set(points.flatMap(({ sides }) => sides.map(({ name }) => name)))];
  return names.flatMap((name) =>
    flushes.map((flush) => ({ name, flush, label: flushes.length === 1 ? name : `${name}, ${flush}` })),
  );
}

function againstPartitions(
  points: readonly PointResult[],
  counts: readonly number[],
  spreadOf: (summary: SideSummary) => Spread | null | undefined,
): ChartSeries[] {
  const lines = linesOf(points);
  return lines.map(({ name, flush, label }) => {
    const drawn = counts.map((partitions): ChartPoint => {
      const point = points.find((one) => one.partitions === partitions && one.flush === flush);
      const summary = point?.sides.find((side) => side.name === name)?.summary;
      return spreadPoint(partitions, summary ? spreadOf(summary) : null);
    });
    return { name: label, ...lookOf(lines, { name, flush }), points: drawn, hasDots: true };
  });
}

/** A log axis cannot show 0, and no latency is that short. */
function spreadPoint(x: number, spread: Spread | null | undefined): ChartPoint {
  if (!spread || !(spread.median > 0)) return { x, y: null };
  return { x, y: spread.median, low: Math.max(spread.min, spread.median / 1_000), high: spread.max };
}

function lookOf(
  lines: readonly { name: string; flush: string }[],
  line: { name: string; flush: string },
): { colour: number; dash: number } {
  const names = [...new Set(lines.map(({ name }) => name))];
  const flushes = [...new Set(lines.map(({ flush }) => flush))];
  return { colour: names.indexOf(line.name), dash: flushes.indexOf(line.flush) };
}

/** An approximation from the medians of both figures. */
function cpuCost({ cpuPercent, megabytesPerSecond }: SideSummary): Spread | null {
  if (cpuPercent === null) return null;
  const one = ((cpuPercent.median / 100) * 1_000) / megabytesPerSecond.median;
  return { median: one, min: one, max: one };
}

/** One chart for each other system, and `beside` if there is any. */
function ratioCharts(
  points: readonly PointResult[],
  counts: readonly number[],
  x: Axis,
  beside: Chart,
): Chart[] {
  const flushes = [...new Set(points.map(({ flush }) => flush))];
  const others = [...new Set(points.flatMap(({ ratios }) => ratios.map(({ over }) => over)))];
  const first = points[0]?.sides[0]?.name ?? "";
  const all = others.map((over): Chart => {
    const series = flushes.flatMap((flush, dash) =>
      (["throughput", "p99"] as const).map((key, colour): ChartSeries => {
        const drawn = counts.map((partitions): ChartPoint => {
          const point = points.find((one) => one.partitions === partitions && one.flush === flush);
          return spreadPoint(partitions, point?.ratios.find((one) => one.over === over)?.[key]);
        });
        const name = flushes.length === 1 ? key : `${key}, ${flush}`;
        // Colors that no system has.
        return { name, colour: 2 + colour, dash, points: drawn, hasDots: true };
      }),
    );
    const y: Axis = { label: "ratio (log scale)", scale: "log" };
    return { title: `${first} over ${over}`, x, y, series, mark: 1 };
  });
  return all.length === 0 ? [] : [...all, beside];
}

/** One faint line for each run, and their median. Consumers are dashed. */
function rateSeries(side: SideResult, colour: number): ChartSeries[] {
  const writers = ratesOf(side);
  const readers = side.turns.flatMap((run) => (run.readers === null ? [] : [run.readers.overTime]));
  return [
    ...overTime(side.name, colour, 0, writers),
    ...overTime(`${side.name}, consumers`, colour, 1, readers),
  ];
}

function overTime(
  name: string,
  colour: number,
  dash: number,
  runs: readonly (readonly { atSeconds: number; megabytesPerSecond: number }[])[],
): ChartSeries[] {
  const lines = runs.map((samples) =>
    samples.map(({ atSeconds, megabytesPerSecond }) => ({ x: atSeconds, y: megabytesPerSecond })),
  );
  if (lines.every((points) => points.length === 0)) return [];
  const look = { name, colour, dash, hasDots: false };
  const middle: ChartSeries = { ...look, points: middleOf(lines) };
  if (lines.length === 1) return [middle];
  return [...lines.map((points) => ({ ...look, points, isFaint: true })), middle];
}

/** The median of each sample that all runs have. */
function middleOf(lines: readonly (readonly { x: number; y: number }[])[]): ChartPoint[] {
  const shortest = Math.min(...lines.map(({ length }) => length));
  return Array.from({ length: shortest }, (_, at) => ({
    x: median(lines.map((line) => line[at]!.x)),
    y: median(lines.map((line) => line[at]!.y)),
  }));
}

function curveSeries(side: SideResult, colour: number): ChartSeries[] {
  const { summary, name } = side;
  if (summary === null) return [];
  const series = (label: string, dash: number, curve: SideSummary["curve"]): ChartSeries[] => {
    const points = curve.filter(({ ms }) => ms > 0).map(({ share, ms }) => ({ x: share, y: ms }));
    return points.length === 0 ? [] : [{ name: label, colour, dash, points, hasDots: false }];
  };
  return [...series(name, 0, summary.curve), ...series(`${name}, end to end`, 1, summary.readersCurve)];
}

function ticksWithin(sides: readonly SideResult[]): Tick[] {
  const curves = sides.flatMap(({ summary }) => [
    ...(summary?.curve ?? []),
    ...(summary?.readersCurve ?? []),
  ]);
  const most = Math.max(0.9, ...curves.map(({ share }) => share));
  return tailTicks.filter(({ at }) => at <= most);
}

function brokerSeries(
  side: SideResult,
  colour: number,
  seen: (sample: RunResult["brokers"][number]["samples"][number]) => number,
): ChartSeries[] {
  const ids = [...new Set(side.turns.flatMap(({ brokers }) => brokers.map(({ id }) => id)))];
  return ids.map((id, dash) => {
    const lines = side.turns.flatMap(({ brokers }) => {
      const samples = brokers.find((broker) => broker.id === id)?.samples;
      return samples ? [samples.map((sample) => ({ x: sample.atSeconds, y: seen(sample) }))] : [];
    });
    return { name: `${side.name} ${id}`, colour, dash, points: middleOf(lines), hasDots: false };
  });
}
