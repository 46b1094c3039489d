// test: batches that are larger than the topic allows are split. Order is kept, and only records that are too
// large themselves fail.
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { ProducerClient } from "./producer.ts";
import type { ProducerOptions } from "./producer-options.ts";

function setUp(options: Partial<ProducerOptions> = {}) {
  const cluster = new FakeCluster();
  cluster.addTopic("t", 2);
  const producer = new ProducerClient(cluster.client, { bootstrap: cluster.bootstrap, ...options });
  const values = (partition = 0): string[] =>
    cluster
      .log("t", partition)
      .records()
      .map(({ value }) => Buffer.from(value!).toString().trim());
  const batches = (): { sequence: number; bytes: number }[] =>
    cluster.requests
      .filter(({ api }) => api === "Produce")
      .flatMap(({ body }) => body.topicData)
      .flatMap(({ partitionData }) => partitionData)
      .filter(({ index }) => index === 0)
      .map(({ records }) => ({ sequence: records.readInt32BE(53), bytes: records.length }));
  return { cluster, producer, world: cluster.world, values, batches };
}

const names = (count: number): string[] => Array.from({ length: count }, (_, index) => `v${index}`);
const record = (value: string, bytes = 50) => ({ topic: "t", partition: 0, value: value.padEnd(bytes) });

describe("a batch that is too large for its topic", () => {
  it.each([true, false])("is written in several parts, in order (idempotent %s)", async (idempotent) => {
    const { cluster, producer, world, values, batches } = setUp({ idempotent });
    cluster.log("t").batchBytesMax = 500;
    const sent = producer.sendBatch(names(40).map((name) => record(name)));
    const deliveries = await world.run(sent);
    expect(deliveries.map(({ offset }) => offset)).toEqual(names(40).map((_, index) => index));
    expect(values()).toEqual(names(40));
    if (idempotent) expect(batches().every(({ sequence }) => sequence >= 0 && sequence < 40)).toBe(true);
    // Later batches are small enough from the start.
    const before = batches().length;
    await world.run(producer.sendBatch(names(40).map((name) => record(name))));
    expect(
      batches()
        .slice(before)
        .every(({ bytes }) => bytes <= 500),
    ).toBe(true);
    await world.run(producer.close());
  });

  it.each(["gzip", "none"] as const)(
    "keeps keys, headers and times (compression %s)",
    async (compression) => {
      const { cluster, producer, world } = setUp({ compression });
      cluster.log("t").batchBytesMax = 400;
      // gzip cannot compress random bytes.
      const random = new SeededRandom(1);
      const values = names(10).map(() => Buffer.from(random.bytes(100)));
      const given = names(10).map((key, at) => ({
        topic: "t",
        partition: 0,
        key,
        value: values[at]!,
        timestamp: 1_000 - at,
        headers: { h: `${at}`, none: null },
      }));
      await world.run(producer.sendBatch(given));
      const found = cluster.log("t").records();
      expect(found.map((item) => Buffer.from(item.key!).toString())).toEqual(names(10));
      expect(found.map(({ timestamp }) => timestamp)).toEqual(given.map(({ timestamp }) => timestamp));
      expect(found.every((item, at) => values[at]!.equals(item.value!))).toBe(true);
      expect(cluster.count("Produce")).toBeGreaterThan(3);
      expect(
        found.map(({ headers }) => headers.map((item) => item.value && Buffer.from(item.value).toString())),
      ).toEqual(names(10).map((_, at) => [`${at}`, null]));
      await world.run(producer.close());
    },
  );

  it("fails only for the record that is too large itself", async () => {
    const { cluster, producer, world, values } = setUp();
    cluster.log("t").batchBytesMax = 500;
    const sizes = names(12).map((name, at) => record(name, at === 5 ? 600 : 50));
    const errors = await world.run(
      Promise.all(
        sizes.map((item) =>
          producer.send(item).then(
            () => null,
            (error: Error) => error,
          ),
        ),
      ),
    );
    expect(errors.flatMap((error, at) => (error === null ? [] : [at]))).toEqual([5]);
    expect(errors[5]).toMatchObject({ errorName: "MESSAGE_TOO_LARGE" });
    expect(values()).toEqual(names(12).filter((_, at) => at !== 5));
    await world.run(producer.close());
  });

  it("keeps the order with later batches in flight, and does not affect other partitions", async () => {
    const { cluster, producer, world, values, batches } = setUp({ batchBytes: 1_000 });
    await world.run(producer.send(record("first")));
    let refusals = 1;
    cluster.fault = ({ api, body }) => {
      const isHit = api === "Produce" && body.topicData[0].partitionData[0].index === 0 && refusals-- > 0;
      return isHit ? { kind: "code", code: ErrorCode.RECORD_LIST_TOO_LARGE } : null;
    };
    const sent = producer.sendBatch([
      ...names(60).map((name) => record(name)),
      ...names(60).map((name) => ({ ...record(name), partition: 1 })),
    ]);
    await world.run(sent);
    expect(values()).toEqual(["first", ...names(60)]);
    expect(values(1)).toEqual(names(60));
    // The parts share the sequence numbers of the whole batch.
    expect(Math.max(...batches().map(({ sequence }) => sequence))).toBeLessThan(61);
    await world.run(producer.close());
  });
});
