// adapter: PostgreSQL, by the package pg.
import { setTimeout as wait } from "node:timers/promises";
import type { Client } from "pg";
import { optionalPackage } from "../optional-package.ts";
import { parsePostgres, postgresSchemaOf } from "../postgres-types.ts";
import type { Column, Credentials, Database, DatabaseRow, Micros, TableName } from "./database.ts";
import type { DatabaseAddress } from "./jdbc-url.ts";
import { quoteName, quoteTable } from "./sql.ts";

const rowsAtOnce = 1_000;
const lookMs = 50;

const types = { getTypeParser: (oid: number) => (text: string) => parsePostgres(oid, text) };

export class PostgresDatabase implements Database {
  readonly dialect = "postgresql";
  readonly #client: Client;

  private constructor(client: Client) {
    this.#client = client;
  }

  static async open(address: DatabaseAddress, { user, password }: Credentials): Promise<PostgresDatabase> {
    const { default: pg } = await optionalPackage("pg", () => import("pg"));
    const { host, port, database, parameters } = address;
    const needsTls =
      ["require", "verify-ca", "verify-full"].includes(parameters.sslmode ?? "") || parameters.ssl === "true";
    const client = new pg.Client({
      host,
      port,
      database,
      ...(user === null ? {} : { user }),
      ...(password === null ? {} : { password }),
      ssl: needsTls ? { rejectUnauthorized: parameters.sslmode === "verify-full" } : false,
      connectionTimeoutMillis: 10_000,
      keepAlive: true,
      application_name: "ottla-connect",
      types: types as never,
    });
    // Without a listener, a server that goes away would end the process. The next call reports it.
    client.on("error", () => {});
    await client.connect();
    await client.query(
      `SET TIME ZONE 'UTC'; SET datestyle = 'ISO'; SET extra_float_digits = 3${searchPath(parameters)}`,
    );
    return new PostgresDatabase(client);
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    const result = await this.#client.query(sql, values as unknown[]);
    return result.rows as DatabaseRow[];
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
      await this.query("COMMIT");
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

  isPassing(error: unknown): boolean {
    const { code = "", message = "" } = error as { code?: string; message?: string };
    // Connection, rollback, resources, operator:
    // https://www.postgresql.org/docs/current/errcodes-appendix.html
    return /^(08|40|53|57)/.test(code) || /Connection terminated|not queryable|timeout expired/.test(message);
  }

  isRowFault(error: unknown): boolean {
    return /^(22|23)/.test((error as { code?: string }).code ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.race([this.#client.end().catch(() => {}), wait(1_000, undefined, { ref: false })]);
  }
}

function searchPath({ currentSchema }: Readonly<Record<string, string>>): string {
  if (currentSchema === undefined) return "";
  return `; SET search_path = ${currentSchema
    .split(",")
    .map((name) => quoteName("postgresql", name))
    .join(", ")}`;
}
