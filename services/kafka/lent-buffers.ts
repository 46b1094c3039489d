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
import type { ResponseBuffers } from "../../proto/broker-api.ts";
import { FrameBuffers } from "../../proto/kafka/frame-splitter.ts";

const marginBytes = limits.responseMarginBytes;

export function responseBufferPool(): FrameBuffers {
  return new FrameBuffers({
    bytes: limits.responseBufferBytes + 2 * marginBytes,
    keptMax: limits.responseBuffersKept,
  });
}

export class LentBuffers implements ResponseBuffers {
  readonly #pool: FrameBuffers;
  #lent: Buffer[] | null = null;
  #held: { own: Uint8Array | null; onFree: () => void }[] | null = null;

  constructor(pool: FrameBuffers) {
    this.#pool = pool;
  }

  get isUsed(): boolean {
    return this.#lent !== null || this.#held !== null;
  }

  lend(): Uint8Array {
    const buffer = this.#pool.take();
    this.#lent ??= [];
    this.#lent.push(buffer);
    return buffer.subarray(marginBytes, buffer.length - marginBytes);
  }

  giveAllBack(): void {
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
