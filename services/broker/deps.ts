// port: what the request handlers of a broker need from the rest of the node. services/broker-server.ts
// provides it; tests use small replacements.

import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { CoordinatorSettings } from "../../cluster/coordinator/coordinator-settings.ts";
import type { GroupCoordinator } from "../../cluster/coordinator/group-coordinator.ts";
import type * as transactions from "../../cluster/coordinator/transactions/coordinator.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import type { TierStatus } from "../../cluster/tiering/partition-tier.ts";
import type { BrokerQuotas, CancelSignal, RecordIntake, RequestContext } from "../../proto/broker-api.ts";
import type { BrokerError } from "../../proto/errors.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import type { AllocateProducerIdsResponse } from "../../proto/peer/peer-api.ts";
import type { TlsStatus } from "../../proto/security/tls-status.ts";
import type { TopicConfigs } from "../config/dynamic-settings.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { BrokerShares } from "../coordination/broker-shares.ts";
import type { MarkerWriter } from "../coordination/marker-writer.ts";
import type { TransactionPartitions } from "../coordination/transaction-partitions.ts";
import type { ProblemSource } from "../problems/node-problem.ts";
import type { ProducerIds } from "./producer-ids.ts";

/** The committed metadata as this broker has applied it. */
export interface MetadataPort {
  readonly image: MetadataImage;
  /**
   * False after a start until the image has everything that was committed before it. Until then, something
   * that is missing in the image may still exist.
   */
  readonly isComplete: boolean;
  /** False also while this broker knows that it was cut off, and that others may lead its partitions. */
  readonly isCurrent: boolean;
  /** Calls `listener` after each change of the image, until the returned function is called. */
  watch(listener: () => void): () => void;
}

/** The part of a replica that client requests use. */
export type ClientPartition = Pick<
  Partition,
  | "append"
  | "awaitCommitted"
  | "whenWritten"
  | "read"
  | "readAhead"
  | "isLeader"
  | "role"
  | "leaderEpoch"
  | "lastStableOffset"
  | "inSyncFollowers"
  | "id"
  | "possibleSuccessors"
  | "watch"
  | "latestOffset"
  | "commitDelayed"
  | "earliestOffset"
  | "latestTieredOffset"
  | "commitStart"
  | "offsetForTimestamp"
  | "maxTimestamp"
  | "endOfEpoch"
  | "deleteRecordsBefore"
  | "lowWatermark"
  | "guardTransaction"
  | "producers"
  | "asMirror"
  | "config"
  | "logStartOffset"
  | "logEndOffset"
  | "highWatermark"
>;

interface ReplicasPort {
  /** Undefined when this broker has no replica of it. */
  partition(topicId: Uuid, partition: number): ClientPartition | undefined;
}

export interface ForwardedChange {
  readonly body: Uint8Array;
  /** An image with at least this `end` has the change. */
  readonly metadataEnd: number;
  /** True if an earlier attempt was sent, which the controller may have carried out. */
  readonly wasResent: boolean;
}

/** The active controller, on whichever node it is. */
export interface ControllerPort {
  /**
   * Forwards a client's request, with its body in the Kafka encoding, and resolves with the body of the
   * response. Looks for the active controller and retries until `timeoutMs` have passed; then rejects with
   * BrokerError REQUEST_TIMED_OUT.
   */
  forward(request: {
    apiKey: number;
    apiVersion: number;
    clientId: string;
    principal?: string;
    body: Uint8Array;
    timeoutMs: number;
  }): Promise<Uint8Array>;
  /**
   * Like `forward`, for changes that must not be made late: there is no further attempt once `signal` is
   * cancelled, because the client may have repeated the change elsewhere and then undone it.
   */
  forwardChange(
    request: Parameters<ControllerPort["forward"]>[0],
    signal: Pick<CancelSignal, "cancelled">,
  ): Promise<ForwardedChange>;
  /** Resolves with a block of producer ids that no other broker gets. */
  allocateProducerIds(options: { timeoutMs: number }): Promise<AllocateProducerIdsResponse>;
}

/** A replica whose leadership is to be confirmed. */
export type LedPartition = Pick<Partition, "id" | "leaderEpoch" | "possibleSuccessors">;

interface LeadershipPort {
  /**
   * Resolves with the partitions for which no successor, unknown to this broker, can have acknowledged a
   * write before this call. Read them afterwards: that fails if the leadership has ended meanwhile.
   */
  confirm(partitions: readonly LedPartition[]): Promise<ReadonlySet<LedPartition>>;
}

/** Why batches must not be appended, by their bytes. */
export type Refusals = ReadonlyMap<Uint8Array, BrokerError>;

/** Schema validation. A connection is identified by the signal that all its requests share. */
export interface ValidationPort {
  /** Whether the request has to go through `run`. This is all that other topics pay. */
  concerns(request: RequestOf<"Produce">, connection: CancelSignal): boolean;
  /** Calls `append` in the order of the connection's requests. It must do its appends before it returns. */
  run<T>(
    request: RequestOf<"Produce">,
    connection: CancelSignal,
    append: (refusals: Refusals) => T | Promise<T>,
  ): T | Promise<T>;
}

/** Applies the topics' compression.type. */
export interface CompressionPort {
  /** Whether requests have to go through `run`. */
  readonly isActive: boolean;
  /** Replaces batches in `request`, and calls `proceed` in the order of the connection's requests. */
  run<T>(
    request: RequestOf<"Produce">,
    context: RequestContext,
    proceed: () => T | Promise<T>,
  ): T | Promise<T>;
}

/** One log directory of this broker. */
export interface LogDirState {
  readonly path: string;
  readonly hasFailed: boolean;
  /** -1: unknown. */
  readonly usableBytes: number;
  readonly totalBytes: number;
  replicas(): Iterable<{
    readonly topicName: string;
    readonly partition: number;
    readonly sizeBytes: number;
    /** The number of committed offsets, as far as this replica knows them, that its log does not have yet. */
    readonly offsetLag: number;
    /** Null unless the partition is tiered and led here. */
    tier?(): TierStatus | null;
  }>;
}

export interface BrokerDeps {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly metadata: MetadataPort;
  readonly replicas: ReplicasPort;
  readonly controller: ControllerPort;
  readonly leadership: LeadershipPort;
  /** True while this broker's session may have expired: it is cut off, or no controller is active. */
  hasLostController(): boolean;
  readonly config: Pick<
    NodeConfig,
    | "fetchBytesMax"
    | "connectionIdleMs"
    | "deleteTopicEnabled"
    | "share"
    | "values"
    | "voters"
    | "isController"
    | "parentId"
  >;
  readonly tls?: { status(): TlsStatus | null };
  readonly topicConfigs: TopicConfigs;
  readonly groups: Pick<GroupCoordinator, "shardFor" | "loadedShards" | "isLoading" | "heartbeatIntervalMs">;
  readonly groupSettings: () => CoordinatorSettings;
  readonly shares: Pick<BrokerShares, "leader" | "survey">;
  readonly producerIds: Pick<ProducerIds, "take">;
  readonly transactions: Pick<
    transactions.TransactionCoordinator,
    "init" | "addPartitions" | "end" | "all" | "find" | "isLoading"
  >;
  readonly transactionPartitions: Pick<TransactionPartitions, "confirm">;
  readonly markerWriter: Pick<MarkerWriter, "write">;
  readonly intake: RecordIntake;
  readonly memory: MemoryBudget;
  readonly quotas?: BrokerQuotas;
  readonly compression?: CompressionPort;
  readonly validation?: ValidationPort;
  readonly logDirs: () => readonly LogDirState[];
  readonly problems?: ProblemSource;
}
