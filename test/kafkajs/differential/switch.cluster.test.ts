// test: a service can switch from kafkajs to the replacement without moving its keys.
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { expect, it } from "vitest";
import { Cluster } from "../../../testing/index.ts";

it("puts each key on the partition where kafkajs puts it", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("orders", { partitions: 7 });
  const kafka = new Kafka({ brokers: [cluster.bootstrap], logLevel: logLevel.NOTHING });
  const theirs = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const ours = cluster.producer();
  await theirs.connect();
  for (const key of ["a", "ab", "abc", "abcd", "Zürich"]) {
    const [sent] = await theirs.send({ topic: "orders", messages: [{ key, value: "" }] });
    expect((await ours.send({ topic: "orders", key, value: "" })).partition).toBe(sent?.partition);
  }
  await theirs.disconnect();
});
