// test: the registry converters keep a worker's login to itself, and change no value on the way.
import { expect, it } from "vitest";
import { readRecordSteps } from "../../connect/config/record-steps.ts";
import { avroReader } from "../../connect/data/registry/avro-mapping.ts";
import type { Schema } from "../../connect/data/schema.ts";
import { ConfigError } from "../../connect/errors.ts";
import type { Flag } from "../../connect/flags.ts";
import type { Config } from "../../connect/options.ts";
import { RecordPath } from "../../connect/task/record-path.ts";
import { converterOn, ListedSchemas, readPayload } from "./converter-cases.ts";
import { protoText } from "./proto-files.ts";

const prefixed = (config: Config): Config =>
  Object.fromEntries(Object.entries(config).map(([key, value]) => [`value.converter.${key}`, value]));

const stepsOf = (connector: Config, worker: Config = {}) =>
  readRecordSteps(prefixed(connector), {
    config: { "value.converter": "AvroConverter", ...prefixed(worker) },
    transforms: new Map(),
  });

it.each<Config>([
  { "schema.registry.url": "https://home", "basic.auth.user.info": "ada:opensesame" },
  { "schema.registry.url": "https://home", "schema.registry.basic.auth.user.info": "ada:opensesame" },
  { "schema.registry.url": "https://home", "bearer.auth.token": "opensesame" },
  { "schema.registry.url": "https://ada:opensesame@home" },
])("a worker's login goes only to its own registry: %j", (worker) => {
  const addressOf = (connector: Config) => stepsOf(connector, worker).value.registry!.address;
  const same = { "schema.registry.url": worker["schema.registry.url"]!, "normalize.schemas": "true" };
  expect(JSON.stringify(addressOf(same))).toContain("opensesame");
  expect(addressOf({ "schema.registry.url": "https://other" })).toEqual({ url: ["https://other/"] });
  const unverified = { "schema.registry.ssl.endpoint.identification.algorithm": "" };
  expect(() => addressOf(unverified)).toThrow("schema.registry.url");
});

it("a source drops a copied id header, which would override the id that it writes", async () => {
  const steps = stepsOf({});
  steps.value.registry!.attach(new ListedSchemas());
  const path = new RecordPath(steps, "t");
  const headers = { __value_schema_id: "old", __key_schema_id: "kept" };
  const record = path.fromSource({ value: 1, valueSchema: { type: "int32" }, headers })!;
  for (let ready = path.readyToWrite(record); ready; ready = path.readyToWrite(record)) await ready;
  expect(path.write(record).headers?.map(({ key }) => key)).toEqual(["__key_schema_id"]);
});

const sinkValue = async (...args: Parameters<typeof readPayload>): Promise<unknown> =>
  (await readPayload(...args)).value;

it("a sink gets JSON's null, and the default only for an absent property", async () => {
  const property = { oneOf: [{ type: "null" }, { type: "integer", default: 7 }] };
  const text = JSON.stringify({ type: "object", properties: { a: property, b: property } });
  const schema = { type: "JSON", text, imports: [] } as const;
  expect(await sinkValue("JsonSchemaConverter", schema, Buffer.from('{"a":null}'))).toEqual({
    a: null,
    b: 7,
  });
});

it("a sink gets a Protobuf float at its shortest digits", async () => {
  const schema = protoText('syntax = "proto3"; message M { float f = 1; }');
  expect(await sinkValue("ProtobufConverter", schema, Buffer.from("000dcdcccc3d", "hex"))).toEqual({
    f: 0.1,
  });
});

it("a default does not set a second field of a oneof", async () => {
  const body = "message M { oneof o { int32 a = 1 [default = 7]; int32 b = 2; } }";
  const value = await sinkValue(
    "ProtobufConverter",
    protoText(`syntax = "proto2"; ${body}`),
    Buffer.of(0, 16, 1),
  );
  expect(value).toEqual({ o_0: { a: null, b: 1 } });
});

it("an Avro file's block may have more items than one value", () => {
  const { values } = avroReader('{"type":"array","items":"boolean"}');
  const thousand = Buffer.concat([Buffer.of(0xd0, 0x0f), Buffer.alloc(1001)]);
  expect([...values(Buffer.concat(new Array(1001).fill(thousand)), 1001)]).toHaveLength(1001);
});

it("Avro defaults are kept however many items the earlier ones had", () => {
  const type = { type: "array", items: "int" };
  const fields = [new Array(200).fill(1), [2]].map((value, i) => ({ name: `f${i}`, type, default: value }));
  const { schema } = avroReader(JSON.stringify({ type: "record", name: "R", fields }));
  expect(schema.fields![1]!.schema.default).toEqual([2]);
});

it("a property that the JSON Schema lacks is flagged unless an option decides", async () => {
  const flags: Flag[] = [];
  const text = JSON.stringify({ type: "object", properties: { a: { type: "integer" } } });
  const read = (config: Config) =>
    readPayload(
      "JsonSchemaConverter",
      { type: "JSON", text, imports: [] },
      Buffer.from('{"a":1,"b":2}'),
      config,
      (flag) => flags.push(flag),
    ).then(({ value }) => value);
  expect(await read({})).toEqual({ a: 1 });
  await expect(read({ "undeclared.properties": "fail" })).rejects.toThrow(ConfigError);
  expect(await read({ "undeclared.properties": "keep" })).toEqual({ a: 1, b: 2 });
  expect(await read({ "undeclared.properties": "drop" })).toEqual({ a: 1 });
  expect(flags).toMatchObject([{ id: "lost-field:t-value", set: ["undeclared.properties", "keep"] }]);
});

it("a Protobuf time with nanoseconds is flagged unless an option decides", async () => {
  const flags: Flag[] = [];
  const schema = protoText(`syntax = "proto3";
    import "google/protobuf/timestamp.proto"; import "google/type/timeofday.proto";
    message M { google.protobuf.Timestamp at = 1; google.type.TimeOfDay time = 2; }`);
  const payload = Buffer.of(0, 10, 4, 8, 1, 16, 5, 18, 4, 16, 1, 32, 5);
  const read = (config: Config) =>
    readPayload("ProtobufConverter", schema, payload, config, (flag) => flags.push(flag)).then(
      ({ value }) => value,
    );
  await expect(read({ "submillisecond.times": "fail" })).rejects.toThrow(ConfigError);
  const [kept, cut] = await Promise.all(
    ["keep", "truncate"].map((mode) => read({ "submillisecond.times": mode })),
  );
  expect(kept).toEqual({ at: "1970-01-01T00:00:01.000000005Z", time: 60_000_000_005 });
  expect(cut).toEqual({ at: new Date(1_000), time: new Date(60_000) });
  expect(await read({})).toEqual(cut);
  expect(flags).toMatchObject([{ id: "truncated-time:t-value", set: ["submillisecond.times", "keep"] }]);
});

it("a null that Protobuf turns into 0 is flagged unless an option decides", async () => {
  const flags: Flag[] = [];
  const schema: Schema = {
    type: "struct",
    fields: [{ field: "n", schema: { type: "int32", optional: true } }],
  };
  const roundTrip = async (config: Config, n: number | null): Promise<unknown> => {
    const { read, write } = converterOn(new ListedSchemas(), "ProtobufConverter", config, (flag) =>
      flags.push(flag),
    );
    return (await read((await write({ schema, value: { n } }))!)).value;
  };
  expect(await roundTrip({}, 1)).toEqual({ n: 1 });
  expect(await roundTrip({}, null)).toEqual({ n: 0 });
  await expect(roundTrip({ "null.as.empty": "false" }, null)).rejects.toThrow(ConfigError);
  expect(await roundTrip({ "optional.for.nullables": "true" }, null)).toEqual({ n: null });
  expect(await roundTrip({ "null.as.empty": "true" }, null)).toEqual({ n: 0 });
  expect(flags).toMatchObject([{ id: "lost-null:t-value", set: ["optional.for.nullables", "true"] }]);
});

it("a list of Protobuf entries does not lose a repeated key", async () => {
  const schema = protoText(`syntax = "proto3";
    message M { repeated LogEntry log = 1; } message LogEntry { int32 key = 1; int32 value = 2; }`);
  const payload = Buffer.of(0, 10, 2, 16, 1, 10, 2, 16, 2);
  await expect(sinkValue("ProtobufConverter", schema, payload)).rejects.toThrow("a key twice");
});
