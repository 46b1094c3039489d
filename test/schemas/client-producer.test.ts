// test: producers whose records wait for a schema id.
import { expect, it } from "vitest";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ProducerOptions } from "../../client/producer/producer-options.ts";
import { nullable } from "../../client/topics/codecs.ts";
import { topic } from "../../client/topics/topic.ts";
import { avro } from "../../registry/codecs/avro.ts";
import { snapshotOf } from "../../registry/codecs/schema-codec.ts";
import { sessionWindowed } from "../../streams/dsl/windowed-codecs.ts";
import { answer, framed, SchemaFixture, textCodec } from "../support/fakes/schema-fixture.ts";

const out = topic("out", { value: nullable(textCodec()) });

function open(options: Partial<ProducerOptions> = {}): { fixture: SchemaFixture; producer: ProducerClient } {
  const fixture = new SchemaFixture();
  return { fixture, producer: new ProducerClient(fixture.env, { ...fixture.connection, ...options }) };
}

it("keeps the order of a topic's records while they wait, and lets other topics pass", async () => {
  const { fixture, producer } = open();
  fixture.fault = () => "away";
  const reused = Buffer.from("raw");
  void producer.enqueue({ topic: out, partition: 0, value: "a" });
  void producer.enqueue({ topic: "out", partition: 0, value: reused });
  reused.fill(0);
  void producer.enqueueAll(
    out,
    ["b", null].map((value) => ({ partition: 0, value })),
  );
  expect(() => producer.enqueue({ topic: out, value: 5 as never })).toThrow(/it is not text/);
  await fixture.world.run(producer.send({ topic: "in", value: "other" }));
  await fixture.pass(20_000);
  expect(fixture.committed()).toEqual([]);
  fixture.fault = () => null;
  await fixture.world.run(producer.flush());
  await fixture.world.run(producer.send({ topic: out, partition: 0, value: "c" }));
  expect(fixture.committed()).toEqual(
    [framed(3, "a"), "raw", framed(3, "b"), "", framed(3, "c")].map(String),
  );
  await fixture.world.run(producer.close());
});

it("partitions by the key with its id", async () => {
  const { fixture, producer } = open();
  fixture.cluster.addTopic("wide", 16);
  const wide = topic("wide", { key: textCodec("key"), value: textCodec() });
  const keys = [..."abcdefgh"];
  const send = () =>
    fixture.world.run(producer.sendBatch(keys.map((key) => ({ topic: wide, key, value: "v" }))));
  const early = (await send()).map(({ partition }) => partition);
  expect((await send()).map(({ partition }) => partition)).toEqual(early);
  expect(fixture.calls.map(({ url }) => url.split("/")[4])).toEqual(["wide-key", "wide-value"]);
  await fixture.world.run(producer.close());
});

it("waits within bufferBytes and maxBlockMs, and recovers", async () => {
  const { fixture, producer } = open({ maxBlockMs: 2_000, bufferBytes: 1 << 20, maxRequestBytes: 1 << 20 });
  fixture.fault = () => "away";
  const record = { topic: out, value: "x".repeat(600_000) };
  const sent = producer.send(record).catch((error: unknown) => error);
  await fixture.pass(1_000);
  const errors: unknown[] = [];
  expect(producer.enqueue(record, (error) => errors.push(error))).toBeInstanceOf(Promise);
  await fixture.world.run(producer.flush());
  const timedOut = { code: "REGISTRY_UNAVAILABLE", message: expect.stringMatching(/2000 ms.*ECONNREFUSED/) };
  expect([await sent, ...errors]).toMatchObject([timedOut, timedOut]);
  fixture.fault = () => null;
  await fixture.pass(3_000);
  expect(producer.enqueue(record)).toBeUndefined();
  await fixture.world.run(producer.close());
  expect(fixture.committed().length).toBe(1);
});

it("fails waiting records when it is closed", async () => {
  const { fixture, producer } = open();
  fixture.fault = () => "silent";
  const sent = producer.send({ topic: out, value: "a" }).catch((error: unknown) => error);
  await fixture.world.run(producer.close({ timeoutMs: 500 }));
  expect(await sent).toMatchObject({ code: "CLOSED" });
  expect(fixture.calls[0]!.signal.aborted).toBe(true);
});

it.each([
  [answer(409, { error_code: 409, message: "tax has no default" }), /"out-value": tax has no default/],
  [answer(200, { id: 1, ruleSet: { domainRules: [{ type: "ENCRYPT" }] } }), /has rules/],
])("reports a refused schema without retrying", async (refusal, message) => {
  const { fixture, producer } = open();
  fixture.fault = () => refusal;
  const sent = fixture.world.run(producer.sendBatch(["a", "b"].map((value) => ({ topic: out, value }))));
  await expect(sent).rejects.toMatchObject({
    code: "SCHEMA_REFUSED",
    message: expect.stringMatching(message),
  });
  expect(fixture.calls.length).toBe(1);
  await fixture.world.run(producer.close());
});

it.each([
  ["deleted permanently", undefined],
  ["replaced by another schema", "other"],
])("refuses records while their schema is %s, also after an idle time", async (what, text) => {
  const { fixture, producer } = open();
  const send = (value: string) => fixture.world.run(producer.send({ topic: out, partition: 0, value }));
  await send("a");
  await fixture.pass(2_000);
  fixture.fault = () => "away";
  await fixture.pass(60_000);
  await send("b");
  fixture.fault = () => null;
  fixture.schemas[2] = text!;
  await fixture.pass(25_000);
  await expect(send("lost")).rejects.toMatchObject({
    code: "SCHEMA_REFUSED",
    message: expect.stringContaining(`schema 3 of "out-value" has been ${what}`),
  });
  fixture.schemas[2] = "own";
  await fixture.pass(25_000);
  await send("c");
  expect(fixture.committed()).toEqual(["a", "b", "c"].map((value) => String(framed(3, value))));
  await fixture.world.run(producer.close());
  fixture.calls.length = 0;
  await fixture.pass(60_000);
  expect(fixture.calls).toEqual([]);
});

it("drops waiting records with their transaction", async () => {
  const { fixture, producer } = open({ transactionalId: "tx" });
  fixture.fault = () => "away";
  const aborted = producer.beginTransaction();
  void aborted.send({ topic: out, value: "aborted" });
  await fixture.world.run(aborted.abort());
  fixture.env.clock.after(3_000, () => {
    fixture.fault = () => null;
  });
  await fixture.world.run(producer.transaction((tx) => void tx.send({ topic: out, value: "kept" })));
  await fixture.until(() => !fixture.isOpen());
  expect(fixture.committed()).toEqual([`${framed(3, "kept")}`]);
  await fixture.world.run(producer.close());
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
  const { fixture, producer } = open();
  await fixture.world.run(
    producer.send({ topic: topic("out", { value: textCodec("second", options) }), value: "a" }),
  );
  expect(fixture.calls.map(({ url }) => url)).toEqual([`http://registry.test${path}`]);
  expect(fixture.committed()).toEqual([`${bytes}`]);
  await fixture.world.run(producer.close());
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
  const { fixture, producer } = open();
  const headers = { __key_schema_id: framed(1, ""), __value_schema_id: framed(1, ""), trace: "t" };
  // The first record waits for its id, and the second does not.
  for (const value of ["a", "b"])
    await fixture.world.run(producer.send({ topic: out, partition: 0, value, headers }));
  const consumer = new ConsumerClient(fixture.env, { ...fixture.connection, topics: [out] });
  const read = await fixture.world.run(Array.fromAsync(consumer.range({ topic: out })));
  expect(read.map(({ value }) => value)).toEqual(["a", "b"]);
  expect(read[0]!.headers.map(({ key }) => key)).toEqual(["__key_schema_id", "trace"]);
  await fixture.world.run(Promise.all([consumer.close(), producer.close()]));
});

it("never writes what an instance of a class was changed to while it waited", async () => {
  class Count {
    n = 1;
  }
  const { fixture, producer } = open();
  const schema = { type: "record", name: "Count", fields: [{ name: "n", type: "int" }] } as const;
  fixture.schemas.push(JSON.stringify({ ...schema, fields: [{ name: "n", type: "long" }] }));
  const counts = topic("out", { value: avro(schema, { useLatest: true }) });
  const value = new Count();
  const first = producer.send({ topic: counts, value }).catch((error: Error) => error.message);
  value.n = 2;
  await fixture.world.run(producer.send({ topic: counts, value }));
  expect(fixture.committed()).toEqual([`${framed(3, "\x04")}`]);
  expect(await first).toMatch(/changed while it waited/);
  await fixture.world.run(producer.close());
});

it("writes a windowed key as it was when it was sent", async () => {
  const { fixture, producer } = open();
  const user = avro({ type: "record", name: "User", fields: [{ name: "n", type: "int" }] });
  const visits = topic("out", { key: sessionWindowed(user) });
  const key = { key: { n: 1 }, start: 3, end: 4 };
  const first = producer.send({ topic: visits, partition: 0, key, value: "a" });
  key.key.n = 2;
  key.start = 0;
  await fixture.world.run(first);
  const consumer = new ConsumerClient(fixture.env, { ...fixture.connection, topics: [visits] });
  await fixture.world.run(consumer.assign([{ topic: "out", partition: 0, from: { offset: 0 } }]));
  const { value: record } = await fixture.world.run(consumer.records().next());
  expect(record.key).toEqual({ key: { n: 1 }, start: 3, end: 4 });
  await fixture.world.run(Promise.all([consumer.close(), producer.close()]));
});
