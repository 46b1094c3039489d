// How often a producer retries, and which errors it reports when it gives up.
import type { RetryOptions } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { ClientError, hasBrokerCode, hasClientCode } from "../../errors.ts";
import { protocolError, translateError, withNativeError } from "../error-translation.ts";
import { KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from "../errors.ts";
import { type RetrySettings, retrySettings } from "../retry.ts";

/** The delay after this many failed attempts, without jitter. */
function delayMs({ initialRetryTime, multiplier, maxRetryTime }: RetrySettings, failures: number): number {
  const ms = failures === 1 ? initialRetryTime : initialRetryTime * multiplier ** (failures - 1);
  return Number(failures === 1 ? ms : Math.min(ms, maxRetryTime)) || 0;
}

/** The native option `retryDelayMs`. */
export function retryDelays(options: RetryOptions | undefined): (failures: number) => number | null {
  const retry = retrySettings(options);
  return (failures) => {
    if (!(failures - 1 < retry.retries)) return null;
    return delayMs(retry, failures) * (1 + (Number(retry.factor) || 0) * (2 * Math.random() - 1));
  };
}

/** How long all retries take at most. */
export function retryBudgetMs(options: RetryOptions | undefined): number {
  const retry = retrySettings(options);
  const summed = Math.min(retry.retries, 100);
  let totalMs = 0;
  for (let failures = 1; failures <= summed; failures++) totalMs += delayMs(retry, failures);
  if (retry.retries > summed) totalMs += (retry.retries - summed) * delayMs(retry, summed);
  return totalMs * (1 + Number(retry.factor)) || 0;
}

export function isFenced(error: unknown): boolean {
  return hasClientCode(error, "PRODUCER_FENCED") || hasBrokerCode(error, "PRODUCER_FENCED");
}

/** Translates an error of the native producer. */
export function producerError(error: unknown, options: RetryOptions | undefined): Error {
  if (isFenced(error)) {
    const isExpired = hasBrokerCode((error as Error).cause, "INVALID_PRODUCER_ID_MAPPING");
    const code = isExpired ? ErrorCode.INVALID_PRODUCER_ID_MAPPING : ErrorCode.INVALID_PRODUCER_EPOCH;
    return withNativeError(protocolError(code), error as Error);
  }
  if (!(error instanceof ClientError)) return translateError(error);
  switch (error.code) {
    case "TRANSACTION_ABORTED":
      return error.cause === undefined
        ? new KafkaJSNonRetriableError(error)
        : producerError(error.cause, options);
    case "RETRIES_EXCEEDED":
    case "TIMED_OUT": {
      const retry = retrySettings(options);
      const retryCount = Math.max(0, Number(retry.retries) || 0);
      const last = translateError(error.cause ?? error);
      return new KafkaJSNumberOfRetriesExceeded(last, {
        retryCount,
        retryTime: delayMs(retry, retryCount + 1),
      });
    }
    // A program that retries the last two could write its messages twice.
    case "INVALID_RECORD":
    case "CLOSED":
    case "SEQUENCE_BROKEN":
    case "COMMIT_UNCERTAIN":
      return new KafkaJSNonRetriableError(error, { cause: error.cause && translateError(error.cause) });
    default:
      return translateError(error);
  }
}
