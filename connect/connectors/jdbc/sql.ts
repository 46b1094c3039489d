// core: names and statements in the three dialects.
import { ConfigError, DataError } from "../../errors.ts";
import type { TableName } from "./database.ts";
import type { Dialect } from "./jdbc-url.ts";

export function quoteName(dialect: Dialect, name: string): string {
  return dialect === "mysql" ? `\`${name.replaceAll("`", "``")}\`` : `"${name.replaceAll('"', '""')}"`;
}

export function quoteTable(dialect: Dialect, { schema, table }: TableName): string {
  const name = quoteName(dialect, table);
  return schema === null ? name : `${quoteName(dialect, schema)}.${name}`;
}

/** `orders`, `public.orders` or `shop.public.orders`; quotes around a part keep its dots. */
export function parseTable(given: string): TableName {
  const parts = [...given.trim().matchAll(/"((?:[^"]|"")*)"|`([^`]*)`|([^."`]+)/g)].map(
    ([, double, back, plain]) => double?.replaceAll('""', '"') ?? back ?? plain!,
  );
  if (parts.length === 0 || parts.length > 3) throw new ConfigError(`${given} is not the name of a table`);
  return { table: parts.at(-1)!, schema: parts.at(-2) ?? null, catalog: parts.at(-3) ?? null };
}

export function tableText({ catalog, schema, table }: TableName): string {
  return [catalog, schema, table].filter((part) => part !== null).join(".");
}

export interface WriteStatement {
  readonly sql: string;
  readonly values: readonly unknown[];
}

function valuesList(rows: readonly (readonly unknown[])[], first: number): string {
  let next = first;
  return rows.map((row) => `(${row.map(() => `$${next++}`).join(", ")})`).join(", ");
}

export function insertStatement(
  dialect: Dialect,
  table: TableName,
  columns: readonly string[],
  rows: readonly (readonly unknown[])[],
): WriteStatement {
  const names = columns.map((name) => quoteName(dialect, name)).join(", ");
  const sql = `INSERT INTO ${quoteTable(dialect, table)} (${names}) VALUES ${valuesList(rows, 1)}`;
  return { sql, values: rows.flat() };
}

/** Rows with a known key are changed, others are added. */
export function upsertStatement(
  dialect: Dialect,
  table: TableName,
  columns: readonly string[],
  keys: readonly string[],
  rows: readonly (readonly unknown[])[],
): WriteStatement {
  const { sql, values } = insertStatement(dialect, table, columns, rows);
  const quote = (name: string): string => quoteName(dialect, name);
  const others = columns.filter((name) => !keys.includes(name));
  if (dialect === "mysql") {
    const set = (others.length === 0 ? keys : others).map(
      (name) => `${quote(name)} = VALUES(${quote(name)})`,
    );
    return { sql: `${sql} ON DUPLICATE KEY UPDATE ${set.join(", ")}`, values };
  }
  const target = `ON CONFLICT (${keys.map(quote).join(", ")})`;
  if (others.length === 0) return { sql: `${sql} ${target} DO NOTHING`, values };
  const set = others.map((name) => `${quote(name)} = excluded.${quote(name)}`).join(", ");
  return { sql: `${sql} ${target} DO UPDATE SET ${set}`, values };
}

export function updateStatement(
  dialect: Dialect,
  table: TableName,
  columns: readonly string[],
  keys: readonly string[],
  row: readonly unknown[],
): WriteStatement {
  const quote = (name: string): string => quoteName(dialect, name);
  const others = columns.filter((name) => !keys.includes(name));
  const cellOf = (name: string): unknown => row[columns.indexOf(name)];
  const set = others.map((name, index) => `${quote(name)} = $${index + 1}`).join(", ");
  const where = keys.map((name, index) => `${quote(name)} = $${others.length + index + 1}`).join(" AND ");
  const sql = `UPDATE ${quoteTable(dialect, table)} SET ${set} WHERE ${where}`;
  return { sql, values: [...others, ...keys].map(cellOf) };
}

export function deleteStatement(
  dialect: Dialect,
  table: TableName,
  keys: readonly string[],
  rows: readonly (readonly unknown[])[],
): WriteStatement {
  const names = keys.map((name) => quoteName(dialect, name)).join(", ");
  const sql = `DELETE FROM ${quoteTable(dialect, table)} WHERE (${names}) IN (${valuesList(rows, 1)})`;
  return { sql, values: rows.flat() };
}

/** A quoted name, a string literal, a word (which may contain `$`), or a placeholder. */
const token = /"[^"]*"|`[^`]*`|'[^']*'|[\p{L}_][\p{L}\p{N}_$]*|\$(\d+)/gu;

/** Replaces the placeholders `$1`, `$2`, ... for drivers that lack them. They may repeat, in any order. */
export function bindValues(
  sql: string,
  values: readonly unknown[],
  bind: (value: unknown) => string,
): string {
  if (values.length === 0) return sql;
  return sql.replace(token, (text, digits: string | undefined) => {
    if (digits === undefined) return text;
    const index = Number(digits) - 1;
    if (!(index in values)) throw new Error(`the statement has no value for ${text}`);
    return bind(values[index]);
  });
}

/** A MySQL literal that means the same in every `sql_mode`, with or without NO_BACKSLASH_ESCAPES. */
export function mysqlLiteral(value: unknown): string {
  if (value === null || value === undefined) return "NULL";
  if (typeof value === "bigint" || typeof value === "boolean" || Number.isFinite(value)) return String(value);
  if (value instanceof Uint8Array) return `_binary X'${Buffer.from(value).toString("hex")}'`;
  if (typeof value !== "string") throw new DataError(`MySQL has no literal for ${String(value)}`);
  if (value.includes("\\")) return `_utf8mb4 X'${Buffer.from(value).toString("hex")}'`;
  return `'${value.replaceAll("'", "''")}'`;
}
