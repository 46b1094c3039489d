// test: what the plan of a run reads from git.
import { spawnSync } from "node:child_process";
import { root } from "../support/tidy/source-tree.ts";
import { lastRelease } from "../upgrade/earlier-release.ts";

/** Null if git fails, as it does outside a clone. */
function git(args: readonly string[], cwd = root): string | null {
  const { status, stdout } = spawnSync("git", args, { cwd, encoding: "utf8", maxBuffer: 2 ** 28 });
  return status === 0 ? stdout.trim() : null;
}

/** A number that differs from commit to commit, also in a shallow clone. It is 0 outside a clone. */
export function commitNumber(): number {
  return Number.parseInt((git(["rev-parse", "HEAD"]) ?? "0").slice(0, 6), 16);
}

/** Null if the files are not those of a commit. */
export function cleanCommit(): string | null {
  return git(["status", "--porcelain"]) === "" ? git(["rev-parse", "HEAD"]) : null;
}

function pathsIn(output: string | null): string[] {
  return (output ?? "").split(/[\0\n]/).filter((path) => path !== "");
}

/** Includes new files that are not ignored. Empty outside a clone. */
export function projectFiles(): string[] {
  return pathsIn(git(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]));
}

/**
 * What to compare a part with if it has never passed here: the commit at which this branch left its upstream
 * or the remote's default branch. A fresh clone is level with both, and says nothing about what has been
 * tested, so it gets the last release.
 */
export function baseCommit(cwd = root): string {
  const head = git(["rev-parse", "HEAD"], cwd);
  const forks = ["@{upstream}", "origin/HEAD"].map((branch) => git(["merge-base", "HEAD", branch], cwd));
  return forks.find((commit) => commit !== null && commit !== head) ?? lastRelease;
}

/** By changed path, how many commits ago it last changed; 0 if that change is not committed. */
export type Changes = ReadonlyMap<string, number>;

/** Null if this clone does not have the commit. A moved file counts with both of its paths. */
export function changedSince(commit: string, cwd = root): Changes | null {
  const names = ["--name-only", "--no-renames", "-z", "--end-of-options"];
  const changed = git(["diff", ...names, commit, "--"], cwd);
  if (changed === null) return null;
  const uncommitted = git(["diff", ...names, "HEAD", "--"], cwd) ?? "";
  const commits = git(["log", "--format=%x01", ...names, `${commit}..HEAD`, "--"], cwd) ?? "";
  const ages = new Map<string, number>();
  for (const [age, paths] of (uncommitted + commits).split("\x01").entries())
    for (const path of pathsIn(paths)) if (!ages.has(path)) ages.set(path, age);
  return new Map(pathsIn(changed).map((path) => [path, ages.get(path) ?? 0]));
}
