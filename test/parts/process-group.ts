// test: runs a command in its own process group, and ends the whole group with it.
import { spawn, spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { root } from "../support/tidy/source-tree.ts";

/** The time between SIGTERM and SIGKILL. */
const graceMs = 15_000;

export interface GroupOptions {
  /** Added to this process's environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** Ends the group. */
  readonly signal: AbortSignal;
  /** File descriptors for its stdout and stderr; by default those of this process. */
  readonly output?: readonly [stdout: number, stderr: number];
  /** Spares what the command leaves running, such as a daemon, unless it is aborted. */
  readonly leavesDaemon?: boolean;
}

/** True if the command exits with 0 before it is aborted. */
export async function runInGroup(command: readonly string[], options: GroupOptions): Promise<boolean> {
  const { env, signal, output = [1, 2], leavesDaemon = false } = options;
  if (signal.aborted) return false;
  const [program = "", ...args] = command;
  const child = spawn(program, args, {
    cwd: root,
    stdio: ["ignore", ...output],
    detached: true,
    env: { ...process.env, ...env },
  });
  let groups = child.pid === undefined ? [] : [child.pid];
  /** True if any of the groups still has a process. Signal 0 only checks that. */
  const toGroups = (name: NodeJS.Signals | 0): boolean =>
    groups.filter((group) => signalGroup(group, name)).length > 0;
  let timer: NodeJS.Timeout | undefined;
  let killAtMs = 0;
  const end = (): void => {
    groups = groups.flatMap(groupsBelow);
    toGroups("SIGTERM");
    killAtMs = performance.now() + graceMs;
    timer = setTimeout(() => toGroups("SIGKILL"), graceMs);
  };
  signal.addEventListener("abort", end);
  const code = await new Promise<number | null>((resolve) => {
    child.once("exit", resolve).once("error", (error) => {
      console.error(`${program} could not be started: ${error.message}`);
      resolve(null);
    });
  });
  clearTimeout(timer);
  signal.removeEventListener("abort", end);
  while (performance.now() < killAtMs && toGroups(0)) await sleep(100);
  if (signal.aborted || !leavesDaemon) toGroups("SIGKILL");
  return code === 0 && !signal.aborted;
}

/** False if the group has ended. */
function signalGroup(group: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, name);
  } catch {
    return false;
  }
}

/** The group that `leader` leads, and those that its descendants lead. */
function groupsBelow(leader: number): number[] {
  const listed = spawnSync("ps", ["-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid="], { encoding: "utf8" });
  const rows = (listed.stdout ?? "").split("\n").map((line) => line.trim().split(/\s+/).map(Number));
  const family = new Set([leader]);
  for (const member of family) for (const [pid, parent] of rows) if (parent === member) family.add(pid!);
  return [...family].filter((pid) => pid === leader || rows.some(([, , group]) => group === pid));
}
