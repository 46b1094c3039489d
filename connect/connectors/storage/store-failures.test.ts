// test: failures that the real servers cannot be made to have, and configurations that are refused.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { Connector } from "../../connector.ts";
import { configTexts, readOptions } from "../../options.ts";
import { tryOut } from "../../try-out.ts";
import { hdfsSink } from "./hdfs-sink.ts";
import { s3Sink } from "./s3-sink.ts";
import { s3Source } from "./s3-source.ts";
import { hdfsAddress } from "./web-hdfs.ts";

process.env.AWS_EC2_METADATA_DISABLED = "true";

type StubResponse = readonly [status: number, body?: string, headers?: Record<string, string>];

async function serve(respond: (method: string, url: URL) => StubResponse) {
  const server = createServer(async (request, response) => {
    await request.toArray();
    const [status, body, headers] = respond(
      request.method!,
      new URL(request.url!, `http://${request.headers.host}`),
    );
    response.writeHead(status, headers).end(body);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return Object.assign(server, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}

const records = [{ topic: "t", value: 1 }];
const s3At = (url: string) => ({
  "s3.bucket.name": "lake",
  "store.url": url,
  "s3.region": "us-east-1",
  "aws.access.key.id": "dummy",
  "aws.secret.access.key": "dummy",
});

describe("WebHDFS", () => {
  const remote = (status: number, exception: string): StubResponse => [
    status,
    JSON.stringify({ RemoteException: { exception, message: "no" } }),
  ];
  const write = (urls: string, more: object = {}) =>
    tryOut(hdfsSink, { options: { "hdfs.url": urls, "flush.size": 1, ...more }, records });

  /** Answers renames as HttpFS does, and logs the operations on the final file. */
  const httpFs = (renames: boolean[], log: string[] = []) =>
    serve((_method, url) => {
      const op = url.searchParams.get("op");
      const isTemporary = url.pathname.includes("_tmp_");
      if (!isTemporary || op === "RENAME") log.push(op!);
      if (op === "CREATE")
        return url.searchParams.has("data") ? [201] : [307, "", { location: `${url}&data=true` }];
      if (op === "GETFILESTATUS" && !isTemporary) return remote(404, "FileNotFoundException");
      return [200, JSON.stringify({ boolean: op !== "RENAME" || renames.shift() })];
    });

  it("replaces the file if a rename answers false, and fails if it does so again", async () => {
    const log: string[] = [];
    await using server = await httpFs([false, true, false, false, false], log);
    const overwrite = { "behavior.on.existing.files": "overwrite" };
    await write(server.url, overwrite);
    expect(log).toEqual(["RENAME", "DELETE", "RENAME"]);
    await expect(write(server.url, overwrite)).rejects.toThrow("refused to rename");
    log.length = 0;
    await expect(write(server.url)).rejects.toThrow("refused to rename");
    expect(log).not.toContain("DELETE");
  });

  it("turns from a standby NameNode to the active one, and waits if there is none", async () => {
    const log: string[] = [];
    await using standby = await serve(() => remote(403, "StandbyException"));
    await using active = await httpFs([true], log);
    await write(`${standby.url},${active.url}`);
    expect(log).toContain("RENAME");
    await expect(write(standby.url)).rejects.toMatchObject({ name: "RetriableError" });
  });

  it.each<[StubResponse, string]>([
    [[401, "<html>"], "Kerberos is not supported"],
    [[302, "", { location: "/login" }], "302"],
    [[200, "<html>Not WebHDFS</html>"], "instead of naming a DataNode"],
  ])("does not take %j for a stored file", async (response, text) => {
    await using server = await serve(() => response);
    await expect(write(server.url)).rejects.toMatchObject({
      name: "Error",
      message: expect.stringContaining(text),
    });
  });

  it.each([
    ["hdfs://host:8020/data%20lake", "http://host:9870", "/data lake/"],
    ["http://host:14000/webhdfs/v1", "http://host:14000", "/"],
    ["swebhdfs://host", "https://host:9871", "/"],
  ])("is found by %s", (url, origin, folder) => {
    expect(hdfsAddress(url, "hdfs.url")).toEqual({ origins: [origin], folder });
  });
});

describe("S3", { timeout: 30_000 }, () => {
  const failure = (status: number, code: string): StubResponse => [
    status,
    `<Error><Code>${code}</Code></Error>`,
  ];
  const write = (url: string) => tryOut(s3Sink, { options: { ...s3At(url), "flush.size": 1 }, records });

  it.each([
    [400, "ExpiredToken", "Error"],
    [507, "StorageFull", "Error"],
    [408, "RequestTimeout", "RetriableError"],
  ])("answers %i %s, which is no bad record", async (status, code, name) => {
    await using server = await serve((method) => (method === "HEAD" ? [404] : failure(status, code)));
    await expect(write(server.url)).rejects.toMatchObject({ name, message: expect.stringContaining(code) });
  });

  it("is written with s3:PutObject alone, unless the file exists", async () => {
    const statuses = [200, 412];
    await using server = await serve((method) => [method === "PUT" ? statuses.shift()! : 403]);
    await write(server.url);
    expect((await write(server.url)).warnings.join()).toContain("may not read it");
  });

  it("is written without conditional writes only if the connector may look for the file", async () => {
    const statuses = [404, 501, 200, 403, 501];
    await using server = await serve((method) => [method === "GET" ? 403 : statuses.shift()!]);
    await write(server.url);
    await expect(write(server.url)).rejects.toThrow("Grant s3:GetObject");
  });

  it("is not read past an object that appears with an old time, until the offset is set back", async () => {
    const keys = ["b"];
    const entry = (key: string): string =>
      `<Contents><Key>topics/t/${key}</Key><LastModified>2000-01-01T00:00:00Z</LastModified></Contents>`;
    await using server = await serve((_method, { searchParams }) => {
      if (searchParams.has("uploads")) return [200, "<ListMultipartUploadsResult/>"];
      const listing = `<ListBucketResult>${keys.map(entry).join("")}</ListBucketResult>`;
      return [200, searchParams.has("list-type") ? listing : "1"];
    });
    const options = s3At(server.url);
    const offset = (await tryOut(s3Source, { options })).offset!;
    expect((await tryOut(s3Source, { options, offset })).records).toEqual([]);
    keys.unshift("a");
    expect((await tryOut(s3Source, { options, offset })).warnings.join()).toContain("Raise upload.duration");
    expect((await tryOut(s3Source, { options, offset: { before: 0 } })).records).toHaveLength(2);
  });

  it("skips no object whose download breaks off", async () => {
    const listing = "<ListBucketResult><Contents><Key>topics/t/a</Key></Contents></ListBucketResult>";
    await using server = await serve((_method, { searchParams }) => {
      if (searchParams.has("uploads")) return [200, "<ListMultipartUploadsResult/>"];
      if (searchParams.has("list-type")) return [200, listing];
      return [200, "1\n2\n3\n4\n5", { "content-length": "99", connection: "close" }];
    });
    await expect(tryOut(s3Source, { options: s3At(server.url) })).rejects.toThrow("Could not read");
  });

  it("is read by its own clock, and without the right to list uploads", async () => {
    const date = "Sat, 01 Jan 2000 01:00:00 GMT";
    const listing =
      "<Contents><Key>topics/t/a</Key><LastModified>2000-01-01T00:00:00Z</LastModified></Contents>";
    await using server = await serve((_method, { searchParams }) => {
      if (searchParams.has("uploads")) return [403, "<Error><Code>AccessDenied</Code></Error>", { date }];
      return [
        200,
        searchParams.has("list-type") ? `<ListBucketResult>${listing}</ListBucketResult>` : "1",
        { date },
      ];
    });
    expect(await tryOut(s3Source, { options: s3At(server.url) })).toMatchObject({
      records: [{ value: 1 }],
      offset: { before: Date.parse("2000-01-01T00:45Z") },
      warnings: [expect.stringContaining("s3:ListBucketMultipartUploads")],
    });
  });
});

it.for([
  ["https://s3.eu-west-1.amazonaws.com", true],
  ["https://s3-accelerate.amazonaws.com", true],
  ["https://bucket.vpce-1a2b.s3.us-gov-west-1.vpce.amazonaws.com", true],
  ["http://127.0.0.1:2/", true],
  ["http://127.0.0.1:1", false],
  ["https://s3-shop.us-east-1.elb.amazonaws.com", false],
  ["https://s3.amazonaws.com.example", false],
] as const)("the offline check lets %s have the worker's credentials: %s", async ([url, isAllowed]) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:2");
  for (const { options: table, definition } of [s3Sink, s3Source]) {
    const { values } = readOptions(table, { "s3.bucket.name": "lake", "store.url": url, "flush.size": "1" });
    const problems = await definition.check!({ options: values, signal: new AbortController().signal });
    expect(Object.keys(problems)).toEqual(isAllowed ? [] : ["aws.access.key.id"]);
  }
});

describe("a configuration is refused", () => {
  const s3 = { ...s3At("http://127.0.0.1:1"), "flush.size": 1 };
  const hdfs = { "hdfs.url": "http://127.0.0.1:1", "flush.size": 1 };

  it.each<[string, string, Connector, object]>([
    ["aws.secret.access.key", "", s3Sink, s3],
    ["store.url", "localhost:8333", s3Sink, s3],
    ["s3.sse.customer.key", "short", s3Sink, s3],
    ["s3.sse.kms.key.id", "alias/lake", s3Sink, s3],
    ["s3.credentials.provider.sts.role.arn", "arn:role", s3Sink, s3],
    ["s3.proxy.url", "http://127.0.0.1:1", s3Sink, s3],
    ["file.name.template", "{{key}}", s3Sink, s3],
    ["topics.dir", "../other", s3Sink, s3],
    ["behavior.on.null.values", "write", s3Sink, s3],
    ["format.class", "ParquetFormat", s3Source, s3],
    ["topic.regex.list", ".*", s3Source, s3],
    ["hdfs.authentication.kerberos", "true", hdfsSink, hdfs],
    ["hive.integration", "true", hdfsSink, hdfs],
    ["hdfs.url", "http://user:secret@127.0.0.1:1", hdfsSink, hdfs],
    ["path.format", "HH:mm", hdfsSink, { ...hdfs, "partitioner.class": "TimeBasedPartitioner" }],
  ])("for %s=%s", async (option, value, { options: table, definition }, rest) => {
    const { values: options, problems } = readOptions(table, configTexts({ ...rest, [option]: value }));
    const checked = await definition.check?.({ options, signal: new AbortController().signal });
    expect([...problems.keys(), ...Object.keys(checked ?? {})]).toEqual([option]);
  });
});
