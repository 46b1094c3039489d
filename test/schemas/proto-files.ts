// test: hand-written and generated .proto files, and ways to damage them.
import fc from "fast-check";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { scalarCodes } from "../../registry/formats/protobuf/syntax.ts";

export const protoText = (text: string, imports: SchemaText["imports"] = []): SchemaText => ({
  type: "PROTOBUF",
  text,
  imports,
});

export const everyProto2Feature = String.raw`
  syntax = 'proto2'; /* a comment */ package a.b; // another
  import public "google/protobuf/descriptor.proto";
  option java_package = "x" ".y"; option optimize_for = CODE_SIZE;
  message Rule { optional sint64 min = 1; repeated string in = 2; optional Rule inner = 3; }
  extend google.protobuf.FieldOptions { optional Rule rule = 50000; repeated double weight = 50001; }
  message M {
    reserved 20 to 29, 0x30; reserved "old"; extensions 100 to max;
    required bytes raw = 1 [default = "\xff\0\"", json_name = "RAW"];
    optional string text = 2 [default = "é\n",
      (rule) = { min: -9223372036854775808 in: ["a", "b"] inner <min: 1> }];
    optional double low = 3 [default = -inf, (rule).inner.min = 010, (weight) = 1.5, (weight) = 2];
    repeated int32 packed = 4 [packed = true];
    repeated group Line = 5 { optional int32 n = 1; }
    optional E e = 6 [default = MINUS];
    map<sint64, M> children = 7;
    oneof choice { bool yes = 8; .a.b.Rule other = 9; };
    enum E { option allow_alias = true; ONE = 1; UNO = 1 [deprecated = true]; MINUS = -1; reserved 5 to max; }
    extend M { optional int32 more = 100; }
  }
  service S { option deprecated = true; rpc Get (M) returns (stream Rule) { option deprecated = true; } }`;

const typeNames = [...scalarCodes.keys(), "E", "M0", ".p.M0", "p.M0.Inner"];

const field = fc.record({
  type: fc.constantFrom(...typeNames),
  shape: fc.constantFrom("plain", "optional", "repeated", "map", "oneof"),
  key: fc.constantFrom("string", "int32", "sint64", "bool"),
  option: fc.constantFrom("", " [deprecated = true]"),
});

/** Valid files whose first message is `p.M0`. */
export const protoFiles: fc.Arbitrary<string> = fc
  .tuple(fc.boolean(), fc.array(fc.array(field, { maxLength: 8 }), { minLength: 1, maxLength: 3 }))
  .map(([isProto3, messages]) => {
    const bodies = messages.map((fields, index) => {
      const lines = fields.map(({ type, shape, key, option }, at) => {
        const plain = isProto3 ? type : `optional ${type}`;
        const start =
          { plain, oneof: type, map: `map<${key}, ${type}>` }[shape as string] ?? `${shape} ${type}`;
        return { shape, text: `${start} f_${at} = ${(fields.length - at) * 7}${option};` };
      });
      const [members, others] = [true, false].map((isMember) =>
        lines.flatMap(({ shape, text }) => ((shape === "oneof") === isMember ? [text] : [])).join(" "),
      );
      const oneof = members === "" ? "" : `oneof pick { ${members} }`;
      return `message M${index} { ${oneof} ${others} message Inner { repeated sint32 n = 1; } }`;
    });
    return `syntax = "proto${isProto3 ? 3 : 2}"; package p; enum E { Z = 0; A = 1; } ${bodies.join("\n")}`;
  });

/** Replaces a few short runs of items, or inserts or removes some. */
export function damaged<Item>(whole: readonly Item[], item: fc.Arbitrary<Item>): fc.Arbitrary<Item[]> {
  const edit = fc.tuple(fc.noBias(fc.nat(whole.length)), fc.nat(2), fc.array(item, { maxLength: 2 }));
  return fc.array(edit, { minLength: 1, maxLength: 3 }).map((edits) => {
    const copy = [...whole];
    for (const [at, count, inserted] of edits) copy.splice(at, count, ...inserted);
    return copy;
  });
}
