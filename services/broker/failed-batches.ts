// core: the batches of idempotent producers that have just failed on one connection, and will be retried.
//
// A partition that does not know a producer accepts any sequence number, because it may have forgotten the
// earlier ones. If the first batch fails, a second one that is already on its way would therefore be stored.
// librdkafka concludes that the first was stored too, and reports it as delivered.
//
// A batch that is held back by mistake counts as failed itself, so its retry is accepted.
import { batch, batchHeaderBytes } from "../../proto/batch/header.ts";
import type { CancelSignal } from "../../proto/broker-api.ts";
import { topicNameLengthMax } from "../../proto/topic-name.ts";

/** Hardly any client waits this long for the response to a request. */
const keptMs = 300_000;
const partitionsMax = 10_000;

export interface SentBatch {
  readonly topic: string;
  readonly partition: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly sequence: number;
}

/** Null unless the records are those of an idempotent producer. */
export function sentBatch(topic: string, partition: number, records: Uint8Array | null): SentBatch | null {
  if (records === null || records.length < batchHeaderBytes || topic.length > topicNameLengthMax) return null;
  const producerId = batch.producerId(records, 0);
  if (producerId < 0) return null;
  const producerEpoch = batch.producerEpoch(records, 0);
  return { topic, partition, producerId, producerEpoch, sequence: batch.baseSequence(records, 0) };
}

/** By connection: the last batch that failed for each partition, and the time of the latest failure. */
const failures = new WeakMap<CancelSignal, { atMs: number; readonly last: Map<string, SentBatch> }>();

export function noteFailure(connection: CancelSignal, sent: SentBatch, nowMs: number): void {
  const last = failures.get(connection)?.last ?? new Map<string, SentBatch>();
  failures.set(connection, { atMs: nowMs, last });
  last.set(keyOf(sent), sent);
  if (last.size > partitionsMax) last.delete(last.keys().next().value!);
}

/** True if the batch comes after one that failed, and so is not a retry. That failure is then forgotten. */
export function isAfterFailure(
  connection: CancelSignal,
  sent: SentBatch,
  clock: { monotonicMs(): number },
): boolean {
  const known = failures.get(connection);
  if (known === undefined) return false;
  const key = keyOf(sent);
  if (clock.monotonicMs() - known.atMs > keptMs) known.last.clear();
  const failed = known.last.get(key);
  known.last.delete(key);
  if (known.last.size === 0) failures.delete(connection);
  return failed?.producerEpoch === sent.producerEpoch && failed.sequence < sent.sequence;
}

function keyOf({ topic, partition, producerId }: SentBatch): string {
  return `${producerId} ${partition} ${topic}`;
}
