// test: histories stay bounded and ordered, and rates and gaps follow from them.
import fc from "fast-check";
import { expect, test } from "vitest";
import { Recent, rateOf, type Sample, withGaps } from "./recent.ts";

const limits = { stepMs: 10, samplesMax: 5, ageMaxMs: 100, keysMax: 2 };

test("it keeps the latest sample of each recent step", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(60), { maxLength: 40 }), (pauses) => {
      const recent = new Recent(limits);
      const model = new Map<number, Sample>();
      let atMs = 0;
      for (const [value, pause] of pauses.entries()) {
        atMs += pause;
        model.set(Math.floor(atMs / 10), { atMs, value });
        const expected = [...model.values()].filter((one) => atMs - one.atMs <= 100).slice(-5);
        expect(recent.record("a", { atMs, value })).toEqual(expected);
      }
    }),
  );
});

test("it drops the least recent key, and ignores a late sample", () => {
  const recent = new Recent(limits);
  for (const [at, key] of ["a", "b", "a", "c"].entries()) recent.record(key, { atMs: at * 10, value: at });
  expect(recent.record("a", { atMs: 5, value: 9 }).map(({ value }) => value)).toEqual([0, 2]);
  expect(recent.record("b", { atMs: 50, value: 9 })).toHaveLength(1);
});

test("rates and gaps", () => {
  const at = (seconds: number, value: number | null): Sample => ({ atMs: seconds * 1_000, value });
  expect(rateOf([at(0, null), at(1, 10), at(2, null), at(3, 30)])).toBe(10);
  for (const samples of [[at(0, 1)], [at(0, 1), at(2, null)], [at(0, 5), at(2, 1)]])
    expect(rateOf(samples)).toBeNull();
  expect(withGaps([at(0, 1), at(5, 2), at(60, 3)], 15_000).map(({ value }) => value)).toEqual([
    1,
    2,
    null,
    3,
  ]);
});

test("it forgets a key that is no longer recorded", () => {
  const recent = new Recent(limits);
  recent.record("gone", { atMs: 10, value: 1 });
  recent.record("alive", { atMs: 50, value: 1 });
  recent.expire(120);
  // A late sample is ignored only if the key is still known.
  const values = ["gone", "alive"].map((key) => recent.record(key, { atMs: 0, value: 2 })[0]!.value);
  expect(values).toEqual([2, 1]);
});
