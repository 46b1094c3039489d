// test: which files folder-source reads, how often, and when it moves them.
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { PolledSource } from "../../../test/connect/file-tasks.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { temporaryFolder } from "../../../test/support/folders.ts";
import type { SourceOffset } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { FolderProgress, trackedFilesMax } from "./folder-progress.ts";
import { folderSource } from "./folder-source.ts";

function watch(files: Record<string, string>, more: Record<string, unknown> = {}, offset?: SourceOffset) {
  const folder = temporaryFolder();
  const put = (name: string, content: string | Uint8Array): void => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  };
  for (const [name, content] of Object.entries(files)) put(name, content);
  const given = Object.entries(more).map(([name, value]) => [name, String(value).replace("$", folder)]);
  const options = { "input.path": folder, "file.minimum.age.ms": 0, ...Object.fromEntries(given) };
  const left = (): string[] =>
    (readdirSync(folder, { recursive: true }) as string[])
      .filter((name) => statSync(join(folder, name)).isFile())
      .sort();
  return { folder, put, left, options, source: new PolledSource(folderSource, options, offset) };
}

const rows = (...ids: unknown[]): unknown[] => ids.map((id) => ({ id: String(id) }));
const kept = { "cleanup.policy": "NONE" };

describe("each record once", () => {
  test("a file with the name of a failed one is read from its start", async () => {
    const { put, left, source } = watch({ "a.csv": "id\n1\n2\n3,4\n" }, { "halt.on.error": false });
    expect(await source.poll()).toEqual(rows(1, 2));
    put("a.csv", "id\n5\n6\n7\n");
    expect(await source.poll()).toEqual(rows(5, 6, 7));
    expect(left()).toEqual(["failed/a.csv", "finished/a.csv"]);
    expect(source.offset.files).toBeUndefined();
  });

  test("after a halt, a corrected file is continued and a different one is read from its start", async () => {
    const { put, source } = watch({ "a.csv": "id\n1\n2,x\n" });
    await expect(source.poll()).rejects.toThrow(/a\.csv, line 3: it has 2 cells/);
    source.restart();
    put("a.csv", "id\n1\n2\n3,x\n");
    await expect(source.poll()).rejects.toThrow("line 4");
    put("a.csv", "id\n7\n8\n9\n");
    await source.poll();
    expect(source.records.map(({ value }) => value)).toEqual(rows(1, 2, 7, 8, 9));
  });

  test("an invalid file is held back and flagged until it is corrected, while others are read", async () => {
    const files = { "a.csv": 'id\n1\n"2\n', "b.csv": "id\n3\n" };
    await expect(watch(files, { "halt.on.error": true }).source.poll()).rejects.toThrow("never closed");
    const { put, left, source } = watch(files);
    expect([await source.poll(), await source.poll()]).toEqual([rows(1, 3), []]);
    source.restart();
    expect([await source.poll(), ...source.flags.ids]).toEqual([[], "held-file:a.csv"]);
    expect(left()).toEqual(["a.csv", "finished/b.csv"]);
    put("a.csv", "id\n1\n2\n");
    expect([await source.poll(), ...source.flags.ids, source.stalled]).toEqual([rows(2), null]);
  });

  test("kept files are not read again when others arrive, or when they are touched or extended", async () => {
    const { folder, put, source } = watch({ "b.csv": "id\n1\n" }, kept);
    await source.poll();
    put("a.csv", "id\n2\n");
    utimesSync(join(folder, "b.csv"), 1, 1);
    expect(await source.poll()).toEqual(rows(2));
    source.restart();
    appendFileSync(join(folder, "b.csv"), "3\n");
    expect(await source.poll()).toEqual(rows(3));
    rmSync(join(folder, "b.csv"));
    expect(await source.poll()).toEqual([]);
    expect(source.offset.files).toHaveLength(1);
  });

  test("a stop in the middle of a file repeats nothing, even if an earlier name arrives", async () => {
    const { put, source } = watch({ "b.csv": "id\n1\n2\n" }, { "batch.size": 1 });
    expect(await source.poll(() => source.restart())).toEqual(rows(1));
    put("a.csv", "id\n3\n");
    expect(await source.poll(() => source.restart())).toEqual(rows(3));
    expect(await source.poll()).toEqual(rows(2));
  });

  test("the same file delivered twice is read twice", async () => {
    const { put, left, source } = watch({ "a.csv": "id\n1\n" });
    await source.poll();
    put("a.csv", "id\n1\n");
    expect(await source.poll()).toEqual(rows(1));
    expect(left()).toEqual(["finished/a.csv", expect.stringMatching(/^finished\/a\.csv\.\d+$/)]);
  });

  test.each(["NONE", "MOVE"])("an offset that only has names is continued (%s)", async (policy) => {
    const files = { "a.csv": "id\n1\n", "b.csv": "id\n2\n3\n", "c.csv": "id\n4\n" };
    const { source } = watch(
      files,
      { "cleanup.policy": policy },
      { file: "b.csv", records: 1, done: ["a.csv"] },
    );
    expect(await source.poll()).toEqual(rows(3, 4));
    expect(await source.poll()).toEqual([]);
  });

  test("an entry without the identity of its file is continued", async () => {
    const { folder, options, source } = watch({ "a.csv": "id\n1\n" }, kept);
    await source.poll();
    const files = (source.offset.files as string[]).map((entry) => entry.replace(/\.[^.]*$/, ""));
    appendFileSync(join(folder, "a.csv"), "2\n");
    const moving = { ...options, "cleanup.policy": "MOVE" };
    expect(await new PolledSource(folderSource, moving, { files }).poll()).toEqual(rows(2));
  });

  test("the offset of the most files that can be tracked fits in a record", () => {
    const progress = new FolderProgress({});
    const read = { version: "1z141z3", records: 1e6, checksum: 2 ** 32 - 1, mark: "zzzz~" };
    progress.set("n".repeat(255), { state: "done", ...read });
    expect((JSON.stringify(progress.offset().files![0]).length + 1) * trackedFilesMax).toBeLessThanOrEqual(
      1e6,
    );
  });
});

describe("uploads that pause", () => {
  const seesWriters = skipWhen(existsSync("/proc/self/fd") ? null : "/proc");
  const flagged = (text: string) => [{ problem: expect.stringContaining(text) }];

  test.for(["MOVE", "DELETE", "NONE"])("%s waits for a writer", seesWriters, async (policy) => {
    const { folder, source } = watch({}, { "cleanup.policy": policy });
    const writer = openSync(join(folder, "a.csv"), "w");
    for (const part of ["", "id\n1\n", "25", '00\n"3\n', '4"']) {
      writeSync(writer, part);
      await source.poll();
      source.restart();
    }
    closeSync(writer);
    await source.poll();
    expect(source.records.map(({ value }) => value)).toEqual(rows(1, 2500, "3\n4"));
    expect(existsSync(join(folder, "a.csv"))).toBe(policy === "NONE");
  });

  test("by default a last line without an end waits longer, and no file overtakes it", async () => {
    const { folder } = watch({ "a.csv": "id\n25", "b.csv": "id\n1\n" });
    const source = new PolledSource(folderSource, { "input.path": folder });
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 2_000 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await source.poll()).toEqual([]);
    vi.setSystemTime(Date.now() + 10_000);
    expect(await source.poll()).toEqual(rows(25, 1));
    vi.setSystemTime(Date.now() + 3_600_000);
    await source.poll();
    expect(source.offset).toEqual({});
  });

  test("a last line without an end does not hold back files that were ready before it", async () => {
    const { folder } = watch({ "a.csv": "id\n25", "b.csv": "id\n1" });
    utimesSync(join(folder, "b.csv"), 1, 1);
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 2_000 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await new PolledSource(folderSource, { "input.path": folder }).poll()).toEqual(rows(1));
  });

  test("a finished file that grows is flagged, and is read again if it is moved back", async () => {
    const { folder, source } = watch({ "a.csv": "id\n1\n" });
    await source.poll();
    source.restart();
    appendFileSync(join(folder, "finished/a.csv"), "2\n");
    await source.poll();
    expect(source.raised).toMatchObject(flagged("has grown"));
    renameSync(join(folder, "finished/a.csv"), join(folder, "a.csv"));
    expect([await source.poll(), await source.poll()]).toEqual([rows(1, 2), []]);
  });

  test("a deleted file that grows is flagged", async () => {
    const { folder, source } = watch({ "a.csv": "id\n1\n" }, { "cleanup.policy": "DELETE" });
    // Opened after the search for writers, like a writer that /proc does not show.
    let writer = 0;
    await source.poll(() => (writer ||= openSync(join(folder, "a.csv"), "a")));
    writeSync(writer, "2\n");
    closeSync(writer);
    await source.poll();
    expect(source.raised).toMatchObject(flagged("Upload it again"));
  });

  test("DELETE spares a file that may have been misread", async () => {
    const { left, put, source } = watch({ "a.csv": "id,name\n1,ada\n" }, { "cleanup.policy": "DELETE" });
    await source.poll();
    put("a.csv", "2,bob\n3,cy\n");
    await source.poll();
    expect(left()).toContain("failed/a.csv");
  });

  test.each([
    ["MOVE", "lacks the header"],
    ["DELETE", "lacks the header"],
    ["NONE", "has grown in line 2"],
  ])("with %s, the rest of a row is flagged", async (policy, problem) => {
    const { folder, put, source } = watch({ "a.csv": "id\n25" }, { "cleanup.policy": policy });
    await source.poll();
    source.restart();
    appendFileSync(join(folder, "a.csv"), "00\n3\n");
    await source.poll();
    expect(source.raised).toMatchObject(flagged(problem));
    rmSync(join(folder, "a.csv"), { force: true });
    put("b.csv", "id\n2500\n3\n");
    expect(await source.poll()).toEqual(rows(2500, 3));
  });

  test.each<[string, string, string, Record<string, unknown>]>([
    ["a.csv", "id,status,note\n1,paid,ok\n", "2,open,see note\n3,paid,ok\n", {}],
    ["a.csv", "id,paid\n1,open\n", "2,paid\n", {}],
    ["a.csv", "title\nid,v\n1,a\n", "2,b\n3,c\n4,d\n", { "csv.skip.lines": 1 }],
    ["a.csv", "title\nid,v\n1,a\n", "2,b\n", { "csv.skip.lines": 1 }],
    ["a.csv", "id,v\n1,a\n", "2,b\n", { "csv.first.row.as.header": "auto" }],
    ["a.csv", "name,amount\nAnn,1\n", "Bea,2\nCy,3\n", { "file.charset": "UTF-16LE" }],
    ["a.txt", "id\tv\n1\ta\n", "2\tb\n3\tc\n", {}],
  ])("%s with %j, then %j, is flagged (%j)", async (name, start, rest, options) => {
    const { put, source } = watch({}, options);
    const upload = (text: string): Promise<unknown[]> => {
      put(name, Buffer.from(text, "file.charset" in options ? "utf16le" : "utf8"));
      return source.poll();
    };
    const [first] = await upload(start);
    await upload(rest);
    expect(source.raised).toMatchObject(flagged("lacks the header"));
    expect(await upload(start + rest)).toContainEqual(first);
  });

  test.each(["id,amount,day\n2,3,4\n", "at;NAME;id\n2;3;4\n", "id,name\n", "\n"])(
    "%j is a new file with an old name",
    async (content) => {
      const { put, left, source } = watch({ "a.csv": "id,name\n1,Ann\n" });
      await source.poll();
      put("a.csv", content);
      await source.poll();
      expect([left().includes("a.csv"), source.raised]).toEqual([false, []]);
    },
  );

  test("a name that is reused with another header is read", async () => {
    const { put, source } = watch({ "a.csv": "name\nAnn\n" });
    await source.poll();
    put("a.csv", "id\n1\n");
    expect(await source.poll()).toEqual(rows(1));
  });

  test("after a crash during cleanup, a new file with the same first rows is read in full", async () => {
    const { put, source } = watch({ "a.csv": "id\n1\n" });
    const offsets: SourceOffset[] = [];
    await source.poll(() => offsets.push(source.offset));
    source.offset = offsets.at(-2)!;
    put("a.csv", "id\n1\n2\n");
    expect(await source.poll()).toEqual(rows(1, 2));
  });
});

describe("which files", () => {
  test("hidden and temporary files are skipped unless the pattern asks for them", async () => {
    const names = [".DS_Store", "._a.csv", "~$a.csv", "a.csv.part", "b.tmp", "Thumbs.db", ".git/x", "a.csv"];
    const files = Object.fromEntries(names.map((name) => [name, name]));
    const options = { format: "text", "input.path.walk.recursively": true, ...kept };
    const read = (pattern: string) =>
      watch(files, { ...options, "input.file.pattern": pattern }).source.poll();
    expect([await read(".*"), await read(".*\\.csv"), await read(".*\\.tmp")]).toEqual([
      ["a.csv"],
      ["a.csv"],
      ["b.tmp"],
    ]);
  });

  test.each([".+", ".*\\..*"])("the pattern %s does not ask for temporary files", async (pattern) => {
    const files = { "a.part": "half", "Thumbs.db": "system", "b.txt": "whole" };
    expect(await watch(files, { "input.file.pattern": pattern }).source.poll()).toEqual(["whole"]);
  });

  test("finished files are not read again from a subfolder", async () => {
    const options = { "input.path.walk.recursively": true, "finished.path": "$/done/" };
    const { folder, left, source } = watch({ "x/a.csv": "id\n1\n", "done/old/b.csv": "id\n2\n" }, options);
    expect([await source.poll(), await source.poll()]).toEqual([rows(1), []]);
    expect(left()).toEqual(["done/a.csv", "done/old/b.csv"]);
    symlinkSync(folder, join(folder, "x/loop"));
    expect(await source.poll()).toEqual([]);
  });

  test("a young file waits, and one that grows while it is read is neither torn nor moved", async () => {
    expect(await watch({ "a.csv": "id\n1\n" }, { "file.minimum.age.ms": 60_000 }).source.poll()).toEqual([]);
    const { folder, left, source } = watch(
      { "a.csv": "id\n1\n2" },
      { format: "csv", "csv.separator.char": 44 },
    );
    expect(await source.poll(() => appendFileSync(join(folder, "a.csv"), "3\n"))).toEqual(rows(1));
    expect(left()).toEqual(["a.csv"]);
    expect(await source.poll()).toEqual(rows(23));
  });

  test("symbolic links are followed if they are allowed, and their targets stay", async () => {
    const { folder, source } = watch({ "store/a": "id\n1\n", "store/b": "id\n2\n" });
    symlinkSync("store/a", join(folder, "a.csv"));
    symlinkSync("store/b", join(folder, "b.csv"));
    source.checkPath = (path) => {
      if (path.endsWith("b.csv")) throw new ConfigError("outside files.allowed");
    };
    expect(await source.poll()).toEqual(rows(1));
    expect(source.stalled).toMatch(/b\.csv is skipped: outside files\.allowed/);
    expect(readFileSync(join(folder, "finished/a.csv"), "utf8")).toBe("id\n1\n");
    expect(readdirSync(folder)).toEqual(["b.csv", "finished", "store"]);
  });

  test("files.sort.attributes sets the order", async () => {
    const files = { "a.csv": "id\n1\n", "b.csv": "id\n22\n", "c.csv": "id\n3\n" };
    const { source } = watch(files, { "files.sort.attributes": "LengthDesc,NameDesc" });
    expect(await source.poll()).toEqual(rows(22, 3, 1));
  });
});

describe("cleanup", () => {
  test.each(["MOVE", "DELETE"])("%s spares a denied file that the offset lists as read", async (policy) => {
    const { left, source } = watch({ "a.csv": "id\n1\n" }, { "cleanup.policy": policy }, { done: ["a.csv"] });
    source.checkPath = (path) => {
      if (path.endsWith("a.csv")) throw new ConfigError("it is denied");
    };
    expect(await source.poll()).toEqual([]);
    expect(left()).toEqual(["a.csv"]);
    expect(source.stalled).toContain("it is denied");
  });

  test("a file is deleted only after its offset is stored", async () => {
    const { left, source } = watch({ "a.csv": "id\n1\n" }, { "cleanup.policy": "DELETE" });
    source.stores = false;
    for (const batches of [3, 1]) {
      let count = 0;
      await source.poll(() => ++count === batches && setTimeout(() => source.restart(), 30));
      expect(left()).toEqual(["a.csv"]);
    }
    source.stores = true;
    expect([await source.poll(), left()]).toEqual([[], []]);
  });

  test("a file that cannot be moved shows as stalled, and is not read again", async () => {
    const { folder, put, left, source } = watch(
      { "a.csv": "id\n1\n", ".full": "" },
      { "finished.path": "$/.full" },
    );
    await source.poll();
    put("b.csv", "id\n2\n");
    expect(await source.poll()).toEqual(rows(2));
    expect(source.stalled).toMatch(/a\.csv has been read but cannot be removed: EEXIST.*1 more/);
    rmSync(join(folder, ".full"));
    expect([await source.poll(), source.stalled, left()]).toEqual([[], null, [".full/a.csv", ".full/b.csv"]]);
  });

  const hasOtherDevice = existsSync("/dev/shm") && statSync("/dev/shm").dev !== statSync(tmpdir()).dev;

  test("a file is moved to another device", skipWhen(hasOtherDevice ? null : "/dev/shm"), async () => {
    const finished = temporaryFolder("/dev/shm");
    const { left, source } = watch({ "a.csv": "id\n1\n" }, { "finished.path": finished });
    await source.poll();
    expect([left(), readdirSync(finished)]).toEqual([[], ["a.csv"]]);
    expect(readFileSync(join(finished, "a.csv"), "utf8")).toBe("id\n1\n");
  });

  test("MOVEBYDATE uses the date of the file", async () => {
    const { folder, left, source } = watch({ "a.csv": "id\n1\n" }, { "cleanup.policy": "MOVEBYDATE" });
    utimesSync(join(folder, "a.csv"), 0, new Date(2020, 1, 29, 23, 30));
    await source.poll();
    expect(left()).toEqual(["finished/2020-02-29/a.csv"]);
  });

  test("a preview moves and deletes nothing", async () => {
    const files = { "a.csv": "id\n1,2\n", "b.csv": "id\n", "c.csv": "id\n3\n" };
    const { options, left } = watch(files, { "halt.on.error": false, "cleanup.policy": "DELETE" });
    const previewed = { ...folderSource.definition, read: folderSource.definition.sample! };
    expect(await new PolledSource({ ...folderSource, definition: previewed }, options).poll()).toEqual(
      rows(3),
    );
    expect(left()).toEqual(Object.keys(files));
  });

  test("moving files into the input folder is refused", async () => {
    const given = { topic: "t", ...watch({}, { "finished.path": "$/." }).options };
    const options = requireOptions(folderSource.options, configTexts(given));
    const problems = await folderSource.definition.check!({ options } as never);
    expect(Object.keys(problems)).toEqual(["finished.path"]);
  });
});
