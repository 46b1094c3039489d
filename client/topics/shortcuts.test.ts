// test: the shortcuts of the text codecs give the same values, bytes and errors as `decode` and `encode`.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { realCodecs as codecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { bytesOf, utf8Part } from "../../proto/batch/byte-span.ts";
import { partitionOfKey } from "../producer/accumulator.ts";
import { type Codec, json, rangeDecoderOf, string, textWriterOf } from "./codecs.ts";

const odd = fc.constantFrom("a", "é", "€", "😀", "\ud800", "\udc00", "\ufffd", "\ufeff", "\0");
const texts = fc.oneof(fc.string({ maxLength: 100, size: "max" }), fc.string({ unit: odd, maxLength: 30 }));
const encoded = fc.oneof(texts, fc.json()).map((text) => Buffer.from(text));
const damaged = fc
  .tuple(encoded, fc.uint8Array({ maxLength: 3 }), encoded)
  .map((parts) => Buffer.concat(parts));
const positive = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value: unknown) =>
      typeof value === "number" && value > 0 ? { value: -value } : { issues: [{ message: "not positive" }] },
  },
} as const;

function outcome(run: () => unknown): unknown {
  try {
    return { value: run() };
  } catch (error) {
    return String(error);
  }
}

describe.each<[string, Codec<unknown, never>]>([
  ["string", string()],
  ["json", json()],
  ["json with a schema", json(positive)],
])("%s", (_, codec) => {
  it("decodes a range like a view of it", () => {
    const decode = rangeDecoderOf(codec)!;
    fc.assert(
      fc.property(fc.oneof(encoded, damaged), (bytes) => {
        const around = Buffer.from([0xe2, ...bytes, 0x82, 0xac]);
        expect(outcome(() => decode(around, 1, 1 + bytes.length))).toEqual(
          outcome(() => codec.decode(bytes)),
        );
      }),
    );
  });

  it("writes the text of the bytes that it encodes", () => {
    const textOf = textWriterOf(codec)!;
    fc.assert(
      fc.property(fc.oneof(texts, fc.integer(), fc.anything({ withBigInt: true })), (value) => {
        expect(outcome(() => Buffer.from(textOf(value)))).toEqual(
          outcome(() => codec.encode(value as never)),
        );
      }),
    );
  });

  it("has no shortcut for a function that was replaced", () => {
    expect(rangeDecoderOf({ ...codec, decode: () => 1 })).toBeNull();
    expect(textWriterOf({ ...codec, encode: () => null })).toBeNull();
  });
});

describe("a span of text", () => {
  it("gives the same batch and the same partition as a Buffer", () => {
    fc.assert(
      fc.property(texts, texts, (key, value) => {
        const spans = { key: utf8Part(key), value: utf8Part(value), timestamp: 1 };
        const buffers = { key: Buffer.from(key), value: Buffer.from(value), timestamp: 1 };
        expect(buildBatch({ records: [spans], codecs })).toEqual(buildBatch({ records: [buffers], codecs }));
        expect(partitionOfKey(spans.key, 1_009)).toBe(partitionOfKey(buffers.key, 1_009));
      }),
    );
  });

  it("is complete at the end of a pool, and does not change afterwards", () => {
    const all = Array.from({ length: 300 }, (_, index) => `${index}${"€".repeat((index * 7) % 2_100)}`);
    const parts = all.map(utf8Part);
    expect(parts.every((part, index) => Buffer.from(all[index]!).equals(bytesOf(part)!))).toBe(true);
  });
});
