// Connections to PostgreSQL, using the pg package.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import type { Client, ClientConfig, FieldDef, QueryArrayConfig, QueryArrayResult } from "pg";
import { Decimal, exactNumber } from "../../data/schema.ts";
import { optionalPackage } from "../optional-package.ts";
import { parseBytea } from "../postgres-text.ts";
import type { Database, DatabaseRow, RawRow } from "./database.ts";
import { defaultConnectTimeoutMs, type PostgresAddress, type ServerAddress } from "./jdbc-url.ts";
import { tlsOptions } from "./tls-options.ts";
import { type TlsMode, type TlsSettings, verifiesServer } from "./tls-settings.ts";

const batchRows = 1_000;

/** By OID: boolean, bytea, int8, int2, int4, oid, float4, float8 and numeric. */
const parsers: Readonly<Record<number, (text: string) => unknown>> = {
  16: (text) => text === "t",
  17: parseBytea,
  20: (text) => exactNumber(BigInt(text)),
  21: Number,
  23: Number,
  26: Number,
  700: Number,
  701: Number,
  1700: (text) => (/\d/.test(text) ? Decimal.parse(text) : text),
};

const types = { getTypeParser: (oid: number) => parsers[oid] ?? String };
const asText = { getTypeParser: () => String };

/** Whether each attempt uses TLS, for the modes that may fall back. */
const attempts: Partial<Record<TlsMode, readonly boolean[]>> = {
  disable: [false],
  allow: [false, true],
  prefer: [true, false],
};

/** Like libpq and pgJDBC, falls back to the root certificate in the home folder. */
function withDefaultCa(tls: TlsSettings): TlsSettings {
  if (tls.ca !== null || !verifiesServer(tls.mode)) return tls;
  const ca = join(homedir(), ".postgresql", "root.crt");
  return existsSync(ca) ? { ...tls, ca } : tls;
}

const noPassword =
  "the server requires a password. Set connection.password, or database.password for postgres-changes. " +
  "The worker's PGPASSWORD and ~/.pgpass apply only to the server in its PGHOST and PGPORT.";

export async function connectPostgres(
  { host, port, database, user, password, tls }: ServerAddress,
  extra: ClientConfig = {},
): Promise<{ readonly client: Client }> {
  const { default: pg } = await optionalPackage("pg", () => import("pg"));
  // Without a password, pg would send the worker's own to whichever server asks for one.
  const isWorkersServer = host === process.env.PGHOST && port === Number(process.env.PGPORT || 5432);
  const fallback = isWorkersServer ? "" : () => Promise.reject(new Error(noPassword));
  let failure: unknown;
  for (const usesTls of attempts[tls.mode] ?? [true]) {
    const client = new pg.Client({
      connectionTimeoutMillis: defaultConnectTimeoutMs,
      keepAlive: true,
      keepAliveInitialDelayMillis: 30_000,
      application_name: "ottla-connect",
      ...extra,
      host,
      port,
      database,
      ...(user === null ? {} : { user }),
      password: password || fallback,
      ssl: usesTls ? { host, ...(await tlsOptions(withDefaultCa(tls))) } : false,
    });
    // Without a listener, a lost connection would end the process. The next call reports it.
    client.on("error", () => {});
    try {
      await client.connect();
      return { client };
    } catch (error) {
      void client.end().catch(() => {});
      const { code = "", message } = error as { code?: string; message: string };
      if (/does not support SSL/.test(message)) failure ??= error;
      // pg_hba.conf may admit the other kind of connection.
      else if (code === "28000" || code.startsWith("ERR_SSL_")) failure = error;
      else if (/password must be a string/.test(message)) throw new Error(noPassword);
      else throw error;
    }
  }
  throw failure;
}

/** The SQLSTATEs are those of connections, rollbacks, resources, operators and lock timeouts. */
export function isTransientInPostgres(error: unknown): boolean {
  const { code, message = "" } = error as { code?: string; message?: string };
  // The server's messages quote values, so only the driver's own, which have no code, are examined.
  if (code !== undefined) return /^(08|40|53|57|55P03)/.test(code);
  return /^(Connection terminated|Client .* not queryable|timeout expired)/.test(message);
}

/** Fixes the text form of values, whatever the server's or the role's defaults are. */
const sessionSettings = `SET TIME ZONE 'UTC'; SET datestyle = 'ISO'; SET intervalstyle = 'postgres';
  SET extra_float_digits = 3; SET bytea_output = 'hex'; SET standard_conforming_strings = on`;

/** As in pgJDBC, an unquoted name is folded to lower case, unless a schema has exactly that name. */
const setSearchPath = `SELECT set_config('search_path', string_agg(
    coalesce((SELECT quote_ident(nspname) FROM pg_namespace WHERE nspname = trim(name)), name),
    ',' ORDER BY position), false)
  FROM unnest(string_to_array($1, ',')) WITH ORDINALITY AS path (name, position)`;

export class PostgresDatabase implements Database {
  readonly dialect = "postgresql";
  readonly isTransient = isTransientInPostgres;
  readonly #client: Client;

  private constructor(client: Client) {
    this.#client = client;
  }

  static async open(address: PostgresAddress): Promise<PostgresDatabase> {
    const { connectTimeoutMs, applicationName, serverOptions, searchPath } = address;
    const { client } = await connectPostgres(address, {
      connectionTimeoutMillis: connectTimeoutMs,
      ...(applicationName === null ? {} : { application_name: applicationName }),
      ...(serverOptions === null ? {} : { options: serverOptions }),
      types: types as never,
    });
    const database = new PostgresDatabase(client);
    try {
      await client.query(sessionSettings);
      if (searchPath !== null) await client.query(setSearchPath, [searchPath]);
      return database;
    } catch (error) {
      await database[Symbol.asyncDispose]();
      throw error;
    }
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    return (await this.#client.query(sql, values as unknown[])).rows;
  }

  async execute(sql: string, values: readonly unknown[] = []): Promise<{ readonly rows: number }> {
    return { rows: (await this.#client.query(sql, values as unknown[])).rowCount ?? 0 };
  }

  /** The columns of a query's result. */
  async describe(sql: string): Promise<readonly FieldDef[]> {
    return (await this.#raw(sql)).fields;
  }

  /** The extended protocol takes only one statement, whatever a user's SQL contains. */
  #raw(text: string): Promise<QueryArrayResult> {
    const query = { text, rowMode: "array", types: asText, queryMode: "extended" };
    return this.#client.query(query as QueryArrayConfig);
  }

  async rawRows(sql: string): Promise<readonly RawRow[]> {
    return (await this.#raw(sql)).rows;
  }

  async *stream(sql: string): AsyncGenerator<readonly RawRow[]> {
    await this.query("BEGIN READ ONLY");
    try {
      await this.#raw(`DECLARE ottla_rows NO SCROLL CURSOR FOR ${sql}`);
      for (;;) {
        const rows = await this.rawRows(`FETCH ${batchRows} FROM ottla_rows`);
        if (rows.length > 0) yield rows;
        if (rows.length < batchRows) return;
      }
    } finally {
      await this.query("ROLLBACK").catch(() => {});
    }
  }

  async transaction<T>(work: () => Promise<T>): Promise<T> {
    await this.query("BEGIN");
    try {
      const result = await work();
      const { command } = await this.#client.query("COMMIT");
      if (command !== "COMMIT")
        throw new Error("the transaction was rolled back, because a statement failed");
      return result;
    } catch (error) {
      await this.query("ROLLBACK").catch(() => {});
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.race([this.#client.end().catch(() => {}), wait(1_000, undefined, { ref: false })]);
    this.#client.connection.stream.destroy();
  }
}
