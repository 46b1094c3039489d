// shell: limits the memory of undelivered records to `bufferBytes`. Records that do not fit wait in order.
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { ClientError } from "../errors.ts";
import { closedError } from "../timers.ts";

interface Waiter {
  readonly bytes: number;
  readonly timer: Timer;
  readonly onReserved: () => void;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class BufferPool {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #maxBlockMs: number;
  readonly #waiters = new Set<Waiter>();
  #usedBytes = 0;
  #isClosed = false;

  constructor(clock: Clock, settings: { bufferBytes: number; maxBlockMs: number }) {
    this.#clock = clock;
    this.#bytesMax = settings.bufferBytes;
    this.#maxBlockMs = settings.maxBlockMs;
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  /**
   * Reserves memory and calls `onReserved` synchronously as it does so, which preserves record order. Returns
   * undefined if there was space, otherwise a promise for it. The promise rejects with ClientError
   * BUFFER_FULL or CLOSED, and then nothing is reserved.
   */
  reserve(bytes: number, onReserved: () => void): Promise<void> | undefined {
    if (this.#isClosed) return Promise.reject(closedError());
    if (this.#waiters.size === 0 && this.#fits(bytes)) {
      this.#usedBytes += bytes;
      onReserved();
      return undefined;
    }
    if (this.#waiters.size >= limits.producerWaitingSendsMax) {
      const text = `send: ${this.#waiters.size} records are already waiting for space in the buffer`;
      return Promise.reject(
        new ClientError("BUFFER_FULL", `${text}; await the promise that enqueue returns`),
      );
    }
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(this.#maxBlockMs, () => {
        this.#waiters.delete(waiter);
        const text = `send: no space for ${bytes} bytes within ${this.#maxBlockMs} ms; bufferBytes is`;
        reject(
          new ClientError("BUFFER_FULL", `${text} ${this.#bytesMax}, of which ${this.#usedBytes} are used`),
        );
        // A smaller record behind this one may fit.
        this.#serveWaiters();
      });
      const waiter = { bytes, timer, onReserved, resolve, reject };
      this.#waiters.add(waiter);
    });
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
    this.#serveWaiters();
  }

  close(): void {
    this.#isClosed = true;
    this.refuseWaiters(closedError());
  }

  /** Rejects every caller that is waiting for space. */
  refuseWaiters(error: Error): void {
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const { timer, reject } of waiters) {
      timer.cancel();
      reject(error);
    }
  }

  #serveWaiters(): void {
    if (this.#isClosed) return;
    for (const waiter of this.#waiters) {
      if (!this.#fits(waiter.bytes)) return;
      this.#usedBytes += waiter.bytes;
      this.#waiters.delete(waiter);
      waiter.timer.cancel();
      waiter.onReserved();
      waiter.resolve();
    }
  }

  /** A record that is larger than the whole buffer is accepted when the buffer is empty. */
  #fits(bytes: number): boolean {
    return this.#usedBytes === 0 || this.#usedBytes + bytes <= this.#bytesMax;
  }
}
