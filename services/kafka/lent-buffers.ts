// core: the pooled buffers that hold the response to one Fetch.
//
//     [ margin: 4 KiB ][ records: 1 MiB, lent to the handler ][ margin: 4 KiB ]
//
// The margins take the bytes before and after the records: writing one buffer to a socket takes a tenth less
// time than writing three. The handler's own buffers, which hold what it has read ahead, have margins too.
//
// Invariants: a buffer returns to the pool once, after its last reader. A buffer that is never given back is
// garbage collected.
import { limits } from "../../base/limits.ts";
import type { MemoryBudget, MemoryHold, MemoryShare } from "../../base/memory-budget.ts";
import type { ResponseBuffers } from "../../proto/broker-api.ts";

const marginBytes = limits.responseMarginBytes;
const bufferBytes = limits.responseBufferBytes + 2 * marginBytes;

/** Buffers that await reuse count as a cache. */
export class ResponseBufferPool {
  readonly #memory: MemoryBudget;
  readonly #free: Buffer[] = [];
  /** How many of those have not been used since the last sweep. */
  #unusedCount = 0;

  constructor(memory: MemoryBudget) {
    this.#memory = memory;
  }

  take(): Buffer {
    const buffer = this.#free.pop();
    if (buffer === undefined) return Buffer.allocUnsafeSlow(bufferBytes);
    this.#unusedCount = Math.min(this.#unusedCount, this.#free.length);
    this.#memory.of.caches.add(-bufferBytes);
    return buffer;
  }

  give(buffer: Buffer): void {
    if (this.#memory.unused < bufferBytes) return;
    this.#free.push(buffer);
    this.#memory.of.caches.add(bufferBytes);
  }

  /** Drops the buffers that were not needed since the last call. Returns how many are left. */
  sweep(): number {
    this.#memory.of.caches.add(-bufferBytes * this.#free.splice(0, this.#unusedCount).length);
    this.#unusedCount = this.#free.length;
    return this.#unusedCount;
  }
}

export class LentBuffers implements ResponseBuffers {
  readonly #pool: ResponseBufferPool;
  readonly #memory: MemoryHold;
  readonly #slowDown: () => void;
  #bytes = 0;
  #lent: Buffer[] | null = null;
  #held: { own: Uint8Array | null; onFree: () => void }[] | null = null;

  /** `memory` is what the responses of the connection hold, and `slowDown` moves it. */
  constructor(pool: ResponseBufferPool, memory: MemoryHold, slowDown: () => void = () => {}) {
    this.#slowDown = slowDown;
    this.#pool = pool;
    this.#memory = memory;
  }

  get share(): MemoryShare {
    return this.#memory.share;
  }

  moveToSlowReaders(): number {
    this.#slowDown();
    return this.#memory.bytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isUsed(): boolean {
    return this.#bytes > 0 || this.#held !== null;
  }

  lend(): Uint8Array {
    const buffer = this.#pool.take();
    this.#lent ??= [];
    this.#lent.push(buffer);
    this.count(buffer.length);
    return buffer.subarray(marginBytes, buffer.length - marginBytes);
  }

  count(bytes: number): void {
    this.#bytes += bytes;
    this.#memory.add(bytes);
  }

  giveAllBack(): void {
    if (this.#bytes > 0) this.count(-this.#bytes);
    for (const buffer of this.#lent ?? []) this.#pool.give(buffer);
    this.#lent = null;
    const held = this.#held;
    this.#held = null;
    for (const { onFree } of held ?? []) onFree();
  }

  hold(own: Uint8Array | null, onFree: () => void): void {
    this.#held ??= [];
    this.#held.push({ own, onFree });
  }

  /** The response as one chunk, if it is one run of records in a lent buffer with little around it. */
  joined(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
    const [head, records, tail] = chunks;
    const buffer = this.#held?.[0]?.own ?? this.#lent?.at(-1);
    if (buffer === undefined || records === undefined || chunks.length > 3) return chunks;
    const isInFront =
      records.buffer === buffer.buffer && records.byteOffset === buffer.byteOffset + marginBytes;
    const start = marginBytes - head!.length;
    const end = marginBytes + records.length;
    const tailBytes = tail?.length ?? 0;
    if (!isInFront || start < 0 || end + tailBytes > buffer.length) return chunks;
    buffer.set(head!, start);
    if (tail !== undefined) buffer.set(tail, end);
    return [buffer.subarray(start, end + tailBytes)];
  }
}
