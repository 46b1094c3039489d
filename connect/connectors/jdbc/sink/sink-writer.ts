// adapter: a running JDBC sink task. Each batch is one transaction.
//
// A record becomes a change (row-change.ts), whose fields are encoded for the table's columns
// (row-encoder.ts) and written with few statements (statements.ts). If that fails, a second transaction looks
// for the rows at fault (row-writer.ts, row-faults.ts).
import type { SinkContext, SinkWriter } from "../../../connector.ts";
import { quoted } from "../../../data/quoted.ts";
import { DataError, RetriableError } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database } from "../database.ts";
import { databaseError } from "../open-database.ts";
import { parseTable } from "../sql.ts";
import { OffsetsTable } from "./offsets-table.ts";
import { changeOf, type RowChange } from "./row-change.ts";
import type { Row, RowEncoder } from "./row-encoder.ts";
import { RowWriter } from "./row-writer.ts";
import type { SinkSettings } from "./sink-options.ts";
import { missingFields, setUpTable } from "./table-setup.ts";

/** How long a table's description is trusted, as long as all records fit it. */
const descriptionMs = 1_000;

export class JdbcSinkWriter implements SinkWriter {
  readonly #context: SinkContext;
  readonly #settings: SinkSettings;
  readonly #connect: () => Promise<Database>;
  readonly #offsets: OffsetsTable | null;
  readonly #tables = new Map<string, { readonly encoder: RowEncoder; readonly expiresMs: number }>();
  /** A record that became a dead letter must not be written when its batch is retried. */
  readonly #rejected = new WeakSet<SinkRecord>();
  #writer: RowWriter | null = null;
  readonly startOf?: (topic: string, partition: number) => Promise<number | null>;

  constructor(context: SinkContext, settings: SinkSettings, connect: () => Promise<Database>) {
    this.#context = context;
    this.#settings = settings;
    this.#connect = connect;
    const offsets = settings.isExactlyOnce ? new OffsetsTable(context.connector) : null;
    this.#offsets = offsets;
    if (offsets === null) return;
    this.startOf = (topic, partition) =>
      this.#connected(({ database }) => offsets.startOf(database, topic, partition));
  }

  async open(): Promise<this> {
    try {
      await this.#connected(async ({ database }) => await this.#offsets?.prepare(database));
      return this;
    } catch (error) {
      await this[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Reconnects if the last call ended with a transient error. */
  async #connected<T>(work: (writer: RowWriter) => Promise<T>): Promise<T> {
    const isNew = this.#writer === null;
    const writer = this.#writer ?? new RowWriter(await this.#connect(), this.#settings, this.#context.warn);
    this.#writer = writer;
    try {
      if (isNew) await writer.setUpSession();
      return await work(writer);
    } catch (cause) {
      this.#tables.clear();
      const error = databaseError(writer.database, cause);
      if (isNew || error instanceof RetriableError) await this[Symbol.asyncDispose]();
      throw error;
    }
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    await this.#connected(async (writer) => {
      const changes = await this.#changesOf(records);
      const encoded = new Map<RowChange, Row>();
      for (const own of Map.groupBy(changes, ({ table }) => table).values()) {
        for (const row of await this.#rowsOf(writer.database, own)) encoded.set(row.change, row);
      }
      await this.#commit(
        writer,
        records,
        changes.flatMap((change) => encoded.get(change) ?? []),
      );
      this.#offsets?.noteWritten(records);
    });
  }

  async #reject(record: SinkRecord, reason: string): Promise<void> {
    await this.#context.reject(record, reason);
    this.#rejected.add(record);
  }

  async #changesOf(records: readonly SinkRecord[]): Promise<RowChange[]> {
    const changes: RowChange[] = [];
    for (const record of records) {
      if (this.#rejected.has(record)) continue;
      try {
        const change = changeOf(record, this.#settings);
        if (change.operation !== "skip") changes.push(change);
        else if (change.warning !== undefined) this.#context.warn(change.warning);
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
        await this.#reject(record, error.message);
      }
    }
    return changes;
  }

  /** Encodes the changes of one table. Nothing is rejected because of an outdated description. */
  async #rowsOf(database: Database, changes: readonly RowChange[]): Promise<Row[]> {
    const { table } = changes[0]!;
    const known = this.#tables.get(table);
    if (known !== undefined && performance.now() < known.expiresMs) {
      try {
        const { encoder } = known;
        if (missingFields(encoder, changes).length === 0)
          return changes.map((change) => encoder.encode(change));
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
      }
    }
    const name = parseTable(table);
    if (name.catalog !== null) {
      this.#context.warn(
        `Records for ${quoted(table)} go to ${quoted(`${name.schema}.${name.table}`)} in the database of ` +
          "connection.url. If they were captured from that table, set table.name.format to avoid a loop.",
      );
    }
    const encoder = await setUpTable(database, this.#settings, changes);
    if (encoder === null) return [];
    this.#tables.set(table, { encoder, expiresMs: performance.now() + descriptionMs });
    const rows: Row[] = [];
    for (const change of changes) {
      try {
        rows.push(encoder.encode(change));
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
        await this.#reject(change.record, error.message);
      }
    }
    return rows;
  }

  async #commit(writer: RowWriter, records: readonly SinkRecord[], rows: readonly Row[]): Promise<void> {
    const { database } = writer;
    const reject = (row: Row, reason: string): Promise<void> => this.#reject(row.change.record, reason);
    let hasReachedCommit = false;
    const transaction = (write: (due: readonly Row[]) => Promise<void>): Promise<void> =>
      database.transaction(async () => {
        hasReachedCommit = false;
        const isNew = (await this.#offsets?.claim(database, records)) ?? (() => true);
        const due = rows.filter(({ change }) => isNew(change.record) && !this.#rejected.has(change.record));
        if (due.length > 0) await write(due);
        hasReachedCommit = true;
      });
    if (rows.some(({ table }) => !table.isTransactional)) {
      return await transaction((due) => writer.writeEachOrReject(due, reject));
    }
    try {
      return await transaction((due) => writer.write(due));
    } catch (error) {
      if (writer.isTransient(error)) throw error;
    }
    const isDeferredFailure = (): boolean => hasReachedCommit && database.dialect === "postgresql";
    if (!isDeferredFailure()) {
      try {
        return await transaction((due) => writer.writeOrReject(due, reject));
      } catch (error) {
        if (writer.isTransient(error) || !isDeferredFailure()) throw error;
      }
    }
    // A deferred constraint has failed the commit without naming a row.
    await transaction(async (due) => {
      await database.query("SET CONSTRAINTS ALL IMMEDIATE");
      await writer.writeOrReject(due, reject);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const writer = this.#writer;
    this.#writer = null;
    await writer?.database[Symbol.asyncDispose]();
  }
}
