// test: the buffers that the caller of a fetch lends: one is used for the first records, none while the fetch
// waits.

import { expect, it } from "vitest";
import { MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import { fetchRequest, fixture, produceRequest, values } from "../../test/broker/broker-fixture.ts";
import { LentBuffers, ResponseBufferPool } from "../kafka/lent-buffers.ts";
import { ResponseSpace } from "./response-space.ts";

const budget = new MemoryBudget();

class CountedBuffers extends ResponseBufferPool {
  readonly taken: Buffer[] = [];
  readonly given: Buffer[] = [];

  override take(): Buffer {
    const buffer = super.take().subarray(0, 108_192);
    this.taken.push(buffer);
    return buffer;
  }

  override give(buffer: Buffer): void {
    this.given.push(buffer);
    super.give(buffer);
  }
}

it("a fetch uses one buffer for its records, and returns it to the pool once", async () => {
  const made = await fixture();
  const pool = new CountedBuffers(budget);
  const responseBuffers = new LentBuffers(pool, new MemoryHold(budget.of.responses));
  await made.run(made.leader.produce(produceRequest(-1, "first"), made.context()));
  const response = await made.leader.fetch(fetchRequest(), made.context({ responseBuffers }));
  expect(values(response)).toEqual(["first"]);
  expect([pool.taken.length, pool.given.length]).toEqual([1, 0]);
  responseBuffers.giveAllBack();
  responseBuffers.giveAllBack();
  expect(pool.given).toEqual(pool.taken);
});

it("a fetch has no buffer while it waits, nor when it finds no records", async () => {
  const made = await fixture();
  const pool = new CountedBuffers(budget);
  const context = made.context({
    responseBuffers: new LentBuffers(pool, new MemoryHold(budget.of.responses)),
  });
  await made.run(made.leader.fetch(fetchRequest({ maxWaitMs: 100 }), context));
  expect(pool.taken).toEqual([]);
  await made.run(made.leader.produce(produceRequest(-1, "little"), made.context()));
  const fetching = made.leader.fetch(fetchRequest({ maxWaitMs: 300, minBytes: 50_000 }), context);
  expect([pool.taken.length, pool.given.length]).toEqual([1, 1]);
  expect(values(await made.run(fetching))).toEqual(["little"]);
  expect([pool.taken.length, pool.given.length]).toEqual([2, 1]);
});

it("records of many partitions use more buffers, each at least half full", () => {
  const pool = new CountedBuffers(budget);
  const room = new ResponseSpace(
    new LentBuffers(pool, new MemoryHold(budget.of.responses)),
    budget.of.responses,
  );
  const left = [40_000, 10_000, 1, 100_000, 10].map((bytes) => {
    const free = room.free!;
    room.take(free.subarray(0, bytes));
    return free.length;
  });
  expect(left).toEqual([100_000, 60_000, 50_000, 100_000, 100_000]);
  room.take(new Uint8Array(10));
  expect(room.free).toHaveLength(99_990);
  room.clear();
  expect([pool.taken.length, pool.given.length]).toEqual([3, 3]);
});

it("a fetch waits for records that are read from the disk, also after its own timeout", async () => {
  const made = await fixture();
  await made.run(made.leader.produce(produceRequest(-1, "cold"), made.context()));
  const { promise, resolve } = Promise.withResolvers<void>();
  const log = made.cluster.nodes[made.leaderId - 1]!.log(0);
  log.preload = () => promise;
  const reads: number[] = [];
  const read = log.read.bind(log);
  log.read = (range) => {
    reads.push(range.from);
    return read(range);
  };
  const fetching = made.leader.fetch(fetchRequest({ maxWaitMs: 0 }), made.context());
  await made.cluster.world.runFor(1_000);
  expect(reads).toEqual([]);
  resolve();
  expect(values(await made.run(fetching))).toEqual(["cold"]);
});

it("a gap does not end a fetch without records while others are read from the disk", async () => {
  const made = await fixture();
  for (const value of ["cold", "gone"])
    await made.run(made.leader.produce(produceRequest(-1, value), made.context()));
  const { promise, resolve } = Promise.withResolvers<void>();
  const log = made.cluster.nodes[made.leaderId - 1]!.log(0);
  const read = log.read.bind(log);
  // The two offsets stand for two partitions: the first is on the disk, and the second is in a gap.
  log.preload = (range?: { from: number }) => (range?.from === 0 ? promise : null);
  log.read = (range) => (range.from === 0 ? read(range) : new Uint8Array(0));
  const request = fetchRequest({ maxWaitMs: 100 });
  const topic = request.topics[0]!;
  const partitions = [0, 1].map((fetchOffset) => ({ ...topic.partitions[0]!, fetchOffset }));
  const fetching = made.leader.fetch({ ...request, topics: [{ ...topic, partitions }] }, made.context());
  resolve();
  expect(values(await made.run(fetching))).toContain("cold");
});
