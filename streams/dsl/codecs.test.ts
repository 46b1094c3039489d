// test: the codecs of stores and internal topics return exactly what they were given, or refuse it.
import type { StandardSchemaV1 } from "@standard-schema/spec";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Decimal } from "../../base/decimal.ts";
import { type Codec, int32, json, nullable, string } from "../../client/topics/codecs.ts";
import { topic } from "../../client/topics/topic.ts";
import { StreamsDriver } from "../testing/driver.ts";
import { codecFor, countCodec, jsonCodec, mixedCodec, type NodeCodec } from "./codec-types.ts";
import { StreamsDefinition } from "./definition.ts";
import { store } from "./stores.ts";
import type { Stream } from "./streams-and-tables.ts";
import { sessionWindowed, timeWindowed } from "./windowed-codecs.ts";

function schema<In, Out>(transform: (input: In) => Out): StandardSchemaV1<In, Out> {
  return {
    "~standard": { version: 1, vendor: "test", validate: (input) => ({ value: transform(input as In) }) },
  };
}

const euros = json(schema((cents: number) => cents / 100));
const dated = json(
  schema(({ at, cents }: { at: string; cents: number }) => ({ at: new Date(at), cents: cents / 100 })),
);
const internal = (codec: NodeCodec): Codec<unknown> => codecFor(codec, "value", "test");
const roundTrip = (codec: NodeCodec, value: unknown): unknown =>
  internal(codec).decode(internal(codec).encode(value));

describe("a schema's transform is applied once", () => {
  const input = topic("in", { key: euros, value: nullable(euros) });
  const output = topic("out", { key: json<number>(), value: json<number | null>() });
  type Euros = Stream<number, number | null>;
  const seen = store("seen", { key: euros, value: euros });
  const programs: Record<string, (stream: Euros) => Euros> = {
    repartition: (stream) => stream.repartition("moved"),
    reduce: (stream) =>
      stream
        .groupByKey()
        .reduce("first", (first) => first)
        .toStream(),
    toTable: (stream) => stream.toTable("latest").toStream(),
    suppress: (stream) => stream.toTable("latest").suppress("held", { waitMs: 0 }).toStream(),
    codecs: (stream) => stream.codecs({ key: euros, value: nullable(euros) }).repartition("moved"),
    "the codec arguments of groupBy and aggregate": (stream) =>
      stream
        .groupBy("moved", (_value, key) => key, euros)
        .aggregate("max", { initial: () => 0, add: (max, value) => Math.max(max, value!) }, euros)
        .toStream(),
    "a stream join": (stream) =>
      stream.join(
        stream.filter(() => true),
        { name: "self", beforeMs: 9, afterMs: 9, join: (one, other) => Math.min(one!, other!) },
      ),
    "a foreign-key join": (stream) => {
      const table = stream.toTable("latest");
      return table
        .join(table, { name: "self", foreignKey: (_value, key) => key, join: (_left, right) => right }, euros)
        .toStream();
    },
    "process and its store": (stream) =>
      stream
        .process("keep", {
          stores: { seen },
          key: euros,
          value: euros,
          open:
            ({ stores, forward }) =>
            (value, key) => {
              if (stores.seen.get(key) === null) stores.seen.set(key, value!);
              for (const entry of stores.seen.entries()) forward(...entry);
            },
        })
        .repartition("moved"),
  };

  it.each(Object.keys(programs))("through %s, also after a restart", (name) => {
    const app = new StreamsDefinition("test");
    programs[name]!(app.stream(input)).to(output);
    const driver = new StreamsDriver(app);
    driver.pipe(input, { key: 100, value: 500 });
    driver.restart();
    driver.pipe(input, { key: 100, value: 500 });
    const results = driver.read(output).map(({ key, value }) => `${key}: ${value}`);
    expect(new Set(results)).toEqual(new Set(["1: 5"]));
  });

  it("inside windowed keys, whose bytes stay the same", () => {
    const key = { key: 5, start: 0, end: 10 };
    for (const codec of [timeWindowed(euros, 10), sessionWindowed(euros)]) {
      expect(roundTrip(codec, key)).toEqual(key);
      expect(internal(codec).encode(key)).toEqual(codec.encode(key));
      expect(internal(codec).name).toBe(codec.name);
    }
  });

  it("even if the schema rejects its own output or modifies its input", () => {
    const trimmed = json(schema((text: string) => Number(text.trim())));
    expect(roundTrip(trimmed, 5)).toBe(5);
    const inPlace = json(
      schema((order: { cents: number }) => Object.assign(order, { cents: order.cents / 100 })),
    );
    expect(roundTrip(inPlace, { cents: 5 })).toEqual({ cents: 5 });
  });

  it("while dates and class instances are still revived", () => {
    const value = { at: new Date(7), cents: 5 };
    expect(roundTrip(dated, value)).toStrictEqual(value);
    expect(Buffer.from(internal(dated).encode(value)!).toString()).toBe(JSON.stringify(value));
    const url = new URL("https://example.com/a");
    expect(roundTrip(json(schema((text: string) => new URL(text))), url)).toStrictEqual(url);
  });

  it("and a value that the schema cannot revive is refused", () => {
    const fromSeconds = json(schema((seconds: number) => ({ at: new Date(seconds * 1000) })));
    expect(() => roundTrip(fromSeconds, { at: new URL("https://example.com") })).toThrow(
      /its field "at" is an instance of URL.*give it a codec/,
    );
    const sets = json(schema((items: object) => new Set(Object.values(items))));
    expect(() => roundTrip(sets, new Set([1]))).toThrow("it is an instance of Set");
  });

  it("but a custom codec that is built on json() is left alone", () => {
    const custom = { ...json<number>(), decode: () => 42 };
    expect(roundTrip(custom, 1)).toBe(42);
  });
});

describe("the default JSON codec", () => {
  it.each([
    [new Date(Number.NaN), "it is an instance of Date"],
    [{ tags: [1, new Set()] }, 'its field "tags[1]" is an instance of Set'],
    [{ a: { b: new Map() } }, 'its field "a.b" is an instance of Map'],
    [[Number.NaN], 'its field "[0]" is NaN'],
    [Number.POSITIVE_INFINITY, "it is Infinity"],
    [new Uint16Array(1), "it is an instance of Uint16Array"],
    [new URL("https://example.com"), "it is an instance of URL"],
    [{ run: () => 1 }, 'its field "run" is a function'],
  ])("refuses what JSON would change: %#", (value, message) => {
    expect(() => jsonCodec.encode(value)).toThrow(message);
    expect(() => internal(json()).encode(value)).toThrow("give it a codec");
  });

  it("keeps the types that a schema can bring, wherever they are in a value", () => {
    const part = fc.oneof(
      fc.date({ noInvalidDate: true }),
      fc.bigInt({ min: 2n ** 53n, max: 2n ** 64n }),
      fc.uint8Array().map((bytes) => Buffer.from(bytes)),
      fc.tuple(fc.bigInt(), fc.integer({ min: -9, max: 9 })).map((parts) => new Decimal(...parts)),
    );
    const others = fc.jsonValue().map((value) => JSON.parse(JSON.stringify(value)));
    fc.assert(
      fc.property(part, others, (part, other) => {
        for (const codec of ["json", euros] as const)
          for (const value of [part, [other, { part }]]) expect(roundTrip(codec, value)).toEqual(value);
      }),
    );
  });

  it("accepts all JSON values, undefined properties and data classes", () => {
    fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        for (const codec of [json(), dated])
          expect(JSON.stringify(roundTrip(codec, value))).toBe(JSON.stringify(value));
      }),
    );
    class Point {
      x = 1;
    }
    expect(roundTrip("json", { a: undefined, point: new Point() })).toStrictEqual({ point: { x: 1 } });
  });

  it("holds only numbers that it would return unchanged, as does the codec of counts", () => {
    const numbers = [1, 1.5, -0, Number.NaN, 2 ** 53];
    expect(numbers.filter(jsonCodec.holds)).toEqual([1, 1.5, 2 ** 53]);
    expect(numbers.filter(countCodec.holds)).toEqual([1]);
  });
});

describe("merged streams", () => {
  const custom = (): Codec<string> => ({ ...string(), name: "custom" });

  it("keep a codec that was created once for each topic", () => {
    const app = new StreamsDefinition("test");
    const [a, b] = ["a", "b"].map((name) => topic(name, { key: string(), value: int32() }));
    const sums = app
      .stream([a!, b!])
      .groupByKey()
      .sum("sums", (value) => value);
    const counts = app.stream(a!).merge(app.stream(b!)).groupByKey().count("counts");
    const driver = new StreamsDriver(app);
    driver.pipe(a!, { key: "k", value: 2 });
    driver.pipe(b!, { key: "k", value: 3 });
    expect([driver.get(sums, "k"), driver.get(counts, "k")]).toEqual([5, 2]);
  });

  it("ignore nullable, and give a stream without a codec that of the first", () => {
    expect(internal(mixedCodec([string(), nullable(string()), "json"])).name).toBe("string");
    expect(internal(mixedCodec([nullable(string()), string()])).name).toBe("string or null");
  });

  it("need a choice if their codecs differ", () => {
    const pairs = [
      [string(), int32()],
      [custom(), custom()],
      [timeWindowed(string(), 1), timeWindowed(string(), 2)],
    ];
    for (const pair of pairs) expect(() => internal(mixedCodec(pair))).toThrow("choose one with .codecs(");
  });

  it("with different schemas never read a value through the wrong one", () => {
    const merged = mixedCodec([euros, dated, "json"]);
    for (const value of [5, { at: new Date(7), cents: 5 }, { other: true }])
      expect(roundTrip(merged, value)).toStrictEqual(value);
    expect(() => roundTrip(merged, { at: new Date(7).toISOString() })).toThrow('its field "at" is a string');
  });
});
