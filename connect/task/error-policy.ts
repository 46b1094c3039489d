// shell: applies a connector's `errors.*` settings: when to retry after a transient error, and whether a bad
// record is skipped.

import { Backoff } from "../../base/backoff.ts";
import { sleep } from "../../base/with-timeout.ts";
import { fullMessage, isTransient } from "../errors.ts";
import { StageError } from "./stage-error.ts";
import type { Stalls } from "./stalls.ts";
import type { TaskDeps } from "./task.ts";

const firstDelayMs = 300;

/** The retries of one operation. While it keeps failing, the task's status shows the last error. */
export class Retries {
  readonly #task: TaskDeps;
  readonly #stalls: Stalls;
  readonly #action: string;
  readonly #backoff: Backoff;
  #failingSinceMs: number | null = null;
  #position = Number.NEGATIVE_INFINITY;

  /** `action` completes "could not ...", and must be unique within the task. */
  constructor(task: TaskDeps, stalls: Stalls, action: string) {
    this.#task = task;
    this.#stalls = stalls;
    this.#action = action;
    const maxMs = task.settings.retryDelayMaxMs;
    this.#backoff = new Backoff({ baseMs: Math.min(firstDelayMs, maxMs), maxMs }, task.env.random);
  }

  /** Returns the delay before the next attempt, or null once `errors.retry.timeout` has passed. */
  nextDelayMs(error: unknown): number | null {
    const { env, metrics, settings } = this.#task;
    const nowMs = env.clock.monotonicMs();
    this.#failingSinceMs ??= nowMs;
    const timeoutMs = settings.retryTimeoutMs > 0 ? settings.retryTimeoutMs : Number.POSITIVE_INFINITY;
    const leftMs = this.#failingSinceMs + timeoutMs - nowMs;
    if (leftMs <= 0) return null;
    // Not instanceof: the connector's module may have its own copy of RetriableError.
    const { afterMs } = error as { afterMs?: unknown };
    const isRequested = typeof afterMs === "number" && afterMs >= 0;
    const againInMs = Math.ceil(isRequested ? afterMs : Math.min(leftMs, this.#backoff.nextMs()));
    const reason = fullMessage(error);
    metrics.retries++;
    metrics.errors++;
    metrics.lastErrorMs = env.clock.wallMs();
    this.#stalls.set(this.#action, `could not ${this.#action}, retrying: ${reason}`);
    env.log.warn({ reason, againInMs }, `could not ${this.#action}, retrying`);
    return againInMs;
  }

  /** Like `nextDelayMs`, but throws if the error is not transient or the time is up. */
  failed(error: unknown): number {
    if (error instanceof StageError || !isTransient(error)) throw error;
    const delayMs = this.nextDelayMs(error);
    if (delayMs !== null) return delayMs;
    const limit = `errors.retry.timeout=${this.#task.settings.retryTimeoutMs}`;
    throw new Error(`could not ${this.#action} within ${limit}`, { cause: error });
  }

  /** Removes the error from the status, for an attempt that has neither failed nor finished. */
  hide(): void {
    this.#stalls.set(this.#action, null);
  }

  /** If an operation gets further between its errors, its delay and timeout start again. */
  progressed(position: number): void {
    if (position > this.#position) this.reset();
    this.#position = position;
  }

  reset(): void {
    if (this.#failingSinceMs === null) return;
    this.#failingSinceMs = null;
    this.#backoff.reset();
    this.hide();
  }

  /** Calls `attempt` until it succeeds. `wait` may reject to give up. */
  async run<T>(attempt: () => T | Promise<T>, wait: (delayMs: number) => Promise<void>): Promise<T> {
    try {
      for (;;) {
        try {
          return await attempt();
        } catch (error) {
          await wait(this.failed(error));
        }
      }
    } finally {
      this.reset();
    }
  }
}

export class ErrorPolicy {
  readonly #task: TaskDeps;
  readonly #stalls: Stalls;
  readonly #stopping: AbortSignal;
  #hasSkipped = false;

  constructor(task: TaskDeps, stalls: Stalls, stopping: AbortSignal) {
    this.#task = task;
    this.#stalls = stalls;
    this.#stopping = stopping;
  }

  retries(action: string): Retries {
    return new Retries(this.#task, this.#stalls, action);
  }

  /** Waits before a retry. Rejects when the task stops. */
  readonly wait = async (delayMs: number): Promise<void> => {
    await sleep(this.#task.env.clock, delayMs, this.#stopping);
    this.#stopping.throwIfAborted();
  };

  /**
   * Continues after `convert` threw `error`. As in Kafka Connect, a transient error of a transform is retried
   * only with `errors.retry.timeout`, and then counts as a bad record. Rejects with the last error.
   */
  async convertAgain<T>(error: unknown, convert: () => T): Promise<T> {
    const retries = this.retries("transform a record");
    const isRetried = this.#task.settings.retryTimeoutMs !== 0;
    try {
      for (let last = error; ; ) {
        const cause = last instanceof StageError ? last.details.cause : null;
        const delayMs = isRetried && isTransient(cause) ? retries.nextDelayMs(cause) : null;
        if (delayMs === null) throw last;
        await this.wait(delayMs);
        try {
          return convert();
        } catch (next) {
          last = next;
        }
      }
    } finally {
      retries.reset();
    }
  }

  /** Counts and logs a bad record. Throws its error unless `errors.tolerance` is `all`. */
  skip(error: StageError): void {
    const { metrics, settings, env } = this.#task;
    metrics.errors++;
    metrics.lastErrorMs = env.clock.wallMs();
    if (!settings.toleratesErrors) throw error;
    metrics.skipped++;
    if (settings.logsErrors) {
      env.log.warn({ reason: settings.logsRecords ? error.located : error.summary }, "skipped a bad record");
    } else if (!this.#hasSkipped) {
      env.log.warn({ reason: error.summary }, "skipped a bad record; errors.log.enable=true logs each one");
    }
    this.#hasSkipped = true;
  }
}
