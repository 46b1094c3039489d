// test: the sink does not write change events into their own table, but fills a copy of the same name.
import { describe, expect, it } from "vitest";
import { SinkFixture } from "../../../../test/connect/jdbc-sink-fixture.ts";
import { password } from "../../../../test/connect/servers/database-server.ts";
import { databaseKinds } from "../../../../test/connect/servers/databases.ts";
import { startPostgres } from "../../../../test/connect/servers/postgres.ts";
import { TestWorker, valuesOf } from "../../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { Cluster } from "../../../../testing/index.ts";

const kind = databaseKinds.find(({ dialect }) => dialect === "postgresql")!;
const table = "CREATE TABLE t (id INT PRIMARY KEY, n INT); CREATE PUBLICATION changes FOR TABLE t";
const soon = { timeout: 30_000 };
const topic = "shop.public.t";

describe("a sink that is fed by postgres-changes", { ...skipWhen(kind.missing), timeout: 120_000 }, () => {
  const sink = new SinkFixture(kind);

  it("leaves the captured table alone, and writes to a captured copy on another server", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await using other = await startPostgres();
    await using copy = await other.createDatabase(sink.db.name);
    await using worker = await TestWorker.start(cluster, {});
    await copy.sql(table);
    await copy.sql("SELECT pg_create_logical_replication_slot('onward', 'pgoutput')");
    await sink.db.sql(table);
    await worker.put("source", {
      "connector.class": "postgres-changes",
      "database.hostname": "127.0.0.1",
      "database.port": sink.server.port,
      "database.user": "reader",
      "database.password": password,
      "database.dbname": sink.db.name,
      "publication.name": "changes",
      "topic.prefix": "shop",
    });
    await expect.poll(() => sink.rows("SELECT state FROM pg_stat_replication"), soon).toEqual(["streaming"]);
    await sink.db.sql("INSERT INTO t VALUES (1, 0)");
    await sink.db.sql("UPDATE t SET n = 1");
    await expect.poll(() => valuesOf(cluster, topic), soon).toHaveLength(2);

    const common = {
      "connector.class": "jdbc-sink",
      topics: topic,
      "insert.mode": "upsert",
      "pk.mode": "record_key",
    };
    const unwrapping = { ...common, "unwrap.change.events": true };
    const extracting = {
      ...common,
      transforms: "x",
      "transforms.x.type": "io.debezium.transforms.ExtractNewRecordState",
    };
    for (const [name, config] of Object.entries({ unwrapping, extracting })) {
      // The host names differ, so only the server can prove that the table is the same.
      const url = sink.db.url.replace("127.0.0.1", "localhost");
      await worker.put(name, { ...config, ...sink.db.configFor("writer"), "connection.url": url });
      await expect.poll(() => worker.state(name), soon).toMatch(/^FAILED: .*allow\.source\.table/);
    }
    await worker.put("flat", {
      ...common,
      ...sink.db.configFor("writer"),
      "auto.evolve": false,
      transforms: "x,y",
      "transforms.x.type": "ExtractField$Value",
      "transforms.x.field": "after",
      "transforms.y.type": "ReplaceField$Value",
      "transforms.y.exclude": "id",
      "pk.mode": "record_value",
      "pk.fields": "n",
    });
    await expect.poll(() => worker.state("flat"), soon).toMatch(/^FAILED: .*-0-0 was captured/);
    await worker.put("extracting", { ...extracting, ...copy.configFor("writer") });
    await expect.poll(() => copy.sql("SELECT n FROM t"), soon).toEqual([{ n: 1 }]);
    expect(await valuesOf(cluster, topic)).toHaveLength(2);
  });

  it("recognizes a snapshot by its slot, unless it is allowed to write back", async () => {
    await sink.db.sql(table);
    const [lsn] = await sink.rows(
      "SELECT lsn - '0/0' FROM pg_create_logical_replication_slot('own', 'pgoutput')",
    );
    const source = { db: sink.db.name, schema: "public", table: "t", lsn: Number(lsn), txId: null };
    const events = [{ value: { op: "r", source, after: { id: 1 } } }];
    const options = { "unwrap.change.events": true };
    await expect(sink.write(options, events)).rejects.toThrow("was captured from t");
    await sink.write({ ...options, "allow.source.table": true }, events);
    expect(await sink.rows()).toEqual(["1|null"]);
  });
});

for (const each of databaseKinds) {
  describe(`a sink that is fed by jdbc-source in ${each.name}`, {
    ...skipWhen(each.missing),
    timeout: 120_000,
  }, () => {
    const sink = new SinkFixture(each);

    it("writes to any table but the source's", async () => {
      await using cluster = await Cluster.start({ brokers: 1 });
      await using worker = await TestWorker.start(cluster, {});
      await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)");
      const reading = { mode: "incrementing", "incrementing.column.name": "id", "table.whitelist": "t" };
      await worker.put("jdbc-source", { ...sink.db.configFor("reader"), ...reading, "topic.prefix": "" });
      const writing = { ...sink.db.configFor("writer"), topics: "t", "auto.create": true };
      await worker.put("jdbc-sink", writing);
      await expect.poll(() => worker.state("jdbc-sink"), soon).toMatch(/^FAILED: .*allow\.source\.table/);
      await worker.put("jdbc-sink", { ...writing, "table.name.format": "copied" });
      await expect.poll(() => sink.rows("SELECT id FROM copied"), soon).toEqual(["1"]);
    });
  });
}
