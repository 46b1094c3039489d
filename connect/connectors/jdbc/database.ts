// A connection to a database, as the JDBC connectors use it. The session's time zone is UTC, and
// methods reject with the driver's own errors.
import type { Dialect } from "./jdbc-url.ts";

/**
 * Values by column name. Integers are numbers or bigints, decimals are Decimals and binary values are bytes.
 * Dates, times, JSON and all other types are the server's text.
 */
export type DatabaseRow = Readonly<Record<string, unknown>>;

/** Unparsed values by position: text in PostgreSQL, bytes in MySQL, and as stored in SQLite. */
export type RawRow = readonly unknown[];

export interface TableName {
  readonly catalog: string | null;
  readonly schema: string | null;
  readonly table: string;
}

/** Disposing of it also ends a statement that is still running. */
export interface Database extends AsyncDisposable {
  readonly dialect: Dialect;
  /** Placeholders are `$1`, `$2`, ... in all dialects. Inside quotes, they are ordinary text. */
  query(sql: string, values?: readonly unknown[]): Promise<DatabaseRow[]>;
  /** Runs a write statement, and returns how many rows it matched. */
  execute(sql: string, values?: readonly unknown[]): Promise<{ readonly rows: number }>;
  /** Sends the statement exactly as it is, so that it can contain a user's SQL. */
  rawRows(sql: string): Promise<readonly RawRow[]>;
  /** Like `rawRows`, but in batches, so that memory does not grow with the result. */
  stream(sql: string): AsyncIterable<readonly RawRow[]>;
  /** Rolls back if `work` throws. */
  transaction<T>(work: () => Promise<T>): Promise<T>;
  /** True for a lost connection, a deadlock or a busy server: the same call may succeed later. */
  isTransient(error: unknown): boolean;
}
