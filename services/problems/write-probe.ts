// shell: finds out whether a log directory takes writes, by creating, syncing and removing a small file. Free
// space does not show that: a disk may be out of inodes, over its quota, read-only or hung. It also covers a
// node that nobody writes to. It only reports; a directory goes offline when a write of its own fails.
import { DiskError } from "../../base/disk-error.ts";
import type { Env } from "../../base/ports/env.ts";
import { writeSyncedFile } from "../../cluster/log/durability/atomic-file.ts";
import type { NodeProblem } from "./node-problem.ts";

const probeEveryMs = 5_000;
/** A busy disk can take seconds for one fsync. */
const hungMs = 10_000;
const content = new Uint8Array(64);

const readOnlyRemedy =
  "Mount its file system read-write, or correct the folder's owner and mode. If the kernel has made it " +
  "read-only, repair the disk";

type ProbeEnv = Pick<Env, "clock" | "disk">;

export class WriteProbe {
  readonly #env: ProbeEnv;
  readonly #directory: string;
  #beganMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;
  #error: DiskError | null = null;

  constructor(env: ProbeEnv, directory: string) {
    this.#env = env;
    this.#directory = directory;
  }

  /** To be called every second. After a failure, every call tries again. */
  tick(): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (this.#isRunning || (this.#error === null && nowMs - this.#beganMs < probeEveryMs)) return;
    this.#beganMs = nowMs;
    void this.#run();
  }

  /** `syncStalledMs`: how long the directory's own syncs have been waiting. They may hang alone. */
  problem(syncStalledMs: number): NodeProblem | null {
    const directory = this.#directory;
    const probedMs = this.#isRunning ? this.#env.clock.monotonicMs() - this.#beganMs : 0;
    const waitedMs = Math.max(probedMs, syncStalledMs);
    if (waitedMs >= hungMs) return hungProblem(directory, waitedMs);
    if (this.#error === null) return null;
    const { code, message } = this.#error;
    if (code === "ENOSPC") return noRoomProblem(directory, message);
    const remedy = code === "EACCES" ? readOnlyRemedy : "Check that it is mounted, and read the kernel's log";
    const text = `log directory ${directory} cannot be written (${message}). ${remedy}`;
    return { kind: "disk-unwritable", directory, text };
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    const { disk } = this.#env;
    const path = `${this.#directory}/.probe`;
    try {
      await writeSyncedFile(disk, path, content);
      await disk.erase(path);
      this.#error = null;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#error = error;
    } finally {
      this.#isRunning = false;
    }
  }
}

function hungProblem(directory: string, waitedMs: number): NodeProblem {
  const seconds = Math.floor(waitedMs / 1_000);
  const text =
    `the disk of log directory ${directory} hangs: a write has not finished for ${seconds} s. Check the ` +
    "device or the network storage; restarting the node does not help";
  return { kind: "disk-hung", directory, text };
}

/** For a disk that refuses writes although more than its reserve is free. */
export function noRoomProblem(directory: string, detail: string): NodeProblem {
  const text =
    `log directory ${directory} refuses writes for lack of room, although its disk has free space. If it ` +
    "is out of inodes (see df -i) or over a quota, delete files or topics, or raise the limit";
  return { kind: "disk-no-room", directory, text, detail };
}
