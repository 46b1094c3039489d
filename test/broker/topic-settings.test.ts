// test: the topic settings that come along from Kafka, on a running broker.
import { expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { ottla } from "../process/command.ts";

const slow = { timeout: 60_000 };
const difference = "message.timestamp.difference.max.ms";
const ofKafka3 = {
  "message.format.version": "2.8-IV1",
  "message.downconversion.enable": "false",
  [difference]: "7200000",
};

it("the settings of Kafka 3 can be set and deleted, and still limit timestamps", slow, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("old", { configs: ofKafka3 });
  const admin = cluster.admin();
  const producer = cluster.producer();
  const subject = { type: "topic", name: "old" } as const;
  const described = async () => (await admin.describeConfigs([subject]))[0]!.configs;
  const send = (hours: number) =>
    producer.send({ topic: "old", value: "v", timestamp: Date.now() + hours * 3_600_000 });
  const own = (await described()).filter(({ source }) => source === "topic");
  expect(Object.fromEntries(own.map(({ name, value }) => [name, value]))).toEqual(ofKafka3);
  await send(1.5);
  for (const hours of [-3, 3]) await expect(send(hours)).rejects.toThrow("timestamp");
  await admin.alterConfigs([
    { subject, set: { ...ofKafka3, "message.timestamp.before.max.ms": 86_400_000 } },
  ]);
  await send(-3);
  await admin.alterConfigs([{ subject, delete: Object.keys(ofKafka3) }]);
  await expect.poll(async () => (await described()).filter(({ name }) => name in ofKafka3)).toEqual([]);
  await expect(send(1.5)).rejects.toThrow("timestamp");
});

it(
  "topics follow the brokers' compression, also with transactions, acks=0 and validation",
  slow,
  async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    const admin = cluster.admin();
    await cluster.createTopic("packed");
    await cluster.createTopic("plain", { configs: { "compression.type": "producer" } });
    await cluster.createTopic("checked", { configs: { "confluent.value.schema.validation": true } });
    const value = "words ".repeat(2_000);
    const producer = cluster.producer({ batchBytes: 100, lingerMs: 0 });
    await producer.send({ topic: "plain", value });
    await admin.alterConfigs([
      { subject: { type: "allBrokers" }, set: { "compression.type": "zstd", "compression.zstd.level": 22 } },
    ]);
    await producer.send({ topic: "plain", value });
    const record = { topic: "packed", partition: 0, value };
    const sent = await Promise.all(Array.from({ length: 20 }, () => producer.send(record)));
    expect(sent.map(({ offset }) => offset)).toEqual([...sent.keys()]);
    const sizeOf = async (name: string) =>
      (await admin.describeLogDirs()).flatMap(({ replicas }) => replicas).find(({ topic }) => topic === name)!
        .sizeBytes;
    const before = await sizeOf("packed");
    const hasty = cluster.producer({ acks: 0 });
    await hasty.send(record);
    await hasty.close();
    await expect.poll(() => sizeOf("packed")).toBeGreaterThan(before);
    await cluster.producer({ transactionalId: "t" }).transaction((transaction) => transaction.send(record));
    await expect(producer.send({ topic: "checked", value })).rejects.toThrow("has no schema id");
    expect(await sizeOf("packed")).toBeLessThan(value.length);
    expect(await sizeOf("plain")).toBeGreaterThan(2 * value.length);
  },
);

it("a compression.type from before an upgrade waits until it is set again", slow, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const admin = cluster.admin();
  const subject = { type: "topic", name: "old" } as const;
  const configs = { "compression.type": "lz4" };
  const sizeAfterWrite = async (): Promise<number> => {
    await cluster.producer().send({ topic: "old", partition: 0, value: "x".repeat(100_000) });
    const replicas = (await admin.describeLogDirs()).flatMap((one) => one.replicas);
    return Math.round(replicas.find(({ topic }) => topic === "old")!.sizeBytes / 100_000);
  };
  await admin.updateFeatures([{ feature: "metadata.version", level: 5, kind: "downgrade" }]);
  await cluster.createTopic("old", { configs });
  expect(await sizeAfterWrite()).toBe(1);
  await admin.updateFeatures([{ feature: "metadata.version", level: 6 }]);
  await admin.alterConfigs([{ subject, set: { "retention.ms": -1 } }]);
  expect(await sizeAfterWrite()).toBe(2);
  const status = await ottla(["cluster", "status", "--bootstrap", cluster.bootstrap]);
  expect(status).toMatchObject({
    code: 0,
    out: expect.stringContaining("do not apply their compression.type"),
  });
  await admin.alterConfigs([{ subject, set: { ...configs, "retention.ms": 9e9 } }]);
  expect(await sizeAfterWrite()).toBe(2);
});

it("the command line warns of a setting without effect", slow, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  for (const command of [
    "topic create t --config remote.storage.enable=true",
    "config set --topic t flush.ms=1",
  ]) {
    const result = await ottla([...command.split(" "), "--bootstrap", cluster.bootstrap]);
    expect(result).toMatchObject({ code: 0, err: expect.stringMatching(/warning: \S+ has no effect/) });
  }
});
