// test: a sink gets the whole value of a recursive type, under a finite schema.
import { expect, it } from "vitest";
import { jsonFormText } from "../../connect/data/json-form.ts";
import { avroWriter } from "../../connect/data/registry/avro-mapping.ts";
import type { Data } from "../../connect/data/schema.ts";
import { DataError } from "../../connect/errors.ts";
import { readPayload } from "./converter-cases.ts";
import { protoText } from "./proto-files.ts";

const avro = (json: unknown, payload: ArrayLike<number>): Promise<Data> =>
  readPayload("AvroConverter", { type: "AVRO", text: JSON.stringify(json), imports: [] }, payload);
const protobuf = (text: string, payload: number[]): Promise<Data> =>
  readPayload("ProtobufConverter", protoText(`syntax = "proto3"; ${text}`), [0, ...payload]);
const textOf = ({ schema, value }: Data): string => jsonFormText(value, schema);

const clerk = {
  type: "record",
  name: "Clerk",
  fields: [
    { name: "id", type: "long" },
    { name: "boss", type: ["null", "Clerk"], default: null },
  ],
};

it("a recursive Avro field is JSON text, and nested in the JSON form", async () => {
  const largest = [0xfe, ...new Array(8).fill(0xff), 1];
  const data = await avro(clerk, [2, 2, 4, 2, ...largest, 0]);
  const boss = '{"id":2,"boss":{"id":9223372036854775807,"boss":null}}';
  expect(data.value).toEqual({ id: 1, boss });
  expect(textOf(data)).toBe(`{"id":1,"boss":${boss}}`);
  const { encode, text } = avroWriter(data.schema!, {
    "connect.meta.data": true,
    "enhanced.avro.schema.support": false,
    "scrub.invalid.names": false,
    "ignore.default.for.nullables": true,
  });
  expect(textOf(await avro(JSON.parse(text), encode(data.value)))).toBe(textOf(data));
});

it("a very deep value is a bad record", async () => {
  await expect(avro(clerk, Buffer.alloc(200_000, 2))).rejects.toThrow("nested more than");
  const endless = { type: "record", name: "E", fields: [{ name: "e", type: "E", default: {} }] };
  await expect(avro(endless, [])).rejects.toThrow(DataError);
});

it("many types that contain each other give a small schema", async () => {
  const names = Array.from({ length: 30 }, (_, at) => `M${at}`);
  const fields = names.map((name, at) => `${name} f${at} = ${at + 1};`).join(" ");
  const { schema } = await protobuf(names.map((name) => `message ${name} { ${fields} }`).join(" "), []);
  expect(schema!.fields!.map((field) => field.schema.type)).toEqual(names.map(() => "string"));
});

const sized = (field: number, ...bytes: number[]): number[] => [field * 8 + 2, bytes.length, ...bytes];
const double = (field: number, value: number): number[] => [
  field * 8 + 1,
  ...new Uint8Array(Float64Array.of(value).buffer),
];

it("a recursive Protobuf value keeps its integers, bytes, NaN and oneof", async () => {
  const text = `message Any { oneof v { int64 i = 1; bytes b = 2; double d = 3; List l = 4; } }
    message List { repeated Any items = 1; }`;
  const items = [[8, ...new Array(8).fill(0xff), 0x7f], sized(2, 255), double(3, Number.NaN), []];
  const data = await protobuf(text, sized(4, ...items.flatMap((item) => sized(1, ...item))));
  expect(textOf(data).replace(/"[ibdl]":null,|,"[ibdl]":null/g, "")).toBe(
    '{"v_0":{"l":{"items":[{"v_0":{"i":9223372036854775807}},{"v_0":{"b":"/w=="}},{"v_0":{"d":"NaN"}},' +
      '{"v_0":null}]}}}',
  );
});

it("google.protobuf.Struct is the JSON that it stands for", async () => {
  const entry = (key: string, ...value: number[]) =>
    sized(1, ...sized(1, ...Buffer.from(key)), ...sized(2, ...value));
  const list = sized(6, ...sized(1, ...double(2, 1.5)), ...sized(1, 8, 0), ...sized(1, 32, 0));
  const struct = [
    ...entry("a", ...list),
    ...entry("__proto__", ...sized(5)),
    ...entry("s", ...sized(3, 120)),
  ];
  const text = `import "google/protobuf/struct.proto";
    message Event { google.protobuf.Struct extra = 1; google.protobuf.Value absent = 2; }`;
  expect(textOf(await protobuf(text, sized(1, ...struct)))).toBe(
    '{"extra":{"a":[1.5,null,false],"__proto__":{},"s":"x"},"absent":null}',
  );
});
