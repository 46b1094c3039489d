// The options of the native consumer for those of kafkajs.
import type { ConsumerConfig } from "kafkajs";
import type { ConsumerSettings } from "../../client/consumer/consumer-options.ts";

const mebibyte = 1024 * 1024;
const int32Max = 2 ** 31 - 1;
/** A member whose handlers show no progress for this long leaves, so that others can have its partitions. */
const stuckAfterMs = 300_000;
/**
 * Seeks and resumed partitions have to wait for the fetch in flight. Unless `minBytes` is set, a longer wait
 * would only save a few empty fetches.
 */
const idleWaitMs = 500;

/** kafkajs checks no ranges, and takes the strings of environment variables. */
function within(least: number, most: number, given: number | undefined, defaultValue: number): number {
  const number = Math.trunc(Number(given ?? defaultValue));
  return Math.min(most, Math.max(least, Number.isNaN(number) ? defaultValue : number));
}

export function nativeOptions(config: ConsumerConfig) {
  const sessionTimeoutMs = within(10, 86_400_000, config.sessionTimeout, 30_000);
  const rebalanceTimeoutMs = within(10, int32Max - 10_000, config.rebalanceTimeout, 60_000);
  const minBytes = within(0, 100 * mebibyte, config.minBytes, 1);
  const maxWaitMs = within(0, minBytes > 1 ? 600_000 : idleWaitMs, config.maxWaitTimeInMs, 5_000);
  return {
    groupId: String(config.groupId),
    groupProtocol: "classic",
    autoCommit: false,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    heartbeatIntervalMs: within(
      1,
      Math.min(3_600_000, Math.ceil(sessionTimeoutMs / 2)),
      config.heartbeatInterval,
      3_000,
    ),
    maxPollIntervalMs: Math.max(stuckAfterMs, sessionTimeoutMs, rebalanceTimeoutMs),
    minBytes: Math.max(1, minBytes),
    maxWaitMs: minBytes === 0 ? 0 : maxWaitMs,
    fetchBytes: within(1, 1024 * mebibyte, config.maxBytes, 10 * mebibyte),
    partitionBytes: within(1, 1024 * mebibyte, config.maxBytesPerPartition, mebibyte),
    isolation: config.readUncommitted ? "readUncommitted" : "readCommitted",
    offsetReset: "earliest",
    rack: String(config.rackId ?? ""),
    apiTimeoutMs: 30_000,
  } satisfies Partial<ConsumerSettings>;
}
