// test: failing disk calls under load, on the real disk of one of three brokers. The broker stops or
// continues as designed, the cluster continues, no acknowledged record is lost, and afterwards all replicas
// agree. Skipped, with a message, without Debian's fiu-utils.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { haltExitCode } from "../../base/real/host.ts";
import { Consumer, Producer } from "../../client/index.ts";
import { journalFileNames } from "../../cluster/log/durability/journal-format.ts";
import { skipWhen } from "../parts/missing.ts";
import { DiskFaultCluster } from "./disk-fault-cluster.ts";
import { type DiskFault, Fiu, missingFiu } from "./fiu.ts";
import { createTopic, runCluster, temporaryFolder } from "./running-cluster.ts";

const write = "posix/io/rw/pwrite";
const read = "posix/io/rw/pread";
const fsync = "posix/io/sync/fsync";
const open = "posix/io/oc/open";
const rename = "posix/io/dir/rename";
const truncate = "posix/io/rw/ftruncate";
const unlink = "posix/io/dir/unlink";

describe("failing disk calls", skipWhen(missingFiu), () => {
  let disk: DiskFaultCluster;

  beforeAll(async () => {
    disk = await DiskFaultCluster.start({ canFail: true });
  }, 90_000);

  afterAll(async () => {
    await disk?.[Symbol.asyncDispose]();
  }, 60_000);

  it.each<[string, RegExp, DiskFault[]]>([
    [
      "a write",
      /"(checkpoint failed: )?write [^"]*: EIO"/,
      [{ point: write, error: "EIO", probability: 0.02 }],
    ],
    [
      "a write, after half of it",
      /"(checkpoint failed: )?write [^"]*: EIO"/,
      [
        // Set first, because the other one may stop the broker at once.
        { point: `${write}/reduce`, probability: 0.5 },
        { point: write, error: "EIO", probability: 0.05 },
      ],
    ],
    [
      "an fsync",
      // A checkpoint is written and synced by one call.
      /(fsync failed: |sync |checkpoint failed: write )[^"]*: EIO"/,
      [{ point: fsync, error: "EIO", probability: 0.02 }],
    ],
    [
      "an fsync for lack of room, which may lose its data",
      /(fsync failed: |sync )[^"]*: ENOSPC"/,
      [{ point: fsync, error: "ENOSPC", probability: 0.02 }],
    ],
    [
      "an open",
      // A checkpoint is opened and written by one call.
      /(open|sync folder|checkpoint failed: write) [^"]*: EIO"/,
      [{ point: open, error: "EIO", probability: 0.1 }],
    ],
    ["a rename", /rename to [^"]*: EIO"/, [{ point: rename, error: "EIO", probability: 0.5 }]],
    ["a truncation", /truncate [^"]*: EIO"/, [{ point: truncate, error: "EIO", probability: 0.5 }]],
    ["a removal", /(remove|erase) [^"]*: EIO"/, [{ point: unlink, error: "EIO", probability: 0.5 }]],
  ])(
    "with an error in %s the broker stops, and the cluster continues",
    { timeout: 180_000 },
    async (...row) => {
      const [, reason, faults] = row;
      const target = await disk.begin();
      const { process } = disk;
      for (const fault of faults) await disk.enableFatal(process, fault);
      expect(await disk.ended(process)).toEqual({ code: haltExitCode, signal: null });
      expect(disk.log).toMatch(reason);
      expect(disk.log).toContain("log directory failed; this process stops using it");
      expect(disk.log).toContain("stopping this process immediately");
      await target.load.progress(300);
      await disk.restart();
      await target.load.progress(300);
      await disk.expectAgreement(target);
    },
  );

  it("with an error in a read the broker stops, and consumers read from the others", {
    timeout: 180_000,
  }, async () => {
    const target = await disk.begin();
    await target.load.progress(1_000);
    // A broker reads its latest writes from memory, so restart it.
    await disk.restart();
    await disk.leadsAgain(target.topic);
    const written = target.load.acknowledged.size;
    const { process } = disk;
    await disk.enableFatal(process, { point: read, error: "EIO", probability: 0.5 });
    await using consumer = new Consumer({ bootstrap: disk.bootstrap });
    await consumer.assign([{ topic: target.topic, from: "earliest" }]);
    let count = 0;
    for await (const _ of consumer.readToEnd()) count += 1;
    expect(count).toBeGreaterThanOrEqual(written);
    expect(await disk.ended(process)).toEqual({ code: haltExitCode, signal: null });
    expect(disk.log).toMatch(/"read [^"]*: EIO"/);
    await disk.restart();
    await disk.expectAgreement(target);
  });

  it.each<[string, DiskFault[]]>([
    ["writes", [{ point: write, error: "ENOSPC", probability: 0.5 }]],
    [
      "writes, some after a part was written",
      [
        { point: write, error: "ENOSPC", probability: 0.5 },
        { point: `${write}/reduce`, probability: 0.5 },
      ],
    ],
    ["renames", [{ point: rename, error: "ENOSPC", probability: 0.5 }]],
  ])(
    "a disk that is sometimes full, for %s, does not stop the broker",
    { timeout: 180_000 },
    async (...row) => {
      const [, faults] = row;
      const target = await disk.begin();
      const { process } = disk;
      for (const fault of faults) await disk.fiu.enable(process.pid, fault);
      await disk.until("it logs that the disk is full", () =>
        /is full, nothing was written|ENOSPC/.test(disk.log),
      );
      await target.load.progress(1_000);
      for (const fault of faults) await disk.fiu.disable(process.pid, fault);
      await target.load.progress(300);
      await disk.expectAgreement(target);
      expect(process.exit).toBe(null);
    },
  );

  it("partial reads and writes are no errors", { timeout: 180_000 }, async () => {
    const target = await disk.begin();
    const { process } = disk;
    const points = [write, read].map((point) => `${point}/reduce`);
    for (const point of points) await disk.fiu.enable(process.pid, { point, probability: 0.5 });
    await target.load.progress(1_500);
    for (const point of points) await disk.fiu.disable(process.pid, { point, probability: 0.5 });
    await disk.expectAgreement(target);
    expect(process.exit).toBe(null);
    // A busy machine has a warning of its own.
    const lines = disk.log.split("\n").filter((line) => !line.includes('"cause":"no-cpu"'));
    expect(lines.filter((line) => /"level":"(warn|error)"/.test(line))).toEqual([]);
  });
});

describe("a failing fdatasync of the sync journal", skipWhen(missingFiu), () => {
  it("stops the broker, which acknowledges no record of that block", { timeout: 90_000 }, async () => {
    using scratch = temporaryFolder("ottla-journal-");
    const fiu = new Fiu(scratch.path);
    await using running = await runCluster({ brokers: 1, environment: fiu.environment });
    const { cluster, admin } = running;
    const { id } = cluster.brokers[0]!;
    const child = cluster.running.get(id)!;
    await createTopic(admin, "orders", 2, 1);
    const producer = new Producer({ bootstrap: cluster.bootstrap, acks: "all", lingerMs: 5 });
    const acknowledged: string[] = [];
    // One request at a time, so that no sync of a log's own files covers the records of a block.
    const write = (value: string): Promise<unknown> =>
      Promise.allSettled(
        [0, 1].map(async (partition) => {
          await producer.send({ topic: "orders", partition, value });
          acknowledged.push(value);
        }),
      );
    let value = "first";
    try {
      await write(value);
      await fiu.enable(child.pid, { point: "posix/io/sync/fdatasync", error: "EIO", probability: 1 });
      // A log's first writes, and those to a disk that seems slow, bypass the journal.
      for (let round = 0; child.exit === null; round++) {
        value = `round ${round}.`;
        await Promise.race([write(value), child.exited]);
      }
    } finally {
      await producer.close({ timeoutMs: 500 }).catch(() => {});
    }
    expect(child.exit).toEqual({ code: haltExitCode, signal: null });
    expect(readFileSync(cluster.folder.logPath(id), "utf8")).toMatch(/sync [^"]*sync-journal\.\d: EIO/);
    const path = cluster.folder.dataPath(id);
    const journals = readdirSync(path).filter((name) => journalFileNames.includes(name));
    const written = journals.map((name) => readFileSync(join(path, name), "latin1")).join("");
    expect(written.includes(value)).toBe(true);
    expect(acknowledged.filter((one) => one !== "first" && written.includes(one))).toEqual([]);
  });
});
