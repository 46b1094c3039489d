// test: explicit commits of a consumer that also commits automatically.
import { expect, it } from "vitest";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import type { ConsumerClient } from "../consumer/consumer.ts";

const partition = { topic: "in", partition: 0 };
const commits = {
  "commit()": (consumer: ConsumerClient) => consumer.commit(),
  "commit(list)": (consumer: ConsumerClient) => consumer.commit([{ ...partition, offset: 3 }]),
};
const calls = ["commit()", "commit(list)"] as const;

/** A consumer that has processed two records and has the third in hand. */
async function holdThirdRecord(autoCommitIntervalMs: number) {
  const fixture = new TransactionFixture("newer", { partitions: 1 });
  fixture.write("in", 0, ["a", "b", "c"]);
  const backoff = { retryBackoffMs: 900, retryBackoffMaxMs: 1_000 };
  const consumer = fixture.consumer({ autoCommit: true, autoCommitIntervalMs, ...backoff });
  await fixture.run(() => consumer.assign([{ ...partition, from: { offset: 0 } }]));
  await fixture.run(() => consumer.committed());
  await fixture.run(async () => {
    for await (const { offset } of consumer) if (offset === 2) break;
  });
  const stored = async (): Promise<number | undefined> => {
    await fixture.world.runFor(3_000);
    return (await fixture.run(() => consumer.committed()))[0]?.offset;
  };
  const moveCoordinator = (): void => {
    fixture.groups.coordinator = (fixture.groups.coordinator % 3) + 1;
  };
  return { fixture, consumer, stored, moveCoordinator };
}

it.each(calls)("an automatic commit that waits behind %s does not undo it", async (call) => {
  const { fixture, consumer, stored } = await holdThirdRecord(1);
  await fixture.run(() => commits[call](consumer));
  expect(await stored()).toBe(3);
});

it.each(calls)("%s is retried after an automatic commit of a lower offset", async (call) => {
  const { fixture, consumer, stored, moveCoordinator } = await holdThirdRecord(300);
  moveCoordinator();
  await fixture.run(() => commits[call](consumer));
  expect(await stored()).toBe(3);
});

it.each(calls)("a retry of %s does not skip records that the program has sought back to", async (call) => {
  const { fixture, consumer, stored, moveCoordinator } = await holdThirdRecord(300);
  moveCoordinator();
  const committing = commits[call](consumer);
  await fixture.world.runFor(50);
  await fixture.run(() => consumer.seek(partition, { offset: 1 }));
  await fixture.run(() => committing);
  expect(await stored()).toBe(1);
});
