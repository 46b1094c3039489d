// test: the text form of conditions, and the decoders that need no registry.
import fc from "fast-check";
import { expect, test } from "vitest";
import {
  type Condition,
  conditionFields,
  conditionOperators,
  parseConditions,
  printConditions,
} from "./conditions.ts";
import { decodePlain, storedForms } from "./decoders.ts";

const parse = (text: string): Condition[] => parseConditions(text).map(({ condition }) => condition);

test("printed conditions are parsed as they were, whatever their texts", () => {
  const pieces = [...`"'\\ \0\n.$[]=!<é*`, "a", "or", "not", "nocase", "hex:", "json:", "value", "\u2028"];
  const text = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 4 });
  const condition = fc.record({
    field: fc.constantFrom(...conditionFields),
    name: text,
    operator: fc.constantFrom(...conditionOperators),
    text,
    isHex: fc.boolean(),
    isNot: fc.boolean(),
    ignoresCase: fc.boolean(),
    isOr: fc.boolean(),
  });
  const meaningOf = (one: Condition, at: number): unknown[] => [
    [one.field, one.operator, one.isNot, at > 0 && one.isOr],
    one.field === "header" ? one.name : one.field === "json" && one.name!.replace(/^(?!\$$|\$?[.[])/, "."),
    one.operator !== "exists" && (one.isHex ? one.text!.replace(/\s/g, "") : [one.text, one.ignoresCase]),
  ];
  fc.assert(
    fc.property(fc.array(condition, { minLength: 1, maxLength: 3 }), (conditions) => {
      const printed = printConditions(conditions);
      expect(printed).not.toContain("\0");
      expect(parse(printed).map(meaningOf)).toEqual(conditions.map(meaningOf));
    }),
    { numRuns: 1_000 },
  );
});

test("takes the spellings that people type", () => {
  expect(parse(`key!=a OR value.b[0]==1 and $["c d"] not matches '\\d' nocase`)).toMatchObject([
    { field: "key", operator: "equals", text: "a", isNot: true },
    { field: "json", name: ".b[0]", operator: "equals", text: "1", isOr: true },
    { name: '$["c d"]', operator: "matches", text: "\\d", isNot: true, ignoresCase: true, isOr: false },
  ]);
});

test.for([
  ["int16", "fffe", "-2"],
  ["int32", "0001e240", "123456"],
  ["int64", "0020000000000001", "9007199254740993"],
  ["float32", "3dcccccd", "0.1"],
  ["float64", "8000000000000000", "-0"],
  ["uuid", "123e4567e89b12d3a456426614174000", "123e4567-e89b-12d3-a456-426614174000"],
] as const)("%s reads %s as %s", ([decoder, hex, text]) => {
  const bytes = Buffer.from(hex, "hex");
  expect(decodePlain(decoder, bytes)).toEqual({ decoder, text });
  expect(storedForms(decoder, text)).toContainEqual(bytes);
  expect(decodePlain(decoder, bytes.subarray(1))).toHaveProperty("problem");
});
