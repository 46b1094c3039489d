// Finds the files of an input folder, and moves them out of it.
import { type BigIntStats, constants } from "node:fs";
import {
  access,
  copyFile,
  lstat,
  mkdir,
  readdir,
  realpath,
  rename,
  rm,
  stat,
  symlink,
  utimes,
} from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { crc32 } from "node:zlib";
import type { ConnectorContext } from "../../connector.ts";
import { javaPattern } from "../../transforms/java-pattern.ts";
import { nullIfMissing, syncToDisk, systemCode } from "./file-access.ts";
import type { FolderOptions, SortOrder } from "./folder-options.ts";

export interface FoundFile {
  readonly path: string;
  /** Relative to the input folder. */
  readonly name: string;
  readonly size: number;
  readonly modifiedMs: number;
  /** Changes when the file is written or replaced. */
  readonly version: string;
  /** Changes only when the file is replaced. */
  readonly identity: string;
  /** How long it has been unchanged. */
  readonly ageMs: number;
}

export interface Listing {
  readonly files: readonly FoundFile[];
  /** Why some files or subfolders could not be listed. */
  readonly problems: readonly string[];
  /** If false, a file that is not listed may still exist. */
  readonly isComplete: boolean;
}

export const finishedFolder = (options: FolderOptions): string =>
  options["finished.path"] || join(options["input.path"], "finished");

export const failedFolder = (options: FolderOptions): string =>
  options["error.path"] || join(options["input.path"], "failed");

const versionOf = ({ ino, size, mtimeNs, ctimeNs }: BigIntStats): string =>
  crc32(`${ino} ${size} ${mtimeNs} ${ctimeNs}`).toString(36);

/** The time of birth tells files apart that got the same inode. */
export const identityOf = ({ ino, birthtimeNs }: BigIntStats): string =>
  (crc32(`${ino} ${birthtimeNs}`) % 36 ** 4).toString(36);

export async function isUnchanged({ path, version }: FoundFile): Promise<boolean> {
  const status = await stat(path, { bigint: true }).catch(nullIfMissing);
  return status !== null && versionOf(status) === version;
}

/** What operating systems, editors, browsers and upload tools add to a name. */
const temporaryMarks = /^(?:\._?|~\$)|(?:\.(?:te?mp|part|partial|filepart|crdownload|swp|processing)|~)$/gi;
const systemFile = /^(?:thumbs\.db|desktop\.ini)$/i;

/** A hidden or temporary file is read only if the pattern asks for that mark, as `.*\.tmp` does. */
function isWanted(name: string, pattern: { test(text: string): boolean }): boolean {
  const marks = systemFile.test(name) ? systemFile : temporaryMarks;
  const unmarked = [name.replace(marks, ""), name.replace(marks, (mark) => mark.replace(/[a-z]/gi, "x"))];
  return pattern.test(name) && unmarked.every((other) => other === name || !pattern.test(other));
}

const comparisons: Readonly<Record<SortOrder, (one: FoundFile, other: FoundFile) => number>> = {
  NameAsc: (one, other) => Number(one.name > other.name) - Number(one.name < other.name),
  NameDesc: (one, other) => comparisons.NameAsc(other, one),
  LengthAsc: (one, other) => one.size - other.size,
  LengthDesc: (one, other) => other.size - one.size,
  LastModifiedAsc: (one, other) => one.modifiedMs - other.modifiedMs,
  LastModifiedDesc: (one, other) => other.modifiedMs - one.modifiedMs,
};

function foundFile(path: string, name: string, status: BigIntStats): FoundFile {
  const modifiedMs = Number(status.mtimeMs);
  // A copy keeps the modification time of another machine, which may be in the future.
  const ageMs = Math.max(0, Date.now() - Math.min(modifiedMs, Number(status.ctimeMs)));
  const size = Number(status.size);
  return { path, name, size, modifiedMs, version: versionOf(status), identity: identityOf(status), ageMs };
}

/** Follows symbolic links that stay inside `files.allowed`. */
export async function listFiles({ options, checkPath }: ConnectorContext<FolderOptions>): Promise<Listing> {
  const pattern = javaPattern(options["input.file.pattern"], "input.file.pattern");
  const isRecursive = options["input.path.walk.recursively"];
  const root = options["input.path"];
  const skipped = [root, finishedFolder(options), failedFolder(options)];
  const visited = new Set(
    await Promise.all(skipped.map((path) => realpath(path).catch(() => resolve(path)))),
  );
  const files: FoundFile[] = [];
  const problems: string[] = [];
  let hasChanged = false;
  const walk = async (folder: string): Promise<void> => {
    const entries = await readdir(join(root, folder), { withFileTypes: true });
    for (const entry of entries.sort((one, other) => (one.name < other.name ? -1 : 1))) {
      const mayBeFile = !entry.isDirectory() && isWanted(entry.name, pattern);
      const mayBeFolder = isRecursive && !entry.isFile() && !entry.name.startsWith(".");
      if (!mayBeFile && !mayBeFolder) continue;
      const name = join(folder, entry.name);
      const path = join(root, name);
      try {
        if (entry.isSymbolicLink()) checkPath(path);
        const status = await stat(path, { bigint: true });
        if (status.isFile() && mayBeFile) files.push(foundFile(path, name, status));
        if (!status.isDirectory() || !mayBeFolder) continue;
        const real = await realpath(path);
        if (visited.has(real)) continue;
        visited.add(real);
        await walk(name);
      } catch (error) {
        if (systemCode(error) !== "ENOENT") problems.push(`${path} is skipped: ${(error as Error).message}`);
        else if (entry.isSymbolicLink()) problems.push(`${path} is a broken symbolic link`);
        else if (entry.name.includes("\ufffd")) problems.push(`${path} is skipped: its name is not UTF-8`);
        else hasChanged = true;
      }
    }
  };
  checkPath(root);
  await walk("").catch((error: Error) => problems.push(`${root} cannot be listed: ${error.message}`));
  const orders = [...options["files.sort.attributes"], "NameAsc"] as const;
  files.sort((one, other) => orders.reduce((found, order) => found || comparisons[order](one, other), 0));
  return { files, problems, isComplete: problems.length === 0 && !hasChanged };
}

async function freeName(wanted: string): Promise<string> {
  let path = wanted;
  for (let suffix = Date.now(); (await lstat(path).catch(nullIfMissing)) !== null; suffix++)
    path = `${wanted}.${suffix}`;
  return path;
}

/** Returns the new path, and never overwrites a file. A symbolic link is moved without its target. */
export async function moveInto(folder: string, file: FoundFile): Promise<string> {
  await mkdir(folder, { recursive: true });
  const target = await freeName(join(folder, basename(file.path)));
  const status = await lstat(file.path);
  if (!status.isSymbolicLink()) {
    try {
      await rename(file.path, target);
      return target;
    } catch (error) {
      if (systemCode(error) !== "EXDEV") throw error;
    }
  }
  // Otherwise each poll would copy a file that cannot be removed.
  await access(dirname(file.path), constants.W_OK);
  const temporary = join(folder, `.ottla-${crc32(file.path).toString(16)}.tmp`);
  try {
    await rm(temporary, { force: true });
    // A relative link would lead elsewhere from its new folder.
    if (status.isSymbolicLink()) await symlink(await realpath(file.path), temporary);
    else {
      await copyFile(file.path, temporary, constants.COPYFILE_EXCL);
      await utimes(temporary, status.atime, status.mtime);
      await syncToDisk(temporary);
    }
    if (!(await isUnchanged(file))) throw new Error("it changed while it was copied");
    await rename(temporary, target);
  } finally {
    await rm(temporary, { force: true });
  }
  try {
    await syncToDisk(folder);
    await rm(file.path, { force: true });
    return target;
  } catch (error) {
    await rm(target, { force: true });
    throw error;
  }
}
