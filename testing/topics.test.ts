// test: topics of a cluster inside a test: their creation, their names, and patterns that match them.
import { expect, it } from "vitest";
import { Cluster } from "./cluster.ts";

const eventually = { interval: 5, timeout: 20_000 };

it("createTopic succeeds if its request had to be sent again", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("first");
  const broker = cluster.broker(1);
  broker.pause();
  const creating = cluster.createTopic("second", { partitions: 2 });
  // When this call times out, the first attempt has timed out too.
  const waitsLonger = { connectTimeoutMs: 2_200, requestTimeoutMs: 2_200, apiTimeoutMs: 1 };
  await expect(cluster.admin(waitsLonger).listTopics()).rejects.toMatchObject({
    code: "TIMED_OUT",
  });
  broker.resume();
  expect(await creating).toMatchObject({ name: "second", partitions: 2, replicationFactor: 1 });
});

it("createTopic refuses a topic that exists, or that another call is creating", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const exists = { errorName: "TOPIC_ALREADY_EXISTS" };
  const both = await Promise.allSettled([cluster.createTopic("t"), cluster.createTopic("t")]);
  expect(both).toMatchObject([{ status: "fulfilled" }, { reason: exists }]);
  await expect(cluster.createTopic("t")).rejects.toMatchObject(exists);
});

it("the refusal of a topic name says that it is invalid", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("a.b");
  for (const name of ["two words", "..", "x".repeat(250), "a_b"])
    await expect(cluster.createTopic(name)).rejects.toThrow("the name is invalid");
  await expect(cluster.producer().send({ topic: "two words", value: "v" })).rejects.toThrow("invalid");
});

it("a pattern that the broker resolves matches an internal topic that it names", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  for (const name of ["orders", "orders-v2", "other"]) await cluster.createTopic(name, { partitions: 1 });
  const consumer = cluster.consumer({ groupId: "g", groupProtocol: "consumer" });
  await consumer.subscribe({ re2: "orders.*|__consumer_offsets" });
  const topics = (): Set<string> => new Set(consumer.assignment().map(({ topic }) => topic));
  await expect.poll(topics, eventually).toEqual(new Set(["orders", "orders-v2", "__consumer_offsets"]));
});
