// test: rows of PostgreSQL go through a topic into a second database and into S3, while rows change, and
// workers and brokers are killed. In the end both must equal the source.
import { setTimeout as sleep } from "node:timers/promises";
import { GetObjectCommand, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { expect, it } from "vitest";
import { password, type Session } from "../connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../connect/servers/postgres.ts";
import { missingS3, type S3Server, startS3 } from "../connect/servers/s3.ts";
import { skipWhen } from "../parts/missing.ts";
import { Workers } from "./connect/workers.ts";
import { createTopic, runCluster } from "./running-cluster.ts";

const rows = 200_000;
const changeForMs = 25_000;
const topic = "bank.public.orders";

/** Inserts, updates and deletes in small transactions. */
async function change(database: Session): Promise<void> {
  const endMs = Date.now() + changeForMs;
  for (let round = 0; Date.now() < endMs; round++) {
    const first = rows + round * 100;
    await database.sql(`BEGIN;
      INSERT INTO orders SELECT n, 'card ' || n, n % 997, now()
        FROM generate_series(${first}, ${first + 99}) AS n;
      UPDATE orders SET amount = amount + 1, at = now() WHERE id % 5003 = ${round % 5003};
      DELETE FROM orders WHERE id % 7001 = ${round % 7001};
      COMMIT`);
    await sleep(5);
  }
}

async function contentOf(database: Session): Promise<unknown> {
  const [row] = await database.sql(
    `SELECT count(*) AS count, sum(amount) AS sum,
       md5(string_agg(id || ':' || amount, ',' ORDER BY id)) AS hash FROM orders`,
  );
  return { ...row, sum: String(row?.sum) };
}

interface StoredRow {
  readonly id: number;
  readonly amount: number;
  readonly __deleted: string;
}

/** Replays the files in the order of their offsets. */
async function rowsInS3({ client }: S3Server, Bucket: string): Promise<Map<number, number>> {
  const found = new Map<number, number>();
  const offsets = new Set<string>();
  let token: string | undefined;
  do {
    const more = token === undefined ? {} : { ContinuationToken: token };
    const page = await client.send(new ListObjectsV2Command({ Bucket, ...more }));
    for (const { Key = "" } of page.Contents ?? []) {
      expect(offsets.has(Key)).toBe(false);
      offsets.add(Key);
      const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
      for (const line of (await Body!.transformToString()).trimEnd().split("\n")) {
        const row = JSON.parse(line) as StoredRow;
        if (row.__deleted === "true") found.delete(row.id);
        else found.set(row.id, row.amount);
      }
    }
    token = page.NextContinuationToken;
  } while (token !== undefined);
  return found;
}

const unwrap = {
  transforms: "unwrap",
  "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState",
};

it("both ends equal the source while workers and brokers are killed", {
  ...skipWhen(missingPostgres ?? missingS3),
  timeout: 400_000,
}, async () => {
  await using s3 = await startS3();
  const bucket = await s3.createBucket();
  await using server = await startPostgres();
  await using database = await server.createDatabase();
  await database.sql("CREATE TABLE orders (id BIGINT PRIMARY KEY, card TEXT, amount INT, at TIMESTAMPTZ)");
  await database.sql(
    `INSERT INTO orders SELECT n, 'card ' || n, n % 997, now() FROM generate_series(0, ${rows - 1}) AS n`,
  );
  await database.sql("CREATE PUBLICATION dbz_publication FOR TABLE orders");
  await using copy = await server.createDatabase();
  await using running = await runCluster({ brokers: 3 });
  const { cluster, admin } = running;
  await createTopic(admin, topic, 4, 3);
  await using workers = new Workers(cluster.bootstrap, ["--group", "workers"]);
  await Promise.all([workers.start(), workers.start(), workers.start()]);
  await workers.create("orders-in", {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
    "database.port": server.port,
    "database.user": "reader",
    "database.password": password,
    "database.dbname": database.name,
    "topic.prefix": "bank",
    "table.include.list": "public.orders",
    "plugin.name": "pgoutput",
  });
  await workers.create("orders-copy", {
    "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
    ...copy.configFor("writer"),
    topics: topic,
    "tasks.max": 2,
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "pk.fields": "id",
    "delete.enabled": true,
    "auto.create": true,
    "table.name.format": "orders",
    ...unwrap,
  });
  await workers.create("orders-lake", {
    "connector.class": "io.confluent.connect.s3.S3SinkConnector",
    ...s3.configFor("writer", bucket),
    "flush.size": 5_000,
    "rotate.schedule.interval.ms": 1_000,
    topics: topic,
    ...unwrap,
    "transforms.unwrap.delete.tombstone.handling.mode": "rewrite",
    "behavior.on.null.values": "ignore",
  });
  const changing = change(database);
  const endMs = Date.now() + changeForMs;
  for (let round = 0; Date.now() < endMs; round++) {
    await sleep(2_500);
    if (round % 3 === 2) {
      const { id } = cluster.brokers[round % cluster.brokers.length]!;
      await cluster.kill(id);
      await sleep(1_000);
      cluster.startBroker(id);
    } else {
      const port = workers.ports[round % workers.ports.length]!;
      await workers.end(port, "SIGKILL");
      await workers.start(port);
    }
  }
  await changing;
  const expected = await contentOf(database);
  await expect.poll(() => contentOf(copy), { timeout: 150_000, interval: 2_000 }).toEqual(expected);
  const source = new Map(
    (await database.sql("SELECT id, amount FROM orders")).map(({ id, amount }) => [Number(id), amount]),
  );
  const isSame = (found: ReadonlyMap<unknown, unknown>): boolean =>
    found.size === source.size && [...source].every(([id, amount]) => found.get(id) === amount);
  await expect
    .poll(async () => isSame(await rowsInS3(s3, bucket)), {
      timeout: 150_000,
      interval: 2_000,
    })
    .toBe(true);
});
