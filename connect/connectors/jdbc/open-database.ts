// Opens the database that a URL names, and classifies failures as transient or permanent.
import { ConfigError, fullMessage, isTransient, RetriableError } from "../../errors.ts";
import type { ConnectionOptions } from "./connection-options.ts";
import type { Database } from "./database.ts";
import { parseJdbcUrl, placeOf } from "./jdbc-url.ts";
import { isTransientInMysql, MysqlDatabase } from "./mysql-database.ts";
import { isTransientInPostgres, PostgresDatabase } from "./postgres-database.ts";
import { isTransientInSqlite, SqliteDatabase } from "./sqlite-database.ts";

export interface OpenOptions {
  /** Receives a warning for each parameter of the URL that has no effect. */
  readonly warn?: ((message: string) => void) | undefined;
  /** Whether to create a missing SQLite file. @default true */
  readonly mayCreate?: boolean;
  /** PostgreSQL's `application_name`, unless the URL sets one. */
  readonly applicationName?: string;
}

/** Throws ConfigError for an invalid URL, and RetriableError if the server is unavailable. */
export async function openDatabase(
  { "connection.url": url, "connection.user": user, "connection.password": password }: ConnectionOptions,
  { warn, mayCreate = true, applicationName }: OpenOptions = {},
): Promise<Database> {
  const address = parseJdbcUrl(url);
  for (const warning of address.warnings) warn?.(warning);
  try {
    if (address.dialect === "sqlite") return await SqliteDatabase.open(address.file, mayCreate);
    const login = { user: user || address.user, password: password || address.password };
    if (address.dialect === "mysql") return await MysqlDatabase.open({ ...address, ...login });
    const name = address.applicationName ?? applicationName ?? null;
    return await PostgresDatabase.open({ ...address, ...login, applicationName: name });
  } catch (error) {
    throw connectFailure(placeOf(address), error);
  }
}

/** The error to throw for a failed connection attempt: retriable if the server may come back. */
export function connectFailure(place: string, error: unknown): Error {
  if (error instanceof ConfigError) return error;
  const tests = [isTransient, isTransientInPostgres, isTransientInMysql, isTransientInSqlite];
  if (tests.some((isTransient) => isTransient(error))) {
    return new RetriableError(`${place} is unavailable: ${fullMessage(error)}`, { cause: error });
  }
  // From version 16 on, PostgreSQL names a missing privilege only in the detail.
  const reason = [fullMessage(error), (error as { detail?: string }).detail].filter(Boolean).join(". ");
  return new Error(`cannot connect to ${place}: ${reason}`, { cause: error });
}

/** Wraps a transient error of the driver in a RetriableError, and returns any other as it is. */
export function databaseError(database: Database, error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof RetriableError) return error;
  if (!isTransient(error) && !database.isTransient(error)) return error;
  return new RetriableError(error.message, { cause: error });
}
