// shell: collects the reasons why a task makes no progress. Each reason has its own key, so that clearing one
// does not erase another. Together they become the `trace` in the task's status.
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEvent } from "../../client/core.ts";
import type { TaskDeps } from "./task.ts";

/** A shorter wait, such as a leader election, is not worth reporting. */
export const stallDelayMs = 5_000;
const shownMax = 5;

interface Stall {
  reason: string;
  /** Null once the reason is shown. */
  timer: Timer | null;
}

export class Stalls {
  readonly #task: TaskDeps;
  readonly #stalls = new Map<string, Stall>();
  #isClosed = false;

  constructor(task: TaskDeps) {
    this.#task = task;
  }

  /** Null clears the key. A new reason is shown after `delayMs`, unless it is cleared before. */
  set(key: string, reason: string | null, delayMs = 0): void {
    const known = this.#stalls.get(key);
    if (this.#isClosed || reason === (known?.reason ?? null)) return;
    if (reason === null) {
      known?.timer?.cancel();
      this.#stalls.delete(key);
    } else if (known !== undefined) {
      known.reason = reason;
    } else {
      const stall: Stall = { reason, timer: null };
      const show = (): void => {
        stall.timer = null;
        this.#publish();
      };
      if (delayMs > 0) stall.timer = this.#task.env.clock.after(delayMs, show);
      this.#stalls.set(key, stall);
    }
    this.#publish();
  }

  /** Shows the reason while `work` takes longer than `delayMs`. */
  async during<T>(reason: string, work: T | PromiseLike<T>, delayMs = stallDelayMs): Promise<T> {
    this.set(reason, reason, delayMs);
    try {
      return await work;
    } finally {
      this.set(reason, null);
    }
  }

  /** For `onEvent` of a producer: shows why the brokers keep refusing its batches. */
  readonly onProducerEvent = (event: ClientEvent): void => {
    if (event.kind === "batchRetried") {
      const reason = `Kafka does not accept records: ${event.error.message}`;
      this.set(`produce ${event.topic}-${event.partition}`, reason, stallDelayMs);
    } else if (this.#stalls.size > 0 && (event.kind === "batchDelivered" || event.kind === "batchFailed")) {
      this.set(`produce ${event.topic}-${event.partition}`, null);
    }
  };

  #publish(): void {
    const shown = [...this.#stalls.values()].filter(({ timer }) => timer === null);
    const reasons = [...new Set(shown.map(({ reason }) => reason))];
    const more = reasons.length > shownMax ? [`and ${reasons.length - shownMax} more`] : [];
    const { metrics, redact } = this.#task;
    metrics.trouble =
      reasons.length === 0 ? null : redact([...reasons.slice(0, shownMax), ...more].join("; "));
  }

  close(): void {
    for (const key of [...this.#stalls.keys()]) this.set(key, null);
    this.#isClosed = true;
  }
}
