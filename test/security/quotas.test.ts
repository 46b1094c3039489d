// test: quotas on a running cluster: they slow clients down, whether or not those cooperate, and lose
// nothing.
import { expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { Cluster } from "../../testing/index.ts";
import { Wire } from "../broker/transactional-client.ts";

/** Two windows allow a burst of only one second's worth. */
const settings = { "quota.window.num": 2, "controller.quota.window.num": 1 };
const everyone = { user: null };

it("a throttled producer and consumer get every record through, in order", async () => {
  await using cluster = await Cluster.start({ brokers: 1, settings });
  await cluster.createTopic("bulk", { partitions: 1 });
  const set = { producer_byte_rate: 100_000, consumer_byte_rate: 100_000 };
  await cluster.admin().alterQuotas([{ entity: everyone, set }]);
  const values = Array.from({ length: 20 }, (_, index) => String(index).padEnd(10_000));

  const producer = cluster.producer();
  const startMs = performance.now();
  for (const value of values) await producer.send({ topic: "bulk", value });
  const sentMs = performance.now();
  const consumer = cluster.consumer();
  await consumer.assign([{ topic: "bulk", to: "end" }]);
  const read: string[] = [];
  for await (const { value } of consumer) read.push(Buffer.from(value!).toString());

  expect(read).toEqual(values);
  // Lower bounds only: a slow machine cannot break them.
  expect(sentMs - startMs).toBeGreaterThan(800);
  expect(performance.now() - sentMs).toBeGreaterThan(800);
});

it("the controller refuses topics beyond a mutation quota, and the admin client waits for it", async () => {
  await using cluster = await Cluster.start({ brokers: 1, settings });
  const admin = cluster.admin();
  await admin.alterQuotas([{ entity: everyone, set: { controller_mutation_rate: 4 } }]);
  using wire = await Wire.open(cluster);
  const topics = ["first", "second"].map((name) => ({ name, numPartitions: 6, replicationFactor: 1 }));
  const response = await wire.request(1, "CreateTopics", { topics, timeoutMs: 10_000 });

  expect(response.topics.map(({ errorCode }) => errorCode)).toEqual([0, ErrorCode.THROTTLING_QUOTA_EXCEEDED]);
  expect(response.throttleTimeMs).toBe(500);
  await admin.createTopics([
    { name: "second", partitions: 6 },
    { name: "third", partitions: 1 },
  ]);
  await admin.deleteTopics(["first", "third"]);
  expect((await admin.listTopics()).map(({ name }) => name)).toEqual(["second"]);
});
