// test: what CI remembers between runs. It is kept beside the software that deploy/ci/prepare.sh installs.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

export interface History {
  /** Rises by one when all parts of a set have had their turn. */
  readonly turn: number;
  /** The parts of the current set that have had it. */
  readonly hadTurn: readonly string[];
  /** True if the last run had no time for any part of the set. */
  readonly isOverdue: boolean;
  /** The parts that have not passed since they failed. */
  readonly failed: readonly string[];
  /** By part: the commit on which it last passed, or else the base of the first run. */
  readonly passedOn: Readonly<Record<string, string>>;
}

export function newHistory(turn: number): History {
  return { turn, hadTurn: [], isOverdue: false, failed: [], passedOn: {} };
}

export function historyPath(): string {
  const { OTTLA_CI_CACHE, XDG_CACHE_HOME } = process.env;
  return join(
    OTTLA_CI_CACHE || join(XDG_CACHE_HOME || join(homedir(), ".cache"), "ottla-ci"),
    "history.json",
  );
}

/** Null if there is none, or if it is damaged. */
export function readHistory(path: string): History | null {
  if (!existsSync(path)) return null;
  try {
    const history: History = { ...newHistory(-1), ...JSON.parse(readFileSync(path, "utf8")) };
    const { turn, hadTurn, failed, passedOn } = history;
    const hasTexts = [hadTurn, failed, Object.values(passedOn)].every((list) =>
      list.every((one) => typeof one === "string"),
    );
    return Number.isSafeInteger(turn) && turn >= 0 && hasTexts ? history : null;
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
