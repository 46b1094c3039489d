// test: the simulation on all seeds that once found a bug.
import { expect, it } from "vitest";
import { regressionSeeds } from "./regression-seeds.ts";
import { violationsOf } from "./violations.ts";

it("seeds that once found a bug pass", { timeout: 1_800_000 }, async () => {
  expect(await violationsOf(regressionSeeds)).toEqual([]);
});
