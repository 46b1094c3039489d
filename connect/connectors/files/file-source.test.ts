// test: file-source follows a file through encodings, restarts and log rotation.
import {
  appendFileSync,
  closeSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { crc32, gzipSync, zstdCompressSync } from "node:zlib";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { PolledSource } from "../../../test/connect/file-tasks.ts";
import { temporaryFolder } from "../../../test/support/folders.ts";
import type { SourceOffset } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { fileSource } from "./file-source.ts";
import { LineDecoder } from "./line-decoder.ts";

function follow(content: string | Uint8Array | null, options = {}, offset?: SourceOffset) {
  const folder = temporaryFolder();
  const file = join(folder, "a.log");
  if (content !== null) writeFileSync(file, content);
  return { folder, file, source: new PolledSource(fileSource, { file, ...options }, offset) };
}

const skipping = { "file.missing.lines": "skip" };
const failing = { "file.missing.lines": "fail" };
const flagged = (text: string) => [{ problem: expect.stringContaining(text) }];

function writeOld(path: string, content: string | Uint8Array, seconds = 10_000): void {
  writeFileSync(path, content);
  utimesSync(path, seconds, seconds);
}

function cutOffArchive(): Uint8Array {
  return gzipSync(Array.from({ length: 300_000 }, (_, n) => n).join("\n")).subarray(0, 200_000);
}

describe("lines", () => {
  test("LF, CR LF and CR end a line, and an unfinished line waits", async () => {
    const { file, source } = follow("ä\r\nb\r\rc\r");
    expect(await source.poll()).toEqual(["ä", "b", "", "c"]);
    appendFileSync(file, "\nhalf");
    expect(await source.poll()).toEqual([]);
    appendFileSync(file, " of it\n");
    expect(await source.poll()).toEqual(["half of it"]);
    expect(source.offset.position).toBe(21);
  });

  test("lines and positions do not depend on where blocks end", () => {
    const text = fc.string({ unit: fc.constantFrom(..."a\r\n\u0a0d\u0100😀") });
    const name = fc.constantFrom("utf-8", "utf-16le");
    fc.assert(
      fc.property(text, name, fc.integer({ min: 1, max: 9 }), (content, encoding, size) => {
        const bytes = Buffer.from(`\uFEFF${content}\n`, encoding);
        const markBytes = encoding === "utf-8" ? 3 : 2;
        const decoder = new LineDecoder({ name: encoding, markBytes }, 0, new Uint8Array(0));
        const lines = [];
        for (let at = 0; at < bytes.length; at += size)
          lines.push(...decoder.push(bytes.subarray(at, at + size)));
        expect(lines.map((line) => line.text)).toEqual(`${content}\n`.split(/\r\n|\r|\n/).slice(0, -1));
        for (const line of lines) expect(bytes.toString(encoding, line.start, line.end)).toContain(line.text);
      }),
    );
  });

  test.each([
    ["UTF-8 with a byte order mark", Buffer.from("\uFEFFMüller\r\n€\r\n"), {}],
    ["UTF-16LE", Buffer.from("\uFEFFMüller\r\n€\r\n", "utf16le"), {}],
    ["UTF-16BE", Buffer.from("\uFEFFMüller\r\n€\r\n", "utf16le").swap16(), {}],
    ["windows-1252", Buffer.from("M\xfcller\r\n\x80\r\n", "latin1"), { "file.charset": "Cp1252" }],
  ])("file-source reads %s, and resumes in the middle of a block", async (_name, bytes, options) => {
    const { source } = follow(bytes, { ...options, "batch.size": 1 });
    expect(await source.poll(([record]) => record?.value && source.restart())).toEqual(["Müller"]);
    expect(await source.poll()).toEqual(["€"]);
  });

  test("invalid bytes are never replaced in silence", async () => {
    const bytes = Buffer.from("a\nM\xfcller\nb\n", "latin1");
    const { source } = follow(bytes);
    await expect(source.poll()).rejects.toThrow(/a\.log: the line at byte 2 .* file\.charset/);
    expect(source.offset.position).toBe(2);
    source.toleratesErrors = true;
    expect(await source.poll()).toEqual(["b"]);
    const replacing = follow(bytes, { "file.invalid.bytes": "replace" }).source;
    expect(await replacing.poll()).toEqual(["a", "M\ufffdller", "b"]);
    expect([...replacing.warnings]).toEqual([expect.stringContaining("U+FFFD")]);
  });

  test("a missing file shows as stalled until it appears", async () => {
    const { file, source } = follow(null);
    await source.poll();
    expect(source.stalled).toBe(`${file} does not exist`);
    writeFileSync(file, "a\n");
    expect(await source.poll()).toEqual(["a"]);
    expect(source.stalled).toBeNull();
  });

  test.each([
    ["at the start of a line", 7, ["second", "third"]],
    ["inside a line, as Kafka's are after non-ASCII text", 11, ["second", "third"]],
  ])("file-source continues from a bare position %s", async (_name, position, lines) => {
    expect(await follow("äöü\nsecond\nthird\n", {}, { position }).source.poll()).toEqual(lines);
  });
});

describe("rotation", () => {
  const rotations: Record<string, (file: string) => void> = {
    renamed: (file) => renameSync(file, `${file}.1`),
    "renamed with a date": (file) => renameSync(file, file.replace(/\.log$/, "-2026-01-31.log")),
    "copied and truncated": (file) => {
      copyFileSync(file, `${file}.1`);
      truncateSync(file);
    },
    "compressed with zstd": (file) => {
      writeFileSync(`${file}.1.zst`, zstdCompressSync("old 1\nold 2\nold 3"));
      rmSync(file);
    },
    compressed: (file) => {
      writeFileSync(`${file}.1.gz`, gzipSync("old 1\nold 2\nold 3"));
      rmSync(file);
    },
  };
  const cases = Object.keys(rotations).flatMap((name) => [
    [name, "running"],
    [name, "stopped"],
  ]);

  test.each(cases)("no line is lost or torn when the log is %s while the task is %s", async (name, state) => {
    const { file, source } = follow("old 1\n");
    await source.poll();
    if (state === "stopped") source.restart();
    appendFileSync(file, "old 2\nold 3");
    rotations[name]!(file);
    appendFileSync(file, "a longer new line 1\nnew 2\n");
    expect(await source.poll()).toEqual(["old 2", "old 3", "a longer new line 1", "new 2"]);
    expect(await source.poll()).toEqual([]);
    expect([...source.warnings]).toEqual([]);
  });

  test.each(cases)("a log that did not exist appears and is %s while the task is %s", async (name, state) => {
    const { file, source } = follow(null);
    writeFileSync(`${file}.2`, "from before the start\n");
    utimesSync(`${file}.2`, 1, 1);
    await source.poll();
    expect(source.offset.position).toBe(0);
    if (state === "stopped") source.restart();
    writeFileSync(file, "old 1\nold 2\nold 3");
    rotations[name]!(file);
    appendFileSync(file, "new\n");
    expect(await source.poll()).toEqual(["old 1", "old 2", "old 3", "new"]);
    expect(await source.poll()).toEqual([]);
    expect([...source.warnings]).toEqual([]);
  });

  test("a log whose folder did not exist is read from its oldest file, across restarts", async () => {
    const folder = join(temporaryFolder(), "logs");
    const file = join(folder, "a.log");
    const source = new PolledSource(fileSource, { file, "batch.size": 1 });
    await source.poll();
    source.restart();
    mkdirSync(folder);
    for (const [index, ending] of [".2", ".1", ""].entries()) {
      writeFileSync(file + ending, `${index}a\n${index}b\n`);
      const seconds = Math.floor(Date.now() / 1_000) + index;
      utimesSync(file + ending, seconds, seconds);
    }
    for (let polls = 0; polls < 8; polls++) await source.poll(() => source.restart());
    expect(source.records.map(({ value }) => value)).toEqual(["0a", "0b", "1a", "1b", "2a", "2b"]);
  });

  test("old files that turn up after the first poll stay unread", async () => {
    const { file, source } = follow(null);
    await source.poll();
    writeFileSync(`${file}.1`, "last year\n");
    utimesSync(`${file}.1`, 10_000, 10_000);
    writeFileSync(file, "new\n");
    expect(await source.poll()).toEqual(["new"]);
  });

  test.each([
    ["has only the header", -86_400],
    ["is dated tomorrow", 86_400],
  ])("an old file that %s hides no later one", async (_, ageSeconds) => {
    const { file, source } = follow(null);
    const old = `${file}-2026-01-01`;
    writeFileSync(old, "id\n");
    utimesSync(old, Date.now() / 1_000 + ageSeconds, Date.now() / 1_000 + ageSeconds);
    await source.poll();
    writeFileSync(`${file}-2026-01-02`, "id\n1\n");
    writeFileSync(file, "id\n2\n");
    expect(await source.poll()).toEqual(["id", "1", "id", "2"]);
  });

  test.each<[string, (file: string) => void, (file: string) => void]>([
    ["an archive is cut off", (file) => writeOld(`${file}.1.gz`, cutOffArchive()), () => {}],
    [
      "one gets a late line",
      (file) => writeOld(`${file}.1`, "old\n".repeat(100)),
      (file) => appendFileSync(`${file}.1`, "late\n"),
    ],
    [
      "many are dated by a clock that is ahead",
      (file) => {
        for (let n = 1; n <= 40; n++) writeOld(`${file}.${n}`, `old ${n}\n`, Date.now() / 1_000 + 60 - n);
      },
      () => {},
    ],
  ])("files from before the first poll stay unread if %s", async (_, before, after) => {
    const { file, source } = follow(null);
    before(file);
    await source.poll();
    after(file);
    writeFileSync(file, "new\n");
    expect(await source.poll()).toEqual(["new"]);
  });

  test("an unreadable file that replaces an old one before the log is seen is flagged", async () => {
    const { file, source } = follow(null);
    writeOld(`${file}.1.xz`, "old");
    await source.poll();
    writeFileSync(`${file}.1.xz`, "new");
    await source.poll();
    expect(source.raised).toMatchObject(flagged("cannot be read"));
  });

  test("a file rotated before the first poll stays unread if it is compressed later", async () => {
    const { file, source } = follow(null);
    writeFileSync(`${file}.1`, "before\n");
    utimesSync(`${file}.1`, 1, 1);
    await source.poll();
    writeFileSync(`${file}.1.gz`, gzipSync("before\n"));
    rmSync(`${file}.1`);
    writeFileSync(file, "new\n");
    expect(await source.poll()).toEqual(["new"]);
  });

  test.each(cases)(
    "a log that was empty at the last poll is %s while the task is %s",
    async (name, state) => {
      const { file, source } = follow("");
      writeFileSync(`${file}.2`, "from before the start\n");
      utimesSync(`${file}.2`, 1, 1);
      utimesSync(file, 2, 2);
      await source.poll();
      if (state === "stopped") source.restart();
      appendFileSync(file, "old 1\nold 2\nold 3");
      rotations[name]!(file);
      // gzip keeps the modification time.
      if (name === "compressed") utimesSync(`${file}.1.gz`, 3, 3);
      appendFileSync(file, "new\n");
      expect(await source.poll()).toEqual(["old 1", "old 2", "old 3", "new"]);
      expect(await source.poll()).toEqual([]);
    },
  );

  test("the rotated file is followed until the writer moves to the new one", async () => {
    const { file, source } = follow("1\n");
    await source.poll();
    renameSync(file, `${file}.1`);
    writeFileSync(file, "");
    appendFileSync(`${file}.1`, "2\nthr");
    expect(await source.poll()).toEqual(["2"]);
    appendFileSync(`${file}.1`, "ee\n");
    appendFileSync(file, "1\n");
    expect(await source.poll()).toEqual(["three", "1"]);
  });

  test("several rotations during a stop are read in order, but no other log", async () => {
    const { folder, file, source } = follow("1\n");
    await source.poll();
    source.restart();
    appendFileSync(file, "2\n");
    renameSync(file, `${file}.3`);
    writeFileSync(`${file}.4`, "0\n");
    writeFileSync(`${file}.2.gz`, gzipSync("3\n"));
    writeFileSync(`${file}.1`, "4\n");
    for (const [suffix, time] of Object.entries({ 4: 1, 3: 2, "2.gz": 2, 1: 3 }))
      utimesSync(`${file}.${suffix}`, time, time);
    writeFileSync(join(folder, "a-2.log"), "another program\n");
    writeFileSync(file, "5\n");
    expect(await source.poll()).toEqual(["2", "3", "4", "5"]);
  });

  // The log is renamed or compressed to the first name. The files are modified in the order given.
  test.each<[string, string, Record<string, string>, string]>([
    ["late compression", "a.log.2.gz", { "a.log.1": "3", "a.log.2.gz": "" }, "2 3 4"],
    ["dates", "a-20260101.log.gz", { "a-20260102.log": "3", "a-20260101.log.gz": "" }, "2 3 4"],
    ["a late write", "a.log.3", { "a.log.2": "3", "a.log.3": "", "a.log.1": "3b" }, "2 3 3b 4"],
    ["months first", "a-12-29-2026-9.log", { "a-12-29-2026-9.log": "", "a-12-29-2026-10.log": "3" }, "2 3 4"],
    ["days first", "a-31-12-26.log.gz", { "a-31-12-26.log.gz": "", "a-01-01-27.log.gz": "3" }, "2 3 4"],
    ["no year", "a-12-31.log", { "a-12-31.log": "", "a-01-01.log": "3" }, "2 3 4"],
    ["a backup", "a.log.1", { "a.log.1": "", "a.log.bak": "other" }, "2 4"],
    ["a dated backup", "a.log.1", { "a.log.1": "", "a.log.20260101": "1" }, "2 4"],
    ["rising numbers", "a.log.1", { "a.log.1": "", "a.log.2": "3" }, "2 3 4"],
    [
      "rising numbers, compressed out of order",
      "a.log.1.gz",
      { "a.log.2.gz": "3", "a.log.1.gz": "" },
      "2 3 4",
    ],
  ])("rotated files are read once and in order despite %s", async (_name, own, files, lines) => {
    for (const isStopped of [true, false]) {
      const { folder, file, source } = follow("1\n");
      await source.poll();
      if (isStopped) source.restart();
      appendFileSync(file, "2\n");
      if (own.endsWith(".gz")) writeFileSync(join(folder, own), gzipSync("1\n2\n"));
      else renameSync(file, join(folder, own));
      let time = Date.now() / 1_000;
      for (const [name, line] of Object.entries(files)) {
        const path = join(folder, name);
        if (name !== own) writeFileSync(path, name.endsWith(".gz") ? gzipSync(`${line}\n`) : `${line}\n`);
        utimesSync(path, ++time, time);
      }
      rmSync(file, { force: true });
      writeFileSync(file, "4\n");
      expect((await source.poll()).join(" ")).toBe(lines);
      expect([...source.warnings]).toEqual([]);
    }
  });

  test("a rotation while the previous file is being read loses nothing", async () => {
    const { file, source } = follow("1\n");
    await source.poll();
    appendFileSync(file, "2\n");
    copyFileSync(file, `${file}-20260101`);
    writeFileSync(file, "3\n");
    await source.poll(([record]) => {
      if (record?.value !== "2") return;
      copyFileSync(file, `${file}-20260102`);
      writeFileSync(file, "4\n");
    });
    await source.poll();
    expect(source.records.map(({ value }) => value)).toEqual(["1", "2", "3", "4"]);
  });

  test("a deleted file is read to its end, and a loss during a stop is flagged", async () => {
    const { file, source } = follow("1\n");
    await source.poll();
    appendFileSync(file, "2\n");
    rmSync(file);
    writeFileSync(file, "3\n");
    expect(await source.poll()).toEqual(["2", "3"]);
    source.restart();
    writeFileSync(file, "4\n5\n");
    expect([await source.poll(), source.raised]).toMatchObject([["4", "5"], flagged("after byte 2")]);
  });

  test.each([
    ["a.log.2", "a.log.1.xz", "cannot be read", ["3"]],
    ["a.log.3", "a.log.1", "is missing", ["2", "3"]],
    ["a.log.2", "other", "is missing", ["3"]],
    ["a.log.1", "a.log-20260101", "where it belongs", ["2", "3"]],
  ])("after %s, %s is flagged unless file.missing.lines is set", async (own, next, problem, lines) => {
    const { folder, file, source } = follow("1\n");
    await source.poll();
    renameSync(file, join(folder, own));
    writeOld(join(folder, next), "2\n", 4e9);
    writeFileSync(file, "3\n");
    const [strict, lenient] = [failing, skipping].map(
      (more) => new PolledSource(fileSource, { file, ...more }, source.offset),
    );
    await expect(strict!.poll()).rejects.toThrow(new RegExp(`${problem}.*file.missing.lines=skip`));
    expect([(await lenient!.poll()).at(-1), lenient!.raised]).toEqual(["3", []]);
    expect([await source.poll(), await source.poll()]).toEqual([lines, []]);
    expect(source.raised).toMatchObject(flagged(problem));
  });

  test("an archive that is cut off is read as far as it goes, and flagged", async () => {
    const { file, source } = follow("first\n");
    await source.poll();
    renameSync(file, `${file}.2`);
    writeOld(`${file}.1.gz`, cutOffArchive(), 4e9);
    writeFileSync(file, "last\n");
    const lines = await source.poll();
    expect([lines[0], lines.at(-1), await source.poll()]).toEqual(["0", "last", []]);
    expect(source.raised).toMatchObject(flagged("is damaged"));
  });

  test("if neither names nor times give an order, the files are read once and flagged", async () => {
    const { folder, file, source } = follow("1\n");
    utimesSync(file, 1, 1);
    await source.poll();
    const own = join(folder, "a-12-30.log");
    renameSync(file, own);
    writeOld(join(folder, "a-12-31.log"), "3\n", 2);
    appendFileSync(own, "2\n");
    expect([await source.poll(), await source.poll()]).toEqual([["2"], []]);
    writeFileSync(file, "4\n");
    expect([await source.poll(), await source.poll()]).toEqual([["3", "4"], []]);
    expect(source.raised).toMatchObject(flagged("where it belongs"));
  });

  test("numbers that can count either way are flagged unless the numbering is set", async () => {
    const { file, source } = follow("1\n");
    for (const number of [1, 2]) writeFileSync(`${file}.${number}.gz`, gzipSync("0\n"));
    await source.poll();
    source.restart();
    writeOld(`${file}.1.gz`, gzipSync("1\n"), 4e9);
    writeFileSync(`${file}.2.gz`, gzipSync("2\n"));
    writeFileSync(file, "3\n");
    const [strict, told] = ["auto", "highest-is-newest"].map(
      (numbering) =>
        new PolledSource(fileSource, { file, "file.rotation.numbering": numbering }, source.offset),
    );
    await expect(strict!.poll()).rejects.toThrow("Set file.rotation.numbering");
    expect([await told!.poll(), told!.raised]).toEqual([["2", "3"], []]);
    expect([await source.poll(), await source.poll()]).toEqual([["2", "3"], []]);
    expect(source.raised).toMatchObject(flagged("not certain"));
  });

  // Some setups keep the modification time when they compress, and some do not.
  const setups = ["create", "copytruncate"].flatMap((mode) =>
    [1, 2, 9].flatMap((compressedFrom) =>
      [true, false].map((keepsTime) => ({ mode, compressedFrom, keepsTime })),
    ),
  );

  test.each(setups)("logrotate needs no settings with %j", async ({ mode, compressedFrom, keepsTime }) => {
    const { file, source } = follow("");
    const lines: string[] = [];
    let time = 1e9 + 0.5;
    const touch = (path: string): void => utimesSync(path, ++time, time);
    const write = (line: string): void => {
      lines.push(line);
      appendFileSync(file, `${line}\n`);
      touch(file);
    };
    const nameOf = (number: number): string => `${file}.${number}${number >= compressedFrom ? ".gz" : ""}`;
    const rotate = (): void => {
      rmSync(nameOf(4), { force: true });
      for (const number of [3, 2, 1, 0]) {
        const from = number === 0 ? file : nameOf(number);
        if (!existsSync(from)) continue;
        const to = nameOf(number + 1);
        const isCopied = number === 0 && mode === "copytruncate";
        if (number + 1 === compressedFrom || isCopied) {
          const seconds = statSync(from).mtimeMs / 1_000;
          writeFileSync(to, to.endsWith(".gz") ? gzipSync(readFileSync(from)) : readFileSync(from));
          if (keepsTime && !isCopied) utimesSync(to, seconds, seconds);
          else touch(to);
          if (!isCopied) rmSync(from);
        } else renameSync(from, to);
      }
      writeFileSync(file, "");
      write("header");
    };
    write("header");
    await source.poll();
    for (const [round, rotations] of [1, 1, 2, 1, 3, 1, 2].entries()) {
      if (round % 3 !== 0) source.restart();
      for (let count = 0; count < rotations; count++) {
        write(`line ${lines.length}`);
        rotate();
      }
      if (round % 2 === 0) write(`line ${lines.length}`);
      await source.poll();
    }
    expect(source.records.map(({ value }) => value)).toEqual(lines);
  });

  test.each(["running", "stopped"])("late writes to the rotated file are read (%s)", async (state) => {
    const { file, source } = follow("1\n");
    await source.poll();
    const writer = openSync(file, "a");
    renameSync(file, `${file}.1`);
    if (existsSync("/proc")) writeSync(writer, "25");
    writeFileSync(file, "2\n");
    expect(await source.poll()).toEqual(["2"]);
    if (state === "stopped") source.restart();
    writeSync(writer, existsSync("/proc") ? "00\n" : "2500\n");
    closeSync(writer);
    appendFileSync(file, "3\n");
    expect([await source.poll(), await source.poll()]).toEqual([["2500", "3"], []]);
  });

  test.each(["lines", "nothing"])("an empty log is rotated to xz with %s in it", async (content) => {
    const { file, source } = follow("");
    utimesSync(file, 1_000, 1_000);
    await source.poll();
    source.restart();
    renameSync(file, `${file}.1`);
    writeFileSync(file, "3\n");
    writeFileSync(`${file}.1.xz`, "packed");
    rmSync(`${file}.1`);
    if (content === "nothing") utimesSync(`${file}.1.xz`, 1_000, 1_000);
    expect(await source.poll()).toEqual(["3"]);
    expect(source.raised).toMatchObject(content === "nothing" ? [] : flagged("1.xz cannot be read"));
  });

  test("neither xz while the log is open nor a truncation after it was read loses a line", async () => {
    const { file, source } = follow("1\n");
    await source.poll();
    writeFileSync(file, "2\n");
    expect(await source.poll()).toEqual(["2"]);
    appendFileSync(file, "3\n");
    writeFileSync(`${file}.1.xz`, "packed");
    rmSync(file);
    writeFileSync(file, "4\n");
    expect(await source.poll()).toEqual(["3", "4"]);
  });

  test("an offset with only an inode and a checksum is continued across rotations", async () => {
    const { file } = follow("1\n2\n");
    const offset = { position: 2, inode: String(statSync(file).ino), checksum: crc32("1\n") };
    renameSync(file, `${file}.2`);
    utimesSync(`${file}.2`, 1, 1);
    writeFileSync(`${file}.1`, "3\n");
    writeFileSync(file, "4\n");
    expect(await new PolledSource(fileSource, { file }, offset).poll()).toEqual(["2", "3", "4"]);
  });

  test("a new file that ends like the old one is not the old one", async () => {
    const { file, source } = follow(`old\n${"same\n".repeat(99)}`);
    await source.poll();
    source.restart();
    copyFileSync(file, `${file}.1`);
    writeFileSync(file, `new\n${"same\n".repeat(99)}`);
    expect(await source.poll()).toHaveLength(100);
  });

  test("a file that is replaced with a longer copy is continued", async () => {
    const { file, source } = follow("1\n");
    await source.poll();
    writeFileSync(`${file}.new`, "1\n2\n");
    renameSync(`${file}.new`, file);
    expect(await source.poll()).toEqual(["2"]);
  });

  test("a truncation between two blocks tears no line", async () => {
    const lines = (letter: string): string => `${letter.repeat(9_999)}\n`.repeat(30);
    const { file, source } = follow(lines("a"), skipping);
    await source.poll(([record]) => record?.value && writeFileSync(file, lines("b")));
    await source.poll();
    const values = source.records.map(({ value }) => value);
    expect(values).toEqual([...Array(26).fill("a".repeat(9_999)), ...Array(30).fill("b".repeat(9_999))]);
  });

  test("the zeros before the next line of a writer that kept its position are skipped", async () => {
    expect(await follow("\0\0\0\0\0\0next\n").source.poll()).toEqual(["next"]);
  });

  test("a symbolic link is followed to each new target, if that is allowed", async () => {
    const { folder, file, source } = follow(null);
    writeFileSync(join(folder, "monday"), "1\n");
    writeFileSync(join(folder, "tuesday"), "3\n");
    symlinkSync("monday", file);
    await source.poll();
    appendFileSync(file, "2\n");
    rmSync(file);
    symlinkSync("tuesday", file);
    expect(await source.poll()).toEqual(["2", "3"]);
    source.checkPath = () => {
      throw new ConfigError("outside files.allowed");
    };
    await expect(source.poll()).rejects.toThrow("files.allowed");
  });
});
