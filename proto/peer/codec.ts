// core: encodes and decodes all messages between brokers, for gRPC and for the simulated network. An encoder
// returns a new buffer. A decoder throws ProtocolError, and its byte strings are views into the input.
import * as tables from "./generated/messages.ts";
import type {
  AllocateProducerIdsRequest,
  AllocateProducerIdsResponse,
  AlterPartitionRequest,
  AlterPartitionResponse,
  CallRequests,
  CallResponses,
  ForwardRequest,
  ForwardResponse,
  LeaderEpochsRequest,
  LeaderEpochsResponse,
  RaftMessage,
  RegisterBrokerRequest,
  RegisterBrokerResponse,
  SchemaReadRequest,
  SchemaReadResponse,
  SchemaWriteRequest,
  SchemaWriteResponse,
  SessionAnswer,
  SessionBeat,
  TxnMarkersRequest,
  TxnMarkersResponse,
  TxnPartitionsRequest,
  TxnPartitionsResponse,
} from "./peer-api.ts";
import { decodePullData, decodePullPositions, encodePullData, encodePullPositions } from "./pull-codec.ts";
import { decodeWithTable, encodeWithTable, type MessageTable } from "./table-codec.ts";

export { decodePullData, decodePullPositions, encodePullData, encodePullPositions };

export interface MessageCodec<T> {
  encode(message: T): Buffer;
  decode(bytes: Uint8Array): T;
}

// `T` checks that the generated type of the message and that of peer-api.ts are the same.
function fromTable<T>(table: MessageTable<T>): MessageCodec<T> {
  return {
    encode: (message) => encodeWithTable(table, message),
    decode: (bytes) => decodeWithTable(table, bytes),
  };
}

/** By the name of the message in peer.proto. */
export const peerCodecs = {
  ForwardRequest: fromTable<ForwardRequest>(tables.forwardRequestTable),
  ForwardResponse: fromTable<ForwardResponse>(tables.forwardResponseTable),
  RegisterBrokerRequest: fromTable<RegisterBrokerRequest>(tables.registerBrokerRequestTable),
  RegisterBrokerResponse: fromTable<RegisterBrokerResponse>(tables.registerBrokerResponseTable),
  AlterPartitionRequest: fromTable<AlterPartitionRequest>(tables.alterPartitionRequestTable),
  AlterPartitionResponse: fromTable<AlterPartitionResponse>(tables.alterPartitionResponseTable),
  AllocateProducerIdsRequest: fromTable<AllocateProducerIdsRequest>(tables.allocateProducerIdsRequestTable),
  AllocateProducerIdsResponse: fromTable<AllocateProducerIdsResponse>(
    tables.allocateProducerIdsResponseTable,
  ),
  TxnPartitionsRequest: fromTable<TxnPartitionsRequest>(tables.txnPartitionsRequestTable),
  TxnPartitionsResponse: fromTable<TxnPartitionsResponse>(tables.txnPartitionsResponseTable),
  TxnMarkersRequest: fromTable<TxnMarkersRequest>(tables.txnMarkersRequestTable),
  TxnMarkersResponse: fromTable<TxnMarkersResponse>(tables.txnMarkersResponseTable),
  LeaderEpochsRequest: fromTable<LeaderEpochsRequest>(tables.leaderEpochsRequestTable),
  LeaderEpochsResponse: fromTable<LeaderEpochsResponse>(tables.leaderEpochsResponseTable),
  SchemaReadRequest: fromTable<SchemaReadRequest>(tables.schemaReadRequestTable),
  SchemaReadResponse: fromTable<SchemaReadResponse>(tables.schemaReadResponseTable),
  SchemaWriteRequest: fromTable<SchemaWriteRequest>(tables.schemaWriteRequestTable),
  SchemaWriteResponse: fromTable<SchemaWriteResponse>(tables.schemaWriteResponseTable),
  CallRequests: fromTable<CallRequests>(tables.callRequestsTable),
  CallResponses: fromTable<CallResponses>(tables.callResponsesTable),
  SessionBeat: fromTable<SessionBeat>(tables.sessionBeatTable),
  SessionAnswer: fromTable<SessionAnswer>(tables.sessionAnswerTable),
  RaftMessage: fromTable<RaftMessage>(tables.raftMessageTable),
  PullPositions: { encode: encodePullPositions, decode: decodePullPositions },
  PullData: { encode: encodePullData, decode: decodePullData },
} as const;

export const { encode: encodeForwardRequest, decode: decodeForwardRequest } = peerCodecs.ForwardRequest;
export const { encode: encodeForwardResponse, decode: decodeForwardResponse } = peerCodecs.ForwardResponse;
export const { encode: encodeRegisterBrokerRequest, decode: decodeRegisterBrokerRequest } =
  peerCodecs.RegisterBrokerRequest;
export const { encode: encodeRegisterBrokerResponse, decode: decodeRegisterBrokerResponse } =
  peerCodecs.RegisterBrokerResponse;
export const { encode: encodeAlterPartitionRequest, decode: decodeAlterPartitionRequest } =
  peerCodecs.AlterPartitionRequest;
export const { encode: encodeAlterPartitionResponse, decode: decodeAlterPartitionResponse } =
  peerCodecs.AlterPartitionResponse;
export const { encode: encodeAllocateProducerIdsRequest, decode: decodeAllocateProducerIdsRequest } =
  peerCodecs.AllocateProducerIdsRequest;
export const { encode: encodeAllocateProducerIdsResponse, decode: decodeAllocateProducerIdsResponse } =
  peerCodecs.AllocateProducerIdsResponse;
export const { encode: encodeSessionBeat, decode: decodeSessionBeat } = peerCodecs.SessionBeat;
export const { encode: encodeSessionAnswer, decode: decodeSessionAnswer } = peerCodecs.SessionAnswer;
export const { encode: encodeRaftMessage, decode: decodeRaftMessage } = peerCodecs.RaftMessage;
