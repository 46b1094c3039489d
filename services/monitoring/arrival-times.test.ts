// test: how long records have waited, from samples of the high watermark.
import { expect, it } from "vitest";
import { ArrivalTimes } from "./arrival-times.ts";

it("a record after an idle day has only just arrived", () => {
  const times = new ArrivalTimes();
  times.sample(10, 0);
  times.sample(10, 86_395_000);
  expect(times.waitedMs(10, 86_399_000)).toBe(0);
  times.sample(11, 86_400_000);
  expect([9, 10, 11].map((offset) => times.waitedMs(offset, 86_401_000))).toEqual([86_401_000, 1_000, 0]);
});

it("a busy week takes fewer than 100 samples, and no wait is too long or a sixth too short", () => {
  const times = new ArrivalTimes();
  const count = (7 * 86_400) / 5;
  for (let offset = 0; offset < count; offset++) times.sample(offset + 1, offset * 5_000);
  expect(times.size).toBeLessThan(100);
  const ratios = Array.from(
    { length: count },
    (_, at) => times.waitedMs(at, count * 5_000) / ((count - at) * 5_000),
  );
  expect(ratios.filter((ratio) => ratio > 1 || ratio < 5 / 6)).toEqual([]);
});

it("offsets that are written again after a truncation are new", () => {
  const times = new ArrivalTimes();
  for (const [at, end] of [5, 20, 8, 30].entries()) times.sample(end, at * 1_000);
  expect([4, 10].map((offset) => times.waitedMs(offset, 4_000))).toEqual([4_000, 1_000]);
});
