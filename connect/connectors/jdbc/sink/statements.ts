// Turns rows into statements whose effect is that of writing the rows one by one, in order.
import { base64 } from "../../../data/schema.ts";
import type { Dialect } from "../jdbc-url.ts";
import { quoteName, quoteTable } from "../sql.ts";
import { isMoneyText } from "./encode-number.ts";
import type { Parameter } from "./encode-value.ts";
import type { Row } from "./row-encoder.ts";
import type { TargetColumn, UniqueKey } from "./target-table.ts";

export interface Statement {
  readonly sql: string;
  readonly values: readonly Parameter[];
  /** The column of each value. */
  readonly columns: readonly TargetColumn[];
}

/** PostgreSQL takes 65,535 parameters per statement, and SQLite 32,766. */
const parametersMax = 30_000;
/** A DELETE nests one level deeper with each row, and SQLite allows 1,000 levels. */
const deletesMax = 500;

function isOwnKey({ columns, isPlain }: UniqueKey, { keys }: Row): boolean {
  return isPlain && columns.length === keys.length && keys.every(({ name }) => columns.includes(name));
}

export function hasUniqueIndex(row: Row): boolean {
  return row.table.uniqueKeys.some((key) => isOwnKey(key, row));
}

/**
 * Whether an upsert can be a single statement, rather than an UPDATE and, if that finds no row, an INSERT.
 * ON CONFLICT checks NOT NULL even for a row that exists, and MySQL's ON DUPLICATE KEY would overwrite
 * another row that collides on a different unique key.
 */
export function upsertsNatively(row: Row, dialect: Dialect): boolean {
  const isComplete = row.table.columns.every(
    (column) => column.isNullable || column.hasDefault || column.isGenerated || row.cells.has(column),
  );
  if (!isComplete || row.unavailable !== null || !hasUniqueIndex(row)) return false;
  const isFresh = (name: string | null): boolean =>
    row.table.columns.some((it) => it.name === name && it.isAutoIncrement && !row.cells.has(it));
  const isHarmless = (key: UniqueKey): boolean => isOwnKey(key, row) || key.columns.some(isFresh);
  return dialect !== "mysql" || row.table.uniqueKeys.every(isHarmless);
}

/** An upper estimate of a row's size in a statement. MySQL gets bytes as hexadecimal digits. */
function sizeOf({ cells }: Row): number {
  let size = 0;
  for (const value of cells.values()) {
    size += 24 + (typeof value === "string" || value instanceof Uint8Array ? value.length * 3 : 0);
  }
  return size;
}

export function keyText({ keys, cells }: Row): string {
  const textOf = (value: unknown): string => (value instanceof Uint8Array ? base64(value) : String(value));
  return keys.map((column) => textOf(cells.get(column))).join("\0");
}

interface Group {
  readonly index: number;
  readonly rows: Row[];
  bytes: number;
}

const namesOf = (columns: Iterable<TargetColumn>): string =>
  Array.from(columns, ({ name }) => name).join("\0");

/** Rows of the same shape can share a statement. */
function shapeOf(row: Row, dialect: Dialect): string {
  const { operation } = row.change;
  // An INSERT can say DEFAULT for a field that only some rows have, except in SQLite.
  if (operation === "insert" && dialect !== "sqlite") return operation;
  return `${operation}\0${row.unavailable === null}\0${namesOf(row.keys)}\0\0${namesOf(row.cells.keys())}`;
}

/** Most rows have the shape of the one before, which is much cheaper to check than `shapeOf`. */
function isSameShape(row: Row, other: Row): boolean {
  const { change, unavailable, keys, cells } = other;
  if (row.change.operation !== change.operation || row.unavailable !== unavailable) return false;
  if (row.keys.length !== keys.length || row.cells.size !== cells.size) return false;
  const columns = cells.keys();
  for (const column of row.cells.keys()) if (column !== columns.next().value) return false;
  return row.keys.every((key, at) => key === keys[at]);
}

/** Even a binary collation may ignore trailing spaces. */
function looseKeyText({ keys, cells }: Row): string {
  const textOf = (column: TargetColumn): string => String(cells.get(column)).trimEnd();
  return keys.length === 1 ? textOf(keys[0]!) : keys.map(textOf).join("\0");
}

/** Whether the row's effect is independent of rows with other keys, so that it can be reordered with them. */
function isIndependent({ change, table, keys }: Row): boolean {
  if (change.operation !== "upsert" && change.operation !== "delete") return false;
  return !table.isRecursive && table.uniqueKeys.length === 1 && keys.every((key) => key.comparesExactly);
}

/** Splits rows into groups that each take one statement, in the order in which to write them. */
export function groupRows(
  rows: readonly Row[],
  dialect: Dialect,
  batchSize: number,
  bytesMax: number,
): Row[][] {
  const groups: Group[] = [];
  const open = new Map<string, Group>();
  const lastOfKey = new Map<string, number>();
  let barrier = 0;
  let previous: Row | undefined;
  let shape = "";
  for (const row of rows) {
    const { operation } = row.change;
    if (row.table !== previous?.table || row.keys.some((key, at) => key !== previous?.keys[at])) open.clear();
    if (previous === undefined || !isSameShape(row, previous)) shape = shapeOf(row, dialect);
    previous = row;
    const key = isIndependent(row) ? looseKeyText(row) : null;
    const earliest = key === null ? groups.length - 1 : Math.max(barrier, lastOfKey.get(key) ?? 0);
    const bytes = sizeOf(row);
    const width = operation === "insert" ? row.table.columns.length : row.cells.size;
    const rowsMax = Math.min(batchSize, operation === "delete" ? deletesMax : parametersMax / (width + 1));
    let group = open.get(shape);
    const isFull = group !== undefined && (group.rows.length >= rowsMax || group.bytes + bytes > bytesMax);
    if (group === undefined || group.index < earliest || isFull) {
      group = { index: groups.length, rows: [], bytes: 0 };
      groups.push(group);
      open.set(shape, group);
    }
    group.rows.push(row);
    group.bytes += bytes;
    if (key === null) barrier = group.index;
    else lastOfKey.set(key, group.index);
  }
  return groups.map((group) => group.rows);
}

class StatementBuilder {
  readonly #dialect: Dialect;
  readonly #values: Parameter[] = [];
  readonly #columns: TargetColumn[] = [];

  constructor(dialect: Dialect) {
    this.#dialect = dialect;
  }

  name({ name }: TargetColumn): string {
    return quoteName(this.#dialect, name);
  }

  names(columns: readonly TargetColumn[]): string {
    return columns.map((column) => this.name(column)).join(", ");
  }

  value(row: Row, column: TargetColumn): string {
    const value = row.cells.get(column);
    if (value === undefined) return "DEFAULT";
    this.#columns.push(column);
    const placeholder = `$${this.#values.push(value)}`;
    const { type } = column;
    const isArray = type.kind === "array";
    const item = isArray ? type.items : type;
    if (item.kind !== "decimal") return placeholder;
    // As text, money would depend on the server's locale, and MySQL would compare a decimal as a double.
    if (this.#dialect === "mysql") return `CAST(${placeholder} AS DECIMAL(65, ${item.size!.scale}))`;
    const isAmount = item.isMoney === true && !isMoneyText(value);
    return isAmount ? placeholder + (isArray ? "::numeric[]::money[]" : "::numeric::money") : placeholder;
  }

  equations(row: Row, columns: readonly TargetColumn[], separator: string): string {
    return columns.map((column) => `${this.name(column)} = ${this.value(row, column)}`).join(separator);
  }

  anyKey(rows: readonly Row[]): string {
    const { keys } = rows[0]!;
    return keys.length === 1
      ? `${this.name(keys[0]!)} IN (${rows.map((row) => this.value(row, keys[0]!)).join(", ")})`
      : rows.map((row) => this.equations(row, keys, " AND ")).join(" OR ");
  }

  build(sql: string): Statement {
    return { sql, values: this.#values, columns: this.#columns };
  }
}

/** The rows must be of one group. */
export function insertStatement(rows: readonly Row[], dialect: Dialect): Statement {
  const { table } = rows[0]!;
  const builder = new StatementBuilder(dialect);
  const columns = table.columns.filter((column) => rows.some(({ cells }) => cells.has(column)));
  const tuples = rows.map((row) => `(${columns.map((column) => builder.value(row, column)).join(", ")})`);
  const overrides = dialect === "postgresql" && columns.some((column) => column.isAutoIncrement);
  const target = `${quoteTable(dialect, table.name)} (${builder.names(columns)})`;
  const source = `${overrides ? "OVERRIDING SYSTEM VALUE " : ""}VALUES ${tuples.join(", ")}`;
  return builder.build(`INSERT INTO ${target} ${source}`);
}

function changedColumns({ cells, keys }: Row): TargetColumn[] {
  return [...cells.keys()].filter((column) => !keys.includes(column));
}

/** PostgreSQL cannot change a row twice in one statement. The last of a key's rows replaces the others. */
function lastOfEachKey(rows: readonly Row[]): Row[] {
  const last = new Map<string, Row>();
  for (const row of rows) {
    const key = keyText(row);
    last.delete(key);
    last.set(key, row);
  }
  return [...last.values()];
}

export function upsertStatement(rows: readonly Row[], dialect: Dialect): Statement {
  const insert = insertStatement(dialect === "postgresql" ? lastOfEachKey(rows) : rows, dialect);
  const builder = new StatementBuilder(dialect);
  const { keys } = rows[0]!;
  const names = changedColumns(rows[0]!).map((column) => builder.name(column));
  if (dialect === "mysql") {
    const first = builder.name(keys[0]!);
    const changes = names.map((name) => `${name} = VALUES(${name})`).join(", ") || `${first} = ${first}`;
    return { ...insert, sql: `${insert.sql} ON DUPLICATE KEY UPDATE ${changes}` };
  }
  const changes = names.map((name) => `${name} = excluded.${name}`).join(", ");
  const action = changes === "" ? "NOTHING" : `UPDATE SET ${changes}`;
  return { ...insert, sql: `${insert.sql} ON CONFLICT (${builder.names(keys)}) DO ${action}` };
}

export function updateStatement(row: Row, dialect: Dialect): Statement {
  const builder = new StatementBuilder(dialect);
  const first = builder.name(
    row.table.columns.find((it) => !it.isGenerated && !it.isAutoIncrement) ?? row.keys[0]!,
  );
  // Even with nothing to change, the statement reports whether the row exists.
  const changes = builder.equations(row, changedColumns(row), ", ") || `${first} = ${first}`;
  const condition = builder.equations(row, row.keys, " AND ");
  return builder.build(`UPDATE ${quoteTable(dialect, row.table.name)} SET ${changes} WHERE ${condition}`);
}

/** Finds the row in PostgreSQL if the transaction `xid` wrote it last. It needs no key. */
export function versionStatement(row: Row, xid: bigint): Statement {
  const builder = new StatementBuilder("postgresql");
  const known = changedColumns(row).filter((it) => it.comparesExactly && row.cells.get(it) !== null);
  const condition = builder.equations(row, row.keys.length > 0 ? row.keys : known, " AND ") || "false";
  const table = quoteTable("postgresql", row.table.name);
  return builder.build(`SELECT FROM ${table} WHERE ${condition} AND xmin = '${xid}' LIMIT 1`);
}

/** A truncation is a DELETE too, because MySQL's TRUNCATE would commit the transaction. */
export function deleteStatement(rows: readonly Row[], dialect: Dialect): Statement {
  const { table, keys } = rows[0]!;
  const builder = new StatementBuilder(dialect);
  const all = `DELETE FROM ${quoteTable(dialect, table.name)}`;
  return builder.build(keys.length === 0 ? all : `${all} WHERE ${builder.anyKey(rows)}`);
}

/** For each stored row that has one of the keys and meets the condition, the key's first index in `rows`. */
export function matchingKeysStatement(rows: readonly Row[], dialect: Dialect, condition: string): Statement {
  const builder = new StatementBuilder(dialect);
  const cases = rows.map((row, at) => `WHEN ${builder.equations(row, row.keys, " AND ")} THEN ${at}`);
  const source = `${quoteTable(dialect, rows[0]!.table.name)} WHERE (${builder.anyKey(rows)})`;
  return builder.build(`SELECT CASE ${cases.join(" ")} END AS place FROM ${source} AND ${condition}`);
}
