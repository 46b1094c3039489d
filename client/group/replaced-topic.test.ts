// test: commits for a topic that was created again, on brokers that ignore the topic id of a commit.
import { expect, it } from "vitest";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";

const partition = { topic: "in", partition: 0 };

/** A consumer that has read three records of a topic, which `replace` then creates again. */
async function readOldTopic({ isPaused, ...options }: { isPaused: boolean; offsetReset?: "error" }) {
  const fixture = new TransactionFixture("newer", { partitions: 1 });
  fixture.write("in", 0, ["a", "b", "c"]);
  const consumer = fixture.consumer({ metadataMaxAgeMs: 1_000, ...options });
  await fixture.run(() => consumer.assign([{ ...partition, from: { offset: 0 } }]));
  await fixture.run(() => Array.fromAsync(consumer.readToEnd()));
  if (isPaused) consumer.pause([partition]);
  const replace = async (): Promise<void> => {
    fixture.cluster.topics.delete("in");
    fixture.cluster.addTopic("in", 1);
    fixture.write("in", 0, ["x", "y", "z"]);
    await fixture.world.runFor(5_000);
  };
  return { fixture, consumer, replace };
}

it.each([true, false])("leaves out an offset of the old topic; paused: %s", async (isPaused) => {
  const { fixture, consumer, replace } = await readOldTopic({ isPaused });
  await replace();
  await fixture.run(() => consumer.commit([{ ...partition, offset: 3 }]));
  expect(await fixture.run(() => consumer.committed())).toEqual([null]);
  expect(consumer.offsetsToCommit().offsets.filter(({ offset }) => offset > 0)).toEqual([]);
});

it("leaves out an offset of a topic that was replaced twice", async () => {
  const { fixture, consumer, replace } = await readOldTopic({ isPaused: false });
  fixture.cluster.topics.delete("in");
  fixture.cluster.addTopic("in", 1);
  await fixture.world.runFor(5_000);
  await replace();
  await fixture.run(() => consumer.commit([{ ...partition, offset: 3 }]));
  expect(await fixture.run(() => consumer.committed())).toEqual([null]);
});

it("commits an offset of the new topic that equals the last one of the old topic", async () => {
  const { fixture, consumer, replace } = await readOldTopic({ isPaused: false });
  await fixture.run(() => consumer.commit());
  await replace();
  await fixture.run(() => Array.fromAsync(consumer.readToEnd()));
  expect(consumer.offsetsToCommit().offsets).toMatchObject([{ offset: 3 }]);
});

it("commits an offset that was read from the new topic, also after a seek back", async () => {
  const { fixture, consumer, replace } = await readOldTopic({ isPaused: false });
  await replace();
  await fixture.run(() => Array.fromAsync(consumer.readToEnd()));
  await fixture.run(() => consumer.seek(partition, { offset: 1 }));
  await fixture.world.runFor(1_000);
  await fixture.run(() => consumer.commit([{ ...partition, offset: 3 }]));
  expect(await fixture.run(() => consumer.committed())).toMatchObject([{ offset: 3 }]);
});

it("seeks in the new topic, also to the offset of the record in hand", async () => {
  const { fixture, consumer, replace } = await readOldTopic({ isPaused: false, offsetReset: "error" });
  const readOne = async (): Promise<string | undefined> => {
    await consumer.seek(partition, { offset: 0 });
    for await (const { value } of consumer) return Buffer.from(value!).toString();
  };
  expect(await fixture.run(readOne)).toBe("a");
  await replace();
  expect(await fixture.run(readOne)).toBe("x");
});
