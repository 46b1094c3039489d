// test: generated schemas and values against avsc, and mutated input for the parser and the decoder.
import { stripTypeScriptTypes } from "node:module";
import { runInNewContext } from "node:vm";
import avsc from "avsc";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DataError } from "../../../base/data-error.ts";
import { Decimal } from "../../../base/decimal.ts";
import {
  bytes,
  recordOf,
  type Shape,
  samples,
  scalars,
  textOf,
} from "../../../test/schemas/avro-generated.ts";
import { snapshotOf } from "../../codecs/schema-codec.ts";
import { parseJson, plainJson, printJson } from "../json-text.ts";
import { SchemaError } from "../schema-error.ts";
import { avroProblems } from "./compatibility.ts";
import { payloadDecoder } from "./decoder.ts";
import { dynamicAvro } from "./dynamic.ts";
import { datumEncoder } from "./encoder.ts";
import { parseAvro } from "./parse.ts";
import { printAvro } from "./print.ts";
import type { AvroType, ValueForm } from "./schema.ts";
import { avroTypeModule } from "./type-module.ts";

/** For a longer search, set AVRO_RUNS. */
const numRuns = Number(process.env.AVRO_RUNS ?? 60);

const parse = (text: string): AvroType => parseAvro({ text, imports: [] }, { isStrict: true }).root;
const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 });

describe("generated schemas and values", () => {
  it("have the same bytes as with avsc, and come back unchanged, also through JSON", () => {
    const property = fc.property(samples, ({ text, value }) => {
      const type = parse(text);
      const theirs = avsc.Type.forSchema(JSON.parse(printAvro(type)), { wrapUnions: false }).toBuffer(value);
      expect(datumEncoder(type, "number")(value)).toEqual(theirs);
      expect(payloadDecoder(type, type, "number")(theirs)).toEqual(value);
      expect(datumEncoder(type, "raw")(payloadDecoder(type, type, "raw")(theirs))).toEqual(theirs);
      const dynamic = dynamicAvro.open({ type: "AVRO", text, imports: [] });
      expect(dynamic.fromJson(dynamic.toJson(theirs))).toEqual(theirs);
    });
    fc.assert(property, { numRuns });
  });

  it("are read by each changed schema that passes the check, as avsc reads them", () => {
    const changes = fc.subarray<[string, string]>([
      ['"int"', '"long"'],
      ['"long"', '"double"'],
      ['"float"', '"double"'],
      ['"string"', '"bytes"'],
      ['"boolean"', '"int"'],
      ['["A","B"]', '["C","B","A"]'],
      ['"name":"f0"', '"name":"g","aliases":["f0"]'],
      ['"name":"f1"', '"name":"h"'],
      ['"fields":[{', '"fields":[{"name":"added","type":"int","default":4},{'],
    ]);
    const property = fc.property(samples, changes, ({ text, value }, chosen) => {
      const changed = chosen.reduce((result, [from, to]) => result.replaceAll(from, to), text);
      if (avroProblems(parse(changed), parse(text), "reader").length > 0) return;
      const [writer, reader] = [text, changed].map((each) => avsc.Type.forSchema(JSON.parse(each)));
      const payload = writer!.toBuffer(value);
      const expected = reader!.fromBuffer(payload, reader!.createResolver(writer!));
      expect(payloadDecoder(parse(text), parse(changed), "number")(payload)).toEqual(expected);
    });
    fc.assert(property, { numRuns });
  });

  it("keep every long and decimal exact", () => {
    const type = parse('["long",{"type":"bytes","logicalType":"decimal","precision":20,"scale":3}]');
    const encode = datumEncoder(type, "bigint");
    const decode = payloadDecoder(type, type, "bigint");
    const property = fc.property(
      fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
      fc.bigInt(0n, 63n),
      (all, shift) => {
        const value = all >> shift;
        expect(decode(encode(value))).toBe(value);
        if (Number.isSafeInteger(Number(value))) expect(encode(Number(value))).toEqual(encode(value));
        const decimal = new Decimal(value, 3);
        expect(encode(decimal).subarray(2)).toEqual(decimal.toBytes());
        expect(decode(encode(decimal))).toEqual(decimal);
      },
    );
    fc.assert(property, { numRuns: 3 * numRuns });
  });
});

describe("generated unions", () => {
  const texts = fc.constantFrom("", "A", "abcd", "NaN", "1.5", "1970-01-01", "string", "n.T0", "n.T1");
  const numbers = fc.constantFrom(0, -0, 1, 1.5, 2 ** 60, 1e21, 1e30, 1 / 0, -1 / 0, Number.NaN);
  const decimal = { logicalType: "decimal", precision: 4, scale: 1 };
  const longs = fc.constantFrom(0, 1, 86_400_000, -8.64e15, 2n ** 60n + 1n, -(2n ** 63n));
  const leaves: Shape[] = [
    ...scalars,
    { schema: "null", values: fc.constant(null) },
    { schema: "string", values: texts },
    { schema: "long", values: longs },
    { schema: "float", values: numbers },
    { schema: "double", values: numbers },
    { schema: { type: "int", logicalType: "date" }, values: fc.oneof(fc.nat(9), fc.integer()) },
    { schema: { type: "long", logicalType: "timestamp-millis" }, values: longs },
    { schema: { type: "int", logicalType: "time-millis" }, values: fc.nat(9) },
    { schema: { type: "long", logicalType: "timestamp-micros" }, values: longs },
    { schema: { type: "long", logicalType: "timestamp-nanos" }, values: longs },
    { schema: { type: "string", logicalType: "uuid" }, values: texts },
    { schema: { type: "enum", name: "?", symbols: ["NaN", "A"] }, values: fc.constantFrom("NaN", "A") },
    { schema: "bytes", values: bytes({ minLength: 2, maxLength: 3 }) },
    { schema: { type: "fixed", name: "?", size: 0 }, values: fc.constant(Buffer.alloc(0)) },
    { schema: { type: "bytes", ...decimal }, values: bytes({ minLength: 1, maxLength: 1 }) },
    { schema: { type: "fixed", name: "?", size: 2, ...decimal }, values: fc.constant(Buffer.from([0, 10])) },
  ];
  const unionOf = (shapes: Shape[]): Shape => ({
    schema: shapes.map(({ schema }) => schema),
    values: fc.oneof(...shapes.map(({ values }, branch) => values.map((value) => ({ branch, value })))),
  });
  const kindOf = ({ schema }: Shape): unknown => {
    const { name, type = schema } = schema as { name?: string; type?: unknown };
    return name === undefined ? type : schema;
  };
  const keys = fc.constantFrom("f0", "7", "3", "$type", "$value", "__proto__");
  const fieldNames = fc.uniqueArray(fc.constantFrom("f0", "f1", "__proto__", "$type", "$value"), {
    minLength: 2,
  });
  /** With raw values, which say their branch. */
  const unions = (depth: number): fc.Arbitrary<Shape> => {
    const leaf = fc.constantFrom(...leaves);
    const inner = depth === 0 ? leaf : fc.oneof(leaf, unions(depth - 1));
    const branch = fc.oneof(
      { weight: 3, arbitrary: leaf },
      fc.tuple(fc.array(inner, { maxLength: 2 }), fieldNames).map(([fields, names]) => ({
        schema: {
          type: "record",
          name: "?",
          fields: fields.map(({ schema }, i) => ({
            name: names[i],
            type: schema,
            default: schema === "int" ? 3 : undefined,
          })),
        },
        values: fc.tuple(...fields.map(({ values }) => values)),
      })),
      inner.map(({ schema, values }) => ({
        schema: { type: "array", items: schema },
        values: fc.array(values, { maxLength: 2 }),
      })),
      inner.map(({ schema, values }) => ({
        schema: { type: "map", values: schema },
        values: fc.array(fc.tuple(keys, values), { maxLength: 3 }).map((entries) => new Map(entries)),
      })),
    );
    return fc.uniqueArray(branch, { minLength: 1, maxLength: 5, selector: kindOf }).map(unionOf);
  };

  const cases = unions(2).chain((shape) => {
    const text = textOf(recordOf([shape]));
    const { root } = parseAvro({ text, imports: [] });
    const payload = shape.values.map((value) => datumEncoder(root, "raw")([value]));
    return fc.tuple(fc.constant(text), fc.array(payload, { minLength: 10, maxLength: 10 }));
  });

  it("have the same bytes after a trip through JSON", () => {
    const property = fc.property(cases, ([text, payloads]) => {
      const dynamic = dynamicAvro.open({ type: "AVRO", text, imports: [] });
      for (const payload of payloads) expect(dynamic.fromJson(dynamic.toJson(payload))).toEqual(payload);
    });
    fc.assert(property, { numRuns });
  });

  it("have the same branches and values after they are read, copied and written", () => {
    const forms = fc.constantFrom<ValueForm>("number", "bigint", "bySize");
    const property = fc.property(cases, forms, ([text, payloads], form) => {
      const { root } = parseAvro({ text, imports: [] });
      const encode = datumEncoder(root, form);
      // An object sorts keys that are integers, so the bytes of a map may differ.
      const raw = payloadDecoder(root, root, "raw");
      for (const payload of payloads) {
        let value: object;
        try {
          // Only `bySize` returns a number for a time that no Date holds, and that cannot be written.
          payloadDecoder(root, root, form === "bySize" ? "bigint" : form)(payload);
          value = payloadDecoder(root, root, form)(payload) as object;
        } catch (error) {
          expect(String(error)).toMatch(/too large for a number|beyond the range of a Date/);
          continue;
        }
        for (const each of [value, snapshotOf(value)]) expect(raw(encode(each))).toEqual(raw(payload));
      }
    });
    fc.assert(property, { numRuns: 3 * numRuns });
  });
});

describe("the codec, on generated values that take few bytes", () => {
  const empty = recordOf([]).schema;
  const holding = (...schemas: unknown[]): unknown =>
    recordOf(schemas.map((schema) => ({ schema, values: fc.constant(null) }))).schema;
  const defaulted = (type: unknown, value: unknown): unknown => ({
    type: "record",
    name: "?",
    fields: [{ name: "d", type, default: value }],
  });
  const items = fc.constantFrom<[schema: unknown, value: unknown]>(
    ["null", null],
    [empty, {}],
    [holding("null", empty, empty), { f0: null, f1: {}, f2: {} }],
    [
      holding("int", ...new Array(20).fill(empty)),
      { ...Object.fromEntries(Array.from({ length: 21 }, (_, i) => [`f${i}`, {}])), f0: 1 },
    ],
    [defaulted(holding(empty), { f0: {} }), {}],
    [defaulted({ type: "array", items: "null" }, new Array(60).fill(null)), {}],
  );

  const arrayOf = (schema: unknown): string =>
    textOf({ schema: { type: "array", items: schema }, values: fc.constant(null) });
  const encode = (text: string, value: unknown[], isJson: boolean): Uint8Array =>
    isJson
      ? dynamicAvro.open({ type: "AVRO", text, imports: [] }).fromJson(JSON.stringify(value))
      : datumEncoder(parse(text), "number")(value, 5).subarray(5);

  it("encodes arrays of up to 200 empty items", () => {
    const property = fc.property(items, fc.nat(200), fc.boolean(), ([schema, item], count, isJson) => {
      expect(() => encode(arrayOf(schema), new Array(count).fill(item), isJson)).not.toThrow();
    });
    fc.assert(property, { numRuns: Math.ceil(numRuns / 4) });
  });

  it("decodes every array that it encodes, even if the reader has added fields", () => {
    const counts = fc.oneof(fc.nat(200), fc.constantFrom(3400, 5100, 10_040, 10_500));
    const property = fc.property(items, counts, fc.boolean(), ([schema, item], count, isJson) => {
      const text = arrayOf(schema);
      const added = '{"name":"added","type":{"type":"array","items":"null"},"default":[null]}';
      const reader = text.replaceAll('"fields":[', `"fields":[${added},`).replaceAll(",]", "]");
      const value = new Array(count).fill(item);
      let payload: Uint8Array;
      try {
        payload = encode(text, value, isJson);
      } catch (error) {
        expect(String(error)).toContain("take no bytes");
        return;
      }
      for (const each of [text, reader]) {
        expect(payloadDecoder(parse(text), parse(each), "number")(payload)).toHaveLength(count);
      }
    });
    fc.assert(property, { numRuns: Math.ceil(numRuns / 4) });
  });
});

describe("mutated input", () => {
  it("is decoded or refused with a DataError, and a cut payload is always refused", () => {
    const property = fc.property(samples, edits, ({ text, value }, changes) => {
      const type = parse(text);
      const payload = datumEncoder(type, "number")(value);
      if (payload.length === 0) return;
      const decode = payloadDecoder(type, type, "number");
      expect(() => decode(payload.subarray(0, changes[0]![0] % payload.length))).toThrow(DataError);
      for (const [at, byte] of changes) payload[at % payload.length] = byte;
      try {
        decode(payload);
      } catch (error) {
        expect(error).toBeInstanceOf(DataError);
      }
    });
    fc.assert(property, { numRuns });
  });

  it("is parsed and printed stably, or refused with a SchemaError", () => {
    const tokens = [
      "null",
      "1.5",
      "[]",
      "{}",
      '""',
      '"default"',
      '"aliases"',
      '"namespace"',
      '"n.T0"',
      '"."',
      "/*",
      '"int"',
    ];
    const property = fc.property(samples, edits, fc.boolean(), ({ text }, changes, isStrict) => {
      const parts = text.split(/("[^"]*")/);
      for (const [at, token] of changes) {
        parts[(at % (parts.length - 1)) | 1] = tokens[token % tokens.length]!;
        let printed: string;
        try {
          printed = printAvro(parseAvro({ text: parts.join(""), imports: [] }, { isStrict }).root);
        } catch (error) {
          expect(error).toBeInstanceOf(SchemaError);
          continue;
        }
        expect(printAvro(parseAvro({ text: printed, imports: [] }, { isStrict }).root)).toBe(printed);
      }
    });
    fc.assert(property, { numRuns });
  });

  it("is JSON for parseJson exactly if it is for JSON.parse", () => {
    const property = fc.property(fc.json(), edits, (json, [edit]) => {
      const at = edit![0] % json.length;
      for (const text of [
        json,
        json.slice(0, at) + String.fromCharCode(edit![1] >> 1) + json.slice(at + 1),
      ]) {
        let expected: unknown;
        try {
          expected = JSON.parse(text);
        } catch {
          expect(() => parseJson(text)).toThrow(SchemaError);
          continue;
        }
        expect(JSON.stringify(plainJson(parseJson(printJson(parseJson(text)))))).toBe(
          JSON.stringify(expected),
        );
      }
    });
    fc.assert(property, { numRuns });
  });

  it("stays text in a module of types", () => {
    const pieces = fc.constantFrom(
      "*/",
      "'",
      '"',
      "\\",
      "\n",
      "\u2028",
      "`",
      "}",
      ";",
      "ran()",
      "/*",
      "@",
      "é",
      "\ud800",
    );
    const texts = fc.array(pieces, { minLength: 1 }).map((parts) => parts.join(""));
    const property = fc.property(texts, (name) => {
      const type = [
        { type: "enum", name: `E${name}`, doc: name, symbols: [name] },
        name,
        { type: "record", name: "Date", fields: [] },
      ];
      const text = JSON.stringify({ type: "record", name, doc: name, fields: [{ name, doc: name, type }] });
      const module = avroTypeModule([{ name, schema: { text, imports: [] } }]);
      const program = stripTypeScriptTypes(module).trim();
      const statement = /^export const \w+ *= (\{\n.*\n.*\n\});$/m.exec(program)!;
      expect(program.replace(statement[0], "").replace(/^\/\/.*|\/\*\*.*?\*\/|[\s;]/g, "")).toBe("");
      expect(runInNewContext(`(${statement[1]}).avro`)).toBe(
        printAvro(parseAvro({ text, imports: [] }).root),
      );
    });
    fc.assert(property, { numRuns: numRuns / 2 });
  });
});
