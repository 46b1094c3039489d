// shell: finds the log directories that cannot commit writes although they have not failed: their syncs hang,
// or they are full. The broker reports them in its heartbeats, and the controller moves its leaderships.
//
// A directory is stalled once that has lasted as long as a follower may lag. It is strained from well
// before until shortly after, and then takes over no leaderships. So nothing moves between disks that suffer
// from the same cause, although their brokers do not notice its beginning and end at the same moment.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { LogDirectories } from "./log-directories.ts";

/** With less room, a batch of the default maximum size is refused. */
const roomBytesMin = 1024 * 1024;
const checksPerGracePeriod = 5;
/** A directory stays strained for this many checks after the one that last found a reason. */
const strainedChecks = 2;
const checkMsMin = 100;
const checkMsMax = 1_000;

interface DiskTroubleOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly directories: Pick<LogDirectories, "all" | "data">;
  /** replica.lag.time.max.ms. */
  readonly graceMs: number;
}

export class DiskTrouble {
  stalledIds: Uuid[] = [];
  strainedIds: Uuid[] = [];
  readonly #options: DiskTroubleOptions;
  readonly #fullSinceMs = new Map<LogDirectory, number>();
  readonly #lastStrainedCheck = new Map<LogDirectory, number>();
  #checks = 0;
  /** What was last logged about each directory. */
  readonly #problems = new Map<LogDirectory, string>();
  #timer: Timer;

  constructor(options: DiskTroubleOptions) {
    this.#options = options;
    this.#timer = this.#schedule();
  }

  stop(): void {
    this.#timer.cancel();
  }

  #schedule(): Timer {
    const { clock, graceMs } = this.#options;
    const delayMs = Math.max(checkMsMin, Math.min(checkMsMax, graceMs / checksPerGracePeriod));
    return clock.after(delayMs, () => {
      this.#timer = this.#schedule();
      this.#check();
    });
  }

  #check(): void {
    const { directories, graceMs } = this.#options;
    const stalled = new Set<LogDirectory>();
    this.#checks += 1;
    for (const directory of directories.all) {
      const { path, failure, syncStalledMs, backlog } = directory;
      const fullMs = failure === null ? this.#fullForMs(directory) : null;
      const isHung = failure === null && syncStalledMs >= graceMs;
      const isFull = fullMs !== null && fullMs >= graceMs;
      // Only a leader is asked to append, so a former one would otherwise forget that the batch does not fit.
      const refusedBytes = failure === null ? directory.lastRefusal?.bytes : undefined;
      const isTight = refusedBytes !== undefined && !directory.room.has(refusedBytes, false);
      if (fullMs !== null || isTight || (failure === null && syncStalledMs >= graceMs / 2))
        this.#lastStrainedCheck.set(directory, this.#checks);
      if (isHung || isFull) stalled.add(directory);
      // A full backlog stops the producers of all directories.
      if (isHung && backlog.isClosed) for (const other of directories.data) stalled.add(other);
      const full = isFull ? `log directory ${path} has no room for producers` : null;
      this.#note(directory, isHung ? `fsync in log directory ${path} does not return` : full);
    }
    this.stalledIds = [...stalled].map(({ identity }) => identity.directoryId);
    const strained = [...this.#lastStrainedCheck].filter(
      ([, check]) => this.#checks - check <= strainedChecks,
    );
    this.strainedIds = strained.map(([{ identity }]) => identity.directoryId);
  }

  /** Null if it has room. */
  #fullForMs(directory: LogDirectory): number | null {
    const { clock, graceMs } = this.#options;
    const nowMs = clock.monotonicMs();
    // Without inodes, or beyond a quota, writes are refused although space is free.
    const refusedMs = directory.lastRefusal?.atMs ?? Number.NEGATIVE_INFINITY;
    if (nowMs - refusedMs > graceMs / 2 && directory.room.has(roomBytesMin, false)) {
      this.#fullSinceMs.delete(directory);
      return null;
    }
    const sinceMs = this.#fullSinceMs.get(directory) ?? nowMs;
    this.#fullSinceMs.set(directory, sinceMs);
    return nowMs - sinceMs;
  }

  #note(directory: LogDirectory, problem: string | null): void {
    if (problem === (this.#problems.get(directory) ?? null)) return;
    const { log } = this.#options;
    const fields = { directory: directory.path };
    if (problem === null) {
      this.#problems.delete(directory);
      if (directory.failure === null) log.info(fields, "the log directory can commit writes again");
      return;
    }
    this.#problems.set(directory, problem);
    log.error(fields, `${problem}; other in-sync replicas take over its partitions where they can`);
  }
}
