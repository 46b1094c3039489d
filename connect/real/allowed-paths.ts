// adapter: checks whether a path stays inside a set of folders once symbolic links are followed.
import { lstatSync, readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve, sep } from "node:path";
import { orElse } from "../errors.ts";

/** Linux's limit. */
const linksMax = 40;
/** Linux's limit. Following a much longer path step by step would overflow the stack. */
const pathLengthMax = 4_096;

/**
 * Where opening or creating `path` would lead. Unlike `realpath`, it also follows dangling links, and paths
 * such as "file/." that the operating system refuses but SQLite opens.
 */
function physicalPath(path: string, links = 0): string {
  try {
    return realpathSync.native(path);
  } catch (error) {
    if (links > linksMax || dirname(path) === path) throw error;
  }
  const folder = physicalPath(dirname(path), links);
  const entry = join(folder, basename(path));
  if (!lstatSync(entry, { throwIfNoEntry: false })?.isSymbolicLink()) return entry;
  const target = readlinkSync(entry);
  // `join` would remove a ".." of the target before the links in front of it are followed.
  return physicalPath(isAbsolute(target) ? target : folder + sep + target, links + 1);
}

const tryPhysicalPath = (path: string): string | null => orElse(() => physicalPath(path), null);

/** "link/../x" is one file for the operating system, and another for code that normalizes the path first. */
function targetsOf(path: string): (string | null)[] {
  return [...new Set([path, resolve(path)])].map(tryPhysicalPath);
}

function isUnder(target: string | null, roots: readonly (string | null)[]): boolean {
  return roots.some((root) => root !== null && (target === root || target?.startsWith(join(root, sep))));
}

/** For allowed folders: every reading of the path must be inside. False if it cannot be examined. */
export function isWithin(path: string, folders: readonly string[]): boolean {
  const roots = folders.map(tryPhysicalPath);
  return targetsOf(path).every((target) => isUnder(target, roots));
}

/** On Linux, these hold the environment variables and the arguments of a process or thread. */
const processSecrets = /^\/proc\/\d+\/(task\/\d+\/)?(environ|cmdline)$/;

/** For denied files and folders: one reading of the path is enough. */
export function isDenied(path: string, denied: readonly string[]): boolean {
  if (path.length > pathLengthMax) return true;
  const roots = denied.flatMap(targetsOf);
  return targetsOf(path).some((target) => isUnder(target, roots) || processSecrets.test(target ?? ""));
}
