// test: producers that carry their ids into another cluster, or into an earlier state of their own.
import { expect, it } from "vitest";
import { ProducerClient } from "../../client/producer/producer.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { copyOf, put } from "../sim/operator/disks.ts";
import { dataPath } from "../sim/sim-node.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { create, read, replicasOf, restart, TwoClusters, write, writeInTransaction } from "./two-clusters.ts";

/** Appends a producer's first batch, and returns its offset. */
function append(cluster: VirtualBrokers, producerId: number, value: string, timestamp = 1): number {
  const records = [{ key: null, value: Buffer.from(value), timestamp }];
  const batch = buildBatch({
    codecs: cluster.env.codecs,
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
    records,
  });
  return replicasOf(cluster)[0]!.append({ batch, acks: -1 }).baseOffset;
}

async function failedOver(producerId: number): Promise<VirtualBrokers> {
  const pair = await TwoClusters.start();
  await create(pair.source);
  append(pair.source, producerId, "copied");
  await pair.mirrorOnce();
  await pair.failOver();
  return pair.target;
}

it.each([7, 2 ** 38])("recognizes a copied batch that producer %d sends again", async (id) => {
  const standby = await failedOver(id);
  expect(append(standby, id, "copied")).toBe(0);
  expect(await read(standby)).toEqual(["0:copied"]);
});

it("acknowledges no batch in place of another producer's with the same old id", async () => {
  const standby = await failedOver(7);
  expect(append(standby, 7, "copied", 2)).toBe(1);
  expect(append(standby, 7, "copied", 3)).toBe(1);
  // The second id is one that release 0.5 issued after a recovery.
  for (const id of [7, 2 ** 40 + 7])
    expect(() => append(standby, id, "other")).toThrow("restart this producer");
});

it("gives out no id or epoch twice after its directories are restored", async () => {
  const { source: cluster } = await TwoClusters.start();
  const node = cluster.node(1);
  await create(cluster);
  await cluster.run((await writeInTransaction(cluster, "cashier")).commit());
  node.crash({ kind: "process" });
  const backup = copyOf(node, dataPath);
  await restart(cluster);
  const running = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap });
  await cluster.run(running.send({ topic: "t", value: "lost" }));
  const zombie = await writeInTransaction(cluster, "cashier");

  node.crash({ kind: "process" });
  put(node, dataPath, backup);
  await restart(cluster);
  await write(cluster, ["a", "b"]);
  await cluster.run(running.send({ topic: "t", value: "c" }));
  const successor = await writeInTransaction(cluster, "cashier");
  await expect(cluster.run(zombie.commit())).rejects.toThrow();
  await cluster.run(successor.abort());
  expect((await read(cluster)).map((one) => one.split(":")[1])).toEqual(["cashier", "a", "b", "c"]);
});

it("changes the id of only a new instance after a restart, and keeps counting epochs", async () => {
  const { source: cluster, ends } = await TwoClusters.start();
  await create(cluster);
  await cluster.run((await writeInTransaction(cluster, "cashier")).commit());
  await restart(cluster);
  const { producerId, producerEpoch } = (
    await cluster.run(cluster.admin.describeTransactions(["cashier"]))
  )[0]!;
  const body = { transactionalId: "cashier", transactionTimeoutMs: 1_000, producerId, producerEpoch };
  expect(await cluster.run(ends.source.cluster.toAny(apis.InitProducerId, body))).toMatchObject({
    producerId,
    producerEpoch: producerEpoch + 1,
  });
  const successor = await cluster.run(
    ends.source.cluster.toAny(apis.InitProducerId, { ...body, producerId: -1, producerEpoch: -1 }),
  );
  expect([successor.producerId === producerId, successor.producerEpoch]).toEqual([false, producerEpoch + 2]);
});
