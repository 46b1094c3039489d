// test: checkpoints of a cluster whose producers commit without a pause hold only whole transactions, and the
// offsets of exactly-once pipelines match their output.
import { expect, it, vi } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { TransactionRequests } from "../../client/producer/transaction-requests.ts";
import type { Checkpoint } from "../../tools/operations/backup/checkpoint.ts";
import { create, read, TwoClusters, writeInTransaction } from "../mirror/two-clusters.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { BackedUp } from "./backed-up.ts";

const topics = ["left", "right", "once", "twice"];

interface Load {
  isOver: boolean;
  readonly pauseMs: number;
}

/** Each transaction writes its name to both topics. Every fifth is aborted. */
async function produce(
  { env, bootstrap }: VirtualBrokers,
  transactionalId: string,
  load: Load,
): Promise<void> {
  await using producer = new ProducerClient(env, { bootstrap, transactionalId, lingerMs: 0 });
  for (let count = 0; !load.isOver; count++) {
    const transaction = producer.beginTransaction();
    for (const topic of ["left", "right"])
      await transaction.send({ topic, value: `${transactionalId}${count}` });
    await (count % 5 === 4 ? transaction.abort() : transaction.commit());
    await sleep(env.clock, load.pauseMs * env.random.float());
  }
}

async function forward(
  { env, bootstrap }: VirtualBrokers,
  from: string,
  to: string,
  load: Load,
): Promise<void> {
  await using producer = new ProducerClient(env, { bootstrap, transactionalId: to, lingerMs: 0 });
  const options = {
    groupId: to,
    isolation: "readCommitted",
    offsetReset: "earliest",
    autoCommit: false,
  } as const;
  await using consumer = new ConsumerClient(env, { bootstrap, ...options });
  await consumer.subscribe([from]);
  for await (const { records } of consumer.batches()) {
    await producer.transaction(async (transaction) => {
      await Promise.all(records.map(({ value }) => transaction.send({ topic: to, value })));
      await transaction.sendOffsets(consumer);
    });
    if (load.isOver) return;
    await sleep(env.clock, load.pauseMs * env.random.float());
  }
}

it.each([
  { protocol: "newer", pauseMs: 0 },
  { protocol: "older", pauseMs: 20 },
])(
  "cuts between the transactions of the $protocol protocol",
  { timeout: 120_000 },
  async ({ protocol, pauseMs }) => {
    if (protocol === "older") useOlderProtocol();
    const site = await BackedUp.start({
      sources: 3,
      settings: { "transaction.state.log.num.partitions": 3 },
    });
    const { source, target } = site;
    for (const name of topics) await create(source, {}, name);
    const load = { isOver: false, pauseMs };
    for (const id of ["a", "b", "c"]) void produce(source, id, load);
    void forward(source, "left", "once", load);
    void forward(source, "once", "twice", load);
    await source.until(
      "the pipelines run",
      async () => (await site.run(source.admin.listGroupOffsets("twice"))).length > 0,
    );
    const checkpoints: Checkpoint[] = [];
    const round = site.writer();
    while (checkpoints.length < 12) checkpoints.push((await site.run(round())).checkpoint);
    load.isOver = true;
    expect(checkpoints.flatMap(({ problems }) => problems)).toEqual([]);
    const undone = checkpoints.flatMap((one) =>
      one.topics.flatMap(({ partitions }) => partitions[0]!.undone),
    );
    expect(undone.length, "commits during a cut").toBeGreaterThan(0);
    for (let number = 1; number <= checkpoints.length; number++) {
      await site.restore({ number });
      const [left, right, once, twice] = await valuesOf(target);
      expect(left!.map(({ value }) => value).sort()).toEqual(right!.map(({ value }) => value).sort());
      for (const [group, input, output] of [
        ["once", left, once],
        ["twice", once, twice],
      ] as const) {
        const [committed] = await site.run(target.admin.listGroupOffsets(group));
        const processed = input!.filter(({ offset }) => offset < committed!.offset);
        expect(
          output!.map(({ value }) => value),
          `${group} in ${number}`,
        ).toEqual(processed.map(({ value }) => value));
      }
      await site.run(target.admin.deleteTopics(topics));
    }
  },
);

function useOlderProtocol(): void {
  const { init } = TransactionRequests.prototype;
  vi.spyOn(TransactionRequests.prototype, "init").mockImplementation(async function (
    this: TransactionRequests,
    id,
  ) {
    return { ...(await init.call(this, id)), isNewProtocol: false };
  });
}

async function valuesOf(cluster: VirtualBrokers): Promise<{ offset: number; value: string }[][]> {
  const all = [];
  for (const topic of topics)
    all.push(
      (await read(cluster, topic)).map((one) => ({
        offset: Number.parseInt(one, 10),
        value: one.split(":")[1]!,
      })),
    );
  return all;
}

it("aborts a transaction that was open at the checkpoint, and has it in the next one", async () => {
  const site = await BackedUp.start();
  const { source, target } = site;
  await create(source);
  const transaction = await writeInTransaction(source, "open");
  expect((await site.backUp()).problems).toEqual([]);
  await site.run(transaction.commit());
  await site.backUp();
  await site.restore({ number: 1 });
  await site.restore({ topics: ["t"], newName: "later" });
  expect([await read(target), await read(target, "later")]).toEqual([[], ["0:open"]]);
});

it("says so if no coordinator knows a transaction, as on a standby", async () => {
  const pair = await TwoClusters.start();
  await create(pair.source);
  await writeInTransaction(pair.source, "open");
  await pair.mirrorOnce();
  const site = new BackedUp({ source: pair.target, target: pair.source });
  expect((await site.backUp()).problems).toContainEqual(
    expect.stringContaining("transactions in t may be partial"),
  );
});
