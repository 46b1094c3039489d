// core: spaces out the syncs of appends that must become durable, but that nobody waits for yet (acks=1).
// The first one after a pause is requested at once, so only a steady stream of them is delayed.
import type { Clock } from "../../../base/ports/clock.ts";
import type { DiskBacklog } from "./disk-backlog.ts";

const intervalMs = 50;

interface LazyLog {
  enqueueSync(): void;
}

type Backlog = Pick<DiskBacklog<unknown>, "isAwaited" | "noteLazySync">;

export class LazySyncs {
  readonly #clock: Pick<Clock, "after">;
  readonly #backlog: Backlog;
  readonly #waiting = new Set<LazyLog>();
  #isPausing = false;

  constructor(clock: Pick<Clock, "after">, backlog: Backlog) {
    this.#clock = clock;
    this.#backlog = backlog;
  }

  add(log: LazyLog): void {
    // Larger rounds would delay those who wait for this disk.
    if (this.#backlog.isAwaited) {
      log.enqueueSync();
      return;
    }
    this.#backlog.noteLazySync();
    this.#waiting.add(log);
    if (!this.#isPausing) this.#requestAll();
  }

  /** Returns whether the log was waiting. */
  forget(log: LazyLog): boolean {
    return this.#waiting.delete(log);
  }

  /** The directory has failed, or syncs all logs because it closes. */
  clear(): void {
    this.#waiting.clear();
  }

  #requestAll(): void {
    this.#isPausing = this.#waiting.size > 0;
    if (!this.#isPausing) return;
    this.#clock.after(intervalMs, () => this.#requestAll());
    for (const log of this.#waiting) log.enqueueSync();
    this.#waiting.clear();
  }
}
