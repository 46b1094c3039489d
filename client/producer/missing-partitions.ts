// core: what happens to records whose topic was deleted, or was recreated with fewer partitions.
//
// A batch is partitioned again at once if that can neither duplicate nor reorder its records. Otherwise it
// fails, but only after `unknownTopicMs`: a broker that lags behind also reports too few partitions.
import type { Codecs } from "../../base/ports/codecs.ts";
import type { MetadataCache, TopicInfo } from "../cluster/metadata-cache.ts";
import { asError, ClientError } from "../errors.ts";
import { topicPartitionKey } from "../topic-partition.ts";
import type { Accumulator } from "./accumulator.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import type { ProducerSettings } from "./producer-options.ts";
import type { PendingRecord } from "./record.ts";

interface MissingPartitionsDeps {
  readonly codecs: Codecs;
  readonly cache: MetadataCache;
  readonly settings: ProducerSettings;
  readonly accumulator: Accumulator;
  readonly failQueue: (queue: PartitionQueue, errorOf: (batch: Batch) => Error) => void;
  readonly failRecord: (record: PendingRecord, error: Error) => void;
}

export class MissingPartitions {
  readonly #deps: MissingPartitionsDeps;
  /** Tracks partitions instead of topics. */
  readonly #deleted: DeletedTopics;

  constructor(deps: MissingPartitionsDeps) {
    this.#deps = deps;
    this.#deleted = new DeletedTopics(deps.settings.unknownTopicMs);
  }

  /** Call it after each successful metadata refresh. */
  afterRefresh(nowMs: number): void {
    const { accumulator, cache, failQueue } = this.#deps;
    const missing = new Map<string, { queue: PartitionQueue; topic: TopicInfo }>();
    for (const queue of [...accumulator.active]) {
      const topic = cache.topic(queue.topic);
      if (topic === null || queue.partition < topic.partitions.length) continue;
      this.#reroute(queue, topic, nowMs);
      if (!queue.isEmpty) missing.set(topicPartitionKey(queue), { queue, topic });
    }
    for (const key of this.#deleted.afterRefresh(missing.keys(), nowMs)) {
      const { queue, topic } = missing.get(key)!;
      failQueue(queue, (batch) => missingPartitionError(batch, topic));
    }
  }

  #reroute(queue: PartitionQueue, topic: TopicInfo, nowMs: number): void {
    const { accumulator, codecs, settings, failRecord } = this.#deps;
    // A transaction must fail as a whole: its earlier records may have been deleted with the topic.
    if (queue.topicId === topic.topicId || settings.transactionalId !== null) return;
    if (accumulator.hasKeyedRecordsFor(topic)) return;
    const failed: [PendingRecord, Error][] = [];
    for (const batch of [...queue.batches]) {
      if (batch.connection !== null) break;
      if (batch.hasNamedPartition || batch.atomic !== null || batch.mayHaveBeenWritten) continue;
      queue.drop(batch);
      for (const record of batch.takeRecords(codecs)) {
        try {
          accumulator.reroute(record, topic, nowMs);
        } catch (error) {
          failed.push([record, asError(error)]);
        }
      }
    }
    // Last, because a delivery callback may send further records.
    for (const [record, error] of failed) failRecord(record, error);
  }
}

function missingPartitionError(batch: Batch, { partitions }: TopicInfo): ClientError {
  const mayHaveBeenWritten = batch.mayHaveBeenWritten || batch.connection !== null;
  const reason = `the topic was recreated, and now has the partitions 0 to ${partitions.length - 1}`;
  const text = `send to ${batch.topic}-${batch.partition}: ${reason}`;
  return new ClientError("UNKNOWN_TOPIC", text, { mayHaveBeenWritten });
}

/**
 * Decides when a topic that the producer knows counts as deleted. One response is not proof: a broker that
 * lags behind may not know a new topic yet.
 */
export class DeletedTopics {
  readonly #unknownTopicMs: number;
  /** By topic: since when no broker has shown that it exists (monotonic). */
  #unknownSinceMs = new Map<string, number>();

  constructor(unknownTopicMs: number) {
    this.#unknownTopicMs = unknownTopicMs;
  }

  /** A leader has answered in a way that shows that the topic exists. */
  exists(topic: string): void {
    this.#unknownSinceMs.delete(topic);
  }

  /**
   * Call it after each metadata refresh, with the topics that have undelivered records and that the broker
   * did not know. Returns those that have been unknown for `unknownTopicMs`.
   */
  afterRefresh(unknown: Iterable<string>, nowMs: number): string[] {
    const before = this.#unknownSinceMs;
    this.#unknownSinceMs = new Map();
    const deleted: string[] = [];
    for (const topic of unknown) {
      const sinceMs = before.get(topic) ?? nowMs;
      if (nowMs - sinceMs >= this.#unknownTopicMs) deleted.push(topic);
      else this.#unknownSinceMs.set(topic, sinceMs);
    }
    return deleted;
  }
}
