// shell: cleans up a table periodically while it has entries. The table empties even if no further request
// arrives, and an empty one needs no timer.
import type { Clock, Timer } from "./ports/clock.ts";

export class Sweeper {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #sweep: () => number;
  #timer: Timer | null = null;

  /** `sweep` returns the number of entries that are left. */
  constructor(clock: Clock, intervalMs: number, sweep: () => number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#sweep = sweep;
  }

  /** Call this whenever the table may get an entry. */
  schedule(): void {
    this.#timer ??= this.#clock.after(this.#intervalMs, () => {
      this.#timer = null;
      if (this.#sweep() > 0) this.schedule();
    });
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
