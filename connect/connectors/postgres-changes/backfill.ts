// Reads a table again, in chunks that are merged into the running stream.
//
// Each chunk is read in a short transaction, and is emitted at the point of the stream that matches that
// transaction's snapshot: after the changes that it has seen, and before the first one that it has not. So
// a row never replaces a newer one, and the database needs neither a signal table nor a write privilege.
//
// A backfill with deletes then looks for stale keys in the table's topic, a page at a time.
//
// Until it ends, every offset has {backfill, backfill_causes, backfill_key, backfill_rows}, and with deletes
// also {backfill_deletes, backfill_mark, backfill_searching}. If one is cancelled, they have
// {backfill_cancelled} until the next request.
import type { SourceContext, SourceOffset, SourceRecord } from "../../connector.ts";
import { ConfigError, fullMessage, retriable } from "../../errors.ts";
import { type Cause, mayRepeatUnasked, repeatsFor, routeOf, strongerCause } from "./backfill-causes.ts";
import type { Capture } from "./capture.ts";
import { readDefinitions } from "./catalog.ts";
import { originAt } from "./change-events.ts";
import { type ChunkSnapshot, fitsInto } from "./chunk-order.ts";
import { Deletes } from "./deletes.ts";
import { hasSeen, readOffset, shortXid } from "./offsets.ts";
import { type Message, parseLsn, type RowMessage, type Tuple } from "./pgoutput.ts";
import type { ReplicationStream } from "./replication-stream.ts";
import { isLockTimeout, sqlStateOf } from "./session.ts";
import {
  beginSnapshot,
  lockTables,
  queryOf,
  rowsAfter,
  type TableQuery,
  UnreadableTable,
} from "./snapshot.ts";
import type { Mark } from "./stale-keys.ts";
import { backfillFlag, flagId, flagMissedEvents } from "./table-flags.ts";
import type { TableFormat } from "./table-format.ts";
import { fullName, NameList, sqlName } from "./table-selection.ts";

/** A chunk that keeps arriving too early is emitted anyway. The changes after it end at the same rows. */
const rereadsMax = 10;

interface Chunk extends ChunkSnapshot {
  readonly query: TableQuery;
  readonly rows: readonly Tuple[];
  /** The key of the last row, or null at the end of the table. */
  readonly key: string | null;
  /** When its snapshot was taken, by the server's clock. */
  readonly micros: bigint;
}

const repairedKinds = [
  "stale-rows",
  "outdated-rows",
  "refused-rows",
  "missing-values",
  "revealed-values",
  "rounded-intervals",
] as const;

export type NextTransaction = Pick<Extract<Message, { tag: "begin" }>, "xid" | "commitMicros">;

const oidsIn = (field: unknown): number[] =>
  String(field ?? "")
    .match(/\d+/g)
    ?.map(Number) ?? [];

/** Returns the offset that starts a backfill. Throws ConfigError. */
export async function requestBackfill(
  capture: Capture,
  name: string,
  offset: SourceOffset,
  withDeletes: boolean,
): Promise<SourceOffset> {
  const mode = capture.options["snapshot.mode"];
  if (mode === "initial_only") throw new ConfigError("snapshot.mode=initial_only captures no changes");
  if (readOffset(offset).snapshot !== "complete" || readOffset(offset).position === null) {
    throw new ConfigError("the connector is not streaming yet; wait until its snapshot has finished");
  }
  if (capture.server.isStandby) throw new ConfigError("a backfill needs the primary server, not a standby");
  const survey = await capture.survey();
  const targets = await capture.targets(survey, (table) => [fullName(table), table.name].includes(name));
  const exact = targets.filter(({ table }) => fullName(table) === name);
  const found = exact.length > 0 ? exact : targets.filter(({ table }) => table.name === name);
  if (found.length !== 1) {
    const tables =
      found.length > 0 ? found.map(({ table }) => table) : survey.captured.map((it) => it.target);
    const names = [...new Set(tables.map(fullName))];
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
  const backfill = new Backfill(capture, { offset, log: () => {}, stalled: () => {} });
  backfill.add(table.oid, withDeletes, withDeletes ? "repair" : "request");
  const { backfill_cancelled: _cancelled, ...fields } = backfill.fields;
  return {
    ...Object.fromEntries(Object.entries(offset).filter(([key]) => !key.startsWith("backfill"))),
    ...fields,
  };
}

export class Backfill implements AsyncDisposable {
  readonly #capture: Capture;
  readonly #context: Pick<SourceContext, "log" | "stalled">;
  /** The OIDs of the tables, starting with the one in progress. */
  readonly #queue: number[];
  /** Those whose stale rows are deleted. */
  readonly #deleting: Set<number>;
  /** By table. A backfill that an earlier release began has none. */
  readonly #causes: Map<number, Cause>;
  /** By table, what an unasked backfill is to repair. */
  readonly #problems = new Map<number, string>();
  readonly #accepted: NameList;
  /** Transactions that may have been emitted. A chunk that does not see them all would undo their changes. */
  readonly #emitted = new Set<number>();
  #key: string | null;
  #rows: number;
  #isCancelled: boolean;
  #query: TableQuery | null = null;
  #chunk: Chunk | null = null;
  #rereads = 0;
  /** Where the topic ended before the first row was read. */
  #mark: Mark | null;
  /** Set when all rows have been emitted, and the search for stale keys begins. */
  #deletes: Deletes | null = null;
  #isRead = false;
  /** The time of the last rows that were emitted. */
  #micros = 0n;
  /** The name of the table in progress, once it has been found. */
  #name = "";
  /** To be added to every offset. */
  fields: SourceOffset = {};

  /** Throws ConfigError. */
  constructor(capture: Capture, context: Pick<SourceContext, "log" | "stalled" | "offset">) {
    const { offset } = context;
    this.#capture = capture;
    this.#context = context;
    this.#queue = oidsIn(offset.backfill);
    this.#deleting = new Set(oidsIn(offset.backfill_deletes));
    this.#accepted = new NameList("accept.repeated.rows", capture.options["accept.repeated.rows"]);
    this.#causes = new Map(JSON.parse(String(offset.backfill_causes ?? "[]")));
    this.#mark = JSON.parse(String(offset.backfill_mark ?? null));
    this.#key = typeof offset.backfill_key === "string" ? offset.backfill_key : null;
    this.#rows = this.#key === null ? 0 : Number(offset.backfill_rows ?? 0);
    this.#isCancelled = offset.backfill_cancelled === true;
    this.#updateFields(true);
  }

  #updateFields(isResumable: boolean): void {
    const key = isResumable && this.#key !== null && { backfill_key: this.#key };
    this.fields = {
      ...(this.#queue.length > 0 && { backfill: this.#queue.join(), ...key, backfill_rows: this.#rows }),
      ...(this.#causes.size > 0 && { backfill_causes: JSON.stringify([...this.#causes]) }),
      ...(this.#deleting.size > 0 && { backfill_deletes: [...this.#deleting].join() }),
      ...(this.#mark !== null && { backfill_mark: JSON.stringify(this.#mark) }),
      ...(this.#isRead && this.#mark !== null && { backfill_searching: true }),
      ...(this.#isCancelled && { backfill_cancelled: true }),
    };
  }

  covers(oid: number, withDeletes: boolean): boolean {
    return withDeletes ? this.#deleting.has(oid) : this.#queue.includes(oid);
  }

  /** A table that is in progress starts again, because the rows so far may be outdated. */
  add(oid: number, withDeletes: boolean, cause: Cause, problem?: string): void {
    if (this.#causes.has(oid) || !this.#queue.includes(oid))
      this.#causes.set(oid, strongerCause(cause, this.#causes.get(oid)));
    if (problem !== undefined) this.#problems.set(oid, problem);
    if (withDeletes) this.#deleting.add(oid);
    if (!this.#queue.includes(oid)) this.#queue.push(oid);
    if (this.#queue[0] === oid) this.#restart();
    else this.#updateFields(this.#query?.isResumable ?? true);
  }

  /** For a table whose first rows are being emitted: starting again would repeat those without a mark. */
  addAfterwards(oid: number): void {
    if (this.#queue.lastIndexOf(oid) === 0) this.#queue.push(oid);
    this.#updateFields(this.#query?.isResumable ?? true);
  }

  /** Call it when all earlier records have been yielded. Returns records to emit at once, or null if idle. */
  async step(): Promise<SourceRecord[] | null> {
    try {
      if (this.#isRead) return await this.#finishTable();
      return (await this.#readAhead()) ? [] : null;
    } catch (error) {
      // These concern only the table: a privilege, a type or its key is missing.
      const isOfTable = /^(42|0A)/.test(sqlStateOf(error)) || error instanceof UnreadableTable;
      if (!isOfTable) throw error;
      await this.#capture.session.query("ROLLBACK");
      this.#abandon(fullMessage(error));
      return [];
    }
  }

  /** Flags the table, so that the backfill is not forgotten. */
  #abandon(reason: string): void {
    const { flags } = this.#capture;
    const problem = `The backfill of ${this.#name} was cancelled: ${reason}`;
    flags.raise(backfillFlag(flags, this.#name, this.#deleting.has(this.#queue[0]!), problem));
    this.#cancel();
  }

  #cancel(): void {
    this.#isCancelled = true;
    this.#nextTable();
  }

  #skipDeletes(reason: string): void {
    Deletes.flagUndeleted(this.#capture, this.#name, reason);
    this.#deleting.delete(this.#queue[0]!);
    this.#mark = null;
  }

  /** The table's rows have been yielded, so it is known by now whether they were refused too. */
  async #finishTable(): Promise<SourceRecord[]> {
    const { flags, known } = this.#capture;
    if (known.wasRefused(this.#name) && !flags.ids.has(flagId("refused-rows", this.#name))) {
      flagMissedEvents(flags, this.#name, `Some events of ${this.#name} were refused`);
      known.note(this.#name, { wasRefused: undefined });
    }
    if (this.#mark !== null) return await this.#deleteSome();
    this.#nextTable();
    return [];
  }

  async #deleteSome(): Promise<SourceRecord[]> {
    // A row whose event was left out would look stale.
    if (this.#capture.flags.ids.has(flagId("refused-rows", this.#name))) {
      this.#abandon("stale rows cannot be told from those whose events were refused.");
      return [];
    }
    const origin = originAt(null, "incremental", this.#micros);
    this.#deletes ??= new Deletes(this.#capture, this.#query!.target.format, this.#mark!, origin);
    const records = await this.#deletes.next();
    if (records !== null) return records;
    this.#deletes.settleFlags();
    // In several partitions, the rows could overtake the deletes, so the flag leaves the moment to a person.
    const readsAgain = this.#deletes.hasFormerKeys && this.#mark!.offsets.length === 1;
    const oid = this.#queue[0]!;
    this.#nextTable();
    if (readsAgain) this.add(oid, false, "repair");
    return [];
  }

  /** Returns whether it has read a chunk, which `take` hands out when the stream gets there. */
  async #readAhead(): Promise<boolean> {
    if (this.#chunk !== null || this.#queue.length === 0) return false;
    const { session } = this.#capture;
    const query = await this.#currentQuery();
    if (query === null) return false;
    await beginSnapshot(session);
    // Waiting for a lock would hold up the changes of all tables.
    await session.query("SET LOCAL lock_timeout = 200");
    this.#chunk = await this.#read(query).catch((error: unknown) => {
      if (!isLockTimeout(error)) throw error;
      return null;
    });
    await session.query("ROLLBACK");
    if (this.#chunk !== null && !(await this.#mayEmit(this.#chunk))) {
      this.#nextTable();
      return true;
    }
    if (this.#chunk !== null) {
      // The stream ends at the flushed WAL. An empty commit makes an idle server flush the rest.
      const flush = "SELECT txid_current() WHERE pg_current_wal_flush_lsn() - '0/0' < $1";
      await session.query(flush, [String(this.#chunk.walEnd)]);
    }
    const waiting = `the backfill waits for a transaction that uses ${fullName(query.target.table)}`;
    this.#context.stalled(this.#chunk === null ? waiting : null);
    return this.#chunk !== null;
  }

  async #mayEmit({ query: { target }, rows }: Chunk): Promise<boolean> {
    if (this.#causes.get(target.table.oid) !== "unasked") return true;
    const problem = this.#problems.get(target.table.oid);
    return await mayRepeatUnasked(
      this.#capture,
      { format: target.format, rows, accepted: this.#accepted },
      problem,
    );
  }

  async #currentQuery(): Promise<TableQuery | null> {
    if (this.#query !== null) return this.#query;
    const capture = this.#capture;
    const survey = await capture.surveyIfUnlocked();
    if (survey === null) return null;
    const [target] = await capture.targets(survey, ({ oid }) => oid === this.#queue[0]);
    if (target === undefined) {
      capture.warn(`A backfill was cancelled, because its table (OID ${this.#queue[0]}) is not captured.`);
      this.#cancel();
      return null;
    }
    this.#name = fullName(target.table);
    const query = queryOf(capture, survey, target);
    if (query.order.length === 0) throw new UnreadableTable("it has no key");
    if (capture.flags.ids.has(flagId("refused-rows", this.#name)))
      capture.known.note(this.#name, { wasRefused: true });
    const isFlagged = repairedKinds.some((kind) => capture.flags.ids.has(flagId(kind, this.#name)));
    const cause = this.#causes.get(target.table.oid);
    if (isFlagged && cause === "request") this.#causes.set(target.table.oid, "repair");
    for (const kind of ["refused-rows", "missing-values", "revealed-values"] as const)
      if (this.#key === null) capture.flags.clear(flagId(kind, this.#name));
    if (this.#mark === null && this.#deleting.has(target.table.oid)) {
      const mark = await Deletes.mark(capture, target.format);
      if (query.isCustom) this.#skipDeletes("its snapshot has a custom query");
      else if (typeof mark === "string") this.#skipDeletes(mark);
      else this.#mark = mark;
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
    type Now = { snapshot: string; walEnd: string; oid: number | null; micros: string };
    const [now] = await session.query<Now>(
      `SELECT txid_current_snapshot()::text AS snapshot, pg_current_wal_insert_lsn() AS "walEnd",
         to_regclass($1)::oid AS oid, (extract(epoch FROM clock_timestamp()) * 1e6)::int8::text AS micros`,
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
    return { query, rows, key, walEnd: parseLsn(now!.walEnd), sees, micros: BigInt(now!.micros) };
  }

  /** Call it before reading `messages`. A chunk that would overtake its own changes is read again. */
  async checkOrder(
    messages: readonly Message[],
    stream: ReplicationStream,
    formats: ReadonlyMap<number, TableFormat | null>,
  ): Promise<void> {
    const chunk = this.#chunk;
    if (chunk === null || this.#rereads >= rereadsMax) return;
    const { format, members } = chunk.query.target;
    let keys: Set<string> | undefined;
    const hasRow = ({ oid, after }: RowMessage): boolean => {
      if (after === null || !members.some(({ publishedAs }) => publishedAs?.oid === oid)) return false;
      keys ??= new Set(chunk.rows.map((row) => format.keyText(row)));
      const key = formats.get(oid)?.keyText(after);
      return key === undefined || keys.has(key);
    };
    const fits = (more: readonly Message[]): boolean | null =>
      fitsInto([...messages, ...more], chunk, hasRow);
    if (fits([]) ?? (await stream.lookAhead(fits))) return;
    this.#chunk = null;
    this.#rereads++;
  }

  /**
   * Call it between transactions, with the next one if that has arrived. Returns the events of a
   * chunk that belongs here, or else null.
   */
  take(lsn: bigint, next: NextTransaction | null): SourceRecord[] | null {
    const chunk = this.#chunk;
    const nextXid = next?.xid ?? null;
    if (chunk !== null && lsn < chunk.walEnd && (nextXid === null || chunk.sees(nextXid))) return null;
    if (nextXid !== null && this.#queue.length > 0) this.#emitted.add(nextXid);
    if (chunk === null) return null;
    const { table, format } = chunk.query.target;
    if (chunk.rows.length > 0) this.#capture.known.admit(format, null);
    // To a consumer that goes by timestamps, the rows must not look newer than the changes after them.
    this.#micros = next !== null && next.commitMicros < chunk.micros ? next.commitMicros : chunk.micros;
    const origin = originAt(lsn, "incremental", this.#micros);
    const repeats = repeatsFor(this.#capture, format, this.#causes.get(table.oid));
    const events = chunk.rows.map((row) => this.#capture.events.read(format, row, origin, repeats));
    const topic = this.#mark && events[0]?.topic && this.#capture.written?.topicOf(events[0]);
    if (topic && topic !== this.#mark!.topic) this.#skipDeletes("its rows are routed to several topics");
    this.#chunk = null;
    this.#rereads = 0;
    this.#key = chunk.key;
    this.#rows += events.length;
    if (chunk.key !== null) this.#updateFields(chunk.query.isResumable);
    else {
      this.#context.log(`the backfill has emitted the ${this.#rows} rows of ${fullName(table)}`);
      const { flags, options, known } = this.#capture;
      known.note(fullName(table), { lacksRows: undefined, readInto: routeOf(this.#capture, format) });
      flags.clear(flagId("outdated-rows", fullName(table)));
      if (options["interval.handling.mode"] !== null)
        flags.clear(flagId("rounded-intervals", fullName(table)));
      this.#isRead = true;
      if (this.#mark === null && !known.wasRefused(this.#name)) this.#nextTable();
      else this.#updateFields(chunk.query.isResumable);
    }
    return events;
  }

  #nextTable(): void {
    const oid = this.#queue.shift()!;
    this.#deleting.delete(oid);
    if (this.#queue.includes(oid)) this.#causes.set(oid, "unasked");
    else for (const each of [this.#causes, this.#problems]) each.delete(oid);
    this.#restart();
  }

  #restart(): void {
    void this[Symbol.asyncDispose]();
    [this.#query, this.#chunk, this.#key, this.#rows] = [null, null, null, 0];
    [this.#mark, this.#deletes, this.#isRead] = [null, null, false];
    this.#updateFields(false);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#deletes?.[Symbol.asyncDispose]();
  }
}
