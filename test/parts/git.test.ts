// test: what a machine without history compares with.
import { join } from "node:path";
import { expect, it } from "vitest";
import { bash } from "../release-script/workflow-steps.ts";
import { temporaryFolder } from "../support/folders.ts";
import { lastRelease } from "../upgrade/earlier-release.ts";
import { baseCommit, changedSince } from "./git.ts";

it("compares a fresh clone with the last release, and a branch with its upstream", () => {
  const folder = temporaryFolder();
  const clone = join(folder, "clone");
  const shell = (script: string, cwd = clone): string => {
    const { status, output } = bash(`add() { echo x >>$1; git add .; git commit -qm $1; }; ${script}`, cwd);
    expect(status, output).toBe(0);
    return output.trim();
  };
  shell("git init -qb main origin; (cd origin; add first); git clone -q origin clone", folder);
  expect(baseCommit(clone)).toBe(lastRelease);
  expect(changedSince(lastRelease, clone)).toBeNull();

  const upstream = shell("git rev-parse HEAD; add twice; add once; add twice; echo y >first");
  expect(baseCommit(clone)).toBe(upstream);
  expect(Object.fromEntries(changedSince(upstream, clone)!)).toEqual({ first: 0, twice: 1, once: 2 });
  shell("git switch -qc pushed; git push -qu origin pushed");
  expect(baseCommit(clone)).toBe(upstream);
});
