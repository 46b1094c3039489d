// Notices the changes to a table's columns that alter its rows without an event: a new column with a default,
// a rename, a conversion, and a renamed enum label. The offset has each column's fingerprint, so those are
// short.
import { createHash } from "node:crypto";
import type { ColumnVersion } from "./table-selection.ts";

/**
 * By column number: the hashes of its name, type and version and, for an enum, the count and hash of its
 * labels.
 */
export type Fingerprints = Readonly<Record<number, string>>;

const short = (value: unknown): string =>
  createHash("sha256").update(JSON.stringify(value)).digest("base64url").slice(0, 4);

function fingerprint({ name, type, version, labels }: ColumnVersion): string {
  const parts = [name, type, version].map(short);
  return [...parts, ...(labels === null ? [] : [labels.length, short(labels)])].join(" ");
}

export const fingerprintsOf = (columns: readonly ColumnVersion[]): Fingerprints =>
  Object.fromEntries(columns.map((column) => [column.number, fingerprint(column)]));

/** For a new table whose changes arrive before the catalog has been read. */
export const fingerprintsOfNames = (names: readonly string[]): Fingerprints =>
  Object.fromEntries(names.map((name, index) => [index + 1, short(name)]));

/** Says what has happened to the column's values, or returns null if they are the same. */
export function changeOf(column: ColumnVersion, before: Fingerprints, isRewritten: boolean): string | null {
  const old = before[column.number]?.split(" ");
  if (old === undefined) {
    if (column.isFilled) return "was added with a value for each row";
    if (isRewritten) return "was added, and a rewrite of the table may have filled it";
    const isReused = Object.values(before).some((each) => each.startsWith(short(column.name)));
    return isReused ? "has the name of a dropped one" : null;
  }
  const [name, type, version, labelCount, labels] = old;
  if (name !== short(column.name)) return "was renamed";
  const isSameType = type === short(column.type);
  if (isRewritten && !(isSameType && version === short(column.version))) return "was converted";
  const firstLabels = column.labels?.slice(0, Number(labelCount));
  return isSameType && labels && labels !== short(firstLabels) ? "has an enum label that was renamed" : null;
}
