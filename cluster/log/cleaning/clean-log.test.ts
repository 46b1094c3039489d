// test: compaction of a log: what is removed, what is not touched, and what a crash at any operation leaves.
import { describe, expect, it } from "vitest";
import { batch } from "../../../proto/batch/header.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import { CompactionModel } from "../../../test/support/log/compaction-model.ts";
import { key } from "../../../test/support/log/log-model.ts";
import { findCleanable } from "./clean-log.ts";

async function fixture(options: Partial<ConstructorParameters<typeof CompactionModel>[0]> = {}) {
  const model = new CompactionModel({ seed: 1, ...options });
  await model.open();
  return model;
}

function batchesOf({ log }: CompactionModel) {
  const all: { base: number; end: number; count: number; horizon: boolean }[] = [];
  for (let from = log.startOffset; from < log.end; from = all.at(-1)!.end) {
    const bytes = log.read({ from, upTo: log.end, maxBytes: 1e6, minOneBatch: true });
    for (const { at } of walkBatches(bytes))
      all.push({
        base: batch.baseOffset(bytes, at),
        end: batch.nextOffset(bytes, at),
        count: batch.recordCount(bytes, at),
        horizon: batch.hasDeleteHorizon(bytes, at),
      });
  }
  return all;
}

function tombstonesOf({ log, codecs }: CompactionModel): number[] {
  const offsets: number[] = [];
  for (const { baseOffset: from, end: upTo } of log.segments) {
    for (const { records } of readBatches(log.read({ from, upTo, maxBytes: 1e6, minOneBatch: true }), codecs))
      offsets.push(...records.filter(({ value }) => value === null).map(({ offset }) => offset));
  }
  return offsets;
}

/** The next pass purges tombstones. */
async function fixtureWithExpiredTombstones(): Promise<CompactionModel> {
  const model = await fixture();
  model.append(20, 40);
  await model.settle();
  await model.runClean();
  await model.world.runFor(model.policy.deleteRetentionMs);
  model.append(10, 1);
  await model.settle();
  return model;
}

describe("compaction of a log", () => {
  it("keeps the last value of each key at its offset, and little else", async () => {
    const model = await fixture();
    model.append(200);
    await model.settle();
    const before = model.log.sizeBytes;
    const report = await model.runClean();
    expect(report.outcome).toBe("done");
    expect(report.cleanedEnd).toBe(model.log.segments.at(-1)!.baseOffset);
    model.check(model.written.length);
    model.checkIsClean();
    expect(model.log.sizeBytes).toBeLessThan(before / 4);
    expect(report.bytesBefore - report.bytesAfter).toBe(before - model.log.sizeBytes);
    // A second pass, after more records.
    model.append(100);
    await model.settle();
    expect((await model.runClean()).outcome).toBe("done");
    model.check(model.written.length);
    model.checkIsClean();
  });

  it("syncs the new index files of a log that uses the sync journal", async () => {
    const model = await fixture();
    model.log.setConfig({ ...model.log.config, usesJournal: true });
    model.append(200);
    await model.settle();
    await model.runClean();
    await model.world.runFor(200);
    expect(model.log.folder.takeUnsyncedFiles().map(({ path }) => path)).toEqual([]);
  });

  it("stores the purged end before a tombstone is lost, wherever the power fails", async () => {
    for (let operation = 1, hasCrashed = true; hasCrashed; operation++) {
      const model = await fixtureWithExpiredTombstones();
      const tombstones = tombstonesOf(model);
      hasCrashed = await model.crashWhileCleaning(operation);
      const left = tombstonesOf(model);
      const last = new Map(model.written.map(({ key }, offset) => [key, offset]));
      const purged = tombstones.filter((at) => !left.includes(at) && last.get(model.written[at]!.key) === at);
      expect(model.log.purges.end).toBeGreaterThan(Math.max(-1, ...purged));
      if (!hasCrashed) expect(purged.length).toBeGreaterThan(0);
    }
  });

  it("purges nothing ahead of a follower that starts to read during the pass", async () => {
    const model = await fixtureWithExpiredTombstones();
    const cleaning = model.clean();
    model.log.purges.hold({ nextOffset: 0 });
    expect((await model.world.run(cleaning, { withinMs: 60_000 })).outcome).toBe("changed");
    expect(await model.runClean()).toMatchObject({ outcome: "done", stats: { tombstonesGone: 0 } });
    const left = tombstonesOf(model);
    const last = new Map(model.written.map(({ key }, offset) => [key, offset]));
    for (const offset of last.values())
      if (model.written[offset]!.value === null) expect(left).toContain(offset);
  });

  it("leaves segments that begin where the one before ends", async () => {
    const model = await fixture();
    model.append(300);
    await model.settle();
    await model.runClean();
    const { segments } = model.log;
    for (const [at, { end }] of segments.slice(0, -1).entries())
      expect(segments[at + 1]!.baseOffset).toBe(end);
  });

  it("touches nothing that is not committed, is too young, or is written to", async () => {
    const model = await fixture({ policy: { minLagMs: 10_000 } });
    model.append(100);
    await model.world.runFor(100);
    expect(findCleanable(model.log, model.policy).dirtyBytes).toBe(0);
    await model.settle();
    expect(findCleanable(model.log, model.policy).dirtyBytes).toBe(0);
    await model.world.runFor(20_000);
    const { end, dirtyBytes, dirtyRatio } = findCleanable(model.log, model.policy);
    expect(end).toBe(model.log.segments.at(-1)!.baseOffset);
    expect([dirtyBytes > 0, dirtyRatio]).toEqual([true, 1]);
    model.append(100);
    expect(findCleanable(model.log, model.policy).end).toBe(end);
  });

  it("keeps tombstones until their time is over, and then lets them go", async () => {
    const model = await fixture({ policy: { deleteRetentionMs: 5_000 } });
    model.append(100);
    await model.settle();
    await model.runClean();
    const tombstones = () => [...model.read().values()].filter(({ value }) => value === null).length;
    expect(tombstones()).toBeGreaterThan(0);
    expect(batchesOf(model).some(({ horizon }) => horizon)).toBe(true);
    model.append(20, 1);
    await model.settle();
    await model.runClean();
    model.check(model.written.length);
    await model.world.runFor(6_000);
    model.append(60, 1);
    await model.settle();
    const report = await model.runClean();
    expect(report.stats.tombstonesGone).toBeGreaterThan(0);
    model.check(model.written.length);
    const below = [...model.read()].filter(([offset, one]) => one.value === null && offset < 100);
    expect(below).toEqual([]);
  });

  it("cleans in several passes what does not fit into its memory", async () => {
    const model = await fixture({ mapBytes: 24 * 6 });
    model.append(300, 50);
    await model.settle();
    const { end } = findCleanable(model.log, model.policy);
    let passes = 0;
    for (; model.log.folder.cleanedEnd < end; passes++) {
      const before = model.log.folder.cleanedEnd;
      expect((await model.runClean()).cleanedEnd).toBeGreaterThan(before);
      model.check(model.written.length);
    }
    expect(passes).toBeGreaterThan(3);
  });

  it("takes the next batch of every producer after a truncation and after a restart", async () => {
    const model = await fixture();
    model.append(200);
    await model.settle();
    await model.runClean();
    await model.crash("lost");
    model.append(50);
    await model.settle();
    model.log.truncateTo(model.log.end - 3);
    model.check(model.log.end);
    model.append(1, 1);
  });

  it("truncates within a gap to the end of the batch before it, also over a crash", async () => {
    for (let seed = 1; seed < 12; seed++) {
      const model = await fixture({ seed });
      model.append(100);
      await model.settle();
      await model.runClean();
      const all = batchesOf(model);
      const gap = all.findIndex(({ base }, at) => at > 0 && base > all[at - 1]!.end);
      expect(gap).toBeGreaterThan(0);
      model.log.truncateTo(all[gap]!.base - 1);
      expect(model.log.end).toBe(all[gap - 1]!.end);
      expect(model.log.folder.cleanedEnd).toBe(model.log.end);
      const { end } = model.log;
      await model.world.runFor(2_000);
      await model.crash("lost");
      expect(model.log.end).toBe(end);
    }
  });

  it("can be copied by a follower, gaps and all, which finds the same after a crash", async () => {
    const leader = await fixture();
    leader.append(200);
    await leader.settle();
    await leader.runClean();
    const follower = await fixture({ seed: 2 });
    for (let from = 0; from < leader.log.end; from = follower.log.end) {
      const bytes = leader.log.read({ from, upTo: leader.log.end, maxBytes: 900, minOneBatch: true });
      follower.log.appendAsFollower(bytes);
    }
    follower.written = [...leader.written];
    await follower.settle();
    const offsets = [...leader.read().keys()];
    expect([...follower.read().keys()]).toEqual(offsets);
    await follower.crash("lost");
    expect([...follower.read().keys()]).toEqual(offsets);
    expect(follower.log.end).toBe(leader.log.end);
    // An epoch must not begin later than in the leader's log, or records that other replicas truncated could
    // be kept.
    for (let epoch = 1; epoch <= leader.log.lastEpoch; epoch++) {
      const ours = follower.log.endOfEpoch(epoch);
      const its = leader.log.endOfEpoch(epoch);
      if (ours.epoch === epoch) expect(ours.end).toBeLessThanOrEqual(its.end);
    }
    await follower.settle();
    await follower.runClean();
    follower.check(leader.log.end);
  });

  it.each([1, 300, 1e6])("gives clients records with every answer of up to %i bytes", async (maxBytes) => {
    const model = await fixture({ policy: { deleteRetentionMs: 0 } });
    const { log } = model;
    model.append(200);
    await model.settle();
    await model.runClean();
    expect(batchesOf(model).filter(({ count }) => count === 0).length).toBeGreaterThan(3);
    const found = new Set<number>();
    for (let from = log.startOffset; from < log.end; ) {
      const bytes = log.read({ from, upTo: log.end, maxBytes, minOneBatch: true, skipsEmptyBatches: true });
      const offsets = [...readBatches(bytes, model.codecs)].flatMap(({ records }) =>
        records.map(({ offset }) => offset),
      );
      expect(offsets).not.toEqual([]);
      for (const offset of offsets) if (offset >= from) found.add(offset);
      // The batch that holds the requested offset may have no record behind it.
      from = Math.max(from, ...offsets) + 1;
    }
    expect([...found]).toEqual([...model.read().keys()]);
  });

  it("gives batches without records where nothing else is left", async () => {
    const model = await fixture();
    const { log } = model;
    model.append(200);
    await model.settle();
    await model.runClean();
    const last = batchesOf(model).find(({ count }) => count === 0)!;
    log.truncateTo(last.end);
    const range = { from: last.base, upTo: log.end, maxBytes: 1, minOneBatch: true, skipsEmptyBatches: true };
    expect(batch.nextOffset(log.read(range), 0)).toBe(log.end);
  });

  it("gives up when the log loses segments meanwhile, and succeeds the next time", async () => {
    const model = await fixture();
    model.append(200);
    await model.settle();
    const cleaning = model.clean();
    await model.world.runFor(2);
    model.log.raiseStart(model.log.segments[2]!.baseOffset);
    expect((await model.world.run(cleaning, { withinMs: 10_000 })).outcome).toBe("changed");
    expect(model.log.folder.cleanedEnd).toBe(0);
    model.check(model.log.end);
    expect((await model.runClean()).outcome).toBe("done");
    model.check(model.log.end);
    const names = model.directory.env.disk.list("/data/flights-0");
    expect(names.filter((name) => name.endsWith(".cleaned"))).toEqual([]);
  });

  it("sets no cleaned end for a log that was deleted or truncated meanwhile", async () => {
    for (const what of ["deleted", "cut"] as const) {
      let marked = 0;
      for (let afterMs = 1; ; afterMs++) {
        const model = await fixture();
        // With unique keys nothing is removed.
        model.append(60, 1e9);
        await model.settle();
        const cleaning = model.clean();
        let isOver = false;
        void cleaning.then(() => (isOver = true));
        await model.world.runFor(afterMs);
        if (isOver) break;
        const [first] = model.log.segments;
        if (what === "deleted") model.directory.deleteLog(key);
        else model.log.truncateTo(first!.end);
        expect((await model.world.run(cleaning, { withinMs: 10_000 })).outcome).toBe("changed");
        if (what === "deleted") expect(model.directory.offsets.get("cleaner", "flights-0")).toBe(0);
        else expect(model.log.folder.cleanedEnd).toBeLessThanOrEqual(first!.end);
        marked++;
      }
      expect(marked).toBeGreaterThan(3);
    }
  });

  it("survives a crash at any disk operation", {
    timeout: 240_000,
  }, async () => {
    let crashes = 0;
    for (let seed = 1; seed <= 3; seed++) {
      for (let at = 1; ; at++) {
        const model = await fixture({ seed: 100 * seed, policy: { deleteRetentionMs: 0 } });
        model.append(60);
        await model.settle();
        await model.runClean();
        await model.world.runFor(20);
        model.append(60);
        await model.settle();
        const { end } = model.log;
        if (!(await model.crashWhileCleaning(at))) break;
        crashes++;
        model.check(end);
        await model.settle();
        expect((await model.runClean()).outcome).toBe("done");
        model.check(end);
        model.append(5);
        await model.settle();
        await model.crash("lost");
        model.check(end);
      }
    }
    expect(crashes).toBeGreaterThan(60);
  });

  it("keeps the cleaned end over a crash, and drops it with the log", async () => {
    const model = await fixture();
    model.append(100);
    await model.settle();
    const { cleanedEnd } = await model.runClean();
    await model.world.runFor(2_000);
    await model.crash("lost");
    expect(model.log.folder.cleanedEnd).toBe(cleanedEnd);
    model.directory.deleteLog(key);
    expect(model.directory.offsets.get("cleaner", "flights-0")).toBe(0);
  });
});
