// core: the APIs about groups and their committed offsets: DescribeGroups, ConsumerGroupDescribe, ListGroups,
// DeleteGroups, OffsetCommit, OffsetFetch, OffsetDelete.
import { defineApi } from "../api.ts";
import { field, list, struct } from "../schema.ts";

export const DescribeGroups = defineApi("DescribeGroups", {
  key: 15,
  versions: "0-5",
  flexible: "5+",
  offered: "0-5",
  request: [field("groups", "[]string", "0+"), field("includeAuthorizedOperations", "bool", "3+")],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    list("groups", "DescribedGroup", "0+", [
      field("errorCode", "int16", "0+"),
      field("groupId", "string", "0+"),
      field("groupState", "string", "0+"),
      field("protocolType", "string", "0+"),
      field("protocolData", "string", "0+"),
      list("members", "DescribedGroupMember", "0+", [
        field("memberId", "string", "0+"),
        field("groupInstanceId", "string", "4+; null 4+; = null; ignorable"),
        field("clientId", "string", "0+"),
        field("clientHost", "string", "0+"),
        field("memberMetadata", "bytes", "0+"),
        field("memberAssignment", "bytes", "0+"),
      ]),
      field("authorizedOperations", "int32", "3+; = -2147483648"),
    ]),
  ],
  errorResponse: ({ groups }, { code }) => ({
    groups: groups.map((groupId) => ({ groupId, errorCode: code })),
  }),
});

const assignmentInResponse = [
  list("topicPartitions", "TopicPartitions", "0+", [
    field("topicId", "uuid", "0+"),
    field("topicName", "string", "0+"),
    field("partitions", "[]int32", "0+"),
  ]),
];

export const ConsumerGroupDescribe = defineApi("ConsumerGroupDescribe", {
  key: 69,
  versions: "0-1",
  flexible: "0+",
  offered: "0-1",
  request: [field("groupIds", "[]string", "0+"), field("includeAuthorizedOperations", "bool", "0+")],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("groups", "DescribedGroup", "0+", [
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+; = null"),
      field("groupId", "string", "0+"),
      field("groupState", "string", "0+"),
      field("groupEpoch", "int32", "0+"),
      field("assignmentEpoch", "int32", "0+"),
      field("assignorName", "string", "0+"),
      list("members", "Member", "0+", [
        field("memberId", "string", "0+"),
        field("instanceId", "string", "0+; null 0+; = null"),
        field("rackId", "string", "0+; null 0+; = null"),
        field("memberEpoch", "int32", "0+"),
        field("clientId", "string", "0+"),
        field("clientHost", "string", "0+"),
        field("subscribedTopicNames", "[]string", "0+"),
        field("subscribedTopicRegex", "string", "0+; null 0+; = null"),
        struct("assignment", "Assignment", "0+", assignmentInResponse),
        struct("targetAssignment", "Assignment", "0+", assignmentInResponse),
        field("memberType", "int8", "1+; = -1; ignorable"),
      ]),
      field("authorizedOperations", "int32", "0+; = -2147483648"),
    ]),
  ],
  errorResponse: ({ groupIds }, { code, message }) => ({
    groups: groupIds.map((groupId) => ({ groupId, errorCode: code, errorMessage: message })),
  }),
});

export const ListGroups = defineApi("ListGroups", {
  key: 16,
  versions: "0-5",
  flexible: "3+",
  offered: "0-5",
  request: [field("statesFilter", "[]string", "4+"), field("typesFilter", "[]string", "5+")],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    field("errorCode", "int16", "0+"),
    list("groups", "ListedGroup", "0+", [
      field("groupId", "string", "0+"),
      field("protocolType", "string", "0+"),
      field("groupState", "string", "4+; ignorable"),
      field("groupType", "string", "5+; ignorable"),
    ]),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

export const DeleteGroups = defineApi("DeleteGroups", {
  key: 42,
  versions: "0-2",
  flexible: "2+",
  offered: "0-2",
  request: [field("groupsNames", "[]string", "0+")],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("results", "DeletableGroupResult", "0+", [
      field("groupId", "string", "0+"),
      field("errorCode", "int16", "0+"),
    ]),
  ],
  errorResponse: ({ groupsNames }, { code }) => ({
    results: groupsNames.map((groupId) => ({ groupId, errorCode: code })),
  }),
});

/**
 * The tagged field `topicId` is Ottla's own: the topic that the offsets were read from. If another topic has
 * its name now, its partitions get UNKNOWN_TOPIC_ID.
 */
export const OffsetCommit = defineApi("OffsetCommit", {
  key: 8,
  versions: "0-9",
  flexible: "8+",
  offered: "2-9",
  request: [
    field("groupId", "string", "0+"),
    field("generationIdOrMemberEpoch", "int32", "1+; = -1; ignorable"),
    field("memberId", "string", "1+; ignorable"),
    field("groupInstanceId", "string", "7+; null 7+; = null"),
    field("retentionTimeMs", "int64", "2-4; = -1; ignorable"),
    list("topics", "OffsetCommitRequestTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "OffsetCommitRequestPartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("committedOffset", "int64", "0+"),
        field("committedLeaderEpoch", "int32", "6+; = -1; ignorable"),
        field("commitTimestamp", "int64", "1; = -1"),
        field("committedMetadata", "string", "0+; null 0+"),
      ]),
      field("topicId", "uuid", "8+; tag 10000; ignorable"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "3+; ignorable"),
    list("topics", "OffsetCommitResponseTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "OffsetCommitResponsePartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: code })),
    })),
  }),
});

export const OffsetFetch = defineApi("OffsetFetch", {
  key: 9,
  versions: "0-9",
  flexible: "6+",
  offered: "1-9",
  request: [
    field("groupId", "string", "0-7"),
    list("topics", "OffsetFetchRequestTopic", "0-7; null 2-7", [
      field("name", "string", "0-7"),
      field("partitionIndexes", "[]int32", "0-7"),
    ]),
    list("groups", "OffsetFetchRequestGroup", "8+", [
      field("groupId", "string", "8+"),
      field("memberId", "string", "9+; null 9+; = null; ignorable"),
      field("memberEpoch", "int32", "9+; = -1; ignorable"),
      list("topics", "OffsetFetchRequestTopics", "8+; null 8+", [
        field("name", "string", "8+"),
        field("partitionIndexes", "[]int32", "8+"),
      ]),
    ]),
    field("requireStable", "bool", "7+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "3+; ignorable"),
    list("topics", "OffsetFetchResponseTopic", "0-7", [
      field("name", "string", "0-7"),
      list("partitions", "OffsetFetchResponsePartition", "0-7", [
        field("partitionIndex", "int32", "0-7"),
        field("committedOffset", "int64", "0-7"),
        field("committedLeaderEpoch", "int32", "5-7; = -1; ignorable"),
        field("metadata", "string", "0-7; null 0-7"),
        field("errorCode", "int16", "0-7"),
      ]),
    ]),
    field("errorCode", "int16", "2-7; ignorable"),
    list("groups", "OffsetFetchResponseGroup", "8+", [
      field("groupId", "string", "8+"),
      list("topics", "OffsetFetchResponseTopics", "8+", [
        field("name", "string", "8+"),
        list("partitions", "OffsetFetchResponsePartitions", "8+", [
          field("partitionIndex", "int32", "8+"),
          field("committedOffset", "int64", "8+"),
          field("committedLeaderEpoch", "int32", "8+; = -1; ignorable"),
          field("metadata", "string", "8+; null 8+"),
          field("errorCode", "int16", "8+"),
        ]),
      ]),
      field("errorCode", "int16", "8+"),
    ]),
  ],
  // Version 1 has no error for the whole request, so every partition carries it too.
  errorResponse: ({ groups, topics }, { code }) => ({
    errorCode: code,
    topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: -1,
        metadata: "",
        errorCode: code,
      })),
    })),
    groups: groups.map(({ groupId }) => ({ groupId, errorCode: code })),
  }),
});

export const OffsetDelete = defineApi("OffsetDelete", {
  key: 47,
  versions: "0",
  flexible: "none",
  offered: "0",
  request: [
    field("groupId", "string", "0+"),
    list("topics", "OffsetDeleteRequestTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "OffsetDeleteRequestPartition", "0+", [field("partitionIndex", "int32", "0+")]),
    ]),
  ],
  response: [
    field("errorCode", "int16", "0+"),
    field("throttleTimeMs", "int32", "0+; ignorable"),
    list("topics", "OffsetDeleteResponseTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "OffsetDeleteResponsePartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
      ]),
    ]),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});
