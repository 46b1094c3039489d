// test: the fixed seeds that every run of CI simulates, besides those of `npm test`.
import { expect, it } from "vitest";
import { ciSeeds } from "./seed-names.ts";
import { violationsOf } from "./violations.ts";

it(`simulated clusters violate no invariant on ${ciSeeds.length} seeds`, { timeout: 1_800_000 }, async () => {
  expect(await violationsOf(ciSeeds)).toEqual([]);
});
