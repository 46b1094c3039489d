// test: changes of rows in a real PostgreSQL, from a snapshot on.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Source, SourceOffset, SourceRecord } from "../../connect/connector.ts";
import type { Database } from "../../connect/connectors/jdbc/database.ts";
import { openDatabase } from "../../connect/connectors/jdbc/open-database.ts";
import { postgresChanges } from "../../connect/connectors/postgres-changes/postgres-changes.ts";
import { configTexts, needOptions } from "../../connect/options.ts";
import { skipWhen } from "../parts/missing.ts";
import { missingPostgres, startPostgres, type TestServer } from "./servers.ts";

/** Reads on from `offset`, until `isDone`. */
async function read(
  source: Source,
  given: Readonly<Record<string, unknown>>,
  offset: SourceOffset,
  isDone: (records: readonly SourceRecord[], offset: SourceOffset) => boolean,
  storesOffsets = false,
): Promise<{ records: SourceRecord[]; offset: SourceOffset }> {
  const stopping = new AbortController();
  const options = needOptions(source.options, configTexts(given));
  const records: SourceRecord[] = [];
  let last = offset;
  let stored = (_offset: SourceOffset): void => {};
  const context = {
    options,
    offset,
    partition: {},
    signal: stopping.signal,
    log: () => {},
    warn: () => {},
    stalled: () => {},
    reject: (reason: string) => expect.unreachable(reason),
    checkPath: () => {},
    onStored: (listener: typeof stored) => {
      stored = listener;
    },
  };
  for await (const some of source.definition.read(context)) {
    for (const record of some as SourceRecord[]) {
      if (record.value !== undefined) records.push(record);
      if (record.offset !== undefined) last = record.offset;
    }
    if (storesOffsets) stored(last);
    if (isDone(records, last)) break;
  }
  stopping.abort();
  return { records, offset: last };
}

describe("changes of PostgreSQL", skipWhen(missingPostgres), () => {
  let server: TestServer;
  let database: Database;

  beforeAll(async () => {
    server = await startPostgres();
    database = await openDatabase(server.url, { user: "app", password: null });
    await database.query(
      `CREATE TABLE accounts (id BIGINT PRIMARY KEY, owner TEXT, balance NUMERIC(12, 2),
         note TEXT, at TIMESTAMPTZ)`,
    );
    await database.query("ALTER TABLE accounts ALTER note SET STORAGE EXTERNAL");
    await database.query("CREATE TABLE quiet (id INT PRIMARY KEY)");
  });

  afterAll(async () => {
    await database?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  });

  const given = (more: object = {}) => ({
    "database.hostname": "127.0.0.1",
    "database.port": server.port,
    "database.user": "app",
    "database.dbname": "postgres",
    "topic.prefix": "bank",
    "slot.name": "changes",
    "table.include.list": "public.accounts",
    "heartbeat.interval.ms": 100,
    ...more,
  });

  const shown = (records: readonly SourceRecord[]) =>
    records.map(({ value }) => {
      if (value === null) return null;
      const { op, before, after } = value as Record<string, never>;
      return [op, before && (before as { id: number }).id, after && (after as { owner: string }).owner];
    });

  it("gives the rows that are there, then each change once, also after a restart in between", async () => {
    await database.query(
      `INSERT INTO accounts SELECT n, 'owner ' || n, n + 0.5, repeat(md5(n::text), 200),
         '2026-01-17 08:00:00.123+00'
       FROM generate_series(1, 3) AS n`,
    );
    const first = await read(postgresChanges, given(), {}, (_records, { lsn }) => lsn !== undefined);
    expect(shown(first.records)).toEqual([
      ["r", null, "owner 1"],
      ["r", null, "owner 2"],
      ["r", null, "owner 3"],
    ]);
    expect(first.records[0]).toMatchObject({ topic: "bank.public.accounts", key: { id: 1 } });
    const { after } = first.records[0]!.value as { after: { balance: unknown; at: Date } };
    expect(String(after.balance)).toBe("1.50");
    expect(after.at).toEqual(new Date("2026-01-17T08:00:00.123Z"));

    await database.transaction(async () => {
      await database.query("UPDATE accounts SET owner = 'new owner' WHERE id = 1");
      await database.query("DELETE FROM accounts WHERE id = 2");
      await database.query("INSERT INTO accounts (id, owner) VALUES (4, 'owner 4')");
    });
    const changes = await read(postgresChanges, given(), first.offset, (records) => records.length >= 4);
    expect(shown(changes.records)).toEqual([
      ["u", null, "new owner"],
      ["d", 2, null],
      null,
      ["c", null, "owner 4"],
    ]);
    const updated = changes.records[0]!.value as { after: { note: string } };
    expect(updated.after.note).toBe("__debezium_unavailable_value");

    const { offset: within } = changes.records[0]!;
    const rest = await read(postgresChanges, given(), within!, (records) => records.length >= 3);
    expect(shown(rest.records)).toEqual([["d", 2, null], null, ["c", null, "owner 4"]]);
  });

  it("lets the server forget its log while the tables are quiet", async () => {
    const confirmed = async (): Promise<string> => {
      const [row] = await database.query("SELECT confirmed_flush_lsn::text AS lsn FROM pg_replication_slots");
      return String(row!.lsn);
    };
    const before = await confirmed();
    await database.query("INSERT INTO quiet SELECT generate_series(1, 10000)");
    const [{ lsn } = { lsn: "" }] = await database.query("SELECT pg_current_wal_lsn()::text AS lsn");
    const stopping = new AbortController();
    const isStopped = (): boolean => stopping.signal.aborted;
    // The slot may still be in use by the reader before.
    const readOn = async (): Promise<void> => {
      while (!isStopped()) await read(postgresChanges, given(), { lsn: 1 }, isStopped, true).catch(() => {});
    };
    const reading = readOn();
    const isPast = async (): Promise<boolean> => {
      const [row] = await database.query(
        "SELECT ($1::pg_lsn <= confirmed_flush_lsn) AS past FROM pg_replication_slots",
        [lsn],
      );
      return row!.past === true;
    };
    while (!(await isPast())) await new Promise((resolve) => setTimeout(resolve, 50));
    stopping.abort();
    // The reader notices the end with the next change.
    await database.query("INSERT INTO accounts (id) VALUES (5)");
    expect(await confirmed()).not.toBe(before);
    await reading;
  });
});
