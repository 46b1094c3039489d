// The options of the native consumer for those of kafkajs.
import type { ConsumerConfig } from "kafkajs";
import type { ConsumerSettings } from "../../consumer/consumer-options.ts";
import { clamp } from "../link/native-options.ts";

const mebibyte = 1024 * 1024;
const int32Max = 2 ** 31 - 1;
/** A member whose handlers show no progress for this long leaves, so that others can have its partitions. */
const stuckAfterMs = 300_000;
/**
 * Seeks and resumed partitions have to wait for the fetch in flight. Unless `minBytes` is set, a longer wait
 * would only save a few empty fetches.
 */
const idleWaitMs = 500;

export function nativeOptions(config: ConsumerConfig) {
  const sessionTimeoutMs = clamp(config.sessionTimeout, 10, 86_400_000, 30_000);
  const rebalanceTimeoutMs = clamp(config.rebalanceTimeout, 10, int32Max - 10_000, 60_000);
  const intervalMaxMs = Math.min(3_600_000, Math.ceil(sessionTimeoutMs / 2));
  const minBytes = clamp(config.minBytes, 0, 100 * mebibyte, 1);
  const maxWaitMs = clamp(config.maxWaitTimeInMs, 0, minBytes > 1 ? 600_000 : idleWaitMs, 5_000);
  return {
    groupId: String(config.groupId),
    groupProtocol: "classic",
    autoCommit: false,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    // A member learns of a rebalance from its next heartbeat, so by default the broker sets the interval.
    heartbeatIntervalMs:
      config.heartbeatInterval === undefined
        ? null
        : clamp(config.heartbeatInterval, 1, intervalMaxMs, 3_000),
    maxPollIntervalMs: Math.max(stuckAfterMs, sessionTimeoutMs, rebalanceTimeoutMs),
    minBytes: Math.max(1, minBytes),
    maxWaitMs: minBytes === 0 ? 0 : maxWaitMs,
    fetchBytes: clamp(config.maxBytes, 1, 1024 * mebibyte, 10 * mebibyte),
    partitionBytes: clamp(config.maxBytesPerPartition, 1, 1024 * mebibyte, mebibyte),
    isolation: config.readUncommitted ? "readUncommitted" : "readCommitted",
    offsetReset: "earliest",
    rack: String(config.rackId ?? ""),
    apiTimeoutMs: 30_000,
  } satisfies Partial<ConsumerSettings>;
}
