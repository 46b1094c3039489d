// How to read one table or query: its columns, the order of its rows, and the SQL for a range of them.
import { duplicatesOf } from "../../../../base/duplicates.ts";
import { quoted } from "../../../../base/quoted.ts";
import { formatTimestamp, tryParseTimestamp } from "../../../data/calendar.ts";
import { ConfigError } from "../../../errors.ts";
import type { RawRow, TableName } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import { quoteName, quoteTable, tableText } from "../sql.ts";
import { beforeAllTimes, type Position } from "./positions.ts";
import { RowMapper } from "./row-mapper.ts";
import type { Relation, SourceColumn, SourceDatabase } from "./source-database.ts";
import type { SourceOptions } from "./source-options.ts";
import { tableMatcher } from "./table-filter.ts";

export function queryOf(options: SourceOptions): string {
  const query = (options.query || options["query.masked"]).trim();
  return query.endsWith(";") ? query.slice(0, -1) : query;
}

export function relationOf(dialect: Dialect, table: TableName | null, options: SourceOptions): Relation {
  // The line break ends a trailing comment.
  return { table, from: `${table === null ? `(${queryOf(options)}\n)` : quoteTable(dialect, table)} AS q` };
}

/** The columns that a mapping such as `REGEX:[A|B]` assigns to a table, or null if none matches. */
function mappedColumns(entries: readonly string[], option: string, table: TableName | null): string[] | null {
  for (const entry of entries) {
    const at = entry.lastIndexOf(":");
    if (at < 1) throw new ConfigError(`${quoted(entry)} should look like REGEX:COLUMN`, option);
    if (table === null || !tableMatcher(entry.slice(0, at), option)(table)) continue;
    const names = entry.slice(at + 1).trim();
    return names.replace(/^\[|\]$/g, "").split("|");
  }
  return null;
}

const rowLimit = /\b(?:LIMIT\s+([1-9]\d*)|FETCH\s+(?:FIRST|NEXT)\s+([1-9]\d*)\s+ROWS?\s+ONLY)\b/i;
const integerKinds = ["int8", "int16", "int32", "int64", "decimal", "anyDecimal", "loose"];

/** The times from which rows are left for later. */
export interface TimeLimits {
  readonly time: bigint;
  /** For dates without a time of day. */
  readonly date: bigint;
}

/** Whether a timestamp column may hold any text, not only valid times. */
const mayHoldText = ({ type }: SourceColumn): boolean => type.kind === "loose" || type.kind === "string";

export class ReadPlan {
  /** Names the table or query in messages. */
  readonly name: string;
  readonly relation: Relation;
  readonly mapper: RowMapper;
  readonly idColumn: SourceColumn | null;
  readonly timeColumns: readonly SourceColumn[];
  readonly pageSize: number;
  readonly #columns: readonly SourceColumn[];
  readonly #expressions: readonly string[];
  readonly #dialect: Dialect;
  readonly #id: string | null;
  readonly #time: string | null;
  readonly #suffix: string;

  /** Throws ConfigError if the options do not fit the columns. */
  constructor(
    database: SourceDatabase,
    relation: Relation,
    columns: readonly SourceColumn[],
    options: SourceOptions,
  ) {
    const { table } = relation;
    this.name = table === null ? "the query" : tableText(table);
    this.relation = relation;
    this.#columns = columns;
    this.#expressions = columns.map(({ expression }) => expression);
    this.#dialect = database.connection.dialect;
    const [twice] = duplicatesOf(columns.map(({ name }) => name));
    if (twice !== undefined) {
      throw new ConfigError(`the query has two columns named ${twice}; give one an alias`, "query");
    }
    this.idColumn = options.mode.includes("incrementing") ? this.#findIdColumn(options) : null;
    this.timeColumns = options.mode.includes("timestamp") ? this.#findTimeColumns(database, options) : [];
    if (options["validate.non.null"] !== false && table !== null) this.#refuseNullable();
    this.#id = this.idColumn === null ? null : `q.${quoteName(this.#dialect, this.idColumn.name)}`;
    const times = this.timeColumns.map((column) => database.timeExpression(column)!);
    this.#time = times.length > 1 ? `COALESCE(${times.join(", ")})` : (times[0] ?? null);
    const suffix = options["query.suffix"].trim().replace(/;$/, "");
    // Only the reader may cut a result short, because it must not stop among rows with the same position.
    const limit = options.mode === "bulk" ? null : rowLimit.exec(suffix);
    this.#suffix = limit === null ? suffix : suffix.replace(rowLimit, "");
    this.pageSize = Number(limit?.[1] ?? limit?.[2] ?? options["batch.max.rows"]);
    if (options.mode !== "bulk" && /\b(OFFSET|SKIP\s+LOCKED)\b/i.test(suffix)) {
      throw new ConfigError("with OFFSET or SKIP LOCKED, rows would be skipped permanently", "query.suffix");
    }
    this.mapper = new RowMapper({
      topic: options["topic.prefix"] + (table?.table ?? ""),
      name: table?.table ?? null,
      columns,
      keyColumns: options["key.columns"].map((name) => this.#column(name, "key.columns")),
      mapping: {
        numeric: options["numeric.precision.mapping"] ? "precision_only" : options["numeric.mapping"],
        granularity: options["timestamp.granularity"],
        zone: options["db.timezone"]?.isUtc ? null : options["db.timezone"],
      },
    });
  }

  hasColumns(columns: readonly SourceColumn[]): boolean {
    return JSON.stringify(columns) === JSON.stringify(this.#columns);
  }

  /** True if a position means the same in both plans. */
  ordersLike(other: ReadPlan): boolean {
    const orderOf = ({ idColumn, timeColumns }: ReadPlan): string =>
      JSON.stringify([idColumn, ...timeColumns].map((column) => [column?.name, column?.type]));
    return orderOf(this) === orderOf(other);
  }

  /** Like the Java connectors, accepts any case, and a qualified name such as `o.id` for a query. */
  #column(name: string, option: string): SourceColumn {
    const bare = name.trim().split(".").at(-1)!.toLowerCase();
    const similar = this.#columns.filter((column) => column.name.toLowerCase() === bare);
    const found =
      this.#columns.find((column) => column.name === name) ?? (similar.length === 1 ? similar[0] : undefined);
    if (found !== undefined) return found;
    const known = this.#columns.map((column) => column.name).join(", ");
    throw new ConfigError(`${this.name} has no column ${name}; it has ${known}`, option);
  }

  #findIdColumn(options: SourceOptions): SourceColumn {
    const option = "incrementing.column.name";
    const mapping = "incrementing.column.mapping";
    const name = mappedColumns(options[mapping], mapping, this.relation.table)?.[0] ?? options[option];
    const keys = this.#columns.filter(({ isKey }) => isKey);
    if (name === "" && keys.length !== 1) {
      throw new ConfigError(`${this.name} has no single-column primary key; set ${option}`, option);
    }
    const column = name === "" ? keys[0]! : this.#column(name, option);
    if (integerKinds.includes(column.type.kind)) return column;
    throw new ConfigError(`the incrementing column ${column.name} of ${this.name} is not an integer`, option);
  }

  #findTimeColumns(database: SourceDatabase, options: SourceOptions): SourceColumn[] {
    const option = "timestamp.column.name";
    const mapping = "timestamp.columns.mapping";
    const names = mappedColumns(options[mapping], mapping, this.relation.table) ?? options[option];
    if (names.length === 0) throw new ConfigError(`mode ${options.mode} requires ${option}`, option);
    const columns = names.map((name) => this.#column(name, option));
    const wrong = columns.find((column) => database.timeExpression(column) === null);
    if (wrong !== undefined) {
      throw new ConfigError(`the column ${wrong.name} of ${this.name} is not a timestamp`, option);
    }
    const instants = columns.filter(({ type }) => type.kind === "instant").length;
    if (instants > 0 && instants < columns.length && options["db.timezone"]?.isUtc === false) {
      throw new ConfigError(
        `the timestamp columns of ${this.name} must all have a time zone, or none`,
        option,
      );
    }
    return columns;
  }

  #refuseNullable(): void {
    const { idColumn, timeColumns } = this;
    const nullable = [idColumn, timeColumns.length === 1 ? timeColumns[0] : null].find(
      (item) => item?.isNullable,
    );
    if (!nullable) return;
    throw new ConfigError(
      `the column ${nullable.name} of ${this.name} is nullable, and rows with a null there are never read. ` +
        "Make it NOT NULL, or set validate.non.null=false.",
      "validate.non.null",
    );
  }

  /** Selects all rows, in no particular order. */
  all(): string {
    return `SELECT ${this.#expressions.join(", ")} FROM ${this.relation.from} ${this.#suffix}`;
  }

  /** Selects a row that has no position, or is null if there cannot be one. */
  unpositioned(): string | null {
    const mayBeNull = (column: SourceColumn): boolean => column.isNullable || mayHoldText(column);
    const tests = [
      ...(this.#time !== null && this.timeColumns.every(mayBeNull) ? [`${this.#time} IS NULL`] : []),
      ...(this.idColumn?.isNullable ? [`${this.#id} IS NULL`] : []),
    ];
    return tests.length === 0
      ? null
      : `SELECT 1 FROM ${this.relation.from} WHERE ${tests.join(" OR ")} LIMIT 1`;
  }

  /**
   * In SQLite, selects an integer that cannot be milliseconds. Seconds sort correctly, so they do harm only
   * if they are in the future, or with `usesClock`. Null for other databases.
   */
  wrongUnit(usesClock: boolean): string | null {
    if (this.#dialect !== "sqlite") return null;
    const time = this.#coalesced();
    const isWrong = `${time} > 2.5e14 OR ${time} BETWEEN ${usesClock ? "1e8" : "unixepoch() + 2"} AND 1e11`;
    return `${this.#select([time], [`typeof(${time}) = 'integer'`, `(${isWrong})`])} LIMIT 1`;
  }

  /** The first timestamp column that is not null, as it is stored. */
  #coalesced(): string {
    const columns = this.timeColumns.map(({ name }) => `q.${quoteName(this.#dialect, name)}`);
    return `COALESCE(${columns.join(", ")}, NULL)`;
  }

  #compareTime(operator: "=" | ">" | ">=" | "<" | "<=", time: bigint): string {
    if (time > beforeAllTimes) {
      const literal = this.#dialect === "sqlite" ? time : `'${formatTimestamp(time * 1_000n, "sql")}'`;
      return `${this.#time} ${operator} ${literal}`;
    }
    if (this.#dialect === "postgresql") return `${this.#time} ${operator} '-infinity'`;
    // In strict mode, MySQL refuses a zero date even in a comparison.
    const first = "'0001-01-01 00:00:00'";
    return operator === ">=" ? "TRUE" : `${this.#time} ${operator === ">" ? ">=" : "<"} ${first}`;
  }

  #after({ time, id }: Position): string[] {
    const idAfter = id === null || this.#id === null ? null : `${this.#id} > ${id}`;
    const hasId = this.idColumn?.isNullable ? [`${this.#id} IS NOT NULL`] : [];
    if (this.#time === null) return idAfter === null ? [] : [idAfter];
    if (time === null) return hasId;
    if (idAfter === null) return [...hasId, this.#compareTime(">", time)];
    return [...hasId, this.#compareTime(">=", time), `(${this.#compareTime(">", time)} OR ${idAfter})`];
  }

  #at({ time, id }: Position): string[] {
    return [
      ...(time === null ? [] : [this.#compareTime("=", time)]),
      ...(id === null || this.#id === null ? [] : [`${this.#id} = ${id}`]),
    ];
  }

  #select(expressions: readonly string[], conditions: readonly string[]): string {
    const where = conditions.length === 0 ? "" : ` WHERE ${conditions.join(" AND ")}`;
    return `SELECT ${expressions.join(", ")} FROM ${this.relation.from}${where}`;
  }

  #before({ time, date }: TimeLimits): string[] {
    const isPast = this.#compareTime("<", time);
    if (!this.timeColumns.some(mayHoldText)) return [isPast];
    // Only its length shows that a text is a date, as in 2026-01-17.
    const hasTimeOfDay = `length(${this.#coalesced()}) <> 10`;
    return [isPast, `(${hasTimeOfDay} OR ${this.#compareTime("<", date)})`];
  }

  /** Selects the latest time after `start` and before `limits` or, without a timestamp, the highest id. */
  top(start: Position, limits: TimeLimits | null): string {
    const before = limits === null ? [] : this.#before(limits);
    const maxima = this.#time === null ? ["NULL", `max(${this.#id})`] : [`max(${this.#time})`, "NULL"];
    return this.#select(maxima, [...this.#after(start), ...before]);
  }

  /** Selects the rows after `start` up to and including `top`, in order. */
  page(start: Position, top: Position, size: number): string {
    const upTo = top.time === null ? `${this.#id} <= ${top.id}` : this.#compareTime("<=", top.time);
    const order = [this.#time, this.#id].filter((item) => item !== null).join(", ");
    const select = this.#select(this.#withPosition(), [...this.#after(start), upTo]);
    return `${select} ORDER BY ${order} LIMIT ${size} ${this.#suffix}`;
  }

  rowsAt(position: Position): string {
    return `${this.#select(this.#withPosition(), this.#at(position))} ${this.#suffix}`;
  }

  anyRowAt(position: Position): string {
    return `${this.#select(["1"], this.#at(position))} LIMIT 1`;
  }

  #withPosition(): string[] {
    return [...this.#expressions, this.#time ?? "NULL", this.#id ?? "NULL"];
  }

  /** For a row of `top`, `page` or `rowsAt`, which all end with the time and the id. */
  positionOf(row: RawRow): Position {
    return { time: this.#timeOf(row.at(-2)), id: this.#idOf(row.at(-1)) };
  }

  #timeOf(raw: unknown): bigint | null {
    if (raw === null || typeof raw === "bigint") return raw;
    const text = String(raw);
    if (text === "-infinity" || text.startsWith("0000-00-00")) return beforeAllTimes;
    const nanos = tryParseTimestamp(text);
    if (nanos !== null) return nanos / 1_000n;
    throw new Error(`the timestamp column of ${this.name} holds ${quoted(text)}, which is not a valid time`);
  }

  #idOf(raw: unknown): bigint | null {
    if (raw === null) return null;
    // SQLite sorts text after all numbers, and "10" before "9".
    const isText = this.#dialect === "sqlite" && typeof raw === "string";
    const digits = isText ? undefined : /^(-?\d+)(\.0*)?$/.exec(String(raw))?.[1];
    if (digits !== undefined) return BigInt(digits);
    const found = `${isText ? "the text " : ""}${quoted(String(raw))}`;
    throw new Error(`the incrementing column of ${this.name} holds ${found}, which is not an integer`);
  }

  /** Identifies a row of `page` by its position and primary key. */
  identityOf(row: RawRow): string {
    const key = row.filter((_, index) => this.#columns[index]?.isKey ?? true);
    return key.map((raw) => (raw instanceof Uint8Array ? Buffer.from(raw).toString("hex") : raw)).join();
  }

  /** Names a row in messages, by its primary key or incrementing column. */
  describe(row: RawRow): string {
    const keys = this.#columns.flatMap((column, index) => {
      const isShown = (column.isKey || column === this.idColumn) && column.type.kind !== "bytes";
      const raw = row[index];
      const text = raw instanceof Uint8Array ? Buffer.from(raw).toString() : String(raw);
      return isShown ? [`${column.name} ${/^-?\d+$/.test(text) ? text : quoted(text)}`] : [];
    });
    return keys.length === 0 ? `a row of ${this.name}` : `the row of ${this.name} with ${keys.join(", ")}`;
  }
}
