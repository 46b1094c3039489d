// Finds a table, and creates it or adds columns if the settings allow that.
import { quoted } from "../../../../base/quoted.ts";
import { fullMessage } from "../../../errors.ts";
import type { Flags } from "../../../flags.ts";
import type { Database, TableName } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import { parseTable, quoteName, quoteTable, tableText } from "../sql.ts";
import { describeTable } from "./describe-table.ts";
import { copySettings, isCaptured, type RowChange } from "./row-change.ts";
import { RowEncoder } from "./row-encoder.ts";
import type { SinkSettings } from "./sink-options.ts";
import { addStatement, createStatement, newColumns } from "./table-definition.ts";
import { TableProblem } from "./table-problem.ts";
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
  const message = `exactly.once needs transactions, which ${tableText(name)} lacks`;
  const repair = `ALTER TABLE ${quoteTable("mysql", name)} ENGINE = InnoDB`;
  throw new TableProblem("unwritable", `${message}; run ${repair}`, { repair });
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
  const message = `cannot ${verb} the table ${tableText(name)}: ${fullMessage(cause)}`;
  throw new TableProblem(table === null ? "missing-table" : "missing-column", message, { repair: sql });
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
  throw new Error(
    `the table name ${quoted(table)} has three parts, and ${quoted(name.catalog)} is not the database of ` +
      "connection.url; set table.name.normalize=true, or name the table in topics.to.tables.mapping",
  );
}

/** In PostgreSQL, a name can match tables in several schemas of the search path, and in two spellings. */
async function ambiguityOf(database: Database, given: TableName, folded: TableName): Promise<string | null> {
  const found = await database.query(
    `SELECT nspname || '.' || relname AS name FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
     WHERE relname IN ($1, $2) AND relkind IN ('r', 'p', 'v', 'f')
       AND has_table_privilege(pg_class.oid, 'INSERT, UPDATE, DELETE')
       AND (nspname IN ($3, $4) OR $3 IS NULL AND nspname = ANY (current_schemas(false))) ORDER BY 1`,
    [given.table, folded.table, given.schema, folded.schema],
  );
  if (found.length < 2) return null;
  return (
    `The name ${tableText(given)} matches ${found.map(({ name }) => name).join(" and ")}, so rows may ` +
    "go to the wrong table. Write the schema and the exact spelling in table.name.format, with " +
    "quote.sql.identifiers=always."
  );
}

/** Returns null if the table does not exist yet and the changes only delete rows. */
export async function setUpTable(
  database: Database,
  settings: SinkSettings,
  changes: readonly RowChange[],
  flags: Flags,
): Promise<RowEncoder | null> {
  const { dialect } = database;
  const given = await nameOf(database, settings, changes[0]!);
  const folded = { ...given, schema: given.schema?.toLowerCase() ?? null, table: given.table.toLowerCase() };
  const name = settings.foldsNames && dialect === "postgresql" ? folded : given;
  const id = `ambiguous-table:${changes[0]!.record.origin.topic}`;
  const problem = dialect === "postgresql" ? await ambiguityOf(database, given, name) : null;
  if (problem === null) flags.clear(id);
  else flags.raise({ id, problem });
  const writes = changes.filter(({ operation }) => operation !== "delete" && operation !== "truncate");
  let table = await describeTable(database, given);
  if (table === null && name !== given) table = await describeTable(database, name);
  if (table === null) {
    if (writes.length === 0 && settings.creates) return null;
    const collation = dialect === "mysql" ? await exactCollation(database) : "";
    const sql = writes.length === 0 ? undefined : createStatement(dialect, settings, name, writes, collation);
    if (!settings.creates) throw missingTable(name, sql, copySettings(changes[0]!.record, settings), flags);
    table = await define(database, name, sql!);
  }
  if (settings["exactly.once"]) checkTransactional(table);
  const encoderOf = (of: TargetTable): RowEncoder => new RowEncoder(of, dialect, settings);
  const before = encoderOf(table);
  const missing = missingFields(before, changes);
  if (missing.length === 0) return before;
  // A new key column would be null in the existing rows, so none of them would ever match.
  const lacksKey = ({ keys }: RowChange): boolean => keys.some((field) => missing.includes(field));
  const keyed = settings.mode !== "insert" || settings["delete.enabled"] ? changes.find(lacksKey) : undefined;
  if (keyed !== undefined) throw missingKey(before, dialect, keyed);
  const columns = newColumns(dialect, settings, writes, (field) => missing.includes(field));
  if (!settings.evolves) {
    const { record } = changes.find(({ fields }) => missing.some((field) => fields.has(field)))!;
    const isEvent = missing.includes("op") && missing.includes("after");
    const additions = [...columns].map(([column, own]) =>
      addStatement(dialect, before.table.name, column, own),
    );
    const remedy = isEvent
      ? ({ set: ["unwrap.change.events", "true"] } as const)
      : { repair: additions.join("; ") };
    const message = `${noColumn(table, missing)}; see also auto.evolve and fields.whitelist`;
    throw new TableProblem("missing-column", message, { record, column: missing[0]!, ...remedy });
  }
  for (const [column, values] of columns) {
    const isAdded = (now: TargetTable): boolean => encoderOf(now).columnOf(column) !== undefined;
    table = await define(database, table.name, addStatement(dialect, table.name, column, values), isAdded);
  }
  return encoderOf(table);
}

export function missingFields(encoder: RowEncoder, changes: readonly RowChange[]): string[] {
  const missing = new Set<string>();
  for (const { fields } of encoder.applicable(changes)) {
    for (const field of fields.keys()) if (encoder.columnOf(field) === undefined) missing.add(field);
  }
  return [...missing];
}

function missingTable(
  name: TableName,
  sql: string | undefined,
  copy: readonly string[],
  flags: Flags,
): Error {
  const [option, value] = copy[0]?.split("=") ?? [];
  const dots = name.schema === null ? "" : ` (the part before the last dot, ${name.schema}, is its schema)`;
  return new TableProblem(
    "missing-table",
    `the table ${tableText(name)} does not exist or is not visible to this user${dots}; ` +
      "create it, set auto.create=true, or change table.name.format" +
      (copy.length === 0 ? "" : `. For a copy of the captured table, first set ${copy.join(", ")}`),
    // The changed option clears the flag, so that the next one has the statement.
    copy.length === 0 ? { repair: sql } : { repair: flags.command("set", ...copy), set: [option!, value!] },
  );
}

function noColumn({ name, columns }: TargetTable, fields: readonly string[]): string {
  const list = (names: readonly string[]): string => names.slice(0, 30).map(quoted).join(", ");
  const known = list(columns.map((column) => column.name));
  return `the table ${tableText(name)} has no column ${list(fields)}; it has ${known}`;
}

/** If the record has no field for one column of a unique key, that column has probably been renamed. */
function missingKey(encoder: RowEncoder, dialect: Dialect, { record, keys, fields }: RowChange): Error {
  const { table } = encoder;
  const missing = keys.filter((field) => encoder.columnOf(field) === undefined);
  const fed = new Set(fields.keys().map((field) => encoder.columnOf(field)?.name));
  const unfed = table.uniqueKeys
    .flatMap(({ columns }) => columns)
    .filter((it) => it !== null && !fed.has(it));
  const [from, to] = [unfed[0] ?? "", missing[0]!].map((name) => quoteName(dialect, name));
  const rename = `ALTER TABLE ${quoteTable(dialect, table.name)} RENAME COLUMN ${from} TO ${to}`;
  const repair = unfed.length === 1 && missing.length === 1 && isCaptured(record) ? rename : undefined;
  const message = `${noColumn(table, missing)}; key columns cannot be added, so check pk.fields`;
  return new TableProblem("missing-column", message, { record, column: missing[0]!, repair });
}
