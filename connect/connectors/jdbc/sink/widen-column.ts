// Changes a column's type to one that holds all of its old values, and a new one that does not fit.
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
import type { Misfit } from "./row-encoder.ts";
import { TableProblem } from "./table-problem.ts";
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

/** Gives the column another type, or else allows null. Undefined if the database has no such statement. */
export async function alterStatement(
  database: Database,
  table: TargetTable,
  column: TargetColumn,
  type: string | null,
): Promise<string | undefined> {
  const { dialect } = database;
  const target = quoteTable(dialect, table.name);
  const name = quoteName(dialect, column.name);
  if (dialect === "sqlite") return undefined;
  if (dialect === "postgresql") {
    const collation = column.collation === null ? "" : ` COLLATE ${column.collation}`;
    const change = type === null ? "DROP NOT NULL" : `TYPE ${type}${collation}`;
    return `ALTER TABLE ${target} ALTER ${name} ${change}`;
  }
  // MODIFY drops every attribute that it does not repeat.
  const [created] = await database.query(`SHOW CREATE TABLE ${target}`);
  const line = new RegExp(`^  ${RegExp.escape(`${name} ${column.declared}`)}(.*?),?$`, "m");
  const rest = line.exec(String(created!["Create Table"]))?.[1];
  if (rest === undefined) return undefined;
  const definition = type === null ? column.declared + rest.replace(" NOT NULL", " NULL") : type + rest;
  return `ALTER TABLE ${target} MODIFY ${name} ${definition}`;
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
  const type = wider ?? (dialect === "mysql" ? ["varchar(255)", "longtext"] : ["text"]).find(holds);
  const repair = type && (await alterStatement(database, table, column, type));
  const isUnchanged = async (): Promise<boolean> =>
    (await describeTable(database, table.name))?.columns.some(
      ({ name, declared }) => name === column.name && declared === column.declared,
    ) === true;
  let reason = wider === undefined ? "; give it the source's type, or else text" : "";
  try {
    // Without the lock, a task could undo another's wider type, and round the values that it has written.
    const lock =
      dialect === "mysql" ? "DO GET_LOCK('ottla', 86400)" : "SELECT pg_advisory_xact_lock(hashtext('ottla'))";
    if (mayEvolve && repair !== undefined) {
      await database.transaction(async () => {
        await database.query(lock);
        if (!(await isUnchanged())) return;
        await database.query(repair);
        warn(`A value did not fit, so auto.evolve has run: ${repair}`);
      });
    }
  } catch (error) {
    if (database.isTransient(error)) throw error;
    reason = `, and auto.evolve cannot widen it: ${fullMessage(error)}`;
  }
  if (dialect === "mysql") await database.query("DO RELEASE_LOCK('ottla')");
  if (!(await isUnchanged())) return true;
  if (!isCaptured(record)) return false;
  throw new TableProblem("narrow-column", message + reason, { record, column: column.name, repair });
}
