// shell: the clock for sessions and rebalances. It runs like the monotonic clock, but from one tick to the
// next it advances by at most twice the tick interval. A stalled broker therefore does not remove members
// whose heartbeats are still waiting in its sockets.
import type { Clock, Timer } from "../../../base/ports/clock.ts";

export const tickMs = 50;
const stepMsMax = 2 * tickMs;

export class PacedClock {
  readonly #clock: Clock;
  readonly #onTick: () => void;
  #nowMs = 0;
  #lastTickMs: number;
  #timer: Timer | null = null;

  constructor(clock: Clock, onTick: () => void) {
    this.#clock = clock;
    this.#onTick = onTick;
    this.#lastTickMs = clock.monotonicMs();
  }

  get nowMs(): number {
    return this.#nowMs + this.#sinceTick();
  }

  /** Ticks until `stop`. Call this while there are deadlines; without them no timer is needed. */
  run(): void {
    if (this.#timer !== null) return;
    this.#advance();
    this.#scheduleTick();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #sinceTick(): number {
    return Math.min(stepMsMax, Math.max(0, this.#clock.monotonicMs() - this.#lastTickMs));
  }

  #advance(): void {
    this.#nowMs += this.#sinceTick();
    this.#lastTickMs = this.#clock.monotonicMs();
  }

  #scheduleTick(): void {
    this.#timer = this.#clock.after(tickMs, () => {
      this.#advance();
      this.#scheduleTick();
      this.#onTick();
    });
  }
}
