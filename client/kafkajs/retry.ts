// The option `retry`: a number of retries, with exponential backoff.
import { setTimeout as sleep } from "node:timers/promises";
import type { RetryOptions } from "kafkajs";
import { translateError } from "./error-translation.ts";
import { KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from "./errors.ts";

export type RetrySettings = Required<Omit<RetryOptions, "restartOnFailure">>;

/** kafkajs retries more often, and sooner, when a test runner has set NODE_ENV. */
const defaults: RetrySettings =
  process.env.NODE_ENV === "test"
    ? { retries: 15, initialRetryTime: 50, multiplier: 1.5, factor: 0.02, maxRetryTime: 1_000 }
    : { retries: 5, initialRetryTime: 300, multiplier: 2, factor: 0.2, maxRetryTime: 30_000 };

/** Bugs in the program, which no retry cures. */
const programErrors = ["RangeError", "ReferenceError", "SyntaxError", "TypeError"];

export function retrySettings(given?: RetryOptions | null): RetrySettings {
  const set = Object.entries(given ?? {}).filter(([, value]) => value !== undefined);
  return { ...defaults, ...Object.fromEntries(set) };
}

/** Counts the failures of one piece of work. */
export class RetrySchedule {
  readonly #settings: RetrySettings;
  #retryCount = 0;
  #retryTime: number;

  constructor(options: RetryOptions | undefined) {
    this.#settings = retrySettings(options);
    this.#retryTime = this.#jittered(this.#settings.initialRetryTime);
  }

  /** The number of retries so far and the next delay, as kafkajs logs them. */
  get progress(): { retryCount: number; retryTime: number } {
    return { retryCount: this.#retryCount, retryTime: this.#retryTime };
  }

  /** Returns the delay before the next attempt, in ms, or throws the error with which the work ends. */
  delayAfter(error: Error & { retriable?: unknown }): number {
    if (error.retriable === false || programErrors.includes(error.name))
      throw new KafkaJSNonRetriableError(error, { cause: error.cause || error });
    const { retries, multiplier, maxRetryTime } = this.#settings;
    const retryCount = this.#retryCount++;
    const retryTime = this.#retryTime;
    if (!(retryCount < retries)) throw new KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime });
    this.#retryTime = Math.min(this.#jittered(retryTime) * multiplier, maxRetryTime);
    return retryTime;
  }

  #jittered(ms: number): number {
    return Math.ceil(ms * (1 + this.#settings.factor * (2 * Math.random() - 1)));
  }
}

/**
 * Runs `work` until it succeeds. An error that `isFinal` accepts is thrown as it is. Otherwise it rejects
 * with KafkaJSNonRetriableError or KafkaJSNumberOfRetriesExceeded. Errors of the native client are
 * translated. Once `signal` is aborted, it rejects with its reason instead of retrying.
 */
export async function withRetries<T>(
  options: RetryOptions | undefined,
  work: (progress: RetrySchedule["progress"]) => Promise<T>,
  isFinal: (error: Error) => boolean = () => false,
  signal?: AbortSignal,
): Promise<T> {
  const schedule = new RetrySchedule(options);
  for (;;) {
    try {
      return await work(schedule.progress);
    } catch (thrown) {
      signal?.throwIfAborted();
      const error = translateError(thrown);
      if (isFinal(error)) throw error;
      await sleep(schedule.delayAfter(error), null, { signal }).catch(() => signal?.throwIfAborted());
    }
  }
}
