// shell: small files that are replaced as a whole: checkpoints, the vote, the identity of a directory. After
// a crash such a file has its old content or the new one.
import { isDiskFull } from "../../../base/disk-error.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import { sleep } from "../../../base/with-timeout.ts";

const retryDelayMs = 100;

/**
 * The new content is on stable storage when this resolves. Must not be called concurrently for one file.
 * `isGone` returns true once the folder is deleted: another one may have its name by then.
 */
export async function replaceFile(
  disk: Disk,
  folder: string,
  name: string,
  content: Uint8Array,
  isGone: () => boolean = () => false,
): Promise<void> {
  const temporary = `${folder}/${name}.tmp`;
  if (isGone()) return;
  await writeSyncedFile(disk, temporary, content);
  if (isGone()) return;
  await disk.replace(temporary, `${folder}/${name}`);
  await disk.syncDirectory(folder);
}

/** Creates or overwrites a small file, and syncs its content but not its name. */
export async function writeSyncedFile(disk: Disk, path: string, content: Uint8Array): Promise<void> {
  if (disk.writeSmallFile !== undefined) return await disk.writeSmallFile(path, content);
  const file = disk.open(path, { create: true });
  try {
    file.truncate(0);
    file.writeAt([content], 0);
    await file.sync();
  } finally {
    file.close();
  }
}

/**
 * Writes a file that can be rebuilt if it is missing, and returns it open and not yet synced. If the disk is
 * full, there is no file, and the result is null.
 */
export function writeNewFile(disk: Disk, path: string, content: Uint8Array): DiskFile | null {
  let file: DiskFile | null = null;
  try {
    file = disk.open(path, { create: true });
    file.truncate(content.length);
    file.writeAt([content], 0);
    return file;
  } catch (error) {
    file?.close();
    if (!isDiskFull(error)) throw error;
    if (disk.exists(path)) disk.remove(path);
    return null;
  }
}

/** Null when there is no such file. */
export function readWholeFile(disk: Disk, path: string): Uint8Array | null {
  if (!disk.exists(path)) return null;
  const file = disk.open(path, { create: false });
  try {
    const bytes = new Uint8Array(file.size());
    const length = file.readAt(bytes, 0);
    return bytes.subarray(0, length);
  } finally {
    file.close();
  }
}

/**
 * Retries a write that must eventually succeed (a vote, a snapshot) while the disk is full. Rejects with any
 * other error, and with the disk-full error once `isCancelled` returns true.
 */
export async function retryWhileDiskFull<T>(
  clock: Clock,
  write: () => Promise<T>,
  isCancelled: () => boolean = () => false,
): Promise<T> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (!isDiskFull(error) || isCancelled()) throw error;
    }
    await sleep(clock, retryDelayMs);
  }
}
