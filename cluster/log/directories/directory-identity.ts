// shell: which cluster and node a log directory belongs to, and its own id: the file meta.properties. A node
// that opens a directory locks it and checks its identity.
import type { Disk, DiskLock } from "../../../base/ports/disk.ts";
import type { Random } from "../../../base/ports/random.ts";
import { randomUuid, type Uuid } from "../../../base/uuid.ts";
import { readWholeFile, replaceFile } from "../durability/atomic-file.ts";

const formatVersion = 1;
const fileName = "meta.properties";

export interface DirectoryIdentity {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
}

/**
 * The folder does not match the configuration, or has a newer format. This is invalid input, so the exit code
 * is 2.
 */
export class ForeignDirectoryError extends Error {
  readonly exitCode = 2;

  constructor(message: string) {
    super(message);
    this.name = "ForeignDirectoryError";
  }
}

/** The other process may be about to end, so a supervisor should try again. */
export class DirectoryInUseError extends Error {
  constructor(path: string) {
    super(`${path} is in use by another process, perhaps in another container; stop that node first`);
    this.name = "DirectoryInUseError";
  }
}

/** Null when the folder was never formatted. Throws ForeignDirectoryError. */
export function readIdentity(disk: Disk, path: string): DirectoryIdentity | null {
  const bytes = readWholeFile(disk, `${path}/${fileName}`);
  if (bytes === null) return null;
  const text = Buffer.from(bytes).toString("utf8");
  // Kafka's file has the same name and entries, below a comment with the date that Java writes.
  if (text.startsWith("#")) {
    throw new ForeignDirectoryError(
      `${path} holds data of Apache Kafka, which Ottla does not read; name another folder in log.dirs, or ` +
        `empty this one`,
    );
  }
  const entries = text
    .split("\n")
    .filter((line) => line.includes("="))
    .map((line): [string, string] => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]);
  const values = new Map(entries);
  const version = Number(values.get("version"));
  if (version > formatVersion) {
    throw new ForeignDirectoryError(
      `${path} has format version ${version}; this Ottla knows versions up to ${formatVersion}: use the ` +
        `newer Ottla that wrote it`,
    );
  }
  const clusterId = values.get("cluster.id");
  const nodeId = Number(values.get("node.id"));
  const directoryId = values.get("directory.id");
  if (version !== formatVersion || !clusterId || !directoryId || !Number.isInteger(nodeId)) {
    throw new ForeignDirectoryError(
      `${path}/${fileName} is damaged: it lacks version, cluster.id, node.id or directory.id`,
    );
  }
  return { clusterId, nodeId, directoryId };
}

export async function writeIdentity(disk: Disk, path: string, identity: DirectoryIdentity): Promise<void> {
  disk.makeDirectory(path);
  const text =
    `version=${formatVersion}\ncluster.id=${identity.clusterId}\nnode.id=${identity.nodeId}\n` +
    `directory.id=${identity.directoryId}\n`;
  await replaceFile(disk, path, fileName, Buffer.from(text));
}

/** Throws ForeignDirectoryError when the folder belongs to another cluster or node. */
export function checkIdentity(
  path: string,
  found: DirectoryIdentity,
  wanted: { clusterId: string | null; nodeId: number },
): void {
  if (wanted.clusterId !== null && found.clusterId !== wanted.clusterId) {
    throw new ForeignDirectoryError(
      `${path} belongs to cluster ${found.clusterId}, this node is configured for cluster ` +
        `${wanted.clusterId}; name another folder in log.dirs, or the right cluster.id`,
    );
  }
  if (found.nodeId !== wanted.nodeId) {
    throw new ForeignDirectoryError(
      `${path} belongs to node ${found.nodeId}, this is node ${wanted.nodeId}; name another folder in ` +
        `log.dirs, or the right node.id`,
    );
  }
}

export interface LockedDirectory {
  readonly lock: DiskLock;
  readonly identity: DirectoryIdentity;
}

/** Creates the folder if needed, and locks it. Throws DiskError, with ELOCKED if another process has it. */
export function lockDirectory(disk: Disk, path: string): DiskLock {
  disk.makeDirectory(path);
  return disk.lock(path);
}

/**
 * Formats a locked folder if needed. When this resolves, everything that an earlier process created or
 * renamed in it is on stable storage. Throws ForeignDirectoryError.
 */
export async function claimDirectory(
  { disk, random }: { disk: Disk; random: Random },
  path: string,
  owner: { clusterId: string | null; nodeId: number },
): Promise<DirectoryIdentity> {
  await syncParents(disk, path);
  await disk.syncDirectory(path);
  let identity = readIdentity(disk, path);
  if (identity === null) {
    const clusterId = owner.clusterId ?? randomUuid(random);
    identity = { clusterId, nodeId: owner.nodeId, directoryId: randomUuid(random) };
    await writeIdentity(disk, path, identity);
  }
  checkIdentity(path, identity, owner);
  return identity;
}

/** The folder's name must be on stable storage, and so must those of its parents, which may be new too. */
async function syncParents(disk: Disk, path: string): Promise<void> {
  for (let slash = path.lastIndexOf("/"); slash >= 0; slash = path.lastIndexOf("/", slash - 1)) {
    await disk.syncDirectory(path.slice(0, slash) || "/");
    if (slash === 0) return;
  }
}
