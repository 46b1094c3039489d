// test: the simulation on all seeds that once found a bug.
import { describe, expect, it } from "vitest";
import { regressionSeeds as seeds } from "./regression-seeds.ts";
import { runSeeds } from "./runner.ts";

describe("seeds that once found a bug", () => {
  it("pass", { timeout: 1_800_000 }, async () => {
    const outcomes = await runSeeds({ seeds, jobs: 2 });
    const failed = outcomes.filter(({ failure }) => failure !== null);
    expect(failed.map(({ seed, failure }) => `${seed}: ${failure?.invariant}: ${failure?.message}`)).toEqual(
      [],
    );
  });
});
