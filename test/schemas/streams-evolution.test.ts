// test: whatever an application reads from an input whose schema has evolved passes through its internal
// topics and stores unchanged.
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { Decimal } from "../../base/decimal.ts";
import { type Codec, json, string, topic } from "../../client/index.ts";
import { ProtobufSchema } from "../../registry/formats/protobuf/protobuf-schema.ts";
import { avro, jsonSchema, protobuf, registered } from "../../registry/index.ts";
import { codecFor } from "../../streams/dsl/codec-types.ts";
import { type Stream, Streams, StreamsDriver, type Table } from "../../streams/index.ts";
import { protoText } from "./proto-files.ts";

/** The compiler knows nothing of what a later schema adds. */
type Row = Readonly<Record<string, string>>;
const asRows = (codec: unknown): Codec<Row> => codec as Codec<Row>;

const avroRow = (types: Record<string, unknown>): Codec<Row> => {
  const fields = Object.entries(types).map(([name, type]) => ({ name, type }));
  return asRows(avro(JSON.stringify({ type: "record", name: "Row", fields })));
};
const protoRow = (fields: string): Codec<Row> =>
  asRows(
    protobuf(
      new ProtobufSchema(protoText(`syntax = "proto3"; message Row { ${fields} }`), true).message("Row"),
    ),
  );
const jsonRow = (shape: z.ZodRawShape): Codec<Row> => asRows(jsonSchema(z.object(shape)));
const decimal = (precision: number, scale: number) => ({
  type: "bytes",
  logicalType: "decimal",
  precision,
  scale,
});
const zodBigint = z.unknown().pipe(z.coerce.bigint());
const dynamic = asRows(registered());
const large = 2n ** 53n + 1n;

interface Evolution {
  readonly reader: Codec<Row>;
  readonly writer: Codec<Row>;
  readonly row: object;
  /** The operators to leave out, because the program's own schema or function has no room for the row. */
  readonly except?: RegExp;
}

const evolutions: Record<string, Evolution> = {
  "Avro, a reader with longs": {
    reader: avroRow({ id: "long" }),
    writer: avroRow({ id: "int" }),
    row: { id: 5 },
  },
  "Avro, a wider decimal": {
    reader: avroRow({ price: decimal(4, 2) }),
    writer: avroRow({ price: decimal(12, 4) }),
    row: { price: Decimal.parse("123456.7891") },
    except: /the key/,
  },
  "Avro, read with any schema": {
    reader: dynamic,
    writer: avroRow({
      id: "long",
      at: { type: "long", logicalType: "timestamp-millis" },
      price: decimal(4, 2),
      photo: "bytes",
    }),
    row: { id: large, at: new Date(7), price: Decimal.parse("1.50"), photo: Buffer.of(1) },
  },
  "Avro, NaN with any schema": {
    reader: dynamic,
    writer: avroRow({ ratio: "double" }),
    row: { ratio: Number.NaN },
    except: /function/,
  },
  "Protobuf, an int64": {
    reader: protoRow("int32 id = 1;"),
    writer: protoRow("int64 id = 1;"),
    row: { id: 5n },
  },
  "Protobuf, a new field": {
    reader: protoRow("int32 id = 1;"),
    writer: protoRow("int32 id = 1; string note = 2;"),
    row: { id: 5, note: "new" },
  },
  "Protobuf, read with any schema": {
    reader: dynamic,
    writer: protoRow("int64 id = 1;"),
    row: { id: large },
  },
  "JSON Schema, a small bigint": {
    reader: jsonRow({ id: zodBigint }),
    writer: jsonRow({ id: z.int32() }),
    row: { id: 5 },
    except: /function/,
  },
  "JSON Schema, a large bigint beside a large number": {
    reader: jsonRow({ id: zodBigint, mass: z.number() }),
    writer: jsonRow({ id: zodBigint, mass: z.number() }),
    row: { id: large, mass: 1e20 },
  },
  "JSON Schema, an undeclared bigint": {
    reader: asRows(jsonSchema(z.looseObject({}))),
    writer: jsonRow({ id: zodBigint }),
    row: { id: large },
  },
  "JSON Schema, read with any schema": {
    reader: dynamic,
    writer: jsonRow({ id: zodBigint }),
    row: { id: large },
  },
  "JSON with long integers": {
    reader: json({ longIntegers: "bigint" }),
    writer: json({ longIntegers: "bigint" }),
    row: { id: large },
  },
};

type Rows = Stream<Row, Row>;
type Program = (input: Rows, others: Table<string, string>, see: (row: Row | null) => number) => unknown;

/** The key and the value are the same row. */
const byName = (input: Rows): Stream<string, Row> => input.selectKey(() => "k").codecs({ key: string() });
const programs: Record<string, Program> = {
  "a repartition": (input, _, see) => byName(input).repartition("moved").forEach(see),
  "a table and a buffer": (input, _, see) =>
    byName(input).toTable("latest").suppress("held", { waitMs: 0 }).toStream().forEach(see),
  "an aggregate of a table": (input, _, see) =>
    byName(input)
      .toTable("latest")
      .groupBy("moved", () => 1)
      .aggregate("last", {
        initial: () => 0,
        add: (count, row) => count + see(row),
        subtract: (count) => count - 1,
      }),
  "the right side of a foreign-key join": (input, others, see) =>
    others.join(byName(input).toTable("latest"), {
      name: "joined",
      foreignKey: (name) => name,
      join: (_name, row) => see(row),
    }),
  "the result of a function": (input, others, see) =>
    byName(input)
      .toTable("latest")
      .join(others, { name: "joined", foreignKey: () => "other", join: (row) => ({ ...row }) })
      .toStream()
      .forEach(see),
  "the key of a table": (input, _, see) =>
    input
      .repartition("moved")
      .toTable("latest")
      .toStream()
      .forEach((_row, key) => void see(key)),
  "the key that a function returns": (input, _, see) =>
    input
      .groupBy("moved", (_row, key) => ({ ...key }))
      .count("counts")
      .toStream()
      .forEach((_count, key) => void see(key)),
};

describe.each(Object.entries(evolutions))("%s", (_, { reader, writer, row, except }) => {
  const names = Object.keys(programs).filter((name) => except?.test(name) !== true);
  it.each(names)("passes through %s", (name) => {
    const app = new Streams("app");
    const others = topic("others", { key: string(), value: string() });
    const input = app.stream(topic("in", { key: reader, value: reader }));
    const read: unknown[] = [];
    const seen: unknown[] = [];
    input.forEach((value) => void read.push(value));
    programs[name]!(input, app.table(others), (value) => seen.push(value));
    const driver = new StreamsDriver(app);
    driver.pipe(others, { key: "other", value: "k" });
    for (let round = 0; round < 2; round++) {
      driver.pipe(topic("in", { key: writer, value: writer }), { key: row as Row, value: row as Row });
      driver.restart();
    }
    const plain = (value: unknown): unknown => structuredClone(value);
    expect(seen.map(plain)).toEqual(read.map(plain));
  });
});

it("a key has the same bytes in a store when its JSON Schema changes to a bigint", () => {
  const codecs = [z.number(), zodBigint].map((id) =>
    codecFor(jsonRow({ id }) as Codec<unknown>, "key", "test"),
  );
  expect(codecs[1]!.encode({ id: 5n })).toEqual(codecs[0]!.encode({ id: 5 }));
});

it("a value that a function has changed is not replaced by the one that was read", () => {
  const { reader, writer, row } = evolutions["Avro, a wider decimal"]!;
  const app = new Streams("app");
  app
    .stream(topic("in", { key: string(), value: reader }))
    .mapValues((value): Row => Object.assign(value, { price: Decimal.parse("0.001") }))
    .codecs({ value: reader })
    .repartition("moved")
    .forEach(() => {});
  const record = { key: "k", value: row as Row };
  expect(() => new StreamsDriver(app).pipe(topic("in", { key: string(), value: writer }), record)).toThrow(
    "price",
  );
});
