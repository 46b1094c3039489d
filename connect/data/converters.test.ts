// test: a named converter keeps a value exactly, or refuses it.
import { describe, expect, it } from "vitest";
import { DataError } from "../errors.ts";
import type { Config } from "../options.ts";
import { createConverter } from "./converters.ts";
import { Decimal, dateSchema, decimalSchema, type Schema, timestampSchema } from "./schema.ts";

const converter = (name: string, config: Config = {}, part = "value") =>
  createConverter(`${name}Converter`, config, `${part}.converter`);
const envelope = (schema: object, payload: string): Buffer =>
  Buffer.from(`{"schema":${JSON.stringify(schema)},"payload":${payload}}`);

describe.each(["BASE64", "NUMERIC"])("JsonConverter with %s decimals", (format) => {
  it.each<[Schema, unknown]>([
    [decimalSchema(18), Decimal.parse("-12345678901234567890.123456789012345678")],
    [decimalSchema(-2), new Decimal(12n, -2)],
    [{ type: "int64" }, -(2n ** 63n)],
    [{ type: "float64" }, Number.NaN],
    [{ type: "float64" }, -Infinity],
    [{ type: "float64" }, -0],
    [{ type: "float64" }, 2 ** 63],
    [{ type: "string" }, "\ud800\0"],
    [dateSchema, new Date("0001-01-01")],
    [dateSchema, 2_145_042_905],
    [timestampSchema, 9_223_372_036_825_200_000n],
    [{ type: "map", keys: dateSchema, values: { type: "bytes" } }, new Map([[new Date(0), Buffer.of(1)]])],
    [{ type: "struct", fields: [{ field: "__proto__", schema: { type: "int8" } }] }, { ["__proto__"]: 1 }],
  ])("keeps a value of %j", (schema, value) => {
    const json = converter("Json", { "decimal.format": format });
    const bytes = json.write({ schema, value });
    // The second read uses the cached schema.
    expect([json.read(bytes), json.read(bytes)]).toEqual([
      { schema, value },
      { schema, value },
    ]);
  });
});

it.each([
  [{ type: "int8" }, "128"],
  [{ type: "int32" }, "1.5"],
  [{ type: "int64" }, "9223372036854775808"],
  [{ type: "int64" }, "1e999999999"],
  [{ type: "double" }, "9007199254740993"],
  [{ type: "float" }, "1e39"],
  [{ type: "bytes" }, '"not base64!"'],
  [decimalSchema(1), "1.25"],
  [decimalSchema(999_999_999), "1"],
  [{ type: "struct", fields: [null] }, "{}"],
])("JsonConverter refuses a payload that does not fit %j", (schema, payload) => {
  expect(() => converter("Json").read(envelope(schema, payload))).toThrow(DataError);
});

it("JsonConverter names the field that does not fit", () => {
  const inner: Schema = { type: "struct", fields: [{ field: "count", schema: { type: "int8" } }] };
  const schema: Schema = { type: "struct", name: "order", fields: [{ field: "item", schema: inner }] };
  expect(() => converter("Json").write({ schema, value: { item: { count: 300 } } })).toThrow(
    'field "item.count": the number 300 does not fit the type int8',
  );
});

it("a missing field named constructor is null", () => {
  const fields = [{ field: "constructor", schema: { type: "string", optional: true } as const }];
  const bytes = converter("Json", { "schemas.enable": "false" }).write({
    schema: { type: "struct", fields },
    value: {},
  });
  expect(String(bytes)).toBe('{"constructor":null}');
});

it("schema.content types plain JSON", () => {
  const json = converter("Json", { "schema.content": JSON.stringify(dateSchema) });
  expect(json.read(Buffer.from("1"))).toEqual({ schema: dateSchema, value: new Date("1970-01-02") });
});

it("invalid UTF-8 is refused in a value, and stays bytes in a key or header", () => {
  const bytes = Buffer.from('"\xe9"', "latin1");
  expect(() => converter("Json", { "schemas.enable": "false" }).read(bytes)).toThrow("not UTF-8");
  expect(() => converter("String").read(bytes)).toThrow("converter.encoding");
  expect(converter("String", {}, "key").read(bytes).value).toEqual(bytes);
  expect(converter("SimpleHeader", {}, "header").read(bytes).value).toEqual(bytes);
  expect(() => converter("String").write({ schema: null, value: "\ud800" })).toThrow("surrogate");
});

it.each([
  ["ISO-8859-1", "e9"],
  ["utf8", "c3a9"],
  ["UTF-16", "feff00e9"],
  ["UTF-16LE", "e900"],
])("StringConverter honours converter.encoding=%s", (encoding, hex) => {
  const string = converter("String", { "converter.encoding": encoding });
  expect(string.write({ schema: null, value: "é" })).toEqual(Buffer.from(hex, "hex"));
  expect(string.read(Buffer.from(hex, "hex")).value).toBe("é");
});

it("StringConverter writes an object as JSON", () => {
  expect(String(converter("String").write({ schema: null, value: { a: "1\n2" } }))).toBe('{"a":"1\\n2"}');
});

it.each<[string, unknown]>([
  ["Short", 32_768],
  ["Integer", 1.5],
  ["Long", 2n ** 63n],
  ["Double", 9007199254740993n],
  ["Float", 16_777_217],
  ["Boolean", 2],
])("%sConverter refuses %s", (name, value) => {
  expect(() => converter(name).write({ schema: null, value })).toThrow("does not fit");
});

it.each<[string, unknown]>([
  ["1.123456789012", 1.123456789012],
  ["0.1234567890123456789", Decimal.parse("0.1234567890123456789")],
  ["12:30", "12:30"],
  ["007", "007"],
  ["+4930123", "+4930123"],
  ["12e4", "12e4"],
  ["1.0E7", 10_000_000],
  ["1.10", Decimal.parse("1.10")],
  ["null", "null"],
  ["2023-02-29", "2023-02-29"],
  ["[".repeat(50_000), "[".repeat(50_000)],
])("a header loses nothing (%#)", (text, value) => {
  expect(converter("SimpleHeader", {}, "header").read(Buffer.from(text)).value).toEqual(value);
});

it.each([0.1, 1e-45, 3.4028235e38, Number.NaN])("FloatConverter writes %s", (value) => {
  const bytes = converter("Float").write({ schema: null, value })!;
  expect(Buffer.from(bytes).readFloatBE()).toBe(Math.fround(value));
});
