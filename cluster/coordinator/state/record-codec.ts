// core: encodes and decodes the records of __consumer_offsets. The format is Kafka's, so Kafka's tools can
// read the topic. A key begins with its version, an int16 that says what kind of record it is. A value begins
// with its version too.
//
// Decoded values hold copies of the bytes that they were read from. (Slicing a Buffer does not copy it.)
//
// Source: Kafka, group-coordinator/src/main/resources/common/message

import { type Uuid, zeroUuid } from "../../../base/uuid.ts";
import { BrokerError, ProtocolError } from "../../../proto/errors.ts";
import { encodeRecordPart, readMessage } from "../../../proto/kafka/codec.ts";
import type {
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataValue,
  ConsumerGroupPartitionMetadataValue,
  ConsumerGroupRegularExpressionValue,
  GroupMetadataValue,
  OffsetCommitValue,
} from "../../../proto/kafka/generated/messages.ts";
import { Reader } from "../../../proto/kafka/reader.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";
import type { Input, MessageSchema } from "../../../proto/kafka/schema.ts";
import {
  packInTransaction,
  packRecord,
  unpackTransaction,
  valueStartOf,
} from "../shard/coordinator-topic.ts";
import type {
  ClassicGroupImage,
  CurrentAssignment,
  GroupRecord,
  MemberMetadata,
  PartitionsByTopic,
  ResolvedRegex,
  StoredOffset,
  SubscribedTopic,
  TransactionEndRecord,
  WrittenRecord,
} from "./group-image.ts";
import { noPages } from "./share-image.ts";

export function encodeGroupRecord(record: WrittenRecord | TransactionEndRecord): Uint8Array {
  if (record.kind === "transactionEnd") return packInTransaction({ ...record, marker: record });
  const packed = packRecord({ key: encodeKey(record), value: encodeValue(record) });
  const producer = record.kind === "offset" ? record.producer : undefined;
  return producer === undefined ? packed : packInTransaction({ ...producer, marker: null }, packed);
}

function encodeKey(record: WrittenRecord): Uint8Array {
  const { groupId } = record;
  switch (record.kind) {
    case "offset": {
      const { topic, partition } = record;
      return encodeRecordPart(recordSchemas.OffsetCommitKey, 1, { group: groupId, topic, partition });
    }
    case "classicGroup":
      return encodeRecordPart(recordSchemas.GroupMetadataKey, 2, { group: groupId });
    case "groupEpoch":
      return encodeRecordPart(recordSchemas.ConsumerGroupMetadataKey, 3, { groupId });
    case "subscribedTopics":
      return encodeRecordPart(recordSchemas.ConsumerGroupPartitionMetadataKey, 4, { groupId });
    case "member": {
      const { memberId } = record;
      return encodeRecordPart(recordSchemas.ConsumerGroupMemberMetadataKey, 5, { groupId, memberId });
    }
    case "targetEpoch":
      return encodeRecordPart(recordSchemas.ConsumerGroupTargetAssignmentMetadataKey, 6, { groupId });
    case "targetAssignment": {
      const { memberId } = record;
      return encodeRecordPart(recordSchemas.ConsumerGroupTargetAssignmentMemberKey, 7, { groupId, memberId });
    }
    case "currentAssignment": {
      const { memberId } = record;
      return encodeRecordPart(recordSchemas.ConsumerGroupCurrentMemberAssignmentKey, 8, {
        groupId,
        memberId,
      });
    }
    case "shareGroup":
      return encodeRecordPart(recordSchemas.ShareGroupKey, 10_000, record);
    case "shareMember":
      return encodeRecordPart(recordSchemas.ShareMemberKey, 10_001, record);
    case "shareState":
      return encodeRecordPart(recordSchemas.ShareStateKey, 10_002, record);
    case "sharePage":
      return encodeRecordPart(recordSchemas.SharePageKey, 10_003, record);
    case "regex": {
      const { regex: regularExpression } = record;
      return encodeRecordPart(recordSchemas.ConsumerGroupRegularExpressionKey, 16, {
        groupId,
        regularExpression,
      });
    }
  }
}

/** Writes versions that Kafka 4.x can read. Kafka skips tagged fields that it does not know. */
function encodeValue(record: WrittenRecord): Uint8Array | null {
  if (record.value === null) return null;
  switch (record.kind) {
    case "offset": {
      const { expiresAtMs, topicId } = record.value;
      // Only version 1 has an expiry time of the offset itself, and only version 4 has tagged fields.
      const version = expiresAtMs >= 0 ? 1 : topicId === null ? 3 : 4;
      return encodeRecordPart(recordSchemas.OffsetCommitValue, version, offsetFields(record.value));
    }
    case "classicGroup":
      return encodeRecordPart(recordSchemas.GroupMetadataValue, 3, classicFields(record.value));
    case "groupEpoch":
      return encodeRecordPart(recordSchemas.ConsumerGroupMetadataValue, 0, { epoch: record.value.epoch });
    case "subscribedTopics":
      return encodeRecordPart(
        recordSchemas.ConsumerGroupPartitionMetadataValue,
        0,
        topicsFields(record.value),
      );
    case "member":
      return encodeRecordPart(recordSchemas.ConsumerGroupMemberMetadataValue, 0, memberFields(record.value));
    case "targetEpoch": {
      const schema = recordSchemas.ConsumerGroupTargetAssignmentMetadataValue;
      return encodeRecordPart(schema, 0, { assignmentEpoch: record.value.epoch });
    }
    case "targetAssignment": {
      const schema = recordSchemas.ConsumerGroupTargetAssignmentMemberValue;
      return encodeRecordPart(schema, 0, { topicPartitions: partitionsFields(record.value) });
    }
    case "currentAssignment": {
      const schema = recordSchemas.ConsumerGroupCurrentMemberAssignmentValue;
      return encodeRecordPart(schema, 0, assignmentFields(record.value));
    }
    case "shareGroup":
      return encodeRecordPart(recordSchemas.ShareGroupValue, 0, record.value);
    case "shareMember":
      return encodeRecordPart(recordSchemas.ShareMemberValue, 0, record.value);
    case "shareState":
      return encodeRecordPart(recordSchemas.ShareStateValue, 0, record.value);
    case "sharePage":
      return encodeRecordPart(recordSchemas.SharePageValue, 0, record.value);
    case "regex":
      return encodeRecordPart(
        recordSchemas.ConsumerGroupRegularExpressionValue,
        0,
        regexFields(record.value),
      );
  }
}

/**
 * Records of unknown kinds are returned as `other`. Throws ProtocolError for damaged bytes, and BrokerError
 * UNSUPPORTED_VERSION for a newer version of a known kind.
 */
export function decodeGroupRecord(bytes: Uint8Array): GroupRecord {
  const transaction = unpackTransaction(bytes);
  if (transaction === null) return decodePlainRecord(bytes);
  const { producerId, producerEpoch, marker } = transaction.part;
  if (marker !== null) return { kind: "transactionEnd", producerId, producerEpoch, ...marker };
  const record = decodePlainRecord(transaction.record);
  return record.kind === "offset" ? { ...record, producer: { producerId, producerEpoch } } : record;
}

function decodePlainRecord(bytes: Uint8Array): GroupRecord {
  const record = new RecordReader(bytes);
  switch (record.keyVersion) {
    case 0:
    case 1: {
      const { group: groupId, topic, partition } = record.key(recordSchemas.OffsetCommitKey);
      const value = record.value(recordSchemas.OffsetCommitValue, toOffset);
      return { kind: "offset", groupId, topic, partition, value };
    }
    case 2: {
      const { group: groupId } = record.key(recordSchemas.GroupMetadataKey);
      const value = record.value(recordSchemas.GroupMetadataValue, toClassicGroup);
      return { kind: "classicGroup", groupId, value };
    }
    case 3: {
      const { groupId } = record.key(recordSchemas.ConsumerGroupMetadataKey);
      const value = record.value(recordSchemas.ConsumerGroupMetadataValue, ({ epoch }) => ({ epoch }));
      return { kind: "groupEpoch", groupId, value };
    }
    case 4: {
      const { groupId } = record.key(recordSchemas.ConsumerGroupPartitionMetadataKey);
      const value = record.value(recordSchemas.ConsumerGroupPartitionMetadataValue, toTopics);
      return { kind: "subscribedTopics", groupId, value };
    }
    case 5: {
      const { groupId, memberId } = record.key(recordSchemas.ConsumerGroupMemberMetadataKey);
      const value = record.value(recordSchemas.ConsumerGroupMemberMetadataValue, toMemberMetadata);
      return { kind: "member", groupId, memberId, value };
    }
    case 6: {
      const { groupId } = record.key(recordSchemas.ConsumerGroupTargetAssignmentMetadataKey);
      const schema = recordSchemas.ConsumerGroupTargetAssignmentMetadataValue;
      const value = record.value(schema, ({ assignmentEpoch }) => ({ epoch: assignmentEpoch }));
      return { kind: "targetEpoch", groupId, value };
    }
    case 7: {
      const { groupId, memberId } = record.key(recordSchemas.ConsumerGroupTargetAssignmentMemberKey);
      const schema = recordSchemas.ConsumerGroupTargetAssignmentMemberValue;
      const value = record.value(schema, ({ topicPartitions }) => toPartitions(topicPartitions));
      return { kind: "targetAssignment", groupId, memberId, value };
    }
    case 8: {
      const { groupId, memberId } = record.key(recordSchemas.ConsumerGroupCurrentMemberAssignmentKey);
      const value = record.value(recordSchemas.ConsumerGroupCurrentMemberAssignmentValue, toAssignment);
      return { kind: "currentAssignment", groupId, memberId, value };
    }
    case 16: {
      const { groupId, regularExpression } = record.key(recordSchemas.ConsumerGroupRegularExpressionKey);
      const value = record.value(recordSchemas.ConsumerGroupRegularExpressionValue, toRegex);
      return { kind: "regex", groupId, regex: regularExpression, value };
    }
    default:
      return decodeShareRecord(record);
  }
}

function decodeShareRecord(record: RecordReader): GroupRecord {
  switch (record.keyVersion) {
    case 10_000: {
      const key = record.key(recordSchemas.ShareGroupKey);
      return { kind: "shareGroup", ...key, value: record.value(recordSchemas.ShareGroupValue, (all) => all) };
    }
    case 10_001: {
      const key = record.key(recordSchemas.ShareMemberKey);
      return {
        kind: "shareMember",
        ...key,
        value: record.value(recordSchemas.ShareMemberValue, (all) => all),
      };
    }
    case 10_002: {
      const { groupId, ...at } = record.key(recordSchemas.ShareStateKey);
      const value = record.value(recordSchemas.ShareStateValue, (all) => ({ ...at, ...all, ...noPages }));
      return { kind: "shareState", groupId, ...at, value };
    }
    case 10_003: {
      const key = record.key(recordSchemas.SharePageKey);
      return { kind: "sharePage", ...key, value: record.value(recordSchemas.SharePageValue, (all) => all) };
    }
    default:
      return { kind: "other" };
  }
}

/** Reads first the key and then the value of one packed record. */
class RecordReader {
  readonly #reader: Reader;
  readonly #valueStart: number;
  readonly #end: number;
  /** Identifies the kind of record. */
  readonly keyVersion: number;

  constructor(bytes: Uint8Array) {
    this.#reader = new Reader(bytes, 4);
    this.#valueStart = valueStartOf(bytes);
    this.#end = bytes.length;
    this.keyVersion = this.#reader.int16();
    if (this.#reader.at > this.#valueStart) {
      throw new ProtocolError("the key of a group record has no version");
    }
  }

  key<T>(schema: MessageSchema<T>): T {
    const key = readMessage(this.#reader, schema, this.keyVersion);
    const { at } = this.#reader;
    if (at === this.#valueStart) return key;
    throw new ProtocolError(`a ${schema.name} ends at byte ${at}, not at ${this.#valueStart}`);
  }

  /** Null for a tombstone. */
  value<T, V>(schema: MessageSchema<T>, convert: (fields: T) => V): V | null {
    if (this.#valueStart === this.#end) return null;
    const version = this.#reader.int16();
    if (version > schema.versions.max) {
      const text =
        `a group record has version ${version} of ${schema.name}, and this release reads up to version ` +
        `${schema.versions.max}; a newer release wrote it and is needed to read it`;
      throw new BrokerError("UNSUPPORTED_VERSION", text);
    }
    const fields = readMessage(this.#reader, schema, version);
    this.#reader.finish();
    return convert(fields);
  }
}

// ---- Values, from and to the fields of Kafka's messages ----

function offsetFields(value: StoredOffset): Input<OffsetCommitValue> {
  const { offset, leaderEpoch, metadata, committedAtMs: commitTimestamp, expiresAtMs } = value;
  return expiresAtMs >= 0
    ? { offset, metadata, commitTimestamp, expireTimestamp: expiresAtMs }
    : { offset, metadata, commitTimestamp, leaderEpoch, topicId: value.topicId ?? zeroUuid };
}

function toOffset(fields: OffsetCommitValue): StoredOffset {
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId } = fields;
  return {
    offset,
    leaderEpoch,
    metadata,
    committedAtMs: commitTimestamp,
    expiresAtMs: expireTimestamp,
    topicId: topicId === zeroUuid ? null : topicId,
  };
}

function classicFields(value: ClassicGroupImage): Input<GroupMetadataValue> {
  return {
    protocolType: value.protocolType,
    generation: value.generation,
    protocol: value.protocol,
    leader: value.leader,
    currentStateTimestamp: value.stateSinceMs,
    members: value.members.map(({ rebalanceTimeoutMs, sessionTimeoutMs, ...member }) => ({
      ...member,
      rebalanceTimeout: rebalanceTimeoutMs,
      sessionTimeout: sessionTimeoutMs,
    })),
  };
}

function toClassicGroup(fields: GroupMetadataValue): ClassicGroupImage {
  return {
    protocolType: fields.protocolType,
    generation: fields.generation,
    protocol: fields.protocol,
    leader: fields.leader,
    stateSinceMs: fields.currentStateTimestamp,
    members: fields.members.map(({ rebalanceTimeout, sessionTimeout, ...member }) => ({
      ...member,
      rebalanceTimeoutMs: rebalanceTimeout < 0 ? sessionTimeout : rebalanceTimeout,
      sessionTimeoutMs: sessionTimeout,
      subscription: new Uint8Array(member.subscription),
      assignment: new Uint8Array(member.assignment),
    })),
  };
}

function topicsFields(
  value: ReadonlyMap<string, SubscribedTopic>,
): Input<ConsumerGroupPartitionMetadataValue> {
  return {
    topics: [...value].map(([topicName, { topicId, partitions: numPartitions }]) => {
      return { topicId, topicName, numPartitions, partitionMetadata: [] };
    }),
  };
}

function toTopics(fields: ConsumerGroupPartitionMetadataValue): ReadonlyMap<string, SubscribedTopic> {
  return new Map(
    fields.topics.map(({ topicId, topicName, numPartitions }) => {
      return [topicName, { topicId, partitions: numPartitions }];
    }),
  );
}

function memberFields(value: MemberMetadata): Input<ConsumerGroupMemberMetadataValue> {
  const { classic, ...metadata } = value;
  const classicMemberMetadata =
    classic === null
      ? null
      : { sessionTimeoutMs: classic.sessionTimeoutMs, supportedProtocols: classic.protocols };
  return { ...metadata, classicMemberMetadata };
}

function toMemberMetadata(fields: ConsumerGroupMemberMetadataValue): MemberMetadata {
  const { classicMemberMetadata: classic, ...metadata } = fields;
  if (classic === null) return { ...metadata, classic };
  const protocols = classic.supportedProtocols.map((protocol) => {
    return { name: protocol.name, metadata: new Uint8Array(protocol.metadata) };
  });
  return { ...metadata, classic: { sessionTimeoutMs: classic.sessionTimeoutMs, protocols } };
}

interface PartitionsField {
  topicId: Uuid;
  partitions: number[];
}

function partitionsFields(value: PartitionsByTopic): PartitionsField[] {
  return [...value].map(([topicId, partitions]) => ({ topicId, partitions: [...partitions] }));
}

function toPartitions(fields: readonly PartitionsField[]): PartitionsByTopic {
  return new Map(fields.map(({ topicId, partitions }) => [topicId, partitions.sort((a, b) => a - b)]));
}

function assignmentFields(value: CurrentAssignment): Input<ConsumerGroupCurrentMemberAssignmentValue> {
  const { memberEpoch, previousMemberEpoch, state } = value;
  return {
    memberEpoch,
    previousMemberEpoch,
    state,
    assignedPartitions: partitionsFields(value.assigned),
    partitionsPendingRevocation: partitionsFields(value.pendingRevocation),
  };
}

function toAssignment(fields: ConsumerGroupCurrentMemberAssignmentValue): CurrentAssignment {
  const { memberEpoch, previousMemberEpoch, state } = fields;
  return {
    memberEpoch,
    previousMemberEpoch,
    state,
    assigned: toPartitions(fields.assignedPartitions),
    pendingRevocation: toPartitions(fields.partitionsPendingRevocation),
  };
}

function regexFields(value: ResolvedRegex): Input<ConsumerGroupRegularExpressionValue> {
  return { topics: [...value.topics], version: value.version, timestamp: value.resolvedAtMs };
}

function toRegex({ topics, version, timestamp }: ConsumerGroupRegularExpressionValue): ResolvedRegex {
  return { topics, version, resolvedAtMs: timestamp };
}
