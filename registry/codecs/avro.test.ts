// test: the codec avro(): its inferred types, which the type checker verifies, and its options.
import { describe, expect, expectTypeOf, it } from "vitest";
import { Decimal } from "../../base/decimal.ts";
import type { BoundCodec, Codec, WriterRequest } from "../../client/core.ts";
import type { RegisteredSchema } from "../../proto/schemas/types.ts";
import { avro } from "./avro.ts";
import type { AvroInput, AvroValue, TypedAvroSchema } from "./avro-types.ts";

/** Binds codecs to one list of schemas, in which the id is the position. */
function registry(): { bind<Out, In>(codec: Codec<Out, In>): BoundCodec<Out, In>; all: RegisteredSchema[] } {
  const all: RegisteredSchema[] = [];
  const writer = (request: WriterRequest): RegisteredSchema => {
    if ("schema" in request)
      all.push({ ...request.schema, id: all.length + 1, version: null, hasRules: false });
    return all.at(-1)!;
  };
  const known = (id: unknown): RegisteredSchema | null => all[Number(id) - 1] ?? null;
  const source = { known, writer, load: () => undefined, versionIn: () => null, problem: null };
  return { all, bind: (codec) => codec.bind!({ topic: "orders", part: "value", registry: source }) };
}

async function written<Out, In>(codec: BoundCodec<Out, In>, value: NoInfer<In>): Promise<Uint8Array> {
  await codec.readyToEncode();
  return codec.encode(value)!;
}

const order = {
  type: "record",
  name: "shop.Order",
  fields: [
    { name: "id", type: "long" },
    { name: "state", type: { type: "enum", name: "State", symbols: ["NEW", "PAID"] }, default: "NEW" },
    { name: "history", type: { type: "array", items: "shop.State" }, default: [] },
    { name: "sum", type: { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 } },
    { name: "at", type: { type: "long", logicalType: "timestamp-millis" } },
    { name: "tags", type: { type: "map", values: ["null", "string"] }, default: {} },
    { name: "parent", type: ["null", "Order"], default: null },
    {
      name: "payment",
      type: [
        { type: "record", name: "Card", fields: [{ name: "last", type: "string" }] },
        { type: "record", name: "Cash", namespace: "till", fields: [{ name: "change", type: "int" }] },
      ],
    },
  ],
} as const;

describe("avro()", () => {
  it("infers types from a literal", () => {
    type Order = AvroValue<typeof order>;
    expectTypeOf<Order["id"]>().toEqualTypeOf<number>();
    expectTypeOf<AvroValue<typeof order, "bigint">["id"]>().toEqualTypeOf<bigint>();
    expectTypeOf<Order["history"]>().toEqualTypeOf<("NEW" | "PAID")[]>();
    expectTypeOf<Order["sum"]>().toEqualTypeOf<Decimal>();
    expectTypeOf<Order["at"]>().toEqualTypeOf<Date>();
    expectTypeOf<Order["tags"]>().toEqualTypeOf<{ [key: string]: string | null }>();
    expectTypeOf<NonNullable<NonNullable<Order["parent"]>["parent"]>["id"]>().toEqualTypeOf<number>();
    expectTypeOf<Order["payment"]>().toEqualTypeOf<
      { $type: "shop.Card"; last: string } | { $type: "till.Cash"; change: number }
    >();
    expectTypeOf<Order>().toExtend<AvroInput<typeof order>>();
    expectTypeOf<AvroInput<typeof order>["state"]>().toEqualTypeOf<"NEW" | "PAID" | undefined>();
    expectTypeOf(avro("long", { longs: "bigint" })).toEqualTypeOf<Codec<bigint>>();
    expectTypeOf(avro(["null", "bytes"])).toEqualTypeOf<Codec<Uint8Array | null>>();
    expectTypeOf(avro(JSON.stringify(order))).toEqualTypeOf<Codec<unknown>>();
    const imported = { type: "record", name: "A", fields: [{ name: "a", type: "int" }] };
    expectTypeOf(avro(imported)).toEqualTypeOf<Codec<unknown>>();
    const generated: TypedAvroSchema<bigint> = { avro: '"long"', longs: "bigint" };
    expectTypeOf(avro(generated)).toEqualTypeOf<Codec<bigint>>();
  });

  it("writes defaults, and names the field that does not fit", async () => {
    const codec = registry().bind(avro(order));
    const payment = { $type: "till.Cash", change: 5 } as const;
    const value = { id: 1, sum: Decimal.parse("12.30"), at: new Date(5), payment };
    const bytes = await written(codec, value);
    expect([...bytes.subarray(0, 6)]).toEqual([0, 0, 0, 0, 1, 2]);
    expect(codec.decode(bytes)).toEqual({ ...value, state: "NEW", history: [], tags: {}, parent: null });
    // @ts-expect-error: it is no symbol
    expect(() => codec.encode({ ...value, history: ["NEW", "LOST"] })).toThrow(
      'history[1]: expected one of NEW, PAID, found "LOST"',
    );
    expect(() => codec.decode(bytes.subarray(0, 7))).toThrow("history: the payload ends early");
  });

  it("registers references, and infers their types", async () => {
    const { bind, all } = registry();
    const zip = { type: "record", name: "post.Zip", fields: [{ name: "code", type: "string" }] } as const;
    const codec = bind(
      avro(
        { type: "record", name: "Parcel", fields: [{ name: "to", type: "post.Zip" }] },
        { references: [zip] },
      ),
    );
    const value = codec.decode(await written(codec, { to: { code: "1" } }));
    expectTypeOf(value).toEqualTypeOf<{ to: { code: string } }>();
    expect(value).toEqual({ to: { code: "1" } });
    expect(all[0]).toMatchObject({
      text: expect.stringContaining('"post.Zip"'),
      imports: [{ name: "post.Zip" }],
    });
  });

  it("converts to the latest schema's scale, and refuses one that does not fit", async () => {
    const { bind } = registry();
    const cents = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 } as const;
    const latest = bind(avro({ ...cents, scale: 3 }));
    await latest.readyToEncode();
    const bytes = await written(bind(avro(cents, { useLatest: true })), Decimal.parse("12.34"));
    expect(String(latest.decode(bytes))).toBe("12.340");
    await expect(bind(avro("int", { useLatest: true })).readyToEncode()).rejects.toMatchObject({
      code: "SCHEMA_REFUSED",
    });
  });

  it("keeps to the precision of the schema that it writes with", async () => {
    const { bind } = registry();
    const cents = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 } as const;
    await bind(avro({ ...cents, precision: 4 })).readyToEncode();
    const codec = bind(avro(cents, { useLatest: true }));
    expect(String(codec.decode(await written(codec, Decimal.parse("12.34"))))).toBe("12.34");
    expect(() => codec.encode(Decimal.parse("12345.67"))).toThrow("too many digits");
  });

  it("does not write with a schema that would round its integers", async () => {
    const { bind } = registry();
    await bind(avro("float")).readyToEncode();
    await expect(bind(avro("long", { useLatest: true })).readyToEncode()).rejects.toThrow("rounded");
  });

  it("does not take a record of another type for its own, unless that is an alias", async () => {
    const { bind } = registry();
    const fields = [{ name: "cents", type: "long" }] as const;
    const refund = await written(bind(avro({ type: "record", name: "pay.Refund", fields })), { cents: 1 });
    const charge = { type: "record", name: "pay.Charge", fields } as const;
    expect(() => bind(avro(charge)).decode(refund)).toThrow(/pay.Refund.*pay.Charge/);
    expect(bind(avro({ ...charge, aliases: ["Refund"] })).decode(refund)).toEqual({ cents: 1 });
  });

  it("keeps a bigint default exact", async () => {
    const { bind } = registry();
    const old = await written(bind(avro({ type: "record", name: "A", fields: [] })), {});
    const fields = [{ name: "n", type: "long", default: 9007199254740993n }] as const;
    const codec = bind(avro({ type: "record", name: "A", fields }, { longs: "bigint" }));
    expect(codec.decode(old)).toEqual({ n: 9007199254740993n });
  });

  it("refuses bad schemas and options when it is called", () => {
    const cyclic: Record<string, unknown> = { type: "array" };
    cyclic.items = cyclic;
    expect(() => avro(cyclic)).toThrow("avro: the schema is invalid: it is cyclic");
    expect(() => avro("Nowhere")).toThrow('the type "Nowhere" is unknown');
    expect(() => avro("int", { references: ["int"] })).toThrow("references[0] must be a record");
    expect(() => avro("int", { longs: "string" as never })).toThrow("longs must be");
    expect(() => avro("int", { lungs: 1 } as never)).toThrow("lungs");
  });
});
