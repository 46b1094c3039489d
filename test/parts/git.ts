// test: what the plan of a run reads from git.
import { spawnSync } from "node:child_process";
import { root } from "../support/tidy/source-tree.ts";

/** Null if git fails, as it does outside a clone. */
function git(...args: readonly string[]): string | null {
  const { status, stdout } = spawnSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: 2 ** 28 });
  return status === 0 ? stdout.trim() : null;
}

/** A number that differs from commit to commit, also in a shallow clone. It is 0 outside a clone. */
export function commitNumber(): number {
  return Number.parseInt((git("rev-parse", "HEAD") ?? "0").slice(0, 6), 16);
}

/** Null if the files are not those of a commit. */
export function cleanCommit(): string | null {
  return git("status", "--porcelain") === "" ? git("rev-parse", "HEAD") : null;
}

/** Null if this clone does not have the commit. A moved file counts with both of its paths. */
export function changedSince(commit: string): string[] | null {
  const paths = git("diff", "--name-only", "--no-renames", "-z", "--end-of-options", commit, "--");
  return paths?.split("\0").filter((path) => path !== "") ?? null;
}
