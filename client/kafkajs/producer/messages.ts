// Turns the arguments of `send` and `sendBatch` into records and options for the native producer.
import { isAnyArrayBuffer } from "node:util/types";
import type {
  ICustomPartitioner,
  IHeaders,
  Message,
  PartitionMetadata,
  ProducerBatch,
  ProducerRecord,
  TopicMessages,
} from "kafkajs";
import { type RecordPart, utf8Part } from "../../../proto/batch/byte-span.ts";
import { compressionNames } from "../../../proto/batch/header.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { TopicInfo } from "../../cluster/metadata-cache.ts";
import type { BatchOptions } from "../../producer/atomic-group.ts";
import type { TopicRecord } from "../../producer/record.ts";
import { protocolError } from "../error-translation.ts";
import { KafkaJSNonRetriableError, KafkaJSNotImplemented } from "../errors.ts";
import { describePartitions } from "../link/partition-metadata.ts";

export type Partitioner = ReturnType<ICustomPartitioner>;
export type EncodedRecord = TopicRecord<RecordPart, RecordPart>;

export const int32Max = 2_147_483_647;

export function asBatch({ acks, timeout, compression, topic, messages }: ProducerRecord): ProducerBatch {
  return { acks, timeout, compression, topicMessages: [{ topic, messages }] } as ProducerBatch;
}

/** Throws for a wrong call. Returns the messages by topic. */
export function readMessages(
  { acks = -1, topicMessages = [] }: ProducerBatch,
  isIdempotent: boolean,
): Map<string, readonly Message[]> {
  if (!topicMessages.every(({ topic }) => topic)) throw new KafkaJSNonRetriableError("Invalid topic");
  if (isIdempotent && acks !== -1) {
    const text = "Not requiring ack for all messages invalidates the idempotent producer's EoS guarantees";
    throw new KafkaJSNonRetriableError(text);
  }
  const byTopic = new Map<string, Message[]>();
  for (const entry of topicMessages) {
    checkMessages(entry);
    const earlier = byTopic.get(entry.topic);
    if (earlier === undefined) byTopic.set(entry.topic, [...entry.messages]);
    else for (const message of entry.messages) earlier.push(message);
  }
  return byTopic;
}

function checkMessages({ topic, messages }: TopicMessages): void {
  if (!messages)
    throw new KafkaJSNonRetriableError(`Invalid messages array [${messages}] for topic "${topic}"`);
  const wrong = messages.find(({ value }) => value === undefined);
  if (wrong === undefined) return;
  throw new KafkaJSNonRetriableError(
    `Invalid message without value for topic "${topic}": ${JSON.stringify(wrong)}`,
  );
}

export function batchOptions(call: ProducerBatch): BatchOptions {
  const acks = String(call.acks) === "all" ? -1 : Number(call.acks ?? -1);
  if (acks !== -1 && acks !== 0 && acks !== 1) throw protocolError(ErrorCode.INVALID_REQUIRED_ACKS);
  const compression = compressionNames[Number(call.compression ?? 0)];
  if (compression === undefined) throw new KafkaJSNotImplemented(`Unknown compression ${call.compression}`);
  const timeoutMs = Math.min(Math.max(Math.trunc(Number(call.timeout ?? 30_000)) || 0, 0), int32Max);
  return { acks, compression, timeoutMs };
}

/** The cache replaces a topic's object with each refresh. */
const metadataOfTopics = new WeakMap<TopicInfo, PartitionMetadata[]>();

function partitionMetadataOf(topic: TopicInfo): PartitionMetadata[] {
  let metadata = metadataOfTopics.get(topic);
  if (metadata === undefined) {
    metadata = describePartitions(topic);
    metadataOfTopics.set(topic, metadata);
  }
  return metadata;
}

/** Throws what the partitioner throws, and a TypeError for a part that is neither text nor bytes. */
export function recordsOf(
  info: TopicInfo,
  messages: readonly Message[],
  partitioner: Partitioner,
): EncodedRecord[] {
  const topic = info.name;
  const partitionMetadata = partitionMetadataOf(info);
  return messages.map((given) => {
    // Partitioners hash only Buffers as bytes.
    const isOtherBytes = ArrayBuffer.isView(given.key) && !Buffer.isBuffer(given.key);
    const message = isOtherBytes ? { ...given, key: bytesOf(given.key) } : given;
    const chosen: unknown = partitioner({ topic, partitionMetadata, message });
    const { key, value, headers, timestamp } = message;
    return {
      partition: typeof chosen === "number" ? chosen : Number(String(chosen)),
      key: partOf(key),
      value: partOf(value),
      headers: headers == null ? undefined : headersOf(headers),
      timestamp: timestamp ? Number(BigInt(timestamp)) : undefined,
    };
  });
}

function partOf(part: unknown): RecordPart {
  if (typeof part === "string") return utf8Part(part);
  return part == null ? null : bytesOf(part);
}

function bytesOf(part: unknown): Buffer {
  if (Buffer.isBuffer(part)) return part;
  if (isAnyArrayBuffer(part)) return Buffer.from(part);
  // For other types, this throws the TypeError that programs know from kafkajs.
  const length = Buffer.byteLength(part as Uint8Array);
  const { buffer, byteOffset } = part as Uint8Array;
  return Buffer.from(buffer, byteOffset, length);
}

function headersOf(headers: IHeaders): { key: string; value: string | Buffer }[] {
  const pairs = [];
  for (const [key, given] of Object.entries(headers)) {
    for (const value of Array.isArray(given) ? given : [given])
      pairs.push({ key, value: typeof value === "string" ? value : bytesOf(value) });
  }
  return pairs;
}
