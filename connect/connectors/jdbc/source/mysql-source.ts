// The catalog and the open transactions of MySQL and MariaDB.
import { roundToFloat32 } from "../../../data/numbers.ts";
import type { DatabaseRow } from "../database.ts";
import type { MysqlDatabase, MysqlField } from "../mysql-database.ts";
import { quoteName } from "../sql.ts";
import type {
  ColumnType,
  Listing,
  OpenTransaction,
  Scope,
  SourceColumn,
  SourceDatabase,
} from "./source-database.ts";

export const readCommitted = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED";
const unsignedFlag = 32;
const binaryCharset = 63;

function typeOf(field: MysqlField): ColumnType {
  const { columnType, flags, decimals, columnLength, characterSet, extendedFormat } = field;
  const isUnsigned = (flags & unsignedFlag) !== 0;
  // A decimal's length includes the sign and the decimal point.
  const precision = columnLength - Number(!isUnsigned) - Number(decimals > 0);
  const byCode: Readonly<Record<number, ColumnType>> = {
    1: { kind: isUnsigned ? "int16" : "int8" }, // TINY
    2: { kind: isUnsigned ? "int32" : "int16" }, // SHORT
    3: { kind: isUnsigned ? "int64" : "int32" }, // LONG
    4: { kind: "float32" },
    5: { kind: "float64" },
    6: { kind: "string" }, // NULL
    7: { kind: "instant", digits: decimals }, // TIMESTAMP
    8: { kind: "int64" },
    9: { kind: "int32" }, // INT24
    10: { kind: "date" },
    11: { kind: "duration", digits: decimals }, // TIME
    12: { kind: "timestamp", digits: decimals }, // DATETIME
    13: { kind: "int32" }, // YEAR
    16: { kind: "bytes" }, // BIT
    245: { kind: "json" },
    246: { kind: "decimal", precision, scale: decimals },
  };
  // MariaDB's JSON is a kind of LONGTEXT.
  const other = extendedFormat === "json" ? "json" : characterSet === binaryCharset ? "bytes" : "string";
  return byCode[columnType] ?? { kind: other };
}

const shortestFloat = (raw: unknown): number => roundToFloat32(Number(String(raw)));
const zeroDateAsNull = (raw: unknown): unknown => (String(raw).startsWith("0000-00-00") ? null : raw);

function ifDenied(error: { code?: string }): null {
  if (error.code?.endsWith("ACCESS_DENIED_ERROR")) return null;
  throw error;
}

const hiddenWarning =
  "The user lacks the PROCESS privilege, so the connector cannot see open transactions. It waits for " +
  "rows that are written but not yet committed. It can miss a row that is written more than a second " +
  "after one with a later timestamp or id was committed, as by a slow statement. Grant PROCESS to " +
  "narrow that gap.";

const replicaWarning =
  "The server is read-only. If it is a replica, the open transactions of its primary are invisible, and " +
  "rows that commit late can be missed. Read from the primary, or use a timestamp mode with " +
  "timestamp.delay.interval.ms.";

/** `trx_id` is not stable: a transaction gets a new one with its first write. */
function openTransaction({ thread, started }: DatabaseRow): OpenTransaction {
  const isPrepared = thread === 0;
  const description = isPrepared
    ? "a prepared XA transaction (see XA RECOVER)"
    : `the transaction of connection ${thread}`;
  return { id: `${thread} ${started}`, description, isPrepared };
}

/**
 * `innodb_trx` is a cache that is refreshed only when nobody has read it for 100 ms, so it can be of any
 * age. It is recent enough once it shows a transaction that was started here for that purpose.
 */
function listerOf(
  connection: MysqlDatabase,
  scope: Scope,
  warn: (message: string) => void,
): () => Promise<Listing> {
  // An id is allocated by the statement that writes it, whereas a time may have been read much earlier.
  const mayWrite = scope.by === "id" ? "trx_rows_modified > 0 OR trx_query IS NOT NULL" : "TRUE";
  const listing = `SELECT trx_mysql_thread_id AS thread, trx_started AS started,
      trx_mysql_thread_id = CONNECTION_ID() AS own
    FROM information_schema.innodb_trx
    WHERE trx_mysql_thread_id = CONNECTION_ID() OR trx_is_read_only = 0 AND (${mayWrite})`;
  let state: "new" | "marked" | "recent" = "new";
  return async () => {
    if (state === "new") {
      if ((await connection.query("SELECT 1 FROM DUAL WHERE @@global.read_only")).length > 0)
        warn(replicaWarning);
      await connection.query("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
      await connection.query("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY");
      state = "marked";
    }
    const rows = await connection.query(listing).catch(ifDenied);
    if (state === "marked") {
      if (rows?.every(({ own }) => own === 0)) return "outdated";
      await connection.query("ROLLBACK");
      state = "recent";
    }
    if (rows !== null) return rows.filter(({ own }) => own === 0).map(openTransaction);
    warn(hiddenWarning);
    return "hidden";
  };
}

export const mysqlSource = (connection: MysqlDatabase): SourceDatabase => ({
  connection,

  async tables() {
    const rows = await connection.query(
      `SELECT table_name AS name, table_type AS type FROM information_schema.tables
       WHERE table_schema = DATABASE() AND table_type <> 'SEQUENCE' ORDER BY table_name`,
    );
    return rows.map(({ name, type }) => ({
      catalog: connection.address.database,
      schema: null,
      table: String(name),
      type: String(type).includes("VIEW") ? "VIEW" : "TABLE",
      isReadable: true,
    }));
  },

  async columns({ table, from }) {
    const fields = await connection.describe(`SELECT * FROM ${from} LIMIT 0`);
    const declared =
      table === null
        ? []
        : await connection.query(
            `SELECT column_name AS name, is_nullable AS nullable, column_key AS role
             FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = $1`,
            [table.table],
          );
    return fields.map((field) => {
      const { name } = field;
      const row = declared.find((item) => item.name === name);
      const column: SourceColumn = {
        name,
        type: typeOf(field),
        isNullable: row?.nullable !== "NO",
        isKey: row?.role === "PRI",
        expression: `q.${quoteName("mysql", name)}`,
      };
      // The server prints a FLOAT with only six digits, but a DOUBLE exactly.
      if (column.type.kind === "float32") {
        return { ...column, expression: `${column.expression} * 1e0`, decode: shortestFloat };
      }
      const hasZeroDates = ["date", "timestamp", "instant"].includes(column.type.kind);
      if (!hasZeroDates || !connection.address.readsZeroDatesAsNull) return column;
      return { ...column, decode: zeroDateAsNull, decodesToNull: true };
    });
  },

  /** The next id in information_schema can be a day old, unlike that of SHOW CREATE TABLE. */
  async origin({ table }, column) {
    const [row] = await connection.query(
      `SELECT UNIX_TIMESTAMP(create_time) AS created, (SELECT extra FROM information_schema.columns
         WHERE table_schema = DATABASE() AND table_name = $1 AND column_name = $2 LIMIT 1) AS extra
       FROM information_schema.tables
       WHERE table_schema = DATABASE() AND table_name = $1 AND table_type <> 'VIEW'`,
      [table, column],
    );
    if (row === undefined) return null;
    const show = `SHOW CREATE TABLE ${quoteName("mysql", table)}`;
    const shown = /auto_increment/.test(String(row.extra)) ? connection.rawRows(show).catch(ifDenied) : null;
    const options = /^\) ENGINE=\w+(?: AUTO_INCREMENT=(\d+))?/m.exec(String((await shown)?.[0]?.[1]));
    return { storage: String(row.created), nextId: options === null ? null : BigInt(options[1] ?? 1) };
  },

  timeQuery: `SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', NOW(6)) AS now,
         TIMESTAMPDIFF(SECOND, NOW(), CONVERT_TZ(NOW(), '+00:00', @@global.time_zone)) AS seconds,
         TIMESTAMPDIFF(MINUTE, CONVERT_TZ(NOW() - INTERVAL 1 HOUR, '+00:00', @@global.time_zone),
           CONVERT_TZ(NOW() + INTERVAL 1 HOUR, '+00:00', @@global.time_zone)) < 120 AS back`,

  timeExpression({ type, expression }) {
    if (type.kind === "string") return `CAST(${expression} AS DATETIME(6))`;
    return ["instant", "timestamp", "date"].includes(type.kind) ? expression : null;
  },

  watch: (scope, warn) => listerOf(connection, scope, warn),

  async uncommittedRows(sql) {
    await connection.query("SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
    const rows = await connection.rawRows(sql);
    await connection.query(readCommitted);
    return rows;
  },
});
