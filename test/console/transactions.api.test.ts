// test: the API of the Transactions page aborts the transaction that was shown, and no other.
import { afterAll, beforeAll, expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { type TestConsole, testConsole } from "./api-client.ts";
import { leaveHanging, smallInternalTopics } from "./transactions-setup.ts";

let cluster: Cluster;
let served: TestConsole;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, settings: smallInternalTopics });
  for (const topic of ["orders", "stuck"]) await cluster.createTopic(topic, { partitions: 1 });
  await leaveHanging(cluster, "stuck", ["lost-1", "lost-2"]);
  served = await testConsole({ connection: cluster.connection });
});

afterAll(async () => {
  await served[Symbol.asyncDispose]();
  await cluster.stop();
});

async function shown() {
  const { data } = await (await served.api.transactions.open.$get()).json();
  return data.map(({ transactionalId, producerId, producerEpoch, startedAtMs }) => {
    return { transactionalId, producerId, producerEpoch, startedAtMs };
  });
}

const blockers = async () => (await (await served.api.transactions.blockers.$get()).json()).data;

it("reports hanging transactions on the overview", async () => {
  await expect
    .poll(async () => (await (await served.api.cluster.checks.$get()).json()).troubles)
    .toMatchObject([{ tone: "bad", title: expect.stringContaining("hanging"), page: "transactions" }]);
});

it("aborts an open transaction, but not the next one of the same producer", async () => {
  const producer = cluster.producer({ transactionalId: "billing" });
  const first = producer.beginTransaction();
  await first.send({ topic: "orders", value: "first" });
  const [old] = await shown();
  await first.commit();
  const second = producer.beginTransaction();
  await second.send({ topic: "orders", value: "second" });
  expect((await served.api.transactions.abort.$post({ json: old! })).status).toBe(409);
  await second.send({ topic: "orders", value: "still open" });

  await expect.poll(async () => (await shown())[0]?.startedAtMs).toBeGreaterThan(old!.startedAtMs);
  expect((await served.api.transactions.abort.$post({ json: (await shown())[0]! })).status).toBe(200);
  await expect(second.commit()).rejects.toThrow(/has taken over/);
  await expect.poll(shown).toEqual([]);
});

it("aborts one hanging transaction, and refuses one that its coordinator knows", async () => {
  const live = cluster.producer({ transactionalId: "live" }).beginTransaction();
  await live.send({ topic: "stuck", value: "old", timestamp: Date.now() - 3_600_000 });
  const { rows, ...figures } = await blockers();
  expect(figures).toEqual({ partitions: 1, hanging: 2, problem: null, leaderless: 0 });
  expect(rows.map((row) => [row.startOffset, row.heldBack, row.isHanging])).toEqual([
    [0, 3, true],
    [1, 2, true],
    [2, 1, false],
  ]);
  const abort = async (at: number): Promise<number> => {
    const { topic, partition, startOffset, producerId, producerEpoch } = rows[at]!;
    const json = { topic, partition, startOffset, producerId, producerEpoch };
    return (await served.api.transactions["abort-hanging"].$post({ json })).status;
  };
  expect([await abort(2), await abort(1), await abort(1)]).toEqual([409, 200, 409]);
  await expect.poll(async () => (await blockers()).rows.map((row) => row.startOffset)).toEqual([0, 2]);
  await live.commit();
});
