// test: brokers transfer little more than readers and writers need, and survive what ends an upload.
import { expect, it } from "vitest";
import { ProducerClient } from "../../client/producer/producer.ts";
import { range, TieredFixture } from "./tiered-fixture.ts";

/** Chunks have 256 KiB with this budget. */
const broker = { "ottla.memory.budget.bytes": 16 << 20 };

async function writeLarge({ cluster }: TieredFixture, count: number): Promise<void> {
  const producer = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap, compression: "none" });
  for (const _ of range(0, count))
    await cluster.run(producer.send({ topic: "t", value: new Uint8Array(250_000) }));
  await cluster.run(producer.close());
}

it.each([100, 12_000, 40_000])(
  "a reader that pauses for %i ms downloads each chunk once",
  async (pauseMs) => {
    const t = await TieredFixture.start({ brokers: 1, broker, topic: { "segment.bytes": "1000000" } });
    await writeLarge(t, 24);
    await t.uploaded();
    for (const offset of range(0, 20)) {
      expect((await t.fetch([offset]))[0]!.offsets).toEqual([offset]);
      await t.cluster.world.runFor(pauseMs);
    }
    expect(t.bucket.readBytes).toBeLessThan(24 * 250_100);
  },
);

it("a reader of a few tiny objects does not download all others", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  for (const _ of range(0, 80)) {
    await t.write(1);
    await t.cluster.world.runFor(1_100);
  }
  const before = t.bucket.requests.get;
  for (const offset of range(0, 5)) await t.fetch([offset]);
  await t.cluster.world.runFor(10_000);
  expect(t.bucket.requests.get - before).toBeLessThanOrEqual(5 + 16 + 1);
});

it("an upload whose commit waits for a controller is not repeated", async () => {
  const t = await TieredFixture.start({ brokers: 4, replicas: [[4]] });
  const voters = t.cluster.nodes.slice(0, 3);
  t.bucket.latencyMs = 1_000;
  await t.write(1);
  for (const node of voters) node.crash({ kind: "process" });
  await t.cluster.world.runFor(120_000);
  for (const node of voters) node.start();
  await t.uploaded();
  expect(t.objects()).toHaveLength(1);
});

it("an upload leaves the log alone once its topic is deleted", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  const { cluster } = t;
  await t.writeObjects(1);
  await t.configure({ "remote.log.copy.disable": "true" });
  await t.write(20);
  await cluster.restartWith(1, { "log.retention.check.interval.ms": 300_000 });
  // The upload first waits for the last trailer, and reads the log before the next tick.
  t.bucket.latencyMs = 500;
  const before = t.bucket.requests.get;
  await t.configure({ "remote.log.copy.disable": "false" });
  await cluster.world.runUntil(() => t.bucket.requests.get > before, { withinMs: 5_000 });
  await cluster.run(cluster.admin.deleteTopics(["t"]));
  await cluster.world.runFor(3_000);
  expect([cluster.node(1).isUp, t.problems(1)]).toEqual([true, []]);
});
