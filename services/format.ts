// entry: writes the identity of a log directory before its first use, for `ottla dev` and scripts.
import { realDisk } from "../base/real/disk.ts";
import type { Uuid } from "../base/uuid.ts";
import { checkIdentity, readIdentity, writeIdentity } from "../cluster/log/directories/directory-identity.ts";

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
