// shell: the partition logs in all log directories of a broker: finds or creates the log of a replica,
// deletes logs or sets them aside, and keeps high watermarks. A new log goes to the directory with the
// fewest logs.
//
// Invariants: a replica has one log here, in the directory that the metadata names. After a start there may
// be a second one: its directory was missing for a while, and the replica was copied to another. The old log
// is set aside as soon as the metadata says which one is current. The logs in a failed directory stay there,
// and their replicas start again, empty, in another directory.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Host } from "../../base/ports/env.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { type DamageMark, isSalvaged } from "../../cluster/log/directories/damaged-logs.ts";
import { DiskFullError, LogNotReadyError } from "../../cluster/log/directories/directory-health.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import { keepTail, type Tail } from "../../cluster/log/kept-tails.ts";
import type { PartitionLog } from "../../cluster/log/partition-log.ts";
import { LogDamagedError } from "../../cluster/log/recovery.ts";
import type { LogConfig } from "../../cluster/log/replica-log.ts";
import { salvageInBroker } from "../../cluster/log/salvage/background-salvage.ts";
import type {
  HighWatermarkCheckpoint,
  HighWatermarkEntry,
  OpenedLog,
  ReplicaLogs,
  ReplicaPlace,
  TopicIdPartition,
} from "../../cluster/replication/replication-deps.ts";
import { BrokerError } from "../../proto/errors.ts";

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
  isVerifiedAfterCrash: true,
};

const partitionsPerTurn = 20;
const yieldMs = 1;
const salvageRetryMs = 30_000;
const newerThanMetadata =
  "have higher leader epochs than the metadata: they are damaged, or the metadata is from an older backup";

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
  /** Logs that someone has put into their directory since its clean shutdown, until they serve a replica. */
  readonly #movedHere = new Set<StoredLog>();
  /** Logs that were moved here from the directory that the metadata names. */
  readonly #adopted = new Set<StoredLog>();
  /** Logs that the checkpoints of their directory did not know at the start: new ones, or moved ones. */
  readonly #unlisted = new WeakSet<StoredLog>();
  readonly #salvaging = new Set<StoredLog>();
  #salvages: Promise<void> = Promise.resolve();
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
   * Opens and recovers all logs, in steps with turns for other work between them. Marks damaged logs. Returns
   * the ids of the directories that have any: the broker must report them when it registers.
   */
  async recoverAll(clock: Clock): Promise<Uuid[]> {
    const unclean = new Set<Uuid>();
    const all = [...this.#all()];
    for (const [index, stored] of all.entries()) {
      this.unrecovered = all.length - index;
      const isIntact = await this.#recover(stored, clock);
      if (!isIntact) unclean.add(stored.directory.identity.directoryId);
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    }
    // A log that an earlier release set aside must not look lost to the next process.
    for (const directory of this.#options.directories)
      if (directory.integrity.hasUnreportedDamage) await directory.tryCheckpoints();
    this.unrecovered = 0;
    return [...unclean];
  }

  /** Resolves with false when the log is damaged. */
  async #recover(stored: StoredLog, clock: Clock): Promise<boolean> {
    const mark = markOf(stored);
    if (stored.directory.offsets.wasMovedHere(folderOf(stored.id))) this.#movedHere.add(stored);
    if (!stored.directory.offsets.has(folderOf(stored.id))) this.#unlisted.add(stored);
    for (const { offsets } of this.#leftBehind(stored.id))
      stored.directory.offsets.takeOver(folderOf(stored.id), offsets);
    if (mark !== undefined && !isSalvaged(mark)) return false;
    try {
      await this.#openInSteps(stored, clock);
    } catch (error) {
      // The log is opened once the disk has room.
      if (error instanceof DiskFullError) return mark === undefined;
      if (error instanceof LogDamagedError) stored.directory.damaged.mark(folderOf(stored.id));
      else if (!(error instanceof BrokerError)) throw error;
      return false;
    }
    return mark === undefined;
  }

  async #openInSteps({ id, directory }: StoredLog, clock: Clock): Promise<void> {
    const log = { key: id, topicId: id.topicId, config: this.#options.configOf(id.topicName) };
    if (directory.opened(id) === undefined)
      await directory.openLogInSteps(log, { clock, host: this.#options.host });
  }

  checkAgainstMetadata(placeOf: (id: TopicIdPartition) => ReplicaPlace | null): void {
    for (const directory of this.#options.directories) {
      const here = [directory.identity.directoryId, zeroUuid];
      const isHere = (id: TopicIdPartition): boolean => here.includes(placeOf(id)?.directoryId ?? "");
      const found = new Set(directory.found.map(keyOf));
      const lost = [...directory.offsets.withRecords()].filter(
        (id) => isHere(id) && !found.has(keyOf(id)) && !this.#adopt(id),
      );
      for (const id of [...directory.offsets.withRecords()])
        if (id.topicName !== metadataTopic && !isHere(id) && !found.has(keyOf(id)))
          directory.offsets.forget(folderOf(id));
      // So they go offline with their directory. Otherwise they would be created, empty, in another one.
      for (const id of lost) this.#add({ id, directory });
      const newer = directory.found.filter(
        (id) => isHere(id) && (directory.opened(id)?.lastEpoch ?? -1) > placeOf(id)!.leaderEpoch,
      );
      const reasons = [
        ...(lost.length > 0 ? [`the logs ${namesOf(lost)} are missing`] : []),
        ...(newer.length > 0 ? [`the logs ${namesOf(newer)} ${newerThanMetadata}`] : []),
      ];
      if (reasons.length > 0) directory.failWithLogs([...lost, ...newer], reasons.join("; "));
    }
  }

  /** True if the log was moved to another directory, and recovery has found all its records there. */
  #adopt(id: TopicIdPartition): boolean {
    const isWhole = (one: StoredLog): boolean =>
      markOf(one) === undefined && one.directory.opened(id) !== undefined;
    const moved = this.#logs.get(keyOf(id))?.find(isWhole);
    if (moved !== undefined) this.#adopted.add(moved);
    return moved !== undefined;
  }

  /**
   * The directories whose checkpoints know this log, although its folder has left them. Their entries stay
   * until the metadata names the new directory, or the log could be taken for one that never existed.
   */
  #leftBehind(id: TopicIdPartition): LogDirectory[] {
    const logs = this.#logs.get(keyOf(id)) ?? [];
    return this.#options.directories.filter(
      (one) =>
        one.offsets.topicIdOf(folderOf(id)) === id.topicId &&
        !logs.some(({ directory }) => directory === one),
    );
  }

  lastEpochOf(id: TopicIdPartition): number {
    const logs = this.#logs.get(keyOf(id)) ?? [];
    return Math.max(-1, ...logs.map(({ directory }) => directory.opened(id)?.lastEpoch ?? -1));
  }

  salvagedEnd(id: TopicIdPartition): { readonly epoch: number; readonly end: number } | null {
    const stored = this.#logs.get(keyOf(id))?.[0];
    const mark = stored && markOf(stored);
    return mark !== undefined && isSalvaged(mark) ? mark : null;
  }

  keepTail(id: TopicIdPartition, tail: Tail): boolean {
    const { directory } = this.#logs.get(keyOf(id))![0]!;
    return keepTail(directory, directory.opened(id)!, tail);
  }

  /** The settings of topics, or their defaults, have changed. */
  configsChanged(): void {
    for (const { id, directory } of this.#all())
      directory.opened(id)?.setConfig(this.#options.configOf(id.topicName));
  }

  /** The open logs of leaders and followers: all of them, or those of the given partitions. */
  *opened(
    among?: readonly { topicId: Uuid; partition: number }[],
  ): Generator<{ topicName: string; log: PartitionLog }> {
    for (const { id, directory } of among?.flatMap((one) => this.#logs.get(keyOf(one)) ?? []) ??
      this.#all()) {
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

  openOrCreate(id: TopicIdPartition, place: ReplicaPlace): OpenedLog {
    const chosen = this.#choose(id, place);
    const { directory } =
      chosen !== null && this.#isUsable(chosen, place) ? chosen : this.#create(id, place.directoryId);
    this.#onOpened(id);
    const config = this.#options.configOf(id.topicName);
    const log = directory.openLog(id, id.topicId, config);
    // Recovery may have opened it before the settings of its topic were known.
    log.setConfig(config);
    return { log, directoryId: directory.identity.directoryId };
  }

  /** Returns the current log, if there is one, and sets the others aside. */
  #choose(id: TopicIdPartition, place: ReplicaPlace): StoredLog | null {
    const idOf = ({ directory }: StoredLog): Uuid => directory.identity.directoryId;
    // The files in a failed directory stay where they are.
    for (const stored of this.#logs.get(keyOf(id)) ?? [])
      if (stored.directory.failure !== null && !place.registeredIds.includes(idOf(stored)))
        this.#remove(stored);
    const logs = this.#logs.get(keyOf(id)) ?? [];
    const endOf = ({ directory }: StoredLog): number => directory.opened(id)?.end ?? Number.MAX_SAFE_INTEGER;
    let chosen = place.registeredIds.includes(place.directoryId)
      ? logs.find((stored) => idOf(stored) === place.directoryId)
      : logs.toSorted((one, other) => endOf(other) - endOf(one))[0];
    // An operator has moved it, or has put it back with `ottla log salvage --restore`.
    if (chosen === undefined || endOf(chosen) === 0)
      chosen = logs.find((one) => this.#adopted.has(one) || markOf(one)?.state === "accepted") ?? chosen;
    // It was so new at a crash that no checkpoint shows the move.
    const assigned = this.#options.directories.find((one) => one.identity.directoryId === place.directoryId);
    if (assigned?.wasClean === false) chosen ??= logs.find((one) => this.#unlisted.has(one));
    if (chosen !== undefined) this.#movedHere.delete(chosen);
    // It may be outdated, or the only copy, which someone has moved by hand.
    const reason = `the metadata places ${folderOf(id)} in another directory, so this may be an old copy`;
    for (const stored of logs) if (stored !== chosen) this.#setAside(stored, reason);
    return chosen ?? null;
  }

  /** False if the log was damaged, and has been set aside. Throws LogNotReadyError. */
  #isUsable(stored: StoredLog, { leader, leaderEpoch }: ReplicaPlace): boolean {
    const mark = markOf(stored);
    const name = folderOf(stored.id);
    const { directory } = stored;
    if (mark === undefined || directory.failure !== null) return true;
    if (leader === "other") {
      const caveat = "If an unclean election chose a salvaged one, this copy may have what that has lost";
      this.#setAside(stored, `${name} was damaged, and is copied again from another replica. ${caveat}`);
      return false;
    }
    if (leader === "this" && isSalvaged(mark)) {
      directory.damaged.unmark(name);
      return true;
    }
    if (!isSalvaged(mark)) this.#salvage(stored, leaderEpoch);
    throw new LogNotReadyError(name, "it is damaged");
  }

  /** One log at a time, because a salvage reads all of it. */
  #salvage(stored: StoredLog, epochMax: number): void {
    if (this.#salvaging.has(stored)) return;
    this.#salvaging.add(stored);
    this.#salvages = this.#salvages.then(async () => {
      const { clock } = this.#options;
      const { id, directory } = stored;
      if (this.#isStopped || !this.#logs.get(keyOf(id))?.includes(stored)) return;
      const open = (): Promise<void> => this.#openInSteps(stored, clock);
      const isDone = await salvageInBroker(directory, folderOf(id), { epochMax, open });
      if (isDone) this.#salvaging.delete(stored);
      else clock.after(salvageRetryMs, () => this.#salvaging.delete(stored));
    });
  }

  #create(id: TopicIdPartition, assigned: Uuid): StoredLog {
    // A replica of another topic of this name has the folder only until its deletion is applied.
    if (this.#byFolder.has(folderOf(id)))
      throw new LogNotReadyError(folderOf(id), "another topic has its folder");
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
    for (const { offsets } of this.#leftBehind(id)) offsets.forget(folderOf(id));
    for (const stored of this.#logs.get(keyOf(id)) ?? []) {
      if (this.#movedHere.has(stored))
        this.#setAside(
          stored,
          `${folderOf(id)} was put here by hand, but its topic or replica has been removed`,
        );
      else if (mayReturn) {
        this.#remove(stored);
        stored.directory.deleteLog(id, { mayReturn });
      } else this.#deleteSoon(stored);
    }
  }

  setAside(id: TopicIdPartition, reason: string): void {
    for (const stored of this.#logs.get(keyOf(id)) ?? []) this.#setAside(stored, reason);
  }

  #setAside(stored: StoredLog, reason: string): void {
    const { id, directory } = stored;
    this.#remove(stored);
    // An empty log has nothing worth setting aside.
    const isEmpty = directory.opened(id)?.sizeBytes === 0 && markOf(stored) === undefined;
    if (isEmpty) directory.deleteLog(id, { mayReturn: true });
    else directory.setAside(id, reason);
  }

  /** A topic may have thousands of logs, and deleting them all at once would stall the main thread. */
  #deleteSoon(stored: StoredLog): void {
    this.#remove(stored);
    const path = `${stored.directory.path}/${folderOf(stored.id)}`;
    this.#obsolete.set(path, stored);
    if (this.#isStopped) this.#deleteObsolete(path);
    else this.#timer ??= this.#options.clock.after(yieldMs, () => this.#deleteSome());
  }

  #deleteSome(): void {
    for (const path of [...this.#obsolete.keys()].slice(0, partitionsPerTurn)) this.#deleteObsolete(path);
    const isDone = this.#obsolete.size === 0;
    this.#timer = isDone ? null : this.#options.clock.after(yieldMs, () => this.#deleteSome());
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
    this.#movedHere.delete(stored);
    this.#adopted.delete(stored);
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

function markOf({ id, directory }: StoredLog): DamageMark | undefined {
  return directory.damaged.marks.get(folderOf(id));
}

function namesOf(logs: readonly TopicIdPartition[]): string {
  const more = logs.length > 5 ? ` and ${logs.length - 5} more` : "";
  return logs.slice(0, 5).map(folderOf).join(", ") + more;
}

function folderOf({ topicName, partition }: TopicIdPartition): string {
  return `${topicName}-${partition}`;
}

function keyOf({ topicId, partition }: { topicId: string; partition: number }): string {
  return `${topicId}:${partition}`;
}
