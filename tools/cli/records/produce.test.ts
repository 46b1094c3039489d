// test: `ottla produce` writes files as people have them to a real broker, and the test reads them back.
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { OpenInput } from "../../../base/formats/read-input.ts";
import { csvFiles, type InputFile, jsonFiles } from "../../../test/support/commands/input-files.ts";
import { type MainEnd, runMain } from "../../../test/support/commands/run-main.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/cluster.ts";
import { writeAll } from "./write-records.ts";

const folder = suiteFolder();
let cluster: Cluster;
let topics = 0;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster.stop());

async function newTopic(configs: Record<string, string> = {}): Promise<string> {
  const topic = `input-${++topics}`;
  await cluster.createTopic(topic, { partitions: 1, configs });
  return topic;
}

interface Held {
  readonly values: Buffer[];
  readonly keys: (string | null)[];
}

async function heldBy(topic: string): Promise<Held> {
  const consumer = cluster.consumer();
  await consumer.assign([{ topic, from: "earliest" }]);
  const held: Held = { values: [], keys: [] };
  for await (const { key, value } of consumer.readToEnd()) {
    held.values.push(Buffer.from(value ?? []));
    held.keys.push(key === null ? null : Buffer.from(key).toString());
  }
  await consumer.close();
  return held;
}

function produce(
  topic: string,
  args: readonly string[],
  input?: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<MainEnd> {
  const given = input === undefined ? {} : { input };
  return runMain(["produce", topic, "--bootstrap", cluster.bootstrap, ...args], given);
}

async function check({ name, content, options = [], values, keys, says }: InputFile): Promise<void> {
  const path = join(folder, name);
  writeFileSync(path, content);
  const topic = await newTopic();
  const { code, out, err } = await produce(topic, ["--input", path, ...options]);
  const held = await heldBy(topic);
  expect(held.values.map(String)).toEqual(values);
  if (keys !== undefined) expect(held.keys).toEqual(keys);
  for (const text of says ?? []) expect(err).toContain(text);
  expect(code).toBe(says === undefined ? 0 : 2);
  expect(out).toContain(`${values.length} ${values.length === 1 ? "record" : "records"} written`);
}

describe("produce --input", () => {
  it.each([...csvFiles, ...jsonFiles])("reads $name whole, or refuses it with its line", check);
});

/** Splits the input into chunks, as a pipe does. */
const pieces = (text: string | Uint8Array, size: number): Uint8Array[] => {
  const bytes = Buffer.from(text as string);
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
    bytes.subarray(at * size, at * size + size),
  );
};

describe("produce from standard input", () => {
  const rows = ['{"id":"1","name":"Ann"}', '{"id":"2","name":"Bob"}'];

  it.each([
    ["lines that could be a table", "id,name\n1,Ann\n", [], ["id,name", "1,Ann"]],
    ["a table that is named", "id,name\n1,Ann\n2,Bob\n", ["--format", "csv"], rows],
    ["a table with the key", "name;id\nAnn;x\n", ["--key", "id"], ['{"name":"Ann","id":"x"}']],
    ["a line with an array", '[{"id":1},{"id":2}]\n', [], ['[{"id":1},{"id":2}]']],
    ["an array on one line", '[{"id":1},{"id":2}]', ["--format", "json"], ['{"id":1}', '{"id":2}']],
    ["an array over lines", '[\n{"id":1},\n{"id":2}]', [], ['{"id":1}', '{"id":2}']],
    ["an object over lines", '{\n  "id": 1,\n  "a": " [ "\n}\n', [], ['{"id":1,"a":" [ "}']],
    ["lines with an array each", "[1,2]\n[3]\n", [], ["[1,2]", "[3]"]],
    ["a log", "[2026-01-01] start\n{ x }\n", [], ["[2026-01-01] start", "{ x }"]],
    ["prose", "Dear Ann, Bob\nsee you\n\n at 5, Cem", [], ["Dear Ann, Bob", "see you", " at 5, Cem"]],
    ["keys before values", "a:1:2\r\nb:", ["--key-separator", ":"], ["1:2", ""]],
  ] as const)("%s", async (_name, text, options, values) => {
    for (const size of [1, 1_000]) {
      const topic = await newTopic();
      expect(await produce(topic, options, pieces(text, size))).toMatchObject({ code: 0 });
      expect((await heldBy(topic)).values.map(String)).toEqual(values);
    }
  });

  it("passes the bytes of text lines as they are", async () => {
    const topic = await newTopic();
    const line = Buffer.from(
      Array.from({ length: 256 }, (_, at) => at).filter((at) => at !== 10 && at !== 13),
    );
    await produce(topic, ["--format", "text"], [line, Buffer.from("\n"), line]);
    expect((await heldBy(topic)).values).toEqual([line, line]);
  });
});

describe("produce", () => {
  it("goes on after a failure where --skip says, and writes each record once", async () => {
    const topic = await newTopic();
    const path = join(folder, "mended.csv");
    writeFileSync(path, 'id\n1\n2,"x\n3\n');
    const { err } = await produce(topic, ["--input", path]);
    const skip = /--skip \d+/.exec(err)![0].split(" ");
    writeFileSync(path, "id\n1\n2\n3\n");
    expect(await produce(topic, ["--input", path, ...skip])).toMatchObject({ code: 0 });
    expect((await heldBy(topic)).values.map(String)).toEqual(['{"id":"1"}', '{"id":"2"}', '{"id":"3"}']);
    const beyond = await produce(topic, ["--input", path, "--skip", "4"]);
    expect(beyond).toMatchObject({ code: 2 });
    expect(beyond.err).toContain("has only 3 records");
  });

  it("writes a long line where the topic allows it, and says how to where it does not", async () => {
    const path = join(folder, "long.txt");
    writeFileSync(path, `a\n${"x".repeat(1_200_000)}\n`);
    const options = ["--input", path, "--max-record-size", "2M"];
    const refused = await produce(await newTopic(), options);
    expect(refused.code).toBe(2);
    expect(refused.err).toMatch(/line 2: the record has 1200000 bytes, more than the topic allows.*--skip 1/);
    const topic = await newTopic({ "max.message.bytes": "2000000" });
    expect(await produce(topic, options)).toMatchObject({ code: 0 });
    expect((await heldBy(topic)).values.map(({ length }) => length)).toEqual([1, 1_200_000]);
  });

  it("says when it is stopped where the rest of the file begins", async () => {
    const topic = await newTopic();
    const stop = new AbortController();
    const record = (line: number) => ({
      line,
      value: `line ${line}`,
      names: () => [],
      field: () => undefined,
    });
    async function* records() {
      yield [record(1), record(2)];
      stop.abort();
      yield [record(3)];
    }
    const input: OpenInput = {
      name: "f.txt",
      format: { kind: "text" },
      isStream: false,
      records: records(),
      close() {},
    };
    const { written, fault } = await writeAll({
      producer: cluster.producer(),
      transaction: null,
      input,
      stop: stop.signal,
      shared: { topic },
      skip: 0,
      key: null,
      keySeparator: null,
      onProgress() {},
    });
    expect([written, fault?.message]).toEqual([2, "stopped; to write the rest of f.txt: --skip 2"]);
    expect((await heldBy(topic)).values.map(String)).toEqual(["line 1", "line 2"]);
  });

  it("writes what came on standard input until Ctrl-C", async () => {
    const topic = await newTopic();
    async function* lines(): AsyncGenerator<Uint8Array> {
      yield Buffer.from("one\ntwo\n");
      setImmediate(() => process.emit("SIGINT", "SIGINT"));
      await new Promise(() => {});
    }
    const { code, out } = await produce(topic, [], lines());
    expect([code, out]).toEqual([0, expect.stringContaining("2 records written")]);
  });

  it.each([
    [["--input", "/nowhere/f.csv"], "cannot read --input /nowhere/f.csv: ENOENT"],
    [["--input", tmpdir()], "it is a folder"],
    [["--key", "nr"], 'line 2: no column or field "nr"; available: id, name'],
    [["--encoding", "klingon"], 'unknown encoding "klingon"'],
    [["--format", "csv", "--delimiter", "ab"], "one character"],
  ])("refuses %j", async (options, says) => {
    const path = join(folder, "plain.csv");
    writeFileSync(path, "id,name\n1,Ann\n");
    const { code, err } = await produce("none", ["--input", path, ...options]);
    expect(err).toContain(says);
    expect(code).toBe(2);
  });

  it.each([
    ["sheet.csv", "PK\u0003\u0004...", "an Excel workbook"],
    ["half.csv", Buffer.from("i\0d\0,\0"), "UTF-16 without a byte order mark"],
    ["two.csv", "a,b;c\n1,2;3\n", "--delimiter"],
  ])("refuses %s", async (name, content, says) => {
    writeFileSync(join(folder, name), content);
    const { code, err } = await produce("none", ["--input", join(folder, name)]);
    expect(err).toContain(says);
    expect(code).toBe(2);
  });
});

it("keeps repeated headers, in the order given", async () => {
  const topic = await newTopic();
  const flags = ["a=1", "7=x", "a=2"].flatMap((header) => ["--header", header]);
  await produce(topic, flags, [Buffer.from("x\n")]);
  await using consumer = cluster.consumer();
  const [record] = await Array.fromAsync(consumer.range({ topic }));
  expect(record!.headers.map(({ key, value }) => `${key}=${Buffer.from(value!)}`)).toEqual([
    "a=1",
    "7=x",
    "a=2",
  ]);
});
