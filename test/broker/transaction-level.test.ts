// test: transactions need metadata.version 3. They work at once when it is raised, and it can be lowered
// again after their topic was deleted.
import { expect, it } from "vitest";
import type { Admin } from "../../client/index.ts";
import { requiredVersion } from "../../cluster/metadata/metadata-version.ts";
import { Cluster } from "../../testing/index.ts";
import { RawProducer, read, Wire } from "./transactional-client.ts";

const topic = "transfers";
const feature = "metadata.version";
const level = requiredVersion.transactions;

async function finalized(admin: Admin, name: string, broker?: number): Promise<number | null> {
  return (await admin.describeFeatures(broker)).find((one) => one.name === name)!.finalized;
}

it("transactions work from their level of metadata.version on", async () => {
  await using cluster = await Cluster.start({ brokers: 3 });
  const admin = cluster.admin();
  const change = async (kind: "upgrade" | "downgrade", to: number, name = feature): Promise<void> => {
    await admin.updateFeatures([{ feature: name, level: to, kind }]);
    for (const { id } of cluster.brokers) await expect.poll(() => finalized(admin, name, id)).toBe(to);
  };
  await cluster.createTopic(topic, { partitions: 1 });
  using wire = await Wire.open(cluster);
  expect(await finalized(admin, "transaction.version")).toBe(2);
  await change("downgrade", level - 1);
  expect(await finalized(admin, "transaction.version")).toBeNull();

  await expect(RawProducer.init(wire, topic, "teller")).rejects.toThrow("ottla cluster upgrade");
  await expect(change("upgrade", 2, "transaction.version")).rejects.toThrow(`${feature} ${level}`);

  await change("upgrade", level);
  const producer = await RawProducer.init(wire, topic, "teller");
  expect(await producer.write("a")).toBe("NONE");
  expect(await producer.end(true)).toBe("NONE");
  await expect.poll(async () => (await read(wire, topic)).values).toEqual(["a"]);
  await change("upgrade", 2, "transaction.version");
  await expect(change("downgrade", 1, "transaction.version")).rejects.toThrow("clients of the older levels");

  expect(await producer.write("b")).toBe("NONE");
  await expect(change("downgrade", level - 1)).rejects.toThrow("delete topic __transaction_state");
  await admin.deleteTopics(["__transaction_state"]);
  await change("downgrade", level - 1);
  // What was committed stays so. Nobody ends the open transaction, but an administrator still can.
  expect(await read(wire, topic)).toMatchObject({ values: ["a"], lastStableOffset: 2 });
  const { producerId, producerEpoch } = producer;
  const end = { producerId, producerEpoch, coordinatorEpoch: 0, transactionResult: false };
  const topics = [{ name: topic, partitionIndexes: [0] }];
  await wire.request(wire.leaderOf(topic), "WriteTxnMarkers", { markers: [{ ...end, topics }] });
  await expect.poll(async () => (await read(wire, topic)).lastStableOffset).toBe(4);
});
