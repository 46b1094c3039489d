// adapter: MySQL and MariaDB, by the package mysql2.
import { setTimeout as wait } from "node:timers/promises";
import type { Connection } from "mysql2/promise";
import {
  Decimal,
  dateSchema,
  decimalSchema,
  exactNumber,
  type Schema,
  timeSchema,
  timestampSchema,
} from "../../data/schema.ts";
import { optionalPackage } from "../optional-package.ts";
import type { Column, Credentials, Database, DatabaseRow, Micros, TableName } from "./database.ts";
import type { DatabaseAddress } from "./jdbc-url.ts";
import { quoteName, withQuestionMarks } from "./sql.ts";

const rowsAtOnce = 1_000;
/** The server refreshes its list of transactions only if nobody has read it for 100 ms. */
const listMs = 120;

const schemas: Readonly<Record<string, Schema>> = {
  tinyint: { type: "int8" },
  smallint: { type: "int16" },
  mediumint: { type: "int32" },
  int: { type: "int32" },
  bigint: { type: "int64" },
  float: { type: "float32" },
  double: { type: "float64" },
  date: dateSchema,
  time: timeSchema,
  datetime: timestampSchema,
  timestamp: timestampSchema,
  binary: { type: "bytes" },
  varbinary: { type: "bytes" },
  blob: { type: "bytes" },
  tinyblob: { type: "bytes" },
  mediumblob: { type: "bytes" },
  longblob: { type: "bytes" },
  bit: { type: "bytes" },
  year: { type: "int32" },
};

/**
 * Dates come as texts, since a Date would lose microseconds, and be read in the time zone of this process.
 */
function readValue(value: unknown, type: string | undefined): unknown {
  if (typeof value !== "string") return value;
  if (type === "NEWDECIMAL" || type === "DECIMAL") return Decimal.parse(value);
  if (type === "LONGLONG") return exactNumber(BigInt(value));
  if (type === "DATE") return new Date(`${value}T00:00:00Z`);
  if (type === "DATETIME" || type === "TIMESTAMP") return new Date(`${value.replace(" ", "T")}Z`);
  return value;
}

interface Field {
  readonly type: string;
  string(): string | null;
  buffer(): Buffer | null;
}

/** Texts and decimals as texts, all others as the driver reads them. */
function typeCast(field: Field, next: () => unknown): unknown {
  const isText = ["NEWDECIMAL", "DECIMAL", "LONGLONG", "DATE", "DATETIME", "TIMESTAMP"].includes(field.type);
  if (!isText) return next();
  const text = field.string();
  return text === null ? null : readValue(text, field.type);
}

export class MysqlDatabase implements Database {
  readonly dialect = "mysql";
  readonly #connection: Connection;
  readonly #name: string;

  private constructor(connection: Connection, name: string) {
    this.#connection = connection;
    this.#name = name;
  }

  static async open(address: DatabaseAddress, { user, password }: Credentials): Promise<MysqlDatabase> {
    const { createConnection } = await optionalPackage("mysql2", () => import("mysql2/promise"));
    const { host, port, database, parameters } = address;
    const needsTls =
      parameters.useSSL === "true" ||
      ["REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY"].includes(parameters.sslMode ?? "");
    const connection = await createConnection({
      host,
      port,
      database,
      ...(user === null ? {} : { user }),
      ...(password === null ? {} : { password }),
      ...(needsTls ? { ssl: { rejectUnauthorized: parameters.sslMode === "VERIFY_IDENTITY" } } : {}),
      connectTimeout: 10_000,
      timezone: "Z",
      dateStrings: true,
      supportBigNumbers: true,
      bigNumberStrings: true,
      typeCast: typeCast as never,
    });
    // Without a listener, a server that goes away would end the process. The next call reports it.
    connection.on("error", () => {});
    await connection.query("SET time_zone = '+00:00'");
    return new MysqlDatabase(connection, database);
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    const statement = withQuestionMarks(sql, values);
    const [rows] = await this.#connection.query(statement.sql, statement.values as unknown[]);
    return Array.isArray(rows) ? (rows as DatabaseRow[]) : [];
  }

  async *stream(sql: string, values: readonly unknown[] = []): AsyncGenerator<readonly DatabaseRow[]> {
    const statement = withQuestionMarks(sql, values);
    // The promise interface has no streams; the connection below it does.
    const { connection } = this.#connection as unknown as {
      connection: {
        query(sql: string, values: unknown[]): { stream(options: object): AsyncIterable<DatabaseRow> };
      };
    };
    const rows = connection
      .query(statement.sql, statement.values as unknown[])
      .stream({ highWaterMark: rowsAtOnce });
    let some: DatabaseRow[] = [];
    for await (const row of rows) {
      some.push(row);
      if (some.length < rowsAtOnce) continue;
      yield some;
      some = [];
    }
    if (some.length > 0) yield some;
  }

  async transaction<T>(work: () => Promise<T>): Promise<T> {
    await this.#connection.beginTransaction();
    try {
      const result = await work();
      await this.#connection.commit();
      return result;
    } catch (error) {
      await this.#connection.rollback().catch(() => {});
      throw error;
    }
  }

  async tables(): Promise<readonly TableName[]> {
    const rows = await this.query(
      "SELECT table_name AS name FROM information_schema.tables WHERE table_schema = $1 ORDER BY table_name",
      [this.#name],
    );
    return rows.map(({ name }) => ({ catalog: this.#name, schema: null, table: String(name) }));
  }

  async columns({ schema, table }: TableName): Promise<readonly Column[]> {
    const rows = await this.query(
      `SELECT column_name AS name, data_type AS type, is_nullable AS nullable, column_key AS place,
         numeric_scale AS scale FROM information_schema.columns
       WHERE table_schema = $1 AND table_name = $2 ORDER BY ordinal_position`,
      [schema ?? this.#name, table],
    );
    return rows.map((row) => {
      const type = String(row.type).toLowerCase();
      const isNullable = row.nullable === "YES";
      const plain =
        type === "decimal"
          ? decimalSchema(Number(row.scale))
          : (schemas[type] ?? { type: "string" as const });
      return {
        name: String(row.name),
        type,
        isNullable,
        isKey: row.place === "PRI",
        schema: isNullable ? { ...plain, optional: true } : plain,
      };
    });
  }

  async untilCommitted(_table: TableName, signal: AbortSignal): Promise<void> {
    const writers = async (): Promise<string[]> => {
      await wait(listMs);
      const rows = await this.query(
        `SELECT trx_id AS id FROM information_schema.innodb_trx
         WHERE trx_mysql_thread_id <> CONNECTION_ID() AND trx_is_read_only = 0`,
      );
      return rows.map(({ id }) => String(id));
    };
    let open = await writers();
    while (open.length > 0 && !signal.aborted) {
      const now = new Set(await writers());
      open = open.filter((id) => now.has(id));
    }
  }

  async settledTime(): Promise<Micros> {
    await wait(listMs);
    // A row gets the time of its statement, which is not before the transaction began.
    const [row] = await this.query(
      `SELECT CAST(UNIX_TIMESTAMP(LEAST(NOW(6), COALESCE(MIN(trx_started), NOW(6)))) * 1000000 AS SIGNED)
         AS time
       FROM information_schema.innodb_trx WHERE trx_mysql_thread_id <> CONNECTION_ID()`,
    );
    return BigInt(String(row!.time));
  }

  microsOf(column: string): string {
    return `CAST(UNIX_TIMESTAMP(${quoteName(this.dialect, column)}) * 1000000 AS SIGNED)`;
  }

  timeColumn(column: string): string {
    return quoteName(this.dialect, column);
  }

  timeValue(micros: Micros): string {
    const seconds = new Date(Number(micros / 1_000_000n) * 1_000)
      .toISOString()
      .slice(0, 19)
      .replace("T", " ");
    return `${seconds}.${String(micros % 1_000_000n).padStart(6, "0")}`;
  }

  isPassing(error: unknown): boolean {
    const { code = "", message = "" } = error as { code?: string; message?: string };
    const passing = [
      "PROTOCOL_CONNECTION_LOST",
      "ER_LOCK_DEADLOCK",
      "ER_LOCK_WAIT_TIMEOUT",
      "ER_CON_COUNT_ERROR",
      "ER_SERVER_SHUTDOWN",
    ];
    return passing.includes(code) || /closed state|Connection lost/.test(message);
  }

  isRowFault(error: unknown): boolean {
    return /^(22|23)|^HY000$/.test((error as { sqlState?: string }).sqlState ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.race([this.#connection.end().catch(() => {}), wait(1_000, undefined, { ref: false })]);
  }
}
