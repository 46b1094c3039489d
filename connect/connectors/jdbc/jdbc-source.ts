// adapter: the rows of tables become records: all of them, or those that are new by number or time. Rows
// whose transaction commits late are not lost.
import type { Source, SourceRecord } from "../../connector.ts";
import { source } from "../../connector.ts";
import { Decimal, decimalName, exactNumber, isObject, type Schema } from "../../data/schema.ts";
import { ConfigError } from "../../errors.ts";
import { duration, flag, integer, list, type OptionsOf, oneOf, secret, text } from "../../options.ts";
import type { Column, Database, DatabaseRow, Micros, TableName } from "./database.ts";
import { databaseError, openDatabase } from "./open-database.ts";
import { parseTable, quoteName, quoteTable, tableText } from "./sql.ts";

const high = { importance: "HIGH" } as const;

const options = {
  "connection.url": text("The database, such as jdbc:postgresql://HOST:5432/DB"),
  "connection.user": text("Its user", null, high),
  "connection.password": secret("The user's password", null, high),
  mode: oneOf("Which rows to read", ["bulk", "incrementing", "timestamp", "timestamp+incrementing"]),
  "incrementing.column.name": text("A column whose numbers grow; by default the primary key", "", high),
  "timestamp.column.name": list(
    "Columns with the time of the last change; the first that is not null counts",
    [],
    high,
  ),
  "table.whitelist": list("The tables to read", []),
  "table.blacklist": list("Tables to leave out", []),
  "table.include.list": list("Patterns for the tables to read", []),
  "table.exclude.list": list("Patterns for tables to leave out", []),
  "schema.pattern": text("Read only tables of this schema", null),
  query: text("A SELECT in place of tables", ""),
  "query.suffix": text("Text after the query that is made", ""),
  "topic.prefix": text("Stands before the table's name; with a query, the topic"),
  "poll.interval.ms": duration("Time between two looks", 5_000),
  "batch.max.rows": integer("Rows of one query", 1_000, { min: 1 }),
  "timestamp.initial": integer("Begin with rows since this time, in ms since 1970; -1 is now", null, {
    min: -1,
  }),
  "timestamp.delay.interval.ms": duration("Also wait so long before a row is read", 0),
  "numeric.mapping": oneOf(
    "How exact numbers are given",
    ["none", "precision_only", "best_fit", "best_fit_eager_double"],
    "none",
  ),
  "numeric.precision.mapping": flag("The old form of numeric.mapping=precision_only", false),
  "key.columns": list("Columns for the key; by default there is none, as with Kafka's connector", []),
  "validate.non.null": flag("Refuse columns for new rows that can be null", true),
  "db.timezone": text("Has no effect: times are read in UTC", "UTC"),
  "connection.attempts": integer("Has no effect: it is tried until it works", 3),
  "connection.backoff.ms": duration("Has no effect: pauses grow up to 30 s", 10_000),
  "table.poll.interval.ms": duration("Has no effect: new tables are found every minute", 60_000),
  "table.types": list("Has no effect: tables and views are read", ["TABLE"]),
  "quote.sql.identifiers": text("Has no effect: names are always quoted", "always"),
  "dialect.name": text("Has no effect: the address says it", ""),
};

type Options = OptionsOf<typeof options>;

/** As Kafka's connector stores it, so that either can go on after the other. */
type TableOffset = {
  readonly incrementing?: number | bigint;
  /** Milliseconds since 1970, and nanoseconds within the second. */
  readonly timestamp?: number;
  readonly timestamp_nanos?: number;
};

interface Position {
  readonly id: bigint | null;
  readonly time: Micros | null;
}

function positionOf({ incrementing, timestamp, timestamp_nanos: nanos }: TableOffset): Position {
  const id = incrementing === undefined || incrementing === null ? null : BigInt(incrementing);
  if (timestamp === undefined || timestamp === null) return { id, time: null };
  const seconds = BigInt(Math.floor(timestamp / 1_000));
  const micros = nanos === undefined ? BigInt(timestamp % 1_000) * 1_000n : BigInt(Math.floor(nanos / 1_000));
  return { id, time: seconds * 1_000_000n + micros };
}

function offsetOf({ id, time }: Position): TableOffset {
  const ofId = id === null ? {} : { incrementing: exactNumber(id) };
  if (time === null) return ofId;
  const micros = Number(time % 1_000_000n);
  return { ...ofId, timestamp: Number(time / 1_000n), timestamp_nanos: micros * 1_000 };
}

async function withDatabase<T>(given: Options, work: (database: Database) => Promise<T>): Promise<T> {
  const credentials = { user: given["connection.user"], password: given["connection.password"] };
  const database = await openDatabase(given["connection.url"], credentials);
  try {
    return await work(database);
  } finally {
    await database[Symbol.asyncDispose]();
  }
}

async function findTables(database: Database, given: Options): Promise<TableName[]> {
  const wanted = given["table.whitelist"].map(parseTable);
  const excluded = new Set(given["table.blacklist"]);
  const included = given["table.include.list"].map((item) => new RegExp(`^(?:${item})$`));
  const left = given["table.exclude.list"].map((item) => new RegExp(`^(?:${item})$`));
  const all = await database.tables();
  return all.filter((table) => {
    const name = tableText(table);
    if (given["schema.pattern"] !== null && table.schema !== given["schema.pattern"]) return false;
    if (excluded.has(table.table) || excluded.has(name) || left.some((pattern) => pattern.test(name)))
      return false;
    if (included.length > 0) return included.some((pattern) => pattern.test(name));
    return wanted.length === 0 || wanted.some((item) => isSame(item, table));
  });
}

function isSame(wanted: TableName, found: TableName): boolean {
  if (wanted.table !== found.table) return false;
  const isSchema = wanted.schema === null || found.schema === null || wanted.schema === found.schema;
  return isSchema && (wanted.catalog === null || wanted.catalog === found.catalog);
}

/** The columns by which new rows are found. Throws ConfigError. */
function orderColumns(
  given: Options,
  columns: readonly Column[],
  table: string,
): { id: string | null; times: readonly string[] } {
  const names = new Set(columns.map(({ name }) => name));
  const need = (name: string, option: string): string => {
    if (names.has(name) || columns.length === 0) return name;
    throw new ConfigError(`${table} has no column ${name}; it has ${[...names].join(", ")}`, option);
  };
  const { mode } = given;
  let id: string | null = null;
  if (mode.includes("incrementing")) {
    const own = given["incrementing.column.name"];
    const keys = columns.filter(({ isKey }) => isKey);
    if (own === "" && keys.length !== 1) {
      throw new ConfigError(
        `${table} has no single primary key; name the column`,
        "incrementing.column.name",
      );
    }
    id = own === "" ? keys[0]!.name : need(own, "incrementing.column.name");
  }
  const times = mode.includes("timestamp")
    ? given["timestamp.column.name"].map((name) => need(name, "timestamp.column.name"))
    : [];
  if (mode.includes("timestamp") && times.length === 0) {
    throw new ConfigError(`the mode ${mode} needs a column with the time`, "timestamp.column.name");
  }
  const loose = columns.find(
    ({ name, isNullable }) => isNullable && (name === id || (times.length === 1 && name === times[0])),
  );
  if (loose !== undefined && given["validate.non.null"]) {
    const text = `${table}: the column ${loose.name} can be null, and such rows would be missed`;
    throw new ConfigError(`${text}; make it NOT NULL, or set validate.non.null=false`, "validate.non.null");
  }
  return { id, times };
}

/** Exact numbers as Kafka's connector maps them. */
function mappedSchema(schema: Schema, mapping: string): Schema {
  if (schema.name !== decimalName || mapping === "none") return schema;
  const { parameters, name: _name, version: _version, ...rest } = schema;
  return parameters?.scale === "0"
    ? { ...rest, type: "int64" }
    : mapping === "precision_only"
      ? schema
      : { ...rest, type: "float64" };
}

function mappedValue(value: unknown, schema: Schema): unknown {
  if (!(value instanceof Decimal) || schema.name === decimalName) return value;
  return schema.type === "int64" ? exactNumber(BigInt(value.withScale(0).toString())) : value.toNumber();
}

/** Names of the columns that queries add. */
const idName = "ottla_id";
const timeName = "ottla_time";

class TableReader {
  readonly #database: Database;
  readonly #options: Options;
  readonly #table: TableName | null;
  readonly #topic: string;
  readonly #order: { readonly id: string | null; readonly times: readonly string[] };
  readonly #schema: Schema | null;

  constructor(database: Database, given: Options, table: TableName | null, columns: readonly Column[]) {
    this.#database = database;
    this.#options = given;
    this.#table = table;
    this.#topic = given["topic.prefix"] + (table?.table ?? "");
    this.#order = orderColumns(given, columns, table === null ? "the query" : tableText(table));
    const mapping = given["numeric.precision.mapping"] ? "precision_only" : given["numeric.mapping"];
    this.#schema =
      columns.length === 0
        ? null
        : {
            type: "struct",
            ...(table === null ? {} : { name: table.table }),
            fields: columns.map(({ name, schema }) => ({
              field: name,
              schema: mappedSchema(schema, mapping),
            })),
          };
  }

  #record(row: DatabaseRow, offset: TableOffset | null): SourceRecord<TableOffset> {
    const { [idName]: _id, [timeName]: _time, ...plain } = row;
    const fields = this.#schema?.fields;
    const value =
      fields === undefined
        ? plain
        : Object.fromEntries(
            fields.map(({ field, schema }) => [field, mappedValue(plain[field] ?? null, schema)]),
          );
    const keys = this.#options["key.columns"];
    const key = keys.length === 0 ? undefined : keys.length === 1 ? value[keys[0]!] : pick(value, keys);
    return {
      topic: this.#topic,
      value,
      valueSchema: this.#schema,
      ...(key === undefined ? {} : { key }),
      ...(offset === null ? {} : { offset }),
    };
  }

  async *all(): AsyncGenerator<readonly SourceRecord<TableOffset>[]> {
    const suffix = this.#options["query.suffix"];
    for await (const rows of this.#database.stream(`${this.#from()} ${suffix}`)) {
      yield rows.map((row) => this.#record(row, null));
    }
  }

  #from(): string {
    const { dialect } = this.#database;
    if (this.#table === null) return `SELECT * FROM (${this.#options.query}) AS q`;
    return `SELECT * FROM ${quoteTable(dialect, this.#table)} AS q`;
  }

  #quoted(column: string): string {
    return `q.${quoteName(this.#database.dialect, column)}`;
  }

  /** New rows, in order. */
  async *since(start: Position, signal: AbortSignal): AsyncGenerator<readonly SourceRecord<TableOffset>[]> {
    const { id, times } = this.#order;
    let position = start;
    if (position.time === null && times.length > 0) position = { ...position, time: this.#initialTime() };
    // Both are looked up first: rows that come later have a higher number, or a later time.
    const top = id === null ? null : await this.#highestId(id);
    const end = times.length === 0 ? null : await this.#endTime();
    if (id !== null && times.length === 0) {
      if (top === null || (position.id !== null && top <= position.id)) return;
      if (this.#table !== null) await this.#database.untilCommitted(this.#table, signal);
    }
    let size = this.#options["batch.max.rows"];
    while (!signal.aborted) {
      const rows = await this.#page(position, top, end, size);
      const isLast = rows.length < size;
      const taken = isLast || id !== null ? rows : withoutLastGroup(rows);
      // More rows than fit have the same time.
      if (taken.length === 0 && !isLast) {
        size *= 2;
        continue;
      }
      if (taken.length > 0) yield this.#withOffsets(taken, position);
      const last = taken.at(-1);
      if (last !== undefined) position = this.#positionAt(last, position);
      if (isLast) return;
    }
  }

  #initialTime(): Micros {
    const initial = this.#options["timestamp.initial"];
    if (initial === null) return 0n;
    return BigInt(initial === -1 ? Date.now() : initial) * 1_000n;
  }

  async #highestId(id: string): Promise<bigint | null> {
    const { dialect } = this.#database;
    const from = this.#from().replace("SELECT *", `SELECT max(${quoteName(dialect, id)}) AS top`);
    const [row] = await this.#database.query(from);
    const top = row?.top ?? null;
    return top === null ? null : BigInt(String(top));
  }

  async #endTime(): Promise<Micros> {
    const settled = await this.#database.settledTime();
    return settled - BigInt(this.#options["timestamp.delay.interval.ms"]) * 1_000n;
  }

  #time(): { readonly column: string; readonly micros: string } {
    const { times } = this.#order;
    const merge = (parts: readonly string[]): string =>
      parts.length === 1 ? parts[0]! : `COALESCE(${parts.join(", ")})`;
    const database = this.#database;
    return {
      column: merge(times.map((name) => database.timeColumn(name))),
      micros: merge(times.map((name) => database.microsOf(name))),
    };
  }

  async #page(
    position: Position,
    top: bigint | null,
    end: Micros | null,
    size: number,
  ): Promise<DatabaseRow[]> {
    const { id, times } = this.#order;
    const values: unknown[] = [];
    const value = (item: unknown): string => {
      values.push(item);
      return `$${values.length}`;
    };
    const added: string[] = [];
    const conditions: string[] = [];
    const order: string[] = [];
    const idColumn = id === null ? null : this.#quoted(id);
    if (idColumn !== null) added.push(`${idColumn} AS ${idName}`);
    if (times.length > 0) {
      const { column, micros } = this.#time();
      const at = (time: Micros): string => value(this.#database.timeValue(time));
      added.push(`${micros} AS ${timeName}`);
      order.push(column);
      conditions.push(`${column} < ${at(end!)}`);
      const last = position.time!;
      const later = `${column} > ${at(last)}`;
      conditions.push(
        idColumn !== null && position.id !== null
          ? `(${later} OR (${column} = ${at(last)} AND ${idColumn} > ${value(position.id)}))`
          : later,
      );
    } else {
      if (position.id !== null) conditions.push(`${idColumn} > ${value(position.id)}`);
      conditions.push(`${idColumn} <= ${value(top)}`);
    }
    if (idColumn !== null) order.push(idColumn);
    const from = this.#from().replace("SELECT *", `SELECT q.*, ${added.join(", ")}`);
    const sql = `${from} WHERE ${conditions.join(" AND ")} ORDER BY ${order.join(", ")} LIMIT ${size}`;
    return await this.#database.query(`${sql} ${this.#options["query.suffix"]}`, values);
  }

  #positionAt(row: DatabaseRow, before: Position): Position {
    return {
      id: this.#order.id === null ? before.id : BigInt(String(row[idName])),
      time: this.#order.times.length === 0 ? null : BigInt(String(row[timeName])),
    };
  }

  /** Rows of one time have an offset together, at the last of them, unless a number tells them apart. */
  #withOffsets(rows: readonly DatabaseRow[], start: Position): SourceRecord<TableOffset>[] {
    return rows.map((row, index) => {
      const next = rows[index + 1];
      const isWithinGroup =
        this.#order.id === null && next !== undefined && String(next[timeName]) === String(row[timeName]);
      return this.#record(row, isWithinGroup ? null : offsetOf(this.#positionAt(row, start)));
    });
  }
}

/** A page can end among rows of the same time. */
function withoutLastGroup(rows: readonly DatabaseRow[]): readonly DatabaseRow[] {
  const last = String(rows.at(-1)![timeName]);
  const end = rows.findIndex((row) => String(row[timeName]) === last);
  return rows.slice(0, end);
}

function pick(value: Readonly<Record<string, unknown>>, names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [name, value[name] ?? null]));
}

const queryPartition = { query: "query" };

export const jdbcSource: Source = source({
  name: "jdbc-source",
  help: "Rows of PostgreSQL, MySQL, MariaDB and SQLite become records.",
  options,
  async check({ options: given }) {
    if (given.query !== "" && given["table.whitelist"].length + given["table.include.list"].length > 0) {
      return { query: "query and tables exclude each other" };
    }
    return await withDatabase(given, async (database): Promise<Record<string, string>> => {
      if (given.query !== "") return {};
      const tables = await findTables(database, given);
      const missing = given["table.whitelist"].filter(
        (name) => !tables.some((table) => isSame(parseTable(name), table)),
      );
      if (missing.length > 0) {
        const known = (await database.tables()).map(({ table }) => table).slice(0, 20);
        return {
          "table.whitelist": `the database has no table ${missing.join(", ")}; it has ${known.join(", ")}`,
        };
      }
      for (const table of tables) {
        try {
          orderColumns(given, await database.columns(table), tableText(table));
        } catch (error) {
          if (!(error instanceof ConfigError)) throw error;
          return { [error.option ?? "mode"]: error.message };
        }
      }
      return {};
    });
  },
  async partitions({ options: given }) {
    if (given.query !== "") return [queryPartition];
    const tables = await withDatabase(given, (database) => findTables(database, given));
    return tables.map((table) => ({ protocol: "1", table: tableText(table) }));
  },
  async *read({ options: given, offset, partition, signal }) {
    const credentials = { user: given["connection.user"], password: given["connection.password"] };
    const database = await openDatabase(given["connection.url"], credentials);
    try {
      const table = typeof partition.table === "string" ? parseTable(partition.table) : null;
      const columns = table === null ? [] : await database.columns(table);
      const reader = new TableReader(database, given, table, columns);
      const start = isObject(offset) ? positionOf(offset as TableOffset) : { id: null, time: null };
      yield* given.mode === "bulk" ? reader.all() : reader.since(start, signal);
    } catch (error) {
      throw databaseError(database, error);
    } finally {
      await database[Symbol.asyncDispose]();
    }
  },
});
