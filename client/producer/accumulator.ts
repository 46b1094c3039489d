// core: collects records in one queue per partition, and chooses a partition for records that do not specify
// one.
import type { Random } from "../../base/ports/random.ts";
import { ByteSpan, bytesOf } from "../../proto/batch/byte-span.ts";
import type { TopicInfo } from "../cluster/metadata-cache.ts";
import { ClientError } from "../errors.ts";
import type { WriteSettings } from "./atomic-group.ts";
import type { Batch } from "./batch.ts";
import { PartitionQueue, type QueueSettings } from "./partition-queue.ts";
import type { Partitioner } from "./producer-options.ts";
import type { PendingRecord } from "./record.ts";

interface TopicState {
  readonly name: string;
  readonly chooser: PartitionChooser;
  /** By partition. */
  readonly queues: (PartitionQueue | undefined)[];
  /** Id of the topic for which the latest new record with a key was partitioned. */
  keyedTopicId: string;
}

export class Accumulator {
  /** Queues that are not empty. */
  readonly active = new Set<PartitionQueue>();
  readonly #settings: QueueSettings & { readonly partitioner: Partitioner };
  readonly #random: Random;
  readonly #topics = new Map<string, TopicState>();
  /** The topic of the previous record, which is usually that of the next one. */
  #last: TopicState | null = null;

  constructor(settings: QueueSettings & { readonly partitioner: Partitioner }, random: Random) {
    this.#settings = settings;
    this.#random = random;
  }

  /** Throws ClientError INVALID_RECORD if the topic has no such partition. */
  append(record: PendingRecord, topic: TopicInfo, nowMs: number): void {
    this.reroute(record, topic, nowMs);
    if (record.key !== null) this.#last!.keyedTopicId = topic.topicId;
  }

  /** True if rerouted records would come after newer ones with the same key. */
  hasKeyedRecordsFor(topic: TopicInfo): boolean {
    return this.#topics.get(topic.name)?.keyedTopicId === topic.topicId;
  }

  /** Like `append`, for a record that was first appended for a deleted topic. */
  reroute(record: PendingRecord, topic: TopicInfo, nowMs: number): void {
    this.#activeQueue(topic, this.#topicState(topic.name).chooser.choose(record, topic)).append(
      record,
      nowMs,
    );
  }

  /** Keeps the records of each partition in one batch. Throws like `append`, and then appends none. */
  appendAtomic(
    records: readonly PendingRecord[],
    settings: WriteSettings,
    topic: TopicInfo,
    nowMs: number,
  ): void {
    const state = this.#topicState(topic.name);
    const byPartition = Map.groupBy(records, (record) => state.chooser.choose(record, topic));
    for (const [partition, own] of byPartition)
      this.#activeQueue(topic, partition).appendAtomic(own, settings, nowMs);
    if (records.some(({ key }) => key !== null)) state.keyedTopicId = topic.topicId;
  }

  #activeQueue(topic: TopicInfo, partition: number): PartitionQueue {
    const { queues } = this.#topicState(topic.name);
    let queue = queues[partition];
    if (queue === undefined) {
      queue = new PartitionQueue({ topic: topic.name, partition }, this.#settings);
      queues[partition] = queue;
    }
    if (queue.isEmpty) this.active.add(queue);
    queue.topicId = topic.topicId;
    return queue;
  }

  /** Call this when a batch is sent for the first time. */
  onBatchSent(batch: Batch): void {
    this.#topics.get(batch.topic)?.chooser.onBatchSent(batch.partition);
  }

  #topicState(topic: string): TopicState {
    if (this.#last?.name === topic) return this.#last;
    let state = this.#topics.get(topic);
    if (state === undefined) {
      const chooser = new PartitionChooser(this.#settings, this.#random);
      state = { name: topic, chooser, queues: [], keyedTopicId: "" };
      this.#topics.set(topic, state);
    }
    this.#last = state;
    return state;
  }
}

/** Chooses partitions for the records of one topic. */
class PartitionChooser {
  readonly #partitioner: Partitioner;
  readonly #random: Random;
  readonly #batchBytes: number;
  /** The current "sticky" partition for keyless records; -1 if one has to be chosen. */
  #sticky = -1;
  /** Bytes sent to the sticky partition so far. */
  #stickyBytes = 0;
  /** Counts records without a key, with "roundRobin". */
  #keylessCount: number;

  constructor(settings: { partitioner: Partitioner; batchBytes: number }, random: Random) {
    this.#partitioner = settings.partitioner;
    this.#batchBytes = settings.batchBytes;
    this.#random = random;
    this.#keylessCount = random.uint32();
  }

  /**
   * Throws ClientError INVALID_RECORD if the record or the user's function names a partition that does not
   * exist.
   */
  choose(record: PendingRecord, topic: TopicInfo): number {
    const count = topic.partitions.length;
    if (record.partition !== null) return checkPartition(record.partition, count, topic.name, "the record");
    if (typeof this.#partitioner === "function") {
      const partition = this.#partitioner({
        topic: topic.name,
        key: bytesOf(record.key),
        value: bytesOf(record.value),
        partitionCount: count,
        available: partitionsWithLeader(topic),
      });
      return checkPartition(partition, count, topic.name, "the partitioner");
    }
    if (record.key !== null) return partitionOfKey(record.key, count);
    return this.#partitioner === "roundRobin"
      ? this.#nextRoundRobin(topic)
      : this.#stickyPartition(record, topic);
  }

  onBatchSent(partition: number): void {
    if (partition === this.#sticky) this.#sticky = -1;
  }

  #nextRoundRobin(topic: TopicInfo): number {
    const available = partitionsWithLeader(topic);
    this.#keylessCount = (this.#keylessCount + 1) >>> 0;
    if (available.length === 0) return this.#keylessCount % topic.partitions.length;
    return available[this.#keylessCount % available.length]!;
  }

  #stickyPartition(record: PendingRecord, topic: TopicInfo): number {
    const mustChange =
      this.#sticky < 0 ||
      this.#sticky >= topic.partitions.length ||
      this.#stickyBytes >= this.#batchBytes ||
      topic.partitions[this.#sticky]!.leader < 0;
    if (mustChange) {
      const available = partitionsWithLeader(topic);
      const others =
        available.length > 1 ? available.filter((partition) => partition !== this.#sticky) : available;
      const draw = this.#random.uint32();
      this.#sticky = others.length === 0 ? draw % topic.partitions.length : others[draw % others.length]!;
      this.#stickyBytes = 0;
    }
    this.#stickyBytes += record.bytes;
    return this.#sticky;
  }
}

function partitionsWithLeader(topic: TopicInfo): number[] {
  return topic.partitions.filter((item) => item.leader >= 0).map((item) => item.partition);
}

function checkPartition(partition: number, count: number, topic: string, source: string): number {
  if (Number.isInteger(partition) && partition >= 0 && partition < count) return partition;
  const text = `send to ${topic}: ${source} names partition ${partition}; the topic has 0 to ${count - 1}`;
  throw new ClientError("INVALID_RECORD", text);
}

/** The partition of a key, the same as with Kafka's default partitioner. */
export function partitionOfKey(key: Uint8Array | ByteSpan, partitionCount: number): number {
  const hash = key instanceof ByteSpan ? murmur2At(key.source, key.at, key.length) : murmur2(key);
  return (hash & 0x7fffffff) % partitionCount;
}

const multiplier = 0x5bd1e995;

/**
 * Kafka's hash of keys, as a signed 32-bit number: MurmurHash 2.0 with the seed 0x9747b28c.
 *
 * Source: org.apache.kafka.common.utils.Utils.murmur2
 */
export function murmur2(bytes: Uint8Array): number {
  return murmur2At(bytes, 0, bytes.length);
}

function murmur2At(bytes: Uint8Array, start: number, length: number): number {
  let hash = 0x9747b28c ^ length;
  const whole = start + (length & ~3);
  for (let at = start; at < whole; at += 4) {
    let part = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    part = Math.imul(part, multiplier);
    part ^= part >>> 24;
    part = Math.imul(part, multiplier);
    hash = Math.imul(hash, multiplier) ^ part;
  }
  const left = length & 3;
  if (left === 3) hash ^= bytes[whole + 2]! << 16;
  if (left >= 2) hash ^= bytes[whole + 1]! << 8;
  if (left >= 1) {
    hash ^= bytes[whole]!;
    hash = Math.imul(hash, multiplier);
  }
  hash ^= hash >>> 13;
  hash = Math.imul(hash, multiplier);
  return (hash ^ (hash >>> 15)) | 0;
}
