// test: creates, fills and reads the matrix's tables with plain SQL.
import type { TestDatabase } from "../servers/database-server.ts";
import type { DatabaseKind, DatabaseName, Databases } from "../servers/databases.ts";
import { type Cell, type Kind, postgresSetup, type SampleColumn, samples } from "./samples.ts";

/** What a destination holds, by column. */
export type Found = Readonly<Record<string, unknown>>;

/** The type that a user would choose in PostgreSQL, MySQL and SQLite for a column of another database. */
const foreignTypes: Readonly<Record<Kind, readonly [string, string, string]>> = {
  boolean: ["boolean", "boolean", "BOOLEAN"],
  integer: ["bigint", "bigint", "INTEGER"],
  decimal: ["numeric", "decimal(65,30)", "NUMERIC"],
  money: ["money", "varchar(40)", "TEXT"],
  float32: ["real", "float", "REAL"],
  float64: ["double precision", "double", "REAL"],
  text: ["text", "longtext", "TEXT"],
  bytes: ["bytea", "longblob", "BLOB"],
  bits: ["bit(64)", "bit(64)", "TEXT"],
  json: ["jsonb", "json", "TEXT"],
  hstore: ["hstore", "longtext", "TEXT"],
  date: ["date", "date", "DATE"],
  time: ["time", "time(6)", "TIME"],
  timetz: ["timetz", "varchar(40)", "TEXT"],
  timestamp: ["timestamp", "datetime(6)", "DATETIME"],
  instant: ["timestamptz", "datetime(6)", "DATETIME"],
  interval: ["interval", "varchar(99)", "TEXT"],
};

const session = {
  postgresql: `SET TIME ZONE 'UTC'; ${postgresSetup}`,
  mysql: "SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES'",
  sqlite: "PRAGMA synchronous = OFF",
};

export class SampleDatabase {
  readonly kind: DatabaseKind;
  readonly db: TestDatabase;
  readonly port: number;

  private constructor(kind: DatabaseKind, db: TestDatabase, port: number) {
    this.kind = kind;
    this.db = db;
    this.port = port;
  }

  static async create(kind: DatabaseKind, server: Databases): Promise<SampleDatabase> {
    const db = await server.createDatabase();
    await db.sql(session[kind.dialect]);
    return new SampleDatabase(kind, db, server.port);
  }

  #typeOf({ type, kind }: SampleColumn, origin: DatabaseName): string {
    const { name, dialect } = this.kind;
    if (origin === name) return type;
    if (type.endsWith("[]")) return dialect === "mysql" ? "json" : "TEXT";
    return foreignTypes[type === "varbit" ? "text" : kind][
      ["postgresql", "mysql", "sqlite"].indexOf(dialect)
    ]!;
  }

  /**
   * Creates a table for the samples of `origin`: with the same types, or with this database's equivalents.
   */
  async createTable(table: string, origin: DatabaseName, columns = samples[origin]): Promise<void> {
    const definitions = columns.map((column) => `${column.name} ${this.#typeOf(column, origin)} NULL`);
    await this.db.sql(`CREATE TABLE ${table} (id integer PRIMARY KEY, ${definitions.join(", ")})`);
  }

  #literalOf({ column: { kind, type }, value }: Cell): string {
    const { dialect } = this.kind;
    const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;
    if (dialect === "postgresql") return quoted(type === "bytea" ? `\\x${value}` : value);
    if (kind === "bytes") return `X'${value}'`;
    if (kind === "bits") return `b'${value}'`;
    if (/integer|float|decimal/.test(kind)) return value.replace("Infinity", "9e999");
    const hex = `X'${Buffer.from(value).toString("hex")}'`;
    return dialect === "mysql" ? `CONVERT(${hex} USING utf8mb4)` : `CAST(${hex} AS TEXT)`;
  }

  async insert(table: string, cells: readonly Cell[]): Promise<void> {
    const statements = cells.map(
      (cell) =>
        `INSERT INTO ${table} (id, ${cell.column.name}) VALUES (${cell.id}, ${this.#literalOf(cell)})`,
    );
    await this.db.sql(`BEGIN; ${statements.join("; ")}; COMMIT`);
  }

  /** The server's own text of each value, or its bytes. */
  async read(table: string): Promise<Found[]> {
    const { dialect } = this.kind;
    const catalog = {
      postgresql: `SELECT column_name AS name FROM information_schema.columns WHERE table_name = '${table}'`,
      mysql: `SELECT column_name AS name, data_type AS type FROM information_schema.columns
        WHERE table_name = '${table}' AND table_schema = DATABASE()`,
      sqlite: `SELECT name FROM pragma_table_info('${table}')`,
    };
    const columns = await this.db.sql(catalog[dialect]);
    if (columns.length === 0) return [];
    const list = columns.map(({ name, type }) => `${this.#textOf(String(name), String(type))} AS ${name}`);
    const rows = await this.db.sql(`SELECT ${list.join(", ")} FROM ${table}`);
    return dialect === "sqlite" ? rows.map(decodeSqliteText) : rows;
  }

  #textOf(name: string, type: string): string {
    const { dialect } = this.kind;
    if (dialect === "postgresql") return `${name}::text`;
    if (dialect === "sqlite") {
      return `iif(typeof(${name}) IN ('integer', 'text'), hex(${name}), ${name})`;
    }
    if (/blob|binary|point|geometry|vector/.test(type)) return `UNHEX(HEX(${name}))`;
    if (type === "bit") return `BIN(${name})`;
    // MySQL prints only six digits of a FLOAT.
    return `CAST(${type === "float" ? `${name} + 0e0` : name} AS CHAR)`;
  }
}

/** Text is read as hexadecimal, which keeps a NUL and all digits of an integer. */
function decodeSqliteText(row: Found): Found {
  const decoded = (value: unknown): unknown =>
    typeof value === "string" ? Buffer.from(value, "hex").toString() : value;
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, decoded(value)]));
}
