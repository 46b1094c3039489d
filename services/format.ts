// entry: writes and reads the identity of a log directory, for the commands that start nodes.

import { realDisk } from "../base/real/disk.ts";
import type { Uuid } from "../base/uuid.ts";
import { checkIdentity, readIdentity, writeIdentity } from "../cluster/log/directories/directory-identity.ts";
import { hasRecords, hasSegments } from "../cluster/log/directories/partition-folders.ts";
import { metadataTopic } from "./storage/replica-logs.ts";

/**
 * Does nothing when the directory has this identity already. Throws ForeignDirectoryError when it has another
 * one.
 */
export async function formatLogDirectory(options: {
  path: string;
  clusterId: Uuid;
  nodeId: number;
  directoryId: Uuid;
}): Promise<void> {
  const disk = realDisk();
  const { path, ...identity } = options;
  const found = readIdentity(disk, path);
  if (found === null) await writeIdentity(disk, path, identity);
  else checkIdentity(path, found, identity);
}

/** The id of the cluster whose metadata is in one of these directories; null if none has any. */
export function joinedClusterId(paths: readonly string[]): Uuid | null {
  const disk = realDisk();
  for (const path of paths) {
    const folder = `${path}/${metadataTopic}-0`;
    try {
      // A log that starts after a snapshot may be empty.
      const isAtZero = disk.list(folder).includes(`${"0".repeat(20)}.log`);
      if (isAtZero ? hasRecords(disk, folder) : hasSegments(disk, folder))
        return readIdentity(disk, path)?.clusterId ?? null;
    } catch {
      // The node reports an unusable directory when it starts.
    }
  }
  return null;
}
