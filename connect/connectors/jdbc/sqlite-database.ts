// adapter: SQLite, which Node has.
import { existsSync } from "node:fs";
import type { DatabaseSync, SQLInputValue } from "node:sqlite";
import { exactNumber, type Schema } from "../../data/schema.ts";
import type { Column, Database, DatabaseRow, Micros, TableName } from "./database.ts";
import { bindValues, quoteName } from "./sql.ts";

const rowsAtOnce = 1_000;
const busyMs = 5_000;

/** SQLite's rule: the type follows from parts of the declared name. */
function schemaFor(declared: string): Schema {
  if (/INT/i.test(declared)) return { type: "int64" };
  if (/CHAR|CLOB|TEXT/i.test(declared)) return { type: "string" };
  if (/BLOB/i.test(declared)) return { type: "bytes" };
  if (/REAL|FLOA|DOUB/i.test(declared)) return { type: "float64" };
  return { type: /BOOL/i.test(declared) ? "int64" : "string" };
}

function sqliteValue(value: unknown): SQLInputValue {
  if (typeof value === "boolean") return value ? 1 : 0;
  if (value instanceof Date) return value.toISOString();
  if (value === undefined) return null;
  const isPlain =
    value === null || ["string", "number", "bigint"].includes(typeof value) || value instanceof Uint8Array;
  return isPlain ? (value as SQLInputValue) : String(value);
}

const readRow = (row: object): DatabaseRow =>
  Object.fromEntries(
    Object.entries(row).map(([name, value]) => [
      name,
      typeof value === "bigint" ? exactNumber(value) : value,
    ]),
  );

export function isTransientInSqlite(error: unknown): boolean {
  const { code, errcode = 0 } = error as { code?: string; errcode?: number };
  // SQLITE_BUSY and SQLITE_LOCKED. The upper bits hold the extended result code.
  return code === "ERR_SQLITE_ERROR" && [5, 6].includes(errcode & 0xff);
}

export class SqliteDatabase implements Database {
  readonly dialect = "sqlite";
  readonly isTransient = isTransientInSqlite;
  readonly #database: DatabaseSync;

  private constructor(database: DatabaseSync) {
    this.#database = database;
  }

  static async open(file: string, mayCreate: boolean): Promise<SqliteDatabase> {
    const { DatabaseSync } = await import("node:sqlite");
    if (!mayCreate && file !== ":memory:" && !existsSync(file)) throw new Error("the file does not exist");
    return new SqliteDatabase(new DatabaseSync(file, { timeout: busyMs }));
  }

  #prepare(sql: string, values: readonly unknown[]) {
    const given: SQLInputValue[] = [];
    const prepared = this.#database.prepare(
      bindValues(sql, values, (value) => {
        given.push(sqliteValue(value));
        return "?";
      }),
    );
    prepared.setReadBigInts(true);
    return { prepared, given };
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    const { prepared, given } = this.#prepare(sql, values);
    return prepared.all(...given).map((row) => readRow(row));
  }

  async execute(sql: string, values: readonly unknown[] = []): Promise<{ readonly rows: number }> {
    const { prepared, given } = this.#prepare(sql, values);
    return { rows: Number(prepared.run(...given).changes) };
  }

  async *stream(sql: string, values: readonly unknown[] = []): AsyncGenerator<readonly DatabaseRow[]> {
    const { prepared, given } = this.#prepare(sql, values);
    let some: DatabaseRow[] = [];
    for (const row of prepared.iterate(...given)) {
      some.push(readRow(row));
      if (some.length < rowsAtOnce) continue;
      yield some;
      some = [];
    }
    if (some.length > 0) yield some;
  }

  async transaction<T>(work: () => Promise<T>): Promise<T> {
    this.#database.exec("BEGIN IMMEDIATE");
    try {
      const result = await work();
      this.#database.exec("COMMIT");
      return result;
    } catch (error) {
      if (this.#database.isTransaction) this.#database.exec("ROLLBACK");
      throw error;
    }
  }

  async tables(): Promise<readonly TableName[]> {
    const rows = await this.query(
      `SELECT name FROM sqlite_schema
       WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite_%' ORDER BY name`,
    );
    return rows.map(({ name }) => ({ catalog: null, schema: null, table: String(name) }));
  }

  async columns({ table }: TableName): Promise<readonly Column[]> {
    const rows = await this.query('SELECT name, type, "notnull" AS needed, pk FROM pragma_table_info($1)', [
      table,
    ]);
    return rows.map((row) => {
      const isNullable = row.needed === 0 && row.pk === 0;
      const plain = schemaFor(String(row.type));
      return {
        name: String(row.name),
        type: String(row.type).toLowerCase(),
        isNullable,
        isKey: row.pk !== 0,
        schema: isNullable ? { ...plain, optional: true } : plain,
      };
    });
  }

  /** There is one writer at a time, so rows become visible in the order of their numbers. */
  async untilCommitted(): Promise<void> {}

  async settledTime(): Promise<Micros> {
    return BigInt(Date.now()) * 1_000n;
  }

  /** Times are numbers of milliseconds, or texts. */
  microsOf(column: string): string {
    const name = quoteName(this.dialect, column);
    const parsed = `CAST(round((julianday(${name}) - 2440587.5) * 86400000.0) AS INTEGER)`;
    return `(CASE typeof(${name}) WHEN 'integer' THEN ${name} ELSE ${parsed} END * 1000)`;
  }

  timeColumn(column: string): string {
    return this.microsOf(column);
  }

  timeValue(micros: Micros): bigint {
    return micros;
  }

  isRowFault(error: unknown): boolean {
    return /constraint|datatype mismatch/i.test((error as Error).message);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#database.isOpen) this.#database.close();
  }
}
