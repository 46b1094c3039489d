// core: whether a topic accepts a record. Records are checked when a task writes them, so that one which the
// broker would refuse goes to `onError` instead of failing the commit.
import { recordBytes } from "../../../proto/batch/build.ts";
import { batchHeaderBytes } from "../../../proto/batch/header.ts";
import type { OutputRecord } from "../../topology/operator.ts";

/** What a topic accepts. */
export interface TopicLimits {
  readonly recordBytesMax: number;
  /** True if it is compacted. */
  readonly needsKey: boolean;
  /** How far a timestamp may be ahead of the broker's clock, and behind it. By default there is no limit. */
  readonly afterMaxMs?: number;
  readonly beforeMaxMs?: number;
}

/** The largest record that the application's producer sends, whatever the topic accepts. */
export const producerRecordBytesMax = 64 * 1024 * 1024;

/** The maximum overhead of a batch with a single record and no headers. */
const overheadBytesMax = batchHeaderBytes + 20;

/** How many bytes the key and value of a record without headers may have together. */
export function payloadBytesMax({ recordBytesMax }: TopicLimits): number {
  return Math.min(recordBytesMax, producerRecordBytesMax) - overheadBytesMax;
}

/** Why the topic would refuse the record, or null if it accepts it. */
export function refusalOf(limits: TopicLimits, record: OutputRecord): string | null {
  const { key, value, timestamp, headers } = record;
  if (key === null && limits.needsKey) return "the topic is compacted, and the record has no key";
  if (!Number.isSafeInteger(timestamp) || timestamp < 0)
    return `the record's timestamp is ${timestamp}; it should be whole milliseconds since 1970`;
  const payloadBytes = (key?.length ?? 0) + (value?.length ?? 0);
  if ((headers?.length ?? 0) === 0 && payloadBytes <= payloadBytesMax(limits)) return null;
  const bytes = batchHeaderBytes + recordBytes(record, timestamp, 0);
  if (bytes > limits.recordBytesMax)
    return `the record has ${bytes} bytes, but the topic's max.message.bytes is ${limits.recordBytesMax}`;
  if (bytes > producerRecordBytesMax)
    return `the record has ${bytes} bytes, but Streams writes at most ${producerRecordBytesMax}`;
  return null;
}

/** Why the topic would refuse a record with this timestamp at this moment, or null if it accepts it. */
export function timestampRefusalOf(limits: TopicLimits, timestamp: number, nowMs: number): string | null {
  const { afterMaxMs = Number.POSITIVE_INFINITY, beforeMaxMs = Number.POSITIVE_INFINITY } = limits;
  const text = `the record's timestamp is ${timestamp}, but the topic's message.timestamp`;
  if (timestamp - nowMs > afterMaxMs) return `${text}.after.max.ms is ${afterMaxMs}`;
  // The record still has to reach the broker, which may have to wait for a commit.
  const marginMs = Math.min(beforeMaxMs / 10, 60_000);
  return nowMs - timestamp > beforeMaxMs - marginMs ? `${text}.before.max.ms is ${beforeMaxMs}` : null;
}
