// adapter: connections to PostgreSQL, using the pg package.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import type { Client, ClientConfig } from "pg";
import { optionalPackage } from "../optional-package.ts";
import { parsePostgres, postgresSchemaOf } from "../postgres-types.ts";
import type { Column, Database, DatabaseRow, Micros, TableName } from "./database.ts";
import { defaultConnectTimeoutMs, type PostgresAddress, type ServerAddress } from "./jdbc-url.ts";
import { quoteName, quoteTable } from "./sql.ts";
import { tlsOptions } from "./tls-options.ts";
import { type TlsMode, type TlsSettings, verifiesServer } from "./tls-settings.ts";

const rowsAtOnce = 1_000;
const lookMs = 50;

const types = { getTypeParser: (oid: number) => (text: string) => parsePostgres(oid, text) };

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

/** Connects as `tls` demands. Returns the client, and the configuration with which it succeeded. */
export async function connectPostgres(
  { host, port, database, user, password, tls }: ServerAddress,
  extra: ClientConfig = {},
): Promise<{ readonly client: Client; readonly config: ClientConfig }> {
  const { default: pg } = await optionalPackage("pg", () => import("pg"));
  let failure: unknown;
  for (const usesTls of attempts[tls.mode] ?? [true]) {
    const config: ClientConfig = {
      connectionTimeoutMillis: defaultConnectTimeoutMs,
      keepAlive: true,
      keepAliveInitialDelayMillis: 30_000,
      application_name: "ottla-connect",
      ...extra,
      host,
      port,
      database,
      ...(user === null ? {} : { user }),
      ...(password === null ? {} : { password }),
      ssl: usesTls ? { host, ...(await tlsOptions(withDefaultCa(tls))) } : false,
    };
    // pg hides the private key in the object that it gets, which would spoil the returned configuration.
    const client = new pg.Client({ ...config, ssl: usesTls && { ...(config.ssl as object) } });
    // Without a listener, a lost connection would end the process. The next call reports it.
    client.on("error", () => {});
    try {
      await client.connect();
      return { client, config };
    } catch (error) {
      void client.end().catch(() => {});
      const { code = "", message } = error as { code?: string; message: string };
      if (/does not support SSL/.test(message)) failure ??= error;
      // pg_hba.conf may admit the other kind of connection.
      else if (code === "28000" || code.startsWith("ERR_SSL_")) failure = error;
      else if (/password must be a string/.test(message)) throw new Error("the server requires a password");
      else throw error;
    }
  }
  throw failure;
}

/** SQLSTATE classes: connection, transaction rollback, resources, operator intervention, and lock timeouts. */
export function isTransientInPostgres(error: unknown): boolean {
  const { code = "", message = "" } = error as { code?: string; message?: string };
  return (
    /^(08|40|53|57|55P03)/.test(code) || /Connection terminated|not queryable|timeout expired/.test(message)
  );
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

  async *stream(sql: string, values: readonly unknown[] = []): AsyncGenerator<readonly DatabaseRow[]> {
    await this.query("BEGIN READ ONLY");
    try {
      await this.query(`DECLARE ottla_rows NO SCROLL CURSOR FOR ${sql}`, values);
      for (;;) {
        const rows = await this.query(`FETCH ${rowsAtOnce} FROM ottla_rows`);
        if (rows.length > 0) yield rows;
        if (rows.length < rowsAtOnce) return;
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

  async tables(): Promise<readonly TableName[]> {
    const rows = await this.query(
      `SELECT table_catalog, table_schema, table_name FROM information_schema.tables
       WHERE table_type IN ('BASE TABLE', 'VIEW') AND table_schema NOT IN ('pg_catalog', 'information_schema')
       ORDER BY table_schema, table_name`,
    );
    return rows.map((row) => ({
      catalog: String(row.table_catalog),
      schema: String(row.table_schema),
      table: String(row.table_name),
    }));
  }

  async columns({ schema, table }: TableName): Promise<readonly Column[]> {
    const rows = await this.query(
      `SELECT a.attname AS name, format_type(a.atttypid, NULL) AS type, a.attnotnull AS needed,
         a.atttypid::int AS oid, a.atttypmod AS modifier,
         EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary
           AND a.attnum = ANY (i.indkey)) AS is_key
       FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace
       WHERE c.relname = $1 AND a.attnum > 0 AND NOT a.attisdropped
         AND CASE WHEN $2::text IS NULL THEN pg_table_is_visible(c.oid) ELSE n.nspname = $2 END
       ORDER BY a.attnum`,
      [table, schema],
    );
    return rows.map((row) => {
      const type = String(row.type);
      const isNullable = row.needed !== true;
      const plain = postgresSchemaOf(Number(row.oid), Number(row.modifier));
      return {
        name: String(row.name),
        type,
        isNullable,
        isKey: row.is_key === true,
        schema: isNullable ? { ...plain, optional: true } : plain,
      };
    });
  }

  /** An insert locks the table before it draws its number. */
  async untilCommitted(table: TableName, signal: AbortSignal): Promise<void> {
    const name = quoteTable(this.dialect, table);
    const holders = async (): Promise<string[]> => {
      const rows = await this.query(
        `SELECT virtualtransaction AS id FROM pg_locks WHERE relation = $1::regclass AND granted
           AND mode = 'RowExclusiveLock' AND pid <> pg_backend_pid()`,
        [name],
      );
      return rows.map(({ id }) => String(id));
    };
    let open = await holders();
    while (open.length > 0 && !signal.aborted) {
      await wait(lookMs);
      const now = new Set(await holders());
      open = open.filter((id) => now.has(id));
    }
  }

  /** now() is the beginning of a transaction, so a row can have the time of the oldest one that is open. */
  async settledTime(): Promise<Micros> {
    const [row] = await this.query(
      `SELECT (extract(epoch FROM least(clock_timestamp(), min(xact_start))) * 1000000)::bigint AS time
       FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
         AND backend_type = 'client backend'`,
    );
    return BigInt(String(row!.time));
  }

  microsOf(column: string): string {
    return `(extract(epoch FROM ${quoteName(this.dialect, column)}) * 1000000)::bigint`;
  }

  timeColumn(column: string): string {
    return quoteName(this.dialect, column);
  }

  timeValue(micros: Micros): string {
    const seconds = new Date(Number(micros / 1_000_000n) * 1_000)
      .toISOString()
      .slice(0, 19)
      .replace("T", " ");
    return `${seconds}.${String(((micros % 1_000_000n) + 1_000_000n) % 1_000_000n).padStart(6, "0")}`;
  }

  isRowFault(error: unknown): boolean {
    return /^(22|23)/.test((error as { code?: string }).code ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.race([this.#client.end().catch(() => {}), wait(1_000, undefined, { ref: false })]);
    this.#client.connection.stream.destroy();
  }
}
