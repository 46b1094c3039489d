// test: every source file selects the parts that exercise it.
import { describe, expect, it } from "vitest";
import { readTree } from "../support/tidy/source-tree.ts";
import { projectFiles } from "./git.ts";
import { skipWhen } from "./missing.ts";
import { filesOf } from "./parts.ts";
import { distancesFrom } from "./reach.ts";
import { partNamed, sets } from "./schedule.ts";

const files = projectFiles();
const rotating = sets.flatMap((set) => set.parts.map(partNamed));
const distances = new Map(rotating.map((part) => [part.name, distancesFrom(part)]));
const selects = (path: string, name: string): boolean => distances.get(name)!(path) < Infinity;

describe("a part is selected", skipWhen(files.length > 0 ? null : "this is not a git clone"), () => {
  it("by whatever its tests import, directly or not, according to the parser", () => {
    const imports = new Map(readTree().map((file) => [file.path, file.imports]));
    for (const part of rotating) {
      const reached = new Set(filesOf([part]));
      for (const path of reached)
        if (!/^test\/(parts|support\/tidy)\//.test(path))
          for (const next of imports.get(path) ?? []) reached.add(next);
      expect(
        [...reached].filter((path) => !selects(path, part.name)),
        part.name,
      ).toEqual([]);
    }
  });

  it("by the programs and threads that its tests start", () => {
    const started = ["bin/ottla.mjs", "tools/cli/main.ts", "services/cleaning/thread-main.ts"];
    expect(started.filter((path) => !selects(path, "moving"))).toEqual([]);
  });

  it("by every file of the product, its deployment and its manual", () => {
    // The fixed list checks the files in the root, the generators and the tests' own support.
    const product = files.filter((path) => !/^[^/]+$|^(\.ci|scripts|test)\/|\.test\.tsx?$/.test(path));
    expect(product.filter((path) => !rotating.some(({ name }) => selects(path, name)))).toEqual([]);
  });
});
