// test: a few simulated clusters, for every change.
import { expect, it } from "vitest";
import { everydaySeeds as seeds } from "../sim/seed-names.ts";
import { violationsOf } from "../sim/violations.ts";

it(`simulated clusters violate no invariant on ${seeds.length} seeds`, { timeout: 1_200_000 }, async () => {
  expect(await violationsOf(seeds)).toEqual([]);
});
