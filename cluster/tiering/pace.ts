// shell: spaces out transfers so that they keep to a rate, which may change while they wait.
import type { Clock } from "../../base/ports/clock.ts";
import { sleep } from "../../base/with-timeout.ts";

const recheckMs = 1_000;

export class Pace {
  readonly #clock: Clock;
  readonly #bytesPerSecond: () => number;
  /** All bytes that transfers have asked for, and how many of them the rate has allowed by `#atMs`. */
  #asked = 0;
  #allowed = 0;
  #atMs = 0;

  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** True if a transfer would have to wait. */
  get isBehind(): boolean {
    return this.#delayMs(this.#asked) > 0;
  }

  /** Resolves when the transfers before this one have had their time, or when `signal` aborts. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const turn = this.#asked;
    let delayMs = this.#delayMs(turn);
    this.#asked += bytes;
    while (delayMs > 0 && !signal.aborted) {
      await sleep(this.#clock, Math.min(delayMs, recheckMs), signal);
      delayMs = this.#delayMs(turn);
    }
  }

  #delayMs(turn: number): number {
    const nowMs = this.#clock.monotonicMs();
    const bytesPerMs = this.#bytesPerSecond() / 1_000;
    this.#allowed = Math.min(this.#asked, this.#allowed + (nowMs - this.#atMs) * bytesPerMs);
    this.#atMs = nowMs;
    return Math.floor((turn - this.#allowed) / bytesPerMs);
  }
}
