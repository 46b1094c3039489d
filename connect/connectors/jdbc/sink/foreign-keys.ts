// Reads the foreign keys from and to a table, and finds rows that a delete would cascade to.
import type { Database, TableName } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import { quoteName, quoteTable } from "../sql.ts";
import type { Row } from "./row-encoder.ts";
import { keyText, matchingKeysStatement, type Statement } from "./statements.ts";

export interface ForeignKey {
  readonly child: TableName;
  /** The parent table's name, without its schema. */
  readonly parent: string;
  readonly columns: readonly string[];
  readonly parentColumns: readonly string[];
  /** Whether a delete from the given table deletes or changes rows of `child`, which the user may feed. */
  readonly cascades: boolean;
}

/** One row for each column of each key. */
const queries = {
  postgresql: `
    SELECT k.oid::text AS id, nspname::text AS child_schema, c.relname::text AS child,
      p.relname::text AS parent, a.attname::text AS part, b.attname::text AS parent_part,
      (confrelid = to_regclass($1) AND confdeltype IN ('c', 'n', 'd') AND has_schema_privilege(n.oid, 'USAGE')
        AND has_table_privilege(c.oid, 'SELECT') AND has_table_privilege(c.oid, 'INSERT, UPDATE'))::int
        AS cascades
    FROM pg_constraint k CROSS JOIN unnest(conkey, confkey) AS pair (own, other)
      JOIN pg_class c ON c.oid = conrelid JOIN pg_class p ON p.oid = confrelid
      JOIN pg_namespace n ON n.oid = c.relnamespace
      JOIN pg_attribute a ON a.attrelid = conrelid AND a.attnum = own
      JOIN pg_attribute b ON b.attrelid = confrelid AND b.attnum = other
    WHERE contype = 'f' AND conparentid = 0 AND to_regclass($1) IN (conrelid, confrelid)`,
  mysql: `
    SELECT k.constraint_name AS id, k.table_schema AS child_schema, k.table_name AS child,
      k.referenced_table_name AS parent, column_name AS part, referenced_column_name AS parent_part,
      k.referenced_table_name = $1 AND delete_rule IN ('CASCADE', 'SET NULL') AS cascades
    FROM information_schema.key_column_usage k JOIN information_schema.referential_constraints r
      ON r.constraint_name = k.constraint_name AND r.table_name = k.table_name
    WHERE k.table_schema = COALESCE($2, DATABASE()) AND r.constraint_schema = COALESCE($2, DATABASE())
      AND k.referenced_table_name IS NOT NULL AND $1 IN (k.table_name, k.referenced_table_name)`,
  sqlite: `
    SELECT k.id, NULL AS child_schema, t.name AS child, k."table" AS parent, k."from" AS part,
      coalesce(k."to", (SELECT name FROM pragma_table_info(k."table") WHERE pk = k.seq + 1)) AS parent_part,
      lower(k."table") = lower($1) AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') AS cascades
    FROM sqlite_schema t, pragma_foreign_key_list(t.name) k
    WHERE t.type = 'table' AND lower($1) IN (lower(t.name), lower(k."table"))`,
};

export async function foreignKeysOf(database: Database, name: TableName): Promise<ForeignKey[]> {
  const { dialect } = database;
  const values = dialect === "postgresql" ? [quoteTable(dialect, name)] : [name.table];
  const rows = await database.query(
    queries[dialect],
    dialect === "mysql" ? [...values, name.schema] : values,
  );
  return [...Map.groupBy(rows, ({ child, id }) => `${child}\0${id}`).values()].map((parts) => {
    const { child, child_schema: schema, parent, cascades } = parts[0]!;
    return {
      child: { catalog: null, schema: schema === null ? null : String(schema), table: String(child) },
      parent: String(parent),
      columns: parts.map(({ part }) => String(part)),
      parentColumns: parts.map(({ parent_part }) => String(parent_part)),
      cascades: Number(cascades) === 1,
    };
  });
}

const list = (dialect: Dialect, names: readonly string[]): string =>
  names.map((it) => quoteName(dialect, it)).join(", ");

/** Those of a group's deletes whose rows have children. */
export async function withChildren(
  database: Database,
  key: ForeignKey,
  rows: readonly Row[],
): Promise<Row[]> {
  const { dialect } = database;
  const children = `SELECT ${list(dialect, key.columns)} FROM ${quoteTable(dialect, key.child)}`;
  const { sql, values } = matchingKeysStatement(
    rows,
    dialect,
    `(${list(dialect, key.parentColumns)}) IN (${children})`,
  );
  const found = new Set(
    (await database.query(sql, values)).map(({ place }) => keyText(rows[Number(place)]!)),
  );
  return rows.filter((row) => found.has(keyText(row)));
}

/** Whether any row refers to those that the DELETE statement matches. */
export async function hasChildren(
  database: Database,
  key: ForeignKey,
  deletion: Statement,
): Promise<boolean> {
  const { dialect } = database;
  const parents = `SELECT ${list(dialect, key.parentColumns)}${deletion.sql.slice("DELETE".length)}`;
  const children = `SELECT 1 FROM ${quoteTable(dialect, key.child)} WHERE (${list(dialect, key.columns)})`;
  try {
    return (await database.query(`${children} IN (${parents}) LIMIT 1`, deletion.values)).length > 0;
  } catch (error) {
    // MySQL also lists the keys of tables that the user may not read.
    if (dialect === "mysql" && [1142, 1143].includes((error as { errno: number }).errno)) return false;
    throw error;
  }
}
