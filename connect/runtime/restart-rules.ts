// core: when a failed task starts again: after growing pauses, and not if the same would happen again.
import type { ConnectorTaskFailure } from "./task-host.ts";

const firstMs = 1_000;
const longestMs = 300_000;
/** A task that has worked for so long begins with short pauses again. */
const soundMs = 60_000;
/** The same record may fail so often. */
const samePlaceMax = 3;

export class RestartRules {
  #failures = 0;
  #startedMs = 0;
  #place: string | null = null;
  #samePlace = 0;

  started(nowMs: number): void {
    this.#startedMs = nowMs;
  }

  /** The pause before the next attempt; null: none, until the configuration changes or a user restarts it. */
  failed({ isConfig, place }: ConnectorTaskFailure, nowMs: number): number | null {
    if (nowMs - this.#startedMs > soundMs) this.#failures = 0;
    this.#samePlace = place !== null && place === this.#place ? this.#samePlace + 1 : 1;
    this.#place = place;
    if (isConfig || (place !== null && this.#samePlace >= samePlaceMax)) return null;
    const pauseMs = Math.min(longestMs, firstMs * 2 ** Math.min(this.#failures, 16));
    this.#failures++;
    return pauseMs;
  }
}
