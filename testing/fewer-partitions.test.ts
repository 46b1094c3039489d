// test: a producer whose topic is recreated with fewer partitions, on a real broker.
import { afterAll, beforeAll, expect, it } from "vitest";
import type { ProducerOptions } from "../client/index.ts";
import { partitionOfKey } from "../client/producer/accumulator.ts";
import { Cluster } from "./cluster.ts";

let cluster: Cluster;
let topics = 0;
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, settings: { "transaction.state.log.num.partitions": 1 } });
});
afterAll(() => cluster.stop());

const keys = Array.from({ length: 40 }, (_, index) => `k${index}`);
const keyOf3 = keys.find((key) => partitionOfKey(Buffer.from(key), 4) === 3)!;
const refusal = { code: "UNKNOWN_TOPIC", message: expect.stringContaining("now has the partitions 0 to 0") };

/** Returns a producer that knows the topic with four partitions, although it now has one. */
async function setUp(options: Partial<ProducerOptions>) {
  const topic = `t${topics++}`;
  await cluster.createTopic(topic, { partitions: 4 });
  const producer = cluster.producer({ unknownTopicMs: 200, ...options });
  const records = keys.map((key) => ({ topic, key, value: "old" }));
  if (options.transactionalId === undefined) await producer.sendBatch(records);
  else await producer.transaction((tx) => Promise.all(records.map((record) => tx.send(record))));
  await cluster.admin().deleteTopics([topic]);
  await cluster.createTopic(topic, { partitions: 1 });
  const read = () => Array.fromAsync(cluster.consumer({ isolation: "readCommitted" }).range({ topic }));
  return { topic, producer, read };
}

it.each<Partial<ProducerOptions>>([{}, { idempotent: false }, { compression: "gzip", batchBytes: 200 }])(
  "delivers each record once, in order per key: %o",
  async (options) => {
    const { topic, producer, read } = await setUp(options);
    const values = ["1", "2", "3"];
    const records = values.flatMap((value) => keys.map((key) => ({ topic, key, value, headers: { value } })));
    const deliveries = await producer.sendBatch(records);
    const found = await read();
    expect(deliveries.map(({ offset }) => String(found[offset]!.key))).toEqual(records.map(({ key }) => key));
    expect(found).toHaveLength(records.length);
    for (const ofKey of Map.groupBy(found, ({ key }) => String(key)).values())
      expect(ofKey.map(({ value, headers }) => `${value}${headers[0]!.value}`)).toEqual(["11", "22", "33"]);
  },
);

it("fails a record that names a partition which is gone", async () => {
  const { topic, producer, read } = await setUp({});
  const sent = producer.send({ topic, partition: 3, value: "v" });
  await expect(sent).rejects.toMatchObject({ ...refusal, mayHaveBeenWritten: false });
  expect(await read()).toEqual([]);
});

it("fails a record if the partitioner does not know the new topic", async () => {
  const { topic, producer } = await setUp({ partitioner: () => 3 });
  await expect(producer.send({ topic, value: "v" })).rejects.toThrow("the partitioner names partition 3");
  await producer.flush();
});

it("fails the transaction, and commits the next one", async () => {
  const { topic, producer, read } = await setUp({ transactionalId: "tx" });
  const write = () => producer.transaction((tx) => tx.send({ topic, key: keyOf3, value: "v" }));
  await expect(write()).rejects.toMatchObject({ code: "TRANSACTION_ABORTED", cause: refusal });
  await write();
  expect(await read()).toHaveLength(1);
});
