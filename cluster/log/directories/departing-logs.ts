// shell: logs that leave a directory although a log of the same name may follow. Their entries leave the
// checkpoints before their folders go, and no new log is created until both are gone. Otherwise recovery
// would take the missing folder for a loss, or the new log for a damaged old one.
import type { Disk } from "../../../base/ports/disk.ts";
import type { FileDeletion } from "./file-deletion.ts";
import type { SetAside } from "./set-aside.ts";

interface DepartingLogsOptions {
  readonly disk: Disk;
  readonly path: string;
  readonly aside: SetAside;
  readonly deletion: FileDeletion;
  /** True while other work still writes to the log's folder. */
  isBusy(name: string): boolean;
}

export class DepartingLogs {
  readonly #options: DepartingLogsOptions;
  /** `keptBecause` is null for a log that is deleted. */
  readonly #logs = new Map<string, { readonly keptBecause: string | null; isCondemned: boolean }>();

  constructor(options: DepartingLogsOptions) {
    this.#options = options;
  }

  has(name: string): boolean {
    return this.#logs.has(name);
  }

  add(name: string, keptBecause: string | null): void {
    if (!this.#logs.has(name)) this.#logs.set(name, { keptBecause, isCondemned: false });
  }

  /** Runs `writeCheckpoints`, and removes the folders of the logs that it has forgotten. */
  async around(writeCheckpoints: () => Promise<void>): Promise<void> {
    const { disk, path, aside, deletion, isBusy } = this.#options;
    // Without its checkpoint entries, recovery could take all of a log for a torn tail. The loop also visits
    // the logs that are added while it waits.
    for (const [name, log] of this.#logs) {
      if (log.keptBecause === null || log.isCondemned) continue;
      await aside.condemn(name, log.keptBecause);
      log.isCondemned = true;
    }
    const leaving = [...this.#logs].filter(([name]) => !isBusy(name));
    await writeCheckpoints();
    for (const [name, { keptBecause }] of leaving) {
      if (keptBecause === null) deletion.delete(`${path}/${name}`);
      else aside.move(name);
    }
    if (leaving.some(([, { keptBecause }]) => keptBecause !== null)) await disk.syncDirectory(path);
    for (const [name] of leaving) this.#logs.delete(name);
  }
}
