// test: calls that have a missing topic created wait for it. Apache Kafka calls it unknown in the meantime.
import { randomUUID } from "node:crypto";
import type { Cluster } from "kafkajs";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { Kafka, PartitionAssigners } from "../../client/kafkajs/index.ts";
import { describeOnClusters } from "../conformance/cluster-kinds.ts";

describeOnClusters("a topic that is created automatically", {}, ({ start }) => {
  let running: Awaited<ReturnType<typeof start>>;
  let kafka: Kafka;

  beforeAll(async () => {
    running = await start({ brokers: 1, settings: { "auto.create.topics.enable": true } });
    kafka = new Kafka({ brokers: running.bootstrap.split(","), logLevel: 0, connectionTimeout: 30_000 });
  });
  afterAll(() => running.stop());

  async function connected<Client extends Pick<Cluster, "connect" | "disconnect">>(
    client: Client,
  ): Promise<Client> {
    onTestFinished(() => client.disconnect());
    await client.connect();
    return client;
  }

  it("can be subscribed to and read", async () => {
    const topic = randomUUID();
    const consumer = await connected(kafka.consumer({ groupId: topic }));
    await consumer.subscribe({ topics: [topic, `${topic}.reply`], fromBeginning: true });
    const values: string[] = [];
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) });
    await (await connected(kafka.producer())).send({ topic, messages: [{ value: "first" }] });
    await expect.poll(() => values).toEqual(["first"]);
  });

  it("can be looked up by an assigner", async () => {
    const topic = randomUUID();
    let cluster!: Cluster;
    const assigner: typeof PartitionAssigners.roundRobin = (given) => {
      cluster = given.cluster;
      return PartitionAssigners.roundRobin(given);
    };
    await connected(kafka.consumer({ groupId: topic, partitionAssigners: [assigner] }));
    await cluster.addTargetTopic(topic);
    expect(cluster.findTopicPartitionMetadata(topic)).toHaveLength(1);
  });

  it("can be sent to, also in a transaction", async () => {
    const transaction = await (
      await connected(kafka.producer({ transactionalId: randomUUID() }))
    ).transaction();
    for (const sender of [await connected(kafka.producer()), transaction]) {
      const sent = await sender.send({ topic: randomUUID(), messages: [{ value: "first" }] });
      expect(sent).toMatchObject([{ baseOffset: "0" }]);
    }
    await transaction.commit();
  });

  it("can be sent to and assigned by the native client", async () => {
    const options = { bootstrap: running.bootstrap, allowAutoTopicCreation: true };
    await using producer = new Producer(options);
    expect(await producer.send({ topic: randomUUID(), value: "first" })).toMatchObject({ offset: 0 });
    await using consumer = new Consumer(options);
    await consumer.assign([{ topic: randomUUID() }]);
    expect(await Array.fromAsync(consumer.readToEnd())).toEqual([]);
  });
});
