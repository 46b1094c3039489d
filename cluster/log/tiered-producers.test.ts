// test: a tiered log recognizes the retry of a batch that is only in the store, whenever the power is cut.
import { describe, expect, it } from "vitest";
import { cutModes } from "../../base/virtual/file-content.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";

async function fixture(seed = 1) {
  const world = createVirtualWorld({ seed });
  const node = world.addNode("n1");
  const open = async () => {
    const { env, directory } = await openDirectory(world, node);
    const log = directory.openLog(key, topicId, { ...logConfig, isTiered: true });
    const records = [{ key: null, value: Buffer.alloc(900), timestamp: 1, headers: [] }];
    const batchOf = (producerId: number): Uint8Array =>
      buildBatch({ codecs: env.codecs, records, producerId, producerEpoch: 0, baseSequence: 0 });
    return {
      log,
      /** The producer at each offset has that offset as its id. */
      append: (count: number): void => {
        for (let at = 0; at < count; at++) log.appendAsLeader(batchOf(log.end), { leaderEpoch: 1 });
        log.requestSync();
      },
      raise: (offset: number): void => log.tieredProducers.saveBelow(offset, () => log.raiseStart(offset)),
      forgotten: (): number[] =>
        Array.from({ length: log.end }, (_, id) => id).filter(
          (id) => log.checkSequence(batchOf(id), 0).kind !== "duplicate",
        ),
      files: (): string[] => env.disk.list(log.folder.path).filter((name) => name.endsWith(".inherited")),
    };
  };
  return { world, node, open, ...(await open()) };
}

describe.each(cutModes)("after a power cut in which unsynced data is %s", (cutMode) => {
  it("a log knows the producers of the segments that it was deleting", async () => {
    const starts = new Set<number>();
    for (let steps = 0; steps < 80; steps++) {
      const { world, node, open, append, raise } = await fixture(steps);
      append(40);
      await world.runFor(500);
      for (let step = 0; step <= steps; step++) {
        if (step % 20 === 0) raise(8 + (step / 20) * 8);
        if (step < steps) await world.runFor(0.5);
      }
      node.crash({ kind: "power", cutMode });
      const { log, forgotten } = await open();
      expect([log.end, forgotten()], `after ${steps} steps`).toEqual([40, []]);
      starts.add(log.startOffset);
    }
    expect(starts.size).toBeGreaterThan(2);
  });

  it("a new replica that has a batch knows the producers before it", async () => {
    const leader = await fixture();
    leader.append(20);
    const snapshot = leader.log.tieredProducers.below(20);
    for (let seed = 0; seed < 20; seed++) {
      const { world, node, open, log, append } = await fixture(seed);
      log.truncateFullyAndStartAt(20);
      for (let step = 0; !log.tieredProducers.inherit(snapshot); step++) {
        expect(step).toBeLessThan(1_000);
        await world.runFor(0.5);
      }
      append(2);
      node.crash({ kind: "power", cutMode });
      const second = await open();
      expect([second.log.startOffset, second.forgotten()]).toEqual([20, []]);
    }
  });
});

it("deletes the segments once a full disk has room, and keeps few files", async () => {
  const { world, node, log, append, raise, files } = await fixture();
  append(40);
  await world.runFor(500);
  node.disk.faults.capacityBytes = node.disk.usedBytes;
  raise(8);
  await world.runFor(1_000);
  expect(log.startOffset).toBe(0);
  node.disk.faults.capacityBytes *= 2;
  await world.runFor(1_000);
  expect(log.startOffset).toBe(8);
  for (const offset of [16, 24, 32]) {
    raise(offset);
    await world.runFor(500);
  }
  expect([log.startOffset, files().length]).toEqual([32, 2]);
});

it("does not raise the start of a log that was truncated meanwhile", async () => {
  const { world, log, append, raise } = await fixture();
  append(40);
  raise(30);
  log.truncateTo(29);
  await world.runFor(500);
  expect([log.startOffset, log.end]).toEqual([0, 29]);
});
