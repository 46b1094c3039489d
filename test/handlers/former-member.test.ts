// test: explicit offsets in a transaction, from a consumer that has lost its group or its partition.
import { describe, expect, it } from "vitest";
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { GroupOffsets } from "../../client/group/offset-commit.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { Shop, textOf } from "./shop-fixture.ts";

describe.each(["classic", "consumer"] as const)("with the %s protocol", (groupProtocol) => {
  async function setUp() {
    const shop = await Shop.open(["a", "b", "c"]);
    const { cluster } = shop;
    const join = async (groupInstanceId: string | null = null): Promise<ConsumerClient> => {
      const consumer = shop.consumer({ groupProtocol, groupInstanceId });
      await consumer.subscribe(["orders"]);
      return consumer;
    };
    const take = async (consumer: ConsumerClient, count: number): Promise<string[]> => {
      const values: string[] = [];
      for await (const { value } of consumer) if (values.push(textOf(value)) === count) break;
      return values;
    };
    let producers = 0;
    const copy = (values: readonly string[], offset: number, group: GroupOffsets["group"]): Promise<void> => {
      const { env, bootstrap } = cluster;
      const producer = new ProducerClient(env, { bootstrap, transactionalId: `copy-${producers++}` });
      const committed = producer.transaction(async (tx) => {
        for (const value of values) await tx.send({ topic: "results", value });
        await tx.sendOffsets({ offsets: [{ topic: "orders", partition: 0, offset }], group });
      });
      return cluster.run(committed);
    };
    const results = async (): Promise<string[]> => await shop.read("results");
    return {
      cluster,
      join,
      copy,
      results,
      take: (...args: Parameters<typeof take>) => cluster.run(take(...args)),
    };
  }

  it("metadata from before the first join stands for a classic member, for its own partitions", async () => {
    const { cluster, join, take, copy, results } = await setUp();
    const consumer = await join();
    const early = consumer.groupMetadata();
    const outcome = await copy(await take(consumer, 3), 3, early).catch(({ code }) => code);
    const second = await join();
    const secondEarly = second.groupMetadata();
    await cluster.until(
      "the second member has joined",
      () => second.groupMetadata().generationOrMemberEpoch > 0,
    );
    // The random member ids decide which of the two gets the partition.
    const stranger = copy(["again"], 3, consumer.assignment().length === 0 ? early : secondEarly);
    await expect(stranger).rejects.toMatchObject({ code: "COMMIT_FENCED" });
    const expected = groupProtocol === "classic" ? [undefined, ["a", "b", "c"]] : ["COMMIT_FENCED", []];
    expect([outcome, await results()]).toEqual(expected);
  });

  it("a static member can commit after close", async () => {
    const { cluster, join, take, copy, results } = await setUp();
    const consumer = await join("only");
    const held = await take(consumer, 3);
    await cluster.run(consumer.close());
    await copy(held, 3, consumer.groupMetadata());
    expect(await results()).toEqual(["a", "b", "c"]);
  });

  it("a handler that outlasts the revocation of its partition is fenced", async () => {
    const shop = await Shop.open(["a"]);
    await shop.create("offers");
    const { env, bootstrap } = shop.cluster;
    const outcomes: string[] = [];
    const start = (name: string, before: Promise<void>): Promise<ConsumerClient> => {
      const producer = new ProducerClient(env, { bootstrap, transactionalId: name });
      const offsets = [{ topic: "orders", partition: 0, offset: 1 }];
      const copy = async (consumer: ConsumerClient): Promise<void> => {
        await before;
        const committed = producer.transaction(async (tx) => {
          await tx.send({ topic: "results", value: name });
          await tx.sendOffsets({ offsets, group: () => consumer.groupMetadata() });
        });
        outcomes.push(await committed.then(() => name).catch(({ code }) => code));
      };
      const options = { groupProtocol, rebalanceTimeoutMs: 4_000 };
      return shop.run((consumer) => ({ eachRecord: () => copy(consumer) }), options);
    };
    const gate = Promise.withResolvers<void>();
    const slow = await start("slow", gate.promise);
    await shop.cluster.run(slow.subscribe(["offers"]));
    await start("next", Promise.resolve());
    await shop.cluster.until("the next owner has committed", () => outcomes.length === 1);
    await shop.cluster.until("the slow member has another partition", () => slow.assignment().length === 1);
    gate.resolve();
    await shop.cluster.until("the slow handler has ended", () => outcomes.length === 2);
    expect([outcomes, await shop.read("results")]).toEqual([["next", "COMMIT_FENCED"], ["next"]]);
  });

  describe.each(["close", "unsubscribe"] as const)("after %s", (leave) => {
    it("the only member can still commit", async () => {
      const { cluster, join, take, copy, results } = await setUp();
      const consumer = await join();
      await take(consumer, 3);
      await copy(["a"], 1, consumer.groupMetadata());
      await cluster.run(consumer[leave]());
      await copy(["b"], 2, consumer.groupMetadata());
      await copy(["c"], 3, () => consumer.groupMetadata());
      expect(await results()).toEqual(["a", "b", "c"]);
    });

    it("the only member can still commit if it has used copies of its metadata", async () => {
      const { cluster, join, take, copy, results } = await setUp();
      const consumer = await join();
      await take(consumer, 3);
      await copy(["a"], 1, { ...consumer.groupMetadata() });
      await copy(["b"], 2, () => structuredClone(consumer.groupMetadata()));
      await cluster.run(consumer[leave]());
      await copy(["c"], 3, consumer.groupMetadata());
      expect(await results()).toEqual(["a", "b", "c"]);
    });

    it.each(["the group has members", "someone else has committed"])("it is fenced if %s", async (reason) => {
      const { cluster, join, take, copy, results } = await setUp();
      const former = await join();
      const held = await take(former, 3);
      await cluster.run(former[leave]());
      const next = await join();
      const taken = await take(next, 2);
      const finish = (): Promise<void> => copy(taken, 2, { ...next.groupMetadata() });
      const isGone = reason.includes("committed");
      if (isGone) await finish().then(() => cluster.run(next.close()));
      await expect(copy(held, 3, () => former.groupMetadata())).rejects.toMatchObject({
        code: "COMMIT_FENCED",
        message: expect.stringContaining(reason),
      });
      if (!isGone) await finish();
      expect(await results()).toEqual(["a", "b"]);
    });
  });
});
