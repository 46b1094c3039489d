// test: the JSON Schema format: the recorded cases, references, limits and messages.
import ajvDraft7 from "ajv/dist/refs/json-schema-draft-07.json" with { type: "json" };
import { describe, expect, it } from "vitest";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { dynamicJson } from "../../registry/formats/json/dynamic.ts";
import { jsonFormat } from "../../registry/formats/json/json-format.ts";
import { SchemaError } from "../../registry/formats/schema-error.ts";
import { casesNamed } from "./cases.ts";
import { checkGeneratedSchemas, fuzzJsonSchemas } from "./json-generated.ts";

function textOf(schema: unknown, imports: Record<string, unknown> = {}): SchemaText {
  const text = typeof schema === "string" ? schema : JSON.stringify(schema);
  const named = Object.entries(imports).map(([name, json]) => ({ name, text: JSON.stringify(json) }));
  return { type: "JSON", text, imports: named };
}

const parse = (schema: unknown, imports?: Record<string, unknown>) =>
  jsonFormat.parse(textOf(schema, imports), { isStrict: true });
const backward = { candidate: "reader", isLenient: false } as const;
const problems = (reader: unknown, writer: unknown) =>
  jsonFormat.problems(parse(reader), parse(writer), backward);
const closed = (properties: object, more = {}) => ({
  type: "object",
  properties,
  additionalProperties: false,
  ...more,
});
const $schema = "https://json-schema.org/draft/2020-12/schema";

interface CompatCase {
  input: { config: Record<string, string>; versions: [string]; candidates: string[] };
  expected: { results: unknown[] };
}

it("knows the meta-schemas without a reference", () => {
  const form = (ref: string, more = {}) => closed({ form: { $ref: ref }, ...more });
  const draft7 = "http://json-schema.org/draft-07/schema#";
  for (const ref of [draft7, `${draft7}/definitions/simpleTypes`, $schema])
    expect(problems(form(ref, { note: { type: "string" } }), form(ref))).toEqual([]);
  // Ottla's own copy accepts all that ajv's does.
  expect(problems({ $ref: draft7 }, { ...ajvDraft7, $id: "ajv" }).map(({ problem }) => problem)).toEqual([]);
  expect(problems(form(draft7), form($schema))).not.toEqual([]);
  const { fromJson } = dynamicJson.open(textOf(form(draft7)));
  expect(String(fromJson('{"form":{"minLength":1}}'))).toBe('{"form":{"minLength":1}}');
  expect(() => fromJson('{"form":{"minLength":-1}}')).toThrow(/form.minLength/);
  expect(() => parse(form("http://json-schema.org/geo"))).toThrow(/leads to no schema/);
});

describe("compatibility", () => {
  it.each(casesNamed<CompatCase>("compat-json-"))("$id", ({ input, expected }) => {
    const { compatibility, compatibilityPolicy } = input.config;
    const old = parse(input.versions[0]);
    const isLenient = compatibilityPolicy === "LENIENT";
    const results = input.candidates.map((text) => {
      const found = [
        compatibility === "FORWARD"
          ? []
          : jsonFormat.problems(parse(text), old, { candidate: "reader", isLenient }),
        compatibility === "BACKWARD"
          ? []
          : jsonFormat.problems(old, parse(text), { candidate: "writer", isLenient }),
      ].flat();
      return {
        compatible: found.length === 0,
        errorTypes: [...new Set(found.map((one) => one.errorType))].sort(),
      };
    });
    expect(results).toEqual(expected.results);
  });

  it("names the field, even inside a union, and the remedy", () => {
    const order = (line: object) => closed({ lines: { type: ["array", "null"], items: closed(line) } });
    expect(problems(order({}), order({ tax: { type: "number" } }))).toMatchObject([
      {
        problem: "lines[].tax is removed, and the new schema allows no other properties",
        remedy: "Keep it, or set the subject's compatibilityPolicy to LENIENT.",
      },
    ]);
    expect(problems({ maxLength: 5 }, { maxLength: 9 })[0]!.problem).toBe(
      "the value has maxLength 5 in the new schema and maxLength 9 in the old one",
    );
  });

  it("compares limits beyond 2^53 exactly", () => {
    expect(problems('{"maximum":9223372036854775806}', '{"maximum":9223372036854775807}')).toHaveLength(1);
  });

  it("sees a change in a referenced schema", () => {
    const zip = (type: string) =>
      parse(
        { $id: "https://example.com/a/b", items: { $ref: "zip.json#/$defs/z" } },
        { "zip.json": { $defs: { z: { type } } } },
      );
    expect(jsonFormat.problems(zip("number"), zip("integer"), backward)).toEqual([]);
    expect(jsonFormat.problems(zip("string"), zip("integer"), backward)).toMatchObject([
      { errorType: "TYPE_CHANGED" },
    ]);
  });

  it("compares unevaluatedProperties beside a $ref as text, with what it refers to", () => {
    const sealed = (properties: object) => ({
      $schema,
      $ref: "#base",
      unevaluatedProperties: false,
      $defs: { base: { $anchor: "base", properties } },
    });
    expect(problems(sealed({ a: {} }), sealed({ a: {} }))).toEqual([]);
    expect(problems(sealed({}), sealed({ a: {} }))).toHaveLength(1);
  });

  it("does not let the lenient policy hide a change in one part of an allOf", () => {
    const both = (type: string) => parse({ allOf: [closed({ a: { type } }), { properties: { b: {} } }] });
    expect(jsonFormat.problems(both("string"), both("null"), { ...backward, isLenient: true })).toHaveLength(
      1,
    );
  });
});

describe("parsing", () => {
  it("loses only white space, and sorts keys to normalize", () => {
    const parsed = parse('{ "title": "T",\n "9": 1.50, "1": 9223372036854775807, "__proto__": {} }');
    expect(parsed.text).toBe('{"title":"T","9":1.50,"1":9223372036854775807,"__proto__":{}}');
    expect(parsed.normalizedText()).toBe('{"1":9223372036854775807,"9":1.50,"__proto__":{},"title":"T"}');
    expect(parsed.name).toBe("T");
  });

  it.each([
    [{ $ref: "https://example.com/a.json" }, /leads to no schema. Schemas are never fetched/],
    [{ $ref: "#" }, /is cyclic/],
    [{ anyOf: [{ not: { $ref: "#" } }, {}] }, /is cyclic/],
    [
      { properties: { a: { type: "text" } } },
      /#\/properties\/a\/type is "text"; it should be one or more of/,
    ],
    [{ multipleOf: 0 }, /above 0/],
    [{ $schema, items: [] }, /#\/items should be a schema/],
    ["[]", /should be an object/],
    [`${'{"items":'.repeat(102)}{}${"}".repeat(102)}`, /nested more than 100/],
    [{ title: "x".repeat(2 ** 20) }, /larger than/],
  ])("refuses invalid schema %#", (schema, message) => {
    expect(() => parse(schema)).toThrow(message);
    expect(() => parse(schema)).toThrow(SchemaError);
  });

  it("reads stored schemas leniently", () => {
    const stored = jsonFormat.parse(textOf({ required: true, $ref: "gone.json" }), { isStrict: false });
    expect(jsonFormat.problems(stored, stored, backward)).toEqual([]);
  });
});

describe("records of any schema", () => {
  const open = (schema: unknown) => dynamicJson.open(textOf(schema));

  it("keeps large integers", () => {
    const text = '{"id":9007199254740993}';
    const schema = open(closed({ id: { type: "integer" } }));
    expect(schema.toJson(schema.fromJson(text))).toBe(text);
    expect(schema.decode(Buffer.from(text))).toEqual({ id: 9007199254740993n });
  });

  it("refuses a value that does not fit, or that it cannot check", () => {
    const lines = open(closed({ lines: { items: closed({ sku: { pattern: "^(a+)+$" } }) } }));
    expect(() => lines.fromJson(`{"lines":[{"sku":"${"a".repeat(99)}!"}]}`)).toThrow(
      /^lines\[0\].sku does not match/,
    );
    expect(() => open({ pattern: "(?=a)" }).fromJson('"a"')).toThrow(/cannot be checked against the pattern/);
    expect(() => lines.decode(Buffer.from([0xff]))).toThrow(/not UTF-8/);
  });
});

describe("generated schemas", () => {
  it("agree with ajv", () => checkGeneratedSchemas(12));
  it("are read or refused when damaged", () => fuzzJsonSchemas(100));
});

it("resolves a local $ref in its own document, even if another has the same $id", () => {
  const $id = "https://example.com/copied";
  const withPart = (type: string) =>
    parse(
      { $id, definitions: { id: {} }, properties: { part: { $ref: "part.json" } } },
      { "part.json": { $id, definitions: { id: { type } }, items: { $ref: "#/definitions/id" } } },
    );
  expect(jsonFormat.problems(withPart("string"), withPart("number"), backward)).toHaveLength(1);
});

it("bounds the work for Unicode classes and references", () => {
  const named = closed({ a: {} });
  const patterned = (pattern: string) => closed({}, { patternProperties: { [pattern]: {} } });
  expect(problems(patterned("(?i)A"), named)).toHaveLength(1);
  expect(() => problems(patterned("\\pL".repeat(600)), named)).toThrow(/steps/);
  const large = { title: "x".repeat(900_000) };
  expect(() => parse({}, { a: large, b: large, c: large, d: large, e: large })).toThrow(/4194304 bytes/);
});
