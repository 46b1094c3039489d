// SQLite files, using node:sqlite.
import { existsSync } from "node:fs";
import type { DatabaseSync, SQLInputValue, StatementSync } from "node:sqlite";
import { exactNumber } from "../../data/schema.ts";
import type { Database, DatabaseRow, RawRow } from "./database.ts";
import { bindValues } from "./sql.ts";

const batchRows = 1_000;
/** How long a statement waits for another process's lock. It blocks the thread meanwhile. */
const busyMs = 5_000;
const readOnlyCode = 8;
/** A sink repeats its statements for full batches, and preparing one takes longer than running it. */
const cachedWritesMax = 4;

interface Prepared {
  readonly statement: StatementSync;
  /** For each `?`, the index of its value. */
  readonly order: readonly number[];
}

function sqliteValue(value: unknown): SQLInputValue {
  if (typeof value === "string" || typeof value === "number" || typeof value === "bigint") return value;
  if (typeof value === "boolean") return value ? 1 : 0;
  if (value instanceof Date) return value.toISOString();
  if (value === undefined || value === null) return null;
  return value instanceof Uint8Array ? value : String(value);
}

function readRow(row: object): DatabaseRow {
  const exact = (value: unknown): unknown => (typeof value === "bigint" ? exactNumber(value) : value);
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, exact(value)]));
}

export function isTransientInSqlite(error: unknown): boolean {
  const { code, errcode = 0 } = error as { code?: string; errcode?: number };
  // SQLITE_BUSY and SQLITE_LOCKED. The upper bits hold the extended result code.
  return code === "ERR_SQLITE_ERROR" && [5, 6].includes(errcode & 0xff);
}

export class SqliteDatabase implements Database {
  readonly dialect = "sqlite";
  readonly isTransient = isTransientInSqlite;
  readonly #database: DatabaseSync;
  /** The most recently used comes first. SQLite prepares a statement again if the schema has changed. */
  #writes: readonly (Prepared & { readonly sql: string; readonly valueCount: number })[] = [];

  private constructor(database: DatabaseSync) {
    this.#database = database;
  }

  static async open(file: string, mayCreate: boolean): Promise<SqliteDatabase> {
    const { DatabaseSync } = await import("node:sqlite");
    if (!mayCreate && file !== ":memory:" && !existsSync(file)) throw new Error("the file does not exist");
    return new SqliteDatabase(new DatabaseSync(file, { timeout: busyMs }));
  }

  #prepare(sql: string, values: readonly unknown[]): Prepared {
    const order: number[] = [];
    const statement = this.#database.prepare(
      bindValues(sql, values, (_value, index) => {
        order.push(index);
        return "?";
      }),
    );
    statement.setReadBigInts(true);
    return { statement, order };
  }

  async query(sql: string, values: readonly unknown[] = []): Promise<DatabaseRow[]> {
    const { statement, order } = this.#prepare(sql, values);
    return statement.all(...order.map((index) => sqliteValue(values[index]))).map(readRow);
  }

  async execute(sql: string, values: readonly unknown[] = []): Promise<{ readonly rows: number }> {
    const valueCount = values.length;
    const cached = this.#writes.find((it) => it.valueCount === valueCount && it.sql === sql);
    const write = cached ?? { ...this.#prepare(sql, values), sql, valueCount };
    this.#writes = [write, ...this.#writes.filter((it) => it !== write)].slice(0, cachedWritesMax);
    const given = write.order.map((index) => sqliteValue(values[index]));
    return { rows: Number(write.statement.run(...given).changes) };
  }

  /** The columns of a query's result. An expression has no declared type. */
  describe(sql: string): readonly { readonly name: string; readonly type: string | null }[] {
    return this.#database.prepare(sql).columns();
  }

  #raw(sql: string): StatementSync {
    const { statement } = this.#prepare(sql, []);
    statement.setReturnArrays(true);
    return statement;
  }

  async rawRows(sql: string): Promise<readonly RawRow[]> {
    return this.#raw(sql).all() as unknown as RawRow[];
  }

  async *stream(sql: string): AsyncGenerator<readonly RawRow[]> {
    let batch: RawRow[] = [];
    for (const row of this.#raw(sql).iterate()) {
      if (batch.push(row as unknown as RawRow) < batchRows) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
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

  /** Finds out whether another connection is writing, by taking the write lock for an instant. */
  writeLockState(): "free" | "held" | "read-only" {
    try {
      this.#database.exec("PRAGMA busy_timeout = 0; BEGIN IMMEDIATE; ROLLBACK");
      return "free";
    } catch (error) {
      if (isTransientInSqlite(error)) return "held";
      if (((error as { errcode: number }).errcode & 0xff) === readOnlyCode) return "read-only";
      throw error;
    } finally {
      this.#database.exec(`PRAGMA busy_timeout = ${busyMs}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#database.isOpen) this.#database.close();
  }
}
