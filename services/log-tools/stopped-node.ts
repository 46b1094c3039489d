// entry: runs the log tools on the directories of a stopped node, including those of its extra brokers.
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { DiskError } from "../../base/disk-error.ts";
import type { DiskLock } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import { readOnlyDisk } from "../../base/real/disk.ts";
import { realEnv } from "../../base/real/env.ts";
import {
  DirectoryInUseError,
  ForeignDirectoryError,
  readIdentity,
} from "../../cluster/log/directories/directory-identity.ts";
import { extraBrokersFolder } from "../config/node-config.ts";
import { StoredMetadata } from "../recovery/stored-metadata.ts";
import { checkDirectory, type DirectoryReport, type LogSelection } from "./check-directory.ts";
import { salvageDirectory } from "./salvage-directory.ts";

/** The reports say what the broker's log would. */
const silent: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent };

/** It also reads backups that this user may not write. */
export function readingEnv(): Env {
  return { ...realEnv({ processMetrics: false }), log: silent, disk: readOnlyDisk() };
}

/** Throws ForeignDirectoryError for a path that is no log directory. */
export function directoriesIn(paths: readonly string[]): string[] {
  const { disk } = readingEnv();
  const all = paths
    .map((path) => resolve(path))
    .flatMap((path) => {
      if (!disk.isDirectory(path) || readIdentity(disk, path) === null)
        throw new ForeignDirectoryError(`${path} has no meta.properties; name a folder of log.dirs`);
      const extras = extraBrokersFolder(path);
      const ofExtras = disk.isDirectory(extras) ? disk.list(extras).map((id) => `${extras}/${id}`) : [];
      return [path, ...ofExtras.filter((one) => disk.isDirectory(one) && readIdentity(disk, one) !== null)];
    });
  return [...new Set(all)];
}

export async function checkStopped(path: string, selection: LogSelection): Promise<DirectoryReport> {
  const env = readingEnv();
  let lock: DiskLock | null = null;
  try {
    lock = env.disk.lock(path);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    if (error.code === "ELOCKED") throw new DirectoryInUseError(path);
  }
  try {
    return await checkDirectory(env, path, selection);
  } finally {
    lock?.release();
  }
}

export function salvageStopped(
  path: string,
  selection: Parameters<typeof salvageDirectory>[2],
): Promise<DirectoryReport> {
  return asOwner([path], (env) => salvageDirectory(env, path, selection));
}

/** Extra brokers are left out, because they follow the metadata of their node. */
export function openStoppedMetadata(paths: readonly string[]): Promise<StoredMetadata> {
  const named = directoriesIn(paths).filter((one) => paths.some((path) => resolve(path) === one));
  return asOwner(named, (env) => StoredMetadata.open(env, named));
}

async function asOwner<T>(paths: readonly string[], write: (env: Env) => Promise<T>): Promise<T> {
  for (const path of paths) {
    const owner = statSync(`${path}/meta.properties`).uid;
    if ((process.getuid?.() ?? owner) === owner) continue;
    throw new ForeignDirectoryError(
      `${path} belongs to user ${owner}; run this command as that ` +
        "user, or the node cannot write the new files",
    );
  }
  try {
    return await write({ ...realEnv({ processMetrics: false }), log: silent });
  } catch (error) {
    throw error instanceof DiskError && error.code === "ELOCKED" ? new DirectoryInUseError(paths[0]!) : error;
  }
}
