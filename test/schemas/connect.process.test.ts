// test: AvroConverter from one PostgreSQL database to another, with tasks in threads, and through an outage.
import { setTimeout as pause } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { sink } from "../../connect/connector.ts";
import { ConnectWorker } from "../../connect/worker.ts";
import { Cluster } from "../../testing/index.ts";
import { password } from "../connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../connect/servers/postgres.ts";
import { recordsOf, TestWorker } from "../connect/test-worker.ts";
import { skipWhen } from "../parts/missing.ts";
import { avroClass, newSchemaRecord, registryRelay, tolerant } from "./connect-fixture.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** The type of each column, and two of its values. */
const columns: readonly (readonly [string, string, string])[] = [
  ["smallint", "-32768", "32767"],
  ["integer DEFAULT 5", "-2147483648", "0"],
  ["bigint", "-9223372036854775808", "9007199254740993"],
  ["real", "0.1", "NaN"],
  ["double precision", "1.7976931348623157e308", "-Infinity"],
  ["numeric(38,10)", "-1234567890123456789012345678.0123456789", "0"],
  ["numeric", "0.000000000000000000000000000001", "12345678901234567890.5"],
  ["boolean", "true", "false"],
  ["text DEFAULT 'none'", "日本 😀", ""],
  ["varchar(10)", "a\\b", " "],
  ["bytea", "\\x00ff80", "\\x"],
  ["date", "0001-01-01", "2024-02-29"],
  ["time", "23:59:59.999999", "00:00:00"],
  ["timestamp", "1969-12-31 23:59:59.999999", "9999-12-31 23:59:59.000001"],
  ["timestamp(3)", "2024-03-31 02:30:00.123", "1900-01-01 00:00:00"],
  ["timestamptz", "2024-10-27 02:30:00.000001+02", "1970-01-01 00:00:00Z"],
  ["uuid", "00000000-0000-0000-0000-000000000001", "ffffffff-ffff-ffff-ffff-ffffffffffff"],
  ["jsonb", '{"id": 9007199254740993}', "[]"],
  ["integer[]", "{1,NULL,3}", "{}"],
  ["text[]", '{"a,b",""}', "{NULL}"],
];

it("a table arrives unchanged, also when a column is added", {
  ...skipWhen(missingPostgres),
  timeout: 200_000,
}, async () => {
  await using server = await startPostgres();
  const from = await server.createDatabase();
  const to = await server.createDatabase();
  const table = `CREATE TABLE t (id integer PRIMARY KEY, ${columns.map(([type], at) => `c${at} ${type}`)})`;
  const insert = (id: number, at: 1 | 2 | null, more = ""): Promise<unknown> =>
    from.sql(`INSERT INTO t VALUES (${id}, ${columns.map((one) => (at ? `'${one[at]}'` : "NULL"))}${more})`);
  await from.sql(`${table}; CREATE PUBLICATION dbz_publication FOR TABLE t`);
  await to.sql(`${table}; ALTER TABLE t OWNER TO writer`);
  await Promise.all([insert(1, 1), insert(2, 2), insert(3, null)]);
  await using worker = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": cluster.bootstrap,
      listeners: "http://127.0.0.1:0",
      "offset.storage.partitions": 1,
      "key.converter": avroClass,
      "value.converter": avroClass,
      "value.converter.ignore.default.for.nullables": true,
    },
  });
  const callConnect = async (path: string, config?: object): Promise<string> => {
    const init = {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(config),
    };
    return await (await fetch(`${worker.localUrl}/connectors${path}`, config && init)).text();
  };
  const changes = {
    "connector.class": "postgres-changes",
    "database.hostname": "127.0.0.1",
    "database.port": server.port,
    "database.user": "reader",
    "database.password": password,
    "database.dbname": from.name,
    "topic.prefix": "db",
  };
  expect(await callConnect("/from/config", changes)).not.toContain("error_code");
  const rows = {
    "connector.class": "jdbc-sink",
    ...to.configFor("writer"),
    topics: "db.public.t",
    "table.name.format": "t",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "delete.enabled": true,
    "unwrap.change.events": true,
    "auto.evolve": true,
  };
  expect(await callConnect("/to/config", rows)).not.toContain("error_code");
  const expectSame = async (): Promise<void> => {
    const select = "SELECT t::text FROM t ORDER BY id";
    const copied = async (): Promise<unknown> => {
      const status = await callConnect("?expand=status");
      return status.includes("FAILED") ? status : await to.sql(select);
    };
    await expect.poll(copied, { timeout: 30_000, interval: 250 }).toEqual(await from.sql(select));
  };
  await expectSame();
  await from.sql("ALTER TABLE t ADD COLUMN added numeric(12,2)");
  await insert(4, 1, ", 12.50");
  await insert(5, null);
  await from.sql("UPDATE t SET added = -0.01 WHERE id = 2; DELETE FROM t WHERE id = 1");
  await expectSame();
  const versions = await fetch(`${cluster.schemaRegistry}/subjects/db.public.t-value/versions`);
  expect(await versions.json()).toEqual([1, 2]);
});

it("a sink skips nothing while the registry is away for a minute", { timeout: 200_000 }, async () => {
  await using relay = await registryRelay(cluster.schemaRegistry);
  const values: unknown[] = [];
  const away = sink({ write: (all) => void values.push(...all.map(({ value }) => value)) });
  await cluster.createTopic("away", { partitions: 1 });
  await using producer = cluster.producer();
  const send = async (n: number): Promise<unknown> =>
    producer.send({ topic: "away", value: await newSchemaRecord(cluster.schemaRegistry, "away-value", n) });
  await using worker = await TestWorker.start(cluster, { away });
  const converter = { "value.converter": avroClass, "value.converter.schema.registry.url": relay.url };
  await worker.put("away", { topics: "away", ...converter, ...tolerant("away-dead") });
  await send(0);
  await expect.poll(() => worker.offsets("away")).toEqual([{ kafka_offset: 1 }]);
  for (const [index, state] of (["silent", "closing", "failing"] as const).entries()) {
    relay.state = state;
    await send(index + 1);
    // The length of the outage is what is tested.
    await pause(20_000);
    expect(await worker.state("away")).toMatch(/^RUNNING: waiting for the schema registry/);
    expect(await worker.offsets("away")).toEqual([{ kafka_offset: 1 }]);
  }
  relay.state = "up";
  await expect.poll(() => values, { timeout: 60_000 }).toEqual([0, 1, 2, 3].map((n) => ({ n })));
  await expect.poll(() => worker.state("away")).toBe("RUNNING");
  expect(await recordsOf(cluster, "away-dead")).toEqual([]);
});
