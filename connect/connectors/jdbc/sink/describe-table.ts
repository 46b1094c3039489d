// Reads what the sink must know about a table from the database's catalog.
import type { Database, DatabaseRow, TableName } from "../database.ts";
import { quoteTable } from "../sql.ts";
import { type ColumnType, columnTypeOf, integerType } from "./column-type.ts";
import type { TargetColumn, TargetTable, UniqueKey } from "./target-table.ts";

const isSet = (value: unknown): boolean => Number(value) === 1;

/** Returns null if there is no such table. */
export async function describeTable(database: Database, name: TableName): Promise<TargetTable | null> {
  const describe = { postgresql: describePostgres, mysql: describeMysql, sqlite: describeSqlite };
  return await describe[database.dialect](database, name);
}

function columnOf(row: DatabaseRow, type: ColumnType, isBinaryText: boolean): TargetColumn {
  return {
    name: String(row.name),
    declared: String(row.declared),
    type,
    collation: row.collated == null ? null : String(row.collated),
    isNullable: isSet(row.nullable),
    hasDefault: isSet(row.defaulted) || isSet(row.counted),
    isAutoIncrement: isSet(row.counted),
    isGenerated: isSet(row.computed),
    comparesExactly: type.kind === "integer" || (type.kind === "text" && isBinaryText),
  };
}

/** Takes one row for each column of each key. */
function uniqueKeysOf(rows: readonly DatabaseRow[]): UniqueKey[] {
  return [...Map.groupBy(rows, ({ name }) => String(name))].map(([name, parts]) => ({
    name,
    columns: parts.map(({ part }) => (part === null ? null : String(part))),
    isPlain: parts.every(({ plain }) => isSet(plain)),
  }));
}

/** Follows domains and arrays down to the type that stores a value. */
const postgresColumns = `
  WITH RECURSIVE types AS (
    SELECT attnum, atttypid AS id, atttypmod AS modifier, false AS is_array, 0 AS depth
    FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
    UNION ALL
    SELECT attnum, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),
      is_array OR typtype <> 'd', depth + 1
    FROM types JOIN pg_type ON oid = id WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
  SELECT DISTINCT ON (a.attnum) attname::text AS name, format_type(atttypid, atttypmod) AS declared,
    CASE typname WHEN 'money' THEN 'money(19,' || scale(0::money::numeric) || ')'
      ELSE format_type(id, modifier) END AS stored,
    is_array::int, typdelim::text AS delimiter, (NOT attnotnull)::int AS nullable,
    atthasdef::int AS defaulted, (attidentity <> '')::int AS counted, (attgenerated <> '')::int AS computed,
    (typname IN ('text', 'varchar', 'bpchar') AND collisdeterministic)::int AS is_binary,
    collnamespace::regnamespace || '.' || quote_ident(nullif(collname, 'default')) AS collated,
    EXISTS (SELECT FROM pg_constraint WHERE conrelid = attrelid AND confrelid = attrelid)::int AS is_recursive
  FROM types JOIN pg_type t ON t.oid = id
    JOIN pg_attribute a ON attrelid = to_regclass($1) AND a.attnum = types.attnum
    LEFT JOIN pg_collation c ON c.oid = attcollation
  ORDER BY a.attnum, depth DESC`;

const postgresKeys = `
  SELECT relname::text AS name, attname::text AS part,
    (indisunique AND indimmediate AND indisvalid AND indpred IS NULL)::int AS plain
  FROM pg_index JOIN pg_class c ON c.oid = indexrelid
    CROSS JOIN generate_series(0, indnkeyatts - 1) AS position
    LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[position]
  WHERE indrelid = to_regclass($1) AND (indisunique OR indisexclusion)`;

async function describePostgres(database: Database, name: TableName): Promise<TargetTable | null> {
  const values = [quoteTable("postgresql", name)];
  const rows = await database.query(postgresColumns, values);
  if (rows.length === 0) return null;
  const columns = rows.map((row) => {
    const items = columnTypeOf("postgresql", String(row.stored));
    const array = { kind: "array", items, delimiter: String(row.delimiter) } as const;
    return columnOf(row, isSet(row.is_array) ? array : items, isSet(row.is_binary));
  });
  const uniqueKeys = uniqueKeysOf(await database.query(postgresKeys, values));
  return { name, columns, uniqueKeys, isTransactional: true, isRecursive: isSet(rows[0]!.is_recursive) };
}

async function describeMysql(database: Database, name: TableName): Promise<TargetTable | null> {
  const values = [name.table, name.schema];
  const ofTable = `table_name = $1 AND table_schema = ${name.schema === null ? "DATABASE()" : "$2"}`;
  const rows = await database.query(
    `SELECT column_name AS name, column_type AS declared, is_nullable = 'YES' AS nullable,
       column_default IS NOT NULL AS defaulted, extra LIKE '%auto_increment%' AS counted,
       generation_expression <> '' AS computed, collation_name AS collated
     FROM information_schema.columns WHERE ${ofTable} ORDER BY ordinal_position`,
    values,
  );
  if (rows.length === 0) return null;
  const keys = await database.query(
    `SELECT index_name AS name, column_name AS part, sub_part IS NULL AS plain
     FROM information_schema.statistics WHERE ${ofTable} AND non_unique = 0`,
    values,
  );
  const [facts] = await database.query(
    `SELECT EXISTS (SELECT 1 FROM information_schema.tables JOIN information_schema.engines USING (engine)
         WHERE ${ofTable} AND transactions = 'NO') AS lacks_transactions,
       EXISTS (SELECT 1 FROM information_schema.key_column_usage
         WHERE ${ofTable} AND referenced_table_name = table_name) AS is_recursive`,
    values,
  );
  return {
    name,
    columns: rows.map((row) =>
      columnOf(row, columnTypeOf("mysql", String(row.declared)), String(row.collated).endsWith("_bin")),
    ),
    uniqueKeys: uniqueKeysOf(keys),
    isTransactional: !isSet(facts!.lacks_transactions),
    isRecursive: isSet(facts!.is_recursive),
  };
}

async function describeSqlite(database: Database, name: TableName): Promise<TargetTable | null> {
  const values = [name.table];
  const rows = await database.query(
    `SELECT name, type AS declared, NOT "notnull" AS nullable, dflt_value IS NOT NULL AS defaulted,
       hidden > 1 AS computed, pk AND upper(type) = 'INTEGER' AND max(pk) OVER () = 1 AS counted
     FROM pragma_table_xinfo($1) ORDER BY cid`,
    values,
  );
  if (rows.length === 0) return null;
  // An INTEGER PRIMARY KEY is the row's id. It has no index, and holds nothing but integers.
  const keys = await database.query(
    `SELECT i.name, c.name AS part, NOT partial AS plain
     FROM pragma_index_list($1) i JOIN pragma_index_info(i.name) c WHERE "unique" AND origin <> 'pk'
     UNION ALL SELECT '', name, 1 FROM pragma_table_info($1) WHERE pk`,
    values,
  );
  const references = await database.query(
    'SELECT 1 FROM pragma_foreign_key_list($1) WHERE "table" = $1 COLLATE NOCASE',
    values,
  );
  // The catalog does not show a column's collation.
  const [text] = await database.query(
    `SELECT min(type <> 'view' AND sql NOT LIKE '%COLLATE%') AS is_binary
     FROM sqlite_schema WHERE tbl_name = $1 COLLATE NOCASE AND sql IS NOT NULL`,
    values,
  );
  const columns = rows.map((row) => {
    const type = isSet(row.counted) ? integerType(64) : columnTypeOf("sqlite", String(row.declared));
    return columnOf(row, type, isSet(text!.is_binary));
  });
  const uniqueKeys = uniqueKeysOf(keys);
  return { name, columns, uniqueKeys, isTransactional: true, isRecursive: references.length > 0 };
}
