// test: which values `json()` refuses because JSON would lose their content.
import fc from "fast-check";
import { expect, it } from "vitest";
import { z } from "zod";
import { json, textWriterOf } from "./codecs.ts";
import type { FormatProblem } from "./format-problem.ts";

function issueOf(value: unknown): string {
  try {
    json().encode(value);
    return "accepted";
  } catch (error) {
    const { path, message } = (error as FormatProblem).issues[0]!;
    return `${path}: ${message}`;
  }
}

it.each<[unknown, string]>([
  [new Map([[1, 2]]), ": it is a Map, which JSON writes as {}; convert it with Object.fromEntries"],
  [{ a: [0, { tags: new Set([1]) }] }, "a[1].tags: it is a Set, which JSON writes as {}; convert"],
  [{ user: Promise.resolve(1) }, "user: it is a Promise, which JSON writes as {}; await it"],
  [{ data: new ArrayBuffer(1) }, "data: it is an ArrayBuffer"],
  [{ headers: new Headers({ a: "b" }) }, "headers: it is a Headers"],
  [{ a: { toJSON: () => ({ b: new Set([1]) }) } }, "a.b: it is a Set"],
  [[...Array(20).fill(Number.NaN), new Set([1])], "[20]: it is a Set"],
])("refuses %o", (value, expected) => {
  expect(issueOf(value).slice(0, expected.length)).toBe(expected);
  expect(() => textWriterOf(json())!(value)).toThrow("which JSON writes");
});

it("writes what loses nothing, as JSON.stringify does", () => {
  const value = {
    empty: [
      new Map(),
      new Set(),
      new Headers(),
      new ArrayBuffer(0),
      {},
      Object.create(null),
      new (class {})(),
    ],
    absent: [null, undefined, { a: undefined, method() {} }],
    converted: [new Date(0), new URL("http://a/"), Buffer.from("a"), Uint8Array.of(1), Object(1)],
    own: Object.assign(new Map([[1, 2]]), { toJSON: () => [[1, 2]] }),
    inherited: Object.create({ mean: Number.NaN }),
  };
  expect(String(json().encode(value))).toBe(JSON.stringify(value));
  fc.assert(fc.property(fc.jsonValue(), (any) => issueOf(any) === "accepted"));
});

it("allows a loss only if the schema keeps it from consumers", () => {
  const stripping = json(z.object({ id: z.number(), mean: z.number().catch(0) }));
  const value = { id: 1, mean: Number.NaN, cache: new Map([[1, 2]]) };
  expect(stripping.decode(stripping.encode(value))).toEqual({ id: 1, mean: 0 });
  for (const tags of [z.set(z.number()), z.unknown(), z.set(z.number()).transform((set) => [...set])])
    expect(() => json(z.object({ tags })).encode({ tags: new Set([1]) })).toThrow("it is a Set");
});
