// test: what the plan of a run reads from git.
import { spawnSync } from "node:child_process";
import { root } from "../support/tidy/source-tree.ts";

export function git(...args: readonly string[]): string {
  return spawnSync("git", args, { cwd: root, encoding: "utf8" }).stdout?.trim() ?? "";
}

/** Rises by one with each commit. It is 0 outside of a clone. */
export function turnOfCommit(): number {
  return Number(git("rev-list", "--count", "HEAD"));
}
