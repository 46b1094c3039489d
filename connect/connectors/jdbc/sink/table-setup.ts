// Finds a table, and creates it or adds columns if the settings allow that.
//
// A missing table or column fails the task with a plain Error. The task then restarts by itself, and
// continues as soon as someone has changed the database.
import { quoted } from "../../../../base/quoted.ts";
import { ConfigError, fullMessage } from "../../../errors.ts";
import type { Database, TableName } from "../database.ts";
import { parseTable, tableText } from "../sql.ts";
import { describeTable } from "./describe-table.ts";
import type { RowChange } from "./row-change.ts";
import { RowEncoder } from "./row-encoder.ts";
import type { SinkSettings } from "./sink-options.ts";
import { addStatement, createStatement, newColumns } from "./table-definition.ts";
import type { TargetTable } from "./target-table.ts";

/** The MySQL collation under which keys that differ in case, accents or trailing spaces stay distinct. */
export async function exactCollation(database: Database): Promise<string> {
  const [row] = await database.query("SELECT VERSION() AS version");
  const version = String(row!.version);
  if (version.includes("MariaDB")) return "utf8mb4_nopad_bin";
  return version.startsWith("5.") ? "utf8mb4_bin" : "utf8mb4_0900_bin";
}

export function checkTransactional({ name, isTransactional }: TargetTable): void {
  if (isTransactional) return;
  const table = tableText(name);
  throw new Error(
    `exactly.once needs transactions, which ${table} lacks; run ALTER TABLE ${table} ENGINE = InnoDB`,
  );
}

/** Runs DDL. Another task may be doing the same, so only the outcome counts. */
export async function define(
  database: Database,
  name: TableName,
  sql: string,
  isDone: (table: TargetTable) => boolean = () => true,
): Promise<TargetTable> {
  let cause: unknown = "the user cannot see the result";
  try {
    await database.query(sql);
  } catch (error) {
    if (database.isTransient(error)) throw error;
    cause = error;
  }
  const table = await describeTable(database, name);
  if (table !== null && isDone(table)) return table;
  const verb = sql.startsWith("CREATE") ? "create" : "add a column to";
  throw new Error(`cannot ${verb} the table ${tableText(name)}: ${fullMessage(cause)}`, { cause });
}

/** Drops the first of three parts if the topic or the change event supplied it, or it names this database. */
async function nameOf(
  database: Database,
  settings: SinkSettings,
  { table, record }: RowChange,
): Promise<TableName> {
  const name = parseTable(table);
  const isSupplied =
    record.topic.startsWith(`${name.catalog}.`) ||
    /^\$\{source\.\w+\}\./.test(settings.tableOf(record.topic));
  const here = { ...name, catalog: null };
  if (name.catalog === null || isSupplied) return here;
  const sql = database.dialect === "postgresql" ? "SELECT current_database()::text AS name" : null;
  if (sql !== null && (await database.query(sql))[0]!.name === name.catalog) return here;
  throw new ConfigError(
    `the table name ${quoted(table)} has three parts, and ${quoted(name.catalog)} is not the database of ` +
      "connection.url; set table.name.normalize=true, or name the table in topics.to.tables.mapping",
    "table.name.format",
  );
}

/** In PostgreSQL, a name can match tables in several schemas of the search path, and in two spellings. */
async function checkUnambiguous(database: Database, given: TableName, folded: TableName): Promise<void> {
  const found = await database.query(
    `SELECT nspname || '.' || relname AS name FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
     WHERE relname IN ($1, $2) AND relkind IN ('r', 'p', 'v', 'f')
       AND has_table_privilege(pg_class.oid, 'INSERT, UPDATE, DELETE')
       AND (nspname IN ($3, $4) OR $3 IS NULL AND nspname = ANY (current_schemas(false))) ORDER BY 1`,
    [given.table, folded.table, given.schema, folded.schema],
  );
  if (found.length < 2) return;
  throw new ConfigError(
    `the table name ${tableText(given)} matches ${found.map(({ name }) => name).join(" and ")}; write the ` +
      "schema and the exact spelling in table.name.format, with quote.sql.identifiers=always",
    "table.name.format",
  );
}

/** Returns null if the table does not exist yet and the changes only delete rows. */
export async function setUpTable(
  database: Database,
  settings: SinkSettings,
  changes: readonly RowChange[],
): Promise<RowEncoder | null> {
  const { dialect } = database;
  const given = await nameOf(database, settings, changes[0]!);
  const folded = { ...given, schema: given.schema?.toLowerCase() ?? null, table: given.table.toLowerCase() };
  const name = settings.foldsNames && dialect === "postgresql" ? folded : given;
  if (dialect === "postgresql") await checkUnambiguous(database, given, name);
  const writes = changes.filter(({ operation }) => operation !== "delete" && operation !== "truncate");
  let table = await describeTable(database, given);
  if (table === null && name !== given) table = await describeTable(database, name);
  if (table === null) {
    if (!settings.creates) throw missingTable(name);
    if (writes.length === 0) return null;
    const collation = dialect === "mysql" ? await exactCollation(database) : "";
    table = await define(database, name, createStatement(dialect, settings, name, writes, collation));
  }
  if (settings["exactly.once"]) checkTransactional(table);
  const encoderOf = (of: TargetTable): RowEncoder => new RowEncoder(of, dialect, settings);
  const before = encoderOf(table);
  const missing = missingFields(before, changes);
  if (missing.length === 0) return before;
  // A new key column would be null in the existing rows, so none of them would ever match.
  const keys = missing.filter((field) => changes.some((change) => change.keys.includes(field)));
  const needsKey = keys.length > 0 && (settings.mode !== "insert" || settings["delete.enabled"]);
  if (!settings.evolves || needsKey) throw missingColumns(table, needsKey ? keys : missing, needsKey);
  for (const [column, values] of newColumns(dialect, settings, writes, (field) => missing.includes(field))) {
    const isAdded = (now: TargetTable): boolean => encoderOf(now).columnOf(column) !== undefined;
    table = await define(database, table.name, addStatement(dialect, table.name, column, values), isAdded);
  }
  return encoderOf(table);
}

export function missingFields(encoder: RowEncoder, changes: readonly RowChange[]): string[] {
  const missing = new Set<string>();
  for (const { fields } of changes) {
    for (const field of fields.keys()) if (encoder.columnOf(field) === undefined) missing.add(field);
  }
  return [...missing];
}

function missingTable(name: TableName): Error {
  const dots = name.schema === null ? "" : ` (the part before the last dot, ${name.schema}, is its schema)`;
  return new Error(
    `the table ${tableText(name)} does not exist or is not visible to this user${dots}; ` +
      "create it, set auto.create=true, or change table.name.format",
  );
}

function missingColumns({ name, columns }: TargetTable, fields: readonly string[], isKey: boolean): Error {
  const list = (names: readonly string[]): string => names.slice(0, 30).map(quoted).join(", ");
  let advice = "add it, set auto.evolve=true, or leave the field out with fields.whitelist";
  if (isKey) advice = "check pk.fields, since a column of the key cannot be added";
  else if (fields.includes("op") && fields.includes("after")) advice = "set unwrap.change.events=true";
  const known = list(columns.map((column) => column.name));
  return new Error(`the table ${tableText(name)} has no column ${list(fields)}; it has ${known}; ${advice}`);
}
