// test: rows that are emitted again are marked, correct the copies, and count twice for no reader.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isRepeatedRow, json, topic as topicOf } from "../../../client/index.ts";
import { Streams } from "../../../streams/index.ts";
import { ChangeFixture, type Options } from "../../../test/connect/change-reader.ts";
import { runRepair } from "../../../test/connect/routine-work/copies.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { recordsOf, TestWorker } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { temporaryFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";
import { sink } from "../../connector.ts";
import { configTexts } from "../../options.ts";

const addColumn = "ALTER TABLE t ADD currency text DEFAULT 'EUR'";
const publish = "ALTER PUBLICATION dbz_publication ADD TABLE u";
const outdated = "outdated-rows:public.t";
const unwrapped = { transforms: "unwrap", "transforms.unwrap.type": "ExtractNewRecordState" };
const copying = {
  "insert.mode": "upsert",
  "pk.mode": "record_key",
  "auto.create": true,
  "auto.evolve": true,
};
const soon = { timeout: 30_000 };

/** The number of records that each connector of this class has received. */
const received = new Map<string, number>();
const counting = sink({
  write: (records, { connector }) =>
    void received.set(connector, (received.get(connector) ?? 0) + records.length),
});

describe("repeated rows", { ...skipWhen(missingPostgres), timeout: 120_000 }, () => {
  let server: DatabaseServer;
  let cluster: Cluster;
  let worker: TestWorker;

  beforeAll(async () => {
    [server, cluster] = await Promise.all([startPostgres(), Cluster.start({ brokers: 1 })]);
    worker = await TestWorker.start(cluster, { counting });
  }, 200_000);

  afterAll(async () => {
    await worker?.[Symbol.asyncDispose]();
    await Promise.all([server?.[Symbol.asyncDispose](), cluster?.stop()]);
  });

  /** A connector that has read two rows. */
  async function capture(options: Options, on = worker, reading = cluster) {
    const setup = "CREATE TABLE t (id int PRIMARY KEY, cents int); INSERT INTO t VALUES (1, 10), (2, 20)";
    const shop = await ChangeFixture.create(server, setup, "FOR TABLE t");
    const { name, sql } = shop.db;
    const topic = `${name}.public.t`;
    const config = configTexts({ ...shop.options, "topic.prefix": name, ...options });
    const connectors = [name];
    await on.put(name, { ...config, "connector.class": "postgres-changes" });
    await expect.poll(() => on.offsets(name), soon).toMatchObject([{ lsn: expect.anything() }]);
    return {
      name,
      topic,
      sql,
      marks: async (of = topic) => (await recordsOf(reading, of)).map(isRepeatedRow),
      flags: async (of = name) => (await on.flags(of)).map(({ id }) => id),
      /** Resolves with the sink's name once it has committed both rows. */
      async addSink(settings: Parameters<TestWorker["put"]>[1]): Promise<string> {
        const own = `${name}-${connectors.length}`;
        connectors.push(own);
        await on.put(own, { "connector.class": "counting", topics: topic, ...settings });
        await expect.poll(() => on.offsets(own), soon).toEqual([{ kafka_offset: 2 }]);
        return own;
      },
      async [Symbol.asyncDispose](): Promise<void> {
        for (const each of connectors) await on.request("DELETE", `/connectors/${each}`);
        await shop[Symbol.asyncDispose]();
      },
    };
  }

  const twice = [false, false, true, true];

  it("correct a copy unasked, while a total and a sink that appends pass over them", async () => {
    await using shop = await capture(unwrapped);
    await using copy = await server.createDatabase();
    const jdbc = { ...copy.configFor("writer"), "connector.class": "jdbc-sink", "table.name.format": "t" };
    await shop.addSink({ ...jdbc, ...copying });
    const sinks = [await shop.addSink({})];
    for (const mode of ["keep", "skip"]) sinks.push(await shop.addSink({ "repeated.rows": mode }));
    const app = new Streams(shop.name);
    let total: unknown;
    app
      .stream(topicOf(shop.topic, { value: json<{ cents: number }>() }))
      .groupBy("all", () => "all")
      .sum("total", ({ cents }) => cents)
      .toStream()
      .forEach((sum) => void (total = sum));
    await using _running = await app.start({
      bootstrap: cluster.bootstrap,
      stateFolder: temporaryFolder(),
      logLevel: "error",
    });
    await using admin = cluster.admin();
    await expect
      .poll(() => admin.listGroupOffsets(shop.name), soon)
      .toContainEqual(expect.objectContaining({ topic: shop.topic }));
    await shop.sql(addColumn);
    await expect.poll(shop.marks, soon).toEqual(twice);
    await shop.sql("INSERT INTO t VALUES (3, 1)");
    await expect.poll(() => total, soon).toBe(31);
    await expect.poll(() => copy.sql("SELECT FROM t WHERE currency = 'EUR'"), soon).toHaveLength(3);
    await expect.poll(() => sinks.map((each) => received.get(each)), soon).toEqual([3, 5, 3]);
    const flags = () => Promise.all([shop.name, ...sinks].map((each) => shop.flags(each)));
    await expect.poll(flags, soon).toEqual([[], [`repeated-rows:${shop.topic}`], [], []]);

    await runRepair(worker, `ottla connect snapshot ${shop.name} public.t`);
    await shop.sql("INSERT INTO t VALUES (4, 1)");
    await expect.poll(() => total, soon).toBe(32);
    await expect.poll(() => sinks.map((each) => received.get(each)), soon).toEqual([4, 9, 4]);
  });

  it("reach a sink that appends if a person asks for them, and no flag is raised", async () => {
    await using shop = await capture(unwrapped);
    const name = await shop.addSink({});
    await runRepair(worker, `ottla connect snapshot ${shop.name} public.t`);
    await expect.poll(() => received.get(name), soon).toBe(4);
  });

  it.each([
    ["has committed", "offsets", unwrapped],
    ["has only subscribed", "member", unwrapped],
    ["reads whole events", "offsets", {}],
  ])("wait for a command if a group that %s may not know the mark", async (_case, kind, options) => {
    await using shop = await capture(options);
    const groupId = `billing-${shop.name}`;
    await using admin = cluster.admin();
    await using consumer = cluster.consumer({ groupId, autoCommit: false });
    if (kind === "offsets")
      await admin.alterGroupOffsets(groupId, [{ topic: shop.topic, partition: 0, offset: 2 }]);
    else {
      await consumer.subscribe([shop.topic]);
      await expect.poll(() => consumer.assignment(), soon).toHaveLength(1);
    }
    await shop.sql(addColumn);
    await expect.poll(shop.flags, soon).toEqual([outdated]);
    const [flag] = await worker.flags(shop.name);
    expect([flag!.problem, await shop.marks()]).toEqual([expect.stringContaining(groupId), [false, false]]);
    await runRepair(worker, flag!.repair);
    expect([await shop.flags(), await shop.marks()]).toEqual([[], twice]);
  });

  it.each([
    ["it is a sink of whole events", {}],
    ["the group is accepted", { ...unwrapped, "accept.repeated.rows": "connect-.*" }],
    ["headers are bytes", { "header.converter": "org.apache.kafka.connect.converters.ByteArrayConverter" }],
  ])("go to a group unasked if %s", async (_case, options) => {
    await using shop = await capture(options);
    await using admin = cluster.admin();
    await admin.alterGroupOffsets(`connect-java-${shop.name}`, [
      { topic: shop.topic, partition: 0, offset: 2 },
    ]);
    await shop.sql(addColumn);
    await expect.poll(shop.marks, soon).toEqual(twice);
    expect(await shop.flags()).toEqual([]);
  });

  it("wait for a command, unless they are whole events, if the login cannot see all groups", async () => {
    await using secured = await Cluster.start({ brokers: 1, secure: true });
    const login = await secured.addUser("connect", { roles: ["connect-worker:connect,out=*"] });
    await using own = await TestWorker.start(secured, {}, {}, login);
    await using shop = await capture(unwrapped, own, secured);
    await shop.sql(addColumn);
    await expect
      .poll(() => own.flags(shop.name), soon)
      .toMatchObject([{ id: outdated, problem: expect.stringContaining("cannot see who reads them") }]);
    await runRepair(own, (await own.flags(shop.name))[0]!.repair);
    expect(await shop.marks()).toEqual(twice);
    await using whole = await capture({}, own, secured);
    await whole.sql(addColumn);
    await expect.poll(whole.marks, soon).toEqual(twice);
  });

  it("are marked after a change of the key, but rows that no reader has had are not", async () => {
    await using shop = await capture({});
    await shop.sql("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (cents)");
    await shop.sql("INSERT INTO t VALUES (3, 30)");
    await expect
      .poll(async () => (await shop.marks()).filter(Boolean).length, soon)
      .toBeGreaterThanOrEqual(2);
    await shop.sql(`CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1); ${publish}`);
    await expect.poll(() => shop.marks(`${shop.name}.public.u`), soon).toEqual([false]);
  });

  it.each([addColumn, "TRUNCATE t"])("are announced by the flag for %s", async (work) => {
    await using shop = await capture({ "backfill.auto.max.rows": 0 });
    await shop.sql(work);
    const announced = [{ problem: expect.stringContaining("__ottla.repeated") }];
    await expect.poll(() => worker.flags(shop.name), soon).toMatchObject(announced);
  });

  it("leave a flag if some of them were refused the first time", async () => {
    await using shop = await capture({});
    await shop.sql("ALTER TABLE t ADD n numeric(5, 2); INSERT INTO t VALUES (3, 30, 'NaN')");
    await expect.poll(shop.flags, soon).toEqual(["refused-rows:public.t"]);
    await shop.sql("UPDATE t SET n = 1 WHERE id = 3");
    await runRepair(worker, (await worker.flags(shop.name))[0]!.repair);
    expect(await worker.flags(shop.name)).toMatchObject([{ id: "missed-events:public.t", repair: "" }]);
  });

  it("replace the values that a compacted topic has from before a mask", async () => {
    await using shop = await capture({});
    await worker.request("PATCH", `/connectors/${shop.name}/config`, {
      "column.exclude.list": "public.t.cents",
    });
    await expect.poll(shop.flags, soon).toEqual(["revealed-values:public.t"]);
    await runRepair(worker, (await worker.flags(shop.name))[0]!.repair);
    const values = (await recordsOf(cluster, shop.topic)).map(({ value }) => String(value).includes("cents"));
    expect([values, await shop.flags()]).toEqual([[true, true, false, false], []]);
  });

  it("are skipped by a SQL sink that upserts by offset", async () => {
    await using shop = await capture(unwrapped);
    await using copy = await server.createDatabase();
    const jdbc = { ...copy.configFor("writer"), "connector.class": "jdbc-sink", "table.name.format": "t" };
    const name = await shop.addSink({ ...jdbc, ...copying, "pk.mode": "kafka" });
    await shop.sql(addColumn);
    await expect.poll(() => worker.offsets(name), soon).toEqual([{ kafka_offset: 4 }]);
    expect(await copy.sql("SELECT FROM t")).toHaveLength(2);
  });

  it("are not marked in the first backfill of a table that has had no snapshot", async () => {
    await using shop = await capture({ "snapshot.mode": "no_data" });
    await runRepair(worker, `ottla connect snapshot ${shop.name} public.t`);
    await runRepair(worker, `ottla connect snapshot ${shop.name} public.t`);
    expect(await shop.marks()).toEqual(twice);
  });

  it.each([
    ["its mode", { "snapshot.mode": "no_data" }, { "snapshot.mode": "initial" }, "t"],
    [
      "its topic",
      {},
      {
        transforms: "to",
        "transforms.to.type": "RegexRouter",
        "transforms.to.regex": "(.*)t",
        "transforms.to.replacement": "$1u",
      },
      "u",
    ],
  ])("are not marked if they are first read after a change of %s", async (_case, before, change, name) => {
    await using shop = await capture(before);
    await shop.sql("INSERT INTO t VALUES (3, 30)");
    await expect
      .poll(async () => JSON.stringify(await worker.offsets(shop.name)), soon)
      .toMatch(/(?=.*shape).*readInto/);
    await worker.request("PATCH", `/connectors/${shop.name}/config`, change);
    await runRepair(worker, `ottla connect snapshot ${shop.name} public.t`);
    expect((await shop.marks(`${shop.name}.public.${name}`)).slice(-3)).toEqual([false, false, false]);
  });

  it("are not marked in a new table's first backfill, even if a migration interrupts it", async () => {
    await using shop = await capture({});
    await shop.sql(`CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u SELECT generate_series(1, 100000);
      ANALYZE u; ${publish}`);
    const offset = async (): Promise<string> => JSON.stringify(await worker.offsets(shop.name));
    await expect.poll(offset, { ...soon, interval: 10 }).toContain("backfill_key");
    await shop.sql("ALTER TABLE u ADD n int DEFAULT 1");
    await expect.poll(() => worker.log(shop.name), { timeout: 100_000 }).toContain("100000 rows of public.u");
    await expect.poll(offset, { timeout: 100_000 }).not.toContain("backfill");
    expect((await shop.marks(`${shop.name}.public.u`)).filter((mark) => !mark).length).toBe(100_000);
  });
});
