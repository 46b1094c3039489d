// test: the report of a run as HTML, as table cells and as JSON: it has all figures, charts with both
// systems, and failures, and the page loads nothing.
import { describe, expect, it } from "vitest";
import { WaitHistogram } from "../../bench/measure/histogram.ts";
import { pointResult } from "../../bench/run/points.ts";
import type { PointResult, RunResult } from "../../bench/run/run-types.ts";
import { warmUpOf } from "../../bench/warm-up.ts";
import {
  failuresOf,
  loadText,
  type PointsReport,
  ratioLines,
  reportJson,
  runCells,
  unsteadyLines,
} from "./report.ts";
import { overviewCharts, pointCharts, steadyCharts } from "./run-charts.ts";
import { runHtml } from "./run-html.ts";

function runOf(rate: number, waitMs: number): RunResult {
  const waits = new WaitHistogram();
  for (let n = 1; n <= 1_000; n++) waits.add((waitMs * n) / 1_000);
  const overTime = [0.5, 1, 1.5].map((atSeconds) => {
    return { atSeconds, recordsPerSecond: rate, megabytesPerSecond: rate / 1_000 };
  });
  const samples = [0.5, 1].map((atSeconds) => ({ atSeconds, cpuPercent: 20, mebibytes: 90 }));
  const figures = { recordsPerSecond: rate, megabytesPerSecond: rate / 1_000 };
  const waited = { waits: waits.summary(), waitCounts: waits.counts() };
  return {
    seconds: 2,
    records: rate * 2,
    ...figures,
    batchMegabytesPerSecond: rate / 900,
    overTime,
    ...waited,
    readers: { ...figures, ...waited, overTime },
    loadCpuPercent: 7,
    brokers: [1, 2, 3].map((id) => ({ id, cpuPercent: 20, mebibytesMax: 90, samples })),
    acknowledged: rate * 3,
    topicRecords: rate * 3,
  };
}

function point(partitions: number, failed: string | null = null): PointResult {
  return pointResult({ partitions, flush: "os" }, [
    { name: "Ottla", runs: [runOf(20_000, 10), runOf(30_000, 12)], failed: null },
    { name: "Kafka <4>", runs: [runOf(10_000, 20), runOf(10_000, 30)], failed },
  ]);
}

const windows = [10, 10].map((seconds) => ({ seconds, megabytesPerSecond: 12 }));
const warmed = { brokers: 3, flush: null, limitSeconds: 300, readAheadKiB: 128 };

const report: PointsReport = {
  warmUps: [
    warmUpOf({ ...warmed, system: "Ottla", loads: [{ name: "it", windows, ended: "settled" }] }),
    warmUpOf({ ...warmed, system: "Kafka <4>", loads: [{ name: "it", windows, ended: "limit" }] }),
  ],
  title: "A & B",
  command: "ottla bench run --title 'A & B'",
  date: "2026-01-02T03:04:05.678Z",
  ottla: "0.1.0",
  pairs: 2,
  points: [point(1), point(6), point(24, "it <went> away")],
  machine: { cores: 2, cpu: "EPYC", memoryGiB: 24, kernel: "6.1", node: "v24" },
  systems: [{ name: "Ottla", system: "ottla", bootstrap: "h:9092" }],
  load: {
    recordBytes: 1_000,
    recordsPerBatch: 16,
    codec: "lz4",
    contentFile: "f",
    producers: 4,
    depth: 1,
    recordsPerSecond: null,
    consumers: 2,
    isGroup: false,
    replicas: 3,
    acks: -1,
    warmupMs: 1_000,
    measureMs: 2_000,
  },
};

describe("a report", () => {
  it("is a page that fetches nothing, with every figure and what failed", () => {
    const html = runHtml(report);
    expect(html).not.toMatch(/https?:|src=|href=|@import|url\(|<script/);
    expect(html).not.toMatch(/NaN|undefined|Infinity/);
    for (const text of [
      "<title>A &amp; B</title>",
      "ottla bench run --title 'A &amp; B'",
      "2026-01-02 03:04:05 UTC",
      "Ottla, 3 brokers: settled after 20 s of load; read-ahead of its disk: 128 KiB",
      "Kafka &lt;4&gt;, 3 brokers: not settled after 20 s of load (the limit is 300 s)",
    ]) {
      expect(html).toContain(text);
    }
    expect(html).toContain("failed: it &lt;went&gt; away");
    expect(html).not.toContain("<went>");
    expect(html).toContain("Kafka &lt;4&gt;");
    expect(html.match(/<details>/g)).toHaveLength(3);
    const { rows } = runCells(report.points);
    expect(rows).toHaveLength(6);
    for (const [index, { cells }] of rows.entries()) {
      for (const cell of index === 5 ? cells.slice(0, 3) : cells) {
        const shown = cell.split(" (")[0]!.replaceAll("<", "&lt;").replaceAll(">", "&gt;");
        expect(html).toContain(`>${shown}<`);
      }
    }
  });

  it("has the ratio in the row of the system that it is of, and the longest wait of all runs", () => {
    const { head, rows } = runCells(report.points);
    const column = (name: string): string[] => rows.map(({ cells }) => cells[head.indexOf(name)]!);
    const ottla = "2.50x (2.00-3.00)";
    const kafka = "-";
    expect(column("throughput over Kafka <4>")).toEqual([ottla, kafka, ottla, kafka, "-", "-"]);
    expect(column("p99 over Kafka <4>").slice(0, 2)).toEqual(["0.45x (0.40-0.50)", "-"]);
    expect(column("max ms").slice(0, 2)).toEqual(["12", "30"]);
    expect(column("end to end max ms").slice(0, 2)).toEqual(["12", "30"]);
  });

  it("has both systems in every chart, against partitions and over time", () => {
    const overview = overviewCharts(report.points);
    expect(overview.map(({ title }) => title)).toEqual([
      ...["Throughput", "Latency, p99", "Consumers: throughput", "End to end, p99"],
      ...["CPU of all brokers", "Memory of the largest broker", "Ottla over Kafka <4>", "CPU per GB"],
    ]);
    for (const { title, series } of overview.filter(({ mark }) => mark === undefined)) {
      const drawn = series.map(({ name, points }) => [name, points.map(({ y }) => y !== null)]);
      expect(drawn, title).toEqual([
        ["Ottla", [true, true, true]],
        ["Kafka <4>", [true, true, false]],
      ]);
    }
    expect(overview[0]!.series[0]!.points[1]).toEqual({ x: 6, y: 25, low: 20, high: 30 });
    for (const { title, series } of pointCharts(report.points[0]!)) {
      expect(new Set(series.map(({ colour }) => colour)), title).toEqual(new Set([0, 1]));
    }
    expect(overviewCharts([point(6)])).toEqual([]);
  });

  it("describes ratios, failures and the load in words", () => {
    expect(ratioLines(report.points)[0]).toBe(
      "Ottla over Kafka <4>, 1 partition, flush os: throughput 2.50x (2.00-3.00), " +
        "p99 0.45x (0.40-0.50), end to end p99 0.45x (0.40-0.50)",
    );
    expect(failuresOf(report.points)).toEqual(["failed: Kafka <4>, 24 partitions, flush os: it <went> away"]);
    expect(loadText(report.load)).toBe(
      "records of 1,000 bytes; 16 records a batch, lz4; acks=all; 3 replicas; " +
        "4 producers, as fast as possible (1 in flight per connection); consumers: 2, each reading all",
    );
  });

  it("is JSON without counts of waits, and a page of one point has its charts in the open", () => {
    const text = JSON.stringify(reportJson(report));
    expect(text).not.toContain("waitCounts");
    expect(text).toContain('"acknowledged":60000');
    const html = runHtml({ ...report, points: [point(6)] });
    expect(html).not.toContain("<details>");
    expect(html.match(/<svg /g)).toHaveLength(4);
  });
});

describe("a steady load", () => {
  const still = { longestSilenceMs: 40, heldMs: null, leadersMoved: 0, fenced: 0, retries: {}, missing: 0 };
  const moved = { ...still, leadersMoved: 2, fenced: 1, retries: { NOT_LEADER_OR_FOLLOWER: 7 } };
  const points = [1, 6].map((partitions) =>
    pointResult({ partitions, flush: "os" }, [
      { name: "Ottla", runs: [{ ...runOf(20_000, 10), steadiness: still }], failed: null },
      { name: "Other", runs: [{ ...runOf(10_000, 20), steadiness: moved }], failed: null },
    ]),
  );

  it("has a chart of the rate for each point, with both systems", () => {
    const charts = steadyCharts(points);
    expect(charts.map(({ title }) => title)).toEqual(["1 partition, flush os", "6 partitions, flush os"]);
    expect(charts[0]!.series.map(({ name }) => name)).toEqual(["Ottla", "Other"]);
    expect(steadyCharts(report.points)).toEqual([]);
  });

  it("describes moved leaders and refused requests, and still has figures", () => {
    const line = "Other, 1 partition, flush os: brokers fenced: 1; leaders moved: 2; sent again: NOT_LEADER";
    expect(unsteadyLines(points)).toHaveLength(2);
    expect(unsteadyLines(points)[0]).toContain(line);
    const { head, rows } = runCells(points);
    const cell = (row: number, name: string): string => rows[row]!.cells[head.indexOf(name)]!;
    expect([cell(0, "leaders moved"), cell(1, "leaders moved"), cell(1, "sent again")]).toEqual([
      ...["0", "2", "7"],
    ]);
    expect(runHtml({ ...report, points })).toContain(line);
  });
});
