// test: a topic is deleted and created again under its readers, on a real broker. No offset of the old topic
// may be committed for the new one.
import { afterAll, beforeAll, expect, it } from "vitest";
import { topic as defineTopic, pipeline, retry, string } from "../../client/index.ts";
import { Streams } from "../../streams/index.ts";
import { Cluster } from "../../testing/cluster.ts";
import { temporaryFolder } from "../support/folders.ts";

const soon = { interval: 20, timeout: 20_000 };
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

const values = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);

async function create(topic: string, records: readonly string[]): Promise<void> {
  await cluster.createTopic(topic, { partitions: 1 });
  await cluster.producer().sendBatch(records.map((value) => ({ topic, value })));
}

async function replace(topic: string): Promise<void> {
  await cluster.admin().deleteTopics([topic]);
  await create(topic, values("new", 8));
}

it.each(["commit", "commit-list", "transaction", "transaction-list", "transaction-plain"])(
  "commits no offset of the old topic for the new one: %s",
  async (topic) => {
    await create(topic, values("old", 5));
    // Without a fetch after the last record, only the coordinator can notice the new topic.
    await using consumer = cluster.consumer({ groupId: topic, autoCommit: false });
    await consumer.assign([{ topic, to: "end" }]);
    expect(await Array.fromAsync(consumer)).toHaveLength(5);
    await replace(topic);
    const list = [{ topic, partition: 0, offset: 5 }];
    if (topic.startsWith("commit")) {
      await consumer.commit(topic === "commit" ? undefined : list);
    } else {
      const group = consumer.groupMetadata();
      const explicit = topic === "transaction-list" ? consumer.withTopicIds(list) : list;
      const offsets = topic === "transaction" ? consumer : { offsets: explicit, group };
      const producer = cluster.producer({ transactionalId: topic });
      await producer.transaction((tx) => tx.sendOffsets(offsets));
    }
    expect(await consumer.committed()).toEqual([null]);
  },
  30_000,
);

it.each([
  ["classic", "succeeds"],
  ["consumer", "succeeds"],
  ["classic", "fails"],
  ["consumer", "fails"],
] as const)(
  "a pipeline reads all of an input that was created again: %s protocol, the record in hand %s",
  async (groupProtocol, outcome) => {
    const topic = `${groupProtocol}-${outcome}`;
    await create(topic, values("old", 5));
    await create(`${topic}-out`, []);
    const stopping = new AbortController();
    let isReplaced = false;
    const ended = pipeline({
      bootstrap: cluster.bootstrap,
      groupId: topic,
      from: [topic],
      signal: stopping.signal,
      consumer: { groupProtocol },
      onError: retry({ attempts: 3 }),
      each: async ({ value, offset }, output) => {
        if (offset === 4 && !isReplaced) {
          isReplaced = true;
          await replace(topic);
          if (outcome === "fails") throw new Error("try again");
        }
        output.send({ topic: `${topic}-out`, value });
      },
    });
    const admin = cluster.admin();
    await expect.poll(() => admin.listGroupOffsets(topic), soon).toMatchObject([{ offset: 8 }]);
    stopping.abort();
    await ended;
    await using reader = cluster.consumer({ isolation: "readCommitted" });
    await reader.assign([{ topic: `${topic}-out` }]);
    const results: string[] = [];
    for await (const { value } of reader) {
      results.push(Buffer.from(value!).toString());
      if (results.at(-1) === "new7") break;
    }
    expect(results.filter((value) => value.startsWith("new"))).toEqual(values("new", 8));
  },
  30_000,
);

it.each([20, 8])(
  "Streams commits its offsets in an input that was created again: the old one had %i records",
  async (count) => {
    const name = `streams-${count}`;
    const codecs = { value: string() };
    const stateFolder = temporaryFolder();
    await create(name, values("old", count));
    await create(`${name}-out`, []);
    const app = new Streams(name);
    app.stream(defineTopic(name, codecs)).to(defineTopic(`${name}-out`, codecs));
    const { bootstrap } = cluster;
    const running = await app.start({
      bootstrap,
      stateFolder,
      guarantee: "exactlyOnce",
      commitIntervalMs: 50,
    });
    try {
      const admin = cluster.admin();
      await expect.poll(() => admin.listGroupOffsets(name), soon).toMatchObject([{ offset: count }]);
      await replace(name);
      await expect.poll(() => admin.listGroupOffsets(name), soon).toMatchObject([{ offset: 8 }]);
    } finally {
      await running.close();
    }
  },
  60_000,
);
