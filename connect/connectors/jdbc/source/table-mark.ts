// Notices that a table's ids have restarted, so that an incrementing offset would skip rows.
//
// The offset carries a mark of the table's storage and its two newest rows. New storage alone proves nothing,
// as after ALTER TABLE or a restore, and neither do changed rows. Both together look like another table.
// A SQLite file is often replaced by a later copy, so it counts as new only if its oldest row differs too.
import { crc32 } from "node:zlib";
import type { Flags } from "../../../flags.ts";
import type { RawRow } from "../database.ts";
import type { TableOffset } from "./positions.ts";
import type { ReadPlan } from "./read-plan.ts";
import type { SourceDatabase } from "./source-database.ts";

/** The mark of a flagged table that has no rows. An offset without any mark has been altered. */
const restartedMark = "restarted";

/** Widening a decimal or a timestamp adds zeros to its fraction. */
function textOf(raw: unknown): string {
  const text = raw instanceof Uint8Array ? Buffer.from(raw).toString("latin1") : String(raw);
  return text.replace(/\.\d{1,40}$/, (fraction) => fraction.replace(/\.?0+$/, ""));
}

/** 16 bits for each value: enough to tell rows apart, and too few to reveal them. */
const hashesOf = (row: RawRow): string[] => row.map((raw) => (crc32(textOf(raw)) & 0xffff).toString(36));

/** Undefined for a table. */
export const queryMarkOf = ({ relation }: ReadPlan): number | undefined =>
  relation.table === null ? crc32(relation.from) & 0xffff : undefined;

/** Columns may have been added or dropped. */
const isSameRow = (one: readonly string[], other: readonly string[]): boolean =>
  one.every((hash) => other.includes(hash)) || other.every((hash) => one.includes(hash));

/** The mark for this poll's offsets, or undefined for a view or a query. */
export async function markOf(
  database: SourceDatabase,
  plan: ReadPlan,
  { incrementing, table_mark: stored }: TableOffset,
  flags: Flags,
): Promise<string | undefined> {
  const { table } = plan.relation;
  const origin = table === null ? null : await database.origin(table, plan.idColumn!.name);
  if (origin === null) return undefined;
  const rows = (after: bigint | null, upTo: bigint, size: number): Promise<readonly RawRow[]> =>
    database.connection.rawRows(plan.page({ time: null, id: after }, { time: null, id: upTo }, size));
  const [top] = await database.connection.rawRows(plan.top({ time: null, id: null }, null));
  const { id: highest } = plan.positionOf(top!);
  const [oldest] = origin.inode === undefined || highest === null ? [] : await rows(null, highest, 1);
  const file = oldest === undefined ? [] : [origin.inode!, hashesOf(oldest).join(".")];
  const flagId = `reused-ids:${plan.name}`;
  let isReused = false;
  if (incrementing != null) {
    const last = BigInt(incrementing);
    const [place = origin.storage, id = "", ...marked] = stored?.split(" ") ?? [];
    const [storage, ...earlierFile] = place.split("@");
    const isOtherFile =
      file.length > 0 && earlierFile.length > 0 && file.every((part, at) => part !== earlierFile[at]);
    const isReplaced = async (): Promise<boolean> =>
      (await rows(null, last, 1)).length > 0 &&
      !(await rows(BigInt(id) - 2n, BigInt(id), Math.max(plan.pageSize, 2))).some((row) =>
        marked.some((hashes) => isSameRow(hashesOf(row), hashes.split("."))),
      );
    const isBelow = highest === null || highest < last;
    isReused = stored === restartedMark || (isBelow && origin.nextId !== null && origin.nextId <= last);
    isReused ||= (storage !== origin.storage || isOtherFile) && (await isReplaced());
  }
  if (isReused) {
    const problem =
      `It seems that ${plan.name} has been replaced, or its ids have restarted, so new rows with ids up to ` +
      `${incrementing} are skipped. To read them, stop the connector and set the table's offset to ` +
      '{"incrementing": 0}. If the table was only updated and rebuilt, nothing is missing.';
    flags.raise({ id: flagId, problem });
  } else if (stored === undefined) flags.clear(flagId);
  const newest = highest === null ? [] : await rows(highest - 2n, highest, 2);
  const marks = newest.map((row) => hashesOf(row).join("."));
  if (marks.length === 0) return isReused ? restartedMark : stored;
  return [[origin.storage, ...file].join("@"), highest, ...marks].join(" ");
}
