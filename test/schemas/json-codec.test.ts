// test: jsonSchema(): what it registers, writes and reads.
import { Ajv } from "ajv";
import { expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import type { Codec } from "../../client/core.ts";
import { jsonSchema } from "../../registry/codecs/json-schema.ts";
import { ListedSchemas } from "./converter-cases.ts";

async function bound<Out, In>(codec: Codec<Out, In>, registry = new ListedSchemas()) {
  const own = codec.bind!({ topic: "t", part: "value", registry });
  await own.readyToEncode();
  const registered = JSON.parse(registry.all.at(-1)!.text);
  /** What is written always satisfies what was registered. */
  const written = (value: unknown): unknown => {
    const json = JSON.parse(String(Buffer.from(own.encode(value as In)!.subarray(5))));
    expect(new Ajv({ strict: false, meta: false, validateSchema: false }).validate(registered, json)).toBe(
      true,
    );
    return json;
  };
  return { own, registered, written };
}

it("registers the input with closed objects, and reads the output", async () => {
  const codec = jsonSchema(z.object({ at: z.string().transform(Number), kg: z.number().default(1) }));
  expectTypeOf(codec.decode).returns.toEqualTypeOf<{ at: number; kg: number }>();
  expectTypeOf(codec.encode).parameter(0).toEqualTypeOf<{ at: string; kg?: number | undefined }>();
  const { own, registered } = await bound(codec);
  expect(registered).toMatchObject({ required: ["at"], additionalProperties: false });
  const bytes = own.encode({ at: "7" })!;
  expect(String(bytes)).toBe('\0\0\0\0\x01{"at":"7"}');
  expect(own.decode(bytes)).toEqual({ at: 7, kg: 1 });
  expect(() => own.decode(bytes.subarray(0, -1))).toThrow(/not JSON/);
  expect(() => own.encode({ at: 7 } as never)).toThrow(/expected string/);
});

it("never rounds an integer", async () => {
  const bytesOf = (digits: string): Buffer => Buffer.from(`\0\0\0\0\x01{"id":${digits}}`);
  const withId = async (id: z.ZodType) => (await bound(jsonSchema(z.object({ id })))).own;
  const number = await withId(z.number());
  const unknown = await withId(z.unknown());
  const bigint = await withId(z.unknown().pipe(z.coerce.bigint()));
  // The last two are one double: as it is, and as JavaScript prints it.
  const long = ["9007199254740993", "-9223372036854775807", "1152921504606846976", "1152921504606847000"];
  for (const digits of ["7", ...long]) {
    expect(bigint.decode(bytesOf(digits))).toEqual({ id: BigInt(digits) });
    for (const codec of [unknown, bigint]) {
      const withExtra = { ...codec.decode(bytesOf(digits)), undeclared: 1 };
      expect(String(codec.encode(withExtra))).toBe(String(bytesOf(digits)));
    }
  }
  for (const digits of long.slice(0, 2))
    expect(() => number.decode(bytesOf(digits))).toThrow(/a number would round this integer/);
  for (const digits of [...long.slice(2), "0.12345678901234567", "1.5e300"])
    expect(number.decode(bytesOf(digits))).toEqual({ id: Number(digits) });
  expect(bigint.decode(bytesOf("9007199254740993.00"))).toEqual({ id: 9007199254740993n });
  const text = await withId(z.unknown().pipe(z.coerce.bigint()).transform(String));
  for (const digits of long) expect(text.decode(bytesOf(digits))).toEqual({ id: digits });
  expect((await withId(z.number().catch(0))).decode(bytesOf(long[2]!))).toEqual({ id: 2 ** 60 });
  const both = await withId(
    z.tuple([z.unknown().pipe(z.coerce.bigint()), z.number().transform((n) => n / 2)]),
  );
  for (const digits of long)
    for (const other of long.slice(2))
      expect(both.decode(bytesOf(`[${digits},${other}]`))).toEqual({ id: [BigInt(digits), 2 ** 59] });
  const recipe = z.unknown().pipe(z.coerce.bigint());
  const renamed = z.preprocess((old) => ({ id: Object(old).ID }), z.object({ id: recipe }));
  expect((await withId(renamed)).decode(bytesOf(`{"ID":${long[3]}}`))).toEqual({
    id: { id: BigInt(long[3]!) },
  });
  const either = await withId(z.union([z.int(), recipe]));
  for (const digits of long) expect(either.decode(bytesOf(digits))).toEqual({ id: BigInt(digits) });
  const fallback = await withId(z.number().catch(0).nullable());
  expect(() => fallback.decode(bytesOf(long[0]!))).toThrow(/would round/);
  expect(number.decode(bytesOf('1,"unused":9007199254740993'))).toEqual({ id: 1 });
  expect(() => number.decode(bytesOf('"a","unused":9007199254740993'))).toThrow(/expected number/);
});

it("gives a long integer the type of the union's branch that fits", async () => {
  const times = { start: 1700000000123000000, end: 1700000000457000000 };
  const link = z
    .unknown()
    .pipe(z.coerce.bigint())
    .transform((id) => new URL(`ids:${id}`));
  const event = z.union([
    z.object({ kind: z.literal("span"), start: z.number(), end: z.number() }),
    z.object({ kind: z.literal("link"), start: link }),
    z.looseObject({}),
  ]);
  const { own } = await bound(jsonSchema(event));
  for (const kind of ["span", "other"])
    expect(own.decode(own.encode({ kind, ...times }))).toEqual({ kind, ...times });
  const { start } = own.decode(own.encode({ kind: "link", start: times.start }));
  expect(String(start)).toBe("ids:1700000000123000000");
});

it("refuses what JSON would turn into null or an empty object", async () => {
  const { written } = await bound(jsonSchema(z.object({ a: z.unknown() })));
  expect(() => written({ a: [Number.NaN] })).toThrow("cannot hold NaN");
  expect(() => written({ a: new Map([[1, 2]]) })).toThrow("cannot hold a Map");
  expect(written({ a: null, undeclared: new Set([1]) })).toEqual({ a: null });
});

it("leaves out, keeps or refuses undeclared keys, as the schema does", async () => {
  const shape = { a: z.number() };
  const { written } = await bound(
    jsonSchema(
      z.object({
        lines: z.array(z.object(shape)),
        loose: z.looseObject(shape),
        strict: z.strictObject(shape),
      }),
    ),
  );
  const extra = { a: 1, b: 2 };
  const exact = { a: 1 };
  expect(written({ lines: [extra], loose: extra, strict: exact, c: 3 })).toEqual({
    lines: [exact],
    loose: extra,
    strict: exact,
  });
  expect(extra).toEqual({ a: 1, b: 2 });
  expect(() => written({ lines: [], loose: exact, strict: extra })).toThrow(/Unrecognized key/);
});

it("refuses to leave out a key that a consumer would have seen", async () => {
  const standard = z.object({ a: z.number() })["~standard"];
  const { written } = await bound(
    jsonSchema({
      "~standard": {
        ...standard,
        jsonSchema: standard.jsonSchema,
        validate: (value: unknown) => ({ value }),
      },
    }),
  );
  expect(() => written({ a: 1, b: 2 })).toThrow(/the schema keeps this key/);
});

it("follows unions, intersections, records and recursion", async () => {
  const tree: z.ZodType = z.lazy(() =>
    z.union([
      z.object({ left: tree.optional(), kind: z.literal("a") }),
      z.object({ left: tree.optional(), kind: z.literal("b"), n: z.number() }),
    ]),
  );
  const both = z.intersection(z.object({ a: z.number() }), z.object({ b: z.number() }));
  const { written } = await bound(
    jsonSchema(z.object({ tree, both, byName: z.record(z.string(), z.number()) })),
  );
  const rest = { both: { a: 1, b: 2 }, byName: { k: 1 } };
  expect(written({ ...rest, tree: { kind: "b", n: 1, x: 0, left: { kind: "a", n: 2 } } })).toEqual({
    ...rest,
    tree: { kind: "b", n: 1, left: { kind: "a" } },
  });
});

it("refuses a value that only coercion makes valid", async () => {
  const { written } = await bound(jsonSchema(z.object({ n: z.coerce.number() })));
  expect(() => written({ n: "5" })).toThrow(/has the type string instead of number/);
});

it("refuses at once a schema that JSON Schema cannot express", () => {
  expect(() => jsonSchema(z.object({ at: z.date() }))).toThrow(/zod schema cannot be written as JSON Schema/);
  expect(() => jsonSchema({ type: "object" } as never)).toThrow(/should be a Standard Schema/);
});

it("writes with the latest version only if that accepts its values", async () => {
  const registry = new ListedSchemas();
  await bound(jsonSchema(z.object({ a: z.number(), b: z.string().optional() })), registry);
  const latest = (shape: z.ZodRawShape) => bound(jsonSchema(z.object(shape), { useLatest: true }), registry);
  expect((await latest({ a: z.number() })).written({ a: 1 })).toEqual({ a: 1 });
  await expect(latest({ a: z.string() })).rejects.toMatchObject({ code: "SCHEMA_REFUSED" });
});

it("does not leave out a key that the output depends on", async () => {
  const renamed = (value: unknown) => ({ name: (value as { login?: string }).login });
  const { written } = await bound(
    jsonSchema(z.preprocess(renamed, z.object({ name: z.string().optional() }))),
  );
  expect(() => written({ login: "frieda" })).toThrow(/depends on a key/);
  let count = 0;
  const counting = await bound(jsonSchema(z.object({ id: z.number().default(() => count++) })));
  expect(counting.written({ other: 1 })).toEqual({});
});
