// core: the APIs of share groups (KIP-932). Version 0 of the first four was withdrawn.
import { defineApi, type RequestError } from "../api.ts";
import { type FieldSchema, field, list, struct } from "../schema.ts";
import { shareRanges } from "../share-ranges.ts";

const flexible = "0+";
const optional = "0+; null 0+; = null";
const throttleTimeMs = field("throttleTimeMs", "int32", "0+");
const error = [field("errorCode", "int16", "0+"), field("errorMessage", "string", optional)];
const groupId = field("groupId", "string", "0+");
const topicId = field("topicId", "uuid", "0+");
const topicName = field("topicName", "string", "0+");
const partitionIndex = field("partitionIndex", "int32", "0+");
const partitions = field("partitions", "[]int32", "0+");
const offsets = [field("firstOffset", "int64", "0+"), field("lastOffset", "int64", "0+")];

function errorOf(_: unknown, { code, message }: RequestError): { errorCode: number; errorMessage: string } {
  return { errorCode: code, errorMessage: message };
}

export const ShareGroupHeartbeat = defineApi("ShareGroupHeartbeat", {
  key: 76,
  versions: "1",
  flexible,
  offered: "1",
  request: [
    groupId,
    field("memberId", "string", "0+"),
    field("memberEpoch", "int32", "0+"),
    field("rackId", "string", optional),
    field("subscribedTopicNames", "[]string", optional),
    // An Ottla extension, for members that fetch only what they can start at once.
    field("wantsAllPartitions", "bool", "0+; tag 10000; ignorable; = false"),
  ],
  response: [
    throttleTimeMs,
    ...error,
    field("memberId", "string", optional),
    field("memberEpoch", "int32", "0+"),
    field("heartbeatIntervalMs", "int32", "0+"),
    struct("assignment", "Assignment", optional, [
      list("topicPartitions", "TopicPartitions", "0+", [topicId, partitions]),
    ]),
  ],
  errorResponse: errorOf,
});

export const ShareGroupDescribe = defineApi("ShareGroupDescribe", {
  key: 77,
  versions: "1",
  flexible,
  offered: "1",
  request: [field("groupIds", "[]string", "0+"), field("includeAuthorizedOperations", "bool", "0+")],
  response: [
    throttleTimeMs,
    list("groups", "DescribedGroup", "0+", [
      ...error,
      groupId,
      field("groupState", "string", "0+"),
      field("groupEpoch", "int32", "0+"),
      field("assignmentEpoch", "int32", "0+"),
      field("assignorName", "string", "0+"),
      list("members", "Member", "0+", [
        field("memberId", "string", "0+"),
        field("rackId", "string", optional),
        field("memberEpoch", "int32", "0+"),
        field("clientId", "string", "0+"),
        field("clientHost", "string", "0+"),
        field("subscribedTopicNames", "[]string", "0+"),
        struct("assignment", "Assignment", "0+", [
          list("topicPartitions", "TopicPartitions", "0+", [topicId, topicName, partitions]),
        ]),
      ]),
      field("authorizedOperations", "int32", "0+; = -2147483648"),
    ]),
  ],
  errorResponse: ({ groupIds }, failure) => ({
    groups: groupIds.map((id) => ({ groupId: id, ...errorOf(id, failure) })),
  }),
});

const session = [
  field("groupId", "string", optional),
  field("memberId", "string", "0+; null 0+"),
  field("shareSessionEpoch", "int32", "0+"),
];
const isRenewAck = field("isRenewAck", "bool", "2+; = false");
// An Ottla extension: the released records have not failed, so their delivery does not count.
const handsBack = field("handsBack", "bool", "0+; tag 10000; ignorable; = false");

// An Ottla extension: the member understands the tagged fields of the response, and reclaims its locks.
const wantsExtensions = field("wantsExtensions", "bool", "0+; tag 10001; ignorable; = false");
// What a member remembers of a delivery, so that no other record passes for it after a reset or truncation.
const lockEpochs = (tags: readonly [string, string]): FieldSchema[] => [
  field("stateEpoch", "int64", `0+${tags[0]}`),
  field("logEpoch", "int32", `0+${tags[1]}`),
];

function acknowledgedTopics(prefix: string, ...more: FieldSchema[]): FieldSchema {
  return list("topics", `${prefix}Topic`, "0+", [
    topicId,
    list("partitions", `${prefix}Partition`, "0+", [
      partitionIndex,
      list("acknowledgementBatches", "AcknowledgementBatch", "0+", [
        ...offsets,
        field("acknowledgeTypes", "[]int8", "0+"),
        // Ottla extensions. With a release: no member gets the records for this long.
        field("delayMs", "int64", "0+; tag 10000; ignorable"),
        // With a release: what the next delivery tells its member. -1 keeps all three values.
        field("failures", "int32", "0+; tag 10001; ignorable; = -1"),
        field("sparedSinceMs", "int64", "0+; tag 10002; ignorable"),
        field("sparedFailures", "int32", "0+; tag 10005; ignorable"),
        // The records have failed. Accepted ones have become dead letters.
        field("isFailure", "bool", "0+; tag 10003; ignorable"),
        // With a renewal: the delivery does not count if the member dies.
        field("isExcused", "bool", "0+; tag 10004; ignorable"),
      ]),
      ...more,
    ]),
  ]);
}

const currentLeader = struct("currentLeader", "LeaderIdAndEpoch", "0+", [
  field("leaderId", "int32", "0+"),
  field("leaderEpoch", "int32", "0+"),
]);
const nodeEndpoints = list("nodeEndpoints", "NodeEndpoint", "0+", [
  field("nodeId", "int32", "0+"),
  field("host", "string", "0+"),
  field("port", "int32", "0+"),
  field("rack", "string", optional),
]);

export const ShareFetch = defineApi("ShareFetch", {
  key: 78,
  versions: "1-2",
  flexible,
  offered: "1-2",
  request: [
    ...session,
    field("maxWaitMs", "int32", "0+"),
    field("minBytes", "int32", "0+"),
    field("maxBytes", "int32", "0+; = 2147483647"),
    field("maxRecords", "int32", "1+"),
    field("batchSize", "int32", "1+"),
    field("shareAcquireMode", "int8", "2+; = 0; ignorable"),
    isRenewAck,
    acknowledgedTopics(
      "Fetch",
      // An Ottla extension: records that the member got from another leader, or on another connection.
      list("claims", "Claim", "0+; tag 10000; ignorable", [...offsets, ...lockEpochs(["", ""])]),
    ),
    list("forgottenTopicsData", "ForgottenTopic", "0+", [topicId, partitions]),
    handsBack,
    wantsExtensions,
  ],
  response: [
    throttleTimeMs,
    ...error,
    field("acquisitionLockTimeoutMs", "int32", "1+"),
    list("responses", "ShareFetchableTopicResponse", "0+", [
      topicId,
      list("partitions", "PartitionData", "0+", [
        partitionIndex,
        ...error,
        field("acknowledgeErrorCode", "int16", "0+"),
        field("acknowledgeErrorMessage", "string", optional),
        currentLeader,
        field("records", "records", "0+"),
        list("acquiredRecords", "AcquiredRecords", "0+", [
          ...offsets,
          field("deliveryCount", "int16", "0+"),
          field("failures", "int32", "0+; tag 10000"),
          field("sparedSinceMs", "int64", "0+; tag 10001"),
          field("sparedFailures", "int32", "0+; tag 10002"),
        ]),
        ...lockEpochs(["; tag 10000", "; tag 10001"]),
        // The claims that were granted.
        list("reclaimed", "Reclaimed", "0+; tag 10002", offsets),
        // How many of the topic's records at this broker have failed since one succeeded; once per topic.
        field("failingRecords", "int32", "0+; tag 10003"),
        // Unfinished records that were deleted from the log, and that no member has heard of yet.
        field("deletedRecords", "int64", "0+; tag 10004"),
        // How long ago a record last succeeded, if that was in another member; otherwise -1.
        field("otherSuccessMs", "int64", "0+; tag 10005; = -1"),
      ]),
    ]),
    nodeEndpoints,
    // The broker delays records, and lets the member reclaim its locks.
    field("hasExtensions", "bool", "0+; tag 10000"),
    // How many more records the member can take without depriving the others; -1 if there are no others.
    field("fairShare", "int32", "0+; tag 10001; = -1"),
  ],
  errorResponse: errorOf,
});

export const ShareAcknowledge = defineApi("ShareAcknowledge", {
  key: 79,
  versions: "1-2",
  flexible,
  offered: "1-2",
  request: [
    ...session,
    isRenewAck,
    acknowledgedTopics("Acknowledge"),
    handsBack,
    wantsExtensions,
    // An Ottla extension: the member may be too busy to renew, so all its locks last this much longer. Unless
    // the request renews, it does nothing else, and has no place in the session's order.
    field("busyMs", "int32", "0+; tag 10002; ignorable"),
  ],
  response: [
    throttleTimeMs,
    ...error,
    field("acquisitionLockTimeoutMs", "int32", "2+; ignorable"),
    list("responses", "ShareAcknowledgeTopicResponse", "0+", [
      topicId,
      list("partitions", "PartitionData", "0+", [partitionIndex, ...error, currentLeader]),
    ]),
    nodeEndpoints,
  ],
  errorResponse: errorOf,
});

/** An Ottla extension for mirrors: the offsets below `end` are finished, unless `ranges` has them. */
function progress(tag: number): FieldSchema[] {
  return [
    field("end", "int64", `0+; tag ${tag}; ignorable; = -1`),
    shareRanges(`0+; tag ${tag + 1}; ignorable`),
  ];
}

export const DescribeShareGroupOffsets = defineApi("DescribeShareGroupOffsets", {
  key: 90,
  versions: "0-1",
  flexible,
  offered: "0-1",
  request: [
    list("groups", "Group", "0+", [groupId, list("topics", "Topic", "0+; null 0+", [topicName, partitions])]),
    // Ottla extensions: the counts and the problem of each partition, and its `progress`.
    field("asksForDelivery", "bool", "0+; tag 10000; ignorable; = false"),
    field("asksForProgress", "bool", "0+; tag 10001; ignorable; = false"),
  ],
  response: [
    throttleTimeMs,
    list("groups", "Group", "0+", [
      groupId,
      list("topics", "Topic", "0+", [
        topicName,
        topicId,
        list("partitions", "Partition", "0+", [
          partitionIndex,
          field("startOffset", "int64", "0+"),
          field("leaderEpoch", "int32", "0+"),
          field("lag", "int64", "1+; = -1; ignorable"),
          ...error,
          // The part of the lag that members hold now.
          field("heldRecords", "int64", "0+; tag 10000; = -1"),
          // Records that were rejected, ran out of attempts or became dead letters since the last reset.
          field("failedRecords", "int64", "0+; tag 10001; = -1"),
          // Why the partition delivers nothing although records wait, with the remedy.
          field("problem", "string", "0+; tag 10002"),
          // The part of the lag that is not due yet.
          field("delayedRecords", "int64", "0+; tag 10003; = -1"),
          // Unfinished records that were deleted from the log since the offset was last set.
          field("deletedRecords", "int64", "0+; tag 10004; = -1"),
          ...progress(10005),
        ]),
      ]),
      ...error,
    ]),
  ],
  errorResponse: ({ groups }, failure) => ({
    groups: groups.map((group) => ({ groupId: group.groupId, ...errorOf(group, failure) })),
  }),
});

export const AlterShareGroupOffsets = defineApi("AlterShareGroupOffsets", {
  key: 91,
  versions: "0",
  flexible,
  offered: "0",
  request: [
    groupId,
    list("topics", "Topic", "0+", [
      topicName,
      list("partitions", "Partition", "0+", [
        partitionIndex,
        field("startOffset", "int64", "0+"),
        ...progress(10000),
      ]),
      // An Ottla extension for mirrors: the offsets are ignored unless the topic is a copy with this id.
      field("copyId", "uuid", "0+; tag 10000; ignorable"),
    ]),
  ],
  response: [
    throttleTimeMs,
    ...error,
    list("responses", "Topic", "0+", [
      topicName,
      topicId,
      list("partitions", "Partition", "0+", [partitionIndex, ...error]),
    ]),
  ],
  errorResponse: errorOf,
});

export const DeleteShareGroupOffsets = defineApi("DeleteShareGroupOffsets", {
  key: 92,
  versions: "0",
  flexible,
  offered: "0",
  request: [groupId, list("topics", "Topic", "0+", [topicName])],
  response: [throttleTimeMs, ...error, list("responses", "Topic", "0+", [topicName, topicId, ...error])],
  errorResponse: errorOf,
});
