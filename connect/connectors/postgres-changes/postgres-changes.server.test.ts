// test: postgres-changes misses and repeats nothing on a real server, or says what it cannot deliver.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, envelopeOf, summary } from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { postgresChanges } from "./postgres-changes.ts";

const table = "CREATE TABLE t (id int PRIMARY KEY, note text)";
const partitioned = `
  CREATE TABLE p (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
  CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10);
  CREATE TABLE p2 (note text, id int NOT NULL);
  ALTER TABLE p ATTACH PARTITION p2 FOR VALUES FROM (10) TO (20);
  INSERT INTO p VALUES (1, 'a'), (11, 'b')`;

describe("postgres-changes", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  let server: DatabaseServer;
  const shopWith = (setup: string, publication?: string | null) =>
    ChangeFixture.create(server, setup, publication);

  beforeAll(async () => {
    server = await startPostgres({ settings: ["autovacuum=off"] });
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  describe("offsets", () => {
    it("delivers a transaction whose commit is the first thing after the stored offset", async () => {
      await using shop = await shopWith(table);
      await using other = await shop.db.session();
      const first = await shop.run();
      await other.sql("BEGIN; INSERT INTO t VALUES (1)");
      await shop.db.sql("INSERT INTO t VALUES (2)");
      const reader = shop.start({}, first.offset);
      expect(await reader.summaries()).toEqual(["c t 2"]);
      await expect.poll(async () => (await shop.slot())!.confirmed >= Number(reader.offset.lsn)).toBeTruthy();
      await reader[Symbol.asyncDispose]();
      await other.sql("COMMIT");
      expect((await shop.run({}, reader.offset)).summaries).toEqual(["c t 1"]);
      expect((await shop.slot())!.confirmed % 8).toBe(0);
    });

    it("continues after every single change of interleaved transactions", async () => {
      await using shop = await shopWith(table);
      await using other = await shop.db.session();
      const options = { "skipped.operations": "none" };
      let { offset } = await shop.run();
      await other.sql("BEGIN; INSERT INTO t VALUES (1), (2)");
      await shop.db.sql("INSERT INTO t VALUES (3), (4)");
      await other.sql("TRUNCATE t; INSERT INTO t VALUES (5); COMMIT");
      const seen: string[] = [];
      for (let stop = 0; stop < 6; stop++) {
        await using reader = shop.start(options, offset);
        seen.push(...(await reader.take(1)).map(summary));
        offset = reader.offset;
      }
      expect(seen).toEqual(["c t 3", "c t 4", "c t 1", "c t 2", "t t", "c t 5"]);
      expect((await shop.run(options, offset)).summaries).toEqual([]);
    });

    it("keeps the connection while a large transaction waits for room in the buffer", async () => {
      await using shop = await shopWith(table);
      await shop.db.sql(`ALTER ROLE reader IN DATABASE ${shop.db.name} SET wal_sender_timeout = '1s'`);
      await using reader = shop.start({ "max.queue.size": 10 });
      await reader.drain();
      await shop.db.sql("INSERT INTO t SELECT n, repeat('x', 1500) FROM generate_series(1, 20000) n");
      await reader.take(1);
      const isBlockedForLong = `SELECT FROM pg_stat_activity a JOIN pg_stat_replication r USING (pid)
        WHERE wait_event = 'WalSenderWriteData' AND reply_time > a.backend_start + interval '2.5 s'`;
      await expect.poll(async () => (await shop.db.sql(isBlockedForLong)).length > 0).toBeTruthy();
      const ids = (await reader.drain()).map((record) => envelopeOf(record).after!.id);
      expect(ids).toEqual(Array.from({ length: 19_999 }, (_id, index) => index + 2));
    });

    it("confirms nothing that has not been stored", async () => {
      await using shop = await shopWith(table);
      const { offset } = await shop.run();
      const { confirmed } = (await shop.slot())!;
      await shop.db.sql("INSERT INTO t VALUES (1)");
      const [row] = await shop.db.sql("SELECT (pg_current_wal_lsn() - '0/0')::float8 AS lsn");
      await shop.db.sql("INSERT INTO t VALUES (2)");
      // After a transient error, the task passes an offset that it may not have stored yet.
      const stopping = new AbortController();
      const context = {
        options: requireOptions(postgresChanges.options, configTexts(shop.options)),
        offset: { lsn: row!.lsn, skip: 0 },
        signal: stopping.signal,
        warn: () => {},
        stalled: () => {},
        onStored: () => {},
      };
      let batches = 0;
      for await (const _batch of postgresChanges.definition.read(context as never)) if (++batches > 3) break;
      await expect.poll(async () => !(await shop.slot())!.active).toBeTruthy();
      expect((await shop.slot())!.confirmed).toBe(confirmed);
      expect((await shop.run({}, offset)).summaries).toEqual(["c t 1", "c t 2"]);
    });

    it("releases WAL while the captured tables are idle", async () => {
      await using shop = await shopWith(table);
      await using elsewhere = await server.createDatabase();
      await using reader = shop.start();
      await reader.drain();
      await elsewhere.sql("CREATE TABLE busy AS SELECT generate_series(1, 10000)");
      const [row] = await elsewhere.sql("SELECT (pg_current_wal_lsn() - '0/0')::float8 AS lsn");
      expect(await reader.until(async () => (await shop.slot())!.confirmed >= Number(row!.lsn))).toEqual([]);
    });

    it("continues from offsets without commit_lsn, whose slot may be one byte ahead", async () => {
      await using shop = await shopWith(table);
      const { lsn } = (await shop.run()).offset;
      await shop.db.sql("INSERT INTO t VALUES (1), (2), (3)");
      const within = await shop.run({}, { lsn, skip: 2 });
      expect(within.summaries).toEqual(["c t 3"]);
      await shop.db.sql("INSERT INTO t VALUES (4)");
      const confirmed = (await shop.slot())!.confirmed;
      const after = await shop.run({}, { lsn: confirmed - 1, skip: 0 });
      expect([after.summaries.at(-1), after.warnings]).toEqual(["c t 4", ""]);
    });

    it("continues from Debezium's offsets", async () => {
      await using shop = await shopWith(table);
      await using other = await shop.db.session();
      const start = await shop.run();
      await other.sql("BEGIN; INSERT INTO t VALUES (1)");
      await shop.db.sql("INSERT INTO t VALUES (2), (3)");
      await other.sql("COMMIT");
      let source: Record<string, unknown>;
      {
        await using reader = shop.start({}, start.offset);
        source = envelopeOf((await reader.take(1))[0]).source;
      }
      const { lsn, txId } = source;
      const offset = {
        lsn,
        lsn_proc: lsn,
        lsn_commit: Number(JSON.parse(String(source.sequence))[0]),
        txId,
        ts_usec: 1,
        messageType: "INSERT",
      };
      expect((await shop.run({}, offset)).summaries).toEqual(["c t 3", "c t 1"]);
      const unfinished = { lsn, txId, ts_usec: 1, snapshot: "INITIAL", last_snapshot_record: false };
      expect((await shop.run({}, unfinished)).summaries.slice(0, 3)).toEqual(["r t 1", "r t 2", "r t 3"]);
    });
  });

  describe("slots", () => {
    const damages = {
      dropped: (slot: string) => [`SELECT pg_drop_replication_slot('${slot}')`],
      recreated: (slot: string) => [
        `SELECT pg_drop_replication_slot('${slot}')`,
        `SELECT pg_create_logical_replication_slot('${slot}', 'pgoutput')`,
      ],
      advanced: (slot: string) => [`SELECT pg_replication_slot_advance('${slot}', pg_current_wal_lsn())`],
    };

    it.each(Object.entries(damages))(
      "never continues in silence after the slot was %s",
      async (_how, damage) => {
        await using shop = await shopWith(table);
        const { offset } = await shop.run({ "snapshot.mode": "never" });
        await shop.db.sql("INSERT INTO t VALUES (1)");
        for (const statement of damage(shop.db.name)) await shop.db.sql(statement);
        for (const mode of ["initial", "no_data", "never"]) {
          await expect(shop.run({ "snapshot.mode": mode }, offset)).rejects.toThrow(
            /slot shop\d+ .* changes are missing/,
          );
        }
        const again = await shop.run({ "snapshot.mode": "when_needed" }, offset);
        expect(again.summaries).toEqual(["r t 1"]);
        expect(again.warnings).toMatch(/Taking a new snapshot/);
      },
    );

    it("accepts a gap only if offset.mismatch.strategy says so", async () => {
      await using shop = await shopWith(table);
      const { offset } = await shop.run();
      await shop.db.sql("INSERT INTO t VALUES (1)");
      await shop.db.sql(damages.advanced(shop.db.name)[0]!);
      await shop.db.sql("INSERT INTO t VALUES (2)");
      const { summaries, warnings } = await shop.run({ "offset.mismatch.strategy": "trust_slot" }, offset);
      expect(summaries).toEqual(["c t 2"]);
      expect(warnings).toMatch(/Changes may be missing/);
    });

    it("refuses a slot that the server has invalidated", async () => {
      await using shop = await shopWith(table);
      const { offset } = await shop.run();
      const limit = async (value: string): Promise<void> => {
        await shop.db.sql(`ALTER SYSTEM SET max_slot_wal_keep_size = ${value}`);
        await shop.db.sql("SELECT pg_reload_conf()");
      };
      await limit("0");
      await expect
        .poll(async () => {
          await shop.db.sql("INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET note = 'x'");
          await shop.db.sql("SELECT pg_switch_wal(); CHECKPOINT");
          return (await shop.db.sql("SELECT FROM pg_replication_slots WHERE wal_status = 'lost'")).length;
        })
        .toBeTruthy();
      await limit("-1");
      await expect(shop.run({}, offset)).rejects.toThrow(/has been invalidated/);
      await expect(shop.run()).rejects.toThrow(/pg_drop_replication_slot/);
      expect((await shop.run({ "snapshot.mode": "when_needed" }, offset)).summaries).toEqual(["r t 1"]);
    });

    it("refuses an offset from another server, another plugin's slot and a slot in use", async () => {
      await using shop = await shopWith(table);
      await shop.db.sql(`SELECT pg_create_logical_replication_slot('${shop.db.name}', 'test_decoding')`);
      await expect(shop.run()).rejects.toThrow(/is for test_decoding/);
      await shop.db.sql(damages.dropped(shop.db.name)[0]!);
      await shop.run();
      await expect(shop.run({}, { lsn: 2n ** 60n, skip: 0 })).rejects.toThrow(/WAL ends at/);
      await using reader = shop.start();
      await reader.drain();
      await expect(shop.start().take(1)).rejects.toMatchObject({
        name: "RetriableError",
        message: expect.stringMatching(/in use/),
      });
    });

    it("says why it waits for a new slot", async () => {
      await using shop = await shopWith(table);
      await using other = await shop.db.session();
      await other.sql("BEGIN; INSERT INTO t VALUES (1)");
      await using reader = shop.start();
      const reading = reader.summaries();
      await expect.poll(() => reader.stalled?.includes("open transactions")).toBeTruthy();
      await other.sql("COMMIT");
      expect([await reading, reader.stalled]).toEqual([["r t 1"], null]);
    });
  });

  describe("snapshots", () => {
    const rows = `${table}; INSERT INTO t SELECT generate_series(4, 1, -1)`;

    it("joins the stream without a gap or an overlap, and marks the first and last rows", async () => {
      await using shop = await shopWith(
        `${rows}; CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (1), (2)`,
      );
      await using reader = shop.start({ "snapshot.fetch.size": 2 });
      const records = await reader.take(1);
      await shop.db.sql("INSERT INTO u VALUES (3); DELETE FROM t WHERE id = 4");
      records.push(...(await reader.drain()));
      expect(records.map(summary).join()).toBe("r t 1,r t 2,r t 3,r t 4,r u 1,r u 2,c u 3,d t 4,- t 4");
      expect(records.slice(0, 7).map((record) => envelopeOf(record).source.snapshot)).toEqual(
        "first true true last_in_data_collection first_in_data_collection last false".split(" "),
      );
    });

    it("resumes after any row, and still reports the deletes of rows that it has emitted", async () => {
      await using shop = await shopWith(
        `${rows}; CREATE TABLE u (a text, b date, PRIMARY KEY (b, a));
         INSERT INTO u VALUES ('y''', '2000-01-01'), ('x', '2000-01-02')`,
      );
      let offset = {};
      const seen: string[] = [];
      for (let stop = 0; stop < 6; stop++) {
        await using reader = shop.start({}, offset);
        seen.push(...(await reader.take(1)).map(summary));
        offset = reader.offset;
        if (stop === 1) await shop.db.sql("DELETE FROM t WHERE id = 1");
      }
      seen.push(...(await shop.run({}, offset)).summaries);
      expect(seen.join()).toBe("r t 1,r t 2,r t 3,r t 4,r u 10957 y',r u 10958 x,d t 1,- t 1");
    });

    it("reads a table without a primary key again from its start", async () => {
      await using shop = await shopWith(`${rows}; CREATE TABLE u AS SELECT generate_series(1, 3) AS n`);
      let offset = {};
      {
        await using reader = shop.start();
        await reader.take(6);
        offset = reader.offset;
      }
      expect((await shop.run({}, offset)).summaries).toEqual(["r u", "r u", "r u"]);
    });

    it("honours each snapshot.mode", async () => {
      await using shop = await shopWith(`${table}; INSERT INTO t VALUES (1)`);
      await using once = shop.start({ "snapshot.mode": "initial_only" });
      expect((await once.take(9)).map(summary)).toEqual(["r t 1"]);
      await shop.db.sql("INSERT INTO t VALUES (2)");
      expect(await shop.start({ "snapshot.mode": "initial_only" }, once.offset).take(9)).toEqual([]);
      expect(await shop.slot()).toBeUndefined();
      const { summaries, offset } = await shop.run({ "snapshot.mode": "no_data" });
      expect(summaries).toEqual([]);
      await shop.db.sql("DELETE FROM t WHERE id = 1");
      expect((await shop.run({ "snapshot.mode": "always" }, offset)).summaries).toEqual([
        "r t 2",
        "d t 1",
        "- t 1",
      ]);
    });

    it("applies custom queries and the list of tables to read", async () => {
      await using shop = await shopWith(`${rows}; CREATE TABLE u AS SELECT 1 AS n`);
      const { summaries } = await shop.run({
        "snapshot.include.collection.list": "public.t",
        "snapshot.select.statement.overrides": "public.t",
        "snapshot.select.statement.overrides.public.t": "SELECT * FROM t WHERE id > 2 ORDER BY id;",
      });
      expect(summaries).toEqual(["r t 3", "r t 4"]);
    });

    it("refuses hidden rows and missing privileges before it creates a slot", async () => {
      await using shop = await shopWith(
        `${rows}; ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON t USING (id = 1)`,
      );
      await expect(shop.run()).rejects.toThrow(/public\.t.*row-level security.*BYPASSRLS/);
      await shop.db.sql("ALTER TABLE t DISABLE ROW LEVEL SECURITY; REVOKE SELECT ON t FROM reader");
      await shop.db.sql("GRANT SELECT (id) ON t TO reader");
      await expect(shop.run()).rejects.toThrow(/permission denied.*GRANT SELECT ON "public"."t"/);
      expect(await shop.slot()).toBeUndefined();
      expect((await shop.run({ "column.exclude.list": "public.t.note" })).summaries).toHaveLength(4);
    });

    it("starts again if a table is rewritten before it is locked", async () => {
      await using shop = await shopWith(rows);
      await using other = await shop.db.session();
      await other.sql("BEGIN; ALTER TABLE t ALTER id TYPE bigint");
      const failure = expect(shop.start({ "snapshot.mode": "initial_only" }).take(4)).rejects;
      const verdict = failure.toMatchObject({
        name: "RetriableError",
        message: expect.stringMatching(/rewritten/),
      });
      await expect
        .poll(async () => (await shop.db.sql("SELECT FROM pg_locks WHERE NOT granted")).length)
        .toBeTruthy();
      await other.sql("COMMIT");
      await verdict;
    });

    it("reads the rows of inheriting tables once", async () => {
      await using shop = await shopWith(
        `${table}; CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (1)`,
      );
      expect((await shop.run()).summaries).toEqual(["r child"]);
    });

    it("leaves nothing behind after a preview", async () => {
      await using shop = await shopWith(rows, null);
      expect(await shop.preview({ "database.user": "admin" })).toHaveLength(4);
      expect([await shop.slot(), await shop.db.sql("SELECT FROM pg_publication")]).toEqual([undefined, []]);
    });
  });

  describe("publications", () => {
    const two = `${table}; CREATE TABLE u (id int PRIMARY KEY)`;

    it("names the statement that it may not run", async () => {
      await using shop = await shopWith(two, null);
      await expect(shop.run()).rejects.toThrow(/run: CREATE PUBLICATION "ottla_shop\d+" FOR TABLE ONLY/);
      await shop.db.sql("CREATE PUBLICATION dbz_publication FOR TABLE t");
      for (const mode of ["filtered", "disabled"]) {
        const options = { "table.include.list": "public.t,public.u", "publication.autocreate.mode": mode };
        await expect(shop.run(options)).rejects.toThrow('ADD TABLE ONLY "public"."u"');
      }
      expect(await shop.slot()).toBeUndefined();
      expect((await shop.run()).warnings).toMatch(/does not send the changes to public\.u/);
    });

    it("adds tables to a filtered publication, at the start and while it runs", async () => {
      await using shop = await shopWith(
        `${two}; ALTER TABLE t OWNER TO reader; ALTER TABLE u OWNER TO reader`,
        null,
      );
      await shop.db.sql(`GRANT CREATE ON DATABASE ${shop.db.name} TO reader`);
      const filtered = { "publication.autocreate.mode": "filtered", "publication.name": 'It\'s, "ours"' };
      const { offset } = await shop.run({ ...filtered, "table.include.list": "public.t" });
      await using reader = shop.start({ ...filtered, "table.include.list": "public.[tuv]{1,2}" }, offset);
      await reader.until(() => String(reader.offset.known_tables).includes("public.u"));
      await reader.drain();
      await shop.db.sql(`INSERT INTO u VALUES (1); CREATE TABLE v (id int PRIMARY KEY);
        INSERT INTO v VALUES (1); ALTER TABLE v OWNER TO reader`);
      const records = await reader.take(2);
      await shop.db.sql("INSERT INTO v VALUES (2)");
      expect([...records.map(summary), ...(await reader.summaries())]).toEqual(["c u 1", "r v 1", "c v 2"]);
    });

    it("applies the publication's row filter and column list to the snapshot", async () => {
      const setup = `${table}; INSERT INTO t VALUES (1, 'a'), (2, 'b')`;
      await using shop = await shopWith(setup, "FOR TABLE t (id) WHERE (id > 1) WITH (publish = 'insert')");
      const { records, warnings } = await shop.run();
      expect(records.map((record) => envelopeOf(record).after)).toEqual([{ id: 2 }]);
      expect(warnings).toMatch(/does not publish delete operations/);
    });

    it.each([
      ["FOR ALL TABLES", "", "r p1 1,r p2 11,c p1 2,c p2 12,t p1,t p2"],
      ["FOR ALL TABLES", "public.p", "r p 1,r p 11,c p 2,c p 12,t p"],
      ["FOR TABLE p", "public.p2", "r p2 11,c p2 12,t p2"],
      ["FOR ALL TABLES WITH (publish_via_partition_root)", "", "r p 1,r p 11,c p 2,c p 12,t p"],
      ["FOR TABLE p WITH (publish_via_partition_root)", "public.p", "r p 1,r p 11,c p 2,c p 12,t p"],
    ])("captures partitions published %s and included as '%s'", async (publication, included, expected) => {
      await using shop = await shopWith(partitioned, publication);
      if (expected.startsWith("r p ")) await shop.db.sql("REVOKE SELECT ON p1, p2 FROM reader");
      await using reader = shop.start({ "table.include.list": included, "skipped.operations": "none" });
      const snapshot = await reader.summaries();
      await shop.db.sql("INSERT INTO p VALUES (2, 'c'), (12, 'd'); TRUNCATE p");
      expect([...snapshot, ...(await reader.summaries())].join()).toBe(expected);
    });

    it("does not report one truncated partition as a truncated table", async () => {
      await using shop = await shopWith(partitioned);
      await using reader = shop.start({ "table.include.list": "public.p", "skipped.operations": "none" });
      await reader.drain();
      await shop.db.sql("TRUNCATE p1");
      expect(await reader.flagged("stale-rows:public.p")).toMatch(/^A partition of public\.p was truncated/);
      expect(await reader.summaries()).toEqual([]);
    });

    it("captures a table that is attached as a partition while it runs", async () => {
      await using shop = await shopWith(`${partitioned}; CREATE TABLE p3 (LIKE p)`);
      await using reader = shop.start({ "table.include.list": "public.p" });
      await reader.drain();
      await shop.db.sql("ALTER TABLE p ATTACH PARTITION p3 DEFAULT; INSERT INTO p VALUES (21)");
      expect((await reader.take(2)).map(summary)).toEqual(["c p 21", "r p 21"]);
      expect(reader.hasWarned(/Set publish_via_partition_root/)).toBe(true);
    });

    it("keeps the changes of a partition that is dropped before they are read", async () => {
      await using shop = await shopWith(partitioned, null);
      const options = {
        "database.user": "admin",
        "table.include.list": "public.p",
        "accept.stale.rows": "public.p",
      };
      const { offset } = await shop.run(options);
      await shop.db.sql("INSERT INTO p VALUES (2)");
      await shop.db.sql("DROP TABLE p1");
      expect((await shop.run(options, offset)).summaries).toEqual(["c p 2"]);
    });
  });

  describe("failures of the server", () => {
    it("continues after a crash, which can set the slot back", async () => {
      await using shop = await shopWith(table);
      const reader = shop.start();
      await reader.drain();
      await shop.db.sql("INSERT INTO t VALUES (1)");
      expect(await reader.summaries()).toEqual(["c t 1"]);
      await shop.db[Symbol.asyncDispose]();
      await server.restart();
      await expect(reader.take(1)).rejects.toMatchObject({ name: "RetriableError" });
      await shop.db.sql("INSERT INTO t VALUES (2)");
      expect((await shop.run({}, reader.offset)).summaries).toEqual(["c t 2"]);
    });

    it("gives up on a connection that has gone silent", async () => {
      await using shop = await shopWith(table);
      await using reader = shop.start({ "database.query.timeout.ms": 3_000 });
      await reader.drain();
      const [row] = await shop.db.sql("SELECT pid FROM pg_stat_replication");
      process.kill(Number(row!.pid), "SIGSTOP");
      try {
        await expect(reader.take(1)).rejects.toThrow(/the server has sent nothing for/);
      } finally {
        process.kill(Number(row!.pid), "SIGCONT");
      }
    });

    it("reports problems in validation", async () => {
      await using shop = await shopWith(table);
      const check = (more: object) =>
        postgresChanges.definition.check!({
          options: requireOptions(postgresChanges.options, configTexts({ ...shop.options, ...more })),
          signal: new AbortController().signal,
        });
      expect(await check({})).toEqual({});
      expect(Object.values(await check({ "database.user": "writer" })).join()).toMatch(/replication/i);
      expect(await check({ "table.include.list": "t" })).toHaveProperty(["table.include.list"]);
      expect(await check({ "column.exclude.list": "(" })).toHaveProperty(["column.exclude.list"]);
      expect(await check({ "skipped.operations": "x" })).toHaveProperty(["skipped.operations"]);
    });
  });

  describe("TLS", () => {
    it("verifies the server and encrypts both connections", async () => {
      await using shop = await shopWith(table);
      const { ca, otherCa, clientCert, clientKey } = server.certificates;
      const verified = { "database.sslmode": "verify-full", "database.sslrootcert": ca };
      await expect(shop.run(verified)).rejects.toThrow(/127\.0\.0\.1 is not in the cert/);
      const named = { ...verified, "database.hostname": "localhost" };
      await expect(shop.run({ ...named, "database.sslrootcert": otherCa })).rejects.toThrow(/certificate/);
      await using reader = shop.start({
        ...named,
        "database.sslcert": clientCert,
        "database.sslkey": clientKey,
      });
      await reader.drain();
      const connections = await shop.db.sql(
        `SELECT DISTINCT backend_type, ssl, client_dn FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)
         WHERE usename = 'reader' AND datname = current_database() ORDER BY 1`,
      );
      expect(connections.map(Object.values)).toEqual([
        ["client backend", true, "/CN=reader"],
        ["walsender", true, "/CN=reader"],
      ]);
    });
  });
});
