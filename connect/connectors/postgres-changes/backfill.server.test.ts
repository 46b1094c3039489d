// test: a backfill emits every row of one table between the stream's changes, and never an outdated one.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { ChangeFixture, envelopeOf, type Options, summary } from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { TestWorker, valuesOf } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { runMain } from "../../../test/support/commands/run-main.ts";
import { Cluster } from "../../../testing/index.ts";
import type { SourceOffset, SourceRecord } from "../../connector.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { postgresChanges } from "./postgres-changes.ts";

const tables = (rows: number): string => `
  CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, ${rows}), 0;
  CREATE TABLE other (id int PRIMARY KEY)`;
const chunksOf = (size: number): Options => ({ "snapshot.mode": "no_data", "snapshot.fetch.size": size });

function request(shop: ChangeFixture, table: string, offset: SourceOffset, more: Options = {}) {
  const options = requireOptions(postgresChanges.options, configTexts({ ...shop.options, ...more }));
  const { signal } = new AbortController();
  return postgresChanges.definition.backfill!({ options, signal, table, offset });
}

const started = async (shop: ChangeFixture, options: Options): Promise<SourceOffset> =>
  await request(shop, "public.t", (await shop.run(options)).offset, options);

describe("a backfill", { ...skipWhen(missingPostgres), timeout: 120_000 }, () => {
  let server: DatabaseServer;

  beforeAll(async () => {
    server = await startPostgres();
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  it("converges under concurrent writes and restarts, and no row goes back in time", async () => {
    await using shop = await ChangeFixture.create(server, tables(400));
    const options = chunksOf(7);
    let offset = await started(shop, options);
    let isDone = false;
    const write = async (seed: number): Promise<void> => {
      await using session = await shop.db.session("writer");
      const random = new SeededRandom(seed);
      for (let count = 0; !isDone && count < 5_000; count++) {
        // Just ahead of the backfill, where a chunk and a change can cross.
        const at = Number(JSON.parse(String(offset.backfill_key ?? "[[0,0]]"))[0][1]) + random.below(15);
        const change = random.below(20) === 0 ? "DELETE FROM t" : "UPDATE t SET n = n + 1";
        await session.sql(`${change} WHERE id = ${at}; SELECT pg_sleep(${random.below(3) / 1_000})`);
      }
    };
    const writers = Promise.all([write(1), write(2)]);
    const records: SourceRecord[] = [];
    while (offset.backfill !== undefined) {
      await using reader = shop.start(options, offset);
      const stopAt = Number(offset.backfill_rows ?? 0) + 100;
      const isOver = (): boolean => {
        offset = reader.offset;
        return !(Number(offset.backfill_rows ?? (offset.backfill && 0)) < stopAt);
      };
      records.push(...(await reader.until(isOver)));
    }
    isDone = true;
    await writers;
    records.push(...(await shop.run(options, offset)).records);
    const copy = new Map<unknown, number>();
    const reads = new Set<unknown>();
    for (const record of records.filter(({ value }) => value !== null)) {
      const { op, before, after } = envelopeOf(record);
      const { id, n } = after ?? before!;
      if (op === "r") expect(reads.size).toBeLessThan(reads.add(id).size);
      if (copy.has(id) && op !== "d") expect(n, `${op} ${id}`).toBe(copy.get(id)! + (op === "u" ? 1 : 0));
      if (op === "d") copy.delete(id);
      else copy.set(id, n as number);
    }
    const rows = await shop.db.sql("SELECT id, n FROM t");
    expect(copy).toEqual(new Map(rows.map(({ id, n }) => [id, n])));
    expect(records.map((record) => summary(record)[0]).join("")).toMatch(/ru+r/);
  });

  it("waits for a commit that has been streamed but is not visible yet, also after a restart", async () => {
    await using own = await startPostgres({
      settings: ["synchronous_standby_names=absent", "synchronous_commit=local"],
    });
    await using shop = await ChangeFixture.create(own, tables(1));
    const options = chunksOf(5);
    const before = (await shop.run(options)).offset;
    await using writer = await shop.db.session("writer");
    await writer.sql("SET synchronous_commit = on");
    const committed = writer.sql("UPDATE t SET n = 1");
    const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    await expect.poll(() => shop.db.sql(`SELECT ${waiting}`)).toHaveLength(1);
    const { summaries, offset } = await shop.run(options, before);
    expect(summaries).toEqual(["u t 1"]);
    await using reader = shop.start(options, await request(shop, "t", offset));
    await shop.db.sql("INSERT INTO other VALUES (1)");
    expect(await reader.summaries()).toEqual(["c other 1"]);
    expect(reader.stalled).toBe("the backfill waits for a transaction that uses public.t");
    await shop.db.sql(`SELECT pg_cancel_backend(pid) ${waiting}`);
    await committed;
    const { after, source } = envelopeOf((await reader.take(1))[0]);
    expect([after, source.snapshot, reader.stalled]).toEqual([{ id: 1, n: 1 }, "incremental", null]);
  });

  it.each([1, 2_048])("follows changes that overtook an earlier commit, in batches of %i", async (size) => {
    await using own = await startPostgres({
      settings: ["synchronous_standby_names=absent", "synchronous_commit=local"],
    });
    await using shop = await ChangeFixture.create(own, tables(1));
    const options = { ...chunksOf(5), "max.batch.size": size };
    const offset = await started(shop, options);
    await using writer = await shop.db.session("writer");
    await writer.sql("SET synchronous_commit = on");
    const committed = writer.sql("INSERT INTO other VALUES (1)");
    const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    await expect.poll(() => shop.db.sql(`SELECT ${waiting}`)).toHaveLength(1);
    for (const n of [1, 2]) await shop.db.sql(`UPDATE t SET n = ${n}`);
    await using reader = shop.start(options, offset);
    const first = await reader.take(3);
    await shop.db.sql(`SELECT pg_cancel_backend(pid) ${waiting}`);
    await committed;
    const records = [...first, ...(await reader.take(1))];
    expect(records.map(summary)).toEqual(["c other 1", "u t 1", "u t 1", "r t 1"]);
  });

  it("dates its rows no later than the changes that follow them", async () => {
    await using shop = await ChangeFixture.create(server, tables(1));
    const option = "snapshot.select.statement.overrides";
    const slow = { [option]: "public.t", [`${option}.public.t`]: "SELECT t.* FROM t, pg_sleep(0.5)" };
    const options = { ...chunksOf(5), ...slow };
    await using reader = shop.start(options, await started(shop, options));
    // Some of the inserts commit while the chunk is being read.
    let isRead = false;
    const reading = reader.until(() => !("backfill" in reader.offset)).finally(() => (isRead = true));
    for (let id = 0; !isRead && id < 1_000; id++) await shop.db.sql(`INSERT INTO other VALUES (${id})`);
    const records = [...(await reading), ...(await reader.drain())];
    expect(records.map(summary)).toContain("r t 1");
    const times = records.map(({ timestamp }) => Number(timestamp));
    expect(times).toEqual(times.toSorted((a, b) => a - b));
  });

  it("lets other tables' changes pass while its table is locked", async () => {
    await using shop = await ChangeFixture.create(server, tables(2));
    await using reader = shop.start(chunksOf(1), await started(shop, chunksOf(1)));
    expect((await reader.take(1)).map(summary)).toEqual(["r t 1"]);
    await using admin = await shop.db.session("admin");
    await admin.sql("BEGIN; LOCK t");
    await shop.db.sql("INSERT INTO other VALUES (1)");
    expect((await reader.take(1)).map(summary)).toEqual(["c other 1"]);
    await admin.sql("COMMIT");
    expect((await reader.take(1)).map(summary)).toEqual(["r t 2"]);
  });

  it.each([
    ["x.citext", "k"],
    ["x.citext", "id, k"],
    ["x.citext", "k, id"],
    ["x.mail", "k"],
    ["x.grade", "k, id"],
  ])("reads every row of a type %s outside the search path, with the key (%s)", async (type, key) => {
    await using shop = await ChangeFixture.create(
      server,
      `CREATE SCHEMA x; CREATE EXTENSION citext SCHEMA x; CREATE DOMAIN x.mail AS x.citext;
       CREATE TYPE x.e AS ENUM ('a', 'B', 'c', 'D'); CREATE DOMAIN x.grade AS x.e;
       CREATE TABLE t (id int, k ${type}, PRIMARY KEY (${key}));
       INSERT INTO t VALUES (1, 'a'), (1, 'B'), (1, 'c'), (2, 'D')`,
    );
    const options = { ...chunksOf(1), "database.user": "admin" };
    await using reader = shop.start(options, await started(shop, options));
    const records = await reader.until((taken) => taken.length > 4 || !("backfill" in reader.offset));
    expect(records.map((record) => envelopeOf(record).after!.k)).toEqual(["a", "B", "c", "D"]);
  });

  it("reads a table whose key has a composite type", async () => {
    const setup = `CREATE TYPE pair AS (a int, b int); CREATE TABLE t (p pair PRIMARY KEY);
      INSERT INTO t VALUES ('(1,2)'), ('(1,10)')`;
    await using shop = await ChangeFixture.create(server, setup);
    await using reader = shop.start(chunksOf(1), await started(shop, chunksOf(1)));
    expect((await reader.take(2)).map(({ key }) => key)).toEqual([{ p: "(1,2)" }, { p: "(1,10)" }]);
  });

  it("emits a row after the commits that it has seen but that are not flushed yet", async () => {
    await using own = await startPostgres({ settings: ["wal_writer_delay=1500"] });
    await using shop = await ChangeFixture.create(own, tables(1));
    const offset = await started(shop, chunksOf(5));
    await using writer = await shop.db.session("writer");
    await writer.sql("SET synchronous_commit = off");
    for (const n of [1, 2, 3]) await writer.sql(`UPDATE t SET n = ${n}`);
    await using reader = shop.start(chunksOf(5), offset);
    expect((await reader.take(4)).map((record) => envelopeOf(record).after!.n)).toEqual([1, 2, 3, 3]);
  });

  it("says that it uses a custom query, and that it was cancelled", async () => {
    await using shop = await ChangeFixture.create(server, tables(2));
    const option = "snapshot.select.statement.overrides";
    const options = { ...chunksOf(5), [option]: "public.t", [`${option}.public.t`]: "TABLE t LIMIT 1" };
    const requested = await started(shop, options);
    const { offset } = await shop.run({ ...options, "table.exclude.list": "public.t" }, requested);
    expect([offset.backfill, offset.backfill_cancelled]).toEqual([undefined, true]);
    const again = await request(shop, "t", offset, options);
    expect(again).not.toHaveProperty("backfill_cancelled");
    expect((await shop.run(options, again)).warnings).toContain("reads only the rows of");
  });

  it("keeps a masked key out of its offsets", async () => {
    const setup =
      "CREATE TABLE t (mail text NOT NULL UNIQUE); INSERT INTO t VALUES ('ada@x'), ('bob@x'), ('cy@x')";
    await using shop = await ChangeFixture.create(server, setup);
    const options = { ...chunksOf(1), "column.mask.hash.v2.SHA-256.with.salt.pepper": "public.t.mail" };
    await using reader = shop.start(options, await started(shop, options));
    const offsets: SourceOffset[] = [];
    const records = await reader.until(() => offsets.push(reader.offset) && !("backfill" in reader.offset));
    expect(records).toHaveLength(3);
    expect(JSON.stringify([offsets, records.map(summary)])).not.toContain("@x");
  });

  it("is refused if the table is unclear, not captured, or has no key", async () => {
    const setup = `${tables(1)}; CREATE SCHEMA s; CREATE TABLE s.t (id int PRIMARY KEY);
      CREATE SCHEMA x; CREATE EXTENSION citext SCHEMA x; CREATE TABLE mails (k x.citext PRIMARY KEY);
      CREATE TABLE notes (text text); ALTER TABLE notes REPLICA IDENTITY FULL`;
    await using shop = await ChangeFixture.create(server, setup);
    await expect(request(shop, "other", {})).rejects.toThrow("not streaming yet");
    const { offset } = await shop.run(chunksOf(5));
    await expect(request(shop, "t", offset)).rejects.toThrow("several tables; name one of public.t, s.t");
    await expect(request(shop, "public.u", offset)).rejects.toThrow("is not a captured table");
    await expect(request(shop, "notes", offset)).rejects.toThrow("has no key");
    await shop.db.sql("REVOKE ALL ON SCHEMA x FROM PUBLIC");
    await shop.db.sql(`REVOKE ALL ON SCHEMA x FROM ${shop.options["database.user"]}`);
    await expect(request(shop, "mails", offset)).rejects.toThrow(/in chunks .* denied for schema x/);
  });

  it("keeps a pause that overtakes its request, and fails the command if it is cancelled", async () => {
    await using shop = await ChangeFixture.create(server, tables(1));
    await using cluster = await Cluster.start({ brokers: 1 });
    await using worker = await TestWorker.start(cluster, {});
    const option = "snapshot.select.statement.overrides";
    const held = "SELECT t.* FROM t, pg_advisory_xact_lock_shared(1)";
    const options = { ...shop.options, ...chunksOf(5), [option]: "public.t", [`${option}.public.t`]: held };
    const config = { ...configTexts(options), "connector.class": "postgres-changes" };
    await worker.put("shop", config);
    await expect.poll(() => worker.offsets("shop")).toHaveLength(1);
    const url = worker.worker.localUrl;
    const run = (...words: string[]) => runMain(["connect", "snapshot", "shop", ...words, "--url", url]);
    await using admin = await shop.db.session("admin");
    await admin.sql("SELECT pg_advisory_lock(1); BEGIN; LOCK other");
    const requested = run("other", "--no-wait");
    await expect.poll(() => shop.db.sql("SELECT FROM pg_locks WHERE NOT granted")).toHaveLength(1);
    await worker.request("PUT", "/connectors/shop/pause");
    await admin.sql("COMMIT");
    await requested;
    const status = () => worker.request("GET", "/connectors/shop/status");
    await expect.poll(status).toMatchObject({ connector: { state: "PAUSED" } });
    await worker.request("PUT", "/connectors/shop/resume");
    await expect.poll(async () => JSON.stringify(await worker.offsets("shop"))).not.toContain("backfill");
    const waiting = run("t");
    await expect.poll(async () => JSON.stringify(await status())).toContain("the backfill waits");
    await worker.put("shop", { ...config, "table.exclude.list": "public.t" });
    expect((await waiting).err).toContain("a backfill of shop was cancelled");
  });

  it.each([false, true])("runs from the command line (exactly once: %s)", async (isExactlyOnce) => {
    await using shop = await ChangeFixture.create(server, tables(25));
    await using cluster = await Cluster.start({ brokers: 1 });
    const support = isExactlyOnce ? "enabled" : "disabled";
    await using worker = await TestWorker.start(cluster, {}, { "exactly.once.source.support": support });
    const config = configTexts({ ...shop.options, ...chunksOf(10) });
    await worker.put("shop", { ...config, "connector.class": "postgres-changes" });
    await expect.poll(() => worker.offsets("shop")).toHaveLength(1);
    const run = (table: string) =>
      runMain(["connect", "snapshot", "shop", table, "--url", worker.worker.localUrl]);
    expect((await run("absent")).err).toContain("absent is not a captured table");
    expect((await run("public.t")).out).toBe("the backfill of public.t has finished\n");
    await shop.db.sql("INSERT INTO t VALUES (26, 0)");
    const ids = async () =>
      (await valuesOf(cluster, "shop.public.t")).map((value) => envelopeOf({ value }).after!.id);
    await expect.poll(ids).toEqual(Array.from({ length: 26 }, (_, at) => at + 1));
  });
});
