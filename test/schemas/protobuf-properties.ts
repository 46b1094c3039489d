// test: properties of the Protobuf format, which run briefly in `npm test` and longer in a part.
import fc from "fast-check";
import protobufjs from "protobufjs";
import { expect, it } from "vitest";
import { dynamicProtobuf } from "../../registry/formats/protobuf/dynamic.ts";
import { protobufFormat } from "../../registry/formats/protobuf/protobuf-format.ts";
import type { ProtobufSchema } from "../../registry/formats/protobuf/protobuf-schema.ts";
import { readFields, writeFields } from "../../registry/formats/protobuf/wire.ts";
import { SchemaError } from "../../registry/formats/schema-error.ts";
import { damaged, everyProto2Feature, protoFiles, protoText } from "./proto-files.ts";
import { awkwardTypes, fieldsOf } from "./proto-records.ts";

const parse = (text: string, isStrict = true): ProtobufSchema =>
  protobufFormat.parse(protoText(text), { isStrict });
const theirs = (text: string): protobufjs.Root => protobufjs.parse(text, { keepCase: true }).root;

function acceptedOrRefused(text: string): void {
  let schema: ProtobufSchema;
  try {
    schema = parse(text);
  } catch (error) {
    expect(error).toBeInstanceOf(SchemaError);
    return;
  }
  expect(parse(schema.text).text).toBe(schema.text);
  schema.lookupKey();
  const normal = schema.normalizedText();
  expect(parse(normal, false).normalizedText()).toBe(normal);
  parse(schema.formatted("serialized")!, false);
}

function sampleOf(type: protobufjs.Type, depth: number): Record<string, unknown> {
  const entries = type.fieldsArray.flatMap((field): [string, unknown][] => {
    const inner = field.resolve().resolvedType;
    if (
      (inner instanceof protobufjs.Type && depth === 0) ||
      (field.partOf?.fieldsArray[0] ?? field) !== field
    )
      return [];
    const scalars: Record<string, unknown> = { string: "\ufeffé", bytes: Buffer.of(0, 255), bool: true };
    const number = /^[uf]/.test(field.type) || inner !== null ? 1 : -field.id;
    const item =
      inner instanceof protobufjs.Type ? sampleOf(inner, depth - 1) : (scalars[field.type] ?? number);
    const key = field instanceof protobufjs.MapField && field.keyType === "bool" ? "true" : "3";
    return [[field.name, field.map ? { [key]: item } : field.repeated ? [item, item] : item]];
  });
  return Object.fromEntries(entries);
}

export function protobufProperties(numRuns: number): void {
  it("prints what protobufjs reads as the same file, and converts it to a descriptor and back", () => {
    const property = fc.property(protoFiles, (text) => {
      const schema = parse(text);
      expect(theirs(schema.text).toJSON()).toEqual(theirs(text).toJSON());
      const back = parse(schema.formatted("serialized")!);
      expect(back.lookupKey()).toBe(schema.lookupKey());
      expect(back.normalizedText()).toBe(schema.normalizedText());
      expect(back.formatted("serialized")).toBe(schema.formatted("serialized"));
      expect(protobufFormat.problems(back, schema, { candidate: "reader", isLenient: false })).toEqual([]);
    });
    fc.assert(property, { numRuns });
  });

  it("reads and writes the bytes that protobufjs does", () => {
    const property = fc.property(protoFiles, (text) => {
      const type = theirs(text).lookupType("p.M0");
      const bytes = type.encode(type.fromObject(sampleOf(type, 2))).finish();
      const read = (body: Uint8Array): unknown => type.decode(Buffer.from(body)).toJSON();
      expect(read(writeFields(readFields(parse(text).message("p.M0"), bytes)))).toEqual(read(bytes));
      const dynamic = dynamicProtobuf.open(protoText(text));
      const json = dynamic.toJson(Buffer.concat([Buffer.of(0), bytes]));
      expect(read(dynamic.fromJson(json).subarray(1))).toEqual(read(bytes));
    });
    fc.assert(property, { numRuns });
  });

  it("writes the same bytes again from a record's JSON", () => {
    const schema = parse(awkwardTypes);
    const dynamic = dynamicProtobuf.open(protoText(awkwardTypes));
    const records = fc
      .constantFrom(...dynamic.messages!())
      .chain((name) =>
        fieldsOf(schema.message(name), schema.registry(), 4).map((fields) => ({ name, fields })),
      );
    const property = fc.property(records, ({ name, fields }) => {
      const payload = Buffer.concat([schema.prefixOf(name), writeFields(fields)]);
      const json = dynamic.toJson(payload);
      JSON.parse(json);
      expect(Buffer.from(dynamic.fromJson(json, dynamic.messageOf!(payload))), json).toEqual(payload);
    });
    fc.assert(property, { numRuns: numRuns * 40 });
  });

  it("refuses a damaged text with a SchemaError, or can store it", () => {
    const tokens = everyProto2Feature.match(/\w+|\s+|./g)!;
    const texts = damaged(tokens, fc.constantFrom(...tokens, "__proto__", "\\", "\ud800"));
    fc.assert(
      fc.property(texts, (parts) => acceptedOrRefused(parts.join(""))),
      { numRuns: numRuns * 10 },
    );
  });

  it("refuses a damaged descriptor with a SchemaError, or can store it", () => {
    const bytes = Buffer.from(parse(everyProto2Feature).formatted("serialized")!, "base64");
    const property = fc.property(fc.noBias(fc.nat(bytes.length - 1)), fc.nat(255), (at, byte) =>
      acceptedOrRefused(
        Buffer.from(bytes)
          .fill(byte, at, at + 1)
          .toString("base64"),
      ),
    );
    fc.assert(property, { numRuns: numRuns * 3 });
  });

  it("refuses a damaged payload with a plain error", () => {
    const dynamic = dynamicProtobuf.open(protoText(everyProto2Feature));
    const json = `{"raw":"AQ==","packed":[1,-1],"line":[{"n":1}],
      "children":{"-5":{"raw":""}},"other":{"in":["x"]}}`;
    const property = fc.property(damaged([...dynamic.fromJson(json, "a.b.M")], fc.nat(255)), (bytes) => {
      try {
        dynamic.decode(Uint8Array.from(bytes));
        dynamic.toJson(Uint8Array.from(bytes));
      } catch (error) {
        expect((error as Error).name).toMatch(/^(?:ProtobufData|Framing)Error$/);
      }
    });
    fc.assert(property, { numRuns: numRuns * 10 });
  });
}
