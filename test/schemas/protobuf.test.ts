// test: the Protobuf format, codec and converter. The registry's core runs the cases for its API.
import { createHash } from "node:crypto";
import { create, createFileRegistry, type DescMessage, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, FileDescriptorSetSchema, TimestampSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, it } from "vitest";
import type { SchemaSource } from "../../client/core.ts";
import { Decimal, decimalSchema, type Schema, timestampSchema } from "../../connect/data/schema.ts";
import { protobuf } from "../../registry/codecs/protobuf.ts";
import { registered } from "../../registry/codecs/registered.ts";
import type { SchemaCodecOptions } from "../../registry/codecs/schema-codec.ts";
import { builtInPaths } from "../../registry/formats/protobuf/built-in-files.ts";
import { protobufProblems } from "../../registry/formats/protobuf/compatibility.ts";
import { dynamicProtobuf } from "../../registry/formats/protobuf/dynamic.ts";
import { ProtobufSchema } from "../../registry/formats/protobuf/protobuf-schema.ts";
import { casesNamed } from "./cases.ts";
import { converterCases, converterOn, ListedSchemas } from "./converter-cases.ts";
import { memorySource } from "./memory-source.ts";
import { everyProto2Feature, protoText } from "./proto-files.ts";
import { awkwardTypes } from "./proto-records.ts";
import { protobufProperties } from "./protobuf-properties.ts";

const parse = (...text: Parameters<typeof protoText>): ProtobufSchema =>
  new ProtobufSchema(protoText(...text), true);
const proto3 = (body: string): string => `syntax = "proto3"; package p; ${body}`;
const typeOf = (body: string, name = "p.M"): DescMessage => parse(proto3(body)).message(name);
const hex = (bytes: Uint8Array | null): string => Buffer.from(bytes!).toString("hex");

async function bound(type: DescMessage, registry: SchemaSource, options: SchemaCodecOptions = {}) {
  const codec = protobuf(type, options).bind!({ topic: "parcels", part: "value", registry });
  await codec.readyToEncode();
  return codec;
}

describe("the format", () => {
  protobufProperties(5);

  it.each([
    ["oneof method { string card = 1; }", ["iban was removed from the oneof p.M.method"]],
    ["oneof method { string card = 1; string iban = 2; string cash = 3; }", []],
    ["oneof method { string card = 1; } string iban = 2;", []],
  ])("recognizes a renamed oneof by its members: %s", (body, expected) => {
    const writer = parse(proto3("message M { oneof way { string card = 1; string iban = 2; } }"));
    const found = protobufProblems(parse(proto3(`message M { ${body} }`)), writer, {
      candidate: "reader",
      isLenient: false,
    });
    expect(found.map(({ problem }) => problem)).toEqual(expected);
  });

  it("keeps every feature of proto2 in a descriptor", () => {
    const serialized = parse(everyProto2Feature).formatted("serialized")!;
    const { text } = parse(serialized);
    expect(parse(parse(text).formatted("serialized")!).text).toBe(text);
    const parts = [
      "min: -9223372036854775808",
      "min: 8",
      "(a.b.weight) = 1.5",
      "default = -inf",
      "100 to max",
    ];
    for (const part of [...parts, String.raw`default = "\377\000\""`, "repeated group Line = 5 {"]) {
      expect(text).toContain(part);
    }
  });

  it("has the built-in imports", () => {
    const imports = builtInPaths.map((path) => `import "${path}";`).join("");
    expect(parse(proto3(`${imports} message M { google.type.Money m = 1; }`)).name).toBe("p.M");
  });

  it.each([
    ["", "the schema is empty"],
    [proto3("message M {\n int32 a = ; }"), 'line 2, column 12: expected a 32-bit integer, found ";"'],
    [proto3("message M { N a = 1; }"), "the field p.M.a uses the type N, which is not defined"],
    [proto3("message M { int32 a = 1; int32 b = 1; }"), "p.M uses the number 1 twice"],
    [proto3("message M { reserved 1 to 3; int32 a = 2; }"), "p.M.a has the reserved number 2"],
    [proto3('import "x.proto";'), 'the import "x.proto" is unknown'],
    ["message M { int32 a = 1; }", "needs optional, required or repeated"],
    [`message M { extensions ${"1, ".repeat(10)}2 [a = 1]; }`, "more than 10 ranges share options"],
    ['edition = "2023";', "editions are not supported"],
    ["message M {".repeat(5_000), "nested more than 100 levels"],
    [`option a = ${"[".repeat(5_000)}`, "nested more than 100 levels"],
    [`;${" ".repeat(2 ** 20)}`, "more than 1048576 bytes"],
  ])("refuses bad schema %#", (text, message) => expect(() => parse(text)).toThrow(message));

  it("refuses a cycle of imports", () => {
    expect(() => parse('import "a";', [{ name: "a", text: 'import "a";' }])).toThrow("imports itself");
  });
});

interface WireCase {
  readonly input: { schema: string; message: string; value: object; config: object };
  readonly expected: { subject: string; schema: string; hex: string; headers: Record<string, string> };
}

describe("protobuf()", () => {
  it.each(casesNamed<WireCase>("wire-"))("$id", async ({ input, expected }) => {
    // Confluent's serializer had a descriptor with the type names and the map entry of the expected text.
    expect(parse(expected.schema).text).toBe(expected.schema);
    const type = parse(input.schema).message(input.message);
    const byRecord = "value.subject.name.strategy" in input.config;
    const source = memorySource();
    const codec = await bound(type, source, { subjectStrategy: byRecord ? "topicRecord" : "topic" });
    expect(source.registry.call("GET", "/subjects").json).toEqual([expected.subject]);
    const header = expected.headers.__value_schema_id;
    if (header === undefined) expect(hex(codec.encode({ ...input.value }))).toBe(expected.hex);
    else expect(header).toContain(createHash("md5").update(expected.schema).digest("hex"));
    const theirs = memorySource();
    theirs.registry.call("POST", "/subjects/s/versions", { schemaType: "PROTOBUF", schema: expected.schema });
    const reader = protobuf(type).bind!({ topic: "parcels", part: "value", registry: theirs });
    const headers =
      header === undefined ? [] : [{ key: "__value_schema_id", value: Buffer.from(header, "hex") }];
    const bytes = Buffer.from(expected.hex, "hex");
    await reader.readyToDecode(bytes, headers);
    expect(reader.decode(bytes, headers)).toMatchObject({ $typeName: input.message, ...input.value });
  });

  it("registers imports under their paths, and no built-in ones", async () => {
    const imports = [
      { name: "x/a.proto", text: proto3("message A { int32 n = 1; }") },
      { name: "x/b.proto", text: proto3('import "x/a.proto"; message B { A a = 1; }') },
    ];
    const text = 'import "x/b.proto"; import "google/type/date.proto"; message M { B b = 1; }';
    const source = memorySource();
    const codec = await bound(parse(proto3(text), imports).message("p.M"), source);
    expect(source.registry.call("GET", "/subjects").json).toEqual([
      "parcels-value",
      "x/a.proto",
      "x/b.proto",
    ]);
    const bytes = codec.encode({ b: { a: { n: 1 } } });
    await codec.readyToDecode(bytes);
    expect(codec.decode(bytes)).toMatchObject({ b: { a: { n: 1 } } });
  });

  it("writes generated types, and keeps message indexes when the schema is normalized", async () => {
    const stamps = await bound(TimestampSchema, memorySource());
    expect(hex(stamps.encode({ seconds: 1n }))).toBe("0000000001000801");
    const serialized = parse(proto3("message M { map<string, int32> m = 1; message N {} }")).formatted(
      "serialized",
    )!;
    const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(serialized, "base64"));
    // protoc puts the entry of a map where its field is.
    file.messageType[0]!.nestedType.reverse();
    const type = createFileRegistry(create(FileDescriptorSetSchema, { file: [file] })).getMessage("p.M.N")!;
    const codec = await bound(type, memorySource(), { normalize: true });
    const bytes = codec.encode({});
    await codec.readyToDecode(bytes);
    expect(codec.decode(bytes).$typeName).toBe("p.M.N");
  });

  it.each([
    ["message M { int64 a = 1; } message N {}", "p.N", "it is a p.M, not a p.N"],
    ["message M { sint64 a = 1; }", "p.M", "p.M.a (number 1) changed from int64 to sint64"],
    ["message M { int32 a = 1; }", "p.M", "p.M.a: the number is outside the range of int32"],
  ])("does not misread a record as %s", async (body, name, message) => {
    const registry = memorySource();
    const bytes = (await bound(typeOf("message M { int64 a = 1; }"), registry)).encode({ a: 2n ** 40n });
    const reader = protobuf(typeOf(body, name)).bind!({ topic: "parcels", part: "value", registry });
    await reader.readyToDecode(bytes);
    expect(() => reader.decode(bytes)).toThrow(message);
  });

  const varied = typeOf(`import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/wrappers.proto";
    message M { string first_name = 1; int64 big = 2; uint32 n = 3; bool yes = 4;
      google.protobuf.Timestamp at = 5;
      repeated M all = 6; map<int32, string> by = 7; oneof pick { string one = 8; }
      google.protobuf.Struct json = 9;
      google.protobuf.Int32Value boxed = 10; map<string, int32> counts = 11; }`);
  const cyclic = { all: [] as object[] };
  cyclic.all.push(cyclic);

  it.each<[object, string]>([
    [{ first_name: "x" }, "write firstName"],
    [{ firstName: 5 }, "p.M.firstName: expected a string"],
    [{ firstName: "\ud800" }, "surrogate"],
    [{ big: 2 ** 60 }, "expected a bigint"],
    [{ big: 2n ** 63n }, "outside the range of int64"],
    [{ all: [{ n: -1 }] }, "p.M.all[0].n: -1 is outside"],
    [{ yes: "false" }, "expected true or false"],
    [{ at: new Date(0) }, "timestampFromDate"],
    [{ by: new Map([[1, "x"]]) }, "expected an object"],
    [{ by: { "": "x" } }, "not a valid int32"],
    [{ pick: { case: "two", value: "x" } }, "expected { case, value }"],
    [{ json: { at: new Date(0) } }, "expected JSON"],
    [{ $typeName: "p.M" }, "found undefined"],
    [cyclic, "nested more than 100"],
  ])("refuses value %#", async (value, message) => {
    const codec = await bound(varied, memorySource());
    expect(() => codec.encode(value as Record<string, unknown>)).toThrow(message);
  });

  it("reads what it writes, and refuses damaged payloads", async () => {
    const codec = await bound(varied, memorySource());
    const counts = JSON.parse('{"__proto__":1}');
    const value = { firstName: "\ufeffx", big: -(2n ** 63n), json: { a: [null, 1] }, boxed: 0, counts };
    const bytes = codec.encode(value)!;
    await codec.readyToDecode(bytes);
    expect(codec.decode(bytes)).toMatchObject(value);
    expect(hex(codec.encode(codec.decode(bytes)))).toBe(hex(bytes));
    const decode = (payload: string) => () => codec.decode(Buffer.from(`0000000001${payload}`, "hex"));
    expect(decode("0a0178")).toThrow("message indexes");
    expect(decode("000a0578")).toThrow("ends too early");
    expect(decode("0032011801")).toThrow("ends too early");
    expect(decode("000801")).toThrow("another type");
  });
});

describe("dynamic records", () => {
  it("keeps large numbers exact", () => {
    const text = proto3("message A {} message M { uint64 big_one = 1; int64 n = 2; optional bool b = 3; }");
    const dynamic = dynamicProtobuf.open(protoText(text));
    const payload = dynamic.fromJson('{"big_one":18446744073709551615}', "p.M");
    expect(dynamic.decode(payload)).toEqual({ big_one: 2n ** 64n - 1n, n: 0 });
    expect(dynamic.toJson(payload)).toBe('{"big_one":"18446744073709551615","n":"0"}');
    expect(() => dynamic.fromJson("{}", "M")).toThrow("It has p.A, p.M");
  });

  it("keeps the sign of a zero", () => {
    const text = proto3("message M { double d = 1; repeated float f = 2; int32 n = 3; }");
    const dynamic = dynamicProtobuf.open(protoText(text));
    const json = '{"d":-0.0,"f":[-0.0,0],"n":0}';
    expect(dynamic.toJson(dynamic.fromJson(json))).toBe(json);
  });

  const known = dynamicProtobuf.open(protoText(awkwardTypes));

  it.each([
    '{"any":{"@value":"CAE=","@type":"x/other.Thing"}}',
    '{"any":{"@value":"/w==","@type":"x/p.Old.In"}}',
    '{"any":{"n":1,"@type":"x/p.Old.In"}}',
    '{"any":{"value":"-0.500s","@type":"x/google.protobuf.Duration"}}',
    '{"at":"0001-01-01T00:00:00.000001Z","mask":"aB,c.d"}',
    '{"at":{"@protobuf":{"seconds":"253402300800","nanos":0}}}',
    '{"value":[100000000000000000000,-0.0,null,{"@protobuf":{"number_value":"NaN"}}]}',
    '{"closed":7,"[p.more]":"-1","@unknown":"+AcB"}',
  ])("keeps %s", (json) => expect(known.toJson(known.fromJson(json))).toBe(json));

  it.each([
    ['{"any":{"@type":"x/other.Thing","a":1}}', 'p.Old.any: the schema has no type "x/other.Thing"'],
    ['{"at":"2026-02-30T00:00:00Z"}', "expected a Timestamp"],
    ['{"span":"1.0000000001s"}', "expected a Duration"],
    ['{"value":9007199254740993}', "would round"],
    ['{"[p.more]":1.5}', "expected an integer"],
    ['{"closed":1,"@unknown":"OAI="}', 'only one of "closed" and "@unknown"'],
    ['{"@unknown":"+Ac="}', "ends too early"],
    ['{"other":1}', 'the key "other" is unknown'],
  ])("refuses %s", (json, message) => expect(() => known.fromJson(json)).toThrow(message));

  it("passes an Any of an unknown type through both codecs and the converter", async () => {
    const registry = memorySource();
    const type = typeOf('import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }');
    const codec = await bound(type, registry);
    const bytes = codec.encode({ a: { typeUrl: "x/other.Thing", value: Uint8Array.of(255) } })!;
    await codec.readyToDecode(bytes);
    expect(hex(codec.encode(codec.decode(bytes)))).toBe(hex(bytes));
    const reader = registered().bind!({ topic: "parcels", part: "value", registry });
    await reader.readyToDecode(bytes);
    expect(reader.decode(bytes)).toEqual({ a: { type_url: "x/other.Thing", value: Buffer.of(255) } });
    const converter = converterOn(registry, "io.confluent.connect.protobuf.ProtobufConverter");
    const again = await converter.write(await converter.read(bytes));
    expect(hex(again!.subarray(5))).toBe(hex(bytes.subarray(5)));
  });

  it("limits the items of a record", () => {
    const dynamic = dynamicProtobuf.open(protoText(proto3("message M { repeated bool b = 1; }")));
    const payload = Buffer.concat([Buffer.from("000a808040", "hex"), Buffer.alloc(2 ** 20)]);
    expect(() => dynamic.toJson(payload)).toThrow("more than 1000000 items");
  });
});

describe("ProtobufConverter", () => {
  const className = "io.confluent.connect.protobuf.ProtobufConverter";
  converterCases({ prefix: "converter-protobuf-", className, type: "PROTOBUF" });

  const struct = (fields: Record<string, Schema>, name = "a.Row"): Schema => ({
    type: "struct",
    name,
    optional: true,
    fields: Object.entries(fields).map(([field, schema]) => ({ field, schema })),
  });

  it.each(["optional.for.nullables", "wrapper.for.nullables"])("keeps null with %s", async (option) => {
    const row = struct(
      { n: { type: "int16", optional: true }, sum: decimalSchema(2), at: timestampSchema },
      "a.V",
    );
    const before = { n: null, sum: new Decimal(-5n, 2), at: new Date(-1) };
    const value = { before, after: { ...before, n: 0 } };
    const converter = converterOn(memorySource(), className, { [option]: "true" });
    const bytes = await converter.write({ schema: struct({ before: row, after: row }), value });
    expect((await converter.read(bytes!)).value).toEqual(value);
  });

  it("writes again what it has read, with its own schema or the latest", async () => {
    const registry = new ListedSchemas();
    const body = "message M { oneof o { uint32 a = 4; string b = 5; } E e = 1; map<string, sint64> m = 9; }";
    const text = protoText(proto3(`${body} enum E { Z = 0; A = 1; }`));
    registry.add("t-value", text);
    const payload = dynamicProtobuf.open(text).fromJson('{"a":0,"e":"A","m":{"__proto__":-1}}');
    const data = await converterOn(registry, className).read(
      Buffer.concat([Buffer.of(0, 0, 0, 0, 1), payload]),
    );
    const latest = { "auto.register.schemas": "false", "use.latest.version": "true" };
    for (const config of [{ ...latest, "latest.compatibility.strict": "false" }, {}]) {
      const bytes = await converterOn(registry, className, config).write(data);
      expect(hex(bytes!.subarray(5))).toBe(hex(payload));
    }
  });

  it("writes a plain key as a wrapper type", async () => {
    const converter = converterOn(memorySource(), className);
    const bytes = await converter.write({ schema: { type: "int64" }, value: 2n ** 60n });
    expect((await converter.read(bytes!)).value).toBe(2n ** 60n);
  });

  it.each<[Schema, unknown, string]>([
    [struct({ "a b": { type: "string" } }), {}, "scrub.invalid.names"],
    [struct({ a: { type: "int8" } }), { a: 128 }, "outside the range of int8"],
    [struct({ a: decimalSchema(1) }), { a: new Decimal(15n, 2) }, 'field "a"'],
    [
      struct({ a: { type: "array", items: { type: "string", optional: true } } }),
      { a: [null] },
      "null in an array",
    ],
    [struct({ a: struct({ x: { type: "int8" } }, "a.V"), b: struct({}, "b.V") }), {}, "both named V"],
  ])("refuses data %#", async (schema, value, message) => {
    await expect(converterOn(memorySource(), className).write({ schema, value })).rejects.toThrow(message);
  });
});

it("refuses to turn a group into a message, which has another encoding", () => {
  const group = parse("message M { optional group G = 1 {} }");
  const message = parse("message M { message G {} optional G g = 1; }");
  expect(protobufProblems(message, group, { candidate: "reader", isLenient: false })).toMatchObject([
    { problem: "M.g (number 1) changed from a group to a message" },
  ]);
});

it("bounds the size of a descriptor with long names", () => {
  const fields = Array.from({ length: 5_000 }, (_, at) => `repeated M f${at} = ${at + 1};`).join("");
  expect(() => parse(`package ${"p".repeat(990)}; message M { ${fields} }`)).toThrow(/full names/);
});

it("does not read a large positive number as a negative int32", () => {
  const open = (type: string) => dynamicProtobuf.open(protoText(proto3(`message M { ${type} a = 1; }`)));
  const read = (a: number): unknown => open("int32").decode(open("int64").fromJson(`{"a":${a}}`));
  for (const a of [2 ** 31 - 1, -(2 ** 31)]) expect(read(a)).toEqual({ a });
  expect(() => read(3_000_000_000)).toThrow(/outside the range of int32/);
});
