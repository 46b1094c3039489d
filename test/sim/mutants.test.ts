// test: the patches that plant bugs apply to the tree. `npm run mutants` runs the simulation with them.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { applyError, readMutants } from "./mutants.ts";
import { aims } from "./subjects.ts";

const mutants = readMutants();
const withoutSeeds = readMutants(join(fileURLToPath(new URL("mutants", import.meta.url)), "without-seeds"));

describe("planted bugs", () => {
  it.each([...mutants, ...withoutSeeds])("$name applies", (mutant) => {
    expect(
      applyError(mutant),
      "plant the bug again by hand, and put the output of `git diff` below the head of the file",
    ).toBeNull();
    expect(mutant.bug).not.toBe("");
    expect(["", ...aims]).toContain(mutant.aim.split("-")[0]);
  });

  it("say how many seeds it takes to find them", () => {
    expect(mutants.filter(({ seeds }) => !(seeds >= 1)).map(({ name }) => name)).toEqual([]);
  });
});
