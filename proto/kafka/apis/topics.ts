// core: the APIs about topics: CreateTopics, DeleteTopics, DescribeTopicPartitions, CreatePartitions,
// DeleteRecords.
import { defineApi } from "../api.ts";
import { field, list, struct } from "../schema.ts";

export const CreateTopics = defineApi("CreateTopics", {
  key: 19,
  versions: "0-7",
  flexible: "5+",
  offered: "2-7",
  request: [
    list("topics", "CreatableTopic", "0+", [
      field("name", "string", "0+"),
      field("numPartitions", "int32", "0+"),
      field("replicationFactor", "int16", "0+"),
      list("assignments", "CreatableReplicaAssignment", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("brokerIds", "[]int32", "0+"),
      ]),
      list("configs", "CreatableTopicConfig", "0+", [
        field("name", "string", "0+"),
        field("value", "string", "0+; null 0+"),
      ]),
    ]),
    field("timeoutMs", "int32", "0+; = 60000"),
    field("validateOnly", "bool", "1+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "2+; ignorable"),
    list("topics", "CreatableTopicResult", "0+", [
      field("name", "string", "0+"),
      field("topicId", "uuid", "7+; ignorable"),
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "1+; null 0+; ignorable"),
      field("topicConfigErrorCode", "int16", "5+; tag 0; ignorable"),
      field("numPartitions", "int32", "5+; = -1; ignorable"),
      field("replicationFactor", "int16", "5+; = -1; ignorable"),
      list("configs", "CreatableTopicConfigs", "5+; null 5+; ignorable", [
        field("name", "string", "5+"),
        field("value", "string", "5+; null 5+"),
        field("readOnly", "bool", "5+"),
        field("configSource", "int8", "5+; = -1; ignorable"),
        field("isSensitive", "bool", "5+"),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code, message }) => ({
    topics: topics.map(({ name }) => ({ name, errorCode: code, errorMessage: message })),
  }),
  newErrors: [{ error: "THROTTLING_QUOTA_EXCEEDED", since: 6, before: "REQUEST_TIMED_OUT" }],
});

export const DeleteTopics = defineApi("DeleteTopics", {
  key: 20,
  versions: "0-6",
  flexible: "4+",
  offered: "1-6",
  request: [
    list("topics", "DeleteTopicState", "6+", [
      field("name", "string", "6+; null 6+; = null"),
      field("topicId", "uuid", "6+"),
    ]),
    field("topicNames", "[]string", "0-5; ignorable"),
    field("timeoutMs", "int32", "0+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    list("responses", "DeletableTopicResult", "0+", [
      field("name", "string", "0+; null 6+"),
      field("topicId", "uuid", "6+; ignorable"),
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "5+; null 5+; = null; ignorable"),
    ]),
  ],
  errorResponse: ({ topics, topicNames }, { code, message }) => ({
    responses: [...topics, ...topicNames.map((name) => ({ name, topicId: undefined }))].map(
      ({ name, topicId }) => ({ name, topicId, errorCode: code, errorMessage: message }),
    ),
  }),
  newErrors: [
    { error: "TOPIC_DELETION_DISABLED", since: 3, before: "INVALID_REQUEST" },
    { error: "THROTTLING_QUOTA_EXCEEDED", since: 5, before: "REQUEST_TIMED_OUT" },
  ],
});

export const DescribeTopicPartitions = defineApi("DescribeTopicPartitions", {
  key: 75,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    list("topics", "TopicRequest", "0+", [field("name", "string", "0+")]),
    field("responsePartitionLimit", "int32", "0+; = 2000"),
    struct("cursor", "Cursor", "0+; null 0+; = null", [
      field("topicName", "string", "0+"),
      field("partitionIndex", "int32", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+; ignorable"),
    list("topics", "DescribeTopicPartitionsResponseTopic", "0+", [
      field("errorCode", "int16", "0+"),
      field("name", "string", "0+; null 0+"),
      field("topicId", "uuid", "0+; ignorable"),
      field("isInternal", "bool", "0+; ignorable"),
      list("partitions", "DescribeTopicPartitionsResponsePartition", "0+", [
        field("errorCode", "int16", "0+"),
        field("partitionIndex", "int32", "0+"),
        field("leaderId", "int32", "0+"),
        field("leaderEpoch", "int32", "0+; = -1; ignorable"),
        field("replicaNodes", "[]int32", "0+"),
        field("isrNodes", "[]int32", "0+"),
        field("eligibleLeaderReplicas", "[]int32", "0+; null 0+; = null"),
        field("lastKnownElr", "[]int32", "0+; null 0+; = null"),
        field("offlineReplicas", "[]int32", "0+; ignorable"),
      ]),
      field("topicAuthorizedOperations", "int32", "0+; = -2147483648"),
    ]),
    struct("nextCursor", "Cursor", "0+; null 0+; = null", [
      field("topicName", "string", "0+"),
      field("partitionIndex", "int32", "0+"),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    topics: topics.map(({ name }) => ({ name, errorCode: code })),
  }),
});

export const CreatePartitions = defineApi("CreatePartitions", {
  key: 37,
  versions: "0-3",
  flexible: "2+",
  offered: "0-3",
  request: [
    list("topics", "CreatePartitionsTopic", "0+", [
      field("name", "string", "0+"),
      field("count", "int32", "0+"),
      list("assignments", "CreatePartitionsAssignment", "0+; null 0+", [field("brokerIds", "[]int32", "0+")]),
    ]),
    field("timeoutMs", "int32", "0+"),
    field("validateOnly", "bool", "0+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("results", "CreatePartitionsTopicResult", "0+", [
      field("name", "string", "0+"),
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+; = null"),
    ]),
  ],
  errorResponse: ({ topics }, { code, message }) => ({
    results: topics.map(({ name }) => ({ name, errorCode: code, errorMessage: message })),
  }),
  newErrors: [{ error: "THROTTLING_QUOTA_EXCEEDED", since: 3, before: "REQUEST_TIMED_OUT" }],
});

export const DeleteRecords = defineApi("DeleteRecords", {
  key: 21,
  versions: "0-2",
  flexible: "2+",
  offered: "0-2",
  request: [
    list("topics", "DeleteRecordsTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "DeleteRecordsPartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("offset", "int64", "0+"),
      ]),
    ]),
    field("timeoutMs", "int32", "0+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("topics", "DeleteRecordsTopicResult", "0+", [
      field("name", "string", "0+"),
      list("partitions", "DeleteRecordsPartitionResult", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("lowWatermark", "int64", "0+"),
        field("errorCode", "int16", "0+"),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: code,
        lowWatermark: -1,
      })),
    })),
  }),
});
