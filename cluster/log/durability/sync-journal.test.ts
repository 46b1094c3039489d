// test: the sync journal: which syncs it saves, when it stays out of the way, and what a replay restores or
// leaves alone.
import { describe, expect, it } from "vitest";
import { DiskError } from "../../../base/disk-error.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { countingDisk } from "../../../test/support/log/disks.ts";
import { runJournalModel } from "../../../test/support/log/journal-model.ts";
import { logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";
import { LogDirectory } from "../directories/log-directory.ts";
import type { PartitionLog } from "../partition-log.ts";
import { LogDamagedError } from "../recovery.ts";
import type { LogConfig } from "../replica-log.ts";
import { readWholeFile } from "./atomic-file.ts";
import { readJournal } from "./journal-replay.ts";

const segment = "/data/flights-0/00000000000000000000.log";
const journal = "/data/sync-journal.0";

/** Two logs that each have the record "a": in their own files, unless they are created lazily. */
async function fixture(config: Partial<LogConfig> = {}) {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const syncs: string[] = [];
  const failures: string[] = [];
  const open = async () => {
    const real = node.start();
    const disk = countingDisk(real.disk, (what) => {
      if (/^sync .*(\.log|journal\.\d)$/.test(what)) syncs.push(what.slice("sync ".length));
    });
    const env = { ...real, disk };
    const { directory } = await openDirectory(world, node, (reason) => failures.push(reason), { env });
    const settings = { ...logConfig, segmentBytes: 1e6, usesJournal: true, ...config };
    const log = (partition: number) =>
      directory.openLog({ topicName: "flights", partition }, topicId, settings);
    const valuesOf = (one: PartitionLog, from = 0): string[] => {
      const bytes = one.read({ from, upTo: one.end, maxBytes: 1e9, minOneBatch: true });
      const records = [...readBatches(bytes, env.codecs)].flatMap((batch) => [...batch.records]);
      const values = records.map(({ value }) => Buffer.from(value!).toString());
      return values.length === 0 ? [] : [...values, ...valuesOf(one, from + values.length)];
    };
    return { env, directory, log, values: (partition = 0) => valuesOf(log(partition)).join("") };
  };
  const { env, directory, log } = await open();
  const logs = [log(0), log(1)] as const;
  const append = (one: PartitionLog, value: string, leaderEpoch = 1): void => {
    const record = { key: null, value: Buffer.from(value), timestamp: 1, headers: [] };
    one.appendAsLeader(buildBatch({ records: [record], compression: "none", codecs: env.codecs }), {
      leaderEpoch,
    });
    one.requestSync();
  };
  const write = async (...values: string[]): Promise<void> => {
    for (const value of values) {
      for (const one of logs) append(one, value);
      await world.runFor(50);
    }
  };
  await write("a");
  const firstSyncs = syncs.splice(0);
  const cutPower = (): void => node.crash({ kind: "power", cutMode: "lost" });
  return { world, node, env, directory, logs, syncs, firstSyncs, failures, append, write, open, cutPower };
}

/** Truncates the first log, as if its own files were synced and the journal had yet to cancel its entries. */
async function truncateUncancelled({ env, world, logs }: Awaited<ReturnType<typeof fixture>>, end: number) {
  const file = env.disk.open(journal, { create: false });
  const size = file.size();
  logs[0].truncateTo(end);
  await world.runFor(50);
  file.truncate(size);
}

describe("the sync journal", () => {
  it("makes the appends of several logs durable with one sync", async () => {
    const { logs, syncs, write, open, cutPower, node } = await fixture();
    await write("b", "c");
    expect(syncs).toEqual([journal, journal]);
    expect(logs.map((log) => log.durableEnd)).toEqual([3, 3]);
    cutPower();
    const { values } = await open();
    expect([values(0), values(1)]).toEqual(["abc", "abc"]);
    expect(node.disk.lastingBytes(journal)).toBeNull();
  });

  it.each([
    ["takes frequent small appends", 1, 50, [segment, journal, journal]],
    ["leaves rare appends", 1, 300, [segment, segment, segment]],
    ["leaves larger appends", 16_000, 50, [segment, segment, segment]],
  ])("%s of a single log", async (_, bytes, gapMs, expected) => {
    const { logs, syncs, append, world, cutPower, open } = await fixture();
    const values = ["b", "c", "d"].map((letter) => letter.repeat(bytes));
    for (const value of values) {
      append(logs[0], value);
      await world.runFor(gapMs);
    }
    expect(syncs).toEqual(expected);
    cutPower();
    expect((await open()).values()).toBe(`a${values.join("")}`);
  });

  it("does not take a log's larger appends just because another log has begun it", async () => {
    const { logs, syncs, append, world } = await fixture();
    for (const value of ["b", "c", "d".repeat(16_000)]) {
      append(logs[value.length > 1 ? 0 : 1], value);
      await world.runFor(50);
    }
    expect(syncs.slice(1)).toEqual([journal, segment]);
  });

  it.each([1_000, 630_000])("erases old copies of records, with writes every %i ms", async (gapMs) => {
    const { env, write, world, cutPower, open } = await fixture();
    const hasCopy = (): boolean => Buffer.from(readWholeFile(env.disk, journal)!).includes("private");
    const first = "private".repeat(5_000);
    await write(first);
    expect(hasCopy()).toBe(true);
    const count = 630_000 / gapMs;
    for (let left = count; left > 0; left--) {
      await world.runFor(gapMs);
      await write("b");
    }
    expect(hasCopy()).toBe(false);
    cutPower();
    expect((await open()).values()).toBe(`a${first}${"b".repeat(count)}`);
  });

  it("does not erase a file that is in use", async () => {
    const { write, world, cutPower, open } = await fixture();
    await write("b");
    await world.runFor(605_000);
    await write("c");
    await world.runFor(8_000);
    await write("d");
    cutPower();
    expect((await open()).values()).toBe("abcd");
  });

  it.each<[string, Partial<LogConfig>, (staged: Awaited<ReturnType<typeof fixture>>) => Promise<void>]>([
    ["logs that may not use it", { usesJournal: false }, ({ write }) => write("b")],
    ["large appends", {}, ({ write }) => write("b".repeat(120_000))],
    ["the first append to a segment", { segmentBytes: 100 }, ({ write }) => write("b")],
    [
      "a slow disk",
      {},
      ({ write, directory }) => {
        directory.backlog.tookMs(100);
        return write("b");
      },
    ],
    [
      "a disk that is nearly full",
      {},
      async ({ write, node, world }) => {
        node.disk.faults.capacityBytes = 1e6;
        await world.runFor(200);
        await write("b");
      },
    ],
  ])("is not used for %s", async (_, config, act) => {
    const staged = await fixture(config);
    await act(staged);
    expect(staged.syncs).not.toContain(journal);
    expect(staged.logs.map((log) => log.durableEnd)).toEqual([2, 2]);
  });

  it("is not used on a nearly full disk even if its files need not grow", async () => {
    const { write, world, node, syncs, open, cutPower } = await fixture();
    for (const value of ["b", "c"]) {
      await write(value);
      await world.runFor(11_000);
    }
    node.disk.faults.capacityBytes = node.disk.usedBytes + 10_000;
    syncs.length = 0;
    await write("d");
    expect(syncs).not.toContain(journal);
    cutPower();
    node.disk.faults.capacityBytes = node.disk.usedBytes;
    expect((await open()).values()).toBe("abcd");
  });

  it("is retired after a quiet while, once the logs' own files have everything", async () => {
    const { write, world, node, open, cutPower } = await fixture();
    await write("b");
    await world.runFor(11_000);
    expect(node.disk.lastingBytes(journal)!.subarray(0, 21)).toEqual(new Uint8Array(21));
    cutPower();
    expect((await open()).values()).toBe("ab");
  });

  it("reports a failed read of a log as a read, and acknowledges nothing", async () => {
    const { write, logs, failures } = await fixture();
    const { tail } = logs[0];
    const entry = tail.entry.bind(tail);
    const read = (): never => {
      throw new DiskError({ code: "EIO", path: segment, doing: "read" });
    };
    tail.entry = () => ({ ...entry(), read });
    await write("b");
    expect(failures).toEqual([`read ${segment}: EIO`]);
    expect(logs.map((log) => log.durableEnd)).toEqual([1, 1]);
  });

  it("acknowledges nothing after a failed sync", async () => {
    const { write, node, logs, failures } = await fixture();
    node.disk.faults.syncErrorRate = 1;
    await write("b");
    expect(failures).toEqual([expect.stringMatching(/fsync failed: .*sync-journal/)]);
    expect(logs.map((log) => log.durableEnd)).toEqual([1, 1]);
  });
});

describe("a new log", () => {
  const lazily = { isCreatedLazily: true };
  const key = { topicName: "flights", partition: 0 };

  it("needs no sync of its own files, because a replay creates them", async () => {
    const { logs, firstSyncs, write, open, cutPower, node } = await fixture(lazily);
    await write("b");
    expect([firstSyncs, logs.map((log) => log.durableEnd)]).toEqual([[journal], [2, 2]]);
    cutPower();
    expect(node.disk.lastingBytes(segment) ?? []).toHaveLength(0);
    const { values, directory } = await open();
    expect(directory.found.map((log) => log.topicId)).toEqual([topicId, topicId]);
    expect([values(0), values(1)]).toEqual(["ab", "ab"]);
  });

  it("is reported as lost if the journal is damaged too", async () => {
    const { directory, world, node, open, cutPower } = await fixture(lazily);
    directory.setHighWatermark(key, 1);
    await world.runFor(1_500);
    cutPower();
    node.disk.rot(journal, 30);
    const { log } = await open();
    expect(() => log(0)).toThrow(LogDamagedError);
  });

  it("is not created again once its own files have more than the journal", async () => {
    const { logs, append, world, env, node, open } = await fixture(lazily);
    append(logs[0], "b".repeat(120_000));
    await world.runFor(50);
    expect(logs[0].durableEnd).toBe(2);
    env.disk.removeTree("/data/flights-0");
    node.crash({ kind: "process" });
    expect((await open()).directory.found.map(({ partition }) => partition)).toEqual([1]);
  });

  it("is noted in the checkpoints if its folder was moved, so that the broker adopts it", async () => {
    const { world, node, open, cutPower } = await fixture(lazily);
    node.crash({ kind: "process" });
    const env = node.start();
    env.disk.makeDirectory("/other");
    env.disk.rename("/data/flights-0", "/other/flights-0");
    const options = { env, path: "/data", clusterId: "cluster", nodeId: 1, onFailed: () => {} };
    await world.run(LogDirectory.open({ ...options, otherPaths: ["/other"] }), { withinMs: 1_000 });
    cutPower();
    expect([...(await open()).directory.offsets.withRecords()]).toContainEqual({ ...key, topicId });
  });

  it("keeps its records when it is set aside", async () => {
    const { directory, world, node, cutPower } = await fixture(lazily);
    directory.setAside(key, "a test");
    await world.runFor(200);
    cutPower();
    const kept = node.disk.files().filter(({ path }) => /-aside\/(0+\.log|partition)/.test(path));
    expect(kept.map(({ path }) => node.disk.lastingBytes(path)!.length > 0)).toEqual([true, true]);
  });

  it("is set aside if a power cut keeps its records but not its topic id", async () => {
    const { env, world, open, cutPower } = await fixture({ usesJournal: false });
    await world.runFor(200);
    env.disk.remove("/data/flights-0/partition.metadata");
    await world.run(env.disk.syncDirectory("/data/flights-0"), { withinMs: 1_000 });
    cutPower();
    const { directory } = await open();
    expect(directory.aside.list()).toMatchObject([{ reason: expect.stringContaining("not the id") }]);
    expect(directory.openLog(key, "BBBBBBBBBBBBBBBBBBBBBA", logConfig).end).toBe(0);
  });

  it("stays deleted", async () => {
    const { directory, world, open, cutPower } = await fixture(lazily);
    directory.deleteLog(key);
    await world.runFor(100);
    cutPower();
    expect((await open()).directory.found.map(({ partition }) => partition)).toEqual([1]);
  });

  it("keeps what the journal takes during the first sync of its own files", async () => {
    const { directory, logs, append, world, open, cutPower } = await fixture(lazily);
    // As if the disk were slow to sync the folder.
    const { promise, resolve } = Promise.withResolvers<void>();
    const { folder } = logs[0];
    const syncNames = folder.syncNames.bind(folder);
    folder.syncNames = () => promise.then(syncNames);
    directory.rounds.request(logs[0]);
    await world.runFor(50);
    append(logs[0], "b");
    await world.runFor(50);
    expect(logs[0].durableEnd).toBe(2);
    resolve();
    await world.runFor(100);
    cutPower();
    expect((await open()).values()).toBe("ab");
  });
});

it.each(["this process", "the last process"])(
  "a log begins no segment until a truncation by %s is synced",
  async (who) => {
    const { write, logs, append, world, node, open } = await fixture({
      segmentBytes: 220,
      usesJournal: false,
    });
    await write("b", "c");
    logs[0].truncateTo(2);
    if (who === "the last process") node.crash({ kind: "process" });
    const log = who === "this process" ? logs[0] : (await open()).log(0);
    // A power cut could keep a new segment with "Y" and lose the truncation, which would leave "abcY".
    for (const value of ["X", "Y"]) append(log, value, 2);
    expect(log.segments).toHaveLength(1);
    await world.runFor(50);
    append(log, "Z", 2);
    expect(log.segments).toHaveLength(2);
  },
);

describe("a replay of the sync journal", () => {
  it("does not bring back what a durable truncation removed", async () => {
    const { write, logs, world, open, cutPower } = await fixture();
    await write("b", "c");
    logs[0].truncateTo(2);
    await world.runFor(50);
    cutPower();
    const { values } = await open();
    expect([values(0), values(1)]).toEqual(["ab", "abc"]);
  });

  it("keeps what was appended after a truncation that the journal does not know about", async () => {
    const { write, logs, append, node, open } = await fixture();
    await write("b", "c", "d");
    logs[0].truncateTo(2);
    append(logs[0], "X", 2);
    node.crash({ kind: "process" });
    expect((await open()).values()).toBe("abX");
  });

  it("does not join its records to a segment from after a truncation", async () => {
    const staged = await fixture({ segmentBytes: 220 });
    const { write, logs, append, node, open } = staged;
    await write("b", "c");
    await truncateUncancelled(staged, 2);
    for (const value of ["X", "Y"]) append(logs[0], value, 2);
    expect(logs[0].segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 3]);
    node.crash({ kind: "process" });
    // As if a power cut had lost the page of "b".
    node.disk.rot(segment, 135);
    expect((await open()).values()).toBe("abc");
  });

  it("does not join them either if the deletion of their segment is undone", async () => {
    const staged = await fixture({ segmentBytes: 220 });
    const { write, logs, append, node, open } = staged;
    await write("b", "c");
    await truncateUncancelled(staged, 2);
    for (const value of ["X", "Y", "Z"]) append(logs[0], value, 2);
    logs[0].raiseStart(4);
    expect(logs[0].segments.map(({ baseOffset }) => baseOffset)).toEqual([3]);
    node.crash({ kind: "process" });
    node.disk.rot(node.disk.files().find(({ path }) => path.startsWith(segment))!.path, 135);
    expect((await open()).values()).toBe("abc");
  });

  it("does not join its records to later ones in the same segment", async () => {
    const { write, logs, append, node, open } = await fixture();
    await write("b", "c");
    logs[0].truncateTo(2);
    for (const value of ["X", "Y"]) append(logs[0], value, 2);
    node.crash({ kind: "process" });
    node.disk.rot(segment, 135);
    expect((await open()).values()).toBe("abc");
  });

  it("does not continue after another batch than its records followed", async () => {
    const { write, logs, append, node, open } = await fixture();
    await write("b");
    logs[0].truncateTo(0);
    append(logs[0], "a", 2);
    node.crash({ kind: "process" });
    expect((await open()).values()).toBe("a");
  });

  it("reads the stored format of version 1", async () => {
    const { env, node, open } = await fixture();
    const stored =
      "9BtDOgAAATsBAAAAAOrfZLfqEU/9ACBmbGlnaHRzLTAgQUFBQUFBQUFBQUFBQUFBQUFBQUFBUQAAAAAAAAAAQFFAAAAAAAAA" +
      "AAAAAAAAAD/wAAAAAAAAAAAAAaQRzPUAAABFAAAAAAAAAAEAAAA5AAAAAQKQ9mRsAAAAAAAAAAAAAAAAAAEAAAAAAAAAAf//" +
      "////////////////AAAAAQ4AAAABAmIAACBmbGlnaHRzLTEgQUFBQUFBQUFBQUFBQUFBQUFBQUFBUQAAAAAAAAAAQFFAAAAA" +
      "AAAAAAAAAAAAAD/wAAAAAAAAAAAAAaQRzPUAAABFAAAAAAAAAAEAAAA5AAAAAQKQ9mRsAAAAAAAAAAAAAAAAAAEAAAAAAAAA" +
      "Af//////////////////AAAAAQ4AAAABAmIA";
    env.disk.open(journal, { create: true }).writeAt([Buffer.from(stored, "base64")], 0);
    node.crash({ kind: "process" });
    const { values } = await open();
    expect([values(0), values(1)]).toEqual(["ab", "ab"]);
  });

  it("leaves a new topic of the same name alone", async () => {
    const { write, directory, world, append, open, cutPower } = await fixture();
    await write("b");
    const key = { topicName: "flights", partition: 0 };
    const otherId = "AAAAAAAAAAAAAAAAAAAAAg";
    directory.deleteLog(key);
    append(directory.openLog(key, otherId, logConfig), "a");
    await world.runFor(50);
    cutPower();
    expect((await open()).directory.openLog(key, otherId, logConfig).end).toBe(1);
  });

  it("follows a folder that was moved to another directory after the crash", async () => {
    const { write, directory, world, node, cutPower } = await fixture();
    directory.setHighWatermark({ topicName: "flights", partition: 0 }, 1);
    await world.runFor(1_500);
    await write("b");
    cutPower();
    const env = node.start();
    env.disk.makeDirectory("/other");
    env.disk.rename("/data/flights-0", "/other/flights-0");
    const options = { env, clusterId: "cluster", nodeId: 1, onFailed: () => {} };
    const open = (path: string, other: string) =>
      world.run(LogDirectory.open({ ...options, path, otherPaths: [other] }), { withinMs: 1_000 });
    await open("/data", "/other");
    const other = await open("/other", "/data");
    expect(other.openLog({ topicName: "flights", partition: 0 }, topicId, logConfig).end).toBe(2);
  });

  it("reports committed records as damage if the journal has lost them", async () => {
    const { write, directory, world, node, open, cutPower } = await fixture();
    await write("b");
    directory.setHighWatermark({ topicName: "flights", partition: 0 }, 2);
    await world.runFor(1_500);
    cutPower();
    node.disk.rot(journal, 30);
    const { log } = await open();
    expect(() => log(0)).toThrow(LogDamagedError);
  });

  it.each([
    ["its first block", 30, true],
    ["the salt of its first block", 15, true],
    ["its second block", 400, true],
    ["its last block, which may be torn", 700, false],
  ])("knows whether a broken byte in %s is damage", async (_, position, isDamage) => {
    const { write, world, node, env } = await fixture();
    await write("b", "c", "d");
    node.disk.rot(journal, position);
    const { damaged } = await world.run(readJournal(env, "/data"), { withinMs: 1_000 });
    expect(damaged).toEqual(isDamage ? [journal] : []);
  });

  it.each([0, 0xff])("remembers a first sector of bytes %d until the controller knows", async (byte) => {
    const { write, world, node, open, cutPower } = await fixture();
    await write("b", "c", "d");
    cutPower();
    const env = node.start();
    const file = env.disk.open(journal, { create: false });
    file.writeAt([new Uint8Array(512).fill(byte)], 0);
    const options = { env, path: "/data", clusterId: "cluster", nodeId: 1, onFailed: () => {} };
    await world.run(LogDirectory.open(options), { withinMs: 1_000 });
    cutPower();
    expect((await open()).directory.integrity).toMatchObject({ reliedOnCache: true, isSameBoot: false });
    cutPower();
    expect((await open()).directory.integrity.reliedOnCache).toBe(false);
  });

  it("waits for space instead of dropping records", async () => {
    const { write, world, node, open, cutPower } = await fixture();
    await write("b".repeat(5_000));
    cutPower();
    node.disk.faults.capacityBytes = node.disk.usedBytes + 1_000;
    world.addNode("operator").env.clock.after(5_000, () => {
      node.disk.faults.capacityBytes = 2 ** 40;
    });
    expect((await open()).values()).toHaveLength(5_001);
  });

  it("refuses the journal of a later release", async () => {
    const { write, env, node, open } = await fixture();
    await write("b");
    const block = Buffer.from(node.disk.lastingBytes(journal)!);
    block[8] = 3;
    block.writeUInt32BE(env.codecs.crc32c(block.subarray(4)), 0);
    env.disk.open(journal, { create: false }).writeAt([block], 0);
    node.crash({ kind: "process" });
    await expect(open()).rejects.toThrow(/sync-journal\.0 has format version 3.*start the newer Ottla/);
  });

  it("keeps every durable record under random faults", { timeout: 120_000 }, async () => {
    let restores = 0;
    for (let seed = 1; seed <= 10; seed++) restores += (await runJournalModel(seed)).restores;
    expect(restores).toBeGreaterThan(0);
  });
});
