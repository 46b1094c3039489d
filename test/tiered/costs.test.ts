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

/** Each partition has five records of one chunk each, and answers take 30 ms. */
async function wideTopic(partitions: number[]): Promise<TieredFixture> {
  const topic = { "segment.bytes": "260000", "remote.log.copy.disable": "true" };
  const t = await TieredFixture.start({ brokers: 1, broker, replicas: partitions.map(() => [1]), topic });
  const { cluster } = t;
  const producer = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap, compression: "none" });
  const value = new Uint8Array(250_000);
  for (const _ of range(0, 5))
    await cluster.run(
      Promise.all(partitions.map((partition) => producer.send({ topic: "t", partition, value }))),
    );
  await cluster.run(producer.close());
  await t.configure({ "remote.log.copy.disable": "false" });
  for (const partition of partitions) await t.uploaded(partition);
  t.bucket.latencyMs = 30;
  return t;
}

it("a slow reader of several partitions downloads each chunk once", async () => {
  const t = await wideTopic(range(0, 12));
  const offsets = range(0, 12).map(() => 0);
  while (offsets.some((offset) => offset < 3)) {
    for (const [partition, read] of (
      await t.fetch(offsets, { maxWaitMs: 500, maxBytes: 50 << 20 })
    ).entries())
      offsets[partition]! += read.offsets.length;
    await t.cluster.world.runFor(40_000);
  }
  expect(t.bucket.readBytes).toBeLessThan(12 * 5 * 251_000);
});

it("lookups by time in more partitions than fit in memory do not wait for each other", async () => {
  const t = await wideTopic(range(0, 40));
  const startMs = t.nowMs;
  const partitions = range(0, 40).map((partitionIndex) => ({ partitionIndex, timestamp: 5 }));
  const { topics } = await t.request(1, "ListOffsets", {
    replicaId: -1,
    topics: [{ name: "t", partitions }],
  });
  expect(topics[0]!.partitions.filter(({ errorCode }) => errorCode !== 0)).toEqual([]);
  expect(t.nowMs - startMs).toBeLessThan(2_000);
});
