// Reads the rows that the tables already have, in primary key order so that it can be resumed.
import { setTimeout as delay } from "node:timers/promises";
import type { RepeatReason } from "../../../base/repeated-rows.ts";
import type { SourceOffset, SourceRecord } from "../../connector.ts";
import { ConfigError, fullMessage, retriable } from "../../errors.ts";
import type { Capture, Target } from "./capture.ts";
import { type ColumnOrder, readColumnOrders } from "./catalog.ts";
import { type Origin, originAt } from "./change-events.ts";
import { type Position, type SnapshotProgress, snapshotOffset, streamOffset } from "./offsets.ts";
import type { Tuple } from "./pgoutput.ts";
import { type Session, type Stalls, sqlStateOf } from "./session.ts";
import { flagId } from "./table-flags.ts";
import {
  fullName,
  NameList,
  type Survey,
  sqlIdentifier,
  sqlName,
  type TableName,
} from "./table-selection.ts";

/** One table cannot be read, although the others can. */
export class UnreadableTable extends Error {}

export interface TableQuery {
  readonly target: Target;
  readonly select: string;
  /** The positions of the key's columns. Empty if there is no key, or it is not read. */
  readonly order: readonly number[];
  /** Whether an offset may have the key. A masked value must not appear there. */
  readonly isResumable: boolean;
  readonly isCustom: boolean;
}

function overrideOf({ options }: Capture, table: string): string | null {
  const option = "snapshot.select.statement.overrides";
  const listed = options[option].find((name) => name.replaceAll('"', "") === table);
  const statements = options[`${option}.*`];
  const statement = statements[`${option}.${table}`] ?? statements[`${option}.${listed}`];
  if ((listed === undefined) === (statement === undefined)) return statement?.replace(/;\s*$/, "") ?? null;
  throw new ConfigError(`a custom query needs both ${option}=${table} and ${option}.${table}`, option);
}

/** Reads partitions through their target, on which the privilege was granted, and applies row filters. */
function rowsOf({ table, members }: Target, { publication }: Survey): string {
  const groups = Map.groupBy(
    members,
    ({ publishedAs }) => publication?.tables.get(publishedAs?.oid ?? 0)?.rowFilter ?? "true",
  );
  const conditions = [...groups].map(([filter, group]) =>
    table.isPartitioned
      ? `tableoid IN (${group.map((each) => each.table.oid).join(", ")}) AND ${filter}`
      : filter,
  );
  // Without ONLY, the rows of inheriting tables would be read twice.
  return `${table.isPartitioned ? "" : "ONLY "}${sqlName(table)} WHERE (${conditions.join(" OR ")})`;
}

export function queryOf(capture: Capture, survey: Survey, target: Target): TableQuery {
  const { table, relation, definition, format } = target;
  const override = overrideOf(capture, fullName(table));
  // Columns that no event has are not read, so they need no privilege.
  const columns = relation.columns.map(({ name }, index) =>
    format.uses(index) ? sqlIdentifier(name) : "NULL",
  );
  const from = override === null ? rowsOf(target, survey) : `(${override}\n) AS custom WHERE true`;
  const key = definition.primaryKey.length > 0 ? definition.primaryKey : definition.uniqueKey;
  const order = key.map((name) => relation.columns.findIndex((column) => column.name === name));
  return {
    target,
    select: `SELECT ${columns.join(", ")} FROM ${from}`,
    order: order.every((index) => format.uses(index)) ? order : [],
    isResumable: override === null && order.every((index) => format.reveals(index)),
    isCustom: override !== null,
  };
}

function queriesOf(capture: Capture, survey: Survey, targets: readonly Target[]): TableQuery[] {
  const { options, warn } = capture;
  const { pending } = capture.known;
  if (pending.length > 0) {
    return targets.flatMap((target) => {
      const members = target.members.filter(({ table }) => pending.includes(table.oid));
      return members.length === 0 ? [] : queryOf(capture, survey, { ...target, members });
    });
  }
  const names = targets.map(({ table }) => fullName(table));
  const option = "snapshot.include.collection.list";
  const listed = new NameList(option, options[option]);
  const overridden = options["snapshot.select.statement.overrides"].map((name) => name.replaceAll('"', ""));
  for (const entry of [...listed.unmatched(names), ...overridden.filter((name) => !names.includes(name))]) {
    warn(`${entry} is named in the snapshot's options, but matches no captured table.`);
  }
  return targets
    .filter(({ table }) => listed.allows(fullName(table)))
    .map((target) => queryOf(capture, survey, target))
    .map((query) => (query.isResumable ? query : { ...query, order: [] }));
}

/** The statements that give the role the privilege which this error is about. */
export function grantFor({ options }: Capture, table: TableName, error: unknown): string {
  const role = sqlIdentifier(options["database.user"]);
  return /row-level security/.test(fullMessage(error))
    ? `ALTER ROLE ${role} BYPASSRLS`
    : `GRANT USAGE ON SCHEMA ${sqlIdentifier(table.schema)} TO ${role}; ` +
        `GRANT SELECT ON ${sqlName(table)} TO ${role}`;
}

/** Fails unless the role can see every row. In a transaction, it also locks the table. */
async function select(capture: Capture, query: TableQuery, limit: number): Promise<Tuple[]> {
  return await capture.session.tuples(`${query.select} LIMIT ${limit}`).catch((error: unknown) => {
    if (!sqlStateOf(error).startsWith("42")) throw error;
    const { table } = query.target;
    const remedy = grantFor(capture, table, error);
    const advice = sqlStateOf(error) === "42501" ? `; exclude the table, or run: ${remedy}` : "";
    throw new UnreadableTable(`the snapshot cannot read ${fullName(table)}: ${fullMessage(error)}${advice}`);
  });
}

/** Runs before the slot is created, so that a connector that cannot start does not retain WAL. */
export async function checkReadable(capture: Capture, survey: Survey, targets: Target[]): Promise<void> {
  for (const query of queriesOf(capture, survey, targets)) await select(capture, query, 0);
}

/**
 * Call it before a snapshot for a slot that exists already: a transaction that wrote to a table before it was
 * published must be visible to the table's snapshot. Resolves with false after the timeout.
 */
export async function waitForWriters(
  { session, known }: Capture,
  { stalled }: Stalls,
  timeoutMs = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  const endMs = performance.now() + timeoutMs;
  let writers: string[] | null = null;
  while (writers?.length !== 0 && performance.now() < endMs) {
    if (writers !== null) {
      stalled("waiting for open transactions to end before the snapshot");
      await delay(100);
    }
    const locks: { id: string }[] = await session.query(
      `SELECT virtualtransaction AS id FROM pg_locks WHERE relation = ANY ($1::oid[])
         AND mode = 'RowExclusiveLock' AND ($2::text[] IS NULL OR virtualtransaction = ANY ($2))`,
      [known.members, writers],
    );
    writers = locks.map(({ id }) => id);
  }
  stalled(null);
  return writers?.length === 0;
}

/** `exported` names the snapshot of a new slot. */
export async function beginSnapshot(session: Session, exported?: string): Promise<void> {
  await session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY");
  if (exported !== undefined) await session.query(`SET TRANSACTION SNAPSHOT '${exported}'`);
}

/** To a transaction that began before TRUNCATE or a rewriting ALTER TABLE, the table looks empty. */
export async function lockTables(capture: Capture, queries: readonly TableQuery[]): Promise<void> {
  const oids = queries.flatMap(({ target }) => target.members.map(({ table }) => table.oid));
  // A migration may lock these tables in another order. The snapshot yields before that becomes a deadlock.
  if (oids.length > 1) await capture.session.query("SET LOCAL lock_timeout = 200");
  for (const query of queries) await select(capture, query, 0);
  const [rewritten] = await capture.session.query<{ name: string }>(
    `SELECT relname AS name FROM pg_class
     WHERE oid = ANY ($1::oid[]) AND relfilenode IS DISTINCT FROM pg_relation_filenode(oid)`,
    [oids],
  );
  if (rewritten !== undefined) throw retriable(`${rewritten.name} was rewritten while the snapshot began`);
}

/** Reads a table in the order of its key. */
interface OrderedRead {
  readonly statement: string;
  readonly values: string[];
  /** The statement for the rows after a key, which has one parameter for each column. */
  readonly continuation: string;
  /** The `after` that continues from this row, or null if the table has no key. */
  readonly keyOf: (row: Tuple) => string | null;
}

/** The condition that a key is greater than the parameters from `first` on, in the order of ORDER BY. */
function follows(columns: readonly ColumnOrder[], first: number): string {
  const { prefix } = columns[0]!;
  // A row comparison takes the operators of all its columns from one schema.
  const head = columns.every((column) => column.prefix === prefix) ? columns : columns.slice(0, 1);
  const key = head.map(({ name, cast }) => sqlIdentifier(name) + cast);
  const values = head.map(({ cast }, at) => `$${first + at}${cast}`);
  const is = (operator: string): string => `(${key}) OPERATOR(${prefix}${operator}) (${values})`;
  return head === columns
    ? is(">")
    : `${is(">=")} AND (${is(">")} OR ${follows(columns.slice(1), first + 1)})`;
}

/** The rows that follow the key `after`. A key includes the types and collations that decide its order. */
export async function rowsAfter(
  { session, warn }: Capture,
  { target, select, order }: TableQuery,
  after: string | null,
): Promise<OrderedRead> {
  const all = await readColumnOrders(session, target.table.oid);
  const names = order.map((index) => target.relation.columns[index]!.name);
  const columns = names.flatMap((name) => all.filter((column) => column.name === name));
  if (columns.length < names.length)
    throw retriable(`${fullName(target.table)} was altered while it was read`);
  const sorting = columns.map((column) => column.sorting);
  const stored: [name: string, value: string, sorting?: string][] = JSON.parse(after ?? "[]");
  const resumes =
    names.length > 0 &&
    stored.length === names.length &&
    stored.every(([name, , was], at) => name === names[at] && (was ?? sorting[at]) === sorting[at]);
  if (!resumes && stored.length > 0)
    warn(`The primary key of ${fullName(target.table)} has changed, so its snapshot starts again.`);
  const key = names.map(sqlIdentifier).join(", ");
  const continuation = key && `${select} AND ${follows(columns, 1)} ORDER BY ${key}`;
  return {
    statement: resumes ? continuation : `${select}${key && ` ORDER BY ${key}`}`,
    continuation,
    values: resumes ? stored.map(([, value]) => value) : [],
    keyOf: (row) =>
      key === "" ? null : JSON.stringify(order.map((index, at) => [names[at], row[index], sorting[at]])),
  };
}

async function* pagesOf({ session, options }: Capture, read: OrderedRead): AsyncGenerator<Tuple[]> {
  await session.query(`DECLARE snapshot_rows NO SCROLL CURSOR FOR ${read.statement}`, read.values);
  for (;;) {
    const page = await session.tuples(`FETCH ${options["snapshot.fetch.size"]} FROM snapshot_rows`);
    if (page.length === 0) break;
    yield page;
  }
  await session.query("CLOSE snapshot_rows");
}

type Marker = Origin["snapshot"];

interface HeldRow {
  readonly query: TableQuery;
  readonly row: Tuple;
  readonly marker: Marker;
  readonly repeats: RepeatReason | undefined;
}

/**
 * Continues the transaction of `beginSnapshot`. `position` is where streaming will start afterwards.
 * If some tables wait for a snapshot, it reads only those.
 */
export async function* readSnapshot(
  capture: Capture,
  position: Position | null,
  progress: SnapshotProgress | null,
  log: (message: string) => void,
): AsyncGenerator<readonly SourceRecord[]> {
  const survey = await capture.survey();
  const captured = survey.captured.filter(({ table }) => !capture.postponed.has(table.oid));
  const queries = queriesOf(capture, survey, await capture.targets({ ...survey, captured })).filter(
    ({ target }) => target.table.oid >= (progress?.table ?? 0),
  );
  await lockTables(capture, queries);
  if (capture.known.pending.length > 0) {
    const [now] = await capture.session.tuples("SELECT txid_current_snapshot()");
    const keyless = queries.flatMap(({ target }) => (target.format.keySchema ? [] : target.members));
    capture.known.noteSeen(
      keyless.map(({ table }) => table.oid),
      now![0]!,
      survey.lsn,
    );
  }
  const origin = originAt(position?.lsn ?? null);
  const eventOf = (
    { query, row, repeats }: HeldRow,
    snapshot: Marker,
    offset: SourceOffset,
  ): SourceRecord => ({
    ...capture.events.read(query.target.format, row, { ...origin, snapshot, nowMs: Date.now() }, repeats),
    offset,
  });
  // A row's marker and offset depend on what follows it, so one row is always held back.
  let held = null as HeldRow | null;
  for (const query of queries) {
    const { table } = query.target;
    const after = table.oid === progress?.table ? progress.key : null;
    log(`${after === null ? "starting" : "resuming"} the snapshot of ${fullName(table)}`);
    const repeats = capture.known.repeatsOf(fullName(table));
    if (after === null && capture.known.pending.length === 0)
      capture.flags.clear(flagId("missing-values", fullName(table)));
    const read = await rowsAfter(capture, query, after);
    for await (const page of pagesOf(capture, read)) {
      capture.known.admit(query.target.format, null);
      const records: SourceRecord[] = [];
      for (const row of page) {
        const continues: boolean = held?.query === query;
        if (held !== null) {
          const key = continues ? read.keyOf(held.row) : null;
          const marker = continues || held.marker === "first" ? held.marker : "last_in_data_collection";
          records.push(eventOf(held, marker, snapshotOffset(position, { table: table.oid, key })));
        }
        const first: Marker = held === null && progress === null ? "first" : "first_in_data_collection";
        held = { query, row, repeats, marker: continues || after !== null ? "true" : first };
      }
      if (records.length > 0) yield records;
    }
  }
  await capture.session.query("COMMIT");
  capture.known.noteSnapshot(null);
  const offset = streamOffset(position);
  yield [held === null ? { offset } : eventOf(held, "last", offset)];
}

/** Whether the table may have a row with one of these results of `TableFormat.keyText`. */
export async function mayHaveKeys({ session }: Capture, table: TableName, keys: string[]): Promise<boolean> {
  const conditions = keys.map((key) =>
    (JSON.parse(key) as [name: string, value: string | null][])
      .map(
        ([name, value]) =>
          `${sqlIdentifier(name)} ${value === null ? "IS NULL" : `= ${session.client.escapeLiteral(value)}`}`,
      )
      .join(" AND "),
  );
  const rows = session.query(`SELECT FROM ${sqlName(table)} WHERE ${conditions.join(" OR ")} LIMIT 1`);
  return await rows.then(
    ({ length }) => length > 0,
    () => true,
  );
}

/** The first rows of each table. Creates neither a slot nor a publication. */
export async function* sampleRows(capture: Capture): AsyncGenerator<readonly SourceRecord[]> {
  await beginSnapshot(capture.session);
  const survey = await capture.survey();
  for (const query of queriesOf(capture, survey, await capture.targets(survey))) {
    const rows = await select(capture, query, 10);
    yield rows.map((row) => capture.events.read(query.target.format, row, originAt(null)));
  }
}
