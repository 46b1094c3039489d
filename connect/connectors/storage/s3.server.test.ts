// test: s3-sink and s3-source against SeaweedFS, with keys that may only write or only read.
import { gzipSync } from "node:zlib";
import * as sdk from "@aws-sdk/client-s3";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { missingS3, type S3Server, startS3 } from "../../../test/connect/servers/s3.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import type { Sink, SourceOffset } from "../../connector.ts";
import { Decimal, decimalSchema } from "../../data/schema.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { tryOut } from "../../try-out.ts";
import { s3Sink } from "./s3-sink.ts";
import { s3Source } from "./s3-source.ts";

let server: S3Server;

beforeAll(async () => {
  if (missingS3 === null) server = await startS3();
}, 200_000);

afterAll(() => server?.[Symbol.asyncDispose]());

async function openBucket() {
  const Bucket = await server.createBucket();
  const { client } = server;
  let offset: SourceOffset | null = null;
  return {
    Bucket,
    put: (Key: string, Body: string | Buffer) => client.send(new sdk.PutObjectCommand({ Bucket, Key, Body })),
    remove: (Key: string) => client.send(new sdk.DeleteObjectCommand({ Bucket, Key })),
    text: async (Key: string) =>
      await (await client.send(new sdk.GetObjectCommand({ Bucket, Key }))).Body!.transformToString(),
    write: (values: readonly unknown[], more: object = {}, partition = 0) =>
      tryOut(s3Sink, {
        options: { ...server.configFor("writer", Bucket), "flush.size": values.length, ...more },
        records: values.map((value) => ({ topic: "t", partition, key: "k", value })),
      }),
    resumeAt(given: SourceOffset): void {
      offset = given;
    },
    /** One poll of the source, from the offset of the one before. */
    async poll(more: object = {}, max = Number.POSITIVE_INFINITY) {
      const options = { ...server.configFor("reader", Bucket), ...more };
      const result = await tryOut(s3Source, { options, max, ...(offset === null ? {} : { offset }) });
      offset = JSON.parse(JSON.stringify(result.offset));
      return { ...result, values: result.records.map(({ value }) => value) };
    },
  };
}

const suite = { ...skipWhen(missingS3), timeout: 300_000 };
const first = "topics/t/partition=0/t+0+0000000000.json";

describe("Avro files", suite, () => {
  it("go through the sink and the source, with a file for each schema", async () => {
    const bucket = await openBucket();
    const id = { field: "id", schema: { type: "int64" } } as const;
    const price = { field: "price", schema: decimalSchema(2) };
    const records = [
      { value: { id: 1 }, fields: [id] },
      { value: { id: 2n ** 60n }, fields: [id] },
      { value: { id: 3, price: Decimal.parse("1.50") }, fields: [id, price] },
    ].map(({ value, fields }) => ({ topic: "t", value, valueSchema: { type: "struct", fields } as const }));
    const avro = { "format.class": "io.confluent.connect.s3.format.avro.AvroFormat" };
    const options = { ...server.configFor("writer", bucket.Bucket), ...avro, "avro.codec": "snappy" };
    await tryOut(s3Sink, { options: { ...options, "flush.size": 3 }, records });
    await tryOut(s3Sink, { options: { ...options, "flush.size": 3 }, records });
    expect(await bucket.text("topics/t/partition=0/t+0+0000000002.avro")).toMatch(/^Obj/);
    const read = [...(await bucket.poll(avro, 1)).records, ...(await bucket.poll(avro)).records];
    expect(read).toMatchObject(records);
  });
});

describe("s3-sink", suite, () => {
  it("accepts an identical file, and replaces another only on request", async () => {
    const bucket = await openBucket();
    expect((await bucket.write([{ id: 1 }, { id: 2 }])).warnings).toEqual([]);
    await bucket.write([{ id: 1 }, { id: 2 }]);
    expect((await bucket.write([{ id: 3 }, { id: 4 }])).warnings.join()).toContain(`${first} already exists`);
    expect(await bucket.text(first)).toBe('{"id":1}\n{"id":2}\n');
    await bucket.write([{ id: 3 }], { "behavior.on.existing.files": "overwrite" });
    expect(await bucket.text(first)).toBe('{"id":3}\n');
  });

  it("holds back instead of repeating the records of a later file", async () => {
    const bucket = await openBucket();
    await bucket.put("topics/t/partition=0/t+0+0000000001.json", "2\n");
    expect((await bucket.write([1, 2])).warnings.join()).toContain("0001.json already exists with offsets");
  });

  it.for([
    [{}, true],
    [{ topic: "t", "topics.dir": "top" }, true],
    [{ topic: "restored" }, false],
    [{ "topics.dir": "topics/t" }, false],
    [{ "s3.bucket.name": "other" }, false],
    [{ transforms: "rename" }, false],
  ] as const)("holds a topic back if an s3-source with %j feeds it: %s", async ([more, isLoop]) => {
    const config = server.configFor("writer", await server.createBucket());
    const feed = s3Source.definition.feed!(
      requireOptions(s3Source.options, configTexts({ ...config, ...more })),
      {},
    );
    const { open } = s3Sink.definition;
    const feeds = async () => (feed === null ? [] : [feed]);
    const fed: Sink = { ...s3Sink, definition: { open: (context) => open!({ ...context, feeds }) } };
    const { warnings } = await tryOut(fed, {
      options: { ...config, "flush.size": 1 },
      records: [{ topic: "t", value: 1 }],
    });
    expect(warnings).toEqual(isLoop ? [expect.stringContaining("repeat without end")] : []);
  });

  it("lets only one of two sinks have a name that both want at once", async () => {
    const bucket = await openBucket();
    const results = await Promise.all([bucket.write([0]), bucket.write([1])]);
    const winners = results.flatMap(({ warnings }, at) => (warnings.length === 0 ? [`${at}\n`] : []));
    expect(winners).toEqual([await bucket.text(first)]);
  });

  it("keeps a field's value within one folder", async () => {
    const bucket = await openBucket();
    const names = { "../../x": ".._.._x", "5%2F +?#&": "5%2F +?#&", "a\nb": "a_b", "日本😀": "日本😀" };
    const values = Object.keys(names).map((name) => ({ name }));
    await bucket.write(values, { "partitioner.class": "FieldPartitioner", "partition.field.name": "name" });
    for (const [at, name] of Object.values(names).entries()) {
      expect(JSON.parse(await bucket.text(`topics/t/name=${name}/t+0+000000000${at}.json`))).toEqual(
        values[at],
      );
    }
    expect((await bucket.poll()).values).toEqual(expect.arrayContaining(values));
  });

  it.each([
    [
      "a key that may only read",
      { "aws.access.key.id": "reader", "aws.secret.access.key": "reader-secret" },
      "403",
    ],
    ["a wrong secret", { "aws.secret.access.key": "wrong" }, "SignatureDoesNotMatch"],
    ["a missing bucket", { "s3.bucket.name": "missing" }, "s3://missing/"],
  ])("fails with %s, and blames no record", async (_case, more, text) => {
    const writing = (await openBucket()).write([1], more);
    await expect(writing).rejects.toMatchObject({ name: "Error", message: expect.stringContaining(text) });
  });

  it("encrypts with a customer's key", async () => {
    const bucket = await openBucket();
    const key = { "s3.sse.customer.key": Buffer.alloc(32, 7).toString("base64") };
    await bucket.write([1], key);
    await bucket.write([1], key);
    await expect(bucket.text(first)).rejects.toThrow();
    expect((await bucket.poll(key)).values).toEqual([1]);
  });

  it("asks for encryption, an ACL and tags", async () => {
    const { Bucket, write } = await openBucket();
    await write([1, 2], {
      ...server.configFor("admin", Bucket),
      "s3.ssea.name": "AES256",
      "s3.acl.canned": "bucket-owner-full-control",
      "s3.object.tagging": true,
      "s3.object.tagging.key.value.pairs": "team:a b",
    });
    const object = { Bucket, Key: first };
    expect((await server.client.send(new sdk.HeadObjectCommand(object))).ServerSideEncryption).toBe("AES256");
    const { TagSet = [] } = await server.client.send(new sdk.GetObjectTaggingCommand(object));
    expect(TagSet.map(({ Key, Value }) => `${Key}=${Value}`).sort()).toEqual([
      "endOffset=1",
      "recordCount=2",
      "startOffset=0",
      "team=a b",
    ]);
  });
});

describe("s3-source", suite, () => {
  const settled = { "upload.duration.max.ms": 0 };

  /** Polls until the watermark has passed everything that exists now. */
  async function settle(bucket: Awaited<ReturnType<typeof openBucket>>): Promise<unknown[]> {
    const values: unknown[] = [];
    const recentAfterPoll = async (): Promise<unknown> => {
      const result = await bucket.poll(settled);
      values.push(...result.values);
      return result.offset?.recent;
    };
    await expect.poll(recentAfterPoll, { timeout: 60_000, interval: 200 }).toEqual({});
    return values;
  }

  it("reads what s3-sink wrote, also new files that sort first", async () => {
    const bucket = await openBucket();
    const values = [{ id: 2n ** 63n - 1n, price: Decimal.parse("0.12345678901234567890123") }, "a\u2028b"];
    await bucket.write(values, { "s3.compression.type": "gzip", "store.kafka.keys": true }, 1);
    await bucket.put("topics-old/t/x.json", "0");
    expect(await bucket.poll()).toMatchObject({
      values,
      records: [{ topic: "t" }, { topic: "t" }],
      warnings: [],
    });
    await bucket.write([3]);
    expect((await bucket.poll()).values).toEqual([3]);
    expect(await settle(bucket)).toEqual([]);
    await bucket.write([4], { "topics.dir": "topics/a" });
    expect((await bucket.poll()).records).toMatchObject([{ topic: "a", value: 4 }]);
  });

  it("reads an object again only if its content changes", async () => {
    const bucket = await openBucket();
    await bucket.put(first, "1\n2\n3");
    expect((await bucket.poll({}, 1)).values).toEqual([1]);
    expect((await bucket.poll()).values).toEqual([2, 3]);
    await bucket.put(first, "1\n2\n3");
    expect((await bucket.poll()).values).toEqual([]);
    await bucket.put(first, "4\n5");
    expect((await bucket.poll({}, 1)).values).toEqual([4]);
    await bucket.put(first, "6\n7");
    expect((await bucket.poll()).values).toEqual([6, 7]);
  });

  it("flags an object that vanished halfway, and one without a topic", async () => {
    const bucket = await openBucket();
    await bucket.put("topics/t/a", "1\n2");
    await bucket.put("topics/t/b", "3");
    await bucket.poll({}, 1);
    await bucket.remove("topics/t/a");
    await bucket.put("topics/stray", "4");
    const warnings = ["deleted after 1 lines", "not in a folder"].map((text) =>
      expect.stringContaining(text),
    );
    expect(await bucket.poll()).toMatchObject({ values: [3], warnings });
  });

  it("reads more objects than a listing or its offset holds", async () => {
    const bucket = await openBucket();
    const numbers = Array.from({ length: 1_050 }, (_, at) => at);
    const keyOf = (at: number): string => `topics/t/${String(at).padStart(4, "0")}`;
    await forEachAtOnce(numbers, 8, async (at) => void (await bucket.put(keyOf(at), `${at}`)));
    const start = [...(await bucket.poll({}, 500)).values];
    const { values, offset } = await bucket.poll();
    expect(values).toHaveLength(500);
    expect(JSON.stringify(offset).length).toBeLessThan(30_000);
    expect([...start, ...values, ...(await settle(bucket))]).toEqual(numbers);
  });

  it("watches a multipart upload until it is complete", async () => {
    const bucket = await openBucket();
    const object = { Bucket: bucket.Bucket, Key: first };
    const { UploadId } = await server.client.send(new sdk.CreateMultipartUploadCommand(object));
    const part = { ...object, UploadId, PartNumber: 1 };
    const { ETag } = await server.client.send(new sdk.UploadPartCommand({ ...part, Body: "1\n" }));
    const watched = async (): Promise<string[]> =>
      Object.keys((await bucket.poll(settled)).offset?.uploads ?? {});
    await expect.poll(watched, { timeout: 30_000, interval: 200 }).toHaveLength(1);
    const MultipartUpload = { Parts: [{ ETag, PartNumber: 1 }] };
    await server.client.send(
      new sdk.CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload }),
    );
    expect(await settle(bucket)).toEqual([1]);
    expect(await watched()).toEqual([]);
  });

  it("continues from an offset that names only an object and a line", async () => {
    const bucket = await openBucket();
    await bucket.put("topics/t/a", "1\n");
    await bucket.put("topics/t/c", "2\n\n3\n4\n");
    expect(await settle(bucket)).toHaveLength(4);
    await bucket.put("topics/t/b", "5\n");
    await bucket.put("topics/t/d", "6\n");
    bucket.resumeAt({ object: "topics/t/c", lines: 3 });
    expect((await bucket.poll()).values).toEqual([4, 5, 6]);
    expect(await settle(bucket)).toEqual([]);
  });

  it("rejects single lines, and flags an object that is invalid", async () => {
    const bucket = await openBucket();
    await bucket.put("topics/t/a", Buffer.from('1\n{"a":\n"\xe4"\n2', "latin1"));
    expect(await bucket.poll()).toMatchObject({
      values: [1, 2],
      warnings: [
        expect.stringMatching(/^Line 2 of .*t\/a" is not JSON/),
        expect.stringMatching(/^Line 3 .*file.encoding/),
      ],
    });
    await bucket.put("topics/t/b.gz", gzipSync("1\n2\n").subarray(0, 15));
    await bucket.put("topics/t/c", "3");
    expect(await bucket.poll()).toMatchObject({ values: [3], warnings: [expect.stringContaining("t/b.gz")] });
    await bucket.put("topics/t/b.gz", gzipSync("1\n2\n"));
    expect(await bucket.poll()).toMatchObject({ values: [1, 2], warnings: [] });
  });

  it("skips s3-sink's files of keys, but no other object with a similar name", async () => {
    const bucket = await openBucket();
    const delimiter = { "file.delim": "__" };
    await bucket.write([1], { ...delimiter, "store.kafka.keys": true });
    await bucket.put("topics/t/report-2024-01.keys.json", "2");
    expect((await bucket.poll(delimiter)).values.toSorted()).toEqual([1, 2]);
  });

  it("routes objects by topic.regex.list", async () => {
    const bucket = await openBucket();
    await bucket.put("in/a.log", Buffer.from("K\xf6ln\r\n", "latin1"));
    await bucket.put("in/b.png", "no");
    const { records } = await bucket.poll({
      "topics.dir": "in",
      "topic.regex.list": "logs:.*\\.log",
      "format.class": "io.confluent.connect.s3.format.string.StringFormat",
      "file.encoding": "windows-1252",
    });
    expect(records).toMatchObject([{ topic: "logs", value: "Köln" }]);
  });

  it("flags a new route that selects old objects, unless they are to be skipped", async () => {
    const bucket = await openBucket();
    await bucket.put("topics/a/1", "1");
    await bucket.put("topics/b/1", "2");
    const one = { ...settled, "topic.regex.list": "a:.*/a/.*" };
    const two = { ...settled, "topic.regex.list": "a:.*/a/.*,b:.*/b/.*" };
    const sinceMs = Date.now() + 1_000;
    await bucket.put("topics/a/2", "3");
    await expect.poll(() => Date.now(), { timeout: 10_000 }).toBeGreaterThan(sinceMs + 1_000);
    const { values, offset } = await bucket.poll(one);
    expect(values).toEqual([1, 3]);
    expect(await bucket.poll(two)).toMatchObject({ values: [], warnings: [expect.stringContaining("b/1")] });
    bucket.resumeAt(offset!);
    await bucket.put("topics/b/2", "4");
    const skipping = { ...two, "file.discovery.starting.timestamp": offset!.before };
    expect(await bucket.poll(skipping)).toMatchObject({ values: [4], warnings: [] });
    expect((await bucket.poll(two)).values).toEqual([]);
  });

  it("skips the staging folders of Spark, unless they are asked for", async () => {
    const bucket = await openBucket();
    await bucket.put("topics/t/_temporary/0/part-0.json", "1");
    await bucket.put("topics/t/.spark-staging-1/part-0.json", "2");
    await bucket.put("topics/t/_temporary_workers/part-0.json", "3");
    expect((await bucket.poll()).values).toEqual([3]);
    for (const more of [
      { "topic.regex.list": "t:.*/_temporary/.*" },
      { "topics.dir": "topics/t/_temporary" },
    ]) {
      bucket.resumeAt({});
      expect((await bucket.poll(more)).values).toEqual([1]);
    }
  });

  it("skips objects before file.discovery.starting.timestamp", async () => {
    const bucket = await openBucket();
    await bucket.put(first, "1");
    expect((await bucket.poll({ "file.discovery.starting.timestamp": Date.now() + 60_000 })).values).toEqual(
      [],
    );
  });

  it("fails while it may not read an object, and skips nothing", async () => {
    const bucket = await openBucket();
    await bucket.put(first, "1");
    const denial = server.denial("s3:GetObject", bucket.Bucket);
    await denial.begin();
    await expect(bucket.poll()).rejects.toMatchObject({
      name: "Error",
      message: expect.stringContaining("403"),
    });
    await denial.end();
    expect((await bucket.poll()).values).toEqual([1]);
  });

  it("fails without a bucket", async () => {
    const polling = (await openBucket()).poll({ "s3.bucket.name": "missing" });
    await expect(polling).rejects.toMatchObject({
      name: "Error",
      message: expect.stringContaining("NoSuchBucket"),
    });
  });
});
