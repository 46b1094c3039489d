// shell: the memory for the records of one Fetch response: how much it may take, and where they are read to.
//
// A response may take a quarter of an empty share, but only a 128th of one that is half full, and soon no
// more than a batch. A few large responses thus leave room for hundreds of small ones. Once nothing is free,
// consumers that keep up still get their few records at once, and those that are behind take turns. They wait
// rather than get an empty response, which a client may take for a gap.
import { limits } from "../../base/limits.ts";
import type { MemoryShare } from "../../base/memory-budget.ts";
import type { CancelSignal, ResponseBuffers } from "../../proto/broker-api.ts";

export class ResponseSpace {
  readonly #buffers: ResponseBuffers | undefined;
  readonly #share: MemoryShare;
  #buffer: Uint8Array | null = null;
  #used = 0;
  #hasTurn = false;
  #usesPool = true;

  /** `share` is for callers that lend no buffers. */
  constructor(buffers: ResponseBuffers | undefined, share: MemoryShare) {
    this.#buffers = buffers;
    this.#share = buffers?.share ?? share;
  }

  /** Called before the partitions are read. `isExhausted`: a read that needs more must wait for its turn. */
  allowance(): { bytes: number; isExhausted: boolean } {
    const { free, bytes, isShort } = this.#share;
    // A pooled buffer counts in full, however little of it is used.
    this.#usesPool = !isShort;
    const least = Math.min(limits.smallMessageBytes, bytes / 16);
    const most = (bytes / 4) * (free / bytes) ** 5;
    return { bytes: Math.floor(Math.max(least, most)), isExhausted: free <= 0 && !this.#hasTurn };
  }

  /** Resolves when it is this response's turn, or the client has gone. `endTurn` must follow the read. */
  async awaitTurn(signal: CancelSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const admit = (): void => {
      this.#hasTurn = true;
      this.#share.add(limits.responseBufferBytes);
      resolve();
    };
    const leaveQueue = this.#share.free > 0 ? null : this.#share.wait(admit);
    if (leaveQueue === null) admit();
    const stopWatching = signal.onCancel(resolve);
    await promise;
    stopWatching();
    leaveQueue?.();
  }

  endTurn(): void {
    if (!this.#hasTurn) return;
    this.#hasTurn = false;
    this.#share.add(-limits.responseBufferBytes);
  }

  /**
   * The unused rest of a buffer that the connection lends; undefined if there is none. The next buffer is
   * used once more than half of the last is full.
   */
  get free(): Uint8Array | undefined {
    if (this.#usesPool && (this.#buffer === null || this.#used > this.#buffer.length / 2)) {
      this.#buffer = this.#buffers?.lend() ?? null;
      this.#used = 0;
    }
    return this.#buffer?.subarray(this.#used);
  }

  /** Keeps `bytes`, which are the start of `free` or have a buffer of their own. */
  take(bytes: Uint8Array): void {
    if (bytes.buffer === this.#buffer?.buffer)
      this.#used = bytes.byteOffset - this.#buffer.byteOffset + bytes.length;
    else if (bytes.length > 0) this.#buffers?.count(bytes.buffer.byteLength);
  }

  /** Returns the buffers: what was read into them is not sent. */
  clear(): void {
    this.#buffers?.giveAllBack();
    this.#buffer = null;
    this.#used = 0;
  }
}
