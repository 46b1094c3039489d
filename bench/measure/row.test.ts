// test: a row contains the median of each side and its ratio to each other side.
import { describe, expect, it } from "vitest";
import {
  type Measurement,
  makeRow,
  median,
  pairRatios,
  sideRatio,
  spread,
  turnOrder,
  withShares,
} from "./row.ts";

const head = { name: "produce", unit: "MB/s", flush: "os", isLowerBetter: false };
const turns = (...values: number[]): Measurement[] =>
  values.map((value) => ({ value, also: { "p99 ms": value / 10 } }));

describe("makeRow", () => {
  it("has the ratio of the first side to each other one", () => {
    const row = makeRow(
      head,
      new Map([
        ["ottla", turns(10, 30)],
        ["bare TCP", turns(20, 40)],
        ["bare gRPC", turns(10, 10)],
      ]),
    );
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

  it("keeps the longest stall, which a median would hide", () => {
    const waits = [20, 2_000, 30].map((ms) => ({ value: 1, also: { "max ms": ms, "p99 ms": ms } }));
    const { ottla } = makeRow(head, new Map([["ottla", waits]])).sides;
    expect(ottla!.also).toEqual({ "max ms": 2_000, "p99 ms": 30 });
  });

  it("has no ratio for a single side, and that of medians for unequal numbers of turns", () => {
    expect(makeRow(head, new Map([["ottla", turns(1)]])).ratios).toEqual({});
    const uneven = makeRow(
      head,
      new Map([
        ["ottla", turns(1, 2, 3)],
        ["kafka", turns(4)],
      ]),
    );
    expect(uneven.ratios.kafka).toEqual({ median: 0.5, min: 0.25, max: 0.75 });
  });
});

describe("turns", () => {
  it("alternate", () => {
    expect(turnOrder(["ottla", "kafka"], 2)).toEqual(["ottla", "kafka", "ottla", "kafka"]);
  });

  it("give the median of the ratios of pairs, not the ratio of medians", () => {
    expect(pairRatios([10, 20, 90], [10, 10, 30])).toEqual({ median: 2, min: 1, max: 3 });
  });

  it("give no ratio if one side is missing or is 0", () => {
    expect(pairRatios([1, 2], [1])).toBeNull();
    expect(pairRatios([], [])).toBeNull();
    expect(pairRatios([1], [0])).toBeNull();
  });

  it("give the ratio of medians if they were not measured in pairs", () => {
    expect(sideRatio([1, 2, 3], [4, 8])).toEqual({ median: 2 / 6, min: 1 / 8, max: 3 / 4 });
    expect(sideRatio([1], [])).toBeNull();
    expect(sideRatio([1], [0])).toBeNull();
  });

  it("take the mean of the two in the middle", () => {
    expect(median([4, 1, 3, 2])).toBe(2.5);
    expect(spread([3, 1, 2])).toEqual({ median: 2, min: 1, max: 3 });
    expect(() => median([])).toThrow("empty list");
  });
});

it("adds the ratio of each figure to the first one", () => {
  const also = { "p99 ms": 1 };
  const measured = new Map([10, 100, 1_000].map((count, index) => [count, { value: 80 / 2 ** index, also }]));
  const all = withShares(measured);
  expect(Object.entries(all).map(([key, { value }]) => [key, value])).toEqual([
    ["10", 80],
    ["100", 40],
    ["1000", 20],
    ["100/10", 0.5],
    ["1000/10", 0.25],
  ]);
  expect(withShares(new Map())).toEqual({});
});
