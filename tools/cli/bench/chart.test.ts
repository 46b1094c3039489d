// test: a chart as SVG: positions of values, error bars, a legend that wraps, and charts without data.
import { describe, expect, it } from "vitest";
import { type Chart, type ChartSeries, chartSvg } from "./chart.ts";

const line = (name: string, colour: number, values: (number | null)[]): ChartSeries => ({
  name,
  colour,
  dash: 0,
  hasDots: true,
  points: values.map((y, at) => ({ x: 10 ** at, y })),
});

const chart: Chart = {
  title: "rate < all & more",
  x: { label: "partitions", scale: "log", ticks: [1, 10, 100].map((at) => ({ at, label: `${at}` })) },
  y: { label: "MB/s", scale: "linear" },
  series: [line("one", 0, [0, 50, 100]), line("two", 1, [100, null, 0])],
};

describe("a chart", () => {
  it("has its lines, broken where nothing is known, with units and dots", () => {
    const svg = chartSvg(chart);
    expect(svg).toContain("<title>rate &lt; all &amp; more</title>");
    expect(svg).toContain('class="s0" d="M56 274L260 166L464 58"');
    expect(svg).toContain('class="s1" d="M56 58M464 274"');
    expect(svg.match(/<circle /g)).toHaveLength(5);
    expect(svg).toContain(">MB/s</text>");
    expect(svg).toContain(">partitions</text>");
    expect(svg.match(/class="lg"[^>]*>(one|two)</g)).toHaveLength(2);
    expect(svg).toContain("<title>one: 50</title>");
  });

  it("shows how far runs are apart, and where one is", () => {
    const points = [{ x: 1, y: 2, low: 1, high: 4 }];
    const svg = chartSvg({
      ...chart,
      y: { label: "ratio", scale: "log" },
      series: [{ ...chart.series[0]!, dash: 1, points }],
      mark: 1,
    });
    expect(svg).toContain('class="s0 sp" d="M56 274V87.9"');
    expect(svg).toContain('class="mk"');
    expect(svg).toContain('stroke-dasharray="6 4"');
  });

  it("leaves faint lines out of the legend, and takes another line for a long one", () => {
    const names = Array.from({ length: 6 }, (_, at) => `Apache Kafka ${at}`);
    const many = names.map((name, at) => line(name, at, [1, 2]));
    const faint = { ...line("faint", 0, [3, 1]), isFaint: true };
    const svg = chartSvg({ ...chart, series: [...many, faint] });
    const downs = [...svg.matchAll(/<text x="[\d.]+" y="(\d+)" class="lg">/g)].map(([, down]) => down);
    expect(downs).toHaveLength(6);
    expect(new Set(downs).size).toBe(2);
    expect(svg).toContain('class="s0 fa"');
  });

  it("can be empty", () => {
    for (const scale of ["linear", "log", "tail"] as const) {
      const axis = { label: "", scale };
      for (const series of [[], [line("none", 0, [null])], [line("one", 0, [0.5])]]) {
        expect(chartSvg({ title: "", x: axis, y: axis, series })).not.toMatch(/NaN|Infinity/);
      }
    }
  });
});
