// test: records keep their values on the way from a source through a topic to a sink.
import { expect, it } from "vitest";
import { readRecordSteps } from "../config/record-steps.ts";
import type { SourceRecord } from "../connector.ts";
import { createConverter } from "../data/converters.ts";
import { debezium } from "../data/logical-types.ts";
import {
  asOptional,
  Decimal,
  dateSchema,
  decimalSchema,
  type Schema,
  timeSchema,
  timestampSchema,
} from "../data/schema.ts";
import { valueSchemaHeader } from "../data/schema-header.ts";
import { ConfigError, DataError, fullMessage, RetriableError } from "../errors.ts";
import type { Config } from "../options.ts";
import { transforms } from "../transforms/known-transforms.ts";
import { transform } from "../transforms/transform-type.ts";
import { type ReadBytes, RecordPath } from "./record-path.ts";
import { StageError } from "./stage-error.ts";

const busy = transform({}, () => () => {
  throw new RetriableError("busy");
});

function pathOf(config: Config = {}, restoresTypes = true): RecordPath {
  const worker = { config: {}, transforms: new Map([...transforms, ["busy", busy]]) };
  return new RecordPath(readRecordSteps(config, worker), "t", restoresTypes);
}

function produce(record: SourceRecord<unknown>, config: Config = {}): ReadBytes {
  const { key, value, headers = [] } = pathOf(config).toTopic(record)!;
  return { topic: "t", partition: 0, offset: 0, timestamp: 0, key, value, headers };
}

function failureOf(run: () => unknown): StageError {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(StageError);
    return error as StageError;
  }
  throw new Error("nothing was thrown");
}

const row = {
  day: new Date("2024-01-31"),
  price: Decimal.parse("1.50"),
  data: Buffer.of(255),
  at: 1,
  note: null,
};
const rowSchema: Schema = {
  type: "struct",
  name: "row",
  fields: [
    { field: "day", schema: dateSchema },
    { field: "price", schema: decimalSchema(2) },
    { field: "data", schema: { type: "bytes" } },
    { field: "at", schema: asOptional(debezium.microTimestamp) },
    { field: "note", schema: { type: "string", optional: true, default: "none" } },
  ],
};
const typed = { value: row, valueSchema: rowSchema };
const plainRow = { day: 19_753, price: 1.5, data: "/w==", at: 1, note: null };

it("the default converters write plain JSON, and restore its types from a header", () => {
  const record = produce({ ...typed, headers: { own: "x" } });
  expect(String(record.value)).toBe('{"day":19753,"price":1.50,"data":"/w==","at":1,"note":null}');
  const { value, valueSchema, headers } = pathOf().read(record);
  expect({ value, valueSchema }).toEqual(typed);
  expect(headers.map(({ key }) => key)).toEqual(["own"]);
});

it("the schema header keeps its stored format", () => {
  expect(String(produce(typed).headers[0]!.value)).toBe(
    'bb01ada4["struct=row",{"fields":["day","int32@1:Date",' +
      '"price",["bytes@1:Decimal",{"parameters":{"scale":"2"}}],"data","bytes",' +
      '"at","int64?@1/time.MicroTimestamp","note",["string?",{"default":"none"}]]}]',
  );
});

it("a sink that does not ask for types gets plain JSON and no schema header", () => {
  expect(pathOf({}, false).read(produce(typed))).toMatchObject({
    value: plainRow,
    valueSchema: null,
    headers: [],
  });
});

it("a named converter adds no header, and a source cannot copy one", () => {
  const config = { "value.converter": "JsonConverter", "value.converter.schemas.enable": "false" };
  expect(produce(typed, config).headers).toEqual([]);
  const headers = { [valueSchemaHeader]: String(produce(typed).headers[0]!.value) };
  expect(produce({ value: plainRow, headers }).headers).toEqual([]);
});

it("the schema header of a changed value is ignored", () => {
  const record = { ...produce(typed), value: Buffer.from(JSON.stringify({ ...plainRow, day: 1, more: 2 })) };
  expect(pathOf().read(record)).toMatchObject({ value: { day: 1, more: 2 }, valueSchema: null });
});

it.each(["", "{", '"int8"', '"nothing"', '["struct",{"fields":[1]}]', '["array",7]', "[".repeat(5_000)])(
  "a malformed schema header makes a bad record if it has the checksum (%#)",
  (text) => {
    const record = produce(typed);
    const checksum = String(record.headers[0]!.value).slice(0, 8);
    const read = (value: Buffer | null) =>
      pathOf().read({ ...record, headers: [{ key: valueSchemaHeader, value }] });
    expect(failureOf(() => read(Buffer.from(checksum + text))).cause).toBeInstanceOf(DataError);
    for (const value of [Buffer.from(text), null]) expect(read(value).value).toEqual(plainRow);
  },
);

it("a value that only looks like an envelope is kept", () => {
  for (const value of [
    { schema: null, payload: 1 },
    { schema: "public", payload: 1 },
  ]) {
    expect(pathOf({}, false).read(produce({ value })).value).toEqual(value);
  }
});

it.each<[unknown, Schema | null, string]>([
  ["plain", null, "plain"],
  ['{"a":1}', null, '{"a":1}'],
  ["7", { type: "string" }, "7"],
  [7, null, "7"],
  [2n ** 63n - 1n, { type: "int64" }, "9223372036854775807"],
  [2, { type: "float64" }, "2.0"],
  [Number.NaN, null, "NaN"],
  [true, null, "true"],
  [Buffer.of(0, 255), null, "AP8="],
  [Decimal.parse("1.50"), decimalSchema(2), "1.50"],
  [new Date("2024-01-31"), dateSchema, "2024-01-31"],
  [new Date(1_000), timeSchema, "00:00:01.000Z"],
  [new Date("-000043-03-15"), timestampSchema, "-000043-03-15T00:00:00.000Z"],
  [[1, "a"], null, '[1,"a"]'],
  [{ id: 1 }, null, '{"id":1}'],
  [row, rowSchema, '{"day":19753,"price":1.50,"data":"/w==","at":1,"note":null}'],
])("the default key converter restores a key (%#)", (key, keySchema, text) => {
  const record = produce({ key, keySchema, value: 1 });
  expect(String(record.key)).toBe(text);
  expect(pathOf().read(record).key).toEqual(key);
});

it("a record that is nested too deeply is one bad record", () => {
  const text = "[".repeat(100_000) + "]".repeat(100_000);
  const circular: unknown[] = [];
  circular.push(circular);
  const failures = [
    () => produce({ value: JSON.parse(text) }),
    () => produce({ value: 1, key: circular }),
    () => produce({ value: 1, headers: { h: circular } }),
    () => produce({ value: circular }, { "value.converter": "StringConverter" }),
    () => pathOf().read({ ...produce({ value: 1 }), value: Buffer.from(text) }),
  ];
  for (const run of failures) expect(failureOf(run).cause).toBeInstanceOf(DataError);
});

it("a failure names Kafka's class and keeps its cause", () => {
  const cast = { transforms: "c", "transforms.c.type": "Cast$Value", "transforms.c.spec": "int8" };
  expect(failureOf(() => produce({ value: "x" }, cast)).details).toMatchObject({
    className: "org.apache.kafka.connect.transforms.Cast$Value",
    alias: "c",
  });
  const retried = { transforms: "b", "transforms.b.type": "busy" };
  expect(failureOf(() => produce({ value: 1 }, retried)).cause).toBeInstanceOf(RetriableError);
});

it("a mask that cannot be honoured is not a bad record", () => {
  const config = { transforms: "m", "transforms.m.type": "MaskField$Value", "transforms.m.fields": "a.card" };
  expect(() => produce({ value: { a: { card: "4111" } } }, config)).toThrow(ConfigError);
});

const castThenMask = {
  transforms: "cast,mask",
  "transforms.cast.type": "Cast$Value",
  "transforms.cast.spec": "card:int64",
  "transforms.mask.type": "MaskField$Value",
  "transforms.mask.fields": "card",
};

it.each(["4111-1111", "4111\n1111", "4111-".repeat(20)])(
  "an error before a mask does not show the record (%#)",
  (card) => {
    const { details } = failureOf(() => produce({ value: { card, pin: 4111 } }, castThenMask));
    const message = fullMessage(new StageError(details));
    expect(message).toContain("Value ([hidden]) was out of range");
    expect(message).toContain("because of the transform mask");
    expect(message).not.toContain("4111");
  },
);

it("a sink with a mask does not show a record that it cannot convert", () => {
  const record = { ...produce({ value: 1 }), value: Buffer.from("card=4111") };
  const message = fullMessage(failureOf(() => pathOf(castThenMask).toSink(record)));
  expect(message).toContain("If it is plain text");
  expect(message).not.toContain("4111");
});

it("an error after the last mask shows the masked record", () => {
  const config = { ...castThenMask, transforms: "mask,cast" };
  const { message } = failureOf(() => produce({ value: { card: "4111", id: 7 } }, config));
  expect(message).toContain(String.raw`It begins with "{\"card\":\"\",\"id\":7}"`);
});

it("a reused buffer does not change the records of a source", () => {
  const bytes = createConverter(
    "org.apache.kafka.connect.converters.ByteArrayConverter",
    {},
    "value.converter",
  );
  const path = new RecordPath({ key: bytes, value: bytes, header: bytes, transforms: [] }, "out");
  const scratch = Buffer.alloc(1);
  const records = [..."abc"].map((text) => {
    scratch.write(text);
    return path.toTopic({ key: scratch, value: scratch, headers: { h: scratch } })!;
  });
  const texts = records.map(
    ({ key, value, headers }) => `${Buffer.concat([key!, value!, headers![0]!.value!])}`,
  );
  expect(texts).toEqual(["aaa", "bbb", "ccc"]);
});
