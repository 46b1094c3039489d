// How long the canary's records waited for their acknowledgements, in bounded memory.

export interface Wait {
  readonly sentMs: number;
  readonly waitMs: number;
}

/** About 15 minutes of writing. */
const recentMax = 9_000;
/** Long waits are kept beyond that, for the incidents. */
const longMs = 50;
const longMax = 1_000;
const barsMax = 300;

export class Waits {
  readonly long: Wait[] = [];
  /** When the record that is waiting now was first sent. */
  sentMs: number | null = null;
  readonly #recent: Wait[] = [];

  sent(atMs: number): void {
    this.sentMs ??= atMs;
  }

  acknowledged(atMs: number): void {
    if (this.sentMs === null) return;
    const wait = { sentMs: this.sentMs, waitMs: Math.max(0, atMs - this.sentMs) };
    this.sentMs = null;
    if (this.#recent.push(wait) > recentMax) this.#recent.shift();
    if (wait.waitMs >= longMs && this.long.push(wait) > longMax) this.long.shift();
  }

  /** The longest wait of each short step. Steps follow the clock, so a moving window does not flicker. */
  within(fromMs: number, toMs: number): Wait[] {
    const stepMs = Math.max(1, (toMs - fromMs) / barsMax);
    const steps = new Map<number, Wait>();
    for (const wait of [...this.long, ...this.#recent]) {
      if (wait.sentMs > toMs || wait.sentMs + wait.waitMs < fromMs) continue;
      const step = Math.floor(wait.sentMs / stepMs);
      if (wait.waitMs > (steps.get(step)?.waitMs ?? -1)) steps.set(step, wait);
    }
    return [...steps.values()].sort((a, b) => a.sentMs - b.sentMs);
  }
}
