// adapter: what the system knows about a process: from /proc on Linux, and from `ps` elsewhere.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

export interface ProcessInfo {
  readonly parentPid: number;
  /** Stopped by a signal such as SIGSTOP. */
  readonly isPaused: boolean;
  /** Its arguments, as one text. */
  readonly command: string;
}

/** Null if the process has ended. */
export function describeProcess(pid: number): ProcessInfo | null {
  try {
    const [state = "", parent, ...command] = process.platform === "linux" ? fromProc(pid) : fromPs(pid);
    if (state.startsWith("Z")) return null;
    return { parentPid: Number(parent), isPaused: state.startsWith("T"), command: command.join(" ") };
  } catch {
    return null;
  }
}

function fromProc(pid: number): string[] {
  const stateAndParent = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ", 2);
  return [...stateAndParent, ...readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")];
}

function fromPs(pid: number): string[] {
  const columns = ["-o", "stat=", "-o", "ppid=", "-o", "args="];
  return execFileSync("ps", ["-ww", ...columns, "-p", String(pid)], { encoding: "utf8", stdio: "pipe" })
    .trim()
    .split(/\s+/);
}
