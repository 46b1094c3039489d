// shell: watches whether a node's log directories have room and take writes, and reports what they refuse: in
// the log, in metrics, and as problems of the node.
//
// The reserve only keeps the node's own writers from filling a disk. Another program can still take the last
// byte, and a node that cannot write a vote or metadata cannot delete anything either. So each directory
// holds two ballast files, which are deleted to make room: one as soon as the disk runs out, the other only
// for a start, since whatever filled the disk may have taken the space of the first.
import { DiskError } from "../../base/disk-error.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import { freeBytes } from "../../cluster/log/directories/directory-health.ts";
import { bytesLeftFree } from "../../cluster/log/directories/disk-reserve.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { NodeProblem } from "../problems/node-problem.ts";
import { noRoomProblem, WriteProbe } from "../problems/write-probe.ts";

const MiB = 1024 * 1024;
const checkEveryMs = 1_000;
/** How long a refused write counts. Writers retry much more often. */
const refusingMs = 3_000;
/** With less free space, a ballast file is deleted. */
const exhaustedBytes = MiB;
/** A ballast file is written if it leaves the reserve free with a margin, or this much. */
const plentyBytes = 256 * MiB;

interface Ballast {
  readonly name: string;
  /** With the default reserve or a larger one. */
  readonly bytes: number;
}

/** Large enough for groups to commit again. */
const runningBallast: Ballast = { name: ".ballast", bytes: 8 * MiB };
const startBallast: Ballast = { name: ".ballast-start", bytes: 2 * MiB };
const defaultReserveBytes = 16 * MiB;

/** By the number in the metric. */
const consequences = [
  "nothing is refused",
  "producers are refused, while consumer groups and open transactions continue",
  "producers are refused, and consumer groups can neither join nor commit",
] as const;

type Level = 0 | 1 | 2;

interface DirectoryState {
  readonly freeBytes: number;
  readonly level: Level;
  /** When `level` last changed. */
  readonly sinceMs: number;
  readonly probe: WriteProbe;
  readonly problem: NodeProblem | null;
}

type DirectoryWrites = Pick<LogDirectory, "lastRefusal" | "syncStalledMs">;

interface DiskSpaceOptions {
  readonly env: Pick<Env, "clock" | "disk" | "log" | "metrics" | "random">;
  readonly paths: readonly string[];
  /** ottla.log.dir.reserve.bytes */
  readonly reserveBytes: number;
}

export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  readonly #states = new Map<string, DirectoryState>();
  /** Ballast files that this process has seen at their full size. A crash can leave one short. */
  readonly #complete = new Set<string>();
  #timer: Timer | null = null;
  #writing: Promise<void> | null = null;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
  }

  /** To be called when the directories are locked, before they are opened. */
  makeRoomToStart(): void {
    for (const path of this.#options.paths) {
      this.#deleteIfExhausted(path, runningBallast);
      this.#deleteIfExhausted(path, startBallast);
    }
  }

  /** To be called once the directories belong to this node. `working`: undefined for a failed one. */
  start(working: (path: string) => DirectoryWrites | undefined): void {
    const { metrics, clock } = this.#options.env;
    const each = (key: "freeBytes" | "level") => (): Observation[] =>
      [...this.#states].map(([directory, state]) => ({ labels: { directory }, value: state[key] }));
    const labels = ["directory"];
    metrics.observed("ottla_log_dir_free_bytes", "Free space of a log directory", labels, each("freeBytes"));
    const help = "0 if the disk has room, 1 if producers are refused, 2 if consumer groups are refused too";
    metrics.observed("ottla_log_dir_full", help, labels, each("level"));
    const totalHelp = "Size of the disk of a log directory";
    metrics.observed("ottla_log_dir_total_bytes", totalHelp, labels, () => this.#diskSizes());
    metrics.observed("ottla_log_dir_offline", "1 if a log directory has failed or is missing", labels, () =>
      this.#options.paths.map((directory) => ({ labels: { directory }, value: working(directory) ? 0 : 1 })),
    );
    const check = (): void => {
      for (const path of this.#options.paths) {
        const directory = working(path);
        if (directory === undefined) this.#states.delete(path);
        else this.#check(path, directory);
      }
      this.#writing ??= this.#writeBallast().finally(() => {
        this.#writing = null;
      });
      this.#timer = clock.after(checkEveryMs, check);
    };
    check();
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    await this.#writing;
  }

  /** At most one for each directory. */
  problems(): NodeProblem[] {
    return [...this.#states.values()].flatMap(({ problem }) => problem ?? []);
  }

  *#diskSizes(): Generator<Observation> {
    for (const directory of this.#states.keys()) {
      try {
        yield { labels: { directory }, value: this.#options.env.disk.totalBytes(directory) };
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
      }
    }
  }

  #check(path: string, { lastRefusal: refusal, syncStalledMs }: DirectoryWrites): void {
    const { env } = this.#options;
    this.#deleteIfExhausted(path, runningBallast);
    const free = freeBytes(env.disk, path);
    const level = this.#levelOf(free);
    const nowMs = env.clock.monotonicMs();
    const before = this.#states.get(path);
    const sinceMs = before?.level === level ? before.sinceMs : nowMs;
    const probe = before?.probe ?? new WriteProbe(env, path);
    probe.tick();
    // An earlier refusal is explained by the disk having been full.
    const isRefusing = refusal !== null && refusal.atMs > Math.max(sinceMs, nowMs - refusingMs);
    const problem =
      level > 0
        ? this.#fullProblem(path, free, level)
        : (probe.problem(syncStalledMs) ?? (isRefusing ? noRoomProblem(path, refusal.what) : null));
    this.#states.set(path, { freeBytes: free, level, sinceMs, probe, problem });
    if (level === (before?.level ?? 0) && problem?.kind === before?.problem?.kind) return;
    if (problem !== null) env.log.error({ directory: path, error: problem.detail }, problem.text);
    else if (before?.level === 0) env.log.info({ directory: path }, "the disk takes writes again");
    else env.log.info({ directory: path, freeBytes: free }, "the disk has room again");
  }

  #levelOf(free: number): Level {
    const { reserveBytes } = this.#options;
    if (free <= bytesLeftFree(reserveBytes, "groups")) return 2;
    // Producers stop short of the reserve, by up to one batch.
    return free < reserveBytes + Math.min(MiB, reserveBytes) ? 1 : 0;
  }

  #fullProblem(directory: string, free: number, level: Level): NodeProblem {
    const text =
      `the disk of log directory ${directory} is full (${free} bytes free, ottla.log.dir.reserve.bytes=` +
      `${this.#options.reserveBytes}): ${consequences[level]}. Enlarge the disk, delete topics or records, ` +
      "move replicas away, or lower the retention: ottla config set --topic NAME retention.ms=MS";
    return { kind: "disk-full", directory, text };
  }

  #deleteIfExhausted(path: string, { name }: Ballast): void {
    const { disk, log } = this.#options.env;
    const file = `${path}/${name}`;
    if (freeBytes(disk, path) >= exhaustedBytes || !disk.exists(file)) return;
    try {
      disk.remove(file);
      log.warn({ file }, "the disk has no space left: deleted a ballast file to make room for metadata");
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      log.debug({ error: error.message }, "could not delete a ballast file");
    }
  }

  async #writeBallast(): Promise<void> {
    for (const path of [...this.#states.keys()])
      for (const ballast of [startBallast, runningBallast]) await this.#writeIfMissing(path, ballast);
  }

  async #writeIfMissing(path: string, ballast: Ballast): Promise<void> {
    const { env, reserveBytes } = this.#options;
    const { disk, log, random } = env;
    const bytes = Math.floor(ballast.bytes * Math.min(1, reserveBytes / defaultReserveBytes));
    const name = `${path}/${ballast.name}`;
    if (bytes === 0 || (this.#complete.has(name) && disk.exists(name))) return;
    if (freeBytes(disk, path) < Math.min(reserveBytes, plentyBytes) + 2 * (bytes + exhaustedBytes)) return;
    try {
      const file = disk.open(name, { create: true });
      try {
        // Random, so that it also takes space on a file system that compresses.
        if (file.size() < bytes) await file.writeInBackground([random.bytes(bytes)], 0);
        this.#complete.add(name);
      } catch (error) {
        disk.remove(name);
        throw error;
      } finally {
        file.close();
      }
    } catch (error) {
      // It is left to the log writes to detect a failed disk.
      if (!(error instanceof DiskError)) throw error;
      log.debug({ error: error.message }, "could not write a ballast file");
    }
  }
}
