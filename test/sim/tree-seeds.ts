// test: seeds from the hash of the committed tree: each commit runs new ones, and all who test the same
// commit run the same. So a failure is repeated until it is fixed.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Aim } from "./subjects.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** New seeds each time, if there are uncommitted changes or there is no git. */
export function treeSeeds(count: number, aim: Aim | null = null): string[] {
  const changes = git("status", "--porcelain");
  const tree = git("rev-parse", "HEAD^{tree}");
  const isAsCommitted = changes === "" && tree !== null;
  const name = isAsCommitted ? tree.slice(0, 12) : freshName();
  return freshSeeds(count, aim === null ? name : `${aim}-${name}`);
}

function git(...args: readonly string[]): string | null {
  const { status, stdout } = spawnSync("git", args, { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

/** The seeds PREFIX-0, PREFIX-1, ...; without `prefix` they are new each time. */
export function freshSeeds(count: number, prefix?: string): string[] {
  const base = prefix ?? freshName();
  return Array.from({ length: count }, (_, index) => `${base}-${index}`);
}

/** A prefix that no earlier run had. */
export function freshName(): string {
  return `${Date.now().toString(36)}${Math.floor(Math.random() * 1_296).toString(36)}`;
}
