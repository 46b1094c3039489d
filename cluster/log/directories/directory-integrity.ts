// shell: whether a log directory is as the node's last process left it. Where it may not be, the controller
// has to take its replicas out of the ISR. The file .clean-shutdown has three lines and a checksum:
//
//      clean | open       everything is on stable storage; or a process uses the directory, or crashed.
//                         It is "open-os" if acknowledged writes may be in the page cache alone
//      BOOT               of the machine: after a crash, unsynced writes are lost if it has changed
//      EPOCH ID...        the history: the last registration that used the directory, by its broker epoch
//                         and incarnation id, and the ids of the processes that have started since
//
// If the broker's last registration is not in the history, the directory is a copy from before it. Earlier
// releases read two lines and write two, which rightly makes the history unknown.
//
// Invariants: the "open" and the BOOT of an earlier process are replaced only once the controller knows, so a
// process that crashes before that reports the same again. A process is in the history before it registers.
import { DiskError, isDiskFull } from "../../../base/disk-error.ts";
import type { Host } from "../../../base/ports/env.ts";
import { type Uuid, zeroUuid } from "../../../base/uuid.ts";
import { readWholeFile, replaceFile } from "../durability/atomic-file.ts";
import { damagedSuffix, setAsideSuffix } from "../file-names.ts";
import type { LogEnv } from "../log-folder.ts";
import { type OffsetCheckpoints, verifiedText, withChecksum } from "./offset-checkpoints.ts";
import type { FoundFolders } from "./partition-folders.ts";
import type { SetAside } from "./set-aside.ts";

const shutdownFile = ".clean-shutdown";
/** Folder names up to this length are never shortened, on any file system. */
const wholeNameLengthMax = 100;
/** After this many starts without a registration, the history becomes unknown. */
const incarnationsMax = 100;

export interface DirectoryHistory {
  readonly brokerEpoch: number;
  readonly incarnationIds: readonly Uuid[];
}

interface Mark {
  readonly state: string;
  readonly bootId: string;
  readonly history: DirectoryHistory | null;
}

interface IntegrityOptions {
  readonly env: LogEnv & { host: Host };
  readonly path: string;
  readonly folders: FoundFolders;
  readonly offsets: OffsetCheckpoints;
  readonly aside: SetAside;
  readonly usesOsPolicy: boolean;
  onFailed(error: DiskError): void;
}

/** Null if the file is missing. */
export function readShutdownMark(
  { disk, codecs }: Pick<LogEnv, "disk" | "codecs">,
  path: string,
): Mark | null {
  const bytes = readWholeFile(disk, `${path}/${shutdownFile}`);
  if (bytes === null) return null;
  const [state = "", bootId = ""] = Buffer.from(bytes).toString("utf8").split("\n");
  const line = verifiedText(bytes, (part) => codecs.crc32c(part))?.split("\n")[2];
  if (!line) return { state, bootId, history: null };
  const [epoch, ...incarnationIds] = line.split(" ");
  return { state, bootId, history: { brokerEpoch: Number(epoch), incarnationIds } };
}

export class DirectoryIntegrity {
  /** The last process stopped cleanly. */
  readonly wasClean: boolean;
  /** The machine has not restarted since the last process: its writes are at least in the page cache. */
  readonly isSameBoot: boolean;
  /**
   * Acknowledged writes may have been in the page cache alone: the last process crashed with the flush policy
   * `os`, which earlier releases did not record, or its sync journal is damaged.
   */
  reliedOnCache: boolean;
  hasDamagedJournal = false;
  readonly #options: IntegrityOptions;
  /** Files vanished after a crash, so the recovery points cannot show whether records did too. */
  readonly #hasLostFiles: boolean;
  #mark: Mark;
  /** Folders named *-damaged: logs that an earlier release set aside, and had yet to report. */
  #unreported: string[];
  #isReported = false;

  constructor(options: IntegrityOptions) {
    this.#options = options;
    const { env, path, folders, offsets } = options;
    this.#unreported = [...folders.damaged];
    for (const name of this.unreportedNames ?? [])
      if (!env.disk.exists(`${path}/${name}`)) offsets.forget(name);
    const mark = readShutdownMark(env, path);
    this.#mark = mark ?? { state: "open", bootId: "", history: null };
    this.wasClean = mark?.state === "clean";
    this.reliedOnCache = mark?.state === "open-os";
    this.isSameBoot = mark?.bootId === env.host.bootId;
    // An earlier release wrote no checkpoint while there was nothing to store. Zero is the metadata log's id.
    const hadCheckpoint =
      mark === null ? folders.logs.some(({ topicId }) => topicId !== zeroUuid) : mark.history !== null;
    this.#hasLostFiles = !this.wasClean && offsets.lacksRecoveryPoints && hadCheckpoint;
  }

  /** Null if it is unknown. */
  get history(): DirectoryHistory | null {
    return this.#mark.history;
  }

  get hasUnreportedDamage(): boolean {
    return this.#unreported.length > 0;
  }

  /** The logs of the folders named *-damaged; null if a name cannot be determined. */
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

  /**
   * Removes the clean-shutdown mark, because from now on this process can crash. `incarnationId` is null
   * unless this process will register with the directory.
   */
  async begin(incarnationId: Uuid | null, hasDamagedJournal: boolean): Promise<void> {
    this.hasDamagedJournal = hasDamagedJournal;
    this.reliedOnCache ||= hasDamagedJournal;
    const { env, path } = this.#options;
    const before = this.#mark;
    // No registration matches an empty list.
    let history = this.#hasLostFiles
      ? { brokerEpoch: before.history?.brokerEpoch ?? 0, incarnationIds: [] }
      : before.history;
    if (history !== null && incarnationId !== null) {
      const incarnationIds = [...history.incarnationIds, incarnationId];
      history = incarnationIds.length > incarnationsMax ? null : { ...history, incarnationIds };
    }
    const state = this.reliedOnCache ? "open-os" : this.#openState;
    if (state === before.state && history === before.history) return;
    this.#mark = { state, bootId: this.wasClean ? env.host.bootId : before.bootId, history };
    try {
      await this.#write();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      // Without a mark nothing is assumed about the last process.
      if (env.disk.exists(`${path}/${shutdownFile}`)) env.disk.remove(`${path}/${shutdownFile}`);
      await env.disk.syncDirectory(path);
    }
  }

  /**
   * The controller has removed the replicas that may be damaged from the ISR. `registration` is null if this
   * process has no replicas here.
   */
  async noteReported(registration: DirectoryHistory | null): Promise<void> {
    const { env, aside, onFailed } = this.#options;
    this.#isReported = true;
    const folders = this.#unreported;
    this.#unreported = [];
    this.#mark = {
      state: this.#openState,
      bootId: env.host.bootId,
      history: registration ?? this.#mark.history,
    };
    try {
      for (const path of folders) {
        const renamed = path.slice(0, -damagedSuffix.length) + setAsideSuffix;
        env.disk.rename(path, renamed);
        aside.add(renamed);
      }
      await this.#write();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // The old mark stays, which is safe: the next process reports again. This runs in a separate turn,
      // because an error here would be an unhandled rejection and end the process.
      if (!isDiskFull(error)) env.clock.endOfTurn(() => onFailed(error));
    }
  }

  /** For a clean shutdown. Does nothing while the controller does not know what this directory has lost. */
  async markClean(): Promise<void> {
    if (!this.#isReported && !this.wasClean) return;
    this.#mark = { ...this.#mark, state: "clean" };
    await this.#write();
  }

  get #openState(): string {
    return this.#options.usesOsPolicy ? "open-os" : "open";
  }

  #write(): Promise<void> {
    const { env, path } = this.#options;
    const { state, bootId, history } = this.#mark;
    const line = history === null ? "" : [history.brokerEpoch, ...history.incarnationIds].join(" ");
    const bytes = withChecksum(`${state}\n${bootId}\n${line}\n`, (part) => env.codecs.crc32c(part));
    return replaceFile(env.disk, path, shutdownFile, bytes);
  }
}
