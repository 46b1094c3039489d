// test: what a log costs as it grows: its part of the memory budget, and the work of a roll.
import { expect, it, vi } from "vitest";
import { MemoryBudget } from "../../base/memory-budget.ts";
import { realCodecs as codecs } from "../../base/real/codecs.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../proto/batch/control.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";

const records = [{ key: null, value: Buffer.alloc(100), timestamp: 1, headers: [] }];

async function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const memory = new MemoryBudget(24_000);
  const { directory } = await openDirectory(world, world.addNode("n1"), () => {}, { memory });
  const log = directory.openLog(key, topicId, logConfig);
  const append = (bytes: Uint8Array) => log.appendAsLeader(bytes, { leaderEpoch: 1 });
  return { world, directory, log, append, ...memory.of };
}

it("a slow disk closes the intake until the waiting appends have left memory", async () => {
  const { world, directory, append, writes } = await fixture();
  directory.backlog.tookMs(100);
  while (writes.free >= 0) {
    expect(directory.backlog.isClosed).toBe(false);
    append(buildBatch({ codecs, records }));
  }
  expect(directory.backlog.isClosed).toBe(true);
  await world.runFor(200);
  expect([directory.backlog.isClosed, writes.used]).toEqual([false, 0]);
});

it("the transaction indexes of closed segments stay within their share", async () => {
  const { world, directory, log, append, indexes } = await fixture();
  for (let producerId = 0; producerId < 300; producerId++) {
    const producer = { codecs, producerId, producerEpoch: 0 };
    append(buildBatch({ ...producer, records, baseSequence: 0, isTransactional: true }));
    append(buildEndTransactionMarker({ ...producer, timestamp: 1, coordinatorEpoch: 0, isCommit: false }));
  }
  await world.runFor(500);
  expect(log.abortedTransactions({ from: 0, upTo: log.end })).toHaveLength(300);
  expect(log.segments.reduce((sum, { idleBytes }) => sum + idleBytes, 0)).toBe(indexes.used);
  expect([indexes.used > 0, indexes.free >= 0]).toEqual([true, true]);
  directory.deleteLog(key);
  expect(indexes.used).toBe(0);
});

it("snapshots delete their predecessors without listing the segments", async () => {
  const { world, log, append } = await fixture();
  const { disk } = log.folder.env;
  const list = vi.spyOn(disk, "list");
  for (let round = 0; round < 50; round++) {
    append(buildBatch({ codecs, records }));
    if (round % 2 === 0) log.snapshot();
    else log.tryRoll();
    await world.run(log.syncNow());
    await world.runFor(1_000);
    if (round === 0) list.mockClear();
  }
  expect(list).not.toHaveBeenCalled();
  const offsetsOf = (suffix: string) =>
    disk.list(log.folder.path).flatMap((name) => (name.endsWith(suffix) ? [Number.parseInt(name, 10)] : []));
  expect([offsetsOf(".snapshot"), offsetsOf(".resume")]).toEqual([[48, 49, 50], [49]]);
});

it("a busy log gets its snapshot once the writes calm down", async () => {
  const { world, log, append } = await fixture();
  const snapshot = vi.spyOn(log, "snapshot");
  log.setConfig({ ...logConfig, segmentBytes: 2 ** 30 });
  for (let round = 0; round < 6; round++) {
    append(buildBatch({ codecs, records: [{ ...records[0]!, value: Buffer.alloc(1_200_000) }] }));
    await world.run(log.syncNow());
    await world.runFor(400);
  }
  expect(snapshot).not.toHaveBeenCalled();
  await world.runFor(3_000);
  expect(snapshot).toHaveBeenCalledOnce();
});
