// test: `enqueueBatch` against fake brokers: the records of a call stay together, and calls stay in order.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import type { BatchDelivery, BatchOptions } from "./atomic-group.ts";
import { ProducerClient } from "./producer.ts";
import type { ProducerOptions } from "./producer-options.ts";

function setUp(options: Partial<ProducerOptions> = {}) {
  const cluster = new FakeCluster();
  cluster.addTopic("t", 2);
  const producer = new ProducerClient(cluster.client, { bootstrap: cluster.bootstrap, ...options });
  const send = (values: readonly string[], settings: BatchOptions = {}, partition = 0) =>
    new Promise<BatchDelivery | Error>((resolve) => {
      const records = values.map((value) => ({ value: value.padEnd(100), partition }));
      producer.enqueueBatch("t", records, settings, (error, [delivery]) => resolve(error ?? delivery!));
    });
  const stored = (): string[] =>
    cluster
      .log("t")
      .records()
      .map(({ value }) => Buffer.from(value!).toString().trim());
  const requests = () => cluster.requests.filter(({ api }) => api === "Produce").map(({ body }) => body);
  return { cluster, producer, world: cluster.world, send, stored, requests };
}

describe("enqueueBatch", () => {
  it("writes a call as one batch, even if that exceeds batchBytes", async () => {
    const { producer, world, send, requests } = setUp({ batchBytes: 150 });
    const delivery = await world.run(send(["a", "b", "c"]));
    expect(delivery).toEqual({
      partition: 0,
      records: 3,
      firstOffset: 0,
      lastOffset: 2,
      appendTimeMs: -1,
      logStartOffset: expect.any(Number),
    });
    expect(requests()).toHaveLength(1);
    await world.run(producer.close());
  });

  it.each([true, false])("splits a shared batch only between calls (idempotent %s)", async (idempotent) => {
    const { cluster, producer, world, send, stored } = setUp({ idempotent });
    cluster.log("t").batchBytesMax = 420;
    const calls = [["a", "b"], ["c", "d", "e"], ["w", "x", "y", "z"], ["f"], ["g", "h"]];
    const results = await world.run(Promise.all(calls.map((values) => send(values))));
    expect(results).toMatchObject([
      { firstOffset: 0 },
      { firstOffset: 2 },
      { errorName: "MESSAGE_TOO_LARGE" },
      { firstOffset: 5 },
      { firstOffset: 6 },
    ]);
    expect(stored()).toEqual([..."abcdefgh"]);
    await world.run(producer.close());
  });

  it("keeps the order through a retry without idempotence", async () => {
    const { cluster, producer, world, send, stored } = setUp({ idempotent: false, batchBytes: 1 });
    const code = ErrorCode.NOT_ENOUGH_REPLICAS;
    cluster.fault = ({ api }) =>
      api === "Produce" && cluster.count(api) === 1 ? { kind: "code", code } : null;
    const first = send(["a"]);
    const plain = producer.send({ topic: "t", partition: 0, value: "b" });
    await world.run(Promise.all([first, plain, send(["c"]), send(["d"])]));
    expect(stored()).toEqual([..."abcd"]);
    await world.run(producer.close());
  });

  it("sends each call with its own settings, and combines those that agree", async () => {
    const { cluster, producer, world, send, stored, requests } = setUp({ idempotent: false });
    cluster.log("t", 1).moveTo(cluster.log("t").leader);
    const gzip = { acks: 1, compression: "gzip", timeoutMs: 7 } as const;
    const sent = [send(["a"], gzip), send(["b"], gzip), send(["c"], { ...gzip, compression: "lz4" })];
    await world.run(
      Promise.all([...sent, send(["d"], { acks: 0, timeoutMs: 8 }), send(["x"], { timeoutMs: 9 }, 1)]),
    );
    await world.run(producer.close());
    const seen = requests().map(({ acks, timeoutMs, topicData }) => {
      const codecs = topicData[0].partitionData.map(({ records }: { records: Buffer }) => records[22]! & 7);
      return `acks ${acks}, ${timeoutMs} ms, codec ${codecs}`;
    });
    expect(seen.toSorted()).toEqual([
      "acks -1, 9 ms, codec 0",
      "acks 0, 8 ms, codec 0",
      "acks 1, 7 ms, codec 1",
      "acks 1, 7 ms, codec 3",
    ]);
    expect(stored()).toEqual([..."abcd"]);
  });

  it("refuses acks that would break idempotence", async () => {
    const { producer, world, send } = setUp();
    await expect(send(["a"], { acks: 1 })).rejects.toMatchObject({ code: "INVALID_OPTION" });
    await world.run(producer.close());
  });
});

describe("retryDelayMs", () => {
  const limitedTo = (retries: number, more: Partial<ProducerOptions> = {}) =>
    setUp({ idempotent: false, retryDelayMs: (failures) => (failures <= retries ? 1_000 : null), ...more });

  it.each([0, 3])("sends a batch again at most %i times", async (retries) => {
    const { cluster, producer, world, send, stored } = limitedTo(retries);
    cluster.fault = ({ api }) => (api === "Produce" ? { kind: "cutAfter" } : null);
    expect(await world.run(send(["a"]))).toMatchObject({
      code: "RETRIES_EXCEEDED",
      mayHaveBeenWritten: true,
      cause: { code: "CONNECTION_LOST" },
    });
    expect(stored()).toHaveLength(retries + 1);
    await world.run(producer.close());
  });

  it.each(["refuses", "is down"])("gives up on waiting batches together if the leader %s", async (how) => {
    const { cluster, producer, world, send } = limitedTo(3, { batchBytes: 1 });
    await world.run(send(["a"]));
    if (how === "is down") cluster.crash(cluster.log("t").leader);
    else
      cluster.fault = ({ api }) =>
        api === "Produce" ? { kind: "code", code: ErrorCode.NOT_ENOUGH_REPLICAS } : null;
    const startMs = cluster.client.clock.monotonicMs();
    const results = await world.run(Promise.all([send(["b"]), send(["c"]), send(["d"])]));
    expect(results).toMatchObject(Array(3).fill({ code: "RETRIES_EXCEEDED" }));
    const tookMs = cluster.client.clock.monotonicMs() - startMs;
    expect([tookMs >= 3_000, tookMs < 6_000]).toEqual([true, true]);
    await world.run(producer.close());
  });

  it.each([
    { electionMs: 8_000, expected: { firstOffset: 0 } },
    { electionMs: 12_000, expected: { code: "TIMED_OUT", cause: { code: "NO_LEADER" } } },
  ])(
    "waits maxBlockMs for an election of $electionMs ms, even without retries",
    async ({ electionMs, expected }) => {
      const { cluster, producer, world, send } = limitedTo(0, { maxBlockMs: 10_000 });
      cluster.log("t").moveTo(-1);
      cluster.client.clock.after(electionMs, () => cluster.log("t").moveTo(cluster.ids[0]!));
      expect(await world.run(send(["a"]))).toMatchObject(expected);
      await world.run(producer.close());
    },
  );
});
