// test: JsonSchemaConverter: the recorded cases, schemas that Connect did not write, and validation.
import { describe, expect, it } from "vitest";
import { Decimal, decimalSchema, type Schema } from "../../connect/data/schema.ts";
import type { Config } from "../../connect/options.ts";
import { converterCases, converterOn, ListedSchemas } from "./converter-cases.ts";

const className = "io.confluent.connect.json.JsonSchemaConverter";

/** Without `connect.index`, the order of Confluent's fields is chance. */
function withSortedFields(envelope: unknown): unknown {
  const { schema, payload } = envelope as { schema: { fields: { field: string }[] }; payload: unknown };
  return {
    schema: { ...schema, fields: schema.fields.toSorted((a, b) => a.field.localeCompare(b.field)) },
    payload,
  };
}

describe("recorded cases", () => {
  converterCases({ prefix: "converter-json-write-", className, type: "JSON" });
  converterCases({
    prefix: "converter-json-read-",
    className,
    type: "JSON",
    comparableData: withSortedFields,
  });
});

function reading(schema: object, config: Config = {}) {
  const registry = new ListedSchemas();
  registry.add("t-value", { type: "JSON", text: JSON.stringify(schema), imports: [] });
  const converter = converterOn(registry, className, config);
  return (json: string) => converter.read(Buffer.from(`\0\0\0\0\x01${json}`));
}

const object = (properties: object) => ({ type: "object", properties });

it("refuses empty objects that stand for millions of fields", async () => {
  const fields = Array.from({ length: 3_000 }, (_, at) => [at, { type: "integer", default: 0 }]);
  const read = reading({ type: "array", items: object(Object.fromEntries(fields)) });
  await expect(read(JSON.stringify(new Array(50_000).fill({})))).rejects.toThrow("too many fields");
  expect((await read("[{}]")).value).toHaveLength(1);
});

it.each(["BASE64", "NUMERIC"])(
  "keeps longs, decimals, defaults and unions, with decimals as %s",
  async (format) => {
    const branch = (at: number) => `io.confluent.connect.json.OneOf.field.${at}`;
    const branches = (["int32", "string"] as const).map((type, at) => ({
      field: branch(at),
      schema: { type, optional: true },
    }));
    const schema: Schema = {
      type: "struct",
      version: 1,
      fields: [
        { field: "__proto__", schema: { type: "int64" } },
        { field: "sum", schema: { ...decimalSchema(2), optional: true } },
        { field: "note", schema: { type: "string", optional: true, default: "none", doc: "A note" } },
        { field: "empty", schema: { type: "struct", fields: [] } },
        { field: "u", schema: { type: "struct", name: "io.confluent.connect.json.OneOf", fields: branches } },
      ],
    };
    const u = { [branch(0)]: null, [branch(1)]: "x" };
    const value = {
      ["__proto__"]: 2n ** 63n - 1n,
      sum: Decimal.parse("12345678901234567890.10"),
      note: null,
      empty: {},
      u,
    };
    const config = {
      "decimal.format": format,
      "ignore.default.for.nullables": "true",
      "json.fail.invalid.schema": "true",
    };
    const converter = converterOn(new ListedSchemas(), className, config);
    expect(await converter.read((await converter.write({ schema, value }))!)).toEqual({ schema, value });
  },
);

it("names the option for a missing property", async () => {
  await expect(reading(object({ a: { type: "string" } }))("{}")).rejects.toThrow(
    /"a".*use.optional.for.nonrequired/,
  );
});

it("reads what Connect has no type for as JSON text", async () => {
  const { schema, value } = await reading(object({ next: { $ref: "#" }, any: {}, free: { type: "object" } }))(
    '{"next":{"next":null},"any":9007199254740993,"free":{"a":[1]}}',
  );
  expect(schema!.fields!.map((one) => one.schema.name)).toEqual(Array(3).fill("io.debezium.data.Json"));
  expect(value).toEqual({ next: '{"next":null}', any: "9007199254740993", free: '{"a":[1]}' });
});

it("picks the branch of a union by its constants", async () => {
  const read = reading({ oneOf: ["a", "b"].map((kind) => object({ kind: { const: kind } })) });
  expect(Object.values((await read('{"kind":"b"}')).value as object)).toEqual([null, { kind: "b" }]);
});

it("validates only with json.fail.invalid.schema, and without backtracking", async () => {
  const schema = object({ a: { type: "string", pattern: "^(a+)+$" }, b: { type: "string", pattern: "^b" } });
  const bad = `{"a":"${"a".repeat(99)}!","b":"b"}`;
  const config = { "json.fail.invalid.schema": "true" };
  await reading(schema)(bad);
  await reading(schema, config)('{"a":"a","b":"b"}');
  await expect(reading(schema, config)(bad)).rejects.toThrow(/"\/a" must match pattern/);
  await expect(reading({ pattern: "(?=a)" }, config)('"a"')).rejects.toThrow(/not valid in RE2/);
});
