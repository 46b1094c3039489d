// test: fetches and produce requests when the memory budget is short.
import { expect, it } from "vitest";
import { MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import { fetchRequest, fixture, produceRequest, values } from "../../test/broker/broker-fixture.ts";
import { Cancellation } from "../kafka/cancellation.ts";
import { LentBuffers, ResponseBufferPool } from "../kafka/lent-buffers.ts";
import { ResponseSpace } from "./response-space.ts";

/** Responses have 384 KiB, and the log has twenty large batches and a small one. */
async function backlog(batchBytes = 20_000) {
  const made = await fixture({ overrides: [`ottla.memory.budget.bytes=${2 ** 21}`] });
  for (const value of [...new Array<string>(20).fill("x".repeat(batchBytes)), "last"])
    await made.run(made.leader.produce(produceRequest(-1, value), made.context()));
  const fetch = (options = {}) => made.leader.fetch(fetchRequest(options), made.context());
  return { made, fetch, share: made.leader.memory!.of.responses };
}

it("responses shrink with the free memory, down to one batch, despite fetch.min.bytes", async () => {
  const { made, fetch, share } = await backlog();
  const counts = [];
  for (const taken of [0, 50_000, 300_000]) {
    share.add(taken);
    counts.push(values(await made.run(fetch({ minBytes: 500_000, maxWaitMs: 60_000 }), 100)).length);
  }
  expect(counts).toEqual([4, 2, 1]);
});

it("without free memory, a consumer that keeps up is served, and large batches take turns", async () => {
  const { made, fetch, share } = await backlog(70_000);
  share.add(share.bytes);
  const served: number[][] = [];
  const waiting = [5, 0, 9].map(async (offset) =>
    served.push([offset, values(await fetch({ offset })).length]),
  );
  expect(values(await made.run(fetch({ offset: 20 })))).toEqual(["last"]);
  await made.cluster.world.runFor(5_000);
  expect([served, share.waiting]).toEqual([[], 3]);
  share.add(-1);
  await made.run(Promise.all(waiting));
  expect(served.join(" ")).toBe("5,1 0,1 9,1");
  expect(share.free).toBe(1);
});

it("without free memory, a backlog of small batches is still served", async () => {
  const { made, fetch, share } = await backlog();
  share.add(share.bytes);
  expect(values(await made.run(fetch({ minBytes: 500_000, maxWaitMs: 60_000 }), 100))).toHaveLength(1);
});

it("batches of several megabytes take turns in the slow readers' share", async () => {
  const memory = new MemoryBudget(32_000_000);
  const { responses, slowReaders, compaction } = memory.of;
  // Nothing can be borrowed.
  compaction.add(memory.bytes);
  const served: LentBuffers[] = [];
  const fetch = async (): Promise<void> => {
    const hold = new MemoryHold(responses);
    const buffers = new LentBuffers(new ResponseBufferPool(memory), hold, () => hold.moveTo(slowReaders));
    const room = new ResponseSpace(buffers, responses);
    const read = (): boolean => {
      room.allowance();
      room.take(new Uint8Array(4_000_000));
      const isKept = room.mayKeep();
      room.endTurn();
      return isKept;
    };
    while (!read()) {
      room.clear();
      await room.awaitTurn(new Cancellation());
    }
    served.push(buffers);
  };
  const fetches = [fetch(), fetch(), fetch()];
  for (const [at, done] of fetches.entries()) {
    await done;
    expect([slowReaders.used, slowReaders.waiting, responses.used]).toEqual([4_000_000, 2 - at, 0]);
    served[at]!.giveAllBack();
  }
  expect(slowReaders.used).toBe(0);
});

it("slow readers borrow for whole batches, but their responses do not grow", () => {
  const memory = new MemoryBudget(32_000_000);
  const { slowReaders, caches } = memory.of;
  const room = new ResponseSpace(undefined, slowReaders);
  caches.add(8_000_000);
  slowReaders.add(23_000_000);
  expect(room.allowance()).toEqual({ bytes: 65_536, isExhausted: false });
  slowReaders.add(1_000_000);
  expect(room.allowance().isExhausted).toBe(true);
});

it("a fetch that stops before a large batch does not keep the bytes that it read beyond", async () => {
  const { made } = await backlog(70_000);
  await made.run(made.leader.produce(produceRequest(-1, "x".repeat(500_000)), made.context()));
  const { responses } = await made.run(made.leader.fetch(fetchRequest({ offset: 20 }), made.context()));
  const { length, buffer } = responses[0]!.partitions[0]!.records!;
  expect([length > 0, buffer.byteLength <= Buffer.poolSize]).toEqual([true, true]);
});

it("no partition starves, although the client always lists them in the same order", async () => {
  const { made, fetch } = await backlog();
  const served = new Set<number>();
  for (let n = 0; n < 40; n++) {
    const response = await made.run(fetch({ partitions: [0, 0, 0, 0] }));
    served.add([0, 1, 2, 3].findIndex((at) => values(response, at).length > 0));
  }
  expect([...served].sort()).toEqual([0, 1, 2, 3]);
});

it("a batch above the limit of its partition is sent when the client lists it first", async () => {
  const { made } = await backlog();
  const [large] = fetchRequest({ maxBytes: 10_000 }).topics[0]!.partitions;
  const request = fetchRequest({ offset: 20, partitions: new Array(50).fill(0) });
  request.topics[0]!.partitions.unshift(large!);
  let served = 0;
  for (let n = 0; n < 40; n++)
    served += values(await made.run(made.leader.fetch(request, made.context()))).length;
  expect(served).toBeGreaterThan(12);
});

it("a Produce holds no memory while its records are replicated", async () => {
  const made = await fixture();
  const request = { holdsMemory: true };
  const response = made.leader.produce(produceRequest(-1), made.context({ request }));
  expect([response instanceof Promise, request.holdsMemory]).toEqual([true, false]);
  await made.run(Promise.resolve(response));
});

it("a session that its client has abandoned is forgotten", async () => {
  const made = await fixture({ overrides: ["connections.max.idle.ms=5000"] });
  const { sessions } = made.leader.memory!.of;
  await made.run(made.leader.fetch({ ...fetchRequest(), sessionEpoch: 0 }, made.context()));
  await made.cluster.world.runFor(4_000);
  expect(sessions.used).toBeGreaterThan(0);
  await made.cluster.world.runFor(3_000);
  expect(sessions.used).toBe(0);
});
