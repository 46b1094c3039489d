// test: the topics of copied tables are compacted, without losing history or refusing a record. The worker
// has only its documented role.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, type Options } from "../../../test/connect/change-reader.ts";
import { copyOf, differences, runRepair } from "../../../test/connect/routine-work/copies.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { recordsOf, TestWorker } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { sink } from "../../connector.ts";
import { configTexts } from "../../options.ts";

const table = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)";
const reload = "TRUNCATE t; INSERT INTO t VALUES (2), (4)";
const stale = "stale-rows:public.t";
const avro = "io.confluent.connect.avro.AvroConverter";
const month = "2592000000";
const creation = "topic.creation.default";

function chain(...steps: readonly (readonly [type: string, options?: Options])[]): Options {
  const settings = steps.flatMap(([type, options], at) =>
    Object.entries({ type, ...options }).map(([key, value]) => [`transforms.s${at}.${key}`, value]),
  );
  return { transforms: steps.map((_step, at) => `s${at}`).join(), ...Object.fromEntries(settings) };
}
const unwrap = ["ExtractNewRecordState"] as const;
const extractId = ["ExtractField$Key", { field: "id" }] as const;
const merge = ["RegexRouter", { regex: "(.*)\\.public.*", replacement: "$1.all" }] as const;

describe("a new topic", { ...skipWhen(missingPostgres), timeout: 120_000 }, () => {
  let server: DatabaseServer;
  let cluster: Cluster;
  let worker: TestWorker;
  const sinkKeys = new Map<string, unknown>();

  beforeAll(async () => {
    const settings = { "log.retention.hours": 720, "log.cleaner.backoff.ms": 50 };
    [server, cluster] = await Promise.all([
      startPostgres(),
      Cluster.start({ brokers: 1, secure: true, settings }),
    ]);
    const roles = ["connect-worker:connect,in=*,out=*"];
    const { ssl, sasl } = await cluster.addUser("connect", { roles });
    const keys = sink({
      write(records) {
        for (const { id, key } of records) sinkKeys.set(id, key);
      },
    });
    worker = await TestWorker.start(cluster, { keys }, {}, { ssl, sasl });
  }, 200_000);

  afterAll(async () => {
    await worker?.[Symbol.asyncDispose]();
    await Promise.all([server?.[Symbol.asyncDispose](), cluster?.stop()]);
  });

  /** A connector that has finished its snapshot into a single topic. */
  async function capture(options: Options = {}, setup = table) {
    const shop = await ChangeFixture.create(server, setup);
    const { db } = shop;
    const { name } = db;
    const admin = cluster.admin();
    const own = { "connector.class": "postgres-changes", "topic.prefix": name };
    await worker.put(
      name,
      configTexts({ ...shop.options, ...own, [`${creation}.partitions`]: 1, ...options }),
    );
    await expect.poll(() => worker.offsets(name)).toMatchObject([{ lsn: expect.anything() }]);
    const topic = (await admin.listTopics()).find((each) => each.name.startsWith(`${name}.`))!.name;
    const flags = async (): Promise<string[]> => (await worker.flags(name)).map(({ id }) => id).sort();
    return {
      name,
      topic,
      db,
      admin,
      flags,
      differences: async () => await differences(db, "t", await copyOf(cluster, topic)),
      async settings(): Promise<(string | null | undefined)[]> {
        const [found] = await admin.describeConfigs([{ type: "topic", name: topic }]);
        return ["cleanup.policy", "min.compaction.lag.ms", "delete.retention.ms"].map(
          (key) => found!.configs.find((each) => each.name === key)?.value,
        );
      },
      async repair(id: string): Promise<void> {
        await expect.poll(flags).toContain(id);
        await runRepair(worker, (await worker.flags(name)).find((flag) => flag.id === id)!.repair);
      },
      async [Symbol.asyncDispose](): Promise<void> {
        await worker.request("DELETE", `/connectors/${name}`);
        await Promise.all([shop[Symbol.asyncDispose](), admin.close()]);
      },
    };
  }

  it.each<[string, Options, string?, string?]>([
    ["the defaults", {}],
    ["plain rows and keys", chain(unwrap, extractId)],
    ["another name", chain(merge)],
    ["plain JSON", { "key.converter": "JsonConverter", "key.converter.schemas.enable": false }],
    ["a retention of its own", { [`${creation}.retention.ms`]: 100_000_000 }, "100000000", "100000000"],
    ["a short retention", { [`${creation}.retention.ms`]: 3_600_000 }, "3600000", "86400000"],
    ["a lag of its own", { [`${creation}.min.compaction.lag.ms`]: 5 }, "5"],
  ])("is compacted with %s", async (_name, options, lag = month, tombstones = month) => {
    await using shop = await capture(options);
    expect(await shop.settings()).toEqual(["compact", lag, tombstones]);
  });

  const pair = "CREATE TABLE t (id int, n int, PRIMARY KEY (id, n)); INSERT INTO t VALUES (1, 2)";
  const outbox = `CREATE TABLE t (id int PRIMARY KEY, aggregatetype text, aggregateid int, payload text);
    INSERT INTO t VALUES (1, current_database() || '.public.t', 1, 'a')`;

  it.each<[string, Options, string?]>([
    ["a policy of its own", { [`${creation}.cleanup.policy`]: "delete" }],
    ["a limit on its size", { [`${creation}.retention.bytes`]: 1_000_000 }],
    ["unlimited retention", { [`${creation}.retention.ms`]: -1 }],
    ["no key", {}, "CREATE TABLE t (id int); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)"],
    [
      "a nullable key",
      { "message.key.columns": "public.t:n" },
      `${table}; ALTER TABLE t REPLICA IDENTITY FULL`,
    ],
    [
      "deletes that lack the key",
      {},
      `${table}; ALTER TABLE t ALTER n SET NOT NULL; CREATE UNIQUE INDEX i ON t (n);
       ALTER TABLE t REPLICA IDENTITY USING INDEX i`,
    ],
    ["truncate events", { "skipped.operations": "none" }],
    ["no tombstones", { "tombstones.on.delete": false }],
    ["accepted stale rows", { "accept.stale.rows": "public.t" }],
    ["dropped deletes", chain(["ExtractNewRecordState", { "delete.tombstone.handling.mode": "drop" }])],
    ["a part of the key", chain(extractId), pair],
    ["an outbox", chain(["EventRouter", { "route.topic.replacement": "${routedByValue}" }]), outbox],
    ["a topic for each day", chain(["TimestampRouter"])],
    ["two tables", chain(merge), `${table}; CREATE TABLE u (id int PRIMARY KEY)`],
    ["a schema in its keys", { "key.converter": "JsonConverter" }],
    ["keys of a registry", { "key.converter": avro }],
  ])("is not compacted with %s", async (_name, options, setup = table) => {
    await using shop = await capture(options, setup);
    expect((await shop.settings()).slice(0, 2)).toEqual(["delete", "0"]);
  });

  it.each([{}, { "exactly.once.support": "required" }])(
    "takes records without a key later on, and a sink gets them as such (%o)",
    async (options) => {
      await using shop = await capture(options);
      await worker.request("PATCH", `/connectors/${shop.name}/config`, { "skipped.operations": "none" });
      await worker.stop(shop.name);
      await worker.request("PUT", `/connectors/${shop.name}/resume`);
      await shop.db.sql(reload);
      const operations = async (): Promise<string> =>
        (await recordsOf(cluster, shop.topic)).map(({ value }) => JSON.parse(String(value))?.op).join("");
      await expect.poll(operations).toBe("rrrtdddcc");
      await shop.db.sql("TRUNCATE t");
      await expect.poll(operations).toBe("rrrtdddcctdd");
      await shop.db.sql(
        "ALTER TABLE t REPLICA IDENTITY FULL, DROP CONSTRAINT t_pkey; INSERT INTO t VALUES (7)",
      );
      await expect.poll(operations).toMatch(/^rrrtdddcctddc/);
      await worker.put("keys", { topics: shop.topic });
      const keyless = (await recordsOf(cluster, shop.topic)).filter(({ key }) => !JSON.parse(String(key)));
      expect(keyless.length).toBeGreaterThanOrEqual(3);
      await expect
        .poll(() => keyless.map(({ offset }) => sinkKeys.get(`${shop.topic}-0-${offset}`)))
        .toEqual(keyless.map(() => null));
      expect(await shop.flags()).not.toContain(`key-format:${shop.topic}`);
    },
  );

  it("that cannot take a record without a key names a remedy that keeps its rows", async () => {
    await using shop = await capture({
      [`${creation}.cleanup.policy`]: "compact",
      [`${creation}.min.compaction.lag.ms`]: 5,
      "key.converter": avro,
      "skipped.operations": "none",
      "accept.stale.rows": "public.t",
    });
    const status = async (): Promise<string> =>
      JSON.stringify(await worker.request("GET", `/connectors/${shop.name}/status`));
    await shop.db.sql("TRUNCATE t");
    await expect.poll(status).toContain("set its retention.ms=-1 and cleanup.policy=delete, and restart");
    const set = { "retention.ms": -1, "cleanup.policy": "delete" };
    await shop.admin.alterConfigs([{ subject: { type: "topic", name: shop.topic }, set }]);
    await expect.poll(async () => (await shop.settings())[0]).toBe("delete");
    await worker.request("POST", `/connectors/${shop.name}/restart?includeTasks=true`);
    const operations = async (): Promise<string> =>
      (await recordsOf(cluster, shop.topic)).map(({ value }) => JSON.parse(String(value))?.op).join("");
    await expect.poll(operations).toBe("rrrt");
  });

  it("keeps its history for the lag, and afterwards the rows that a repair and a new copy need", async () => {
    const cleaning = { [`${creation}.segment.ms`]: 1, [`${creation}.min.cleanable.dirty.ratio`]: 0 };
    await using shop = await capture(cleaning);
    await using aged = await capture({ ...cleaning, [`${creation}.retention.ms`]: 1 });
    const hasFirstRecord = async (topic: string) => (await recordsOf(cluster, topic))[0]?.offset === 0;
    for (const { db } of [shop, aged]) await db.sql("DELETE FROM t WHERE id = 1");
    const afterUpdates = async (): Promise<boolean> => {
      for (const { db } of [shop, aged]) await db.sql("UPDATE t SET n = n + 1 WHERE id = 2");
      return await hasFirstRecord(aged.topic);
    };
    await expect.poll(afterUpdates).toBe(false);
    expect(await hasFirstRecord(shop.topic)).toBe(true);
    await expect.poll(aged.differences).toEqual([]);
    await aged.db.sql(reload);
    await aged.repair(stale);
    expect([await aged.differences(), await aged.flags()]).toEqual([[], []]);
  });

  it("that is compacted only after retention has removed keys keeps a flag without a repair", async () => {
    await using shop = await capture({ [`${creation}.cleanup.policy`]: "delete" });
    await shop.admin.deleteRecords([{ topic: shop.topic, partition: 0, before: 1 }]);
    const subject = { type: "topic", name: shop.topic } as const;
    await shop.admin.alterConfigs([{ subject, set: { "cleanup.policy": "compact" } }]);
    await shop.db.sql(reload);
    await shop.repair(stale);
    const flags = await worker.flags(shop.name);
    expect(flags).toMatchObject([{ id: "undeleted-rows:public.t", repair: "" }]);
    expect(flags[0]!.problem).toContain("__ottla.repeated");
    expect(await runRepair(worker, /`(.+)`/.exec(flags[0]!.problem)![1]!)).toBe(0);
    expect(await shop.flags()).toEqual(["undeleted-rows:public.t"]);
  });

  it("that you compact stays flagged while it has the old bytes of a widened key", async () => {
    await using shop = await capture({ [`${creation}.cleanup.policy`]: "compact", "key.converter": avro });
    await shop.db.sql(`ALTER TABLE t ALTER id TYPE bigint; ${reload}`);
    await shop.repair(stale);
    expect(await shop.flags()).toEqual([`key-format:${shop.topic}`]);
  });
});
