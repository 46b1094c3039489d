// adapter: checks whether a path stays inside a set of folders once symbolic links are followed.
import { lstatSync, readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve, sep } from "node:path";

/** Linux's limit. */
const linksMax = 40;

/** Where opening or creating `path` would lead. Unlike `realpath`, it also follows dangling links. */
function physicalPath(path: string, links = 0): string {
  try {
    return realpathSync.native(path);
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === "ENOENT";
    if (!isMissing || links > linksMax || dirname(path) === path) throw error;
  }
  const folder = physicalPath(dirname(path), links);
  const entry = join(folder, basename(path));
  if (!lstatSync(entry, { throwIfNoEntry: false })?.isSymbolicLink()) return entry;
  const target = readlinkSync(entry);
  // `join` would remove a ".." of the target before the links in front of it are followed.
  return physicalPath(isAbsolute(target) ? target : folder + sep + target, links + 1);
}

function tryPhysicalPath(path: string): string | null {
  try {
    return physicalPath(path);
  } catch {
    return null;
  }
}

/** False also if the path cannot be examined. */
export function isWithin(path: string, folders: readonly string[]): boolean {
  const roots = folders.flatMap((folder) => tryPhysicalPath(folder) ?? []);
  // "link/../x" is one file for the operating system, and another for code that normalizes the path first.
  return [...new Set([path, resolve(path)])].every((spelling) => {
    const target = tryPhysicalPath(spelling);
    return roots.some((root) => target === root || target?.startsWith(join(root, sep)));
  });
}
