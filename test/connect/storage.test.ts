// test: files in an S3 server and in WebHDFS, documents, requests and folders.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { GetObjectCommand, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { parquetReadObjects } from "hyparquet";
import S3rver from "s3rver";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { elasticsearchSink } from "../../connect/connectors/elasticsearch-sink.ts";
import { httpSink } from "../../connect/connectors/http-sink.ts";
import { httpSource } from "../../connect/connectors/http-source.ts";
import { s3Source } from "../../connect/connectors/storage/s3-source.ts";
import { hdfsSink, s3Sink } from "../../connect/connectors/storage/storage-sinks.ts";
import { openS3 } from "../../connect/connectors/storage/stores.ts";
import { tryOut } from "../../connect/try-out.ts";

const folder = mkdtempSync(join(tmpdir(), "ottla-storage-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Answers requests on a free port, and keeps them. */
async function serve(
  answer: (request: IncomingMessage, body: string) => { status?: number; headers?: object; body?: unknown },
) {
  const requests: { method: string; url: string; headers: IncomingMessage["headers"]; body: string }[] = [];
  const server: Server = createServer(async (request, response) => {
    let body = "";
    for await (const chunk of request) body += chunk;
    requests.push({ method: request.method!, url: request.url!, headers: request.headers, body });
    const { status = 200, headers = {}, body: content } = answer(request, body);
    response.writeHead(status, headers as Record<string, string>);
    response.end(
      content === undefined ? "" : typeof content === "string" ? content : JSON.stringify(content),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  return {
    url: `http://127.0.0.1:${port}`,
    requests,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

describe("S3", () => {
  let server: S3rver;
  let options: Readonly<Record<string, unknown>>;
  const credentials = { "aws.access.key.id": "S3RVER", "aws.secret.access.key": "S3RVER" };

  beforeAll(async () => {
    mkdirSync(join(folder, "s3"));
    server = new S3rver({
      port: 0,
      address: "127.0.0.1",
      silent: true,
      directory: join(folder, "s3"),
      configureBuckets: [{ name: "lake", configs: [] }],
    });
    const { port } = await server.run();
    options = {
      ...credentials,
      "s3.bucket.name": "lake",
      "store.url": `http://127.0.0.1:${port}`,
      "flush.size": 2,
    };
  });

  afterAll(async () => {
    await server?.close();
  });

  const contents = async (prefix: string): Promise<Map<string, Uint8Array>> => {
    const url = String(options["store.url"]);
    const client = await openS3({
      region: "us-west-2",
      url,
      usesPaths: true,
      keyId: "S3RVER",
      secret: "S3RVER",
    });
    const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket: "lake", Prefix: prefix }));
    const read = async (Key: string): Promise<[string, Uint8Array]> => {
      const { Body } = await client.send(new GetObjectCommand({ Bucket: "lake", Key }));
      return [Key, await Body!.transformToByteArray()];
    };
    const found = new Map(await Promise.all(Contents.map(({ Key }) => read(Key!))));
    client.destroy();
    return found;
  };
  const textOf = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

  it("has files that begin and end at the same offsets when they are written again", async () => {
    const records = [1, 2, 3, 4, 5].map((id) => ({ topic: "orders", value: { id } }));
    await tryOut(s3Sink, { options, records });
    const first = await contents("topics/orders/");
    expect([...first.keys()]).toEqual([
      "topics/orders/partition=0/orders+0+0000000000.json",
      "topics/orders/partition=0/orders+0+0000000002.json",
    ]);
    expect(textOf(first.get("topics/orders/partition=0/orders+0+0000000002.json"))).toBe(
      '{"id":3}\n{"id":4}\n',
    );
    await tryOut(s3Sink, {
      options,
      records: records.slice(2).map((record, index) => ({ ...record, offset: index + 2 })),
    });
    expect(await contents("topics/orders/")).toEqual(first);
  });

  it("has folders by time and fields, and Parquet", async () => {
    const timestamp = Date.UTC(2026, 0, 17, 8, 30);
    const partitioned = {
      ...options,
      "partitioner.class": "io.confluent.connect.storage.partitioner.HourlyPartitioner",
      "timestamp.extractor": "Record",
      "format.class": "io.confluent.connect.s3.format.parquet.ParquetFormat",
    };
    const records = [
      { id: 1, price: 2.5 },
      { id: 2, name: "a" },
    ].map((value) => ({ topic: "sales", timestamp, value }));
    await tryOut(s3Sink, { options: partitioned, records });
    const [[name, bytes] = ["", new Uint8Array()]] = await contents("topics/sales/");
    expect(name).toBe("topics/sales/year=2026/month=01/day=17/hour=08/sales+0+0000000000.parquet");
    const file = bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.length) as ArrayBuffer;
    expect(await parquetReadObjects({ file })).toEqual([
      { id: 1n, price: 2.5, name: null },
      { id: 2n, price: null, name: "a" },
    ]);
  });

  it("gives the records back", async () => {
    const { "flush.size": _size, ...source } = options;
    const { records, offset } = await tryOut(s3Source, {
      options: { ...source, "topics.dir": "topics/orders", topic: "again" },
    });
    expect(records.map(({ value }) => value)).toEqual([{ id: 1 }, { id: 2 }, { id: 3 }, { id: 4 }]);
    const rest = await tryOut(s3Source, {
      options: { ...source, "topics.dir": "topics/orders", topic: "again" },
      offset: offset!,
    });
    expect(rest.records).toEqual([]);
  });
});

it("HDFS gets whole files, by the address that the name node gives", async () => {
  await using server = await serve(({ url = "", headers: { host } }) => {
    if (url.includes("op=CREATE") && !url.includes("data=1")) {
      return { status: 307, headers: { location: `http://${host}${url}&data=1` } };
    }
    return { status: url.includes("op=CREATE") ? 201 : 200, body: { boolean: true } };
  });
  await tryOut(hdfsSink, {
    options: { "hdfs.url": server.url, "flush.size": 1 },
    records: [{ topic: "a", value: { id: 1 } }],
  });
  expect(server.requests.map(({ method, url }) => `${method} ${url.replace(/&.*/, "")}`)).toEqual([
    "PUT /webhdfs/v1/topics/a/partition%3D0/_tmp_a%2B0%2B0000000000%2B0000000000.json?op=CREATE",
    "PUT /webhdfs/v1/topics/a/partition%3D0/_tmp_a%2B0%2B0000000000%2B0000000000.json?op=CREATE",
    "PUT /webhdfs/v1/topics/a/partition%3D0/_tmp_a%2B0%2B0000000000%2B0000000000.json?op=RENAME",
  ]);
  expect(server.requests[1]!.body).toBe('{"id":1}\n');
});

describe("Elasticsearch", () => {
  it("gets documents with ids and versions, and refuses single ones", async () => {
    await using server = await serve((_request, body) => {
      const items = body.split("\n").flatMap((line) => {
        const action = line.startsWith('{"index"') || line.startsWith('{"delete"') ? JSON.parse(line) : null;
        if (action === null) return [];
        const [[kind, { _id }]] = Object.entries(action) as [[string, { _id: string }]];
        const isBad = _id === "bad";
        const error = isBad
          ? { error: { type: "mapper_parsing_exception", reason: "failed to parse field [age]" } }
          : {};
        return [{ [kind]: { status: isBad ? 400 : 201, ...error } }];
      });
      return { body: { errors: body.includes('"bad"'), items } };
    });
    const options = { "connection.url": server.url, "behavior.on.null.values": "delete" };
    const records = [
      { topic: "People", key: "a", value: { age: 1 } },
      { topic: "People", key: "bad", value: { age: "x" } },
      { topic: "People", key: "a", value: null },
    ];
    const { rejected } = await tryOut(elasticsearchSink, { options, records });
    expect(rejected).toMatchObject([
      { record: { key: "bad" }, reason: "mapper_parsing_exception: failed to parse field [age]" },
    ]);
    expect(server.requests.at(-1)!.body.split("\n")).toEqual([
      '{"index":{"_index":"people","_id":"a","version":0,"version_type":"external"}}',
      '{"age":1}',
      '{"index":{"_index":"people","_id":"bad","version":1,"version_type":"external"}}',
      '{"age":"x"}',
      '{"delete":{"_index":"people","_id":"a","version":2,"version_type":"external"}}',
      "",
    ]);
  });
});

describe("HTTP", () => {
  it("gets each record once, although the server fails in between", async () => {
    let isDown = true;
    await using server = await serve((_request, body) => {
      if (body.includes("2") && isDown) {
        isDown = false;
        return { status: 503, headers: { "retry-after": "0" } };
      }
      return { status: body.includes("4") ? 422 : 200 };
    });
    const records = [1, 2, 3, 4].map((id) => ({ key: "same", value: { id } }));
    const { definition } = httpSink;
    const rejected: unknown[] = [];
    const { needOptions, configTexts } = await import("../../connect/options.ts");
    const writer = await definition.open!({
      options: needOptions(httpSink.options, configTexts({ "http.url": server.url })),
      signal: new AbortController().signal,
      reject: async (record, reason) => void rejected.push([record.value, reason]),
      log: () => {},
      warn: () => {},
      stalled: () => {},
      checkPath: () => {},
      connector: "c",
      task: 0,
      noteOf: () => "",
      commit: async () => {},
    });
    const given = records.map((record, offset) => ({ ...record, id: `t-0-${offset}` })) as never;
    await expect(async () => await writer.write(given)).rejects.toThrow("503");
    await writer.write(given);
    expect(server.requests.map(({ body }) => JSON.parse(body).id)).toEqual([1, 2, 2, 3, 4]);
    expect(server.requests[0]!.headers["idempotency-key"]).toBe("t-0-0");
    expect(rejected).toMatchObject([[{ id: 4 }, expect.stringContaining("422")]]);
  });

  it("gives the items of all pages, from the last one on", async () => {
    await using server = await serve(({ url = "", headers: { host } }) => {
      const { searchParams } = new URL(url, `http://${host}`);
      const page = Number(searchParams.get("page") ?? 1);
      const items =
        page === 1
          ? [
              { id: 3, at: "2026-01-17T08:00:00Z" },
              { id: 4, at: "2026-01-17T09:00:00Z" },
            ]
          : [{ id: 5, at: "2026-01-17T10:00:00Z" }];
      const headers = page === 1 ? { link: `<http://${host}/?page=2>; rel="next"` } : {};
      return { headers, body: { data: { items } } };
    });
    const options = {
      "http.request.url": server.url,
      "http.request.params": "since=${offset.key}",
      "http.offset.initial": "key=0",
      "http.response.list.pointer": "/data/items",
      "http.response.record.offset.pointer": "key=/id,timestamp=/at",
      "kafka.topic": "events",
    };
    const { records, offset } = await tryOut(httpSource, { options });
    expect(records.map(({ key }) => key)).toEqual(["3", "4", "5"]);
    expect(server.requests[0]!.url).toBe("/?since=0");
    expect(offset).toEqual({ key: 5, timestamp: "2026-01-17T10:00:00Z" });
    const next = await tryOut(httpSource, { options, offset: { key: 3, timestamp: "2026-01-17T08:00:00Z" } });
    expect(next.records.map(({ key }) => key)).toEqual(["4", "5"]);
  });
});
