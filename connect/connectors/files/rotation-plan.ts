// Decides which rotated files of a log to read. These functions are pure: log-folder.ts finds the facts, and
// file-source.ts turns the problems into warnings, flags or errors.
import { filesAfter, type Numbering, type RotatedFile } from "./rotation-order.ts";

export interface RotationProblem {
  readonly kind: "gapAfter" | "unreadable" | "numberingInDoubt" | "misplaced" | "mayBeForeign";
  readonly path: string;
}

/** A rotated file that may have unread lines. */
export interface Candidate {
  readonly rotated: RotatedFile;
  readonly isReadable: boolean;
}

/**
 * The file to resume in. `renamed` has the offset's inode, and `matches` are the others that fit the offset.
 * Logs with the same beginning all fit an early offset, and a new log can reuse the inode, so the oldest
 * one is taken.
 */
export function planStart(
  renamed: RotatedFile | undefined,
  matches: readonly Candidate[],
  listed: readonly RotatedFile[],
  numbering: Numbering | null,
): { first: RotatedFile | undefined; problems: RotationProblem[] } {
  const problems: RotationProblem[] = [];
  let first = renamed;
  for (const { rotated, isReadable } of matches) {
    const { path } = rotated;
    const after = first && filesAfter(rotated, listed, {}, numbering);
    if (!rotated.isCertain) problems.push({ kind: "mayBeForeign", path });
    else if (!isReadable) problems.push({ kind: "unreadable", path });
    else if (after?.isInDoubt) problems.push({ kind: "numberingInDoubt", path });
    else if (first === undefined || after?.files.includes(first)) first = rotated;
  }
  return { first, problems };
}

/** What the folder holds between a finished file and the current one. */
export interface Successors<C extends Candidate> {
  /** The name that the finished file has now. */
  readonly path: string;
  /** The newer files of its series, oldest first. */
  readonly ordered: readonly C[];
  /** Files that have changed since, but whose names give them no place in that order. */
  readonly misplaced: readonly C[];
  readonly hasGap: boolean;
  readonly isInDoubt: boolean;
}

/** The files to read next, in order. `isStarted` says that the current file has content. */
export function planRest<C extends Candidate>(
  { path, ordered, misplaced, hasGap, isInDoubt }: Successors<C>,
  { isStarted, readsMisplaced }: { isStarted: boolean; readsMisplaced: boolean },
): { files: C[]; problems: RotationProblem[] } {
  const problems: RotationProblem[] = [];
  if (hasGap) problems.push({ kind: "gapAfter", path });
  if (isInDoubt) problems.push({ kind: "numberingInDoubt", path });
  for (const { rotated } of misplaced) problems.push({ kind: "misplaced", path: rotated.path });
  const unordered = readsMisplaced ? misplaced : [];
  // Without a certain order, the next poll could not tell which of them it has read, unless it is past all.
  if (!isStarted && (isInDoubt || unordered.length > 0)) return { files: [], problems };
  const wanted = [...ordered, ...unordered];
  for (const { rotated, isReadable } of wanted)
    if (!isReadable) problems.push({ kind: "unreadable", path: rotated.path });
  return { files: wanted.filter(({ isReadable }) => isReadable), problems };
}
