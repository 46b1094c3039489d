// shell: the shards of a coordinator take turns at loading. They share one budget per event-loop turn, so
// that fifty of them hold the thread no longer than one.
import type { Clock } from "../../../base/ports/clock.ts";

/** About 10 ms of work. */
export const loadBytesPerTurn = 256 * 1024;

/** Loads the next part of a log, and returns its size in bytes. */
type LoadStep = () => number;

export class LoadTurns {
  readonly #clock: Clock;
  readonly #waiting = new Set<LoadStep>();
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `step` once, after those that are already waiting. */
  add(step: LoadStep): void {
    this.#waiting.add(step);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.#clock.endOfTurn(() => {
      let bytes = 0;
      for (const step of this.#waiting) {
        this.#waiting.delete(step);
        bytes += step();
        // A read ends with a whole batch, so a full one is a little short of the budget.
        if (bytes >= loadBytesPerTurn / 2) break;
      }
      this.#isScheduled = false;
      this.#schedule();
    });
  }
}
