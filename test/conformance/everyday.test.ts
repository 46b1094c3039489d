// test: a quick test of common clients against one broker process, for every change. The tests in
// clients/ do more, with more clients.
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { waitForCommits } from "../process/mixed-group/group-state.ts";
import { createTopic, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { readWhole } from "../process/transactions/committed-reader.ts";
import type { ClientKind } from "./clients/foreign-client.ts";
import { kafkajs } from "./clients/kafkajs-client.ts";
import { kcat } from "./clients/kcat-client.ts";
import { confluentKafka } from "./clients/python-clients.ts";
import { readWithKafkajs } from "./kafkajs-reader.ts";

const settings = { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1" };
const pollOptions = { timeout: 20_000, interval: 20 };

describe("one broker", () => {
  let running: RunningCluster;

  beforeAll(async () => {
    running = await runCluster({ brokers: 1, settings });
  }, 60_000);

  afterAll(async () => {
    await running?.[Symbol.asyncDispose]();
  }, 60_000);

  for (const kind of [kcat, kafkajs, confluentKafka]) {
    it(`serves ${kind.name}: topics, records, a group`, skipWhen(kind.missing), () => testBroker(kind));
  }

  it("serves transactions: Ottla's client and kafkajs read what both have committed", async () => {
    const { bootstrap } = running.cluster;
    const topic = "transfers";
    await createTopic(running.admin, topic, 1, 1);
    const key = "account";

    await using own = new Producer({ bootstrap, transactionalId: "ottla" });
    await own.transaction((transaction) => {
      for (const value of ["one", "two"]) void transaction.send({ topic, key, value });
    });
    const refused = own.transaction(async (transaction) => {
      await transaction.send({ topic, key, value: "aborted" });
      throw new Error("refused");
    });
    await expect(refused).rejects.toThrow("refused");

    const other = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).producer({
      transactionalId: "kafkajs",
      idempotent: true,
      maxInFlightRequests: 1,
    });
    await other.connect();
    for (const [value, end] of [
      ["aborted", "abort"],
      ["three", "commit"],
    ] as const) {
      const transaction = await other.transaction();
      await transaction.send({ topic, messages: [{ key, value }] });
      await transaction[end]();
    }
    await other.disconnect();

    const values = new Map<number, string>();
    await readWhole(bootstrap, topic, "readCommitted", ({ offset, value }) => {
      values.set(offset, String(Buffer.from(value!)));
    });
    expect([...values.values()]).toEqual(["one", "two", "three"]);
    const last = [...values.keys()].at(-1)!;
    expect(await readWithKafkajs({ bootstrap, topic, last })).toEqual(values);
  }, 60_000);

  async function testBroker(kind: ClientKind): Promise<void> {
    const {
      cluster: { bootstrap },
      admin,
    } = running;
    const topic = `for-${kind.name}`;
    await createTopic(admin, topic, 1, 1);
    const client = await kind.start(bootstrap);
    try {
      expect(await client.request("topics", {})).toContain(topic);
      const records = Array.from({ length: 100 }, (_, n) => ({
        partition: 0,
        key: `key ${n}`,
        value: `value ${n}`,
        headers: { from: kind.name },
        timestamp: Date.UTC(2026, 0, 1) + n,
      }));
      await client.request("write", { topic, codec: "gzip", records });
      const read = await client.request("read", { topic, count: records.length });
      // kcat sets no timestamps.
      const expected = records.map(({ timestamp, ...record }, offset) => ({ ...record, offset }));
      expect(read).toMatchObject(expected);

      const group = `of-${kind.name}`;
      await client.request("join", { member: "only", group, topic, protocol: "classic" });
      const values = async () => (await client.request("members", {})).only?.values;
      await expect.poll(values, pollOptions).toEqual(records.map(({ value }) => value));
      await client.request("leave", { member: "only" });
      await waitForCommits({ bootstrap, group, topic }, records.length);
    } finally {
      await client.stop();
    }
  }
});
