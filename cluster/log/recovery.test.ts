// test: what is read when a log is opened, what counts as a torn tail, and what as damage.
import { describe, expect, it } from "vitest";
import { DiskError } from "../../base/disk-error.ts";
import { limits } from "../../base/limits.ts";
import type { Disk, DiskFile } from "../../base/ports/disk.ts";
import type { CutMode } from "../../base/virtual/file-content.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { watchDisk } from "../../test/support/log/disks.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import { paddedOffset } from "./file-names.ts";
import { LogDamagedError } from "./recovery.ts";

const folder = "/data/flights-0";
/** Each batch has one record, and all have this size. */
const batchBytes = 300;

async function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const open = async (more: { segmentFilesOpenMax?: number } = {}) => {
    const real = node.start();
    const disk = watchDisk(real.disk);
    const env = { ...real, disk };
    const { directory } = await openDirectory(world, node, () => {}, { ...more, env });
    disk.forget();
    return { directory, disk, log: directory.openLog(key, topicId, logConfig) };
  };
  const first = await open();
  const { log } = first;
  /** 13 records in each segment. */
  const fill = async (count = 100) => {
    for (let n = 0; n < count; n++) log.appendAsLeader(batchOf(log.end), { leaderEpoch: 1 });
    log.requestSync();
    await world.runFor(500);
  };
  const batchOf = (n: number, bytes = 230) =>
    buildBatch({
      codecs,
      compression: "none",
      records: [
        { key: null, value: Buffer.alloc(bytes, n), timestamp: 1_000 + ((n * 37) % 100), headers: [] },
      ],
    });
  /** Overwrites the append cache. */
  const flood = () => {
    const bytes = limits.hotBytesPerDirectory / 4;
    for (let n = 0; n < 5; n++) log.appendAsLeader(batchOf(log.end, bytes), { leaderEpoch: 1 });
  };
  const codecs = first.directory.env.codecs;
  const stop = async (directory: typeof first.directory) => {
    await world.run(directory.close(), { withinMs: 5_000 });
    node.crash({ kind: "power", cutMode: "lost" });
  };
  const bases = () =>
    node.disk
      .files()
      .filter(({ path }) => path.startsWith(folder) && path.endsWith(".log"))
      .map(({ path }) => Number(path.slice(-24, -4)));
  const power = (cutMode: CutMode = "lost") => node.crash({ kind: "power", cutMode });
  return {
    world,
    node,
    fill,
    flood,
    open,
    stop,
    bases,
    power,
    codecs,
    first,
    /** Commits all records, and writes the recovery point. */
    commit: async () => {
      log.noteCommitted(log.durableEnd);
      await world.runFor(1_500);
    },
  };
}

const logPath = (base: number, ending = "log") => `${folder}/${paddedOffset(base)}.${ending}`;
const logsRead = (disk: { bytesRead: Map<string, number> }) =>
  [...disk.bytesRead.keys()].filter((path) => path.endsWith(".log"));

describe("what a start reads", () => {
  it("reads no segment after a clean stop, and only footers of indexes before the first search", async () => {
    const { first, fill, stop, open, bases } = await fixture();
    await fill();
    await stop(first.directory);
    const { disk, log } = await open();
    expect(bases().length).toBeGreaterThan(5);
    expect([log.startOffset, log.end, log.durableEnd, log.lastEpoch]).toEqual([0, 100, 100, 1]);
    expect(logsRead(disk)).toEqual([]);
    expect(disk.bytesRead.get(logPath(bases()[2]!, "index"))).toBe(60);
    disk.forget();
    expect(log.read({ from: 50, upTo: 51, maxBytes: 1, minOneBatch: true }).length).toBeGreaterThan(200);
    expect(logsRead(disk)).toHaveLength(1);
    expect(
      log.appendAsLeader(log.read({ from: 50, upTo: 51, maxBytes: 1, minOneBatch: true }), {
        leaderEpoch: 2,
      }),
    ).toEqual({ baseOffset: 100, end: 101 });
  });

  it("reads after a crash what is not below the recovery point, and the last segment", async () => {
    const { fill, commit, power, open, bases } = await fixture();
    await fill();
    await commit();
    await fill(30);
    power();
    const { disk, log } = await open();
    const read = bases().filter((base) => disk.bytesRead.has(logPath(base)));
    const segmentOf99 = bases().findLast((base) => base < 100)!;
    expect(read).toEqual(bases().filter((base) => base >= segmentOf99));
    expect([log.end, log.durableEnd]).toEqual([130, 100]);
  });

  it.each(["rotten entry", "rotten footer", "missing", "of another segment"])(
    "makes an index again that is %s",
    async (trouble) => {
      const { first, fill, stop, open, bases, node } = await fixture();
      await fill();
      const disk = first.disk;
      await stop(first.directory);
      const [, second, third] = bases();
      const index = logPath(second!, "index");
      if (trouble === "rotten entry") node.disk.rot(index, 9);
      if (trouble === "rotten footer") node.disk.rot(index, sizeOf(node, index) - 20);
      if (trouble === "missing" || trouble === "of another segment") {
        const { disk: bare } = node.start();
        if (trouble === "missing") bare.remove(index);
        else bare.rename(logPath(third!, "index"), index);
        node.crash({ kind: "process" });
      }
      expect(disk.openFiles.size).toBe(0);
      const again = await open();
      for (let from = 0; from < 100; from++) {
        const bytes = again.log.read({ from, upTo: from + 1, maxBytes: 1, minOneBatch: true });
        expect(bytes.at(-2)).toBe(from);
      }
    },
  );

  it("remembers five batches of a producer across a clean stop", async () => {
    const { first, fill, stop, open, codecs } = await fixture();
    const make = (baseSequence: number) =>
      buildBatch({
        codecs,
        compression: "none",
        producerId: 7,
        producerEpoch: 0,
        baseSequence,
        records: [{ key: null, value: Buffer.from("x"), timestamp: 1, headers: [] }],
      });
    await fill(5);
    for (let n = 0; n < 6; n++) first.log.appendAsLeader(make(n), { leaderEpoch: 1 });
    await stop(first.directory);
    const { log, disk } = await open();
    expect(logsRead(disk)).toEqual([]);
    for (let n = 1; n < 6; n++)
      expect(log.checkSequence(make(n), 0)).toMatchObject({ kind: "duplicate", baseOffset: 5 + n });
    expect(log.checkSequence(make(0), 0)).toMatchObject({ kind: "refuse" });
    expect(log.checkSequence(make(6), 0)).toEqual({ kind: "append" });
  });
});

describe("torn or damaged", () => {
  it("truncates at a hole above the recovery point, though valid batches follow", async () => {
    const { node, fill, commit, open, power, bases, world } = await fixture();
    await fill(20);
    await commit();
    await fill(6);
    power();
    const broken = bases().findLast((base) => base <= 22)!;
    node.disk.rot(logPath(broken), batchBytes * (22 - broken) + 100);
    const { log } = await open();
    expect([log.end, log.durableEnd]).toEqual([22, 20]);
    expect(node.metrics.value("ottla_log_torn_tails_total")).toBe(1);
    expect(node.metrics.value("ottla_log_torn_batches_total")).toBe(4);
    log.requestSync();
    await world.runFor(100);
    expect(log.durableEnd).toBe(22);
  });

  it("keeps and does not serve a log that is damaged below its recovery point", async () => {
    const { node, fill, commit, open, power, bases } = await fixture();
    await fill(20);
    await commit();
    power();
    const last = bases().at(-1)!;
    const position = batchBytes * (19 - last);
    node.disk.rot(logPath(last), position + 100);
    const before = node.disk.files().filter(({ path }) => path.endsWith(".log"));
    const caught = await open().catch((error: unknown) => error);
    expect(caught).toBeInstanceOf(LogDamagedError);
    expect(caught).toMatchObject({ offset: 19, file: logPath(last), position, what: "its CRC is wrong" });
    expect(node.disk.files().filter(({ path }) => path.endsWith(".log"))).toEqual(before);
    expect(node.metrics.value("ottla_log_damaged_total")).toBe(1);
  });

  it("does not start a log at a later segment when the first one has lost its name", async () => {
    const { node, first, fill, open, power, bases } = await fixture();
    await fill();
    power("kept");
    const { disk } = node.start();
    disk.remove(logPath(0));
    node.crash({ kind: "process" });
    const { log } = await open();
    expect([log.startOffset, log.end, bases()]).toEqual([0, 0, [0]]);
    expect(first.log.end).toBe(100);
  });

  it("takes the log start from the first segment if the checkpoint is missing", async () => {
    const { node, first, fill, commit, world, open, power, bases } = await fixture();
    await fill();
    await commit();
    first.log.raiseStart(40);
    await world.runFor(1_500);
    const [base] = bases();
    power();
    const { disk } = node.start();
    disk.remove("/data/log-start-offset-checkpoint");
    node.crash({ kind: "process" });
    const { log } = await open();
    expect(base).toBeGreaterThan(0);
    expect([log.startOffset, log.end]).toEqual([base, 100]);
  });

  it.each(["the first segment", "the last segment", "a segment in between"])(
    "treats it as damage that %s is missing",
    async (which) => {
      const { node, fill, commit, open, power, bases } = await fixture();
      await fill();
      await commit();
      power();
      const { disk } = node.start();
      const at = { "the first segment": 0, "the last segment": -1 }[which] ?? 3;
      disk.remove(logPath(bases().at(at)!));
      node.crash({ kind: "process" });
      await expect(open()).rejects.toThrow(LogDamagedError);
    },
  );

  it("removes no valid segment because of a damaged offset before it", async () => {
    const { node, fill, commit, open, power, bases } = await fixture();
    await fill();
    await commit();
    power();
    const [, second, third] = bases();
    const { disk } = node.start();
    // The CRC does not cover the offset of a batch, so only a read of the segment shows the damage.
    disk.remove(logPath(second!, "index"));
    node.crash({ kind: "process" });
    node.disk.rot(logPath(second!), batchBytes * (third! - second! - 1) + 2);
    const logs = () => node.disk.files().filter(({ path }) => path.endsWith(".log"));
    const before = logs();
    await expect(open()).rejects.toThrow(LogDamagedError);
    expect(logs()).toEqual(before);
  });

  it.each([1, 100])(
    "treats it as damage that the last %i segments are missing after a clean stop",
    async (count) => {
      const { node, first, fill, commit, stop, open, bases } = await fixture();
      await fill();
      await commit();
      await stop(first.directory);
      const { disk } = node.start();
      for (const base of bases().slice(-count)) disk.remove(logPath(base));
      node.crash({ kind: "process" });
      await expect(open()).rejects.toBeInstanceOf(LogDamagedError);
    },
  );

  it("finds no torn tail after a clean stop", async () => {
    const { node, first, fill, stop, open, bases } = await fixture();
    await fill();
    await stop(first.directory);
    const { disk } = node.start();
    const last = disk.open(logPath(bases().at(-1)!), { create: false });
    last.truncate(last.size() - 1);
    node.crash({ kind: "process" });
    await expect(open()).rejects.toThrow(/the segment ends within a batch/);
  });

  it("returns no batch with a damaged header", async () => {
    const { node, first, fill, bases } = await fixture();
    await fill();
    const second = bases()[1]!;
    node.disk.rot(logPath(second), 16);
    const read = () => first.log.read({ from: second, upTo: 100, maxBytes: 1e6, minOneBatch: true });
    expect(read).toThrow(expect.objectContaining({ code: ErrorCode.CORRUPT_MESSAGE }));
    expect(node.metrics.value("ottla_log_broken_reads_total")).toBe(1);
    expect(first.directory.failure).toContain(logPath(second));
  });

  it("returns no batch with damaged records, and marks the log", async () => {
    const { node, first, fill, flood, bases } = await fixture();
    await fill();
    flood();
    const second = bases()[1]!;
    node.disk.rot(logPath(second), batchBytes - 1);
    const read = () => first.log.read({ from: second, upTo: 100, maxBytes: 1e6, minOneBatch: true });
    expect(read).toThrow(expect.objectContaining({ code: ErrorCode.CORRUPT_MESSAGE }));
    expect(first.disk.exists(`/data/${key.topicName}-${key.partition}/damaged`)).toBe(true);
    expect(first.directory.failure).toContain("ottla log check /data");
  });

  it.each([
    ["records", batchBytes - 1],
    ["base offset", 4],
  ])("notices damage to the %s of a batch that was read before", async (_, position) => {
    const { node, first, fill, flood, bases } = await fixture();
    await fill();
    flood();
    const second = bases()[1]!;
    const read = (from: number) => first.log.read({ from, upTo: 100, maxBytes: 1e6, minOneBatch: true });
    read(second);
    node.disk.rot(logPath(second), position);
    expect(() => read(second)).toThrow(expect.objectContaining({ code: ErrorCode.CORRUPT_MESSAGE }));
  });

  it("does not use the checkpoints of a deleted topic for a later one of the same name", async () => {
    const { node, first, fill, commit, world } = await fixture();
    await fill();
    await commit();
    first.log.raiseStart(40);
    await world.runFor(1_500);
    const checkpoints = node.disk.files().filter(({ path }) => path.endsWith("offset-checkpoint"));
    first.directory.deleteLog(key);
    first.directory.openLog(key, "BBBBBBBBBBBBBBBBBBBBBQ", logConfig);
    node.crash({ kind: "process" });
    for (const { path, bytes } of checkpoints)
      expect(node.disk.files().find((one) => one.path === path)?.bytes).toEqual(bytes);
    const { directory } = await openDirectory(world, node);
    const log = directory.openLog(key, "BBBBBBBBBBBBBBBBBBBBBQ", logConfig);
    expect([log.startOffset, log.end]).toEqual([0, 0]);
  });
});

describe("open files", () => {
  it("are bounded, however many segments are read", async () => {
    const { first, fill, stop, open, bases } = await fixture();
    await fill();
    await stop(first.directory);
    const { disk, log } = await open({ segmentFilesOpenMax: 3 });
    for (let round = 0; round < 2; round++)
      for (let from = 0; from < 100; from += 3)
        expect(log.read({ from, upTo: 100, maxBytes: 1, minOneBatch: true }).length).toBeGreaterThan(200);
    const open_ = [...disk.openFiles].filter(({ path }) => path.endsWith(".log")).map(({ path }) => path);
    expect(bases().length).toBeGreaterThan(5);
    // Three idle files, and the active segment.
    expect(open_).toHaveLength(4);
    expect(open_).toContain(logPath(bases().at(-1)!));
  });
});

describe("lookups by time", () => {
  it("read one segment, however many there are", async () => {
    const { first, fill, stop, open } = await fixture();
    await fill();
    await stop(first.directory);
    const { disk, log } = await open();
    const latest = log.findMaxTimestamp({ upTo: 100 });
    expect(latest).toEqual({ offset: 27, timestamp: 1_099, leaderEpoch: 1 });
    expect(logsRead(disk)).toHaveLength(1);
    disk.forget();
    expect(log.findTimestamp(1_099, { upTo: 100 })).toEqual(latest);
    expect(logsRead(disk)).toHaveLength(1);
    expect(log.findTimestamp(1_100, { upTo: 100 })).toBe(null);
  });
});

function sizeOf(node: { disk: { files(): { path: string; bytes: Uint8Array }[] } }, path: string): number {
  return node.disk.files().find((one) => one.path === path)!.bytes.length;
}

/** Fails the read with this number (from 0) of a log or index file, and counts the reads. */
function failingReads(disk: Disk, failing: number): Disk & { reads: number } {
  const watched = Object.assign(Object.create(disk) as Disk, { reads: 0 });
  watched.open = (path, options) => {
    const file = disk.open(path, options);
    if (!/\/flights-0\//.test(path)) return file;
    const layer: DiskFile = Object.create(file);
    for (const name of ["size", "writeAt", "truncate", "sync", "close"] as const)
      Object.assign(layer, { [name]: (file[name] as () => unknown).bind(file) });
    layer.readAt = (into, position) => {
      watched.reads += 1;
      if (watched.reads - 1 === failing) throw new DiskError({ code: "EIO", path, doing: "read" });
      return file.readAt(into, position);
    };
    return layer;
  };
  return watched;
}

it("a start with any failing read truncates nothing", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const start = async (failing: number) => {
    const real = node.start();
    const disk = failingReads(real.disk, failing);
    try {
      const { directory } = await openDirectory(world, node, () => {}, { env: { ...real, disk } });
      return { disk, codecs: real.codecs, log: directory.openLog(key, topicId, logConfig), error: null };
    } catch (error) {
      return { disk, codecs: real.codecs, log: null, error };
    }
  };
  const first = await start(-1);
  const log = first.log!;
  for (let n = 0; n < 40; n++) {
    const record = { key: null, value: Buffer.alloc(230, n), timestamp: 1_000 + n, headers: [] };
    const batch = buildBatch({ codecs: first.codecs, compression: "none", records: [record] });
    log.appendAsLeader(batch, { leaderEpoch: 1 });
  }
  log.requestSync();
  await world.runFor(500);
  let failures = 0;
  for (let failing = 0; ; failing++) {
    node.crash({ kind: "power", cutMode: "lost" });
    const { disk, error } = await start(failing);
    const wasHit = disk.reads > failing;
    expect(error !== null, `read ${failing} of ${disk.reads}: ${error}`).toBe(wasHit);
    failures += wasHit ? 1 : 0;
    node.crash({ kind: "power", cutMode: "lost" });
    const again = (await start(-1)).log!;
    again.requestSync();
    await world.runFor(500);
    expect([again.startOffset, again.end, again.durableEnd]).toEqual([0, 40, 40]);
    if (!wasHit) break;
  }
  expect(failures).toBeGreaterThan(40);
});
