// shell: the memory for the records of one Fetch response: how much it may take, and where they are read to.
//
// A response may take a quarter of an empty share, but only a 128th of one that is half full, and soon no
// more than a batch. A few large responses thus leave room for hundreds of small ones. Once nothing is free,
// small batches are still sent at once, and fetches of larger ones take turns. They wait rather than get an
// empty response, which a client may take for a gap.
import { limits } from "../../base/limits.ts";
import type { MemoryShare } from "../../base/memory-budget.ts";
import type { CancelSignal, ResponseBuffers } from "../../proto/broker-api.ts";

export class ResponseSpace {
  readonly #buffers: ResponseBuffers | undefined;
  readonly #defaultShare: MemoryShare;
  /** What the response may take before it counts as oversized. */
  #bytesLeft = 0;
  #buffer: Uint8Array | null = null;
  #used = 0;
  /** The share in which this response has its turn. */
  #turn: MemoryShare | null = null;
  #usesPool = true;

  /** `share` is for callers that lend no buffers. */
  constructor(buffers: ResponseBuffers | undefined, share: MemoryShare) {
    this.#buffers = buffers;
    this.#defaultShare = share;
  }

  get #share(): MemoryShare {
    return this.#buffers?.share ?? this.#defaultShare;
  }

  /** Called before the partitions are read. `isExhausted`: a read that needs more must wait for its turn. */
  allowance(): { bytes: number; isExhausted: boolean } {
    const { free, available, bytes, isShort } = this.#share;
    // A pooled buffer counts in full, however little of it is used.
    this.#usesPool = !isShort;
    const least = Math.min(limits.smallMessageBytes, bytes / 16);
    const allowed = Math.floor(Math.max(least, (bytes / 4) * (free / bytes) ** 5));
    this.#bytesLeft = allowed + limits.responseBufferBytes;
    return { bytes: allowed, isExhausted: available <= 0 && this.#turn === null };
  }

  /**
   * Called after the partitions are read. A few batches of several megabytes could fill the share, so they
   * move to that of the slow readers when it is short. False if the response must wait for its turn there.
   */
  mayKeep(): boolean {
    const from = this.#share;
    if (this.#bytesLeft >= 0 || !from.isShort || this.#buffers === undefined) return true;
    const bytes = this.#buffers.moveToSlowReaders();
    return this.#share === from || this.#share.available + bytes > 0;
  }

  /** Resolves when it is this response's turn, or the client has gone. `endTurn` must follow the read. */
  async awaitTurn(signal: CancelSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const admit = (): void => {
      // The size of the response is not known yet, so it counts as a whole share until it has been read.
      this.#turn = this.#share;
      this.#turn.add(this.#turn.bytes);
      resolve();
    };
    const leaveQueue = this.#share.available > 0 ? null : this.#share.wait(admit);
    if (leaveQueue === null) admit();
    const stopWatching = signal.onCancel(resolve);
    await promise;
    stopWatching();
    leaveQueue?.();
  }

  endTurn(): void {
    const share = this.#turn;
    this.#turn = null;
    share?.add(-share.bytes);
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
    this.#bytesLeft -= bytes.length;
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
