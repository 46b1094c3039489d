// shell: a disk whose syncs can be made slower. It wraps the port, so the broker measures the delay as it
// would that of a bad disk. Reads and unsynced writes go to the page cache, and keep their speed.
import type { Clock } from "../../base/ports/clock.ts";
import type { Disk, DiskFile } from "../../base/ports/disk.ts";
import { sleep } from "../../base/with-timeout.ts";

type Delayed = (sync: Promise<void>) => Promise<void>;

/** `delayMs` is read at the start of each sync. The methods of `inner` must be its own properties. */
export function slowDisk(inner: Disk, clock: Clock, delayMs: () => number): Disk {
  // The delay follows the sync, because the caller may close the file once the sync has begun.
  const delayed: Delayed = (sync) => {
    const ms = delayMs();
    return ms === 0 ? sync : sync.then(() => sleep(clock, ms));
  };
  return {
    ...inner,
    open: (path, options) => slowFile(inner.open(path, options), delayed),
    syncDirectory: (path) => delayed(inner.syncDirectory(path)),
    ...(inner.writeSmallFile && {
      writeSmallFile: (path, content) => delayed(inner.writeSmallFile!(path, content)),
    }),
  };
}

/** Changes the new handle in place, so that reads and writes cost what they do in production. */
function slowFile(file: DiskFile, delayed: Delayed): DiskFile {
  for (const name of ["sync", "syncData"] as const) {
    const sync = file[name]?.bind(file);
    if (sync !== undefined) file[name] = () => delayed(sync());
  }
  return file;
}
