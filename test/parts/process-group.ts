// test: runs a part in a process group, and ends the whole group with it.
import { spawn, spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/tidy/source-tree.ts";
import type { Need, Part } from "./parts.ts";
import { readResults, recordVariable, type TestResult } from "./record.ts";

export type Ended = "passed" | "failed" | "out of time";

export interface PartRun {
  readonly ended: Ended;
  readonly seconds: number;
  readonly results: readonly TestResult[];
}

/** The time between SIGTERM and SIGKILL. */
const graceMs = 15_000;

/** The exit code of a command that reached its own time limit. */
const outOfTimeCode = 75;

export interface RunOptions {
  /** The time limit of the part. */
  readonly secondsLeft: number;
  /** The file for the results of its tests. */
  readonly record: string;
  /** Stops the part. */
  readonly signal: AbortSignal;
}

export async function runCommand(command: readonly string[], options: RunOptions): Promise<PartRun> {
  const { secondsLeft, record, signal } = options;
  const began = performance.now();
  const [program = "", ...args] = command;
  const child = spawn(program, args, {
    cwd: root,
    stdio: ["ignore", "inherit", "inherit"],
    detached: true,
    env: { ...process.env, [recordVariable]: record },
  });
  const toGroup = (name: NodeJS.Signals): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, name);
    } catch {
      // The group has ended.
    }
  };
  // Ignore results after the time limit, when the tests' processes are being stopped.
  let finalResults: TestResult[] | null = null;
  const end = (): void => {
    finalResults ??= readResults(record);
    toGroup("SIGTERM");
    setTimeout(() => toGroup("SIGKILL"), graceMs).unref();
  };
  const timer = setTimeout(end, Math.min(secondsLeft * 1_000, 2 ** 31 - 1));
  signal.addEventListener("abort", end);
  const code = await new Promise<number | null>((resolve) => {
    child.once("error", () => resolve(null));
    child.once("close", resolve);
  });
  clearTimeout(timer);
  signal.removeEventListener("abort", end);
  // Kill what is left of the group.
  toGroup("SIGKILL");
  const isOutOfTime = finalResults !== null || code === outOfTimeCode;
  const ended = isOutOfTime ? "out of time" : code === 0 ? "passed" : "failed";
  const seconds = Math.round((performance.now() - began) / 1_000);
  return { ended, seconds, results: finalResults ?? readResults(record) };
}

export function commandOf(part: Part): readonly string[] {
  if (part.command !== undefined) return part.command;
  const files = (part.files ?? []).flatMap((glob) => globSync(glob, { cwd: root })).sort();
  return [process.execPath, join(root, "node_modules/vitest/vitest.mjs"), "run", ...files];
}

/**
 * Installs something that a part needs. Returns null, or the reason of a failure; then the tests that need
 * it are skipped.
 */
export function install(need: Need): string | null {
  const done = spawnSync("bash", [join(root, "deploy/ci/prepare.sh"), need, String(process.pid)], {
    cwd: root,
    encoding: "utf8",
    maxBuffer: 2 ** 28,
  });
  // The script prints environment variables for the tests as lines NAME=value.
  for (const line of done.stdout.split("\n")) {
    const [, name, value] = /^([A-Z][A-Z0-9_]*)=(.*)$/.exec(line) ?? [];
    if (name !== undefined) process.env[name] = value ?? "";
  }
  return done.status === 0 ? null : (done.stderr.trim().split("\n").at(-1) ?? "no reason was given");
}
