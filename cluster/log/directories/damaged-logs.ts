// shell: the damaged logs of a directory. Such a log stays in its place, with the file `damaged` in it, and
// each start reports it to the controller. The metadata then decides its fate:
//
//   another replica leads --> the log is set aside, and copied again
//   none can              --> it is salvaged, and leads after an unclean election; the file is then removed
//
// The file holds one word, and for a salvaged log the epoch and end of its last intact record:
//
//   (empty)    damage was found          salvaged   it has lost records
//   salvaging  a salvage loses records   accepted   it has lost none, or an operator has seen the list
import { DiskError, isDiskFull } from "../../../base/disk-error.ts";
import type { Disk } from "../../../base/ports/disk.ts";
import { readWholeFile, replaceFile } from "../durability/atomic-file.ts";
import type { LogEnv } from "../log-folder.ts";
import { type Examination, examineLog } from "../salvage/examine-log.ts";
import { repairLog } from "../salvage/repair-log.ts";
import { losesRecords } from "../salvage/repair-plan.ts";
import { undoSegmentDeletions } from "./file-deletion.ts";
import type { OffsetCheckpoints } from "./offset-checkpoints.ts";
import type { SetAside } from "./set-aside.ts";

const markFile = "damaged";

export type DamageMark =
  | { readonly state: "found" | "salvaging" }
  | { readonly state: "salvaged" | "accepted"; readonly epoch: number; readonly end: number };

export function isSalvaged(mark: DamageMark): mark is Extract<DamageMark, { end: number }> {
  return "end" in mark;
}

/** Null for a log that is not known to be damaged. */
export function readDamageMark(disk: Disk, folder: string): DamageMark | null {
  const bytes = readWholeFile(disk, `${folder}/${markFile}`);
  if (bytes === null) return null;
  const [, state, epoch, end] =
    /^(salvaged|accepted) (-?\d+) (\d+)\n$/.exec(Buffer.from(bytes).toString()) ?? [];
  if (state === "salvaged" || state === "accepted") return { state, epoch: Number(epoch), end: Number(end) };
  return { state: bytes.length === 0 ? "found" : "salvaging" };
}

export function damageRemedy(directory: string): string {
  return (
    "Restart the node, which copies a damaged log again from another replica. Without one, list the damage " +
    `with \`ottla log check ${directory}\`, and keep the intact records with \`ottla log salvage\``
  );
}

/** A salvage was ended because its log is no longer needed, or the directory closes. */
export class SalvageCancelledError extends Error {}

interface DamagedLogsOptions {
  readonly env: LogEnv;
  readonly path: string;
  readonly wasClean: boolean;
  readonly offsets: OffsetCheckpoints;
  readonly aside: SetAside;
  onFailed(error: DiskError): void;
}

export class DamagedLogs {
  readonly #options: DamagedLogsOptions;
  readonly #marks = new Map<string, DamageMark>();
  readonly #salvages = new Map<string, { isCancelled: boolean; ended: Promise<unknown> }>();

  /** `names`: the logs in the directory. */
  constructor(options: DamagedLogsOptions, names: readonly string[]) {
    this.#options = options;
    for (const name of names) {
      const mark = readDamageMark(options.env.disk, this.#folder(name));
      if (mark !== null) this.#marks.set(name, mark);
    }
  }

  get marks(): ReadonlyMap<string, DamageMark> {
    return this.#marks;
  }

  /** If a power cut or a full disk loses the file, the damage is found again. */
  mark(name: string): void {
    const hasLost = ["salvaging", "salvaged"].includes(this.#marks.get(name)?.state ?? "");
    this.#marks.set(name, { state: hasLost ? "salvaging" : "found" });
    this.#orFail(() => {
      const file = this.#options.env.disk.open(`${this.#folder(name)}/${markFile}`, { create: true });
      // A word that a crash has truncated is read as "salvaging".
      file.truncate(hasLost ? 1 : 0);
      file.close();
    });
  }

  /** For a log that is about to be moved here from `folder`. */
  async markBeforeMove(name: string, folder: string): Promise<void> {
    await replaceFile(this.#options.env.disk, folder, markFile, Buffer.from("salvaging\n"));
    this.#marks.set(name, { state: "salvaging" });
  }

  /** The salvaged log has been elected. If a crash brings the file back, it needs another election. */
  unmark(name: string): void {
    const { env, onFailed } = this.#options;
    this.#marks.delete(name);
    this.#orFail(() => env.disk.remove(`${this.#folder(name)}/${markFile}`));
    env.disk.syncDirectory(this.#folder(name)).catch((error: unknown) => {
      if (error instanceof DiskError && error.code !== "ENOENT") onFailed(error);
    });
  }

  /** The log leaves the directory. */
  forget(name: string): void {
    this.#marks.delete(name);
    const salvage = this.#salvages.get(name);
    if (salvage !== undefined) salvage.isCancelled = true;
  }

  isSalvaging(name: string): boolean {
    return this.#salvages.has(name);
  }

  /**
   * Makes a log that is not open readable again, and then calls `open`. An intact log without a mark stays as
   * it is. Rejects with DiskError or SalvageCancelledError.
   */
  salvage(
    name: string,
    options: { epochMax: number; isAccepted: boolean; hasRecoveryPoint?: boolean; open(): Promise<unknown> },
  ): Promise<Examination> {
    const salvage = { isCancelled: false, ended: Promise.resolve() as Promise<unknown> };
    const check = (): void => {
      if (salvage.isCancelled) throw new SalvageCancelledError();
    };
    this.#salvages.set(name, salvage);
    const result = this.#salvage(name, options, check).finally(() => this.#salvages.delete(name));
    salvage.ended = result.catch(() => {});
    return result;
  }

  async #salvage(
    name: string,
    { epochMax, isAccepted, hasRecoveryPoint = true, open }: Parameters<DamagedLogs["salvage"]>[1],
    check: () => void,
  ): Promise<Examination> {
    const { env, wasClean, offsets, aside } = this.#options;
    // Without a recovery point, all damage would pass for a torn tail.
    const isClean = wasClean || !hasRecoveryPoint || offsets.lacksRecoveryPoints;
    const folder = this.#folder(name);
    const pause = (): Promise<void> =>
      new Promise<void>((resolve) => env.clock.endOfTurn(resolve)).then(check);
    const write = async (mark: DamageMark): Promise<void> => {
      const text = isSalvaged(mark) ? `${mark.state} ${mark.epoch} ${mark.end}\n` : `${mark.state}\n`;
      await replaceFile(env.disk, folder, markFile, Buffer.from(text));
      check();
      this.#marks.set(name, mark);
    };
    const startOffset = undoSegmentDeletions(env.disk, folder, offsets.get("start", name));
    const recoveryPoint = offsets.get("recovery", name);
    const found = await examineLog(env, { folder, startOffset, recoveryPoint, isClean, epochMax, pause });
    const before = this.#marks.get(name)?.state;
    if (before === undefined && found.repairs.length === 0) return found;
    const hasLost = losesRecords(found.repairs) || before === "salvaging" || before === "salvaged";
    if (hasLost) await write({ state: "salvaging" });
    if (found.repairs.length > 0) await repairLog(env, aside, { folder, pause }, found.repairs);
    check();
    await open();
    check();
    await write({ state: hasLost && !isAccepted ? "salvaged" : "accepted", ...found.intact });
    return found;
  }

  async close(): Promise<void> {
    const salvages = [...this.#salvages.values()];
    for (const salvage of salvages) salvage.isCancelled = true;
    await Promise.all(salvages.map(({ ended }) => ended));
  }

  #folder(name: string): string {
    return `${this.#options.path}/${name}`;
  }

  #orFail(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      if (error.code !== "ENOENT" && !isDiskFull(error)) this.#options.onFailed(error);
    }
  }
}
