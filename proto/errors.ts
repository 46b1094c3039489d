// core: the error codes of the Kafka protocol, each with its name, whether a retry can help, and a
// human-readable explanation.
//
// Source: https://kafka.apache.org/protocol#protocol_error_codes
import { shareClass } from "../base/shared-identity.ts";

/** Kafka's error codes, by their names. */
export const ErrorCode = {
  UNKNOWN_SERVER_ERROR: -1,
  NONE: 0,
  OFFSET_OUT_OF_RANGE: 1,
  CORRUPT_MESSAGE: 2,
  UNKNOWN_TOPIC_OR_PARTITION: 3,
  INVALID_FETCH_SIZE: 4,
  LEADER_NOT_AVAILABLE: 5,
  NOT_LEADER_OR_FOLLOWER: 6,
  REQUEST_TIMED_OUT: 7,
  BROKER_NOT_AVAILABLE: 8,
  REPLICA_NOT_AVAILABLE: 9,
  MESSAGE_TOO_LARGE: 10,
  STALE_CONTROLLER_EPOCH: 11,
  OFFSET_METADATA_TOO_LARGE: 12,
  NETWORK_EXCEPTION: 13,
  COORDINATOR_LOAD_IN_PROGRESS: 14,
  COORDINATOR_NOT_AVAILABLE: 15,
  NOT_COORDINATOR: 16,
  INVALID_TOPIC_EXCEPTION: 17,
  RECORD_LIST_TOO_LARGE: 18,
  NOT_ENOUGH_REPLICAS: 19,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20,
  INVALID_REQUIRED_ACKS: 21,
  ILLEGAL_GENERATION: 22,
  INCONSISTENT_GROUP_PROTOCOL: 23,
  INVALID_GROUP_ID: 24,
  UNKNOWN_MEMBER_ID: 25,
  INVALID_SESSION_TIMEOUT: 26,
  REBALANCE_IN_PROGRESS: 27,
  INVALID_COMMIT_OFFSET_SIZE: 28,
  TOPIC_AUTHORIZATION_FAILED: 29,
  GROUP_AUTHORIZATION_FAILED: 30,
  CLUSTER_AUTHORIZATION_FAILED: 31,
  INVALID_TIMESTAMP: 32,
  UNSUPPORTED_SASL_MECHANISM: 33,
  ILLEGAL_SASL_STATE: 34,
  UNSUPPORTED_VERSION: 35,
  TOPIC_ALREADY_EXISTS: 36,
  INVALID_PARTITIONS: 37,
  INVALID_REPLICATION_FACTOR: 38,
  INVALID_REPLICA_ASSIGNMENT: 39,
  INVALID_CONFIG: 40,
  NOT_CONTROLLER: 41,
  INVALID_REQUEST: 42,
  UNSUPPORTED_FOR_MESSAGE_FORMAT: 43,
  POLICY_VIOLATION: 44,
  OUT_OF_ORDER_SEQUENCE_NUMBER: 45,
  DUPLICATE_SEQUENCE_NUMBER: 46,
  INVALID_PRODUCER_EPOCH: 47,
  INVALID_TXN_STATE: 48,
  INVALID_PRODUCER_ID_MAPPING: 49,
  INVALID_TRANSACTION_TIMEOUT: 50,
  CONCURRENT_TRANSACTIONS: 51,
  TRANSACTION_COORDINATOR_FENCED: 52,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 53,
  SECURITY_DISABLED: 54,
  OPERATION_NOT_ATTEMPTED: 55,
  KAFKA_STORAGE_ERROR: 56,
  LOG_DIR_NOT_FOUND: 57,
  SASL_AUTHENTICATION_FAILED: 58,
  UNKNOWN_PRODUCER_ID: 59,
  REASSIGNMENT_IN_PROGRESS: 60,
  DELEGATION_TOKEN_AUTH_DISABLED: 61,
  DELEGATION_TOKEN_NOT_FOUND: 62,
  DELEGATION_TOKEN_OWNER_MISMATCH: 63,
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: 64,
  DELEGATION_TOKEN_AUTHORIZATION_FAILED: 65,
  DELEGATION_TOKEN_EXPIRED: 66,
  INVALID_PRINCIPAL_TYPE: 67,
  NON_EMPTY_GROUP: 68,
  GROUP_ID_NOT_FOUND: 69,
  FETCH_SESSION_ID_NOT_FOUND: 70,
  INVALID_FETCH_SESSION_EPOCH: 71,
  LISTENER_NOT_FOUND: 72,
  TOPIC_DELETION_DISABLED: 73,
  FENCED_LEADER_EPOCH: 74,
  UNKNOWN_LEADER_EPOCH: 75,
  UNSUPPORTED_COMPRESSION_TYPE: 76,
  STALE_BROKER_EPOCH: 77,
  OFFSET_NOT_AVAILABLE: 78,
  MEMBER_ID_REQUIRED: 79,
  PREFERRED_LEADER_NOT_AVAILABLE: 80,
  GROUP_MAX_SIZE_REACHED: 81,
  FENCED_INSTANCE_ID: 82,
  ELIGIBLE_LEADERS_NOT_AVAILABLE: 83,
  ELECTION_NOT_NEEDED: 84,
  NO_REASSIGNMENT_IN_PROGRESS: 85,
  GROUP_SUBSCRIBED_TO_TOPIC: 86,
  INVALID_RECORD: 87,
  UNSTABLE_OFFSET_COMMIT: 88,
  THROTTLING_QUOTA_EXCEEDED: 89,
  PRODUCER_FENCED: 90,
  RESOURCE_NOT_FOUND: 91,
  DUPLICATE_RESOURCE: 92,
  UNACCEPTABLE_CREDENTIAL: 93,
  INCONSISTENT_VOTER_SET: 94,
  INVALID_UPDATE_VERSION: 95,
  FEATURE_UPDATE_FAILED: 96,
  PRINCIPAL_DESERIALIZATION_FAILURE: 97,
  SNAPSHOT_NOT_FOUND: 98,
  POSITION_OUT_OF_RANGE: 99,
  UNKNOWN_TOPIC_ID: 100,
  DUPLICATE_BROKER_REGISTRATION: 101,
  BROKER_ID_NOT_REGISTERED: 102,
  INCONSISTENT_TOPIC_ID: 103,
  INCONSISTENT_CLUSTER_ID: 104,
  TRANSACTIONAL_ID_NOT_FOUND: 105,
  FETCH_SESSION_TOPIC_ID_ERROR: 106,
  INELIGIBLE_REPLICA: 107,
  NEW_LEADER_ELECTED: 108,
  OFFSET_MOVED_TO_TIERED_STORAGE: 109,
  FENCED_MEMBER_EPOCH: 110,
  UNRELEASED_INSTANCE_ID: 111,
  UNSUPPORTED_ASSIGNOR: 112,
  STALE_MEMBER_EPOCH: 113,
  MISMATCHED_ENDPOINT_TYPE: 114,
  UNSUPPORTED_ENDPOINT_TYPE: 115,
  UNKNOWN_CONTROLLER_ID: 116,
  UNKNOWN_SUBSCRIPTION_ID: 117,
  TELEMETRY_TOO_LARGE: 118,
  INVALID_REGISTRATION: 119,
  TRANSACTION_ABORTABLE: 120,
  INVALID_RECORD_STATE: 121,
  SHARE_SESSION_NOT_FOUND: 122,
  INVALID_SHARE_SESSION_EPOCH: 123,
  FENCED_STATE_EPOCH: 124,
  INVALID_VOTER_KEY: 125,
  DUPLICATE_VOTER: 126,
  VOTER_NOT_FOUND: 127,
  INVALID_REGULAR_EXPRESSION: 128,
  SHARE_SESSION_LIMIT_REACHED: 133,
} as const;

export type ErrorName = keyof typeof ErrorCode;

interface ErrorInfo {
  readonly name: ErrorName;
  readonly code: number;
  /** The same request may succeed later, perhaps at another broker. */
  readonly retriable: boolean;
  /** What it means and what to do about it. */
  readonly help: string;
}

const retriableNames: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "CORRUPT_MESSAGE",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "LEADER_NOT_AVAILABLE",
  "NOT_LEADER_OR_FOLLOWER",
  "REQUEST_TIMED_OUT",
  "REPLICA_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
  "NOT_ENOUGH_REPLICAS",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
  "NOT_CONTROLLER",
  "CONCURRENT_TRANSACTIONS",
  "KAFKA_STORAGE_ERROR",
  "FETCH_SESSION_ID_NOT_FOUND",
  "INVALID_FETCH_SESSION_EPOCH",
  "LISTENER_NOT_FOUND",
  "FENCED_LEADER_EPOCH",
  "UNKNOWN_LEADER_EPOCH",
  "OFFSET_NOT_AVAILABLE",
  "PREFERRED_LEADER_NOT_AVAILABLE",
  "ELIGIBLE_LEADERS_NOT_AVAILABLE",
  "ELECTION_NOT_NEEDED",
  "UNSTABLE_OFFSET_COMMIT",
  "THROTTLING_QUOTA_EXCEEDED",
  "UNKNOWN_TOPIC_ID",
  "INCONSISTENT_TOPIC_ID",
  "FETCH_SESSION_TOPIC_ID_ERROR",
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
  "SHARE_SESSION_LIMIT_REACHED",
]);

/** What each error means and what to do about it, for people who do not know the protocol. */
const errorHelp: Readonly<Record<ErrorName, string>> = {
  UNKNOWN_SERVER_ERROR: "The broker failed with an unexpected error; its log has the details.",
  NONE: "No error.",
  OFFSET_OUT_OF_RANGE: "The log does not have this offset; seek to its beginning, its end or a time.",
  CORRUPT_MESSAGE:
    "The batch's checksum or lengths do not match its bytes; send it again, and check the network.",
  UNKNOWN_TOPIC_OR_PARTITION:
    "This broker knows no such topic or partition; refresh metadata, check the name, or create it.",
  INVALID_FETCH_SIZE: "The fetch asked for an impossible size; ask for one byte or more.",
  LEADER_NOT_AVAILABLE: "The partition has no leader; wait for the election and try again.",
  NOT_LEADER_OR_FOLLOWER:
    "This broker is not the partition's leader or follower; refresh metadata and ask the leader.",
  REQUEST_TIMED_OUT: "The request timed out on the broker; it may still take effect.",
  BROKER_NOT_AVAILABLE: "The broker is not available.",
  REPLICA_NOT_AVAILABLE: "This broker lacks the replica, or its tiered storage is unavailable; try again.",
  MESSAGE_TOO_LARGE:
    "The batch is larger than max.message.bytes allows; send smaller batches or raise the limit.",
  STALE_CONTROLLER_EPOCH: "The request came from a controller that has been replaced.",
  OFFSET_METADATA_TOO_LARGE:
    "The metadata string of the committed offset is longer than offset.metadata.max.bytes.",
  NETWORK_EXCEPTION:
    "The connection broke before the response arrived; the request may or may not have taken effect.",
  COORDINATOR_LOAD_IN_PROGRESS: "The coordinator is still loading its state; try again shortly.",
  COORDINATOR_NOT_AVAILABLE: "The coordinator is not available; find it again and retry.",
  NOT_COORDINATOR: "This broker does not coordinate that group or transaction; find the coordinator again.",
  INVALID_TOPIC_EXCEPTION:
    "The topic is invalid or internal. Names have 1 to 249 of a-z A-Z 0-9 . _ - (but not . or ..).",
  RECORD_LIST_TOO_LARGE: "The batches together are larger than one segment of the log (segment.bytes).",
  NOT_ENOUGH_REPLICAS:
    "Fewer replicas are in sync than min.insync.replicas; nothing was written. Wait or start brokers.",
  NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    "The batch was written, but fewer replicas than min.insync.replicas held it in time.",
  INVALID_REQUIRED_ACKS: "acks must be -1 (all), 0 or 1.",
  ILLEGAL_GENERATION: "The group has rebalanced since the member's generation; join again.",
  INCONSISTENT_GROUP_PROTOCOL:
    "The member supports none of the protocols that the group's other members share.",
  INVALID_GROUP_ID: "The group id is empty or not allowed.",
  UNKNOWN_MEMBER_ID: "The group does not know this member; join again.",
  INVALID_SESSION_TIMEOUT:
    "The session timeout is outside group.min.session.timeout.ms to group.max.session.timeout.ms.",
  REBALANCE_IN_PROGRESS: "The group is rebalancing; join again.",
  INVALID_COMMIT_OFFSET_SIZE: "The offset commit is too large to be stored.",
  TOPIC_AUTHORIZATION_FAILED: "The user may not do this with the topic; an ACL has to allow it.",
  GROUP_AUTHORIZATION_FAILED: "The user may not use this group; an ACL has to allow it.",
  CLUSTER_AUTHORIZATION_FAILED: "The user may not do this to the cluster; an ACL has to allow it.",
  INVALID_TIMESTAMP:
    "A record's timestamp is outside the bounds of the topic (message.timestamp.before/after.max.ms).",
  UNSUPPORTED_SASL_MECHANISM: "The broker does not offer this SASL mechanism.",
  ILLEGAL_SASL_STATE: "The request is not valid at this stage of authentication.",
  UNSUPPORTED_VERSION:
    "The broker does not support this version of the API; ApiVersions lists those it supports.",
  TOPIC_ALREADY_EXISTS: "A topic of this name already exists.",
  INVALID_PARTITIONS: "The number of partitions must be 1 or more, within the limit, and may only grow.",
  INVALID_REPLICATION_FACTOR: "The replication factor is below 1 or above the number of brokers that are up.",
  INVALID_REPLICA_ASSIGNMENT:
    "The replica assignment names unknown or repeated brokers, or does not fit the partitions.",
  INVALID_CONFIG: "A configuration name is unknown or its value is not allowed.",
  NOT_CONTROLLER: "This node is not the active controller; refresh metadata and ask the one that is.",
  INVALID_REQUEST: "The request contradicts itself or breaks a rule of the protocol.",
  UNSUPPORTED_FOR_MESSAGE_FORMAT: "The record format does not support this; use record batches of magic 2.",
  POLICY_VIOLATION: "The request violates a policy of the cluster.",
  OUT_OF_ORDER_SEQUENCE_NUMBER:
    "The producer's sequence number does not follow the last one; a batch before it is missing.",
  DUPLICATE_SEQUENCE_NUMBER: "The batch is a duplicate and was not written again.",
  INVALID_PRODUCER_EPOCH: "A newer instance of this producer has taken over; stop this one.",
  INVALID_TXN_STATE: "The transaction is not in a state that allows this.",
  INVALID_PRODUCER_ID_MAPPING:
    "The producer id does not belong to this transactional id; initialise the producer again.",
  INVALID_TRANSACTION_TIMEOUT:
    "The transaction timeout is above transaction.max.timeout.ms, or not positive.",
  CONCURRENT_TRANSACTIONS: "The previous transaction is still being completed; try again shortly.",
  TRANSACTION_COORDINATOR_FENCED: "A newer transaction coordinator has taken over; the marker was refused.",
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    "The user may not use this transactional id; an ACL has to allow it.",
  SECURITY_DISABLED: "Security features are not enabled on this cluster.",
  OPERATION_NOT_ATTEMPTED: "The broker did not attempt this because another part of the request failed.",
  KAFKA_STORAGE_ERROR:
    "The disk of this partition is full or has failed. Free some space, or let another replica take over.",
  LOG_DIR_NOT_FOUND: "The broker has no such log directory.",
  SASL_AUTHENTICATION_FAILED: "The name, password or token was not accepted.",
  UNKNOWN_PRODUCER_ID:
    "The broker does not know this producer, whose records were deleted; initialise the producer again.",
  REASSIGNMENT_IN_PROGRESS: "The partition is being reassigned; wait until that is done.",
  DELEGATION_TOKEN_AUTH_DISABLED: "Delegation tokens are not enabled.",
  DELEGATION_TOKEN_NOT_FOUND: "There is no such delegation token.",
  DELEGATION_TOKEN_OWNER_MISMATCH: "Only the owner and the named renewers may do this with the token.",
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED:
    "Tokens cannot be requested over this kind of connection, nor with a token.",
  DELEGATION_TOKEN_AUTHORIZATION_FAILED: "The user may not do this with the delegation token.",
  DELEGATION_TOKEN_EXPIRED: "The delegation token has expired; get a new one.",
  INVALID_PRINCIPAL_TYPE: "The kind of principal is not supported.",
  NON_EMPTY_GROUP: "The group still has members; stop them first.",
  GROUP_ID_NOT_FOUND: "There is no such group.",
  FETCH_SESSION_ID_NOT_FOUND: "The broker does not hold this fetch session; start again with a full fetch.",
  INVALID_FETCH_SESSION_EPOCH:
    "The fetch session's epoch is not the next one; start again with a full fetch.",
  LISTENER_NOT_FOUND: "The leader has no listener of the name this request came in on.",
  TOPIC_DELETION_DISABLED: "Topic deletion is disabled (delete.topic.enable).",
  FENCED_LEADER_EPOCH: "The leader epoch in the request is older than the broker's; refresh metadata.",
  UNKNOWN_LEADER_EPOCH:
    "The leader epoch in the request is newer than the broker's; it will catch up, try again.",
  UNSUPPORTED_COMPRESSION_TYPE: "This compression is unknown, or not allowed in this version of the request.",
  STALE_BROKER_EPOCH: "The broker has registered again since it sent this request.",
  OFFSET_NOT_AVAILABLE: "A new leader does not know its high watermark yet; try again shortly.",
  MEMBER_ID_REQUIRED: "The member must join again with the member id from this response.",
  PREFERRED_LEADER_NOT_AVAILABLE: "The preferred leader is down or not in sync; try again when it is back.",
  GROUP_MAX_SIZE_REACHED: "The group has as many members as group.max.size allows.",
  FENCED_INSTANCE_ID: "Another member has taken over this group.instance.id; this one must stop.",
  ELIGIBLE_LEADERS_NOT_AVAILABLE: "No replica that may lead the partition is up; start one of its brokers.",
  ELECTION_NOT_NEEDED: "The partition already has the desired leader.",
  NO_REASSIGNMENT_IN_PROGRESS: "No reassignment is in progress for the partition.",
  GROUP_SUBSCRIBED_TO_TOPIC: "The group is subscribed to the topic, so its offsets cannot be deleted.",
  INVALID_RECORD: "A record in the batch is invalid; the message says why. Retrying will not help.",
  UNSTABLE_OFFSET_COMMIT:
    "A transaction that commits this offset is still open; try again when it has ended.",
  THROTTLING_QUOTA_EXCEEDED: "The quota is exceeded; wait for the throttle time and try again.",
  PRODUCER_FENCED: "A newer producer with the same transactional id has taken over; this one must stop.",
  RESOURCE_NOT_FOUND: "The request names something that does not exist.",
  DUPLICATE_RESOURCE: "The request names the same thing twice, or it exists already.",
  UNACCEPTABLE_CREDENTIAL: "The credential does not meet the rules (mechanism, iterations, length).",
  INCONSISTENT_VOTER_SET: "The two nodes do not agree on who votes in the quorum.",
  INVALID_UPDATE_VERSION: "The change was based on an outdated state; read the state again.",
  FEATURE_UPDATE_FAILED: "The feature level could not be changed; the message says why.",
  PRINCIPAL_DESERIALIZATION_FAILURE: "The principal in a forwarded request cannot be read.",
  SNAPSHOT_NOT_FOUND: "The node does not hold the requested snapshot.",
  POSITION_OUT_OF_RANGE: "The position is outside the snapshot.",
  UNKNOWN_TOPIC_ID: "This broker knows no topic of this id; refresh metadata.",
  DUPLICATE_BROKER_REGISTRATION:
    "A broker with this id is registered and alive; give this one another id, or stop the other.",
  BROKER_ID_NOT_REGISTERED: "No broker of this id is registered.",
  INCONSISTENT_TOPIC_ID:
    "The topic was deleted and created again since the request was made; refresh metadata.",
  INCONSISTENT_CLUSTER_ID: "The request is meant for another cluster; check the addresses.",
  TRANSACTIONAL_ID_NOT_FOUND: "There is no such transactional id.",
  FETCH_SESSION_TOPIC_ID_ERROR:
    "A fetch session must use topic ids or topic names throughout; start a new session.",
  INELIGIBLE_REPLICA:
    "A replica cannot join the ISR while its broker is fenced or shutting down, or after it restarted.",
  NEW_LEADER_ELECTED: "The ISR was changed, and another leader was elected as a result.",
  OFFSET_MOVED_TO_TIERED_STORAGE: "The offset has been moved to tiered storage.",
  FENCED_MEMBER_EPOCH: "The member's epoch is behind the group's; give up all partitions and join again.",
  UNRELEASED_INSTANCE_ID: "The group.instance.id is still in use by another member.",
  UNSUPPORTED_ASSIGNOR: "The group coordinator does not have this assignor.",
  STALE_MEMBER_EPOCH: "The member's epoch is stale; send a heartbeat to get the current one, then try again.",
  MISMATCHED_ENDPOINT_TYPE: "The request came to the wrong kind of endpoint (broker or controller).",
  UNSUPPORTED_ENDPOINT_TYPE: "This kind of endpoint is not supported.",
  UNKNOWN_CONTROLLER_ID: "No controller of this id is known.",
  UNKNOWN_SUBSCRIPTION_ID: "The telemetry subscription is out of date; ask for it again.",
  TELEMETRY_TOO_LARGE: "The telemetry is larger than the broker accepts.",
  INVALID_REGISTRATION: "The controller does not accept this registration; the message says why.",
  TRANSACTION_ABORTABLE: "The transaction failed; abort it, then continue with the same producer.",
  INVALID_RECORD_STATE: "The acknowledgement does not match the record's delivery state.",
  SHARE_SESSION_NOT_FOUND: "The broker does not hold this share session; open a new one.",
  INVALID_SHARE_SESSION_EPOCH: "The share session's epoch is not the next one; open a new session.",
  FENCED_STATE_EPOCH: "The share coordinator was given an epoch older than the one it holds.",
  INVALID_VOTER_KEY: "The voter's id and directory id are not those of the node that got the request.",
  DUPLICATE_VOTER: "The voter is already in the quorum.",
  VOTER_NOT_FOUND: "The quorum has no such voter.",
  INVALID_REGULAR_EXPRESSION: "The regular expression of the subscription is not valid RE2 syntax.",
  SHARE_SESSION_LIMIT_REACHED:
    "The broker has group.share.max.share.sessions sessions; stop some workers or raise the limit.",
};

const infoByCode: ReadonlyMap<number, ErrorInfo> = new Map(
  (Object.keys(ErrorCode) as ErrorName[]).map((name) => {
    const code = ErrorCode[name];
    return [code, { name, code, retriable: retriableNames.has(name), help: errorHelp[name] }];
  }),
);

/** Unknown codes, which newer brokers may send, count as UNKNOWN_SERVER_ERROR. */
export function errorInfo(code: number): ErrorInfo {
  return infoByCode.get(code) ?? infoByCode.get(ErrorCode.UNKNOWN_SERVER_ERROR)!;
}

export function errorName(code: number): ErrorName {
  return errorInfo(code).name;
}

/** An error returned by a broker, with its Kafka protocol name and code. */
export class BrokerError extends Error {
  static {
    shareClass(BrokerError, "BrokerError");
  }

  readonly code: number;
  /** As in Kafka's documentation, for example `TOPIC_ALREADY_EXISTS`. */
  readonly errorName: ErrorName;
  /** True if the same call may succeed later. */
  readonly retriable: boolean;
  /** Set by a producer if the broker rejected a retry, and an earlier attempt may have written the record. */
  declare mayHaveBeenWritten?: true;

  /** `message` defaults to a general explanation of the error. */
  constructor(name: ErrorName, message?: string) {
    const code = ErrorCode[name];
    const info = errorInfo(code);
    super(message ?? info.help);
    this.name = "BrokerError";
    this.code = code;
    this.errorName = name;
    this.retriable = info.retriable;
  }

  /** `code` must not be NONE. */
  static fromCode(code: number, message?: string | null): BrokerError {
    const known = infoByCode.has(code);
    return new BrokerError(errorName(code), message ?? (known ? undefined : `unknown error code ${code}`));
  }
}

/** Thrown for bytes that violate the protocol. The connection they came from must be closed. */
export class ProtocolError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "ProtocolError";
  }
}

/**
 * True if a peer call or stream failed because the connection was refused. Unlike a timeout, that shows that
 * the machine is up and that nothing listens on the port. gRPC names the system's error only in its message.
 */
export function isRefusal(error: unknown): boolean {
  return error instanceof Error && /\bECONNREFUSED\b/.test(error.message);
}
