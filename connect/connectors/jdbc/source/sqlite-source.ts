// SQLite's catalog, and its single writer.
import { stat } from "node:fs/promises";
import { DataError } from "../../../errors.ts";
import { quoteName } from "../sql.ts";
import type { SqliteDatabase } from "../sqlite-database.ts";
import type { ColumnType, SourceDatabase } from "./source-database.ts";

/** Follows SQLite's rules for a column's affinity, and then the usual content of the remaining types. */
function typeOf(declared: string): ColumnType {
  const usually = (usual: "int64" | "float64" | "string" | "bytes"): ColumnType => ({ kind: "loose", usual });
  if (/INT|BOOL|^(NUMERIC|DECIMAL) *\( *\d+ *(, *0 *)?\)/i.test(declared)) return usually("int64");
  if (/CHAR|CLOB|TEXT/i.test(declared)) return usually("string");
  if (/BLOB/i.test(declared)) return usually("bytes");
  return usually(/REAL|FLOA|DOUB|NUM|DEC/i.test(declared) ? "float64" : "string");
}

/**
 * The driver silently replaces invalid bytes in text. So text is selected as bytes and decoded here, and
 * blobs are selected as hex to tell them apart.
 */
const swapped = (column: string): string =>
  `CASE typeof(${column}) WHEN 'text' THEN CAST(${column} AS BLOB) WHEN 'blob' THEN hex(${column}) ` +
  `ELSE ${column} END`;

function unswapper(encoding: string): (raw: unknown) => unknown {
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  return (raw) => {
    if (typeof raw === "string") return Buffer.from(raw, "hex");
    try {
      return raw instanceof Uint8Array ? decoder.decode(raw) : raw;
    } catch {
      throw new DataError(`the text is not valid ${encoding}`);
    }
  };
}

const microsOf = (time: string): string =>
  `CAST(round((julianday(${time}) - 2440587.5) * 86400000.0) AS INTEGER) * 1000`;

const readOnlyWarning =
  "The SQLite file is read-only, so the connector cannot tell whether a transaction is writing to it. A " +
  "row that commits late with the newest timestamp can be missed. Set timestamp.delay.interval.ms.";

export const sqliteSource = (connection: SqliteDatabase): SourceDatabase => ({
  connection,

  async tables() {
    const rows = await connection.query(
      `SELECT name, type FROM sqlite_schema
       WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' ORDER BY name`,
    );
    return rows.map(({ name, type }) => ({
      catalog: null,
      schema: null,
      table: String(name),
      type: type === "view" ? "VIEW" : "TABLE",
      isReadable: true,
    }));
  },

  async columns({ table, from }) {
    const [file] = await connection.query("PRAGMA encoding");
    const decode = unswapper(String(file!.encoding));
    const declared = await connection.query("SELECT * FROM pragma_table_xinfo($1)", [table?.table ?? ""]);
    const keys = declared.filter(({ pk }) => pk !== 0);
    return connection.describe(`SELECT * FROM ${from}`).map(({ name, type }) => {
      const row = declared.find((item) => item.name === name);
      const isKey = keys.includes(row!);
      return {
        name,
        type: typeOf(type ?? ""),
        isNullable: row?.notnull !== 1 && !isKey,
        isKey,
        expression: swapped(`q.${quoteName("sqlite", name)}`),
        decode,
      };
    });
  },

  /** Without AUTOINCREMENT, an INTEGER PRIMARY KEY continues after the highest id that is left. */
  async origin({ table }, column) {
    const [row] = await connection.query(
      `SELECT schema_version AS version, (SELECT file FROM pragma_database_list WHERE name = 'main') AS file,
         CASE WHEN sql NOT LIKE '%AUTOINCREMENT%'
           AND sql NOT LIKE '%WITHOUT ROWID%' AND $2 || ' INTEGER' =
           (SELECT group_concat(name || ' ' || upper(type)) FROM pragma_table_info($1) WHERE pk > 0)
         THEN (SELECT max(${quoteName("sqlite", column)}) FROM ${quoteName("sqlite", table)}) END AS highest
       FROM sqlite_schema, pragma_schema_version WHERE name = $1 AND type = 'table'`,
      [table, column],
    );
    if (row === undefined) return null;
    const status = await stat(String(row.file), { bigint: true }).catch(() => null);
    return {
      storage: String(row.version),
      ...(status && { inode: String(status.ino) }),
      nextId: row.highest === null ? null : BigInt(String(row.highest)) + 1n,
    };
  },

  timeQuery: `SELECT ${microsOf("'now'")} AS now, 0 AS seconds, 0 AS back`,

  /** An integer counts milliseconds. Anything else is read as SQLite's date functions read it. */
  timeExpression({ name }) {
    const column = `q.${quoteName("sqlite", name)}`;
    return `(CASE typeof(${column}) WHEN 'integer' THEN ${column} * 1000 ELSE ${microsOf(column)} END)`;
  },

  /** With one writer at a time, ids commit in order. But the writer may repeat the newest timestamp. */
  watch(scope, warn) {
    return async () => {
      const state = scope.by === "id" ? "free" : connection.writeLockState();
      if (state === "read-only") warn(readOnlyWarning);
      return state === "held"
        ? [{ id: "writer", description: "the writing transaction", isPrepared: false }]
        : [];
    };
  },
});
