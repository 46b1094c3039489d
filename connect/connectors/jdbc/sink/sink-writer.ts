// A running JDBC sink task. Each batch is one transaction.
//
// A record becomes a change (row-change.ts), whose fields are encoded for the table's columns
// (row-encoder.ts) and written with few statements (statements.ts). If that fails, a second transaction looks
// for the rows at fault (row-writer.ts, row-faults.ts). Those that only conflict with other rows are held
// back and tried again (held-rows.ts). A table that cannot be written holds back its partitions
// (held-partitions.ts).
import type { SinkContext, SinkWriter } from "../../../connector.ts";
import { DataError, fullMessage, RetriableError } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database } from "../database.ts";
import { databaseError } from "../open-database.ts";
import { ChangedTypes } from "./changed-types.ts";
import { HeldPartitions } from "./held-partitions.ts";
import {
  type Blocked,
  bareName,
  Cascade,
  Conflict,
  HeldRows,
  keyQueue,
  partitionQueue,
  tableQueue,
} from "./held-rows.ts";
import { OffsetsTable } from "./offsets-table.ts";
import { changeOf, isFormerKey, type RowChange } from "./row-change.ts";
import { Misfit, type Row, type RowEncoder } from "./row-encoder.ts";
import { sqliteForeignKey } from "./row-faults.ts";
import { RowWriter, type Sorting, withoutKey } from "./row-writer.ts";
import type { SinkSettings } from "./sink-options.ts";
import { checkNotFed, checkNotSource } from "./source-table.ts";
import { TableProblem } from "./table-problem.ts";
import { missingFields, setUpTable } from "./table-setup.ts";
import { widenColumn } from "./widen-column.ts";

/** How long a table's description is trusted, as long as all records fit it. */
const descriptionMs = 1_000;
const retryMs = 500;

const partitionOf = ({ change }: Row): string => partitionQueue(change.record.origin);

export class JdbcSinkWriter implements SinkWriter {
  readonly #context: SinkContext;
  readonly #settings: SinkSettings;
  readonly #connect: () => Promise<Database>;
  readonly #offsets: OffsetsTable | null;
  readonly #types: ChangedTypes;
  readonly #tables = new Map<string, { readonly encoder: RowEncoder; readonly expiresMs: number }>();
  /** A record that became a dead letter must not be written when its batch is retried. */
  readonly #rejected = new WeakSet<SinkRecord>();
  readonly #held = new HeldRows();
  readonly #partitions = new HeldPartitions();
  /** For each assigned topic, the tables that this task has written its records to since it started. */
  readonly #targets = new Map<string, Set<string>>();
  /** Deletes whose wait for their children has expired, and tables that no topic seems to write to. */
  readonly #cascading = new WeakSet<SinkRecord>();
  readonly #unfed = new Set<string>();
  /**
   * Whether no record may be stored ahead of a held one of its partition. A restart would write it again,
   * which is harmless only for upserts, updates and deletes.
   */
  readonly #keepsOrder: boolean;
  readonly #queueOf: (row: Row) => string;
  /** How many times constraint.wait.records a partition may hold. Above 1 only during a long purge. */
  #stretch = 1;
  #retryAtMs = 0;
  #writer: RowWriter | null = null;

  constructor(context: SinkContext, settings: SinkSettings, connect: () => Promise<Database>) {
    this.#context = context;
    this.#settings = settings;
    this.#connect = connect;
    this.#types = new ChangedTypes(context, settings);
    this.#keepsOrder =
      settings["exactly.once"] || settings.mode === "insert" || !!settings["truncate.enabled"];
    this.#queueOf = this.#keepsOrder ? partitionOf : keyQueue;
    this.#offsets = settings["exactly.once"] ? new OffsetsTable(context.connector) : null;
  }

  async startOf(topic: string, partition: number): Promise<number | null> {
    if (!this.#targets.has(topic)) this.#targets.set(topic, new Set());
    const offsets = this.#offsets;
    return offsets && (await this.#connected(({ database }) => offsets.startOf(database, topic, partition)));
  }

  async open(): Promise<this> {
    await this.#connected(async ({ database }) => await this.#offsets?.prepare(database));
    return this;
  }

  /**
   * Closes the connection after an error that a new one may not have, as when a failover has made the server
   * read-only. The next call reconnects.
   */
  async #connected<T>(work: (writer: RowWriter) => Promise<T>): Promise<T> {
    const isNew = this.#writer === null;
    const writer =
      this.#writer ??
      new RowWriter(await this.#connect(), this.#settings, this.#context, this.#awaitsChildren);
    this.#writer = writer;
    try {
      if (isNew) await writer.setUpSession();
      return await work(writer);
    } catch (cause) {
      this.#tables.clear();
      const error = databaseError(writer.database, cause);
      if (isNew || error instanceof RetriableError || error instanceof TableProblem)
        await this[Symbol.asyncDispose]();
      throw error;
    }
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    await this.#partitions.write(records, (due) => this.#apply(due, null));
  }

  async tick(): Promise<void> {
    if (this.#held.reason !== null && performance.now() >= this.#retryAtMs) await this.#retryRows();
    await this.#partitions.tick((due) => this.#apply(due, null), this.#context);
    const paused = this.#partitions.isEmpty ? null : "holding back the partitions of a flagged table";
    this.#context.stalled(this.#held.reason ?? paused);
  }

  async #retryRows(): Promise<void> {
    const { ageMs, pausedTopics } = await this.#context.caughtUp();
    const startMs = performance.now();
    const { records } = this.#held;
    const expired = this.#held.expired(ageMs, this.#settings["constraint.wait.ms"], startMs);
    const mayBeUnread = ({ awaits }: Conflict): boolean =>
      pausedTopics.some((topic) => {
        const tables = this.#targets.get(topic);
        return tables?.size !== 1 || awaits.length === 0 || awaits.some((table) => tables.has(table));
      });
    let needsMore = false;
    const isExpired: Sorting["isExpired"] = ({ change: { record, operation } }, conflict) => {
      if (!expired.has(record)) return false;
      if (!(conflict instanceof Cascade) || operation !== "delete") return !mayBeUnread(conflict);
      // The unread records may delete the children, or bring the parent back.
      const mayComeBack =
        pausedTopics.includes(record.origin.topic) && this.#mayFeed(conflict.awaits[0]!, record);
      const waits = mayComeBack || mayBeUnread(conflict);
      needsMore ||= waits;
      return !waits;
    };
    this.#hold(await this.#partitions.write(records, (due) => this.#apply(due, isExpired)), new Map());
    // While a table is flagged, the rows may be waiting for it, and reading more of them would not help.
    const full =
      this.#partitions.isEmpty && records.find(({ origin }) => this.isFull(origin.topic, origin.partition));
    if (expired.size > 0 && pausedTopics.length > 0) {
      if (this.#held.records.length < records.length) this.#held.waitAgain(performance.now());
      else if (needsMore) {
        if (full) this.#stretch *= 2;
        this.#held.waitAgain(performance.now());
      } else if (full && expired.size === records.length) {
        const option = "constraint.wait.records";
        const message = `they wait for rows that may be unread, because a partition has reached ${option}`;
        const set = [option, String(10 * this.#settings[option])] as const;
        this.#flagBlocked(full, new TableProblem("unwritable", message, { set }));
      }
    }
    // Retries take at most a fifth of the time. The rest is for new records, which may resolve the conflicts.
    this.#retryAtMs = performance.now() + Math.max(retryMs, 4 * (performance.now() - startMs));
  }

  safe(topic: string, partition: number): number {
    return this.#held.of(topic, partition)[0]?.origin.offset ?? this.#partitions.start({ topic, partition });
  }

  isFull(topic: string, partition: number): boolean {
    return (
      Number.isFinite(this.#partitions.start({ topic, partition })) ||
      this.#held.of(topic, partition).length >= this.#stretch * this.#settings["constraint.wait.records"]
    );
  }

  release(topic: string, partition: number): void {
    this.#partitions.release({ topic, partition });
    this.#hold(this.#held.of(topic, partition), new Map());
  }

  #flagBlocked({ origin }: SinkRecord, problem: TableProblem): void {
    this.#context.flags.raise(problem.flag(origin.topic, "blocked-rows"));
  }

  #hold(records: readonly SinkRecord[], blocked: Blocked): void {
    this.#held.update(records, blocked, this.#queueOf, performance.now());
    if (this.#held.reason === null) this.#stretch = 1;
  }

  /**
   * Whether an assigned topic may write to `table`. A topic that has had no records yet is judged by its
   * name, unless `sample` shows that records are rerouted.
   */
  #mayFeed(table: string, sample: SinkRecord): boolean {
    return this.#targets.entries().some(([topic, tables]) => {
      if (tables.size > 0) return tables.has(table);
      const name = `.${this.#settings.tableOf(topic).replace(/["`]/g, "").toLowerCase()}`;
      return name.endsWith(`.${table}`) || name.includes("${source.") || sample.topic !== sample.origin.topic;
    });
  }

  readonly #awaitsChildren = (record: SinkRecord, child: string): boolean =>
    !this.#cascading.has(record) && (!this.#unfed.has(child) || this.#mayFeed(child, record));

  /** Why a row must keep waiting after its time is up, if giving up would lose rows. */
  readonly #problemOf = (row: Row, conflict: Conflict): TableProblem | null => {
    if (!(conflict instanceof Cascade)) return conflict.cause instanceof TableProblem ? conflict.cause : null;
    const { record, operation } = row.change;
    const child = conflict.awaits[0]!;
    // If the parent comes back, the children of a table that is fed may be newer than its deletion.
    const mayComeBack = operation === "truncate" || this.#held.restores(row);
    if (!this.#held.writesTo(child) && !(mayComeBack && this.#mayFeed(child, record))) return null;
    return new TableProblem(
      "unwritable",
      `${conflict.message} that the source may still have. ${withoutKey}`,
    );
  };

  /** A child table that gets no records is not written from Kafka, or its source logs no cascaded deletes. */
  readonly #onCascade = ({ change: { record } }: Row, { message, awaits }: Cascade): void => {
    this.#context.warn(`No records came for these rows within constraint.wait.ms, so ${message}.`);
    this.#cascading.add(record);
    this.#unfed.add(awaits[0]!);
  };

  /** Writes new records, or with `expired` the held ones. */
  async #apply(records: readonly SinkRecord[], expired: Sorting["isExpired"] | null): Promise<void> {
    await this.#connected(async (writer) => {
      const changes = await this.#changesOf(records);
      const encoded = new Map<RowChange, Row>();
      for (const own of Map.groupBy(changes, ({ table }) => table).values()) {
        const rows = await this.#rowsOf(writer.database, own);
        if (!this.#settings["allow.source.table"]) {
          await checkNotFed(writer.database, rows, await this.#context.feeds(), this.#settings.server);
          await checkNotSource(writer.database, rows, this.#context.originalValue);
        }
        for (const row of rows) {
          const { topic } = row.change.record.origin;
          this.#targets.set(topic, (this.#targets.get(topic) ?? new Set()).add(bareName(row.table.name)));
          encoded.set(row.change, row);
        }
      }
      const rows = changes.flatMap((change) => encoded.get(change) ?? []);
      const blocked = new Map(expired === null ? this.#held.behind(rows, this.#queueOf) : []);
      // Other rows may be waiting for one that is flagged, so they do not give up either.
      const isStuck = expired !== null && this.#held.some(this.#problemOf);
      const isExpired = (row: Row, conflict: Conflict): boolean => {
        if (this.#settings["constraint.wait.ms"] > 0 && !expired?.(row, conflict)) return false;
        const problem = this.#problemOf(row, conflict);
        if (problem !== null) this.#flagBlocked(row.change.record, problem);
        return problem === null && !isStuck;
      };
      let due = records;
      if (expired === null && this.#keepsOrder) {
        due = records.filter(({ origin }) => this.#held.of(origin.topic, origin.partition).length === 0);
      }
      // Later records can end a conflict, so all are tried before a partition is cut at its first held one.
      for (let isFirst = true; ; isFirst = false) {
        const free = rows.filter((row) => !blocked.has(row));
        const found = await this.#commit(writer, due, free, isFirst ? isExpired : () => false);
        for (const [row, conflict] of found) blocked.set(row, conflict);
        if (found.size === 0 || !this.#rollsBack(free)) break;
        const cuts = new Map([...found.keys()].toReversed().map((row) => [partitionOf(row), row]));
        const isBefore = ({ origin }: SinkRecord): boolean =>
          origin.offset < (cuts.get(partitionQueue(origin))?.change.record.origin.offset ?? Infinity);
        due = due.filter(isBefore);
        for (const row of free) {
          if (!isBefore(row.change.record)) blocked.set(row, found.get(cuts.get(partitionOf(row))!)!);
        }
      }
      this.#offsets?.noteWritten(due);
      this.#hold(records, blocked);
      for (const id of this.#context.flags.ids) {
        const isOwn = ({ origin }: SinkRecord): boolean => id === `blocked-rows:${origin.topic}`;
        if (id.startsWith("blocked-rows:") && records.some(isOwn) && !this.#held.records.some(isOwn))
          this.#context.flags.clear(id);
      }
    });
  }

  /** Whether a transaction that leaves some of these rows blocked is rolled back. */
  #rollsBack(rows: readonly Row[]): boolean {
    return this.#keepsOrder && rows.every(({ table }) => table.isTransactional);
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
        else if (change.flag !== undefined) this.#context.flags.raise(change.flag);
        else if (change.warning !== undefined) this.#context.warn(change.warning);
      } catch (error) {
        if (error instanceof TableProblem && error.details.lacksKey) await this.#skipKeyless(record, error);
        else if (error instanceof DataError) await this.#reject(record, error.message);
        else throw error;
      }
    }
    return changes;
  }

  /** Throws TableProblem unless the options let a change event without its key go. */
  async #skipKeyless(record: SinkRecord, { kind, message }: TableProblem): Promise<void> {
    const option = "skip.keyless.topics";
    const { topic } = record.origin;
    if (this.#settings[option].includes(topic))
      return this.#context.warn(`Records of ${topic} are skipped: ${message}.`);
    if (this.#context.skipsBadRecords) return await this.#reject(record, message);
    const advice = `Give the source table that key, and skip the earlier records with ${option}`;
    const set = [option, [...this.#settings[option], topic].join()] as const;
    throw new TableProblem(kind, `${message}. ${advice}`, { record, set, accepts: true });
  }

  /** Encodes the changes of one table. Nothing is rejected because of an outdated description. */
  async #rowsOf(database: Database, changes: readonly RowChange[]): Promise<Row[]> {
    const { table, record } = changes[0]!;
    const { flags } = this.#context;
    const known = this.#tables.get(table);
    if (known !== undefined && performance.now() < known.expiresMs) {
      try {
        const { encoder } = known;
        const isComplete = missingFields(encoder, changes).length === 0;
        if (isComplete && !(await this.#types.follow(database, encoder, changes)))
          return encoder.applicable(changes).map((change) => encoder.encode(change, flags));
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
      }
    }
    const encoder = await setUpTable(database, this.#settings, changes, flags).catch((error: unknown) => {
      if (databaseError(database, error) instanceof RetriableError) throw error;
      const { kind = "unwritable", details = {} } = error instanceof TableProblem ? error : {};
      throw new TableProblem(kind, fullMessage(error), { record, ...details });
    });
    if (encoder === null) return [];
    this.#tables.delete(table);
    if (await this.#types.follow(database, encoder, changes)) return await this.#rowsOf(database, changes);
    this.#tables.set(table, { encoder, expiresMs: performance.now() + descriptionMs });
    const rows: Row[] = [];
    for (const change of encoder.applicable(changes)) {
      try {
        if (!this.#rejected.has(change.record)) rows.push(encoder.encode(change, flags));
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
        // No row can have a key that its column cannot hold.
        if (error instanceof Misfit && isFormerKey(change)) continue;
        if (
          error instanceof Misfit &&
          // With dead letters, a narrow column may be a deliberate filter.
          !this.#context.skipsBadRecords &&
          (await widenColumn(database, error, change.record, this.#settings.evolves, this.#context.warn))
        ) {
          this.#tables.delete(table);
          return await this.#rowsOf(database, changes);
        }
        await this.#reject(change.record, error.message);
      }
    }
    return rows;
  }

  /** Returns the rows that have to wait. */
  async #commit(
    writer: RowWriter,
    records: readonly SinkRecord[],
    rows: readonly Row[],
    isExpired: Sorting["isExpired"],
  ): Promise<Blocked> {
    const { database } = writer;
    const rollsBack = this.#rollsBack(rows);
    const truncated = new Set(rows.filter(({ change }) => change.operation === "truncate").map(tableQueue));
    const queueInBatch = (row: Row): string =>
      truncated.has(tableQueue(row)) ? tableQueue(row) : keyQueue(row);
    const sorting: Sorting = {
      queueOf: rollsBack ? queueInBatch : this.#queueOf,
      isExpired,
      onCascade: this.#onCascade,
      reject: (row, reason) => this.#reject(row.change.record, reason),
    };
    const undo = new Error("rows are blocked");
    let hasReachedCommit = false;
    const transaction = async (how: "plain" | "sorted" | "immediate"): Promise<Blocked> => {
      let blocked: Blocked = new Map();
      const work = async (): Promise<void> => {
        hasReachedCommit = false;
        const isNew = (await this.#offsets?.claim(database, records)) ?? (() => true);
        const due = rows.filter(({ change }) => isNew(change.record) && !this.#rejected.has(change.record));
        if (how === "immediate") await database.query("SET CONSTRAINTS ALL IMMEDIATE");
        if (how === "plain") await writer.write(due);
        else if (due.length > 0) blocked = await writer.sortOut(due, sorting);
        if (rollsBack && blocked.size > 0) throw undo;
        if (this.#offsets !== null) await this.#context.flags.stored();
        hasReachedCommit = true;
      };
      await database.transaction(work).catch((error: unknown) => {
        if (error !== undo) throw error;
      });
      return blocked;
    };
    try {
      if (rows.every(({ table }) => table.isTransactional)) return await transaction("plain");
    } catch (error) {
      if (writer.isTransient(error)) throw error;
    }
    try {
      return await transaction("sorted");
    } catch (error) {
      // A table without transactions has kept its rows, so each retry would repeat them.
      const isPartial = error instanceof TableProblem && rows.some(({ table }) => !table.isTransactional);
      if (isPartial) throw new Error(error.message);
      if (writer.isTransient(error) || !hasReachedCommit) throw error;
      // A deferred constraint has failed the commit without naming a row. Only PostgreSQL can check earlier.
      if (database.dialect === "postgresql") return await transaction("immediate");
      const conflict = new Conflict(error as Error, []);
      if (conflict.message !== sqliteForeignKey || rows.some((row) => isExpired(row, conflict))) throw error;
      return new Map(rows.map((row) => [row, conflict]));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const writer = this.#writer;
    this.#writer = null;
    await writer?.database[Symbol.asyncDispose]();
  }
}
