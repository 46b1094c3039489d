// test: a large segment's index is searched in its files, survives damage to them, and lets recovery resume.
import { describe, expect, it } from "vitest";
import { realCodecs as codecs } from "../../../base/real/codecs.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { batch } from "../../../proto/batch/header.ts";
import { watchDisk } from "../../../test/support/log/disks.ts";
import { key, logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";

const stem = `/data/flights-0/${"0".repeat(20)}`;
const config = { ...logConfig, segmentBytes: 2 ** 30, indexIntervalBytes: 1 };
/** A power of two, so that a flipped bit can turn the position of one batch into that of another. */
const batchBytes = 128;

function batchOf(offset: number): Uint8Array {
  const records = [{ key: null, value: Buffer.alloc(59), timestamp: 1_000 + 2 * offset, headers: [] }];
  return buildBatch({ codecs, records, producerId: 7, producerEpoch: 0, baseSequence: offset });
}

function fixture(seed = 1) {
  const world = createVirtualWorld({ seed });
  const node = world.addNode("n1");
  const open = async () => {
    const env = node.start();
    const disk = watchDisk(env.disk);
    const { directory } = await openDirectory(world, node, () => {}, { env: { ...env, disk } });
    const log = directory.openLog(key, topicId, config);
    return {
      disk,
      log,
      append(count: number): void {
        for (let n = 0; n < count; n++) log.appendAsLeader(batchOf(log.end), { leaderEpoch: 1 });
        log.requestSync();
      },
      async commit(): Promise<void> {
        log.noteCommitted(log.end);
        await world.runFor(2_500);
      },
      close: () => world.run(directory.close()),
      expectFound(from: number): void {
        const upTo = log.end;
        expect(log.findTimestamp(999 + 2 * from, { upTo })?.offset).toBe(from);
        expect(batch.baseOffset(log.read({ from, upTo, maxBytes: 1, minOneBatch: true }), 0)).toBe(from);
      },
    };
  };
  const rebuilds = (): number => JSON.stringify(world.logs.lines).split("rebuilt an index").length - 1;
  return { world, node, open, rebuilds };
}

describe("the index of a large segment", () => {
  it("keeps only its last entries in memory, and reads a page or two for a search", async () => {
    const { log, disk, append } = await fixture().open();
    append(5_000);
    const { index, size } = log.segments[0]!;
    expect(size).toBe(5_000 * batchBytes);
    expect(index.tail.offsetCount).toBeLessThanOrEqual(256);
    expect(index.floor(1_234)).toBe(1_234 * batchBytes);
    expect(disk.bytesRead.get(`${stem}.index`)).toBeLessThan(5_000);
    for (let offset = 0; offset < 5_000; offset += 7) expect(index.floor(offset)).toBe(offset * batchBytes);
  });

  it("needs no rebuild after truncations, stops and crashes", async () => {
    const { world, node, open, rebuilds } = fixture();
    for (let life = 0; life < 8; life++) {
      const { log, append, commit, close, expectFound } = await open();
      append(1_200);
      log.truncateTo(log.end - world.random.pick([1, 20, 300, 1_000]));
      append(10);
      await commit();
      for (let n = 0; n < 20; n++) expectFound(world.random.below(log.end));
      if (life % 3 === 0) await close();
      node.crash({ kind: "power", cutMode: "sectors" });
    }
    expect(rebuilds()).toBe(0);
  });

  describe.each(["active", "sealed"])("that is %s", (state) => {
    it.each([
      ["names another batch", "index", 8 * 600 + 6, [0x2d]],
      ["has an offset that is far too high", "index", 8 * 600, [0x40]],
      ["has lost a page", "index", 4_096, new Array<number>(4_096).fill(0)],
      ["has a timestamp that is too low", "timeindex", 12 * 600 + 6, [0]],
      ["has a timestamp of a later batch", "timeindex", 12 * 600 + 10, [3]],
    ])("is rebuilt once if it %s", async (_, kind, position, bytes) => {
      const { open, rebuilds } = fixture();
      const { log, disk, append, expectFound } = await open();
      append(1_500);
      if (state === "sealed") log.tryRoll();
      disk.open(`${stem}.${kind}`, { create: false }).writeAt([Uint8Array.from(bytes)], position);
      for (let offset = 605; offset > 595; offset--) expectFound(offset);
      append(300);
      expectFound(1_600);
      expect(rebuilds()).toBe(1);
    });
  });
});

describe("recovery within a large segment", () => {
  async function crashed(rotten?: RegExp) {
    const { world, node, open } = fixture();
    const first = await open();
    first.append(4_000);
    await first.commit();
    first.append(100);
    await world.runFor(100);
    node.crash({ kind: "process" });
    for (const { path } of node.disk.files()) if (rotten?.test(path)) node.disk.rot(path);
    const { log, disk, expectFound } = await open();
    const bytesRead = disk.bytesRead.get(`${stem}.log`)!;
    expect(log.end).toBe(4_100);
    expect(log.checkSequence(batchOf(4_097), 0)).toMatchObject({ kind: "duplicate", baseOffset: 4_097 });
    for (const offset of [0, 2_000, 3_999, 4_000, 4_099]) expectFound(offset);
    return bytesRead;
  }

  it("reads only the tail, once, for both the indexes and the producers", async () => {
    expect(await crashed()).toBeLessThan(2 * 100 * batchBytes);
  });

  it.each([/resume$/, /\.index$/, /timeindex$/, /snapshot$/])(
    "reads it all if %s is damaged",
    async (rotten) => {
      expect(await crashed(rotten)).toBeGreaterThanOrEqual(4_100 * batchBytes);
    },
  );
});
