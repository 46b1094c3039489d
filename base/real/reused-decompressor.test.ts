// test: a reused context gives the results of a new one, whatever it was given before.
import { constants, zstdCompressSync } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../virtual/seeded-random.ts";
import { realCodecs } from "./codecs.ts";
import { reusedOutputBytes } from "./reused-decompressor.ts";

const { compress, decompress } = realCodecs;

describe.each(["gzip", "zstd"] as const)("borrowed %s", (name) => {
  const outcome = (bytes: Uint8Array, maxBytes: number, isBorrowed: boolean): string | null => {
    try {
      return Buffer.from(decompress(name, bytes, maxBytes, isBorrowed)).toString("hex");
    } catch {
      return null;
    }
  };

  it("reuses its buffer on this version of Node, but not for results that are kept", () => {
    const packed = compress(name, Buffer.alloc(10_000));
    const { buffer } = decompress(name, packed, 1e6, true);
    expect(decompress(name, packed, 1e6, true).buffer === buffer).toBe(true);
    expect(decompress(name, packed, 1e6).buffer === buffer).toBe(false);
  });

  it.each([-1, 0, 1, reusedOutputBytes, 2_500_000])("handles %d bytes more than its buffer", (more) => {
    const plain = Buffer.alloc(reusedOutputBytes + more, "an odd length");
    const packed = compress(name, plain);
    expect(() => decompress(name, packed, plain.length - 1, true)).toThrow("bytes allowed");
    expect(plain.equals(decompress(name, packed, plain.length, true))).toBe(true);
  });

  it("accepts and refuses what Node's own function does, also after damaged input", () => {
    const input = fc.record({
      text: fc.string({ maxLength: 60 }),
      repeats: fc.nat(1_000),
      // Java writes no content size.
      hasSize: fc.boolean(),
      flips: fc.array(fc.tuple(fc.nat(), fc.nat(7)), { maxLength: 2 }),
      cut: fc.option(fc.nat(100), { freq: 2 }),
      end: fc.constantFrom("none", "none", "none", "zeros", "junk", "again"),
      maxBytes: fc.constantFrom(100, 1e6),
    });
    const property = fc.property(input, ({ text, repeats, hasSize, flips, cut, end, maxBytes }) => {
      const plain = Buffer.from(text.repeat(repeats));
      const params = { [constants.ZSTD_c_contentSizeFlag]: Number(hasSize) };
      const intact = name === "zstd" ? zstdCompressSync(plain, { params }) : compress(name, plain);
      const ends = { none: [], zeros: [Buffer.alloc(5)], junk: [Buffer.from("junk")], again: [intact] };
      const bytes = Buffer.concat([intact, ...ends[end]]);
      for (const [at, bit] of flips) bytes[at % bytes.length]! ^= 1 << bit;
      const damaged = bytes.subarray(0, cut ?? bytes.length);
      expect(outcome(damaged, maxBytes, true)).toBe(outcome(damaged, maxBytes, false));
      expect(outcome(intact, 1e6, true)).toBe(plain.toString("hex"));
    });
    fc.assert(property, { numRuns: 3_000 });
  });
});

it("refuses zstd with matches beyond its window, although the context has a larger one", () => {
  const noise = new SeededRandom(1).bytes(1_000);
  const plain = Buffer.concat([noise, Buffer.alloc(900_000), noise]);
  const frame = zstdCompressSync(plain, { params: { [constants.ZSTD_c_contentSizeFlag]: 0 } });
  expect(plain.equals(decompress("zstd", frame, 1e6, true))).toBe(true);
  // 128 KiB.
  frame[5] = 7 << 3;
  expect(() => decompress("zstd", frame, 1e6)).toThrow(/corrupt/i);
  expect(() => decompress("zstd", frame, 1e6, true)).toThrow(/corrupt/i);
});
