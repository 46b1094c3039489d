// test: enough fixed `lifetime-` seeds for every ordered pair of procedures.
import { expect, it } from "vitest";
import { runSeeds } from "../runner.ts";
import { fixedSeeds } from "../seed-names.ts";
import { violationsOf } from "../violations.ts";
import { backupPairs, lifePlanOf, pairsOf, plainPairs, procedureNames } from "./plan.ts";

const timeout = 1_800_000;

it("a shop gets through every pair of procedures", { timeout }, async () => {
  const missing = new Set([...plainPairs, ...backupPairs]);
  const gainOf = (pairs: readonly string[]): number => missing.intersection(new Set(pairs)).size;
  // The more candidates, the fewer seeds have to run.
  const candidates = [
    ...fixedSeeds(40 * plainPairs.length, "lifetime"),
    ...fixedSeeds(40 * backupPairs.length, "lifetime-backup"),
  ].map((seed) => ({
    seed,
    pairs: pairsOf(lifePlanOf(seed)),
  }));
  const seeds: string[] = [];
  while (missing.size > 0) {
    const { seed, pairs } = candidates.sort((one, other) => gainOf(one.pairs) - gainOf(other.pairs)).pop()!;
    seeds.push(seed);
    for (const pair of pairs) missing.delete(pair);
  }
  expect(await violationsOf(seeds)).toEqual([]);
});

it("tiered topics get through every procedure", { timeout }, async () => {
  expect(await violationsOf(fixedSeeds(procedureNames.length, "lifetime-tiered"))).toEqual([]);
});

it("a seed gives the same trace each time", { timeout }, async () => {
  const [seed] = fixedSeeds(1, "lifetime-backup");
  const [first, second] = await runSeeds({ seeds: [seed!, seed!], jobs: 1 });
  expect(second!.trace).toBe(first!.trace);
});
