// test: runs a command in its own process group, and ends the whole group with it.
import { spawn, spawnSync } from "node:child_process";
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
  const toGroups = (name: NodeJS.Signals): void => {
    for (const group of groups) {
      try {
        process.kill(-group, name);
      } catch {
        // The group has ended.
      }
    }
  };
  let timer: NodeJS.Timeout | undefined;
  const end = (): void => {
    groups = groups.flatMap(groupsBelow);
    toGroups("SIGTERM");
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
  if (signal.aborted || !leavesDaemon) toGroups("SIGKILL");
  return code === 0 && !signal.aborted;
}

/** The group that `leader` leads, and those that its descendants lead. */
function groupsBelow(leader: number): number[] {
  const listed = spawnSync("ps", ["-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid="], { encoding: "utf8" });
  const rows = (listed.stdout ?? "").split("\n").map((line) => line.trim().split(/\s+/).map(Number));
  const family = new Set([leader]);
  for (const member of family) for (const [pid, parent] of rows) if (parent === member) family.add(pid!);
  return [...family].filter((pid) => pid === leader || rows.some(([, , group]) => group === pid));
}
