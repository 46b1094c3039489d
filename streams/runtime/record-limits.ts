// core: whether a topic accepts a record. Records are checked when a task writes them, so that one which the
// broker would refuse goes to `onError` instead of failing the commit.
import { recordBytes } from "../../proto/batch/build.ts";
import { batchHeaderBytes } from "../../proto/batch/header.ts";
import type { OutputRecord } from "../topology/operator.ts";

/** What a topic accepts. */
export interface TopicLimits {
  readonly recordBytesMax: number;
  /** True if it is compacted. */
  readonly needsKey: boolean;
}

/** The largest record that the application's producer sends, whatever the topic accepts. */
export const producerRecordBytesMax = 64 * 1024 * 1024;

/** The most that a batch of one record without headers needs besides the key and value. */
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
