// Which rotated files of a log are newer than a given one, and in which order. Dates that start
// with the year settle that. Numbers do not: logrotate gives the oldest file the highest number, but Log4j 2
// the lowest. Files with other names have the order of their modification times.

export interface RotatedFile {
  readonly path: string;
  readonly inode: string;
  readonly modifiedMs: number;
  readonly isCompressed: boolean;
  /** False for a name such as app-2.log or app.log.bak, which may be another log or a backup. */
  readonly isCertain: boolean;
  /** The same for files whose names differ only in their number or date. */
  readonly series: string;
  /** The number, date or word that rotation added to the name. */
  readonly mark: string;
}

/** What was known about the rotated files while a file was the current log. */
export type LogHistory = {
  /** The log's modification time. Compression can make an older file look newer, but not the reverse. */
  readonly modifiedMs?: number;
  /** At most this many rotated files are older. */
  readonly older?: number;
};

export const numberings = ["auto", "highest-is-oldest", "highest-is-newest"] as const;
export type Numbering = (typeof numberings)[number];

/** What rotation adds to a name: a number, a date or a word. */
const rotationMark = /^[._-](?:\d[\dT._-]*|old|bak)$/;
const numberMark = /^\d{1,5}$/;
/** A date that starts with its year, or a Unix time. */
const dateMark = /^(?:20\d\d\D?\d\d|1\d{9})/;
/** A date whose parts can have any order. */
const anyDate = /\d{4}\D?\d\d|^\d\d?\D\d\d?\D20\d\d|^\d\d-\d\d-\d\d/;

/** Null if `name` is not a rotated name of `log`. */
export function readName(
  name: string,
  log: string,
): Pick<RotatedFile, "isCertain" | "series" | "mark"> | null {
  for (const extension of ["", /(?<=.)\.[^.]*$/.exec(log)?.[0] ?? ""]) {
    const stem = log.slice(0, log.length - extension.length);
    const added = name.slice(stem.length, name.length - extension.length);
    if (!name.startsWith(stem) || !name.endsWith(extension) || !rotationMark.test(added)) continue;
    const mark = added.slice(1);
    const kind = numberMark.test(mark) ? "number" : dateMark.test(mark) ? "date" : mark.replace(/\d+/g, "0");
    const isCertain = extension === "" ? mark !== "bak" : anyDate.test(mark);
    return { isCertain, series: `${stem}${added[0]}<${kind}>${extension}`, mark };
  }
  return null;
}

/** Some compressors round the time down to a second. */
export const mayHaveChanged = ({ modifiedMs }: RotatedFile, sinceMs = 0): boolean =>
  modifiedMs + (modifiedMs % 1_000 === 0 ? 999 : 0) >= sinceMs;

/**
 * True if the files fit this order. Compression may change a file's time, so times are compared only between
 * files that are both compressed or both not. Otherwise the compressed one must be the older.
 */
const fitsTimes = (oldestFirst: readonly RotatedFile[]): boolean =>
  oldestFirst.slice(1).every((newer, index) => {
    const older = oldestFirst[index]!;
    return older.isCompressed === newer.isCompressed
      ? older.modifiedMs <= newer.modifiedMs
      : older.isCompressed;
  });

/**
 * The files of the series of `own` that are newer, oldest first, and whether there is a gap in their numbers.
 * Null if neither names nor times give an order. If the numbers can count either way, all files that
 * may have changed are returned.
 */
export function filesAfter(
  own: RotatedFile,
  listed: readonly RotatedFile[],
  { modifiedMs, older = Number.POSITIVE_INFINITY }: LogHistory,
  numbering: Numbering | null,
): { files: RotatedFile[]; hasGap: boolean; isInDoubt?: true } | null {
  const rising = listed
    .filter(({ series }) => series === own.series)
    .sort((one, other) => one.mark.localeCompare(other.mark, "en", { numeric: true }));
  const lower = rising.slice(0, rising.indexOf(own));
  const higher = rising.slice(lower.length + 1);
  if (dateMark.test(own.mark)) return { files: higher, hasGap: false };
  if (!numberMark.test(own.mark)) {
    const byTime = rising.toSorted((one, other) => one.modifiedMs - other.modifiedMs);
    const at = byTime.indexOf(own);
    return at <= older && fitsTimes(byTime) ? { files: byTime.slice(at + 1), hasGap: false } : null;
  }
  const isChanged = (file: RotatedFile): boolean =>
    mayHaveChanged(file, Math.min(modifiedMs ?? 0, own.modifiedMs));
  let falls = numbering === "highest-is-oldest";
  let rises = numbering === "highest-is-newest";
  if (!falls && !rises) {
    falls = lower.every(isChanged) && higher.filter(isChanged).length <= older;
    rises = higher.every(isChanged) && lower.filter(isChanged).length <= older;
  }
  // If it is the only rotated file, a high number means that the numbers count up, and that the older files
  // were moved away.
  if (falls && rises && rising.length === 1) return { files: [], hasGap: own.mark === "2" && older === 0 };
  if (falls && rises) {
    // logrotate keeps the times when it compresses, so its older files do not look changed.
    const isSuspect = own.isCompressed && modifiedMs !== undefined && lower.length === 0;
    [falls, rises] = [!isSuspect && fitsTimes(rising.toReversed()), fitsTimes(rising)];
  }
  if (falls === rises) {
    const files = listed.filter((file) => file.series === own.series && file !== own && isChanged(file));
    return { files, hasGap: false, isInDoubt: true };
  }
  const files = rises ? higher : lower.reverse();
  const last = Number((files.at(-1) ?? own).mark);
  return { files, hasGap: Math.abs(last - Number(own.mark)) !== files.length || (falls && last > 1) };
}
