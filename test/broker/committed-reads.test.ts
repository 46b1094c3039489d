// test: Fetch and ListOffsets with both isolation levels while transactions are open, committed and aborted,
// from the leader and from followers of an embedded cluster.
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { errorName } from "../../proto/errors.ts";
import { Cluster } from "../../testing/index.ts";
import { RawProducer, read, Wire } from "./transactional-client.ts";

let cluster: Cluster;
let wire: Wire;
let topic = "";
let runs = 0;
/** Their transactions overlap. */
let one: RawProducer;
let other: RawProducer;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 3, settings: { "transaction.state.log.num.partitions": 1 } });
  wire = await Wire.open(cluster);
});

afterAll(async () => {
  wire?.[Symbol.dispose]();
  await cluster?.stop();
});

beforeEach(async () => {
  topic = `topic-${++runs}`;
  await cluster.createTopic(topic, { partitions: 1 });
  one = await RawProducer.init(wire, topic, `one-${runs}`);
  other = await RawProducer.init(wire, topic, `other-${runs}`);
});

async function write(producer: RawProducer, ...values: string[]): Promise<void> {
  for (const value of values) expect(await producer.write(value)).toBe("NONE");
}

const open = async (offset = 0) => await read(wire, topic, { offset });

describe("a reader of committed records", () => {
  it("stops at the first record of an open transaction, and others read on", async () => {
    await write(one, "a0");
    await write(other, "b1");
    expect(await other.end(true)).toBe("NONE");
    // The marker of `other` is at offset 2.
    await expect.poll(async () => (await open()).highWatermark).toBe(3);
    expect(await open()).toMatchObject({ values: [], lastStableOffset: 0, aborted: [] });
    const all = await read(wire, topic, { committed: false });
    expect(all).toMatchObject({ values: ["a0", "b1"], lastStableOffset: 0, highWatermark: 3, aborted: null });
    expect(await one.end(true)).toBe("NONE");
    await expect.poll(async () => (await open()).lastStableOffset).toBe(4);
    expect((await open()).values).toEqual(["a0", "b1"]);
  });

  it("gets the records at once when the transaction is committed", async () => {
    await write(one, "a0");
    // Requests of one connection wait for each other.
    using waiting = await Wire.open(cluster);
    const reading = read(waiting, topic, { maxWaitMs: 15_000 });
    // They move the high watermark, and wake readers of other records.
    await write(other, "b1", "b2");
    expect(await one.end(true)).toBe("NONE");
    expect((await reading).values).toEqual(["a0"]);
    expect(await other.end(true)).toBe("NONE");
  });

  it("learns which transactions were aborted, for the offsets that it gets", async () => {
    await write(one, "a0", "a1");
    await write(other, "b2");
    expect(await one.end(false)).toBe("NONE");
    await expect.poll(async () => (await open()).lastStableOffset).toBe(2);
    const { producerId } = one;
    expect((await open()).aborted).toEqual([{ producerId, firstOffset: 0 }]);
    expect(await other.end(true)).toBe("NONE");
    await expect.poll(async () => (await open()).lastStableOffset).toBe(5);
    expect(await open()).toMatchObject({
      values: ["a0", "a1", "b2"],
      aborted: [{ producerId, firstOffset: 0 }],
    });
    // The abort marker is at offset 3.
    expect((await open(3)).aborted).toEqual([{ producerId, firstOffset: 0 }]);
    expect((await open(4)).aborted).toEqual([]);
  });

  it("gets the same from a follower", async () => {
    const leader = wire.leaderOf(topic);
    const followers = cluster.brokers.map(({ id }) => id).filter((id) => id !== leader);
    await write(one, "a0");
    await write(other, "b1");
    expect(await one.end(false)).toBe("NONE");
    const { producerId } = one;
    for (const broker of followers) {
      const from = () => read(wire, topic, { broker });
      await expect.poll(async () => (await from()).lastStableOffset).toBe(1);
      expect(await from()).toMatchObject({ values: ["a0"], aborted: [{ producerId, firstOffset: 0 }] });
    }
    using waiting = await Wire.open(cluster);
    const reads = followers.map((broker) => read(waiting, topic, { broker, offset: 1, maxWaitMs: 15_000 }));
    expect(await other.end(true)).toBe("NONE");
    for (const reading of reads) expect((await reading).values).toEqual(["b1"]);
  });

  it("can begin at the log start after the first records of an open transaction were deleted", async () => {
    await write(one, "a0", "a1");
    await expect.poll(async () => (await open()).highWatermark).toBe(2);
    await cluster.admin().deleteRecords([{ topic, partition: 0, before: 1 }]);
    expect(await open(1)).toMatchObject({ values: [], lastStableOffset: 1 });
    expect(await one.end(true)).toBe("NONE");
    await expect.poll(async () => (await open(1)).values).toEqual(["a1"]);
  });
});

describe("offsets", () => {
  it("end before an open transaction for readers of committed records", async () => {
    // The time of the records is in 2023, and that of the markers is now.
    const recordMs = 1_700_000_000_000;
    const list = async (timestamp: number, isolationLevel: number): Promise<number> => {
      const partitions = [{ partitionIndex: 0, timestamp }];
      const request = { isolationLevel, topics: [{ name: topic, partitions }] };
      const { topics } = await wire.request(wire.leaderOf(topic), "ListOffsets", request, 9);
      const [found] = topics[0]!.partitions;
      expect(errorName(found!.errorCode)).toBe("NONE");
      return found!.offset;
    };
    const latest = -1;
    const earliest = -2;
    const newest = -3;
    await write(one, "a0");
    expect(await list(latest, 0)).toBe(1);
    for (const timestamp of [latest, earliest]) expect(await list(timestamp, 1)).toBe(0);
    for (const timestamp of [newest, recordMs]) {
      expect(await list(timestamp, 0)).toBe(0);
      expect(await list(timestamp, 1)).toBe(-1);
    }
    expect(await one.end(true)).toBe("NONE");
    await expect.poll(() => list(latest, 1)).toBe(2);
    expect(await list(recordMs, 1)).toBe(0);
    expect(await list(newest, 1)).toBe(1);
  });
});
