// adapter: checksums and compression with native libraries: gzip and zstd from Node, snappy, lz4 and CRC-32C
// from npm. Where the format allows it, the decompressed size is checked before decompressing; otherwise
// decompression stops at the limit.
import { createRequire } from "node:module";
import type * as Zlib from "node:zlib";
import type * as Lz4 from "lz4-napi";
import type * as Snappy from "snappy";
import { asBuffer } from "../as-buffer.ts";
import type { Codecs, CompressionName } from "../ports/codecs.ts";
import {
  lz4FrameContentBytes,
  snappyBlocks,
  xerialBlockBytes,
  xerialHeader,
  zstdFrames,
} from "./compressed-frames.ts";

type Checksum = (bytes: Uint8Array) => number;

// Libraries, Node's own included, are loaded at their first use: most clients use one codec or none.
const load = createRequire(import.meta.url);
let zlibLoaded: typeof Zlib | null = null;
let snappyLoaded: typeof Snappy | null = null;
let lz4Loaded: typeof Lz4 | null = null;
let checksum: Checksum | null = null;

function zlib(): typeof Zlib {
  zlibLoaded ??= process.getBuiltinModule("node:zlib");
  return zlibLoaded;
}

function snappy(): typeof Snappy {
  snappyLoaded ??= load("snappy") as typeof Snappy;
  return snappyLoaded;
}

function lz4(): typeof Lz4 {
  lz4Loaded ??= load("lz4-napi") as typeof Lz4;
  return lz4Loaded;
}

function crc32c(bytes: Uint8Array): number {
  checksum ??= loadCrc32c();
  return checksum(bytes);
}

/** The native function, or the table if the library has no build for this machine. */
export function loadCrc32c(loadModule: (name: string) => unknown = load): Checksum {
  try {
    const native = loadModule("@node-rs/crc32") as { crc32c: Checksum };
    return (bytes) => native.crc32c(bytes);
  } catch {
    return crc32cByTable;
  }
}

function snappyCompress(bytes: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [xerialHeader];
  for (let at = 0; at < bytes.length; at += xerialBlockBytes) {
    const block = snappy().compressSync(bytes.subarray(at, at + xerialBlockBytes));
    const length = Buffer.allocUnsafe(4);
    length.writeInt32BE(block.length);
    parts.push(length, block);
  }
  return Buffer.concat(parts);
}

function snappyDecompress(bytes: Uint8Array, maxBytes: number): Uint8Array {
  const blocks = snappyBlocks(bytes, maxBytes).map(
    (block) => snappy().uncompressSync(block, { asBuffer: true }) as Buffer,
  );
  return blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks);
}

function lz4Decompress(bytes: Uint8Array, maxBytes: number): Uint8Array {
  const expected = lz4FrameContentBytes(bytes, maxBytes);
  const content = lz4().decompressFrameSync(asBuffer(bytes));
  if (content.length !== expected) {
    throw new Error(`damaged lz4 frame: it has ${content.length} bytes instead of ${expected}`);
  }
  return content;
}

function zstdDecompress(bytes: Uint8Array, maxBytes: number): Uint8Array {
  const parts: Buffer[] = [];
  let left = maxBytes;
  for (const frame of zstdFrames(bytes)) {
    const part = zlib().zstdDecompressSync(frame, { maxOutputLength: Math.max(1, left) });
    left -= part.length;
    if (left < 0) throw new Error(`zstd holds more than the ${maxBytes} bytes allowed`);
    parts.push(part);
  }
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
}

function compress(name: CompressionName, bytes: Uint8Array): Uint8Array {
  switch (name) {
    case "none":
      return Buffer.from(bytes);
    case "gzip":
      return zlib().gzipSync(bytes);
    case "snappy":
      return snappyCompress(bytes);
    case "lz4":
      return lz4().compressFrameSync(asBuffer(bytes));
    case "zstd":
      return zlib().zstdCompressSync(bytes, {
        params: { [zlib().constants.ZSTD_c_compressionLevel]: 3 },
        pledgedSrcSize: bytes.length,
      });
  }
}

function decompress(name: CompressionName, bytes: Uint8Array, maxBytes: number): Uint8Array {
  switch (name) {
    case "none":
      if (bytes.length > maxBytes) throw new Error(`${bytes.length} bytes; ${maxBytes} are allowed`);
      return Buffer.from(bytes);
    case "gzip":
      // Node rejects a limit of 0.
      return zlib().gunzipSync(bytes, { maxOutputLength: Math.max(1, maxBytes) });
    case "snappy":
      return snappyDecompress(bytes, maxBytes);
    case "lz4":
      return lz4Decompress(bytes, maxBytes);
    case "zstd":
      return zstdDecompress(bytes, maxBytes);
  }
}

/** Stateless, so everyone can share it. */
export const realCodecs: Codecs = { crc32c, compress, decompress };

const polynomial = 0x82f63b78;

const table = new Uint32Array(256);
for (let byte = 0; byte < 256; byte += 1) {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
  table[byte] = crc >>> 0;
}

/**
 * CRC-32C (Castagnoli) in JavaScript, at about 300 MB/s, for machines without the native library.
 *
 * Source: RFC 3720 appendix B.4; reflected polynomial 0x82F63B78.
 */
export function crc32cByTable(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (let at = 0; at < bytes.length; at += 1) crc = (crc >>> 8) ^ table[(crc ^ bytes[at]!) & 0xff]!;
  return (crc ^ 0xffffffff) >>> 0;
}
