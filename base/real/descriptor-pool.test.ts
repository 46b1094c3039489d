// test: more files than descriptors: contents, names and sync errors survive the loss of a descriptor.
import { fsync, fsyncSync, openSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { temporaryFolder } from "../../test/support/folders.ts";
import type { DiskFile } from "../ports/disk.ts";
import { DescriptorPool, type PoolCalls } from "./descriptor-pool.ts";
import { realDisk } from "./disk.ts";

let root = "";
const opened: DiskFile[] = [];

beforeEach(() => {
  root = temporaryFolder();
});
afterEach(() => {
  for (const file of opened.splice(0)) file.close();
});

const failure = (code: string): Error => Object.assign(new Error(code), { code });

function fixture(calls: Partial<PoolCalls> = {}, max = 8) {
  const pool = new DescriptorPool({ max, waitMsMax: 20, calls: { openSync, fsyncSync, fsync, ...calls } });
  const disk = realDisk(pool);
  const create = (name: string): DiskFile => {
    const file = disk.open(join(root, name), { create: true });
    opened.push(file);
    file.writeAt([Buffer.from(name)], 0);
    return file;
  };
  const createMany = (count: number): DiskFile[] => Array.from({ length: count }, (_, n) => create(`f${n}`));
  return { pool, disk, create, createMany };
}

function textOf(file: DiskFile): string {
  const bytes = Buffer.alloc(file.size());
  file.readAt(bytes, 0);
  return bytes.toString();
}

describe("the descriptor pool", () => {
  it("serves more files than it has descriptors, also when all are written and synced at once", async () => {
    let most = 0;
    const { pool, disk, createMany } = fixture({
      openSync: (...args) => {
        most = Math.max(most, pool.size);
        return openSync(...args);
      },
    });
    const files = createMany(40);
    const work = files.map(async (file, n) => {
      await file.writeInBackground([Buffer.from("!")], `f${n}`.length);
      await Promise.all([file.sync(), disk.syncDirectory(root)]);
    });
    expect(files.map((file) => textOf(file).replace("!", ""))).toEqual(files.map((_, n) => `f${n}`));
    await Promise.all(work);
    expect(files.map(textOf)).toEqual(files.map((_, n) => `f${n}!`));
    expect(most).toBeLessThanOrEqual(8);
    for (const file of files) file.close();
    expect(pool.size).toBe(0);
  });

  it("closes files without unsynced writes first, and syncs only the others", async () => {
    let blockingSyncs = 0;
    const { create, createMany } = fixture({ fsyncSync: () => void blockingSyncs++ });
    create("unsynced");
    for (let n = 0; n < 12; n++) await create(`synced${n}`).sync();
    expect(blockingSyncs).toBe(0);
    createMany(10);
    expect(blockingSyncs).toBe(3);
  });

  it("reports a sync that failed when the file gave up its descriptor", async () => {
    let syncs = 0;
    const { createMany } = fixture({
      fsyncSync: () => {
        if (syncs++ === 0) throw failure("EIO");
      },
    });
    const results = await Promise.allSettled(createMany(20).map((file) => file.sync()));
    expect(results.filter(({ status }) => status === "rejected")).toMatchObject([
      { reason: { code: "EIO" } },
    ]);
  });

  it("makes room for a background write without blocking, and reports a sync that failed then", async () => {
    let syncs = 0;
    const { disk, createMany } = fixture({
      fsyncSync: () => expect.unreachable("a blocking sync"),
      fsync: (_, done) => setImmediate(done, syncs++ === 0 ? failure("EIO") : null),
    });
    const files = createMany(6);
    const late = disk.open(join(root, "late"), { create: true });
    opened.push(late);
    expect(late.writeWouldBlock).toBe(true);
    const written = late.writeInBackground([Buffer.from("late")], 0);
    await expect(files[0]!.sync()).rejects.toMatchObject({ code: "EIO", doing: "sync" });
    await written;
    expect(textOf(late)).toBe("late");
  });

  it("finds a file again after it, or its folder, was renamed", () => {
    const { disk, create, createMany } = fixture();
    disk.makeDirectory(join(root, "a"));
    const file = create("a/one");
    createMany(20);
    disk.rename(join(root, "a/one"), join(root, "a/two"));
    disk.rename(join(root, "a"), join(root, "b"));
    file.writeAt([Buffer.from("x")], 0);
    expect(readFileSync(join(root, "b/two"), "utf8")).toBe("x/one");
  });

  it("keeps the content of a file that is replaced or removed while in use", async () => {
    const { disk, create, createMany } = fixture();
    const files = ["replaced", "removed", "erased"].map(create);
    create("new").close();
    createMany(20);
    await disk.replace(join(root, "new"), join(root, "replaced"));
    disk.remove(join(root, "removed"));
    await disk.erase(join(root, "erased"));
    createMany(20);
    expect(files.map(textOf)).toEqual(["replaced", "removed", "erased"]);
  });

  it.each(["EMFILE", "ENFILE"])("gives up a descriptor of its own after %s", (code) => {
    const { pool, createMany } = fixture(
      {
        openSync: (...args) => {
          if (pool.size >= 5) throw failure(code);
          return openSync(...args);
        },
      },
      1_000,
    );
    const shortages: string[] = [];
    pool.onShortage = (reported) => void shortages.push(reported);
    const files = createMany(20);
    expect(files.map(textOf)).toEqual(files.map((_, n) => `f${n}`));
    expect(shortages).toEqual([code]);
  });

  it("reports errors by the name that the system gives them", () => {
    const { create } = fixture({
      openSync: (...args) => {
        if (args[0].endsWith("scarce")) throw failure("ENFILE");
        return openSync(...args);
      },
    });
    symlinkSync("loop", join(root, "loop"));
    expect(() => create("loop")).toThrow(/loop: ELOOP$/);
    expect(() => create("scarce")).toThrow(/scarce: ENFILE$/);
  });
});
