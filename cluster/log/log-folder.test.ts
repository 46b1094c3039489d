// test: a log whose folder is created with its first write, and leader epochs whose file is written later,
// over power cuts.
import { describe, expect, it } from "vitest";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { BrokerError } from "../../proto/errors.ts";
import { caseBlind } from "../../test/support/log/disks.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import { LogNotReadyError } from "./directories/directory-health.ts";

const config = { ...logConfig, isCreatedLazily: true };
const folder = "/data/flights-0";

function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const open = async (env?: ReturnType<VirtualNode["start"]>) => {
    const opened = await openDirectory(world, node, () => {}, env === undefined ? {} : { env });
    const { directory } = opened;
    const log = directory.openLog(key, topicId, config);
    const append = (leaderEpoch: number): void => {
      const records = [{ key: null, value: Buffer.from("a"), timestamp: 1, headers: [] }];
      const batches = buildBatch({ codecs: opened.env.codecs, compression: "none", records });
      log.appendAsLeader(batches, { leaderEpoch });
    };
    const settle = async (): Promise<void> => {
      log.requestSync();
      await world.runFor(500);
    };
    return { ...opened, log, append, settle };
  };
  const names = (): string[] => node.disk.files().map(({ path }) => path);
  const power = (): void => node.crash({ kind: "power", cutMode: "lost" });
  return { world, node, open, names, power };
}

describe("a log that is created with its first write", () => {
  it("leaves nothing on the disk before its first write, and survives a power cut after it", async () => {
    const { open, names, power } = fixture();
    const first = await open();
    first.log.assignEpoch(1, 0);
    first.log.truncateTo(0);
    await first.settle();
    expect(names().filter((path) => path.startsWith(folder))).toEqual([]);
    first.append(1);
    expect(first.log.durableEnd).toBe(0);
    await first.settle();
    expect(first.log.durableEnd).toBe(1);
    power();
    const again = await open();
    expect(again.directory.found).toEqual([{ ...key, topicId }]);
    expect([again.log.end, again.log.endOfEpoch(1)]).toEqual([1, { epoch: 1, end: 1 }]);
  });

  it("stops cleanly without a folder, and can begin at another offset than 0", async () => {
    const { world, open, names, power } = fixture();
    const first = await open();
    await world.run(first.directory.close(), { withinMs: 5_000 });
    expect(names().filter((path) => path.startsWith(folder))).toEqual([]);
    power();
    const again = await open();
    expect([again.directory.wasClean, again.log.end]).toEqual([true, 0]);
    again.log.truncateFullyAndStartAt(70);
    again.append(3);
    await again.settle();
    power();
    const { log } = await open();
    expect([log.startOffset, log.end]).toEqual([70, 71]);
  });

  it("can be deleted before it has a folder, and does not come back", async () => {
    const { open, power } = fixture();
    const first = await open();
    first.directory.deleteLog(key);
    const fresh = first.directory.openLog(key, "AAAAAAAAAAAAAAAAAAAAAg", config);
    expect([fresh.end, first.directory.failure]).toEqual([0, null]);
    power();
    expect((await open()).directory.found).toEqual([]);
  });

  it.each(["at once", "after its removal", "after its first write"])(
    "can return after its partition has left, and is not mistaken for damaged: power cut %s",
    async (when) => {
      const { world, open, power } = fixture();
      const first = await open();
      first.append(1);
      await first.settle();
      await first.directory.writeCheckpoints();
      first.directory.deleteLog(key, { mayReturn: true });
      expect(() => first.directory.openLog(key, topicId, config)).toThrow(LogNotReadyError);
      if (when !== "at once") await world.runFor(500);
      if (when === "after its first write") {
        const fresh = first.directory.openLog(key, topicId, config);
        expect(fresh.end).toBe(0);
        fresh.truncateFullyAndStartAt(40);
        await first.settle();
      }
      power();
      const again = await open();
      expect(again.directory.failure).toBe(null);
      const end = { "at once": 1, "after its removal": 0, "after its first write": 40 }[when];
      expect(again.log.end).toBe(end);
    },
  );

  it("shares no folder with a log whose name differs by case alone", async () => {
    const { node, open } = fixture();
    const real = node.start();
    const { directory } = await open({ ...real, disk: caseBlind(real.disk) });
    const twin = { ...key, topicName: "Flights" };
    expect(() => directory.openLog(twin, "AAAAAAAAAAAAAAAAAAAAAg", config)).toThrow(BrokerError);
    expect(directory.failure).toBe(null);
  });
});

describe("the file of leader epochs", () => {
  it("is written before a recovery point, not with each sync, and a crash loses no epoch", async () => {
    const { world, open, names, power } = fixture();
    const first = await open();
    first.append(1);
    first.append(4);
    await first.settle();
    const file = `${folder}/leader-epoch-checkpoint`;
    expect([first.log.durableEnd, names().includes(file)]).toEqual([2, false]);
    power();
    const second = await open();
    expect(second.log.endOfEpoch(3)).toEqual({ epoch: 1, end: 1 });
    await second.settle();
    second.append(7);
    await second.settle();
    second.directory.setHighWatermark(key, 3);
    await world.run(second.directory.writeCheckpoints(), { withinMs: 5_000 });
    expect([second.log.recoveryPoint, names().includes(file)]).toEqual([3, true]);
    power();
    const third = await open();
    expect([third.log.endOfEpoch(3), third.log.endOfEpoch(6), third.log.endOfEpoch(7)]).toEqual([
      { epoch: 1, end: 1 },
      { epoch: 4, end: 2 },
      { epoch: 7, end: 3 },
    ]);
  });
});
