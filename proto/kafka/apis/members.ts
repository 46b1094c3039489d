// core: the APIs that members of a group use: FindCoordinator, JoinGroup, SyncGroup, Heartbeat, LeaveGroup,
// ConsumerGroupHeartbeat.
import { defineApi } from "../api.ts";
import { field, list, struct } from "../schema.ts";

export const FindCoordinator = defineApi("FindCoordinator", {
  key: 10,
  versions: "0-6",
  flexible: "3+",
  offered: "0-6",
  request: [
    field("key", "string", "0-3"),
    field("keyType", "int8", "1+"),
    field("coordinatorKeys", "[]string", "4+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    field("errorCode", "int16", "0-3"),
    field("errorMessage", "string", "1-3; null 1-3; ignorable"),
    field("nodeId", "int32", "0-3"),
    field("host", "string", "0-3"),
    field("port", "int32", "0-3"),
    list("coordinators", "Coordinator", "4+", [
      field("key", "string", "4+"),
      field("nodeId", "int32", "4+"),
      field("host", "string", "4+"),
      field("port", "int32", "4+"),
      field("errorCode", "int16", "4+"),
      field("errorMessage", "string", "4+; null 4+; ignorable"),
    ]),
  ],
  errorResponse: ({ key, coordinatorKeys }, { code, message }) => ({
    errorCode: code,
    errorMessage: message,
    nodeId: -1,
    port: -1,
    coordinators: (coordinatorKeys.length > 0 ? coordinatorKeys : [key]).map((each) => ({
      key: each,
      nodeId: -1,
      port: -1,
      errorCode: code,
      errorMessage: message,
    })),
  }),
});

export const JoinGroup = defineApi("JoinGroup", {
  key: 11,
  versions: "0-9",
  flexible: "6+",
  offered: "0-9",
  request: [
    field("groupId", "string", "0+"),
    field("sessionTimeoutMs", "int32", "0+"),
    field("rebalanceTimeoutMs", "int32", "1+; = -1; ignorable"),
    field("memberId", "string", "0+"),
    field("groupInstanceId", "string", "5+; null 5+; = null"),
    field("protocolType", "string", "0+"),
    list("protocols", "JoinGroupRequestProtocol", "0+", [
      field("name", "string", "0+"),
      field("metadata", "bytes", "0+"),
    ]),
    field("reason", "string", "8+; null 8+; = null; ignorable"),
    field("disconnectGraceMs", "int32", "6+; tag 10001; ignorable; = -1"),
  ],
  response: [
    field("throttleTimeMs", "int32", "2+; ignorable"),
    field("errorCode", "int16", "0+"),
    field("generationId", "int32", "0+; = -1"),
    field("protocolType", "string", "7+; null 7+; = null; ignorable"),
    field("protocolName", "string", "0+; null 7+"),
    field("leader", "string", "0+"),
    field("skipAssignment", "bool", "9+"),
    field("memberId", "string", "0+"),
    list("members", "JoinGroupResponseMember", "0+", [
      field("memberId", "string", "0+"),
      field("groupInstanceId", "string", "5+; null 5+; = null; ignorable"),
      field("metadata", "bytes", "0+"),
    ]),
  ],
  // Only newer versions can carry null as the protocol's name; all can carry an empty one.
  errorResponse: ({ memberId }, { code }) => ({
    errorCode: code,
    generationId: -1,
    protocolName: "",
    memberId,
  }),
});

export const SyncGroup = defineApi("SyncGroup", {
  key: 14,
  versions: "0-5",
  flexible: "4+",
  offered: "0-5",
  request: [
    field("groupId", "string", "0+"),
    field("generationId", "int32", "0+"),
    field("memberId", "string", "0+"),
    field("groupInstanceId", "string", "3+; null 3+; = null"),
    field("protocolType", "string", "5+; null 5+; = null; ignorable"),
    field("protocolName", "string", "5+; null 5+; = null; ignorable"),
    list("assignments", "SyncGroupRequestAssignment", "0+", [
      field("memberId", "string", "0+"),
      field("assignment", "bytes", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    field("errorCode", "int16", "0+"),
    field("protocolType", "string", "5+; null 5+; = null; ignorable"),
    field("protocolName", "string", "5+; null 5+; = null; ignorable"),
    field("assignment", "bytes", "0+"),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

/**
 * The tagged fields from 10000 on are Ottla's own: a client that sets `asksForInterval` gets the interval
 * in which the broker wants its heartbeats. Clients and brokers skip the tags that they do not know.
 *
 * With `disconnectGraceMs`, a member asks to be removed that long after its connections have closed, or with
 * 0 only after its session timeout. The coordinator then `asksForPresence`: an idle connection, on which the
 * member of either protocol sends a Heartbeat with `isPresence`. That request renews no session.
 */
export const Heartbeat = defineApi("Heartbeat", {
  key: 12,
  versions: "0-4",
  flexible: "4+",
  offered: "0-4",
  request: [
    field("groupId", "string", "0+"),
    field("generationId", "int32", "0+"),
    field("memberId", "string", "0+"),
    field("groupInstanceId", "string", "3+; null 3+; = null"),
    field("asksForInterval", "bool", "4+; tag 10000; ignorable; = false"),
    field("disconnectGraceMs", "int32", "4+; tag 10001; ignorable; = -1"),
    field("isPresence", "bool", "4+; tag 10002; ignorable; = false"),
  ],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    field("errorCode", "int16", "0+"),
    field("heartbeatIntervalMs", "int32", "4+; tag 10000; ignorable; = 0"),
    field("asksForPresence", "bool", "4+; tag 10001; ignorable; = false"),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

export const LeaveGroup = defineApi("LeaveGroup", {
  key: 13,
  versions: "0-5",
  flexible: "4+",
  offered: "0-5",
  request: [
    field("groupId", "string", "0+"),
    field("memberId", "string", "0-2"),
    list("members", "MemberIdentity", "3+", [
      field("memberId", "string", "3+"),
      field("groupInstanceId", "string", "3+; null 3+; = null"),
      field("reason", "string", "5+; null 5+; = null; ignorable"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "1+; ignorable"),
    field("errorCode", "int16", "0+"),
    list("members", "MemberResponse", "3+", [
      field("memberId", "string", "3+"),
      field("groupInstanceId", "string", "3+; null 3+"),
      field("errorCode", "int16", "3+"),
    ]),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

export const ConsumerGroupHeartbeat = defineApi("ConsumerGroupHeartbeat", {
  key: 68,
  versions: "0-1",
  flexible: "0+",
  offered: "0-1",
  request: [
    field("groupId", "string", "0+"),
    field("memberId", "string", "0+"),
    field("memberEpoch", "int32", "0+"),
    field("instanceId", "string", "0+; null 0+; = null"),
    field("rackId", "string", "0+; null 0+; = null"),
    field("rebalanceTimeoutMs", "int32", "0+; = -1"),
    field("subscribedTopicNames", "[]string", "0+; null 0+; = null"),
    field("subscribedTopicRegex", "string", "1+; null 1+; = null"),
    field("serverAssignor", "string", "0+; null 0+; = null"),
    list("topicPartitions", "TopicPartitions", "0+; null 0+; = null", [
      field("topicId", "uuid", "0+"),
      field("partitions", "[]int32", "0+"),
    ]),
    field("disconnectGraceMs", "int32", "0+; tag 10001; ignorable; = -1"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+; = null"),
    field("memberId", "string", "0+; null 0+; = null"),
    field("memberEpoch", "int32", "0+"),
    field("heartbeatIntervalMs", "int32", "0+"),
    struct("assignment", "Assignment", "0+; null 0+; = null", [
      list("topicPartitions", "TopicPartitions", "0+", [
        field("topicId", "uuid", "0+"),
        field("partitions", "[]int32", "0+"),
      ]),
    ]),
    field("asksForPresence", "bool", "0+; tag 10001; ignorable; = false"),
  ],
  errorResponse: ({ memberId }, { code, message }) => ({
    errorCode: code,
    errorMessage: message,
    memberId,
  }),
});
