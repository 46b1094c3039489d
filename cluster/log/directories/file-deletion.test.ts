// test: deleted segments and logs: their files are erased in the background, whatever the reason, and a crash
// meanwhile leaves none of them for good.
import { describe, expect, it } from "vitest";
import type { Disk } from "../../../base/ports/disk.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { key, logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { LogDirectory } from "./log-directory.ts";

const folder = "/data/flights-0";

/** Counts calls that would free the room of records before they return. */
function watched(disk: Disk) {
  const freedAtOnce: string[] = [];
  const erased: string[] = [];
  const inProgress = { now: 0, most: 0 };
  const look = (path: string): void => {
    if (disk.isDirectory(path)) for (const name of disk.list(path)) look(`${path}/${name}`);
    else if (disk.exists(path) && /\.log\b/.test(path)) freedAtOnce.push(path);
  };
  const own: Partial<Disk> = {
    remove: (path) => {
      look(path);
      disk.remove(path);
    },
    removeTree: (path) => {
      look(path);
      disk.removeTree(path);
    },
    erase: async (path) => {
      if (!path.includes(".log")) return await disk.erase(path);
      erased.push(path);
      inProgress.most = Math.max(inProgress.most, ++inProgress.now);
      await disk.erase(path).finally(() => inProgress.now--);
    },
  };
  const get = (_: Disk, name: keyof Disk) => own[name] ?? disk[name]?.bind(disk);
  return {
    freedAtOnce,
    erased,
    inProgress,
    disk: new Proxy(disk, { get: get as ProxyHandler<Disk>["get"] & {} }),
  };
}

async function fixture(config: Partial<typeof logConfig> = {}) {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const start = async () => {
    const env = node.start();
    const watch = watched(env.disk);
    const { directory } = await openDirectory(world, node, () => {}, { env: { ...env, disk: watch.disk } });
    const open = (): PartitionLog =>
      directory.openLog(key, topicId, { ...logConfig, segmentBytes: 1_000, ...config });
    return { ...watch, directory, open };
  };
  const first = await start();
  const log = first.open();
  for (let count = 0; count < 9; count++) {
    const records = [{ key: null, value: Buffer.alloc(400), timestamp: 1, headers: [] }];
    const batches = buildBatch({ codecs: first.directory.env.codecs, compression: "none", records });
    log.appendAsLeader(batches, { leaderEpoch: 1 });
  }
  await world.runFor(100);
  const names = (): string[] => node.disk.files().map(({ path }) => path);
  /** Files with records, renamed ones too. */
  const files = (): string[] => names().filter((path) => /\.log\b/.test(path));
  return { ...first, world, node, log, start, names, files };
}

const ends: Record<string, (log: PartitionLog, directory: LogDirectory) => void> = {
  "the topic is deleted": (_, directory) => directory.deleteLog(key),
  "the replica moves away": (_, directory) => directory.deleteLog(key, { mayReturn: true }),
  "the log begins again": (log) => log.truncateFullyAndStartAt(70),
  "retention deletes segments": (log) => log.raiseStart(6),
  "the log is truncated": (log) => log.truncateTo(2),
};

describe.each(Object.entries(ends))("when %s", (_, end) => {
  it("its files are deleted in the background, and block nothing", async () => {
    const { world, log, directory, files, freedAtOnce, erased, inProgress } = await fixture();
    const before = files();
    end(log, directory);
    await world.runFor(3_000);
    expect(before.length).toBeGreaterThan(4);
    expect(files().filter((path) => before.includes(path) || !path.endsWith(".log"))).toEqual(
      before.filter((path) => log.segments.some((one) => one.path === path && !log.isClosed)),
    );
    expect(erased.filter((path) => /\.log\b/.test(path)).length).toBeGreaterThan(2);
    expect([freedAtOnce, directory.failure]).toEqual([[], null]);
    // Those of a whole folder go one after the other.
    if (log.isClosed) expect(inProgress.most).toBe(1);
  });

  it.each(["process", "power"] as const)(
    "what a crash leaves is deleted after the next start: %s",
    async (kind) => {
      for (let afterMs = 1; afterMs < 30; afterMs += 2) {
        const { world, node, log, directory, start, files } = await fixture();
        end(log, directory);
        await world.runFor(afterMs);
        node.crash({ kind });
        const again = await start();
        const isThere = again.directory.found.length > 0;
        const kept = isThere ? again.open().segments.map(({ path }) => path) : [];
        await world.runFor(3_000);
        expect(files()).toEqual(kept);
        expect([again.freedAtOnce, again.directory.failure]).toEqual([[], null]);
      }
    },
  );
});

describe("a disk that takes long for each deletion", () => {
  it("gets several at once, so that they keep up with the writes", async () => {
    const { world, node, log, erased, inProgress } = await fixture();
    node.disk.faults.slowFactor = 100;
    log.raiseStart(6);
    await world.runUntil(() => erased.length === 3, { withinMs: 10_000 });
    expect(inProgress.most).toBeGreaterThan(1);
  });
});

describe("files that wait for file.delete.delay.ms", () => {
  it("are deleted once it has passed", async () => {
    const { world, log, files, freedAtOnce, erased } = await fixture({ fileDeleteDelayMs: 5_000 });
    log.raiseStart(6);
    await world.runFor(4_000);
    expect([erased, files().some((path) => path.endsWith(".deleted"))]).toEqual([[], true]);
    await world.runFor(2_000);
    expect(files()).toEqual(log.segments.map(({ path }) => path));
    expect([freedAtOnce, erased.length]).toEqual([[], 3]);
  });
});

describe("a stop", () => {
  it("waits only for the current deletion, and the next start does the others", async () => {
    const { world, node, directory, start, erased, names } = await fixture();
    node.disk.faults.slowFactor = 100;
    directory.deleteLog(key);
    await world.runUntil(() => erased.length === 1, { withinMs: 10_000 });
    await world.run(directory.close());
    await world.runFor(10_000);
    expect(erased.length).toBe(1);
    expect(names().filter((path) => path.startsWith(folder)).length).toBeGreaterThan(3);
    node.crash({ kind: "process" });
    await start();
    await world.runFor(60_000);
    expect(names().filter((path) => path.startsWith(folder))).toEqual([]);
  });
});

/** The longest topic name in Kafka has 249 characters. */
const topics = ["flights", "my-damaged-flights", "f".repeat(223), "f".repeat(224), "f".repeat(249)];

function foldersOn(disk: Disk): string[] {
  return disk.list("/data").filter((name) => disk.isDirectory(`/data/${name}`));
}

async function fixtureTopic(topicName: string, around = (disk: Disk): Disk => disk) {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const key = { topicName, partition: 9_999 };
  const start = async () => {
    const env = node.start();
    return (await openDirectory(world, node, () => {}, { env: { ...env, disk: around(env.disk) } }))
      .directory;
  };
  const directory = await start();
  const log = directory.openLog(key, topicId, { ...logConfig, isCreatedLazily: true });
  const append = (): void => {
    const records = [{ key: null, value: Buffer.from("a"), timestamp: 1, headers: [] }];
    const batches = buildBatch({ codecs: directory.env.codecs, compression: "none", records });
    log.appendAsLeader(batches, { leaderEpoch: 1 });
  };
  const folders = (): string[] => foldersOn(directory.env.disk);
  return { world, node, key, directory, append, folders, start };
}

describe.each(topics)("the log of topic %s", (topicName) => {
  it("is deleted", async () => {
    const { world, key, directory, append, folders } = await fixtureTopic(topicName);
    append();
    expect(folders()).toEqual([`${topicName}-9999`]);
    directory.deleteLog(key);
    expect(folders()).toEqual([expect.stringMatching(/-delete$/)]);
    await world.runFor(500);
    expect([folders(), directory.failure]).toEqual([[], null]);
  });

  it("is removed at the next start when a crash came before its files were removed", async () => {
    const { world, node, key, directory, append, start } = await fixtureTopic(topicName);
    append();
    directory.deleteLog(key);
    node.crash({ kind: "process" });
    const again = await start();
    await world.runFor(500);
    expect([again.failure, again.found]).toEqual([null, []]);
    expect(foldersOn(again.env.disk)).toEqual([]);
  });

  it("moves away", async () => {
    const { world, key, directory, append, folders } = await fixtureTopic(topicName);
    append();
    directory.deleteLog(key, { mayReturn: true });
    await world.runFor(1_000);
    expect([folders(), directory.failure]).toEqual([[], null]);
  });

  it("is set aside, and stays aside", async () => {
    const { world, node, key, directory, append, start } = await fixtureTopic(topicName);
    append();
    directory.setAside(key, "why");
    await world.runFor(100);
    node.crash({ kind: "process" });
    const again = await start();
    await world.runFor(100);
    expect(foldersOn(again.env.disk)).toEqual([expect.stringMatching(/-aside$/)]);
    expect([again.failure, again.found, again.aside.list()[0]?.reason]).toEqual([null, [], "why"]);
  });
});

describe("a log whose name is too long for the file system", () => {
  it("is refused, and other logs are not affected", async () => {
    const short = (disk: Disk): Disk => {
      const makeDirectory = (path: string): void =>
        disk.makeDirectory(path.length > 150 ? `/${"n".repeat(256)}` : path);
      const get = (_: Disk, name: keyof Disk) =>
        name === "makeDirectory" ? makeDirectory : disk[name]?.bind(disk);
      return new Proxy(disk, { get: get as ProxyHandler<Disk>["get"] & {} });
    };
    const { directory, append } = await fixtureTopic("f".repeat(200), short);
    expect(append).toThrow("use a shorter topic name");
    expect(directory.failure).toBeNull();
  });
});
