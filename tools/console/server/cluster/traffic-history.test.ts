// test: the history of traffic stays bounded and ordered, and never shows a guess.
import fc from "fast-check";
import { expect, it } from "vitest";
import {
  pointsMax,
  recordsPerSecond,
  type TrafficPoint,
  total,
  windowMs,
  withPoint,
} from "./traffic-history.ts";

const rates = { inBytes: 1, outBytes: 1, inRecords: 1 };

it("keeps ascending points of the last 15 minutes, with gaps, whatever the clock does", () => {
  fc.assert(
    fc.property(fc.array(fc.integer({ min: -20_000, max: 400_000 })), (steps) => {
      let points: TrafficPoint[] = [];
      let atMs = 0;
      for (const step of steps) {
        atMs += step;
        points = withPoint(points, { ...rates, atMs });
        expect(points[0]!.atMs).toBeGreaterThanOrEqual(atMs - windowMs);
        for (const [at, next] of points.slice(1).entries()) {
          expect(next.atMs).toBeGreaterThan(points[at]!.atMs);
          if (next.atMs - points[at]!.atMs > 10_000) expect(points[at]!.inBytes).toBeNull();
        }
      }
    }),
  );
});

it("keeps a limited number of points", () => {
  let points: TrafficPoint[] = [];
  for (let atMs = 0; atMs < pointsMax + 10; atMs++) points = withPoint(points, { ...rates, atMs });
  expect(points).toHaveLength(pointsMax);
});

it("has no total if a part is unknown", () => {
  expect([total([1, 2]), total([1, null]), total([])]).toEqual([3, null, null]);
});

it("counts neither a new partition's old records nor a truncation", () => {
  const ends = (atMs: number, offsets: object) => ({ atMs, ends: new Map(Object.entries(offsets)) });
  expect(recordsPerSecond(ends(0, { a: 10, b: 50 }), ends(2_000, { a: 30, b: 40, c: 900 }))).toBe(10);
});
