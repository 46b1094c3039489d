// port: the calls and streams between brokers. services/peer implements them with gRPC, tests with a
// simulated network.
//
// Offsets, epochs and ids are at most 2^53 - 1. Fields that are called "end" are exclusive.
import type { Uuid } from "../../base/uuid.ts";

export interface PeerAddress {
  nodeId: number;
  host: string;
  port: number;
}

// ---- Streams: messages arrive in order and once, until the stream closes. ----

export interface PeerStreamEvents<In> {
  onMessage(message: In): void;
  /** Called once at the end of the stream, with an error if it broke. */
  onClose(error: Error | null): void;
}

export interface PeerStream<Out, In> {
  /** Call this once, in the same turn of the event loop in which you got the stream. */
  start(events: PeerStreamEvents<In>): void;
  /**
   * Encodes the message and queues it. The caller can reuse its buffers afterwards. Does nothing if the
   * stream has closed.
   */
  send(message: Out): void;
  close(): void;
}

// ---- Control: requests to the active controller. `errorCode` is one of Kafka's codes; 0: no error. ----

/** A client's request that only the controller can handle, forwarded by the broker that received it. */
export interface ForwardRequest {
  apiKey: number;
  apiVersion: number;
  clientId: string;
  /** The Kafka request without its header. */
  body: Uint8Array;
  /** Whose mutation quota applies. Null in a node's own requests, and while the cluster has no quotas. */
  principal: string | null;
}

export interface ForwardResponse {
  /** NOT_CONTROLLER if this node is not the active controller, otherwise 0. */
  errorCode: number;
  /** The Kafka response without its header, in the version of the request. */
  body: Uint8Array;
  /** An image with at least this `end` has the request's changes. 0 from releases that do not send it. */
  metadataEnd: number;
}

export interface RegisteredListener {
  name: string;
  host: string;
  port: number;
}

/** Which of a broker's registrations a log directory has seen. */
export interface DirectoryUse {
  directoryId: Uuid;
  /** The broker epoch of the last one; 0 if that is unknown, and -1 if the directory holds no records. */
  brokerEpoch: number;
  hasHistory: boolean;
  /** The process of that registration, and those that have started with the directory since. */
  incarnationIds: Uuid[];
  /** Of the last metadata that was applied to its logs; 0 if that is unknown, or it holds no records. */
  metadataEnd: number;
  nextProducerId: number;
  /** Another of the broker's directories remembers a later registration with this one. */
  isBehindOthers: boolean;
}

/** Where the log of a partition without a leader ends. */
export interface LogEnd {
  topicId: Uuid;
  partition: number;
  /** The partition's, when the log was looked at. */
  leaderEpoch: number;
  /** Of the last record; -1 if there is none. */
  lastEpoch: number;
  end: number;
  /** Records before the end are lost. */
  isSalvaged: boolean;
}

export interface RegisterBrokerRequest {
  nodeId: number;
  clusterId: string;
  /** A new one for each start of the process. */
  incarnationId: Uuid;
  listeners: RegisteredListener[];
  /** The address for other brokers. */
  peerHost: string;
  peerPort: number;
  rack: string | null;
  /** Of an extra broker: the id of the first broker of its node. Null for all others. */
  parentId: number | null;
  directoryIds: Uuid[];
  /**
   * Log directories that may have lost records: they are empty, replaced or damaged, or were not synced
   * before a power cut.
   */
  uncleanDirectoryIds: Uuid[];
  /** Those of them in which only `damagedLogs` are affected. Older controllers distrust all their logs. */
  partlyDamagedDirectoryIds: Uuid[];
  /** As topic-partition. */
  damagedLogs: string[];
  /** Those of them whose losses an operator has accepted with `ottla log salvage`. */
  salvagedLogs: string[];
  /**
   * One for each of `directoryIds`. Empty from earlier releases, which do not wait for a missing directory.
   */
  directoryUses: DirectoryUse[];
  /**
   * The range of metadata.version that this broker supports; 0 from the first release, which does not send
   * it.
   */
  versionMin: number;
  versionMax: number;
}

export interface RegisterBrokerResponse {
  /** The directories that are copies from before the broker's last run, or have lost files since. */
  outdatedDirectoryIds: Uuid[];
  errorCode: number;
  errorMessage: string;
  brokerEpoch: number;
}

export interface IsrMember {
  nodeId: number;
  brokerEpoch: number;
}

export interface AlterPartitionItem {
  topicId: Uuid;
  partition: number;
  leaderEpoch: number;
  /** The partition epoch on which the new ISR is based. */
  partitionEpoch: number;
  isr: IsrMember[];
}

export interface AlterPartitionRequest {
  nodeId: number;
  brokerEpoch: number;
  items: AlterPartitionItem[];
}

export interface AlterPartitionResponse {
  errorCode: number;
  items: { topicId: Uuid; partition: number; errorCode: number }[];
}

export interface AllocateProducerIdsRequest {
  nodeId: number;
  brokerEpoch: number;
}

export interface AllocateProducerIdsResponse {
  errorCode: number;
  firstProducerId: number;
  count: number;
}

// ---- Transactions: requests to the coordinator of a transaction, and to the leaders of its partitions. ----

export interface TxnPartition {
  topic: string;
  partition: number;
}

/** From the leader of partitions that a producer writes to for the first time in a transaction. */
export interface TxnPartitionsRequest {
  transactionalId: string;
  producerId: number;
  producerEpoch: number;
  /** Only check that the transaction has these partitions. Otherwise they are added to it. */
  verifyOnly: boolean;
  partitions: TxnPartition[];
}

export interface TxnPartitionResult extends TxnPartition {
  errorCode: number;
  errorMessage: string;
}

/** One result for each partition, in the order of the request. */
export interface TxnPartitionsResponse {
  results: TxnPartitionResult[];
}

/** The end of a producer's transaction, as its coordinator has decided it. */
export interface TransactionEnd {
  producerId: number;
  producerEpoch: number;
  /** Leader epoch of the coordinator's partition of __transaction_state. */
  coordinatorEpoch: number;
  isCommit: boolean;
  /**
   * The epoch is higher than that of the transaction (KIP-890), so a marker that arrives late cannot end the
   * next transaction of the producer. Older clients keep their epoch.
   */
  raisesEpoch: boolean;
  /**
   * Rises with each transaction that this coordinator ends, so that a late marker is recognized although the
   * epoch is the same. 0: an administrator ends the transaction.
   */
  endNumber: number;
}

/** Ends the transaction in these partitions. */
export interface TxnMarker extends TransactionEnd {
  partitions: TxnPartition[];
}

export interface TxnMarkersRequest {
  markers: TxnMarker[];
}

/** One result for each partition of each marker, in the order of the request. */
export interface TxnMarkersResponse {
  results: TxnPartitionResult[];
}

// ---- Session: heartbeats of a broker to the active controller. ----

export interface SessionBeat {
  nodeId: number;
  brokerEpoch: number;
  /** End of the metadata log that this broker has applied. */
  metadataEnd: number;
  /** The broker asks to shut down, and heartbeats continue until `shouldShutdown` is true. */
  wantShutdown: boolean;
  /** Log directories that failed since the broker started. */
  offlineDirectoryIds: Uuid[];
  /** Log directories that cannot commit writes for now, because they hang or are full. */
  stalledDirectoryIds: Uuid[];
  /** Log directories that are stalled or may soon be. They should take over no leaderships. */
  strainedDirectoryIds: Uuid[];
  /** Unfenced brokers that this one cannot connect to. */
  unreachableBrokerIds: number[];
  leaderlessLogs: LogEnd[];
}

export interface SessionAnswer {
  /**
   * After NOT_CONTROLLER the broker looks for another controller, after STALE_BROKER_EPOCH and
   * BROKER_ID_NOT_REGISTERED it registers again.
   */
  errorCode: number;
  fenced: boolean;
  /** The broker asked to shut down, and may do so: it leads no partition, and the other brokers know that. */
  shouldShutdown: boolean;
}

// ---- Raft for the metadata log; see cluster/raft. ----

export type RaftMessageKind =
  | "hello"
  | "preVote"
  | "preVoteReply"
  | "vote"
  | "voteReply"
  | "append"
  | "appendReply"
  | "snapshot"
  | "snapshotReply"
  | "timeoutNow"
  | "voters";

/** Fields that a kind does not use have their default value: 0, "", false or no bytes. */
export interface RaftMessage {
  kind: RaftMessageKind;
  clusterId: string;
  fromId: number;
  fromDirectoryId: Uuid;
  toId: number;
  term: number;
  /**
   * append: the entry before the payload. vote: the end and last epoch of the candidate's log. Replies: those
   * of the follower's log.
   */
  previousEnd: number;
  previousEpoch: number;
  /** append: record batches, whose leader epoch is the term. snapshot: a part of it. */
  payload: Uint8Array;
  commitEnd: number;
  /** append, appendReply: number of the append, for check-quorum and linearizable reads. */
  round: number;
  /**
   * Replies: the vote was granted or the entries accepted. hello: the sender could be a leader if it were a
   * voter.
   */
  granted: boolean;
  /** appendReply: the follower has the leader's entries up to here on disk. */
  durableEnd: number;
  /** snapshot: it replaces the log up to this end and epoch. */
  snapshotEnd: number;
  snapshotEpoch: number;
  /** snapshot: position of the payload in it, in bytes. */
  piecePosition: number;
  lastPiece: boolean;
  /**
   * vote: the leader transfers its leadership, so voters grant it although they still hear from the leader.
   */
  transfer: boolean;
  /**
   * The highest metadata.version that the sender supports; 0 from the first release, which does not send it.
   */
  versionMax: number;
  /**
   * hello: the node that opened the stream asks for a hello on the same stream, which has this flag too.
   * Older releases neither ask nor answer.
   */
  echo: boolean;
  /** appendReply: the number of observers that keep asking the sender for the leader, so cannot reach it. */
  seekers: number;
}

// ---- Replication: the follower sends positions, the leader returns records. ----

export interface PullPosition {
  topicId: Uuid;
  partition: number;
  leaderEpoch: number;
  /** The next offset that the follower needs. */
  readOffset: number;
  /** Leader epoch of its last record; -1: its log is empty. */
  lastEpoch: number;
  /** End of its log on disk. */
  durableOffset: number;
  logStartOffset: number;
  /**
   * Grows each time the follower starts or restarts this partition on this stream. In a new round, the leader
   * sends records from `readOffset` on. Further positions of the same round only report how far the follower
   * is.
   */
  round: number;
  /** The follower wants no further records of this partition. */
  stop: boolean;
  /** The log directory of this replica. Empty after the first response of the round. */
  directoryId: string;
}

export interface PullPositions {
  nodeId: number;
  brokerEpoch: number;
  /** Bytes of records received on this stream. The leader limits how many more it sends by this number. */
  receivedBytes: number;
  positions: PullPosition[];
}

export interface PullPart {
  topicId: Uuid;
  partition: number;
  leaderEpoch: number;
  errorCode: number;
  highWatermark: number;
  logStartOffset: number;
  /**
   * If not -1, the logs differ: the follower truncates its log to the end of this epoch and sends a new
   * position. With OFFSET_OUT_OF_RANGE, the epoch is -1 and `divergingEnd` is the end of the leader's log.
   */
  divergingEpoch: number;
  divergingEnd: number;
  /** From the position to which this is a response. The follower ignores other rounds. */
  round: number;
  /** The offset from which the records were read: the requested one, then the end of the part before. */
  readOffset: number;
  /** Complete record batches. A view that is valid as long as the message. */
  records: Uint8Array;
  /**
   * Tombstones and transaction markers below this offset may be missing from the leader's log; 0 if the
   * follower is past it. With OFFSET_OUT_OF_RANGE it is the reason: the follower must copy the log again.
   */
  purgedEnd: number;
}

export interface PullData {
  parts: PullPart[];
}

/** From a leader to the replicas that could succeed it. */
export interface LeaderEpochsRequest {
  partitions: { topicId: Uuid; partition: number }[];
}

export interface LeaderEpochsResponse {
  /** The latest that the broker knows, in the order of the request; -1: it cannot tell. */
  leaderEpochs: number[];
}

// ---- Schemas: requests to the leader of _schemas-0; see services/schemas. ----

/** Where the reader is. Apart from `topicId`, the fields are those of its last response. */
export interface SchemaReadRequest {
  topicId: Uuid;
  /** The next offset that the reader needs; 0 at first. */
  offset: number;
  /** The leader epoch of the offset before it; -1 at first. */
  lastEpoch: number;
  /** Below this offset, tombstones were already missing when the reader began. */
  purgedEnd: number;
}

export interface SchemaRecord {
  /** Empty if the record has none. */
  key: Uint8Array;
  value: Uint8Array;
  isTombstone: boolean;
}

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

export interface SchemaWriteResponse {
  /** REQUEST_TIMED_OUT: the change may still be committed. After other errors, nothing was written. */
  errorCode: number;
  errorMessage: string;
  status: number;
  contentType: string;
  body: string;
}

// ---- Calls that share a stream; see services/peer/call-stream.ts. ----

export interface CallRequest {
  /** Unique within the stream. */
  id: number;
  /** The name of the method in `PeerApi`. */
  method: string;
  /** The request, encoded as for a unary call. */
  body: Uint8Array;
}

export interface CallRequests {
  requests: CallRequest[];
}

export interface CallResponse {
  id: number;
  body: Uint8Array;
  /** Why the call failed; null if `body` is its response. */
  error: string | null;
}

/** Responses come in any order. The first message has none, and shows that the peer serves the stream. */
export interface CallResponses {
  responses: CallResponse[];
}

// ---- Client and server ----

export interface PeerCaller {
  forward(request: ForwardRequest, options: { timeoutMs: number }): Promise<ForwardResponse>;
  registerBroker(
    request: RegisterBrokerRequest,
    options: { timeoutMs: number },
  ): Promise<RegisterBrokerResponse>;
  alterPartition(
    request: AlterPartitionRequest,
    options: { timeoutMs: number },
  ): Promise<AlterPartitionResponse>;
  allocateProducerIds(
    request: AllocateProducerIdsRequest,
    options: { timeoutMs: number },
  ): Promise<AllocateProducerIdsResponse>;
  addTxnPartitions(
    request: TxnPartitionsRequest,
    options: { timeoutMs: number },
  ): Promise<TxnPartitionsResponse>;
  writeTxnMarkers(request: TxnMarkersRequest, options: { timeoutMs: number }): Promise<TxnMarkersResponse>;
  leaderEpochs(request: LeaderEpochsRequest, options: { timeoutMs: number }): Promise<LeaderEpochsResponse>;
  readSchemas(request: SchemaReadRequest, options: { timeoutMs: number }): Promise<SchemaReadResponse>;
  writeSchemas(request: SchemaWriteRequest, options: { timeoutMs: number }): Promise<SchemaWriteResponse>;
  openSession(): PeerStream<SessionBeat, SessionAnswer>;
  openRaft(): PeerStream<RaftMessage, RaftMessage>;
  openPull(): PeerStream<PullPositions, PullData>;
  openCalls(): PeerStream<CallRequests, CallResponses>;
  /** Closes all streams. Pending calls reject. */
  close(): void;
}

/** Calls reject with an Error if the connection fails; the peer may then have carried out the request. */
export interface Peers {
  connect(address: PeerAddress): PeerCaller;
}

/** Implemented by each node for its peers. The stream methods must call `stream.start` before they return. */
export interface PeerApi {
  forward(request: ForwardRequest): Promise<ForwardResponse>;
  registerBroker(request: RegisterBrokerRequest): Promise<RegisterBrokerResponse>;
  alterPartition(request: AlterPartitionRequest): Promise<AlterPartitionResponse>;
  allocateProducerIds(request: AllocateProducerIdsRequest): Promise<AllocateProducerIdsResponse>;
  addTxnPartitions(request: TxnPartitionsRequest): Promise<TxnPartitionsResponse>;
  writeTxnMarkers(request: TxnMarkersRequest): Promise<TxnMarkersResponse>;
  leaderEpochs(request: LeaderEpochsRequest): Promise<LeaderEpochsResponse>;
  readSchemas(request: SchemaReadRequest): Promise<SchemaReadResponse>;
  writeSchemas(request: SchemaWriteRequest): Promise<SchemaWriteResponse>;
  session(stream: PeerStream<SessionAnswer, SessionBeat>): void;
  raft(stream: PeerStream<RaftMessage, RaftMessage>): void;
  pull(stream: PeerStream<PullData, PullPositions>): void;
  calls(stream: PeerStream<CallResponses, CallRequests>): void;
}
