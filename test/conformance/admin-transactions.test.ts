// test: the admin client's calls for transactions on both clusters. It creates a topic and deletes it at the
// end.
import { afterAll, beforeAll, expect, it } from "vitest";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { type ClusterKind, describeOnClusters } from "./cluster-kinds.ts";

const run = `transactions-${Date.now()}`;

describeOnClusters("transactions", {}, (clusterKind) => {
  const topic = run;
  let running: Awaited<ReturnType<ClusterKind["start"]>>;
  let admin: Admin;

  beforeAll(async () => {
    running = await clusterKind.start();
    admin = new Admin({ bootstrap: running.bootstrap });
    await admin.createTopics([{ name: topic, partitions: 2, replicationFactor: 1 }]);
    await admin.waitForTopic(topic);
  });

  afterAll(async () => {
    await admin.deleteTopics([topic]);
    await admin.close();
    await running.stop();
  });

  /** The partitions of the topic that committed readers can read to their ends. */
  async function stableEnds(): Promise<boolean[]> {
    const stable = await admin.listOffsets({ topic, at: "latest", isolation: "readCommitted" });
    const ends = await admin.listOffsets({ topic, at: "latest" });
    return ends.map(({ offset }, index) => offset === stable[index]!.offset);
  }

  /** Other suites share the Apache Kafka node, and some leave a transaction open. */
  async function ownOngoing(): ReturnType<Admin["listTransactions"]> {
    const ongoing = await admin.listTransactions({ states: ["Ongoing"] });
    return ongoing.filter(({ transactionalId }) => transactionalId.startsWith(run));
  }

  async function committed(): Promise<string[]> {
    await using consumer = new Consumer({ bootstrap: running.bootstrap, isolation: "readCommitted" });
    await consumer.assign([{ topic, from: "earliest" }]);
    const values: string[] = [];
    for await (const { value } of consumer.readToEnd()) values.push(Buffer.from(value ?? []).toString());
    return values;
  }

  it("are listed and described while they are open, and aborted with their producer", async () => {
    const id = `${run}-open`;
    await using producer = new Producer({ bootstrap: running.bootstrap, transactionalId: id });
    const transaction = producer.beginTransaction();
    await transaction.send({ topic, partition: 1, value: "open" });

    expect(await ownOngoing()).toMatchObject([{ transactionalId: id, state: "Ongoing" }]);
    expect(await admin.listTransactions({ openForMs: 3_600_000 })).toEqual([]);
    const [described] = await admin.describeTransactions([id]);
    const { producerId, producerEpoch } = described!;
    expect(described).toMatchObject({
      state: "Ongoing",
      timeoutMs: 60_000,
      partitions: [{ topic, partition: 1 }],
    });
    expect(Math.abs(Date.now() - described!.startedAtMs)).toBeLessThan(60_000);
    const [quiet, written] = await admin.describeProducers([0, 1].map((partition) => ({ topic, partition })));
    expect(quiet!.producers).toEqual([]);
    expect(written!.producers).toMatchObject([{ producerId, producerEpoch, startOffset: 0 }]);
    expect(await admin.findHangingTransactions({ idleForMs: 0 })).toEqual([]);
    expect(await stableEnds()).toEqual([true, false]);

    await admin.fenceProducers([id]);
    await expect.poll(stableEnds).toEqual([true, true]);
    expect(await ownOngoing()).toEqual([]);
    await expect(transaction.commit()).rejects.toMatchObject({ name: "ClientError" });
    expect(await committed()).toEqual([]);
  });

  it("are aborted in one partition by their first offset", async () => {
    const id = `${run}-marker`;
    await using producer = new Producer({ bootstrap: running.bootstrap, transactionalId: id });
    const { offset: startOffset } = await producer
      .beginTransaction()
      .send({ topic, partition: 0, value: "open" });
    const elsewhere = admin.abortTransaction({ topic, partition: 0, startOffset: startOffset + 1 });
    await expect(elsewhere).rejects.toMatchObject({ errorName: "INVALID_TXN_STATE" });
    await admin.abortTransaction({ topic, partition: 0, startOffset });
    await expect.poll(stableEnds).toEqual([true, true]);
    await admin.fenceProducers([id]);
  });

  it("have ids that exist", async () => {
    const unknown = admin.describeTransactions([`${run}-none`]);
    await expect(unknown).rejects.toMatchObject({ errorName: "TRANSACTIONAL_ID_NOT_FOUND" });
    await expect(admin.fenceProducers([`${run}-none`])).rejects.toMatchObject({
      errorName: "TRANSACTIONAL_ID_NOT_FOUND",
    });
  });
});
