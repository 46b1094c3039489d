// test: what a log knows of its transactions: the last stable offset, and which were aborted; through
// truncations, deleted records, restarts, power cuts and damaged files.
import { describe, expect, it } from "vitest";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../proto/batch/control.ts";
import { readInt16 } from "../../proto/batch/header.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { watchDisk } from "../../test/support/log/disks.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import { paddedOffset } from "./file-names.ts";
import { footerBytes } from "./segments/index-files.ts";

const folder = "/data/flights-0";
const path = (base: number, ending: string) => `${folder}/${paddedOffset(base)}.${ending}`;

function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const sequences = new Map<string, number>();
  const open = async () => {
    const real = node.start();
    const disk = watchDisk(real.disk);
    const { directory, env } = await openDirectory(world, node, () => {}, { env: { ...real, disk } });
    const { codecs } = env;
    disk.forget();
    const log = directory.openLog(key, topicId, logConfig);
    const make = (producerId: number, { epoch = 0, isTransactional = true, sequence = -1 } = {}) => {
      const name = `${producerId} ${epoch}`;
      const baseSequence = sequence >= 0 ? sequence : (sequences.get(name) ?? 0);
      sequences.set(name, baseSequence + 1);
      const records = [{ key: null, value: Buffer.alloc(200), timestamp: 1 }];
      const producer =
        producerId < 0 ? {} : { producerId, producerEpoch: epoch, baseSequence, isTransactional };
      return buildBatch({ codecs, records, ...producer });
    };
    const append = (bytes: Uint8Array): number => log.appendAsLeader(bytes, { leaderEpoch: 1 }).baseOffset;
    return {
      directory,
      disk,
      log,
      make,
      /** One record; -1: of no producer. */
      write: (producerId: number, more = {}) => append(make(producerId, more)),
      fill: (count: number) => {
        for (let left = count; left > 0; left--) append(make(-1));
      },
      end: (producerId: number, isCommit: boolean, { epoch: producerEpoch = 0, coordinatorEpoch = 0 } = {}) =>
        append(
          buildEndTransactionMarker({
            producerId,
            producerEpoch,
            coordinatorEpoch,
            isCommit,
            codecs,
            timestamp: 1,
          }),
        ),
      /** Commits everything, with its checkpoint. */
      commit: async () => {
        log.requestSync();
        await world.runFor(500);
        directory.setHighWatermark(key, log.end);
        await world.run(directory.writeCheckpoints(), { withinMs: 5_000 });
      },
      stop: async () => {
        await world.run(directory.close(), { withinMs: 5_000 });
        node.crash({ kind: "process" });
      },
    };
  };
  const power = () => node.crash({ kind: "power", cutMode: "lost" });
  return { world, node, open, power };
}

const bases = (node: VirtualNode): number[] =>
  node.disk
    .files()
    .filter((one) => one.path.startsWith(folder) && one.path.endsWith(".log"))
    .map((one) => Number(one.path.slice(-24, -4)));
const names = (node: VirtualNode, ending: string): string[] =>
  node.disk
    .files()
    .map((one) => one.path)
    .filter((one) => one.endsWith(ending));

describe("the last stable offset", () => {
  it("is before the oldest transaction that is open, or whose marker is not committed", async () => {
    const { log, write, end } = await fixture().open();
    write(-1);
    expect(log.lastStableOffset(1)).toBe(1);
    write(7);
    write(8);
    write(-1);
    expect([0, 1, 2, 4].map((highWatermark) => log.lastStableOffset(highWatermark))).toEqual([0, 1, 1, 1]);
    expect(end(7, true)).toBe(4);
    expect(log.lastStableOffset(4)).toBe(1);
    expect(log.lastStableOffset(5)).toBe(2);
    expect(end(8, false)).toBe(5);
    expect(log.lastStableOffset(5)).toBe(2);
    expect(log.lastStableOffset(6)).toBe(6);
    // A marker without records changes nothing.
    end(9, false);
    expect(log.lastStableOffset(7)).toBe(7);
  });

  it("goes back when a marker is truncated", async () => {
    const { log, write, end } = await fixture().open();
    write(7);
    end(7, false);
    write(7);
    log.truncateTo(1);
    expect([log.lastStableOffset(1), log.hasOpenTransaction(7, 0)]).toEqual([0, true]);
    expect(log.abortedTransactions({ from: 0, upTo: 1 })).toEqual([]);
    log.truncateTo(0);
    expect([log.lastStableOffset(0), log.hasOpenTransaction(7, 0)]).toEqual([0, false]);
  });

  it("is not below the log start when the first records of a transaction were deleted", async () => {
    const { log, write, end, fill } = await fixture().open();
    write(7);
    fill(30);
    write(7);
    log.raiseStart(20);
    expect(log.lastStableOffset(32)).toBe(20);
    end(7, false);
    expect(log.lastStableOffset(33)).toBe(33);
    expect(log.abortedTransactions({ from: 25, upTo: 33 })).toMatchObject([{ producerId: 7 }]);
    log.raiseStart(33);
    expect(log.abortedTransactions({ from: 33, upTo: 33 })).toEqual([]);
  });

  it("forgets all transactions when the log begins again", async () => {
    const { log, write, end } = await fixture().open();
    write(7);
    end(7, false);
    write(8);
    log.truncateFullyAndStartAt(50);
    expect(write(9)).toBe(50);
    expect([7, 8, 9].map((id) => log.hasOpenTransaction(id, 0))).toEqual([false, false, true]);
    expect(log.lastStableOffset(51)).toBe(50);
    expect(log.abortedTransactions({ from: 50, upTo: 51 })).toEqual([]);
  });

  it.each(["clean stop", "power cut"])(
    "is right after a %s for every high watermark since the last checkpoint",
    async (how) => {
      const { world, open, power } = fixture();
      const first = await open();
      first.write(7);
      first.write(8);
      await first.commit();
      first.end(7, true);
      first.end(8, false);
      first.write(7);
      // Committed, but the checkpoint does not say so yet.
      first.log.noteCommitted(5);
      first.fill(20);
      first.log.requestSync();
      if (how === "clean stop") {
        await first.stop();
      } else {
        await world.runFor(500);
        power();
      }
      const { log, directory } = await open();
      expect([directory.highWatermark(key), log.end]).toEqual([2, 25]);
      expect([2, 3, 4, 25].map((highWatermark) => log.lastStableOffset(highWatermark))).toEqual([0, 1, 4, 4]);
    },
  );

  it("survives a clean stop without reading a segment, with coordinator epochs and fences", async () => {
    const { open } = fixture();
    const first = await open();
    first.write(7);
    first.end(7, true, { epoch: 1, coordinatorEpoch: 5 });
    first.write(8);
    await first.commit();
    await first.stop();
    const { log, disk, make } = await open();
    expect([...disk.bytesRead.keys()].filter((one) => one.endsWith(".log"))).toEqual([]);
    expect([log.lastStableOffset(3), log.hasOpenTransaction(8, 0)]).toEqual([2, true]);
    const end = { producerId: 7, producerEpoch: 2, isCommit: true, raisesEpoch: true, endNumber: 0 };
    expect(log.checkMarker({ ...end, coordinatorEpoch: 4 })).toMatchObject({
      errorCode: ErrorCode.TRANSACTION_COORDINATOR_FENCED,
    });
    expect(log.checkMarker({ ...end, coordinatorEpoch: 5 }).kind).toBe("append");
    // The marker has raised the epoch, so the producer must begin again.
    const refusal = { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER };
    expect(log.checkSequence(make(7, { epoch: 1, sequence: 3 }), 0)).toMatchObject(refusal);
    expect(log.checkSequence(make(7, { epoch: 1, sequence: 0 }), 0).kind).toBe("append");
  });
});

describe("a producer with an open transaction", () => {
  it("is remembered however long it writes nothing, and others are not", async () => {
    const { world, open } = fixture();
    const { log, write, make } = await open();
    write(7);
    write(8, { isTransactional: false });
    await world.runFor(1_000);
    log.producerExpiry.expireIdle(log.folder.env.clock.wallMs() - 500, log.end);
    expect(log.producers().map(({ producerId }) => producerId)).toEqual([7]);
    expect(log.checkSequence(make(7, { sequence: 5 }), 0).kind).toBe("refuse");
  });
});

describe("the batches of a producer with an open transaction", () => {
  it("must belong to it, except for one that was written before", async () => {
    const { log, make, write } = await fixture().open();
    const before = make(7, { isTransactional: false });
    log.appendAsLeader(before, { leaderEpoch: 1 });
    write(7);
    expect(log.checkSequence(before, 0)).toMatchObject({ kind: "duplicate", baseOffset: 0 });
    for (const epoch of [0, 1])
      expect(log.checkSequence(make(7, { epoch, isTransactional: false }), 0)).toMatchObject({
        errorCode: ErrorCode.INVALID_TXN_STATE,
      });
    expect(log.checkSequence(make(7, { sequence: 2 }), 0).kind).toBe("append");
  });

  it("must have its epoch: a later one belongs to the next transaction", async () => {
    const { log, make, write } = await fixture().open();
    write(7);
    expect([0, 1].map((epoch) => log.hasOpenTransaction(7, epoch))).toEqual([true, false]);
    expect(log.checkSequence(make(7, { epoch: 1 }), 0)).toMatchObject({
      errorCode: ErrorCode.INVALID_TXN_STATE,
    });
  });
});

describe("aborted transactions", () => {
  /** Producer 7 aborts over three segments, 8 commits, and 9 aborts within one. */
  async function written() {
    const all = fixture();
    const first = await all.open();
    first.fill(5);
    first.write(7);
    first.write(8);
    first.fill(20);
    first.write(9);
    first.end(9, false);
    first.fill(10);
    first.end(7, false);
    first.end(8, true);
    first.fill(20);
    await first.commit();
    return { ...all, first };
  }
  const all = [
    { producerId: 7, firstOffset: 5, lastOffset: 39 },
    { producerId: 9, firstOffset: 27, lastOffset: 28 },
  ];
  const sorted = (found: readonly { readonly firstOffset: number }[]) =>
    [...found].sort((one, other) => one.firstOffset - other.firstOffset);

  it("are found from every segment that they reach into", async () => {
    const { first, node } = await written();
    const { log } = first;
    expect(bases(node).length).toBeGreaterThan(3);
    for (let from = 0; from < log.end; from++)
      for (let upTo = from + 1; upTo <= log.end; upTo++)
        expect(sorted(log.abortedTransactions({ from, upTo }))).toEqual(
          all.filter(({ firstOffset, lastOffset }) => firstOffset < upTo && lastOffset >= from),
        );
  });

  it.each(["clean stop", "power cut"])("are found again after a %s", async (how) => {
    const { first, open, power, node } = await written();
    if (how === "clean stop") await first.stop();
    else power();
    const { log, disk } = await open();
    expect(sorted(log.abortedTransactions({ from: 0, upTo: log.end }))).toEqual(all);
    // Only the last segment, if any.
    const read = [...disk.bytesRead.keys()].filter((one) => one.endsWith(".log"));
    expect(read).toEqual(how === "clean stop" ? [] : [path(bases(node).at(-1)!, "log")]);
  });

  it("have no index file in a segment that they do not touch", async () => {
    const { node } = await written();
    const [zero, one, two, three] = bases(node) as [number, number, number, number];
    expect(names(node, ".txnindex")).toEqual([zero, one, two].map((base) => path(base, "txnindex")));
    const version = (base: number): number => {
      const { bytes } = node.disk.files().find((file) => file.path === path(base, "index"))!;
      return readInt16(bytes, bytes.length - footerBytes + 4);
    };
    // An earlier release makes indexes of version 2 again.
    expect([zero, one, two, three].map(version)).toEqual([2, 2, 2, 1]);
  });

  it.each(["rotten entry", "rotten footer", "missing", "left by an earlier release", "all rotten"])(
    "are found again when an index file is %s",
    async (trouble) => {
      const { first, open, node } = await written();
      await first.stop();
      const [zero, one, two, three] = bases(node) as [number, number, number, number];
      const file = path(two, "txnindex");
      const { length } = node.disk.files().find((found) => found.path === file)!.bytes;
      if (trouble === "rotten entry") node.disk.rot(file, 12);
      if (trouble === "all rotten")
        for (const base of [zero, one, two]) node.disk.rot(path(base, "txnindex"), 12);
      if (trouble === "rotten footer") node.disk.rot(file, length - 20);
      const { disk } = node.start();
      if (trouble === "missing") disk.remove(file);
      if (trouble === "left by an earlier release") {
        const left = disk.open(path(three, "txnindex"), { create: true });
        left.writeAt([new Uint8Array(94)], 0);
        left.close();
      }
      node.crash({ kind: "process" });
      const again = await open();
      expect(sorted(again.log.abortedTransactions({ from: 0, upTo: again.log.end }))).toEqual(all);
      await again.stop();
      expect(names(node, ".txnindex")).toHaveLength(3);
      const last = await open();
      expect(sorted(last.log.abortedTransactions({ from: 0, upTo: last.log.end }))).toEqual(all);
    },
  );

  it("are open again after a truncation into the segments before their marker", async () => {
    const { first, open, power } = await written();
    const { log } = first;
    log.truncateTo(30);
    expect(sorted(log.abortedTransactions({ from: 0, upTo: 30 }))).toEqual([all[1]]);
    expect(log.lastStableOffset(30)).toBe(5);
    expect(first.end(7, true)).toBe(30);
    expect(first.end(8, false)).toBe(31);
    await first.commit();
    power();
    const again = await open();
    const aborted = [{ producerId: 8, firstOffset: 6, lastOffset: 31 }, all[1]];
    expect(sorted(again.log.abortedTransactions({ from: 0, upTo: 32 }))).toEqual(aborted);
  });

  it("are known to a follower", async () => {
    const { first } = await written();
    const follower = await fixture().open();
    for (let from = 0; from < first.log.end; from = follower.log.end)
      follower.log.appendAsFollower(
        first.log.read({ from, upTo: first.log.end, maxBytes: 1_000, minOneBatch: true }),
      );
    expect(sorted(follower.log.abortedTransactions({ from: 0, upTo: 100 }))).toEqual(all);
    expect(follower.log.lastStableOffset(100)).toBe(first.log.lastStableOffset(100));
  });
});

describe("producer snapshots", () => {
  const versionOf = (node: VirtualNode, name: string): number =>
    readInt16(node.disk.files().find((one) => one.path === name)!.bytes, 0);

  it("have the version of earlier releases as long as there are no transactions", async () => {
    const { open, node } = fixture();
    const first = await open();
    first.write(7, { isTransactional: false });
    first.fill(20);
    const [plain] = names(node, ".snapshot");
    expect(versionOf(node, plain!)).toBe(2);
    first.write(7);
    first.fill(20);
    expect(versionOf(node, names(node, ".snapshot").at(-1)!)).toBe(3);
  });

  it("spare a truncation most of the segment", async () => {
    const { world, open, node } = fixture();
    const { log, make, write, disk } = await open();
    log.setConfig({ ...logConfig, segmentBytes: 64 * 1024 * 1024 });
    const bytes = make(-1);
    const many = Buffer.concat(Array.from({ length: 4_000 }, () => bytes));
    write(7);
    for (let left = 25; left > 0; left--) log.appendAsLeader(many, { leaderEpoch: 1 });
    expect(log.sizeBytes).toBeGreaterThan(24_000_000);
    await world.runFor(1_000);
    expect(names(node, ".snapshot").length).toBeLessThan(5);
    disk.forget();
    log.truncateTo(log.end - 1);
    expect(disk.bytesRead.get(path(0, "log"))).toBeLessThan(9_000_000);
    expect(log.lastStableOffset(log.end)).toBe(0);
  });

  it("spare a start the segments below the recovery point, however many are above", async () => {
    const { world, open, node, power } = fixture();
    const first = await open();
    first.fill(60);
    await first.commit();
    // Followers are away, so nothing more is committed.
    first.fill(100);
    first.log.requestSync();
    await world.runFor(500);
    power();
    const { disk, log } = await open();
    expect(log.end).toBe(160);
    const below = bases(node).filter((_, at, all) => (all[at + 1] ?? 160) <= 45);
    expect(below.length).toBeGreaterThan(1);
    for (const base of below) expect(disk.bytesRead.has(path(base, "log"))).toBe(false);
  });
});
