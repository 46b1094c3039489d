// shell: one folder of log.dirs: its lock and identity, its logs, sync rounds and checkpoints. After the
// first failed write or fsync the directory goes offline: no log in it is served, and nothing is
// acknowledged.
import { DiskError, isDiskFull } from "../../../base/disk-error.ts";
import { limits } from "../../../base/limits.ts";
import { MemoryBudget } from "../../../base/memory-budget.ts";
import { messageOf } from "../../../base/message-of.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { DiskFile, DiskLock } from "../../../base/ports/disk.ts";
import type { Host } from "../../../base/ports/env.ts";
import type { Random } from "../../../base/ports/random.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { AppendCache } from "../append-cache.ts";
import { DiskBacklog } from "../durability/disk-backlog.ts";
import { beginReplay, removeJournal } from "../durability/journal-replay.ts";
import { LazySyncs } from "../durability/lazy-syncs.ts";
import { SyncJournal } from "../durability/sync-journal.ts";
import { type Syncable, SyncRounds } from "../durability/sync-rounds.ts";
import { folderName } from "../file-names.ts";
import { type LogEnv, LogFolder, type ParentDirectory } from "../log-folder.ts";
import { PartitionLog } from "../partition-log.ts";
import { LogDamagedError, runAllSteps } from "../recovery.ts";
import type { LogConfig } from "../replica-log.ts";
import { IdleFiles } from "../segments/idle-files.ts";
import { PageCache } from "../segments/page-cache.ts";
import { DamagedLogs, damageRemedy } from "./damaged-logs.ts";
import { DepartingLogs } from "./departing-logs.ts";
import {
  DirectoryHealth,
  type DiskFullError,
  DiskRoom,
  freeBytes,
  LogNotReadyError,
  type Refusal,
} from "./directory-health.ts";
import {
  claimDirectory,
  type DirectoryIdentity,
  type LockedDirectory,
  lockDirectory,
} from "./directory-identity.ts";
import { type DirectoryHistory, DirectoryIntegrity, readShutdownMark } from "./directory-integrity.ts";
import { FileDeletion } from "./file-deletion.ts";
import { OffsetCheckpoints } from "./offset-checkpoints.ts";
import { OpenLogs } from "./open-logs.ts";
import { type FoundLog, findFolders, NewFolders } from "./partition-folders.ts";
import { reasonOf, SetAside } from "./set-aside.ts";

const checkpointEveryMs = 1_000;
const syncRetryMs = 200;

interface PartitionKey {
  readonly topicName: string;
  readonly partition: number;
}

interface LogToOpen {
  readonly key: PartitionKey;
  readonly topicId: Uuid;
  readonly config: LogConfig;
}

interface DirectoryOptions {
  env: LogEnv & { random: Random; host: Host };
  path: string;
  /** Null accepts any cluster, or creates a new one if the folder is empty. */
  clusterId: string | null;
  nodeId: number;
  onFailed: (reason: string) => void;
  /** The folder's lock, if the caller has taken it. The directory releases it. */
  lock?: DiskLock;
  /** The id of this process, if it will register as a broker with this directory. */
  incarnationId?: Uuid | null;
  /** Default: limits.segmentFilesOpenMax. */
  segmentFilesOpenMax?: number;
  /** The disk space that records must leave free, in bytes. Default: 0. */
  reserveBytes?: number;
  /** The node's other log directories. */
  otherPaths?: readonly string[];
  /** True if this process acknowledges writes that are only in the page cache. */
  usesOsPolicy?: boolean;
  memory?: MemoryBudget | undefined;
}

export class LogDirectory implements ParentDirectory {
  readonly env: DirectoryOptions["env"];
  readonly path: string;
  readonly identity: DirectoryIdentity;
  /** Logs that were in the directory when it was opened. */
  readonly found: readonly FoundLog[];
  readonly integrity: DirectoryIntegrity;
  readonly damaged: DamagedLogs;
  readonly aside: SetAside;
  readonly offsets: OffsetCheckpoints;
  readonly rounds: SyncRounds;
  readonly journal: SyncJournal;
  readonly lazySyncs: LazySyncs;
  readonly backlog: DiskBacklog<Syncable>;
  readonly room: DiskRoom;
  readonly deletion: FileDeletion;
  readonly idleFiles: IdleFiles;
  readonly appendCache = new AppendCache({ bytes: limits.hotBytesPerDirectory });
  readonly pageCache = new PageCache();
  readonly #lock: DiskLock;
  readonly #health: DirectoryHealth;
  readonly #logs = new OpenLogs();
  readonly #newFolders: NewFolders;
  readonly #departing: DepartingLogs;
  readonly #withDamagedTopicId: ReadonlySet<string>;
  readonly #unidentified: readonly string[];
  /** The chain of checkpoint writes, which run one at a time. */
  #checkpointing: Promise<void> = Promise.resolve();
  /** The last checkpoint write, if it has not started yet. */
  #nextCheckpoint: Promise<void> | null = null;
  #timer: Timer | null = null;
  #isClosed = false;

  private constructor(
    options: DirectoryOptions,
    { lock, identity }: LockedDirectory,
    offsets: OffsetCheckpoints,
  ) {
    const { env, path, memory = new MemoryBudget(), reserveBytes = 0 } = options;
    const { log, metrics, clock, disk, host } = env;
    const nowMs = (): number => clock.monotonicMs();
    const onDiskFailed = (error: DiskError): void => void this.failed(error);
    const onSyncFailed = (error: unknown): void => this.fail(`fsync failed: ${messageOf(error)}`);
    this.env = env;
    this.path = path;
    this.identity = identity;
    this.#lock = lock;
    this.#health = new DirectoryHealth({
      path,
      log,
      metrics,
      nowMs,
      onFailed: (reason) => this.#stopUse(reason, options.onFailed),
      halt: (reason) => host.halt(reason),
    });
    this.room = new DiskRoom({ freeBytes: () => freeBytes(disk, path), nowMs, reserveBytes });
    this.backlog = new DiskBacklog<Syncable>({
      requestSync: (one) => this.rounds.requestInBackground(one),
      onSyncOfAll: () => this.journal.rotate(),
      memory: memory.of.writes,
      nowMs,
      after: (delayMs, run) => clock.after(delayMs, run),
    });
    this.lazySyncs = new LazySyncs(clock, this.backlog);
    const roundMs = metrics.histogram(
      "kafka_log_logflushstats_logflushrateandtimems",
      "Time of one fsync round, ms",
      [1, 2, 5, 10, 20, 50, 100, 500],
    );
    this.rounds = new SyncRounds({
      clock,
      log,
      path,
      onFailed: onSyncFailed,
      busyMs: () => host.busyMs?.() ?? 0,
      onRound: (round) => {
        roundMs.observe(round.ms);
        this.backlog.roundEnded(round);
      },
    });
    this.journal = new SyncJournal({
      env,
      path,
      rounds: this.rounds,
      backlog: this.backlog,
      room: this.room,
      writeCheckpoints: () =>
        this.writeCheckpoints().catch((error) => {
          this.#checkpointFailed(error);
          throw error;
        }),
      onSynced: (ms) => roundMs.observe(ms),
      // The journal also reads the logs and writes its own files.
      onFailed: (error) =>
        error instanceof DiskError && !error.doing.startsWith("sync")
          ? onDiskFailed(error)
          : onSyncFailed(error),
    });
    this.deletion = new FileDeletion(env, onDiskFailed);
    const { segmentFilesOpenMax = limits.segmentFilesOpenMax } = options;
    this.idleFiles = new IdleFiles(segmentFilesOpenMax, memory.of.indexes);
    this.#newFolders = new NewFolders(disk, path);
    this.offsets = offsets;
    const { deletion } = this;
    const folders = findFolders(disk, path, (name) => offsets.topicIdOf(name));
    deletion.resume(folders.deleted);
    this.found = folders.logs;
    this.#withDamagedTopicId = folders.withDamagedTopicId;
    const aside = new SetAside(env, path, folders.aside);
    this.aside = aside;
    const deps = { env, path, offsets, aside, onFailed: onDiskFailed };
    this.integrity = new DirectoryIntegrity({
      ...deps,
      folders,
      usesOsPolicy: options.usesOsPolicy ?? false,
    });
    // In the other cases files were removed, and the records may be the only copy of committed ones.
    const isPowerCut = !this.wasClean && !this.integrity.isSameBoot && !offsets.lacksRecoveryPoints;
    this.#unidentified = isPowerCut
      ? folders.unidentified.filter((name) => !name.startsWith("__cluster_metadata-"))
      : [];
    offsets.addFound(folders.logs, this.wasClean);
    this.damaged = new DamagedLogs({ ...deps, wasClean: this.wasClean }, folders.logs.map(folderName));
    const isBusy = (name: string): boolean => this.damaged.isSalvaging(name);
    this.#departing = new DepartingLogs({ disk, path, aside, deletion, isBusy });
    for (const name of folders.condemned) {
      offsets.forget(name);
      this.#departing.add(name, reasonOf(disk, `${path}/${name}`));
    }
  }

  /** Locks the folder, and formats it if it is empty. Throws ForeignDirectoryError, or DiskError ELOCKED. */
  static async open(options: DirectoryOptions): Promise<LogDirectory> {
    const { env, path } = options;
    const lock = options.lock ?? lockDirectory(env.disk, path);
    try {
      const identity = await claimDirectory(env, path, options);
      const offsets = new OffsetCheckpoints(env, path);
      const replay = await beginReplay(
        { env, path, offsets, otherPaths: options.otherPaths ?? [] },
        readShutdownMark(env, path)?.state === "clean",
      );
      const directory = new LogDirectory(options, { lock, identity }, offsets);
      // Before the journal is removed, so that its damage is not forgotten.
      await directory.integrity.begin(options.incarnationId ?? null, replay.isDamaged);
      await replay.finish(directory.found);
      await directory.aside.moveUnidentified(directory.#unidentified);
      directory.deletion.start();
      directory.checkpointSoon();
      directory.#scheduleCheckpoint();
      return directory;
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  get wasClean(): boolean {
    return this.integrity.wasClean;
  }

  /** For how long syncs have waited without one of them finishing; 0 if none waits. */
  get syncStalledMs(): number {
    return Math.max(this.rounds.stalledMs, this.journal.stalledMs);
  }

  /** Null while the directory works. */
  get failure(): string | null {
    return this.#health.failure;
  }

  get lastRefusal(): Refusal | null {
    return this.#health.lastRefusal;
  }

  /** The controller has removed the replicas that this directory may have lost from the ISR. */
  noteReported(registration: DirectoryHistory | null = null): void {
    if (this.integrity.isReported || this.failure !== null || this.#isClosed) return;
    this.#checkpointing = this.#checkpointing.then(() => this.integrity.noteReported(registration));
  }

  // ---- Logs ----

  /** The log, if it is open. */
  opened(key: PartitionKey): PartitionLog | undefined {
    return this.#logs.get(folderName(key));
  }

  /** Opens a log, or creates it. Throws LogDamagedError, DiskFullError, or LogNotReadyError. */
  openLog(key: PartitionKey, topicId: Uuid, config: LogConfig): PartitionLog {
    return this.#openLog({ key, topicId, config }, null);
  }

  /** `recovered` is the log's folder, if it has already been recovered. */
  #openLog({ key, topicId, config }: LogToOpen, recovered: LogFolder | null): PartitionLog {
    this.checkUsable();
    const name = folderName(key);
    const known = this.#logs.get(name);
    if (known) return known;
    if (this.#departing.has(name)) throw new LogNotReadyError(name, "the former log is still being deleted");
    const path = `${this.path}/${name}`;
    const { disk } = this.env;
    try {
      const similar = this.#logs.nameDifferingInCase(name);
      if (similar !== null) this.#checkCase(name, similar);
      this.offsets.setTopicId(name, topicId);
      const isCreated =
        config.isCreatedLazily !== true || similar !== null || this.offsets.has(name) || disk.exists(path);
      // After a crash the metadata file in it may not be on stable storage, and is written again.
      const isDoubtful = !this.wasClean || this.#withDamagedTopicId.has(name);
      if (isCreated && (isDoubtful || !disk.exists(`${path}/partition.metadata`)))
        this.createFolder({ path, topicId });
      let folder = recovered;
      if (folder === null) {
        folder = this.#newFolder(name, topicId, isCreated);
        runAllSteps(folder.recover(config));
      }
      const log = new PartitionLog(folder, config);
      log.noteCommitted(Math.max(folder.recoveryPoint, this.offsets.get("highWatermark", name)));
      this.#logs.add(name, log);
      if (isCreated) log.requestSync();
      return log;
    } catch (error) {
      throw this.#openingFailed(name, error);
    }
  }

  /** Returns the error to throw. */
  #openingFailed(name: string, error: unknown): unknown {
    if (isDiskFull(error)) return this.full(error.message);
    if (error instanceof DiskError) return this.failed(error);
    if (!(error instanceof LogDamagedError)) return error;
    const { offset, file, position, what, message } = error;
    this.env.metrics.counter("ottla_log_damaged_total", "Logs found damaged at recovery").add(1);
    this.env.log.error({ log: name, file, position, offset, what }, message);
    return error;
  }

  /**
   * Opens a log that was found in the directory. After a crash, recovery may have to read gigabytes, so it
   * runs in steps and yields to the event loop after each. Nothing else may open the log meanwhile. Rejects
   * with what `openLog` throws.
   */
  async openLogInSteps(
    { key, topicId, config }: LogToOpen,
    { clock, host }: { clock: Clock; host: Host },
  ): Promise<PartitionLog> {
    const name = folderName(key);
    const during = <Result>(run: () => Result): Result => host.during("log-recovery", name, run);
    let recovered: LogFolder | null = null;
    if ((!this.wasClean || this.damaged.marks.has(name)) && this.failure === null) {
      const folder = this.#newFolder(name, topicId, true);
      const steps = folder.recover(config);
      try {
        for (let step = during(() => steps.next()); !step.done; step = during(() => steps.next())) {
          if (step.value !== null) await this.#syncRecovered(step.value);
          await new Promise<void>((resolve) => clock.endOfTurn(resolve));
        }
        recovered = folder;
      } catch (error) {
        // Never retried: like a sync, a failed write may appear to succeed the second time.
        throw this.#openingFailed(name, error);
      }
    }
    return during(() => this.#openLog({ key, topicId, config }, recovered));
  }

  /** After a failed sync, a second one proves nothing about the same bytes, so the directory goes offline. */
  async #syncRecovered(file: DiskFile): Promise<void> {
    try {
      await file.sync();
    } catch (error) {
      if (!isDiskFull(error)) this.fail(`fsync failed: ${messageOf(error)}`);
      throw error;
    }
  }

  #newFolder(name: string, topicId: Uuid, isCreated: boolean): LogFolder {
    return new LogFolder({
      directory: this,
      path: `${this.path}/${name}`,
      name,
      topicId,
      isCreated,
      isClean: this.wasClean,
      recoveryPoint: this.offsets.get("recovery", name),
      startOffset: this.offsets.get("start", name),
    });
  }

  createFolder({ path, topicId }: { readonly path: string; readonly topicId: Uuid }): void {
    if (!this.#newFolders.create(path, topicId)) throw this.full(`no room for ${path}`);
  }

  syncNewFolder(path: string): Promise<void> {
    return this.#newFolders.sync(path);
  }

  /** On macOS and Windows, topics whose names differ by case alone would share a folder. */
  #checkCase(name: string, similar: string): void {
    const { disk } = this.env;
    // The file system shows whether it ignores case only once the other folder exists.
    this.#logs.get(similar)?.folder.create();
    if (!disk.exists(`${this.path}/${name}`) || disk.list(this.path).includes(name)) return;
    const text =
      `the file system of ${this.path} cannot tell "${name}" from "${similar}", a log of another topic: ` +
      "give the topic another name, or use a case-sensitive file system";
    throw new BrokerError("KAFKA_STORAGE_ERROR", text);
  }

  /**
   * Closes the log and deletes its folder. `mayReturn`: the partition still exists, and can be assigned to
   * this broker again with the same topic id.
   */
  deleteLog(key: PartitionKey, { mayReturn = false }: { mayReturn?: boolean } = {}): void {
    const name = folderName(key);
    this.#forget(name);
    if (mayReturn || this.damaged.isSalvaging(name)) this.#depart(name, null);
    else this.deletion.delete(`${this.path}/${name}`);
    this.#newFolders.forget(`${this.path}/${name}`);
  }

  /** Closes the log and keeps its folder under another name. Another log can then be created in its place. */
  setAside(key: PartitionKey, reason: string): void {
    this.#forget(folderName(key));
    this.#depart(folderName(key), reason);
  }

  #forget(name: string): void {
    const log = this.#logs.get(name);
    if (log !== undefined) {
      log.abandon();
      this.rounds.forget(log);
      this.lazySyncs.forget(log);
      this.#logs.remove(name);
    }
    this.offsets.forget(name);
    this.damaged.forget(name);
    if (log !== undefined) this.journal.forget(log);
    if (this.journal.hasDeletedNewLogs) this.checkpointSoon();
  }

  #depart(name: string, keptBecause: string | null): void {
    this.#departing.add(name, keptBecause);
    this.checkpointSoon();
  }

  /**
   * These logs have lost records, or cannot be used as they are. The controller learns of damage only when
   * the broker registers, so they are marked for the next process, and this one takes the directory offline.
   */
  failWithLogs(logs: readonly FoundLog[], reason: string): void {
    try {
      for (const { topicId, ...key } of logs) {
        this.createFolder({ path: `${this.path}/${folderName(key)}`, topicId });
        this.damaged.mark(folderName(key));
      }
    } catch (error) {
      // Without its mark, the next process finds the same again.
      if (!(error instanceof DiskError || error instanceof BrokerError)) throw error;
    }
    this.fail(`${reason}. ${damageRemedy(this.path)}`);
  }

  /** A disk that returns different bytes than were written has failed. */
  damageRead({ name }: LogFolder, what: string): void {
    this.damaged.mark(name);
    this.fail(`${what}. ${damageRemedy(this.path)}`);
  }

  // ---- Checkpoints ----

  highWatermark(key: PartitionKey): number {
    return this.offsets.get("highWatermark", folderName(key));
  }

  setHighWatermark(key: PartitionKey, highWatermark: number): void {
    this.offsets.set("highWatermark", folderName(key), highWatermark);
    this.opened(key)?.noteCommitted(highWatermark);
  }

  /**
   * Writes the checkpoints that have changed. Rejects if the directory has failed, or if the disk is full; in
   * the latter case, the next call writes them.
   * Calls made during a write share the next write, because a sync of many logs can cause hundreds of them.
   */
  writeCheckpoints(): Promise<void> {
    if (this.#nextCheckpoint !== null) return this.#nextCheckpoint;
    const next = this.#checkpointing.then(() => {
      this.#nextCheckpoint = null;
      return this.#writeOffsets();
    });
    this.#nextCheckpoint = next;
    this.#checkpointing = next.catch(() => {});
    return next;
  }

  checkpointSoon(): void {
    void this.tryCheckpoints();
  }

  /** Like `writeCheckpoints`, but the directory handles a failure. */
  tryCheckpoints(): Promise<void> {
    return this.writeCheckpoints().catch((error) => this.#checkpointFailed(error));
  }

  #checkpointFailed(error: unknown): void {
    if (isDiskFull(error)) this.full(error.message);
    else this.fail(`checkpoint failed: ${messageOf(error)}`);
  }

  async #writeOffsets(): Promise<void> {
    this.checkUsable();
    await this.#logs.raiseRecoveryPoints(this.offsets);
    await this.#departing.around(() => this.journal.cancelDeletedAfter(() => this.offsets.write()));
  }

  #scheduleCheckpoint(): void {
    this.#timer = this.env.clock.after(checkpointEveryMs, () => {
      this.aside.refresh();
      this.#logs.snapshotLongestTails();
      const next = (): void => {
        if (this.failure === null && !this.#isClosed) this.#scheduleCheckpoint();
      };
      this.writeCheckpoints().then(next, (error) => {
        this.#checkpointFailed(error);
        next();
      });
    });
  }

  syncLater(log: Syncable): void {
    this.env.clock.after(syncRetryMs, () => {
      if (!this.#isClosed) this.rounds.request(log);
    });
  }

  // ---- Failure ----

  checkUsable(): void {
    this.#health.check();
  }

  failed(error: DiskError): BrokerError {
    return this.#health.failed(error);
  }

  full(what: string, bytes?: number): DiskFullError {
    return this.#health.full(what, bytes);
  }

  fail(reason: string): void {
    this.#health.fail(reason);
  }

  #stopUse(reason: string, onFailed: (reason: string) => void): void {
    this.rounds.fail();
    this.journal.end();
    this.lazySyncs.clear();
    this.backlog.giveUp();
    this.deletion.stop();
    this.#timer?.cancel();
    onFailed(reason);
  }

  // ---- Closing ----

  /**
   * Shuts down cleanly: syncs all logs, writes snapshots and checkpoints, and marks the directory as clean.
   * If the disk fails meanwhile, the directory is not marked, and other directories are not delayed.
   */
  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#isClosed = true;
    this.deletion.stop();
    this.journal.stop();
    this.lazySyncs.clear();
    if (this.damaged.marks.size > 0) await this.damaged.close();
    await this.journal.idle();
    await this.rounds.idle();
    await this.#checkpointing;
    this.journal.closeFiles();
    if (this.failure === null) await this.#unlessDiskFails(() => this.#closeCleanly());
    // A lock that cannot be removed may stay: the next process takes over the lock of a dead one.
    await this.#unlessDiskFails(async () => this.#lock.release());
  }

  async #unlessDiskFails(act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      if (error instanceof DiskError) this.fail(error.message);
      else if (this.failure === null) throw error;
    }
  }

  /** On a full disk the stop may not be clean. The next start then reads more, and loses nothing. */
  async #closeCleanly(): Promise<void> {
    try {
      const isSynced = await this.#logs.close();
      await this.#newFolders.syncAll();
      await this.writeCheckpoints();
      if (!isSynced) return;
      await removeJournal(this.env, this.path);
      await this.integrity.markClean();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.full(error.message);
    }
  }
}
