// shell: the folders named *-aside in a log directory. They hold what a broker cannot use but may be the last
// copy of: logs that no committed record deletes, damaged bytes, and committed records that a leader lacked.
// Only an operator removes them. The file set-aside.txt in each says why it is there.

import { DiskError } from "../../../base/disk-error.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import type { Env } from "../../../base/ports/env.ts";
import { readWholeFile, replaceFile, writeNewFile } from "../durability/atomic-file.ts";
import { paddedOffset, reasonFile, setAsideSuffix } from "../file-names.ts";
import { renameAway } from "./file-deletion.ts";
import { syncFolder } from "./partition-folders.ts";

export interface AsideFolder {
  readonly path: string;
  readonly reason: string;
}

type AsideEnv = Pick<Env, "disk" | "random" | "log">;

export class SetAside {
  readonly #env: AsideEnv;
  readonly #directory: string;
  readonly #folders = new Map<string, AsideFolder>();

  /** `found`: the paths of the folders that earlier processes have set aside. */
  constructor(env: AsideEnv, directory: string, found: readonly string[]) {
    this.#env = env;
    this.#directory = directory;
    for (const path of found) this.add(path);
  }

  list(): AsideFolder[] {
    return [...this.#folders.values()];
  }

  /** Forgets the folders that an operator has removed. */
  refresh(): void {
    for (const path of this.#folders.keys()) if (!this.#env.disk.exists(path)) this.#folders.delete(path);
  }

  add(path: string): AsideFolder {
    const folder = { path, reason: reasonOf(this.#env.disk, path) };
    this.#folders.set(path, folder);
    return folder;
  }

  /** Once this resolves, the log is never opened again: if this process does not move it, the next does. */
  async condemn(name: string, reason: string): Promise<void> {
    const folder = `${this.#directory}/${name}`;
    const { disk } = this.#env;
    if (!disk.exists(folder)) return;
    await syncFolder(disk, folder);
    await replaceFile(disk, folder, reasonFile, Buffer.from(`${reason}\n`));
  }

  /** Folders without a topic id, which any later topic with their name would otherwise take for its own. */
  async moveUnidentified(names: readonly string[]): Promise<void> {
    const reason =
      "a power cut has kept these records, but not the id of their topic. They had never been " +
      "synced, and the partition continues without them";
    for (const name of names) {
      writeNewFile(
        this.#env.disk,
        `${this.#directory}/${name}/${reasonFile}`,
        Buffer.from(`${reason}\n`),
      )?.close();
      this.move(name);
    }
    if (names.length > 0) await this.#env.disk.syncDirectory(this.#directory);
  }

  /** Renames a folder that was condemned. Returns its new path; null if it does not exist. */
  move(name: string): string | null {
    const path = `${this.#directory}/${name}`;
    if (!this.#env.disk.exists(path)) return null;
    const folder = this.add(renameAway(this.#env, path, setAsideSuffix));
    this.#env.log.warn({ log: name, keptAs: folder.path }, `set aside: ${folder.reason}`);
    return folder.path;
  }

  /** Creates a folder for parts of this log, and resolves with its path once `fill` has written them. */
  async keep(name: string, reason: string, fill: (folder: string) => Promise<void>): Promise<string> {
    const { disk, log } = this.#env;
    const path = this.#newFolder(name);
    try {
      await replaceFile(disk, path, reasonFile, Buffer.from(`${reason}\n`));
      await fill(path);
      await Promise.all([disk.syncDirectory(path), disk.syncDirectory(this.#directory)]);
    } catch (error) {
      disk.removeTree(path);
      throw error;
    }
    log.warn({ log: name, keptAs: this.add(path).path }, `set aside: ${reason}`);
    return path;
  }

  /** Returns the file for the tail. The next checkpoint makes the folder's name durable. */
  keepTornTail(name: string, offset: number): DiskFile {
    const { disk, log } = this.#env;
    const reason =
      `${name} was truncated at offset ${offset} after a crash, although intact batches followed a broken ` +
      "one. After a power cut that is normal, and they were never " +
      "acknowledged; otherwise the disk is damaged";
    const path = this.#newFolder(name);
    writeNewFile(disk, `${path}/${reasonFile}`, Buffer.from(`${reason}\n`))?.close();
    log.warn({ log: name, keptAs: this.add(path).path }, `set aside: ${reason}`);
    return disk.open(`${path}/${paddedOffset(offset)}.log`, { create: true });
  }

  #newFolder(name: string): string {
    const draft = `${this.#directory}/new${setAsideSuffix}`;
    this.#env.disk.makeDirectory(draft);
    return renameAway(this.#env, draft, setAsideSuffix, name);
  }
}

export function reasonOf(disk: Disk, folder: string): string {
  try {
    const bytes = readWholeFile(disk, `${folder}/${reasonFile}`);
    if (bytes !== null) return Buffer.from(bytes).toString("utf8").trim();
  } catch (error) {
    // The folder is reported without its reason.
    if (!(error instanceof DiskError)) throw error;
  }
  return "the log was damaged, or in another directory than its replica";
}
