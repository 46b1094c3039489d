// test: what counts as cached, and how other parts are loaded: once for all readers, a few at a time.
import { describe, expect, it } from "vitest";
import type { DiskFile } from "../../../base/ports/disk.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { key, logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";
import { CachedRanges, PageCache, RecentRanges } from "./page-cache.ts";

const MiB = 1024 * 1024;
const size = 100 * MiB;

/** Its reads end when the test says so. */
class SlowFile {
  readonly reads: { from: number; length: number; end: () => void; fail: () => void }[] = [];

  prefetch(from: number, length: number): Promise<void> {
    return new Promise((end, fail) => void this.reads.push({ from, length, end, fail }));
  }

  get file(): DiskFile {
    return this as unknown as DiskFile;
  }
}

describe("the page cache", () => {
  it("is taken to hold what was written or read lately, and nothing else", async () => {
    const parts = new CachedRanges(new PageCache());
    const slow = new SlowFile();
    parts.add(10 * MiB, 12 * MiB);
    expect(parts.load(slow.file, { from: 10 * MiB, to: 11 * MiB, size })).toBeNull();
    const coming = parts.load(slow.file, { from: 0, to: 1, size });
    slow.reads[0]!.end();
    await coming;
    expect(parts.load(slow.file, { from: 0, to: 2 * MiB, size })).toBeNull();
    expect(slow.reads.map(({ from, length }) => [from, length])).toEqual([[0, 2 * MiB]]);
  });

  it("gets what several readers want with one read", async () => {
    const parts = new CachedRanges(new PageCache());
    const slow = new SlowFile();
    const [one, other] = [0, 1].map((from) => parts.load(slow.file, { from, to: MiB, size }));
    expect(slow.reads).toHaveLength(1);
    slow.reads[0]!.end();
    await Promise.all([one, other]);
  });

  it("does not take for cached what could not be read", async () => {
    const parts = new CachedRanges(new PageCache());
    const slow = new SlowFile();
    const coming = parts.load(slow.file, { from: 0, to: MiB, size });
    slow.reads[0]!.fail();
    await coming;
    expect(parts.load(slow.file, { from: 0, to: MiB, size })).not.toBeNull();
  });

  it("takes no more than four reads at once, and a failed one for done", async () => {
    const cache = new PageCache();
    const slow = new SlowFile();
    const all = Array.from({ length: 10 }, () =>
      new CachedRanges(cache).load(slow.file, { from: 0, to: 1, size }),
    );
    for (let done = 0; done < 10; done++) {
      expect(slow.reads.length).toBe(Math.min(10, done + 4));
      const { end, fail } = slow.reads[done]!;
      if (done % 2 === 0) end();
      else fail();
      await all[done];
      await Promise.resolve();
    }
  });
});

it("a log that was opened again is cold until it is read", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const { directory, codecs } = await openDirectory(world, node).then(({ directory: opened }) => ({
    directory: opened,
    codecs: opened.env.codecs,
  }));
  const log = directory.openLog(key, topicId, logConfig);
  const record = { key: null, value: Buffer.alloc(100), timestamp: 1_000, headers: [] };
  const range = { from: 0, maxBytes: MiB };
  log.appendAsLeader(buildBatch({ codecs, compression: "none", records: [record] }), { leaderEpoch: 1 });
  expect(log.preload(range)).toBeNull();
  await world.run(directory.close(), { withinMs: 5_000 });
  node.crash({ kind: "process" });
  const again = (await openDirectory(world, node)).directory.openLog(key, topicId, logConfig);
  const coming = again.preload(range);
  expect(coming).not.toBeNull();
  await world.run(coming!);
  expect(again.preload(range)).toBeNull();
  expect(again.read({ ...range, upTo: 1, minOneBatch: true }).length).toBeGreaterThan(100);
});

describe("recent ranges", () => {
  it("cover what one reader read piece by piece", () => {
    const ranges = new RecentRanges({ bytes: 0 });
    for (const at of [10, 20, 30]) ranges.add(at, at + 10);
    expect(ranges.has(15, 40)).toBe(true);
    expect(ranges.has(9, 20)).toBe(false);
    expect(ranges.has(15, 41)).toBe(false);
  });

  it("are forgotten once a GiB went through the cache, and known after a new check", () => {
    const traffic = { bytes: 0 };
    const ranges = new RecentRanges(traffic);
    ranges.add(0, 100);
    traffic.bytes += 1024 * MiB;
    expect(ranges.has(0, 100)).toBe(true);
    traffic.bytes += 1;
    expect(ranges.has(0, 100)).toBe(false);
    ranges.add(0, 100);
    expect(ranges.has(0, 100)).toBe(true);
  });

  it("are bounded: the oldest goes first", () => {
    const ranges = new RecentRanges({ bytes: 0 });
    for (let at = 0; at < 40; at++) ranges.add(at * 10, at * 10 + 5);
    expect(ranges.has(0, 5)).toBe(false);
    expect(ranges.has(390, 395)).toBe(true);
  });
});

it("a log checks records at every read from its file", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const real = node.start();
  let checks = 0;
  const crc32c = (bytes: Uint8Array): number => {
    checks += 1;
    return real.codecs.crc32c(bytes);
  };
  const env = { ...real, codecs: { ...real.codecs, crc32c } };
  const { directory } = await openDirectory(world, node, () => {}, { env });
  const log = directory.openLog(key, topicId, logConfig);
  const append = (bytes: number): void => {
    const record = { key: null, value: Buffer.alloc(bytes), timestamp: 1_000, headers: [] };
    const batch = buildBatch({ codecs: real.codecs, compression: "none", records: [record] });
    log.appendAsFollower(batch);
  };
  const checksOfRead = (): number => {
    const before = checks;
    log.read({ from: 0, upTo: log.end, maxBytes: MiB, minOneBatch: true });
    return checks - before;
  };
  // A follower keeps only small appends in memory.
  append(200_000);
  expect([checksOfRead(), checksOfRead()]).toEqual([1, 1]);
});
