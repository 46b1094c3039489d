// test: the arithmetic of `ottla bench work`.
import { expect, it } from "vitest";
import { repeated, verdictOf, workPerRequest } from "./figures.ts";

it("leaves out background work, a misread sample and the cost of reading the counters", () => {
  const times = (count: number, heapBytes: number, calls: number) =>
    Array.from({ length: count }, () => ({ heapBytes, calls }));
  const samples = [...times(80, 90_000, 9), ...times(19, 12_000, 3), ...times(1, -5_000, 3)];
  const empty = [...times(5, 7_000, 2), ...times(5, 2_000, 0)];
  expect(workPerRequest(samples, empty)).toEqual({ heapBytes: 10_000, calls: 3 });
});

it("leaves out misread samples when there are only a few", () => {
  const works = (...all: number[]) => all.map((heapBytes) => ({ heapBytes, calls: 0 }));
  const empty = works(2_000, 2_000);
  const samples = works(12_000, -230_000, 12_000, 800, -4_000, 90_000, 12_000, 12_000);
  expect(workPerRequest(samples, empty).heapBytes).toBe(10_000);
  expect(workPerRequest(works(90_000, 12_000), empty).heapBytes).toBe(10_000);
  expect(() => workPerRequest(works(-230_000), empty)).toThrow("raise --requests");
});

it("reports the range of the repeats as a share of their median", () => {
  expect(repeated([103, 99, 100])).toMatchObject({ median: 100, spread: 0.04 });
  expect(repeated([0, 0])).toMatchObject({ median: 0, spread: 0 });
  expect(repeated([7])).toMatchObject({ median: 7, spread: null });
});

it.each([
  { own: [110, 111], other: [100, 101], verdict: "more" },
  { own: [80, 90], other: [100, 101], verdict: "less" },
  { own: [101, 102], other: [100, 101], verdict: "same" },
  { own: [90, 110], other: [100, 101], verdict: "unclear" },
  { own: [100, 120], other: [100, 101], verdict: "unclear" },
  { own: [200], other: [100], verdict: "unclear" },
])("calls $own against $other $verdict", ({ own, other, verdict }) => {
  expect(verdictOf(repeated(own), repeated(other))).toBe(verdict);
});
