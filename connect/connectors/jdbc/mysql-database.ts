// Connections to MySQL and MariaDB, using the mysql2 package.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { Socket } from "node:net";
import { setTimeout as wait } from "node:timers/promises";
import type { Connection as CallbackConnection, QueryError, TypeCast } from "mysql2";
import type { Connection, ConnectionOptions } from "mysql2/promise";
import { Decimal, exactNumber } from "../../data/schema.ts";
import { RetriableError } from "../../errors.ts";
import { optionalPackage } from "../optional-package.ts";
import type { Database, DatabaseRow, RawRow } from "./database.ts";
import type { MysqlAddress } from "./jdbc-url.ts";
import { bindValues, mysqlLiteral } from "./sql.ts";
import { tlsOptions } from "./tls-options.ts";

const batchRows = 1_000;

/** A column definition of the protocol. */
export interface MysqlField {
  readonly name: string;
  readonly columnType: number;
  readonly columnLength: number;
  readonly characterSet: number;
  readonly flags: number;
  readonly decimals: number;
  /** Only MariaDB sends it. */
  readonly extendedFormat?: string;
}

const parsers: Readonly<Record<string, (text: string) => unknown>> = {
  NEWDECIMAL: Decimal.parse,
  LONGLONG: (text) => exactNumber(BigInt(text)),
  FLOAT: Number,
  DOUBLE: Number,
};

const typeCast: TypeCast = (field, next) => {
  const parse = parsers[field.type];
  if (parse === undefined) return next();
  const text = field.string("ascii");
  return text === null ? null : parse(text);
};

const asBytes = { rowsAsArray: true, typeCast: false };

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

/** MariaDB's ER_CONNECTION_KILLED, which mysql2 knows under another name. */
const connectionKilled = 1927;

export function isTransientInMysql(error: unknown): boolean {
  const { code, errno, sqlState, message = "" } = error as Partial<QueryError>;
  if (code !== undefined)
    return transientCodes.has(code) || (errno === connectionKilled && sqlState === "70100");
  return /^Can't (add new command when connection is in|write in) closed state/.test(message);
}

async function logIn(socket: Socket, address: MysqlAddress): Promise<Connection> {
  const { createConnection } = await optionalPackage("mysql2", () => import("mysql2/promise"));
  const { host, port, database, user, password, tls, publicKeyFile } = address;
  const serverPublicKey = publicKeyFile === null ? null : await readFile(publicKeyFile, "utf8");
  const ssl = tls.mode === "disable" ? null : await tlsOptions(tls);
  socket.connect({ host, port }).setNoDelay().setKeepAlive(true, 30_000);
  // An abandoned handshake counts towards max_connect_errors, so PREFERRED tries TLS only if the server
  // offers it.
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
  } as ConnectionOptions);
}

export class MysqlDatabase implements Database {
  readonly dialect = "mysql";
  readonly isTransient = isTransientInMysql;
  readonly address: MysqlAddress;
  readonly #connection: Connection;
  readonly #socket: Socket;

  private constructor(connection: Connection, socket: Socket, address: MysqlAddress) {
    this.#connection = connection;
    this.#socket = socket;
    this.address = address;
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
      return new MysqlDatabase(connection, socket, address);
    } catch (error) {
      socket.destroy();
      const { code } = error as { code?: string };
      // Old servers offer only versions of TLS that Node refuses.
      if (code === "HANDSHAKE_SSL_ERROR" && address.tls.mode === "prefer") {
        return await MysqlDatabase.open({ ...address, tls: { ...address.tls, mode: "disable" } });
      }
      if (code !== "PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED") throw error;
      throw new Error(
        "the user's login (caching_sha2_password) needs TLS or the server's RSA key. Add sslMode=REQUIRED, " +
          "serverRsaPublicKeyFile=FILE or allowPublicKeyRetrieval=true to connection.url.",
      );
    } finally {
      clearTimeout(timer);
    }
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    const [rows] = await this.#connection.query({ sql: bindValues(sql, values, mysqlLiteral), typeCast });
    return Array.isArray(rows) ? (rows as DatabaseRow[]) : [];
  }

  async execute(sql: string, values: readonly unknown[] = []): Promise<{ readonly rows: number }> {
    const [result] = await this.#connection.query(bindValues(sql, values, mysqlLiteral));
    return { rows: "affectedRows" in result ? Number(result.affectedRows) : 0 };
  }

  /** The columns of a query's result. */
  async describe(sql: string): Promise<readonly MysqlField[]> {
    const [, fields] = await this.#connection.query({ sql, ...asBytes });
    return fields as unknown as MysqlField[];
  }

  async rawRows(sql: string): Promise<readonly RawRow[]> {
    const [rows] = await this.#connection.query({ sql, ...asBytes });
    return rows as RawRow[];
  }

  async *stream(sql: string): AsyncGenerator<readonly RawRow[]> {
    // The server drops a client that reads nothing for a minute, as a paused task does.
    await this.query("SET net_write_timeout = 86400");
    // Only the callback interface below the promises has streams.
    const { connection } = this.#connection as unknown as { connection: CallbackConnection };
    const rows = connection.query({ sql, ...asBytes }).stream({ highWaterMark: batchRows });
    // mysql2 reports a lost connection to the connection only, and the stream would wait forever.
    const fail = (): void => void rows.destroy(new RetriableError("the connection was lost"));
    this.#socket.once("close", fail);
    try {
      let batch: RawRow[] = [];
      for await (const row of rows) {
        if (batch.push(row) < batchRows) continue;
        yield batch;
        batch = [];
      }
      if (batch.length > 0) yield batch;
    } finally {
      this.#socket.off("close", fail);
    }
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

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.race([this.#connection.end().catch(() => {}), wait(1_000, undefined, { ref: false })]);
    this.#socket.destroy();
  }
}
