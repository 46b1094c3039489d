// test: checksums and compressions against known bytes, against each other, and against bombs and damage.
import { constants, deflateRawSync, gzipSync, zstdCompressSync } from "node:zlib";
import * as fc from "fast-check";
import lz4 from "lz4-napi";
import snappy from "snappy";
import { describe, expect, it } from "vitest";
import { limits } from "../limits.ts";
import type { CompressionName } from "../ports/codecs.ts";
import { SeededRandom } from "../virtual/seeded-random.ts";
import { createCodecs, realCodecs } from "./codecs.ts";
import { xerialHeader } from "./compressed-frames.ts";

const names: readonly CompressionName[] = ["none", "gzip", "snappy", "lz4", "zstd"];
const { compress, decompress, crc32c } = realCodecs;
const portable = createCodecs((name) => {
  throw new Error(`${name} has no native binding`);
});
const noise = new SeededRandom(1).bytes(70_010);
const crc32cByTable = portable.crc32c;
const variants = [
  ...names.map((name) => ({ name, title: name, ...realCodecs })),
  ...(["snappy", "lz4"] as const).map((name) => ({ name, title: `${name} in JavaScript`, ...portable })),
];

describe("CRC-32C", () => {
  it("has the check value of RFC 3720", () => {
    for (const checksum of [crc32c, crc32cByTable]) {
      expect(checksum(Buffer.from("6789"), checksum(Buffer.from("12345")))).toBe(0xe3069283);
      expect(checksum(new Uint8Array(0), 0xe3069283)).toBe(0xe3069283);
      expect(checksum(Buffer.from("123456789"))).toBe(0xe3069283);
      expect(checksum(new Uint8Array(32))).toBe(0x8a9136aa);
      expect(checksum(new Uint8Array(32).fill(0xff))).toBe(0x62a8ab43);
      expect(checksum(new Uint8Array(0))).toBe(0);
    }
  });

  it("is the same in the native and the table version, for any view", () => {
    const property = fc.property(fc.uint8Array({ maxLength: 500 }), fc.nat(500), (bytes, cut) => {
      const view = bytes.subarray(cut);
      expect(crc32c(view)).toBe(crc32cByTable(view));
    });
    fc.assert(property);
  });

  it("uses the native library if it loads", () => {
    expect(createCodecs(() => ({ crc32c: () => 7 })).crc32c(new Uint8Array(1))).toBe(7);
  });
});

describe.each(variants)("$title", ({ name, compress, decompress }) => {
  it("decompresses to the input", () => {
    const text = fc.tuple(fc.uint8Array({ maxLength: 300 }), fc.nat(400)).map(([unit, times]) => {
      return Buffer.concat(Array.from({ length: times }, () => unit));
    });
    const property = fc.property(text, (bytes) => {
      const packed = compress(name, bytes);
      expect(Buffer.compare(decompress(name, packed, bytes.length), bytes)).toBe(0);
    });
    fc.assert(property, { numRuns: 60 });
  });

  it("throws an Error over the limit", () => {
    const packed = compress(name, Buffer.alloc(1_000_000, "abcdef"));
    expect(() => decompress(name, packed, 999_999)).toThrow(Error);
    expect(() => decompress(name, packed, 0)).toThrow(Error);
    expect(decompress(name, packed, 1_000_000)).toHaveLength(1_000_000);
  });

  it("throws an Error for damaged bytes and never returns more than the limit", () => {
    const packed = compress(name, Buffer.from("some text, some more text, some text ".repeat(50)));
    const changes = fc.array(fc.tuple(fc.nat(packed.length - 1), fc.nat(255)), { maxLength: 3 });
    const property = fc.property(changes, fc.nat(packed.length), (writes, length) => {
      const damaged = Buffer.from(packed);
      for (const [at, byte] of writes) damaged[at] = byte;
      try {
        expect(decompress(name, damaged.subarray(0, length), 4000).length).toBeLessThanOrEqual(4000);
      } catch (error) {
        expect(error).toBeInstanceOf(Error);
        expect((error as Error).name).not.toBe("AssertionError");
      }
    });
    fc.assert(property, { numRuns: 400 });
  });

  it("does not change its input, and its output is not the input", () => {
    const bytes = Buffer.from("unchanged");
    const packed = compress(name, bytes);
    const plain = decompress(name, packed, 100);
    packed.fill(0);
    expect(Buffer.from(plain).toString()).toBe("unchanged");
    expect(bytes.toString()).toBe("unchanged");
  });
});

it.each(["snappy", "lz4"] as const)(
  "%s in JavaScript and the native library read each other's data",
  (name) => {
    const piece = fc.tuple(fc.nat(3), fc.oneof(fc.nat(300), fc.nat(70_000)), fc.integer({ min: 1, max: 40 }));
    const property = fc.property(fc.array(piece, { maxLength: 5 }), (pieces) => {
      const bytes = Buffer.concat(
        pieces.map(([seed, size, times]) =>
          Buffer.alloc(size * (size > 300 ? 1 : times), noise.subarray(seed, seed + size + 1)),
        ),
      );
      const packed = portable.compress(name, bytes);
      const native = compress(name, bytes);
      expect(Buffer.compare(decompress(name, packed, bytes.length), bytes)).toBe(0);
      expect(Buffer.compare(portable.decompress(name, native, bytes.length), bytes)).toBe(0);
    });
    fc.assert(property, { numRuns: 150 });
    expect(portable.compress(name, Buffer.alloc(100_000, "a record ")).length).toBeLessThan(6_000);
  },
);

describe.each([
  ["native libraries", realCodecs],
  ["JavaScript", portable],
])("data from other implementations, with %s", (_, { compress, decompress }) => {
  const text = Buffer.from("what librdkafka and Java write ".repeat(4000));

  it("snappy: writes xerial framing in blocks of 32 KiB, reads it and raw blocks", () => {
    const packed = Buffer.from(compress("snappy", text));
    expect(packed.subarray(0, 16).toString("hex")).toBe("82534e415050590000000001" + "00000001");
    const first = packed.readInt32BE(16);
    const block = snappy.uncompressSync(packed.subarray(20, 20 + first)) as Buffer;
    expect(block).toHaveLength(32 * 1024);
    expect(Buffer.compare(decompress("snappy", snappy.compressSync(text), text.length), text)).toBe(0);
  });

  it("snappy: refuses impossible lengths before it allocates memory", () => {
    const claim = Buffer.from("ffffff7f" + "00", "hex");
    expect(() => decompress("snappy", claim, 2 ** 30)).toThrow(/cannot hold/);
  });

  it("lz4: reads independent and linked blocks, with and without checksums", () => {
    for (const options of [{}, { contentChecksum: true }, { blockChecksums: true, contentChecksum: true }]) {
      const packed = lz4.compressFrameSync(text, options);
      expect(Buffer.compare(decompress("lz4", packed, text.length), text)).toBe(0);
    }
    // Two linked blocks, "abcdefgh" twice and "12345". The second block refers to the first.
    const blocks = "09000000" + "80" + "6162636465666768" + "09000000" + "04" + "0800" + "50" + "3132333435";
    const header = "04224d18" + "4040" + "c0";
    const linked = Buffer.from(`${header}${blocks}00000000`, "hex");
    expect(Buffer.from(decompress("lz4", linked, 100)).toString()).toBe("abcdefghabcdefgh12345");
    expect(() => decompress("lz4", linked, 20)).toThrow(/more than the 20 bytes/);
  });

  it("lz4: refuses invalid frames", () => {
    expect(() => decompress("lz4", Buffer.alloc(20), 100)).toThrow(/magic/);
    expect(() => decompress("lz4", Buffer.from("04224d18" + "614070" + "00000000", "hex"), 100)).toThrow(
      /dictionary/,
    );
    const packed = lz4.compressFrameSync(text);
    expect(() => decompress("lz4", Buffer.concat([packed, packed]), 1e6)).toThrow(/bytes long/);
  });

  it("gzip and zstd: read other levels, and concatenated gzip members", () => {
    expect(decompress("gzip", gzipSync(text, { level: 1 }), text.length)).toHaveLength(text.length);
    const two = Buffer.concat([gzipSync("a"), gzipSync("b")]);
    expect(Buffer.from(decompress("gzip", two, 2)).toString()).toBe("ab");
    expect(() => decompress("gzip", deflateRawSync(text), 1e6)).toThrow(Error);
    expect(decompress("zstd", zstdCompressSync(text), text.length)).toHaveLength(text.length);
  });

  it("zstd: reads all frames, with any header", () => {
    const { ZSTD_c_checksumFlag: checksum, ZSTD_c_contentSizeFlag: contentSize } = constants;
    const frames = [
      zstdCompressSync(text),
      zstdCompressSync("a", { params: { [checksum]: 1 } }),
      // A skippable frame.
      Buffer.from("532a4d1803000000ffffff", "hex"),
      zstdCompressSync(Buffer.alloc(300_000), { params: { [contentSize]: 0 } }),
      zstdCompressSync(""),
      zstdCompressSync(new SeededRandom(1).bytes(70_000), { pledgedSrcSize: 70_000 }),
    ];
    const length = text.length + 1 + 300_000 + 70_000;
    const plain = decompress("zstd", Buffer.concat(frames), length);
    expect(plain).toHaveLength(length);
    expect(Buffer.compare(plain.subarray(0, text.length), text)).toBe(0);
    expect(() => decompress("zstd", Buffer.concat(frames), length - 1)).toThrow(Error);
    expect(() => decompress("zstd", Buffer.concat([...frames, text]), 1e6)).toThrow("no frame begins");
    expect(() => decompress("zstd", Buffer.concat(frames).subarray(0, -1), 1e6)).toThrow("cut off");
  });

  it("snappy: reads concatenated streams of the Java library", () => {
    const two = Buffer.concat([compress("snappy", text), compress("snappy", Buffer.from("more"))]);
    const plain = Buffer.from(decompress("snappy", two, text.length + 4));
    expect(Buffer.compare(plain, Buffer.concat([text, Buffer.from("more")]))).toBe(0);
  });
});

it("refuses countless empty zstd frames or snappy blocks", () => {
  const pieces = (piece: Uint8Array): Uint8Array[] => new Array(limits.batchPiecesMax + 1).fill(piece);
  const frames = Buffer.concat(pieces(compress("zstd", new Uint8Array(0))));
  expect(() => decompress("zstd", frames, 1_000)).toThrow("20000 frames");
  const blocks = Buffer.concat([xerialHeader, ...pieces(Uint8Array.of(0, 0, 0, 1, 0))]);
  expect(() => decompress("snappy", blocks, 1_000)).toThrow("20000 blocks");
});
