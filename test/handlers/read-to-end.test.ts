// test: `readToEnd` after `assign` reads the topic as it is at the call, not as the consumer last saw it.
import { expect, it } from "vitest";
import { ProducerClient } from "../../client/producer/producer.ts";
import { Shop, textOf } from "./shop-fixture.ts";

async function setUp(offsetReset: "earliest" | "error" = "earliest") {
  const shop = await Shop.open(["a", "b", "c"]);
  const { cluster } = shop;
  const consumer = shop.consumer({ groupId: null, offsetReset });
  await cluster.run(consumer.assign([{ topic: "orders" }]));
  const read = () => cluster.run(Array.fromAsync(consumer.readToEnd(), ({ value }) => textOf(value)));
  expect(await read()).toEqual(["a", "b", "c"]);
  const send = (partition: number, value: string) => {
    const producer = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap });
    return cluster.run(producer.send({ topic: "orders", partition, value }));
  };
  const recreate = async (): Promise<void> => {
    // A paused reader does not fetch, so it cannot find out by itself.
    consumer.pause([{ topic: "orders", partition: 0 }]);
    await shop.pass(1_000);
    await cluster.run(cluster.admin.deleteTopics(["orders"]));
    await cluster.run(cluster.admin.createTopics([{ name: "orders", partitions: 1 }]));
    await send(0, "new");
    consumer.resume([{ topic: "orders", partition: 0 }]);
  };
  return { cluster, read, send, recreate };
}

it("includes a partition that has just been added", async () => {
  const { cluster, read, send } = await setUp();
  await cluster.run(cluster.admin.createPartitions([{ topic: "orders", partitions: 2 }]));
  await send(1, "added");
  expect([await read(), await read()]).toEqual([["added"], []]);
});

it("includes a recreated topic that is shorter than the old position", async () => {
  const { read, recreate } = await setUp();
  await recreate();
  expect([await read(), await read()]).toEqual([["new"], []]);
});

it('reports a recreated topic with offsetReset "error"', async () => {
  const { read, recreate } = await setUp("error");
  await recreate();
  await expect(read()).rejects.toMatchObject({ code: "TOPIC_REPLACED" });
});
