// test: many more generated JSON Schemas than `npm test` has time for, and schemas that reach the limits.
import { describe, expect, it } from "vitest";
import { fromJsonSchema } from "../../connect/data/registry/from-json-schema.ts";
import { ValueChecker } from "../../registry/formats/json/check-value.ts";
import { jsonFormat } from "../../registry/formats/json/json-format.ts";
import { compilePattern } from "../../registry/formats/json/patterns.ts";
import { checkGeneratedSchemas, fuzzJsonSchemas } from "./json-generated.ts";

describe("generated schemas", { timeout: 240_000 }, () => {
  it("agree with ajv", () => checkGeneratedSchemas(600));
  it("are read or refused when damaged", () => fuzzJsonSchemas(3_000));
});

describe("limits", { timeout: 60_000 }, () => {
  const parse = (schema: object) =>
    jsonFormat.parse({ type: "JSON", text: JSON.stringify(schema), imports: [] }, { isStrict: true });
  const problems = (reader: object, writer: object) =>
    jsonFormat.problems(parse(reader), parse(writer), { candidate: "reader", isLenient: false });
  /** Each definition refers to the next. */
  const chain = (length: number, link: (next: object) => object) => ({
    $ref: "#/definitions/0",
    definitions: {
      ...Array.from({ length }, (_, at) => link({ $ref: `#/definitions/${at + 1}` })),
      [length]: { type: "string" },
    },
  });

  it("ends a comparison that is too long or too deep", () => {
    const wide = { enum: Array.from({ length: 5_000 }, (_, at) => at) };
    const many = { anyOf: Array.from({ length: 1_000 }, () => ({ type: "string" })) };
    expect(() => problems(many, wide)).toThrow(/more than 1000000 steps/);
    const deep = chain(1_000, (next) => ({ properties: { a: next } }));
    expect(() => problems(deep, deep)).toThrow(/levels deep/);
    expect(() => parse(chain(10_000, (next) => next))).toThrow(/too many other references/);
  });

  it("is not stalled by references that multiply", () => {
    const fields = chain(40, (next) => ({ type: "object", properties: { a: next, b: next } }));
    expect(problems(fields, fields)).toEqual([]);
    const options = {
      "use.optional.for.nonrequired": false,
      "undeclared.properties": null,
      raise() {},
    } as const;
    expect(() => fromJsonSchema(parse(fields).root, options)).toThrow(/more than 100000 fields/);
    const parts = chain(40, (next) => ({ allOf: [next, next] }));
    expect(problems(parts, parts)).toEqual([]);
    expect(() => new ValueChecker(parse(parts).root).check("a")).toThrow(/steps/);
  });

  it("compiles no pattern that expands too much", () => {
    expect(compilePattern(`(${"a".repeat(900)}){1000}`)).toBeNull();
    expect(compilePattern("^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")).not.toBeNull();
  });
});
