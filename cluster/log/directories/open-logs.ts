// shell: the open logs of a log directory by folder name, and the operations on all of them: raising their
// recovery points, taking snapshots, and closing them.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { OffsetCheckpoints } from "./offset-checkpoints.ts";

/**
 * When a thousand partitions get new leaders, their epoch files are written over several checkpoints. A crash
 * in between only makes the next start read a little more.
 */
const epochFilesPerCheckpoint = 64;
const epochFilesAtOnce = 16;

/** Each takes a few small files and a sync. */
const snapshotsPerCheckpoint = 8;
/**
 * Those syncs delay producers. A directory that takes more than `busyBytes` per checkpoint therefore leaves
 * `busyTailBytes` for a recovery to read.
 */
const busyBytes = 1024 * 1024;
const busyTailBytes = 128 * 1024 * 1024;

const closesAtOnce = 1_024;
/** Each log has up to three files to sync. */
const closingSyncsAtOnce = 64;

export class OpenLogs {
  readonly #logs = new Map<string, PartitionLog>();
  /** Names by their lower case form. */
  readonly #byLowerCase = new Map<string, string>();
  /** What a recovery would have read after the last round of snapshots. */
  #tailBytes = 0;

  get(name: string): PartitionLog | undefined {
    return this.#logs.get(name);
  }

  add(name: string, log: PartitionLog): void {
    this.#logs.set(name, log);
    const lowerCase = name.toLowerCase();
    if (!this.#byLowerCase.has(lowerCase)) this.#byLowerCase.set(lowerCase, name);
  }

  remove(name: string): void {
    this.#logs.delete(name);
    const lowerCase = name.toLowerCase();
    if (this.#byLowerCase.get(lowerCase) === name) this.#byLowerCase.delete(lowerCase);
  }

  /**
   * The open log whose name differs from this one by case alone; null when there is none. On macOS and
   * Windows the two would share a folder.
   */
  nameDifferingInCase(name: string): string | null {
    const known = this.#byLowerCase.get(name.toLowerCase()) ?? name;
    return known === name ? null : known;
  }

  /**
   * Raises the recovery points in the checkpoint to the logs' current positions. A recovery point never
   * passes a leader epoch that is missing from the log's epoch file: recovery does not read batches below the
   * point, so the epoch would be lost.
   */
  async raiseRecoveryPoints(offsets: OffsetCheckpoints): Promise<void> {
    const risen = [...this.#logs].filter(([name, log]) => log.recoveryPoint > offsets.get("recovery", name));
    const behind = risen
      .filter(([, { folder }]) => folder.isEpochFileBehind)
      .slice(0, epochFilesPerCheckpoint);
    await forEachAtOnce(behind, epochFilesAtOnce, ([, { folder }]) => folder.updateEpochFile());
    for (const [name, log] of risen) {
      // Meanwhile the log may have been truncated, or deleted and created again.
      const isUnchanged = this.#logs.get(name) === log && !log.folder.isEpochFileBehind;
      if (isUnchanged && log.recoveryPoint > offsets.get("recovery", name))
        offsets.set("recovery", name, log.recoveryPoint);
    }
  }

  /** Takes snapshots of the logs of which a recovery would have to read the most. */
  snapshotLongestTails(): void {
    const due: { log: PartitionLog; gain: number }[] = [];
    for (const log of this.#logs.values()) {
      const gain = log.folder.snapshotGain(log.segments.at(-1)!, log.config);
      // Creating a file on a slow disk would block the thread.
      if (gain > 0 && !log.isClosed && !log.folder.directory.backlog.isSlow && log.hasRoom(0, false))
        due.push({ log, gain });
    }
    const before = this.#tailBytes;
    this.#tailBytes = due.reduce((sum, { gain }) => sum + gain, 0);
    const leftBytes = this.#tailBytes - before > busyBytes ? busyTailBytes : 0;
    try {
      for (const { log, gain } of due
        .sort((one, other) => other.gain - one.gain)
        .slice(0, snapshotsPerCheckpoint)) {
        if (this.#tailBytes <= leftBytes) return;
        this.#tailBytes -= gain;
        log.snapshot();
        log.folder.directory.rounds.requestInBackground(log);
      }
    } catch (error) {
      // The directory has failed, and has logged why.
      if (!(error instanceof BrokerError)) throw error;
    }
  }

  /**
   * Closes all logs. Their syncs run concurrently, which takes about as long as a single sync. Returns
   * whether everything is on stable storage.
   */
  async close(): Promise<boolean> {
    const logs = [...this.#logs.values()];
    await forEachAtOnce(logs, closesAtOnce, (log) => log.close());
    // File systems write the files back after they are closed, so by now there is little left to sync.
    await forEachAtOnce(logs, closingSyncsAtOnce, syncClosedFiles);
    return logs.every((log) => log.isClosedCleanly);
  }
}

async function syncClosedFiles({ folder }: PartitionLog): Promise<void> {
  const files = folder.filesToSync.map((path) => folder.env.disk.open(path, { create: false }));
  await Promise.all(files.map((file) => file.sync().finally(() => file.close())));
}
