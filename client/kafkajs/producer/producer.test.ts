// test: the producer on real brokers. Most programs run on kafkajs too, and must give the same results.
import kafkajs, { type Message, type Producer, type ProducerConfig, type ProducerRecord } from "kafkajs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster } from "../../../testing/index.ts";
import * as replacement from "../index.ts";

type Library = Pick<typeof kafkajs, "Kafka">;
type Program = (producer: Producer, topic: string) => Promise<unknown>;

let cluster: Cluster;
let topics = 0;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster.stop());

async function newTopic(configs: Record<string, string> = {}): Promise<string> {
  const topic = `topic-${topics++}`;
  await cluster.createTopic(topic, { partitions: 3, configs });
  return topic;
}

/** The committed records, by partition and offset. */
async function stored(topic: string) {
  await using consumer = cluster.consumer({ offsetReset: "earliest", isolation: "readCommitted" });
  const marks = await cluster
    .producer()
    .sendBatch([0, 1, 2].map((partition) => ({ topic, partition, key: "end", value: "" })));
  await consumer.assign(marks.map(({ partition }) => ({ topic, partition })));
  const text = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();
  const records = [];
  let open = marks.length;
  for await (const { partition, offset, key, value, headers, timestamp } of consumer) {
    if (offset === marks[partition]!.offset && --open === 0) break;
    if (offset === marks[partition]!.offset) continue;
    const pairs = [...headers].map((header) => [header.key, text(header.value)]);
    records.push({
      partition,
      offset,
      key: text(key),
      value: text(value),
      pairs,
      old: timestamp < 1e12 && timestamp,
    });
  }
  return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}

/** The messages of protocol errors are Ottla's own. */
function outcome(work: Promise<unknown>): Promise<unknown> {
  return work.catch(({ name, type, retriable, message, retryCount, cause }) => {
    return { name, retriable, retryCount, what: type ?? cause?.type ?? message };
  });
}

interface Setup extends ProducerConfig {
  readonly configs?: Record<string, string>;
}

async function run(library: Library, program: Program, { configs, ...options }: Setup = {}) {
  const topic = await newTopic(configs);
  const kafka = new library.Kafka({ brokers: cluster.bootstrap.split(","), logLevel: 0 });
  const producer = kafka.producer({ ...options, ...(options.transactionalId && { transactionalId: topic }) });
  await producer.connect();
  const result = await program(producer, topic).finally(producer.disconnect);
  const json = JSON.stringify({ result, records: await stored(topic) }).replaceAll(topic, "T");
  return JSON.parse(json) as { result: unknown; records: Awaited<ReturnType<typeof stored>> };
}

const runOurs = (program: Program, setup?: Setup) => run(replacement as unknown as Library, program, setup);

async function compare(program: Program, setup?: Setup) {
  const [ours, original] = await Promise.all([runOurs(program, setup), run(kafkajs, program, setup)]);
  expect(ours).toEqual(original);
  return ours;
}

const one = (topic: string, value: string, partition = 0): ProducerRecord => ({
  topic,
  messages: [{ key: "k", value, partition }],
});
const valuesOf = ({ records }: { records: { value: string | null }[] }) => records.map(({ value }) => value);

describe.concurrent("send and sendBatch", () => {
  it.each([false, true])("write and return what kafkajs does (idempotent %s)", async (idempotent) => {
    const messages = [
      { key: "größe", value: "ü", headers: { a: "1", b: ["2", Buffer.from("3")] }, timestamp: "1000" },
      { key: Buffer.from("b"), value: null, timestamp: 2000 },
      { key: "", value: Buffer.alloc(0), timestamp: new Date(3000) },
      { value: "no key", partition: "2", timestamp: "-1" },
      ...Array.from({ length: 20 }, (_, index) => ({ key: `k${index}`, value: `v${index}` })),
    ] as Message[];
    const { records } = await compare(
      async ({ send, sendBatch }, topic) => [
        await send({ topic, messages }),
        await sendBatch({
          compression: 1,
          timeout: 5_000,
          topicMessages: [one(topic, "x"), { topic, messages }],
        }),
        await send({ topic, messages: [] }),
        await sendBatch({}),
      ],
      { idempotent },
    );
    expect(records).toHaveLength(49);
  });

  it("keep the order of calls that are not awaited, whatever their settings", async () => {
    const values = Array.from({ length: 60 }, (_, index) => String(index));
    const settings = (index: number) => ({
      acks: [-1, 1, 0][(index >> 2) % 3]!,
      compression: (index >> 1) % 5,
    });
    const ours = await runOurs(async ({ send }, topic) => {
      const sent = values.map((value, index) => send({ ...one(topic, value), ...settings(index) }));
      return (await Promise.all(sent)).map((results) => results[0]?.baseOffset ?? "none");
    });
    expect(valuesOf(ours)).toEqual(values);
    expect(ours.result).toEqual(values.map((value, index) => (settings(index).acks === 0 ? "none" : value)));
  });

  it.each([false, true])(
    "fail only the calls that the broker refuses (idempotent %s)",
    async (idempotent) => {
      const small = { key: "k", value: "s".repeat(300), partition: 0 };
      const calls = [
        [small],
        [small, small, small, small],
        [small, small],
        [small, { ...small, key: null }],
        [small],
      ];
      const ours = await compare(
        async ({ send }, topic) => {
          await send(one(topic, "first"));
          return await Promise.all(calls.map((messages) => outcome(send({ topic, messages }))));
        },
        { idempotent, configs: { "max.message.bytes": "1000", "cleanup.policy": "compact" } },
      );
      expect(ours.records).toHaveLength(5);
    },
  );

  it("have no size limit of their own", async () => {
    const ours = await compare(({ send }, topic) =>
      send({ ...one(topic, "x".repeat(2_000_000)), compression: 1 }),
    );
    expect(valuesOf(ours)[0]).toHaveLength(2_000_000);
  });

  it("give a custom partitioner the metadata and the original message", async () => {
    const createPartitioner: ProducerConfig["createPartitioner"] = () => (given) => {
      if (given.message.value === "throw") throw new Error(JSON.stringify(given));
      return Number(given.message.headers!.to);
    };
    const ours = await compare(
      async ({ send }, topic) => [
        await send({ topic, messages: [{ value: "v", headers: { to: "2" } }] }),
        await outcome(send({ topic, messages: [{ value: "v", headers: { to: "1" } }, { value: "throw" }] })),
      ],
      { createPartitioner },
    );
    expect(ours.records).toMatchObject([{ partition: 2 }]);
  });

  it("refuse wrong calls as kafkajs does", async () => {
    const ours = await compare(
      async ({ send, disconnect, transaction }, topic) => {
        const calls = [
          { messages: [] },
          { topic },
          { topic, messages: [{ key: "k" }] },
          { topic, messages: [{ value: 1 }] },
          { topic, messages: [{ value: "v", headers: { a: undefined } }] },
          { topic, messages: [{ value: "v" }], acks: 1 },
          { topic: "no spaces", messages: [{ value: "v" }] },
          { topic: "missing", messages: [{ value: "v" }] },
        ] as ProducerRecord[];
        const results = [await outcome(transaction())];
        for (const call of calls) results.push(await outcome(send(call)));
        const disconnected = disconnect();
        results.push(await outcome(send(one(topic, "v"))));
        await disconnected;
        return [...results, await outcome(send(one(topic, "v")))];
      },
      { idempotent: true, allowAutoTopicCreation: false, retry: { retries: 1, initialRetryTime: 1 } },
    );
    expect(ours.records).toEqual([]);
  });

  it("reject a partition that does not exist, where kafkajs drops the message", async () => {
    const messages = [
      { value: "a", partition: 0 },
      { value: "b", partition: 3 },
    ];
    const ours = await runOurs(({ send }, topic) => outcome(send({ topic, messages })));
    expect(ours).toMatchObject({ result: { name: "KafkaJSNonRetriableError" }, records: [] });
  });

  it("treat a Uint8Array like a Buffer", async () => {
    const keys = ["a", "b", "c", "d"];
    const sending =
      (encode: (text: string) => Uint8Array): Program =>
      ({ send }, topic) =>
        send({
          topic,
          messages: keys.map((key) => ({ key: encode(key) as Buffer, value: encode(key) as Buffer })),
        });
    const ours = await runOurs(sending((text) => new TextEncoder().encode(text)));
    expect(ours).toEqual(await run(kafkajs, sending(Buffer.from)));
  });
});

describe.concurrent("disconnect", () => {
  it("waits for the sends in progress, and the producer can connect again", async () => {
    const ours = await runOurs(async ({ send, connect, disconnect, on, events }, topic) => {
      const seen: string[] = [];
      for (const name of [events.CONNECT, events.DISCONNECT]) on(name, ({ type }) => seen.push(type));
      void send(one(topic, "a")).then(() => seen.push("sent"));
      await disconnect();
      await connect();
      await send(one(topic, "b"));
      return [...seen];
    });
    expect([ours.result, valuesOf(ours)]).toEqual([
      ["sent", "producer.disconnect", "producer.connect"],
      ["a", "b"],
    ]);
  });
});

describe.concurrent("a transaction", () => {
  const transactional = { transactionalId: "the topic's name", configs: { "max.message.bytes": "1000" } };

  it("commits or aborts its messages and offsets, beside plain sends", async () => {
    const ours = await compare(async ({ transaction, send }, topic) => {
      const results = [];
      for (const [index, end] of (["commit", "abort"] as const).entries()) {
        const open = await transaction();
        results.push(
          await open.send({ ...one(topic, end), compression: index }),
          await outcome(transaction()),
        );
        results.push(
          await send(one(topic, "plain", 1)),
          await outcome(open.send({ ...one(topic, "v"), acks: 1 })),
        );
        const partitions = [{ partition: 0, offset: String(index + 5) }];
        await open.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions }] });
        const ended = open[end]();
        results.push(open.isActive(), await outcome(transaction()), await ended, await outcome(open.abort()));
        await stored(topic);
      }
      await (await transaction()).commit();
      return {
        results,
        offsets: (await cluster.admin().listGroupOffsets(topic)).map(({ offset }) => offset),
      };
    }, transactional);
    expect(ours.result).toMatchObject({ offsets: [5] });
    expect(valuesOf(ours).filter(Boolean)).toEqual(["commit", "plain", "plain"]);
  });

  it.each([["next"], []])("continues after a message that the broker refused (%s)", async (...later) => {
    const ours = await compare(async ({ transaction }, topic) => {
      const open = await transaction();
      const refusal = await outcome(open.send(one(topic, "x".repeat(2_000))));
      for (const value of later) await open.send(one(topic, value));
      return [refusal, await outcome(open.commit())];
    }, transactional);
    expect(valuesOf(ours)).toEqual(later);
  });

  it("includes sends that are not awaited, and is aborted if one of them fails", async () => {
    const ours = await runOurs(async ({ transaction }, topic) => {
      const results = [];
      for (const value of ["fits", "x".repeat(2_000), "fits again"]) {
        const open = await transaction();
        void open.send(one(topic, "with it"));
        open.send(one(topic, value)).catch(() => {});
        results.push(await outcome(open.commit()));
      }
      return results;
    }, transactional);
    expect(ours.result).toMatchObject([null, { what: "MESSAGE_TOO_LARGE" }, null]);
    expect(valuesOf(ours)).toEqual(["with it", "fits", "with it", "fits again"]);
  });

  it.each([false, true])(
    "works after connecting again, unless it was replaced meanwhile (%s)",
    async (isReplaced) => {
      const ours = await runOurs(async ({ transaction, disconnect, connect }, topic) => {
        await (await transaction()).send(one(topic, "aborted"));
        await disconnect();
        if (isReplaced) await cluster.producer({ transactionalId: topic }).initTransactions();
        await connect();
        return await outcome(transaction().then((open) => open.send(one(topic, "v")).then(open.commit)));
      }, transactional);
      expect(valuesOf(ours)).toEqual(isReplaced ? [] : ["v"]);
    },
  );

  it("fails once its producer is fenced, even after connecting again", async () => {
    const ours = await runOurs(async ({ transaction, disconnect, connect }, topic) => {
      const open = await transaction();
      await open.send(one(topic, "v"));
      await cluster.producer({ transactionalId: topic }).initTransactions();
      const results = [await outcome(open.commit())];
      await disconnect();
      await connect();
      return [...results, await outcome(transaction())];
    }, transactional);
    const fenced = { name: "KafkaJSProtocolError", what: "INVALID_PRODUCER_EPOCH", retriable: false };
    expect(ours).toEqual({ result: [fenced, fenced], records: [] });
  });
});

it.each([1, 2, 3, 4] as const)("CompressionCodecs has a codec for type %i", async (type) => {
  const codec = replacement.CompressionCodecs[type]();
  const buffer = Buffer.from("abc".repeat(100));
  expect(await codec.decompress(await codec.compress({ buffer }))).toEqual(buffer);
});
