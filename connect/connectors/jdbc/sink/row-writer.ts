// shell: writes encoded rows through one connection, and finds the ones that the database refuses.
import { quoted } from "../../../data/quoted.ts";
import { DataError, fullMessage, isTransient } from "../../../errors.ts";
import type { Database } from "../database.ts";
import { mysqlLiteral, tableText } from "../sql.ts";
import { columnText, type Row, unavailableText } from "./row-encoder.ts";
import { rowFaultOf } from "./row-faults.ts";
import type { SinkSettings } from "./sink-options.ts";
import {
  deleteStatement,
  groupRows,
  hasUniqueIndex,
  insertStatement,
  keyText,
  type Statement,
  updateStatement,
  upsertStatement,
  upsertsNatively,
} from "./statements.ts";

const statementBytesMax = 16 * 2 ** 20;

/** Without strict mode MySQL adjusts values to fit, and replaces an id of 0. A lock wait becomes visible. */
const mysqlSession = `SET SESSION lock_wait_timeout = 50, SESSION sql_mode =
  'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION,ERROR_FOR_DIVISION_BY_ZERO'`;

/** The second timeout releases the locks of a task that is frozen or cut off. */
const postgresSession = `SELECT set_config(name, '50s', false) FROM pg_settings
  WHERE name IN ('lock_timeout', 'idle_in_transaction_session_timeout') AND setting = '0'`;

export type RejectRow = (row: Row, reason: string) => Promise<void>;

function isDeletedLater(row: Row, batch: readonly Row[]): boolean {
  return batch.slice(batch.indexOf(row) + 1).some((later) => {
    const { operation, table } = later.change;
    if (table !== row.change.table) return false;
    return operation === "truncate" || (operation === "delete" && keyText(later) === keyText(row));
  });
}

export class RowWriter {
  readonly database: Database;
  readonly #settings: SinkSettings;
  readonly #warn: (message: string) => void;
  #packetMax = Number.POSITIVE_INFINITY;

  constructor(database: Database, settings: SinkSettings, warn: (message: string) => void) {
    this.database = database;
    this.#settings = settings;
    this.#warn = warn;
  }

  async setUpSession(): Promise<void> {
    const { database } = this;
    if (database.dialect === "postgresql") await database.query(postgresSession);
    if (database.dialect !== "mysql") return;
    await database.query(mysqlSession);
    this.#packetMax = Number((await database.query("SELECT @@max_allowed_packet AS size"))[0]!.size);
  }

  /** Throws DataError only if a statement with a single row fails through that row's fault. */
  async write(rows: readonly Row[], batch = rows): Promise<void> {
    const { dialect } = this.database;
    const limits = {
      rows: this.#settings.batchSize,
      bytes: Math.min(statementBytesMax, this.#packetMax / 2),
    };
    for (const group of groupRows(rows, dialect, limits)) {
      const first = group[0]!;
      const { operation } = first.change;
      if (operation === "insert") await this.#insert(group);
      else if (operation === "delete" || operation === "truncate") {
        await this.#run(group, deleteStatement(group, dialect));
      } else if (operation === "upsert" && upsertsNatively(first, dialect)) {
        await this.#run(group, upsertStatement(group, dialect));
      } else for (const row of group) await this.#update(row, batch);
    }
  }

  async #update(row: Row, batch: readonly Row[]): Promise<void> {
    const { dialect } = this.database;
    const table = tableText(row.table.name);
    const key = row.keys.map(({ name }) => quoted(name)).join(", ");
    const isUpsert = row.change.operation === "upsert";
    if (isUpsert && !hasUniqueIndex(row)) {
      this.#warn(
        `${table} has no unique index on ${key}, so upserts are slow and can race with other writers.`,
      );
    }
    if ((await this.#run([row], updateStatement(row, dialect))) > 0) return;
    if (!isUpsert) {
      const { onMissingRow } = this.#settings;
      if (onMissingRow === "warn") {
        this.#warn(`Records that match no row of ${table} are skipped. insert.mode=upsert would add them.`);
      }
      if (onMissingRow !== "reject") return;
      const advice = "use insert.mode=upsert to add it, or update.missing.row=warn to skip it";
      throw new DataError(`${table} has no row with this record's ${key}; ${advice}`);
    }
    // An update that is repeated after a crash finds no row if the delete that follows it was written too.
    if (row.unavailable === null || !isDeletedLater(row, batch)) await this.#insert([row]);
  }

  async #insert(rows: readonly Row[]): Promise<void> {
    for (const { change, table, unavailable } of rows) {
      for (const column of unavailable ?? []) {
        const mayOmit = column.isNullable || column.hasDefault;
        if (!mayOmit || !this.#settings.omitsUnavailable) {
          const remedies = [
            ...(change.operation === "upsert" ? ["copy the row from the source"] : []),
            `${mayOmit ? "" : "make the column nullable and "}set unavailable.value.on.insert=omit`,
          ];
          throw new Error(
            `${unavailableText(change, column, table)}. To continue, ${remedies.join(", or ")}`,
          );
        }
        this.#warn(
          `New rows lack a value in ${columnText(column, table)}, because their records have only a ` +
            "placeholder. REPLICA IDENTITY FULL on the source table prevents this.",
        );
      }
    }
    await this.#run(rows, insertStatement(rows, this.database.dialect));
  }

  /** Returns the number of rows that the statement matched. */
  async #run(rows: readonly Row[], statement: Statement): Promise<number> {
    const { database } = this;
    const row = rows[0]!;
    const table = tableText(row.table.name);
    if (rows.length === 1) this.#checkSize(row, statement);
    try {
      return (await database.execute(statement.sql, statement.values)).rows;
    } catch (cause) {
      if (this.isTransient(cause)) throw cause;
      const fault = rows.length === 1 ? rowFaultOf(cause, database.dialect, row, statement) : null;
      // The server's message may quote the value.
      const reason = JSON.stringify(fullMessage(cause).slice(0, 400)).slice(1, -1).replaceAll('\\"', '"');
      if (fault === null) throw new Error(`cannot write to the table ${table}: ${reason}`, { cause });
      const subject = fault.column === undefined ? `the table ${table}` : columnText(fault.column, row.table);
      throw new DataError(`${subject} refuses the record: ${reason}`, { cause });
    }
  }

  /** MySQL closes the connection on a larger statement, which would look like a transient error. */
  #checkSize({ change }: Row, { sql, values }: Statement): void {
    if (this.#packetMax === Number.POSITIVE_INFINITY) return;
    const size = values.reduce(
      (sum: number, value) => sum + Buffer.byteLength(mysqlLiteral(value)),
      sql.length,
    );
    if (size < this.#packetMax) return;
    const limit = `raise the server's max_allowed_packet, which is ${this.#packetMax}`;
    throw new Error(`the record ${change.record.id} needs a statement of ${size} bytes; ${limit}`);
  }

  isTransient(error: unknown): boolean {
    return isTransient(error) || this.database.isTransient(error);
  }

  /**
   * Within a transaction, writes the good rows and rejects the others, by bisecting each group that fails.
   */
  async writeOrReject(rows: readonly Row[], reject: RejectRow, batch = rows): Promise<void> {
    const { database } = this;
    await database.query("SAVEPOINT ottla_rows");
    try {
      await this.write(rows, batch);
    } catch (error) {
      if (this.isTransient(error) || (rows.length === 1 && !(error instanceof DataError))) throw error;
      // Some errors, such as SQLite's full disk, end the whole transaction.
      await database.query("ROLLBACK TO SAVEPOINT ottla_rows").catch((lost: unknown) => {
        throw this.isTransient(lost) ? lost : new Error(fullMessage(error), { cause: error });
      });
      await database.query("RELEASE SAVEPOINT ottla_rows");
      if (rows.length === 1) return await reject(rows[0]!, (error as DataError).message);
      const half = Math.ceil(rows.length / 2);
      await this.writeOrReject(rows.slice(0, half), reject, batch);
      return await this.writeOrReject(rows.slice(half), reject, batch);
    }
    await database.query("RELEASE SAVEPOINT ottla_rows");
  }

  /** For MySQL's tables without transactions, in which a failed statement keeps its earlier rows. */
  async writeEachOrReject(rows: readonly Row[], reject: RejectRow): Promise<void> {
    for (const row of rows) {
      try {
        await this.write([row], rows);
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
        await reject(row, error.message);
      }
    }
  }
}
