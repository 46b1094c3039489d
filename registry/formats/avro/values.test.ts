// test: exact values, unions, logical types, messages, and the limits on schemas and payloads.
import { describe, expect, it } from "vitest";
import { Decimal } from "../../../base/decimal.ts";
import { avroProblems, logicalChanges } from "./compatibility.ts";
import { payloadDecoder } from "./decoder.ts";
import { dynamicAvro } from "./dynamic.ts";
import { payloadEncoder } from "./encoder.ts";
import { parseAvro } from "./parse.ts";
import { lookupKeyOf, printAvro } from "./print.ts";
import type { AvroType, ValueForm } from "./schema.ts";
import { avroTypeModule } from "./type-module.ts";

function parse(schema: unknown, isStrict = true): AvroType {
  return parseAvro({ text: JSON.stringify(schema), imports: [] }, { isStrict }).root;
}

function record(name: string, fields: Record<string, unknown>, defaults: object = {}): object {
  const list = Object.entries(fields).map(([key, type]) => ({
    name: key,
    type,
    default: Object.getOwnPropertyDescriptor(defaults, key)?.value,
  }));
  return { type: "record", name, fields: list };
}

const hexOf = (schema: unknown, value: unknown): string =>
  Buffer.from(payloadEncoder(parse(schema), "number")(value)).toString("hex");

function read(writer: unknown, hex: string, reader = writer, form: ValueForm = "number"): unknown {
  return payloadDecoder(parse(writer, false), parse(reader, false), form)(Buffer.from(hex, "hex"));
}

const resolved = (writer: unknown, value: unknown, reader: unknown, form?: ValueForm): unknown =>
  read(writer, hexOf(writer, value), reader, form);
const time = (logicalType: string): object => ({
  type: logicalType === "date" ? "int" : "long",
  logicalType,
});
const decimal = (scale: number): object => ({ type: "bytes", logicalType: "decimal", precision: 30, scale });

describe("values", () => {
  it("never rounds a long", () => {
    for (const value of [-4503599627370497, 2 ** 53 - 1, 1 - 2 ** 53, 2 ** 31, -(2 ** 31) - 1]) {
      expect(resolved("long", value, "long")).toBe(value);
    }
    for (const value of [2n ** 53n, -(2n ** 53n), 2n ** 63n - 1n, -(2n ** 63n)]) {
      expect(resolved("long", value, "long", "bySize")).toBe(value);
    }
    const order = record("Order", { id: "long" });
    expect(() => resolved(order, { id: 2n ** 53n }, order)).toThrow(/^id: .* longs: "bigint"/);
    expect(() => hexOf("long", 2 ** 53)).toThrow("may have been rounded");
    expect(() => hexOf("long", 2n ** 63n)).toThrow("64 bits");
  });

  it("converts by the writer's logical type", () => {
    expect(String(resolved(decimal(2), Decimal.parse("12.34"), decimal(3)))).toBe("12.34");
    expect(resolved(time("timestamp-millis"), new Date(7), time("timestamp-micros"))).toBe(7000);
    expect(resolved(time("timestamp-micros"), 7, time("timestamp-nanos"))).toBe(7000n);
    expect(resolved(time("date"), new Date("2024-10-04"), time("timestamp-millis"))).toEqual(
      new Date("2024-10-04"),
    );
    expect(() => resolved(time("timestamp-micros"), 7001, time("timestamp-millis"))).toThrow("exactly");
    expect(() => hexOf(time("date"), new Date(1))).toThrow("midnight UTC");
    const before = parse(record("A", { sum: ["null", decimal(2)], at: time("timestamp-millis") }));
    const after = parse(record("A", { sum: ["null", decimal(3)], at: time("timestamp-micros") }));
    expect(logicalChanges(before, after)).toEqual([
      "at changes from timestamp-millis to timestamp-micros",
      "sum changes its scale from 2 to 3",
    ]);
  });

  it("promotes by what the bytes mean, exactly or not at all", () => {
    const price = Decimal.parse("19.90");
    expect(resolved("string", "19.90", ["null", decimal(2)])).toEqual(price);
    expect(resolved(decimal(2), price, "string")).toBe("19.90");
    expect(String(read({ ...decimal(-2), precision: 1 }, "07", decimal(2)))).toBe("700");
    expect(String(read("bytes", "07", decimal(2)))).toBe("0.07");
    expect(resolved("bytes", Buffer.from("\ufffd"), "string")).toBe("\ufffd");
    expect(resolved("long", 2n ** 60n, "float")).toBe(2 ** 60);
    const fixed = (more: object): object => ({ type: "fixed", name: "F", size: 12, ...more });
    const sum = fixed({ logicalType: "decimal", precision: 9 });
    for (const [writer, value, reader, problem] of [
      ["string", "1,5", decimal(2), "no decimal number"],
      ["string", "", decimal(2), "no decimal number"],
      ["bytes", Buffer.from("19.90"), { ...decimal(2), precision: 9 }, "no decimal of 9 digits"],
      ["bytes", Buffer.from([0xff]), "string", "not valid UTF-8"],
      [{ type: "bytes", logicalType: "big-decimal" }, Buffer.from("1"), "string", "as big-decimal"],
      [fixed({ logicalType: "duration" }), Buffer.alloc(12), sum, "as duration"],
      [decimal(2), price, decimal(31), "with the scale 2"],
      ["int", 2 ** 24 + 1, "float", "exactly"],
      ["long", 2n ** 53n + 1n, "double", "exactly"],
    ]) {
      expect(() => resolved(writer, value, reader)).toThrow(problem as string);
    }
    expect(logicalChanges(parse("string"), parse(decimal(2)))).toEqual([
      "the schema changes from text to decimal",
    ]);
  });

  it("remembers a branch without a trace in the value", () => {
    const retry = record("Retry", { attempts: "int" }, { attempts: 3 });
    const union = [retry, { type: "map", values: "int" }];
    const empty = read(union, "0200") as object;
    expect(
      [empty, Object.assign(read(union, "0200") as object, { attempts: 1 }), {}].map((each) =>
        hexOf(union, each).slice(0, 2),
      ),
    ).toEqual(["02", "02", "00"]);
    expect(Reflect.ownKeys(empty)).toEqual([]);
    expect(hexOf([...union, record("B", {})], Object.assign(empty, { $type: "B" }))).toBe("04");
    for (const [schema, hex] of [
      [record("A", { n: ["int", "long"] }), "0202"],
      [{ type: "map", values: ["int", "long"] }, "02026e020200"],
    ] as const) {
      const value = read(schema, hex) as object;
      expect(Reflect.ownKeys(value)).toEqual(["n"]);
      expect(hexOf(schema, value)).toBe(hex);
    }
  });

  it("does not follow a mark to a branch with another logical type", () => {
    const plain = record("A", { n: ["int", "long"] });
    const timed = record("A", { n: ["int", { type: "long", logicalType: "timestamp-micros" }] });
    expect(hexOf(timed, read(plain, "020a"))).toBe("000a");
    expect(hexOf(timed, read(timed, "020a"))).toBe("020a");
  });

  it("refuses nothing in a field that the reader skips", () => {
    for (const [gone, hex] of [
      ["string", "02ff"],
      [{ type: "string", logicalType: "uuid" }, "02ff"],
      [["null", "bytes", "string"], "0402ff"],
      [{ type: "array", items: record("B", { text: "string" }) }, "0202ff00"],
      [{ type: "map", values: "string" }, "0202ff02ff00"],
      [["float", "int"], `02${hexOf("int", 2 ** 24 + 1)}`],
      [["double", "long"], `02${hexOf("long", 2n ** 53n + 1n)}`],
    ]) {
      const writer = record("A", { gone, n: "int" });
      const reader = record("A", { n: "int" });
      expect(read(writer, `${hex}02`, reader)).toEqual({ n: 1 });
      expect(read(writer, `${hex}02`, reader, "raw")).toEqual([1]);
    }
  });

  it("writes the first branch that holds a value exactly", () => {
    const numbers = ["int", "long", "float", "double"];
    expect([1, 2 ** 40, 0.5, 0.1].map((value) => hexOf(numbers, value).slice(0, 2))).toEqual([
      "00",
      "02",
      "04",
      "06",
    ]);
    expect(hexOf(["string", "int", "float"], 0.1)).toBe("04cdcccc3d");
    const objects = [{ type: "map", values: "string" }, record("A", { n: "int" }), record("B", { n: "int" })];
    expect([{ n: "" }, { n: 1 }, { $type: "B", n: 1 }].map((value) => hexOf(objects, value))).toEqual([
      "0002026e0000",
      "0202",
      "0402",
    ]);
    expect(() => hexOf(objects.slice(1), { $type: "C", n: 1 })).toThrow("$type to be one of A, B");
  });

  it("treats __proto__ and constructor as ordinary names", () => {
    const schema = record(
      "A",
      JSON.parse('{"__proto__":{"type":"map","values":"int"},"constructor":"int"}'),
      {
        constructor: 3,
      },
    );
    const value = resolved(schema, JSON.parse('{"__proto__":{"__proto__":1}}'), schema);
    expect(JSON.stringify(value)).toBe('{"__proto__":{"__proto__":1},"constructor":3}');
    expect(Object.getPrototypeOf(value)).toBe(Object.prototype);
  });

  it("gives each record its own copy of a default", () => {
    const reader = parse(record("A", { list: { type: "array", items: "int" } }, { list: [1] }));
    const decode = payloadDecoder(parse(record("A", {})), reader, "number");
    (decode(new Uint8Array()) as { list: number[] }).list.push(2);
    expect(decode(new Uint8Array())).toEqual({ list: [1] });
  });

  it("keeps a type without a namespace apart from a local one when it prints", () => {
    const fixed = (name: string, size: number): object => ({ type: "fixed", name, size });
    const root = parse(record("a.R", { bare: fixed(".X", 1), local: fixed("X", 2), again: ".X" }));
    expect(parse(JSON.parse(printAvro(root)))).toEqual(root);
  });

  it("writes no length before top-level bytes", () => {
    expect(hexOf("bytes", Buffer.from("ab"))).toBe("6162");
    expect(read("bytes", "6162")).toEqual(Buffer.from("ab"));
  });

  it("takes only text for base64 of which nothing would be dropped", () => {
    const open = (text: string) => dynamicAvro.open({ type: "AVRO", text, imports: [] });
    for (const json of ['"hello"', '"AP8=AP8="', '"a"', '"hi"']) {
      expect(() => open('"bytes"').fromJson(json)).toThrow("expected base64");
      const either = open('["bytes","string"]');
      expect(either.toJson(either.fromJson(json))).toBe(json);
    }
    for (const json of ['"+/8="', '"-_8"']) expect([...open('"bytes"').fromJson(json)]).toEqual([251, 255]);
  });

  it("names a union's branch in JSON only if the bare value would be read as another", () => {
    const at = '"2024-02-29T10:00:00.000Z"';
    for (const [union, json] of [
      [["bytes", "string"], '{"$type":"string","$value":"abcd"}'],
      [["string", "bytes"], '{"$type":"bytes","$value":"AP8="}'],
      [["double", "string"], '{"$type":"string","$value":"NaN"}'],
      [["string", time("timestamp-millis")], `{"$type":"long","$value":${at}}`],
      [["long", "double"], '{"$type":"double","$value":100000000000000000}'],
      [["long", "double"], "1.5"],
      [["null", time("timestamp-millis")], at],
      [["null", "string", "int"], '"7"'],
    ]) {
      const schema = dynamicAvro.open({ type: "AVRO", text: JSON.stringify(union), imports: [] });
      expect(schema.toJson(schema.fromJson(json as string))).toBe(json);
    }
  });

  it("refuses half of a surrogate pair", () => {
    const schema = dynamicAvro.open({ type: "AVRO", text: '{"type":"map","values":"string"}', imports: [] });
    for (const json of ['{"a":"\\ud800"}', '{"\\udc00":""}']) {
      expect(() => schema.fromJson(json)).toThrow("half of a surrogate pair");
    }
  });

  it("converts to JSON and back", () => {
    const fields = {
      id: "long",
      sum: decimal(2),
      at: time("timestamp-millis"),
      b: ["null", "bytes"],
      d: "double",
    };
    const schema = dynamicAvro.open({ type: "AVRO", text: JSON.stringify(record("A", fields)), imports: [] });
    const json =
      '{"id":9007199254740993,"sum":12345678901234567890.10,' +
      '"at":"2024-02-29T10:00:00.000Z","b":"AP8=","d":"NaN"}';
    expect(schema.toJson(schema.fromJson(json))).toBe(json);
    expect(() => schema.fromJson(json.replace("02-29", "02-30"))).toThrow("at: expected an ISO 8601 date");
    expect(() => schema.fromJson(json.replace(".10", ".105"))).toThrow(/^sum: .* 2 decimal places/);
    expect(() => schema.fromJson(json.replace('"id"', '"di"'))).toThrow("di: record A has no such field");
  });
});

describe("names", () => {
  const side = { type: "enum", name: "Side", symbols: ["BUY"] };

  it("may be used before their definition, which is printed at the first use", () => {
    const early = record("n.A", { b: "m.B", c: record("m.C", { b: record("B", { c: ["null", "C"] }) }) });
    const late = record("n.A", { b: record("m.B", { c: ["null", record("C", { b: "B" })] }), c: "m.C" });
    expect(printAvro(parse(early))).toBe(printAvro(parse(late)));
    expect(() => parse(record("A", { a: "Side", b: side, c: side }))).toThrow("Side is defined twice");
    expect(() => parse(["Side", side])).toThrow("the union has enum Side twice");
  });
});

describe("messages", () => {
  it("name the field and the remedy, in both directions", () => {
    const order = (line: Record<string, unknown>): AvroType =>
      parse(record("Order", { lines: { type: "array", items: record("Line", line) } }));
    expect(avroProblems(order({ tax: "int" }), order({}), "reader")).toMatchObject([
      { problem: "lines[].tax is new and has no default", remedy: "Give it one." },
    ]);
    expect(avroProblems(order({ tax: "int" }), order({}), "writer")).toMatchObject([
      { problem: "lines[].tax is removed and had no default" },
    ]);
  });
});

describe("limits", () => {
  /** Each record has two of the one before, so the last has 2^60 values in no bytes. */
  const doubling = (defaults: object): object[] =>
    Array.from({ length: 60 }, (_, i) =>
      record(`A${i}`, i ? { a: `A${i - 1}`, b: `A${i - 1}` } : {}, defaults),
    );

  it("refuse five bytes that announce millions of items", () => {
    expect(() => read({ type: "array", items: "null" }, "80b4891300")).toThrow("more than 1000000 items");
    expect(() => read({ type: "array", items: "int" }, "80b4891300")).toThrow("20000000 items in 1 bytes");
    expect(() => read({ type: "map", values: "null" }, "80b4891300")).toThrow("ends early");
    expect(() => read("string", "80b4891300")).toThrow("announces 20000000 bytes");
  });

  it("refuse values that are too deep, cyclic or endless", () => {
    const list = record("L", { next: ["null", "L"] });
    const cyclic: { next: unknown } = { next: null };
    cyclic.next = cyclic;
    expect(() => hexOf(list, cyclic)).toThrow("nested more than 100 deep");
    expect(() => read(list, "02".repeat(5000))).toThrow("nested more than 100 deep");
    expect(() => read(record("L", { next: "L" }), "")).toThrow("nested more than 100 deep");
    expect(() => read(doubling({}), "76")).toThrow("take no bytes");
  });

  it("keep what takes no bytes in proportion to the payload", () => {
    const empties = { type: "array", items: record("E", {}) };
    const some = (length: number): object[] => Array.from({ length }, () => ({}));
    expect(() => read(empties, "80897a00")).toThrow("take no bytes");
    expect(() => read({ type: "array", items: "null" }, "80897a00")).toThrow("take no bytes");
    expect(() => hexOf(empties, some(20_000))).toThrow("take no bytes");
    expect(resolved(empties, some(10_000), empties)).toHaveLength(10_000);
    const marks = { type: "array", items: ["null", record("E", {})] };
    expect(resolved(marks, some(5000), marks)).toHaveLength(5000);
  });

  it("do not count the defaults that a reader adds", () => {
    const rows = (fields: Record<string, unknown>, defaults = {}): object => ({
      type: "array",
      items: record("R", fields, defaults),
    });
    const reader = rows(
      { note: "string", tags: { type: "array", items: "string" } },
      { note: "", tags: ["x".repeat(1000)] },
    );
    expect(resolved(rows({}), new Array(5000).fill({}), reader)).toHaveLength(5000);
  });

  it("refuse schemas that are too large, too deep or cyclic", () => {
    const nested = (depth: number): unknown =>
      depth === 0 ? "int" : record(`R${depth}`, { a: nested(depth - 1) });
    expect(lookupKeyOf(parse(nested(100)))).toContain("R100");
    expect(() => parse(nested(101))).toThrow("nested more than");
    expect(() => parseAvro({ text: "[".repeat(100_000), imports: [] })).toThrow("nested more than");
    expect(() => parse({ type: "int", doc: "x".repeat(1 << 20) })).toThrow("larger than");
    expect(() => parse(record("A", { x: ["null", record("B", { a: "A" })], y: "B" }))).toThrow(
      "A.y: the schema is cyclic",
    );
    expect(() => parse(record("A", { a: ["null", "A"] }, { a: {} }))).toThrow("the default is invalid");
    expect(() => parse(doubling({ a: {}, b: {} }))).toThrow("too many fields");
    const huge = { type: "fixed", name: "F", size: 2 ** 31 - 1 };
    expect(() => parse(record("A", { f: huge }, { f: "" }))).toThrow("too many fields");
  });

  it("allow a chain of names that is longer than the stack", () => {
    const chain = Array.from({ length: 6000 }, (_, i) => record(`A${i}`, i ? { a: `A${i - 1}` } : {}));
    const imports = [{ name: "chain", text: JSON.stringify(chain) }];
    const { root } = parseAvro({ text: '"A5999"', imports });
    expect(avroProblems(root, root, "reader")).toEqual([]);
    expect(() => payloadDecoder(root, root, "raw")(new Uint8Array())).toThrow("nested more than");
  });
});

describe("the module of types", () => {
  it("declares the values that are read and written", () => {
    const schema = record("shop.Order", { id: "long", sum: ["null", decimal(2)] }, { sum: null });
    const text = avroTypeModule([
      { name: "orders-value", schema: { text: JSON.stringify(schema), imports: [] } },
    ]);
    expect(text).toContain("export interface OrdersValue {\n  id: number;\n  sum: null | Decimal;\n}");
    expect(text).toContain("  sum?: null | Decimal | undefined;\n");
    expect(text).toContain(
      "export const ordersValueSchema: TypedAvroSchema<OrdersValue, OrdersValueInput> = {",
    );
  });
});
