// core: cuts the byte stream of a connection into frames. Memory grows with the bytes received, never with
// the length that a frame announces.
import { readInt32 } from "../batch/header.ts";
import { ProtocolError } from "../errors.ts";

const firstBufferBytes = 65_536;

export interface FrameSplitterOptions {
  /** `push` throws ProtocolError for larger frames. */
  readonly frameBytesMax: number;
  /**
   * False: every frame is a buffer of its own and belongs to the caller. True: a frame is valid until
   * `release`, and no longer than the chunk that it came in.
   */
  readonly lend: boolean;
  /** With `lend`: buffers for frames that arrive in several chunks. */
  readonly pool?: FrameBuffers;
}

/** Buffers of one size that are reused: allocating one costs more than receiving a frame into it. */
export class FrameBuffers {
  readonly bytes: number;
  readonly #keptMax: number;
  readonly #free: Buffer[] = [];

  constructor(options: { bytes: number; keptMax: number }) {
    this.bytes = options.bytes;
    this.#keptMax = options.keptMax;
  }

  take(): Buffer {
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(this.bytes);
  }

  give(buffer: Buffer): void {
    if (this.#free.length < this.#keptMax) this.#free.push(buffer);
  }
}

export class FrameSplitter {
  /** The owner may change it between chunks. */
  frameBytesMax: number;
  readonly #options: FrameSplitterOptions;
  /** The length bytes of the frame that is being received, and how many of them have arrived. */
  readonly #head = Buffer.alloc(4);
  #headBytes = 0;
  /** The frame that is being received, once its length is known. */
  #frame: Buffer | null = null;
  #frameBytes = 0;
  #filled = 0;
  /**
   * The pooled buffer of a lent frame. One at most: only the first frame of a chunk can have begun before it.
   */
  #lent: Buffer | null = null;
  /** The lent frame that was too large for the pool, and so has a buffer of its own. */
  #unpooled: Uint8Array | null = null;

  constructor(options: FrameSplitterOptions) {
    this.#options = options;
    this.frameBytesMax = options.frameBytesMax;
  }

  /** Bytes kept of an incomplete frame. */
  get pendingBytes(): number {
    return this.#headBytes + this.#filled;
  }

  /** The length that the incomplete frame announces; 0 if there is none. */
  get announcedBytes(): number {
    return this.#frameBytes;
  }

  /** The API key of the incomplete request; -1 until it has arrived. */
  get pendingApiKey(): number {
    return this.#filled < 2 ? -1 : this.#frame!.readInt16BE(0);
  }

  /**
   * All frames that end in this chunk, without their length bytes. Throws ProtocolError, after which the
   * connection must be closed. The chunk is not kept.
   */
  push(chunk: Uint8Array): Uint8Array[] {
    if (this.#options.lend && this.#isOneFrame(chunk)) return [chunk.subarray(4)];
    const frames: Uint8Array[] = [];
    let at = 0;
    while (at < chunk.length) {
      if (this.#headBytes < 4) {
        at = this.#takeHead(chunk, at);
        if (this.#headBytes < 4) break;
        this.#frameBytes = readInt32(this.#head, 0);
        this.#checkSize();
        if (this.#frameBytes > 0 && at === chunk.length) break;
      }
      if (this.#frame === null && chunk.length - at >= this.#frameBytes) {
        const whole = chunk.subarray(at, at + this.#frameBytes);
        frames.push(this.#options.lend ? whole : Buffer.from(whole));
        at += this.#frameBytes;
        this.#reset();
        continue;
      }
      at = this.#fill(chunk, at);
      if (this.#filled < this.#frameBytes) break;
      frames.push(this.#frame!.subarray(0, this.#frameBytes));
      if (this.#isPooled(this.#frame!)) this.#lent = this.#frame;
      else if (this.#options.lend) this.#unpooled = frames.at(-1)!;
      this.#reset();
    }
    return frames;
  }

  /** Returns a lent frame as one that belongs to the caller. */
  keep(frame: Uint8Array): Uint8Array {
    return frame === this.#unpooled ? frame : Buffer.from(frame);
  }

  /** The caller is done with the lent frames. */
  release(): void {
    if (this.#lent !== null) this.#options.pool!.give(this.#lent);
    this.#lent = this.#unpooled = null;
  }

  /** True for most chunks. */
  #isOneFrame(chunk: Uint8Array): boolean {
    const bytes = chunk.length - 4;
    return (
      this.#headBytes === 0 && bytes >= 0 && bytes <= this.frameBytesMax && readInt32(chunk, 0) === bytes
    );
  }

  #checkSize(): void {
    const { frameBytesMax } = this;
    if (this.#frameBytes >= 0 && this.#frameBytes <= frameBytesMax) return;
    throw new ProtocolError(
      `a frame of ${this.#frameBytes} bytes is announced; 0 to ${frameBytesMax} are allowed`,
    );
  }

  #isPooled(frame: Buffer): boolean {
    const { lend, pool } = this.#options;
    return lend && pool !== undefined && frame.length === pool.bytes;
  }

  #takeHead(chunk: Uint8Array, from: number): number {
    let at = from;
    while (this.#headBytes < 4 && at < chunk.length) {
      this.#head[this.#headBytes] = chunk[at]!;
      this.#headBytes += 1;
      at += 1;
    }
    return at;
  }

  #fill(chunk: Uint8Array, at: number): number {
    const bytes = Math.min(chunk.length - at, this.#frameBytes - this.#filled);
    const needed = this.#filled + bytes;
    let frame = this.#frame;
    if (frame === null || frame.length < needed) {
      const larger = this.#larger(needed);
      frame?.copy(larger, 0, 0, this.#filled);
      frame = larger;
      this.#frame = larger;
    }
    frame.set(chunk.subarray(at, at + bytes), this.#filled);
    this.#filled = needed;
    return at + bytes;
  }

  #larger(needed: number): Buffer {
    const { lend, pool } = this.#options;
    if (lend && pool !== undefined && this.#frameBytes <= pool.bytes) return pool.take();
    // Halving the frame's length, rather than doubling the buffer's, avoids a last step for a few bytes.
    let size = this.#frameBytes;
    while (size >= 2 * Math.max(needed, firstBufferBytes / 2)) size = Math.ceil(size / 2);
    return Buffer.allocUnsafe(size);
  }

  #reset(): void {
    this.#frame = null;
    this.#filled = 0;
    this.#headBytes = 0;
    this.#frameBytes = 0;
  }
}
