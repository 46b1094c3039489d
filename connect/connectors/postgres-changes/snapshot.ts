// adapter: reads the rows that the tables already have, in primary key order so that it can be resumed.
import { setTimeout as delay } from "node:timers/promises";
import type { SourceOffset, SourceRecord } from "../../connector.ts";
import { ConfigError, fullMessage, retriable } from "../../errors.ts";
import type { Capture, Target } from "./capture.ts";
import type { Origin } from "./change-events.ts";
import { type Position, type SnapshotProgress, snapshotOffset, streamOffset } from "./offsets.ts";
import type { Tuple } from "./pgoutput.ts";
import { type Session, sqlStateOf } from "./session.ts";
import { fullName, NameList, type Survey, sqlIdentifier, sqlName } from "./table-selection.ts";

export interface TableQuery {
  readonly target: Target;
  readonly select: string;
  /** The positions of the key's columns. Empty if there is no key, or it is not read. */
  readonly order: readonly number[];
  /** Whether an offset may have the key. A masked value must not appear there. */
  readonly isResumable: boolean;
}

function overrideOf({ options }: Capture, table: string): string | null {
  const option = "snapshot.select.statement.overrides";
  const listed = options["snapshot.select.statement.overrides"].find(
    (name) => name.replaceAll('"', "") === table,
  );
  const statements = options["snapshot.select.statement.overrides.*"];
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
  const listed = new NameList(
    "snapshot.include.collection.list",
    options["snapshot.include.collection.list"],
  );
  const overridden = options["snapshot.select.statement.overrides"].map((name) => name.replaceAll('"', ""));
  for (const entry of [...listed.unmatched(names), ...overridden.filter((name) => !names.includes(name))]) {
    warn(`${entry} is named in the snapshot's options, but matches no captured table.`);
  }
  return targets
    .filter(({ table }) => listed.isEmpty || listed.matches(fullName(table)))
    .map((target) => queryOf(capture, survey, target))
    .map((query) => (query.isResumable ? query : { ...query, order: [] }));
}

/** Fails unless the role can see every row. In a transaction, it also locks the table. */
async function select({ session, options }: Capture, query: TableQuery, limit: number): Promise<Tuple[]> {
  return await session.tuples(`${query.select} LIMIT ${limit}`).catch((error: unknown) => {
    if (!sqlStateOf(error).startsWith("42")) throw error;
    const { table } = query.target;
    const role = sqlIdentifier(options["database.user"]);
    const remedy = /row-level security/.test(fullMessage(error))
      ? `ALTER ROLE ${role} BYPASSRLS`
      : `GRANT USAGE ON SCHEMA ${sqlIdentifier(table.schema)} TO ${role}; ` +
        `GRANT SELECT ON ${sqlName(table)} TO ${role}`;
    const advice = sqlStateOf(error) === "42501" ? `; exclude the table, or run: ${remedy}` : "";
    throw new Error(`the snapshot cannot read ${fullName(table)}: ${fullMessage(error)}${advice}`);
  });
}

/** Runs before the slot is created, so that a connector that cannot start does not retain WAL. */
export async function checkReadable(
  capture: Capture,
  survey: Survey,
  targets: readonly Target[],
): Promise<void> {
  for (const query of queriesOf(capture, survey, targets)) await select(capture, query, 0);
}

/** A transaction that wrote to a table before it was published must be visible to the table's snapshot. */
export async function awaitWriters(
  { session, known }: Capture,
  stalled: (reason: string | null) => void,
): Promise<void> {
  for (let writers: string[] | null = null; writers?.length !== 0; ) {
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
}

/** `exported` names the snapshot of a new slot. */
export async function beginSnapshot(session: Session, exported: string | null): Promise<void> {
  await session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY");
  if (exported !== null) await session.query(`SET TRANSACTION SNAPSHOT '${exported}'`);
}

/** To a transaction that began before TRUNCATE or a rewriting ALTER TABLE, the table looks empty. */
export async function lockTables(capture: Capture, queries: readonly TableQuery[]): Promise<void> {
  for (const query of queries) await select(capture, query, 0);
  const [rewritten] = await capture.session.query<{ name: string }>(
    `SELECT relname AS name FROM pg_class
     WHERE oid = ANY ($1::oid[]) AND relfilenode IS DISTINCT FROM pg_relation_filenode(oid)`,
    [queries.flatMap(({ target }) => target.members.map(({ table }) => table.oid))],
  );
  if (rewritten !== undefined) throw retriable(`${rewritten.name} was rewritten while the snapshot began`);
}

/** The type and collation of each key column, which decide the order of the rows. */
export async function sortingOf(session: Session, { target, order }: TableQuery): Promise<string[]> {
  const columns = await session.query<{ name: string; sorting: string }>(
    `SELECT attname AS name, concat_ws('/', atttypid, atttypmod, attcollation) AS sorting
     FROM pg_attribute WHERE attrelid = $1::oid`,
    [target.table.oid],
  );
  const byName = new Map(columns.map(({ name, sorting }) => [name, sorting]));
  return order.map((index) => byName.get(target.relation.columns[index]!.name) ?? "");
}

export function keyText(
  { target, order }: TableQuery,
  sorting: readonly string[],
  row: Tuple,
): string | null {
  if (order.length === 0) return null;
  const { columns } = target.relation;
  return JSON.stringify(order.map((index, at) => [columns[index]!.name, row[index], sorting[at]]));
}

/** The statement, with its values, for the rows that follow the key `after`. */
export function rowsAfter(
  { warn }: Capture,
  query: TableQuery,
  sorting: readonly string[],
  after: string | null,
): [text: string, values: string[]] {
  const names = query.order.map((index) => query.target.relation.columns[index]!.name);
  const key = names.map(sqlIdentifier).join(", ");
  const stored: [name: string, value: string, sorting?: string][] = JSON.parse(after ?? "[]");
  const resumes =
    names.length > 0 &&
    stored.length === names.length &&
    stored.every(([name, , was], at) => name === names[at] && (was ?? sorting[at]) === sorting[at]);
  if (!resumes && stored.length > 0)
    warn(`The primary key of ${fullName(query.target.table)} has changed, so its snapshot starts again.`);
  const condition = resumes
    ? ` AND (${key}) > (${names.map((_name, index) => `$${index + 1}`).join(", ")})`
    : "";
  const values = resumes ? stored.map(([, value]) => value) : [];
  return [`${query.select}${condition}${key && ` ORDER BY ${key}`}`, values];
}

async function* pagesOf(
  { session, options }: Capture,
  text: string,
  values: string[],
): AsyncGenerator<Tuple[]> {
  await session.query(`DECLARE snapshot_rows NO SCROLL CURSOR FOR ${text}`, values);
  for (;;) {
    const page = await session.tuples(`FETCH ${options["snapshot.fetch.size"]} FROM snapshot_rows`);
    if (page.length === 0) break;
    yield page;
  }
  await session.query("CLOSE snapshot_rows");
}

export function originAt(position: Position | null): Origin {
  const nowMs = Date.now();
  const commitMicros = BigInt(nowMs) * 1_000n;
  return { snapshot: "true", lsn: position?.lsn ?? null, previousLsn: null, xid: null, commitMicros, nowMs };
}

interface HeldRow {
  readonly query: TableQuery;
  readonly row: Tuple;
  readonly marker: Origin["snapshot"];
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
  const queries = queriesOf(capture, survey, await capture.targets(survey)).filter(
    ({ target }) => target.table.oid >= (progress?.table ?? 0),
  );
  await lockTables(capture, queries);
  const origin = originAt(position);
  const eventOf = (
    { query, row }: HeldRow,
    snapshot: Origin["snapshot"],
    offset: SourceOffset,
  ): SourceRecord => ({
    ...capture.events.read(query.target.format, row, { ...origin, snapshot, nowMs: Date.now() }),
    offset,
  });
  // A row's marker and offset depend on what follows it, so one row is always held back.
  let held = null as HeldRow | null;
  for (const query of queries) {
    const { table } = query.target;
    const after = table.oid === progress?.table ? progress.key : null;
    log(`${after === null ? "starting" : "resuming"} the snapshot of ${fullName(table)}`);
    const sorting = await sortingOf(capture.session, query);
    for await (const page of pagesOf(capture, ...rowsAfter(capture, query, sorting, after))) {
      capture.known.admit(query.target.format, null);
      const records: SourceRecord[] = [];
      for (const row of page) {
        const continues: boolean = held?.query === query;
        if (held !== null) {
          const key = continues ? keyText(query, sorting, held.row) : null;
          const marker = continues || held.marker === "first" ? held.marker : "last_in_data_collection";
          records.push(eventOf(held, marker, snapshotOffset(position, { table: table.oid, key })));
        }
        const first: Origin["snapshot"] =
          held === null && progress === null ? "first" : "first_in_data_collection";
        held = { query, row, marker: continues || after !== null ? "true" : first };
      }
      if (records.length > 0) yield records;
    }
  }
  await capture.session.query("COMMIT");
  capture.known.noteSnapshot(null);
  const offset = streamOffset(position);
  yield [held === null ? { offset } : eventOf(held, "last", offset)];
}

/** The first rows of each table. Creates neither a slot nor a publication. */
export async function* sampleRows(capture: Capture): AsyncGenerator<readonly SourceRecord[]> {
  await beginSnapshot(capture.session, null);
  const survey = await capture.survey();
  for (const query of queriesOf(capture, survey, await capture.targets(survey))) {
    const rows = await select(capture, query, 10);
    yield rows.map((row) => capture.events.read(query.target.format, row, originAt(null)));
  }
}
