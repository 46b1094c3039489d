// core: the APIs about leaders, replicas and log directories: ElectLeaders, AlterPartitionReassignments,
// ListPartitionReassignments, DescribeLogDirs, AlterReplicaLogDirs, AssignReplicasToDirs.
import { defineApi } from "../api.ts";
import { field, list } from "../schema.ts";

export const ElectLeaders = defineApi("ElectLeaders", {
  key: 43,
  versions: "0-2",
  flexible: "2+",
  offered: "0-2",
  request: [
    field("electionType", "int8", "1+"),
    list("topicPartitions", "TopicPartitions", "0+; null 0+", [
      field("topic", "string", "0+"),
      field("partitions", "[]int32", "0+"),
    ]),
    field("timeoutMs", "int32", "0+; = 60000"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "1+"),
    list("replicaElectionResults", "ReplicaElectionResult", "0+", [
      field("topic", "string", "0+"),
      list("partitionResult", "PartitionResult", "0+", [
        field("partitionId", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("errorMessage", "string", "0+; null 0+"),
      ]),
    ]),
  ],
  errorResponse: ({ topicPartitions }, { code, message }) => ({
    errorCode: code,
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({
        partitionId,
        errorCode: code,
        errorMessage: message,
      })),
    })),
  }),
});

export const AlterPartitionReassignments = defineApi("AlterPartitionReassignments", {
  key: 45,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    field("timeoutMs", "int32", "0+; = 60000"),
    list("topics", "ReassignableTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "ReassignablePartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("replicas", "[]int32", "0+; null 0+; = null"),
      ]),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
    list("responses", "ReassignableTopicResponse", "0+", [
      field("name", "string", "0+"),
      list("partitions", "ReassignablePartitionResponse", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("errorMessage", "string", "0+; null 0+"),
      ]),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const ListPartitionReassignments = defineApi("ListPartitionReassignments", {
  key: 46,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    field("timeoutMs", "int32", "0+; = 60000"),
    list("topics", "ListPartitionReassignmentsTopics", "0+; null 0+; = null", [
      field("name", "string", "0+"),
      field("partitionIndexes", "[]int32", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
    list("topics", "OngoingTopicReassignment", "0+", [
      field("name", "string", "0+"),
      list("partitions", "OngoingPartitionReassignment", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("replicas", "[]int32", "0+"),
        field("addingReplicas", "[]int32", "0+"),
        field("removingReplicas", "[]int32", "0+"),
      ]),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const DescribeLogDirs = defineApi("DescribeLogDirs", {
  key: 35,
  versions: "0-4",
  flexible: "2+",
  offered: "1-4",
  request: [
    list("topics", "DescribableLogDirTopic", "0+; null 0+", [
      field("topic", "string", "0+"),
      field("partitions", "[]int32", "0+"),
    ]),
    // An Ottla extension: what the broker knows to be wrong with itself.
    field("asksForProblems", "bool", "2+; tag 10000; ignorable; = false"),
    // Another: the tiered partitions that it leads among `topics`, or all of them if that list is empty.
    field("asksForTiers", "bool", "2+; tag 10001; ignorable; = false"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "3+; ignorable"),
    list("results", "DescribeLogDirsResult", "0+", [
      field("errorCode", "int16", "0+"),
      field("logDir", "string", "0+"),
      list("topics", "DescribeLogDirsTopic", "0+", [
        field("name", "string", "0+"),
        list("partitions", "DescribeLogDirsPartition", "0+", [
          field("partitionIndex", "int32", "0+"),
          field("partitionSize", "int64", "0+"),
          field("offsetLag", "int64", "0+"),
          field("isFutureKey", "bool", "0+"),
        ]),
      ]),
      field("totalBytes", "int64", "4+; = -1; ignorable"),
      field("usableBytes", "int64", "4+; = -1; ignorable"),
    ]),
    list("problems", "DescribeLogDirsProblem", "2+; tag 10000; ignorable", [
      field("kind", "string", "2+"),
      field("text", "string", "2+"),
      field("detail", "string", "2+"),
      field("directory", "string", "2+"),
      field("isNote", "bool", "2+"),
    ]),
    list("tiers", "DescribeLogDirsTier", "2+; tag 10001; ignorable", [
      field("topic", "string", "2+"),
      field("partition", "int32", "2+"),
      // "uploading" or "read-only"
      field("state", "string", "2+"),
      field("logStartOffset", "int64", "2+"),
      field("localStartOffset", "int64", "2+"),
      field("remoteEndOffset", "int64", "2+"),
      field("localBytes", "int64", "2+"),
      field("remoteBytes", "int64", "2+"),
      field("uploadLagBytes", "int64", "2+"),
      field("uploadLagMs", "int64", "2+"),
    ]),
    // With asksForTiers: whether any registered broker has ottla.remote.url.
    field("hasRemoteStore", "bool", "2+; tag 10002; ignorable; = false"),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

export const AlterReplicaLogDirs = defineApi("AlterReplicaLogDirs", {
  key: 34,
  versions: "0-2",
  flexible: "2+",
  request: [
    list("dirs", "AlterReplicaLogDir", "0+", [
      field("path", "string", "0+"),
      list("topics", "AlterReplicaLogDirTopic", "0+", [
        field("name", "string", "0+"),
        field("partitions", "[]int32", "0+"),
      ]),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("results", "AlterReplicaLogDirTopicResult", "0+", [
      field("topicName", "string", "0+"),
      list("partitions", "AlterReplicaLogDirPartitionResult", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
      ]),
    ]),
  ],
});

/** Brokers send this to the controller. They do not offer it to clients. */
export const AssignReplicasToDirs = defineApi("AssignReplicasToDirs", {
  key: 73,
  versions: "0",
  flexible: "0+",
  request: [
    field("brokerId", "int32", "0+"),
    field("brokerEpoch", "int64", "0+; = -1"),
    list("directories", "DirectoryData", "0+", [
      field("id", "uuid", "0+"),
      list("topics", "TopicData", "0+", [
        field("topicId", "uuid", "0+"),
        list("partitions", "PartitionData", "0+", [field("partitionIndex", "int32", "0+")]),
      ]),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    list("directories", "DirectoryData", "0+", [
      field("id", "uuid", "0+"),
      list("topics", "TopicData", "0+", [
        field("topicId", "uuid", "0+"),
        list("partitions", "PartitionData", "0+", [
          field("partitionIndex", "int32", "0+"),
          field("errorCode", "int16", "0+"),
        ]),
      ]),
    ]),
  ],
});
