// test: a group of workers grows from three to five and shrinks to two under load. Nothing is missing, and
// where exactly once is promised nothing is there twice.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { Consumer } from "../../client/index.ts";
import { missingPostgres, startPostgres } from "../connect/servers/postgres.ts";
import { skipWhen } from "../parts/missing.ts";
import { Workers } from "./connect/workers.ts";
import { createTopic, runCluster } from "./running-cluster.ts";

const sources = 6;
const recordsEach = 12_000;
const topic = "made";

it("grow and shrink, and lose and repeat nothing", {
  ...skipWhen(missingPostgres),
  timeout: 300_000,
}, async () => {
  await using server = await startPostgres();
  await using database = await server.createDatabase();
  await database.sql("CREATE TABLE made (source TEXT, orderid BIGINT)");
  await using running = await runCluster({ brokers: 3 });
  const { cluster, admin } = running;
  await createTopic(admin, topic, 6, 3);
  await using workers = new Workers(cluster.bootstrap, ["--group", "workers"]);
  await Promise.all([workers.start(), workers.start(), workers.start()]);
  for (let index = 0; index < sources; index++) {
    await workers.create(`source-${index}`, {
      "connector.class": "generator",
      quickstart: "orders",
      "kafka.topic": topic,
      "max.interval": 1,
      iterations: recordsEach,
      "exactly.once.support": "required",
      transforms: "keep,mark",
      "transforms.keep.type": "org.apache.kafka.connect.transforms.ReplaceField$Value",
      "transforms.keep.include": "orderid",
      "transforms.mark.type": "org.apache.kafka.connect.transforms.InsertField$Value",
      "transforms.mark.static.field": "source",
      "transforms.mark.static.value": `source-${index}`,
    });
  }
  await workers.create("table", {
    "connector.class": "jdbc-sink",
    ...database.configFor("writer"),
    topics: topic,
    "tasks.max": 3,
    "table.name.format": "made",
    "exactly.once": true,
    "consumer.override.isolation.level": "read_committed",
  });
  await sleep(2_000);
  await Promise.all([workers.start(), workers.start()]);
  await sleep(4_000);
  const [first, second, third] = workers.ports as [number, number, number];
  await workers.end(first, "SIGTERM");
  await sleep(2_000);
  await workers.end(second, "SIGKILL");
  await sleep(2_000);
  await workers.end(third, "SIGTERM");
  expect(workers.ports).toHaveLength(2);

  const total = sources * recordsEach;
  const count = async (): Promise<number> =>
    Number((await database.sql("SELECT count(*) AS count FROM made"))[0]!.count);
  await expect.poll(count, { timeout: 150_000, interval: 500 }).toBeGreaterThanOrEqual(total);
  const [unique] = await database.sql(
    "SELECT count(*) AS count FROM (SELECT DISTINCT source, orderid FROM made) AS found",
  );
  expect([await count(), Number(unique!.count)]).toEqual([total, total]);

  await using consumer = new Consumer({ bootstrap: cluster.bootstrap, isolation: "readCommitted" });
  await consumer.assign([{ topic }]);
  let records = 0;
  const found = new Set<string>();
  for await (const { value } of consumer.readToEnd()) {
    records++;
    found.add(String(value));
  }
  expect([records, found.size]).toEqual([total, total]);
});
