// What the file connectors share: file system errors, reading, syncing, and who writes a file.
import { readdirSync, readlinkSync } from "node:fs";
import { type FileHandle, lstat, open, realpath, stat } from "node:fs/promises";
import { basename } from "node:path";
import { orElse } from "../../errors.ts";

/** The code of a system call's error, such as ENOENT, also if it is the cause of another error. */
export function systemCode(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  return "syscall" in error && "code" in error ? String(error.code) : systemCode(error.cause);
}

/** For `.catch(nullIfMissing)`. */
export function nullIfMissing(error: unknown): null {
  if (systemCode(error) === "ENOENT") return null;
  throw error;
}

/** Shorter than `length` at the end of the file. */
export async function readAt(handle: FileHandle, from: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(length), 0, length, from);
  return buffer.subarray(0, bytesRead);
}

/**
 * Returns a test for whether a file is open for writing. It knows only the processes that /proc shows: on
 * Linux, those in the worker's container that belong to its user, or to any user if that is root.
 */
export function findWriters(): (path: string) => Promise<boolean> {
  // /proc is in memory, so synchronous calls do not wait, and they are many times cheaper.
  const pathsIn = (folder: string): string[] =>
    orElse(() => readdirSync(folder), []).flatMap((name) => (/^\d+$/.test(name) ? `${folder}/${name}` : []));
  const links = pathsIn("/proc").flatMap((folder) => pathsIn(`${folder}/fd`));
  // Only the last name is compared, because the writer may have mounted the folder elsewhere.
  const byName = Map.groupBy(links, (link) => basename(orElse(() => readlinkSync(link), "")));
  return async (path) => {
    const writes = async (link: string): Promise<boolean> => {
      const [{ mode }, opened, file] = await Promise.all([lstat(link), stat(link), stat(path)]);
      return (mode & 0o200) !== 0 && opened.ino === file.ino && opened.dev === file.dev;
    };
    const found = byName.get(basename(await realpath(path).catch(() => path))) ?? [];
    return (await Promise.all(found.map((one) => writes(one).catch(() => false)))).includes(true);
  };
}

/** Makes a file, or the names in a folder, survive a power failure. */
export async function syncToDisk(path: string): Promise<void> {
  try {
    await using handle = await open(path, "r");
    await handle.sync();
  } catch (error) {
    // Windows and some network file systems cannot sync a folder, and a drop folder may be write-only.
    if (!["EINVAL", "ENOTSUP", "EISDIR", "EPERM", "EACCES"].includes(systemCode(error) ?? "")) throw error;
  }
}
