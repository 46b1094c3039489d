// port: what replication needs from other components (logs, configs, the controller, a checkpoint), and the
// events that it reports. services/ implements it, and tests have small implementations of their own.
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { RecordIntake } from "../../proto/broker-api.ts";
import type { TopicMirror } from "../../proto/mirror.ts";
import type { AlterPartitionRequest, AlterPartitionResponse, PeerCaller } from "../../proto/peer/peer-api.ts";
import type { Tail } from "../log/kept-tails.ts";
import type { ReplicaLog } from "../log/replica-log.ts";
import type { TierPointer } from "../metadata/tiers.ts";
import type { RemoteLog } from "./remote-log.ts";

export interface TopicIdPartition {
  readonly topicId: Uuid;
  readonly topicName: string;
  readonly partition: number;
}

/** The topic configs that a replica needs. */
export interface PartitionConfig {
  /** min.insync.replicas, as configured. */
  readonly minInsyncReplicas: number;
  /**
   * ottla.flush.policy. durable: the high watermark counts what is on disk; os: what is in the page cache.
   */
  readonly flushPolicy: "durable" | "os";
  /** max.message.bytes: the largest batch, compressed and with its header. */
  readonly maxMessageBytes: number;
  /** cleanup.policy contains compact, so every record needs a key. */
  readonly compacted: boolean;
  readonly timestampType: "CreateTime" | "LogAppendTime";
  /** How far a CreateTime may be before, and after, the broker's clock. */
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  /** ottla.produce.validation. With "header" a correct CRC is enough, and records are not checked. */
  readonly validation: "full" | "header";
  /** replica.selector.class lets consumers fetch from followers. */
  readonly servesFromFollowers?: boolean;
  /** producer.id.expiration.ms; a day by default. */
  readonly producerExpirationMs?: number;
  readonly mirror?: Pick<TopicMirror, "state" | "sourceClusterId"> | undefined;
  /** The cluster's generation (proto/peer/generations.ts); 0 if absent. */
  readonly generation?: number;
}

export interface OpenedLog {
  readonly log: ReplicaLog;
  readonly directoryId: Uuid;
}

/** What the metadata says about one of this broker's replicas. */
export interface ReplicaPlace {
  /** The zero uuid if the metadata names none. */
  readonly directoryId: Uuid;
  /** The broker's directories, without those that were missing at its start, or are known to have failed. */
  readonly registeredIds: readonly Uuid[];
  readonly leaderEpoch: number;
  readonly leader: "this" | "other" | "none";
}

/** The logs of this broker. All must be recovered before this process registers. */
export interface ReplicaLogs {
  /**
   * Opens the log of this topic id, or creates it. A topic that was created again under the same name has
   * another id. Throws BrokerError if the directory has failed, DiskFullError if the disk is full, and
   * LogNotReadyError while the previous log of the partition is leaving, or the log is damaged.
   */
  openOrCreate(id: TopicIdPartition, place: ReplicaPlace): OpenedLog;
  /** All logs on disk, including those that the metadata does not assign to this broker. */
  list(): readonly TopicIdPartition[];
  /** The last leader epoch of a log that is open; otherwise -1. */
  lastEpochOf(id: TopicIdPartition): number;
  /** The last intact record of a log that was salvaged, and waits for an election; otherwise null. */
  salvagedEnd(id: TopicIdPartition): { readonly epoch: number; readonly end: number } | null;
  /**
   * Fails the directories that have lost the folder of a replica, or hold a log that is newer than the
   * metadata. Only the metadata can distinguish a lost log from one of a deleted topic: `placeOf` returns
   * null if this broker has no such replica.
   */
  checkAgainstMetadata(placeOf: (id: TopicIdPartition) => ReplicaPlace | null): void;
  /**
   * Must be called until it returns true: the records then have a copy. Throws BrokerError.
   */
  keepTail(id: TopicIdPartition, tail: Tail): boolean;
  /** Forgets a log, and keeps its folder under another name. */
  setAside(id: TopicIdPartition, reason: string): void;
  /** Forgets a log in a failed directory, and leaves its files there. */
  leave(id: TopicIdPartition, directoryId: Uuid): void;
  /**
   * Forgets a log at once, and deletes its files later. Does nothing if there is none. `mayReturn`: the topic
   * still exists, so the replica may be assigned to this broker again.
   */
  delete(id: TopicIdPartition, options: { mayReturn: boolean }): void;
}

export interface HighWatermarkEntry {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly highWatermark: number;
}

/** High watermarks on disk. Replicas use them only as a starting point, so losing some is harmless. */
export interface HighWatermarkCheckpoint {
  /** 0 if none is stored. */
  load(topicId: Uuid, partition: number): number;
  /** `changed` and `removed` cover the time since the last call. */
  store(changed: readonly HighWatermarkEntry[], removed: readonly TopicIdPartition[]): Promise<void>;
}

export type ReplicationEvent = TopicIdPartition & { readonly leaderEpoch: number } & (
    | { readonly kind: "became-leader"; readonly end: number; readonly highWatermark: number }
    /** The first record of this leader epoch is committed, so writes with acks=all succeed again. */
    | { readonly kind: "first-acknowledged-write"; readonly highWatermark: number }
    | { readonly kind: "in-sync-shrunk"; readonly isr: readonly number[]; readonly left: readonly number[] }
    | {
        readonly kind: "in-sync-expanded";
        readonly isr: readonly number[];
        readonly joined: readonly number[];
      }
    /** A follower that was behind reached the leader's high watermark. */
    | { readonly kind: "caught-up"; readonly end: number; readonly records: number }
    /** A follower truncated records that its leader does not have, from `to` up to `from`. */
    | {
        readonly kind: "truncated";
        readonly from: number;
        readonly to: number;
        readonly belowHighWatermark: boolean;
      }
    | { readonly kind: "replica-offline"; readonly reason: string }
  );

export interface RemoteTiers {
  /** The committed pointer; null if the partition has none. */
  pointerOf(id: TopicIdPartition): TierPointer | null;
  /** Null unless the topic is tiered, and this broker leads the partition. */
  remoteLogOf(id: TopicIdPartition): RemoteLog | null;
}

export interface ReplicaSetOptions {
  readonly nodeId: number;
  /** Identifies this process. No replica takes a role until the image contains its registration. */
  readonly incarnationId: Uuid;
  /** Where this node's metadata log ended when the process started. */
  readonly metadataEndAtStart?: number;
  readonly logs: ReplicaLogs;
  readonly highWatermarks: HighWatermarkCheckpoint;
  configOf(topicName: string): PartitionConfig;
  /** replica.lag.time.max.ms. */
  readonly lagTimeMaxMs: number;
  /** leader.replication.throttled.rate, its current value; no limit by default. */
  catchUpBytesPerSecondMax?(): number;
  /** While the intake is closed, this broker acknowledges nothing to its leaders, so they stop sending. */
  readonly intake?: RecordIntake;
  readonly memory?: MemoryBudget;
  readonly tiers?: RemoteTiers;
  /**
   * The connection to another broker. Its owner keeps it; replication opens and closes only streams on it.
   */
  connect(nodeId: number): PeerCaller;
  /** Sends the request to the active controller. May reject; replication tries again. */
  alterPartition(request: AlterPartitionRequest): Promise<AlterPartitionResponse>;
  /** Called once for each log directory that is found to have failed. */
  onDirectoryFailed(directoryId: Uuid): void;
  onEvent(event: ReplicationEvent): void;
}
