// test: writing to topics with schemas, editing a record, and decoded downloads.
import { randomBytes } from "node:crypto";
import { afterAll, beforeAll, expect, test } from "vitest";
import { contentOfLine, type RecordContent } from "../../base/formats/record-line.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { RegistryClient } from "../../client/shells.ts";
import { RecordCursor } from "../../proto/batch/record-cursor.ts";
import { idBytes } from "../../proto/schemas/framing.ts";
import type { SchemaType } from "../../proto/schemas/types.ts";
import { Cluster } from "../../testing/index.ts";
import {
  inForm,
  openRecord,
  requestOf,
  type TypedRecord,
  withSchema,
} from "../../tools/console/pages/records/typed-parts.ts";
import { downloadLine } from "../../tools/console/server/records/download.ts";
import type { WriteRequest } from "../../tools/console/server/records/write-routes.ts";
import { registryRelay } from "../schemas/connect-fixture.ts";
import { type TestConsole, testConsole } from "./api-client.ts";
import { searchPage } from "./records-fixture.ts";

let cluster: Cluster;
let web: TestConsole;
let registry: RegistryClient;
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  web = await testConsole({ connection: cluster.connection });
  registry = new RegistryClient(realClientEnv(), cluster.connection);
});
afterAll(async () => {
  registry.close();
  await web[Symbol.asyncDispose]();
  await cluster.stop();
});

const slow = { timeout: 60_000 };
const invoice = '{"type":"record","name":"shop.Invoice","fields":[{"name":"number","type":"long"}]}';
const parcels =
  'syntax = "proto3"; package p; message A { int32 a = 1; } message B { int32 n = 1; string s = 2; }';
const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(" ", ""), "hex");
const framed = (id: number, digits: string): Buffer => Buffer.concat([idBytes(id), hex(digits)]);
const binary = (bytes: Buffer) => ({ value: bytes.toString("base64"), valueEncoding: "base64" });
const register = async (subject: string, type: SchemaType, text: string): Promise<number> =>
  (await registry.register(subject, { type, text })).id;

async function filled(topic: string, ...records: Partial<RecordContent>[]): Promise<void> {
  await cluster.createTopic(topic, { partitions: 1 });
  await using producer = cluster.producer();
  for (const record of records) await producer.send({ topic, value: null, ...record });
}

/** "written", or the message of the refusal. */
async function outcomeOf(call: Promise<Pick<Response, "ok" | "text">>): Promise<string> {
  const response = await call;
  const { message = "written" } = JSON.parse(await response.text());
  return message;
}

const write = (topic: string, given: Omit<WriteRequest, "to">, { api } = web): Promise<string> =>
  outcomeOf(api.records.write.$post({ json: { to: { topic }, ...given } }));

async function newest(topic: string) {
  const { rows, cursor } = await searchPage(web, { topic, matchesMax: 1 });
  const place = { topic, topicId: cursor.topicId, partition: 0, offset: rows[0]!.offset };
  const query = { ...place, partition: "0", offset: `${place.offset}` };
  const file = await web.api.read.records.download.$post({
    json: { topic, topicId: place.topicId, places: [{ partition: 0, offset: place.offset }] },
  });
  const whole = await (await web.api.records.one.$get({ query })).json();
  return { place, whole, content: contentOfLine(JSON.parse(await file.text())) };
}

/** Edits the newest record as the dialog does. */
async function resend(topic: string, edit: (opened: TypedRecord) => Partial<TypedRecord>): Promise<string> {
  const { place, whole } = await newest(topic);
  const opened = openRecord(whole);
  const { line: changes, ...schemas } = requestOf({ ...opened, ...edit(opened) })!;
  return await outcomeOf(
    web.api.records.copy.$post({ json: { ...place, to: { topic }, changes, ...schemas } }),
  );
}

const replacing =
  (from: string, to: string) =>
  ({ value }: TypedRecord) => ({
    value: { ...value, text: value.text.replace(from, to) },
  });

const schemasOf = async (topic: string) =>
  await (await web.api.records.schemas.$get({ query: { topic } })).json();

test("encodes with the topic's schema, and writes other bytes only when confirmed", slow, async () => {
  await Promise.all([filled("invoices"), filled("loose", { value: Buffer.from("plain") })]);
  const id = await register("invoices-value", "AVRO", invoice);
  const valueSchema = { subject: "invoices-value" };
  expect(await schemasOf("invoices")).toMatchObject({
    key: { kind: "plain" },
    value: { choice: valueSchema },
  });
  const record = { key: "k", value: '{"number":2}' };
  expect(await write("invoices", { record })).toMatch(
    /have a schema \(invoices-value\), but this value is not/,
  );
  expect(await write("invoices", { record: binary(framed(id, "80")) })).toMatch(/does not fit schema/);
  expect(await write("invoices", { record: binary(framed(999, "02")) })).toMatch(/names schema 999/);
  expect(await write("invoices", { record: { value: '{"number":"x"}' }, valueSchema })).toMatch(
    /fit.*number/,
  );
  const { place } = await newest("loose");
  const copy = (isConfirmed: boolean) =>
    outcomeOf(web.api.records.copy.$post({ json: { ...place, to: { topic: "invoices" }, isConfirmed } }));
  expect(await copy(false)).toMatch(/have a schema/);
  expect((await searchPage(web, { topic: "invoices" })).rows).toEqual([]);
  expect(await write("invoices", { record, valueSchema })).toBe("written");
  expect((await newest("invoices")).content).toMatchObject({
    key: Buffer.from("k"),
    value: framed(id, "04"),
  });
  expect(await write("invoices", { record: binary(framed(id, "02")) })).toBe("written");
  expect(await write("invoices", { record: { key: "k", value: null } })).toBe("written");
  expect(await copy(true)).toBe("written");
  const keyId = await register("invoices-key", "AVRO", '"string"');
  expect(await write("invoices", { record, valueSchema })).toMatch(/The keys of invoices have a schema/);
  const keySchema = { subject: "invoices-key", version: 1 };
  expect(await write("invoices", { record: { ...record, key: '"k"' }, keySchema, valueSchema })).toBe(
    "written",
  );
  expect((await newest("invoices")).content.key).toEqual(framed(keyId, "02 6b"));
});

test(
  "finds schemas by record names and in headers, and mistakes no other topic's or a number",
  slow,
  async () => {
    const id = await register("shop.Invoice", "AVRO", invoice);
    const protoId = await register("parcels-p.B", "PROTOBUF", parcels);
    const guid = (await registry.schema(protoId))!.guid!;
    const header = { key: "__value_schema_id", value: Buffer.concat([idBytes(guid), hex("02 02")]) };
    await register("counts-eu-value", "AVRO", invoice);
    await register("counts-v2", "AVRO", invoice);
    await filled("named", { value: framed(id, "02") }, { value: Buffer.from("a mistake") });
    await filled("parcels");
    await filled("apart", { value: hex("08 01"), headers: [header] });
    await filled("counts", { value: framed(id, "808001") }, { value: hex("00000000 00000001") });
    const record = { value: '{"n":7}' };
    for (const topic of ["named", "parcels", "apart"])
      expect(await write(topic, { record })).toMatch(/have a schema/);
    expect(await write("counts", { record })).toBe("written");
    expect((await schemasOf("parcels")).value).toMatchObject({
      choice: { subject: "parcels-p.B", message: "p.B" },
    });
    const valueSchema = { guid, message: "p.B", isInHeader: true };
    expect((await schemasOf("apart")).value).toEqual({ kind: "schema", choice: valueSchema });
    expect(await write("apart", { record, valueSchema })).toBe("written");
    expect((await newest("apart")).content).toEqual({ key: null, value: hex("08 07"), headers: [header] });
    expect(await resend("apart", replacing("7", "8"))).toBe("written");
    expect((await newest("apart")).content).toEqual({ key: null, value: hex("08 08"), headers: [header] });
    expect(await resend("apart", () => ({ headers: [] }))).toMatch(/is not encoded/);
  },
);

test("doubts a schema that is not the topic's, and resends with a newer version", slow, async () => {
  const first = await register("bills-value", "AVRO", invoice);
  const vip = invoice.replace("}]", '},{"name":"vip","type":"boolean","default":false}]');
  const second = await register("bills-value", "AVRO", vip);
  const refund = await register("bills-shop.Refund", "AVRO", invoice.replace("Invoice", "Refund"));
  const pay = await register("bills-eu-value", "AVRO", invoice.replace("Invoice", "Pay"));
  const proto = await register("boxes-value", "PROTOBUF", parcels);
  await Promise.all([filled("bills"), filled("boxes", { value: framed(proto, "00 0801") })]);
  const doubtsOf = async (given: Omit<WriteRequest, "to">) =>
    (await (await web.api.read.records.write.$post({ json: { to: { topic: "bills" }, ...given } })).json())
      .doubts;
  for (const [id, count] of [
    [first, 0],
    [refund, 0],
    [pay, 1],
  ] as const)
    for (const key of [id, (await registry.schema(id))!.guid!])
      expect(await doubtsOf({ record: binary(Buffer.concat([idBytes(key), hex("02")])) })).toHaveLength(
        count,
      );
  const record = { value: '{"number":1}' };
  expect(await doubtsOf({ record, valueSchema: { subject: "bills-eu-value" } })).toHaveLength(1);
  const json = { ...(await newest("boxes")).place, to: { topic: "bills" } };
  expect(await outcomeOf(web.api.records.copy.$post({ json }))).toMatch(/another one \(PROTOBUF schema/);
  expect(await write("bills", { record, valueSchema: { id: first } })).toBe("written");
  const newer = ({ value }: TypedRecord) => ({ value: withSchema(value, { subject: "bills-value" }) });
  expect(await resend("bills", newer)).toBe("written");
  expect((await newest("bills")).content.value).toEqual(framed(second, "02 00"));
});

test("writes a key with the schema id that the topic's keys have", slow, async () => {
  const first = await register("people-key", "AVRO", invoice);
  await filled("people", { key: framed(first, "02"), value: Buffer.from("Ann") });
  const second = await register("people-key", "AVRO", invoice.replace("{", '{"doc":"a person",'));
  const proposed = { subject: "people-key", version: 1 };
  expect((await schemasOf("people")).key).toMatchObject({ choice: proposed });
  const tombstone = { key: '{"number":1}', value: null };
  const latest = { keySchema: { subject: "people-key" } };
  expect(await write("people", { record: tombstone, ...latest })).toMatch(/counts as another key/);
  expect(await write("people", { record: tombstone, keySchema: proposed })).toBe("written");
  expect((await newest("people")).content.key).toEqual(framed(first, "02"));
  expect(await resend("people", ({ key }) => ({ key: { ...key, text: '{"number":2}' } }))).toBe("written");
  expect((await newest("people")).content.key).toEqual(framed(first, "04"));
  // With both ids in use, only the very bytes of a recent key are certain to delete something.
  const record = { key: '{"number":3}', value: "Cy" };
  expect(await write("people", { record, ...latest, isConfirmed: true })).toBe("written");
  expect(await write("people", { record: tombstone, ...latest })).toMatch(/counts as another key/);
  expect(await write("people", { record: { ...record, value: null }, ...latest })).toBe("written");
  expect((await newest("people")).content.key).toEqual(framed(second, "06"));
});

test("doubts a key that the topic's producer would encode as other bytes", slow, async () => {
  const id = await register("spaced-key", "JSON", '{"type":"object"}');
  await filled("spaced", { key: Buffer.concat([idBytes(id), Buffer.from('{"id": 5}')]) });
  const tombstone = { record: { key: '{"id": 5}', value: null }, keySchema: { subject: "spaced-key" } };
  expect(await write("spaced", tombstone)).toMatch(/encodes the JSON of a key as other bytes/);
  expect(await resend("spaced", () => ({}))).toBe("written");
});

test("resends a record that fits its topic only when compressed", slow, async () => {
  await cluster.createTopic("packed", { partitions: 1, configs: { "max.message.bytes": "2000" } });
  const value = Buffer.from("open ".repeat(2_000));
  await using producer = cluster.producer({ compression: "gzip" });
  await producer.send({ topic: "packed", value });
  expect(await resend("packed", () => ({}))).toBe("written");
  expect(await newest("packed")).toMatchObject({ place: { offset: 1 }, content: { value } });
  expect(await write("packed", { record: binary(randomBytes(3_000)) })).toMatch(/MESSAGE_TOO_LARGE/);
});

test("does not guess while the registry is away", slow, async () => {
  const id = await register("away-value", "AVRO", invoice);
  await Promise.all([filled("away"), filled("texts", { value: Buffer.from("plain") })]);
  await using relay = await registryRelay(cluster.schemaRegistry);
  relay.state = "failing";
  await using cut = await testConsole({ connection: { ...cluster.connection, schemaRegistry: relay.url } });
  const record = { value: '{"number":2}' };
  expect(await write("away", { record }, cut)).toMatch(/The registry cannot say/);
  expect(await write("away", { record, valueSchema: { subject: "away-value" } }, cut)).toMatch(/503/);
  expect(await write("away", { record: binary(framed(id, "02")) }, cut)).toBe("written");
  expect(await write("away", { record }, cut)).toMatch(/The registry cannot say/);
  expect(await write("texts", { record }, cut)).toBe("written");
  const { topicId } = (await newest("away")).place;
  const json = { topic: "away", topicId, places: [{ partition: 0, offset: 0 }], isDecoded: true };
  expect((await cut.api.read.records.download.$post({ json })).status).toBe(503);
});

test("an edit changes only what was edited, or is refused", slow, async () => {
  const headers = [
    { key: "a\nb", value: null },
    { key: "\uFFFD", value: Buffer.alloc(0) },
    { key: "\uFFFD", value: hex("ff00") },
  ];
  const text = '\uFEFFone\r\ntwo\n\r"\\r\t';
  await filled("edits", { key: Buffer.alloc(0), value: Buffer.from(text), headers });
  expect(await resend("edits", replacing("two", "2"))).toBe("written");
  const value = Buffer.from(text.replace("two", "2"));
  expect((await newest("edits")).content).toEqual({ key: Buffer.alloc(0), value, headers });
  const opened = openRecord((await newest("edits")).whole);
  expect(opened.value.text).not.toContain("\r");
  expect(requestOf({ ...opened, value: inForm(opened.value, "hex", undefined) })).toEqual({
    line: { headers: [0, 1, 2] },
  });
  const id = await register("wires-value", "PROTOBUF", parcels);
  await filled("wires", { value: framed(id, "0202 120161 0801") });
  expect(await resend("wires", replacing('"a"', '"b"'))).toBe("written");
  expect((await newest("wires")).content.value).toEqual(framed(id, "0202 0801 120162"));
  const withFieldTwice = framed(id, "0202 0805 0801");
  expect(await write("wires", { record: binary(withFieldTwice) })).toBe("written");
  expect(await resend("wires", replacing("1", "2"))).toMatch(/does not show all that is stored/);
  expect(await resend("wires", ({ key }) => ({ key: inForm(key, "text", undefined) }))).toBe("written");
  expect((await newest("wires")).content).toMatchObject({ key: Buffer.alloc(0), value: withFieldTwice });
});

test("a download says what it has not decoded, and what cannot be written back", slow, async () => {
  await filled("mixed", { key: hex("0020000000000001"), value: framed(999, "02") });
  const { topicId } = (await newest("mixed")).place;
  const file = await web.api.read.records.download.$post({
    json: {
      topic: "mixed",
      topicId,
      places: [{ partition: 0, offset: 0 }],
      isDecoded: true,
      keyDecoder: "int64",
    },
  });
  const line = await file.text();
  expect(line).toContain('"decodedKey":9007199254740993,"valueProblem":"the registry has no schema 999"');
  expect(contentOfLine(JSON.parse(line)).value).toEqual(framed(999, "02"));
  const config = (more: object) => ({
    key: Buffer.from("connector-a"),
    value: Buffer.from(JSON.stringify({ properties: { "connector.class": "x.Sink", ...more } })),
  });
  await Promise.all([filled("secret", config({ pin: "swordfish" })), filled("open", config({}))]);
  await expect(newest("secret")).rejects.toThrow(/has masked its value/);
  expect((await newest("open")).content).toMatchObject(config({}));
  // No key, no value, and a header whose name is the byte ff.
  const stored = hex("12 00 00 00 01 01 02 02 ff 01");
  const cursor = new RecordCursor(stored, 0, stored.length);
  cursor.next();
  const record = { offset: 0, timestamp: 0, key: null, value: null, headers: cursor.headers() };
  const odd = JSON.parse(await downloadLine("t", 0, record, null));
  expect(odd.headers).toEqual([{ key: "/w==", keyEncoding: "base64", value: null }]);
  expect(() => contentOfLine(odd)).toThrow(/not UTF-8/);
  const aborted = await downloadLine("t", 0, { ...record, headers: [], transaction: "aborted" }, null);
  expect(() => contentOfLine(JSON.parse(aborted))).toThrow(/was not committed/);
});

test("doubts plain text among records whose schema has been deleted", slow, async () => {
  await filled("orphans", { value: framed(9_999, "02") });
  expect(await write("orphans", { record: { value: "plain" } })).toMatch(/registry has none that fits/);
});

test("offers no origin for a result that Streams has derived", slow, async () => {
  const named = { "ottla-error-topic": "bank-balances", "ottla-error-offset": "-1" };
  const headers = Object.entries(named).map(([key, text]) => ({ key, value: Buffer.from(text) }));
  await filled("derived", { headers });
  expect((await newest("derived")).whole.origin).toBeNull();
});
