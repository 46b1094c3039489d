// adapter: the machine and the process: its boot id, its end, and what this thread spends time on.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import type { Host } from "../ports/env.ts";
import { monotonicMs } from "../timers.ts";

/** Sysexits: internal software error. */
export const haltExitCode = 70;

let known: string | null = null;

/** Changes each time the machine starts. In a container it is that of the host, which has the page cache. */
export function bootId(): string {
  known ??= readBootId();
  return known;
}

export function realHost(beforeExit: (reason: string) => void): Host {
  return {
    get bootId() {
      return bootId();
    },
    halt: (reason) => {
      try {
        beforeExit(reason);
      } finally {
        process.exit(haltExitCode);
      }
    },
    during,
    usage,
    busyMs: () => performance.eventLoopUtilization().active,
  };
}

/** Linux counts disk I/O in blocks of 512 bytes. Other systems count operations, which yields too little. */
function usage(): { cpuMs: number; diskBytes: number } {
  const { user, system } = process.threadCpuUsage();
  const { fsRead, fsWrite } = process.resourceUsage();
  return { cpuMs: (user + system) / 1_000, diskBytes: 512 * (fsRead + fsWrite) };
}

function readBootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    // Not Linux.
  }
  if (process.platform === "darwin") {
    try {
      const output = execFileSync("/usr/sbin/sysctl", ["-n", "kern.bootsessionuuid"], { encoding: "utf8" });
      if (output.trim() !== "") return output.trim();
    } catch {
      // An old macOS.
    }
  }
  // A changed system clock looks like another boot, which errs on the safe side.
  return `up-since-${Math.round((Date.now() / 1000 - uptime()) / 60)}`;
}

/**
 * File-system calls and named work on this thread since the last `takeThreadWork`. Reading the clock twice
 * costs 0.1 us a call; writing 64 KiB takes 5 us.
 */
export interface ThreadWork {
  /** The total for all file-system calls. */
  callsMs: number;
  calls: number;
  longestCallMs: number;
  call: string;
  path: string;
  /** The longest named work, with its description in `about`. */
  longestWorkMs: number;
  work: string;
  about: string;
}

const nothing: ThreadWork = {
  callsMs: 0,
  calls: 0,
  longestCallMs: 0,
  call: "",
  path: "",
  longestWorkMs: 0,
  work: "",
  about: "",
};

let current = { ...nothing };

export function noteCall(call: string, path: string, sinceMs: number): void {
  const ms = monotonicMs() - sinceMs;
  current.callsMs += ms;
  current.calls++;
  if (ms <= current.longestCallMs) return;
  current.longestCallMs = ms;
  current.call = call;
  current.path = path;
}

export function during<T>(work: string, about: string, run: () => T): T {
  const sinceMs = monotonicMs();
  try {
    return run();
  } finally {
    const ms = monotonicMs() - sinceMs;
    if (ms > current.longestWorkMs) {
      current.longestWorkMs = ms;
      current.work = work;
      current.about = about;
    }
  }
}

export function takeThreadWork(): ThreadWork {
  const taken = current;
  current = { ...nothing };
  return taken;
}
