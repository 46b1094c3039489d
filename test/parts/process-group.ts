// test: runs a command in its own process group, and ends the whole group with it.
import { spawn } from "node:child_process";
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
  const { env, signal, output = ["inherit", "inherit"], leavesDaemon = false } = options;
  if (signal.aborted) return false;
  const [program = "", ...args] = command;
  const child = spawn(program, args, {
    cwd: root,
    stdio: ["ignore", ...output],
    detached: true,
    env: { ...process.env, ...env },
  });
  const toGroup = (name: NodeJS.Signals): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, name);
    } catch {
      // The group has ended.
    }
  };
  let timer: NodeJS.Timeout | undefined;
  const end = (): void => {
    toGroup("SIGTERM");
    timer = setTimeout(() => toGroup("SIGKILL"), graceMs);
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
  if (signal.aborted || !leavesDaemon) toGroup("SIGKILL");
  return code === 0 && !signal.aborted;
}
