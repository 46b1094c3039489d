// test: a source's keys stay on their partitions when their format changes, or their topic is flagged.
// Timestamps that a topic does not keep are reported.
import { afterAll, beforeAll, expect, it } from "vitest";
import { Decimal } from "../../base/decimal.ts";
import { type SourceRecord, source } from "../../connect/connector.ts";
import { debezium } from "../../connect/data/logical-types.ts";
import type { Schema } from "../../connect/data/schema.ts";
import { text } from "../../connect/options.ts";
import { Cluster } from "../../testing/index.ts";
import { recordsOf, TestWorker } from "../connect/test-worker.ts";
import { avroClass } from "./connect-fixture.ts";

type Config = Record<string, string>;
type Given = Omit<SourceRecord, "offset">;

let cluster: Cluster;
let worker: TestWorker;
const queues = new Map<string, Given[]>();

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  const listed = source({
    options: { queue: text("The records to write.") },
    start: { n: 0 },
    async *read({ offset, options }) {
      const all = queues.get(options.queue)!;
      for (let n = offset.n; n < all.length; n++) yield { ...all[n], offset: { n: n + 1 } };
    },
  });
  worker = await TestWorker.start(cluster, { listed });
});
afterAll(async () => {
  await worker?.[Symbol.asyncDispose]();
  await cluster?.[Symbol.asyncDispose]();
});

const avro = { "key.converter": avroClass };
const envelope = { "key.converter": "JsonConverter" };
const compact = { "cleanup.policy": "compact" };

function rows(type: Schema["type"], name = "Key", more: Given = {}): Given[] {
  const keySchema: Schema = { type: "struct", name, fields: [{ field: "id", schema: { type } }] };
  const idOf = (id: number): unknown => (type === "string" ? String(id) : id);
  return Array.from({ length: 12 }, (_, id) => ({ key: { id: idOf(id) }, keySchema, value: id, ...more }));
}

async function create(name: string, partitions: number, configs: Config = {}): Promise<void> {
  await using admin = cluster.admin();
  await admin.createTopics([{ name, partitions, configs }]);
}

/** Starts a new task that writes the records. */
async function start(topic: string, records: Given[], config: Config): Promise<void> {
  if (queues.has(topic)) await worker.stop(topic);
  queues.set(topic, [...(queues.get(topic) ?? []), ...records]);
  await worker.put(topic, {
    "connector.class": "listed",
    topic,
    queue: topic,
    "errors.tolerance": "all",
    ...config,
  });
  await worker.request("PUT", `/connectors/${topic}/resume`);
}

async function write(
  topic: string,
  records: Given[],
  config: Config = {},
  flags: string[] = [],
): Promise<void> {
  await start(topic, records, config);
  await expect.poll(() => worker.offsets(topic)).toEqual([{ n: queues.get(topic)!.length }]);
  expect((await worker.flags(topic)).map(({ id }) => id)).toEqual(flags);
}

it.each([
  ["running", [[...rows("int32"), ...rows("int64")], rows("int64")]],
  ["stopped", [rows("int32"), [1, 2, 3, 4, 5, 6].flatMap(() => rows("int64")), rows("int64")]],
])("an Avro key that is widened while the connector is %s keeps its partition", async (topic, runs) => {
  await create(topic, 3);
  for (const records of runs) await write(topic, records, avro);
  const records = await recordsOf(cluster, topic);
  expect(new Set(records.map(({ key }) => String(key))).size).toBe(24);
  expect(new Set(records.map(({ value, partition }) => `${value} ${partition}`)).size).toBe(12);
});

it.each<[string, number, Config, Config, Config, Given[]]>([
  ["compacted", 1, compact, avro, avro, rows("int64")],
  ["envelope", 3, {}, envelope, envelope, rows("int64")],
  ["to-avro", 3, {}, {}, avro, rows("int32")],
  ["from-avro", 3, {}, avro, {}, rows("int32")],
  ["from-envelope", 3, {}, envelope, { "key.converter": "StringConverter" }, rows("int32")],
  ["to-text", 3, {}, {}, {}, rows("string")],
])("a key that cannot stay flags its topic: %s", async (topic, partitions, configs, before, after, next) => {
  await create(topic, partitions, configs);
  await write(topic, rows("int32"), before);
  await write(topic, next, after, [`key-format:${topic}`]);
  expect(await recordsOf(cluster, topic)).toHaveLength(24);
  await worker.request("POST", `/ottla/connectors/${topic}/dismiss`, { flag: `key-format:${topic}` });
  await write(topic, next, after);
});

it("key.format.change.topics allows another format", async () => {
  await create("allowed", 3);
  await write("allowed", rows("int32"));
  await write("allowed", rows("string"), { "key.format.change.topics": "allowed" });
});

it("two tables share a topic although their plain JSON keys differ only in a field's type", async () => {
  await create("routed", 3);
  await write("routed", [...rows("int32", "orders.Key"), ...rows("string", "items.Key")]);
  await create("uuids", 3);
  await write("uuids", rows("int32", "orders.Key"));
  await write("uuids", rows("string", "users.Key", { key: { id: crypto.randomUUID() } }));
});

/** A row of a table, with the key {id} if `isStruct`. */
function rowOf(table: string, id: unknown, schema: Schema | null, isStruct: boolean): Given {
  const valueSchema: Schema = { type: "struct", name: table, fields: [] };
  const struct: Schema | null = schema && { type: "struct", name: "Key", fields: [{ field: "id", schema }] };
  return { key: isStruct ? { id } : id, keySchema: isStruct ? struct : schema, value: {}, valueSchema };
}

const plain = { ...envelope, "key.converter.schemas.enable": "false" };
const cents: Schema = {
  type: "bytes",
  name: "org.apache.kafka.connect.data.Decimal",
  parameters: { scale: "2" },
};
const int: Schema = { type: "int32" };

it.each<[string, Config, Given, Given]>([
  ["scale", {}, rowOf("t", 1, int, true), rowOf("t", new Decimal(100n, 2), cents, true)],
  ["unit", {}, rowOf("t", 1, debezium.timestamp, true), rowOf("t", 1_000, debezium.microTimestamp, true)],
  ["schemaless", {}, rowOf("t", 1, null, true), rowOf("t", "1", null, true)],
  ["extracted", plain, rowOf("t", 1, int, false), rowOf("t", "1", { type: "string" }, false)],
  ["enveloped", envelope, rowOf("t", 1, int, false), rowOf("t", "1", { type: "string" }, false)],
])("a key column that changes its type flags its topic: %s", async (topic, config, old, next) => {
  await create(topic, 3);
  await write(topic, [old, next], config, [`key-format:${topic}`]);
  await create(`${topic}-restarted`, 3);
  await write(`${topic}-restarted`, [old], config);
  await write(`${topic}-restarted`, [next], config, [`key-format:${topic}-restarted`]);
});

it("keys of two tables, and of a column that holds both numbers and text, share a topic", async () => {
  await create("loose", 3);
  const keys = [
    ["a", 1],
    ["b", "1"],
    ["a", "x"],
    ["a", 2],
  ] as const;
  await write(
    "loose",
    keys.map(([table, id]) => rowOf(table, id, null, true)),
  );
});

it("a topic that has been emptied takes keys of another format", async () => {
  await create("emptied", 2);
  await write("emptied", rows("int32"));
  await using admin = cluster.admin();
  await admin.deleteRecords([0, 1].map((partition) => ({ topic: "emptied", partition, before: "all" })));
  await write("emptied", rows("int32"), avro);
});

it.each<[string, number, Config, Given[]]>([
  ["single", 1, envelope, rows("int64")],
  ["explicit", 3, envelope, rows("int64", "Key", { partition: 0 })],
  ["mixed", 3, envelope, [...rows("int64", "Other"), { key: "a", value: 1 }, { key: 1, value: 1 }]],
  ["same-bytes", 3, {}, [...rows("int64"), { key: '"a"', value: 1 }, { key: null, value: 1 }]],
])("a change that moves no key is written: %s", async (topic, partitions, config, next) => {
  await create(topic, partitions);
  await write(topic, rows("int32"), config);
  await write(topic, next, config);
});

it("a timestamp beyond the topic's retention is reported, unless the topic keeps it", async () => {
  await create("expired", 1);
  await create("kept", 1, compact);
  for (const topic of ["expired", "kept"]) await write(topic, [{ key: "a", value: 1, timestamp: 1_700_000 }]);
  await expect.poll(() => worker.log("expired")).toMatch(/1970-01-01T.*retention.ms/);
  expect(await worker.log("kept")).not.toContain("retention.ms");
});

it.each(["requested", "required"])("a refused timestamp stops the task (exactly-once %s)", async (mode) => {
  await create(mode, 1, { "message.timestamp.after.max.ms": "1000" });
  const late = [{ value: 1, timestamp: Date.now() + 86_400_000 }];
  await start(mode, late, { "exactly.once.support": mode });
  await expect.poll(() => worker.state(mode)).toMatch(/^FAILED: Kafka refuses .* raise/);
});
