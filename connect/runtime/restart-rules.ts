// core: when a failed task restarts: with exponential backoff, and not if it would only fail again.
import type { ConnectorTaskFailure } from "./task-host.ts";

const firstMs = 1_000;
const longestMs = 300_000;
/** The backoff is reset for a task that has run this long. */
const healthyMs = 60_000;
/** How often the same record may fail the task. */
const samePlaceMax = 3;

export class RestartRules {
  #failures = 0;
  #startedMs = 0;
  #place: string | null = null;
  #samePlace = 0;

  started(nowMs: number): void {
    this.#startedMs = nowMs;
  }

  /** Returns the delay before the restart, or null if a user has to restart or reconfigure the task. */
  failed({ isConfig, place }: ConnectorTaskFailure, nowMs: number): number | null {
    if (nowMs - this.#startedMs > healthyMs) this.#failures = 0;
    this.#samePlace = place !== null && place === this.#place ? this.#samePlace + 1 : 1;
    this.#place = place;
    if (isConfig || (place !== null && this.#samePlace >= samePlaceMax)) return null;
    const delayMs = Math.min(longestMs, firstMs * 2 ** Math.min(this.#failures, 16));
    this.#failures++;
    return delayMs;
  }
}
