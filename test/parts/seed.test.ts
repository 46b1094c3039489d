// test: the seed of a run, and that property tests and simulations use it.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { fixedSeeds } from "../sim/seed-names.ts";
import { readSeed, testSeed } from "./seed.ts";

describe("the seed of a run", () => {
  it("is fixed unless another one is asked for", () => {
    expect([undefined, "", "77"].map(readSeed)).toEqual([1, 1, 77]);
    expect(readSeed("fresh")).toBeGreaterThan(1);
    expect(() => readSeed("1.5")).toThrow('OTTLA_SEED="1.5": it must be "fresh" or a whole number');
  });

  it("is used by property tests that name no seed", () => {
    expect(fc.sample(fc.integer(), 20)).toEqual(fc.sample(fc.integer(), { numRuns: 20, seed: testSeed }));
  });

  it("names the seeds of simulated clusters", () => {
    expect(fixedSeeds(2, "groups")).toEqual([`groups-s${testSeed}-0`, `groups-s${testSeed}-1`]);
  });
});
