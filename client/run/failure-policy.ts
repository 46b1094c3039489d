// core: failure policies, which decide what happens to a record whose handler failed. A policy is a chain of
// stages, such as `retry({ attempts: 5 }).orElse(retryTopics({ delaysMs: [10_000] })).orElse(deadLetter())`.

import { limits } from "../../base/limits.ts";
import { shareClass } from "../../base/shared-identity.ts";
import { ClientError } from "../errors.ts";
import { type OptionRule, type OptionRules, quote, readOptions, whole } from "../options/read-options.ts";

export interface RetryOptions {
  /** How many times the handler is called for a record, including the first call. */
  readonly attempts: number;
  /**
   * Delay before the second attempt, in ms.
   * @default 100
   */
  readonly retryBackoffMs?: number;
  /**
   * Maximum delay between attempts, in ms.
   * @default 10_000
   */
  readonly retryBackoffMaxMs?: number;
  /** @deprecated Use `retryBackoffMs`. */
  readonly backoffMs: number;
  /** @deprecated Use `retryBackoffMaxMs`. */
  readonly maxBackoffMs: number;
  /**
   * Multiplies the delay after each attempt.
   * @default 2
   */
  readonly factor: number;
  /**
   * Random variation of the delay, as a fraction from 0 to 1.
   * @default 0.2
   */
  readonly jitter: number;
}

export interface RetryTopicsOptions {
  /**
   * One delay for each retry topic, in ms: how long a record waits there before its handler is called again.
   */
  readonly delaysMs: readonly number[];
  /**
   * Returns the name of a topic's nth retry topic, counting from 1.
   * @default `${topic}-retry-${n}`
   */
  readonly name: (topic: string, n: number) => string;
}

export interface DeadLetterOptions {
  /**
   * Returns the name of a topic's dead-letter topic.
   * @default `${name}-dlq`
   */
  readonly topic: (name: string) => string;
}

export type FailureStage =
  | ({ readonly kind: "retry" } & RetryOptions)
  | ({ readonly kind: "retryTopics" } & RetryTopicsOptions)
  | ({ readonly kind: "deadLetter" } & DeadLetterOptions)
  | { readonly kind: "stop" }
  | { readonly kind: "skip" };

const order = { retry: 0, retryTopics: 1, deadLetter: 2, stop: 2, skip: 2 } as const;

/**
 * What `onError` accepts: a `FailurePolicy`, or the result of awaiting one, which lacks only the deprecated
 * `then`.
 */
export class FailureChain {
  static {
    shareClass(FailureChain, "FailureChain");
  }

  readonly stages: readonly FailureStage[];

  constructor(stages: readonly FailureStage[]) {
    this.stages = stages;
  }

  /**
   * Appends a stage for records that still fail. The order must be `retry`, `retryTopics`, then one of
   * `deadLetter`, `stop` and `skip`, each at most once. Throws `ClientError` INVALID_OPTION otherwise.
   */
  orElse(next: FailureChain): FailurePolicy {
    if (!(next instanceof FailureChain)) {
      const text = "orElse takes the result of retryTopics(...), deadLetter(...), stop() or skip()";
      throw new ClientError("INVALID_OPTION", `onError: ${text}`);
    }
    const stages = [...this.stages, ...next.stages];
    for (let index = 1; index < stages.length; index++) {
      const before = stages[index - 1]!.kind;
      const after = stages[index]!.kind;
      if (order[before] < order[after]) continue;
      const text = "the order is retry, retryTopics, then one of deadLetter, stop and skip";
      throw new ClientError("INVALID_OPTION", `onError: ${after} cannot come after ${before}; ${text}`);
    }
    return new FailurePolicy(stages);
  }
}

/**
 * A policy is assignable to this type without being its subtype. That hides an overload of `then` from
 * `await`, which otherwise rejects a `then` that takes anything but a callback.
 */
type NotAwaited = FailureChain & { readonly isAwaited?: false };

/**
 * What happens to records whose handler failed. Create it with `retry`, `retryTopics`, `deadLetter`, `stop`
 * or `skip`, and add stages with `orElse`.
 */
export class FailurePolicy extends FailureChain {
  // biome-ignore-start lint/suspicious/noThenProperty: released programs chain with it, and await works.
  /** @deprecated Use `orElse`. */
  then(this: NotAwaited, next: FailureChain): FailurePolicy;
  /** Called by `await`, and when an async function returns a policy. */
  then(resolve: (policy: FailureChain) => unknown, reject: (error: unknown) => unknown): unknown;
  then(next: FailureChain | ((policy: FailureChain) => unknown), reject?: unknown): unknown {
    // A promise passes two functions. One alone is a mistake, such as `.then(deadLetter)`.
    if (typeof next === "function" && reject !== undefined) return next(new FailureChain(this.stages));
    return this.orElse(next as FailureChain);
  }
  // biome-ignore-end lint/suspicious/noThenProperty: see above.
}

function numberBetween(min: number, max: number, defaultValue: number, text: string): OptionRule<number> {
  const isValid = (value: unknown): boolean => typeof value === "number" && value >= min && value <= max;
  return { defaultValue, problem: (value) => (isValid(value) ? null : text) };
}

const retryRules: OptionRules<Omit<Required<RetryOptions>, "backoffMs" | "maxBackoffMs">> = {
  attempts: { ...whole(1, 1_000_000, 1), defaultValue: undefined },
  retryBackoffMs: { ...whole(0, 86_400_000, 100), oldName: "backoffMs" },
  retryBackoffMaxMs: { ...whole(0, 86_400_000, 10_000), oldName: "maxBackoffMs" },
  factor: numberBetween(1, 1000, 2, "a number from 1"),
  jitter: numberBetween(0, 1, 0.2, "a number from 0 to 1"),
};

/**
 * Calls the handler up to `attempts` times in total, with exponential backoff. Records that are ordered after
 * this one (see `order`) wait. In each retry topic, the handler is called only once. Throws `ClientError`
 * INVALID_OPTION.
 */
export function retry(options: Partial<RetryOptions> & Pick<RetryOptions, "attempts">): FailurePolicy {
  const read = readOptions("retry", retryRules, options);
  // `stages` is public, so it also has the old names.
  const oldNames = { backoffMs: read.retryBackoffMs, maxBackoffMs: read.retryBackoffMaxMs };
  return new FailurePolicy([{ kind: "retry", ...read, ...oldNames }]);
}

const retryTopicsRules: OptionRules<RetryTopicsOptions> = {
  delaysMs: {
    defaultValue: undefined,
    problem: (value) => {
      const isDelay = (item: unknown): boolean =>
        Number.isInteger(item) && (item as number) >= 0 && (item as number) <= limits.runRetryDelayMsMax;
      const isList = Array.isArray(value) && value.length > 0 && value.length <= limits.runRetryTopicsMax;
      if (isList && value.every(isDelay)) return null;
      return `a list of 1 to ${limits.runRetryTopicsMax} whole numbers of milliseconds`;
    },
  },
  name: naming((topic: string, n: number) => `${topic}-retry-${n}`),
};

function naming<F extends (...given: never[]) => string>(defaultValue: F) {
  return {
    defaultValue,
    problem: (value: unknown) => (typeof value === "function" ? null : "a function that returns a name"),
  };
}

/**
 * Writes the record to a retry topic and continues. `run` also reads the retry topics, and calls the handler
 * again after each topic's delay. Later records do not wait, so the record loses its place in key or
 * partition order. Requires a group.
 *
 * Missing retry topics are created, with as many partitions as the original topic. Groups can share them:
 * each handles only the retries that it has written (`ottla-retry-group`).
 *
 * The record keeps its partition, key, value and headers. It also gets headers with the topic, partition,
 * offset and timestamp of the original record (`ottla-retry-topic`, `-partition`, `-offset`, `-timestamp`),
 * the number of attempts (`-attempt`), the time of the next one in Unix ms (`-due`), and the error (`-error`,
 * `-message`).
 *
 * Throws `ClientError` INVALID_OPTION.
 */
export function retryTopics(
  options: Partial<RetryTopicsOptions> & Pick<RetryTopicsOptions, "delaysMs">,
): FailurePolicy {
  const { delaysMs, name } = readOptions("retryTopics", retryTopicsRules, options);
  return new FailurePolicy([{ kind: "retryTopics", delaysMs: [...delaysMs], name }]);
}

export const defaultDeadLetterTopic = (name: string): string => `${name}-dlq`;

const deadLetterRules: OptionRules<DeadLetterOptions> = { topic: naming(defaultDeadLetterTopic) };

/**
 * Writes the record to a dead-letter topic and continues. A missing topic is created.
 *
 * The record keeps its partition, key, value and headers. It also gets headers with the topic, partition,
 * offset and timestamp of the original record (`ottla-error-topic`, `-partition`, `-offset`, `-timestamp`),
 * the number of attempts (`-attempts`), and the error (`-class`, `-message`, `-stack`). The last two are
 * shortened, and left out if the record would be too large with them.
 *
 * Throws `ClientError` INVALID_OPTION.
 */
export function deadLetter(options: Partial<DeadLetterOptions> = {}): FailurePolicy {
  return new FailurePolicy([{ kind: "deadLetter", ...readOptions("deadLetter", deadLetterRules, options) }]);
}

/** Ends the run: it rejects with a `HandlerError`, and the next run reads the record again. */
export function stop(): FailurePolicy {
  return new FailurePolicy([{ kind: "stop" }]);
}

/** Skips the record and continues. It is logged and reported as a `recordSkipped` event. */
export function skip(): FailurePolicy {
  return new FailurePolicy([{ kind: "skip" }]);
}

/** What `retryAfter` returns. */
export class RetryAfter extends Error {
  static {
    shareClass(RetryAfter, "RetryAfter");
  }

  readonly delayMs: number;

  constructor(delayMs: number) {
    super(`the handler has postponed its record by ${delayMs} ms`);
    this.name = "RetryAfter";
    this.delayMs = delayMs;
  }
}

/**
 * Throw the result to have the handler called again after `delayMs`, which can be up to a week. That uses no
 * attempt, whatever the policy. In a queue on Ottla, the job waits at the broker. In a consumer group,
 * records that are ordered after this one wait too. Throws `ClientError` INVALID_OPTION.
 *
 * @example
 * if (response.status === 429) throw retryAfter(60_000);
 */
export function retryAfter(delayMs: number): Error {
  return new RetryAfter(readDelay("retryAfter", delayMs));
}

/** A time that has already passed means no delay. Throws ClientError INVALID_OPTION. */
export function readDelay(call: string, delayMs: unknown): number {
  if (typeof delayMs === "number" && delayMs <= limits.runRetryDelayMsMax)
    return Math.max(0, Math.ceil(delayMs));
  const wanted = `a number of milliseconds up to ${limits.runRetryDelayMsMax} (a week)`;
  throw new ClientError("INVALID_OPTION", `${call}: the delay is ${quote(delayMs)}; it should be ${wanted}`);
}

export interface Failure {
  /** How many times the handler was called for the record in this topic. */
  readonly attempt: number;
  /** 0 for the original topic; n for its nth retry topic. */
  readonly level: number;
  /** False if another attempt would not help. */
  readonly canRetry: boolean;
  /** Uniform in [0, 1), for the jitter. */
  readonly draw: number;
}

export type FailureStep =
  | { readonly kind: "retry"; readonly delayMs: number }
  | { readonly kind: "retryTopic"; readonly level: number; readonly delayMs: number }
  | { readonly kind: "deadLetter" }
  | { readonly kind: "skip" }
  | { readonly kind: "stop" };

/** Returns "stop" after the last stage, or if there are no stages. */
export function nextStep(policy: FailureChain, failure: Failure): FailureStep {
  const { attempt, level, canRetry } = failure;
  for (const stage of policy.stages) {
    if (stage.kind === "retry") {
      if (!canRetry || level > 0 || attempt >= stage.attempts) continue;
      return { kind: "retry", delayMs: backoffMs(stage, attempt, failure.draw) };
    }
    if (stage.kind === "retryTopics") {
      const delayMs = stage.delaysMs[level];
      if (!canRetry || delayMs === undefined) continue;
      return { kind: "retryTopic", level: level + 1, delayMs };
    }
    return { kind: stage.kind };
  }
  return { kind: "stop" };
}

function backoffMs(stage: RetryOptions, attempt: number, draw: number): number {
  // The power may be infinite, and 0 times infinity is NaN.
  if (stage.backoffMs === 0) return 0;
  const plain = Math.min(stage.maxBackoffMs, stage.backoffMs * stage.factor ** (attempt - 1));
  return Math.min(stage.maxBackoffMs, plain * (1 + stage.jitter * (2 * draw - 1)));
}

/** The rule of the option `onError`. */
export const policyRule: OptionRule<FailureChain> = {
  defaultValue: stop(),
  problem: (value) => {
    if (value instanceof FailureChain) return null;
    return "made with retry(...), retryTopics(...), deadLetter(...), stop() or skip(), joined by .orElse()";
  },
};

/** A handler that lacks the schema registry is called again after this time, whatever the policy. */
export const outageRetryMs = 1_000;
