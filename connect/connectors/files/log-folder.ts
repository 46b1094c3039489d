// One poll's view of a log's folder: a single listing, and what the content of the files says about an
// offset. Files are examined only when needed, because finding the end of an archive means unpacking it.
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { FolderChanged, LogFile, type LogPosition, rotatedFiles } from "./log-file.ts";
import {
  filesAfter,
  type LogHistory,
  mayHaveChanged,
  type Numbering,
  type RotatedFile,
} from "./rotation-order.ts";
import type { Candidate, Successors } from "./rotation-plan.ts";

/**
 * `previous` is the end of the file before, to which a writer may still append. `preexisting` is set until
 * the log first appears. It lists the ends of the rotated files that were there, as POSITION:CHECKSUM:INODE.
 */
export type LogOffset = LogPosition &
  LogHistory & { readonly previous?: LogPosition; readonly preexisting?: string };

type OpenCandidate = Candidate & { readonly file: LogFile | null };

export class LogFolder {
  readonly #path: string;
  readonly #checkPath: (path: string) => void;
  readonly #opened: LogFile[];
  #listing: Promise<RotatedFile[]> | null = null;

  /** Takes over the files that the last poll has left open. */
  constructor(path: string, checkPath: (path: string) => void, opened: LogFile[]) {
    this.#path = path;
    this.#checkPath = checkPath;
    this.#opened = opened;
  }

  async closeExcept(kept: readonly LogFile[]): Promise<void> {
    await Promise.all(this.#opened.filter((file) => !kept.includes(file)).map((file) => file.close()));
  }

  async rotated(except?: LogFile | null): Promise<RotatedFile[]> {
    this.#listing ??= rotatedFiles(this.#path);
    return (await this.#listing).filter(({ inode }) => inode !== except?.inode);
  }

  async open(path: string, isCompressed: boolean): Promise<LogFile | null> {
    this.#checkPath(path);
    const file = await LogFile.open(path, isCompressed);
    if (file !== null) this.#opened.push(file);
    return file;
  }

  /** Null if it cannot be read, which matters only if it has unread lines. */
  async openRotated({ path, inode, isCompressed }: RotatedFile): Promise<LogFile | null> {
    if (isCompressed && !/\.(?:gz|zst)$/.test(path)) return null;
    try {
      const known = this.#opened.findLast((file) => file.inode === inode);
      const file = known ?? (await this.open(path, isCompressed));
      if (file?.inode !== inode) throw new FolderChanged();
      await file.bytes(0, 1);
      return file;
    } catch (error) {
      if (error instanceof FolderChanged) throw error;
      return null;
    }
  }

  /** The renamed file that contains the position or, with `takesCopy`, the latest copy that does. */
  async find(at: LogPosition, except: LogFile | null, takesCopy: boolean): Promise<LogFile | null> {
    const listed = await this.rotated(except);
    const renamed = listed.filter(({ inode, isCompressed }) => inode === at.inode && !isCompressed);
    // A backup may end before the log did.
    const copies = listed.toReversed().sort((one, other) => Number(other.isCertain) - Number(one.isCertain));
    for (const candidate of takesCopy && at.position > 0 ? [...renamed, ...copies] : renamed) {
      const file = await this.openRotated(candidate);
      if ((await file?.contains(at)) === true) return file;
    }
    return null;
  }

  /** The rotated file that has the offset's inode, and the others in which the offset may have been taken. */
  async matching(
    offset: LogOffset,
    current: LogFile | null,
  ): Promise<{ renamed: RotatedFile | undefined; matches: Candidate[] }> {
    const listed = await this.rotated(current);
    const file = await this.find(offset, current, false);
    const renamed = listed.find(({ inode }) => inode === file?.inode);
    const isGone = !file && (current?.inode !== offset.inode || listed.length > (offset.older ?? Infinity));
    const matches: Candidate[] = [];
    for (const rotated of offset.modifiedMs === undefined ? [] : listed) {
      if (rotated === renamed || !(await this.#mayBeFirst(rotated, offset, isGone))) continue;
      if (!(await this.#isCopy(rotated, [file ?? current]))) matches.push(await this.#candidate(rotated));
    }
    return { renamed, matches };
  }

  /** The files that were rotated after `file` and before `current`. `previous` was read before `file`. */
  async successors(
    file: LogFile,
    { current, previous }: { current: LogFile | null; previous: LogFile | null | undefined },
    history: LogHistory,
    numbering: Numbering | null,
  ): Promise<Successors<OpenCandidate>> {
    const listed = await this.rotated(current);
    const { modifiedMs } = await file.status();
    const own = listed.find(({ inode }) => inode === file.inode) ?? (await this.#copyOf(file, listed));
    // The current file has a rotated name too if it was renamed just now, or if the log is a link to it.
    const after = own && filesAfter(own, await this.rotated(), history, numbering);
    const { files = [], hasGap = false, isInDoubt = false } = after ?? {};
    const ordered: OpenCandidate[] = [];
    for (const rotated of files) {
      if (rotated.inode === current?.inode) break;
      ordered.push(await this.#candidate(rotated));
    }
    const hasNoPlace = (rotated: RotatedFile): boolean =>
      rotated.series === own?.series
        ? after === null && rotated !== own && rotated.modifiedMs > (history.modifiedMs ?? modifiedMs)
        : rotated.isCertain && rotated.modifiedMs > modifiedMs;
    const known = [file, ...ordered.map((one) => one.file), current, previous];
    const misplaced: OpenCandidate[] = [];
    for (const rotated of listed.filter(hasNoPlace))
      if (!(await this.#isCopy(rotated, known))) misplaced.push(await this.#candidate(rotated));
    if (hasGap || isInDoubt || misplaced.length > 0) {
      // A rotation in progress leaves gaps for a moment.
      await sleep(200);
      if (!isDeepStrictEqual(await rotatedFiles(this.#path), await this.rotated())) throw new FolderChanged();
    }
    return { path: (own ?? file).path, ordered, misplaced, hasGap, isInDoubt };
  }

  async #candidate(rotated: RotatedFile): Promise<OpenCandidate> {
    const file = await this.openRotated(rotated);
    return { rotated, file, isReadable: file !== null };
  }

  /** The copy that a deleted file has left, usually a compressed one. */
  async #copyOf(file: LogFile, listed: readonly RotatedFile[]): Promise<RotatedFile | null> {
    const { modifiedMs } = await file.status();
    const end = await file.end();
    const unreadable: RotatedFile[] = [];
    for (const rotated of listed.filter((one) => one.isCertain && mayHaveChanged(one, modifiedMs))) {
      const copy = await this.openRotated(rotated);
      if (copy === null) unreadable.push(rotated);
      else if ((await copy.contains(end)) && (await copy.bytes(end.position, 1)).length === 0) return rotated;
    }
    return unreadable.length === 1 ? unreadable[0]! : null;
  }

  async #isCopy(rotated: RotatedFile, files: readonly (LogFile | null | undefined)[]): Promise<boolean> {
    const end = await (await this.openRotated(rotated))?.end();
    return end !== undefined && (await Promise.all(files.map((file) => file?.contains(end)))).includes(true);
  }

  /** `isGone` says that the file of the offset has been rotated, and has lost its inode. */
  async #mayBeFirst(rotated: RotatedFile, offset: LogOffset, isGone: boolean): Promise<boolean> {
    const { position, modifiedMs = 0, previous, preexisting = "" } = offset;
    if (!mayHaveChanged(rotated, modifiedMs)) return false;
    const file = await this.openRotated(rotated);
    if (offset.checksum === undefined) return file === null || !(await file.isAmong(preexisting));
    if (!rotated.isCertain || (position === 0 && rotated.modifiedMs === modifiedMs)) return false;
    // Every file contains position 0, so none that follows shows that this one was passed over.
    if (file === null) return position === 0 && isGone && rotated.modifiedMs > modifiedMs;
    const isPrevious =
      previous !== undefined && previous.position > position && (await file.contains(previous));
    return !isPrevious && (await file.contains(offset));
  }
}
