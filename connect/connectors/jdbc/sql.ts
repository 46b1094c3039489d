// Identifiers, placeholders and literals in the three SQL dialects.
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

/** Parses `orders`, `public.orders` or `shop.public.orders`. A quoted part may contain dots. */
export function parseTable(given: string): TableName {
  const parts = [...given.trim().matchAll(/"((?:[^"]|"")*)"|`([^`]*)`|([^."`]+)/g)].map(
    ([, double, back, plain]) => double?.replaceAll('""', '"') ?? back ?? plain!,
  );
  if (parts.length === 0 || parts.length > 3) throw new ConfigError(`${given} is not a valid table name`);
  return { table: parts.at(-1)!, schema: parts.at(-2) ?? null, catalog: parts.at(-3) ?? null };
}

export function tableText({ catalog, schema, table }: TableName): string {
  return [catalog, schema, table].filter((part) => part !== null).join(".");
}

/** A quoted name, a string literal, a word (which may contain `$`), or a placeholder. */
const token = /"[^"]*"|`[^`]*`|'[^']*'|[\p{L}_][\p{L}\p{N}_$]*|\$(\d+)/gu;

/** Replaces the placeholders `$1`, `$2`, ... for drivers that lack them. They may repeat, in any order. */
export function bindValues(
  sql: string,
  values: readonly unknown[],
  bind: (value: unknown, index: number) => string,
): string {
  if (values.length === 0) return sql;
  return sql.replace(token, (text, digits: string | undefined) => {
    if (digits === undefined) return text;
    const index = Number(digits) - 1;
    if (!(index in values)) throw new Error(`the statement has no value for ${text}`);
    return bind(values[index], index);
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
