// test: every column type of each database goes from each source through each converter into each sink.
//
// samples.ts lists the types and values, sources.ts reads them, flows.ts converts them, check-sink.ts writes
// them, and meaning.ts compares what arrived with the samples.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { GetObjectCommand, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { afterAll, beforeAll, describe, it } from "vitest";
import { skipWhen } from "../../parts/missing.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { databaseKinds } from "../servers/databases.ts";
import { missingHdfs, startHdfs } from "../servers/hdfs.ts";
import { missingOpensearch, startOpensearch } from "../servers/opensearch.ts";
import { missingS3, startS3 } from "../servers/s3.ts";
import { checkSink } from "./check-sink.ts";
import { readCsv, readJsonLines, readParquet } from "./file-readers.ts";
import { converters, Flow } from "./flows.ts";
import { readJson } from "./meaning.ts";
import { type Found, SampleDatabase } from "./sample-tables.ts";
import { countsMicros, samples } from "./samples.ts";
import { checkRefusals, readSamples, sourcesOf } from "./sources.ts";

const missing = databaseKinds.find((kind) => kind.missing !== null)?.missing ?? null;
const servers = new AsyncDisposableStack();
const targets = new Map<string, SampleDatabase>();
const flows: Flow[] = [];

async function readAllSources(): Promise<void> {
  const started = await Promise.all(databaseKinds.map(async (kind) => servers.use(await kind.start())));
  for (const [index, kind] of databaseKinds.entries()) {
    const origin = await SampleDatabase.create(kind, started[index]!);
    servers.use(origin.db);
    targets.set(kind.name, origin);
    for (const name of sourcesOf(kind.name)) {
      const source = await readSamples(name, origin);
      flows.push(...converters.map((converter) => new Flow(source, converter)));
    }
  }
}

function checkDatabase(target: SampleDatabase, creates: boolean): Promise<void> {
  const tableOf = ({ name }: Flow): string => `${creates ? "created" : "twin"}_${name}`;
  return checkSink(flows, {
    connector: "jdbc-sink",
    refusals: `${target.kind.name.toLowerCase()}-${creates ? "created" : "twin"}`,
    unwraps: true,
    async options(flow) {
      const { database } = flow.source;
      if (!creates) await target.createTable(tableOf(flow), database);
      // Without a schema, the user has to say what the numbers count.
      const micros = flow.converter.hasSchema
        ? []
        : samples[database].filter((it) => countsMicros(it, database));
      const days = samples[database].filter(({ kind }) => kind === "date").map(({ name }) => `${name}:days`);
      const units = [...days, "*:milliseconds"];
      return {
        ...target.db.configFor("writer"),
        "table.name.format": tableOf(flow),
        "insert.mode": "upsert",
        "pk.mode": "record_value",
        "pk.fields": "id",
        "auto.create": creates,
        "unwrap.change.events": true,
        "timestamp.fields.list": creates ? [] : micros.map(({ name }) => name),
        ...(flow.converter.hasSchema ? {} : { "time.units": units, "binary.text.encoding": "base64" }),
      };
    },
    read: (flow) => target.read(tableOf(flow)),
  });
}

const formats = { json: readJsonLines, csv: readCsv, parquet: readParquet };
const formatClasses = { json: "JsonFormat", csv: "CsvFormat", parquet: "ParquetFormat" };

/** `files` returns the contents of the files below a folder. */
async function checkStorage(
  connector: string,
  some: readonly Flow[],
  options: Record<string, unknown>,
  files: (folder: string) => Promise<Iterable<Buffer>>,
): Promise<void> {
  for (const format of ["json", "csv", "parquet"] as const) {
    await checkSink(some, {
      connector,
      refusals: format,
      collects: true,
      options: () => ({
        ...options,
        "topics.dir": format,
        "format.class": formatClasses[format],
        "flush.size": 1_000,
        "rotate.interval.ms": 1,
        "timestamp.extractor": "Record",
      }),
      async read({ name }) {
        const contents = [...(await files(`${format}/${name}`))];
        return (await Promise.all(contents.map((bytes) => formats[format](bytes)))).flat();
      },
    });
  }
}

async function checkS3(): Promise<void> {
  await using server = await startS3();
  const Bucket = await server.createBucket();
  await checkStorage("s3-sink", flows, server.configFor("writer", Bucket), async (folder) => {
    const { Contents = [] } = await server.client.send(
      new ListObjectsV2Command({ Bucket, Prefix: `${folder}/` }),
    );
    const contents: Buffer[] = [];
    for (const { Key } of Contents) {
      const { Body } = await server.client.send(new GetObjectCommand({ Bucket, Key }));
      contents.push(Buffer.from(await Body!.transformToByteArray()));
    }
    return contents;
  });
}

async function checkHdfs(): Promise<void> {
  await using server = await startHdfs();
  const root = await server.createFolder();
  const options = { "hdfs.url": server.url + root, "hdfs.user": "writer" };
  // With single values each column needs a Parquet file of its own, and a file takes HDFS up to half a
  // second.
  const some = flows.filter(({ converter, source }) => !converter.isSingle || source.database === "SQLite");
  await checkStorage("hdfs-sink", some, options, async (folder) =>
    (await server.files(`${root}/${folder}`)).values(),
  );
}

/** Each new field changes an index's mapping, which is slow, so flows with the same field types share one. */
function indexOf({ source, converter }: Flow): string {
  const database = source.database.replace("MariaDB", "MySQL").toLowerCase();
  const form = converter.name.replace("json-numeric", "json-base64").replace("schemaless-numeric", "default");
  return `${database}-${source.name.replace("stream", "snapshot")}-${form}`;
}

async function checkOpensearch(): Promise<void> {
  await using server = await startOpensearch();
  await checkSink(flows, {
    connector: "elasticsearch-sink",
    refusals: "opensearch",
    options: (flow) => ({ "connection.url": server.url, "index.name": indexOf(flow), "key.ignore": true }),
    async read(flow) {
      await server.request("POST", `/${indexOf(flow)}/_refresh`);
      const response = await fetch(`${server.url}/${indexOf(flow)}/_search?size=5000`);
      const { hits } = readJson(await response.text()) as {
        hits: { hits: { _id: string; _source: Found }[] };
      };
      return hits.hits.filter(({ _id }) => _id.startsWith(`${flow.name}+`)).map(({ _source }) => _source);
    },
  });
}

async function checkFiles(): Promise<void> {
  const folder = temporaryFolder();
  for (const format of ["json", "csv"] as const) {
    const fileOf = ({ name }: Flow): string => join(folder, `${name}.${format}`);
    await checkSink(flows, {
      connector: "file-sink",
      refusals: format,
      options: (flow) => ({ file: fileOf(flow), format }),
      read: (flow) => formats[format](readFileSync(fileOf(flow))),
    });
  }
}

async function checkHttp(): Promise<void> {
  const received: Found[] = [];
  await using server = createServer(async (request, response) => {
    received.push(...(readJson(await text(request)) as Found[]));
    response.setHeader("connection", "close").end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  await checkSink(flows, {
    connector: "http-sink",
    refusals: "json",
    options: () => ({ "http.url": url, "batching.enabled": true }),
    read: () => received.splice(0),
  });
}

describe("the type matrix", { ...skipWhen(missing), timeout: 600_000 }, () => {
  beforeAll(readAllSources, 400_000);
  afterAll(() => servers.disposeAsync());

  it("refuses at the source each value that no schema can hold", async () => {
    for (const origin of targets.values()) {
      for (const name of sourcesOf(origin.kind.name)) await checkRefusals(name, origin);
    }
  });
  for (const { name } of databaseKinds) {
    it(`copies each value into a twin table in ${name}`, () => checkDatabase(targets.get(name)!, false));
    it(`copies each value into a table that it creates in ${name}`, () =>
      checkDatabase(targets.get(name)!, true));
  }
  it("writes each value to a file as JSON and CSV", checkFiles);
  it("sends each value over HTTP", checkHttp);
  it("writes each value to S3 as JSON, CSV and Parquet", skipWhen(missingS3), checkS3);
  it("writes each value to HDFS as JSON, CSV and Parquet", skipWhen(missingHdfs), checkHdfs);
  it("indexes each value in OpenSearch", skipWhen(missingOpensearch), checkOpensearch);
});
