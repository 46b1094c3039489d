// test: file-sink's formats, and its file after crashes, rotation and a full disk.
import { execFileSync, spawnSync } from "node:child_process";
import {
  appendFileSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { skipWhen } from "../../../test/parts/missing.ts";
import { temporaryFolder } from "../../../test/support/folders.ts";
import { Decimal } from "../../data/schema.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { tryOut } from "../../try-out.ts";
import { fileSink } from "./file-sink.ts";

const newFile = (): string => join(temporaryFolder(), "out");
const content = (file: string): string => readFileSync(file, "utf8");

async function task(file: string, options = {}, note = "") {
  const rejected: string[] = [];
  const writer = await fileSink.definition.open!({
    options: requireOptions(fileSink.options, configTexts({ file, ...options })),
    checkPath: () => {},
    warn: () => {},
    noteOf: () => note,
    reject: async (_record: unknown, reason: string) => void rejected.push(reason),
  } as never);
  onTestFinished(async () => await writer[Symbol.asyncDispose]!());
  const origin = { topic: "t", partition: 0 };
  const write = async (...values: unknown[]): Promise<void> =>
    await writer.write(values.map((value) => ({ value, valueSchema: null, origin })) as never);
  return { write, rejected, note: () => writer.note!("t", 0) };
}

test("batches of any size and in any script follow each other unchanged", async () => {
  const file = newFile();
  const { write } = await task(file);
  const batches = [["a", "€".repeat(100), "😀"], [""], ["€".repeat(3_000_000), "b"], ["c"]];
  for (const batch of batches) await write(...batch);
  expect(content(file) === `${batches.flat().join("\n")}\n`).toBe(true);
});

test("values are valid JSON on one line, with exact numbers", async () => {
  const value = { text: "a\nb\u0001", id: 2n ** 63n, price: Decimal.parse("0.10"), at: new Date(0) };
  const json =
    '{"text":"a\\nb\\u0001","id":9223372036854775808,"price":0.10,"at":"1970-01-01T00:00:00.000Z"}';
  const records = [{ value }, { value: 'x\n"y"' }, { value: null }];
  const text = newFile();
  const strict = newFile();
  await tryOut(fileSink, { options: { file: text }, records });
  await tryOut(fileSink, { options: { file: strict, format: "json" }, records });
  expect(content(text)).toBe(`${json}\nx\n"y"\nnull\n`);
  expect(content(strict)).toBe(`${json}\n"x\\n\\"y\\""\nnull\n`);
});

test("a write resolves only after a sync, and is undone if that fails", async () => {
  const file = newFile();
  const { write } = await task(file);
  await write("a");
  await using handle = await open(file);
  const sync = vi.spyOn(Object.getPrototypeOf(handle), "datasync").mockRejectedValueOnce(new Error("EIO"));
  onTestFinished(() => sync.mockRestore());
  await expect(write("b")).rejects.toThrow(`Cannot write to ${file}: EIO`);
  expect(content(file)).toBe("a\n");
});

const missingPrlimit = spawnSync("prlimit", ["--version"]).status === 0 ? null : "prlimit (util-linux)";

test("a write that runs out of space leaves no partial line", skipWhen(missingPrlimit), async () => {
  const file = newFile();
  const { write, rejected } = await task(file);
  const limit = (bytes: string): unknown =>
    execFileSync("prlimit", ["--pid", String(process.pid), `--fsize=${bytes}:`]);
  await write("a");
  limit("1000000");
  await expect(write("b", "c".repeat(2_000_000)).finally(() => limit("unlimited"))).rejects.toThrow("EFBIG");
  expect([content(file), rejected]).toEqual(["a\n", []]);
});

test("a line that a crash tore is removed, but another author's last line is kept", async () => {
  const file = newFile();
  writeFileSync(file, "a title");
  const first = await task(file);
  await first.write({ id: 1 });
  appendFileSync(file, '{"id":2}\n{"id":3');
  await (await task(file, {}, first.note())).write({ id: 2 });
  expect(content(file)).toBe('a title\n{"id":1}\n{"id":2}\n{"id":2}\n');
  const uncommitted = newFile();
  writeFileSync(uncommitted, '{"id":1}\n{"i');
  await (await task(uncommitted)).write({ id: 1 }, { id: 2 });
  expect(content(uncommitted)).toBe('{"id":1}\n{"id":1}\n{"id":2}\n');
});

test("a CSV row that a crash tore at a line break inside a cell is removed", async () => {
  const file = newFile();
  const first = await task(file, { format: "csv" });
  await first.write({ a: "x\ny" });
  appendFileSync(file, '"torn\n');
  await (await task(file, { format: "csv" }, first.note())).write({ a: 1 });
  expect(content(file)).toBe('"a"\r\n"x\ny"\r\n1\r\n');
});

test("tasks that share a file write one header and whole lines", async () => {
  const file = newFile();
  const tasks = await Promise.all([..."abc"].map(() => task(file, { format: "csv" })));
  await Promise.all(
    tasks.map(async ({ write }, id) => {
      for (let round = 0; round < 3; round++) await write({ id, text: String(id).repeat(700_000) });
    }),
  );
  const lines = content(file).split("\r\n");
  const shortened = lines.map((line) => line.replace(/0{700000}|1{700000}|2{700000}/, "…"));
  const rows = [0, 0, 0, 1, 1, 1, 2, 2, 2].map((id) => `${id},"…"`);
  expect([shortened[0], ...shortened.slice(1, -1).sort()]).toEqual(['"id","text"', ...rows]);
  expect(readdirSync(dirname(file))).toEqual(["out"]);
});

test.each([
  ["renamed", (file: string) => renameSync(file, `${file}.1`)],
  ["deleted", (file: string) => rmSync(file)],
  ["truncated", (file: string) => truncateSync(file)],
])("a file that is %s is started again, with its header", async (_name, rotate) => {
  const file = newFile();
  const { write } = await task(file, { format: "csv" });
  await write({ id: 1 });
  rotate(file);
  await write({ id: 2 });
  expect(content(file)).toBe('"id"\r\n2\r\n');
});

test("CSV rows follow the file's header, and a new field is never dropped", async () => {
  const file = newFile();
  writeFileSync(file, "\uFEFFb,'=a\r\n1,2\r\n");
  const { write, rejected } = await task(file, { format: "csv" });
  await write({ "=a": 4, b: 3 });
  await expect(write({ b: 5, c: 6 })).rejects.toThrow('has no column for "c"');
  expect([content(file), rejected]).toEqual(["\uFEFFb,'=a\r\n1,2\r\n3,4\r\n", []]);
  const listed = await task(newFile(), { format: "csv", "csv.columns": "a" });
  await listed.write({ a: 1 }, { c: 2 });
  expect(listed.rejected).toEqual([expect.stringContaining('no column for "c"')]);
});

test("standard output gets the header once, and its errors fail the write", async () => {
  const written: unknown[] = [];
  const output = vi
    .spyOn(process.stdout, "write")
    .mockImplementation(((text: string, done: (error?: Error) => void) =>
      done(written.push(text) > 2 ? new Error("EPIPE") : undefined)) as never);
  onTestFinished(() => output.mockRestore());
  const { write } = await task("", { format: "csv" });
  await write({ id: 1 });
  await write({ id: 2 });
  expect(written).toEqual(['"id"\r\n1\r\n', "2\r\n"]);
  await expect(write({ id: 3 })).rejects.toThrow("EPIPE");
});
