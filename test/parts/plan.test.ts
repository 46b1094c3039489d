// test: the order of the parts, and that every test file belongs to exactly one part or to the everyday
// tests.
import { globSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { regressionSeeds, regressionShare, shareCount } from "../sim/regression-seeds.ts";
import { root } from "../support/tidy/source-tree.ts";
import { everyday, filesOf, type Part, parts, remainingProcessTests } from "./parts.ts";
import { fits, inOrder, plan } from "./plan.ts";

const part = (name: string, covers: string[], seconds = 60): Part => ({
  name,
  about: "",
  needs: [],
  covers,
  seconds,
});
const names = (ordered: readonly Part[]): string => ordered.map(({ name }) => name).join(" ");

describe("the plan of a run with limited time", () => {
  const some = [part("a", ["x/"]), part("b", ["y/"]), part("c", ["x/deep/"]), part("d", [])];

  it("begins with the parts that the change affects", () => {
    expect(names(inOrder(some, ["x/deep/file.ts"], 0))).toBe("a c b d");
    expect(names(inOrder(some, ["y"], 0))).toBe("a b c d");
  });

  it("begins with another part each time", () => {
    const firsts = [0, 1, 2, 3, 4].map((turn) => inOrder(some, [], turn)[0]?.name);
    expect(firsts).toEqual(["a", "b", "c", "d", "a"]);
    expect(names(inOrder(some, ["x/deep/file.ts"], 1))).toBe("c a b d");
  });

  it("has the parts whose usual durations fit", () => {
    const ordered = [part("a", [], 50), part("b", [], 60), part("c", [], 30), part("d", [], 30)];
    expect(names(plan(ordered, 100))).toBe("a c");
  });

  it("leaves out parts that would take too long on this machine", () => {
    expect(fits(part("a", []), 60, 1)).toBe(true);
    expect(fits(part("a", []), 60, 1.5)).toBe(false);
  });
});

describe("the parts", () => {
  it("have different names, and existing test files that belong to no other part", () => {
    expect(new Set(parts.map(({ name }) => name)).size).toBe(parts.length);
    const globs = parts.flatMap(({ files }) => files ?? []);
    const found = globs.map((glob) => ({ glob, files: globSync(glob, { cwd: root }) }));
    expect(found.filter(({ files }) => files.length === 0)).toEqual([]);
    const all = found.flatMap(({ files }) => files);
    expect(all.filter((file, index) => all.indexOf(file) !== index)).toEqual([]);
  });

  it("include all tests with processes, containers and foreign clients", () => {
    const named = filesOf(parts);
    const heavy = "test/{process,conformance,containers,deploy,package}/**/*.test.ts";
    const left = globSync(heavy, { cwd: root }).filter((file) => !named.includes(file));
    expect(left).toEqual(["test/conformance/everyday.test.ts"]);
  });

  it("include a test in test/process that no part names", () => {
    const others = parts.filter(({ name }) => name !== "load");
    expect(filesOf(remainingProcessTests(others))).toEqual(["test/process/heavy-load.test.ts"]);
    expect(remainingProcessTests(parts)).toEqual([]);
  });

  it("always run the fixed seeds, and every regression seed within a few commits", () => {
    expect(filesOf(parts.filter(({ isAlwaysRun }) => isAlwaysRun))).toContain("test/sim/fixed-seeds.test.ts");
    const shares = Array.from({ length: shareCount }, (_, commit) => regressionShare(1_001 + commit));
    expect(shares.flat().sort()).toEqual(regressionSeeds.toSorted());
  });

  it("that always run leave room for a machine that is 40% slower", () => {
    const always = [everyday, ...parts.filter(({ isAlwaysRun }) => isAlwaysRun)];
    expect(1.4 * always.reduce((sum, { seconds }) => sum + seconds, 0)).toBeLessThan(18 * 60);
  });

  it("cover paths that exist", () => {
    const paths = parts.flatMap(({ covers }) => covers);
    expect(
      paths.filter((path) => globSync(`${path}${path.endsWith("/") ? "*" : ""}`, { cwd: root }).length === 0),
    ).toEqual([]);
  });
});
