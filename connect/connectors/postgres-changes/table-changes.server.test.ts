// test: postgres-changes harms neither the application nor another connector, and follows DDL or flags
// its table.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  ChangeFixture,
  type ChangeReader,
  envelopeOf,
  summary,
} from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { TestWorker } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import type { SourceOffset, SourceRecord } from "../../connector.ts";
import { configTexts } from "../../options.ts";

const table = (name: string, ...ids: readonly number[]): string =>
  `CREATE TABLE ${name} (id int PRIMARY KEY, n int NOT NULL DEFAULT 0);
   INSERT INTO ${name} SELECT id, id FROM unnest('{${ids}}'::int[]) id;`;
const partitioned = `CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL DEFAULT 0) PARTITION BY LIST (id);
  CREATE TABLE p1 PARTITION OF t FOR VALUES IN (1); CREATE TABLE p2 PARTITION OF t FOR VALUES IN (2);
  INSERT INTO t VALUES (1), (2);`;
const admin = { "database.user": "admin" };
const onlyT = { ...admin, "table.include.list": "public.t" };
const autoset = { "replica.identity.autoset.values": "public.t:FULL" };
const stale = "stale-rows:public.t";
const fullTables = "SELECT relname FROM pg_class WHERE relreplident = 'f'";
const defaults = { ...admin, "slot.name": null };

const untilSeen = async (reader: ChangeReader, last: string): Promise<string[]> =>
  (await reader.until((records) => records.some((record) => summary(record) === last))).map(summary);

describe("postgres-changes", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  let server: DatabaseServer;
  let cluster: Cluster | undefined;
  const shopWith = (setup: string, publication: string | null = null) =>
    ChangeFixture.create(server, setup, publication);

  beforeAll(async () => {
    server = await startPostgres({ settings: ["autovacuum=off"] });
  }, 200_000);

  afterAll(() => Promise.all([server?.[Symbol.asyncDispose](), cluster?.stop()]));

  describe("and the application", () => {
    it("alters no table, captures the inserts of one without a key, and flags its updates", async () => {
      await using shop = await shopWith("CREATE TABLE t AS SELECT 1 AS n");
      const first = await shop.run(onlyT);
      await shop.db.sql("INSERT INTO t VALUES (2)");
      const second = await shop.run(onlyT, first.offset);
      expect([first.summaries, second.summaries, [...shop.flags.ids]]).toEqual([["r t"], ["c t"], []]);
      await shop.db.sql("UPDATE t SET n = 3; DELETE FROM t; SELECT pg_stat_force_next_flush()");
      const reader = shop.start(onlyT, second.offset);
      await reader.flagged("no-identity:public.t");
      await shop.db.sql("SELECT pg_stat_reset()");
      await reader.drain();
      await reader[Symbol.asyncDispose]();
      expect(await shop.db.sql(fullTables)).toEqual([]);
      expect(shop.raised.get("no-identity:public.t")?.repair).toMatch(/autoset\.values\+=public\.t:FULL$/);

      await using again = shop.start({ ...onlyT, ...autoset }, reader.offset);
      expect(await again.flagged(stale)).toMatch(/may have had changes .* has no key/);
      await shop.db.sql("INSERT INTO t VALUES (4); UPDATE t SET n = 5");
      expect([await again.summaries(), [...shop.flags.ids]]).toEqual([["c t", "u t"], [stale]]);
    });

    it("alters only the tables that replica.identity.autoset.values names", async () => {
      await using shop = await shopWith("CREATE TABLE t AS SELECT 1 AS n; CREATE TABLE u AS SELECT 1 AS n");
      const { offset } = await shop.run({ ...admin, ...autoset });
      await shop.db.sql("DELETE FROM u; UPDATE t SET n = 2; DELETE FROM t");
      expect((await shop.run(admin, offset)).summaries).toEqual(["u t", "d t"]);
      expect(await shop.db.sql(fullTables)).toEqual([{ relname: "t" }]);
    });

    it("reads a publication of inserts that is newer than its slot only when that is safe", async () => {
      await using shop = await shopWith(table("t"));
      const { offset } = await shop.run(admin);
      await shop.db.sql(`DROP PUBLICATION ottla_${shop.db.name}_inserts`);
      await shop.db.sql("INSERT INTO t VALUES (1); CREATE TABLE u AS SELECT 1 AS n");
      await using reader = shop.start(admin, offset);
      expect(await reader.summaries()).toEqual(["c t 1"]);
      // The stream ends once the slot has passed the publication, and the task then starts it again.
      expect(await reader.until(() => shop.db.sql("CHECKPOINT").then(() => false))).toEqual([]);
      await reader[Symbol.asyncDispose]();
      await using again = shop.start(admin, reader.offset);
      expect(await untilSeen(again, "r u")).toEqual(["r u"]);
      await shop.db.sql("INSERT INTO u VALUES (2)");
      expect([await again.summaries(), [...shop.flags.ids]]).toEqual([["c u"], []]);
    });

    it("does not block a new partition of a table without a key while it is stopped", async () => {
      await using shop = await shopWith(partitioned.replace("PRIMARY KEY", ""));
      const options = { ...onlyT, ...autoset };
      const { offset } = await shop.run(options);
      await shop.db.sql(`CREATE TABLE p3 PARTITION OF t FOR VALUES IN (3);
        INSERT INTO t VALUES (3); UPDATE t SET n = 1`);
      await using reader = shop.start(options, offset);
      expect(await untilSeen(reader, "r t")).toEqual(["u t", "u t", "r t"]);
    });

    it("captures the changes that follow a first key, and reads the rows again with it", async () => {
      await using shop = await shopWith("CREATE TABLE t AS SELECT generate_series(1, 3) AS id, 0 AS n");
      const { offset } = await shop.run({ ...admin, ...autoset });
      await shop.db.sql("ALTER TABLE t ADD PRIMARY KEY (id)");
      {
        await using idle = shop.start(admin, offset);
        await untilSeen(idle, "r t 3");
      }
      await shop.db.sql("UPDATE t SET n = 1 WHERE id = 1; DELETE FROM t WHERE id = 2");
      await using reader = shop.start(admin, offset);
      const events = await untilSeen(reader, "r t 3");
      expect(events.filter((each) => /^[udr] /.test(each))).toEqual(["u t 1", "d t 2", "r t 1", "r t 3"]);
    });

    it("unblocks a table whose key is dropped, and reads it again when the key is back", async () => {
      await using shop = await shopWith(table("t", 1));
      await using reader = shop.start(admin);
      await reader.drain();
      await shop.db.sql("ALTER TABLE t DROP CONSTRAINT t_pkey");
      await reader.flagged("no-identity:public.t");
      await shop.db.sql("UPDATE t SET n = 5; ALTER TABLE t ADD PRIMARY KEY (id)");
      expect(await untilSeen(reader, "r t 1")).toEqual(["r t 1"]);
      expect([[...shop.flags.ids], await shop.db.sql(fullTables)]).toEqual([[stale], []]);
    });

    it("captures the other tables while a new one is being indexed", async () => {
      await using shop = await shopWith(table("t"));
      await using other = await shop.db.session();
      const options = { ...admin, "snapshot.mode": "no_data" };
      const { offset } = await shop.run(options);
      await shop.db.sql(`${table("u", 1)} INSERT INTO t VALUES (1)`);
      await other.sql("BEGIN; CREATE INDEX ON u (n)");
      await using reader = shop.start(options, offset);
      expect(await reader.summaries()).toEqual(["c t 1"]);
      await other.sql("INSERT INTO u VALUES (2); COMMIT");
      expect(await untilSeen(reader, "r u 2")).toEqual(["r u 1", "r u 2"]);
    });

    it.each([
      ["without a key", ""],
      ["with a key", "PRIMARY KEY"],
    ])("captures a busy table %s that is created during the first snapshot", async (_name, key) => {
      await using shop = await shopWith(table("t", 1, 2, 3));
      await using reader = shop.start({ ...admin, "snapshot.fetch.size": 1 });
      await reader.take(1);
      await shop.db.sql(`CREATE TABLE u (id serial ${key})`);
      let isRead = false;
      const inserting = (async () => {
        while (!isRead) await shop.db.sql("INSERT INTO u DEFAULT VALUES");
      })();
      const records = await reader
        .until((taken) => taken.some((record) => summary(record).startsWith("c u")))
        .finally(() => (isRead = true));
      await inserting;
      const ids = [...records, ...(await reader.drain())]
        .filter((record) => summary(record).includes(" u"))
        .map((record) => (envelopeOf(record).after as { id: number }).id);
      expect(key ? new Set(ids).size : ids.length).toBe((await shop.db.sql("TABLE u")).length);
    });

    it.each(["initial", "no_data"])("starts while a table without a key is busy (%s)", async (mode) => {
      await using shop = await shopWith(`CREATE TABLE u AS SELECT generate_series(1, 2) AS n; ${table("t")}`);
      await shop.db.sql("DELETE FROM u WHERE n = 2; SELECT pg_stat_force_next_flush()");
      await using other = await shop.db.session();
      await other.sql("BEGIN; LOCK u IN SHARE UPDATE EXCLUSIVE MODE");
      const options = { ...admin, "snapshot.mode": mode };
      const { offset, summaries, warnings } = await shop.run(options);
      expect(summaries).toEqual([]);
      expect(warnings).toMatch(/public\.u was too busy/);
      await other.sql("INSERT INTO u VALUES (3); COMMIT");
      await using reader = shop.start(options, offset);
      expect((await reader.take(2)).map(summary)).toEqual(["r u", "r u"]);
    });

    it.each(["PRIMARY KEY", "UNIQUE"])("keeps a row whose duplicate goes before ADD %s", async (key) => {
      await using shop = await shopWith("CREATE TABLE t (id int NOT NULL, n int)");
      const { offset } = await shop.run({ ...admin, ...autoset });
      await shop.db.sql(`INSERT INTO t VALUES (1, 1), (1, 2); DELETE FROM t WHERE n = 2;
        ALTER TABLE t ADD ${key} (id)`);
      await using reader = shop.start(admin, offset);
      expect((await untilSeen(reader, "r t 1")).at(-1)).toBe("r t 1");
    });

    it("only warns if a few rows of a new table are deleted before it is published", async () => {
      await using shop = await shopWith(table("t"));
      const { offset } = await shop.run(admin);
      await shop.db.sql(`${table("u", 1, 2)} DELETE FROM u WHERE id = 1; SELECT pg_stat_force_next_flush()`);
      await using reader = shop.start(admin, offset);
      expect(await untilSeen(reader, "r u 2")).toEqual(["r u 2"]);
      expect(reader.hasWarned(/rows of the new table public\.u/)).toBe(true);
    });

    it("raises a flag if most rows of a new table are deleted before it is published", async () => {
      await using shop = await shopWith(table("t"));
      const { offset } = await shop.run(admin);
      await shop.db.sql(
        `${table("u", 0, 1, 2)} DELETE FROM u WHERE id < 2; SELECT pg_stat_force_next_flush()`,
      );
      await using reader = shop.start(admin, offset);
      expect(await untilSeen(reader, "r u 2")).toEqual(["r u 2"]);
      expect([...shop.flags.ids]).toEqual(["missed-events:public.u"]);
    });

    it("continues when a key is widened", async () => {
      await using shop = await shopWith(table("t", 1));
      const { offset } = await shop.run(admin);
      await shop.db.sql("ALTER TABLE t ALTER id TYPE bigint; INSERT INTO t VALUES (2)");
      await using reader = shop.start(admin, offset);
      expect(await untilSeen(reader, "r t 2")).toEqual(["c t 2", "r t 1", "r t 2"]);
    });

    it("names an uncaptured table that an existing publication blocks", async () => {
      await using shop = await shopWith(`${table("t")} CREATE TABLE u (n int)`, "FOR ALL TABLES");
      expect((await shop.run(onlyT)).warnings).toMatch(/public\.u has no replica identity/);
    });

    it("captures the other tables while a transaction loads a new one, and then all its rows", async () => {
      await using shop = await shopWith(table("t"));
      await using other = await shop.db.session();
      const { offset } = await shop.run(admin);
      await shop.db.sql(table("u", 1));
      await other.sql("BEGIN; INSERT INTO u VALUES (2)");
      await using reader = shop.start(admin, offset);
      const reading = untilSeen(reader, "c t 1");
      await expect.poll(() => reader.stalled).toMatch(/transaction/);
      await shop.db.sql("INSERT INTO t VALUES (1)");
      expect(await reading).toEqual(["c t 1"]);
      await other.sql("COMMIT");
      expect(await untilSeen(reader, "r u 2")).toEqual(["r u 1", "r u 2"]);
    });
  });

  describe("and a second connector", () => {
    it("both work with default settings, also after a reset", async () => {
      await using shop = await shopWith(table("t", 1) + table("u", 1));
      const first = { ...defaults, "table.include.list": "public.t", "snapshot.mode": "no_data" };
      const { offset } = await shop.run(first);
      await shop.db.sql("INSERT INTO t VALUES (2)");
      const second = await shop.run({ ...defaults, name: "second", "table.include.list": "public.u" });
      expect(second.summaries).toEqual(["r u 1"]);
      const reset = await shop.run(first);
      expect([reset.summaries, reset.offset.slot]).toEqual([["c t 2"], offset.slot]);
    });

    it("keeps the other's tables in a publication that they share", async () => {
      await using shop = await shopWith(table("t") + table("u"));
      const shared = { ...defaults, "publication.name": "cdc", "publication.autocreate.mode": "filtered" };
      const first = { ...shared, "table.include.list": "public.t" };
      const second = { ...shared, name: "second", "table.include.list": "public.u" };
      const offsets = [(await shop.run(first)).offset, (await shop.run(second)).offset];
      await shop.run(first, offsets[0]);
      await shop.db.sql("INSERT INTO u VALUES (1)");
      expect((await shop.run(second, offsets[1])).summaries).toEqual(["c u 1"]);
    });

    it("refuses a named slot that another reads or has claimed", async () => {
      await using shop = await shopWith(table("t"));
      await shop.run(admin);
      const second = { ...admin, name: "second" };
      await expect(shop.run(second)).rejects.toThrow(/belongs to the connector shop .* IS 'Created by/);
      await shop.db.sql(`COMMENT ON PUBLICATION ottla_${shop.db.name} IS NULL`);
      await using reader = shop.start({ name: "second" });
      await reader.drain();
      await expect(shop.start().take(1)).rejects.toThrow(/is in use by ottla second/);
    });

    it("leaves the slot debezium to the connector that has offsets for it", async () => {
      await using shop = await shopWith(table("t"), "FOR ALL TABLES");
      const { lsn } = (await shop.run({ "slot.name": "debezium" })).offset;
      await shop.db.sql("INSERT INTO t VALUES (1)");
      const second = { ...defaults, name: "second" };
      const { offset } = await shop.run(second);
      expect([offset.slot, [...shop.flags.ids]]).toEqual([
        expect.stringMatching(/^ottla_second_/),
        ["unread-slot:debezium"],
      ]);
      expect((await shop.run(defaults, { lsn, skip: 0 })).summaries).toEqual(["c t 1"]);
      await shop.db.sql("SELECT pg_drop_replication_slot('debezium')");
      await shop.run(second, offset);
      expect([...shop.flags.ids]).toEqual([]);
    });
  });

  describe.each([
    ["its own publication", null],
    ["a publication for all tables", "FOR ALL TABLES"],
  ])("with %s", (_name, publication) => {
    const swap = `${table("u", 5)} ALTER TABLE t RENAME TO old; ALTER TABLE u RENAME TO t`;

    it.each([
      ["is dropped and created", true, table("t", 1), `DROP TABLE t; ${table("t", 5)}`, /replaced/, "r t 5"],
      ["is swapped", false, table("t", 1), swap, /replaced/, "r t 5"],
      [
        "gets another key",
        true,
        table("t", 1),
        "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n); INSERT INTO t VALUES (2, 7)",
        /key of public\.t has changed from id to n/,
        "r t 7",
      ],
      [
        "gets another key column of the same name",
        false,
        table("t", 1),
        "ALTER TABLE t DROP id; ALTER TABLE t ADD id int PRIMARY KEY DEFAULT 7",
        /key column id of public\.t has been replaced/,
        "r t 7",
      ],
      [
        "has its key converted",
        true,
        table("t", 1),
        "ALTER TABLE t ALTER id TYPE text USING id || '0'",
        /converted/,
        "r t 10",
      ],
      [
        "has its key renamed",
        true,
        table("t", 1),
        "ALTER TABLE t RENAME id TO k; INSERT INTO t VALUES (2)",
        /from id to k/,
        "r t 2",
      ],
    ])("flags a table that %s, and reads it again", async (_how, isRunning, setup, change, problem, row) => {
      await using shop = await shopWith(setup, publication);
      let reader = shop.start(onlyT);
      await reader.drain();
      if (!isRunning) await reader[Symbol.asyncDispose]();
      await shop.db.sql(change);
      if (!isRunning) reader = shop.start(onlyT, reader.offset);
      await using running = reader;
      await untilSeen(running, row);
      expect(await running.flagged(stale)).toMatch(problem);
    });

    it("continues if the replaced table had no rows, and after a reset", async () => {
      await using shop = await shopWith(table("t"), publication);
      await using reader = shop.start(onlyT);
      await reader.drain();
      await shop.db.sql(`DROP TABLE t; ${table("t", 5)}`);
      expect((await reader.take(1))[0]!.key).toEqual({ id: 5 });
      await reader[Symbol.asyncDispose]();
      await shop.db.sql(`INSERT INTO t VALUES (6); DROP TABLE t; ${table("t", 7)}`);
      expect((await shop.run(onlyT)).summaries.join()).toMatch(/^r t 7(,c t 7)?$/);
    });

    it("reads the rows of tables that enter the capture, and resumes that snapshot", async () => {
      await using shop = await shopWith(partitioned + table("u", 3, 4), publication);
      const options = { ...admin, "table.include.list": "public.[tuv]", "snapshot.fetch.size": 1 };
      let { offset } = await shop.run(onlyT);
      {
        await using reader = shop.start(options, offset);
        expect((await reader.take(1)).map(summary)).toEqual(["r u 3"]);
        offset = reader.offset;
      }
      await using reader = shop.start(options, offset);
      expect(await reader.summaries()).toEqual(["r u 4"]);
      await shop.db.sql(`${table("later", 5)} ALTER TABLE later RENAME TO v`);
      expect(await untilSeen(reader, "r v 5")).toEqual(["r v 5"]);
      await shop.db.sql(`${table("p6", 6)} ALTER TABLE t ATTACH PARTITION p6 FOR VALUES IN (6)`);
      expect((await untilSeen(reader, "r t 6")).filter((each) => each !== "c t 6")).toEqual(["r t 6"]);
      await shop.db.sql("CREATE TABLE p7 PARTITION OF t FOR VALUES IN (7); INSERT INTO t VALUES (7)");
      const records = await reader.until(() => String(reader.offset.known_tables).match(/(\d+,){3}\d+\]/));
      expect([...records.map(summary), ...(await reader.summaries())]).toEqual(["c t 7"]);
    });

    it.each([
      ["a partition is dropped", "DROP TABLE p1", {}, [stale]],
      ["a partition is truncated", "TRUNCATE p1", {}, [stale]],
      ["a partition is dropped after its first row", "INSERT INTO t VALUES (3); DROP TABLE p3", {}, [stale]],
      [
        "a partition is detached and attached again",
        `ALTER TABLE t DETACH PARTITION p1; DELETE FROM p1;
         ALTER TABLE t ATTACH PARTITION p1 FOR VALUES IN (1)`,
        {},
        [stale],
      ],
      ["an empty partition is dropped", "DROP TABLE p3", {}, []],
      ["a partition is rewritten", "VACUUM FULL p1", {}, []],
      ["stale rows are accepted", "DROP TABLE p1", { "accept.stale.rows": "public.t" }, []],
    ])("continues if %s", async (_name, change, more, flags) => {
      await using shop = await shopWith(`${partitioned} CREATE TABLE p3 PARTITION OF t DEFAULT`, publication);
      const { offset } = await shop.run(onlyT);
      await shop.db.sql(change);
      await shop.db.sql("UPDATE t SET n = 1 WHERE id = 2");
      await using reader = shop.start({ ...onlyT, ...more }, offset);
      expect([...(await reader.summaries()), ...(await reader.summaries())].at(-1)).toBe("u t 2");
      expect([...shop.flags.ids]).toEqual(flags);
    });
  });

  it("does not take a truncated partition for its table if another has just been added", async () => {
    await using shop = await shopWith(`${partitioned} DROP TABLE p2`, "FOR ALL TABLES");
    await using reader = shop.start({
      ...onlyT,
      "skipped.operations": "none",
      "heartbeat.interval.ms": 60_000,
    });
    await reader.take(1);
    await shop.db.sql("INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 1");
    await reader.take(1);
    await shop.db.sql("CREATE TABLE p2 PARTITION OF t DEFAULT; TRUNCATE p1; INSERT INTO t VALUES (2)");
    expect([await untilSeen(reader, "c t 2"), [...shop.flags.ids]]).toEqual([["c t 2"], [stale]]);
  });

  it("flags a converted column that has a default, but not VACUUM FULL", async () => {
    await using shop =
      await shopWith(`${table("t", 1)} ALTER TABLE t ADD a int DEFAULT 5, ADD b int DEFAULT 5;
      ${table("u", 1)} ALTER TABLE u ADD a int DEFAULT 5`);
    const options = { ...admin, "backfill.auto.max.rows": 0 };
    const { offset } = await shop.run(options);
    await shop.db.sql("VACUUM FULL u");
    await shop.db.sql("ALTER TABLE t ALTER a TYPE int USING a * 100");
    await using reader = shop.start(options, offset);
    await reader.flagged("outdated-rows:public.t");
    expect([...shop.flags.ids]).toEqual(["outdated-rows:public.t"]);
  });

  it("reads a new table again if it is renamed before the connector has seen it", async () => {
    await using shop = await shopWith(table("t"), "FOR ALL TABLES");
    const { offset } = await shop.run();
    await shop.db.sql(`${table("draft", 1)} ALTER TABLE draft RENAME TO u`);
    await using reader = shop.start({}, offset);
    expect(await untilSeen(reader, "r u 1")).toEqual(["c draft 1", "r u 1"]);
  });

  it("flags two tables with one topic, and refuses an included table without its schema", async () => {
    await using shop = await shopWith(table("a_b") + table('"a b"'));
    const bare = { ...admin, "table.include.list": "a_b" };
    await expect(shop.run(bare)).rejects.toThrow("lacks its schema; write public.a_b");
    await shop.run(admin);
    const [option, value] = shop.raised.get("shared-topic:shop.public.a_b")!.set!;
    shop.flags.clear("shared-topic:shop.public.a_b");
    await shop.run({ ...admin, [option]: value });
    expect([...shop.flags.ids]).toEqual([]);
  });

  it.each([
    "io.confluent.connect.avro.AvroConverter",
    "io.confluent.connect.protobuf.ProtobufConverter",
    "io.confluent.connect.json.JsonSchemaConverter",
  ])("continues with %s when a key is added or the identity changes", async (converter) => {
    await using shop = await shopWith(`${table("u", 1)} CREATE UNIQUE INDEX other ON u (n);
      CREATE TABLE t (id int); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)`);
    cluster ??= await Cluster.start({ brokers: 1 });
    await using worker = await TestWorker.start(cluster, {});
    const { name } = shop.db;
    const settings = { "topic.prefix": name, "key.converter": converter, "value.converter": converter };
    const config = configTexts({ ...shop.options, ...admin, ...settings, "accept.stale.rows": "public.u" });
    const nulls = converter.includes("protobuf") && { "value.converter.optional.for.nullables": true };
    await worker.put(name, { ...config, ...nulls, "connector.class": "postgres-changes" });
    await expect.poll(() => worker.offsets(name)).toHaveLength(1);
    await shop.db.sql(`ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t VALUES (2);
      ALTER TABLE u REPLICA IDENTITY USING INDEX other; DELETE FROM u; INSERT INTO u VALUES (2, 2);
      ALTER TABLE u REPLICA IDENTITY DEFAULT; DELETE FROM u`);
    const [row] = await shop.db.sql("SELECT (pg_current_wal_flush_lsn() - '0/0')::float8 AS lsn");
    await expect.poll(async () => (await shop.slot())?.confirmed).toBeGreaterThanOrEqual(Number(row!.lsn));
  });

  it.each([
    [null, [], [stale]],
    ["t", [], [stale]],
    ["none", ["t t"], []],
  ])("emits or flags a truncate (skipped.operations=%s)", async (skipped, events, flags) => {
    await using shop = await shopWith(table("t", 1) + table("empty"));
    const { offset } = await shop.run(admin);
    await shop.db.sql(`TRUNCATE t; ${skipped === "none" ? "" : "TRUNCATE empty;"} INSERT INTO t VALUES (2)`);
    const { summaries } = await shop.run({ ...admin, "skipped.operations": skipped }, offset);
    expect([summaries, [...shop.flags.ids]]).toEqual([[...events, "c t 2"], flags]);
  });

  it("flags a table that is removed from the publication, until its command is run", async () => {
    await using shop = await shopWith(table("t", 1) + table("u"), "FOR TABLE t, u");
    const options = { ...admin, "table.include.list": "public.t,public.u" };
    const { offset } = await shop.run(options);
    await shop.db.sql("ALTER PUBLICATION dbz_publication DROP TABLE t; INSERT INTO u VALUES (1)");
    await using reader = shop.start(options, offset);
    expect([await reader.summaries(), [...shop.flags.ids]]).toEqual([["c u 1"], ["unpublished:public.t"]]);
    await shop.db.sql(shop.raised.get("unpublished:public.t")!.repair!);
    await untilSeen(reader, "r t 1");
    expect([...shop.flags.ids]).toEqual([stale]);
  });

  it("flags a table that it had to publish again", async () => {
    await using shop = await shopWith(table("t", 1) + table("u"), "FOR TABLE t, u");
    const options = { ...admin, "publication.autocreate.mode": "filtered" };
    const { offset } = await shop.run(options);
    await shop.db.sql("ALTER PUBLICATION dbz_publication DROP TABLE t");
    await using reader = shop.start(options, offset);
    expect(await reader.flagged(stale)).toMatch(
      /public\.t may have had changes while they were not published/,
    );
  });

  it("flags a new table that it may not read, and captures the others", async () => {
    await using shop = await shopWith(table("t"), "FOR TABLE t");
    const { offset } = await shop.run();
    await shop.db.sql(
      `${table("u", 1)} REVOKE ALL ON u FROM reader; ALTER PUBLICATION dbz_publication ADD TABLE u`,
    );
    await using reader = shop.start({}, offset);
    expect(await reader.flagged("outdated-rows:public.u")).toMatch(/GRANT SELECT ON "public"."u"/);
    await shop.db.sql("INSERT INTO t VALUES (1)");
    expect(await reader.summaries()).toEqual(["c t 1"]);
  });

  it("does not read a table with a deferrable key again for a row that is inserted and deleted", async () => {
    await using shop = await shopWith(table("t", 1).replace("KEY", "KEY DEFERRABLE"));
    const { offset } = await shop.run({ ...admin, ...autoset });
    await shop.db.sql("INSERT INTO t VALUES (2); DELETE FROM t WHERE id = 2");
    await using reader = shop.start(admin, offset);
    const events = [...(await reader.summaries()), ...(await reader.summaries())];
    expect(events.filter((each) => /^[cdr] /.test(each))).toEqual(["c t 2", "d t 2"]);
    expect(reader.offset.known_tables).toContain('"pending":[]');
  });

  it("never requires more in a value than its topic's first schema did", async () => {
    await using shop = await shopWith(
      "CREATE TABLE t (id int NOT NULL); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)",
    );
    const first = await shop.run(admin);
    await shop.db.sql("ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t VALUES (2)");
    const { records, summaries } = await shop.run(admin, first.offset);
    expect([summaries[0], records[0]!.valueSchema]).toEqual(["c t 2", first.records[0]!.valueSchema]);
  });

  it.each([
    ["differ", "n", "c t 4"],
    ["are otherwise equal", "0", "r t 4"],
  ])("loses no row when a deferrable key is shifted, if the rows %s", async (_name, other, last) => {
    await using shop = await shopWith(`CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, n int NOT NULL);
      ${other === "n" ? "ALTER TABLE t ADD UNIQUE (n) DEFERRABLE;" : ""}
      ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t SELECT n, ${other} FROM generate_series(1, 3) n`);
    const records: SourceRecord[] = [];
    let offset: SourceOffset = {};
    for (const count of [3, 3]) {
      await using reader = shop.start(admin, offset);
      records.push(...(await reader.take(count)));
      offset = reader.offset;
      if (records.length === 3) await shop.db.sql("UPDATE t SET id = id + 1");
    }
    await using reader = shop.start(admin, offset);
    records.push(...(await reader.until((taken) => taken.some((record) => summary(record) === last))));
    records.push(...(await reader.drain()));
    const copy = new Map(
      records.map((each) => [JSON.stringify(each.key), each.value && envelopeOf(each).after]),
    );
    expect([...copy.values()].filter(Boolean)).toEqual(await shop.db.sql("SELECT * FROM t ORDER BY id"));
  });
});
