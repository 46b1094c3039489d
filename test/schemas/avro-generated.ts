// test: generated Avro schemas, each with values that fit it.
import fc from "fast-check";

export interface Shape {
  readonly schema: unknown;
  readonly values: fc.Arbitrary<unknown>;
}

export const bytes = (limits = {}): fc.Arbitrary<Buffer> =>
  fc.uint8Array(limits).map((array) => Buffer.from(array));
export const scalars: Shape[] = [
  { schema: "boolean", values: fc.boolean() },
  { schema: "int", values: fc.integer() },
  // avsc corrupts longs beyond this.
  { schema: "long", values: fc.integer({ min: 1 - 2 ** 52, max: 2 ** 52 - 1 }) },
  { schema: "float", values: fc.float({ noNaN: true }) },
  { schema: "double", values: fc.double({ noNaN: true }) },
  {
    schema: "string",
    values: fc.oneof(fc.string({ maxLength: 80, size: "max" }), fc.string({ unit: "binary" })),
  },
  { schema: "bytes", values: bytes() },
  { schema: { type: "fixed", name: "?", size: 3 }, values: bytes({ minLength: 3, maxLength: 3 }) },
  { schema: { type: "enum", name: "?", symbols: ["A", "B"] }, values: fc.constantFrom("A", "B") },
];

export function recordOf(fields: readonly Shape[]): Shape {
  return {
    schema: {
      type: "record",
      name: "?",
      fields: fields.map(({ schema }, i) => ({ name: `f${i}`, type: schema })),
    },
    values: fc.record(Object.fromEntries(fields.map(({ values }, i) => [`f${i}`, values]))),
  };
}

function shapes(depth: number): fc.Arbitrary<Shape> {
  if (depth === 0) return fc.constantFrom(...scalars);
  const inner = shapes(depth - 1);
  const keys = fc.constantFrom("", "a", "é", "7");
  return fc.oneof(
    inner,
    fc.array(inner, { maxLength: 3 }).map(recordOf),
    inner.map(({ schema, values }) => ({
      schema: { type: "array", items: schema },
      values: fc.array(values, { maxLength: 3 }),
    })),
    inner.map(({ schema, values }) => ({
      schema: { type: "map", values: schema },
      values: fc.dictionary(keys, values, { maxKeys: 3 }),
    })),
    inner.map((shape) =>
      Array.isArray(shape.schema)
        ? shape
        : { schema: ["null", shape.schema], values: fc.option(shape.values) },
    ),
  );
}

export function textOf({ schema }: Shape): string {
  let count = 0;
  return JSON.stringify(schema).replaceAll('"?"', () => `"n.T${count++}"`);
}

export const samples = fc
  .array(shapes(3), { minLength: 1, maxLength: 4 })
  .map(recordOf)
  .chain((shape) => fc.record({ text: fc.constant(textOf(shape)), value: shape.values }));
