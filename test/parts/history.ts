// test: what CI remembers between runs. It is kept beside the software that deploy/ci/prepare.sh installs.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

export interface History {
  /** Rises by one with each run that passes. */
  readonly turn: number;
  /** By part: the commit on which it last passed. */
  readonly passedOn: Readonly<Record<string, string>>;
}

export function historyPath(): string {
  const { OTTLA_CI_CACHE, XDG_CACHE_HOME } = process.env;
  return join(
    OTTLA_CI_CACHE || join(XDG_CACHE_HOME || join(homedir(), ".cache"), "ottla-ci"),
    "history.json",
  );
}

/** Null if there is none, or if it is damaged: without it CI runs more, not less. */
export function readHistory(path: string): History | null {
  if (!existsSync(path)) return null;
  try {
    const { turn, passedOn } = JSON.parse(readFileSync(path, "utf8")) as History;
    const hasCommits = Object.values(passedOn).every((commit) => typeof commit === "string");
    return Number.isSafeInteger(turn) && turn >= 0 && hasCommits ? { turn, passedOn } : null;
  } catch {
    return null;
  }
}

export function writeHistory(path: string, history: History): void {
  mkdirSync(dirname(path), { recursive: true });
  const unfinished = `${path}.${process.pid}`;
  writeFileSync(unfinished, `${JSON.stringify(history, null, 2)}\n`);
  renameSync(unfinished, path);
}
