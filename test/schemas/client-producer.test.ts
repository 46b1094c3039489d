// test: producers whose records wait for a schema id.
import { expect, it } from "vitest";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ProducerOptions } from "../../client/producer/producer-options.ts";
import { nullable } from "../../client/topics/codecs.ts";
import { topic } from "../../client/topics/topic.ts";
import { avro } from "../../registry/codecs/avro.ts";
import { snapshotOf } from "../../registry/codecs/snapshot.ts";
import { sessionWindowed } from "../../streams/dsl/windowed-codecs.ts";
import { answer, framed, SchemaStage, textCodec } from "../support/fakes/schema-fixture.ts";

const out = topic("out", { value: nullable(textCodec()) });

function open(options: Partial<ProducerOptions> = {}): { stage: SchemaStage; producer: ProducerClient } {
  const stage = new SchemaStage();
  return { stage, producer: new ProducerClient(stage.env, { ...stage.connection, ...options }) };
}

it("keeps the order of a topic's records while they wait, and lets other topics pass", async () => {
  const { stage, producer } = open();
  stage.fault = () => "away";
  const reused = Buffer.from("raw");
  void producer.enqueue({ topic: out, partition: 0, value: "a" });
  void producer.enqueue({ topic: "out", partition: 0, value: reused });
  reused.fill(0);
  void producer.enqueueAll(
    out,
    ["b", null].map((value) => ({ partition: 0, value })),
  );
  expect(() => producer.enqueue({ topic: out, value: 5 as never })).toThrow(/it is not text/);
  await stage.world.run(producer.send({ topic: "in", value: "other" }));
  await stage.pass(20_000);
  expect(stage.committed()).toEqual([]);
  stage.fault = () => null;
  await stage.world.run(producer.flush());
  await stage.world.run(producer.send({ topic: out, partition: 0, value: "c" }));
  expect(stage.committed()).toEqual([framed(3, "a"), "raw", framed(3, "b"), "", framed(3, "c")].map(String));
  await stage.world.run(producer.close());
});

it("partitions by the key with its id", async () => {
  const { stage, producer } = open();
  stage.cluster.addTopic("wide", 16);
  const wide = topic("wide", { key: textCodec("key"), value: textCodec() });
  const keys = [..."abcdefgh"];
  const send = () =>
    stage.world.run(producer.sendBatch(keys.map((key) => ({ topic: wide, key, value: "v" }))));
  const early = (await send()).map(({ partition }) => partition);
  expect((await send()).map(({ partition }) => partition)).toEqual(early);
  expect(stage.calls.map(({ url }) => url.split("/")[4])).toEqual(["wide-key", "wide-value"]);
  await stage.world.run(producer.close());
});

it("waits within bufferBytes and maxBlockMs, and recovers", async () => {
  const { stage, producer } = open({ maxBlockMs: 2_000, bufferBytes: 1 << 20, maxRequestBytes: 1 << 20 });
  stage.fault = () => "away";
  const record = { topic: out, value: "x".repeat(600_000) };
  const sent = producer.send(record).catch((error: unknown) => error);
  await stage.pass(1_000);
  const errors: unknown[] = [];
  expect(producer.enqueue(record, (error) => errors.push(error))).toBeInstanceOf(Promise);
  await stage.world.run(producer.flush());
  const timedOut = { code: "REGISTRY_UNAVAILABLE", message: expect.stringMatching(/2000 ms.*ECONNREFUSED/) };
  expect([await sent, ...errors]).toMatchObject([timedOut, timedOut]);
  stage.fault = () => null;
  await stage.pass(3_000);
  expect(producer.enqueue(record)).toBeUndefined();
  await stage.world.run(producer.close());
  expect(stage.committed().length).toBe(1);
});

it("fails waiting records when it is closed", async () => {
  const { stage, producer } = open();
  stage.fault = () => "silent";
  const sent = producer.send({ topic: out, value: "a" }).catch((error: unknown) => error);
  await stage.world.run(producer.close({ timeoutMs: 500 }));
  expect(await sent).toMatchObject({ code: "CLOSED" });
  expect(stage.calls[0]!.signal.aborted).toBe(true);
});

it.each([
  [answer(409, { error_code: 409, message: "tax has no default" }), /"out-value": tax has no default/],
  [answer(200, { id: 1, ruleSet: { domainRules: [{ type: "ENCRYPT" }] } }), /has rules/],
])("reports a refused schema without retrying", async (refusal, message) => {
  const { stage, producer } = open();
  stage.fault = () => refusal;
  const sent = stage.world.run(producer.sendBatch(["a", "b"].map((value) => ({ topic: out, value }))));
  await expect(sent).rejects.toMatchObject({
    code: "SCHEMA_REFUSED",
    message: expect.stringMatching(message),
  });
  expect(stage.calls.length).toBe(1);
  await stage.world.run(producer.close());
});

it.each([
  ["deleted permanently", undefined],
  ["replaced by another schema", "other"],
])("refuses records while their schema is %s, also after an idle time", async (what, text) => {
  const { stage, producer } = open();
  const send = (value: string) => stage.world.run(producer.send({ topic: out, partition: 0, value }));
  await send("a");
  await stage.pass(2_000);
  stage.fault = () => "away";
  await stage.pass(60_000);
  await send("b");
  stage.fault = () => null;
  stage.schemas[2] = text!;
  await stage.pass(25_000);
  await expect(send("lost")).rejects.toMatchObject({
    code: "SCHEMA_REFUSED",
    message: expect.stringContaining(`schema 3 of "out-value" has been ${what}`),
  });
  stage.schemas[2] = "own";
  await stage.pass(25_000);
  await send("c");
  expect(stage.committed()).toEqual(["a", "b", "c"].map((value) => String(framed(3, value))));
  await stage.world.run(producer.close());
  stage.calls.length = 0;
  await stage.pass(60_000);
  expect(stage.calls).toEqual([]);
});

it("drops waiting records with their transaction", async () => {
  const { stage, producer } = open({ transactionalId: "tx" });
  stage.fault = () => "away";
  const aborted = producer.beginTransaction();
  void aborted.send({ topic: out, value: "aborted" });
  await stage.world.run(aborted.abort());
  stage.env.clock.after(3_000, () => {
    stage.fault = () => null;
  });
  await stage.world.run(producer.transaction((tx) => void tx.send({ topic: out, value: "kept" })));
  await stage.until(() => !stage.isOpen());
  expect(stage.committed()).toEqual([`${framed(3, "kept")}`]);
  await stage.world.run(producer.close());
});

it.each([
  [{ useLatest: true }, "/subjects/out-value/versions/latest", framed(2, "a second")],
  [{ id: 1 }, "/schemas/ids/1?subject=out-value", framed(1, "a first")],
  [{ register: false, subject: "a/b" }, "/subjects/a%2Fb", framed(2, "a")],
  [
    { subjectStrategy: "record", normalize: true },
    "/subjects/shop.Text/versions?normalize=true",
    framed(2, "a"),
  ],
  [{ subjectStrategy: "topicRecord" }, "/subjects/out-shop.Text/versions", framed(2, "a")],
] as const)("writes with %j", async (options, path, bytes) => {
  const { stage, producer } = open();
  await stage.world.run(
    producer.send({ topic: topic("out", { value: textCodec("second", options) }), value: "a" }),
  );
  expect(stage.calls.map(({ url }) => url)).toEqual([`http://registry.test${path}`]);
  expect(stage.committed()).toEqual([`${bytes}`]);
  await stage.world.run(producer.close());
});

it("refuses options that contradict each other, and a codec that is not bound", () => {
  expect(() => textCodec("a", { id: 1, useLatest: true })).toThrow(
    "text: id and useLatest cannot be combined",
  );
  expect(() => textCodec("a", { useLatest: true, register: true })).toThrow("cannot be combined");
  expect(() => textCodec().encode("a")).toThrow("cannot be called directly");
});

it("copies a value that waits to be encoded", () => {
  const value = { list: [{ at: new Date(1), bytes: Buffer.of(1) }], map: new Map([["a", [1]]]) };
  const copy = snapshotOf(value);
  value.list[0]!.at.setTime(2);
  value.list[0]!.bytes.fill(2);
  value.map.get("a")!.push(2);
  expect(copy).toEqual({ list: [{ at: new Date(1), bytes: Buffer.of(1) }], map: new Map([["a", [1]]]) });
});

it("drops a forwarded header that names another schema than the prefix", async () => {
  const { stage, producer } = open();
  const headers = { __key_schema_id: framed(1, ""), __value_schema_id: framed(1, ""), trace: "t" };
  // The first record waits for its id, and the second does not.
  for (const value of ["a", "b"])
    await stage.world.run(producer.send({ topic: out, partition: 0, value, headers }));
  const consumer = new ConsumerClient(stage.env, { ...stage.connection, topics: [out] });
  const read = await stage.world.run(Array.fromAsync(consumer.range({ topic: out })));
  expect(read.map(({ value }) => value)).toEqual(["a", "b"]);
  expect(read[0]!.headers.map(({ key }) => key)).toEqual(["__key_schema_id", "trace"]);
  await stage.world.run(Promise.all([consumer.close(), producer.close()]));
});

it("never writes what an instance of a class was changed to while it waited", async () => {
  class Count {
    n = 1;
  }
  const { stage, producer } = open();
  const schema = { type: "record", name: "Count", fields: [{ name: "n", type: "int" }] } as const;
  stage.schemas.push(JSON.stringify({ ...schema, fields: [{ name: "n", type: "long" }] }));
  const counts = topic("out", { value: avro(schema, { useLatest: true }) });
  const value = new Count();
  const first = producer.send({ topic: counts, value }).catch((error: Error) => error.message);
  value.n = 2;
  await stage.world.run(producer.send({ topic: counts, value }));
  expect(stage.committed()).toEqual([`${framed(3, "\x04")}`]);
  expect(await first).toMatch(/changed while it waited/);
  await stage.world.run(producer.close());
});

it("writes a windowed key as it was when it was sent", async () => {
  const { stage, producer } = open();
  const user = avro({ type: "record", name: "User", fields: [{ name: "n", type: "int" }] });
  const visits = topic("out", { key: sessionWindowed(user) });
  const key = { key: { n: 1 }, start: 3, end: 4 };
  const first = producer.send({ topic: visits, partition: 0, key, value: "a" });
  key.key.n = 2;
  key.start = 0;
  await stage.world.run(first);
  const consumer = new ConsumerClient(stage.env, { ...stage.connection, topics: [visits] });
  await stage.world.run(consumer.assign([{ topic: "out", partition: 0, from: { offset: 0 } }]));
  const { value: record } = await stage.world.run(consumer.records().next());
  expect(record.key).toEqual({ key: { n: 1 }, start: 3, end: 4 });
  await stage.world.run(Promise.all([consumer.close(), producer.close()]));
});
