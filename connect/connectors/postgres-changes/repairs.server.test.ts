// test: the command of a flag makes the copies of a table right, and deletes no row that it should keep.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, type Options } from "../../../test/connect/change-reader.ts";
import { copyOf, runRepair } from "../../../test/connect/routine-work/copies.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { recordsOf, TestWorker } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { runMain } from "../../../test/support/commands/run-main.ts";
import { until } from "../../../test/support/until.ts";
import { Cluster } from "../../../testing/index.ts";
import { configTexts } from "../../options.ts";

const tables = `CREATE TABLE t (id int PRIMARY KEY, n numeric(5, 2)); INSERT INTO t VALUES (1), (2), (3);
  CREATE TABLE other (id int PRIMARY KEY)`;
const reload = "TRUNCATE t; INSERT INTO t VALUES (2), (4)";
const stale = "stale-rows:public.t";
/** The repair of refused rows corrects the copies, but not the readers of events. */
const missed = "missed-events:public.t";
const avro = "io.confluent.connect.avro.AvroConverter";
const unwrapped = {
  transforms: "unwrap,key",
  "transforms.unwrap.type": "ExtractNewRecordState",
  "transforms.key.type": "ExtractField$Key",
  "transforms.key.field": "id",
};
const routed = (to: string): Options => ({
  transforms: "route",
  "transforms.route.type": "RegexRouter",
  "transforms.route.regex": ".*",
  "transforms.route.replacement": to,
});

describe("a repair", { ...skipWhen(missingPostgres), timeout: 120_000 }, () => {
  let server: DatabaseServer;
  let cluster: Cluster;
  let worker: TestWorker;

  beforeAll(async () => {
    [server, cluster] = await Promise.all([startPostgres(), Cluster.start({ brokers: 1 })]);
    worker = await TestWorker.start(cluster, {});
  }, 200_000);

  afterAll(async () => {
    await worker?.[Symbol.asyncDispose]();
    await Promise.all([server?.[Symbol.asyncDispose](), cluster?.stop()]);
  });

  /** A connector that has finished its snapshot. */
  async function capture(options: Options = {}, setup = tables) {
    const shop = await ChangeFixture.create(server, setup);
    const { name } = shop.db;
    const topic = `${name}.public.t`;
    const own = {
      "topic.prefix": name,
      "topic.creation.default.partitions": 2,
      "topic.creation.default.replication.factor": 1,
    };
    await worker.put(name, {
      ...configTexts({ ...shop.options, ...own, ...options }),
      "connector.class": "postgres-changes",
    });
    await expect.poll(() => worker.offsets(name)).toMatchObject([{ lsn: expect.anything() }]);
    const flags = async (): Promise<string[]> => (await worker.flags(name)).map(({ id }) => id).sort();
    return {
      name,
      topic,
      flags,
      sql: shop.db.sql,
      rows: async () => (await copyOf(cluster, topic)).toSorted((a, b) => Number(a.id) - Number(b.id)),
      /** The keys whose last record is no tombstone. */
      async liveKeys(of = topic): Promise<string[]> {
        const last = new Map((await recordsOf(cluster, of)).map(({ key, value }) => [String(key), value]));
        return [...last].flatMap(([key, value]) => (value === null ? [] : key)).sort();
      },
      async repair(id: string): Promise<number> {
        await expect.poll(flags).toContain(id);
        return await runRepair(worker, (await worker.flags(name)).find((flag) => flag.id === id)!.repair);
      },
      async [Symbol.asyncDispose](): Promise<void> {
        await worker.request("DELETE", `/connectors/${name}`);
        await shop[Symbol.asyncDispose]();
      },
    };
  }

  it.each([{}, { "exactly.once.support": "required" }, { "errors.stop.on.flag": true }])(
    "deletes the rows that a truncate has left, and only then (%o)",
    async (options) => {
      await using shop = await capture(options);
      await shop.sql(reload);
      await expect.poll(shop.flags).toEqual([stale]);
      expect((await shop.rows()).slice(0, 3)).toMatchObject([{ id: 1 }, { id: 2 }, { id: 3 }]);
      await shop.repair(stale);
      expect([await shop.rows(), await shop.flags()]).toMatchObject([[{ id: 2 }, { id: 4 }], []]);
      const deletes = (await recordsOf(cluster, shop.topic)).filter(({ value }) =>
        /"op":"d"/.test(String(value)),
      );
      const before = deletes.map(({ value }) => JSON.parse(String(value)).before);
      expect(before.toSorted((a, b) => a.id - b.id)).toEqual([
        { id: 1, n: null },
        { id: 3, n: null },
      ]);
    },
  );

  it.each([{ "skipped.operations": "none" }, { "delete.stale.rows": "public.*" }])(
    "needs no command with %o, and follows the transforms",
    async (options) => {
      await using shop = await capture({ ...options, ...unwrapped });
      await shop.sql(reload);
      await expect.poll(shop.liveKeys).toEqual(["2", "4"]);
      await shop.sql("TRUNCATE t; INSERT INTO t VALUES (5)");
      await expect.poll(shop.liveKeys).toEqual(["5"]);
      expect(await shop.flags()).toEqual([]);
    },
  );

  it("keeps the rows that are inserted while it deletes, and tells long keys apart", async () => {
    const first = 2n ** 60n;
    const setup = `CREATE TABLE t (id bigint PRIMARY KEY);
      INSERT INTO t SELECT ${first} + generate_series(1, 12000)`;
    await using shop = await capture(unwrapped, setup);
    await shop.sql("TRUNCATE t");
    let isRepaired = false;
    const repairing = shop.repair(stale).finally(() => {
      isRepaired = true;
    });
    for (let n = 1; !isRepaired && n < 12_000; n += 3)
      await shop.sql(`INSERT INTO t VALUES (${first} + ${n})`);
    await repairing;
    const ids = (await shop.sql("SELECT id FROM t ORDER BY id")).map(({ id }) => String(id));
    await expect.poll(shop.liveKeys).toEqual(ids);
  });

  it("takes a widened Avro key for the same key", async () => {
    await using shop = await capture({ "key.converter": avro, "value.converter": avro });
    await shop.sql(`ALTER TABLE t ALTER id TYPE bigint; ${reload}`);
    await shop.repair(stale);
    const tombstones = (await recordsOf(cluster, shop.topic)).filter(({ value }) => value === null);
    // Avro writes the numbers 1 and 3 as 2 and 6.
    expect([tombstones.map(({ key }) => key!.at(-1)).sort(), await shop.flags()]).toEqual([[2, 6], []]);
  });

  it("replaces the keys of a column that has become text", async () => {
    await using shop = await capture();
    await shop.sql("ALTER TABLE t ALTER id TYPE text");
    await expect.poll(shop.flags).toEqual([`key-format:${shop.topic}`, stale]);
    await shop.repair(stale);
    const keys = ['{"id":"1"}', '{"id":"2"}', '{"id":"3"}'];
    // A table in which 1 and "1" are the same row has now lost it.
    expect([await shop.liveKeys(), await shop.flags()]).toEqual([keys, ["outdated-rows:public.t"]]);
    await shop.repair("outdated-rows:public.t");
    expect(await shop.flags()).toEqual([]);
  });

  it("emits the rows again after the deletes of a former key, if the topic keeps their order", async () => {
    await using shop = await capture({ "topic.creation.default.partitions": 1 });
    await shop.sql("ALTER TABLE t ALTER id TYPE text");
    await shop.repair(stale);
    await expect.poll(shop.flags).toEqual([]);
    const events = (await recordsOf(cluster, shop.topic)).flatMap(
      ({ value }) => JSON.parse(String(value))?.op ?? [],
    );
    expect(events.slice(-6).join("")).toBe("dddrrr");
  });

  it("of other flags deletes nothing, and a reset clears them all", async () => {
    await using shop = await capture({ "backfill.auto.max.rows": 0 });
    await shop.sql(`${reload}; ALTER TABLE t ADD tier int DEFAULT 1`);
    await shop.repair("outdated-rows:public.t");
    expect([(await shop.rows()).length, await shop.flags()]).toEqual([4, [stale]]);
    await worker.stop(shop.name);
    await worker.request("DELETE", `/connectors/${shop.name}/offsets`);
    expect(await shop.flags()).toEqual([]);
  });

  it("that a refused row interrupts leaves a flag", async () => {
    await using shop = await capture({ "delete.stale.rows": "public.t" });
    await shop.sql(`${reload}; UPDATE t SET n = 'NaN' WHERE id = 4`);
    await expect.poll(shop.flags).toEqual(["refused-rows:public.t", stale]);
  });

  it("spares the rows of a dropped table that shared the topic", async () => {
    await using shop = await capture(routed("archive"), `${tables}; INSERT INTO other VALUES (9)`);
    await shop.sql(`DROP TABLE other; ${reload}`);
    await shop.repair(stale);
    expect([await shop.liveKeys("archive"), await shop.flags()]).toMatchObject([
      { length: 5 },
      ["undeleted-rows:public.t"],
    ]);
  });

  it("says that it cannot find the rows that retention has removed", async () => {
    await using shop = await capture({
      "topic.creation.default.partitions": 1,
      "topic.creation.default.cleanup.policy": "delete",
    });
    await using admin = cluster.admin();
    await admin.deleteRecords([{ topic: shop.topic, partition: 0, before: 1 }]);
    await shop.sql(reload);
    await shop.repair(stale);
    expect([await shop.rows(), await shop.flags()]).toMatchObject([
      [{ id: 2 }, { id: 4 }],
      ["undeleted-rows:public.t"],
    ]);
  });

  it("says that it cannot find the rows that no snapshot has read", async () => {
    await using shop = await capture({ "snapshot.mode": "no_data", "skipped.operations": "none" });
    await shop.sql(`INSERT INTO t VALUES (9); ${reload}`);
    await expect.poll(shop.flags).toEqual(["undeleted-rows:public.t"]);
    await expect.poll(shop.rows).toMatchObject([{ id: 2 }, { id: 4 }]);
  });

  it("deletes nothing from a topic that another table or connector writes to", async () => {
    await using tablesShare = await capture(routed("merged"));
    await using one = await capture({ ...routed("shards"), "table.include.list": "public.t" });
    await using _another = await capture({ ...routed("shards"), "table.include.list": "public.t" });
    for (const [shop, topic] of [
      [tablesShare, "merged"],
      [one, "shards"],
    ] as const) {
      await shop.sql(reload);
      await shop.repair(stale);
      expect((await worker.flags(shop.name)).map(({ problem }) => problem)).toEqual([
        expect.stringContaining(`shares the topic ${topic}`),
      ]);
      expect(await shop.liveKeys(topic)).toHaveLength(4);
    }
  });

  it("fills a new column of a large table on request", async () => {
    await using shop = await capture({ "backfill.auto.max.rows": 3 }, `${tables}; ANALYZE t`);
    await shop.sql("ALTER TABLE t ADD tier text NOT NULL DEFAULT 'basic'");
    await expect.poll(shop.flags).toEqual(["outdated-rows:public.t"]);
    expect(await shop.rows()).not.toContainEqual(expect.objectContaining({ tier: "basic" }));
    await shop.repair("outdated-rows:public.t");
    expect([(await shop.rows()).map(({ tier }) => tier), await shop.flags()]).toEqual([
      ["basic", "basic", "basic"],
      [],
    ]);
  });

  it.each([
    [
      "that has no place in its schema",
      "UPDATE t SET n = 'NaN' WHERE id = 1",
      "UPDATE t SET n = 7 WHERE id = 1",
    ],
    [
      "that is too large",
      "ALTER TABLE t ADD big text; UPDATE t SET n = 7, big = repeat('x', 2000000) WHERE id = 1",
      "ALTER TABLE t DROP big",
    ],
  ])("brings back a row with a value %s, while the others continue", async (_name, damage, remedy) => {
    await using shop = await capture();
    await shop.sql(`${damage}; INSERT INTO t VALUES (4)`);
    await expect.poll(shop.rows).toHaveLength(4);
    expect(await shop.repair("refused-rows:public.t")).not.toBe(0);
    expect((await shop.flags()).filter((id) => id !== missed)).toEqual(["refused-rows:public.t"]);
    await shop.sql(remedy);
    await shop.repair("refused-rows:public.t");
    expect([(await shop.rows())[0], await shop.flags()]).toMatchObject([{ id: 1, n: 7 }, [missed]]);
  });

  it.each(["avro.Avro", "protobuf.Protobuf", "json.JsonSchema"])(
    "is not needed when %s columns are widened",
    async (format) => {
      const converter = `io.confluent.connect.${format}Converter`;
      const setup = `CREATE TABLE t (id int PRIMARY KEY, a int2, b numeric(5, 2), c varchar(3),
      e numeric(5, 2)); INSERT INTO t VALUES (1, 1, 1, 'a', 1)`;
      await using shop = await capture({ "key.converter": converter, "value.converter": converter }, setup);
      await shop.sql(`ALTER TABLE t ALTER id TYPE bigint, ALTER a TYPE bigint, ALTER b TYPE numeric(9, 2),
      ALTER c TYPE text`);
      await expect
        .poll(async () => (await recordsOf(cluster, shop.topic)).length + (await shop.flags()).length)
        .toBe(2);
      expect(await worker.flags(shop.name)).toEqual([]);
      await shop.sql(`ALTER TABLE t ALTER e TYPE numeric(9, 4)`);
      await expect
        .poll(async () => (await recordsOf(cluster, shop.topic)).length + (await shop.flags()).length)
        .toBe(3);
      expect(await worker.flags(shop.name)).toEqual([]);
    },
  );

  it("holds back only the table whose new schema the registry refuses", async () => {
    await using shop = await capture({ "value.converter": avro });
    await shop.sql("ALTER TABLE t ALTER n TYPE boolean USING n > 0");
    await shop.sql("INSERT INTO t VALUES (4); INSERT INTO other VALUES (1)");
    await expect.poll(() => shop.liveKeys(`${shop.name}.public.other`)).toHaveLength(1);
    // The backfill that follows the migration clears the flag until its own rows are refused.
    const flags = await until("the table is flagged", async () => {
      const raised = await worker.flags(shop.name);
      return raised.length > 0 && raised;
    });
    expect(flags.map(({ id }) => id)).toEqual(["refused-rows:public.t"]);
    const [allow, snapshot] = flags[0]!.repair.split(" && ");
    // A backfill whose rows are refused too has made up for nothing.
    expect([await runRepair(worker, snapshot!), await shop.flags()]).toEqual([1, ["refused-rows:public.t"]]);
    await runMain([...allow!.split(" ").slice(1), "--bootstrap", cluster.bootstrap]);
    expect([await runRepair(worker, snapshot!), await shop.flags()]).toEqual([0, [missed]]);
    expect(await shop.liveKeys()).toHaveLength(4);
  });

  it("does not turn intervals into strings that a registry would refuse", async () => {
    await using shop = await capture({ "value.converter": avro });
    await shop.sql("ALTER TABLE t ADD term interval; INSERT INTO t VALUES (4, 1, '1 month')");
    await expect.poll(() => worker.flags(shop.name)).toMatchObject([{ repair: "" }]);
    await runRepair(worker, (await worker.flags(shop.name))[0]!.dismiss);
    await shop.sql("INSERT INTO t VALUES (5, 1, '1 day')");
    await expect.poll(shop.liveKeys).toHaveLength(5);
    await expect.poll(shop.flags).toEqual([]);
  });

  it("follows renamed tables, and its commands add up", async () => {
    await using shop = await capture(
      { "table.include.list": "public.t,public.other" },
      `${tables}; INSERT INTO other VALUES (1)`,
    );
    await shop.sql("ALTER TABLE t RENAME TO u; ALTER TABLE other RENAME TO v");
    await expect.poll(shop.flags).toEqual(["renamed:public.other", "renamed:public.t"]);
    for (const { repair } of await worker.flags(shop.name)) await runRepair(worker, repair);
    await expect.poll(() => shop.liveKeys(`${shop.name}.public.u`)).toHaveLength(3);
    await expect.poll(() => shop.liveKeys(`${shop.name}.public.v`)).toHaveLength(1);
    await expect.poll(shop.flags).toEqual([]);
  });

  it("lets a sink skip a table until it has a key", async () => {
    await using shop = await capture();
    await using copy = await server.createDatabase();
    const name = `${shop.name}-copy`;
    const options = {
      "insert.mode": "upsert",
      "pk.mode": "record_key",
      "auto.create": true,
      "table.name.format": "t",
    };
    const unwrap = { transforms: "unwrap", "transforms.unwrap.type": "ExtractNewRecordState" };
    await worker.put(name, {
      "connector.class": "jdbc-sink",
      "topics.regex": `${shop.name}\\..*`,
      ...copy.configFor("writer"),
      ...options,
      ...unwrap,
    });
    await shop.sql("CREATE TABLE scratch AS TABLE t; GRANT SELECT ON scratch TO reader");
    await expect.poll(() => worker.flags(name)).toHaveLength(1);
    await runRepair(worker, (await worker.flags(name))[0]!.dismiss);
    await shop.sql("INSERT INTO t VALUES (4)");
    await expect.poll(() => copy.sql("TABLE t")).toHaveLength(4);
    await shop.sql("INSERT INTO scratch VALUES (5); ALTER TABLE scratch ADD PRIMARY KEY (id)");
    await expect.poll(() => copy.sql("TABLE t")).toHaveLength(5);
    await expect.poll(() => worker.flags(name)).toEqual([]);
    await worker.request("DELETE", `/connectors/${name}`);
  });

  it("leaves a sink its rows after a key column was renamed", async () => {
    await using shop = await capture();
    await using copy = await server.createDatabase();
    const name = `${shop.name}-copy`;
    await worker.put(name, {
      "connector.class": "jdbc-sink",
      topics: shop.topic,
      ...copy.configFor("writer"),
      "insert.mode": "upsert",
      "pk.mode": "record_key",
      "delete.enabled": true,
      "unwrap.change.events": true,
      "auto.create": true,
      "table.name.format": "t",
    });
    const rows = () => copy.sql("TABLE t ORDER BY 1").catch(() => []);
    await expect.poll(rows).toHaveLength(3);
    await shop.sql("ALTER TABLE t RENAME id TO code; INSERT INTO t VALUES (4)");
    await expect.poll(() => worker.flags(name)).toHaveLength(1);
    await shop.repair(stale);
    await copy.sql((await worker.flags(name))[0]!.repair);
    await shop.sql("UPDATE t SET n = 1");
    await expect.poll(rows).toEqual([1, 2, 3, 4].map((code) => ({ code, n: "1.00" })));
    await expect.poll(() => worker.flags(name)).toEqual([]);
    await worker.request("DELETE", `/connectors/${name}`);
  });

  it("is not offered where errors.tolerance=none is set", async () => {
    await using shop = await capture({ "errors.tolerance": "none", "errors.restart": "never" });
    await shop.sql("ALTER TABLE t ADD big text; UPDATE t SET big = repeat('x', 2000000)");
    await expect.poll(() => worker.state(shop.name)).toMatch(/^FAILED/);
  });
});
