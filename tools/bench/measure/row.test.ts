// test: a row contains the median of each side and its ratio to each other side.
import { describe, expect, it } from "vitest";
import { type Measurement, makeRow, median, ratioOf, spread } from "./row.ts";

const head = { name: "produce", unit: "MB/s", flush: "os" };
const runsOf = (...values: number[]): Measurement[] =>
  values.map((value) => ({ value, also: { "p99 ms": value / 10 } }));

describe("makeRow", () => {
  it("has the ratio of the first side to each other one", () => {
    const row = makeRow(head, [
      { name: "ottla", runs: runsOf(10, 30) },
      { name: "bare TCP", runs: runsOf(20, 40) },
      { name: "bare gRPC", runs: runsOf(10, 10) },
    ]);
    expect(row.sides.ottla).toEqual({
      value: { median: 20, min: 10, max: 30 },
      turns: 2,
      also: { "p99 ms": 2 },
    });
    expect(row.ratios).toEqual({
      "bare TCP": { median: 0.625, min: 0.5, max: 0.75 },
      "bare gRPC": { median: 2, min: 1, max: 3 },
    });
  });

  it("knows from the unit whether a lower figure is better", () => {
    const isLower = (unit: string): boolean => makeRow({ name: "any", unit }, []).isLowerBetter;
    expect(["ms", "ms p99", "s", "MiB", "% of a core"].filter((unit) => !isLower(unit))).toEqual([]);
    expect(["MB/s", "commits/s", "of the rate"].filter(isLower)).toEqual([]);
  });

  it("keeps the longest stall, which a median would hide", () => {
    const waits = [20, 2_000, 30].map((ms) => ({ value: 1, also: { "max ms": ms, "p99 ms": ms } }));
    const { ottla } = makeRow(head, [{ name: "ottla", runs: waits }]).sides;
    expect(ottla!.also).toEqual({ "max ms": 2_000, "p99 ms": 30 });
  });

  it("has no ratio for a single side, and that of medians for unequal numbers of runs", () => {
    expect(makeRow(head, [{ name: "ottla", runs: runsOf(1) }]).ratios).toEqual({});
    const uneven = makeRow(head, [
      { name: "ottla", runs: runsOf(1, 2, 3) },
      { name: "kafka", runs: runsOf(4) },
    ]);
    expect(uneven.ratios.kafka).toEqual({ median: 0.5, min: 0.25, max: 0.75 });
  });
});

describe("runs", () => {
  it("give the median of the ratios of pairs, not the ratio of medians", () => {
    expect(ratioOf([10, 20, 90], [10, 10, 30])).toEqual({ median: 2, min: 1, max: 3 });
  });

  it("give no ratio if one side is missing or is 0", () => {
    expect(ratioOf([], [])).toBeNull();
    expect(ratioOf([1], [0])).toBeNull();
  });

  it("give the ratio of medians if they were not measured in pairs", () => {
    expect(ratioOf([1, 2, 3], [4, 8])).toEqual({ median: 2 / 6, min: 1 / 8, max: 3 / 4 });
    expect(ratioOf([1], [])).toBeNull();
    expect(ratioOf([1], [0])).toBeNull();
  });

  it("take the mean of the two in the middle", () => {
    expect(median([4, 1, 3, 2])).toBe(2.5);
    expect(spread([3, 1, 2])).toEqual({ median: 2, min: 1, max: 3 });
    expect(() => median([])).toThrow("empty list");
  });
});
