// test: AvroConverter: the recorded cases, generated values against avsc, its options, and bad input.
import avsc from "avsc";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createConverter } from "../../connect/data/converters.ts";
import {
  asOptional,
  Decimal,
  decimalSchema,
  type Schema,
  timestampSchema,
} from "../../connect/data/schema.ts";
import { ConfigError, DataError } from "../../connect/errors.ts";
import { struct } from "../connect/struct.ts";
import { avroClass } from "./connect-fixture.ts";
import { converterCases, converterOn, ListedSchemas } from "./converter-cases.ts";

converterCases({ prefix: "converter-avro-", className: avroClass, type: "AVRO" });

const int32: Schema = { type: "int32" };
const record = (...fields: object[]) => ({ type: "record", name: "R", fields });

function setUp(config = {}, registered?: unknown) {
  const registry = new ListedSchemas();
  if (registered) registry.add("t-value", { type: "AVRO", text: JSON.stringify(registered), imports: [] });
  return { registry, ...converterOn(registry, avroClass, config) };
}

type Typed = readonly [Schema, fc.Arbitrary<unknown>];

const { typed } = fc.letrec<{ typed: Typed }>((tie) => ({
  typed: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom<Typed>(
      [{ type: "int8" }, fc.integer({ min: -128, max: 127 })],
      [int32, fc.integer()],
      [{ type: "int64" }, fc.integer({ min: -(2 ** 51), max: 2 ** 51 })],
      [{ type: "float64" }, fc.double()],
      [{ type: "string" }, fc.string({ unit: "grapheme" })],
      [{ type: "bytes" }, fc.uint8Array().map((bytes) => Buffer.from(bytes))],
      [decimalSchema(3), fc.bigInt().map((unscaled) => new Decimal(unscaled, 3))],
      [timestampSchema, fc.integer().map((seconds) => new Date(seconds * 1_001))],
    ),
    tie("typed").map(([schema, values]): Typed => [asOptional(schema), fc.option(values)]),
    tie("typed").map(
      ([items, values]): Typed => [{ type: "array", items }, fc.array(values, { maxLength: 3 })],
    ),
    tie("typed").map(
      ([values, each]): Typed => [
        { type: "map", keys: int32, values },
        fc.array(fc.tuple(fc.integer(), each), { maxLength: 3 }).map((pairs) => new Map(pairs)),
      ],
    ),
    fc
      .tuple(tie("typed"), tie("typed"))
      .map(([a, b]): Typed => [struct({ a: a[0], b: b[0] }), fc.record({ a: a[1], b: b[1] })]),
  ),
}));

it("generated values come back unchanged, and avsc writes the same bytes", async () => {
  const samples = typed.chain(([schema, values]) => fc.tuple(fc.constant(struct({ v: schema })), values));
  const property = fc.asyncProperty(samples, async ([schema, v]) => {
    const { registry, write, read } = setUp();
    const bytes = Buffer.from((await write({ schema, value: { v } }))!);
    expect(await read(bytes)).toEqual({ schema: { ...schema, version: 1 }, value: { v } });
    const type = avsc.Type.forSchema(JSON.parse(registry.all[0]!.text), { wrapUnions: true });
    expect(type.toBuffer(type.fromBuffer(bytes.subarray(5)))).toEqual(bytes.subarray(5));
  });
  await fc.assert(property, { numRuns: 60 });
});

it("a damaged payload is a value or a bad record", async () => {
  const state = { type: "enum", name: "E", symbols: ["A"] };
  const items = ["null", state, { type: "map", values: "long" }, { type: "bytes", logicalType: "decimal" }];
  const { read } = setUp({}, record({ name: "a", type: { type: "array", items } }));
  const property = fc.asyncProperty(fc.uint8Array({ max: 8 }), fc.uint8Array(), async (...parts) => {
    await read(Buffer.concat([Buffer.of(0, 0, 0, 0, 1), ...parts])).catch((error: unknown) =>
      expect(error).toBeInstanceOf(DataError),
    );
  });
  await fc.assert(property, { numRuns: 200 });
});

it("null becomes the default only on request", async () => {
  const data = { schema: struct({ n: { ...int32, optional: true, default: 7 } }, "R"), value: { n: null } };
  const usual = setUp({ "ignore.default.for.nullables": "false" });
  const keeping = setUp();
  expect((await usual.read((await usual.write(data))!)).value).toEqual({ n: 7 });
  expect((await keeping.read((await keeping.write(data))!)).value).toEqual({ n: null });
  expect((await keeping.read((await keeping.write({ ...data, value: {} }))!)).value).toEqual({ n: 7 });
  expect(usual.registry.all[0]!.text).toContain('[{"type":"int","connect.default":7},"null"],"default":7');
});

it("enums, fixed types and unions pass through a sink and a source", async () => {
  const config = { "enhanced.avro.schema.support": "true" };
  const u = [
    "null",
    "string",
    { type: "enum", name: "E", symbols: ["A", "B"] },
    { type: "fixed", name: "F", size: 1 },
  ];
  const { read } = setUp(config, record({ name: "u", type: u }, { name: "__proto__", type: "int" }));
  for (const hex of ["0002", "02027802", "040202", "06ff02"]) {
    const bytes = Buffer.from(`0000000001${hex}`, "hex");
    expect(await setUp(config).write(await read(bytes))).toEqual(bytes);
  }
});

it("a union of two kinds of map keeps its branch", async () => {
  const fields = ["key", "value"].map((name) => ({ name, type: "int" }));
  const entry = { type: "record", name: "io.confluent.connect.avro.MapEntry", fields };
  const u = [
    { type: "array", items: entry },
    { type: "map", values: "int" },
  ];
  const config = { "auto.register.schemas": "false", "use.latest.version": "true" };
  const { read, write } = setUp(config, record({ name: "u", type: u }));
  for (const hex of ["0000", "0200"]) {
    const bytes = Buffer.from(`0000000001${hex}`, "hex");
    expect(await write(await read(bytes))).toEqual(bytes);
  }
});

describe("use.latest.version", () => {
  const config = { "auto.register.schemas": "false", "use.latest.version": "true" };
  const data = { schema: struct({ a: int32, price: decimalSchema(1) }, "R"), value: { a: 1, price: "1.5" } };
  const price = { name: "price", type: { type: "bytes", logicalType: "decimal", precision: 5, scale: 2 } };

  it("matches fields by name, and keeps the value of a decimal", async () => {
    const latest = record(
      price,
      { name: "b", type: "string", default: "x" },
      { name: "a", type: ["null", "long"] },
    );
    const { write, read } = setUp(config, latest);
    expect((await read((await write(data))!)).value).toEqual({ a: 1, b: "x", price: new Decimal(150n, 2) });
  });

  it("refuses a schema that cannot hold the records", async () => {
    const { write } = setUp(config, record({ name: "a", type: "string" }));
    await expect(write(data)).rejects.toThrow(ConfigError);
  });
});

it("names the field of a value that does not fit", async () => {
  const schema = struct({ to: struct({ zip: { type: "int8" } }) });
  await expect(setUp().write({ schema, value: { to: { zip: 300 } } })).rejects.toThrow('field "to.zip"');
});

it("refuses schemas that Connect cannot hold", async () => {
  const bytes = Buffer.of(0, 0, 0, 0, 1, 0);
  let doubling: object = { ...record(), name: "T0" };
  for (let level = 1; level < 40; level++) {
    doubling = {
      ...record({ name: "a", type: doubling }, { name: "b", type: `T${level - 1}` }),
      name: `T${level}`,
    };
  }
  await expect(setUp({}, doubling).read(bytes)).rejects.toThrow("too large");
});

it.each([
  [{ "use.latest.version": "true" }, "requires auto.register.schemas=false"],
  [{ "schema.registry.url": "registry:8081" }, "should be a list of URLs"],
  [{ "basic.auth.user.info": "a:b" }, "schema.registry.url is required"],
  [{ "schema.registry.url": "http://r", "basic.auth.user.info": "a" }, "USER:PASSWORD"],
  [{ "schema.registry.url": "http://r", "schema.registry.ssl.truststore.location": "ca.pem" }, "https"],
  [{ "rule.executors": "encrypt" }, "cannot be honoured"],
])("refuses %j", (config, message) => {
  expect(() => createConverter(avroClass, config, "value.converter")).toThrow(message);
});

it("takes a login from the URL", () => {
  const config = { "schema.registry.url": "https://ada:a%40b@one,https://two" };
  expect(createConverter(avroClass, config, "key.converter").registry!.address).toEqual({
    url: ["https://one/", "https://two/"],
    username: "ada",
    password: "a@b",
  });
});
