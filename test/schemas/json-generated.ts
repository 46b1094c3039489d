// test: generated JSON Schemas and values, with ajv as the judge of what a schema accepts.
import { Ajv } from "ajv";
import { Ajv2020 } from "ajv/dist/2020.js";
import fc from "fast-check";
import { expect } from "vitest";
import { ValueChecker } from "../../registry/formats/json/check-value.ts";
import { jsonFormat, type ParsedJsonSchema } from "../../registry/formats/json/json-format.ts";
import { typeNames } from "../../registry/formats/json/nodes.ts";
import { SchemaError } from "../../registry/formats/schema-error.ts";
import { testSeed } from "../parts/seed.ts";

type Schema = boolean | Record<string, unknown>;
/** Returns an integer below `count`. */
type Draw = (count: number) => number;

const names = ["a", "b", "ab"];
const scalars = [null, true, 0, 1, 2, 3, 1.5, -1, "", "a", "b", "ab"];
const pick = <T>(draw: Draw, items: readonly T[]): T => items[draw(items.length)]!;
const some = <T>(draw: Draw, items: readonly T[]): T[] => items.filter(() => draw(2) === 0);
const several = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);

function valueFrom(draw: Draw, depth: number): unknown {
  const kind = depth === 0 ? 0 : draw(4);
  if (kind < 2) return pick(draw, scalars);
  if (kind === 2) return several(draw(4), () => valueFrom(draw, depth - 1));
  return Object.fromEntries(some(draw, names).map((name) => [name, valueFrom(draw, depth - 1)]));
}

/** Without `default`, and with `oneOf` only of distinct types: the comparison lets these pass on purpose. */
function keywordFrom(draw: Draw, isNew: boolean, depth: number): Record<string, unknown> {
  const schema = (): Schema => schemaFrom(draw, isNew, depth - 1);
  const member = (): Schema => (draw(6) === 0 ? { $ref: "#" } : schema());
  const members = (keys: string[]) => Object.fromEntries(some(draw, keys).map((key) => [key, member()]));
  const simple = [
    () => ({ type: pick(draw, typeNames) }),
    () => ({ type: [...new Set([pick(draw, typeNames), pick(draw, typeNames)])] }),
    () => ({ enum: [...new Set(several(3, () => pick(draw, scalars)))] }),
    () => ({ const: valueFrom(draw, 1) }),
    () => ({ [pick(draw, ["min", "max"]) + pick(draw, ["Length", "Items", "Properties"])]: draw(3) }),
    () => ({ [pick(draw, ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"])]: draw(3) }),
    () => ({ multipleOf: pick(draw, [0.5, 1, 2, 3]) }),
    () => ({ pattern: pick(draw, ["^a", "b$"]) }),
    () => ({ required: some(draw, names) }),
    () => ({ uniqueItems: true }),
    () => ({ additionalProperties: false }),
    () => ({ [isNew ? "dependentRequired" : "dependencies"]: { a: some(draw, names) } }),
  ];
  const nested = [
    () => ({ properties: members(names) }),
    () => ({ properties: members(names), additionalProperties: member() }),
    () => ({ patternProperties: members(["^a", "b$"]) }),
    () => ({ propertyNames: schema() }),
    () => ({ items: member() }),
    () => ({
      [isNew ? "prefixItems" : "items"]: several(1 + draw(2), member),
      [isNew ? "items" : "additionalItems"]: member(),
    }),
    () => ({ [pick(draw, ["anyOf", "allOf"])]: several(1 + draw(3), schema) }),
    () => ({ oneOf: ["null", ...some(draw, ["string", "number", "object"])].map((type) => ({ type })) }),
    () => ({ not: schema() }),
    () => Object.fromEntries(["if", "then", "else"].map((keyword) => [keyword, schema()])),
    () => ({ [isNew ? "dependentSchemas" : "dependencies"]: { b: schema() } }),
  ];
  return pick<() => Record<string, unknown>>(draw, depth > 0 && draw(3) > 0 ? nested : simple)();
}

function schemaFrom(draw: Draw, isNew: boolean, depth: number): Schema {
  if (draw(8) === 0) return draw(2) === 0;
  return Object.assign({}, ...several(1 + draw(3), () => keywordFrom(draw, isNew, depth)));
}

/** Repeats the draws of a schema with a few changes, since unrelated schemas are hardly ever compatible. */
function drawsOf(numbers: readonly number[]): Draw {
  let at = 0;
  return (count) => numbers[at++ % numbers.length]! % count;
}

function variants(seed: number): { isNew: boolean; texts: string[] } {
  const numbers = fc.sample(fc.noBias(fc.nat(5_039)), { seed, numRuns: 210 });
  const isNew = numbers[200]! % 2 === 0;
  const $schema = isNew ? "https://json-schema.org/draft/2020-12/schema" : undefined;
  const draw = drawsOf(numbers.toReversed());
  const base = { $schema, ...(schemaFrom(drawsOf(numbers), isNew, 2) as object) };
  const changed = several(3, () => numbers.with(draw(40), draw(5_040)));
  const schemas = [
    base,
    ...changed.map((own) => ({ $schema, ...(schemaFrom(drawsOf(own), isNew, 2) as object) })),
    { ...base, ...keywordFrom(draw, isNew, 1) },
  ];
  return { isNew, texts: [...new Set(schemas.map((schema) => JSON.stringify(schema)))] };
}

/** A draft-07 schema, and values of which only some fit it. */
export function jsonSample(seed: number): { schema: object; values: unknown[] } {
  const draw = drawsOf(fc.sample(fc.noBias(fc.nat(5_039)), { seed, numRuns: 1_000 }));
  return {
    schema: { ...(schemaFrom(draw, false, 2) as object) },
    values: several(40, () => valueFrom(draw, 2)),
  };
}

const parse = (text: string): ParsedJsonSchema =>
  jsonFormat.parse({ type: "JSON", text, imports: [] }, { isStrict: true });
const backward = { candidate: "reader", isLenient: false } as const;
const seeds = fc.noShrink(fc.noBias(fc.nat()));

/** A compatible reader accepts all values of the writer, a schema fits itself, and validation agrees. */
export function checkGeneratedSchemas(numRuns: number): void {
  const draw = drawsOf(fc.sample(fc.noBias(fc.nat(5_039)), { seed: testSeed, numRuns: 3_000 }));
  const values = [...scalars, ...several(250, () => valueFrom(draw, 2))];
  const options = { strict: false, meta: false, validateSchema: false, code: { optimize: false } };
  let compatible = 0;
  const property = fc.property(seeds, (seed) => {
    const { isNew, texts } = variants(seed);
    const schemas = texts.map((text) => {
      const ajv = new (isNew ? Ajv2020 : Ajv)(options);
      // With this tracking, which the schemas do not need, ajv throws a TypeError for some of them.
      ajv.opts.unevaluated = false;
      const validate = ajv.compile(JSON.parse(text));
      const accepted = values.map((value) => validate(value));
      const checker = new ValueChecker(parse(text).root);
      const differing = values.filter((value, at) => (checker.check(value) === null) !== accepted[at]);
      expect(differing, text).toEqual([]);
      return { text, accepted };
    });
    for (const reader of schemas) {
      for (const writer of schemas) {
        const problems = jsonFormat.problems(parse(reader.text), parse(writer.text), backward);
        if (reader === writer) expect(problems, reader.text).toEqual([]);
        if (reader === writer || problems.length > 0) continue;
        compatible++;
        const lost = values.filter((_, at) => writer.accepted[at] && !reader.accepted[at]);
        expect(lost, `${reader.text} reads ${writer.text}`).toEqual([]);
      }
    }
  });
  fc.assert(property, { numRuns, seed: testSeed });
  expect(compatible).toBeGreaterThan(numRuns / 2);
}

/** Replaces a piece of a valid schema. Nothing but SchemaError may be thrown. */
export function fuzzJsonSchemas(numRuns: number): void {
  const pieces = [
    "null",
    "[]",
    "{}",
    "-1",
    "1e999",
    "true",
    '"#"',
    '"#/%"',
    '"$ref"',
    '"$id"',
    '"__proto__"',
    '"contains"',
    '"unevaluatedItems"',
    '"(?=a"',
    "{",
    '"',
  ];
  const property = fc.property(
    seeds,
    fc.nat(),
    fc.constantFrom(...pieces),
    fc.boolean(),
    (seed, at, piece, isStrict) => {
      const [text = ""] = variants(seed).texts;
      const tokens: string[] = text.match(/"[^"]*"|[\w.-]+|./g)!;
      try {
        const damaged = tokens.with(at % tokens.length, piece).join("");
        const parsed = jsonFormat.parse({ type: "JSON", text: damaged, imports: [] }, { isStrict });
        jsonFormat.problems(parsed, parse(text), backward);
        jsonFormat.problems(parse(text), parsed, backward);
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error;
      }
    },
  );
  fc.assert(property, { numRuns, seed: testSeed });
}
