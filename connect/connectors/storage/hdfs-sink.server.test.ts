// test: hdfs-sink against Hadoop, as an ordinary user.
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type HdfsServer, missingHdfs, startHdfs } from "../../../test/connect/servers/hdfs.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { tryOut } from "../../try-out.ts";
import { hdfsSink } from "./hdfs-sink.ts";
import { hdfsAddress, WebHdfsStore } from "./web-hdfs.ts";

describe("hdfs-sink", { ...skipWhen(missingHdfs), timeout: 120_000 }, () => {
  let server: HdfsServer;

  beforeAll(async () => {
    server = await startHdfs();
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  const write = (folder: string, values: readonly unknown[], more: object = {}) =>
    tryOut(hdfsSink, {
      options: {
        "hdfs.url": server.url + folder,
        "hdfs.user": "writer",
        "flush.size": values.length,
        ...more,
      },
      records: values.map((value) => ({ topic: "t", value })),
    });

  const textsIn = async (folder: string): Promise<Record<string, string>> =>
    Object.fromEntries(
      [...(await server.files(folder))].map(([path, bytes]) => [path.slice(folder.length), `${bytes}`]),
    );

  /** Folders too. */
  const namesIn = async (folder: string): Promise<string[]> => {
    const text = await (await server.request("GET", folder, "op=LISTSTATUS")).text();
    return [...text.matchAll(/"pathSuffix":"([^"]*)"/g)].map(([, name]) => name!);
  };

  const failureOf = (writing: Promise<unknown>): Promise<Error> =>
    writing.then(
      () => expect.unreachable("the write succeeded"),
      (error) => error,
    );

  const first = "t+0+0000000000+0000000000.json";

  it("finishes files and leaves nothing else behind", async () => {
    const folder = await server.createFolder();
    await write(folder, [{ id: 1 }, { id: 2n ** 63n - 1n }, { id: 3 }], { "flush.size": 2 });
    expect(await textsIn(folder)).toEqual({
      "/topics/t/partition=0/t+0+0000000000+0000000001.json": '{"id":1}\n{"id":9223372036854775807}\n',
    });
    expect(await namesIn(`${folder}/topics/t/partition=0`)).toHaveLength(1);
  });

  it("stops instead of repeating records in a longer file", async () => {
    const folder = await server.createFolder();
    await write(folder, [1]);
    expect((await write(folder, [1, 2])).warnings.join()).toContain(`${first} already exists with offsets`);
  });

  it("writes a large compressed file", async () => {
    const folder = await server.createFolder();
    const values = Array.from({ length: 50_000 }, () => crypto.randomUUID());
    await write(folder, values, { "format.class": "StringFormat", "hdfs.compression.type": "gzip" });
    const [bytes] = (await server.files(folder)).values();
    expect(gunzipSync(bytes!).toString() === `${values.join("\n")}\n`).toBe(true);
  });

  it("escapes field values as Hive does", async () => {
    const folder = await server.createFolder();
    const names = {
      "../..": "..%2F..",
      "12:30": "12%3A30",
      "a b+c;d&e": "a b+c;d&e",
      "5%41?#": "5%2541%3F%23",
      "日本😀": "日本😀",
    };
    const values = [...Object.keys(names), "x".repeat(300)].map((name) => ({ name }));
    const options = {
      "partitioner.class": "FieldPartitioner",
      "partition.field.name": "name",
      "flush.size": 1,
    };
    const { rejected } = await write(folder, values, options);
    expect(rejected).toMatchObject([{ record: { offset: 5 }, reason: expect.stringContaining("255 bytes") }]);
    const folders = Object.keys(await textsIn(folder)).map((path) => path.split("/").slice(3, -1).join("/"));
    expect(folders.sort()).toEqual(
      Object.values(names)
        .map((name) => `name=${name}`)
        .sort(),
    );
    // Looking up and reading escape the names in the same way.
    await write(folder, values, options);
    expect(
      (await write(folder, [{ name: "a b+c;d&e" }, { name: "12:30", more: 1 }], options)).warnings.join(),
    ).toContain("already exists");
  });

  it("accepts an identical file, and replaces another only on request", async () => {
    const folder = await server.createFolder();
    await write(folder, [1]);
    await write(folder, [1]);
    expect((await write(folder, [2])).warnings.join()).toContain(
      `${first} already exists with different content`,
    );
    expect(Object.values(await textsIn(folder))).toEqual(["1\n"]);
    await write(folder, [2], { "behavior.on.existing.files": "overwrite" });
    expect(Object.values(await textsIn(folder))).toEqual(["2\n"]);
  });

  it.each([`_tmp_${first}`, `_tmp_${first}/attempt`])("removes the leftover %s", async (name) => {
    const folder = await server.createFolder();
    using store = new WebHdfsStore(
      hdfsAddress(server.url + folder, "url"),
      "writer",
      new AbortController().signal,
    );
    await store.write({ name: `topics/t/partition=0/${name}` } as never, Buffer.from("half"), false);
    await write(folder, [1]);
    expect(await namesIn(`${folder}/topics/t/partition=0`)).toEqual([first]);
  });

  it("fails if a folder has the file's name", async () => {
    const folder = await server.createFolder();
    await write(folder, [1], { "topics.dir": `topics/t/partition=0/${first}` });
    const error = await failureOf(write(folder, [1], { "behavior.on.existing.files": "overwrite" }));
    expect(error).toMatchObject({ name: "Error", message: expect.stringContaining("directories") });
  });

  it("retries in safe mode", async () => {
    const folder = await server.createFolder();
    await server.setSafeMode(true);
    const error = await failureOf(write(folder, [1])).finally(() => server.setSafeMode(false));
    expect(error).toMatchObject({ name: "RetriableError", message: expect.stringContaining("safe mode") });
  });

  it("fails without permission, and blames no record", async () => {
    const error = await failureOf(write(await server.createFolder(), [1], { "hdfs.user": "stranger" }));
    expect(error).toMatchObject({ name: "Error", message: expect.stringContaining("Permission denied") });
  });

  it.each(["namespacequota=4", "storagespacequota=10"])(
    "fails beyond %s, and leaves no file",
    async (quota) => {
      const folder = await server.createFolder();
      await server.request("PUT", folder, `op=SETQUOTA&${quota}`);
      const error = await failureOf(write(folder, [1]));
      expect(error).toMatchObject({ name: "Error", message: expect.stringMatching(/quota/i) });
      expect(await textsIn(folder)).toEqual({});
    },
  );
});
