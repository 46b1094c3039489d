// adapter: checksums and compression with native libraries: gzip and zstd from Node, snappy, lz4 and CRC-32C
// from npm, or in JavaScript if those cannot be loaded. Where the format allows it, the decompressed size is
// checked before decompressing; otherwise decompression stops at the limit.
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
  zstdWindowBytes,
} from "./compressed-frames.ts";
import { loadLibrary } from "./load-library.ts";
import {
  lz4CompressFrame,
  lz4DecompressFrame,
  snappyCompressBlock,
  snappyDecompressBlock,
} from "./portable-compression.ts";
import { ReusedDecompressor } from "./reused-decompressor.ts";

let zlibLoaded: typeof Zlib | null = null;

function zlib(): typeof Zlib {
  zlibLoaded ??= process.getBuiltinModule("node:zlib");
  return zlibLoaded;
}

function snappyCompress(native: typeof Snappy | null, bytes: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [xerialHeader];
  for (let at = 0; at < bytes.length; at += xerialBlockBytes) {
    const input = bytes.subarray(at, at + xerialBlockBytes);
    const block = native?.compressSync(input) ?? snappyCompressBlock(input);
    const length = Buffer.allocUnsafe(4);
    length.writeInt32BE(block.length);
    parts.push(length, block);
  }
  return Buffer.concat(parts);
}

function snappyDecompress(native: typeof Snappy | null, bytes: Uint8Array, maxBytes: number): Uint8Array {
  const blocks = snappyBlocks(bytes, maxBytes).map(
    (block) => (native?.uncompressSync(block, { asBuffer: true }) ?? snappyDecompressBlock(block)) as Buffer,
  );
  return blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks);
}

function lz4Decompress(native: typeof Lz4 | null, bytes: Uint8Array, maxBytes: number): Uint8Array {
  const expected = lz4FrameContentBytes(bytes, maxBytes);
  const content = native?.decompressFrameSync(asBuffer(bytes)) ?? lz4DecompressFrame(bytes, expected);
  if (content.length !== expected) {
    throw new Error(`damaged lz4 frame: it has ${content.length} bytes instead of ${expected}`);
  }
  return content;
}

const reused: Partial<Record<"gzip" | "zstd", ReusedDecompressor>> = {};

/** Null if this input or runtime has no faster way than the usual one. */
function decompressBorrowed(name: CompressionName, bytes: Uint8Array, maxBytes: number): Uint8Array | null {
  if (name !== "gzip" && name !== "zstd") return null;
  const inputs = name === "zstd" ? zstdFrames(bytes) : [bytes];
  if (inputs.length !== 1) return null;
  reused[name] ??= new ReusedDecompressor(zlib(), name);
  const { isUsed } = reused[name];
  const content = reused[name].decompress(inputs[0]!, maxBytes);
  // A used context may have a larger window than the frame declares, and so accept matches that readers lack.
  const isDoubtful = isUsed && name === "zstd" && (content?.length ?? 0) > zstdWindowBytes(inputs[0]!);
  return isDoubtful ? null : content;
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

/** Libraries are loaded at their first use, because most clients use one codec or none. */
export function createCodecs(load: (name: string) => unknown): Codecs {
  /** The function returns null if the library cannot be loaded. */
  function native<Library>(name: string): () => Library | null {
    let library: Library | null | undefined;
    return () => {
      if (library !== undefined) return library;
      try {
        library = load(name) as Library;
      } catch {
        library = null;
      }
      return library;
    };
  }

  const snappy = native<typeof Snappy>("snappy");
  const lz4 = native<typeof Lz4>("lz4-napi");
  const checksums = native<Pick<Codecs, "crc32c">>("@node-rs/crc32");

  function compress(name: CompressionName, bytes: Uint8Array, level?: number): Uint8Array {
    switch (name) {
      case "none":
        return Buffer.from(bytes);
      case "gzip":
        return zlib().gzipSync(bytes, { level });
      case "snappy":
        return snappyCompress(snappy(), bytes);
      case "lz4":
        return lz4()?.compressFrameSync(asBuffer(bytes)) ?? lz4CompressFrame(bytes);
      case "zstd":
        return zlib().zstdCompressSync(bytes, {
          params: { [zlib().constants.ZSTD_c_compressionLevel]: level ?? 3 },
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
        return snappyDecompress(snappy(), bytes, maxBytes);
      case "lz4":
        return lz4Decompress(lz4(), bytes, maxBytes);
      case "zstd":
        return zstdDecompress(bytes, maxBytes);
    }
  }

  return {
    crc32c: (bytes, initial) => checksums()?.crc32c(bytes, initial) ?? crc32cByTable(bytes, initial),
    compress,
    decompress: (name, bytes, maxBytes, isBorrowed) =>
      (isBorrowed ? decompressBorrowed(name, bytes, maxBytes) : null) ?? decompress(name, bytes, maxBytes),
  };
}

/** No call depends on an earlier one, so everyone can share it. */
export const realCodecs: Codecs = createCodecs(loadLibrary);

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
function crc32cByTable(bytes: Uint8Array, initial = 0): number {
  let crc = ~initial;
  for (let at = 0; at < bytes.length; at += 1) crc = (crc >>> 8) ^ table[(crc ^ bytes[at]!) & 0xff]!;
  return (crc ^ 0xffffffff) >>> 0;
}
