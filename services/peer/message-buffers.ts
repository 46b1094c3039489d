// adapter: reusable buffers for the messages of pull streams. Allocating and collecting a large buffer costs
// several times as much as filling it.
//
// A buffer has one owner, from `take` to `give`. An owner that cannot be sure that nobody still reads the
// buffer does not give it back, and leaves it to the garbage collector.
import { setTimeout } from "../../base/timers.ts";

/** Smaller buffers are slices of Node's own pool. */
export const pooledBytesMin = 4 * 1024;
/** Holds a full message of a pull stream, unless a single batch is larger. */
export const pooledBytesMax = 2 * 1024 * 1024;
export const freeBytesMax = 8 * 1024 * 1024;

const isPooled = (length: number): boolean => length >= pooledBytesMin && length <= pooledBytesMax;

export class MessageBuffers {
  /** By their size, which is a power of two. */
  readonly #free = new Map<number, ArrayBufferLike[]>();
  readonly #keepMs: number;
  #freeBytes = 0;
  #willEmpty = false;

  /** The pool is emptied every `keepMs`, so an idle broker keeps nothing. A busy one refills it at once. */
  constructor(keepMs = 10_000) {
    this.#keepMs = keepMs;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** A buffer of exactly this length, with arbitrary contents. */
  take(length: number): Buffer {
    if (!isPooled(length)) return Buffer.allocUnsafe(length);
    const size = 1 << (32 - Math.clz32(length - 1));
    const memory = this.#free.get(size)?.pop();
    if (memory !== undefined) this.#freeBytes -= size;
    return Buffer.from(memory ?? new ArrayBuffer(size), 0, length);
  }

  /** Takes back a result of `take`, at most once. Neither it nor a view into it may be used afterwards. */
  give(buffer: Buffer): void {
    if (!isPooled(buffer.length)) return;
    const memory = buffer.buffer;
    const size = memory.byteLength;
    if (this.#freeBytes + size > freeBytesMax) return;
    this.#freeBytes += size;
    const free = this.#free.get(size);
    if (free === undefined) this.#free.set(size, [memory]);
    else free.push(memory);
    if (this.#willEmpty) return;
    this.#willEmpty = true;
    setTimeout(() => this.#empty(), this.#keepMs).unref();
  }

  #empty(): void {
    this.#free.clear();
    this.#freeBytes = 0;
    this.#willEmpty = false;
  }
}

/** Shared by all streams, so that the limit does not grow with the number of peers. */
export const messageBuffers = new MessageBuffers();
