// test: transactions that are open in a copy while retention or compaction passes them at the source.
import { expect, it } from "vitest";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { create, read, replicasOf, TwoClusters, write, writeInTransaction } from "./two-clusters.ts";

it.each([0, 1, 2])("skips one deleted marker with three transactions open (order %i)", async (first) => {
  const pair = await TwoClusters.start();
  const { source, target } = pair;
  await create(source);
  const all = [];
  for (const value of ["a", "b", "c"]) all.push(await writeInTransaction(source, value));
  const [inGap, afterGap, last] = all.slice(first).concat(all);
  await pair.mirrorOnce();
  await pair.run(inGap!.commit());
  await source.until("the marker is written", () => replicasOf(source)[0]!.highWatermark === 4);
  await pair.run(afterGap!.send({ topic: "t", partition: 0, value: "aborted" }));
  await pair.run(last!.send({ topic: "t", partition: 0, value: "committed" }));
  await pair.run(afterGap!.abort());
  await pair.run(source.admin.deleteRecords([{ topic: "t", partition: 0, before: 4 }]));
  await pair.mirrorOnce();
  expect(await pair.run(pair.entry())).toMatchObject({ state: "MIRRORING", missed: 1 });
  await pair.run(last!.commit());
  await pair.mirrorOnce();
  expect(await read(target)).toEqual(["5:committed"]);
});

/** The copy of a compacted topic ends within a transaction. */
async function withOpenTransaction() {
  const pair = await TwoClusters.start({ settings: { "log.cleaner.backoff.ms": 200 } });
  const { source, target } = pair;
  const eager = { "segment.ms": 500, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 1_000 };
  await create(source, { "cleanup.policy": "compact", ...eager });
  const producer = new ProducerClient(source.env, { bootstrap: source.bootstrap, transactionalId: "p" });
  const begin = async (value: string) => {
    const transaction = producer.beginTransaction();
    await pair.run(transaction.send({ topic: "t", partition: 0, key: "k", value }));
    return transaction;
  };
  await write(source, ["start=plain"]);
  const transaction = await begin("first");
  await write(source, ["other=plain"]);
  await pair.mirrorOnce();
  return { pair, source, target, transaction, begin };
}

async function compact(cluster: VirtualBrokers): Promise<void> {
  for (let round = 0; round < 5; round++) {
    await write(cluster, ["filler=x"]);
    await cluster.world.runFor(3_000);
  }
}

it("stops before a later marker commits records whose abort was compacted away", async () => {
  const { pair, source, target, transaction, begin } = await withOpenTransaction();
  await pair.run(transaction.abort());
  await pair.run((await begin("second")).commit());
  await compact(source);
  await pair.mirror();
  expect(await pair.failed()).toContain("how the transaction at offset 1 ended");
  expect(replicasOf(target)[0]!.lastStableOffset).toBe(1);
});

it("continues after a long absence if the source still has the transaction", async () => {
  const { pair, source, target, transaction } = await withOpenTransaction();
  await compact(source);
  await pair.run(transaction.commit());
  await compact(source);
  await pair.mirrorOnce();
  expect(await read(target)).toContain("1:first");
});

it("saves a committed transaction that a failover has aborted and compaction has removed", async () => {
  const { pair, source, target, transaction } = await withOpenTransaction();
  await pair.run(transaction.commit());
  await pair.failOver();
  await write(target, ["k=later"]);
  await compact(target);
  expect(await new TwoClusters(target, source).recover()).toContain("first");
});
