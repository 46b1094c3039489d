// test: sending dead letters back, on a simulated broker.
import fc from "fast-check";
import { expect, it, vi } from "vitest";
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { deadLetter, retryTopics } from "../../../client/run/failure-policy.ts";
import { commit, create, read, replicasOf } from "../../../test/mirror/two-clusters.ts";
import { testSeed } from "../../../test/parts/seed.ts";
import { VirtualBrokers } from "../../../test/support/virtual-brokers.ts";
import { countDeadLetters } from "./backlog.ts";
import { merged } from "./bookmarks.ts";
import { type RedriveOptions, redrive } from "./redrive.ts";

/** Group g reads topic t. */
async function setUp(configs = {}) {
  const cluster = await VirtualBrokers.start(1, {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
  });
  const { env, admin, bootstrap } = cluster;
  const access = { env, admin, connection: { bootstrap } };
  await create(cluster, configs);
  await create(cluster, {}, "t-dlq");
  await commit(cluster, 0);
  const producer = new ProducerClient(env, { bootstrap });
  const warnings: string[] = [];
  const start = async (options: Partial<RedriveOptions> = {}) =>
    (
      await redrive(access, {
        groupId: "g",
        execute: true,
        onWarning: (text) => warnings.push(text),
        ...options,
      })
    )[0]!;
  return {
    cluster,
    producer,
    warnings,
    start,
    sendBack: (options: Partial<RedriveOptions> = {}) => cluster.run(start(options)),
    count: async (groupId = "g") =>
      (await cluster.run(countDeadLetters(access, { groupId, isShare: false, topics: ["t"] })))[0]?.count,
    async bury(values: (string | null)[], facts: object = { group: "g" }, prefix = "ottla-error-") {
      const all = Object.entries({ topic: "t", partition: 0, offset: 0, ...facts });
      const headers = Object.fromEntries(all.map(([key, value]) => [prefix + key, String(value)]));
      await cluster.run(
        Promise.all(values.map((value) => producer.send({ topic: "t-dlq", value, headers }))),
      );
    },
  };
}

it("sends each of a group's letters once, and nothing in a dry run", async () => {
  const { cluster, bury, sendBack, count, warnings } = await setUp();
  await bury(["a", "b"]);
  await bury(["theirs"], { group: "h" });
  await bury(["derived"], { offset: -1 });
  await bury(["old"], {});
  expect(await sendBack({ execute: false })).toMatchObject({ to: ["t"], letters: 3, sent: 0 });
  expect(await cluster.run(cluster.admin.listTopics())).toHaveLength(2);
  expect([(await sendBack({ limit: 1 })).sent, await count()]).toEqual([1, 2]);
  expect([(await sendBack()).sent, (await sendBack()).sent, await count(), await count("h")]).toEqual([
    2, 0, 0, 2,
  ]);
  expect([await read(cluster), warnings]).toEqual([["0:a", "1:b", "2:old"], []]);
});

it("spares other groups, and ends although the record fails again", async () => {
  const { cluster, producer, sendBack, count } = await setUp();
  const calls = { g: 0, h: 0 };
  for (const groupId of ["g", "h"] as const) {
    const consumer = new ConsumerClient(cluster.env, {
      bootstrap: cluster.bootstrap,
      groupId,
      offsetReset: "earliest",
    });
    await cluster.run(Promise.resolve(consumer.subscribe(["t"])));
    void consumer.run({
      onError: retryTopics({ delaysMs: [10] }).orElse(deadLetter()),
      eachRecord() {
        calls[groupId]++;
        if (groupId === "g") throw new Error("still broken");
      },
    });
  }
  const buried = (total: number) =>
    cluster.until(
      "it has failed",
      () => replicasOf(cluster, "t-dlq")[0]!.leaderRole!.highWatermark === total,
    );
  await cluster.run(producer.send({ topic: "t", value: "a" }));
  await buried(1);
  expect(await sendBack()).toMatchObject({ sent: 0, problems: [expect.stringContaining("twice: h")] });
  expect(await sendBack({ to: "t-retry-1" })).toMatchObject({ sent: 1, problems: [] });
  await buried(2);
  expect(await sendBack({ force: true })).toMatchObject({ sent: 1 });
  await buried(3);
  expect([await count(), calls]).toEqual([1, { g: 5, h: 2 }]);
});

it("objects to a compacted topic, and to one that the group does not read", async () => {
  const { bury, sendBack } = await setUp({ "cleanup.policy": "compact" });
  await bury(["a"]);
  expect((await sendBack()).problems).toEqual([expect.stringContaining("t is compacted")]);
  expect((await sendBack({ to: "t-dlq" })).problems).toEqual([expect.stringContaining("may miss them")]);
});

it("reads the original of a broker's letter, and reports one that is gone", async () => {
  const { cluster, producer, bury, sendBack, warnings } = await setUp();
  for (const value of ["a", "b", "c"])
    await cluster.run(producer.send({ topic: "t", value, headers: { mine: "1" } }));
  await cluster.run(cluster.admin.deleteRecords([{ topic: "t", partition: 0, before: 2 }]));
  for (const [offset, value] of [null, "b", null].entries())
    await bury([value], { group: "g", offset }, "__dlq.errors.");
  await bury([null], { group: "g", topic: "deleted" }, "__dlq.errors.");
  expect(await sendBack()).toMatchObject({ sent: 2, lost: 2 });
  expect(warnings).toEqual(
    ["t-0", "deleted-0"].map((name) => expect.stringContaining(`offset 0 of ${name}`)),
  );
  expect(await read(cluster)).toEqual(["2:c", "3:b", "4:c"]);
  const consumer = new ConsumerClient(cluster.env, { bootstrap: cluster.bootstrap });
  const records = await cluster.run(Array.fromAsync(consumer.range({ topic: "t" })));
  expect(records.map(({ headers }) => headers.map(({ key }) => key))).toEqual([["mine"], [], ["mine"]]);
});

it("keeps a refused letter for the next run, and sends the others", async () => {
  const { cluster, bury, sendBack, count } = await setUp({ "max.message.bytes": 300 });
  const large = [...Array(1_000).keys()].join();
  await bury(["a", large, "b"]);
  expect(await sendBack()).toMatchObject({ sent: 2, problems: [expect.stringContaining("refused")] });
  expect(await count()).toBe(1);
  await cluster.run(
    cluster.admin.alterConfigs([{ subject: { type: "topic", name: "t" }, delete: ["max.message.bytes"] }]),
  );
  await sendBack();
  expect([await read(cluster), await count()]).toEqual([["0:a", "1:b", `2:${large}`], 0]);
});

it("notices that the dead-letter topic was created again", async () => {
  const { cluster, bury, sendBack, warnings } = await setUp();
  await bury(["a"]);
  await sendBack();
  await cluster.run(cluster.admin.deleteTopics(["t-dlq"]));
  await create(cluster, {}, "t-dlq");
  await bury(["b", "c"]);
  expect([(await sendBack()).sent, warnings]).toEqual([2, [expect.stringContaining("replaced")]]);
});

it("takes over from a run in progress, and does not repeat its last batch", async () => {
  const { cluster, bury, start, warnings } = await setUp();
  await bury([...Array(250).keys()].map(String));
  // The first run stalls after its first batch has arrived, until the second has ended.
  const { send } = ProducerClient.prototype;
  let second: ReturnType<typeof start> | undefined;
  const spy = vi.spyOn(ProducerClient.prototype, "send").mockImplementation(async function (
    this: ProducerClient,
    record,
  ) {
    const delivery = await send.call(this, record);
    spy.mockRestore();
    await (second ??= start());
    return delivery;
  });
  expect(await cluster.run(start())).toMatchObject({
    sent: 100,
    problems: [expect.stringContaining("taken over")],
  });
  expect(await second).toMatchObject({ letters: 150, sent: 150, problems: [] });
  expect([(await read(cluster)).length, warnings]).toEqual([250, []]);
});

/** Fails the next letters after `count`, as if the process had died. `arrives` says if they were written. */
function dieAfter(count: number, arrives: boolean): Disposable {
  const { send } = ProducerClient.prototype;
  return vi.spyOn(ProducerClient.prototype, "send").mockImplementation(async function (
    this: ProducerClient,
    record,
  ) {
    if (count-- > 0) return await send.call(this, record);
    if (arrives) await send.call(this, record);
    throw new Error("killed");
  });
}

it("sends only the missing letters of an interrupted batch, even if they look alike", async () => {
  const { cluster, producer, bury, sendBack, warnings } = await setUp();
  for (const offset of [0, 1, 2]) await bury(["same"], { group: "g", offset });
  {
    using _ = dieAfter(1, false);
    expect(await sendBack()).toMatchObject({ sent: 1, problems: ["killed"] });
  }
  await cluster.world.runFor(10);
  await cluster.run(producer.send({ topic: "t", value: "same" }));
  expect(await sendBack()).toMatchObject({ sent: 2, problems: [] });
  expect(warnings).toEqual([expect.stringContaining("sent again (2 at offsets 1 to 2)")]);
});

it("sends a record back once, although several readers have failed on it", async () => {
  const { cluster, producer, bury, sendBack, count, warnings } = await setUp();
  const { timestamp } = await cluster.run(producer.send({ topic: "t", value: "order", timestamp: 5 }));
  await bury(["order"], { timestamp });
  await bury(["order"], { group: "g", timestamp });
  expect(await sendBack({ execute: false })).toMatchObject({ letters: 1 });
  expect(await sendBack()).toMatchObject({ letters: 1, sent: 1 });
  await bury([null], { group: "g" }, "__dlq.errors.");
  expect(await sendBack()).toMatchObject({ letters: 0, sent: 0, problems: [] });
  expect([await read(cluster), await count()]).toEqual([["0:order", "1:order"], 0]);
  expect(warnings.at(-1)).toContain("another letter sends their record back: 1");
});

it.each([
  [undefined, 0],
  ["t-retry-1", 1],
])("after another group has sent the record to %s, sends %d", async (to, sent) => {
  const { cluster, bury, sendBack } = await setUp();
  await create(cluster, {}, "t-retry-1");
  await cluster.run(cluster.admin.alterGroupOffsets("h", [{ topic: "t", partition: 0, offset: 0 }]));
  for (const group of ["g", "h"]) await bury(["order"], { group, timestamp: 5 });
  expect(await sendBack({ groupId: "h", force: true, to })).toMatchObject({ sent: 1 });
  expect(await sendBack({ force: true })).toMatchObject({ sent, problems: [] });
});

it("does not lose a record whose first letter was refused, and whose second was left out", async () => {
  const { cluster, bury, sendBack } = await setUp({ "max.message.bytes": 300 });
  const large = [...Array(1_000).keys()].join();
  await bury([large, large]);
  expect(await sendBack()).toMatchObject({ sent: 0 });
  await cluster.run(
    cluster.admin.alterConfigs([{ subject: { type: "topic", name: "t" }, delete: ["max.message.bytes"] }]),
  );
  expect(await sendBack()).toMatchObject({ sent: 1 });
});

it("sends each record once through any series of letters, limits and interruptions", async () => {
  const step = fc.record({
    offsets: fc.array(fc.nat(5), { maxLength: 4 }),
    limit: fc.option(fc.nat(3), { nil: undefined }),
    survivors: fc.nat(4),
    arrives: fc.boolean(),
  });
  const property = fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 4 }), async (steps) => {
    const { cluster, bury, sendBack } = await setUp();
    for (const { offsets, limit, survivors, arrives } of steps) {
      for (const offset of offsets) await bury([`r${offset % 2}`], { group: "g", offset, timestamp: 5 });
      using _ = dieAfter(survivors, arrives);
      await sendBack({ limit });
    }
    await sendBack();
    // Different records can look alike.
    const expected = [...new Set(steps.flatMap(({ offsets }) => offsets))].map((offset) => `r${offset % 2}`);
    expect((await read(cluster)).map((text) => text.split(":")[1]).sort()).toEqual(expected.sort());
  });
  await fc.assert(property, { seed: testSeed, numRuns: 8 });
});

it("does not follow a letter to a topic that the group does not read", async () => {
  const { cluster, producer, bury, sendBack } = await setUp();
  await create(cluster, {}, "secret");
  await cluster.run(producer.send({ topic: "secret", value: "salary" }));
  await bury([null], { topic: "secret", group: "g" }, "__dlq.errors.");
  const problems = [expect.stringContaining("does not read: secret")];
  expect(await sendBack({ to: "t" })).toMatchObject({ sent: 0, problems });
});

it("stops counting when the cluster does not answer", async () => {
  const { cluster, count } = await setUp();
  cluster.world.fabric.isolate("n1");
  await expect(count()).rejects.toThrow("it takes more than 3 s");
});

it("counts a letter as sent back if either of two bookmarks does", () => {
  const earlier = { offset: 5, timestamp: 50, refused: [1, 2], inDoubt: [4] };
  const later = { offset: 9, timestamp: 90, refused: [2, 3, 7], inDoubt: [9] };
  const expected = { offset: 9, timestamp: 90, refused: [2, 7], inDoubt: [9] };
  expect([merged(earlier, later), merged(later, earlier)]).toEqual([expected, expected]);
});

it("sends a record to a retry topic again if it has failed again since, as after a reset", async () => {
  const { cluster, bury, sendBack } = await setUp();
  await create(cluster, {}, "t-retry-1");
  await cluster.run(cluster.admin.alterGroupOffsets("g", [{ topic: "t-retry-1", partition: 0, offset: 0 }]));
  await bury(["a", "a"]);
  await cluster.world.runFor(1_000);
  expect(await sendBack({ to: "t-retry-1", limit: 1 })).toMatchObject({ sent: 1 });
  expect(await sendBack({ to: "t-retry-1" })).toMatchObject({ sent: 0 });
  await cluster.world.runFor(1_000);
  await bury(["a"]);
  expect(await sendBack({ to: "t-retry-1" })).toMatchObject({ sent: 1 });
});

it("sends each failure to a retry topic once, however the redrives are limited", async () => {
  const failure = fc.record({ offset: fc.nat(2), letters: fc.integer({ min: 1, max: 2 }) });
  const steps = fc.array(fc.oneof(failure, fc.integer({ min: 1, max: 3 })), { minLength: 6, maxLength: 14 });
  const property = fc.asyncProperty(steps, async (all) => {
    const { cluster, bury, sendBack } = await setUp();
    await create(cluster, {}, "t-retry-1");
    await cluster.run(
      cluster.admin.alterGroupOffsets("g", [{ topic: "t-retry-1", partition: 0, offset: 0 }]),
    );
    /** The records that have failed since they were last sent, in order. */
    const owed = new Set<number>();
    for (const step of [...all, 3]) {
      await cluster.world.runFor(1_000);
      if (typeof step === "number") {
        const due = [...owed].slice(0, step);
        expect((await sendBack({ to: "t-retry-1", limit: step })).sent).toBe(due.length);
        for (const offset of due) owed.delete(offset);
      } else {
        await bury(Array(step.letters).fill("a"), { group: "g", offset: step.offset });
        owed.add(step.offset);
      }
    }
  });
  const [one, two] = [0, 1].map((offset) => ({ offset, letters: 1 }));
  await fc.assert(property, { seed: testSeed, numRuns: 8, examples: [[[one!, two!, 3, one!, two!, 1]]] });
});
