// shell: the folders of partitions in a log directory: those found when the directory is opened, and new
// ones.
import { DiskError } from "../../../base/disk-error.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import { SharedRounds } from "../../../base/shared-rounds.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { readWholeFile, writeNewFile, writeSyncedFile } from "../durability/atomic-file.ts";
import {
  baseOffsetsOf,
  damagedSuffix,
  deletedSuffix,
  paddedOffset,
  reasonFile,
  setAsideSuffix,
} from "../file-names.ts";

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
  /** Names of folders that have records, although neither they nor a checkpoint have their topic id. */
  readonly unidentified: readonly string[];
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
  const unidentified: string[] = [];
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
    else if (hasRecords(disk, path)) unidentified.push(name);
  }
  const [damaged, aside, deleted] = [damagedSuffix, setAsideSuffix, deletedSuffix].map(pathsWith);
  return {
    logs,
    withDamagedTopicId,
    unidentified,
    condemned,
    damaged: damaged!,
    aside: aside!,
    deleted: deleted!,
  };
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

export function hasRecords(disk: Disk, folder: string): boolean {
  return baseOffsetsOf(disk.list(folder)).some((base) => {
    const file = disk.open(`${folder}/${paddedOffset(base)}.log`, { create: false });
    try {
      return file.size() > 0;
    } finally {
      file.close();
    }
  });
}

/** Syncs what the journal may have held in place of a folder: its topic id and its last segment. */
export async function syncFolder(disk: Disk, folder: string): Promise<void> {
  const last = baseOffsetsOf(disk.list(folder)).slice(-1);
  for (const name of [metadataName, ...last.map((base) => `${paddedOffset(base)}.log`)]) {
    if (!disk.exists(`${folder}/${name}`)) continue;
    const file = disk.open(`${folder}/${name}`, { create: false });
    await file.sync().finally(() => file.close());
  }
}

function metadataOf(topicId: Uuid): Uint8Array {
  return Buffer.from(`version: 0\ntopic_id: ${topicId}\n`);
}

/**
 * Creates or completes a folder that was never synced, unless it belongs to another topic. The caller syncs
 * the names in it, and its own.
 */
export async function restoreFolder(disk: Disk, path: string, topicId: Uuid): Promise<void> {
  disk.makeDirectory(path);
  const found = readTopicId(disk, path);
  if (found !== null && found !== topicId && !differInOnePlace(found, topicId)) return;
  if (found === null) return await writeSyncedFile(disk, `${path}/${metadataName}`, metadataOf(topicId));
  // In place, which needs no free space.
  const file = disk.open(`${path}/${metadataName}`, { create: false });
  try {
    file.writeAt([metadataOf(topicId)], 0);
    await file.sync();
  } finally {
    file.close();
  }
}

/** Folders that this process has created. One sync of the directory covers the names of all of them. */
export class NewFolders {
  readonly #disk: Disk;
  readonly #names: SharedRounds<void>;
  /** By the folder's path: its metadata file until a sync begins, and then that sync until it succeeds. */
  readonly #unsynced = new Map<string, DiskFile | Promise<unknown>>();

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#names = new SharedRounds(() => disk.syncDirectory(directory));
  }

  /** Creates a folder, or completes one that a crash has left incomplete. False if the disk is full. */
  create(path: string, topicId: Uuid): boolean {
    this.#makeDirectory(path);
    const name = `${path}/${metadataName}`;
    const content = metadataOf(topicId);
    const exists = this.#disk.exists(name);
    const file = exists ? this.#disk.open(name, { create: false }) : writeNewFile(this.#disk, name, content);
    if (file === null) return false;
    if (exists) file.writeAt([content], 0);
    const earlier = this.#unsynced.get(path);
    if (earlier !== undefined && !(earlier instanceof Promise)) earlier.close();
    this.#unsynced.set(path, file);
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

  /** When this resolves, the folder's name and its metadata file are on stable storage. */
  async sync(path: string): Promise<void> {
    const file = this.#unsynced.get(path);
    if (file === undefined || file instanceof Promise) return void (await file);
    const synced = Promise.all([this.#names.join(), file.sync().finally(() => file.close())]);
    this.#unsynced.set(path, synced);
    await synced;
    if (this.#unsynced.get(path) === synced) this.#unsynced.delete(path);
  }

  async syncAll(): Promise<void> {
    await Promise.all([...this.#unsynced.keys()].map((path) => this.sync(path)));
  }

  /** The folder is being deleted. */
  forget(path: string): void {
    const file = this.#unsynced.get(path);
    this.#unsynced.delete(path);
    if (file !== undefined && !(file instanceof Promise)) file.close();
  }
}
