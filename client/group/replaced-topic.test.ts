// test: commits for a topic that was created again, on brokers that ignore the topic id of a commit.
import { expect, it } from "vitest";
import { TransactionStage } from "../../test/support/fakes/transaction-fixture.ts";

const partition = { topic: "in", partition: 0 };

/** A consumer that has read three records of a topic, which `replace` then creates again. */
async function readOldTopic({ isPaused, ...options }: { isPaused: boolean; offsetReset?: "error" }) {
  const stage = new TransactionStage("newer", { partitions: 1 });
  stage.write("in", 0, ["a", "b", "c"]);
  const consumer = stage.consumer({ metadataMaxAgeMs: 1_000, ...options });
  await stage.run(() => consumer.assign([{ ...partition, from: { offset: 0 } }]));
  await stage.run(() => Array.fromAsync(consumer.readToEnd()));
  if (isPaused) consumer.pause([partition]);
  const replace = async (): Promise<void> => {
    stage.cluster.topics.delete("in");
    stage.cluster.addTopic("in", 1);
    stage.write("in", 0, ["x", "y", "z"]);
    await stage.world.runFor(5_000);
  };
  return { stage, consumer, replace };
}

it.each([true, false])("leaves out an offset of the old topic; paused: %s", async (isPaused) => {
  const { stage, consumer, replace } = await readOldTopic({ isPaused });
  await replace();
  await stage.run(() => consumer.commit([{ ...partition, offset: 3 }]));
  expect(await stage.run(() => consumer.committed())).toEqual([null]);
  expect(consumer.offsetsToCommit().offsets.filter(({ offset }) => offset > 0)).toEqual([]);
});

it("leaves out an offset of a topic that was replaced twice", async () => {
  const { stage, consumer, replace } = await readOldTopic({ isPaused: false });
  stage.cluster.topics.delete("in");
  stage.cluster.addTopic("in", 1);
  await stage.world.runFor(5_000);
  await replace();
  await stage.run(() => consumer.commit([{ ...partition, offset: 3 }]));
  expect(await stage.run(() => consumer.committed())).toEqual([null]);
});

it("commits an offset of the new topic that equals the last one of the old topic", async () => {
  const { stage, consumer, replace } = await readOldTopic({ isPaused: false });
  await stage.run(() => consumer.commit());
  await replace();
  await stage.run(() => Array.fromAsync(consumer.readToEnd()));
  expect(consumer.offsetsToCommit().offsets).toMatchObject([{ offset: 3 }]);
});

it("commits an offset that was read from the new topic, also after a seek back", async () => {
  const { stage, consumer, replace } = await readOldTopic({ isPaused: false });
  await replace();
  await stage.run(() => Array.fromAsync(consumer.readToEnd()));
  await stage.run(() => consumer.seek(partition, { offset: 1 }));
  await stage.world.runFor(1_000);
  await stage.run(() => consumer.commit([{ ...partition, offset: 3 }]));
  expect(await stage.run(() => consumer.committed())).toMatchObject([{ offset: 3 }]);
});

it("seeks in the new topic, also to the offset of the record in hand", async () => {
  const { stage, consumer, replace } = await readOldTopic({ isPaused: false, offsetReset: "error" });
  const readOne = async (): Promise<string | undefined> => {
    await consumer.seek(partition, { offset: 0 });
    for await (const { value } of consumer) return Buffer.from(value!).toString();
  };
  expect(await stage.run(readOne)).toBe("a");
  await replace();
  expect(await stage.run(readOne)).toBe("x");
});
