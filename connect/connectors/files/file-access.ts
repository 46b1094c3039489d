// adapter: what the file connectors share: errors of the file system, and syncing.
import { open } from "node:fs/promises";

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
