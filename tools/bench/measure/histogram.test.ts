// test: latency quantiles are accurate from microseconds to seconds, and histograms can be merged.
import { describe, expect, it } from "vitest";
import { WaitHistogram } from "./histogram.ts";

describe("Histogram", () => {
  it("returns quantiles within two percent", () => {
    for (const unitMs of [0.01, 1, 40]) {
      const histogram = new WaitHistogram();
      for (let n = 1; n <= 1_000; n++) histogram.add(n * unitMs);
      for (const share of [0.5, 0.99, 0.999]) {
        const exact = share * 1_000 * unitMs;
        expect(Math.abs(histogram.quantileMs(share) - exact) / exact).toBeLessThan(0.02);
      }
      expect(histogram.summary().maxMs).toBe(1_000 * unitMs);
      expect(histogram.quantileMs(1)).toBe(1_000 * unitMs);
    }
  });

  it("gives the same result when parts are merged through JSON", () => {
    const one = new WaitHistogram();
    const other = new WaitHistogram();
    const both = new WaitHistogram();
    for (let n = 1; n <= 500; n++) {
      (n % 3 === 0 ? one : other).add(n * 0.37);
      both.add(n * 0.37);
    }
    const sum = new WaitHistogram();
    for (const part of [one, new WaitHistogram(), other])
      sum.addAll(JSON.parse(JSON.stringify(part.counts())));
    expect(sum.summary()).toEqual(both.summary());
    expect(sum.counts()).toEqual(both.counts());
    expect(sum.count).toBe(500);
  });

  it("starts empty, and accepts latencies outside its range", () => {
    const histogram = new WaitHistogram();
    expect(histogram.summary()).toEqual({
      count: 0,
      p50Ms: 0,
      p95Ms: 0,
      p99Ms: 0,
      p999Ms: 0,
      maxMs: 0,
    });
    histogram.add(1e12);
    expect(histogram.summary()).toMatchObject({ count: 1, maxMs: 1e12 });
    histogram.add(-0.4);
    expect(histogram.summary()).toMatchObject({ count: 2, p50Ms: 0 });
  });
});
