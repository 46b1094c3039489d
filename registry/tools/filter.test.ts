// test: conditions against plain models: JSON.parse for paths, and BigInt for numbers.
import fc from "fast-check";
import { expect, test } from "vitest";
import { compareDecimal, parseDecimal } from "../../base/compare-decimal.ts";
import type { Condition } from "../../base/formats/conditions.ts";
import { compileFilter } from "./filter.ts";
import { parsePath, someAtPath } from "./json-path.ts";
import { Patterns } from "./patterns.ts";

const bytesOf = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text));

async function matches(value: string | null, ...conditions: Condition[]): Promise<boolean> {
  const stop = new AbortController();
  const headers = [null, "first", "second"].map((text) => ({ key: "h", value: bytesOf(text) }));
  const filter = compileFilter(conditions, new Patterns(stop.signal), {
    decoders: {},
    applies: () => false,
    decode: async () => null,
  });
  try {
    return await filter({ key: Buffer.from([0xff, 0]), value: bytesOf(value), headers });
  } finally {
    stop.abort();
  }
}

test("compares decimal numbers exactly", () => {
  const number = fc.tuple(fc.bigInt(-(10n ** 25n), 10n ** 25n), fc.nat(3));
  fc.assert(
    fc.property(number, fc.bigInt(-2n, 2n), fc.nat(3), ([one, zeros], step, shift) => {
      const other = one * 10n ** BigInt(shift) + step;
      const order = compareDecimal(`${one}.${"0".repeat(zeros + 1)}`, parseDecimal(`${other}e-${shift}`)!);
      expect(Math.sign(order) + 0).toBe(Math.sign(Number(-step)) + 0);
    }),
  );
  for (const text of ["", "0x10", " 16", "Infinity"])
    expect(compareDecimal(text, parseDecimal("16")!)).toBeNaN();
});

test("finds the same values at a path as JSON.parse", () => {
  const name = fc.constantFrom("a", "b", "é", 'q"', "a.b", "");
  const { json } = fc.letrec((again) => ({
    json: fc.oneof(
      { maxDepth: 3 },
      fc.jsonValue({ maxDepth: 1 }),
      fc.array(again("json"), { maxLength: 3 }),
      fc.dictionary(name, again("json")),
    ),
  }));
  const path = fc.array(fc.oneof(name, fc.nat(2), fc.constant(null)), { maxLength: 3 });
  const below = (value: unknown, step: string | number | null): unknown[] =>
    typeof value !== "object" || value === null
      ? []
      : Object.entries(value)
          .filter(
            ([key]) =>
              step === null || (key === `${step}` && Array.isArray(value) === (typeof step === "number")),
          )
          .map(([, inner]) => inner);
  fc.assert(
    fc.property(json, path, fc.nat(2), (value, steps, indent) => {
      const bytes = Buffer.from(JSON.stringify(value, null, indent));
      const text = `$${steps.map((step) => `[${step === null ? "*" : JSON.stringify(step)}]`).join("")}`;
      const found: unknown[] = [];
      someAtPath(
        bytes,
        parsePath(text)!,
        (from, to) => found.push(JSON.parse(bytes.toString("utf8", from, to))) < 0,
      );
      const start: unknown[] = [JSON.parse(bytes.toString())];
      expect(found).toEqual(steps.reduce((all, step) => all.flatMap((one) => below(one, step)), start));
    }),
    { numRuns: 300 },
  );
});

test.for([
  ['{"id":9007199254740993}', "id", "equals", "9007199254740993", true],
  ['{"id":9007199254740992}', "id", "equals", "9007199254740993", false],
  ['{"id":9007199254740993}', "id", "greater", "9007199254740992", true],
  ['{"id":1.50}', "$.id", "equals", "1.5", true],
  ['{"id":"1.50"}', "id", "equals", "1.5", false],
  ['{"id":"9"}', "id", "less", "10", true],
  ['{"id":null}', "id", "less", "10", false],
  ['{"id":null}', "id", "exists", "", true],
  ['{"\\u0069d":"caf\\u00e9"}', "id", "equals", "café", true],
  ['\uFEFF{"a":[{"b":"x"},{"b":"tea"}]}', "a[*].b", "matches", "^t.a$", true],
  ['{"day":"2026-03-01"}', "day", "greater", "2026-02", true],
  ['{"day":null}', "day", "greater", "2026-02", false],
  ['{"day":{}}', "day", "greater", "2026-02", false],
  ['{"day":17}', "day", "less", "2026-02", false],
  ['{"a":0.5}', "a", "greater", ".3", true],
  ['{"a":10}', "a", "greater", "+9", true],
  ['{"a":"+10"}', "a", "greater", "+9", true],
  ['{"city":"Zürich"}', "city", "equals", '"Zürich"', true],
  ['{"city":"Zürich"}', "city", "contains", 'rich"', true],
  ['{"city":"Bern"}', "city", "greater", '"Chur"', false],
  ['{"at":"2023-11-14T22:13:20.005Z"}', "at", "greater", "2023-11-14T22:13:20Z", true],
  ['{"at":"2023-11-14T22:13:20.000Z"}', "at", "less", "2023-11-14T22:13:20Z", false],
  ['{"at":"2023-11-14T22:13:20.000Z"}', "at", "greater", "2023-11-15 03:43:19.000+05:30", true],
  ['{"at":"2023-11-14T22:13:20.000Z"}', "at", "equals", "2023-11-15 03:43:20+05:30", true],
  ['{"at":"1969-12-31T23:59:59.000002Z"}', "at", "greater", '"1970-01-01T00:59:59.000001+01:00"', true],
  ['{"id":1,', "id", "equals", "1", false],
  [null, "id", "exists", "", false],
] as const)("in %s, %s %s %s is %s", async ([value, name, operator, text, expected]) => {
  expect(await matches(value, { field: "json", name, operator, text })).toBe(expected);
});

test("tells null from empty, and sees binary keys and every repeated header", async () => {
  expect(await matches(null, { field: "value", operator: "equals", text: "" })).toBe(false);
  expect(await matches("", { field: "value", operator: "equals", text: "" })).toBe(true);
  const key = { field: "key", operator: "equals", text: "FF 00", isHex: true } as const;
  expect(await matches("", key, { field: "header", name: "h", operator: "equals", text: "second" })).toBe(
    true,
  );
  expect(await matches("", key, { field: "header", name: "other", operator: "exists" })).toBe(false);
  await expect(matches("", { ...key, text: "f" })).rejects.toThrow(/^Hex should be/);
  await expect(matches("", { field: "json", name: "a..b", operator: "exists" })).rejects.toThrow(/^The path/);
});

test("finds binary data by the digits that are listed, and text only as text", async () => {
  expect(await matches("", { field: "key", operator: "equals", text: "ff 00" })).toBe(true);
  expect(await matches("\0\0*", { field: "value", operator: "contains", text: "00 2A" })).toBe(true);
  expect(await matches("**", { field: "value", operator: "contains", text: "2a 2a" })).toBe(false);
});

test("matches a large value on a thread", { timeout: 30_000 }, async () => {
  const ends = (text: string): Condition => ({ field: "value", operator: "matches", text: `${text}$` });
  const value = `${"a".repeat(300_000)}é`;
  expect(await matches(value, ends("aé"), ends("a."))).toBe(true);
  expect(await matches(value, ends("aé"), ends("a"))).toBe(false);
});
