// shell: the folders of partitions in a log directory: those found when the directory is opened, and new
// ones.
import { DiskError } from "../../../base/disk-error.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { readWholeFile, writeNewFile } from "../durability/atomic-file.ts";
import { baseOffsetsOf, damagedSuffix, deletedSuffix, reasonFile, setAsideSuffix } from "../file-names.ts";

const metadataName = "partition.metadata";

export interface FoundLog {
  readonly topicName: string;
  readonly partition: number;
  readonly topicId: Uuid;
}

export interface FoundFolders {
  readonly logs: readonly FoundLog[];
  /** Names of logs whose topic id was taken from the checkpoint, because their own file is damaged. */
  readonly withDamagedTopicId: ReadonlySet<string>;
  /** Names of logs that an earlier process was about to set aside. */
  readonly condemned: readonly string[];
  /** Paths of folders named *-damaged. */
  readonly damaged: readonly string[];
  /** Paths of folders named *-aside. */
  readonly aside: readonly string[];
  /** Paths of folders whose deletion has begun. */
  readonly deleted: readonly string[];
}

/** `checkpointedId` returns the topic id that the checkpoint has for a log. */
export function findFolders(
  disk: Disk,
  directory: string,
  checkpointedId: (name: string) => Uuid | null,
): FoundFolders {
  const names = disk.list(directory).filter((name) => disk.isDirectory(`${directory}/${name}`));
  const pathsWith = (suffix: string): string[] =>
    names.filter((name) => name.endsWith(suffix)).map((name) => `${directory}/${name}`);
  const logs: FoundLog[] = [];
  const withDamagedTopicId = new Set<string>();
  const condemned: string[] = [];
  for (const name of names) {
    const path = `${directory}/${name}`;
    const [, topicName, partition] = /^(.+)-(\d+)$/.exec(name) ?? [];
    if (topicName === undefined) continue;
    if (disk.exists(`${path}/${reasonFile}`)) {
      condemned.push(name);
      continue;
    }
    let topicId = readTopicId(disk, path);
    const known = checkpointedId(name);
    // A folder without an id and without records may be that of a recreated topic, cut short by a crash.
    if (known !== null && (topicId === null ? hasSegments(disk, path) : differInOnePlace(topicId, known))) {
      topicId = known;
      withDamagedTopicId.add(name);
    }
    if (topicId !== null) logs.push({ topicName, partition: Number(partition), topicId });
  }
  const [damaged, aside, deleted] = [damagedSuffix, setAsideSuffix, deletedSuffix].map(pathsWith);
  return { logs, withDamagedTopicId, condemned, damaged: damaged!, aside: aside!, deleted: deleted! };
}

/** Null if the folder's file is missing or damaged. */
export function readTopicId(disk: Disk, folder: string): Uuid | null {
  const metadata = readWholeFile(disk, `${folder}/${metadataName}`);
  return (metadata && /^topic_id: (\S{22})$/m.exec(Buffer.from(metadata).toString("utf8"))?.[1]) ?? null;
}

/** The file has no checksum, but two random ids are never this close. */
function differInOnePlace(one: Uuid, other: Uuid): boolean {
  return [...one].filter((character, index) => character !== other[index]).length === 1;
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
