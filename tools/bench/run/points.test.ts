// test: results of several runs: medians and spreads, latency curves over all runs, ratios pair by pair,
// and no result when a side failed.
import { describe, expect, it } from "vitest";
import { WaitHistogram } from "../measure/histogram.ts";
import { readProcessMetrics } from "./broker-metrics.ts";
import { estimatedRunMs, pointResult, waitCurve } from "./points.ts";
import type { RunResult } from "./run-types.ts";

function runOf(rate: number, waitMs: number, more: Partial<RunResult> = {}): RunResult {
  const waits = new WaitHistogram();
  for (let n = 0; n < 1_000; n++) waits.add(waitMs);
  return {
    seconds: 1,
    records: rate,
    recordsPerSecond: rate,
    megabytesPerSecond: rate / 1_000,
    batchMegabytesPerSecond: rate / 2_000,
    waits: waits.summary(),
    waitCounts: waits.counts(),
    overTime: [],
    readers: null,
    loadCpuPercent: 5,
    acknowledged: rate,
    topicRecords: rate,
    brokers: [1, 2].map((id) => ({ id, cpuPercent: 10 * id, mebibytesMax: 100 * id, samples: [] })),
    ...more,
  };
}

const point = { partitions: 6, flush: "os" };

describe("a point", () => {
  it("has the medians of its runs, and ratios of pairs", () => {
    const result = pointResult(point, [
      { name: "one", runs: [runOf(100, 1), runOf(300, 2), runOf(200, 3)], failed: null },
      { name: "other", runs: [runOf(50, 2), runOf(100, 2), runOf(100, 2)], failed: null },
    ]);
    const summary = result.sides[0]!.summary!;
    expect(summary.recordsPerSecond).toEqual({ median: 200, min: 100, max: 300 });
    expect(summary.waits!.p99Ms).toEqual({ median: 2, min: 1, max: 3 });
    expect(summary.cpuPercent!.median).toBe(30);
    expect(summary.mebibytesMax!.median).toBe(200);
    expect(summary.readers).toBeNull();
    const [ratio] = result.ratios;
    expect(ratio!.throughput).toEqual({ median: 2, min: 2, max: 3 });
    expect(ratio!.p99).toEqual({ median: 1, min: 0.5, max: 1.5 });
    expect(ratio!.readersP99).toBeNull();
  });

  it("keeps what failed, without figures and ratios", () => {
    const result = pointResult(point, [
      { name: "one", runs: [runOf(100, 1)], failed: null },
      { name: "other", runs: [runOf(50, 2)], failed: "it went away" },
    ]);
    expect(result.sides[1]).toMatchObject({ name: "other", failed: "it went away", summary: null });
    expect(result.sides[1]!.turns).toHaveLength(1);
    expect(result.ratios).toEqual([{ over: "other", throughput: null, p99: null, readersP99: null }]);
  });

  it("has null for unknown figures", () => {
    const unseen = runOf(100, 1, { waits: null, waitCounts: new WaitHistogram().counts(), brokers: [] });
    const { summary } = pointResult(point, [{ name: "one", runs: [unseen], failed: null }]).sides[0]!;
    expect(summary).toMatchObject({ waits: null, cpuPercent: null, mebibytesMax: null, curve: [] });
  });
});

describe("waits", () => {
  it("form a curve as far as there are enough of them", () => {
    const counts = runOf(1, 4).waitCounts;
    expect(waitCurve([counts]).at(-1)).toEqual({ share: 0.999, ms: 4 });
    const ten = Array.from({ length: 10 }, () => counts);
    expect(waitCurve(ten).at(-1)!.share).toBe(0.9999);
    expect(waitCurve([])).toEqual([]);
  });
});

describe("an estimate", () => {
  it("includes the preparation of a run", () => {
    expect(estimatedRunMs(5_000, 1)).toBeGreaterThan(5_000);
    expect(estimatedRunMs(5_000, 1_000)).toBeGreaterThan(estimatedRunMs(5_000, 1));
  });
});

describe("metrics", () => {
  it("are read if both are there, otherwise null", () => {
    const cpu = "# HELP x\nprocess_cpu_seconds_total 12.5 1700000000000\nprocess_cpu_user_seconds_total 3\n";
    const memory = 'process_resident_memory_bytes{node="1"} 1.048576e+08\n';
    expect(readProcessMetrics(cpu + memory)).toEqual({ cpuSeconds: 12.5, mebibytes: 100 });
    expect(readProcessMetrics(cpu)).toBeNull();
    expect(readProcessMetrics("")).toBeNull();
  });
});
