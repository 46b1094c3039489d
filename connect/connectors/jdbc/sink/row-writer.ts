// Writes encoded rows through one connection, and finds the ones that the database refuses.
import { quoted } from "../../../../base/quoted.ts";
import type { SinkContext } from "../../../connector.ts";
import { DataError, fullMessage, isTransient } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database } from "../database.ts";
import { mysqlLiteral, quoteName, quoteTable, tableText } from "../sql.ts";
import { type ForeignKey, foreignKeysOf, hasChildren, withChildren } from "./foreign-keys.ts";
import { type Blocked, bareName, Cascade, Conflict, supersede } from "./held-rows.ts";
import { copySettings, isCaptured } from "./row-change.ts";
import { columnText, type Row, unavailableText } from "./row-encoder.ts";
import { type RowFault, rowFaultOf } from "./row-faults.ts";
import type { SinkSettings } from "./sink-options.ts";
import {
  deleteStatement,
  groupRows,
  hasUniqueIndex,
  insertStatement,
  type Statement,
  updateStatement,
  upsertStatement,
  upsertsNatively,
} from "./statements.ts";
import { TableProblem } from "./table-problem.ts";
import type { TargetColumn, TargetTable } from "./target-table.ts";
import { alterStatements } from "./widen-column.ts";

const statementBytesMax = 16 * 2 ** 20;

/** Without strict mode MySQL adjusts values to fit, and replaces an id of 0. A lock wait becomes visible. */
const mysqlSession = `SET SESSION lock_wait_timeout = 50, SESSION sql_mode =
  'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION,ERROR_FOR_DIVISION_BY_ZERO'`;

/** The second timeout releases the locks of a task that is frozen or cut off. */
const postgresSession = `SELECT set_config(name, '50s', false) FROM pg_settings
  WHERE name IN ('lock_timeout', 'idle_in_transaction_session_timeout') AND setting = '0'`;

export const withoutKey = "Drop the foreign key, and add it again once the sink has caught up";

/** How to treat the rows that the database refuses. */
export interface Sorting {
  readonly queueOf: (row: Row) => string;
  /** Whether a row has waited long enough for its conflict to end. */
  readonly isExpired: (row: Row, conflict: Conflict) => boolean;
  /** Called before an expired delete cascades. */
  readonly onCascade: (row: Row, cascade: Cascade) => void;
  readonly reject: (row: Row, reason: string) => Promise<void>;
}

/** Blocked rows, and one row with the effect of them all, if there is one. */
interface RowQueue {
  readonly rows: Row[];
  readonly merged: Row | null;
  readonly conflict: Conflict;
}

function cascadeOf(table: TargetTable, { child }: ForeignKey): Cascade {
  const message = `deleting from ${tableText(table.name)} cascades to rows of ${tableText(child)}`;
  return new Cascade(new Error(message), [bareName(child)]);
}

/** The server's message may quote the value. */
const reasonOf = (cause: unknown): string =>
  JSON.stringify(fullMessage(cause).slice(0, 400)).slice(1, -1).replaceAll('\\"', '"');

export class RowWriter {
  readonly database: Database;
  readonly #settings: SinkSettings;
  readonly #context: SinkContext;
  readonly #awaitsChildren: (record: SinkRecord, child: string) => boolean;
  readonly #foreignKeys = new WeakMap<TargetTable, readonly ForeignKey[]>();
  #packetMax = Number.POSITIVE_INFINITY;
  /** As GRANT spells it. */
  #user = "";

  constructor(
    database: Database,
    settings: SinkSettings,
    context: SinkContext,
    awaitsChildren: (record: SinkRecord, child: string) => boolean,
  ) {
    this.#awaitsChildren = awaitsChildren;
    this.database = database;
    this.#settings = settings;
    this.#context = context;
  }

  async setUpSession(): Promise<void> {
    const { database } = this;
    if (database.dialect === "sqlite") return;
    const isMysql = database.dialect === "mysql";
    await database.query(isMysql ? mysqlSession : postgresSession);
    const [row] = await database.query(
      `SELECT current_user AS who${isMysql ? ", @@max_allowed_packet AS size" : ""}`,
    );
    const parts = isMysql ? String(row!.who).split(/@(?!.*@)/) : [String(row!.who)];
    this.#user = parts.map((part) => quoteName(database.dialect, part)).join("@");
    this.#packetMax = Number(row!.size ?? Number.POSITIVE_INFINITY);
  }

  /** Throws DataError or Conflict only for a statement with a single row. */
  async write(rows: readonly Row[]): Promise<void> {
    const { dialect } = this.database;
    for (const group of this.#groups(rows)) {
      const first = group[0]!;
      const { operation } = first.change;
      if (operation === "insert") await this.#insert(group);
      else if (operation === "delete" || operation === "truncate") await this.#delete(group);
      else if (operation === "upsert" && upsertsNatively(first, dialect)) {
        await this.#run(group, upsertStatement(group, dialect));
      } else for (const row of group) await this.#update(row);
    }
  }

  #groups(rows: readonly Row[]): Row[][] {
    const bytesMax = Math.min(statementBytesMax, this.#packetMax / 2);
    return groupRows(rows, this.database.dialect, this.#settings["batch.size"], bytesMax);
  }

  async #foreignKeysOf(table: TargetTable): Promise<readonly ForeignKey[]> {
    const keys = this.#foreignKeys.get(table) ?? (await foreignKeysOf(this.database, table.name));
    this.#foreignKeys.set(table, keys);
    return keys;
  }

  async #delete(rows: readonly Row[]): Promise<void> {
    const { table, change } = rows[0]!;
    const statement = deleteStatement(rows, this.database.dialect);
    for (const key of this.#settings["constraint.wait.ms"] === 0 ? [] : await this.#foreignKeysOf(table)) {
      const child = bareName(key.child);
      if (!key.cascades || (change.operation === "truncate" && child === bareName(table.name))) continue;
      if (!rows.some((row) => this.#awaitsChildren(row.change.record, child))) continue;
      const refuse = (cause: unknown): never => this.#refuse(rows[0]!, cause);
      if (await hasChildren(this.database, key, statement).catch(refuse)) throw cascadeOf(table, key);
    }
    await this.#run(rows, statement);
  }

  async #update(row: Row): Promise<void> {
    const { dialect } = this.database;
    const table = tableText(row.table.name);
    const key = row.keys.map(({ name }) => quoted(name)).join(", ");
    const isUpsert = row.change.operation === "upsert";
    if (isUpsert && !hasUniqueIndex(row)) {
      this.#context.warn(
        `${table} has no unique index on ${key}, so upserts are slow and can race with other writers.`,
      );
    }
    if ((await this.#run([row], updateStatement(row, dialect))) > 0) return;
    if (isUpsert) return await this.#insert([row]);
    const onMissingRow = this.#settings["update.missing.row"];
    if (onMissingRow === "warn") {
      this.#context.warn(
        `Records that match no row of ${table} are skipped. insert.mode=upsert would add them.`,
      );
    }
    if (onMissingRow !== "reject") return;
    const advice = "use insert.mode=upsert to add it, or update.missing.row=ignore to skip it";
    const message = `${table} has no row with the ${key} of the record ${row.change.record.id}; ${advice}`;
    throw this.#ifNotDeleted(row, new DataError(message));
  }

  /** A replayed update finds no row if the delete that follows it was written too. */
  #ifNotDeleted({ table }: Row, error: Error): Error {
    const mayBeDeleted = this.#settings["delete.enabled"] || this.#settings["truncate.enabled"];
    return mayBeDeleted ? new Conflict(error, [bareName(table.name)]) : error;
  }

  async #insert(rows: readonly Row[]): Promise<void> {
    for (const row of rows) for (const column of row.unavailable ?? []) this.#omit(row, column);
    await this.#run(rows, insertStatement(rows, this.database.dialect));
  }

  /** Throws unless a new row may lack the value for which its record has only a placeholder. */
  #omit(row: Row, column: TargetColumn): void {
    const { record, operation } = row.change;
    const option = "unavailable.value.on.insert";
    const mode = this.#settings[option];
    const mayOmit = column.isNullable || column.hasDefault;
    const loss = { set: [option, "omit"], accepts: true } as const;
    if (!mayOmit || mode === "fail" || (mode === "auto" && operation === "upsert")) {
      const remedies = [
        ...(operation === "upsert" ? ["copy the row from the source"] : []),
        `${mayOmit ? "" : "make the column nullable and "}set ${option}=omit`,
      ];
      const text = unavailableText(row.change, column, row.table);
      const message = `${text}. To continue, ${remedies.join(", or ")}`;
      const problem = new TableProblem("unwritable", message, { record, ...(mayOmit && loss) });
      throw this.#ifNotDeleted(row, mode === "fail" ? new Error(message) : problem);
    }
    const problem =
      `New rows lack a value in ${columnText(column, row.table)}, because their records have only a ` +
      "placeholder. REPLICA IDENTITY FULL on the source table prevents this.";
    if (mode === "omit") this.#context.warn(problem);
    else this.#context.flags.raise({ id: `omitted-value:${tableText(row.table.name)}`, problem, ...loss });
  }

  /** Throws for an error that would fail good rows too. */
  #refuse({ table, change: { record } }: Row, cause: unknown): never {
    if (this.isTransient(cause)) throw cause;
    const { code, errno, where } = cause as { code?: string; errno?: number; where?: string };
    const remedy = code === "428C9" ? "; run ALTER TABLE ... ALTER COLUMN ... SET GENERATED BY DEFAULT" : "";
    const message = `cannot write to the table ${tableText(table.name)}: ${reasonOf(cause)}${remedy}`;
    const isDenied = (code === "42501" && where === undefined) || errno === 1142 || errno === 1143;
    if (!isDenied) throw new TableProblem("unwritable", message, { record });
    const { mode, "delete.enabled": deletes, "truncate.enabled": truncates } = this.#settings;
    const writes = { insert: "INSERT", upsert: "INSERT, UPDATE", update: "UPDATE" }[mode];
    const privileges = `SELECT, ${writes}${deletes || truncates ? ", DELETE" : ""}`;
    const repair = `GRANT ${privileges} ON ${quoteTable(this.database.dialect, table.name)} TO ${this.#user}`;
    throw new TableProblem("privilege", message, { record, repair });
  }

  /** A captured row is not bad, because its source has accepted it. The table lags behind a migration. */
  async #blame(row: Row, { key }: RowFault, message: string): Promise<Error> {
    const {
      table,
      cells,
      keys,
      change: { record, operation },
    } = row;
    if (operation === "truncate")
      return new TableProblem("unwritable", `${message}. ${withoutKey}`, { record });
    if (!isCaptured(record) || operation === "delete" || this.#context.skipsBadRecords)
      return new DataError(message);
    const copy = key === "unique" ? copySettings(record, this.#settings) : [];
    if (copy.length > 0) {
      const repair = this.#context.flags.command("set", ...copy);
      return new TableProblem("unwritable", `${message}. To apply updates, set ${copy.join(", ")}`, {
        record,
        repair,
      });
    }
    if (key === "unique" && keys.length > 0 && !hasUniqueIndex(row)) {
      const names = keys.map(({ name }) => quoted(name)).join(", ");
      return new TableProblem("unwritable", `${message}. Change its primary key to ${names}`, { record });
    }
    const column = table.columns.find(
      (it) => !it.isNullable && (cells.has(it) ? cells.get(it) === null : !it.hasDefault && !it.isGenerated),
    );
    if (key !== undefined || column === undefined || !message.includes(column.name))
      return new TableProblem("unwritable", `${message}. Change the table to match its source`, { record });
    const repair = (await alterStatements(this.database, table, column, null))?.join("; ");
    return new TableProblem("narrow-column", message, { record, column: column.name, repair });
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
      if (fault === null) this.#refuse(row, cause);
      const subject = fault.column === undefined ? `the table ${table}` : columnText(fault.column, row.table);
      const error = await this.#blame(row, fault, `${subject} refuses the record: ${reasonOf(cause)}`);
      if (fault.key === "foreign") throw new Conflict(error, this.#relatives(row));
      // Waiting helps only if a later update or delete can free the unique value.
      const mayFree = this.#settings.mode !== "insert" || this.#settings["delete.enabled"];
      throw fault.key === "unique" && mayFree ? new Conflict(error, [bareName(row.table.name)]) : error;
    }
  }

  /** The tables that can end a foreign key's conflict: a delete's children, or any other row's parents. */
  #relatives({ table, change }: Row): string[] {
    const isDelete = change.operation === "delete" || change.operation === "truncate";
    return (this.#foreignKeys.get(table) ?? []).flatMap((key) => {
      const child = bareName(key.child);
      const parent = bareName({ table: key.parent });
      return (isDelete ? parent : child) === bareName(table.name) ? [isDelete ? child : parent] : [];
    });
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
    const { record } = change;
    throw new TableProblem("unwritable", `the record ${record.id} needs ${size} bytes; ${limit}`, { record });
  }

  isTransient(error: unknown): boolean {
    return isTransient(error) || this.database.isTransient(error);
  }

  /** Within a transaction, writes the good rows, rejects the bad ones, and returns the blocked ones. */
  async sortOut(rows: readonly Row[], sorting: Sorting): Promise<Blocked> {
    // In PostgreSQL, no query can follow a failed statement.
    for (const { table } of rows) await this.#foreignKeysOf(table);
    const pass = async (due: readonly Row[], isExpired: Sorting["isExpired"]): Promise<Blocked> => {
      const queues = new Map<string, RowQueue>();
      const left = await this.#waitingDeletes(due, { ...sorting, isExpired });
      const others = due.filter((row) => !left.has(row));
      if (others.length > 0) await this.#bisect(others, queues, { ...sorting, isExpired });
      for (const queue of queues.values()) for (const row of queue.rows) left.set(row, queue.conflict);
      return new Map(due.flatMap((row) => (left.has(row) ? [[row, left.get(row)!]] : [])));
    };
    for (let due = rows; ; ) {
      const blocked = await pass(due, () => false);
      const left = [...blocked.keys()];
      // A row that was written may have resolved the conflict of an earlier one.
      if (left.length > 0 && left.length < due.length) due = left;
      else if (!left.some((row) => sorting.isExpired(row, blocked.get(row)!))) return blocked;
      else return await pass(left, sorting.isExpired);
    }
  }

  /**
   * Finds the queues that consist of deletes waiting for children, with one query per group. Bisection would
   * take several statements for each of their rows, on every retry.
   */
  async #waitingDeletes(rows: readonly Row[], sorting: Sorting): Promise<Map<Row, Conflict>> {
    const found = new Map<Row, Cascade>();
    if (this.#settings["constraint.wait.ms"] === 0) return found;
    const deletes = rows.filter(({ change }) => change.operation === "delete");
    for (const [table, own] of Map.groupBy(deletes, (row) => row.table)) {
      for (const key of await this.#foreignKeysOf(table)) {
        const child = bareName(key.child);
        // A chain of rows within one table would take a pass for each link.
        if (!key.cascades || child === bareName(table.name)) continue;
        const cascade = cascadeOf(table, key);
        const open = own.filter((row) => !found.has(row) && this.#awaitsChildren(row.change.record, child));
        for (const group of this.#groups(open)) {
          // If a bad key fails the query, bisection finds it.
          await this.#attempt(async () => {
            for (const row of await withChildren(this.database, key, group)) found.set(row, cascade);
          });
        }
      }
    }
    for (const queue of found.size === 0 ? [] : Map.groupBy(rows, sorting.queueOf).values()) {
      const isBlocked = queue.every((row) => found.has(row));
      const expired = isBlocked ? queue.filter((row) => sorting.isExpired(row, found.get(row)!)) : [];
      for (const row of expired) sorting.onCascade(row, found.get(row)!);
      if (!isBlocked || expired.length > 0) for (const row of queue) found.delete(row);
    }
    return found;
  }

  async #bisect(rows: readonly Row[], queues: Map<string, RowQueue>, sorting: Sorting): Promise<void> {
    const { queueOf, isExpired, reject } = sorting;
    if (rows.length > 1) {
      // In a table without transactions, a failed statement keeps its earlier rows.
      const isFree = rows.every((row) => row.table.isTransactional && !queues.has(queueOf(row)));
      if (isFree && (await this.#attempt(() => this.write(rows))) === null) return;
      const half = Math.ceil(rows.length / 2);
      await this.#bisect(rows.slice(0, half), queues, sorting);
      return await this.#bisect(rows.slice(half), queues, sorting);
    }
    const row = rows[0]!;
    const queue = queues.get(queueOf(row));
    const isWhole =
      row.change.operation === "truncate" && queue?.rows.every(({ table }) => table === row.table);
    const merged = queue === undefined || isWhole ? row : supersede(queue.merged, row, this.database.dialect);
    const error = merged === null ? queue!.conflict : await this.#attempt(() => this.write([merged]));
    if (error === null) return void queues.delete(queueOf(row));
    if (error instanceof Conflict && (queue !== undefined || !isExpired(row, error))) {
      queue?.rows.push(row);
      return void queues.set(queueOf(row), { rows: queue?.rows ?? [row], merged, conflict: error });
    }
    if (error instanceof Cascade) {
      sorting.onCascade(row, error);
      return await this.#bisect(rows, queues, sorting);
    }
    const outcome = error instanceof Conflict ? error.cause : error;
    if (!(outcome instanceof DataError)) throw outcome;
    await reject(row, outcome.message);
  }

  /** Does all of the work, or none and returns why. */
  async #attempt(work: () => Promise<void>): Promise<unknown> {
    const { database } = this;
    let failure: unknown = null;
    await database.query("SAVEPOINT ottla_rows");
    try {
      await work();
    } catch (error) {
      if (this.isTransient(error)) throw error;
      failure = error;
      // Some errors, such as SQLite's full disk, end the whole transaction.
      await database.query("ROLLBACK TO SAVEPOINT ottla_rows").catch((lost: unknown) => {
        throw this.isTransient(lost) ? lost : new Error(fullMessage(error), { cause: error });
      });
    }
    await database.query("RELEASE SAVEPOINT ottla_rows");
    return failure;
  }
}
