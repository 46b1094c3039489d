// test: compaction of a log with transactions: what readers of committed records see afterwards, and what is
// not touched.
import { describe, expect, it } from "vitest";
import { cutModes } from "../../../base/virtual/file-content.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { CompactionModel } from "../../../test/support/log/compaction-model.ts";
import { transactionsOf } from "../../../test/support/log/transaction-model.ts";
import { findCleanable } from "./clean-log.ts";

async function fixture(options: Partial<ConstructorParameters<typeof CompactionModel>[0]> = {}) {
  const model = new CompactionModel({ seed: 1, hasTransactions: true, ...options });
  await model.open();
  return model;
}

describe("compaction of a log with transactions", () => {
  it.each(Array.from({ length: 20 }, (_, n) => n + 1))(
    "hides what was aborted and keeps the rest, over restarts and truncations, seed %i",
    async (seed) => {
      const model = await fixture({ seed, policy: { deleteRetentionMs: 2_000 } });
      const { random } = model.world;
      for (let round = 0; round < 12; round++) {
        model.append(10 + random.below(60));
        if (random.chance(0.5)) model.endTransactions();
        await model.settle();
        const { end } = model.log;
        model.check(end);
        const report = await model.runClean();
        expect(report.outcome).toBe("done");
        model.check(end);
        if (random.chance(0.5)) await model.world.runFor(random.below(5_000));
        if (random.chance(0.3)) {
          model.append(20);
          model.log.truncateTo(end + random.below(model.log.end - end + 1));
          model.check(end);
          // The producers go on from what is left.
          await model.settle();
        }
        if (random.chance(0.4)) await model.crash(random.pick(cutModes));
        model.check(end);
      }
      expect(model.removed).toBeGreaterThan(50);
    },
  );

  it("removes what was aborted, and in the end the markers", async () => {
    const model = await fixture({ policy: { deleteRetentionMs: 100 } });
    model.append(200);
    model.endTransactions();
    const { end } = model.log;
    const markers = (): number[] => {
      const found: number[] = [];
      for (let from = 0; from < end; ) {
        const bytes = model.log.read({ from, upTo: end, maxBytes: 1e6, minOneBatch: true });
        if (bytes.length === 0) break;
        for (const one of readBatches(bytes, model.codecs)) {
          if (one.isControl && one.recordCount > 0) found.push(one.baseOffset);
          from = one.nextOffset;
        }
      }
      return found;
    };
    const before = markers().length;
    const aborted = transactionsOf(model.written).filter(({ isAborted }) => isAborted);
    for (let pass = 0; pass < 4; pass++) {
      // Later values of all keys.
      model.append(60);
      model.endTransactions();
      await model.settle();
      expect((await model.runClean()).outcome).toBe("done");
      model.check(model.log.end);
      const left = model.read();
      for (const { producerId, first, last } of aborted)
        for (let offset = first; offset < last; offset++)
          if (model.written[offset]!.producerId === producerId) expect(left.has(offset)).toBe(false);
      await model.world.runFor(1_000);
    }
    expect(before).toBeGreaterThan(20);
    expect(markers().length).toBeLessThan(before / 4);
  });

  it("ends at the first segment with an open transaction, and is not tried again and again", async () => {
    const model = await fixture();
    model.append(60);
    const open = transactionsOf(model.written).find(({ last }) => last === Number.POSITIVE_INFINITY)!;
    model.heldProducerId = open.producerId;
    model.append(60);
    await model.settle();
    const { end, dirtyBytes } = findCleanable(model.log, model.policy);
    expect(end).toBeLessThanOrEqual(open.first);
    expect(dirtyBytes).toBeGreaterThan(0);
    expect((await model.runClean()).cleanedEnd).toBe(end);
    expect(findCleanable(model.log, model.policy).dirtyBytes).toBe(0);
    model.check(model.log.end);
    model.heldProducerId = -1;
    model.endTransactions();
    await model.settle();
    expect(findCleanable(model.log, model.policy).dirtyBytes).toBeGreaterThan(0);
  });

  it("survives a crash at any disk operation", { timeout: 240_000 }, async () => {
    let crashes = 0;
    for (let at = 1; ; at++) {
      const model = await fixture({ seed: 100, policy: { deleteRetentionMs: 0 } });
      model.append(60);
      model.endTransactions();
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
    }
    expect(crashes).toBeGreaterThan(20);
  });
});
