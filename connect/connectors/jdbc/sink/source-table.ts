// Stops a sink that is about to write records into the table that they come from.
// Equal names prove nothing, because a copy on another server usually has them too.
import type { Feed } from "../../../connector.ts";
import { isObject } from "../../../data/schema.ts";
import { ConfigError } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database, TableName } from "../database.ts";
import { quoteTable, tableText } from "../sql.ts";
import type { Row } from "./row-encoder.ts";
import { versionStatement } from "./statements.ts";

/** The latest events are the most likely to describe their row's current version. */
const eventsMax = 5;

/** The positions of this database's replication slots, if its table has the names of the event's. */
const slotsQuery = `
  SELECT (confirmed_flush_lsn - '0/0')::text AS lsn, has_table_privilege(c.oid, 'SELECT') AS is_readable
  FROM pg_replication_slots, pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE c.oid = to_regclass($1) AND relkind IN ('r', 'p')
    AND database = current_database() AND database = $2 AND nspname = $3 AND relname = $4`;

/** `rows` are those of one table. `originalValue` returns a record's value before the transforms. */
export async function checkNotSource(
  database: Database,
  rows: readonly Row[],
  originalValue: (record: SinkRecord) => unknown,
): Promise<void> {
  if (database.dialect !== "postgresql") return;
  for (const row of rows.filter(({ change }) => change.operation !== "delete").slice(-eventsMax)) {
    const event = originalValue(row.change.record);
    if (!isObject(event) || !isObject(event.source)) return;
    const { db, schema, table, lsn, txId } = event.source;
    if (table !== row.table.name.table) return;
    const target = quoteTable("postgresql", row.table.name);
    const slots = await database.query(slotsQuery, [target, db, schema, table]);
    if (slots.length === 0) return;
    // A snapshot is taken where its slot starts. A change leaves its transaction's id on the row.
    let isSource = event.op === "r" && slots.some((slot) => slot.lsn === String(lsn));
    if (!isSource && slots[0]!.is_readable && /^\d+$/.test(String(txId))) {
      const { sql, values } = versionStatement(row, BigInt.asUintN(32, BigInt(String(txId))));
      isSource = (await database.query(sql, values)).length > 0;
    }
    if (isSource) throw loopError(row.change.record, row.table.name);
  }
}

function loopError({ id }: SinkRecord, name: TableName): ConfigError {
  return new ConfigError(
    `the record ${id} was captured from ${tableText(name)}, which is also its target; ` +
      "change connection.url or table.name.format, or set allow.source.table=true",
    "table.name.format",
  );
}

async function fullName(database: Database, name: TableName): Promise<TableName> {
  if (database.dialect === "sqlite") return { ...name, schema: null };
  const [row] = await (database.dialect === "mysql"
    ? database.query("SELECT NULL AS db, coalesce($1, DATABASE()) AS space", [name.schema])
    : database.query(
        `SELECT current_database()::text AS db, nspname::text AS space
         FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass($1)`,
        [quoteTable("postgresql", name)],
      ));
  return { catalog: row?.db as string | null, schema: row?.space as string, table: name.table };
}

/** `rows` are those of one table, and `server` is that of `database`. */
export async function checkNotFed(
  database: Database,
  rows: readonly Row[],
  allFeeds: readonly Feed[],
  server: string,
): Promise<void> {
  const feeds = allFeeds.filter((feed) => feed.server === server);
  if (feeds.length === 0 || rows.length === 0) return;
  const name = await fullName(database, rows[0]!.table.name);
  const fill = (text: string): string =>
    text.replace("${schema}", () => name.schema ?? "").replace("${table}", () => name.table);
  const topics = feeds.filter(({ table }) => fill(table) === tableText(name)).map(({ topic }) => fill(topic));
  const fed = rows.find(({ change }) => topics.includes(change.record.origin.topic));
  if (fed !== undefined) throw loopError(fed.change.record, fed.table.name);
}
