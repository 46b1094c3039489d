// test: how soon clients follow a new leader, and how many requests they spend on it.
import { describe, expect, it } from "vitest";
import { buildBatch } from "../../proto/batch/build.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { ConsumerClient } from "../consumer/consumer.ts";
import { connectionRules } from "../options/connection-options.ts";
import { readOptions } from "../options/read-options.ts";
import { ProducerClient } from "../producer/producer.ts";
import { Cluster } from "./cluster.ts";

/** Broker N leads partition N - 1. */
function threeBrokers(): FakeCluster {
  const fake = new FakeCluster({ brokers: 3 });
  fake.addTopic("t", 3);
  return fake;
}

async function durationMs({ client, world }: FakeCluster, work: Promise<unknown>): Promise<number> {
  const beganMs = client.clock.monotonicMs();
  await world.run(work);
  return client.clock.monotonicMs() - beganMs;
}

describe("a consumer", () => {
  /** Broker 2 holds each fetch for its whole `maxWaitMs`. `read` times a new record of partition 0. */
  async function setUp(maxWaitMs = 500) {
    const fake = threeBrokers();
    fake.fault = ({ api, broker, body }) =>
      api === "Fetch" && broker === 2 ? { kind: "delay", ms: body.maxWaitMs } : null;
    const consumer = new ConsumerClient(fake.client, { bootstrap: fake.bootstrap, maxWaitMs });
    await fake.world.run(consumer.assign([{ topic: "t" }]));
    const iterator = consumer[Symbol.asyncIterator]();
    const read = async (): Promise<number> => {
      const offset = fake.log("t").endOffset;
      const records = [{ key: null, value: null, timestamp: 1 }];
      fake.log("t").append(buildBatch({ records, codecs: fake.client.codecs }));
      const next = iterator.next();
      const ms = await durationMs(fake, next);
      expect((await next).value).toMatchObject({ partition: 0, offset });
      return ms;
    };
    await read();
    const interim = (): number => fake.requests.filter(({ body }) => body.sessionEpoch === -1).length;
    return { fake, read, interim };
  }

  it.each([500, 3_000])("polls a moved partition beside a fetch that waits %i ms", async (maxWaitMs) => {
    const { fake, read, interim } = await setUp(maxWaitMs);
    expect(interim()).toBe(0);
    fake.log("t").moveTo(2);
    expect(await read()).toBeLessThan(120);
    await fake.world.runFor(5 * maxWaitMs);
    expect(interim()).toBeLessThanOrEqual(10);
    await read();
  });

  it("sends no interim fetch once it has been throttled", async () => {
    const { fake, read, interim } = await setUp();
    const usual = fake.fault;
    const body = { throttleTimeMs: 5, errorCode: ErrorCode.NONE, sessionId: 0, responses: [] };
    fake.fault = (one) => (one.api === "Fetch" && one.broker === 3 ? { kind: "answer", body } : usual(one));
    await fake.world.runFor(1_000);
    fake.fault = usual;
    fake.log("t").moveTo(2);
    await read();
    expect(interim()).toBe(0);
  });

  it("takes a moved partition into the session although fetches overlap", async () => {
    const { fake, read, interim } = await setUp();
    fake.fault = ({ api }) => (api === "Fetch" ? { kind: "delay", ms: 200 } : null);
    fake.log("t").moveTo(2);
    for (let n = 0; n < 20; n++) await read();
    expect(interim()).toBeGreaterThan(0);
    expect(interim()).toBeLessThan(4);
  });

  it.each([{ kind: "cutAfter" }, { kind: "silence", carriedOut: true }] as const)(
    "reads each record once after an interim fetch meets $kind",
    async (fault) => {
      const { fake, read, interim } = await setUp();
      const usual = fake.fault;
      fake.fault = (one) => (one.body.sessionEpoch === -1 && interim() === 1 ? fault : usual(one));
      fake.log("t").moveTo(2);
      for (let n = 0; n < 3; n++) await read();
      expect(interim()).toBeGreaterThan(0);
    },
  );

  it.each([100, 200, 300, 400])("finds a leader that is elected %i ms after a crash", async (afterMs) => {
    const { fake, read } = await setUp();
    fake.crash(1);
    await fake.world.runFor(afterMs);
    fake.log("t").moveTo(3);
    expect(await read()).toBeLessThan(100);
  });

  it("asks for metadata at most six times a second in a long outage, and stops after it", async () => {
    const { fake, read } = await setUp();
    fake.crash(1);
    await fake.world.runFor(30_000);
    expect(fake.count("Metadata")).toBeLessThan(180);
    fake.start(1);
    await read();
    await fake.world.runFor(1_000);
    const count = fake.count("Metadata");
    await fake.world.runFor(3_000);
    expect(fake.count("Metadata")).toBe(count);
  });
});

describe("a producer with kafkajs's delay between retries", () => {
  async function setUp() {
    const fake = threeBrokers();
    const retryDelayMs = (failures: number): number | null => (failures <= 5 ? 300 : null);
    const producer = new ProducerClient(fake.client, { bootstrap: fake.bootstrap, retryDelayMs });
    const send = () => producer.send({ topic: "t", partition: 0, value: new Uint8Array(1) });
    await fake.world.run(send());
    return { fake, send };
  }
  const notLeader = { kind: "code", code: ErrorCode.NOT_LEADER_OR_FOLLOWER } as const;

  it("retries sooner at a leader that did not know of its role yet", async () => {
    const { fake, send } = await setUp();
    fake.fault = ({ api }) => (api === "Produce" && fake.count(api) === 2 ? notLeader : null);
    expect(await durationMs(fake, send())).toBeLessThan(100);
  });

  it("does not give up sooner for that", async () => {
    const { fake, send } = await setUp();
    fake.fault = ({ api }) => (api === "Produce" ? notLeader : null);
    const failing = expect(send()).rejects.toMatchObject({ code: "RETRIES_EXCEEDED" });
    expect(await durationMs(fake, failing)).toBeGreaterThan(1_500);
    expect(fake.count("Produce")).toBeLessThanOrEqual(10);
  });

  it("does not back off when a request fails after the new leader is known", async () => {
    const { fake, send } = await setUp();
    fake.fault = ({ api, broker }) =>
      api === "Produce" && broker === 1 ? { kind: "delay", ms: fake.count(api) === 2 ? 20 : 900 } : null;
    fake.log("t").moveTo(2);
    const first = send();
    await fake.world.runFor(10);
    const both = Promise.all([first, send()]);
    await fake.world.runFor(200);
    fake.crash(1);
    expect(await durationMs(fake, both)).toBeLessThan(30);
  });
});

it("a slow broker that is out of sync delays no refresh, and still has its turn", async () => {
  const fake = threeBrokers();
  fake.outOfSync.add(1);
  const cluster = new Cluster(fake.client, readOptions("test", connectionRules, { bootstrap: "b1:9092" }));
  cluster.track("t");
  await fake.world.run(cluster.refreshed());
  fake.fault = ({ broker }) => (broker === 1 ? { kind: "delay", ms: 950 } : null);
  for (let n = 0; n < 9; n++) {
    await fake.world.runFor(2_000);
    if (n > 0) cluster.requestRefresh();
    expect(await durationMs(fake, cluster.refreshed())).toBeLessThan(100);
  }
  const asked = fake.requests.filter(({ api, broker }) => api === "Metadata" && broker === 1);
  expect(asked.length).toBeGreaterThan(2);
});
