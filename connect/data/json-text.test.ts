// test: JSON keeps every number, and every kind of value has one JSON form.
import fc from "fast-check";
import { expect, it } from "vitest";
import { DataError } from "../errors.ts";
import { jsonFormText } from "./json-form.ts";
import { jsonText, parseJson } from "./json-text.ts";
import { debezium, variableScaleValue } from "./logical-types.ts";
import { Decimal, dateSchema, depthMax, type Schema } from "./schema.ts";

it("no number changes between parseJson and jsonText", () => {
  const numbers = fc.stringMatching(/^-?(0|[1-9]\d{0,24})(\.\d{1,24})?(e-?[1-9]\d{0,2})?$/, {
    size: "medium",
  });
  fc.assert(
    fc.property(numbers, (text) => {
      const written = jsonText(parseJson(`[${text}]`)).slice(1, -1);
      expect(Decimal.parse(written).equals(Decimal.parse(text)), written).toBe(true);
    }),
    { numRuns: 500 },
  );
});

it("uses bigint and Decimal only where a double would change the number", () => {
  expect(parseJson("[0.30000000000000004,1e21,9007199254740993,12345678.123456789012,1e-400]")).toEqual([
    0.30000000000000004,
    1e21,
    9007199254740993n,
    new Decimal(12345678123456789012n, 12),
    new Decimal(1n, 400),
  ]);
});

it("does not expand a huge exponent", () => {
  expect(jsonText(parseJson("[1e999999999,1e-999999999]"))).toBe("[1e999999999,1e-999999999]");
  expect(() => Decimal.parse("1e999999999").withScale(2)).toThrow("too large");
  expect(() => Decimal.parse("1e-999999999").withScale(2)).toThrow("decimal places");
});

it("a decimal survives its bytes, at any scale", () => {
  fc.assert(
    fc.property(fc.bigInt(), fc.integer({ min: -30, max: 30 }), (unscaled, scale) => {
      const decimal = new Decimal(unscaled, scale);
      expect(Decimal.fromBytes(decimal.toBytes(), scale)).toEqual(decimal);
      expect(Decimal.parse(String(decimal)).withScale(scale)).toEqual(decimal);
    }),
  );
});

it("recognizes a Decimal of another copy of the module", async () => {
  const other = await import(`${new URL("../../base/decimal.ts", import.meta.url)}?copy`);
  expect(other.Decimal).not.toBe(Decimal);
  expect(other.Decimal.parse("1.50")).toBeInstanceOf(Decimal);
  expect(parseJson('{"unscaled":12345678901234567890,"scale":2}')).not.toBeInstanceOf(Decimal);
});

it("writes each kind of value in its JSON form", () => {
  const maps = [new Map([["a", 1n]]), new Map([[1, "a"]])];
  const value = [2n ** 70n, Decimal.parse("1.50"), Buffer.from([255]), Number.NaN, -Infinity, -0, ...maps];
  expect(jsonFormText(value)).toBe(
    '[1180591620717411303424,1.50,"/w==","NaN","-Infinity",-0,{"a":1},[[1,"a"]]]',
  );
  expect(jsonFormText(variableScaleValue(Decimal.parse("-0.10")), debezium.variableScaleDecimal)).toBe(
    "-0.10",
  );
  expect(jsonFormText(parseJson('{"__proto__":{"a":"\\ud800"}}'))).toBe('{"__proto__":{"a":"\\ud800"}}');
  expect(() => jsonFormText(new Date(Number.NaN))).toThrow(DataError);
});

it.each([
  ["dates", '{"day":"1970-01-02T00:00:00.000Z","at":1}'],
  ["numbers", '{"day":1,"at":1}'],
  ["text", '{"day":"1970-01-02","at":"1970-01-01T00:00:00.000001"}'],
] as const)("writes times as %s", (times, expected) => {
  const fields = [
    { field: "at", schema: debezium.microTimestamp },
    { field: "day", schema: dateSchema },
  ];
  const schema: Schema = { type: "struct", fields };
  expect(jsonFormText({ day: new Date(86_400_000), at: 1 }, schema, times)).toBe(expected);
});

it.each(["1", "12345678901234567890"])("limits the nesting around %s", (number) => {
  const nested = (depth: number): string => "[".repeat(depth) + number + "]".repeat(depth);
  expect(jsonFormText(parseJson(nested(depthMax)))).toBe(nested(depthMax));
  expect(() => parseJson(nested(depthMax + 1))).toThrow(DataError);
  expect(() => parseJson(nested(100_000))).toThrow(DataError);
});

it("a number with more digits than a double holds still works in arithmetic", () => {
  const { price } = parseJson('{"price":19.989999999999998}') as { price: number };
  expect([1 + price, price * 2, price < 20, price.toFixed(2)]).toEqual([20.99, 39.98, true, "19.99"]);
  expect([`${price}`, JSON.stringify(price)]).toEqual(["19.989999999999998", "19.989999999999998"]);
});
