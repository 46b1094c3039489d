// test: further fixed seeds, which CI simulates when it has the time. sim.test.ts runs a longer list.
import { describe, expect, it } from "vitest";
import { runSeeds } from "./runner.ts";
import { ciSeeds, everydaySeeds, mixedSeeds } from "./seed-names.ts";

const alwaysRun = [...everydaySeeds, ...ciSeeds];
const seeds = mixedSeeds(18, 6).filter((seed) => !alwaysRun.includes(seed));

describe("simulated clusters", () => {
  it(`violate no invariant on ${seeds.length} fixed seeds`, { timeout: 1_800_000 }, async () => {
    const outcomes = await runSeeds({ seeds, jobs: 2 });
    const failed = outcomes.flatMap(({ seed, failure }) =>
      failure === null ? [] : [`npm run sim -- --seed ${seed}: ${failure.invariant}: ${failure.message}`],
    );
    expect(failed).toEqual([]);
    expect(outcomes).toHaveLength(seeds.length);
  });
});
