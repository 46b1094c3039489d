// adapter: gzip and zstd decompression that keeps its context and its output buffer. Each of Node's
// synchronous calls creates a stream, a context and a window, which costs more than decompressing a batch.
//
// Node has no public way to drive a stream synchronously, so this calls the stream's native handle, as
// `zlib.gunzipSync` does. Where there is no such handle, the caller uses the public functions.
import type * as Zlib from "node:zlib";

interface NativeStream {
  readonly _handle: {
    onerror: (message: string) => void;
    writeSync(flush: number, ...inputAndOutput: [...Span, ...Span]): void;
  };
  /** After a write: the room left in the output, and the bytes left in the input. */
  readonly _writeState: Uint32Array;
  reset(): void;
  close(): void;
}

type Span = [bytes: Uint8Array, offset: number, length: number];

/** Holds a batch of any common client with its default settings. */
export const reusedOutputBytes = 1024 * 1024;

export class ReusedDecompressor {
  readonly #zlib: typeof Zlib;
  readonly #isGzip: boolean;
  readonly #output = Buffer.allocUnsafeSlow(reusedOutputBytes);
  /** Bun and Deno have their own implementations. */
  #isSupported = process.versions.bun === undefined && process.versions.deno === undefined;
  #stream: NativeStream | null = null;
  #failure: string | null = null;

  constructor(zlib: typeof Zlib, name: "gzip" | "zstd") {
    this.#zlib = zlib;
    this.#isGzip = name === "gzip";
  }

  /** False if the next call gets a new context, as it does after a large or damaged input. */
  get isUsed(): boolean {
    return this.#stream !== null;
  }

  /**
   * The result is valid until the next call; null if this runtime is not supported. For zstd, `bytes` must be
   * exactly one whole frame, because only the end of a frame prepares the context for the next.
   */
  decompress(bytes: Uint8Array, maxBytes: number): Uint8Array | null {
    const stream = this.#stream ?? this.#open();
    if (stream === null) return null;
    const { Z_DEFAULT_CHUNK, Z_FINISH, ZSTD_e_end } = this.#zlib.constants;
    const flush = this.#isGzip ? Z_FINISH : ZSTD_e_end;
    const parts = [this.#output];
    let left = bytes.length;
    let total = 0;
    try {
      // With room for a whole frame, zstd skips checks that readers make. So the first step is Node's own.
      for (let room = Z_DEFAULT_CHUNK; ; room = reusedOutputBytes - (total % reusedOutputBytes)) {
        if (room === reusedOutputBytes) parts.push(Buffer.allocUnsafeSlow(room));
        const at = total % reusedOutputBytes;
        stream._handle.writeSync(flush, bytes, bytes.length - left, left, parts.at(-1)!, at, room);
        if (this.#failure !== null) throw new Error(this.#failure);
        const unused = stream._writeState[0]!;
        left = stream._writeState[1]!;
        total += room - unused;
        if (total > maxBytes) throw new Error(`it holds more than the ${maxBytes} bytes allowed`);
        if (unused > 0) break;
      }
      return parts.length === 1 ? this.#output.subarray(0, total) : Buffer.concat(parts, total);
    } finally {
      // After a large input, the context may hold a large window.
      const isComplete = this.#failure === null && left === 0 && total <= maxBytes;
      if (!isComplete || parts.length > 1) this.#close();
      else if (this.#isGzip) stream.reset();
    }
  }

  #open(): NativeStream | null {
    if (!this.#isSupported) return null;
    const created = this.#isGzip ? this.#zlib.createGunzip() : this.#zlib.createZstdDecompress();
    const stream = created as unknown as NativeStream;
    this.#stream = stream;
    this.#isSupported = typeof stream._handle?.writeSync === "function" && stream._writeState?.length === 2;
    if (!this.#isSupported) this.#close();
    else {
      stream._handle.onerror = (message) => {
        this.#failure = message;
      };
    }
    return this.#stream;
  }

  #close(): void {
    this.#stream?.close();
    this.#stream = null;
    this.#failure = null;
  }
}
