// core: what happens to records whose partition is gone because their topic was recreated with fewer.
//
// A batch is partitioned again at once if that can neither duplicate nor reorder its records. Otherwise it
// fails, but only after `unknownTopicMs`: a broker that lags behind also reports too few partitions.
import type { Codecs } from "../../base/ports/codecs.ts";
import type { MetadataCache, TopicInfo } from "../cluster/metadata-cache.ts";
import { asError, ClientError } from "../errors.ts";
import { topicPartitionKey } from "../topic-partition.ts";
import type { Accumulator } from "./accumulator.ts";
import type { Batch } from "./batch.ts";
import { DeletedTopics } from "./deleted-topics.ts";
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
      if (batch.hasNamedPartition || batch.mayHaveBeenWritten) continue;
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
