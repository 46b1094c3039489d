// test: which encodings of other writers can be edited as JSON.
import { expect, test } from "vitest";
import type { SchemaType } from "../../proto/schemas/types.ts";
import { RecordEncoder } from "./record-encoder.ts";

const decimal = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 };
const fields = Object.entries({ m: { type: "map", values: "int" }, d: decimal, x: "float" });
const texts = {
  PROTOBUF: `syntax = "proto3"; package p; import "google/protobuf/any.proto";
    message M { int32 n = 1; bool ok = 2; map<string, M> m = 3; repeated int32 r = 4; M inner = 5;
      oneof one { int32 a = 6; int32 b = 7; } google.protobuf.Any any = 8; repeated M all = 9; }`,
  AVRO: JSON.stringify({ type: "record", name: "A", fields: fields.map(([name, type]) => ({ name, type })) }),
  JSON: "{}",
};
const hexOf = (text: string): string => Buffer.from(text).toString("hex");

/** Writes the JSON of the payload again, and expects the same value. */
function edit(part: "key" | "value", type: SchemaType, digits: string): void {
  const encoder = new RecordEncoder({ type, text: texts[type], imports: [] });
  const payload = Buffer.from(digits.replaceAll(" ", ""), "hex");
  const json = encoder.dynamic.toJson(payload);
  expect(encoder.dynamic.toJson(encoder.edit(payload, payload, json, part))).toBe(json);
}

test.for([
  ["an explicit 0 and false", "PROTOBUF", "00 0800 1000 2a02 0800"],
  ["fields in another order", "PROTOBUF", "00 1001 0801"],
  ["unpacked numbers", "PROTOBUF", "00 2001 2002"],
  ["entries without a value", "PROTOBUF", "00 1a03 0a0161 1a03 0a0162"],
  ["a message in two pieces", "PROTOBUF", "00 2a02 0801 2a02 1001"],
  ["a list of messages", "PROTOBUF", "00 4a02 0800 4a02 0801 7801 7802"],
  ["a block with its size", "AVRO", "0106 027a02 00 0201 00000000"],
  ["a padded decimal", "AVRO", "00 0800000001 00000000"],
  ["another NaN", "AVRO", "00 0201 0000c0ff"],
  ["white space", "JSON", hexOf('{"id": 1}')],
] as const)("%s can be edited in a value, but not in a key", ([, type, digits]) => {
  edit("value", type, digits);
  expect(() => edit("key", type, digits)).toThrow(/counts as another key/);
});

test.for([
  ["a field twice", "PROTOBUF", "00 0805 0801"],
  ["a field in both pieces of a message", "PROTOBUF", "00 2a02 0805 2a02 0801"],
  ["a field twice in a list", "PROTOBUF", "00 4a04 0805 0801"],
  ["a field twice in a map", "PROTOBUF", "00 1a06 1204 0805 0801"],
  ["a field twice in an Any", "PROTOBUF", `00 420c 0a04${hexOf("/p.M")} 1204 0805 0801`],
  ["two fields of a oneof", "PROTOBUF", "00 3001 3801"],
  ["a map's key twice", "PROTOBUF", "00 1a04 1202 0805 1a02 0a00"],
  ["a map's key twice", "AVRO", "04 027a02 027a04 00 0201 00000000"],
  ["bytes after the value", "AVRO", "00 0201 00000000 07"],
  ["a name twice", "JSON", hexOf('{"id":1,"id":2}')],
] as const)("%s in %s cannot be edited", ([, type, digits]) => {
  expect(() => edit("value", type, digits)).toThrow(/does not show all that is stored/);
});

test("a key in the usual encoding can be edited", () => {
  edit("key", "PROTOBUF", "00 0801");
  edit("key", "AVRO", "00 0201 00000000");
  edit("key", "JSON", hexOf('{"id":1}'));
});
