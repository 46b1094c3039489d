// core: `closeIdleAfterMs`: how far stream time may follow the clock while a task has no input. Only time
// during which the brokers are known to have had nothing counts, so a pause or an outage is not idleness.
import type { InputChoice } from "./input-choice.ts";
import type { InputQueue } from "./input-queue.ts";

/** How often stream time advances. */
const stepMs = 500;
/** When a step is due, how often to poll for a fetch that confirms that the inputs are still empty. */
const pollMs = 50;
const never = Number.POSITIVE_INFINITY;

export class IdleClock {
  readonly #queues: readonly InputQueue[];
  readonly #inputs: InputChoice;
  readonly #afterMs: number;
  /** Stream time has followed the clock up to this time. */
  #followedMs = Number.NEGATIVE_INFINITY;

  /** `queues` may still grow. */
  constructor(queues: readonly InputQueue[], inputs: InputChoice, closeIdleAfterMs: number) {
    this.#queues = queues;
    this.#inputs = inputs;
    this.#afterMs = closeIdleAfterMs;
  }

  get #sinceMs(): number {
    return this.#queues.reduce((since, { emptySinceMs }) => Math.max(since, emptySinceMs ?? never), 0);
  }

  get #stepDueMs(): number {
    return Math.max(this.#sinceMs + this.#afterMs, this.#followedMs + stepMs);
  }

  /** When to call `isDue` next. */
  checkAtMs(nowMs: number): number {
    const dueMs = this.#stepDueMs;
    return dueMs > nowMs ? dueMs : nowMs + pollMs;
  }

  isDue(nowMs: number): boolean {
    const dueMs = this.#stepDueMs;
    // Only the first step triggers a request for the partitions' ends. Later ones rely on regular fetches.
    const wantedMs = this.#followedMs > this.#sinceMs ? undefined : dueMs;
    return nowMs >= dueMs && this.#inputs.idleUntilMs(wantedMs) >= dueMs;
  }

  /** Returns by how much stream time advances. */
  step(): number {
    const fromMs = Math.max(this.#followedMs, this.#sinceMs);
    this.#followedMs = Math.max(fromMs, this.#inputs.idleUntilMs());
    return this.#followedMs - fromMs;
  }
}
