// test: partitions that are added to an assigned topic while it is read.
import { expect, it } from "vitest";
import { buildBatch } from "../../proto/batch/build.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { ConsumerClient } from "./consumer.ts";

function setUp() {
  const cluster = new FakeCluster({ brokers: 2 });
  for (const topic of ["whole", "part"]) cluster.addTopic(topic, 1);
  const write = (topic: string, partition: number): void => {
    const records = [{ key: null, value: Buffer.from("v"), timestamp: 1 }];
    cluster.log(topic, partition).append(buildBatch({ records, codecs: cluster.client.codecs }));
  };
  const consumer = new ConsumerClient(cluster.client, { bootstrap: cluster.bootstrap });
  return { cluster, world: cluster.world, write, consumer };
}

it("reads partitions that are added to a whole topic from their first record", async () => {
  const { cluster, world, write, consumer } = setUp();
  for (const topic of ["whole", "part"]) write(topic, 0);
  const part = { topic: "part", partition: 0, from: "latest" } as const;
  await world.run(consumer.assign([{ topic: "whole", from: "latest" }, part]));
  const seen: string[] = [];
  const reading = (async () => {
    for await (const { topic, partition, offset } of consumer) seen.push(`${topic} ${partition} ${offset}`);
  })();
  for (const topic of ["whole", "part"]) cluster.addPartitions(topic, 1);
  for (const topic of ["whole", "part"]) for (const partition of [0, 1]) write(topic, partition);
  await world.runUntil(() => seen.length === 3, { withinMs: 30_000 });
  // New partitions are assigned once, and only of the topic that is assigned as a whole.
  await world.runFor(20_000);
  expect(seen.sort()).toEqual(["part 0 1", "whole 0 1", "whole 1 0"]);
  expect(consumer.assignment().length).toBe(3);
  await world.run(consumer.assign([part]));
  cluster.addPartitions("whole", 1);
  await world.runFor(20_000);
  expect(consumer.assignment()).toEqual([{ topic: "part", partition: 0 }]);
  await world.run(consumer.close());
  await world.run(reading);
});
