// core: the APIs that read records and find offsets: Fetch, ListOffsets, OffsetForLeaderEpoch.
import { defineApi } from "../api.ts";
import { field, list, struct } from "../schema.ts";

/** Version 18 adds only a tagged field for followers, which readers skip (KIP-1166). */
export const Fetch = defineApi("Fetch", {
  key: 1,
  versions: "0-18",
  flexible: "12+",
  offered: "4-18",
  request: [
    field("clusterId", "string", "12+; null 12+; tag 0; = null; ignorable"),
    field("replicaId", "int32", "0-14; = -1"),
    struct("replicaState", "ReplicaState", "15+; tag 1", [
      field("replicaId", "int32", "15+; = -1"),
      field("replicaEpoch", "int64", "15+; = -1"),
    ]),
    field("maxWaitMs", "int32", "0+"),
    field("minBytes", "int32", "0+"),
    field("maxBytes", "int32", "3+; = 2147483647; ignorable"),
    field("isolationLevel", "int8", "4+; ignorable"),
    field("sessionId", "int32", "7+; ignorable"),
    field("sessionEpoch", "int32", "7+; = -1; ignorable"),
    list("topics", "FetchTopic", "0+", [
      field("topic", "string", "0-12; ignorable"),
      field("topicId", "uuid", "13+; ignorable"),
      list("partitions", "FetchPartition", "0+", [
        field("partition", "int32", "0+"),
        field("currentLeaderEpoch", "int32", "9+; = -1; ignorable"),
        field("fetchOffset", "int64", "0+"),
        field("lastFetchedEpoch", "int32", "12+; = -1"),
        field("logStartOffset", "int64", "5+; = -1; ignorable"),
        field("partitionMaxBytes", "int32", "0+"),
        field("replicaDirectoryId", "uuid", "17+; tag 0; ignorable"),
      ]),
    ]),
    list("forgottenTopicsData", "ForgottenTopic", "7+", [
      field("topic", "string", "7-12; ignorable"),
      field("topicId", "uuid", "13+; ignorable"),
      field("partitions", "[]int32", "7+"),
    ]),
    field("rackId", "string", "11+; ignorable"),
  ],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    field("errorCode", "int16", "7+; ignorable"),
    field("sessionId", "int32", "7+"),
    list("responses", "FetchableTopicResponse", "0+", [
      field("topic", "string", "0-12; ignorable"),
      field("topicId", "uuid", "13+; ignorable"),
      list("partitions", "PartitionData", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("highWatermark", "int64", "0+"),
        field("lastStableOffset", "int64", "4+; = -1; ignorable"),
        field("logStartOffset", "int64", "5+; = -1; ignorable"),
        struct("divergingEpoch", "EpochEndOffset", "12+; tag 0", [
          field("epoch", "int32", "12+; = -1"),
          field("endOffset", "int64", "12+; = -1"),
        ]),
        struct("currentLeader", "LeaderIdAndEpoch", "12+; tag 1", [
          field("leaderId", "int32", "12+; = -1"),
          field("leaderEpoch", "int32", "12+; = -1"),
        ]),
        struct("snapshotId", "SnapshotId", "12+; tag 2", [
          field("endOffset", "int64", "0+; = -1"),
          field("epoch", "int32", "0+; = -1"),
        ]),
        list("abortedTransactions", "AbortedTransaction", "4+; null 4+; ignorable", [
          field("producerId", "int64", "4+"),
          field("firstOffset", "int64", "4+"),
        ]),
        field("preferredReadReplica", "int32", "11+; = -1"),
        field("records", "records", "0+; null 0+"),
      ]),
    ]),
    list("nodeEndpoints", "NodeEndpoint", "16+; tag 0", [
      field("nodeId", "int32", "16+"),
      field("host", "string", "16+"),
      field("port", "int32", "16+"),
      field("rack", "string", "16+; null 16+; = null"),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    errorCode: code,
    responses: topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition }) => ({
        partitionIndex: partition,
        errorCode: code,
        highWatermark: -1,
        records: new Uint8Array(0),
      })),
    })),
  }),
  newErrors: [{ error: "KAFKA_STORAGE_ERROR", since: 6, before: "NOT_LEADER_OR_FOLLOWER" }],
});

export const ListOffsets = defineApi("ListOffsets", {
  key: 2,
  versions: "0-10",
  flexible: "6+",
  offered: "1-9",
  request: [
    field("replicaId", "int32", "0+"),
    field("isolationLevel", "int8", "2+"),
    list("topics", "ListOffsetsTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "ListOffsetsPartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("currentLeaderEpoch", "int32", "4+; = -1; ignorable"),
        field("timestamp", "int64", "0+"),
        field("maxNumOffsets", "int32", "0; = 1"),
      ]),
    ]),
    field("timeoutMs", "int32", "10+; ignorable"),
  ],
  response: [
    field("throttleTimeMs", "int32", "2+; ignorable"),
    list("topics", "ListOffsetsTopicResponse", "0+", [
      field("name", "string", "0+"),
      list("partitions", "ListOffsetsPartitionResponse", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("oldStyleOffsets", "[]int64", "0"),
        field("timestamp", "int64", "1+; = -1"),
        field("offset", "int64", "1+; = -1"),
        field("leaderEpoch", "int32", "4+; = -1"),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: code })),
    })),
  }),
  newErrors: [{ error: "OFFSET_NOT_AVAILABLE", since: 5, before: "LEADER_NOT_AVAILABLE" }],
});

export const OffsetForLeaderEpoch = defineApi("OffsetForLeaderEpoch", {
  key: 23,
  versions: "0-4",
  flexible: "4+",
  offered: "2-4",
  request: [
    field("replicaId", "int32", "3+; = -2; ignorable"),
    list("topics", "OffsetForLeaderTopic", "0+", [
      field("topic", "string", "0+"),
      list("partitions", "OffsetForLeaderPartition", "0+", [
        field("partition", "int32", "0+"),
        field("currentLeaderEpoch", "int32", "2+; = -1; ignorable"),
        field("leaderEpoch", "int32", "0+"),
      ]),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "2+; ignorable"),
    list("topics", "OffsetForLeaderTopicResult", "0+", [
      field("topic", "string", "0+"),
      list("partitions", "EpochEndOffset", "0+", [
        field("errorCode", "int16", "0+"),
        field("partition", "int32", "0+"),
        field("leaderEpoch", "int32", "1+; = -1; ignorable"),
        field("endOffset", "int64", "0+; = -1"),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode: code, endOffset: -1 })),
    })),
  }),
});
