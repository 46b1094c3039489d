// PostgreSQL's catalog and locks. Everything here is visible to a user who has only SELECT.
import { formatTimestamp } from "../../../data/calendar.ts";
import { numericSize } from "../../postgres-text.ts";
import type { DatabaseRow, TableName } from "../database.ts";
import type { PostgresDatabase } from "../postgres-database.ts";
import { quoteName, quoteTable } from "../sql.ts";
import type {
  ColumnType,
  Listing,
  OpenTransaction,
  Scope,
  SourceDatabase,
  TableType,
} from "./source-database.ts";

/** The `application_name` of the connector's sessions. They only read, so none waits for another. */
export const sourceApplicationName = "ottla-connect-source";

const tableTypes: Readonly<Record<string, TableType>> = {
  r: "TABLE",
  p: "PARTITIONED TABLE",
  v: "VIEW",
  m: "MATERIALIZED VIEW",
  f: "FOREIGN TABLE",
};

/** By OID. Any other type is read as text. */
const plainTypes: Readonly<Record<number, ColumnType>> = {
  16: { kind: "boolean" },
  17: { kind: "bytes" },
  20: { kind: "int64" },
  21: { kind: "int16" },
  23: { kind: "int32" },
  26: { kind: "int64" },
  114: { kind: "json" },
  700: { kind: "float32" },
  701: { kind: "float64" },
  1082: { kind: "date" },
  2950: { kind: "uuid" },
  3802: { kind: "json" },
};
const timeKinds: Readonly<Record<number, "time" | "timestamp" | "instant">> = {
  1083: "time",
  1114: "timestamp",
  1184: "instant",
};
const numericOid = 1700;

/** `derived` holds the domains and array types by OID. `modifier` is the `atttypmod`. */
function typeOf(oid: number, modifier: number, derived: ReadonlyMap<unknown, DatabaseRow>): ColumnType {
  const row = derived.get(oid);
  if (row !== undefined) {
    if (row.base !== 0) return typeOf(Number(row.base), Number(row.modifier), derived);
    const items = typeOf(Number(row.element), modifier, derived);
    return { kind: "array", items, delimiter: String(row.delimiter) };
  }
  const kind = timeKinds[oid];
  if (kind !== undefined) return { kind, digits: modifier < 0 ? 6 : modifier };
  if (oid !== numericOid) return plainTypes[oid] ?? { kind: "string" };
  return modifier < 4 ? { kind: "anyDecimal" } : { kind: "decimal", ...numericSize(modifier) };
}

const derivedTypes = `WITH RECURSIVE used (oid) AS (
    SELECT unnest($1::oid[])
    UNION SELECT coalesce(nullif(typbasetype, 0), typelem) FROM used JOIN pg_type USING (oid))
  SELECT oid, typbasetype AS base, typtypmod AS modifier, typelem AS element, typdelim AS delimiter
  FROM used JOIN pg_type USING (oid) WHERE typbasetype <> 0 OR typoutput = 'array_out'::regproc`;

const attributes = `SELECT attname AS name, attnotnull AS required, attndims AS dimensions,
    EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY (indkey)) AS key
  FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped`;

/**
 * The relations that a transaction locks before it has a new id for the column $2 of the table $1: the
 * column's sequence (if it has none, any sequence), the table or one of its partitions. Empty for a view.
 */
const idRelations = `WITH RECURSIVE tables (oid) AS (
    SELECT oid FROM pg_class WHERE oid = $1::regclass AND relkind IN ('r', 'p')
    UNION SELECT inhrelid FROM pg_inherits JOIN tables ON inhparent = tables.oid),
  id AS (SELECT attrelid, attnum FROM pg_attribute WHERE attrelid = $1::regclass AND attname = $2),
  sequences AS (SELECT oid FROM pg_class WHERE relkind = 'S' AND EXISTS (SELECT FROM tables)),
  own AS (SELECT oid FROM sequences WHERE oid IN (
    SELECT objid FROM pg_depend, id
    WHERE classid = 'pg_class'::regclass AND refobjid = attrelid AND refobjsubid = attnum
    UNION SELECT refobjid FROM pg_depend, pg_attrdef d, id
    WHERE classid = 'pg_attrdef'::regclass AND objid = d.oid AND adrelid = attrelid AND adnum = attnum))
  SELECT oid FROM tables UNION SELECT oid FROM own
  UNION SELECT oid FROM sequences WHERE NOT EXISTS (SELECT FROM own)`;

/** Holds for a lock `l` that was taken to write in this database. `nextval` takes one too. */
const isWriteLock = `l.mode = 'RowExclusiveLock' AND l.locktype = 'relation'
  AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())`;

/** A prepared transaction's locks have no pid. */
const lockHolders = (condition: string): string =>
  `SELECT DISTINCT l.virtualtransaction AS id, l.pid, a.usename AS name
   FROM pg_locks l LEFT JOIN pg_stat_activity a USING (pid)
   WHERE l.pid IS DISTINCT FROM pg_backend_pid() AND (${condition})`;

const idWriters = lockHolders(`${isWriteLock} AND ($1::oid[] = '{}' OR l.relation = ANY ($1::oid[]))`);

/**
 * `now()` is the start of the transaction, so any open transaction may still write an old time, even one
 * that has no xid yet. Each holds a lock on its virtual xid. `xact_start` is null unless the user may see
 * it, and autovacuum has no user.
 */
const timeWriters = lockHolders(`l.pid IS NULL AND ${isWriteLock}
  OR l.locktype = 'virtualxid' AND a.datname = current_database() AND a.usesysid IS NOT NULL
    AND a.application_name <> '${sourceApplicationName}'
    AND (date_trunc('second', a.xact_start) > $1::timestamptz) IS NOT TRUE`);

const standbyWarning =
  "The server is a standby, which knows of a transaction on the primary only once a later one has " +
  "committed. A row is missed if its transaction took the row's timestamp or id before it first wrote " +
  "anything, and another overtook it. Read from the primary, or use a timestamp mode with " +
  "timestamp.delay.interval.ms.";

function openTransaction({ id, pid, name }: DatabaseRow): OpenTransaction {
  const description =
    pid === null
      ? "a prepared transaction (see pg_prepared_xacts)"
      : `the transaction of ${name} with pid ${pid}`;
  return { id: `${id} ${pid}`, description, isPrepared: pid === null };
}

const nameOf = (table: TableName): string => quoteTable("postgresql", table);

async function listerOf(
  database: PostgresDatabase,
  scope: Scope,
  warn: (message: string) => void,
): Promise<() => Promise<Listing>> {
  const [state] = await database.query(
    "SELECT pg_is_in_recovery() AS standby, txid_snapshot_xmax(txid_current_snapshot()) AS xmax",
  );
  if (state!.standby === true) {
    warn(standbyWarning);
    const oldest = "SELECT xmin FROM txid_snapshot_xmin(txid_current_snapshot()) AS xmin WHERE xmin < $1";
    return async () =>
      (await database.query(oldest, [state!.xmax])).map(({ xmin }) => ({
        id: "primary",
        description: `the transaction with xid ${xmin} on the primary`,
        isPrepared: false,
      }));
  }
  if (scope.by === "time") {
    const latest = scope.instant === null ? null : formatTimestamp(scope.instant * 1_000n, "sql");
    return async () => (await database.query(timeWriters, [latest])).map(openTransaction);
  }
  const { table, column } = scope;
  const relations = table === null ? [] : await database.query(idRelations, [nameOf(table), column]);
  const oids = relations.map(({ oid }) => oid);
  return async () => (await database.query(idWriters, [oids])).map(openTransaction);
}

export const postgresSource = (connection: PostgresDatabase): SourceDatabase => ({
  connection,

  async tables() {
    const rows = await connection.query(
      `SELECT current_database() AS catalog, nspname AS schema, relname AS name, relkind AS kind,
         has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT') AS readable
       FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
       WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND nspname !~ '^(pg_|information_schema$)'
       ORDER BY nspname, relname`,
    );
    return rows.map((row) => ({
      catalog: String(row.catalog),
      schema: String(row.schema),
      table: String(row.name),
      type: tableTypes[String(row.kind)]!,
      isReadable: row.readable === true,
    }));
  },

  async columns({ table, from }) {
    const fields = await connection.describe(`SELECT * FROM ${from} LIMIT 0`);
    const types = await connection.query(derivedTypes, [fields.map((field) => field.dataTypeID)]);
    const derived = new Map(types.map((row) => [row.oid, row]));
    const declared = table === null ? [] : await connection.query(attributes, [nameOf(table)]);
    return fields.map(({ name, dataTypeID, dataTypeModifier }) => {
      const row = declared.find((item) => item.name === name);
      return {
        name,
        type:
          Number(row?.dimensions) > 1 ? { kind: "string" } : typeOf(dataTypeID, dataTypeModifier, derived),
        isNullable: row?.required !== true,
        isKey: row?.key === true,
        expression: `q.${quoteName("postgresql", name)}`,
      };
    });
  },

  /** RESTART IDENTITY gives the sequence a new file, and VACUUM FULL does not. */
  async origin(table, column) {
    const [row] = await connection.query(
      `SELECT concat(oid, '-', pg_relation_filenode(coalesce(pg_get_serial_sequence($1, $2)::regclass, oid)))
         AS storage FROM pg_class WHERE oid = $1::regclass AND relkind IN ('r', 'p')`,
      [nameOf(table), column],
    );
    return row === undefined ? null : { storage: String(row.storage), nextId: null };
  },

  timeQuery: `SELECT (extract(epoch FROM now()) * 1000000)::bigint AS now,
         extract(epoch FROM (now() AT TIME ZONE reset_val) - now()::timestamp)::int AS seconds,
         timezone(reset_val, now() + '1h') - timezone(reset_val, now() - interval '1h') < '2h' AS back
       FROM pg_settings WHERE name = 'TimeZone'`,

  timeExpression({ type, expression }) {
    return ["instant", "timestamp", "date"].includes(type.kind) ? expression : null;
  },

  watch(scope, warn) {
    let list: (() => Promise<Listing>) | undefined;
    return async () => {
      list ??= await listerOf(connection, scope, warn);
      return await list();
    };
  },
});
