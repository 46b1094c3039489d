// shell: the folders of partitions in a log directory: those found when the directory is opened, and new
// ones.
import { DiskError } from "../../base/disk-error.ts";
import type { Disk, DiskFile } from "../../base/ports/disk.ts";
import type { Uuid } from "../../base/uuid.ts";
import { BrokerError } from "../../proto/errors.ts";
import { readWholeFile, writeNewFile } from "./atomic-file.ts";
import { baseOffsetsOf, damagedSuffix, deletedSuffix, setAsideSuffix } from "./file-names.ts";

const metadataName = "partition.metadata";

export interface FoundLog {
  readonly topicName: string;
  readonly partition: number;
  readonly topicId: Uuid;
}

export interface FoundFolders {
  readonly logs: readonly FoundLog[];
  /** Paths of damaged logs that the controller does not know about yet. */
  readonly damaged: readonly string[];
  /** Names of folders whose topic id is missing or damaged. */
  readonly withoutTopicId: readonly string[];
  /** Paths of folders whose deletion has begun. */
  readonly deleted: readonly string[];
}

export function findFolders(disk: Disk, directory: string): FoundFolders {
  const logs: FoundLog[] = [];
  const damaged: string[] = [];
  const withoutTopicId: string[] = [];
  const deleted: string[] = [];
  for (const name of disk.list(directory)) {
    const path = `${directory}/${name}`;
    if (!disk.isDirectory(path) || name.endsWith(setAsideSuffix)) continue;
    if (name.endsWith(deletedSuffix)) {
      deleted.push(path);
      continue;
    }
    if (name.endsWith(damagedSuffix)) {
      damaged.push(path);
      continue;
    }
    const [, topicName, partition] = /^(.+)-(\d+)$/.exec(name) ?? [];
    if (topicName === undefined) continue;
    const metadata = readWholeFile(disk, `${path}/${metadataName}`);
    const topicId = metadata && /^topic_id: (\S{22})$/m.exec(Buffer.from(metadata).toString("utf8"))?.[1];
    if (topicId) logs.push({ topicName, partition: Number(partition), topicId });
    else withoutTopicId.push(name);
  }
  return { logs, damaged, withoutTopicId, deleted };
}

export function hasSegments(disk: Disk, folder: string): boolean {
  return baseOffsetsOf(disk.list(folder)).length > 0;
}

/**
 * Folders that this process has created. They are synced together: one sync covers all names in the
 * directory.
 */
export class NewFolders {
  readonly #disk: Disk;
  readonly #directory: string;
  /** Their metadata files, which are not synced yet. */
  #files: DiskFile[] = [];
  #synced: Promise<unknown> = Promise.resolve();

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** Creates a folder, or completes one that a crash has left incomplete. False if the disk is full. */
  create(path: string, topicId: Uuid): boolean {
    this.#makeDirectory(path);
    const name = `${path}/${metadataName}`;
    const content = Buffer.from(`version: 0\ntopic_id: ${topicId}\n`);
    const exists = this.#disk.exists(name);
    const file = exists ? this.#disk.open(name, { create: false }) : writeNewFile(this.#disk, name, content);
    if (file === null) return false;
    if (exists) file.writeAt([content], 0);
    this.#files.push(file);
    return true;
  }

  /** If the name is too long for the file system, this log cannot be created, but the disk is fine. */
  #makeDirectory(path: string): void {
    try {
      this.#disk.makeDirectory(path);
    } catch (error) {
      if (!(error instanceof DiskError) || error.code !== "ENAMETOOLONG") throw error;
      const text = "the name is too long for the file system; use a shorter topic name";
      throw new BrokerError("KAFKA_STORAGE_ERROR", `${path}: ${text}`);
    }
  }

  /** When this resolves, all folders that were created before the call are on stable storage. */
  async sync(): Promise<void> {
    if (this.#files.length > 0) {
      const files = this.#files;
      this.#files = [];
      const metadata = files.map((file) => file.sync().finally(() => file.close()));
      this.#synced = Promise.all([this.#synced, this.#disk.syncDirectory(this.#directory), ...metadata]);
    }
    await this.#synced;
  }
}
