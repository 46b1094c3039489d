// test: s3-sink and s3-source keep the contract on SeaweedFS.
import { GetObjectCommand, PutObjectCommand, paginateListObjectsV2 } from "@aws-sdk/client-s3";
import { parquetReadObjects } from "hyparquet";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { missingS3, type S3Server, startS3 } from "../../../test/connect/servers/s3.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { type ContractChange, type ContractFault, checkSink, checkSource, Relay } from "../../index.ts";

describe("the contract on S3", { ...skipWhen(missingS3), timeout: 300_000 }, () => {
  let server: S3Server;
  let cluster: Cluster;

  beforeAll(async () => {
    [server, cluster] = await Promise.all([startS3(), Cluster.start({ brokers: 1 })]);
  }, 200_000);

  afterAll(() => Promise.all([server?.[Symbol.asyncDispose](), cluster?.stop()]));

  const changesByEtag = new Map<string, ContractChange[]>();

  async function changesOf(Bucket: string, Key: string): Promise<ContractChange[]> {
    const { Body } = await server.client.send(new GetObjectCommand({ Bucket, Key }));
    const bytes = new Uint8Array(await Body!.transformToByteArray());
    const lines = (): string[] => Buffer.from(bytes).toString().split("\n").slice(0, -1);
    const rows = Key.endsWith(".parquet")
      ? await parquetReadObjects({ file: bytes.buffer })
      : lines().map((line) => JSON.parse(line));
    return rows.map(({ id, text }) => ({ id: Number(id), text }));
  }

  async function changesIn(Bucket: string, Prefix: string): Promise<ContractChange[]> {
    const changes: ContractChange[] = [];
    for await (const page of paginateListObjectsV2({ client: server.client }, { Bucket, Prefix })) {
      for (const { Key = "", ETag = "" } of page.Contents ?? []) {
        if (!changesByEtag.has(ETag)) changesByEtag.set(ETag, await changesOf(Bucket, Key));
        changes.push(...changesByEtag.get(ETag)!);
      }
    }
    return changes;
  }

  async function checkFiles(bucket: string, topic: string, config: object, refusal?: ContractFault) {
    await using relay = await Relay.start(server.port);
    const report = await checkSink({
      bootstrap: cluster.bootstrap,
      topic,
      config: {
        "connector.class": "s3-sink",
        ...server.configFor("writer", bucket, relay.port),
        "rotate.schedule.interval.ms": 300,
        ...config,
      },
      outage: relay,
      ...(refusal && { refusal }),
      exactlyOnce: true,
      read: () => changesIn(bucket, `topics/${topic}/`),
    });
    expect(report.repeated).toBe(0);
  }

  it("two s3-sinks store each record exactly once in one bucket, as JSON and as Parquet", async () => {
    const bucket = await server.createBucket();
    const parquet = {
      "flush.size": 50,
      "format.class": "ParquetFormat",
      "partitioner.class": "TimeBasedPartitioner",
      "path.format": "HH/mm/ss",
    };
    await Promise.all([
      checkFiles(bucket, "json", { "flush.size": 7 }, server.denial("s3:PutObject", bucket)),
      checkFiles(bucket, "parquet", parquet),
    ]);
  });

  it.each([false, true])("s3-source reads every line (exactly once: %s)", async (exactlyOnce) => {
    const Bucket = await server.createBucket();
    await using relay = await Relay.start(server.port);
    let count = 0;
    const report = await checkSource({
      bootstrap: cluster.bootstrap,
      topic: `lines-${exactlyOnce}`,
      config: {
        "connector.class": "s3-source",
        ...server.configFor("reader", Bucket, relay.port),
        "poll.interval.ms": 100,
        "upload.duration.max.ms": 10_000,
        ...(exactlyOnce ? { "exactly.once.support": "required" } : {}),
      },
      outage: relay,
      refusal: server.denial("s3:GetObject", Bucket),
      exactlyOnce,
      reset: true,
      async write(changes) {
        const Key = `topics/t/partition=${++count % 3}/${count}.json`;
        const Body = changes.map((change) => `${JSON.stringify(change)}\n`).join("");
        await server.client.send(new PutObjectCommand({ Bucket, Key, Body }));
      },
    });
    expect(report.changes).toBeGreaterThan(0);
  });
});
