// test: where the transforms go beyond Kafka's in order to keep values exact and hidden fields hidden.
import { expect, it } from "vitest";
import { debezium } from "../data/logical-types.ts";
import { type Data, dateSchema, type Schema, timestampSchema } from "../data/schema.ts";
import { ConfigError } from "../errors.ts";
import { type Config, requireOptions } from "../options.ts";
import type { Transform } from "../record.ts";
import { findType, transforms } from "./known-transforms.ts";
import { withSchemaUpdates } from "./transform-type.ts";

function applied(apply: Transform, value: unknown, valueSchema: Schema | null): Data {
  const position = { topic: "t", partition: 0, timestamp: 0 };
  const record = apply({ ...position, key: null, keySchema: null, value, valueSchema, headers: [] })!;
  return { schema: record.valueSchema, value: record.value };
}

function run(name: string, config: Config, value: unknown, schema: Schema | null = null): unknown {
  const { options, create } = findType(transforms, `${name}$Value`, "type");
  return applied(create(requireOptions(options, config)), value, schema).value;
}

it("rejects a record without a schema if two fields with one name differ", () => {
  const renames = { renames: "a:b" };
  expect(() => run("ReplaceField", renames, { a: 1, b: 2 })).toThrow(/two fields named/);
  expect(() => run("Flatten", {}, { a: { b: 1 }, "a.b": 2 })).toThrow(/two fields named/);
  expect(run("ReplaceField", renames, { a: [1], b: [1] })).toEqual({ b: [1] });
  expect(run("ReplaceField", renames, { a: 1, b: null })).toEqual({ b: 1 });
});

const nanos = { "unix.precision": "nanoseconds" };
const asText = { "target.type": "string", format: "yyyy-MM-dd HH:mm:ss.SSS" };

it.each<[Config, unknown, Schema | null, unknown]>([
  [{ ...nanos, "target.type": "Timestamp" }, 1_700_000_000_123_999_999n, null, new Date(1_700_000_000_123)],
  [{ ...nanos, "target.type": "unix" }, 1_700_000_000_123_456_789n, null, 1_700_000_000_123_456_789n],
  [{ "target.type": "Date", format: "yyyy-MM-dd" }, "0099-01-01", null, new Date("0099-01-01")],
  [asText, 1_700_000_000_123_456, debezium.microTimestamp, "2023-11-14 22:13:20.123"],
  [asText, "2023-11-14T22:13:20.123456+01:00", debezium.zonedTimestamp, "2023-11-14 21:13:20.123"],
  [asText, 1, debezium.date, "1970-01-02 00:00:00.000"],
])("TimestampConverter keeps the time (%#)", (config, value, schema, expected) => {
  expect(run("TimestampConverter", config, value, schema)).toEqual(expected);
});

it("TimestampConverter refuses a time that its target cannot hold", () => {
  const config = { ...nanos, "target.type": "unix" };
  expect(() => run("TimestampConverter", config, new Date("2300-01-01"))).toThrow("does not fit");
  expect(() => run("TimestampConverter", asText, "infinity", debezium.zonedTimestamp)).toThrow();
});

it("Cast keeps the date of a time before 1970", () => {
  expect(run("Cast", { spec: "string" }, new Date(-1), timestampSchema)).toBe("1969-12-31T23:59:59.999Z");
  expect(run("Cast", { spec: "string" }, new Date(0), dateSchema)).toBe("1970-01-01");
});

it("a nested field that cannot be hidden stops the transform", () => {
  const value = { after: { card: "4111" } };
  expect(() => run("MaskField", { fields: "after.card" }, value)).toThrow(ConfigError);
  expect(() => run("ReplaceField", { exclude: "after.card" }, value)).toThrow(ConfigError);
  expect(run("MaskField", { fields: "after.card" }, { "after.card": "4111" })).toEqual({ "after.card": "" });
  expect(run("MaskField", { fields: "card" }, new Map([["card", "4111"]]))).toEqual({ card: "" });
});

it.each([[[{ id: 1 }, { card: "4111" }]], [new Map([["card", "4111"]])]])(
  "so does a field inside an array or a map (%#)",
  (items) => {
    expect(() => run("MaskField", { fields: "items.card" }, { items })).toThrow(ConfigError);
    expect(() => run("ReplaceField", { exclude: "items.card" }, { items })).toThrow(ConfigError);
  },
);

it("a field named __proto__ is a field like any other", () => {
  const renamed = run("ReplaceField", { renames: "a:__proto__" }, { a: { b: 1 } });
  expect(JSON.stringify(renamed)).toBe('{"__proto__":{"b":1}}');
  expect(run("ExtractField", { field: "constructor" }, {})).toBe(null);
});

it("the schema follows a user's transform that changes only the value", () => {
  const fields = ["at", "id", "secret"].map((field) => ({ field, schema: debezium.microTimestamp }));
  const schema: Schema = { type: "struct", name: "row", fields };
  const to = (value: unknown): Data =>
    applied(
      withSchemaUpdates((record) => ({ ...record, value }), "mine"),
      { at: 1, id: 2, secret: 3 },
      schema,
    );
  expect(to({ at: 4, id: 5, secret: 6 }).schema).toBe(schema);
  expect(to({ at: 1, id: "two", tags: ["a"] }).schema).toEqual({
    ...schema,
    fields: [
      fields[0],
      { field: "id", schema: { type: "string", optional: true } },
      { field: "tags", schema: { type: "array", optional: true, items: { type: "string", optional: true } } },
    ],
  });
  expect(to({ at: 1, mixed: [1, "a"] }).schema).toBe(null);
});

it.each<[string, unknown]>([
  ["int8", 300],
  ["int32", 2 ** 31 + 0.5],
  ["int64", Number.NaN],
  ["float32", 1e39],
  ["float64", "1e999"],
  ["boolean", "maybe"],
])("Cast to %s refuses %s", (spec, value) => {
  expect(() => run("Cast", { spec }, value)).toThrow("out of range");
});

it("Cast reads the usual words for true and false", () => {
  const values = ["yes", "1", "T", "no", "0", ""].map((value) => run("Cast", { spec: "boolean" }, value));
  expect(values).toEqual([true, true, true, false, false, false]);
});

it("a transform keeps null in a field that has a default", () => {
  const fields = [{ field: "n", schema: { type: "int32", optional: true, default: 7 } as const }];
  const flatten = (config: Config, value: unknown) =>
    run("Flatten", config, value, { type: "struct", fields });
  expect(flatten({}, { n: null })).toEqual({ n: null });
  expect(flatten({}, {})).toEqual({ n: 7 });
  expect(flatten({ "replace.null.with.default": "true" }, { n: null })).toEqual({ n: 7 });
});
