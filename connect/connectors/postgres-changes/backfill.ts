// Reads a table again, in chunks that are merged into the running stream.
//
// Each chunk is read in a short transaction, and is emitted at the point of the stream that matches that
// transaction's snapshot: after the changes that it has seen, and before the first one that it has not. So
// a row never replaces a newer one, and the database needs neither a signal table nor a write privilege.
//
// Until it ends, every offset has {backfill, backfill_key, backfill_rows}. If one is cancelled, they have
// {backfill_cancelled} until the next request.
import type { SourceContext, SourceOffset, SourceRecord } from "../../connector.ts";
import { ConfigError, fullMessage, retriable } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { readDefinitions } from "./catalog.ts";
import { hasSeen, readOffset, shortXid } from "./offsets.ts";
import { parseLsn, type Tuple } from "./pgoutput.ts";
import { sqlStateOf } from "./session.ts";
import { beginSnapshot, lockTables, originAt, queryOf, rowsAfter, type TableQuery } from "./snapshot.ts";
import { fullName, sqlName } from "./table-selection.ts";

interface Chunk {
  readonly query: TableQuery;
  readonly rows: readonly Tuple[];
  /** The key of the last row, or null at the end of the table. */
  readonly key: string | null;
  /** What the snapshot has seen committed before this LSN. */
  readonly walEnd: bigint;
  readonly sees: (xid: number) => boolean;
}

/** The OIDs of the tables, starting with the one in progress. */
const queueOf = (offset: SourceOffset): number[] =>
  String(offset.backfill ?? "")
    .match(/\d+/g)
    ?.map(Number) ?? [];

/** Returns the offset that starts a backfill. Throws ConfigError. */
export async function requestBackfill(
  capture: Capture,
  name: string,
  offset: SourceOffset,
): Promise<SourceOffset> {
  const mode = capture.options["snapshot.mode"];
  if (mode === "always")
    throw new ConfigError("with snapshot.mode=always, a restart reads every table again");
  if (mode === "initial_only") throw new ConfigError("snapshot.mode=initial_only captures no changes");
  if (readOffset(offset).snapshot !== "complete" || readOffset(offset).position === null) {
    throw new ConfigError("the connector is not streaming yet; wait until its first snapshot has finished");
  }
  const [standby] = await capture.session.query("SELECT WHERE pg_is_in_recovery()");
  if (standby !== undefined) throw new ConfigError("a backfill needs the primary server, not a standby");
  const survey = await capture.survey();
  const targets = await capture.targets(survey);
  const exact = targets.filter(({ table }) => fullName(table) === name);
  const found = exact.length > 0 ? exact : targets.filter(({ table }) => table.name === name);
  if (found.length !== 1) {
    const names = (found.length > 0 ? found : targets).map(({ table }) => fullName(table));
    const problem = found.length > 0 ? "matches several tables" : "is not a captured table";
    throw new ConfigError(`${name} ${problem}; name one of ${names.slice(0, 20).join(", ")}`);
  }
  const query = queryOf(capture, survey, found[0]!);
  const { table, members } = query.target;
  if (query.order.length === 0) {
    throw new ConfigError(
      `${name} has no key to read it in chunks; add one, or reset the connector's offsets`,
    );
  }
  if (members.some(({ publishedAs }) => publishedAs === null)) {
    throw new ConfigError(`${name} is not in the publication, so its later changes would be missing; add it`);
  }
  await lockTables(capture, [query]);
  const { continuation } = await rowsAfter(capture, query, null);
  const nulls = query.order.map(() => null);
  await capture.session.query(`${continuation} LIMIT 0`, nulls).catch((error: unknown) => {
    if (!/^(42|0A)/.test(sqlStateOf(error))) throw error;
    throw new ConfigError(`${name} cannot be read in chunks of its key: ${fullMessage(error)}`);
  });
  // A table that is in progress starts again, because the request is for all of its rows.
  const queue = queueOf(offset);
  const { backfill_key: _key, backfill_rows: _rows, backfill_cancelled: _cancelled, ...rest } = offset;
  return {
    ...(queue.length === 0 || queue[0] === table.oid ? rest : offset),
    backfill: [...new Set([...queue, table.oid])].join(),
  };
}

export class Backfill {
  readonly #capture: Capture;
  readonly #context: Pick<SourceContext, "log" | "stalled">;
  readonly #queue: number[];
  /** Transactions that may have been emitted. A chunk that does not see them all would undo their changes. */
  readonly #emitted = new Set<number>();
  #key: string | null;
  #rows: number;
  #isCancelled: boolean;
  #query: TableQuery | null = null;
  #chunk: Chunk | null = null;
  /** To be added to every offset. */
  fields: SourceOffset = {};

  constructor(capture: Capture, context: Pick<SourceContext, "log" | "stalled" | "offset">) {
    const { offset } = context;
    this.#capture = capture;
    this.#context = context;
    this.#queue = queueOf(offset);
    this.#key = typeof offset.backfill_key === "string" ? offset.backfill_key : null;
    this.#rows = this.#key === null ? 0 : Number(offset.backfill_rows ?? 0);
    this.#isCancelled = offset.backfill_cancelled === true;
    this.#updateFields(true);
  }

  #updateFields(isResumable: boolean): void {
    const key = isResumable && this.#key !== null && { backfill_key: this.#key };
    this.fields = {
      ...(this.#queue.length > 0 && { backfill: this.#queue.join(), ...key, backfill_rows: this.#rows }),
      ...(this.#isCancelled && { backfill_cancelled: true }),
    };
  }

  /** Returns whether it has read a chunk, which `take` hands out when the stream gets there. */
  async readAhead(): Promise<boolean> {
    if (this.#chunk !== null || this.#queue.length === 0) return false;
    const { session } = this.#capture;
    const query = await this.#currentQuery();
    if (query === null) return false;
    await beginSnapshot(session);
    // Waiting for a lock would hold up the changes of all tables.
    await session.query("SET LOCAL lock_timeout = 200");
    this.#chunk = await this.#read(query).catch((error: Error) => {
      if (sqlStateOf(error.cause ?? error) !== "55P03") throw error;
      return null;
    });
    await session.query("ROLLBACK");
    if (this.#chunk !== null) {
      // The stream ends at the flushed WAL. An empty commit makes an idle server flush the rest.
      const flush = "SELECT txid_current() WHERE pg_current_wal_flush_lsn() - '0/0' < $1";
      await session.query(flush, [String(this.#chunk.walEnd)]);
    }
    const waiting = `the backfill waits for a transaction that uses ${fullName(query.target.table)}`;
    this.#context.stalled(this.#chunk === null ? waiting : null);
    return this.#chunk !== null;
  }

  async #currentQuery(): Promise<TableQuery | null> {
    if (this.#query !== null) return this.#query;
    const capture = this.#capture;
    const survey = await capture.survey();
    const target = (await capture.targets(survey)).find(({ table }) => table.oid === this.#queue[0]);
    if (target === undefined) {
      capture.warn(`A backfill was cancelled, because its table (OID ${this.#queue[0]}) is not captured.`);
      this.#isCancelled = true;
      this.#nextTable();
      return null;
    }
    const query = queryOf(capture, survey, target);
    if (query.order.length === 0) {
      throw new ConfigError(
        `the backfill of ${fullName(target.table)} needs its key; restore it, or exclude the table`,
      );
    }
    if (query.isCustom) {
      const name = fullName(target.table);
      capture.warn(
        `The backfill of ${name} reads only the rows of snapshot.select.statement.overrides.${name}.`,
      );
    }
    // A commit is streamed before it becomes visible, so an earlier task may have emitted one of these.
    const writers = await capture.session.query<{ xid: string }>(
      `SELECT x.transactionid::text AS xid FROM pg_locks t JOIN pg_locks x USING (virtualtransaction)
       WHERE t.relation = ANY ($1::oid[]) AND t.mode = 'RowExclusiveLock' AND x.transactionid IS NOT NULL
         AND x.granted AND t.database = (SELECT oid FROM pg_database WHERE datname = current_database())`,
      [target.members.map(({ table }) => table.oid)],
    );
    for (const { xid } of writers) this.#emitted.add(shortXid(xid));
    this.#query = query;
    return query;
  }

  /** Returns null if the snapshot is older than the stream. */
  async #read(query: TableQuery): Promise<Chunk | null> {
    const { session, options } = this.#capture;
    const { table, definition } = query.target;
    const [now] = await session.query<{ snapshot: string; walEnd: string; oid: number | null }>(
      `SELECT txid_current_snapshot()::text AS snapshot, pg_current_wal_insert_lsn() AS "walEnd",
         to_regclass($1)::oid AS oid`,
      [sqlName(table)],
    );
    const sees = (xid: number): boolean => hasSeen(now!.snapshot, xid);
    for (const xid of this.#emitted) if (sees(xid)) this.#emitted.delete(xid);
    if (this.#emitted.size > 0) return null;
    const current = (await readDefinitions(session, [table.oid])).get(table.oid);
    if (now!.oid !== table.oid || JSON.stringify(current) !== JSON.stringify(definition)) {
      throw retriable(`${fullName(table)} was altered during its backfill`);
    }
    await lockTables(this.#capture, [query]);
    const { statement, values, keyOf } = await rowsAfter(this.#capture, query, this.#key);
    const size = options["snapshot.fetch.size"];
    const rows = await session.tuples(`${statement} LIMIT ${size}`, values);
    const key = rows.length < size ? null : keyOf(rows.at(-1)!);
    return { query, rows, key, walEnd: parseLsn(now!.walEnd), sees };
  }

  /**
   * Call it between transactions, with the id of the next one if that has arrived. Returns the events of a
   * chunk that belongs here, or else null.
   */
  take(lsn: bigint, nextXid: number | null): SourceRecord[] | null {
    const chunk = this.#chunk;
    if (chunk !== null && lsn < chunk.walEnd && (nextXid === null || chunk.sees(nextXid))) return null;
    if (nextXid !== null && this.#queue.length > 0) this.#emitted.add(nextXid);
    if (chunk === null) return null;
    const { table, format } = chunk.query.target;
    if (chunk.rows.length > 0) this.#capture.known.admit(format, null);
    const origin = { ...originAt({ lsn, partial: null }), snapshot: "incremental" } as const;
    const events = chunk.rows.map((row) => this.#capture.events.read(format, row, origin));
    this.#chunk = null;
    this.#key = chunk.key;
    this.#rows += events.length;
    if (chunk.key !== null) this.#updateFields(chunk.query.isResumable);
    else {
      this.#context.log(`finished the backfill of ${fullName(table)} after ${this.#rows} rows`);
      this.#nextTable();
    }
    return events;
  }

  #nextTable(): void {
    this.#queue.shift();
    [this.#query, this.#key, this.#rows] = [null, null, 0];
    this.#updateFields(false);
  }
}
