// test: the fixed seeds that every run of CI simulates, besides those of `npm test`.
import { describe, expect, it } from "vitest";
import { turnOfCommit } from "../parts/git.ts";
import { regressionShare } from "./regression-seeds.ts";
import { runSeeds } from "./runner.ts";
import { ciSeeds } from "./seed-names.ts";

const seeds = [...ciSeeds, ...regressionShare(turnOfCommit())];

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
