// test: reading the metrics of a node.
import { describe, expect, it } from "vitest";
import { loadOf, readMetrics, seriesOf } from "./node-metrics.ts";

describe("metrics", () => {
  it("are read by series, whatever their labels hold", () => {
    const text = [
      "# TYPE a_total counter",
      'a_total{topic="x y} {"} 3',
      'a_total{topic="z"} 4.5 1712345',
      "a_total_more 100",
      "b 7",
      "c NaN",
      "",
    ].join("\n");
    const found = [...seriesOf(text, ["a_total", "b", "c", "d"]).values()];
    expect(found.map((series) => [...series.values()])).toEqual([[3, 4.5], [7], [0]]);
  });

  it("count a declared counter without series as 0", () => {
    const found = seriesOf("# TYPE a_total counter\n# TYPE b gauge\n", ["a_total", "b"]);
    expect([...found]).toEqual([["a_total", new Map()]]);
  });

  it("give the rate of the remaining topics when one is deleted", () => {
    const line = (topic: string, bytes: number): string =>
      `kafka_server_brokertopicmetrics_bytesin_total{topic="${topic}"} ${bytes}\n`;
    const before = readMetrics(line("deleted", 900) + line("t", 10), 0);
    const now = readMetrics(line("t", 30) + line("new", 5), 1_000);
    expect(loadOf(before, now).inBytesPerSecond).toBe(25);
  });

  it("give rates by two looks, and none across a new start", () => {
    const reading = (bytes: number, cpu: number, atMs: number) =>
      readMetrics(
        `kafka_server_brokertopicmetrics_bytesin_total{topic="t"} ${bytes}\n` +
          `process_cpu_seconds_total ${cpu}\nkafka_server_raft_metrics_current_epoch 4\n`,
        atMs,
      );
    const first = reading(1_000, 2, 0);
    const second = reading(3_000, 2.1, 500);
    expect(loadOf(null, first)).toMatchObject({
      term: 4,
      inBytesPerSecond: null,
      cpuPercent: null,
      lag: null,
    });
    const load = loadOf(first, second);
    expect(load.inBytesPerSecond).toBe(4_000);
    expect(load.cpuPercent).toBeCloseTo(20);
    expect(load.outBytesPerSecond).toBeNull();
    expect(loadOf(second, reading(10, 0.1, 1_000)).inBytesPerSecond).toBeNull();
  });
});
