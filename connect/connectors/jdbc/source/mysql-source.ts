// shell: the catalog and the open transactions of MySQL and MariaDB.
import { formatTimestamp } from "../../../data/calendar.ts";
import type { DatabaseRow, RawRow, TableName } from "../database.ts";
import type { MysqlDatabase, MysqlField } from "../mysql-database.ts";
import { quoteName } from "../sql.ts";
import type {
  ColumnType,
  DatabaseTime,
  Listing,
  OpenTransaction,
  Relation,
  Scope,
  SourceColumn,
  SourceDatabase,
  Table,
  TableOrigin,
} from "./source-database.ts";

const readCommitted = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED";
const unsignedFlag = 32;
const binaryCharset = 63;

/** The names of the protocol's type codes. */
const codes = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  null: 6,
  timestamp: 7,
  longlong: 8,
  int24: 9,
  date: 10,
  time: 11,
  datetime: 12,
  year: 13,
  bit: 16,
  json: 245,
  decimal: 246,
};

function typeOf(field: MysqlField): ColumnType {
  const { columnType, flags, decimals, columnLength, characterSet, extendedFormat } = field;
  const isUnsigned = (flags & unsignedFlag) !== 0;
  switch (columnType) {
    case codes.tiny:
      return { kind: isUnsigned ? "int16" : "int8" };
    case codes.short:
      return { kind: isUnsigned ? "int32" : "int16" };
    case codes.int24:
    case codes.year:
      return { kind: "int32" };
    case codes.long:
      return { kind: isUnsigned ? "int64" : "int32" };
    case codes.longlong:
      return { kind: "int64" };
    case codes.float:
      return { kind: "float32" };
    case codes.double:
      return { kind: "float64" };
    case codes.decimal: {
      // The length includes the sign and the decimal point.
      const precision = columnLength - Number(!isUnsigned) - Number(decimals > 0);
      return { kind: "decimal", precision, scale: decimals };
    }
    case codes.date:
      return { kind: "date" };
    case codes.time:
      return { kind: "duration", digits: decimals };
    case codes.datetime:
      return { kind: "timestamp", digits: decimals };
    case codes.timestamp:
      return { kind: "instant", digits: decimals };
    case codes.json:
      return { kind: "json" };
    case codes.bit:
      return { kind: "bytes" };
    case codes.null:
      return { kind: "string" };
    default:
      // MariaDB's JSON is a kind of LONGTEXT.
      if (extendedFormat === "json") return { kind: "json" };
      return { kind: characterSet === binaryCharset ? "bytes" : "string" };
  }
}

/** The shortest number that is the same 32-bit float, such as 0.1 for 0.10000000149011612. */
function shortestFloat(raw: unknown): number {
  const exact = Number(String(raw));
  for (let digits = 1; digits < 10; digits++) {
    const short = Number(exact.toPrecision(digits));
    if (Math.fround(short) === exact) return short;
  }
  return exact;
}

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

export class MysqlSource implements SourceDatabase {
  readonly connection: MysqlDatabase;

  private constructor(connection: MysqlDatabase) {
    this.connection = connection;
  }

  /** The server's default may be to read uncommitted rows. */
  static async on(connection: MysqlDatabase): Promise<MysqlSource> {
    await connection.query(readCommitted);
    return new MysqlSource(connection);
  }

  async tables(): Promise<readonly Table[]> {
    const rows = await this.connection.query(
      `SELECT table_name AS name, table_type AS type FROM information_schema.tables
       WHERE table_schema = DATABASE() AND table_type <> 'SEQUENCE' ORDER BY table_name`,
    );
    return rows.map(({ name, type }) => ({
      catalog: this.connection.address.database,
      schema: null,
      table: String(name),
      type: String(type).includes("VIEW") ? "VIEW" : "TABLE",
      isReadable: true,
    }));
  }

  async columns({ table, from }: Relation): Promise<readonly SourceColumn[]> {
    const fields = await this.connection.describe(`SELECT * FROM ${from} LIMIT 0`);
    const declared =
      table === null
        ? []
        : await this.connection.query(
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
      if (!hasZeroDates || !this.connection.address.readsZeroDatesAsNull) return column;
      return { ...column, decode: zeroDateAsNull, decodesToNull: true };
    });
  }

  /** The next id in information_schema can be a day old, unlike that of SHOW CREATE TABLE. */
  async origin({ table }: TableName, column: string): Promise<TableOrigin | null> {
    const [row] = await this.connection.query(
      `SELECT UNIX_TIMESTAMP(create_time) AS created, (SELECT extra FROM information_schema.columns
         WHERE table_schema = DATABASE() AND table_name = $1 AND column_name = $2 LIMIT 1) AS extra
       FROM information_schema.tables
       WHERE table_schema = DATABASE() AND table_name = $1 AND table_type <> 'VIEW'`,
      [table, column],
    );
    if (row === undefined) return null;
    const show = `SHOW CREATE TABLE ${quoteName("mysql", table)}`;
    const shown = /auto_increment/.test(String(row.extra))
      ? this.connection.rawRows(show).catch(ifDenied)
      : null;
    const options = /^\) ENGINE=\w+(?: AUTO_INCREMENT=(\d+))?/m.exec(String((await shown)?.[0]?.[1]));
    return { storage: String(row.created), nextId: options === null ? null : BigInt(options[1] ?? 1) };
  }

  async time(): Promise<DatabaseTime> {
    const [row] = await this.connection.query(
      `SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', NOW(6)) AS now,
         TIMESTAMPDIFF(SECOND, NOW(), CONVERT_TZ(NOW(), '+00:00', @@global.time_zone)) AS seconds,
         TIMESTAMPDIFF(MINUTE, CONVERT_TZ(NOW() - INTERVAL 1 HOUR, '+00:00', @@global.time_zone),
           CONVERT_TZ(NOW() + INTERVAL 1 HOUR, '+00:00', @@global.time_zone)) < 120 AS back`,
    );
    const zoneOffset = BigInt(String(row!.seconds ?? 0)) * 1_000_000n;
    return { now: BigInt(String(row!.now)), zoneOffset, isSetBack: Number(row!.back) === 1 };
  }

  timeExpression({ type, expression }: SourceColumn): string | null {
    if (type.kind === "string") return `CAST(${expression} AS DATETIME(6))`;
    return ["instant", "timestamp", "date"].includes(type.kind) ? expression : null;
  }

  timeLiteral(micros: bigint): string {
    return `'${formatTimestamp(micros * 1_000n, "sql")}'`;
  }

  /**
   * `innodb_trx` is a cache that is refreshed only when nobody has read it for 100 ms, so it can be of any
   * age. It is recent enough once it shows a transaction that was started here for that purpose.
   */
  watch(scope: Scope, warn: (message: string) => void): () => Promise<Listing> {
    const database = this.connection;
    // An id is allocated by the statement that writes it, whereas a time may have been read much earlier.
    const mayWrite = scope.by === "id" ? "trx_rows_modified > 0 OR trx_query IS NOT NULL" : "TRUE";
    const listing = `SELECT trx_mysql_thread_id AS thread, trx_started AS started,
        trx_mysql_thread_id = CONNECTION_ID() AS own
      FROM information_schema.innodb_trx
      WHERE trx_mysql_thread_id = CONNECTION_ID() OR trx_is_read_only = 0 AND (${mayWrite})`;
    let state: "new" | "marked" | "recent" = "new";
    return async () => {
      if (state === "new") {
        if ((await database.query("SELECT 1 FROM DUAL WHERE @@global.read_only")).length > 0)
          warn(replicaWarning);
        await database.query("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
        await database.query("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY");
        state = "marked";
      }
      const rows = await database.query(listing).catch(ifDenied);
      if (state === "marked") {
        if (rows?.every(({ own }) => own === 0)) return "outdated";
        await database.query("ROLLBACK");
        state = "recent";
      }
      if (rows !== null) return rows.filter(({ own }) => own === 0).map(openTransaction);
      warn(hiddenWarning);
      return "hidden";
    };
  }

  async uncommittedRows(sql: string): Promise<readonly RawRow[]> {
    await this.connection.query("SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
    const rows = await this.connection.rawRows(sql);
    await this.connection.query(readCommitted);
    return rows;
  }
}
