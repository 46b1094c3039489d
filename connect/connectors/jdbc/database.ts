// port: a connection to a database, as the JDBC connectors use it.
import type { Schema } from "../../data/schema.ts";
import type { Dialect } from "./jdbc-url.ts";

export type DatabaseRow = Readonly<Record<string, unknown>>;

export interface TableName {
  readonly catalog: string | null;
  readonly schema: string | null;
  readonly table: string;
}

export interface Column {
  readonly name: string;
  /** As the database names it, in lower case. */
  readonly type: string;
  readonly isNullable: boolean;
  readonly isKey: boolean;
  readonly schema: Schema;
}

/** Points in time in microseconds since 1970, as text of digits. */
export type Micros = bigint;

export interface Database extends AsyncDisposable {
  readonly dialect: Dialect;
  /** Placeholders are $1, $2, ... in all dialects. */
  query(sql: string, values?: readonly unknown[]): Promise<DatabaseRow[]>;
  /** Runs a write statement, and returns how many rows it matched. */
  execute(sql: string, values?: readonly unknown[]): Promise<{ readonly rows: number }>;
  /** Some rows at a time, so that memory does not grow with the result. */
  stream(sql: string, values?: readonly unknown[]): AsyncIterable<readonly DatabaseRow[]>;
  /** Rolls back if `work` throws. */
  transaction<T>(work: () => Promise<T>): Promise<T>;
  tables(): Promise<readonly TableName[]>;
  columns(table: TableName): Promise<readonly Column[]>;
  /**
   * For reading by a growing number: resolves when no transaction is open that may still add a row with a
   * smaller number than those that are there.
   */
  untilCommitted(table: TableName, signal: AbortSignal): Promise<void>;
  /** For reading by time: all rows with an earlier time are there. */
  settledTime(): Promise<Micros>;
  /** An expression for the microseconds of a column. */
  microsOf(column: string): string;
  /** What to compare with `timeValue`. */
  timeColumn(column: string): string;
  timeValue(micros: Micros): unknown;
  /** The database cannot be reached, or is busy: the same call can succeed later. */
  isTransient(error: unknown): boolean;
  /** The values of a row are at fault. */
  isRowFault(error: unknown): boolean;
}

export interface Credentials {
  readonly user: string | null;
  readonly password: string | null;
}
