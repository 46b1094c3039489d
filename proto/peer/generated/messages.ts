// core: types and tables of all messages between brokers. Generated from proto/peer/peer.proto by
// scripts/generate-peer-types.ts: change the .proto, not this file.
import type { EnumTable, MessageTable } from "../table-codec.ts";

export type RaftMessageKind = "hello" | "preVote" | "preVoteReply" | "vote" | "voteReply" | "append" | "appendReply" | "snapshot" | "snapshotReply" | "timeoutNow" | "voters";
export const raftMessageKindTable: EnumTable = { values: ["hello", "preVote", "preVoteReply", "vote", "voteReply", "append", "appendReply", "snapshot", "snapshotReply", "timeoutNow", "voters"] };

export interface ForwardRequest {
  apiKey: number;
  apiVersion: number;
  clientId: string;
  body: Uint8Array;
  principal: string | null;
}

export const forwardRequestTable: MessageTable<ForwardRequest> = {
  name: "ForwardRequest",
  fields: [
    { id: 1, name: "apiKey", type: "uint32" },
    { id: 2, name: "apiVersion", type: "uint32" },
    { id: 3, name: "clientId", type: "string" },
    { id: 4, name: "body", type: "bytes" },
    { id: 5, name: "principal", type: "string", optional: true },
  ],
};

export interface ForwardResponse {
  errorCode: number;
  body: Uint8Array;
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

export interface DirectoryUse {
  directoryId: string;
  brokerEpoch: number;
  hasHistory: boolean;
  incarnationIds: string[];
  metadataEnd: number;
  nextProducerId: number;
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
  incarnationId: string;
  listeners: RegisteredListener[];
  peerHost: string;
  peerPort: number;
  rack: string | null;
  directoryIds: string[];
  uncleanDirectoryIds: string[];
  versionMin: number;
  versionMax: number;
  partlyDamagedDirectoryIds: string[];
  damagedLogs: string[];
  parentId: number | null;
  directoryUses: DirectoryUse[];
  salvagedLogs: string[];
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
  ],
};

export interface LogEnd {
  topicId: string;
  partition: number;
  leaderEpoch: number;
  lastEpoch: number;
  end: number;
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

export interface SessionBeat {
  nodeId: number;
  brokerEpoch: number;
  metadataEnd: number;
  wantShutdown: boolean;
  offlineDirectoryIds: string[];
  stalledDirectoryIds: string[];
  strainedDirectoryIds: string[];
  unreachableBrokerIds: number[];
  leaderlessLogs: LogEnd[];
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
  ],
};

export interface SessionAnswer {
  errorCode: number;
  fenced: boolean;
  shouldShutdown: boolean;
}

export const sessionAnswerTable: MessageTable<SessionAnswer> = {
  name: "SessionAnswer",
  fields: [
    { id: 1, name: "errorCode", type: "sint32" },
    { id: 2, name: "fenced", type: "bool" },
    { id: 3, name: "shouldShutdown", type: "bool" },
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

export interface TxnPartitionsRequest {
  transactionalId: string;
  producerId: number;
  producerEpoch: number;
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

export interface TxnPartitionsResponse {
  results: TxnPartitionResult[];
}

export const txnPartitionsResponseTable: MessageTable<TxnPartitionsResponse> = {
  name: "TxnPartitionsResponse",
  fields: [
    { id: 1, name: "results", type: txnPartitionResultTable, repeated: true },
  ],
};

export interface TxnMarker {
  producerId: number;
  producerEpoch: number;
  coordinatorEpoch: number;
  isCommit: boolean;
  raisesEpoch: boolean;
  partitions: TxnPartition[];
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

export interface TxnMarkersResponse {
  results: TxnPartitionResult[];
}

export const txnMarkersResponseTable: MessageTable<TxnMarkersResponse> = {
  name: "TxnMarkersResponse",
  fields: [
    { id: 1, name: "results", type: txnPartitionResultTable, repeated: true },
  ],
};

export interface SchemaReadRequest {
  topicId: string;
  offset: number;
  lastEpoch: number;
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
  isFromStart: boolean;
  records: SchemaRecord[];
  offset: number;
  lastEpoch: number;
  purgedEnd: number;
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

export interface CallRequest {
  id: number;
  method: string;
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

export interface CallResponses {
  responses: CallResponse[];
}

export const callResponsesTable: MessageTable<CallResponses> = {
  name: "CallResponses",
  fields: [
    { id: 1, name: "responses", type: callResponseTable, repeated: true },
  ],
};

export interface RaftMessage {
  kind: RaftMessageKind;
  clusterId: string;
  fromId: number;
  fromDirectoryId: string;
  toId: number;
  term: number;
  previousEnd: number;
  previousEpoch: number;
  payload: Uint8Array;
  commitEnd: number;
  round: number;
  granted: boolean;
  durableEnd: number;
  snapshotEnd: number;
  snapshotEpoch: number;
  piecePosition: number;
  lastPiece: boolean;
  transfer: boolean;
  versionMax: number;
  echo: boolean;
  seekers: number;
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
  readOffset: number;
  lastEpoch: number;
  durableOffset: number;
  logStartOffset: number;
  round: number;
  stop: boolean;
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
  divergingEpoch: number;
  divergingEnd: number;
  round: number;
  readOffset: number;
  records: Uint8Array;
  purgedEnd: number;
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
