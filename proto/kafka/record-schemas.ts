// core: the fields of every message that is kept in a log or sent inside another message. A record key begins
// with its version, an int16, which also identifies the type of the record.
//
// Source: the message schemas of Kafka's group coordinator; KIP-595 and KIP-853 for control records
import type { RecordMessages } from "./generated/messages.ts";
import { type FieldSchema, field, list, type MessageSchema, message, struct } from "./schema.ts";
import { shareRanges } from "./share-ranges.ts";

function record<Name extends keyof RecordMessages>(
  name: Name,
  versions: string,
  flexible: string,
  fields: readonly FieldSchema[],
): MessageSchema<RecordMessages[Name]> {
  return message<RecordMessages[Name]>(name, { kind: "data", versions, flexible }, fields);
}

const assignedPartitions = [field("topicId", "uuid", "0+"), field("partitions", "[]int32", "0+")];
const voterFields = [field("voterId", "int32", "0+"), field("voterDirectoryId", "uuid", "1+")];

export const recordSchemas = {
  // Records of __consumer_offsets: share groups. These types are Ottla's own, and Kafka's tools skip them.
  ShareGroupKey: record("ShareGroupKey", "10000", "none", [field("groupId", "string", "0+")]),
  ShareGroupValue: record("ShareGroupValue", "0", "0+", [field("epoch", "int32", "0+")]),
  ShareMemberKey: record("ShareMemberKey", "10001", "none", [
    field("groupId", "string", "0+"),
    field("memberId", "string", "0+"),
  ]),
  ShareMemberValue: record("ShareMemberValue", "0", "0+", [
    field("memberEpoch", "int32", "0+"),
    field("previousMemberEpoch", "int32", "0+"),
    field("rackId", "string", "0+; null 0+"),
    field("clientId", "string", "0+"),
    field("clientHost", "string", "0+"),
    field("subscribedTopicNames", "[]string", "0+"),
    field("wantsAllPartitions", "bool", "0+"),
    list("assignment", "TopicPartitions", "0+", assignedPartitions),
  ]),
  ShareStateKey: record("ShareStateKey", "10002", "none", [
    field("groupId", "string", "0+"),
    field("topicId", "uuid", "0+"),
    field("partition", "int32", "0+"),
  ]),
  // ShareState in peer.proto explains these fields.
  ShareStateValue: record("ShareStateValue", "0", "0+", [
    field("stateEpoch", "int64", "0+"),
    field("leaderEpoch", "int32", "0+"),
    field("logEpoch", "int32", "0+"),
    field("version", "int64", "0+"),
    field("end", "int64", "0+"),
    field("failedCount", "int64", "0+"),
    shareRanges("0+"),
    field("deletedCount", "int64", "0+; tag 0"),
  ]),
  SharePageKey: record("SharePageKey", "10003", "none", [
    field("groupId", "string", "0+"),
    field("topicId", "uuid", "0+"),
    field("partition", "int32", "0+"),
    field("page", "int16", "0+"),
  ]),
  SharePageValue: record("SharePageValue", "0", "0+", [shareRanges("0+")]),

  // Records of __consumer_offsets: committed offsets and classic groups.
  OffsetCommitKey: record("OffsetCommitKey", "0-1", "none", [
    field("group", "string", "0-1"),
    field("topic", "string", "0-1"),
    field("partition", "int32", "0-1"),
  ]),
  OffsetCommitValue: record("OffsetCommitValue", "0-4", "4+", [
    field("offset", "int64", "0+"),
    field("leaderEpoch", "int32", "3+; = -1; ignorable"),
    field("metadata", "string", "0+"),
    field("commitTimestamp", "int64", "0+"),
    field("expireTimestamp", "int64", "1; = -1; ignorable"),
    field("topicId", "uuid", "4+; tag 1000; ignorable"),
  ]),
  GroupMetadataKey: record("GroupMetadataKey", "2", "none", [field("group", "string", "2")]),
  GroupMetadataValue: record("GroupMetadataValue", "0-4", "4+", [
    field("protocolType", "string", "0+"),
    field("generation", "int32", "0+"),
    field("protocol", "string", "0+; null 0+"),
    field("leader", "string", "0+; null 0+"),
    field("currentStateTimestamp", "int64", "2+; = -1; ignorable"),
    list("members", "MemberMetadata", "0+", [
      field("memberId", "string", "0+"),
      field("groupInstanceId", "string", "3+; null 3+; = null; ignorable"),
      field("clientId", "string", "0+"),
      field("clientHost", "string", "0+"),
      field("rebalanceTimeout", "int32", "1+; = -1; ignorable"),
      field("sessionTimeout", "int32", "0+"),
      field("subscription", "bytes", "0+"),
      field("assignment", "bytes", "0+"),
    ]),
  ]),

  // Records of __consumer_offsets: groups of the consumer protocol (KIP-848).
  ConsumerGroupCurrentMemberAssignmentKey: record("ConsumerGroupCurrentMemberAssignmentKey", "8", "none", [
    field("groupId", "string", "8"),
    field("memberId", "string", "8"),
  ]),
  ConsumerGroupCurrentMemberAssignmentValue: record("ConsumerGroupCurrentMemberAssignmentValue", "0", "0+", [
    field("memberEpoch", "int32", "0+"),
    field("previousMemberEpoch", "int32", "0+"),
    field("state", "int8", "0+"),
    list("assignedPartitions", "TopicPartitions", "0+", assignedPartitions),
    list("partitionsPendingRevocation", "TopicPartitions", "0+", assignedPartitions),
  ]),
  ConsumerGroupMemberMetadataKey: record("ConsumerGroupMemberMetadataKey", "5", "none", [
    field("groupId", "string", "5"),
    field("memberId", "string", "5"),
  ]),
  ConsumerGroupMemberMetadataValue: record("ConsumerGroupMemberMetadataValue", "0", "0+", [
    field("instanceId", "string", "0+; null 0+"),
    field("rackId", "string", "0+; null 0+"),
    field("clientId", "string", "0+"),
    field("clientHost", "string", "0+"),
    field("subscribedTopicNames", "[]string", "0+"),
    field("subscribedTopicRegex", "string", "0+; null 0+"),
    field("rebalanceTimeoutMs", "int32", "0+; = -1"),
    field("serverAssignor", "string", "0+; null 0+"),
    struct("classicMemberMetadata", "ClassicMemberMetadata", "0+; null 0+; tag 0; = null", [
      field("sessionTimeoutMs", "int32", "0+"),
      list("supportedProtocols", "ClassicProtocol", "0+", [
        field("name", "string", "0+"),
        field("metadata", "bytes", "0+"),
      ]),
    ]),
  ]),
  ConsumerGroupMetadataKey: record("ConsumerGroupMetadataKey", "3", "none", [
    field("groupId", "string", "3"),
  ]),
  ConsumerGroupMetadataValue: record("ConsumerGroupMetadataValue", "0", "0+", [
    field("epoch", "int32", "0+"),
  ]),
  ConsumerGroupPartitionMetadataKey: record("ConsumerGroupPartitionMetadataKey", "4", "none", [
    field("groupId", "string", "4"),
  ]),
  ConsumerGroupPartitionMetadataValue: record("ConsumerGroupPartitionMetadataValue", "0", "0+", [
    list("topics", "TopicMetadata", "0+", [
      field("topicId", "uuid", "0+"),
      field("topicName", "string", "0+"),
      field("numPartitions", "int32", "0+"),
      list("partitionMetadata", "PartitionMetadata", "0+", [
        field("partition", "int32", "0+"),
        field("racks", "[]string", "0+"),
      ]),
    ]),
  ]),
  ConsumerGroupRegularExpressionKey: record("ConsumerGroupRegularExpressionKey", "16", "none", [
    field("groupId", "string", "16"),
    field("regularExpression", "string", "16"),
  ]),
  ConsumerGroupRegularExpressionValue: record("ConsumerGroupRegularExpressionValue", "0", "0+", [
    field("topics", "[]string", "0+"),
    field("version", "int64", "0+"),
    field("timestamp", "int64", "0+"),
  ]),
  ConsumerGroupTargetAssignmentMemberKey: record("ConsumerGroupTargetAssignmentMemberKey", "7", "none", [
    field("groupId", "string", "7"),
    field("memberId", "string", "7"),
  ]),
  ConsumerGroupTargetAssignmentMemberValue: record("ConsumerGroupTargetAssignmentMemberValue", "0", "0+", [
    list("topicPartitions", "TopicPartition", "0+", [
      field("topicId", "uuid", "0+"),
      field("partitions", "[]int32", "0+"),
    ]),
  ]),
  ConsumerGroupTargetAssignmentMetadataKey: record("ConsumerGroupTargetAssignmentMetadataKey", "6", "none", [
    field("groupId", "string", "6"),
  ]),
  ConsumerGroupTargetAssignmentMetadataValue: record(
    "ConsumerGroupTargetAssignmentMetadataValue",
    "0",
    "0+",
    [field("assignmentEpoch", "int32", "0+")],
  ),

  // Records of __transaction_state. lastProducerEpoch is our own: Kafka's tools skip it, as they skip every
  // tagged field that they do not know.
  TransactionLogKey: record("TransactionLogKey", "0", "none", [field("transactionalId", "string", "0")]),
  TransactionLogValue: record("TransactionLogValue", "0-1", "1+", [
    field("producerId", "int64", "0+"),
    field("previousProducerId", "int64", "1+; tag 0; = -1; ignorable"),
    field("nextProducerId", "int64", "1+; tag 1; = -1; ignorable"),
    field("producerEpoch", "int16", "0+"),
    field("transactionTimeoutMs", "int32", "0+"),
    field("transactionStatus", "int8", "0+"),
    list("transactionPartitions", "PartitionsSchema", "0+; null 0+", [
      field("topic", "string", "0+"),
      field("partitionIds", "[]int32", "0+"),
    ]),
    field("transactionLastUpdateTimestampMs", "int64", "0+"),
    field("transactionStartTimestampMs", "int64", "0+"),
    field("clientTransactionVersion", "int16", "1+; tag 2; ignorable"),
    field("lastProducerEpoch", "int16", "1+; tag 1000; = -1; ignorable"),
  ]),

  // Members of classic groups exchange these; consumer-protocol.ts encodes them.
  ConsumerProtocolAssignment: record("ConsumerProtocolAssignment", "0-3", "none", [
    list("assignedPartitions", "TopicPartition", "0+", [
      field("topic", "string", "0+"),
      field("partitions", "[]int32", "0+"),
    ]),
    field("userData", "bytes", "0+; null 0+; = null"),
  ]),
  ConsumerProtocolSubscription: record("ConsumerProtocolSubscription", "0-3", "none", [
    field("topics", "[]string", "0+"),
    field("userData", "bytes", "0+; null 0+; = null"),
    list("ownedPartitions", "TopicPartition", "1+; ignorable", [
      field("topic", "string", "1+"),
      field("partitions", "[]int32", "1+"),
    ]),
    field("generationId", "int32", "2+; = -1; ignorable"),
    field("rackId", "string", "3+; null 3+; = null; ignorable"),
  ]),

  // Values of control records (KIP-595, KIP-853).
  LeaderChangeMessage: record("LeaderChangeMessage", "0-1", "0+", [
    field("version", "int16", "0+"),
    field("leaderId", "int32", "0+"),
    list("voters", "Voter", "0+", voterFields),
    list("grantingVoters", "Voter", "0+", voterFields),
  ]),
  VotersRecord: record("VotersRecord", "0", "0+", [
    field("version", "int16", "0+"),
    list("voters", "Voter", "0+", [
      field("voterId", "int32", "0+"),
      field("voterDirectoryId", "uuid", "0+"),
      list("endpoints", "Endpoint", "0+", [
        field("name", "string", "0+"),
        field("host", "string", "0+"),
        field("port", "uint16", "0+"),
      ]),
      struct("kRaftVersionFeature", "KRaftVersionFeature", "0+", [
        field("minSupportedVersion", "int16", "0+"),
        field("maxSupportedVersion", "int16", "0+"),
      ]),
    ]),
  ]),
} as const;
