// test: with default options, `json()` keeps the digits of every integer, also through Streams.
import fc from "fast-check";
import { expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import { codecFor } from "../../streams/dsl/codec-types.ts";
import { Streams, StreamsDriver } from "../../streams/index.ts";
import { type Codec, json, nullable, string } from "./codecs.ts";
import { topic } from "./topic.ts";

const long = 1790000000000000001n;
const read = <T>(codec: Codec<T, never>, text: string): T => codec.decode(Buffer.from(text));

/** The slow and obvious way. */
function reference(text: string): unknown {
  return JSON.parse(text, (_, value: unknown, { source = "" }: { source?: string } = {}) => {
    const digits = /^(-?\d+)(\.0+)?$/.exec(source)?.[1];
    return digits === undefined || Number.isSafeInteger(value) ? value : BigInt(digits);
  });
}

const integers = fc.oneof(
  fc.bigInt(),
  fc.bigInt(-(2n ** 64n), 2n ** 64n),
  fc.bigInt(2n ** 53n - 9n, 2n ** 53n + 9n),
);

it("reads any JSON text as a reviver would", () => {
  const digits = integers.map(String);
  const pieces = fc.constantFrom('"', "\\", ":", ",", " ", "[", "-", "}", "\0", "__proto__");
  const texts = fc.array(fc.oneof(pieces, digits, fc.string())).map((all) => JSON.stringify(all.join("")));
  const ends = fc.constantFrom("", "", ".0", ".00", ".5", ".01", "e2", "E-3", `.${long}`, `e-${long}`);
  const space = fc.constantFrom("", "", " ", "\r\n\t");
  const { value } = fc.letrec<{ value: string }>((tie) => ({
    value: fc
      .tuple(
        space,
        fc.oneof(
          { depthSize: "small" },
          fc.tuple(digits, ends).map((parts) => parts.join("")),
          texts,
          fc.array(tie("value")).map((items) => `[${items}]`),
          fc.array(fc.tuple(texts, tie("value"))).map((all) => `{${all.map((pair) => pair.join(":"))}}`),
        ),
        space,
      )
      .map((parts) => parts.join("")),
  }));
  fc.assert(
    fc.property(value, (text) => void expect(read(json(), text)).toEqual(reference(text))),
    { numRuns: 1_000 },
  );
});

it("writes the digits that it has read", () => {
  fc.assert(
    fc.property(integers, (id) => {
      const text = `{"id":${id},"list":[${-id}]}`;
      expect(String(json().encode(read(json(), text)))).toBe(text);
    }),
  );
});

it.for([`{${long}:1}`, `{"a":1, ${long} :1}`, `[-0${long}]`, `[0${long}]`, `[${long}`])(
  "refuses %s, which is not JSON",
  (text) => {
    expect(() => read(json(), text)).toThrow("it is not JSON");
  },
);

it("keeps a string that looks like its own mark for an integer", () => {
  const value = [`\0${long}`, long, "\0"];
  expect(json().decode(json().encode(value))).toEqual(value);
});

it("gives a schema a number only where it asks for one, and no digit changes", () => {
  const codec = json(z.object({ id: z.coerce.bigint(), nanos: z.array(z.number()) }));
  // JavaScript prints 2^60 with these digits, although it is another integer.
  const digits = "1152921504606847000";
  const value = read(codec, `{"id":${digits},"nanos":[${digits}]}`);
  expectTypeOf(value.id).toEqualTypeOf<bigint>();
  expect(value).toEqual({ id: BigInt(digits), nanos: [2 ** 60] });
  expect(() => read(codec, `{"id":1,"nanos":[${digits},${long}]}`)).toThrow(
    expect.objectContaining({
      issues: [{ path: "nanos[1]", message: expect.stringContaining("declare it as a bigint") }],
    }),
  );
  expect(() => read(codec, `{"id":"x","nanos":[${digits}]}`)).toThrow(
    expect.objectContaining({ issues: [expect.objectContaining({ path: "id" })] }),
  );
});

it.for([
  [z.object({ at: z.number().catch(0) }), { at: 2 ** 60 }],
  [z.object({ at: z.number() }).nullable().catch(null), { at: 2 ** 60 }],
  [z.union([z.object({ at: z.number() }), z.object({})]), { at: 2 ** 60 }],
  [z.object({ at: z.coerce.bigint().transform(String) }), { at: "1152921504606847000" }],
  [z.object({}), {}],
] as [z.ZodType, unknown][])("loses no number to a lenient schema: %#", ([schema, expected]) => {
  expect(read(json(schema), JSON.stringify({ at: 2 ** 60 }))).toEqual(expected);
});

it("gives each field the type that it expects, whatever its neighbors and the schema around it", () => {
  const written = (integer: bigint): bigint => BigInt(String(Number(integer)));
  const asDate = (nanos: number): Date => new Date(nanos / 1e6);
  /** The schema of a field, whether it needs a number, and its output. */
  const kinds: [z.ZodType | null, boolean, (integer: bigint) => unknown][] = [
    [null, false, () => undefined],
    [z.coerce.bigint(), false, BigInt],
    [z.coerce.bigint().transform((id) => id.toString(16)), false, (id) => id.toString(16)],
    [z.coerce.string(), false, String],
    [z.unknown(), false, BigInt],
    [z.number(), true, Number],
    [z.number().catch(0), true, Number],
    [z.number().transform(asDate).nullable().catch(null), true, (nanos) => asDate(Number(nanos))],
    [z.preprocess((nanos) => asDate(nanos as number), z.date()), true, (nanos) => asDate(Number(nanos))],
  ];
  const around: ((schema: z.ZodType) => z.ZodType)[] = [
    (schema) => schema,
    (schema) => z.union([schema, z.string()]),
    (schema) => z.union([schema, z.object({})]),
    (schema) => schema.catch(null),
  ];
  const integer = fc.bigInt(2n ** 60n, 2n ** 61n);
  const field = fc.tuple(fc.constantFrom(...kinds), fc.oneof(integer, integer.map(written)));
  const property = fc.property(
    fc.array(field, { maxLength: 4 }),
    fc.constantFrom(...around),
    (fields, wrap) => {
      const named = fields.map(([[schema, needsNumber, outputOf], id], at) => {
        return {
          name: `f${at}`,
          schema,
          id,
          isChanged: needsNumber && written(id) !== id,
          output: outputOf(id),
        };
      });
      const kept = named.filter(({ schema }) => schema !== null);
      const codec = json(wrap(z.object(Object.fromEntries(kept.map(({ name, schema }) => [name, schema!])))));
      const text = `{${named.map(({ name, id }) => `"${name}":${id}`)}}`;
      if (named.some(({ isChanged }) => isChanged))
        expect(() => read(codec, text)).toThrow("change the digits");
      else
        expect(read(codec, text)).toEqual(Object.fromEntries(kept.map(({ name, output }) => [name, output])));
    },
  );
  fc.assert(property, { numRuns: 500 });
});

it("reads a long number beside a field that accepts only bigints", () => {
  const codec = json(z.array(z.object({ id: z.bigint(), at: z.number().catch(0), end: z.number() })));
  const text = `[${Array(40).fill(`{"id":${long},"at":${2 ** 60},"end":${2 ** 61}}`)}]`;
  expect(read(codec, text)).toEqual(Array(40).fill({ id: long, at: 2 ** 60, end: 2 ** 61 }));
});

it("reads a lenient number beside a bigint that the schema transforms", () => {
  const codec = json(z.object({ id: z.bigint().transform(String), at: z.number().catch(0) }));
  expect(read(codec, `{"id":${long},"at":${2 ** 60}}`)).toEqual({ id: String(long), at: 2 ** 60 });
});

it("does not take a schema's changing output for the wish for a number", () => {
  let count = 0;
  const codec = json(z.object({ id: z.coerce.string(), number: z.number().default(() => ++count) }));
  expect(read(codec, `{"id":${long},"stripped":${long + 2n}}`).id).toBe(String(long));
});

it("rounds only if asked to", () => {
  expect(read(json({ longIntegers: "number" }), `${long}`)).toBe(Number(long));
  expect(() => json({ longInteger: "bigint" } as never)).toThrow('did you mean "longIntegers"');
});

it.for([
  ["no schema", json()],
  ["nullable", nullable(json())],
  ["a schema", json(z.array(z.coerce.bigint()))],
  ["the option", json(z.array(z.coerce.bigint()), { longIntegers: "bigint" })],
] as [string, Codec<unknown>][])("Streams stores them, and keeps the bytes of keys, with %s", ([, codec]) => {
  const text = `[7,${long}]`;
  const value = read(codec, text);
  for (const part of ["key", "value"] as const) {
    const stored = codecFor(codec, part, "count");
    expect(stored.decode(stored.encode(value))).toEqual(value);
  }
  expect(String(codecFor(codec, "key", "count").encode(value))).toBe(text);
});

it("Streams stores small bigints in values, and in keys with the codec that its refusal names", () => {
  const declared = json({ longIntegers: "bigint" });
  const value = { ids: [2n, 2, long] };
  for (const codec of ["json", json(), declared] as const) {
    const stored = codecFor(codec, "value", "join");
    expect(stored.decode(stored.encode(value))).toEqual(value);
  }
  expect(() => codecFor("json", "key", "count").encode(2n)).toThrow('json({ longIntegers: "bigint" })');
  expect(String(codecFor(declared, "key", "count").encode(value))).toBe(`{"ids":[2,2,${long}]}`);
});

it("Streams keeps a large floating-point number a number", () => {
  for (const codec of [json(), json(z.number())] as Codec<unknown>[]) {
    const stored = codecFor(codec, "value", "sum");
    expect(stored.decode(stored.encode(1.5e18))).toBe(1.5e18);
  }
});

it("Streams counts, joins and forwards 100 neighboring ids apart", () => {
  // The types of a program that does not expect long ids.
  type Id = number;
  const orders = topic("orders", { key: string(), value: json<{ customer: Id }>() });
  const customers = topic("customers", { key: json<Id>(), value: string() });
  const joined = topic("joined", { key: json<Id>(), value: json<[Id, string]>() });
  const app = new Streams("shop");
  const byCustomer = app.stream(orders).selectKey(({ customer }) => customer);
  const counts = byCustomer.groupByKey("customer").count("counts");
  byCustomer
    .join(app.table(customers), {
      name: "named",
      join: ({ customer }, name): [Id, string] => [customer, name],
    })
    .to(joined);
  const driver = new StreamsDriver(app);
  const ids = Array.from({ length: 100 }, (_, n) => (long + BigInt(n)) as unknown as Id);
  for (const id of ids) driver.pipe(customers, { key: id, value: `name ${id}` });
  for (const customer of ids) driver.pipe(orders, { key: "order", value: { customer } });
  expect(ids.map((id) => driver.get(counts, id))).toEqual(ids.map(() => 1));
  expect(driver.read(joined)).toMatchObject(ids.map((id) => ({ key: id, value: [id, `name ${id}`] })));
});
