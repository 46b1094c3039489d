// test: a log directory: its clean stop, names that differ by case alone, and recovery in steps.
import { describe, expect, it } from "vitest";
import { DiskError } from "../../../base/disk-error.ts";
import type { Disk } from "../../../base/ports/disk.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { caseBlind, countingDisk } from "../../../test/support/log/disks.ts";
import { key, logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";

const logs = 60;

async function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const changes: string[] = [];
  const open = async () => {
    const real = node.start();
    const disk = countingDisk(real.disk, (what) => changes.push(what));
    const { directory } = await openDirectory(world, node, () => {}, { env: { ...real, disk } });
    for (let partition = 0; partition < logs; partition++)
      directory.openLog({ topicName: "flights", partition }, topicId, logConfig);
    return directory;
  };
  const directory = await open();
  for (let partition = 0; partition < logs; partition++) {
    const records = [{ key: null, value: Buffer.from("a"), timestamp: 1, headers: [] }];
    const batches = buildBatch({ codecs: directory.env.codecs, compression: "none", records });
    const log = directory.opened({ topicName: "flights", partition })!;
    log.appendAsLeader(batches, { leaderEpoch: 1 });
    log.noteCommitted(1);
    log.requestSync();
  }
  // The epoch files are written with the recovery points.
  await world.runFor(5_000);
  return { world, node, directory, open, changes };
}

it("many logs are closed in the time that a few syncs take", async () => {
  const { world, node, directory } = await fixture();
  node.disk.faults.syncMs = [100, 100];
  const beganMs = world.scheduler.nowMs;
  await world.run(directory.close());
  // One log after the other would take 6 s.
  expect(world.scheduler.nowMs - beganMs).toBeLessThan(1_500);
});

it("calls during a write of the checkpoints share the next one", async () => {
  const { world, directory, changes } = await fixture();
  changes.length = 0;
  const written = Array.from({ length: 50 }, (_, offset) => {
    directory.setHighWatermark({ topicName: "flights", partition: 0 }, 100 + offset);
    return directory.writeCheckpoints();
  });
  await world.run(Promise.all(written));
  expect(changes.filter((what) => what.includes("replication-offset-checkpoint")).length).toBeLessThan(10);
  expect(directory.offsets.stored("highWatermark", "flights-0")).toBe(149);
});

it("a stop does not write unchanged files of leader epochs", async () => {
  const { world, node, directory, open, changes } = await fixture();
  changes.length = 0;
  await world.run(directory.close());
  node.crash({ kind: "power", cutMode: "lost" });
  await world.run((await open()).close());
  expect(changes.filter((what) => /flights.*leader-epoch-checkpoint/.test(what))).toEqual([]);
  node.crash({ kind: "power", cutMode: "lost" });
  const again = await open();
  const log = again.opened({ topicName: "flights", partition: 7 })!;
  expect([again.wasClean, log.end, log.endOfEpoch(1)]).toEqual([true, 1, { epoch: 1, end: 1 }]);
});

const otherId = "AAAAAAAAAAAAAAAAAAAAAg";
const small = { topicName: "flights", partition: 0 };
const large = { topicName: "Flights", partition: 0 };

async function directoryOn(around: (disk: Disk) => Disk) {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const env = node.start();
  const opened = await openDirectory(world, node, () => {}, { env: { ...env, disk: around(env.disk) } });
  return opened.directory;
}

describe("topics whose names differ by case alone", () => {
  it("have a log each where the disk goes by case", async () => {
    const directory = await directoryOn((disk) => disk);
    const logs = [directory.openLog(small, topicId, logConfig), directory.openLog(large, otherId, logConfig)];
    expect(logs[0]).not.toBe(logs[1]);
    expect(directory.failure).toBeNull();
  });

  it("are refused the second log where it does not, until the first one is gone", async () => {
    const directory = await directoryOn(caseBlind);
    const log = directory.openLog(small, topicId, logConfig);
    expect(() => directory.openLog(large, otherId, logConfig)).toThrow(
      'the file system of /data cannot tell "Flights-0" from "flights-0"',
    );
    expect(directory.failure).toBeNull();
    expect(directory.openLog(small, topicId, logConfig)).toBe(log);
    directory.deleteLog(small);
    expect(directory.openLog(large, otherId, logConfig)).not.toBe(log);
  });
});

const config = { ...logConfig, segmentBytes: 16 * 1024 * 1024, maxMessageBytes: 2e6 };
const records = 40;

/** A log of 40 MB in three segments, all above the recovery point, after `kill -9`. */
async function stageUnclean() {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const { directory } = await openDirectory(world, node);
  const log = directory.openLog(key, topicId, config);
  const { codecs } = directory.env;
  for (let n = 0; n < records; n++) {
    const record = { key: null, value: Buffer.alloc(1_000_000, n), timestamp: n, headers: [] };
    log.appendAsLeader(buildBatch({ codecs, compression: "none", records: [record] }), { leaderEpoch: 1 });
  }
  node.crash({ kind: "process" });
  return { world, node };
}

it("recovers a log in steps with turns for others, and loses nothing", async () => {
  const { world, node } = await stageUnclean();
  const { env, directory } = await openDirectory(world, node);
  let turns = 0;
  let isOpen = false;
  // Turns take no time in the simulation, but syncs do.
  const count = (): void => {
    turns++;
    if (!isOpen && turns < 1_000) env.clock.endOfTurn(count);
  };
  count();
  const opened = directory.openLogInSteps({ key, topicId, config }, env).finally(() => {
    isOpen = true;
  });
  const log = await world.run(opened, { withinMs: 10_000 });
  expect(log.end).toBe(records);
  expect(turns).toBeGreaterThan(8);
  expect(log.durableEnd).toBeLessThan(records);
  log.requestSync();
  await world.runFor(1_000);
  expect(log.durableEnd).toBe(records);
});

it("gives the directory up when recovered bytes cannot be synced", async () => {
  const { world, node } = await stageUnclean();
  const failures: string[] = [];
  const { env, directory } = await openDirectory(world, node, (reason) => failures.push(reason));
  node.disk.faults.syncErrorRate = 1;
  const opened = directory.openLogInSteps({ key, topicId, config }, env);
  await expect(world.run(opened, { withinMs: 10_000 })).rejects.toMatchObject({
    errorName: "KAFKA_STORAGE_ERROR",
  });
  expect(failures).toHaveLength(1);
});

it("gives the directory up at the first failed write of a recovery, without a second try", async () => {
  const { world, node } = await stageUnclean();
  const failures: string[] = [];
  const real = node.start();
  let failed = "";
  const disk = countingDisk(real.disk, (what) => {
    if (failed !== "" || !/^write .*\.log$/.test(what)) return;
    failed = what;
    throw new DiskError({ code: "EIO", path: what.slice(6), doing: "write" });
  });
  const { env, directory } = await openDirectory(world, node, (reason) => failures.push(reason), {
    env: { ...real, disk },
  });
  const opened = directory.openLogInSteps({ key, topicId, config }, env);
  await expect(world.run(opened, { withinMs: 10_000 })).rejects.toMatchObject({
    errorName: "KAFKA_STORAGE_ERROR",
  });
  expect([failed !== "", failures.length]).toEqual([true, 1]);
});
