// core: the APIs about the controller quorum: DescribeQuorum, AddRaftVoter, RemoveRaftVoter.
import { defineApi } from "../api.ts";
import { field, list } from "../schema.ts";

const replicaStateInResponse = [
  field("replicaId", "int32", "0+"),
  field("replicaDirectoryId", "uuid", "2+"),
  field("logEndOffset", "int64", "0+"),
  field("lastFetchTimestamp", "int64", "1+; = -1; ignorable"),
  field("lastCaughtUpTimestamp", "int64", "1+; = -1; ignorable"),
];

export const DescribeQuorum = defineApi("DescribeQuorum", {
  key: 55,
  versions: "0-2",
  flexible: "0+",
  offered: "0-2",
  request: [
    list("topics", "TopicData", "0+", [
      field("topicName", "string", "0+"),
      list("partitions", "PartitionData", "0+", [field("partitionIndex", "int32", "0+")]),
    ]),
  ],
  response: [
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "2+; null 2+; ignorable"),
    list("topics", "TopicData", "0+", [
      field("topicName", "string", "0+"),
      list("partitions", "PartitionData", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("errorMessage", "string", "2+; null 2+; ignorable"),
        field("leaderId", "int32", "0+"),
        field("leaderEpoch", "int32", "0+"),
        field("highWatermark", "int64", "0+"),
        list("currentVoters", "ReplicaState", "0+", replicaStateInResponse),
        list("observers", "ReplicaState", "0+", replicaStateInResponse),
      ]),
    ]),
    list("nodes", "Node", "2+", [
      field("nodeId", "int32", "2+"),
      list("listeners", "Listener", "2+", [
        field("name", "string", "2+"),
        field("host", "string", "2+"),
        field("port", "uint16", "2+"),
      ]),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const AddRaftVoter = defineApi("AddRaftVoter", {
  key: 80,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    field("clusterId", "string", "0+; null 0+"),
    field("timeoutMs", "int32", "0+"),
    field("voterId", "int32", "0+"),
    field("voterDirectoryId", "uuid", "0+"),
    list("listeners", "Listener", "0+", [
      field("name", "string", "0+"),
      field("host", "string", "0+"),
      field("port", "uint16", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+; ignorable"),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const RemoveRaftVoter = defineApi("RemoveRaftVoter", {
  key: 81,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    field("clusterId", "string", "0+; null 0+"),
    field("voterId", "int32", "0+"),
    field("voterDirectoryId", "uuid", "0+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+; ignorable"),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});
