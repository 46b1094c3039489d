// shell: timers of a client. They end when the client is closed, so that they do not keep the process alive.
import type { Clock, Timer } from "../base/ports/clock.ts";
import { ClientError } from "./errors.ts";

/** Sleeps that `close` interrupts. */
export class Sleeper {
  readonly #clock: Clock;
  readonly #sleeping = new Map<Timer, (error: Error) => void>();
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves after `delayMs`. Rejects with ClientError CLOSED as soon as the client is closed. */
  sleep(delayMs: number): Promise<void> {
    if (this.#isClosed) return Promise.reject(closedError());
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(delayMs, () => {
        this.#sleeping.delete(timer);
        resolve();
      });
      this.#sleeping.set(timer, reject);
    });
  }

  close(): void {
    this.#isClosed = true;
    const sleeping = [...this.#sleeping];
    this.#sleeping.clear();
    for (const [timer, reject] of sleeping) {
      timer.cancel();
      reject(closedError());
    }
  }
}

export function closedError(): ClientError {
  return new ClientError("CLOSED", "the client is closed");
}

/** Calls a function at the earliest of the times that were requested since its last call. */
export class DueTimer {
  readonly #clock: Clock;
  readonly #run: () => void;
  #timer: Timer | null = null;
  #dueMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(clock: Clock, run: () => void) {
    this.#clock = clock;
    this.#run = run;
  }

  /**
   * Requests a call at `dueMs` (monotonic), or earlier if that was requested before. Infinity requests none.
   */
  atLatest(dueMs: number): void {
    if (dueMs >= this.#dueMs || this.#isClosed) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = this.#clock.after(Math.max(0, dueMs - this.#clock.monotonicMs()), () => {
      this.#timer = null;
      this.#dueMs = Number.POSITIVE_INFINITY;
      this.#run();
    });
  }

  /** Withdraws the call that was requested. */
  clear(): void {
    this.#timer?.cancel();
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  close(): void {
    this.#isClosed = true;
    this.clear();
  }
}
