// test: generated records of each format, written by the client, are found, shown, downloaded and resent by
// the console's API without a changed byte or value.
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { contentOfLine, type RecordContent } from "../../base/formats/record-line.ts";
import { bytes, type Codec, json, string, topic as typedTopic } from "../../client/index.ts";
import { idPrefixBytes } from "../../proto/schemas/framing.ts";
import { ValueChecker } from "../../registry/formats/json/check-value.ts";
import { readJsonSchema } from "../../registry/formats/json/read-schema.ts";
import { ProtobufSchema } from "../../registry/formats/protobuf/protobuf-schema.ts";
import { writeFields } from "../../registry/formats/protobuf/wire.ts";
import { avro, jsonSchema, protobuf } from "../../registry/index.ts";
import { Cluster } from "../../testing/index.ts";
import { openRecord, requestOf } from "../../tools/console/pages/records/typed-parts.ts";
import type { WholeRecord } from "../../tools/console/server/records/rows.ts";
import { testSeed } from "../parts/seed.ts";
import { samples as avroSamples } from "../schemas/avro-generated.ts";
import { jsonSample } from "../schemas/json-generated.ts";
import { protoFiles, protoText } from "../schemas/proto-files.ts";
import { awkwardTypes, fieldsOf } from "../schemas/proto-records.ts";
import { type TestConsole, testConsole } from "./api-client.ts";
import { searchPage } from "./records-fixture.ts";

/** Topics for each format. For a longer search, set RECORD_RUNS. */
const runs = Number(process.env.RECORD_RUNS ?? 3);

let cluster: Cluster;
let web: TestConsole;
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  web = await testConsole({ connection: cluster.connection });
});
afterAll(async () => {
  await web[Symbol.asyncDispose]();
  await cluster.stop();
});

interface Sample {
  // biome-ignore lint/suspicious/noExplicitAny: each sample has a type of its own.
  readonly codec: Codec<any, any>;
  readonly values: readonly unknown[];
  /** For a value in hex that was encoded again, where the format leaves the order open. */
  reordered?(hex: string): string;
}

const some = <T>(values: fc.Arbitrary<T>, seed: number, numRuns = 4): T[] =>
  fc.sample(fc.noBias(values), { seed, numRuns });
const texts = fc.string({
  unit: fc.oneof(fc.string({ unit: "binary", maxLength: 1 }), fc.constantFrom(...'\r\n\0\\" \uFEFF\uFFFDa')),
});
const binaries = fc.uint8Array({ maxLength: 20 });
const anyPart = fc.option(
  fc.oneof(
    binaries,
    texts.map((text) => Buffer.from(text)),
  ),
  { freq: 4 },
);
const surroundings = fc.record({
  key: anyPart,
  headers: fc.array(fc.record({ key: texts, value: anyPart }), { maxLength: 3 }),
});

function protobufSample(seed: number): Sample {
  const [text, name] =
    seed % 3 === 0 ? [awkwardTypes, seed % 2 ? "p.Old" : "p.Scalars"] : [some(protoFiles, seed)[0]!, "p.M0"];
  const schema = new ProtobufSchema(protoText(text), false);
  const type = schema.message(name);
  const all = some(fieldsOf(type, schema.registry(), 2), seed);
  return {
    codec: protobuf(type),
    values: all.map((fields) => fromBinary(type, writeFields(fields))),
    // The client writes a number that a closed enum lacks last, and JSON is encoded in the order of fields.
    reordered(hex) {
      const { body } = schema.split(Buffer.from(hex, "hex"), idPrefixBytes);
      return hex.slice(0, hex.length - 2 * body.length) + hexOf(toBinary(type, fromBinary(type, body)));
    },
  };
}

function jsonSchemaSample(seed: number): Sample {
  const { schema, values } = jsonSample(seed);
  const text = JSON.stringify(schema);
  const checker = new ValueChecker(readJsonSchema({ type: "JSON", text, imports: [] }, true).root);
  const fitting = values.filter((value) => value !== null && checker.check(value) === null);
  if (fitting.length === 0) return jsonSchemaSample(seed + 1_000);
  const exported = () => JSON.parse(text);
  const standard = { version: 1, vendor: "generated", validate: (value: unknown) => ({ value }) } as const;
  const codec = jsonSchema({
    "~standard": { ...standard, jsonSchema: { input: exported, output: exported } },
  });
  return { codec, values: fitting.slice(0, 4) };
}

const formats: Record<string, (seed: number) => Sample> = {
  avro(seed) {
    const { text, value } = some(avroSamples, seed, 1)[0]!;
    return { codec: avro(text), values: [value] };
  },
  protobuf: protobufSample,
  "json-schema": jsonSchemaSample,
  json: (seed) => ({
    codec: json(),
    values: some(fc.jsonValue({ stringUnit: "binary" }), seed).map((one) => [one]),
  }),
  text: (seed) => ({ codec: string(), values: some(texts, seed) }),
  binary: (seed) => ({ codec: bytes(), values: some(binaries, seed) }),
};

const hexOf = (part: Uint8Array | null): string | null => part && Buffer.from(part).toString("hex");
const printed = ({ key, value, headers }: RecordContent) => ({
  key: hexOf(key),
  value: hexOf(value),
  headers: headers.map((header) => [header.key, hexOf(header.value)]),
});

function shownContent({ key, value, headers }: WholeRecord): RecordContent {
  const of = (part: WholeRecord["key"]) => part && Buffer.from(part.base64, "base64");
  return {
    key: of(key),
    value: of(value),
    headers: headers.map((one) => ({ key: one.key, value: of(one.value) })),
  };
}

async function stored(topic: string): Promise<ReturnType<typeof printed>[]> {
  await using consumer = cluster.consumer();
  return (await Array.fromAsync(consumer.range({ topic }))).map(printed);
}

async function done(call: Promise<Pick<Response, "ok" | "text">>): Promise<string> {
  const response = await call;
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

/** Resolves with how often it has written the record again. */
async function visit(topic: string, topicId: string, offset: number, expected: object, hasSchema: boolean) {
  const { api } = web;
  const place = { topic, topicId, partition: 0, offset };
  const query = { ...place, partition: "0", offset: `${offset}` };
  const whole: WholeRecord = JSON.parse(await done(api.records.one.$get({ query })));
  expect(printed(shownContent(whole))).toEqual(expected);
  const { decoded, base64 } = whole.value!;
  const shown = decoded && "json" in decoded ? decoded : null;
  expect(shown !== null, JSON.stringify(decoded)).toBe(hasSchema);
  const operand = shown ? { text: shown.json } : { text: hexOf(Buffer.from(base64, "base64"))!, isHex: true };
  const operator = shown ? "contains" : "equals";
  const found = await searchPage(web, { topic, conditions: [{ field: "value", operator, ...operand }] });
  expect(
    found.rows.map((row) => row.offset),
    operand.text,
  ).toContain(offset);
  const places = [{ partition: 0, offset }];
  const line = await done(
    api.read.records.download.$post({ json: { topic, topicId, places, isDecoded: true } }),
  );
  expect(printed(contentOfLine(JSON.parse(line)))).toEqual(expected);
  const to = { topic };
  await done(api.records.copy.$post({ json: { ...place, to } }));
  // As if every field of the dialog had been typed again.
  const { key, value, headers } = openRecord(whole);
  const { line: changes, ...schemas } = requestOf({
    key: { ...key, opened: undefined },
    value: { ...value, opened: undefined },
    headers: headers.map((header) => ({ ...header, opened: undefined })),
  })!;
  await done(api.records.copy.$post({ json: { ...place, to, changes, ...schemas } }));
  if (shown === null) return 2;
  expect(line).toContain(`"decodedValue":${shown.json}}`);
  const { valueEncoding: _, ...record } = { ...JSON.parse(line), value: shown.json };
  const valueSchema = { subject: `${topic}-value`, message: shown.message };
  await done(api.records.write.$post({ json: { to, record, valueSchema } }));
  const { template } = JSON.parse(
    await done(api.read.records.template.$post({ json: { topic, schema: valueSchema } })),
  );
  // A JSON Schema can have constraints that a template does not meet.
  if (shown.type !== "JSON")
    await done(api.read.records.write.$post({ json: { to, record: { value: template }, valueSchema } }));
  return 3;
}

const cases = Object.keys(formats).flatMap((format) =>
  // An Avro sample has one value.
  Array.from({ length: format === "avro" ? 3 * runs : runs }, (_, run) => ({ format, run })),
);

test.for(cases)("$format, topic $run", { timeout: 60_000 }, async ({ format, run }) => {
  const seed = Math.abs(testSeed % 1_000_000) * 100 + run;
  const { codec, values, reordered } = formats[format]!(seed);
  const name = `${format}-${run}`;
  const topic = typedTopic(name, { key: bytes(), value: codec });
  const { topicId } = await cluster.createTopic(name, { partitions: 1 });
  await using producer = cluster.producer();
  const around = some(surroundings, seed, values.length);
  for (const [at, value] of values.entries()) await producer.send({ topic, value, ...around[at] });
  const originals = await stored(name);
  expect(originals).toHaveLength(values.length);
  const expected = [...originals];
  const hasSchema = ["avro", "protobuf", "json-schema"].includes(format);
  for (const [offset, original] of originals.entries())
    expected.push(...Array(await visit(name, topicId, offset, original, hasSchema)).fill(original));
  const all = await stored(name);
  // Of each three, the first is a copy.
  for (const [at, record] of all.slice(values.length).entries())
    if (reordered && at % 3 > 0) record.value = reordered(record.value!);
  expect(all).toEqual(expected);
});
