// core: types and tables of all messages between brokers. Generated from proto/peer/peer.proto by
// scripts/generate-peer-types.ts: change the .proto, not this file.
import type { EnumTable, MessageTable } from "../table-codec.ts";

export type SlowPart = "disk" | "cpu" | "network";
export const slowPartTable: EnumTable = { values: ["disk", "cpu", "network"] };

export type RaftMessageKind = "hello" | "preVote" | "preVoteReply" | "vote" | "voteReply" | "append" | "appendReply" | "snapshot" | "snapshotReply" | "timeoutNow" | "voters";
export const raftMessageKindTable: EnumTable = { values: ["hello", "preVote", "preVoteReply", "vote", "voteReply", "append", "appendReply", "snapshot", "snapshotReply", "timeoutNow", "voters"] };

/** A client's request that only the controller can handle, forwarded by the broker that received it. */
export interface ForwardRequest {
  apiKey: number;
  apiVersion: number;
  clientId: string;
  /** The Kafka request without its header. */
  body: Uint8Array;
  /** Whose mutation quota applies. Null in a node's own requests, and while the cluster has no quotas. */
  principal: string | null;
  /** Unique, and the same in each attempt. Empty from releases that do not send it. */
  requestId: string;
}

export const forwardRequestTable: MessageTable<ForwardRequest> = {
  name: "ForwardRequest",
  fields: [
    { id: 1, name: "apiKey", type: "uint32" },
    { id: 2, name: "apiVersion", type: "uint32" },
    { id: 3, name: "clientId", type: "string" },
    { id: 4, name: "body", type: "bytes" },
    { id: 5, name: "principal", type: "string", optional: true },
    { id: 6, name: "requestId", type: "string" },
  ],
};

export interface ForwardResponse {
  /** NOT_CONTROLLER if this node is not the active controller, otherwise 0. */
  errorCode: number;
  /** The Kafka response without its header, in the version of the request. */
  body: Uint8Array;
  /** An image with at least this `end` has the request's changes. 0 from releases that do not send it. */
  metadataEnd: number;
}

export const forwardResponseTable: MessageTable<ForwardResponse> = {
  name: "ForwardResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "body", type: "bytes" },
    { id: 3, name: "metadataEnd", type: "sint64" },
  ],
};

export interface RegisteredListener {
  name: string;
  host: string;
  port: number;
}

export const registeredListenerTable: MessageTable<RegisteredListener> = {
  name: "RegisteredListener",
  fields: [
    { id: 1, name: "name", type: "string" },
    { id: 2, name: "host", type: "string" },
    { id: 3, name: "port", type: "uint32" },
  ],
};

/** Which of a broker's registrations a log directory has seen. */
export interface DirectoryUse {
  directoryId: string;
  /** The broker epoch of the last one; 0 if that is unknown, and -1 if the directory holds no records. */
  brokerEpoch: number;
  hasHistory: boolean;
  /** The process of that registration, and those that have started with the directory since. */
  incarnationIds: string[];
  /** Of the last metadata that was applied to its logs; 0 if that is unknown, or it holds no records. */
  metadataEnd: number;
  nextProducerId: number;
  /** Another of the broker's directories remembers a later registration with this one. */
  isBehindOthers: boolean;
}

export const directoryUseTable: MessageTable<DirectoryUse> = {
  name: "DirectoryUse",
  fields: [
    { id: 1, name: "directoryId", type: "string" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
    { id: 3, name: "hasHistory", type: "bool" },
    { id: 4, name: "incarnationIds", type: "string", repeated: true },
    { id: 5, name: "metadataEnd", type: "sint64" },
    { id: 6, name: "nextProducerId", type: "sint64" },
    { id: 7, name: "isBehindOthers", type: "bool" },
  ],
};

export interface RegisterBrokerRequest {
  nodeId: number;
  clusterId: string;
  /** A new one for each start of the process. */
  incarnationId: string;
  listeners: RegisteredListener[];
  /** The address for other brokers. */
  peerHost: string;
  peerPort: number;
  rack: string | null;
  directoryIds: string[];
  /** Log directories that may have lost records: they are empty, replaced or damaged, or were not synced before a power cut. */
  uncleanDirectoryIds: string[];
  /** The range of metadata.version that this broker supports; 0 from builds before release 0.1, which do not send it. */
  versionMin: number;
  versionMax: number;
  /** Those of them in which only `damagedLogs` are affected. Older controllers distrust all their logs. */
  partlyDamagedDirectoryIds: string[];
  /** As topic-partition. */
  damagedLogs: string[];
  /** Of an extra broker: the id of the first broker of its node. Null for all others. */
  parentId: number | null;
  /** One for each of `directoryIds`. Empty from earlier releases, which do not wait for a missing directory. */
  directoryUses: DirectoryUse[];
  /** Those of them whose losses an operator has accepted with `ottla log salvage`. */
  salvagedLogs: string[];
  /** True if the broker has a store for tiered storage. */
  hasRemoteStore: boolean;
}

export const registerBrokerRequestTable: MessageTable<RegisterBrokerRequest> = {
  name: "RegisterBrokerRequest",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "clusterId", type: "string" },
    { id: 3, name: "incarnationId", type: "string" },
    { id: 4, name: "listeners", type: registeredListenerTable, repeated: true },
    { id: 5, name: "peerHost", type: "string" },
    { id: 6, name: "peerPort", type: "uint32" },
    { id: 7, name: "rack", type: "string", optional: true },
    { id: 8, name: "directoryIds", type: "string", repeated: true },
    { id: 9, name: "uncleanDirectoryIds", type: "string", repeated: true },
    { id: 10, name: "versionMin", type: "uint32" },
    { id: 11, name: "versionMax", type: "uint32" },
    { id: 12, name: "partlyDamagedDirectoryIds", type: "string", repeated: true },
    { id: 13, name: "damagedLogs", type: "string", repeated: true },
    { id: 14, name: "parentId", type: "uint32", optional: true },
    { id: 15, name: "directoryUses", type: directoryUseTable, repeated: true },
    { id: 16, name: "salvagedLogs", type: "string", repeated: true },
    { id: 17, name: "hasRemoteStore", type: "bool" },
  ],
};

/** Where the log of a partition without a leader ends. */
export interface LogEnd {
  topicId: string;
  partition: number;
  /** The partition's, when the log was looked at. */
  leaderEpoch: number;
  /** Of the last record; -1 if there is none. */
  lastEpoch: number;
  end: number;
  /** Records before the end are lost. */
  isSalvaged: boolean;
}

export const logEndTable: MessageTable<LogEnd> = {
  name: "LogEnd",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "leaderEpoch", type: "sint32" },
    { id: 4, name: "lastEpoch", type: "sint32" },
    { id: 5, name: "end", type: "sint64" },
    { id: 6, name: "isSalvaged", type: "bool" },
  ],
};

export interface RegisterBrokerResponse {
  errorCode: number;
  errorMessage: string;
  brokerEpoch: number;
  /** The directories that are copies from before the broker's last run, or have lost files since. */
  outdatedDirectoryIds: string[];
}

export const registerBrokerResponseTable: MessageTable<RegisterBrokerResponse> = {
  name: "RegisterBrokerResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "errorMessage", type: "string" },
    { id: 3, name: "brokerEpoch", type: "sint64" },
    { id: 4, name: "outdatedDirectoryIds", type: "string", repeated: true },
  ],
};

export interface IsrMember {
  nodeId: number;
  brokerEpoch: number;
}

export const isrMemberTable: MessageTable<IsrMember> = {
  name: "IsrMember",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
  ],
};

export interface AlterPartitionItem {
  topicId: string;
  partition: number;
  leaderEpoch: number;
  /** The partition epoch on which the new ISR is based. */
  partitionEpoch: number;
  isr: IsrMember[];
}

export const alterPartitionItemTable: MessageTable<AlterPartitionItem> = {
  name: "AlterPartitionItem",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "leaderEpoch", type: "sint32" },
    { id: 4, name: "partitionEpoch", type: "sint32" },
    { id: 5, name: "isr", type: isrMemberTable, repeated: true },
  ],
};

export interface AlterPartitionRequest {
  nodeId: number;
  brokerEpoch: number;
  items: AlterPartitionItem[];
}

export const alterPartitionRequestTable: MessageTable<AlterPartitionRequest> = {
  name: "AlterPartitionRequest",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
    { id: 3, name: "items", type: alterPartitionItemTable, repeated: true },
  ],
};

export interface AlterPartitionAnswer {
  topicId: string;
  partition: number;
  errorCode: number;
}

export const alterPartitionAnswerTable: MessageTable<AlterPartitionAnswer> = {
  name: "AlterPartitionAnswer",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "errorCode", type: "sint32" },
  ],
};

export interface AlterPartitionResponse {
  errorCode: number;
  items: AlterPartitionAnswer[];
}

export const alterPartitionResponseTable: MessageTable<AlterPartitionResponse> = {
  name: "AlterPartitionResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "items", type: alterPartitionAnswerTable, repeated: true },
  ],
};

export interface AllocateProducerIdsRequest {
  nodeId: number;
  brokerEpoch: number;
}

export const allocateProducerIdsRequestTable: MessageTable<AllocateProducerIdsRequest> = {
  name: "AllocateProducerIdsRequest",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
  ],
};

export interface AllocateProducerIdsResponse {
  errorCode: number;
  firstProducerId: number;
  count: number;
}

export const allocateProducerIdsResponseTable: MessageTable<AllocateProducerIdsResponse> = {
  name: "AllocateProducerIdsResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "firstProducerId", type: "sint64" },
    { id: 3, name: "count", type: "uint32" },
  ],
};

/** A broker's delays and load in the last few seconds. Its delay is that of its slowest part. */
export interface BrokerSpeed {
  part: SlowPart;
  /** The delay that half of the samples reached, and the one that nearly all did. */
  usualMs: number;
  lastingMs: number;
  /** Of the main thread. 0 if unknown, as is the next. */
  cpuPercent: number;
  diskKibPerSecond: number;
  /** Produced and fetched. */
  clientKibPerSecond: number;
}

export const brokerSpeedTable: MessageTable<BrokerSpeed> = {
  name: "BrokerSpeed",
  fields: [
    { id: 1, name: "part", type: slowPartTable },
    { id: 2, name: "usualMs", type: "uint32" },
    { id: 3, name: "lastingMs", type: "uint32" },
    { id: 4, name: "cpuPercent", type: "uint32" },
    { id: 5, name: "diskKibPerSecond", type: "uint32" },
    { id: 6, name: "clientKibPerSecond", type: "uint32" },
  ],
};

/** The controller's verdict that a broker is slow. All brokers of its node are set aside. */
export interface SlowBroker {
  nodeId: number;
  brokerEpoch: number;
  part: SlowPart;
  delayMs: number;
  /** The typical delay of the other nodes. */
  peersMs: number;
}

export const slowBrokerTable: MessageTable<SlowBroker> = {
  name: "SlowBroker",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
    { id: 3, name: "part", type: slowPartTable },
    { id: 4, name: "delayMs", type: "uint32" },
    { id: 5, name: "peersMs", type: "uint32" },
  ],
};

export interface SessionBeat {
  nodeId: number;
  brokerEpoch: number;
  /** End of the metadata log that this broker has applied. */
  metadataEnd: number;
  /** The broker asks to shut down, and heartbeats continue until `shouldShutdown` is true. */
  wantShutdown: boolean;
  /** Log directories that failed since the broker started. */
  offlineDirectoryIds: string[];
  /** Log directories that cannot commit writes for now, because they hang or are full. */
  stalledDirectoryIds: string[];
  /** Log directories that are stalled or may soon be. They should take over no leaderships. */
  strainedDirectoryIds: string[];
  /** Unfenced brokers that this one cannot connect to. */
  unreachableBrokerIds: number[];
  leaderlessLogs: LogEnd[];
  /** Null if the broker does not measure it, as before release 0.6. */
  speed: BrokerSpeed | null;
  /** From the last response, for the next controller. */
  slowBroker: SlowBroker | null;
}

export const sessionBeatTable: MessageTable<SessionBeat> = {
  name: "SessionBeat",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
    { id: 3, name: "metadataEnd", type: "sint64" },
    { id: 4, name: "wantShutdown", type: "bool" },
    { id: 5, name: "offlineDirectoryIds", type: "string", repeated: true },
    { id: 6, name: "stalledDirectoryIds", type: "string", repeated: true },
    { id: 7, name: "strainedDirectoryIds", type: "string", repeated: true },
    { id: 8, name: "unreachableBrokerIds", type: "uint32", repeated: true },
    { id: 12, name: "leaderlessLogs", type: logEndTable, repeated: true },
    { id: 13, name: "speed", type: brokerSpeedTable, optional: true },
    { id: 14, name: "slowBroker", type: slowBrokerTable, optional: true },
  ],
};

export interface SessionAnswer {
  /** After NOT_CONTROLLER the broker looks for another controller, after STALE_BROKER_EPOCH and BROKER_ID_NOT_REGISTERED it registers again. */
  errorCode: number;
  fenced: boolean;
  /** The broker asked to shut down, and may do so: it leads no partition, and the other brokers know that. */
  shouldShutdown: boolean;
  slowBroker: SlowBroker | null;
}

export const sessionAnswerTable: MessageTable<SessionAnswer> = {
  name: "SessionAnswer",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "fenced", type: "bool" },
    { id: 3, name: "shouldShutdown", type: "bool" },
    { id: 4, name: "slowBroker", type: slowBrokerTable, optional: true },
  ],
};

export interface TxnPartition {
  topic: string;
  partition: number;
}

export const txnPartitionTable: MessageTable<TxnPartition> = {
  name: "TxnPartition",
  fields: [
    { id: 1, name: "topic", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
  ],
};

/** From the leader of partitions that a producer writes to for the first time in a transaction. */
export interface TxnPartitionsRequest {
  transactionalId: string;
  producerId: number;
  producerEpoch: number;
  /** Only check that the transaction has these partitions. Otherwise they are added to it. */
  verifyOnly: boolean;
  partitions: TxnPartition[];
}

export const txnPartitionsRequestTable: MessageTable<TxnPartitionsRequest> = {
  name: "TxnPartitionsRequest",
  fields: [
    { id: 1, name: "transactionalId", type: "string" },
    { id: 2, name: "producerId", type: "sint64" },
    { id: 3, name: "producerEpoch", type: "sint32" },
    { id: 4, name: "verifyOnly", type: "bool" },
    { id: 5, name: "partitions", type: txnPartitionTable, repeated: true },
  ],
};

export interface TxnPartitionResult {
  topic: string;
  partition: number;
  errorCode: number;
  errorMessage: string;
}

export const txnPartitionResultTable: MessageTable<TxnPartitionResult> = {
  name: "TxnPartitionResult",
  fields: [
    { id: 1, name: "topic", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "errorCode", type: "sint32" },
    { id: 4, name: "errorMessage", type: "string" },
  ],
};

/** One result for each partition, in the order of the request. */
export interface TxnPartitionsResponse {
  results: TxnPartitionResult[];
}

export const txnPartitionsResponseTable: MessageTable<TxnPartitionsResponse> = {
  name: "TxnPartitionsResponse",
  fields: [
    { id: 1, name: "results", type: txnPartitionResultTable, repeated: true },
  ],
};

/** Ends a producer's transaction in these partitions, as its coordinator has decided. */
export interface TxnMarker {
  producerId: number;
  producerEpoch: number;
  /** Leader epoch of the coordinator's partition of __transaction_state. */
  coordinatorEpoch: number;
  isCommit: boolean;
  /** The epoch is higher than that of the transaction (KIP-890), so a marker that arrives late cannot end the next transaction of the producer. Older clients keep their epoch. */
  raisesEpoch: boolean;
  partitions: TxnPartition[];
  /** Rises with each transaction that this coordinator ends, so that a late marker is recognized although the epoch is the same. 0: an administrator ends the transaction. */
  endNumber: number;
}

export const txnMarkerTable: MessageTable<TxnMarker> = {
  name: "TxnMarker",
  fields: [
    { id: 1, name: "producerId", type: "sint64" },
    { id: 2, name: "producerEpoch", type: "sint32" },
    { id: 3, name: "coordinatorEpoch", type: "sint32" },
    { id: 4, name: "isCommit", type: "bool" },
    { id: 5, name: "raisesEpoch", type: "bool" },
    { id: 6, name: "partitions", type: txnPartitionTable, repeated: true },
    { id: 7, name: "endNumber", type: "sint64" },
  ],
};

export interface TxnMarkersRequest {
  markers: TxnMarker[];
}

export const txnMarkersRequestTable: MessageTable<TxnMarkersRequest> = {
  name: "TxnMarkersRequest",
  fields: [
    { id: 1, name: "markers", type: txnMarkerTable, repeated: true },
  ],
};

/** One result for each partition of each marker, in the order of the request. */
export interface TxnMarkersResponse {
  results: TxnPartitionResult[];
}

export const txnMarkersResponseTable: MessageTable<TxnMarkersResponse> = {
  name: "TxnMarkersResponse",
  fields: [
    { id: 1, name: "results", type: txnPartitionResultTable, repeated: true },
  ],
};

/** Where the reader is. Apart from `topicId`, the fields are those of its last response. */
export interface SchemaReadRequest {
  topicId: string;
  /** The next offset that the reader needs; 0 at first. */
  offset: number;
  /** The leader epoch of the offset before it; -1 at first. */
  lastEpoch: number;
  /** Below this offset, tombstones were already missing when the reader began. */
  purgedEnd: number;
}

export const schemaReadRequestTable: MessageTable<SchemaReadRequest> = {
  name: "SchemaReadRequest",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "offset", type: "sint64" },
    { id: 3, name: "lastEpoch", type: "sint32" },
    { id: 4, name: "purgedEnd", type: "sint64" },
  ],
};

export interface SchemaRecord {
  /** Empty if the record has none. */
  key: Uint8Array;
  value: Uint8Array;
  isTombstone: boolean;
}

export const schemaRecordTable: MessageTable<SchemaRecord> = {
  name: "SchemaRecord",
  fields: [
    { id: 1, name: "key", type: "bytes" },
    { id: 2, name: "value", type: "bytes" },
    { id: 3, name: "isTombstone", type: "bool" },
  ],
};

export interface SchemaReadResponse {
  errorCode: number;
  errorMessage: string;
  /** The records begin at the start of the log, and replace whatever the reader has. */
  isFromStart: boolean;
  /** Committed, and without those of aborted transactions. */
  records: SchemaRecord[];
  offset: number;
  lastEpoch: number;
  purgedEnd: number;
  /** The reader now has every record that was committed before it sent the request. */
  isAtEnd: boolean;
}

export const schemaReadResponseTable: MessageTable<SchemaReadResponse> = {
  name: "SchemaReadResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "errorMessage", type: "string" },
    { id: 3, name: "isFromStart", type: "bool" },
    { id: 4, name: "records", type: schemaRecordTable, repeated: true },
    { id: 5, name: "offset", type: "sint64" },
    { id: 6, name: "lastEpoch", type: "sint32" },
    { id: 7, name: "purgedEnd", type: "sint64" },
    { id: 8, name: "isAtEnd", type: "bool" },
  ],
};

/** An authorized request to the registry's REST API. */
export interface SchemaWriteRequest {
  method: string;
  path: string;
  query: string;
  contentType: string | null;
  accept: string | null;
  body: string;
  timeoutMs: number;
}

export const schemaWriteRequestTable: MessageTable<SchemaWriteRequest> = {
  name: "SchemaWriteRequest",
  fields: [
    { id: 1, name: "method", type: "string" },
    { id: 2, name: "path", type: "string" },
    { id: 3, name: "query", type: "string" },
    { id: 4, name: "contentType", type: "string", optional: true },
    { id: 5, name: "accept", type: "string", optional: true },
    { id: 6, name: "body", type: "string" },
    { id: 7, name: "timeoutMs", type: "uint32" },
  ],
};

export interface SchemaWriteResponse {
  /** REQUEST_TIMED_OUT: the change may still be committed. After other errors, nothing was written. */
  errorCode: number;
  errorMessage: string;
  status: number;
  contentType: string;
  body: string;
}

export const schemaWriteResponseTable: MessageTable<SchemaWriteResponse> = {
  name: "SchemaWriteResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "errorMessage", type: "string" },
    { id: 3, name: "status", type: "uint32" },
    { id: 4, name: "contentType", type: "string" },
    { id: 5, name: "body", type: "string" },
  ],
};

export interface LagQuery {
  topicId: string;
  partition: number;
  /** The offsets that groups have committed. */
  offsets: number[];
}

export const lagQueryTable: MessageTable<LagQuery> = {
  name: "LagQuery",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "offsets", type: "sint64", repeated: true },
  ],
};

export interface PartitionLagsRequest {
  partitions: LagQuery[];
}

export const partitionLagsRequestTable: MessageTable<PartitionLagsRequest> = {
  name: "PartitionLagsRequest",
  fields: [
    { id: 1, name: "partitions", type: lagQueryTable, repeated: true },
  ],
};

export interface PartitionLag {
  logStartOffset: number;
  /** -1 if the broker has no working replica. */
  highWatermark: number;
  /** For each offset of the query, how long the first record from there on has been waiting. */
  waitedSeconds: number[];
}

export const partitionLagTable: MessageTable<PartitionLag> = {
  name: "PartitionLag",
  fields: [
    { id: 1, name: "logStartOffset", type: "sint64" },
    { id: 2, name: "highWatermark", type: "sint64" },
    { id: 3, name: "waitedSeconds", type: "uint32", repeated: true },
  ],
};

/** In the order of the request. */
export interface PartitionLagsResponse {
  partitions: PartitionLag[];
}

export const partitionLagsResponseTable: MessageTable<PartitionLagsResponse> = {
  name: "PartitionLagsResponse",
  fields: [
    { id: 1, name: "partitions", type: partitionLagTable, repeated: true },
  ],
};

/** Unfinished records. Both offsets are inclusive. */
export interface ShareRange {
  first: number;
  last: number;
  /** 0: available. 2 and 3: rejected and exhausted, until their dead letters are written. */
  state: number;
  deliveryCount: number;
  /** Failed attempts, as the members have counted them. */
  failures: number;
  /** The end of the last delay, in Unix ms; 0 if the records were never delayed. */
  dueMs: number;
  /** When a member first put a failure down to an outage, in Unix ms; 0 if none has. */
  sparedSinceMs: number;
  /** A member that can reclaim the records held them, so the next leader reserves them for a moment. */
  isHeld: boolean;
  /** Failures that were put down to an outage, and are not among `failures`. */
  sparedFailures: number;
}

export const shareRangeTable: MessageTable<ShareRange> = {
  name: "ShareRange",
  fields: [
    { id: 1, name: "first", type: "sint64" },
    { id: 2, name: "last", type: "sint64" },
    { id: 3, name: "state", type: "uint32" },
    { id: 4, name: "deliveryCount", type: "uint32" },
    { id: 5, name: "failures", type: "uint32" },
    { id: 6, name: "dueMs", type: "sint64" },
    { id: 7, name: "sparedSinceMs", type: "sint64" },
    { id: 8, name: "isHeld", type: "bool" },
    { id: 9, name: "sparedFailures", type: "uint32" },
  ],
};

/** Delayed records are stored apart from the state, in pages that are written only when they change. */
export interface SharePage {
  page: number;
  ranges: ShareRange[];
}

export const sharePageTable: MessageTable<SharePage> = {
  name: "SharePage",
  fields: [
    { id: 1, name: "page", type: "uint32" },
    { id: 2, name: "ranges", type: shareRangeTable, repeated: true },
  ],
};

export interface ShareState {
  topicId: string;
  partition: number;
  /** Rises when the offset is set. -1 asks for the stored state. */
  stateEpoch: number;
  /** The epoch of the last leader that loaded the state; -1 if none has. */
  leaderEpoch: number;
  /** The epoch of the leader whose log the offsets refer to; -1 if they suit any log. */
  logEpoch: number;
  version: number;
  /** Offsets below it are finished unless a range has them. -1 until a leader has chosen the start. */
  end: number;
  /** Records that were rejected, ran out of attempts or became dead letters in this state epoch. */
  failedCount: number;
  ranges: ShareRange[];
  /** Records that were deleted from the log before they were finished, in this state epoch. */
  deletedCount: number;
  /** A loaded state has all its pages. A state to store has those that may have changed, even if empty. */
  pages: SharePage[];
  /** Of a state to store: the version that the coordinator must have, or its other pages are outdated. */
  baseVersion: number;
}

export const shareStateTable: MessageTable<ShareState> = {
  name: "ShareState",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "stateEpoch", type: "sint64" },
    { id: 4, name: "leaderEpoch", type: "sint32" },
    { id: 5, name: "logEpoch", type: "sint32" },
    { id: 6, name: "version", type: "sint64" },
    { id: 7, name: "end", type: "sint64" },
    { id: 8, name: "failedCount", type: "sint64" },
    { id: 9, name: "ranges", type: shareRangeTable, repeated: true },
    { id: 10, name: "deletedCount", type: "sint64" },
    { id: 11, name: "pages", type: sharePageTable, repeated: true },
    { id: 12, name: "baseVersion", type: "sint64" },
  ],
};

export interface ShareSyncRequest {
  groupId: string;
  states: ShareState[];
}

export const shareSyncRequestTable: MessageTable<ShareSyncRequest> = {
  name: "ShareSyncRequest",
  fields: [
    { id: 1, name: "groupId", type: "string" },
    { id: 2, name: "states", type: shareStateTable, repeated: true },
  ],
};

export interface ShareSyncResult {
  errorCode: number;
  errorMessage: string;
  /** The stored state, if it was asked for. */
  loaded: ShareState[];
}

export const shareSyncResultTable: MessageTable<ShareSyncResult> = {
  name: "ShareSyncResult",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "errorMessage", type: "string" },
    { id: 3, name: "loaded", type: shareStateTable, repeated: true },
  ],
};

export interface ShareSyncResponse {
  errorCode: number;
  errorMessage: string;
  /** In the order of the request. */
  results: ShareSyncResult[];
}

export const shareSyncResponseTable: MessageTable<ShareSyncResponse> = {
  name: "ShareSyncResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "errorMessage", type: "string" },
    { id: 3, name: "results", type: shareSyncResultTable, repeated: true },
  ],
};

export interface ShareQuery {
  groupId: string;
  topicId: string;
  partition: number;
  /** The leader drops a state of a lower epoch. */
  stateEpoch: number;
  start: number;
  /** The leader has work to do although no member may be fetching: choosing the start, or writing dead letters. */
  loads: boolean;
  /** The lowest offset that waits for a worker, according to the stored state. */
  firstWaiting: number;
}

export const shareQueryTable: MessageTable<ShareQuery> = {
  name: "ShareQuery",
  fields: [
    { id: 1, name: "groupId", type: "string" },
    { id: 2, name: "topicId", type: "string" },
    { id: 3, name: "partition", type: "uint32" },
    { id: 4, name: "stateEpoch", type: "sint64" },
    { id: 5, name: "start", type: "sint64" },
    { id: 6, name: "loads", type: "bool" },
    { id: 7, name: "firstWaiting", type: "sint64" },
  ],
};

export interface ShareStatusRequest {
  queries: ShareQuery[];
  asksForAge: boolean;
}

export const shareStatusRequestTable: MessageTable<ShareStatusRequest> = {
  name: "ShareStatusRequest",
  fields: [
    { id: 1, name: "queries", type: shareQueryTable, repeated: true },
    { id: 2, name: "asksForAge", type: "bool" },
  ],
};

/** Offsets and counts are -1 if the broker does not lead the partition. */
export interface ShareStatus {
  logStartOffset: number;
  highWatermark: number;
  /** The lowest offset that waits for a worker, and the age of its record if that was asked for. */
  firstWaiting: number;
  waitedSeconds: number;
  heldCount: number;
  problem: string;
  /** How far the oldest unfinished record is on its way to being deleted, if the age was asked for. */
  retentionPercent: number;
}

export const shareStatusTable: MessageTable<ShareStatus> = {
  name: "ShareStatus",
  fields: [
    { id: 1, name: "logStartOffset", type: "sint64" },
    { id: 2, name: "highWatermark", type: "sint64" },
    { id: 3, name: "firstWaiting", type: "sint64" },
    { id: 4, name: "waitedSeconds", type: "uint32" },
    { id: 5, name: "heldCount", type: "sint64" },
    { id: 6, name: "problem", type: "string" },
    { id: 7, name: "retentionPercent", type: "uint32" },
  ],
};

/** In the order of the request. */
export interface ShareStatusResponse {
  statuses: ShareStatus[];
}

export const shareStatusResponseTable: MessageTable<ShareStatusResponse> = {
  name: "ShareStatusResponse",
  fields: [
    { id: 1, name: "statuses", type: shareStatusTable, repeated: true },
  ],
};

/** To the leader of a partition of a dead-letter topic, which responds once the batch is committed. */
export interface DeadLettersRequest {
  topicId: string;
  partition: number;
  batch: Uint8Array;
}

export const deadLettersRequestTable: MessageTable<DeadLettersRequest> = {
  name: "DeadLettersRequest",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "batch", type: "bytes" },
  ],
};

export interface DeadLettersResponse {
  errorCode: number;
  errorMessage: string;
}

export const deadLettersResponseTable: MessageTable<DeadLettersResponse> = {
  name: "DeadLettersResponse",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "errorMessage", type: "string" },
  ],
};

export interface CallRequest {
  /** Unique within the stream. */
  id: number;
  /** The name of the method in `PeerApi`. */
  method: string;
  /** The request, encoded as for a unary call. */
  body: Uint8Array;
}

export const callRequestTable: MessageTable<CallRequest> = {
  name: "CallRequest",
  fields: [
    { id: 1, name: "id", type: "sint64" },
    { id: 2, name: "method", type: "string" },
    { id: 3, name: "body", type: "bytes" },
  ],
};

export interface CallRequests {
  requests: CallRequest[];
}

export const callRequestsTable: MessageTable<CallRequests> = {
  name: "CallRequests",
  fields: [
    { id: 1, name: "requests", type: callRequestTable, repeated: true },
  ],
};

export interface CallResponse {
  id: number;
  body: Uint8Array;
  /** Why the call failed; null if `body` is its response. */
  error: string | null;
}

export const callResponseTable: MessageTable<CallResponse> = {
  name: "CallResponse",
  fields: [
    { id: 1, name: "id", type: "sint64" },
    { id: 2, name: "body", type: "bytes" },
    { id: 3, name: "error", type: "string", optional: true },
  ],
};

/** Responses come in any order. The first message has none, and shows that the peer serves the stream. */
export interface CallResponses {
  responses: CallResponse[];
}

export const callResponsesTable: MessageTable<CallResponses> = {
  name: "CallResponses",
  fields: [
    { id: 1, name: "responses", type: callResponseTable, repeated: true },
  ],
};

/** Fields that a kind does not use have their default value: 0, "", false or no bytes. */
export interface RaftMessage {
  kind: RaftMessageKind;
  clusterId: string;
  fromId: number;
  fromDirectoryId: string;
  toId: number;
  term: number;
  /** append: the entry before the payload. vote: the end and last epoch of the candidate's log. Replies: those of the follower's log. */
  previousEnd: number;
  previousEpoch: number;
  /** append: record batches, whose leader epoch is the term. snapshot: a part of it. */
  payload: Uint8Array;
  commitEnd: number;
  /** append, appendReply: number of the append, for check-quorum and linearizable reads. */
  round: number;
  /** Replies: the vote was granted or the entries accepted. hello: the sender could be a leader if it were a voter. */
  granted: boolean;
  /** appendReply: the follower has the leader's entries up to here on disk. */
  durableEnd: number;
  /** snapshot: it replaces the log up to this end and epoch. */
  snapshotEnd: number;
  snapshotEpoch: number;
  /** snapshot: position of the payload in it, in bytes. */
  piecePosition: number;
  lastPiece: boolean;
  /** vote: the leader transfers its leadership, so voters grant it although they still hear from the leader. */
  transfer: boolean;
  /** The highest metadata.version that the sender supports; 0 from builds before release 0.1. */
  versionMax: number;
  /** hello: the node that opened the stream asks for a hello on the same stream, which has this flag too. Older releases neither ask nor answer. */
  echo: boolean;
  /** appendReply: the number of observers that keep asking the sender for the leader, so cannot reach it. */
  seekers: number;
  /** By which factor the sender stretches its own timeouts, because it keeps stalling. A leader's followers do the same, and a leader waits that much longer for a follower. 0 if it does not, and from older releases. */
  slowdown: number;
  /** The timestamp of the first entry of the sender's log, which tells two clusters with one id apart. 0 if that entry is uncommitted or deleted, and from older releases. */
  foundedMs: number;
}

export const raftMessageTable: MessageTable<RaftMessage> = {
  name: "RaftMessage",
  fields: [
    { id: 1, name: "kind", type: raftMessageKindTable },
    { id: 2, name: "clusterId", type: "string" },
    { id: 3, name: "fromId", type: "sint32" },
    { id: 4, name: "fromDirectoryId", type: "string" },
    { id: 5, name: "toId", type: "sint32" },
    { id: 6, name: "term", type: "sint64" },
    { id: 7, name: "previousEnd", type: "sint64" },
    { id: 8, name: "previousEpoch", type: "sint64" },
    { id: 9, name: "payload", type: "bytes" },
    { id: 10, name: "commitEnd", type: "sint64" },
    { id: 11, name: "round", type: "sint64" },
    { id: 12, name: "granted", type: "bool" },
    { id: 13, name: "durableEnd", type: "sint64" },
    { id: 14, name: "snapshotEnd", type: "sint64" },
    { id: 15, name: "snapshotEpoch", type: "sint64" },
    { id: 16, name: "piecePosition", type: "sint64" },
    { id: 17, name: "lastPiece", type: "bool" },
    { id: 18, name: "transfer", type: "bool" },
    { id: 19, name: "versionMax", type: "uint32" },
    { id: 20, name: "echo", type: "bool" },
    { id: 21, name: "seekers", type: "uint32" },
    { id: 22, name: "slowdown", type: "uint32" },
    { id: 23, name: "foundedMs", type: "sint64" },
  ],
};

export interface PartitionId {
  topicId: string;
  partition: number;
}

export const partitionIdTable: MessageTable<PartitionId> = {
  name: "PartitionId",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
  ],
};

/** From a leader to the replicas that could succeed it. */
export interface LeaderEpochsRequest {
  partitions: PartitionId[];
}

export const leaderEpochsRequestTable: MessageTable<LeaderEpochsRequest> = {
  name: "LeaderEpochsRequest",
  fields: [
    { id: 1, name: "partitions", type: partitionIdTable, repeated: true },
  ],
};

export interface LeaderEpochsResponse {
  /** The latest that the broker knows, in the order of the request; -1: it cannot tell. */
  leaderEpochs: number[];
}

export const leaderEpochsResponseTable: MessageTable<LeaderEpochsResponse> = {
  name: "LeaderEpochsResponse",
  fields: [
    { id: 1, name: "leaderEpochs", type: "sint32", repeated: true },
  ],
};

export interface PullPosition {
  topicId: string;
  partition: number;
  leaderEpoch: number;
  /** The next offset that the follower needs. */
  readOffset: number;
  /** Leader epoch of its last record; -1: its log is empty. */
  lastEpoch: number;
  /** End of its log on disk. */
  durableOffset: number;
  logStartOffset: number;
  /** Grows each time the follower starts or restarts this partition on this stream. In a new round, the leader sends records from `readOffset` on. Further positions of the same round only report how far the follower is. */
  round: number;
  /** The follower wants no further records of this partition. */
  stop: boolean;
  /** The log directory of this replica. Empty after the first response of the round. */
  directoryId: string;
}

export const pullPositionTable: MessageTable<PullPosition> = {
  name: "PullPosition",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "leaderEpoch", type: "sint32" },
    { id: 4, name: "readOffset", type: "sint64" },
    { id: 5, name: "lastEpoch", type: "sint32" },
    { id: 6, name: "durableOffset", type: "sint64" },
    { id: 7, name: "logStartOffset", type: "sint64" },
    { id: 8, name: "round", type: "sint64" },
    { id: 9, name: "stop", type: "bool" },
    { id: 10, name: "directoryId", type: "string" },
  ],
};

export interface PullPositions {
  nodeId: number;
  brokerEpoch: number;
  /** Bytes of records received on this stream. The leader limits how many more it sends by this number. */
  receivedBytes: number;
  positions: PullPosition[];
}

export const pullPositionsTable: MessageTable<PullPositions> = {
  name: "PullPositions",
  fields: [
    { id: 1, name: "nodeId", type: "uint32" },
    { id: 2, name: "brokerEpoch", type: "sint64" },
    { id: 3, name: "receivedBytes", type: "sint64" },
    { id: 4, name: "positions", type: pullPositionTable, repeated: true },
  ],
};

export interface PullPart {
  topicId: string;
  partition: number;
  leaderEpoch: number;
  errorCode: number;
  highWatermark: number;
  logStartOffset: number;
  /** If not -1, the logs differ: the follower truncates its log to the end of this epoch and sends a new position. With OFFSET_OUT_OF_RANGE, the epoch is -1 and `divergingEnd` is the end of the leader's log. */
  divergingEpoch: number;
  divergingEnd: number;
  /** From the position to which this is a response. The follower ignores other rounds. */
  round: number;
  /** The offset from which the records were read: the requested one, then the end of the part before. */
  readOffset: number;
  /** Complete record batches in Kafka's format (magic 2). A view that is valid as long as the message. With OFFSET_MOVED_TO_TIERED_STORAGE, it is a snapshot of the producer state, and the round continues. */
  records: Uint8Array;
  /** Tombstones and transaction markers below this offset may be missing from the leader's log; 0 if the follower is past it. With OFFSET_OUT_OF_RANGE it is the reason: the follower must copy the log again. */
  purgedEnd: number;
  /** The leader has forgotten the producers whose last batch lies below this offset. */
  expiredEnd: number;
}

export const pullPartTable: MessageTable<PullPart> = {
  name: "PullPart",
  fields: [
    { id: 1, name: "topicId", type: "string" },
    { id: 2, name: "partition", type: "uint32" },
    { id: 3, name: "leaderEpoch", type: "sint32" },
    { id: 4, name: "errorCode", type: "sint32" },
    { id: 5, name: "highWatermark", type: "sint64" },
    { id: 6, name: "logStartOffset", type: "sint64" },
    { id: 7, name: "divergingEpoch", type: "sint32" },
    { id: 8, name: "divergingEnd", type: "sint64" },
    { id: 9, name: "round", type: "sint64" },
    { id: 10, name: "readOffset", type: "sint64" },
    { id: 11, name: "records", type: "bytes" },
    { id: 12, name: "purgedEnd", type: "sint64" },
    { id: 13, name: "expiredEnd", type: "sint64" },
  ],
};

export interface PullData {
  parts: PullPart[];
}

export const pullDataTable: MessageTable<PullData> = {
  name: "PullData",
  fields: [
    { id: 1, name: "parts", type: pullPartTable, repeated: true },
  ],
};
