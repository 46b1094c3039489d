// test: tasks with AvroConverter on a cluster: discovery, outages, refused schemas, secrets and preview.
import { setTimeout as pause } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { topic } from "../../client/index.ts";
import { sink, source } from "../../connect/connector.ts";
import type { Schema } from "../../connect/data/schema.ts";
import { loadWorkerContext } from "../../connect/real/worker-context.ts";
import { type Preview, previewConnector } from "../../connect/runtime/preview.ts";
import { avro as avroCodec } from "../../registry/index.ts";
import { Cluster } from "../../testing/index.ts";
import { recordsOf, TestWorker } from "../connect/test-worker.ts";
import { avroClass, newSchemaRecord, registryRelay, tolerant } from "./connect-fixture.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const avro = { "value.converter": avroClass };
const through = (url: string) => ({ ...avro, "value.converter.schema.registry.url": url });
const rowSchema = (n: Schema): Schema => ({
  type: "struct",
  name: "Row",
  fields: [{ field: "n", schema: n }],
});
const int32 = rowSchema({ type: "int32" });

/** Yields `{ n }` for 1 to 3. */
const counter = (valueSchema: Schema | null) =>
  source({
    start: { n: 0 },
    async *read({ offset }) {
      for (let n = offset.n + 1; n <= 3; n++) {
        yield { value: { n }, ...(valueSchema && { valueSchema }), offset: { n } };
      }
    },
  });

function collector() {
  const values: unknown[] = [];
  return { values, connector: sink({ write: (all) => void values.push(...all.map(({ value }) => value)) }) };
}

const subjects = async (): Promise<unknown> =>
  await (await fetch(`${cluster.schemaRegistry}/subjects`)).json();

it("finds the brokers' registry, and keeps bad records apart", async () => {
  const { values, connector } = collector();
  await cluster.createTopic("found", { partitions: 1 });
  await using producer = cluster.producer();
  const bad = [Buffer.from("{}"), Buffer.of(0, 0, 9, 9, 9, 2)];
  await producer.sendBatch(bad.map((value) => ({ topic: "found", value })));
  await using worker = await TestWorker.start(cluster, { from: counter(int32), to: connector });
  await worker.put("from", { topic: "found", ...avro });
  await worker.put("to", { topics: "found", ...avro, ...tolerant("found-dead") });
  await expect.poll(() => values).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }]);
  await expect
    .poll(async () => (await recordsOf(cluster, "found-dead")).map(({ value }) => value))
    .toEqual(bad);
});

it("a sink gets small records that decode to a lot in several writes", async () => {
  const fields = Array.from({ length: 100 }, (_, at) => ({ name: `f${at}`, type: "null" }));
  const blanks = topic("blanks", {
    value: avroCodec({ type: "array", items: { type: "record", name: "B", fields } }),
  });
  const value = new Array(10_000).fill(Object.fromEntries(fields.map(({ name }) => [name, null])));
  await cluster.createTopic("blanks", { partitions: 1 });
  await using producer = cluster.producer();
  await producer.sendBatch([0, 1, 2].map(() => ({ topic: blanks, value })));
  const writes: number[][] = [];
  const to = sink({ write: (all) => void writes.push(all.map(({ origin }) => origin.offset)) });
  await using worker = await TestWorker.start(cluster, { to });
  await worker.put("blanks", { "connector.class": "to", topics: "blanks", ...avro });
  await expect.poll(() => writes.flat()).toEqual([0, 1, 2]);
  expect(writes.length).toBeGreaterThan(1);
});

it("a sink waits for the registry, says so, and can be stopped", async () => {
  await using relay = await registryRelay(cluster.schemaRegistry);
  relay.state = "failing";
  const { values, connector } = collector();
  await cluster.createTopic("waits", { partitions: 1 });
  await using producer = cluster.producer();
  await producer.send({
    topic: "waits",
    value: await newSchemaRecord(cluster.schemaRegistry, "waits-value", 1),
  });
  await using worker = await TestWorker.start(cluster, { waits: connector }, { "rest.mask.secrets": true });
  const login = { "value.converter.basic.auth.user.info": "ada:opensesame" };
  await worker.put("waits", { topics: "waits", ...through(relay.url), ...login, ...tolerant("waits-dead") });
  await expect.poll(() => worker.state("waits")).toMatch(/^RUNNING: waiting for the schema registry.*503/);
  expect(JSON.stringify(await worker.request("GET", "/connectors/waits/config"))).not.toContain("opensesame");
  expect([...relay.authorizations]).toEqual([`Basic ${btoa("ada:opensesame")}`]);
  await worker.stop("waits");
  expect(await worker.offsets("waits")).toEqual([]);
  relay.state = "up";
  await worker.request("PUT", "/connectors/waits/resume");
  await expect.poll(() => values).toEqual([{ n: 1 }]);
  expect(await recordsOf(cluster, "waits-dead")).toEqual([]);
}, 60_000);

it("an exactly-once source writes each record once, although it is stopped while it waits", async () => {
  await using relay = await registryRelay(cluster.schemaRegistry);
  relay.state = "closing";
  const settings = { "exactly.once.source.support": "enabled" };
  await using worker = await TestWorker.start(cluster, { once: counter(int32) }, settings);
  await worker.put("once", { topic: "once", ...through(relay.url), "errors.tolerance": "all" });
  await expect.poll(() => worker.state("once")).toMatch(/^RUNNING: waiting for the schema registry/);
  await worker.stop("once");
  expect(await worker.offsets("once")).toEqual([]);
  await worker.request("PUT", "/connectors/once/resume");
  relay.state = "up";
  await expect.poll(() => worker.offsets("once")).toEqual([{ n: 3 }]);
  expect((await recordsOf(cluster, "once")).map(({ value }) => value![5]! / 2)).toEqual([1, 2, 3]);
}, 60_000);

it("records that wait for their offset are not committed during a long outage", async () => {
  await using relay = await registryRelay(cluster.schemaRegistry);
  const held = source({
    start: { isDone: false },
    async *read({ offset }) {
      if (offset.isDone) return;
      yield { value: { n: 1 }, valueSchema: int32 };
      relay.state = "failing";
      yield { value: { n: 2 }, valueSchema: { ...int32, doc: "new" }, offset: { isDone: true } };
    },
  });
  await using worker = await TestWorker.start(
    cluster,
    { held },
    { "exactly.once.source.support": "enabled" },
  );
  await worker.put("held", { topic: "held", ...through(relay.url) });
  await expect.poll(() => worker.state("held")).toMatch(/waiting for the schema registry/);
  // Longer than a record usually waits for its offset.
  await pause(6_000);
  expect(await recordsOf(cluster, "held")).toEqual([]);
  relay.state = "up";
  await expect.poll(() => worker.offsets("held")).toEqual([{ isDone: true }]);
  expect(await recordsOf(cluster, "held")).toHaveLength(2);
}, 60_000);

it("a refused or missing schema fails a source that tolerates errors", async () => {
  await newSchemaRecord(cluster.schemaRegistry, "refused-value", 1);
  await using worker = await TestWorker.start(cluster, { refused: counter(int32), bare: counter(null) });
  for (const name of ["refused", "bare"])
    await worker.put(name, { topic: name, ...avro, "errors.tolerance": "all" });
  await expect
    .poll(() => worker.state("refused"))
    .toMatch(/^FAILED: value.converter cannot write to refused/);
  await expect
    .poll(() => worker.state("bare"))
    .toMatch(/^FAILED: the values for bare have no schema.*valueSchema/);
  expect([await worker.offsets("refused"), await worker.offsets("bare")]).toEqual([[], []]);
});

it("preview checks compatibility, and registers nothing", async () => {
  await newSchemaRecord(cluster.schemaRegistry, "taken-value", 1);
  const before = await subjects();
  const rows = counter(rowSchema({ type: "int32", optional: true, default: 7 }));
  const plain = await loadWorkerContext({}, { bootstrap: cluster.bootstrap });
  const type = { name: "rows", className: "rows", aliases: [], version: "1", connector: rows };
  const workerContext = { ...plain, types: plain.types.with([type]) };
  const preview = (topic: string): Promise<Preview> =>
    previewConnector(
      realClientEnv(),
      workerContext,
      { "connector.class": "rows", name: "rows", topic, ...avro },
      1,
    );
  const fresh = await preview("fresh");
  expect(fresh.records[0]!.error).toBeNull();
  expect((await preview("taken")).records[0]!.error).toMatch(/taken-value/);
  expect(await subjects()).toEqual(before);
});
