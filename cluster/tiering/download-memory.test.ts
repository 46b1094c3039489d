// test: who gets the memory for downloads.
import { expect, it } from "vitest";
import { MemoryShare } from "../../base/memory-budget.ts";
import { DownloadMemory } from "./download-memory.ts";

function withChunks(count: number) {
  const share = new MemoryShare(0);
  const memory = new DownloadMemory(share, 8);
  const dropped: number[] = [];
  const chunks = Array.from({ length: count }, (_, at) => {
    return { bytes: 2, loadedMs: 0, usedMs: 0, isRead: false, drop: () => void dropped.push(at) };
  });
  for (const chunk of chunks) memory.hold(chunk);
  return { share, memory, dropped, chunks };
}

it("gives a waiting reader the room of a chunk that was read, or else of one that has had its time", () => {
  const { memory, dropped, chunks } = withChunks(4);
  const admitted: string[] = [];
  for (const name of ["first", "second"]) memory.reserve(2, () => admitted.push(name), 100);
  expect(admitted).toEqual([]);
  chunks[2]!.isRead = true;
  memory.admitWaiting(200);
  expect([admitted, dropped]).toEqual([["first"], [2]]);
  memory.admitWaiting(3_000);
  expect(admitted).toEqual(["first", "second"]);
  expect(dropped).toEqual([2, 0]);
});

it("reads ahead only while a quarter stays free", () => {
  const { memory, dropped } = withChunks(2);
  expect([memory.tryReserve(2, 0), memory.tryReserve(2, 0), dropped]).toEqual([true, false, []]);
  expect([memory.tryReserve(2, 30_000), dropped]).toEqual([true, [0]]);
});

it("returns all memory once nobody reads", () => {
  const { share, memory, chunks, dropped } = withChunks(3);
  chunks[1]!.isRead = true;
  memory.dropIdle(30_000);
  expect(dropped).toEqual([1]);
  memory.dropIdle(900_000);
  expect(share.used).toBe(0);
});
