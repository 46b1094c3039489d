// Decides whether a database error is the fault of the one row that was being written. Only the errors
// listed here are. Anything else, such as a missing privilege or a failing trigger, would fail good rows too.
import type { Dialect } from "../jdbc-url.ts";
import type { Row } from "./row-encoder.ts";
import type { Statement } from "./statements.ts";
import type { TargetColumn } from "./target-table.ts";

/** The fields that the three drivers add to their errors. */
interface DriverError {
  readonly message: string;
  readonly code?: string;
  readonly where?: string;
  readonly constraint?: string;
  readonly column?: string;
  readonly errno?: number;
  readonly errcode?: number;
}

export interface RowFault {
  /** Undefined for a constraint that the server's message names. */
  readonly column?: TargetColumn | undefined;
  /** The kind of key, if the fault depends on other rows. */
  readonly key?: "foreign" | "unique";
}

export function rowFaultOf(
  error: unknown,
  dialect: Dialect,
  row: Row,
  statement: Statement,
): RowFault | null {
  if (!(error instanceof Error)) return null;
  if (dialect === "postgresql") return postgresFault(error, row, statement);
  return dialect === "mysql" ? mysqlFault(error, row) : sqliteFault(error, row);
}

/** False if only values that the database generated collide, as when a sequence lags behind its table. */
function suppliesAny({ cells }: Row, names: readonly (string | null)[]): boolean {
  return (
    names.includes(null) || [...cells].some(([{ name }, value]) => value !== null && names.includes(name))
  );
}

const columnNamed = ({ table }: Row, name: string | undefined): TargetColumn | undefined =>
  table.columns.find((column) => column.name === name);

/** https://www.postgresql.org/docs/current/errcodes-appendix.html */
function postgresFault(error: DriverError, row: Row, statement: Statement): RowFault | null {
  const { code = "", where = "", constraint, column, message } = error;
  // The context names the parameter if the server could not read it as a value of its type.
  const parameter = /^[^\n"$]*\$(\d+)(?: = [^\n]*)?$/.exec(where.slice(where.lastIndexOf("\n") + 1));
  if (parameter !== null && /^(22|23|42601|54001|XX000)/.test(code)) {
    return { column: statement.columns[Number(parameter[1]) - 1] };
  }
  // Any other context is that of a trigger or function.
  if (where !== "") return null;
  if (code === "23502") return { column: columnNamed(row, column) };
  if (code === "54000") return message.startsWith("index row") ? {} : null;
  // Without a constraint, 23514 reports a missing partition.
  if (constraint === undefined) return null;
  if (code === "23514") return {};
  if (code === "23503") return { key: "foreign" };
  if (code !== "23505" && code !== "23P01") return null;
  const key = row.table.uniqueKeys.find(({ name }) => name === constraint);
  return key === undefined || suppliesAny(row, key.columns) ? { key: "unique" } : null;
}

/** Null, out of range, truncated, incorrect value, no default, and too long. The message names the column. */
const mysqlColumnErrors = [1048, 1263, 1264, 1265, 1292, 1364, 1366, 1406];
/** An invalid geometry or vector, invalid or too deep JSON, and CHECK constraints. */
const mysqlRowErrors = [1416, 3643, 6136, 3140, 3157, 3819, 4025];

function mysqlFault({ errno = 0, message }: DriverError, row: Row): RowFault | null {
  const { table } = row;
  if (errno === 1062) {
    const key = table.uniqueKeys.find(
      ({ name }) => message.endsWith(` '${name}'`) || message.endsWith(` '${table.name.table}.${name}'`),
    );
    return key !== undefined && suppliesAny(row, key.columns) ? { key: "unique" } : null;
  }
  if (mysqlRowErrors.includes(errno)) return {};
  if ([1216, 1217, 1451, 1452].includes(errno)) {
    // The child table of a missing parent is named first. If it is another table, a trigger wrote to it.
    return errno === 1452 && !message.includes(`\`${table.name.table}\``) ? null : { key: "foreign" };
  }
  if (!mysqlColumnErrors.includes(errno)) return null;
  const column = table.columns.find(
    ({ name }) => message.includes(`'${name}'`) || message.includes(`\`${table.name.table}\`.\`${name}\``),
  );
  return column !== undefined && (errno === 1364 || row.cells.has(column)) ? { column } : null;
}

/** Too big and CHECK, in https://www.sqlite.org/rescode.html. */
const sqliteRowErrors = [18, 275];
/** NOT NULL, PRIMARY KEY, UNIQUE, and the type of a STRICT table. The message names table and column. */
const sqliteColumnErrors = [1299, 1555, 2067, 3091];

/** Its code is that of a trigger if the key says RESTRICT. */
export const sqliteForeignKey = "FOREIGN KEY constraint failed";

function sqliteFault({ errcode = 0, message }: DriverError, row: Row): RowFault | null {
  if (message === sqliteForeignKey) return { key: "foreign" };
  if (sqliteRowErrors.includes(errcode)) return {};
  if (!sqliteColumnErrors.includes(errcode)) return null;
  const isOwn = message.toLowerCase().includes(` ${row.table.name.table.toLowerCase()}.`);
  if (!isOwn && !message.includes("index '")) return null;
  return message.startsWith("UNIQUE") ? { key: "unique" } : {};
}
