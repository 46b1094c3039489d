// adapter: MySQL and MariaDB, by the package mysql2.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { Socket } from "node:net";
import { setTimeout as wait } from "node:timers/promises";
import type { Connection, ConnectionOptions } from "mysql2/promise";
import {
  Decimal,
  dateSchema,
  decimalSchema,
  exactNumber,
  type Schema,
  timeSchema,
  timestampSchema,
} from "../../data/schema.ts";
import { RetriableError } from "../../errors.ts";
import { optionalPackage } from "../optional-package.ts";
import type { Column, Database, DatabaseRow, Micros, TableName } from "./database.ts";
import type { MysqlAddress } from "./jdbc-url.ts";
import { bindValues, mysqlLiteral, quoteName } from "./sql.ts";
import { tlsOptions } from "./tls-options.ts";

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

/** Whether the server's greeting has the CLIENT_SSL capability. The greeting stays in the socket. */
async function offersTls(socket: Socket): Promise<boolean> {
  await once(socket, "readable");
  const greeting: Buffer | null = socket.read();
  if (greeting === null) throw new RetriableError("the server closed the connection");
  socket.unshift(greeting);
  // The version string is followed by a connection id, 8 bytes of the scramble and a filler.
  const at = greeting.indexOf(0, 5) + 14;
  const isComplete = greeting[4] === 10 && at > 13 && at + 2 <= greeting.length;
  return !isComplete || (greeting.readUInt16LE(at) & 0x800) !== 0;
}

const transientCodes = new Set([
  "PROTOCOL_CONNECTION_LOST",
  "ER_LOCK_DEADLOCK",
  "ER_LOCK_WAIT_TIMEOUT",
  "ER_CON_COUNT_ERROR",
  "ER_TOO_MANY_USER_CONNECTIONS",
  "ER_USER_LIMIT_REACHED",
  "ER_SERVER_SHUTDOWN",
  "ER_QUERY_INTERRUPTED",
  "ER_CLIENT_INTERACTION_TIMEOUT",
]);

export function isTransientInMysql(error: unknown): boolean {
  const { code = "", message = "" } = error as { code?: string; message?: string };
  return transientCodes.has(code) || /closed state|Connection lost|Connection was killed/.test(message);
}

async function logIn(socket: Socket, address: MysqlAddress): Promise<Connection> {
  const { createConnection } = await optionalPackage("mysql2", () => import("mysql2/promise"));
  const { host, port, database, user, password, tls, publicKeyFile } = address;
  const serverPublicKey = publicKeyFile === null ? null : await readFile(publicKeyFile, "utf8");
  const ssl = tls.mode === "disable" ? null : await tlsOptions(tls);
  socket.connect({ host, port }).setNoDelay().setKeepAlive(true, 30_000);
  // An abandoned handshake counts towards max_connect_errors, so PREFERRED must not try TLS in vain.
  const usesTls = (await offersTls(socket)) || tls.mode !== "prefer";
  // mysql2 does not pass an IP address on to Node, which would then accept a certificate for localhost.
  Object.assign(socket, { _host: host });
  return await createConnection({
    stream: socket,
    host,
    port,
    database,
    ...(user === null ? {} : { user }),
    ...(password === null ? {} : { password }),
    ...(ssl !== null && usesTls ? { ssl: { ...ssl, verifyIdentity: tls.mode === "verify-full" } } : {}),
    ...(serverPublicKey === null ? {} : { serverPublicKey }),
    allowPublicKeyRetrieval: address.retrievesPublicKey,
    connectTimeout: address.connectTimeoutMs,
    charset: "utf8mb4",
    flags: ["-LOCAL_FILES"],
    dateStrings: true,
    jsonStrings: true,
    supportBigNumbers: true,
    bigNumberStrings: true,
    typeCast,
  } as ConnectionOptions);
}

export class MysqlDatabase implements Database {
  readonly dialect = "mysql";
  readonly isTransient = isTransientInMysql;
  readonly #connection: Connection;
  readonly #socket: Socket;
  readonly #name: string;

  private constructor(connection: Connection, socket: Socket, name: string) {
    this.#connection = connection;
    this.#socket = socket;
    this.#name = name;
  }

  static async open(address: MysqlAddress): Promise<MysqlDatabase> {
    const socket = new Socket().on("error", () => {});
    const timeout = Object.assign(new Error("the connection timed out"), { code: "ETIMEDOUT" });
    const timer = setTimeout(() => socket.destroy(timeout), address.connectTimeoutMs);
    try {
      const connection = await logIn(socket, address);
      // Without a listener, a lost connection would end the process. The next call reports it.
      connection.on("error", () => {});
      await connection.query("SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 1");
      return new MysqlDatabase(connection, socket, address.database);
    } catch (error) {
      socket.destroy();
      if ((error as { code?: string }).code !== "PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED") throw error;
      throw new Error(
        "the user's login (caching_sha2_password) needs TLS or the server's RSA key. Add sslMode=REQUIRED, " +
          "serverRsaPublicKeyFile=FILE or allowPublicKeyRetrieval=true to connection.url.",
      );
    } finally {
      clearTimeout(timer);
    }
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    const [rows] = await this.#connection.query(bindValues(sql, values, mysqlLiteral));
    return Array.isArray(rows) ? (rows as DatabaseRow[]) : [];
  }

  async execute(sql: string, values: readonly unknown[] = []): Promise<{ readonly rows: number }> {
    const [result] = await this.#connection.query(bindValues(sql, values, mysqlLiteral));
    return { rows: "affectedRows" in result ? Number(result.affectedRows) : 0 };
  }

  async *stream(sql: string, values: readonly unknown[] = []): AsyncGenerator<readonly DatabaseRow[]> {
    // The promise interface has no streams; the connection below it does.
    const { connection } = this.#connection as unknown as {
      connection: { query(sql: string): { stream(options: object): AsyncIterable<DatabaseRow> } };
    };
    const rows = connection
      .query(bindValues(sql, values, mysqlLiteral))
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

  isRowFault(error: unknown): boolean {
    return /^(22|23)|^HY000$/.test((error as { sqlState?: string }).sqlState ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.race([this.#connection.end().catch(() => {}), wait(1_000, undefined, { ref: false })]);
    this.#socket.destroy();
  }
}
