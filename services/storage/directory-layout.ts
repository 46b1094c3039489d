// shell: finds out which of a node's directories holds its metadata, and whether they fit together, without
// writing to them. The settings only say where new metadata goes: a node that began with empty metadata after
// an edit would not recognize its own logs.
import { DiskError } from "../../base/disk-error.ts";
import type { Disk, DiskLock } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import {
  checkIdentity,
  type DirectoryIdentity,
  DirectoryInUseError,
  ForeignDirectoryError,
  lockDirectory,
  readIdentity,
} from "../../cluster/log/directories/directory-identity.ts";
import { hasSegments } from "../../cluster/log/directories/partition-folders.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { metadataTopic } from "./replica-logs.ts";

const metadataFolder = `${metadataTopic}-0`;

interface UsableDirectory {
  readonly path: string;
  /** Null if it was never formatted. */
  readonly identity: DirectoryIdentity | null;
  readonly hasMetadata: boolean;
  /** It holds a segment of some partition. */
  readonly hasLogs: boolean;
}

interface UnusableDirectory {
  readonly path: string;
  readonly error: DiskError;
}

type DirectorySurvey = UsableDirectory | UnusableDirectory;

export interface DirectoryLayout {
  /** The directories to open. The first holds the metadata. */
  readonly paths: readonly string[];
  readonly unusable: readonly UnusableDirectory[];
  /** Null for a new cluster. */
  readonly clusterId: string | null;
  readonly warnings: readonly string[];
}

type Settings = Pick<NodeConfig, "nodeId" | "clusterId" | "logDirs" | "metadataLogDir" | "voters">;

/** Adds the directory's lock to `locks`. Throws DirectoryInUseError. */
export function lockAndSurvey(disk: Disk, path: string, locks: Map<string, DiskLock>): DirectorySurvey {
  try {
    locks.set(path, lockDirectory(disk, path));
    const folders = disk.list(path).filter((name) => /-\d+$/.test(name));
    const isReplicaWithRecords = (name: string): boolean =>
      name !== metadataFolder && disk.isDirectory(`${path}/${name}`) && hasSegments(disk, `${path}/${name}`);
    return {
      path,
      identity: readIdentity(disk, path),
      hasMetadata: folders.includes(metadataFolder),
      hasLogs: folders.some(isReplicaWithRecords),
    };
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    if (error.code !== "ELOCKED") return { path, error };
    throw new DirectoryInUseError(path);
  }
}

/** Throws ForeignDirectoryError, or the DiskError of a directory that is needed for the metadata. */
export function layoutOf(settings: Settings, surveys: readonly DirectorySurvey[]): DirectoryLayout {
  const usable = surveys.filter((one): one is UsableDirectory => !("error" in one));
  const unusable = surveys.filter((one): one is UnusableDirectory => "error" in one);
  const clusterId = clusterOf(settings, usable);
  const found = findMetadata(settings, usable);
  if (found === null) checkNewMetadata(settings, usable, unusable);
  const path = found ?? settings.metadataLogDir;
  const data = usable.map((one) => one.path).filter((one) => settings.logDirs.includes(one));
  const warnings = usable
    .filter(({ identity, hasLogs }) => identity === null && hasLogs)
    .map(
      (one) =>
        `${one.path} holds partitions but no meta.properties, so it counts as a new directory. Those that ` +
        "have no other replica stay offline until `ottla cluster " +
        "elect-leaders --unclean` continues with them",
    );
  for (const other of usable.filter((one) => one.hasMetadata && one.path !== path)) {
    warnings.push(
      `${other.path} holds another ${metadataFolder}, which this node does not use. If that is the right ` +
        `one, set metadata.log.dir=${other.path}; otherwise move it away`,
    );
  }
  if (path !== settings.metadataLogDir) {
    warnings.push(
      `this node's metadata is in ${path} and stays there, although the settings name ` +
        `${settings.metadataLogDir}; set metadata.log.dir=${path}`,
    );
  }
  return { paths: [...new Set([path, ...data])], unusable, clusterId, warnings };
}

function clusterOf(settings: Settings, usable: readonly UsableDirectory[]): string | null {
  const formatted = usable.flatMap(({ path, identity }) => (identity === null ? [] : [{ path, identity }]));
  for (const { path, identity } of formatted) {
    checkIdentity(path, identity, settings);
    const first = formatted[0]!;
    if (identity.clusterId === first.identity.clusterId) continue;
    throw new ForeignDirectoryError(
      `${path} belongs to cluster ${identity.clusterId}, and ${first.path} to cluster ` +
        `${first.identity.clusterId}; one node cannot use both`,
    );
  }
  return settings.clusterId ?? formatted[0]?.identity.clusterId ?? null;
}

function findMetadata(
  { metadataLogDir, nodeId, voters }: Settings,
  usable: readonly UsableDirectory[],
): string | null {
  const holders = usable.filter(({ hasMetadata }) => hasMetadata);
  // A start without the metadata directory leaves a second copy in another one.
  const voterId = voters.find(({ id }) => id === nodeId)?.directoryId;
  const configured =
    holders.find(({ identity }) => identity !== null && identity.directoryId === voterId) ??
    holders.find(({ path }) => path === metadataLogDir);
  if (configured === undefined && holders.length > 1) {
    throw new ForeignDirectoryError(
      `${holders.map(({ path }) => path).join(" and ")} each hold a ${metadataFolder}; set ` +
        "metadata.log.dir to the one that this node used last",
    );
  }
  const holder = configured ?? holders[0];
  if (holder?.identity === null) {
    throw new ForeignDirectoryError(
      `${holder.path} holds ${metadataFolder} but no meta.properties, which says whose metadata that is; ` +
        "put the file back, or move the two together",
    );
  }
  return holder?.path ?? null;
}

/** A node may begin with empty metadata if it is new, or can copy the metadata from other voters. */
function checkNewMetadata(
  { nodeId, voters, metadataLogDir }: Settings,
  usable: readonly UsableDirectory[],
  unusable: readonly UnusableDirectory[],
): void {
  const configured = unusable.find(({ path }) => path === metadataLogDir);
  if (configured !== undefined) throw configured.error;
  const used = usable.find(({ hasLogs }) => hasLogs);
  if (used === undefined) return;
  const problem = `${used.path} holds partitions, but no directory of this node holds its ${metadataFolder}`;
  const [broken] = unusable;
  if (broken !== undefined) {
    throw new ForeignDirectoryError(
      `${problem}. It may be in ${broken.path}, which cannot be used (${broken.error.message}); repair ` +
        "that directory, or remove it from log.dirs",
    );
  }
  if (voters.length === 0 || voters.some(({ id }) => id !== nodeId)) return;
  throw new ForeignDirectoryError(
    `${problem}, and there is no other voter to copy it from. Mount that directory, or name it in ` +
      `metadata.log.dir; to start a new cluster instead, move everything out of ${used.path}`,
  );
}

/** The log and its snapshots hold the keys of SCRAM users. Some volumes do not allow a change of mode. */
export function restrictMetadataFolder({ disk, log }: Env, folder: string): void {
  try {
    disk.restrictToOwner?.(folder);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    const text = "cannot give the metadata folder mode 0700; make sure that other accounts cannot read it";
    log.warn({ folder, error: error.message }, text);
  }
}
