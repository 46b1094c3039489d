// shell: the log directories of a node: opens them together, and keeps track of those that fail.
import { DiskError } from "../../base/disk-error.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Disk, DiskLock } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import type { Tiering } from "../../cluster/tiering/tiering.ts";
import type { RecordIntake } from "../../proto/broker-api.ts";
import type { RegisterBrokerRequest } from "../../proto/peer/peer-api.ts";
import type { LogDirState } from "../broker/deps.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { layoutOf, lockAndSurvey } from "./directory-layout.ts";

interface DirectoryClaim {
  readonly path: string;
  readonly lock: DiskLock;
  readonly clusterId: Uuid | null;
  readonly incarnationId: Uuid | null;
  readonly isMetadata: boolean;
  readonly memory: MemoryBudget | undefined;
  readonly otherPaths: readonly string[];
}

/** Directories that failed while the node runs. */
class FailedDirectories {
  readonly ids = new Set<Uuid>();
  readonly #listeners: ((directoryId: Uuid) => void)[] = [];

  onFailure(listener: (directoryId: Uuid) => void): void {
    this.#listeners.push(listener);
  }

  add(directoryId: Uuid): void {
    if (this.ids.has(directoryId)) return;
    this.ids.add(directoryId);
    for (const listener of this.#listeners) listener(directoryId);
  }
}

export class LogDirectories {
  readonly clusterId: Uuid;
  readonly all: readonly LogDirectory[];
  /** The directories in log.dirs, which hold replicas. */
  readonly data: readonly LogDirectory[];
  /** Holds the metadata log and the vote. */
  readonly metadata: LogDirectory;
  readonly failed: FailedDirectories;
  /** Closed while a working data directory has a full backlog. */
  readonly intake: RecordIntake;

  /**
   * Changes nothing until all directories are locked and fit together, and then calls `onLocked`. Throws
   * ForeignDirectoryError if they do not fit, and DirectoryInUseError.
   */
  static async open(
    config: NodeConfig,
    env: Env,
    process: { incarnationId: Uuid; onLocked?: (() => void) | undefined; memory?: MemoryBudget },
  ): Promise<LogDirectories> {
    const failed = new FailedDirectories();
    const all: LogDirectory[] = [];
    const locks = new Map<string, DiskLock>();
    try {
      const paths = [...new Set([config.metadataLogDir, ...config.logDirs])];
      const layout = layoutOf(
        config,
        paths.map((path) => lockAndSurvey(env.disk, path, locks)),
      );
      process.onLocked?.();
      for (const { path, error } of layout.unusable) logUnusable(env, path, error);
      for (const warning of layout.warnings) env.log.warn({}, warning);
      for (const path of layout.paths) {
        const lock = locks.get(path)!;
        locks.delete(path);
        const clusterId = layout.clusterId ?? all[0]?.identity.clusterId ?? null;
        const isMetadata = all.length === 0;
        const incarnationId = config.isBroker && config.logDirs.includes(path) ? process.incarnationId : null;
        const otherPaths = layout.paths.filter((other) => other !== path);
        const claim = {
          path,
          otherPaths,
          lock,
          clusterId,
          incarnationId,
          isMetadata,
          memory: process.memory,
        };
        const directory = await openDirectory(claim, { config, env, failed });
        if (directory !== null) all.push(directory);
      }
    } catch (error) {
      for (const directory of all) await directory.close();
      throw error;
    } finally {
      for (const lock of locks.values()) releaseUnused(lock);
    }
    return new LogDirectories(config, all, failed);
  }

  /** The first of `all` holds the metadata. */
  private constructor(config: NodeConfig, all: readonly LogDirectory[], failed: FailedDirectories) {
    this.all = all;
    this.data = all.filter(({ path }) => config.logDirs.includes(path));
    this.metadata = all[0]!;
    this.clusterId = this.metadata.identity.clusterId;
    this.failed = failed;
    this.intake = recordIntake(this.data);
  }

  /** Ids of the data directories that have not failed. */
  get workingIds(): Uuid[] {
    return this.working.map(({ identity }) => identity.directoryId);
  }

  get working(): LogDirectory[] {
    return this.data.filter(({ failure }) => failure === null);
  }

  /** Ids of the directories that may have lost writes, whatever their logs look like. */
  uncleanIds(flushPolicy: NodeConfig["flushPolicy"]): Uuid[] {
    return this.all
      .filter(
        (directory) => directory.integrity.hasUnreportedDamage || mayHaveLostWrites(directory, flushPolicy),
      )
      .map(({ identity }) => identity.directoryId);
  }

  /** For the registration: the directories in which only some logs have lost records, and those logs. */
  damage(
    flushPolicy: NodeConfig["flushPolicy"],
  ): Pick<RegisterBrokerRequest, "partlyDamagedDirectoryIds" | "damagedLogs" | "salvagedLogs"> {
    const namesIn = ({ integrity, damaged }: LogDirectory): string[] =>
      integrity.unreportedNames === null ? [] : [...integrity.unreportedNames, ...damaged.marks.keys()];
    const partlyDamaged = this.working.filter(
      (directory) => !mayHaveLostWrites(directory, flushPolicy) && namesIn(directory).length > 0,
    );
    const marks = partlyDamaged.flatMap(({ damaged }) => [...damaged.marks]);
    return {
      partlyDamagedDirectoryIds: partlyDamaged.map(({ identity }) => identity.directoryId),
      damagedLogs: partlyDamaged.flatMap(namesIn),
      salvagedLogs: marks.filter(([, { state }]) => state === "accepted").map(([name]) => name),
    };
  }

  async close(): Promise<void> {
    for (const directory of this.all) await directory.close();
  }
}

function recordIntake(directories: readonly LogDirectory[]): RecordIntake {
  const listeners: (() => void)[] = [];
  const isClosed = (): boolean => directories.some(({ backlog }) => backlog.isClosed);
  for (const { backlog } of directories) {
    backlog.setListener(() => {
      if (!isClosed()) for (const run of listeners) run();
    });
  }
  return {
    get isClosed() {
      return isClosed();
    },
    onOpen: (run) => void listeners.push(run),
  };
}

function releaseUnused(lock: DiskLock): void {
  try {
    lock.release();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
}

function logUnusable({ log }: Env, directory: string, error: DiskError): void {
  const text = "a log directory cannot be used; this node starts without it";
  log.error({ directory, error: error.message }, text);
}

/**
 * Null when the disk does not work: the node starts without that directory, and its replicas are copied to
 * the others. The metadata directory is required: it holds the vote.
 */
async function openDirectory(
  { isMetadata, ...claim }: DirectoryClaim,
  { config, env, failed }: { config: NodeConfig; env: Env; failed: FailedDirectories },
): Promise<LogDirectory | null> {
  try {
    const directory: LogDirectory = await LogDirectory.open({
      env,
      ...claim,
      nodeId: config.nodeId,
      reserveBytes: config.diskReserveBytes,
      usesOsPolicy: config.flushPolicy === "os",
      onFailed: (reason) => {
        if (isMetadata) halt(env, `the metadata log directory failed: ${reason}`);
        else failed.add(directory.identity.directoryId);
      },
    });
    return directory;
  } catch (error) {
    if (isMetadata || !(error instanceof DiskError)) throw error;
    logUnusable(env, claim.path, error);
    return null;
  }
}

/**
 * Ends the process. For an embedded broker `halt` throws instead, and the directory may call this within a
 * promise, where the error would end the whole process.
 */
function halt(env: Env, reason: string): void {
  try {
    env.host.halt(reason);
  } catch {
    // The embedded broker has ended: nothing that it still does has an effect.
  }
}

/**
 * With flush policy `os` the last writes may have been in the page cache only: they are lost if the machine
 * restarted and the node was not stopped cleanly. With `durable` such writes were never acknowledged. The
 * present policy stands in for that of an earlier release, which did not record it.
 */
export function mayHaveLostWrites(directory: LogDirectory, flushPolicy: NodeConfig["flushPolicy"]): boolean {
  const { reliedOnCache, isSameBoot } = directory.integrity;
  return (reliedOnCache || flushPolicy === "os") && !directory.wasClean && !isSameBoot;
}

/** For DescribeLogDirs. */
export function logDirStates(
  directories: readonly LogDirectory[],
  disk: Pick<Disk, "freeBytes" | "totalBytes">,
  partitions: () => Iterable<Partition>,
  tiering: Pick<Tiering, "statusOf">,
): LogDirState[] {
  return directories.map((directory) => ({
    path: directory.path,
    hasFailed: directory.failure !== null,
    ...spaceOf(directory, disk),
    *replicas() {
      for (const partition of partitions()) {
        const isHere = partition.directoryId === directory.identity.directoryId;
        if (!isHere || partition.role === "offline") continue;
        const { topicName, partition: index } = partition.id;
        const offsetLag = Math.max(0, partition.highWatermark - partition.logEndOffset);
        const tier = () => tiering.statusOf(partition);
        yield { topicName, partition: index, sizeBytes: partition.log.sizeBytes, offsetLag, tier };
      }
    },
  }));
}

/** -1 where the disk reports nothing (KIP-827). The next write finds out whether it has failed. */
function spaceOf(
  directory: LogDirectory,
  disk: Pick<Disk, "freeBytes" | "totalBytes">,
): { usableBytes: number; totalBytes: number } {
  const unknown = { usableBytes: -1, totalBytes: -1 };
  if (directory.failure !== null) return unknown;
  try {
    const { path } = directory;
    return { usableBytes: disk.freeBytes(path), totalBytes: disk.totalBytes(path) };
  } catch (error) {
    if (error instanceof DiskError) return unknown;
    throw error;
  }
}
