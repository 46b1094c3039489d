// The export `CompressionCodecs`. Programs assign codecs to it, because kafkajs has only gzip. Producers and
// consumers always use the built-in ones, which read and write the same formats.
import { constants } from "node:buffer";
import type { CompressionName } from "../../../base/ports/codecs.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import { CompressionTypes } from "../constants.ts";

interface Codec {
  compress(encoder: { readonly buffer: Buffer }): Promise<Buffer>;
  decompress(buffer: Buffer): Promise<Buffer>;
}

function codecOf(name: CompressionName): () => Codec {
  return () => ({
    compress: async ({ buffer }) => Buffer.from(realCodecs.compress(name, buffer)),
    decompress: async (buffer) =>
      Buffer.from(realCodecs.decompress(name, buffer, constants.MAX_STRING_LENGTH)),
  });
}

export const CompressionCodecs: Record<1 | 2 | 3 | 4, () => Codec> = {
  [CompressionTypes.GZIP]: codecOf("gzip"),
  [CompressionTypes.Snappy]: codecOf("snappy"),
  [CompressionTypes.LZ4]: codecOf("lz4"),
  [CompressionTypes.ZSTD]: codecOf("zstd"),
};
