// test: ten simulated clusters, for every change.
import { describe, expect, it } from "vitest";
import { runSeeds } from "../sim/runner.ts";
import { everydaySeeds as seeds } from "../sim/seed-names.ts";

describe("simulated clusters", () => {
  it(`violate no invariant on ${seeds.length} seeds`, { timeout: 1_200_000 }, async () => {
    const outcomes = await runSeeds({ seeds, jobs: 2 });
    const failed = outcomes.flatMap(({ seed, failure }) =>
      failure === null ? [] : [`npm run sim -- --seed ${seed}: ${failure.invariant}: ${failure.message}`],
    );
    expect(failed).toEqual([]);
    expect(outcomes).toHaveLength(seeds.length);
  });
});
