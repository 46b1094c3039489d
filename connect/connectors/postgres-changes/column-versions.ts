// Notices the changes to a table's columns that alter its rows without an event: a new column with a default,
// a rename, a conversion, and a renamed enum label. The offset has each column's fingerprint, so those are
// short.
import { hash } from "node:crypto";
import type { ColumnVersion } from "./table-selection.ts";

/**
 * By column number: the hashes of its name, type and version and, for an enum, the count and hash of its
 * labels.
 */
export type Fingerprints = Readonly<Record<number, string>>;

const digestOf = (value: unknown): string => hash("sha256", JSON.stringify(value), "base64url");
const short = (value: unknown): string => digestOf(value).slice(0, 4);

function fingerprint({ name, type, version, labels }: ColumnVersion): string {
  const parts = [name, type, version].map(short);
  return [...parts, ...(labels === null ? [] : [labels.length, short(labels)])].join(" ");
}

/** The digest of the columns that they were made from, which spares three hashes per column and heartbeat. */
const origins = new WeakMap<Fingerprints, string>();

/**
 * Returns `before` itself if it was made from the same columns. A dropped column stays, because consumers
 * keep its values under its name.
 */
export function fingerprintsOf(columns: readonly ColumnVersion[], before: Fingerprints = {}): Fingerprints {
  const origin = digestOf(columns);
  if (origins.get(before) === origin) return before;
  const all = { ...before, ...Object.fromEntries(columns.map((it) => [it.number, fingerprint(it)])) };
  origins.set(all, origin);
  return all;
}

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
