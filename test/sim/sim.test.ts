// test: simulated clusters on a fixed list of seeds, and that a seed always gives the same trace.
import { describe, expect, it } from "vitest";
import { leastSeeds } from "./coverage.ts";
import { reportOf } from "./report.ts";
import { runSeeds } from "./runner.ts";
import { fixedSeeds, mixedSeeds } from "./seed-names.ts";

const { general: seeds, ofSubject: aimedSeeds } = leastSeeds;

describe("the simulation of whole clusters", () => {
  it(`violates no invariant on ${seeds} fixed seeds`, { timeout: 3_600_000 }, async () => {
    const outcomes = await runSeeds({ seeds: mixedSeeds(seeds, aimedSeeds), jobs: 2 });
    const { text, failures, missing } = reportOf(outcomes);
    console.log(text);
    expect(
      failures.map(({ seed, failure }) => `${seed}: ${failure?.invariant}: ${failure?.message}`),
    ).toEqual([]);
    expect(missing).toEqual([]);
  });

  it("gives the same trace for the same seed", { timeout: 900_000 }, async () => {
    const names = fixedSeeds(3);
    const first = await runSeeds({ seeds: names, jobs: 1 });
    const second = await runSeeds({ seeds: names.toReversed(), jobs: 1 });
    const traces = (outcomes: typeof first): Map<string, string> =>
      new Map(outcomes.map(({ seed, trace }) => [seed, trace]));
    expect(new Map([...traces(second)].toSorted())).toEqual(new Map([...traces(first)].toSorted()));
  });
});
