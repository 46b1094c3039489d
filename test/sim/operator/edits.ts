// test: the operator's faults: edits of settings and directories between a stop and a start.
import type { VirtualFolder } from "../../../base/virtual/name-tree.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { NodeConfig } from "../../../services/config/node-config.ts";
import { dataPath, type SimNode, secondPath } from "../sim-node.ts";
import type { OperatorKind } from "../subjects.ts";
import { copyOf, filesOf, put } from "./disks.ts";

const thirdPath = "/data3";
export const directoryPaths = [dataPath, secondPath, thirdPath];

/** Takes an edit back, while the node is down again. */
export type Undo = () => void;

/** The edits that destroy nothing. Each returns how to undo it, or null if it may stay. */
export const harmlessEdits = {
  reorderedDirectories: (node) => configure(node, { logDirs: node.config.logDirs.toReversed() }, true),
  addedDirectory: (node, random) => {
    const others = node.config.logDirs.filter((path) => path !== thirdPath);
    return configure(
      node,
      { logDirs: random.chance(0.5) ? [thirdPath, ...others] : [...others, thirdPath] },
      true,
    );
  },
  newMetadataDirectory: (node) => configure(node, { metadataLogDir: "/new" }),
  missingDirectory: (node, random) => {
    const path = random.pick(node.config.logDirs);
    const how = random.pick(["broken", "unlisted", "unmounted"]);
    if (how === "unlisted")
      return configure(node, { logDirs: node.config.logDirs.filter((one) => one !== path) });
    if (how === "unmounted") return unmount(node, path);
    const { brokenPaths } = node.machine.disk.faults;
    brokenPaths.add(path);
    return () => brokenPaths.delete(path);
  },
  swappedDirectories: (node) => {
    const [first, second] = [dataPath, secondPath].map((path) => copyOf(node, path));
    put(node, dataPath, second!);
    put(node, secondPath, first!);
    return null;
  },
  changedId: (node, random) =>
    configure(node, random.chance(0.5) ? { nodeId: node.id + 10 } : { clusterId: "AAAAAAAAAAAAAAAAAAAAAQ" }),
} satisfies Partial<Record<OperatorKind, (node: SimNode, random: SeededRandom) => Undo | null>>;

function configure(node: SimNode, change: Partial<NodeConfig>, mayStay = false): Undo | null {
  const before = node.config;
  node.config = { ...before, metadataLogDir: (change.logDirs ?? before.logDirs)[0]!, ...change };
  if (mayStay) return null;
  return () => {
    node.config = before;
  };
}

/** The node finds an empty mount point. What it writes there stays on the disk, hidden by the mount. */
function unmount(node: SimNode, path: string): Undo {
  const away = `/unmounted${node.lives}`;
  put(node, away, copyOf(node, path));
  put(node, path, null);
  return () => {
    put(node, `/hidden${node.lives}`, copyOf(node, path));
    put(node, path, copyOf(node, away));
    put(node, away, null);
  };
}

export function hasHiddenFiles(node: SimNode): boolean {
  return node.machine.disk.names.files().some(({ path }) => path.startsWith("/hidden"));
}

export function holdsMetadata(node: SimNode, path: string): boolean {
  return node.machine.disk.names.find(`${path}/__cluster_metadata-0`) !== null;
}

export type Backup = ReadonlyMap<string, VirtualFolder | null>;

export function backUp(node: SimNode, paths: readonly string[]): Backup {
  return new Map(paths.map((path) => [path, copyOf(node, path)]));
}

export function restore(node: SimNode, backup: Backup): void {
  for (const [path, folder] of backup) put(node, path, folder);
}

/** Mostly in segments; never in the metadata, which has no salvage. */
export function flipBit(node: SimNode, random: SeededRandom): void {
  const files = filesOf(node).filter(({ file }) => file.current.length > 0);
  const segments = files.filter(({ path }) => path.endsWith(".log"));
  const { path, file } = random.pick(segments.length > 0 && random.chance(0.75) ? segments : files);
  // The checksum omits the first bytes of a batch.
  node.machine.disk.rot(path, random.below(Math.min(file.current.length, random.pick([17, 1e9, 1e9, 1e9]))));
}

/** What a careless copy, or a file system's repair, leaves: the files that were written last are gone. */
export function loseNewestFiles(node: SimNode, random: SeededRandom): void {
  const newestFirst = filesOf(node).toSorted((one, other) => other.file.modifiedMs - one.file.modifiedMs);
  for (const { path } of newestFirst.slice(0, 1 + random.below(14))) put(node, path, null);
}
