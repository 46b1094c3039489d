// test: reading the metrics of a node.
import { describe, expect, it } from "vitest";
import { loadOf, readMetrics, sumsOf } from "./node-metrics.ts";

describe("metrics", () => {
  it("are summed over their series, whatever their labels hold", () => {
    const text = [
      "# TYPE a_total counter",
      'a_total{topic="x y} {"} 3',
      'a_total{topic="z"} 4.5 1712345',
      "a_total_more 100",
      "b 7",
      "c NaN",
      "",
    ].join("\n");
    expect([...sumsOf(text, ["a_total", "b", "c", "d"]).values()]).toEqual([7.5, 7, 0, null]);
  });

  it("count a declared counter without series as 0", () => {
    const sums = sumsOf("# TYPE a_total counter\n# TYPE b gauge\n", ["a_total", "b"]);
    expect([...sums.values()]).toEqual([0, null]);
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
