// shell: whether the replicas in a log directory are intact after a restart. Where they may not be, the
// controller has to take them out of the ISR, and the directory remembers that on disk until the controller
// knows:
//
// - A damaged log is set aside: its folder is renamed to *-damaged, and to *-aside once the controller knows.
//   The folder is kept for inspection, and the replica is copied again.
// - The file .clean-shutdown says how the last process left the directory, and in which boot of the machine:
//
//      clean  BOOT    everything is on stable storage, as the checkpoints say
//      open   BOOT    a process uses the directory, or crashed: unsynced writes are lost if BOOT has changed
//
// Invariants: an "open" mark of an earlier process is replaced only once the controller knows. A process that
// crashes before that leaves the mark, and the next process reports the same again.
import { DiskError, isDiskFull } from "../../base/disk-error.ts";
import type { Host } from "../../base/ports/env.ts";
import type { Random } from "../../base/ports/random.ts";
import { readWholeFile, replaceFile } from "./atomic-file.ts";
import { renameAway } from "./file-deletion.ts";
import { baseOffsetsOf, damagedSuffix, folderName, setAsideSuffix } from "./file-names.ts";
import type { LogEnv } from "./log-folder.ts";
import type { OffsetCheckpoints } from "./offset-checkpoints.ts";
import type { FoundFolders } from "./partition-folders.ts";
import type { LogDamagedError } from "./recovery.ts";

const shutdownFile = ".clean-shutdown";
/**
 * A marker file in the folder of a log where a read found damage. If a power cut removes it, another read
 * will find the damage again.
 */
const damagedFile = "damaged";
/** Folder names up to this length are never shortened, on any file system. */
const wholeNameLengthMax = 100;

interface IntegrityOptions {
  readonly env: LogEnv & { random: Random; host: Host };
  readonly path: string;
  readonly folders: FoundFolders;
  readonly offsets: OffsetCheckpoints;
  onFailed(error: DiskError): void;
}

export class DirectoryIntegrity {
  /** The last process stopped cleanly. */
  readonly wasClean: boolean;
  /** The machine has not restarted since the last process: its writes are at least in the page cache. */
  readonly isSameBoot: boolean;
  readonly #options: IntegrityOptions;
  /** Folders of damaged logs that the controller does not know about. */
  #unreported: string[];
  #isReported = false;

  constructor(options: IntegrityOptions) {
    this.#options = options;
    this.#unreported = [...options.folders.damaged];
    const { env, path } = options;
    const bytes = readWholeFile(env.disk, `${path}/${shutdownFile}`);
    const [state, bootId] = (bytes === null ? "" : Buffer.from(bytes).toString("utf8")).split("\n");
    // The last process may have ended between setting a log aside and writing the checkpoints.
    for (const name of this.unreportedNames ?? [])
      if (!env.disk.exists(`${path}/${name}`)) options.offsets.forget(name);
    this.wasClean = state === "clean";
    this.isSameBoot = bootId === env.host.bootId;
  }

  get hasUnreportedDamage(): boolean {
    return this.#unreported.length > 0;
  }

  /**
   * The names of the damaged logs that the controller does not know about; null if a name cannot be
   * determined.
   */
  get unreportedNames(): string[] | null {
    const names = this.#unreported.map((path) => {
      const folder = path.slice(path.lastIndexOf("/") + 1, -damagedSuffix.length);
      // A long name may have been shortened to make room for the suffix.
      return folder.length > wholeNameLengthMax ? undefined : /^(.+-\d+)\.[\w-]{22}$/.exec(folder)?.[1];
    });
    return names.every((name) => name !== undefined) ? names : null;
  }

  /** True if the controller knows about everything that this directory has lost. */
  get isReported(): boolean {
    return this.#isReported;
  }

  /** Removes the clean-shutdown mark, because from now on this process can crash. */
  async begin(): Promise<void> {
    if (!this.wasClean) return;
    try {
      await this.#writeMark("open");
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      // Without a mark nothing is assumed about the last process.
      const { env, path } = this.#options;
      env.disk.remove(`${path}/${shutdownFile}`);
      await env.disk.syncDirectory(path);
    }
  }

  /** The controller has removed the replicas that may be damaged from the ISR. */
  async noteReported(): Promise<void> {
    const { env, onFailed } = this.#options;
    this.#isReported = true;
    const folders = this.#unreported;
    this.#unreported = [];
    try {
      for (const path of folders)
        env.disk.rename(path, path.slice(0, -damagedSuffix.length) + setAsideSuffix);
      await this.#writeMark("open");
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // The old mark stays, which is safe: the next process reports again. This runs in a separate turn,
      // because an error here would be an unhandled rejection and end the process.
      if (!isDiskFull(error)) env.clock.endOfTurn(() => onFailed(error));
    }
  }

  /** For a clean shutdown. Does nothing while the controller does not know what this directory has lost. */
  async markClean(): Promise<void> {
    if (this.#isReported || this.wasClean) await this.#writeMark("clean");
  }

  #writeMark(state: "open" | "clean"): Promise<void> {
    const { env, path } = this.#options;
    return replaceFile(env.disk, path, shutdownFile, Buffer.from(`${state}\n${env.host.bootId}`));
  }

  // ---- Damaged logs ----

  logDamage(name: string, { offset, file, position, what, message }: LogDamagedError): void {
    const { metrics, log } = this.#options.env;
    metrics.counter("ottla_log_damaged_total", "Logs found damaged at recovery").add(1);
    log.error({ log: name, file, position, offset, what }, message);
  }

  /** A read found damage in this log. The next process sets it aside. */
  markDamaged(folder: string): void {
    this.#orFail(() => this.#options.env.disk.open(`${folder}/${damagedFile}`, { create: true }).close());
  }

  /** Sets a log aside; another one can be created in its place. */
  setAside(name: string): void {
    const { env, path, offsets } = this.#options;
    offsets.forget(name);
    this.#orFail(() => {
      const keptAs = renameAway(env, `${path}/${name}`, damagedSuffix);
      this.#unreported.push(keptAs);
      env.log.error(
        { log: name, keptAs },
        "set a damaged log aside; its replica will be copied again, and the folder renamed to *-aside",
      );
    });
  }

  /** Sets aside a log that the metadata expects in another directory. */
  keepMisplaced(name: string): void {
    const { env, path } = this.#options;
    this.#orFail(() => {
      if (!env.disk.exists(`${path}/${name}`)) return;
      const keptAs = renameAway(env, `${path}/${name}`, setAsideSuffix);
      env.log.warn({ log: name, keptAs }, "set a log aside: its replica belongs in another log directory");
    });
  }

  /** Sets a log aside if a read of an earlier process found damage in it. Returns whether it did. */
  setAsideIfMarked(name: string): boolean {
    const { env, path } = this.#options;
    const isMarked = env.disk.exists(`${path}/${name}/${damagedFile}`);
    if (isMarked) this.setAside(name);
    return isMarked;
  }

  /**
   * Sets aside logs that have records but have lost their topic id, because a new log in their place would be
   * mistaken for the old one. Skips `exceptTopic`, since the metadata log is not a replica.
   *
   * A folder without records may be that of a recreated topic, whose creation a crash interrupted. If the
   * checkpoint names a topic id, the metadata shows later whether that topic's log is missing.
   */
  setAsideWithoutTopicId(exceptTopic: string): void {
    const { folders, offsets } = this.#options;
    const identified = new Set([...offsets.withRecords()].map(folderName));
    for (const name of folders.withoutTopicId) {
      if (name.startsWith(`${exceptTopic}-`) || offsets.get("recovery", name) === 0) continue;
      if (!identified.has(name) || this.#hasSegments(name)) this.setAside(name);
    }
  }

  #hasSegments(name: string): boolean {
    const { env, path } = this.#options;
    return baseOffsetsOf(env.disk.list(`${path}/${name}`)).length > 0;
  }

  #orFail(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#options.onFailed(error);
    }
  }
}
