// port: checksums and compression. Synchronous and deterministic.
//
// Buffers: input is read only during the call. Output belongs to the caller, unless it is borrowed.

export type CompressionName = "none" | "gzip" | "snappy" | "lz4" | "zstd";

export interface Codecs {
  /** CRC-32C (Castagnoli), as an unsigned 32-bit number. `initial` is that of the preceding bytes. */
  crc32c(bytes: Uint8Array, initial?: number): number;
  /**
   * Uses xerial framing for snappy, LZ4 frames, RFC 1952 for gzip, and standard frames for zstd. Only gzip
   * and zstd have levels.
   */
  compress(name: CompressionName, bytes: Uint8Array, level?: number): Uint8Array;
  /**
   * Reads raw snappy too. Throws an Error when the input is damaged or holds more than `maxBytes`. With
   * `isBorrowed`, which is faster, the result is valid only until the next call.
   */
  decompress(name: CompressionName, bytes: Uint8Array, maxBytes: number, isBorrowed?: boolean): Uint8Array;
}
