// test: the registry converters mislabel no value, and drop or round none without a flag.
import { expect, it } from "vitest";
import { createConverter } from "../../connect/data/converters.ts";
import { jsonFormText } from "../../connect/data/json-form.ts";
import { avroWriter } from "../../connect/data/registry/avro-mapping.ts";
import { type Data, Decimal, type Schema } from "../../connect/data/schema.ts";
import type { Flag } from "../../connect/flags.ts";
import type { Config } from "../../connect/options.ts";
import { optionalStruct } from "../connect/struct.ts";
import { converterOn, ListedSchemas, readPayload } from "./converter-cases.ts";
import { memorySource } from "./memory-source.ts";
import { protoText } from "./proto-files.ts";

const text: Schema = { type: "string", optional: true };
const row = (value: Record<string, unknown>, name = "Row"): Data & { schema: Schema } => ({
  schema: optionalStruct(name, Object.fromEntries(Object.keys(value).map((field) => [field, text]))),
  value,
});
const nested = (name: string, parts: Record<string, Data & { schema: Schema }>): Data => ({
  schema: optionalStruct(
    name,
    Object.fromEntries(Object.entries(parts).map(([key, own]) => [key, own.schema])),
  ),
  value: Object.fromEntries(Object.entries(parts).map(([key, own]) => [key, own.value])),
});
const latest = { "auto.register.schemas": "false", "use.latest.version": "true" };
const flags: string[] = [];
const raise = ({ id }: Flag): void => void flags.push(id);
const sourceName = "io.debezium.connector.postgresql.Source";

it("a value that the registered Avro schema has no field for is flagged", async () => {
  const registry = new ListedSchemas();
  const event = (after: Record<string, unknown>, source = {}): Data =>
    nested("t.Envelope", { after: row(after), source: row({ db: "d", ...source }, sourceName) });
  await converterOn(registry, "AvroConverter").write(event({ id: "1" }));
  const write = (data: Data) => converterOn(registry, "AvroConverter", latest, raise).write(data);
  await write(event({ id: "1", email: null }, { ts_ns: "1" }));
  const wider = event({ id: "1", email: "a@b" });
  expect(String(await write(wider))).not.toContain("a@b");
  await converterOn(registry, "AvroConverter").write(wider);
  expect(String(await write(wider))).toContain("a@b");
  expect(flags.splice(0)).toEqual(["lost-field:t-value"]);
});

it("a JSON number that a double rounds is flagged", async () => {
  const through = async (number: string, config: Config = {}, more = {}): Promise<string> => {
    const schema = JSON.stringify({ type: "object", properties: { n: { type: "number", ...more } } });
    const json = { type: "JSON", text: schema, imports: [] } as const;
    const { value } = await readPayload(
      "JsonSchemaConverter",
      json,
      Buffer.from(`{"n":${number}}`),
      config,
      raise,
    );
    return jsonFormText(value).slice(5, -1);
  };
  for (const number of ["1234567890123456.78", "1.123456789012345678"]) {
    expect(await through(number)).toBe(String(Number(number)));
    expect(await through(number, { "undeclared.properties": "keep" })).toBe(number);
    expect(await through(number, {}, { "connect.type": "float64" })).toBe(String(Number(number)));
  }
  for (const print of ["19.989999999999998", "-0.10000000000000001", "1.000000000000000056e-01"]) {
    expect(await through(print)).toBe(String(Number(print)));
  }
  expect(flags.splice(0)).toEqual(["rounded-number:t-value", "rounded-number:t-value"]);
});

it("a Protobuf field keeps its number when an earlier one is dropped", async () => {
  const { registry } = memorySource();
  const start = (config: Config = {}) => converterOn(memorySource(registry), "ProtobufConverter", config);
  const event = (after: Record<string, unknown>): Data => nested("t.Envelope", { after: row(after) });
  const running = start();
  const first = event({ id: "1", name: "n" });
  await running.write(first);
  await running.write(event({ id: "1", alias: "renamed" }));
  await running.write(event({ id: "1", alias: "n", nick: "ada", iban: "DE01" }));
  const dropped = event({ id: "2", alias: "n", iban: "DE02" });
  const bytes = Buffer.from((await running.write(dropped))!);
  expect(bytes.subarray(-6)).toEqual(Buffer.from([(4 << 3) | 2, 4, ...Buffer.from("DE02")]));
  expect(Buffer.from((await start().write(dropped))!)).toEqual(bytes);
  const added = await start().write(event({ id: "3", alias: "n", iban: "DE03", city: "X" }));
  expect([...added!.subarray(-3)]).toEqual([(5 << 3) | 2, 1, 88]);
  expect((await start().read(added!)).value).toMatchObject({ after: { iban: "DE03", city: "X" } });
});

it("a Protobuf schema that is registered already stays in use, whatever its numbers", async () => {
  const registry = new ListedSchemas();
  const other = new ListedSchemas();
  const earlier = row({ a: "1", b: "2" });
  await converterOn(registry, "ProtobufConverter").write(earlier);
  await converterOn(other, "ProtobufConverter").write(row({ b: "2" }));
  registry.add("t-value", other.all[0]!);
  expect((await converterOn(registry, "ProtobufConverter").write(earlier))![4]).toBe(1);
});

it("Protobuf takes the nulls of a change event that are not a column's value", async () => {
  const { write } = converterOn(new ListedSchemas(), "ProtobufConverter", {}, raise);
  const keyOnly = row({ id: "1", name: null });
  const absent = { ...keyOnly, value: null };
  const source = row({ txId: null, xmin: null }, sourceName);
  await write(nested("t.Envelope", { before: keyOnly, after: absent, source }));
  await write(row({ id: "1", name: null, __deleted: "true" }));
  await write(row({ id: "1", __txId: null, __source_xmin: null }));
  expect(flags).toEqual([]);
  await write(nested("t.Envelope", { before: absent, after: keyOnly, source }));
  await write(row({ id: "1", name: null, __deleted: "false" }));
  expect(flags.splice(0)).toEqual(["lost-null:t-value", "lost-null:t-value"]);
});

it("a Protobuf decimal without a declared scale keeps the scale of each value", async () => {
  const proto = protoText(`syntax = "proto3"; import "confluent/type/decimal.proto";
    message P { confluent.type.Decimal price = 1; }`);
  const data = await readPayload("ProtobufConverter", proto, Buffer.of(0, 10, 6, 10, 2, 7, 207, 24, 2));
  expect(data.value).toEqual({ price: new Decimal(1999n, 2) });
  const json = createConverter("JsonConverter", {}, "value.converter");
  const file = avroWriter(data.schema!, {
    "connect.meta.data": true,
    "enhanced.avro.schema.support": false,
    "scrub.invalid.names": false,
    "ignore.default.for.nullables": true,
  });
  const avro = { type: "AVRO", text: file.text, imports: [] } as const;
  const copies = [
    json.read(json.write(data)),
    await readPayload("AvroConverter", avro, Buffer.from(file.encode(data.value))),
  ];
  for (const { schema, value } of copies) expect(jsonFormText(value, schema)).toBe('{"price":19.99}');
});
