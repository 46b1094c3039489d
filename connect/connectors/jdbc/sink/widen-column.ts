// Changes a column's type to one that holds all of its old values, and the new ones.
import { decimalOf } from "../../../data/logical-types.ts";
import type { Data } from "../../../data/schema.ts";
import { fullMessage } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import { quoteName, quoteTable } from "../sql.ts";
import { columnTypeOf } from "./column-type.ts";
import { describeTable } from "./describe-table.ts";
import { isCaptured } from "./row-change.ts";
import { columnText, type Misfit } from "./row-encoder.ts";
import { keyLength } from "./table-definition.ts";
import { TableProblem } from "./table-problem.ts";
import { exactCollation } from "./table-setup.ts";
import type { TargetColumn, TargetTable } from "./target-table.ts";

/** The narrowest comes first. Going by the declared name leaves out domains, whose checks would be lost. */
function widerTypes({ declared, type }: TargetColumn, { value, schema }: Data, dialect: Dialect): string[] {
  if (dialect === "sqlite" || type.kind === "array") return [];
  const isMysql = dialect === "mysql";
  const scale = type.kind === "decimal" ? (type.size?.scale ?? 0) : 0;
  const scales = Array.from({ length: 31 - scale }, (_, more) => scale + more);
  const decimals = isMysql ? scales.map((each) => `decimal(65,${each})`) : ["numeric"];
  const ofIntegers = schema !== null && decimalOf(value, schema) !== null ? decimals : [];
  if (/^((tiny|small|medium)?int|integer)\b/.test(declared)) return ["bigint", ...ofIntegers];
  if (/^bigint\b/.test(declared)) return ofIntegers;
  if (/^(numeric|decimal)\(/.test(declared)) return decimals;
  // An index of MySQL holds 768 characters.
  if (/^(varchar|character varying)\(/.test(declared))
    return isMysql ? ["varchar(255)", "varchar(768)", "longtext"] : ["text"];
  if (/^(real|float)$/.test(declared)) return [isMysql ? "double" : "double precision"];
  if (declared === "date") return [isMysql ? "datetime(6)" : "timestamp"];
  return /^(time|timestamp|datetime)\b/.test(declared) ? [declared.replace(/^(\w+)(\(\d\))?/, "$1(6)")] : [];
}

/** In a MySQL key, text that differs only in case or trailing spaces must stay distinct. */
export async function textType(
  database: Database,
  table: TargetTable,
  column: TargetColumn,
): Promise<string> {
  if (database.dialect !== "mysql") return "text";
  const key = table.uniqueKeys.find(({ columns }) => columns.includes(column.name));
  if (key === undefined) return "longtext CHARACTER SET utf8mb4";
  return `varchar(${keyLength(key.columns.length)}) COLLATE ${await exactCollation(database)}`;
}

/** These keep SQLite from following a rename, or cascading a drop. They have no effect in a transaction. */
const detached = ["PRAGMA foreign_keys = OFF", "PRAGMA legacy_alter_table = ON"];
const attached = ["PRAGMA foreign_keys = ON", "PRAGMA legacy_alter_table = OFF"];

/** SQLite cannot alter a column, so this copies the table. */
async function rebuild(
  database: Database,
  { name, columns }: TargetTable,
  column: TargetColumn,
  type: string,
): Promise<string[] | undefined> {
  const found = await database.query(
    `SELECT sql FROM sqlite_schema WHERE tbl_name = $1 COLLATE NOCASE AND sql IS NOT NULL
     ORDER BY type <> 'table'`,
    [name.table],
  );
  const [create = "", ...others] = found.map(({ sql }) => String(sql));
  const spelled = [column.name, column.name.replaceAll('"', '""')].map(RegExp.escape).join("|");
  const before = `(?<=([(,]|--.*\\n|\\*/)\\s*["\`[]?(${spelled})["\`\\]]?\\s+)`;
  const changed = create.replace(new RegExp(before + RegExp.escape(column.declared), "i"), type);
  if (changed === create || !create.startsWith("CREATE TABLE")) return undefined;
  const target = quoteTable("sqlite", name);
  // With *, the statement fails rather than lose a column that was added after it was shown.
  const stored = columns.filter((it) => !it.isGenerated).map((it) => quoteName("sqlite", it.name));
  const copy = `INSERT INTO ${target} SELECT ${stored.length < columns.length ? stored : "*"} FROM ottla_old`;
  return [`ALTER TABLE ${target} RENAME TO ottla_old`, changed, copy, "DROP TABLE ottla_old", ...others];
}

/** Gives the column another type, or else allows null. Undefined if the database has no such statements. */
export async function alterStatements(
  database: Database,
  table: TargetTable,
  column: TargetColumn,
  type: string | null,
): Promise<string[] | undefined> {
  const { dialect } = database;
  const target = quoteTable(dialect, table.name);
  const name = quoteName(dialect, column.name);
  if (dialect === "sqlite") return type === null ? undefined : await rebuild(database, table, column, type);
  if (dialect === "postgresql") {
    const collation = column.collation === null ? "" : ` COLLATE ${column.collation}`;
    const change = type === null ? "DROP NOT NULL" : `TYPE ${type}${collation}`;
    return [`ALTER TABLE ${target} ALTER ${name} ${change}`];
  }
  // MODIFY drops every attribute that it does not repeat.
  const [created] = await database.query(`SHOW CREATE TABLE ${target}`);
  const line = new RegExp(`^  ${RegExp.escape(`${name} ${column.declared}`)}(.*?),?$`, "m");
  let rest = line.exec(String(created!["Create Table"]))?.[1];
  if (rest === undefined) return undefined;
  if (type?.includes("utf8mb4"))
    rest = rest.replace(/^( (CHARACTER SET|COLLATE) \w+)+| CHECK \(json_valid\(`[^`]*`\)\)$/g, "");
  const definition = type === null ? column.declared + rest.replace(" NOT NULL", " NULL") : type + rest;
  // Any bytes are valid Latin-1, but not valid UTF-8.
  const asText =
    type !== null && column.type.kind === "bytes" ? [`${type.split(" ")[0]} COLLATE latin1_bin${rest}`] : [];
  return [...asText, definition].map((each) => `ALTER TABLE ${target} MODIFY ${name} ${each}`);
}

/** Why a column still has its type. `reason` continues a sentence. */
interface Obstacle {
  readonly reason: string;
  readonly repair?: string | undefined;
}

/** Returns null if the column has another type now, whoever has changed it. */
export async function changeType(
  database: Database,
  table: TargetTable,
  column: TargetColumn,
  type: string,
  evolves: boolean,
  warn: (message: string) => void,
): Promise<Obstacle | null> {
  const { dialect } = database;
  const isSqlite = dialect === "sqlite";
  const unchanged = async (): Promise<TargetTable | null> => {
    const now = await describeTable(database, table.name);
    const own = now?.columns.find(({ name }) => name === column.name);
    return own?.declared === column.declared && own.collation === column.collation ? now : null;
  };
  let failure: unknown;
  try {
    // Without the lock, a task could undo another's wider type, and round the values that it has written.
    const lock =
      dialect === "mysql" ? "DO GET_LOCK('ottla', 86400)" : "SELECT pg_advisory_xact_lock(hashtext('ottla'))";
    for (const sql of isSqlite ? detached : []) await database.query(sql);
    if (evolves) {
      await database.transaction(async () => {
        if (!isSqlite) await database.query(lock);
        const now = await unchanged();
        const statements = now && (await alterStatements(database, now, column, type));
        for (const sql of statements ?? []) await database.query(sql);
        if (statements) warn(`auto.evolve has changed ${columnText(column, table)} to ${type}.`);
      });
    }
  } catch (error) {
    if (database.isTransient(error)) throw error;
    failure = error;
  }
  if (dialect === "mysql") await database.query("DO RELEASE_LOCK('ottla')");
  for (const sql of isSqlite ? attached : []) await database.query(sql);
  const now = await unchanged();
  if (now === null) return null;
  const own = await alterStatements(database, now, column, type);
  const repair = (own && isSqlite ? [...detached, "BEGIN", ...own, "COMMIT", ...attached] : own)?.join("; ");
  if (failure === undefined) return { reason: repair ? "" : `; change it to ${type}`, repair };
  const { code, errno, detail } = failure as { code?: string; errno?: number; detail?: string };
  const reason = `, and auto.evolve cannot change it to ${type}: ${fullMessage(failure)}`;
  // Unless it only needs a privilege, the statement would fail for a person too.
  if (code === "42501" || errno === 1142) return { reason, repair };
  const advice = "Drop what is in the way, and restore it once the sink has changed the column";
  return { reason: `${reason}${detail ? ` (${detail})` : ""}. ${advice}` };
}

/** Returns false if the record is bad. Throws TableProblem if a person has to widen the column. */
export async function widenColumn(
  database: Database,
  { message, cell: { table, column, data, fits } }: Misfit,
  record: SinkRecord,
  evolves: boolean,
  warn: (message: string) => void,
): Promise<boolean> {
  const { dialect } = database;
  const holds = (name: string): boolean => fits(columnTypeOf(dialect, name));
  const wider = widerTypes(column, data, dialect).find(holds);
  // As doubles, the existing floats would show other digits.
  const mayEvolve = evolves && wider !== undefined && !wider.startsWith("double");
  if (!mayEvolve && !isCaptured(record)) return false;
  const type = wider ?? [await textType(database, table, column)].find(holds);
  const obstacle = type ? await changeType(database, table, column, type, mayEvolve, warn) : { reason: "" };
  if (obstacle === null) return true;
  if (!isCaptured(record)) return false;
  const reason = wider === undefined ? "; give it the source's type, or else text" : obstacle.reason;
  const details = { record, column: column.name, repair: obstacle.repair };
  throw new TableProblem("narrow-column", message + reason, details);
}
