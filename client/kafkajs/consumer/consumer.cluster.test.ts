// test: where the consumer deliberately differs from kafkajs, and what only its own design could get wrong.
// test/kafkajs/differential compares the two.
import { setTimeout as sleep } from "node:timers/promises";
import type {
  Consumer,
  ConsumerConfig,
  ConsumerCrashEvent,
  EachBatchPayload,
  IHeaders,
  LogEntry,
} from "kafkajs";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../../test/support/until.ts";
import { Cluster } from "../../../testing/index.ts";
import type { Producer } from "../../index.ts";
import { Kafka, logLevel } from "../index.ts";

const settings = { "group.min.session.timeout.ms": 100 };
let cluster: Cluster;
let producer: Producer;
let names = 0;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, settings });
  producer = cluster.producer();
});
afterAll(() => cluster.stop());

/** Creates a topic with the values "0", "1" and so on in each partition. Its group has the same name. */
async function topicWith(count: number, partitions = 1): Promise<string> {
  const topic = `topic-${names++}`;
  await cluster.createTopic(topic, { partitions });
  for (let partition = 0; partition < partitions; partition++)
    await producer.sendBatch(Array.from({ length: count }, (_, n) => ({ topic, partition, value: `${n}` })));
  return topic;
}

async function subscribed(
  topic: string,
  options: Partial<ConsumerConfig> = {},
  fromBeginning = true,
  at = cluster,
): Promise<Consumer> {
  const kafka = new Kafka({ brokers: at.bootstrap.split(","), logLevel: logLevel.NOTHING });
  const retry = { initialRetryTime: 5, maxRetryTime: 20, retries: 2 };
  const consumer = kafka.consumer({
    groupId: topic,
    heartbeatInterval: 50,
    maxWaitTimeInMs: 200,
    retry,
    ...options,
  });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic, fromBeginning });
  return consumer;
}

async function committed(topic: string): Promise<number | undefined> {
  return (await cluster.admin().listGroupOffsets(topic))[0]?.offset;
}

function count(consumer: Consumer, event: keyof Consumer["events"]): () => number {
  let seen = 0;
  consumer.on(consumer.events[event], () => seen++);
  return () => seen;
}

describe("a slow handler", () => {
  it("keeps its partition for longer than the session timeout", async () => {
    const topic = await topicWith(1);
    const consumer = await subscribed(topic, { sessionTimeout: 2_000 });
    const joins = count(consumer, "GROUP_JOIN");
    const heartbeats = count(consumer, "HEARTBEAT");
    let calls = 0;
    await consumer.run({
      eachMessage: async () => {
        calls++;
        await until("heartbeats", () => heartbeats() >= 50);
      },
    });
    await expect.poll(() => committed(topic)).toBe(1);
    expect([calls, joins()]).toEqual([1, 1]);
  });

  it("is waited for when only its own member wants a rebalance, and holds up no other", async () => {
    const topic = await topicWith(0, 2);
    await producer.send({ topic, partition: 0, value: "slow" });
    let isAnswered = false;
    const consumer = await subscribed(topic, { rebalanceTimeout: 500 });
    const joins = count(consumer, "GROUP_JOIN");
    const heartbeats = count(consumer, "HEARTBEAT");
    const joinsInHandler: number[] = [];
    await consumer.run({
      partitionsConsumedConcurrently: 2,
      eachMessage: async ({ partition, heartbeat }) => {
        if (partition === 1) return void (isAnswered = true);
        await cluster.admin().createPartitions([{ topic, partitions: 3 }]);
        await until("heartbeats", () => heartbeats() >= 60);
        await producer.send({ topic, partition: 1, value: "answer" });
        await until("the answer", () => isAnswered);
        await heartbeat();
        joinsInHandler.push(joins());
      },
    });
    await until("the rebalance", () => joins() === 2);
    expect([joinsInHandler, await committed(topic)]).toEqual([[1], 1]);
  });

  it("lets heartbeats through even if it never waits for anything", async () => {
    const topic = await topicWith(3_000);
    const consumer = await subscribed(topic);
    const heartbeats = count(consumer, "HEARTBEAT");
    const seen = new Set<number>();
    await consumer.run({
      eachMessage: async () => {
        seen.add(heartbeats());
        if (seen.size < 3) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
      },
    });
    await expect.poll(() => committed(topic)).toBe(3_000);
    expect(seen.size).toBeGreaterThanOrEqual(3);
  });

  it("cannot commit, or run beside its successor, once a rebalance has given up on it", async () => {
    const topic = await topicWith(1);
    const consumer = await subscribed(topic, { rebalanceTimeout: 1_000 });
    const joins = count(consumer, "GROUP_JOIN");
    const steps: string[] = [];
    await consumer.run({
      partitionsConsumedConcurrently: 2,
      eachMessage: async () => {
        steps.push("called");
        if (steps.length > 1) return;
        const other = await subscribed(await topicWith(0), { groupId: topic });
        await other.run();
        await other.disconnect();
        await until("two rebalances", () => joins() >= 3);
        const offsets = [{ topic, partition: 0, offset: "1" }];
        steps.push(
          await consumer.commitOffsets(offsets).then(
            () => "committed",
            ({ cause }) => cause.type,
          ),
        );
      },
    });
    await expect.poll(() => steps).toEqual(["called", "UNKNOWN_MEMBER_ID", "called"]);
  });
});

describe("messages", () => {
  it("are read in all four codecs", async () => {
    const topic = await topicWith(0);
    const codecs = ["gzip", "snappy", "lz4", "zstd"] as const;
    for (const compression of codecs)
      await cluster.producer({ compression }).send({ topic, value: compression.repeat(100) });
    const values: string[] = [];
    await (await subscribed(topic)).run({
      eachMessage: async ({ message }) => void values.push(`${message.value}`),
    });
    await expect.poll(() => values).toEqual(codecs.map((name) => name.repeat(100)));
  });

  it("come again unchanged after a handler has overwritten them and failed", async () => {
    const topic = await topicWith(0);
    const headers = ["toString", "__proto__", "twice", "twice"].map((key, n) => ({ key, value: `${n}` }));
    await producer.send({ topic, key: "key", value: "value", headers });
    const seen: string[] = [];
    await (await subscribed(topic)).run({
      eachMessage: async ({ message: { key, value, headers } }) => {
        seen.push(`${key} ${value} ${Object.entries(headers as IHeaders).join(" ")}`);
        for (const bytes of [key, value, ...Object.values(headers!).flat()]) (bytes as Buffer).fill(0);
        if (seen.length === 1) throw new Error("once");
      },
    });
    await expect.poll(() => seen).toEqual(Array(2).fill("key value toString,0 __proto__,1 twice,2,3"));
  });

  it("that are left unresolved come again with those that have arrived since", async () => {
    const topic = await topicWith(1);
    const sizes = new Set<number>();
    await (await subscribed(topic)).run({
      eachBatchAutoResolve: false,
      eachBatch: async ({ batch: { messages }, resolveOffset }) => {
        if (messages.length === 3) resolveOffset("2");
        else if (!sizes.has(messages.length)) await producer.send({ topic, value: "more" });
        sizes.add(messages.length);
      },
    });
    await expect.poll(() => committed(topic)).toBe(3);
    expect([...sizes]).toEqual([1, 2, 3]);
  });

  it("come in batches of at most maxBytesPerPartition, however much has been fetched ahead", async () => {
    const topic = await topicWith(0);
    for (let n = 0; n < 12; n++) await producer.send({ topic, value: "x".repeat(1_000) });
    const sizes: number[] = [];
    await (await subscribed(topic, { maxBytesPerPartition: 3_500 })).run({
      eachBatch: async ({ batch }) => {
        sizes.push(batch.messages.length);
        await sleep(10);
      },
    });
    await expect.poll(() => committed(topic)).toBe(12);
    expect(Math.max(...sizes)).toBe(3);
  });

  it("have all been handled when a fetch brings no batch", async () => {
    const topic = await topicWith(0, 3);
    for (let n = 0; n < 30; n++) await producer.send({ topic, partition: n % 3, value: "x".repeat(1_000) });
    const consumer = await subscribed(topic, { maxBytesPerPartition: 2_500, maxWaitTimeInMs: 1 });
    const batches = count(consumer, "END_BATCH_PROCESS");
    const drained = Promise.withResolvers<number>();
    let handled = 0;
    let before = -1;
    consumer.on(consumer.events.FETCH_START, () => {
      if (batches() === before) drained.resolve(handled);
      before = batches();
    });
    await consumer.run({ eachMessage: () => sleep(20).then(() => void handled++) });
    expect(await drained.promise).toBe(30);
  });

  it("of a recreated topic are read from its beginning, and committed for it", async () => {
    const topic = await topicWith(2);
    const values: string[] = [];
    await (await subscribed(topic)).run({
      eachMessage: async ({ message }) => void values.push(`${message.value}`),
    });
    await expect.poll(() => committed(topic)).toBe(2);
    await cluster.admin().deleteTopics([topic]);
    await cluster.createTopic(topic, { partitions: 1 });
    await cluster.producer().sendBatch(["a", "b"].map((value) => ({ topic, value })));
    await expect.poll(() => values).toEqual(["0", "1", "a", "b"]);
    await expect.poll(() => committed(topic)).toBe(2);
  });
});

describe("where kafkajs skips or repeats messages", () => {
  it("a restart before the first commit does not move on to the new end", async () => {
    const topic = await topicWith(2);
    const consumer = await subscribed(topic, {}, false);
    const crashes = count(consumer, "CRASH");
    const handled: string[] = [];
    await consumer.run({
      eachMessage: async ({ message }) => {
        if (crashes() === 0) throw new Error("not yet");
        handled.push(`${message.value}`);
      },
    });
    await producer.send({ topic, value: "first" });
    await expect.poll(() => handled).toEqual(["first"]);
  });

  it.each([true, false])(
    "seeks to -2 and -1 mean earliest and latest (autoCommit: %s)",
    async (autoCommit) => {
      const topic = await topicWith(2, 2);
      const seen: string[] = [];
      for (const [partition, offset] of ["-2", "-1"].entries()) {
        const consumer = await subscribed(topic, { groupId: `${topic}-${partition}` }, offset === "-1");
        const fetches = count(consumer, "FETCH");
        const running = consumer.run({
          autoCommit,
          eachMessage: async ({ message }) => void seen.push(`${partition}: ${message.value}`),
        });
        consumer.pause([{ topic, partitions: [1 - partition] }]);
        consumer.seek({ topic, partition, offset });
        await running;
        await until("a fetch", () => fetches() > 0);
        await producer.send({ topic, partition, value: "new" });
        await until("the new message", () => seen.includes(`${partition}: new`));
      }
      expect(seen).toEqual(["0: 0", "0: 1", "0: new", "1: new"]);
    },
  );

  it("a reset to the earliest offset applies without fromBeginning", async () => {
    const topic = await topicWith(2);
    const admin = new Kafka({ brokers: [cluster.bootstrap], logLevel: logLevel.NOTHING }).admin();
    await admin.resetOffsets({ groupId: topic, topic, earliest: true });
    await admin.disconnect();
    const offsets: string[] = [];
    const consumer = await subscribed(topic, {}, false);
    await consumer.run({ eachMessage: async ({ message }) => void offsets.push(message.offset) });
    await expect.poll(() => offsets).toEqual(["0", "1"]);
  });

  it("a partition is read from its start if it was added, not if it only lacks a commit", async () => {
    const topic = await topicWith(1, 2);
    await cluster.admin().alterGroupOffsets(topic, [{ topic, partition: 0, offset: 1 }]);
    const seen: string[] = [];
    const consumer = await subscribed(topic, {}, false);
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(`${message.value}`) });
    await cluster.admin().createPartitions([{ topic, partitions: 3 }]);
    await producer.send({ topic, partition: 2, value: "added" });
    await expect.poll(() => seen).toContain("added");
    await producer.send({ topic, partition: 1, value: "new" });
    await expect.poll(() => seen).toEqual(["added", "new"]);
  });

  it("an offset beyond the end is reset before later messages arrive", async () => {
    const topic = await topicWith(2);
    await cluster.admin().alterGroupOffsets(topic, [{ topic, partition: 0, offset: 1_000 }]);
    const consumer = await subscribed(topic, {}, false);
    const fetches = count(consumer, "FETCH");
    const offsets: string[] = [];
    await consumer.run({ eachMessage: async ({ message }) => void offsets.push(message.offset) });
    await until("an empty fetch", () => fetches() > 0);
    await producer.send({ topic, value: "later" });
    await expect.poll(() => offsets).toEqual(["2"]);
  });

  it("a seek in the last handler before a stop is committed", async () => {
    const topic = await topicWith(3);
    const consumer = await subscribed(topic);
    const stopped = Promise.withResolvers<void>();
    await consumer.run({
      eachMessage: async ({ partition, message: { offset } }) => {
        if (offset !== "2") return;
        consumer.seek({ topic, partition, offset: "1" });
        stopped.resolve(consumer.stop());
      },
    });
    await stopped.promise;
    expect(await committed(topic)).toBe(1);
  });

  it("the last handler before a stop can still commit", async () => {
    const topic = await topicWith(3);
    const consumer = await subscribed(topic);
    const stopped = Promise.withResolvers<void>();
    await consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition }) => {
        stopped.resolve(consumer.stop());
        void consumer.commitOffsets([{ topic, partition, offset: "1" }]);
      },
    });
    await stopped.promise;
    expect(await committed(topic)).toBe(1);
  });
});

describe("commits", () => {
  it("that are not awaited share requests, and a wrong one fails alone", async () => {
    const topic = await topicWith(0);
    const consumer = await subscribed(topic);
    await consumer.run({ autoCommit: false });
    const commit = (offset: number, name = topic): Promise<void> =>
      consumer.commitOffsets([{ topic: name, partition: 0, offset: `${offset}` }]);
    const results = await Promise.allSettled([commit(1), commit(2), commit(3, "missing"), commit(4)]);
    expect(results.map(({ status }) => status === "fulfilled")).toEqual([true, true, false, true]);
    await Promise.all([...Array.from({ length: 5_000 }, (_, n) => commit(n + 1)), consumer.stop()]);
    expect(await committed(topic)).toBe(5_000);
  });

  it("of a batch that is finished in the background count after a rebalance", async () => {
    const topic = await topicWith(3);
    const consumer = await subscribed(topic);
    const joins = count(consumer, "GROUP_JOIN");
    const payloads: EachBatchPayload[] = [];
    await consumer.run({
      eachBatchAutoResolve: false,
      eachBatch: async (payload) => void (payloads.push(payload) === 1 && payload.pause()),
    });
    await until("the batch", () => payloads.length > 0);
    await cluster.admin().createPartitions([{ topic, partitions: 2 }]);
    await until("the rebalance", () => joins() >= 2);
    const { resolveOffset, heartbeat, commitOffsetsIfNecessary, uncommittedOffsets } = payloads[0]!;
    resolveOffset("2");
    await heartbeat();
    await commitOffsetsIfNecessary(uncommittedOffsets());
    expect(await committed(topic)).toBe(3);
  });
});

describe("disconnect", () => {
  it("does not wait for a fetch", async () => {
    const consumer = await subscribed(await topicWith(0), { minBytes: 1_000, maxWaitTimeInMs: 600_000 });
    const started = count(consumer, "FETCH_START");
    const answered = count(consumer, "FETCH");
    await consumer.run();
    await until("a fetch", () => started() > 0);
    await consumer.disconnect();
    expect(answered()).toBe(0);
  });

  it("ends a run that has not joined yet", async () => {
    const topic = await topicWith(1);
    const consumer = await subscribed(topic);
    const joins = count(consumer, "GROUP_JOIN");
    await Promise.all([consumer.run(), consumer.disconnect()]);
    expect(joins()).toBe(0);
    await consumer.run({ eachMessage: async () => {} });
    await expect.poll(() => committed(topic)).toBe(1);
  });

  it("cancels the restart after a crash", async () => {
    const restartOnFailure = async (): Promise<boolean> => {
      await consumer.disconnect();
      return true;
    };
    const consumer: Consumer = await subscribed(await topicWith(1), {
      retry: { retries: 0, restartOnFailure },
    });
    const crash = new Promise<ConsumerCrashEvent>((resolve) => consumer.on("consumer.crash", resolve));
    await consumer.run({ eachMessage: () => Promise.reject(new Error("always")) });
    expect((await crash).payload.restart).toBe(false);
  });
});

it("crashes while the whole cluster is down, and continues once it is back", async () => {
  await using own = await Cluster.start({ brokers: 1, settings });
  await own.createTopic("orders", { partitions: 1 });
  const consumer = await subscribed("orders", { sessionTimeout: 2_000 }, true, own);
  const crash = new Promise<ConsumerCrashEvent>((resolve) => consumer.on("consumer.crash", resolve));
  const values: string[] = [];
  await consumer.run({ eachMessage: async ({ message }) => void values.push(`${message.value}`) });
  await own.broker(1).kill();
  expect((await crash).payload).toMatchObject({
    error: { name: "KafkaJSNumberOfRetriesExceeded" },
    restart: true,
  });
  await own.broker(1).restart();
  await own.producer().send({ topic: "orders", value: "back" });
  await expect.poll(() => values).toEqual(["back"]);
  await consumer.disconnect();
});

it("starts no message while its session may have expired", async () => {
  await using own = await Cluster.start({ brokers: 1, settings });
  await own.createTopic("orders", { partitions: 1 });
  await own.producer().sendBatch(Array.from({ length: 2_000 }, () => ({ topic: "orders", value: "v" })));
  const lines: string[] = [];
  const logCreator =
    () =>
    ({ log }: LogEntry) =>
      void lines.push(log.message);
  const kafka = new Kafka({ brokers: [own.bootstrap], logCreator, retry: { retries: 1_000 } });
  const consumer = kafka.consumer({ groupId: "g", sessionTimeout: 1_000, heartbeatInterval: 50, retry: {} });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  let handled = 0;
  await consumer.run({
    autoCommit: false,
    eachMessage: async () => void (await (handled++ === 0 ? own.broker(1).kill() : sleep(10))),
  });
  await until("the warning", () => lines.some((line) => line.includes("confirm a heartbeat")));
  expect(handled).toBeLessThan(100);
});
