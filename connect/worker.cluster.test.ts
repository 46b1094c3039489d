// test: workers run connectors: their own and Kafka's, with threads, failures, dead letters and secrets.
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { suiteFolder } from "../test/support/folders.ts";
import { Cluster } from "../testing/index.ts";
import { ConnectWorker } from "./worker.ts";

const folder = suiteFolder();
const modules = fileURLToPath(new URL("../test/connect/own-connectors.ts", import.meta.url));
let cluster: Cluster;
let worker: ConnectWorker;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  worker = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": cluster.bootstrap,
      listeners: "http://127.0.0.1:0",
      connectors: modules,
      "task.shutdown.graceful.timeout.ms": 300,
    },
  });
});

afterAll(async () => {
  await worker?.close();
  await cluster?.[Symbol.asyncDispose]();
});

interface Status {
  readonly connector: { readonly state: string; readonly trace?: string };
  readonly tasks: readonly { readonly state: string; readonly trace?: string }[];
}

async function ask<T>(method: string, path: string, body?: unknown): Promise<T> {
  const headers = { "content-type": "application/json" };
  const init = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
  const answer = await fetch(worker.localUrl + path, init);
  const text = await answer.text();
  if (!answer.ok) throw new Error((JSON.parse(text) as { message: string }).message);
  return (text === "" ? null : JSON.parse(text)) as T;
}

const create = (name: string, config: object): Promise<unknown> =>
  ask("PUT", `/connectors/${name}/config`, config);
const statusOf = (name: string): Promise<Status> => ask("GET", `/connectors/${name}/status`);

async function read(topic: string, count: number) {
  const consumer = cluster.consumer();
  await cluster.admin().waitForTopic(topic);
  await consumer.assign([{ topic }]);
  const found = [];
  for await (const record of consumer) {
    found.push(record);
    if (found.length >= count) break;
  }
  await consumer.close();
  return found;
}

describe("a worker", () => {
  it("runs a user's connectors and transforms in threads", async () => {
    await create("numbers", {
      "connector.class": "numbers",
      count: 3,
      topic: "numbers",
      transforms: "twice",
      "transforms.twice.type": "doubled",
      "transforms.twice.field": "number",
    });
    const records = await read("numbers", 3);
    expect(records.map(({ key, value }) => [String(key), String(value)])).toEqual([
      ["0", '{"number":0}'],
      ["1", '{"number":2}'],
      ["2", '{"number":4}'],
    ]);
  });

  it("repeats a call that failed, and moves a refused record to the dead letter topic", async () => {
    await create("moody", {
      "connector.class": "moody",
      topics: "numbers",
      times: 2,
      bad: 2,
      "errors.tolerance": "all",
      "errors.deadletterqueue.topic.name": "refused",
      "errors.deadletterqueue.context.headers.enable": true,
    });
    const [letter] = await read("refused", 1);
    expect([String(letter!.key), String(letter!.value)]).toEqual(["1", '{"number":2}']);
    const headers = new Map(letter!.headers.map(({ key, value }) => [key, String(value)]));
    expect(headers.get("__connect.errors.offset")).toBe("1");
    expect(headers.get("__connect.errors.exception.message")).toBe("it does not like 2");
    const isDone = async (): Promise<boolean> => {
      const lines = await ask<{ message: string }[]>("GET", "/ottla/logs?connector=moody");
      return ["got 0", "got 4"].every((text) => lines.some(({ message }) => message === text));
    };
    await expect.poll(isDone, { timeout: 10_000 }).toBe(true);
  });

  it("fails a source whose topic was deleted, even if it tolerates bad records", async () => {
    const file = join(folder, "doomed.txt");
    writeFileSync(file, "first\n");
    const config = {
      "connector.class": "FileStreamSource",
      file,
      topic: "doomed",
      "errors.tolerance": "all",
    };
    await create("doomed", config);
    await read("doomed", 1);
    await cluster.admin().deleteTopics(["doomed"]);
    appendFileSync(file, "second\n");
    await expect.poll(async () => (await statusOf("doomed")).tasks[0]?.state).toBe("FAILED");
    expect((await statusOf("doomed")).tasks[0]?.trace).toContain("doomed");
  });

  it("says where a record is that cannot be read, what it is, and which setting helps", async () => {
    const producer = cluster.producer();
    await cluster.createTopic("texts", { partitions: 1 });
    await producer.send({ topic: "texts", value: "hello" });
    await create("texts", {
      "connector.class": "FileStreamSink",
      file: join(folder, "out.txt"),
      topics: "texts",
      "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    });
    const hasFailed = async (): Promise<boolean> => (await statusOf("texts")).tasks[0]?.state === "FAILED";
    await expect.poll(hasFailed, { timeout: 10_000 }).toBe(true);
    const { trace } = (await statusOf("texts")).tasks[0]!;
    expect(trace).toMatch(
      /^texts-0 at offset 0: its value does not fit the converter \(VALUE_CONVERTER, JsonConverter\)/,
    );
    expect(trace).toContain('It begins with "hello". If it is plain text, set value.converter=');
    // The others go on, and this one does with another configuration.
    await ask("PATCH", "/connectors/texts/config", {
      "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    });
    await expect
      .poll(() => readFileSync(join(folder, "out.txt"), "utf8"), { timeout: 10_000 })
      .toBe("hello\n");
  });

  it("fails a source whose records cannot be written, also if it has no more", async () => {
    await create("nowhere", { "connector.class": "numbers", count: 1, topic: "no such/topic" });
    const trace = async (): Promise<string> => (await statusOf("nowhere")).tasks[0]?.trace ?? "";
    await expect.poll(trace, { timeout: 10_000 }).toContain("no such/topic");
  });

  it("ends a task that hangs, and others are not held up", async () => {
    await create("hanging", { "connector.class": "hanging", topic: "hung" });
    const isRunning = async (): Promise<boolean> => (await statusOf("hanging")).tasks[0]?.state === "RUNNING";
    await expect.poll(isRunning, { timeout: 10_000 }).toBe(true);
    expect(await ask("GET", "/connectors/numbers/config")).toMatchObject({ count: "3" });
    await ask("PUT", "/connectors/hanging/stop");
    await expect.poll(async () => (await statusOf("hanging")).tasks, { timeout: 10_000 }).toEqual([]);
    const tasks = async (): Promise<string[]> =>
      (await ask<{ connector: string }[]>("GET", "/ottla/tasks")).map(({ connector }) => connector);
    await expect.poll(tasks, { timeout: 10_000 }).not.toContain("hanging");
  });

  it("refuses what cannot work before it starts, and names the setting", async () => {
    const file = { "connector.class": "FileStreamSource", file: "/etc/hostname", topic: "t" };
    await expect(create("a", { ...file, topic: "${file:/nowhere.properties:topic}" })).rejects.toThrow(
      "topic: ${file:/nowhere.properties:topic} has no value",
    );
    await expect(create("a", { ...file, "poll.intervall.ms": 5 })).rejects.toThrow(
      "did you mean poll.interval.ms?",
    );
    await expect(create("a", { "connector.class": "FileStreamSource", file: "/a" })).rejects.toThrow(
      'Missing required configuration "topic" which has no default value.',
    );
    await expect(create("a", { "connector.class": "FileStreamSorce" })).rejects.toThrow(
      "Did you mean file-source?",
    );
    await expect(create("a", { ...file, transforms: "x", "transforms.x.type": "Cast" })).rejects.toThrow(
      "transforms.x.type: choose Cast$Key or Cast$Value",
    );
    const sink = { "connector.class": "FileStreamSink", file: "/tmp/x" };
    await expect(create("a", sink)).rejects.toThrow("Must configure one of topics or topics.regex");
  });

  it("fills in secrets, and shows them to nobody", async () => {
    const secrets = join(folder, "secrets.properties");
    const target = join(folder, "secret-name.txt");
    writeFileSync(secrets, `place=${target}\n`);
    const config = {
      "connector.class": "FileStreamSink",
      file: `\${file:${secrets}:place}`,
      topics: "numbers",
    };
    await create("secret", config);
    await expect.poll(() => readFileSync(target, "utf8").split("\n").length, { timeout: 10_000 }).toBe(4);
    expect(await ask("GET", "/connectors/secret/config")).toMatchObject({ file: config.file });
  });
});

/** As in the connectors' documentation and in public examples. */
const published = {
  "file source": {
    "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
    "tasks.max": "1",
    file: "test.txt",
    topic: "connect-test",
  },
  "JDBC source": {
    "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector",
    "tasks.max": "1",
    "connection.url": "jdbc:sqlite:SHOP",
    mode: "incrementing",
    "incrementing.column.name": "id",
    "topic.prefix": "test-sqlite-jdbc-",
    "table.whitelist": "orders",
    "validate.non.null": "false",
    transforms: "createKey,extractInt",
    "transforms.createKey.type": "org.apache.kafka.connect.transforms.ValueToKey",
    "transforms.createKey.fields": "id",
    "transforms.extractInt.type": "org.apache.kafka.connect.transforms.ExtractField$Key",
    "transforms.extractInt.field": "id",
  },
  "JDBC sink": {
    "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
    "tasks.max": "1",
    topics: "test-sqlite-jdbc-orders",
    "connection.url": "jdbc:sqlite:SHOP",
    "auto.create": "true",
    "insert.mode": "upsert",
    "pk.mode": "record_value",
    "pk.fields": "id",
    "table.name.format": "kafka_${topic}",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
  },
  "S3 sink": {
    "connector.class": "io.confluent.connect.s3.S3SinkConnector",
    "tasks.max": "1",
    topics: "s3_topic",
    "s3.region": "us-west-2",
    "s3.bucket.name": "confluent-kafka-connect-s3-testing",
    "s3.part.size": "5242880",
    "flush.size": "3",
    "storage.class": "io.confluent.connect.s3.storage.S3Storage",
    "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
    "schema.compatibility": "NONE",
    "partitioner.class": "io.confluent.connect.storage.partitioner.TimeBasedPartitioner",
    "path.format": "'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH",
    "partition.duration.ms": "3600000",
    locale: "en-US",
    timezone: "UTC",
    "timestamp.extractor": "Record",
  },
  "Elasticsearch sink": {
    "connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
    "tasks.max": "1",
    topics: "orders",
    "key.ignore": "true",
    "schema.ignore": "true",
    "connection.url": "WORKER",
    "type.name": "_doc",
  },
};

describe("public configurations", () => {
  it.each(Object.entries(published))("%s starts unchanged", async (name, config) => {
    const { DatabaseSync } = await import("node:sqlite");
    const shop = join(folder, "shop.db");
    const database = new DatabaseSync(shop);
    database.exec("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, card TEXT)");
    database.exec("INSERT OR IGNORE INTO orders VALUES (1, 'a'), (2, 'b')");
    database.close();
    const given = JSON.parse(
      JSON.stringify(config).replaceAll("SHOP", shop).replaceAll("WORKER", worker.localUrl),
    );
    const own = name.replaceAll(" ", "-");
    await create(own, given);
    const isRunning = async (): Promise<boolean> => (await statusOf(own)).tasks[0]?.state === "RUNNING";
    await expect.poll(isRunning, { timeout: 10_000 }).toBe(true);
    expect(await ask("GET", `/connectors/${own}/config`)).toEqual({ ...given, name: own });
    await ask("DELETE", `/connectors/${own}`);
  });
});
