// shell: the partition logs in all log directories of a broker: finds or creates the log of a replica,
// deletes logs, removes old segments, and keeps high watermarks. A new log goes to the directory with the
// fewest logs.
//
// Invariants: a replica has one log here, in the directory that the metadata names. After a start there may
// be a second one: its directory was missing for a while, and the replica was copied to another. The old log
// is deleted as soon as the metadata says which one is current. The logs in a failed directory stay there,
// and their replicas start again, empty, in another directory.
import type { Clock, Timer } from "../base/ports/clock.ts";
import type { Host } from "../base/ports/env.ts";
import { type Uuid, zeroUuid } from "../base/uuid.ts";
import { DiskFullError } from "../cluster/log/directory-health.ts";
import type { LogDirectory } from "../cluster/log/log-directory.ts";
import type { PartitionLog } from "../cluster/log/partition-log.ts";
import { LogDamagedError } from "../cluster/log/recovery.ts";
import type { LogConfig } from "../cluster/log/replica-log.ts";
import type { Partition } from "../cluster/replication/partition.ts";
import type {
  HighWatermarkCheckpoint,
  HighWatermarkEntry,
  OpenedLog,
  ReplicaLogs,
  TopicIdPartition,
} from "../cluster/replication/replication-ports.ts";
import { BrokerError } from "../proto/errors.ts";
import type { RetentionConfig } from "./config/dynamic-settings.ts";

/** The topic of the metadata log. Its log is also in a log directory, but is not a replica. */
export const metadataTopic = "__cluster_metadata";

export const metadataLogConfig: LogConfig = {
  segmentBytes: 64 * 1024 * 1024,
  segmentMs: Number.MAX_SAFE_INTEGER,
  indexIntervalBytes: 4_096,
  maxMessageBytes: 16 * 1024 * 1024,
  producerExpirationMs: Number.MAX_SAFE_INTEGER,
  usesReserve: "metadata",
  isGapless: true,
};

/** A log and the directory that it is in. */
interface StoredLog {
  readonly id: TopicIdPartition;
  readonly directory: LogDirectory;
}

interface BrokerLogsOptions {
  readonly clock: Clock;
  readonly host: Host;
  readonly directories: readonly LogDirectory[];
  readonly configOf: (topicName: string) => LogConfig;
}

export class BrokerLogs implements ReplicaLogs, HighWatermarkCheckpoint {
  /** Logs that `recoverAll` has yet to open. */
  unrecovered = 0;
  readonly #options: BrokerLogsOptions;
  /** By topic id and partition. More than one only until `openOrCreate`. */
  readonly #logs = new Map<string, StoredLog[]>();
  readonly #byFolder = new Map<string, Set<StoredLog>>();
  readonly #counts = new Map<LogDirectory, number>();
  /** Logs of deleted topics that still have their folder, by its path. */
  readonly #obsolete = new Map<string, StoredLog>();
  #timer: Timer | null = null;
  #isStopped = false;
  #onOpened: (id: TopicIdPartition) => void = () => {};

  constructor(options: BrokerLogsOptions) {
    this.#options = options;
    for (const directory of options.directories) {
      for (const { topicName, topicId, partition } of directory.found) {
        if (topicName === metadataTopic) continue;
        this.#add({ id: { topicName, topicId, partition }, directory });
      }
    }
  }

  /** Calls `listener` when a replica has its directory, before its log is opened there. */
  onOpened(listener: (id: TopicIdPartition) => void): void {
    this.#onOpened = listener;
  }

  /**
   * Opens and recovers all logs, in steps with turns for other work between them. Sets damaged logs aside.
   * Returns the ids of the directories that had any: the broker must report them when it registers.
   */
  async recoverAll(clock: Clock): Promise<Uuid[]> {
    const unclean = new Set<Uuid>();
    for (const directory of this.#options.directories) {
      directory.integrity.setAsideWithoutTopicId(metadataTopic);
    }
    const all = [...this.#all()];
    for (const [index, stored] of all.entries()) {
      this.unrecovered = all.length - index;
      const isIntact = await this.#recover(stored, clock);
      if (!isIntact) unclean.add(stored.directory.identity.directoryId);
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    }
    // A log that was set aside must not look lost to the next process, however soon this one ends.
    for (const directory of this.#options.directories)
      if (directory.integrity.hasUnreportedDamage) await directory.tryCheckpoints();
    this.unrecovered = 0;
    return [...unclean];
  }

  /** Resolves with false when the log was damaged. */
  async #recover(stored: StoredLog, clock: Clock): Promise<boolean> {
    const { id, directory } = stored;
    if (directory.integrity.setAsideIfMarked(folderOf(id))) {
      this.#remove(stored);
      return false;
    }
    try {
      const log = { key: id, topicId: id.topicId, config: this.#options.configOf(id.topicName) };
      await directory.openLogInSteps(log, { clock, host: this.#options.host });
    } catch (error) {
      // The log is intact, and is opened once the disk has room.
      if (error instanceof DiskFullError) return true;
      if (error instanceof LogDamagedError) {
        directory.setAside(id);
        this.#remove(stored);
      } else if (!(error instanceof BrokerError)) throw error;
      return false;
    }
    return true;
  }

  checkForLostLogs(assignedTo: (id: TopicIdPartition) => Uuid | null): void {
    for (const directory of this.#options.directories) {
      const here = [directory.identity.directoryId, zeroUuid];
      const found = new Set(directory.found.map(keyOf));
      const lost = [...directory.offsets.withRecords()].filter(
        (id) => here.includes(assignedTo(id) ?? "") && !found.has(keyOf(id)),
      );
      if (lost.length === 0) continue;
      // So they go offline with their directory. Otherwise they would be created, empty, in another one.
      for (const id of lost) this.#add({ id, directory });
      directory.logsLost(lost);
    }
  }

  /** The settings of topics, or their defaults, have changed. */
  configsChanged(): void {
    for (const { id, directory } of this.#all())
      directory.opened(id)?.setConfig(this.#options.configOf(id.topicName));
  }

  /** All open logs, of leaders and followers. */
  *opened(): Generator<{ topicName: string; log: PartitionLog }> {
    for (const { id, directory } of this.#all()) {
      const log = directory.failure === null ? directory.opened(id) : undefined;
      if (log !== undefined) yield { topicName: id.topicName, log };
    }
  }

  list(): readonly TopicIdPartition[] {
    return [...this.#logs.values()].map(([first]) => first!.id);
  }

  /** The directory of a replica's log. Null: there is no log, or more than one. */
  directoryOf(topicId: Uuid, partition: number): Uuid | null {
    const logs = this.#logs.get(keyOf({ topicId, partition }));
    return logs?.length === 1 ? logs[0]!.directory.identity.directoryId : null;
  }

  openOrCreate(id: TopicIdPartition, assigned: Uuid): OpenedLog {
    const { directory } = this.#choose(id, assigned) ?? this.#create(id, assigned);
    this.#onOpened(id);
    const config = this.#options.configOf(id.topicName);
    const log = directory.openLog(id, id.topicId, config);
    // Recovery may have opened it before the settings of its topic were known.
    log.setConfig(config);
    return { log, directoryId: directory.identity.directoryId };
  }

  /** Returns the current log, if there is one, and deletes the others. */
  #choose(id: TopicIdPartition, assigned: Uuid): StoredLog | null {
    const logs = this.#logs.get(keyOf(id)) ?? [];
    const isOpen = this.#options.directories.some(({ identity }) => identity.directoryId === assigned);
    // If its assigned directory is not here, the replica is not in the ISR, so any log will do.
    const chosen = isOpen
      ? logs.find(({ directory }) => directory.identity.directoryId === assigned)
      : logs[0];
    // Someone may have moved the only copy by hand. It cannot be distinguished from an outdated one, but it
    // is kept.
    const keepsFolder = chosen === undefined || chosen.directory.failure !== null;
    for (const stored of logs) if (stored !== chosen) this.#delete(stored, true, keepsFolder);
    return chosen ?? null;
  }

  #create(id: TopicIdPartition, assigned: Uuid): StoredLog {
    // A topic of the same name may have been deleted while this broker was down.
    for (const other of [...(this.#byFolder.get(folderOf(id)) ?? [])]) this.#delete(other, false);
    for (const { path } of this.#options.directories) this.#deleteObsolete(`${path}/${folderOf(id)}`);
    const directory = this.#options.directories.find(
      ({ identity, failure }) => identity.directoryId === assigned && failure === null,
    );
    const stored = { id, directory: directory ?? this.#emptiest() };
    this.#add(stored);
    return stored;
  }

  #emptiest(): LogDirectory {
    const working = this.#options.directories.filter(({ failure }) => failure === null);
    if (working.length === 0)
      throw new BrokerError("KAFKA_STORAGE_ERROR", "every log directory of this broker has failed");
    const countOf = (directory: LogDirectory): number => this.#counts.get(directory) ?? 0;
    return working.reduce((best, one) => (countOf(one) < countOf(best) ? one : best));
  }

  leave(id: TopicIdPartition, directoryId: Uuid): void {
    for (const stored of this.#logs.get(keyOf(id)) ?? [])
      if (stored.directory.identity.directoryId === directoryId) this.#remove(stored);
  }

  delete(id: TopicIdPartition, { mayReturn }: { mayReturn: boolean }): void {
    for (const stored of this.#logs.get(keyOf(id)) ?? []) {
      if (mayReturn) this.#delete(stored, true);
      else this.#deleteSoon(stored);
    }
  }

  /** A topic may have thousands of logs, and deleting them all at once would stall the main thread. */
  #deleteSoon(stored: StoredLog): void {
    this.#remove(stored);
    const path = `${stored.directory.path}/${folderOf(stored.id)}`;
    this.#obsolete.set(path, stored);
    if (this.#isStopped) this.#deleteObsolete(path);
    else this.#timer ??= this.#options.clock.after(turnPauseMs, () => this.#deleteSome());
  }

  #deleteSome(): void {
    for (const path of [...this.#obsolete.keys()].slice(0, partitionsPerTurn)) this.#deleteObsolete(path);
    const isDone = this.#obsolete.size === 0;
    this.#timer = isDone ? null : this.#options.clock.after(turnPauseMs, () => this.#deleteSome());
  }

  #deleteObsolete(path: string): void {
    const stored = this.#obsolete.get(path);
    if (stored === undefined) return;
    this.#obsolete.delete(path);
    stored.directory.deleteLog(stored.id);
  }

  /** Deletes what is left. Later deletions are done at once, before the directories are closed. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const path of [...this.#obsolete.keys()]) this.#deleteObsolete(path);
  }

  #delete(stored: StoredLog, mayReturn: boolean, keepsFolder = false): void {
    this.#remove(stored);
    stored.directory.deleteLog(stored.id, { mayReturn, keepsFolder });
  }

  load(topicId: string, partition: number): number {
    const stored = this.#logs.get(keyOf({ topicId, partition }))?.[0];
    return stored === undefined ? 0 : stored.directory.highWatermark(stored.id);
  }

  async store(changed: readonly HighWatermarkEntry[], _removed: readonly TopicIdPartition[]): Promise<void> {
    const touched = new Set<LogDirectory>();
    for (const { topicId, partition, highWatermark } of changed) {
      const stored = this.#logs.get(keyOf({ topicId, partition }))?.[0];
      if (stored === undefined) continue;
      stored.directory.setHighWatermark(stored.id, highWatermark);
      touched.add(stored.directory);
    }
    for (const directory of touched) if (directory.failure === null) await directory.writeCheckpoints();
  }

  // ---- The table of logs ----

  *#all(): Generator<StoredLog> {
    for (const logs of this.#logs.values()) yield* logs;
  }

  #add(stored: StoredLog): void {
    const key = keyOf(stored.id);
    const logs = this.#logs.get(key);
    if (logs === undefined) this.#logs.set(key, [stored]);
    else logs.push(stored);
    const folder = folderOf(stored.id);
    const inFolder = this.#byFolder.get(folder) ?? new Set();
    this.#byFolder.set(folder, inFolder.add(stored));
    this.#count(stored, 1);
  }

  #remove(stored: StoredLog): void {
    const key = keyOf(stored.id);
    const logs = this.#logs.get(key) ?? [];
    if (!logs.includes(stored)) return;
    const left = logs.filter((one) => one !== stored);
    if (left.length === 0) this.#logs.delete(key);
    else this.#logs.set(key, left);
    const folder = folderOf(stored.id);
    this.#byFolder.get(folder)?.delete(stored);
    if (this.#byFolder.get(folder)?.size === 0) this.#byFolder.delete(folder);
    this.#count(stored, -1);
  }

  #count({ directory }: StoredLog, by: number): void {
    this.#counts.set(directory, (this.#counts.get(directory) ?? 0) + by);
  }
}

function folderOf({ topicName, partition }: TopicIdPartition): string {
  return `${topicName}-${partition}`;
}

function keyOf({ topicId, partition }: { topicId: string; partition: number }): string {
  return `${topicId}:${partition}`;
}

// ---- Retention ----

const partitionsPerTurn = 20;
const turnPauseMs = 1;
/** A round of retention takes up to a quarter of the interval between rounds. */
const retentionPauseMsMax = 200;

interface RetentionRoundsOptions {
  readonly clock: Clock;
  /** log.retention.check.interval.ms */
  readonly intervalMs: number;
  partitions(): Iterable<Partition>;
  retentionOf(topicName: string): RetentionConfig;
}

/**
 * Removes old segments of the partitions that this broker leads, a few partitions a turn. Those of a topic
 * often reach their limit at the same time, and the disk should not get all the deletions at once.
 */
export class RetentionRounds {
  readonly #options: RetentionRoundsOptions;
  /** Partitions that this round has not checked yet. */
  #left: Partition[] = [];
  #pauseMs = 0;
  #timer: Timer | null = null;

  constructor(options: RetentionRoundsOptions) {
    this.#options = options;
    this.#planRound();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#left = [];
  }

  #planRound(): void {
    this.#timer = this.#options.clock.after(this.#options.intervalMs, () => {
      this.#left = [...this.#options.partitions()].filter(({ isLeader }) => isLeader);
      const turns = Math.ceil(this.#left.length / partitionsPerTurn);
      this.#pauseMs = Math.min(retentionPauseMsMax, this.#options.intervalMs / 4 / turns);
      this.#check();
    });
  }

  #check(): void {
    for (const partition of this.#left.splice(0, partitionsPerTurn)) this.#enforce(partition);
    if (this.#left.length === 0) this.#planRound();
    else this.#timer = this.#options.clock.after(this.#pauseMs, () => this.#check());
  }

  #enforce(partition: Partition): void {
    const { deletes, ...limits } = this.#options.retentionOf(partition.id.topicName);
    if (deletes && (limits.retentionMs >= 0 || limits.retentionBytes >= 0))
      partition.leaderRole?.enforceRetention(limits);
  }
}
