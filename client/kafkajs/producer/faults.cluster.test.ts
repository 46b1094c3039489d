// test: the producer while brokers die and topics are deleted.
import { execFile } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import kafkajs, { type KafkaConfig } from "kafkajs";
import { describe, expect, it } from "vitest";
import { Cluster } from "../../../testing/index.ts";
import { Kafka } from "../index.ts";

const configOf = (cluster: Cluster): KafkaConfig => ({ brokers: cluster.bootstrap.split(","), logLevel: 0 });
const record = (value: string) => ({ topic: "t", messages: [{ value }] });

describe("the producer", { timeout: 60_000 }, () => {
  it.each([false, true])(
    "keeps calls whole and in order when the leader dies (idempotent %s)",
    async (idempotent) => {
      await using cluster = await Cluster.start({ brokers: 3 });
      await cluster.createTopic("t", { partitions: 1 });
      const producer = new Kafka(configOf(cluster)).producer({ idempotent, retry: { retries: 10 } });
      await producer.connect();
      const sent = [];
      for (let call = 0; call < 200; call++) {
        const messages = ["a", "b", "c"].map((part) => ({ value: `${call}${part}` }));
        sent.push(producer.send({ topic: "t", messages }));
        if (call === 50) await sent[0];
        if (call % 10 === 0) await new Promise(setImmediate);
        if (call === 100) await cluster.leaderOf("t").kill();
      }
      const offsets = (await Promise.all(sent)).map(([result]) => Number(result!.baseOffset));
      await producer.disconnect();

      const consumer = cluster.consumer({ offsetReset: "earliest" });
      await consumer.assign([{ topic: "t", partition: 0 }]);
      const values: string[] = [];
      for await (const { value, offset } of consumer) {
        values[offset] = String(value);
        if (offset === offsets.at(-1)! + 2) break;
      }
      expect(offsets).toEqual(offsets.toSorted((a, b) => a - b));
      expect(offsets.map((offset) => values.slice(offset, offset + 3).join())).toEqual(
        offsets.map((_, call) => `${call}a,${call}b,${call}c`),
      );
      if (idempotent) expect(values).toHaveLength(600);
    },
  );

  it("gives up like kafkajs when the cluster is down, and continues when it is back", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("t", { partitions: 1 });
    const config = { ...configOf(cluster), retry: { retries: 2, initialRetryTime: 10 } };
    const producers = [new Kafka(config).producer(), new kafkajs.Kafka(config).producer()];
    for (const producer of producers) await producer.connect().then(() => producer.send(record("before")));
    await cluster.broker(1).kill();
    const errors = await Promise.all(
      producers.map(({ send }) => send(record("lost")).catch((error) => error)),
    );
    for (const error of errors)
      expect(error).toMatchObject({ retriable: false, message: expect.stringMatching(/^Connection error/) });
    expect(errors[0]).toMatchObject({
      name: "KafkaJSNumberOfRetriesExceeded",
      retryCount: 2,
      cause: { name: "KafkaJSConnectionError" },
    });
    await cluster.broker(1).restart();
    await cluster.waitForReady();
    expect(await producers[0]!.send(record("after"))).toMatchObject([{ baseOffset: "2" }]);
    for (const producer of producers) await producer.disconnect();
  });

  it.each([false, true])("has a deleted topic created again (idempotent %s)", async (idempotent) => {
    await using cluster = await Cluster.start({
      brokers: 1,
      settings: { "auto.create.topics.enable": true },
    });
    await cluster.createTopic("t", { partitions: 4 });
    const producer = new Kafka(configOf(cluster)).producer({ idempotent });
    await producer.connect();
    const messages = [..."abcdefgh"].map((key) => ({ key, value: "v" }));
    await producer.send({ topic: "t", messages });
    await cluster.admin().deleteTopics(["t"]);
    // The new topic has one partition.
    await producer.send({ topic: "t", messages });
    expect(await producer.send(record("last"))).toMatchObject([{ partition: 0, baseOffset: "8" }]);
    await producer.disconnect();
  });

  it("partitions by fresh metadata after an outage in which it was idle", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("t", { partitions: 1 });
    const failed = Promise.withResolvers<void>();
    const logCreator: KafkaConfig["logCreator"] =
      () =>
      ({ log }) => {
        if (log.message === "metadata refresh failed") failed.resolve();
      };
    const kafka = new Kafka({ ...configOf(cluster), logLevel: 5, logCreator });
    const producer = kafka.producer({ metadataMaxAge: 100 });
    await producer.connect();
    await producer.send(record("before"));
    await cluster.broker(1).kill();
    await failed.promise;
    await Promise.all([cluster.broker(1).restart(), setTimeout(150)]);
    await cluster.admin().createPartitions([{ topic: "t", partitions: 4 }]);
    await cluster.waitForReady();
    const messages = [..."abcdefghijklmnop"].map((key) => ({ key, value: "v" }));
    expect(await producer.send({ topic: "t", messages })).toHaveLength(4);
    await producer.disconnect();
  });

  it("sends to a topic while an earlier call waits for another one", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("t", { partitions: 1 });
    const retry = { retries: 10_000, maxRetryTime: 50 };
    const producer = new Kafka(configOf(cluster)).producer({ retry, allowAutoTopicCreation: false });
    await producer.connect();
    const waiting = producer.sendBatch({ topicMessages: [record("1"), { ...record("2"), topic: "late" }] });
    expect(await producer.send(record("3"))).toMatchObject([{ baseOffset: "0" }]);
    await cluster.createTopic("late", { partitions: 1 });
    expect(await waiting).toHaveLength(2);
    await producer.disconnect();
  });

  it("does not connect in plain text if TLS is asked for by a getter or a scheme", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    const config = { ...configOf(cluster), retry: { retries: 0 } };
    const inherited = Object.assign(Object.create({ ssl: true }), config);
    await expect(new Kafka(inherited).producer().connect()).rejects.toThrow();
    const withScheme = { ...config, brokers: [`SSL://${cluster.bootstrap}`] };
    await expect(new Kafka(withScheme).producer().connect()).rejects.toThrow("host:port");
  });

  it("lets the process end after disconnect, even in an open transaction", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("t", { partitions: 1 });
    const program = `
      import { Kafka } from ${JSON.stringify(import.meta.resolve("../index.ts"))};
      const producer = new Kafka(${JSON.stringify(configOf(cluster))}).producer({ transactionalId: "x" });
      await producer.connect();
      const transaction = await producer.transaction();
      await transaction.send(${JSON.stringify(record("aborted"))});
      producer.send({ ...${JSON.stringify(record("plain"))}, acks: 0 });
      await producer.disconnect();
      console.log(transaction.isActive());`;
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
      timeout: 40_000,
    });
    expect(stdout).toBe("false\n");
    const consumer = cluster.consumer({ offsetReset: "earliest", isolation: "readCommitted" });
    await consumer.assign([{ topic: "t", partition: 0 }]);
    expect(String((await consumer[Symbol.asyncIterator]().next()).value?.value)).toBe("plain");
  });
});
